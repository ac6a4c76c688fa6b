"""The Kafka port of one server: who may connect, and what a connection may cost."""

import contextlib
import re
import signal
import socket
import struct
import sys

from harness import checks, servers, testclock
from harness.checks import equal, true, within
from harness.clients import web
from harness.kafka import kafkas, rawkafka
from harness.kafka.rawkafka import error
from harness.security import authority

check = checks.Checks()
MEMORY = 64 << 20
RULES = """
p, token:writer, default, produce
p, token:reader, default, consume
p, bulk, default, produce
"""
# For how many seconds the server accepts a token after its expiry.
LEEWAY = 30


def message(token, mechanism="PLAIN"):
    return (f"\0ignored\0{token}" if mechanism == "PLAIN" else f"n,,\1auth=Bearer {token}\1trace=1\1\1").encode()


def sign_in(connection, token, mechanism="PLAIN"):
    equal(error(connection.ask("SaslHandshake", mechanism=mechanism)), None)
    return connection.ask("SaslAuthenticate", auth_bytes=message(token, mechanism))


def topic_error(connection, name="default", creates=False):
    return error(connection.ask("Metadata", topics=[{"name": name}], allow_auto_topic_creation=creates).topics[0])


def framed(data):
    return struct.pack(">i", len(data)) + data


def header(key, version):
    return struct.pack(">hhih", key, version, 7, -1)


def metric(cluster, name):
    text = web.ask(cluster.nodes[0].http_port, path="/metrics", tls=cluster.tls()).body.decode()
    return float(re.search(rf"^{re.escape(name)} (\S+)$", text, re.M)[1])


def closings(cluster, reason):
    return metric(cluster, f'distlog_kafka_closed_connections_total{{reason="{reason}"}}')


def logs(cluster, *words):
    within(5, lambda: any(all(word in line for word in words) for line in cluster.nodes[0].log().splitlines()), f"log: {words}")


@contextlib.contextmanager
def closed_for(cluster, reason, connection):
    """After the block, the server closes the connection without a further response."""
    before = closings(cluster, reason)
    with connection:
        yield connection
        with contextlib.suppress(ConnectionError):
            raise AssertionError(f"the server answers {connection.frame()!r}")
    equal(closings(cluster, reason), before + 1, f"connections closed as {reason}")


@check
def a_client_without_credentials_learns_only_the_versions(cluster):
    with closed_for(cluster, "authentication", cluster.raw(who=None)) as connection:
        count = len(rawkafka.VERSIONS) + 16  # with the two of KIP-848, and the declined requests that are advertised
        equal(len(connection.ask("ApiVersions").api_keys), count)
        connection.socket.sendall(framed(header(18, 99)))
        equal(struct.unpack_from(">ihi", connection.frame()), (7, 35, count), "answer to a future version")
        connection.send("Metadata", topics=[])
    logs(cluster, "a Kafka connection was closed", "neither sent a certificate nor begun SASL")
    node = cluster.nodes[0]
    with rawkafka.Connection(node.host, node.kafka_port) as connection:
        connection.send("ApiVersions")
        logs(cluster, "set its security.protocol")


@check
def a_denial_is_logged_and_new_rules_apply_to_open_connections(cluster):
    with cluster.raw(who="late") as connection:
        equal({topic_error(connection, name) for name in ("default", "missing")}, {"TOPIC_AUTHORIZATION_FAILED"})
        equal(error(connection.ask("FindCoordinator", key="billing")), "GROUP_AUTHORIZATION_FAILED")
        logs(cluster, "kafka/Metadata", "ACL_DENIED", "late")
        equal(metric(cluster, 'distlog_kafka_denied_requests_total{api="FindCoordinator"}'), 1)
        authority.replace(cluster.policy, cluster.policy.read_bytes() + b"p, late, default, describe\n")
        cluster.nodes[0].signal(signal.SIGHUP)
        within(5, lambda: topic_error(connection) is None, "the new rule applies")


@check
def a_commit_is_stored_although_its_connection_closes_behind_it(cluster: kafkas.Cluster) -> None:
    topics = [{"name": "default", "partitions": [{"partition_index": 0, "committed_offset": 0}]}]
    groups = [f"hasty-{number}" for number in range(10)]
    for group in groups:
        with cluster.raw() as connection:
            connection.ask("ApiVersions")
            connection.send("OffsetCommit", group_id=group, topics=topics)
    with cluster.raw() as connection:
        within(15, lambda: all(connection.committed(group, "default").committed_offset == 0 for group in groups),
               "all commits are stored")


@check
def a_token_replaces_the_certificate(cluster):
    for mechanism, who, subject, listed in ("PLAIN", "root", "writer", []), ("OAUTHBEARER", None, "reader", ["default"]):
        with cluster.raw(who=who) as connection:
            answer = sign_in(connection, cluster.token(subject), mechanism)
            true(0 < answer.session_lifetime_ms <= 3_600_000, f"the session lasts {answer.session_lifetime_ms} ms")
            equal((topic_error(connection), topic_error(connection, "other")), (None, "TOPIC_AUTHORIZATION_FAILED"))
            equal([topic.name for topic in connection.ask("Metadata", topics=None).topics], listed)
    with cluster.raw(who=None) as connection:
        equal(connection.ask("SaslHandshake", 0, mechanism="PLAIN").mechanisms,
              ["OAUTHBEARER", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"])
        connection.socket.sendall(framed(message(cluster.token())))
        equal((connection.frame(), topic_error(connection)), (b"", None))


@check
def failed_sasl_does_not_fall_back_to_the_certificate(cluster):
    def refused():
        return closed_for(cluster, "authentication", cluster.raw())
    for token, why in (cluster.token(seconds=-3600), "expired"), ("secret", "password is wrong"), ("", "no access token"):
        with refused() as connection:
            answer = sign_in(connection, token)
            equal((error(answer), why in answer.error_message), ("SASL_AUTHENTICATION_FAILED", True), answer.error_message)
    with refused() as connection:
        equal(error(connection.ask("SaslHandshake", mechanism="GSSAPI")), "UNSUPPORTED_SASL_MECHANISM")
    with refused() as connection:
        equal(error(connection.ask("SaslAuthenticate", auth_bytes=message(cluster.token()))), "ILLEGAL_SASL_STATE")
    with refused() as connection:
        connection.ask("SaslHandshake", mechanism="PLAIN")
        connection.send("Metadata", topics=[])
    with refused() as connection:
        sign_in(connection, cluster.token("reader"))
        true("another subject" in sign_in(connection, cluster.token("root")).error_message, "the subject has changed")


@check
@testclock.idle_time()
@testclock.with_date()
def a_session_ends_with_its_token_unless_it_is_renewed(cluster):
    with cluster.raw(who=None) as renewed:
        with closed_for(cluster, "authentication", cluster.raw(who=None)) as expiring:
            token = cluster.token(seconds=2 - LEEWAY)
            for connection in renewed, expiring:
                equal((error(sign_in(connection, token)), topic_error(connection)), (None, None))
            equal(error(sign_in(renewed, cluster.token())), None)
        equal(topic_error(renewed), None)


@check
@testclock.with_date()
def a_token_that_ends_during_a_fetch_is_not_taken_for_a_missing_right(cluster):
    with cluster.raw(who=None) as connection:
        equal(error(sign_in(connection, cluster.token("reader", seconds=2 - LEEWAY))), None)
        end = connection.list_offset("default").offset
        with contextlib.suppress(ConnectionError):
            for _ in range(600):
                equal(error(connection.fetch("default", end, wait_ms=50)), None)
            raise AssertionError("the connection outlasts its token")


@check
def descriptions_beyond_the_memory_budget_are_refused(cluster):
    resource = {"resource_type": 2, "resource_name": "default", "configuration_keys": None}
    with closed_for(cluster, "refused", cluster.raw()) as connection:
        connection.send("DescribeConfigs", resources=[resource] * 9000, include_synonyms=True)


@check
def a_revoked_certificate_loses_its_connection(cluster):
    with cluster.raw() as other:
        with closed_for(cluster, "authentication", cluster.raw(who="nobody")) as connection:
            connection.ask("ApiVersions")
            cluster.client("cert", "revoke", "nobody")
            cluster.nodes[0].signal(signal.SIGHUP)
        equal(topic_error(other), None)


@check
def topics_are_not_created_unless_that_is_configured(cluster):
    with cluster.raw() as connection:
        equal(topic_error(connection, "new", creates=True), "UNKNOWN_TOPIC_OR_PARTITION")


@check
def responses_keep_their_order_however_requests_are_cut(cluster):
    cluster.create("ordered")
    data = [{"name": "ordered", "partition_data": [{"index": 0, "records": rawkafka.batch(b"v")}]}]
    with cluster.raw() as connection:
        for byte in framed(header(18, 0)):
            connection.socket.sendall(bytes([byte]))
        equal(struct.unpack_from(">ih", connection.frame()), (7, 0))
        for number in range(200):
            connection.send("Produce", acks=number % 2, timeout_ms=rawkafka.TIMEOUT_MS, topic_data=data)
        connection.send("ApiVersions")
        offsets = [connection.receive().responses[0].partition_responses[0].base_offset for _ in range(100)]
        equal((offsets, error(connection.receive())), (list(range(1, 200, 2)), None))
        for _ in range(200):
            connection.send("Produce", acks=0, timeout_ms=rawkafka.TIMEOUT_MS, topic_data=data)
        connection.socket.shutdown(socket.SHUT_WR)
        with cluster.raw() as other:
            within(5, lambda: other.list_offset("ordered").offset == 400, "requests before the end of the input are stored")


@check
def a_bad_request_closes_only_its_connection(cluster):
    with cluster.raw() as other:
        for reason, who, data in [
            ("too_large", None, struct.pack(">i", (32 << 10) + 1)),
            ("too_large", "root", struct.pack(">i", (100 << 20) + 1)),
            ("too_large", "root", struct.pack(">ih", (16 << 20) + 1, 3)),
            ("too_large", "root", struct.pack(">i", -1)),
            ("malformed", "root", framed(b"")),
            ("malformed", "root", framed(header(3, 8) + struct.pack(">i", 2**31 - 1))),
            ("malformed", "root", framed(header(3, 1) + struct.pack(">ih", 1, 1) + b"\xff")),
            ("malformed", "root", framed(header(3, 9) + b"\0\xff\xff\xff\xff\x07")),
            ("malformed", "root", framed(header(3, 9) + b"\xff" * 6)),
            ("unsupported", "root", framed(header(3, 13))),
            ("unsupported", "root", framed(header(999, 0))),
        ]:
            with closed_for(cluster, reason, cluster.raw(who=who)) as connection:
                connection.socket.sendall(data)
            equal(topic_error(other), None)
        equal(len(other.ask("Metadata", topics=[{"name": "default"}] * 1000).topics), 1, "answers to a repeated name")


@check
def unfinished_requests_stay_within_the_memory_budget(cluster):
    size, count, before = 16 << 20, 8, closings(cluster, "memory")
    with cluster.raw() as other, contextlib.ExitStack() as stack:
        for _ in range(count):
            connection = stack.enter_context(cluster.raw(cluster.nodes[0], "bulk"))
            with contextlib.suppress(OSError):
                connection.socket.sendall(framed(bytes(size))[:-1])
        within(5, lambda: closings(cluster, "memory") - before >= count - MEMORY // size, "the excess is refused")
        equal(error(other.produce("default", rawkafka.batch(bytes(900_000)))), None)


@check
def a_client_with_too_many_connections_loses_its_own(cluster):
    with cluster.raw() as other, contextlib.ExitStack() as stack:
        equal(topic_error(other), None)
        for _ in range(24):
            equal(topic_error(stack.enter_context(cluster.raw(cluster.nodes[0], "bulk"))), None)
        equal((metric(cluster, "distlog_kafka_connections"), topic_error(other)), (16, None))


@check
def a_stop_answers_waiting_requests_and_plain_clients_are_anonymous(cluster):
    node = cluster.nodes[0]
    cluster.create("empty")
    with cluster.raw() as waiting, cluster.raw():
        waiting.ask("ApiVersions")
        received = metric(cluster, "distlog_kafka_received_bytes_total")
        waiting.send("Fetch", max_wait_ms=3_600_000, min_bytes=1, topics=[{"topic": "empty", "partitions": [{"partition": 0}]}])
        within(5, lambda: metric(cluster, "distlog_kafka_received_bytes_total") > received, "the request has arrived")
        node.terminate()
        equal(rawkafka.records(waiting.receive().responses[0].partitions[0]), [])
    authority.replace(cluster.policy, cluster.policy.read_bytes() + b"p, anonymous, empty, consume\n")
    node.flags += ["--kafka-tls", "off"]
    node.start()
    with rawkafka.Connection(node.host, node.kafka_port) as connection:
        equal((topic_error(connection, "empty"), topic_error(connection)), (None, "TOPIC_AUTHORIZATION_FAILED"))


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        single = kafkas.Cluster(workspace, 1, rules=RULES, flags=[
            "--tls-client-auth", "optional", "--tls-crl", str(workspace.certificates / "ca.crl"), "--node-event-loops", "1",
            "--limits-memory-bytes", str(MEMORY), "--limits-kafka-connections", "16"])
        single.client("cert", "revoke", "--renew")
        sys.exit(check.run(single.start().await_brokers(), only=sys.argv[1:]))
