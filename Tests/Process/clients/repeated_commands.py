"""Commands that are safe to repeat are repeated after an unknown outcome. Usage: repeated_commands.py [CHECK ...]"""

# test:

import contextlib
import os
import pathlib
import pty
import sys
import threading
import time
from concurrent import futures

import grpc

import distlog
from harness import checks, servers
from harness.checks import equal, true
from harness.clients.logclient import Client
from harness.clients.pythonlibrary import raises
from harness.clients.readerprograms import alone, running
from harness.clients.stubs import log_pb2 as pb

check = checks.Checks()


class Relay(grpc.GenericRpcHandler):
    """Passes calls on to a server. A method in `faults` fails once, after its function has got the chance to pass it on."""

    def __init__(self, cluster, server):
        self.cluster, self.behind, self.faults, self.denied = cluster, Client(server), {}, set()
        self.recreating = threading.Lock()
        own = cluster.workspace.certificate("node1")
        self.listener = grpc.server(futures.ThreadPoolExecutor(4), [self])
        pair = pathlib.Path(own.key).read_bytes(), pathlib.Path(own.certificate).read_bytes()
        self.address = f"127.0.0.1:{self.listener.add_secure_port('127.0.0.1:0', grpc.ssl_server_credentials([pair]))}"
        self.listener.start()

    def service(self, details):
        name = details.method.rpartition("/")[2]

        def answer(request, context):
            def send():
                return self.behind.channel.unary_unary(details.method)(request, timeout=checks.HANG)
            with self.recreating:
                pass  # on a slow machine, Python asks again before the fault has ended
            if name in self.denied:
                context.abort(grpc.StatusCode.PERMISSION_DENIED, "denied")
            if fault := self.faults.pop(name, None):
                fault(send)
                context.abort(grpc.StatusCode.UNAVAILABLE, "the response is lost")
            if name != "GetServers":
                return send()
            members = pb.GetServersResponse.FromString(send())
            members.servers[0].rpc_addr = self.address
            return members.SerializeToString()
        return None if name == "WatchServers" else grpc.unary_unary_rpc_method_handler(answer)

    def command(self, *words, **expected):
        self.cluster.client(*words, servers_at=self.address, **expected)

    def library(self):
        root = self.cluster.root
        return distlog.Client([self.address], ca=root.ca, cert=root.certificate, key=root.key, timeout=checks.HANG)

    def new_log(self, *_):
        with self.recreating:
            with contextlib.suppress(grpc.RpcError):
                self.behind.delete("a")
            self.behind.create("a")
            self.behind.produce("a", b"0", b"1", b"2")

    def truncation_stays_unknown(self, fault):
        self.new_log()
        self.faults = {"TruncateLog": fault}
        self.command("log", "truncate", "a", "--before", "2", "--yes", code=75, says="the change may have taken effect")
        equal(self.behind.offsets("a"), (0, 3))
        self.faults = {"TruncateLog": fault}
        with self.library() as library:
            true(raises(distlog.DistlogError, lambda: library.truncate_log("a", before=2)).is_outcome_unknown, "it is certain")
        equal(self.behind.offsets("a"), (0, 3))


@check
def a_change_is_made_whether_its_request_or_its_response_is_lost(relay):
    def by_command_line():
        relay.command("log", "truncate", "a", "--before", "2", "--yes")
        relay.command("log", "set", "a", "--label", "team=x")
        relay.command("log", "close", "a", "--yes")

    def by_python():
        with relay.library() as library:
            library.truncate_log("a", before=2)
            library.update_log("a", labels={"team": "x"})
            library.close_log("a")
    for change in by_command_line, by_python:
        for fault in (lambda send: None), (lambda send: send()):
            relay.new_log()
            relay.faults = dict.fromkeys(["DescribeLog", "TruncateLog", "UpdateLog", "CloseLog"], fault)
            change()
            info = relay.behind.describe("a")
            equal((relay.faults, info.start_offset, dict(info.config.labels), info.closed), ({}, 2, {"team": "x"}, True))


@check
def a_log_that_is_created_again_meanwhile_keeps_its_records(relay):
    relay.truncation_stays_unknown(relay.new_log)


@check
def python_repeats_a_change_that_is_never_answered(relay):
    relay.new_log()
    done = threading.Event()
    relay.faults = {"TruncateLog": lambda _: done.wait(2 * checks.HANG)}
    with relay.library() as library:
        equal(library.truncate_log("a", before=2).offsets, range(2, 3))
    done.set()


@check
def the_calls_of_one_change_warn_once_that_they_wait(relay):
    relay.new_log()
    warned = threading.Event()
    relay.faults = {"DescribeLog": lambda _: warned.wait(checks.HANG), "TruncateLog": lambda _: time.sleep(2.5)}
    with running(relay.cluster, "--servers", relay.address, "log", "truncate", "a", "--before", "2", "--yes") as command:
        true(b"no leader answers" in command.stderr.readline(), "the first call warns")
        warned.set()
        equal((command.communicate(timeout=checks.HANG)[1], command.returncode), (b"", 0))


@check
def a_write_by_key_whose_response_is_lost_returns_the_first_places(relay):
    relay.behind.create("keyed", partitions=3)
    relay.faults = {"Produce": lambda send: (send(), relay.behind.update("keyed", partitions=5))}
    keys = [b"k%d" % number for number in range(20)]
    with relay.library() as library:
        result = library.produce(*(distlog.Record(key, key) for key in keys), log="keyed", partitioner="murmur2")
    stored = [relay.behind.read(f"keyed@{partition}") for partition in range(5)]
    equal((result.is_duplicate, sum(map(len, stored))), (True, 20))
    equal([stored[place.partition][place] for place in result.places], keys)


@check
def a_confirmation_holds_only_for_the_log_that_it_named(relay):
    def confirm(words, meanwhile):
        keyboard, terminal = pty.openpty()
        with running(relay.cluster, "log", *words, "a", stdin=terminal) as command:
            true(b"Continue?" in (question := command.stderr.read(4096)), question)
            meanwhile()
            os.write(keyboard, b"y\n")
            return command.wait(checks.HANG), relay.behind.offsets("a")
    relay.new_log()
    for words in ["truncate", "--before", "2"], ["set", "--retention-records", "1"], ["close"], ["delete"]:
        equal(confirm(words, relay.new_log), (12, (0, 3)), f"the result of {words}")
    equal(confirm(["truncate", "--before", "2"], lambda: None), (0, (2, 3)))


@check
def a_caller_that_may_not_describe_the_log_gets_one_attempt(relay):
    relay.denied = {"DescribeLog"}
    relay.truncation_stays_unknown(lambda send: None)
    relay.command("log", "truncate", "a", "--before", "1", "--yes")
    with relay.library() as library:
        equal(library.truncate_log("a", before=2).offsets, range(2, 3))


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        sys.exit(check.run(Relay(*alone(workspace)), only=sys.argv[1:]))
