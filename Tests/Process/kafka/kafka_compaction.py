"""Compacted topics: their settings, and Fetch over gaps. Usage: kafka_compaction.py [CHECK ...]"""

import asyncio
import contextlib
import sys

import aiokafka
import confluent_kafka as confluent
import kafka as kafka_python

from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas
from harness.kafka.compactedtopics import (
    AT_ONCE, COMMIT, CONTROL, TIME, abort, end_with_expired_tombstone, read, settings, value, write,
)
from harness.kafka.kafkaclients import Session
from harness.kafka.rawkafka import batches, error, header, records
from harness.kafka.topicadmin import DELETE, SET, describe, edit, replace, truncate

check = checks.Checks()
# The keys of each batch. "-" is no key, and a capital letter deletes its key. Only the third batch stays whole.
WRITTEN = "aAb", "c-bdaa", "ab"
# Three aborted records follow.
KEPT, END = [3, 4, 6, 9, 10], 14
TOPICS = {"sent": {}, "plain": {"compression.type": "uncompressed"},
          "stamped": {"compression.type": "uncompressed", "message.timestamp.type": "LogAppendTime"}}


@check
def the_settings_of_a_topic_are_those_of_its_logs(cluster, client, kafka):
    with cluster.raw(who="alice") as creator:
        equal(error(creator.create("set", 2, {"cleanup.policy": "compact"})), None)
        equal(error(creator.create("other")), None)
        equal(edit(creator, "other", "cleanup.policy", SET, "compact"), "TOPIC_AUTHORIZATION_FAILED")
    equal(edit(kafka, "other", "cleanup.policy", SET, "compact", validate_only=True), None)
    equal([settings(client, log) for log in ("set@1", "other")], [(True, 600_000, 86_400_000), (False, 600_000, 86_400_000)])
    for name, text, expected in (
            ("delete.retention.ms", str(2**63 - 1), (True, 600_000, 2**43)), ("delete.retention.ms", "0", (True, 600_000, -1)),
            ("segment.ms", "9000", (True, 9000, -1)), ("max.compaction.lag.ms", "8000", (True, 8000, -1)),
            ("min.compaction.lag.ms", "700000", (True, 700_000, -1)), ("min.compaction.lag.ms", None, (True, 8000, -1)),
            ("cleanup.policy", "delete", (False, 8000, -1)), ("cleanup.policy", "delete,compact", (True, 8000, -1))):
        equal((edit(kafka, "set", name, SET if text else DELETE, text), settings(client, "set@1")), (None, expected), name)
        equal(describe(kafka, "set")[name], text or "0")
    equal((replace(kafka, "set", {}), settings(client, "set")), (None, settings(client, "other")))
    equal(edit(kafka, "default", "cleanup.policy", SET, "compact"), "INVALID_CONFIG")


@check
def settings_from_other_ports_are_shown_and_can_be_restated(_, client, kafka):
    client.create("native")
    for change, expected in (
            ({"compact": pb.TOGGLE_ON}, {"cleanup.policy": "compact", "delete.retention.ms": "86400000"}),
            ({"compact_after_ms": -1}, {"min.compaction.lag.ms": "0", "max.compaction.lag.ms": "1"}),
            ({"compact_after_ms": 700_000}, {"min.compaction.lag.ms": "700000", "max.compaction.lag.ms": str(2**63 - 1)}),
            ({"tombstone_retention_ms": 5}, {"delete.retention.ms": "5"}),
            ({"retention_ms": 9000}, {"cleanup.policy": "compact,delete", "retention.ms": "9000"}),
            ({"compact": pb.TOGGLE_OFF}, {"cleanup.policy": "delete", "retention.ms": "9000"})):
        client.update("native", **change)
        before, shown = settings(client, "native"), describe(kafka, "native")
        equal({name: shown[name] for name in expected}, expected)
        equal((replace(kafka, "native", shown), settings(client, "native"), describe(kafka, "native")), (None, before, shown))


@check
def a_fetch_from_any_offset_reaches_the_end(cluster, _, kafka):
    for topic in TOPICS:
        for offset in range(END):
            for size in 1, 560, 1 << 20:
                found = read(kafka, topic, offset, version=4 + offset % 7, max_bytes=size)
                equal([one for one, _ in found], [one for one in KEPT if one >= offset] + [END - 1], f"{topic} from {offset}")
    equal([header(one).attributes for one in batches(kafka.fetch("sent", version=10, wait_ms=30_000))], [1, 1, 0x10 | CONTROL])
    with cluster.raw(next(node for node in cluster.nodes if node is not cluster.leader())) as follower:
        def ask(*offsets):
            return session.ask(dict(enumerate(offsets)))
        session = Session(follower, "sent", 17)
        within(15, lambda: ask(0, 0) == {0: [*map(value, KEPT), bytes(6)], 1: [bytes(6)]}, "a follower serves the same")
        within(15, lambda: ask(END, 2) == {}, "the session rests at the ends")


@check
def the_last_record_stays_until_another_follows(_, client, kafka):
    end_with_expired_tombstone(kafka, "last")
    equal(read(kafka, "last"), [(0, b"a"), (4, b"c")])
    write(kafka, "last", ["-"])
    within(60, lambda: client.describe("last").removed_records == 4, "the tombstone goes")
    equal(read(kafka, "last"), [(0, b"a"), (5, None)])


@check
def the_fetch_of_kafka_go_passes_a_gap_without_a_record(_, __, kafka):
    def fetch(offset, partition=0):
        place = {"partition": partition, "fetch_offset": offset, "partition_max_bytes": 9999}
        wanted = [{"topic": "sent", "partitions": [place]}]
        answer = kafka.ask("Fetch", 10, max_wait_ms=30_000, min_bytes=9999, max_bytes=9999, session_epoch=-1, topics=wanted)
        found = answer.responses[0].partitions[0]
        last = header(batches(found)[-1])
        shown = [record.offset for record in records(found) if record.offset >= offset]
        return shown, last.base_offset, last.base_offset + last.last_offset_delta + 1
    equal([fetch(0), fetch(11), fetch(13)], [(KEPT, 9, 11), ([], 10, END), ([], 12, END)])
    equal([fetch(0, 1), fetch(1, 1)], [([], -1, 2), ([], 0, 2)], "a partition with only aborted records")


def with_librdkafka(cluster, level, found):
    options = cluster.librdkafka(group_id="none", enable_auto_commit=False, isolation_level=level, check_crcs=True)
    with contextlib.closing(confluent.Consumer(options)) as consumer:
        def positions():
            while (message := consumer.poll(0.05)) is not None:
                found.append(message.error() or (message.offset(), message.value()))
            return [one.offset for one in consumer.position(consumer.assignment())]
        consumer.assign([confluent.TopicPartition("sent", number, 0) for number in (0, 1)])
        within(15, lambda: positions() == [END, 2], "librdkafka reaches the ends")


def with_kafka_python(cluster, level, found):
    partitions = [kafka_python.TopicPartition("sent", number) for number in (0, 1)]
    options = cluster.python(auto_offset_reset="earliest", isolation_level=level)
    with contextlib.closing(kafka_python.KafkaConsumer(**options)) as consumer:
        def positions():
            found.extend((one.offset, one.value) for some in consumer.poll(50).values() for one in some)
            return list(map(consumer.position, partitions))
        consumer.assign(partitions)
        within(15, lambda: positions() == [END, 2], "kafka-python reaches the ends")


def with_aiokafka(cluster, level, found):
    async def consume():
        partitions = [aiokafka.TopicPartition("sent", number) for number in (0, 1)]
        async with aiokafka.AIOKafkaConsumer(**cluster.python(auto_offset_reset="earliest", isolation_level=level)) as consumer:
            consumer.assign(partitions)
            while [await consumer.position(one) for one in partitions] != [END, 2]:
                found.extend((one.offset, one.value) for some in (await consumer.getmany(timeout_ms=50)).values() for one in some)
    asyncio.run(asyncio.wait_for(consume(), HANG))


@check
def stock_clients_get_the_remaining_records_and_reach_the_end(cluster, *_):
    for consume in with_librdkafka, with_kafka_python, with_aiokafka:
        for level in "read_uncommitted", "read_committed":
            consume(cluster, level, found := [])
            equal(found, [(offset, value(offset)) for offset in KEPT], f"{consume.__name__}, {level}")
    equal(list(map(int, cluster.kcat("-C", "-t", "sent", "-e", "-f", "%o\n").stdout.split())), KEPT, "kcat")


@check
def searches_sizes_and_deletions_count_remaining_records(_, __, kafka):
    times = -2, -1, -3, 0, TIME + 7, TIME + 11
    for topic in "sent", "plain":
        equal([kafka.list_offset(topic, time).offset for time in times], [0, END, 10, 3, 9, -1], topic)
        equal([kafka.list_offset(topic, time, 1).offset for time in times], [0, 2, -1, -1, -1, -1], topic)
    (folder,) = kafka.ask("DescribeLogDirs", topics=[{"topic": "plain", "partitions": [0, 1]}]).results
    some, none = (one.partition_size for one in folder.topics[0].partitions)
    true(none == 0 and 200 * len(KEPT) < some < 400 * len(KEPT), f"the sizes are {some} and {none}")
    equal((truncate(kafka, "plain", 9, -1), read(kafka, "plain", 7, version=10)[0]), ([7, 0], (9, b"a")))
    equal((truncate(kafka, "plain", -1), read(kafka, "plain", 11, version=10)), ([11], [(END - 1, COMMIT)]))
    equal(error(kafka.fetch("plain", 10)), "OFFSET_OUT_OF_RANGE")
    write(kafka, "plain", "n")
    equal(read(kafka, "plain", 11, version=10), [(END, b"n")])


def wait_for_removals(client):
    def removed():
        return {log: client.describe(log).removed_records for log in expected}
    expected = {topic + suffix: count for topic in TOPICS for suffix, count in (("", END - len(KEPT)), ("@1", 2))}
    try:
        within(60, lambda: removed() == expected, "the topics are compacted")
    except AssertionError as failure:
        raise AssertionError(f"{failure}: removed are {removed()}, expected {expected}") from None


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, "--kafka-read-from", "any", rules="p, alice, *, create")
        client = Client(cluster.leader())
        with cluster.raw() as kafka:
            for topic, own in TOPICS.items():
                equal(error(kafka.create(topic, 2, own)), None)
                write(kafka, topic, WRITTEN)
                abort(kafka, topic, 3)
                abort(kafka, topic, 2, 1)
                equal(replace(kafka, topic, own | AT_ONCE), None)
            wait_for_removals(client)
            return check.run(cluster, client, kafka, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
