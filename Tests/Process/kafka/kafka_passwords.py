"""Logins with passwords on the Kafka port. Usage: kafka_passwords.py [CHECK ...]"""

# test:

import asyncio
import concurrent.futures
import contextlib
import http.client
import sys
from typing import Any

import aiokafka
import kafka

from harness import checks, clusters, servers
from harness.checks import HANG, equal, true
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas
from harness.kafka.kafkaclients import values, write
from harness.kafka.kafkausers import (
    ALTER, CLUSTER, MECHANISMS, PASSWORD, TOPIC, WRITE, change, closes, create_user, credential, log_in,
)
from harness.kafka.rawkafka import Connection, error
from harness.security import passwords

check = checks.Checks()
WRONG = "the user name or the password is wrong"


def logins(cluster: kafkas.Cluster, name: str, password: str) -> list[str | None]:
    """The result of each mechanism, each on another server. They run at once, because a refusal is delayed."""
    def attempt(node: clusters.Node, mechanism: str) -> str | None:
        with cluster.raw(node, None) as connection:
            return log_in(connection, name, password, mechanism)
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        return list(pool.map(attempt, cluster.nodes, MECHANISMS))


def alter(connection: Connection, **fields: Any) -> list[str | None]:
    return [error(one) for one in connection.ask("AlterUserScramCredentials", **fields).results]


@check
def stock_clients_log_in_by_each_mechanism(cluster: kafkas.Cluster) -> None:
    async def send(settings: dict[str, Any]) -> None:
        async with aiokafka.AIOKafkaProducer(**settings) as producer:
            await producer.send_and_wait("stock", b"aiokafka")
    cluster.create("stock")
    change(cluster, "CreateUser", name="a+b@c", password="pä ss,=",
           grant=[pb.AccessRule(subject="user:a+b@c", object="stock", action="write")])
    for mechanism in MECHANISMS:
        login = {"who": "a+b@c", "token": "pä ss,=", "sasl_mechanism": mechanism}
        write(cluster, "stock", [{"value": b"confluent"}], **login)
        cluster.kcat("-P", "-t", "stock", text=b"kcat\n", **login)
        with contextlib.closing(kafka.KafkaProducer(**cluster.python(**login))) as producer:
            producer.send("stock", b"python").get(HANG)
        asyncio.run(send(cluster.python(**login)))
    equal(values(cluster, "stock"), [b"confluent", b"kcat", b"python", b"aiokafka"] * 3)


@check
def a_password_works_until_it_is_replaced_or_its_user_deleted(cluster: kafkas.Cluster) -> None:
    change(cluster, "CreateUser", name="ada", password="first")
    with cluster.raw(who=None) as old, cluster.raw(who=None) as renewed:
        equal([log_in(each, "ada", "first", "SCRAM-SHA-512") for each in (old, renewed)], [None] * 2)
        change(cluster, "RotatePassword", name="ada", password="second", keep_old_seconds=3600)
        equal(logins(cluster, "ada", "first") + logins(cluster, "ada", "second"), [None] * 6)
        equal([len(each.ask("Metadata", topics=[]).brokers) for each in (old, renewed)], [3, 3])
        equal(log_in(renewed, "ada", "second", "SCRAM-SHA-512"), None)
        change(cluster, "RotatePassword", name="ada", password="third", keep_old_seconds=3600)
        closes(old.frame)
        equal(logins(cluster, "ada", "first"), [WRONG] * 3)
        equal(len(renewed.ask("Metadata", topics=[]).brokers), 3)
        change(cluster, "DeleteUser", name="ada")
        closes(renewed.frame)
    equal(logins(cluster, "ada", "third"), [WRONG] * 3)


@check
def requests_wait_for_the_login_and_keep_its_subject(cluster: kafkas.Cluster) -> None:
    with cluster.raw() as root:
        create_user(root, "bob", (WRITE, TOPIC, "default"))
        create_user(root, "eve")
    with cluster.raw() as connection:
        connection.ask("SaslHandshake", mechanism="PLAIN")
        connection.send("SaslAuthenticate", auth_bytes=f"bob\0bob\0{PASSWORD}".encode())
        connection.send("Metadata", topics=None)
        equal((connection.receive().session_lifetime_ms, [one.name for one in connection.receive().topics]), (0, ["default"]))
        true("another subject" in log_in(connection, "eve", mechanism="SCRAM-SHA-256"), "the subject has changed")
        closes(connection.frame)
    for mechanism in MECHANISMS:
        with cluster.raw(who=None) as connection:
            equal((log_in(connection, "bob", mechanism=mechanism, bare=True), error(connection.list_offset("default"))),
                  (None, None))
    for mechanism, message, cause in [("SCRAM-SHA-256", "n,,n=bob,r=unfinished", None), ("SCRAM-SHA-256", "n,,n=bob", "nonce"),
                                      ("PLAIN", f"eve\0bob\0{PASSWORD}", "authorization id"),
                                      ("OAUTHBEARER", "n,,\1auth=Basic Ym9iOnBlbmNpbA==\1\1", "no access token")]:
        with cluster.raw() as connection:
            connection.ask("SaslHandshake", mechanism=mechanism)
            said = connection.ask("SaslAuthenticate", auth_bytes=message.encode()).error_message
            true(cause in said if cause else said is None, f"{message!r} gets {said}")
            if not cause:
                connection.send("Metadata", topics=[])
            closes(connection.frame)


@check
def kafkas_requests_manage_one_password_for_each_mechanism(cluster: kafkas.Cluster) -> None:
    def described(*names: str) -> dict[str, Any]:
        results = root.ask("DescribeUserScramCredentials", users=[{"name": name} for name in names] or None).results
        return {one.user: error(one) or [(info.mechanism, info.iterations) for info in one.credential_infos] for one in results}
    with cluster.raw() as root, cluster.raw(who=None) as own, cluster.raw(who="nobody") as nobody:
        create_user(root, "ops", (ALTER, CLUSTER, "kafka-cluster"))
        equal([*alter(nobody, upsertions=[credential("x")]), error(nobody.ask("DescribeUserScramCredentials"))],
              ["CLUSTER_AUTHORIZATION_FAILED"] * 2)
        for bad in {"name": "a b"}, {"iterations": 4095}, {"iterations": 16385}, {"salt": b""}, {"salted_password": b"x"}:
            equal(alter(root, upsertions=[credential("x") | bad]), ["UNACCEPTABLE_CREDENTIAL"], f"{bad}")
        equal(alter(root, upsertions=[credential("x")] * 2,
                    deletions=[{"name": "y", "mechanism": 1}, {"name": "z", "mechanism": 3}]),
              ["DUPLICATE_RESOURCE", "RESOURCE_NOT_FOUND", "UNSUPPORTED_SASL_MECHANISM"])
        equal(described("ops", "x", "y", "y"),
              {"ops": [(1, 4096), (2, 4096)], "x": "RESOURCE_NOT_FOUND", "y": "DUPLICATE_RESOURCE"})
        equal(log_in(own, "ops"), None)
        equal(alter(own, upsertions=[credential("ops", 1, "new")], deletions=[{"name": "ops", "mechanism": 2}]), [None])
        closes(own.ask, "Metadata", topics=[])
        equal((logins(cluster, "ops", "new"), described()["ops"]), ([None, None, WRONG], [(1, 4096)]))
        equal((alter(root, deletions=[{"name": "ops", "mechanism": 1}]), "ops" in described()), ([None], False))


@check
def a_password_that_kafka_replaces_ends_for_every_login(cluster: kafkas.Cluster) -> None:
    node = next(node for node in cluster.nodes if node is not cluster.leader())
    cluster.create("live")
    change(cluster, "CreateUser", name="eva", password="old", grant=[passwords.rule("user:eva", "read", "live")])
    write(cluster, "live", [{"value": b"before"}])
    user, web = passwords.User(node, "eva", "old"), http.client.HTTPSConnection(node.host, node.http_port, timeout=HANG,
                                                                                context=cluster.tls(None))
    stream = user.stream(timeout=HANG, log="live", start=pb.START_EARLIEST)
    next(stream)
    with contextlib.ExitStack() as stack:
        stack.callback(web.close)
        web.request("GET", "/v1/stream/live?offset=-1&live=sse", headers={"authorization": user.header})
        events = web.getresponse()
        equal(events.status, 200)
        plain, other, replaced, root = (stack.enter_context(cluster.raw(node, who)) for who in (None, None, None, "root"))
        equal([log_in(each, "eva", "old", how) for each, how in zip((plain, other, replaced), MECHANISMS, strict=True)],
              [None] * 3)
        equal(alter(root, upsertions=[credential("eva", 2, "new")]), [None])
        equal(logins(cluster, "eva", "old"), [WRONG] * 3)
        with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
            events.read()
        equal([passwords.reason(lambda: list(stream)), passwords.reason(user.whoami)], ["PASSWORD_INVALID"] * 2)
        for connection in plain, other, replaced:
            closes(connection.frame)


@check
def two_requests_give_both_mechanisms_a_new_password(cluster: kafkas.Cluster) -> None:
    with cluster.raw() as root:
        for password, mechanisms in ("first", (1, 2)), ("second", (2, 1)), ("third", (1, 2)):
            for one in (credential("two", mechanism, password) for mechanism in mechanisms):
                equal([alter(root, upsertions=[one]) for _ in ("sent", "repeated")], [[None]] * 2)
            equal(logins(cluster, "two", password), [None] * 3, password)
        equal(alter(root, upsertions=[credential("two", 1, "fourth"), credential("two", 2, "fourth")]), [None])
        equal(logins(cluster, "two", "fourth"), [None] * 3)


@check
def a_certificate_does_not_become_the_user_of_its_name(cluster: kafkas.Cluster) -> None:
    with cluster.raw() as root, cluster.raw(who="user:twin") as before:
        equal(error(before.list_offset("default")), "TOPIC_AUTHORIZATION_FAILED")
        create_user(root, "twin", (WRITE, TOPIC, "default"))
        equal(error(before.list_offset("default")), "TOPIC_AUTHORIZATION_FAILED")


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace), only=sys.argv[1:]))
