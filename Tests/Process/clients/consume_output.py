"""What `consume` prints on a terminal, what it commits when it prints into a pipe or socket, and when its output is complete.

    consume_output.py [CHECK ...]
"""

import contextlib
import errno
import itertools
import json
import os
import pty
import select
import socket
import subprocess
import sys
import tty

from harness import checks, clusters, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client
from harness.clients.readerprograms import environment, running
from harness.clients.stubs import log_pb2 as pb

check = checks.Checks()
LINES = [b"%03d\n" % number for number in range(100)]
names = (f"n{number}" for number in itertools.count())


def on_terminal(cluster, program, *words):
    screen, terminal = pty.openpty()
    tty.setraw(terminal)
    shown = b""
    with subprocess.Popen([servers.program(program), *words], env=environment(cluster), stdout=terminal) as command:
        os.close(terminal)
        try:
            while piece := os.read(screen, 65536):
                shown += piece
        except OSError as error:
            equal(error.errno, errno.EIO, "the end of the output")
        os.close(screen)
        equal(command.wait(HANG), 0, words)
    return shown.decode()


@check
def controls_are_escaped_on_a_terminal_only(cluster):
    text, escaped = "é\x1b]0;x\x07\x9b2J\r\u202e", r"é\u001b]0;x\u0007\u009b2J\r\u202e"
    raw, client = text.encode(), Client(cluster.leader())
    client.create("screen")
    record = pb.Record(key=raw, value=raw + b"\t\x9b", headers=[pb.Header(name="h", value=raw)])
    client.log.Produce(pb.ProduceRequest(log="screen", records=[record]), timeout=HANG)
    cluster.client("log", "set", "screen", "--label", "a=\x9b2J")

    def shown(*words):
        return on_terminal(cluster, "distlog-client", *words)
    for words in ("consume", "screen"), ("get", "screen", text), ("consume", "screen", "--group", "screen"):
        equal(shown(*words), f"{escaped}\t\ufffd\n", words)
    equal(shown("consume", "screen", "--format", r"\x1b[1m%k %h"), f"\x1b[1m{escaped} h={escaped}\n")
    equal(json.loads(shown("consume", "screen", "--format", "%k{json}")), text)
    equal(shown("consume", "screen", "--frame", "json").encode(), cluster.client("consume", "screen", "--frame", "json"))
    outputs = [shown("consume", "screen", "--frame", frame) for frame in ("nul", "length", "whole")]
    outputs += [shown("log", "show", "screen", "-o", form) for form in ("json", "table")]
    outputs.append(on_terminal(cluster, "distlogd", "dump", cluster.leader().data, "--log", "screen", "-o", "table"))
    for output in outputs:
        true(r"\u009b2J" in output and not set(output) & set("\x1b\x07\x9b\r\u202e"), ascii(output))
    equal(cluster.client("consume", "screen"), record.value + b"\n")
    equal(shown("consume", "screen", "--group", "piped", "--batch", "2", "--exec", "wc -c"), f"{len(record.value) + 1}\n")


@contextlib.contextmanager
def printing(cluster, channel, *words):
    """A `consume` that has printed, and the end from which nothing is read yet."""
    reading, writing = os.pipe() if channel == "pipe" else (end.detach() for end in socket.socketpair())
    with open(reading, "rb", buffering=0) as reader, running(cluster, "consume", *words, stdout=writing) as command:
        os.close(writing)
        true(select.select([reader], [], [], HANG)[0], "the command prints")
        yield command, reader


def members():
    """The arguments of a new consumer of each kind."""
    return [("bills", "--cursor", next(names)), ("parts", "--all-partitions", "--cursor", next(names)),
            ("bills", "--group", next(names))]


def lag(cluster, words):
    command = ("group", "show", words[-1]) if "--group" in words else ("cursor", "show", words[-1], "--log", *words[:-2])
    return json.loads(cluster.client(*command, "-o", "json"))["lag"]


@check
def what_a_failed_reader_has_not_read_comes_again(cluster):
    for channel, size, follow in ("pipe", 0, []), ("pipe", 14, ["--follow"]), ("socket", 0, []):
        for words in members():
            with printing(cluster, channel, *words, *follow) as (command, reader):
                equal(reader.read(size), b"".join(LINES)[:size])
                reader.close()
                equal(command.wait(HANG), 0, words)
            equal(cluster.client("consume", *words), b"".join(LINES[size // 4:]), f"{words} after {size} bytes of a {channel}")


@check
def progress_is_committed_as_the_reader_reads(cluster):
    for follow in [], ["--follow"]:
        for words in members():
            often = ["--commit-every", "1"] if "--cursor" in words else []
            with printing(cluster, "pipe", *words, *follow, *often) as (command, reader):
                reader.read(40)
                within(HANG, lambda words=words: lag(cluster, words) == 90, f"{words} commits ten records")
                equal(command.poll(), None, "the command waits for its reader")
                equal(reader.read(360), b"".join(LINES[10:]))
                within(HANG, lambda words=words: lag(cluster, words) == 0, f"{words} commits the rest")
                true(follow or command.wait(HANG) == 0, "the command ends when the pipe is empty")
    for words in members():
        with printing(cluster, "socket", *words) as (command, reader):
            equal((reader.readall(), command.wait(HANG), lag(cluster, words)), (b"".join(LINES), 0, 0))


@check
@testclock.idle_time()
def a_signal_ends_the_wait_for_a_reader(cluster):
    for words in members():
        with printing(cluster, "pipe", *words) as (command, reader):
            reader.read(8)
            command.terminate()
            equal(command.wait(HANG), 130, words)
        equal(lag(cluster, words), 98, words)


@check
def an_export_without_a_leader_fails_after_its_records(cluster):
    cluster.await_same_end()
    cluster.client("log", "create", "last")
    left = next(node for node in cluster.nodes if node is not cluster.leader())
    within(HANG, lambda: b"last" in cluster.client("log", "list", servers_at=left.address), "the follower has applied all")
    for node in cluster.nodes:
        if node is not left:
            node.kill()

    def export(*words, **expected):
        return cluster.client("consume", *words, "--format", "%v", "--timeout", "2s", servers_at=left.address, **expected)
    for source in ["bills"], ["bill*"], ["parts", "--all-partitions"]:
        equal(export(*source, code=75, says="newest records may be missing"), b"".join(LINES), source)
    equal(export("bills", "--from", "tail:2", code=75), b"".join(LINES[-2:]))
    equal(export("bills", "--on-lost", "skip", says="newest records may be missing"), b"".join(LINES))
    equal(export("bills", "--to", "2"), b"".join(LINES[:2]), "a read that does not depend on the end")
    equal(export("bills", "--to", "@-1ms", code=75), b"")


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
        client = Client(cluster.leader())
        client.create("bills")
        client.create("parts", partitions=2)
        for log in "bills", "parts@1":
            client.produce(log, *(line.strip() for line in LINES))
        return check.run(cluster, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
