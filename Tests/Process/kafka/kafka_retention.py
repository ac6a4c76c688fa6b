"""What a Kafka group holds by its subscription, in partitions where it has no offset.

    kafka_retention.py [CHECK ...]
"""

import itertools
import json
import sys

import confluent_kafka

from harness import checks, servers
from harness.checks import equal, within
from harness.kafka import kafkas
from harness.kafka.kafkamembers import Member, subscription
from harness.kafka.rawkafka import batch, error

check = checks.Checks()
RULES = "p, reader, *, group\np, reader, *, consume"
WITNESSES = (f"witness{number}" for number in itertools.count())


def create(cluster, topic, holds="on"):
    cluster.client("log", "create", topic, "--partitions", "2", "--retention-records", "10", "--retain-for-cursors", holds)
    cluster.await_topic(topic, 2)


def fill(cluster, topic, partition, count=100):
    equal(error(cluster.raw().produce(topic, batch(*[b"record"] * count), partition)), None)


def await_start(cluster, topic, partition, start):
    raw = cluster.raw()
    within(20, lambda: raw.list_offset(topic, -2, partition).offset == start, f"{topic}@{partition} starts at {start}")


def await_retention(cluster):
    topic = next(WITNESSES)
    create(cluster, topic)
    fill(cluster, topic, 0)
    await_start(cluster, topic, 0, 90)


def consume(cluster, topic, count):
    consumer = confluent_kafka.Consumer(cluster.librdkafka(group_id=topic, auto_offset_reset="earliest"))
    consumer.subscribe([topic])
    found = sorted((each.partition(), each.offset()) for each in consumer.consume(count, checks.HANG))
    consumer.close()
    return found


def progress(cluster, group):
    shown = json.loads(cluster.client("group", "show", group, "-o", "json"))
    return shown["lag"], shown.get("lost", 0)


@check
def lag_and_loss_count_from_the_subscription(cluster):
    create(cluster, "unheld", holds="off")
    fill(cluster, "unheld", 0, 1)
    fill(cluster, "unheld", 1, 5)
    member = Member(cluster, "unheld")
    member.join(version=3, metadata=subscription("unheld"))
    member.sync()
    equal(error(member.connection.commit("unheld", "unheld", 1, 0, member.generation, member.id)), None)
    equal(progress(cluster, "unheld"), (0, 0))
    fill(cluster, "unheld", 1)
    await_start(cluster, "unheld", 1, 95)
    within(10, lambda: progress(cluster, "unheld") == (10, 90), "the group shows its loss")


@check
def a_hold_needs_the_right_to_cursors_and_so_does_its_end(cluster):
    create(cluster, "guarded")
    Member(cluster, "without-right", who="reader").join(version=3, metadata=subscription("guarded"))
    owner = Member(cluster, "with-right")
    owner.join(version=3, metadata=subscription("guarded"))
    owner.leave()
    fill(cluster, "guarded", 1)
    for who, expected in ("reader", "TOPIC_AUTHORIZATION_FAILED"), ("root", None):
        equal(error(cluster.raw(who=who).ask("DeleteGroups", groups_names=["with-right"]).results[0]), expected)
    await_start(cluster, "guarded", 1, 90)


@check
def a_stopped_group_gets_all_records_of_empty_and_later_partitions_from_a_new_leader(cluster):
    create(cluster, "orders")
    fill(cluster, "orders", 0, 1)
    equal(consume(cluster, "orders", 1), [(0, 0)])
    cluster.leader().terminate()
    cluster.client("log", "set", "orders", "--partitions", "3")
    for partition in 1, 2:
        fill(cluster, "orders", partition)
    await_retention(cluster)
    equal(progress(cluster, "orders"), (200, 0))
    equal(consume(cluster, "orders", 200), [(partition, offset) for partition in (1, 2) for offset in range(100)])
    await_start(cluster, "orders", 2, 90)


if __name__ == "__main__":
    checks.give_up_after(900)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, rules=RULES, elections=True), only=sys.argv[1:]))
