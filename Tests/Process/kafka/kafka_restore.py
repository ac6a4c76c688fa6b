"""Kafka's consumers run on while the cluster goes back to a backup. Usage: kafka_restore.py [CHECK ...]"""

import asyncio
import contextlib
import sys

import aiokafka
import confluent_kafka as confluent

from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client
from harness.kafka.kafkaclients import member, take
from harness.kafka.rawkafka import error
from harness.kafka.restoredtopics import KEPT, LOST, NEW, append, await_next_epoch, back_up, backed_up, epoch, restore

check = checks.Checks()


def end_of(connection, leader_epoch, current=-1, topic="orders"):
    answer = connection.ask("OffsetForLeaderEpoch", topics=[{"topic": topic, "partitions": [
        {"partition": 0, "current_leader_epoch": current, "leader_epoch": leader_epoch}]}]).topics[0].partitions[0]
    return error(answer) or answer.end_offset


def fetch_error(connection, current):
    asked = {"partition": 0, "current_leader_epoch": current, "fetch_offset": 0, "partition_max_bytes": 1000}
    answer = connection.ask("Fetch", topics=[{"topic": "orders", "partitions": [asked]}]).responses[0].partitions[0]
    equal(bool(answer.records), error(answer) is None, "whether there are records")
    return error(answer)


def commit(connection, offset, leader_epoch):
    entry = {"partition_index": 0, "committed_offset": offset, "committed_leader_epoch": leader_epoch}
    return error(connection.ask("OffsetCommit", group_id="g", generation_id_or_member_epoch=-1,
                                topics=[{"name": "orders", "partitions": [entry]}]).topics[0].partitions[0])


def expect(consumer, values):
    equal([message.value() for message in take(consumer, len(values))], values)


@contextlib.contextmanager
def assigned(cluster, **more):
    """A consumer without a group. If it had to reset, it would go to the end."""
    settings = cluster.librdkafka(group_id="unused", enable_auto_commit=False, reconnect_backoff_max_ms=200, **more)
    with contextlib.closing(confluent.Consumer(settings, log_level=0)) as consumer:
        consumer.assign([confluent.TopicPartition("orders", 0, 0)])
        expect(consumer, KEPT + LOST)
        # Its next fetches are empty.
        equal(consumer.consume(1, 0.7), [])
        yield consumer


@check
def an_election_begins_a_leader_epoch_and_a_restore_ends_its_records(workspace):
    cluster = backed_up(workspace)
    with cluster.raw() as connection:
        first = epoch(connection)
    cluster.nodes[0].kill()
    with cluster.start().await_brokers().raw() as connection:
        # The backup does not know this one.
        old = epoch(connection)
        true(old > first, f"epoch {old} follows {first}")
        equal([end_of(connection, first, old), fetch_error(connection, old), commit(connection, 7, first)], [7, None, None])
    restore(cluster)
    with cluster.raw() as connection:
        new = epoch(connection)
        true(new > old, f"epoch {new} follows {old}")
        equal([fetch_error(connection, known) for known in (old, new + 1, new, -1)],
              ["FENCED_LEADER_EPOCH", "UNKNOWN_LEADER_EPOCH", None, None])
        equal([end_of(connection, old, new), end_of(connection, new, new), end_of(connection, old, old)],
              [3, 12, "FENCED_LEADER_EPOCH"])
        equal([end_of(connection, first), end_of(connection, new + 1)], [3, "UNKNOWN_LEADER_EPOCH"])
        equal([commit(connection, 4, old), commit(connection, 3, old)], ["OFFSET_OUT_OF_RANGE", None])
        equal([commit(connection, 4, known) for known in (new, 0, -1)], [None] * 3)
        equal(connection.committed("g", "orders").committed_leader_epoch, new)
        equal(connection.list_offset("orders").leader_epoch, new)
        equal(end_of(connection, new, topic="missing"), "UNKNOWN_TOPIC_OR_PARTITION")
    with cluster.raw(who="nobody") as connection:
        equal(end_of(connection, new), "TOPIC_AUTHORIZATION_FAILED")


@check
def a_consumer_without_a_group_goes_back_to_the_end_of_the_backup(workspace):
    cluster = backed_up(workspace)
    with assigned(cluster) as consumer:
        restore(cluster)
        expect(consumer, NEW)
        restore(cluster, LOST)
        expect(consumer, LOST)
        # This time, its position is beyond the end.
        back_up(cluster)
        append(cluster, NEW)
        expect(consumer, NEW)
        restore(cluster, [b"only"])
        expect(consumer, [b"only"])


@check
def a_consumer_that_may_not_reset_reports_the_truncation(workspace):
    cluster = backed_up(workspace)
    with assigned(cluster, auto_offset_reset="error") as consumer:
        restore(cluster)
        (message,) = within(15, lambda: consumer.consume(1, 0.1), "the consumer reports something")
        true("truncation" in str(message.error()), f"it reports {message.error()}")


@check
def a_consumer_reads_a_topic_that_was_created_again_from_its_start(workspace):
    cluster = backed_up(workspace)
    with assigned(cluster) as consumer:
        await_next_epoch(cluster)
        Client(cluster.leader()).delete("orders")
        cluster.create("orders")
        append(cluster, NEW)
        expect(consumer, NEW)


@check
def a_member_of_librdkafka_skips_nothing(workspace):
    cluster = backed_up(workspace)
    with (member(cluster, "orders", "g", reconnect_backoff_max_ms=200, heartbeat_interval_ms=200) as consumer,
          member(cluster, "orders", "new", reconnect_backoff_max_ms=200, group_protocol="consumer") as newer):
        expect(consumer, KEPT + LOST)
        expect(newer, KEPT + LOST)
        restore(cluster)
        again = set()
        within(15, lambda: again.update(message.value() for message in newer.consume(9, 0.1)) or again >= {*KEPT, *NEW},
               "the member with the protocol of KIP-848 joins again, and reads all")
        found = set()
        within(15, lambda: found.update(message.value() for message in consumer.consume(9, 0.1)) or found >= set(NEW),
               "it reads all")


@check
def a_member_of_aiokafka_does_not_commit_its_lost_position(workspace):
    cluster = backed_up(workspace)

    async def run():
        settings = cluster.python(group_id="g", auto_offset_reset="earliest", heartbeat_interval_ms=200)
        async with aiokafka.AIOKafkaConsumer("orders", **settings) as consumer:
            equal([(await consumer.getone()).value for _ in range(7)], KEPT + LOST)
            restore(cluster)
            # It has no leader epochs, and reads on from its position until it has joined again.
            found = set()
            while not found >= set(NEW):
                found.add((await consumer.getone()).value)
            await consumer.commit()
    asyncio.run(asyncio.wait_for(run(), HANG))


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
