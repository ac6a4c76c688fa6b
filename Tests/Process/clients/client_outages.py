"""Long-lived clients whose connections fall silent, who use proxies, or who were stopped themselves.

    client_outages.py [name of a check...]
"""

import os
import signal
import socket
import subprocess
import sys
import threading

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.links.proxies import Proxies

check = checks.Checks()
TIMEOUT = 8  # the clients' --timeout in seconds, where a check needs it to pass


class Client:
    """A `distlog-client`, and the lines of its output."""

    def __init__(self, cluster, timeout, *words):
        root = cluster.root
        self.process = subprocess.Popen(
            [servers.program("distlog-client"), "--servers", ",".join(cluster.seen), "--ca", root.ca, "--cert",
             root.certificate, "--key", root.key, "--timeout", f"{timeout}s", *words],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.lines = []
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.append(line.decode().rstrip("\n"))

    def has(self, count, what):
        within(15, lambda: len(self.lines) >= count or self.process.poll() is not None, what)
        equal(len(self.lines), count, f"{what}: lines")

    def write(self, text):
        self.process.stdin.write(text.encode() + b"\n")
        self.process.stdin.flush()

    def end(self, code):
        if code == 0:
            self.process.stdin.close()
        else:
            self.process.send_signal(signal.SIGINT)
        equal(self.process.wait(checks.HANG), code, f"exit code ({self.process.stderr.read().decode()})")


def pair(cluster, timeout):
    """A producer and a consumer. Both have already transferred a record."""
    producer, follower = Client(cluster, timeout, "produce", "--ack-output", "offsets"), Client(cluster, timeout, "consume", "--follow")
    producer.write("first")
    producer.has(1, "written")
    # The consumer also reads what earlier checks have written.
    end = int(producer.lines[0].split()[0]) + 1
    follower.has(end, "read")
    return producer, follower


def check_both_continue(producer, follower, what):
    before = len(producer.lines)
    producer.write("last " + what)
    producer.has(before + 1, f"{what}: the producer")
    within(15, lambda: follower.lines[-1:] == ["last " + what] or follower.process.poll() is not None, f"{what}: the consumer")
    equal(follower.lines[-1], "last " + what, "the last record read")
    producer.end(0)
    follower.end(130)


@check
@testclock.idle_time()
def clients_reconnect_when_their_connection_falls_silent(cluster):
    """As behind a firewall that has forgotten the connection: neither side is notified, and new connections work."""
    producer, follower = pair(cluster, TIMEOUT)
    true(cluster.proxies.silence() >= 2, "both go through the proxy")
    check_both_continue(producer, follower, "silence")


@check
@testclock.idle_time()
def clients_that_were_suspended_reconnect_and_continue(cluster):
    """The clients are stopped for longer than their timeout. When they continue, their connections are gone."""
    producer, follower = pair(cluster, TIMEOUT)
    for client in (producer, follower):
        client.process.send_signal(signal.SIGSTOP)
        # A client that still runs would notice the outage, and its timeout would begin before the pause.
        os.waitpid(client.process.pid, os.WUNTRACED)
    cluster.nodes[0].kill()
    testclock.sleep(TIMEOUT * 1.5)  # how long the clients are stopped, not a wait for an event
    cluster.start()
    cluster.leader()
    for client in (producer, follower):
        client.process.send_signal(signal.SIGCONT)
    check_both_continue(producer, follower, "sleep")


@check
def clients_survive_another_program_on_the_port_of_their_server(cluster):
    """For example, a load balancer that answers 503."""
    producer, follower = pair(cluster, 3600)
    node = cluster.nodes[0]
    node.kill()
    answered = threading.Semaphore(0)
    with socket.socket() as listener:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.bind(("127.0.0.1", node.fixed_port))
        listener.listen(50)

        def serve():
            while True:
                try:
                    connection, _ = listener.accept()
                except OSError:
                    return
                with connection:
                    connection.recv(4096)
                    connection.sendall(b"HTTP/1.1 503 Service Unavailable\r\n\r\n")
                answered.release()
        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        for _ in range(3):
            true(answered.acquire(timeout=checks.HANG), "clients come")
        listener.shutdown(socket.SHUT_RDWR)
        thread.join(checks.HANG)
    cluster.start()
    cluster.leader()
    check_both_continue(producer, follower, "503")


def main():
    checks.give_up_after(170)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1, flags=clusters.CALM)
        node = cluster.nodes[0]
        cluster.proxies = Proxies([(node.host, node.fixed_port)])
        cluster.seen = cluster.proxies.addresses
        node.flags = [*node.flags, "--advertise-rpc", cluster.seen[0]]
        cluster.start()
        cluster.leader()
        return check.run(cluster, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
