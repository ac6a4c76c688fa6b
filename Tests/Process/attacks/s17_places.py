"""Connections that never finish a handshake do not use up those of clients with certificates and of servers, and no
client can use up all connections.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: s17_places.py [--strict] [NAME...]
"""

# bench:

import select
import pathlib
import socket
import ssl
import sys
import threading
import time

from harness import checks
from harness.checks import equal, true
from harness.security import attack
from harness.security.attack import GET_SERVERS

MAX_CONNECTIONS = 40
CROWD = 400  # more than the limits for connections and for handshakes together
check = checks.Checks()


def client_hello():
    """The first message of a normal client."""
    outgoing = ssl.MemoryBIO()
    context = ssl.create_default_context()
    context.set_alpn_protocols(["h2"])
    session = context.wrap_bio(ssl.MemoryBIO(), outgoing, server_hostname="localhost")
    try:
        session.do_handshake()
    except ssl.SSLWantReadError:
        pass
    return outgoing.read()


class Crowd:
    """Connections that send `opening` and nothing more. If the server closes one, it is opened again at once."""

    def __init__(self, server, size, opening):
        self.address = (server.host, server.port)
        self.opening = opening
        self.opened = 0
        self.stopping = threading.Event()
        self.sockets = [self.connect() for _ in range(size)]
        self.thread = threading.Thread(target=self.reopen_closed)
        self.thread.start()

    def connect(self):
        one = socket.create_connection(self.address, timeout=checks.HANG)
        one.sendall(self.opening)
        self.opened += 1
        return one

    def reopen_closed(self):
        while not self.stopping.is_set():
            for gone in select.select(self.sockets, [], [], 0.05)[0]:
                try:
                    if gone.recv(1 << 16):
                        continue
                except OSError:
                    pass
                gone.close()
                self.sockets[self.sockets.index(gone)] = self.connect()

    def stop(self):
        self.stopping.set()
        self.thread.join(checks.HANG)
        for one in self.sockets:
            one.close()


def sockets_of(server):
    return sum(path.is_socket() for path in pathlib.Path(f"/proc/{server.pid}/fd").iterdir())


def response_time(server, target, subject):
    """How long a new client waits for its first response; None if it is refused."""
    begun = time.monotonic()
    try:
        with attack.Connection(server.address, target.workspace.certificate(subject)) as connection:
            equal(connection.reply(connection.start(GET_SERVERS, b"")).status, 0, "status")
    except (OSError, AssertionError):
        return None
    return time.monotonic() - begun


@check
def unfinished_handshakes_do_not_lock_out_clients(target):
    server = target.workspace.server("--limits-connections", str(MAX_CONNECTIONS), data="places").start()
    hello = client_hello()
    for opening in (b"", hello[:1], hello[:len(hello) // 2], hello):
        crowd = Crowd(server, CROWD, opening)
        try:
            waits = [response_time(server, target, ("root", "node1", "nobody")[n % 3]) for n in range(15)]
        finally:
            crowd.stop()
        equal(waits.count(None), 0, f"clients shut out beside {CROWD} that sent {len(opening)} bytes")
        checks.in_time(max(waits), 1, "a client's first call")
        attack.figure(f"{crowd.opened} connections that sent {len(opening)} bytes; a client waited {max(waits) * 1000:.0f} ms at most")
    equal(server.terminate(), 0, "exit code")


@check
def servers_can_connect_when_clients_use_all_connections(target):
    server = target.workspace.server("--limits-connections", "5", data="full").start()
    clients = [attack.Connection(server.address, target.workspace.certificate("root")) for _ in range(5)]
    for client in clients:
        equal(client.reply(client.start(GET_SERVERS, b"")).status, 0, "status")
    equal([response_time(server, target, "root") for _ in range(3)], [None] * 3, "clients over the limit")
    true(None not in [response_time(server, target, "node1") for _ in range(3)], "a server of the cluster was shut out")
    clients.pop().close()
    checks.within(5, lambda: response_time(server, target, "nobody"), "a closed connection allows a new one")
    for client in clients:
        equal(client.reply(client.start(GET_SERVERS, b"")).status, 0, "status of a client that was there")
        client.close()
    equal(server.terminate(), 0, "exit code")


@check
def one_client_cannot_lock_out_others(target):
    """`nobody` uses all connections, at first without calls, then with calls that never end."""
    server = target.workspace.server("--limits-connections", "20", data="taken").start()
    context = attack.rawgrpc.tls_context(target.workspace.certificate("nobody"))
    listeners = sockets_of(server)
    for watches in (False, True):
        crowd = [attack.Connection(server.address, None, context=context) for _ in range(20)]
        for one in crowd:
            if watches:
                one.start("/grpc.health.v1.Health/Watch", b"")
            one.settle()
        equal(response_time(server, target, "nobody"), None, "another connection of the caller that has all places")
        kept = attack.Connection(server.address, target.workspace.certificate("root"))
        true(None not in [response_time(server, target, "root") for _ in range(5)], "a client was shut out")
        equal(kept.reply(kept.start(GET_SERVERS, b"")).status, 0, "status of a client that came later")
        for one in [kept, *crowd]:
            one.close()
        checks.within(5, lambda: sockets_of(server) <= listeners, "the server has closed the connections")
    equal(server.terminate(), 0, "exit code")


if __name__ == "__main__":
    sys.exit(attack.run(check))
