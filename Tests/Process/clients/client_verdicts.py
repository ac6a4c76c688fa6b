"""The exit code of distlog-client is true of the log: with a closed output, a log that is created again, and a slow link.

    client_verdicts.py [CHECK ...]
"""

import contextlib
import os
import queue
import socket
import sys
import threading

from harness import checks, servers, testclock
from harness.checks import equal
from harness.clients.logclient import Client
from harness.clients.readerprograms import alone, running

check = checks.Checks()


def slow_link(server, round_trip, bytes_a_second):
    """Returns the address of a proxy for `server`, which runs until the process ends."""
    listener = socket.create_server(("127.0.0.1", 0))
    host, port = server.address.rsplit(":", 1)

    def receive(source, packets):
        due = 0
        with contextlib.suppress(OSError):
            while data := source.recv(4096):
                due = max(due, testclock.now() + round_trip / 2) + len(data) / bytes_a_second
                packets.put((due, data))
        packets.put(None)

    def deliver(packets, target):
        with contextlib.suppress(OSError):
            for due, data in iter(packets.get, None):
                testclock.sleep(due - testclock.now())
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    def accept():
        while True:
            ends = listener.accept()[0], socket.create_connection((host, int(port)))
            for source, target in ends, ends[::-1]:
                packets = queue.Queue()
                threading.Thread(target=receive, args=(source, packets), daemon=True).start()
                threading.Thread(target=deliver, args=(packets, target), daemon=True).start()
    threading.Thread(target=accept, daemon=True).start()
    return f"127.0.0.1:{listener.getsockname()[1]}"


@check
def a_closed_output_changes_no_result(workspace):
    cluster, server = alone(workspace)
    lines = workspace.path / "lines"
    lines.write_text("x\n" * 100_000)
    with running(cluster, "produce", "--ack-output", "offsets", "--batch", "1000", "--file", lines) as producer:
        equal(producer.stdout.readline(), b"0\n")
        producer.stdout.close()
        equal(producer.wait(120), 0, "exit code")
    equal(Client(server).offsets(""), (0, 100_000))
    reading, writing = os.pipe()
    os.close(reading)
    with running(cluster, "acl", "check", "nobody", "produce", stdout=writing) as question:
        equal(question.wait(60), 10, f"exit code of a denial ({question.stderr.read()})")


@check
def produce_goes_on_in_a_log_that_is_created_again(workspace):
    cluster, server = alone(workspace)
    client = Client(server)
    client.create("a")
    with running(cluster, "produce", "--log", "a", "--ack-output", "offsets") as producer:
        producer.stdin.write(b"old\n")
        equal(producer.stdout.readline(), b"0\n")
        client.delete("a")
        client.create("a")
        output, errors = producer.communicate(b"new\n", timeout=60)
        equal((producer.returncode, output, client.read("a")), (0, b"0\n", [b"new"]), errors.decode())


@check
@testclock.idle_time()
def a_message_may_take_longer_than_the_timeout(workspace):
    cluster, server = alone(workspace)
    line = b"x" * 1_000_000 + b"\n"
    cluster.client("produce", text=line, servers_at=slow_link(server, 0.2, 375_000))
    words = "--servers", slow_link(server, 0.2, 150_000), "--timeout", "6s"
    with running(cluster, *words, "consume") as consumer, running(cluster, *words, "backup", workspace.path / "b") as backup:
        output, errors = consumer.communicate(timeout=120)
        equal((consumer.returncode, output == line, b"warning" in errors), (0, True, False), errors.decode())
        equal(backup.wait(120), 0, backup.stderr.read().decode())


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
