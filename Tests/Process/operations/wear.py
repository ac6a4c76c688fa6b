"""A failure that goes on for days wears no server out: its stacks, memory, threads and open files stay flat.

    wear.py [CHECK ...]

The servers have stacks of 256 KiB, and the test clock hurries while they wait.
"""

# more:
# long:

import contextlib
import http.client
import json
import os
import re
import signal
import socket
import socketserver
import ssl
import sys
import threading
import time

from harness import checks, clusters, servers, testclock
from harness.bucket import buckets
from harness.checks import HANG, equal, true, within
from harness.clients import rawgrpc, web
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkausers, rawkafka
from harness.kafka.rawkafka import batch, error
from harness.operations import gauges
from harness.security import authority, passwords
from harness.workers.groupcalls import Group, step

check = checks.Checks()
PORTS = ["--listen-http", "127.0.0.1:0", "--listen-kafka", "127.0.0.1:0", "--listen-health", "127.0.0.1:0"]
PRODUCE, WRITE = "/log.v1.Log/Produce", request("", b"x").SerializeToString()
TIMES = checks.scaled(1, 20)


class Failing(socketserver.TCPServer):
    """A service on loopback that counts its connections, and ends each after `answer`. Use it with `with`."""

    allow_reuse_address = True

    def __init__(self, port=0, answer=b""):
        super().__init__(("127.0.0.1", port), None)
        self.address, self.answer, self.count = f"127.0.0.1:{self.server_address[1]}", answer, 0
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, connection, _):
        self.count += 1
        with contextlib.suppress(OSError):
            connection.settimeout(HANG)
            connection.recv(1 << 16)
            connection.sendall(self.answer)

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


def single(workspace, *flags):
    server = workspace.server(*PORTS, "--tls-client-auth", "optional", "--raft-slow-disk-timeout", "1h", *flags)
    return gauges.prepare(server).start()


def trio(workspace, expected=3):
    cluster = clusters.Cluster(workspace, expected=expected)
    for node in cluster.nodes:
        gauges.prepare(node)
    return cluster


def tls(server, who=None):
    return web.context(who and server.workspace.certificate(who), server.workspace.certificate("root").ca)


def grpc_connection(server, who=None):
    context = tls(server, who)
    context.set_alpn_protocols(["h2"])
    return rawgrpc.Connection(server.address, None, context=context, timeout=HANG)


def kafka_connection(server, who=None):
    return rawkafka.Connection(server.host, web.port(server, "kafka"), tls(server, who))


def http_connection(server, who=None):
    return contextlib.closing(http.client.HTTPSConnection(server.host, web.port(server), context=tls(server, who), timeout=HANG))


def http_status(connection, method, path, body=None, headers=None):
    connection.request(method, path, body, headers or {})
    return web.Answer(connection.getresponse()).status


def statuses(connection, calls):
    """Makes the calls at once. Each is a path, a message and headers."""
    streams = [connection.start(path, message, True, *headers) for path, message, *headers in calls]
    return [connection.reply(stream).status for stream in streams]


def alarms(server):
    return {each.kind for each in status(server).alarms}


def status(server):
    return rpc.ClusterStub(Client(server).channel).GetStatus(pb.GetStatusRequest(), timeout=HANG)


def advance(progress, amount):
    """Waits until `progress()` has risen by `amount`. The test clock hurries, so the limit for each step is in real time."""
    seen, changed = progress(), time.monotonic()
    end = seen + amount
    while seen < end:
        time.sleep(0.05)
        if (now := progress()) > seen:
            seen, changed = now, time.monotonic()
        true(time.monotonic() - changed < HANG, "the failure is no longer repeated")


def pass_seconds(seconds):
    advance(testclock.now, seconds)


@check
def wrong_passwords_for_an_existing_user(workspace):
    server = single(workspace)
    passwords.Administrator(server).create("ann")
    header = "authorization", passwords.basic("ann", "wrong")

    def repeat(count):
        """The calls of one connection would share a check of the password."""
        with contextlib.ExitStack() as ends:
            connections = [ends.enter_context(grpc_connection(server)) for _ in range(50)]
            for _ in range(count // len(connections)):
                open_ones = connections
                while open_ones:
                    streams = {each: each.start(PRODUCE, b"", True, header) for each in open_ones}
                    replies = {each: each.reply(stream) for each, stream in streams.items()}
                    # If the server is held up for 1.5 s, it cannot confirm its users in time, and does not judge the password.
                    open_ones = [each for each, reply in replies.items() if "latest users" in str(reply.header("grpc-message"))]
                    judged = [reply.status for each, reply in replies.items() if each not in open_ones]
                    equal(judged, [16] * len(judged), "the statuses")
    gauges.stay_flat([server], repeat, 1000 * TIMES)

    def checked():
        return sum(int(json.loads(line).get("count", 1)) for line in re.findall(".*password was wrong.*\n", server.log()))
    within(10, lambda: checked() >= 2000 * TIMES, "each password was checked")


@check
def refused_logins_on_all_ports(workspace):
    server = single(workspace)
    passwords.Administrator(server).create("ann")

    def repeat(count):
        with grpc_connection(server) as calls, http_connection(server) as requests:
            for number in range(count):
                name, mechanism = ("ann", "unknown")[number % 2], kafkausers.MECHANISMS[number % 3]
                for header in passwords.basic(name, "wrong"), f"Bearer {os.urandom(16).hex()}":
                    equal(statuses(calls, [(PRODUCE, b"", ("authorization", header))]), [16])
                    equal(http_status(requests, "GET", "/v1/whoami", headers={"authorization": header}), 401)
                with kafka_connection(server) as kafka:
                    true("wrong" in kafkausers.log_in(kafka, name, "wrong", mechanism), "Kafka's port refuses the password")
    gauges.stay_flat([server], repeat, 12 * TIMES)


@check
def refused_calls_on_all_ports(workspace):
    server = single(workspace)
    denied = [(PRODUCE, WRITE), ("/log.v1.Log/ConsumeStream", b""), ("/raft.v1.Raft/Meet", b"")]
    absent = request("absent", b"x").SerializeToString()

    def repeat(count):
        with (grpc_connection(server, "root") as root, grpc_connection(server, "nobody") as nobody,
              http_connection(server, "root") as web_root, http_connection(server, "nobody") as web_nobody,
              kafka_connection(server, "root") as kafka_root, kafka_connection(server, "nobody") as kafka_nobody):
            for _ in range(count):
                name = os.urandom(8).hex()
                equal(statuses(nobody, denied), [7] * 3)
                equal(statuses(root, [(PRODUCE, absent), (PRODUCE, b"\xff"), (f"/log.v1.Log/{name}", b"")]), [5, 3, 12])
                equal(http_status(web_nobody, "POST", "/v1/stream/default", b"x", {"content-type": "text/plain"}), 403)
                equal([http_status(web_root, "GET", path) for path in (f"/v1/stream/{name}", f"/{name}")], [404, 404])
                equal(error(kafka_nobody.produce("default", batch(b"x"))), "TOPIC_AUTHORIZATION_FAILED")
                equal(error(kafka_root.fetch(name, 0)), "UNKNOWN_TOPIC_OR_PARTITION")
                equal(error(kafka_root.ask("Heartbeat", group_id=name, member_id=name, generation_id=1)), "UNKNOWN_MEMBER_ID")
    gauges.stay_flat([server], repeat, 40 * TIMES)


@check
def refused_handshakes_on_all_ports(workspace):
    server, leaf = single(workspace), authority.Authority("another CA").leaf("root")
    (file := workspace.path / "foreign.pem").write_bytes(leaf.pem + leaf.key_pem)
    foreign, distrustful = tls(server), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    foreign.load_cert_chain(file)
    foreign.set_alpn_protocols(["h2", "http/1.1"])

    def refuse(port, context=None, sent=b""):
        """Returns when the server has closed the connection."""
        with socket.create_connection((server.host, port), HANG) as plain, contextlib.suppress(ssl.SSLError, ConnectionError):
            with context.wrap_socket(plain, server_hostname="localhost") if context else plain as connection:
                if sent:
                    connection.sendall(sent)
                    connection.shutdown(socket.SHUT_WR)
                while connection.recv(4096):
                    true(not context, "the handshake is accepted")

    def repeat(count):
        for _ in range(count):
            for port in server.port, web.port(server), web.port(server, "kafka"):
                refuse(port, foreign)
                refuse(port, distrustful)
                refuse(port, sent=b"\x16\x03\x01\x02\x00half a hello")
                refuse(port, sent=b"no TLS\r\n\r\n")
            refuse(web.port(server, "health"), sent=b"no HTTP\r\n\r\n")
    gauges.stay_flat([server], repeat, 20 * TIMES)


@check
def failed_reloads(workspace):
    (rules := workspace.path / "rules.csv").write_text(servers.POLICY.read_text())
    server = single(workspace, "--acl-policy", str(rules), "--tls-reload", "100ms")
    rules.write_text("no rule\n")
    authority.replace(workspace.certificates / "node1-key.pem", (workspace.certificates / "root-key.pem").read_bytes())

    def repeat(seconds):
        for _ in range(seconds):
            server.signal(signal.SIGHUP)
            pass_seconds(1)
    gauges.stay_flat([server], repeat, 30 * TIMES)
    for part in "access rules", "certificates":
        true(f"{part} were not reloaded" in server.log(), f"the {part} have not failed")
    true("RELOAD_FAILED" in alarms(server), "there is no alarm")


@check
def three_empty_servers_that_wait_for_a_cluster(workspace):
    cluster = trio(workspace, expected=0)
    for node in cluster.nodes:
        node.begin()
    within(30, lambda: all("waiting to join or form a cluster" in node.log() for node in cluster.nodes), "all wait")
    gauges.stay_flat(cluster.nodes, pass_seconds, 20 * TIMES)


@check
def unreachable_peers_and_elections_without_a_majority(workspace):
    """One peer's port is closed. The other's ends each connection."""
    cluster = trio(workspace).start().await_followers()
    survivor, closed, rude = cluster.nodes
    closed.kill()
    rude.kill()
    within(30, lambda: status(survivor).raft_state == "candidate", "the survivor campaigns")
    with Failing(rude.port) as peer, grpc_connection(survivor, "root") as connection:
        def repeat(count):
            for _ in range(count // 10):
                equal(set(statuses(connection, [(PRODUCE, WRITE)] * 10)), {14})
                advance(lambda: peer.count, 10)
        gauges.stay_flat([survivor], repeat, 50 * TIMES)
    equal(status(survivor).raft_state, "candidate")


@check
def a_leader_with_an_unreachable_follower(workspace):
    cluster = trio(workspace).start_without_timeouts()
    leader = cluster.leader()
    lost = next(node for node in cluster.nodes if node is not leader)
    lost.kill()
    Client(leader).produce("", b"the follower lacks this")
    with Failing(lost.port) as peer:
        gauges.stay_flat(cluster.up(), lambda count: advance(lambda: peer.count, count), 15 * TIMES)
    true(cluster.leader() is leader, "the leader has changed")


@check
def an_unreachable_store_collector_and_issuer_of_keys(workspace):
    (key := workspace.path / "credentials").write_text(buckets.credentials_text())
    busy = b"HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
    with Failing(answer=busy) as store, Failing() as collector, Failing() as issuer:
        server = single(
            workspace, "--bucket-url", f"http://{store.address}/logs/a", "--bucket-credentials", str(key),
            "--bucket-interval", "100ms", "--trace-otlp", f"http://{collector.address}", "--trace-ratio", "1",
            "--auth-jwt-jwks", f"https://{issuer.address}/keys", "--auth-jwt-issuer", "idp", "--auth-jwt-audience", "log")
        Client(server).produce("", b"to be uploaded")

        def repeat(count):
            for _ in range(count // 2):
                store.answer = b"" if store.answer else busy
                advance(lambda: store.count, 2)
        gauges.stay_flat([server], repeat, 30 * TIMES)
        true(collector.count > 1 and issuer.count > 1, "the collector or the issuer was not tried again")
        true("BUCKET_BEHIND" in alarms(server), "there is no alarm")


@check
def a_record_that_is_retried(workspace):
    """A worker fails at it again and again, and its producer repeats it."""
    server = single(workspace)
    client = Client(server)
    producer = rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest(), timeout=HANG)
    ids = {"producer_id": producer.producer_id, "producer_epoch": producer.producer_epoch}
    client.produce("", b"poison", **ids)
    worker = Group(client).join("default", slots=1, session_ms=3_600_000, processing_limit_ms=3_600_000)

    def repeat(count):
        for number in range(count):
            true(client.produce("", b"poison", **ids).duplicate, "the record is stored again")
            while (slot := worker.beat()[0]).paused:
                time.sleep(0.01)
            equal(worker.positions(), [0], "what the worker reads")
            worker.commit(step(slot, 0, error=f"failure {number}", retry_after_ms=int(number % 50 > 0)))
    gauges.stay_flat([server], repeat, 50 * TIMES)


if __name__ == "__main__":
    checks.give_up_after(600 * TIMES)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
