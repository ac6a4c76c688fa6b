"""A server whose file descriptors are used up by connections.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: descriptors.py [NAME...]
"""

# bench:

import resource
import socket
import sys
import time

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.rawgrpc import Connection
from harness.clients.stubs import log_pb2, log_pb2_grpc

check = checks.Checks()
LONG = 30
RESERVE = 128  # descriptors that the server reserves for files, see docs/settings.md
HANDSHAKES = 64  # connections with unfinished handshakes, in addition to those of clients
MOST_CPU = 0.05  # of one core, while no connection can be accepted


def limited(workspace, limit, data):
    server = workspace.server("--storage-segment-bytes", "1MiB", data=data)
    server.wrapper = ["sh", "-c", f'ulimit -n {limit} && exec "$@"', "sh"]
    return server


def produce(log, size=1000, records=1):
    values = [log_pb2.Record(value=bytes(size))] * records
    return log.Produce(log_pb2.ProduceRequest(records=values), timeout=LONG)


def open_sockets(server, count):
    """TCP connections on which nothing is sent."""
    return [socket.create_connection((server.host, server.port), timeout=LONG) for _ in range(count)]


def close_all(connections):
    for one in connections:
        one.close()


@check
def a_start_with_too_few_descriptors_fails_and_names_the_remedy(workspace):
    server = limited(workspace, 64, "low")
    try:
        server.start()
    except AssertionError:
        equal(server.process.returncode, 78, "exit code")
        true("LimitNOFILE" in server.log(), server.log())
        return
    raise AssertionError("started with 64 descriptors")


@check
def connections_over_the_limit_are_closed_and_the_others_work(workspace):
    limit = 200
    server = limited(workspace, limit, "limit").start()
    most = limit - 2 - RESERVE
    with stubs.channel(server.address, workspace.certificate("root")) as channel:
        log = log_pb2_grpc.LogStub(channel)
        produce(log)
        crowd = open_sockets(server, most + HANDSHAKES + 50)
        within(10, lambda: server.open_descriptors() >= most + HANDSHAKES, "the connections are open")
        # A busy server needs some time to close the last ones.
        within(10, lambda: sum(map(closed_by_peer, crowd)) >= 50, f"50 of {len(crowd)} are closed, for {most} places")
        # The log can still start segments, because the reserved descriptors are not used for connections.
        before = len(list(server.data.glob("logs/*/*.store")))
        for _ in range(40):
            produce(log, size=100_000)
        true(len(list(server.data.glob("logs/*/*.store"))) >= before + 3, "no segment was started")
        server.check_idle(1, MOST_CPU)
        close_all(crowd)
        within(10, lambda: answers(server, workspace), "a new connection is served")
        produce(log)
    equal(server.terminate(), 0, "exit code")


def closed_by_peer(connection):
    connection.settimeout(0.02)
    try:
        return connection.recv(1) == b""
    except TimeoutError:
        return False
    except OSError:
        return True


def answers(server, workspace):
    try:
        with Connection(server.address, workspace.certificate("root")) as connection:
            request = log_pb2.ProduceRequest(record=log_pb2.Record(value=b"fresh")).SerializeToString()
            return connection.reply(connection.start("/log.v1.Log/Produce", request)).status == 0
    except OSError:
        return False


@check
def accepting_backs_off_without_free_descriptors(workspace):
    server = workspace.server("--storage-segment-bytes", "64MiB", data="none").start()
    with stubs.channel(server.address, workspace.certificate("root")) as channel:
        log = log_pb2_grpc.LogStub(channel)
        produce(log)
        before = resource.prlimit(server.pid, resource.RLIMIT_NOFILE)
        now = server.open_descriptors()
        resource.prlimit(server.pid, resource.RLIMIT_NOFILE, (now + 3, before[1]))
        crowd = open_sockets(server, 20)  # the kernel accepts all of them, the server only three
        within(10, lambda: server.open_descriptors() == now + 3, "the descriptors are used up")
        share = server.check_idle(2, MOST_CPU)
        begun = time.monotonic()
        for _ in range(50):
            produce(log)
        checks.in_time(time.monotonic() - begun, 5, "50 calls on an open connection")
        resource.prlimit(server.pid, resource.RLIMIT_NOFILE, before)
        within(10, lambda: server.open_descriptors() >= now + 20, "the waiting connections are accepted")
        true(answers(server, workspace), "a new connection is served")
        close_all(crowd)
        within(10, lambda: server.open_descriptors() <= now + 1, "the descriptors are freed")
        print(f"{share:.1%} of a core with 17 connections waiting and no descriptor")
    true("Fatal error" not in server.log(), server.log()[-1000:])
    equal(server.terminate(), 0, "exit code")


def main():
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        code = check.run(workspace, only=sys.argv[1:])
        if code:
            for server in workspace.servers:
                print(f"--- {server.data.name}\n{server.log()[-1500:]}", file=sys.stderr)
    return code


if __name__ == "__main__":
    sys.exit(main())
