"""The HTTP ports, attacked by clients that send slowly, too much, too early, or text that is expensive to compare.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: s19_http.py [--strict] [NAME...]
"""

# long:
# bench:

import base64
import json
import pathlib
import resource
import select
import signal
import socket
import ssl
import struct
import sys
import threading
import time

from harness import checks
from harness.checks import equal, true, within
from harness.clients import web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2
from harness.security import attack
from harness.security.attack import MIB
from harness.security.authority import DAY
from harness.security.reloadable import Site
from harness.security.tokenserver import start as with_tokens, token

RECORD = json.dumps({"record": {"value": base64.b64encode(b"x").decode()}}).encode()
PLACES = 560  # more than half of the port's connections, which one client may use
check = checks.Checks()


def head(method, path, length=None, *more):
    lines = [f"{method} {path} HTTP/1.1", "host: localhost", *more]
    if length is not None:
        lines.append(f"content-length: {length}")
    return "\r\n".join(lines).encode() + b"\r\n\r\n"


def connect(port, tls=None):
    plain = socket.create_connection(("127.0.0.1", port), timeout=30)
    return tls.wrap_socket(plain, server_hostname="localhost") if tls else plain


def answers(connection, count):
    """Reads until `count` responses have begun, or the server closes the connection. Returns their status codes."""
    received = b""
    while received.count(b"HTTP/1.1 ") < count:
        octets = connection.recv(1 << 16)
        if not octets:
            break
        received += octets
    return [int(part[:3]) for part in received.split(b"HTTP/1.1 ")[1:]]


def ports(target, name, *flags):
    server = target.workspace.server("--listen-http", "127.0.0.1:0", "--listen-health", "127.0.0.1:0", *flags, data=name).start()
    return server, web.port(server), web.port(server, "health")


@check
def requests_sent_before_the_last_response_are_answered_in_order(target):
    server, port, health = ports(target, "pipelined")
    with connect(health) as connection:
        connection.sendall(head("GET", "/livez") * 3 + head("GET", "/metrics") * 3 + head("GET", "/nothing"))
        equal(answers(connection, 7), [200] * 6 + [404])
    tls = web.context(target.root)
    with connect(port, tls) as connection:
        connection.sendall((head("POST", "/", len(RECORD)) + RECORD) * 20)
        equal(answers(connection, 20), [200] * 20)
    equal(web.ask(port, "POST", body=RECORD, tls=tls).json(), {"offset": 20})
    server.kill()


@check
def a_client_that_has_ended_its_output_gets_its_response(target):
    server, _, health = ports(target, "halves")
    for path in ("/livez", "/metrics"):
        with connect(health) as connection:
            connection.sendall(head("GET", path))
            connection.shutdown(socket.SHUT_WR)
            equal(answers(connection, 2), [200], path)
    server.kill()


@check
def a_request_for_another_protocol_is_the_last_of_its_connection(target):
    """curl --http2 sends one. The server answers in HTTP/1.1, and does not collect what the client sends afterwards."""
    server, _, health = ports(target, "upgrade")
    before = server.resident_bytes()
    for request in (head("GET", "/livez", None, "connection: upgrade", "upgrade: h2c"), head("CONNECT", "localhost:80"),
                    head("POST", "/", 1, "connection: upgrade", "upgrade: x"), head("CONNECT", "/", 1 << 40)):
        with connect(health) as connection:
            connection.sendall(request)
            equal(len(answers(connection, 1)), 1, "responses")
            try:
                for _ in range(200):
                    connection.sendall(bytes(MIB))
            except OSError:
                pass  # the server has closed the connection
            true(server.resident_bytes() - before < 64 * MIB, f"memory grew by {(server.resident_bytes() - before) >> 20} MiB")
    with connect(health) as connection:
        connection.sendall(head("GET", "/livez?" + "&" * 16_000))
        equal(answers(connection, 1), [400], "a query that would take half a megabyte")
    server.kill()


@check
def abandoned_requests_for_metrics_leave_no_work_behind(target):
    server, _, health = ports(target, "scrapes")
    client = Client(server)
    for call in [client.logs.CreateLog.future(log_pb2.CreateLogRequest(name=f"l{number}"), timeout=60) for number in range(500)]:
        call.result()
    begun = server.cpu_seconds()
    equal(web.ask(health, path="/metrics").status, 200, "status")
    one = server.cpu_seconds() - begun
    for _ in range(10):
        connections = [connect(health) for _ in range(100)]
        for connection in connections:
            connection.sendall(head("GET", "/metrics"))
        web.ask(health, path="/livez")  # the server has read them
        for connection in connections:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            connection.close()
    begun = server.cpu_seconds()
    equal(web.ask(health, path="/metrics", timeout=120).status, 200, "status")
    checks.in_time(server.cpu_seconds() - begun, 20 * one + 0.2, "the work until the next answer")
    server.kill()


@check
def hundreds_of_requests_for_metrics_take_turns(target):
    """The metrics have 400 kB, which each response copies."""
    server, _, health = ports(target, "long-scrapes")
    client = Client(server)
    for call in [client.logs.CreateLog.future(log_pb2.CreateLogRequest(name=f"{number:0128}"), timeout=60) for number in range(800)]:
        call.result()
    before, connections = server.resident_bytes(), [socket.socket() for _ in range(400)]
    for connection in connections:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
        connection.connect(("127.0.0.1", health))
    for connection in connections:
        connection.sendall(head("GET", "/metrics"))
    within(30, lambda: all(select.select([connection], [], [], 0)[0] for connection in connections), "all are answered or closed")
    peak = 1024 * int(pathlib.Path(f"/proc/{server.pid}/status").read_text().partition("VmHWM:")[2].split()[0])
    true(peak - before < 64 * MIB, f"memory grew by {(peak - before) >> 20} MiB")
    server.kill()


@check
def clients_that_send_slowly_cannot_keep_others_out(target):
    """Each holds more connections than the port has for one client, all with an unfinished request."""
    if not checks.may_open(4096, "slow clients"):
        return
    resource.setrlimit(resource.RLIMIT_NOFILE, (4096, checks.OPEN_FILES))
    server, port, health = ports(target, "slow")
    tls = web.context(target.root)
    equal(web.ask(port, "POST", body=RECORD, tls=tls).status, 200)
    for place, context, path in ((health, None, "/livez"), (port, web.context(target.workspace.certificate("nobody")), "/")):
        held = []
        for _ in range(PLACES):
            try:
                held.append(connect(place, context))
                held[-1].sendall(head("GET", path, 100_000) + b"x")
            except OSError:
                pass  # the server has closed it
        true(len(held) > PLACES / 2, f"{len(held)} connections")
        for _ in range(5):
            equal(web.ask(health, path="/livez").status, 200, "status of /livez")
            equal(web.ask(port, path="/?offset=0", tls=tls).status, 200, "status of a read")
        for connection in held:
            connection.close()
    server.kill()


@check
def a_caller_without_rights_cannot_upload_a_body(target):
    server, port, _ = ports(target, "uploads", "--tls-client-auth", "optional")
    nobody = target.workspace.certificate("nobody")
    for tls, status in ((web.context(ca=nobody.ca), 401), (web.context(nobody), 403)):
        for more in ([], ["expect: 100-continue"]):
            with connect(port, tls) as connection:
                connection.sendall(head("POST", "/", 4_000_000, *more))
                equal(answers(connection, 1), [status], "statuses before the body was sent")
    with connect(port, web.context(target.root)) as connection:
        connection.sendall(head("POST", "/", len(RECORD), "expect: 100-continue"))
        equal(answers(connection, 1), [100])
        connection.sendall(RECORD)
        equal(answers(connection, 1), [200])
    server.kill()


@check
def text_from_clients_costs_little(target):
    """Combining marks in a wrong order: code that compares such text by characters needs a time that grows with its square."""
    server, port, health = ports(target, "texts")
    tls, marks = web.context(target.root), "\u0301\u0316"
    with connect(health) as connection:
        connection.sendall(b"GET /" + marks.encode() * 1500 + b" HTTP/1.1\r\nhost: localhost\r\n\r\n")
        equal(answers(connection, 1), [400])

    def cost(size):
        body = json.dumps({marks * (size // 4): 1, "record": {"value": ""}}, ensure_ascii=False).encode()
        before = server.cpu_seconds()
        equal(web.ask(port, "POST", body=body, tls=tls).status, 400)
        return server.cpu_seconds() - before

    excess = min(cost(2 * MIB) - 2.5 * cost(MIB) for _ in range(3 if checks.STRICT else 1))
    checks.in_time(excess, 0.1, "for twice the name, the work beyond 2.5 times")
    for filler in checks.scaled([b"[],"], [b"[],", b"0,", b'{"":0},']):
        body = b'{"record":{"value":""},"x":[' + filler * (4_100_000 // len(filler)) + b"0]}"
        before = server.cpu_seconds()
        equal(web.ask(port, "POST", body=body, tls=tls).status, 400)
        checks.in_time(server.cpu_seconds() - before, 3, f"parsing 4 MB of {filler}")
    server.kill()


@check
def credentials_without_a_real_end_are_accepted(target):
    """RFC 5280 writes "no end" as the last second of the year 9999. In nanoseconds, that exceeds 64 bits."""
    site = Site(target.workspace, "endless", "--listen-http", "127.0.0.1:0", crl=False)
    leaf = site.ca.leaf("root", lasts=(253402300799 - time.time()) // 86400 * DAY)
    folder = site.folder / "endless"
    folder.mkdir()
    for name, content in (("root.pem", leaf.pem), ("root-key.pem", leaf.key_pem), ("ca.pem", site.trusted())):
        (folder / name).write_bytes(content)
    tls = ssl.create_default_context(cafile=str(folder / "ca.pem"))
    tls.load_cert_chain(folder / "root.pem", folder / "root-key.pem")
    for _ in range(2):
        equal(web.ask(web.port(site.server), path="/v1/whoami", tls=tls).json()["subject"], "root")
    site.server.kill()
    server = with_tokens(target, "endless-tokens", b"p, token:root, *, produce\n")
    tls = web.context(ca=target.root.ca)
    for end in (253402300799, 1 << 62, 1e300):
        answer = web.ask(web.port(server), path="/v1/whoami", headers={"Authorization": f"Bearer {token(exp=end)}"}, tls=tls)
        true(answer.status in (200, 401), f"{answer.status} for a token that ends at {end}")
        if end == 253402300799:
            equal(answer.json()["subject"], "token:root")
    equal(server.terminate(), 0, "exit code")


@check
def a_client_revoked_during_its_handshake_is_refused(target):
    site = Site(target.workspace, "http-handshake", "--tls-reload", "0s", "--listen-http", "127.0.0.1:0")
    port = web.port(site.server)
    for revoke in (False, True):
        leaf, credentials = site.client()
        with socket.create_connection(("127.0.0.1", port), timeout=30) as plain:
            incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
            session = web.context(credentials).wrap_bio(incoming, outgoing, server_hostname="localhost")
            while True:
                try:
                    session.do_handshake()
                    break  # the client's certificate is still in `outgoing`
                except ssl.SSLWantReadError:
                    plain.sendall(outgoing.read())
                    incoming.write(plain.recv(1 << 16))
            if revoke:
                before = site.logs("certificates were reloaded")
                site.put(crl=site.ca.revocations(leaf.serial))
                site.server.signal(signal.SIGHUP)
                within(10, lambda: site.logs("certificates were reloaded") > before, "the revocation is in force")
            session.write(head("GET", "/v1/whoami"))
            plain.sendall(outgoing.read())
            equal(is_answered(session, incoming, plain), not revoke, f"answered, revoked: {revoke}")
    site.server.kill()


def is_answered(session, incoming, plain):
    while True:
        try:
            return session.read(1 << 16).startswith(b"HTTP/1.1 200")
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLError:
            return False
        try:
            octets = plain.recv(1 << 16)
        except ConnectionResetError:
            return False
        if not octets:
            return False
        incoming.write(octets)


@check
def uploads_that_are_abandoned_release_their_memory(target):
    server, port, _ = ports(target, "abandoned", "--limits-memory-bytes", "64MiB")
    tls = web.context(target.root)
    body = b'{"record":{"value":"' + b"A" * 4_000_000 + b'"}}'
    before = server.resident_bytes()

    def abandon():
        try:
            with connect(port, tls) as connection:
                connection.sendall(head("POST", "/", len(body)) + body)
        except OSError:
            pass  # refused, because the memory is used up

    for _ in range(4):
        threads = [threading.Thread(target=abandon) for _ in range(8)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    within(15, lambda: server.resident_bytes() - before < 128 * MIB, "memory is released")
    within(15, lambda: web.ask(port, "POST", body=RECORD, tls=tls).status == 200, "others are served")
    server.kill()


if __name__ == "__main__":
    sys.exit(attack.run(check))
