"""Fetch sessions, and topics that are named by their ids. Usage: kafka_sessions.py [CHECK ...]"""

import signal
import sys
import uuid

from harness import checks, servers
from harness.checks import equal, true, within
from harness.kafka import kafkas
from harness.kafka.kafkaclients import Session
from harness.kafka.rawkafka import NEWEST, batch, error

check = checks.Checks()
RULE = "p, alice, revoked, consume"


def topic_id(kafka, name):
    return kafka.ask("Metadata", topics=[{"name": name}]).topics[0].topic_id


def by_id(kafka, identifier):
    answer = kafka.ask("Metadata", topics=[{"topic_id": identifier, "name": None}]).topics[0]
    return error(answer), answer.name


def delete(kafka, identifier):
    answer = kafka.ask("DeleteTopics", 6, topics=[{"topic_id": identifier, "name": None}]).responses[0]
    return error(answer), answer.name


@check
def a_session_answers_only_with_what_has_changed(cluster):
    for version in 7, 12, NEWEST["Fetch"]:
        topic = f"changes{version}"
        cluster.create(topic, 4)
        with cluster.raw() as writer, cluster.raw() as reader:
            session = Session(reader, topic, version)
            equal(session.ask({0: 0, 1: 0, 2: 0}), {0: [], 1: [], 2: []})
            equal((session.id > 0, session.ask()), (True, {}))
            session.send(wait=True)
            for partition in 3, 1:
                writer.produce(topic, batch(b"a"), partition)
            equal(session.receive(), {1: [b"a"]})
            # The client has not moved on.
            equal(session.ask(wait=True), {1: [b"a"]})
            equal(session.ask({1: 1, 3: 0}, forget=[0]), {3: [b"a"]})
            writer.produce(topic, batch(b"b"), 0)
            equal(session.ask({3: 1, 9: 0}), {9: "UNKNOWN_TOPIC_OR_PARTITION"})
            equal(session.ask({1: 0}, forget=[9]), {1: [b"a"]})
            session.send({1: 1}, wait=True, min_bytes=1000)
            writer.produce(topic, batch(b"c"), 2)
            writer.produce(topic, batch(bytes(1000)), 3)
            equal(session.receive(), {2: [b"c"], 3: [bytes(1000)]})


@check
def a_wrong_session_or_epoch_makes_the_client_begin_again(cluster):
    cluster.create("epochs")
    with cluster.raw() as kafka, cluster.raw() as other:
        session = Session(kafka, "epochs", 12)
        session.ask({0: 0})
        for connection, version, identifier, epoch, expected in [
                (kafka, 12, session.id, 2, 71), (kafka, 12, session.id ^ 1, 1, 70), (other, 12, session.id, 1, 70),
                (kafka, 13, session.id, 1, 106), (kafka, 12, session.id, 1, 0), (kafka, 12, session.id, -1, 0),
                (kafka, 12, session.id, 2, 70)]:
            equal(connection.ask("Fetch", version, session_id=identifier, session_epoch=epoch).error_code, expected)


@check
def a_session_learns_of_a_deletion_and_of_a_lost_right(cluster):
    for topic in "gone", "revoked":
        cluster.create(topic)
    with cluster.raw() as root, cluster.raw() as reader, cluster.raw(who="alice") as alice:
        gone, revoked = Session(reader, "gone", NEWEST["Fetch"]), Session(alice, "revoked", 12)
        equal([gone.ask({0: 0}), revoked.ask({0: 0})], [{0: []}] * 2)
        gone.send(wait=True)
        root.ask("DeleteTopics", topic_names=["gone"])
        equal(gone.receive(), {0: "UNKNOWN_TOPIC_ID"})
        cluster.create("gone")
        root.produce("gone", batch(b"of another topic"))
        equal(gone.ask(), {0: "UNKNOWN_TOPIC_ID"})
        cluster.policy.write_text(cluster.policy.read_text().replace(RULE, ""))
        cluster.leader().signal(signal.SIGHUP)
        within(15, lambda: revoked.ask() == {0: "TOPIC_AUTHORIZATION_FAILED"}, "the new rules apply")


@check
def an_id_names_one_life_of_a_topic_on_all_servers(cluster):
    follower = next(node for node in cluster.nodes if node is not cluster.leader())
    with cluster.raw(follower) as kafka, cluster.raw() as leader, cluster.raw(who="alice") as alice:
        first = kafka.create("lives", 3).topic_id
        equal([topic_id(leader, "lives"), by_id(kafka, first)], [first, (None, "lives")])
        true(topic_id(kafka, "default") not in (None, first, uuid.UUID(int=0)), "the default log has an id")
        equal([by_id(alice, first), delete(alice, first)], [("TOPIC_AUTHORIZATION_FAILED", None)] * 2)
        equal(by_id(kafka, uuid.UUID(int=first.int + 1)), ("UNKNOWN_TOPIC_ID", None))
        equal(delete(kafka, first), (None, "lives"))
        true(kafka.create("lives").topic_id != first, "the new topic has the old id")
        equal([by_id(kafka, first), delete(kafka, first)], [("UNKNOWN_TOPIC_ID", None)] * 2)


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as folder:
        sys.exit(check.run(kafkas.cluster(folder, rules=RULE), only=sys.argv[1:]))
