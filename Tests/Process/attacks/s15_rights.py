"""Rights are checked when a request is executed. Rules and certificates change after its headers, or after a part of it.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: s15_rights.py [--strict] [NAME...]
"""

import signal
import socket
import ssl
import sys

import hpack

from harness import checks, clusters
from harness.checks import equal, true, within
from harness.clients import rawgrpc
from harness.clients.stubs import log_pb2
from harness.security import attack
from harness.security.accessrules import ACTIONS, ADD, DESCRIBE, INIT, RULES, TRUNCATE, UPDATE, request
from harness.security.attack import (
    CONSUME, CONSUME_STREAM, DATA, END_HEADERS, END_STREAM, GET_SERVERS, HEADERS, PRODUCE, PRODUCE_STREAM, SETTINGS, frame,
)
from harness.security.reloadable import Site

PERMISSION_DENIED = 7
ALL = "".join(f"p, root, *, {action.decode()}\n" for action in ACTIONS)
NONE = "p, somebody, *, describe\n"
check = checks.Checks()


def put(site, text, **files):
    """Replaces files, and waits until the server has logged that it uses them."""
    before = site.logs(text)
    site.put(**files)
    site.server.signal(signal.SIGHUP)
    within(10, lambda: site.logs(text) > before, text)


def rules(site, text):
    put(site, "access rules were reloaded", rules=text)


def call(connection, path, payload):
    return connection.reply(connection.start(path, payload))


def log_of(connection):
    """What the attacked calls would change in the log."""
    found = log_pb2.LogInfo.FromString(call(connection, DESCRIBE, b"").messages[0])
    return found.start_offset, found.end_offset, found.config.retention_bytes


@check
def requests_that_end_after_their_rights_were_revoked_are_refused(target):
    """For every method, and for different parts of the request that arrive before the change."""
    site = Site(target.workspace, "late", "--tls-reload", "0s", crl=False)
    _, credentials = site.client()
    rules(site, ALL)
    with rawgrpc.Connection(site.server.address, credentials) as connection:
        for _ in range(3):
            equal(call(connection, PRODUCE, request(PRODUCE)).status, 0, "status")
        before = log_of(connection)
        requests = {path: request(path) for path, action in RULES.items() if action}
        requests[TRUNCATE] = log_pb2.TruncateLogRequest(name="default", before_offset=2).SerializeToString()
        requests[UPDATE] = log_pb2.UpdateLogRequest(name="default", config={"retention_bytes": 1 << 40}).SerializeToString()
        open_calls = []
        for path, payload in requests.items():
            body = rawgrpc.message(payload)
            # A request that consists of one message is checked when it ends, not when the message is complete.
            whole = set() if path == PRODUCE_STREAM else {len(body)}
            for cut in sorted({0, 3, len(body) - 1} | whole):
                stream = connection.open(path)
                if cut:
                    connection.data(stream, body[:cut])
                open_calls.append((path, cut, stream, body[cut:]))
        equal(call(connection, GET_SERVERS, b"").status, 0, "status of a later call")
        rules(site, NONE)
        for path, cut, stream, rest in open_calls:
            if not connection.replies[stream].ended:
                connection.data(stream, rest, end=True)
        found = {(path, cut): connection.reply(stream).status for path, cut, stream, _ in open_calls}
        wrong = {key: status for key, status in found.items() if status != PERMISSION_DENIED}
        equal(wrong, {}, "statuses other than PERMISSION_DENIED")
        rules(site, ALL)
        equal(log_of(connection), before, "start, end and retention of the log")
    equal(site.server.terminate(), 0, "exit code")


@check
def open_calls_end_when_their_rights_are_revoked(target):
    site = Site(target.workspace, "open", "--tls-reload", "0s", crl=False)
    _, credentials = site.client()
    rules(site, ALL)
    waiting = log_pb2.ConsumeRequest(offset=1, wait_ms=60_000).SerializeToString()
    following = log_pb2.ConsumeRequest(offset=0).SerializeToString()
    with rawgrpc.Connection(site.server.address, credentials) as connection:
        producing = connection.start(PRODUCE_STREAM, request(PRODUCE_STREAM), False)
        true(connection.until(lambda: connection.replies[producing].messages), "the first record is acknowledged")
        streams = [producing, connection.start(CONSUME, waiting), connection.start(CONSUME_STREAM, following)]
        true(connection.until(lambda: connection.replies[streams[2]].messages), "the first record is read")
        rules(site, NONE)
        equal([connection.reply(stream).status for stream in streams], [PERMISSION_DENIED] * 3, "statuses")
        equal([len(connection.replies[stream].messages) for stream in streams], [1, 0, 1], "messages")
    equal(site.server.terminate(), 0, "exit code")


@check
def a_client_revoked_during_its_handshake_is_refused(target):
    """The client's certificate is revoked during the handshake. Its first requests arrive with the end of the handshake."""
    site = Site(target.workspace, "handshake", "--tls-reload", "0s")
    _, credentials = site.client()
    rules(site, ALL)
    with rawgrpc.Connection(site.server.address, credentials) as connection:
        equal(call(connection, PRODUCE, request(PRODUCE)).status, 0, "status")
        before = log_of(connection)
        for path, revoke in ((PRODUCE, False), (PRODUCE, True), (PRODUCE_STREAM, True), (INIT, True), (CONSUME, True), (GET_SERVERS, True)):
            leaf, revoked = site.client()
            with socket.create_connection((site.server.host, site.server.port), timeout=checks.HANG) as plain:
                incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
                session = rawgrpc.tls_context(revoked).wrap_bio(incoming, outgoing, server_hostname="localhost")
                while not is_handshake_complete(session):
                    plain.sendall(outgoing.read())
                    incoming.write(plain.recv(1 << 16))
                if revoke:
                    put(site, "certificates were reloaded", crl=site.ca.revocations(leaf.serial))
                block = hpack.Encoder().encode([
                    (":method", "POST"), (":scheme", "https"), (":path", path), (":authority", site.server.address),
                    ("te", "trailers"), ("content-type", "application/grpc")])
                session.write(rawgrpc.PREFACE + frame(SETTINGS, 0, 0) + frame(HEADERS, END_HEADERS, 1, block)
                              + frame(DATA, END_STREAM, 1, rawgrpc.message(request(path))))
                plain.sendall(outgoing.read())
                equal(is_answered(session, incoming, plain), not revoke, f"{path} is answered, revoked: {revoke}")
        start, end, retention = before
        equal(log_of(connection), (start, end + 1, retention), "start, end and retention of the log")
    equal(site.server.terminate(), 0, "exit code")


@check
def adding_a_server_fails_if_the_right_is_revoked_meanwhile(target):
    """The leader first asks the new server for its identity, and that server answers late."""
    policy = target.workspace.path / "adding.csv"
    policy.write_text(ALL)
    cluster = clusters.Cluster(target.workspace, 1, 1, 1, ["--acl-policy", str(policy), "--tls-reload", "0s"]).start()
    leader, added = cluster.leader(), cluster.another()
    # It must not join by itself, so the leader's call back reaches nobody. AddServer names the right address.
    added.flags += ["--advertise-rpc", f"127.0.0.1:{clusters.free_ports(1)[0]}"]
    added.start()
    payload = log_pb2.AddServerRequest(id=added.id, rpc_addr=added.address, role=log_pb2.SERVER_ROLE_VOTER)
    text = "access rules were reloaded"
    with rawgrpc.Connection(leader.address, cluster.root) as connection:
        added.freeze()
        stream = connection.start(ADD, payload.SerializeToString())
        equal(call(connection, GET_SERVERS, b"").status, 0, "status of a later call")
        policy.write_text(NONE)
        leader.signal(signal.SIGHUP)
        within(10, lambda: text in leader.log(), text)
        added.signal(signal.SIGCONT)
        equal(connection.reply(stream).status, PERMISSION_DENIED, "status")
    equal([server.id for server in clusters.servers_of(leader).servers], [leader.id], "members")
    policy.write_text(ALL)
    leader.signal(signal.SIGHUP)
    within(10, lambda: leader.log().count(text) == 2, text)
    with rawgrpc.Connection(leader.address, cluster.root) as connection:
        equal(call(connection, ADD, payload.SerializeToString()).status, 0, "status of the same request with the right")
    for node in (added, leader):
        equal(node.terminate(), 0, "exit code")


def is_handshake_complete(session):
    """Whether the client's side of the handshake is complete. Its last messages have not been sent yet."""
    try:
        session.do_handshake()
        return True
    except ssl.SSLWantReadError:
        return False


def is_answered(session, incoming, plain):
    """Whether a HEADERS frame arrives before the server closes the connection."""
    octets = b""
    while True:
        try:
            octets += session.read(1 << 16)
        except ssl.SSLWantReadError:
            received = plain.recv(1 << 16)
            if not received:
                return False
            incoming.write(received)
            continue
        except ssl.SSLError:
            return False
        if not octets:
            return False
        at = 0
        while len(octets) - at >= 9:
            if octets[at + 3] == HEADERS:
                return True
            at += 9 + int.from_bytes(octets[at:at + 3], "big")


if __name__ == "__main__":
    sys.exit(attack.run(check))
