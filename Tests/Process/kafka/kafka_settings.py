"""Topic settings: how they read back, and how they act on sizes and timestamps. Usage: kafka_settings.py [CHECK ...]"""

import random
import sys
import time

from grpc import StatusCode as Code

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2, log_pb2_grpc
from harness.clients.wholetopics import connect
from harness.kafka import kafkas
from harness.kafka.kafkaclients import stored, values
from harness.kafka.rawkafka import Connection, Record, batch, error, records
from harness.kafka.topicadmin import DELETE, SET, TOPIC, describe, edit, grow, replace, truncate

check = checks.Checks()
MIB = 1 << 20
HOUR_MS = 3_600_000
YEAR_2100_MS = 4_102_444_800_000
NEVER = str(2**63 - 1)
KAFKAS_DEFAULTS = {
    "cleanup.policy": "delete", "compression.gzip.level": "-1", "compression.lz4.level": "9", "compression.type": "producer",
    "compression.zstd.level": "3", "delete.retention.ms": "86400000", "file.delete.delay.ms": "60000", "flush.messages": NEVER,
    "flush.ms": NEVER, "follower.replication.throttled.replicas": "", "index.interval.bytes": "4096",
    "leader.replication.throttled.replicas": "", "local.retention.bytes": "-2", "local.retention.ms": "-2",
    "max.compaction.lag.ms": NEVER, "max.message.bytes": "1048588", "message.downconversion.enable": "true",
    "message.format.version": "3.0-IV1", "message.timestamp.after.max.ms": NEVER, "message.timestamp.before.max.ms": NEVER,
    "message.timestamp.difference.max.ms": NEVER, "message.timestamp.type": "CreateTime", "min.cleanable.dirty.ratio": "0.5",
    "min.compaction.lag.ms": "0", "min.insync.replicas": "1", "preallocate": "false", "remote.log.copy.disable": "false",
    "remote.log.delete.on.disable": "false", "remote.storage.enable": "false", "retention.bytes": "-1",
    "retention.ms": "604800000", "segment.bytes": "1073741824", "segment.index.bytes": "10485760", "segment.jitter.ms": "0",
    "segment.ms": "604800000", "unclean.leader.election.enable": "false"}


def own_settings(kafka, topic):
    resource = {"resource_type": TOPIC, "resource_name": topic, "configuration_keys": None}
    return {one.name: one.value for one in kafka.ask("DescribeConfigs", resources=[resource]).results[0].configs
            if one.config_source == 1}


def stamped(*times):
    return batch(*[Record(b"v", timestamp=one) for one in times])


def now():
    return int(time.time() * 1000)


@check
def all_settings_read_back_as_they_were_set_beside_all_labels(_, client, kafka):
    created = kafka.create("all", 2, KAFKAS_DEFAULTS)
    equal((error(created), len(KAFKAS_DEFAULTS), created.num_partitions), (None, 36, 2))
    equal([{one.name: one.value for one in created.configs}, own_settings(kafka, "all")], [KAFKAS_DEFAULTS] * 2)
    client.update_log("all", labels={f"{number:032}": "x" * 32 for number in range(16)})
    odd = {"cleanup.policy": "delete, compact", "min.cleanable.dirty.ratio": "1", "preallocate": "TRUE", "retention.ms": NEVER,
           "retention.bytes": "0", "leader.replication.throttled.replicas": "0:1,1:2"}
    equal([edit(kafka, "all", name, SET, value) for name, value in odd.items()], [None] * len(odd))
    equal(own_settings(kafka, "all"), KAFKAS_DEFAULTS | odd)
    equal([edit(kafka, "all", name, DELETE) for name in KAFKAS_DEFAULTS], [None] * 36)
    equal((own_settings(kafka, "all"), len(client.describe_log("all@1").labels)), ({}, 16))
    for name, value in (("compression.gzip.level", "10"), ("leader.replication.throttled.replicas", "0"),
                        ("message.timestamp.type", "Now"), ("segment.ms", "é"), ("message.format.version", "")):
        equal(edit(kafka, "all", name, SET, value), "INVALID_CONFIG", name)


@check
def new_logs_keep_batches_unless_they_are_uncompressed(cluster, client, kafka):
    for topic, settings, keeps in (("sent", {}, True), ("lz4", {"compression.type": "lz4"}, True),
                                   ("plain", {"compression.type": "uncompressed"}, False)):
        equal((error(kafka.create(topic, 1, settings)), grow(kafka, topic, 2)), (None, None))
        equal([client.describe_log(log).keeps_batches for log in (topic, f"{topic}@1")], [keeps] * 2, topic)
        equal(client.create_log(topic, if_not_exists=True).keeps_batches, keeps, "after a second creation")
        equal(client.update_log(topic, retention_records=5).keeps_batches, keeps, "after another change")
    equal([client.create_log("on").keeps_batches, client.create_log("off", keep_batches=False).keeps_batches], [True, False])
    equal([b"kept as sent" in cluster.client("log", "show", log) for log in ("on", "off")], [True, False])


@check
def the_compression_type_and_the_setting_of_the_log_follow_each_other(cluster, client, kafka):
    def state():
        return describe(kafka, "both")["compression.type"], client.describe_log("both").keeps_batches
    equal((error(kafka.create("both")), state()), (None, ("producer", True)))
    for operation, value in (SET, "uncompressed"), (DELETE, None), (SET, "zstd"):
        equal(edit(kafka, "both", "compression.type", operation, value), None)
        equal(state(), (value or "producer", value != "uncompressed"))
    for switch, expected in ("off", ("uncompressed", False)), ("on", ("producer", True)):
        cluster.client("log", "set", "both", "--keep-batches", switch)
        equal((state(), replace(kafka, "both", own_settings(kafka, "both")), state()), (expected, None, expected))


@check
def the_default_log_never_keeps_batches(cluster, client, kafka):
    expect(lambda: Client(cluster.leader()).update("default", keep_batches=log_pb2.TOGGLE_ON),
           Code.INVALID_ARGUMENT, "INVALID_ARGUMENT")
    equal((edit(kafka, "default", "compression.type", SET, "zstd"), client.describe_log("default").keeps_batches), (None, False))


@check
def a_retention_of_0_empties_a_topic(_, __, kafka):
    equal((error(kafka.create("purged", 1, {"retention.ms": "0"})), error(kafka.produce("purged", batch(b"v")))), (None, None))
    within(30, lambda: kafka.list_offset("purged", -2).offset == 1, "the record is deleted")
    equal(own_settings(kafka, "purged"), {"retention.ms": "0"})


@check
def the_highest_timestamp_is_found_after_a_higher_one_is_deleted(_, __, kafka):
    for time_ms in 90, 50, 80, 80, 10:
        equal(error(kafka.produce("default", stamped(time_ms))), None)
    equal(truncate(kafka, "default", 1), [1])
    found = kafka.list_offset("default", -3)
    equal((found.offset, found.timestamp), (2, 80))


@check
def a_record_from_the_future_waits_since_its_append(cluster, _, kafka):
    equal((error(kafka.create("late")), error(kafka.produce("late", stamped(YEAR_2100_MS)))), (None, None))
    equal(error(kafka.commit("waiting", "late", 0)), None)
    channel = Client(cluster.leader()).channel
    since = log_pb2_grpc.GroupsStub(channel).DescribeGroup(log_pb2.DescribeGroupRequest(group="waiting"), checks.HANG)
    true(abs(since.oldest_waiting_unix_nano // 10**6 - now()) < HOUR_MS, f"it waits since {since.oldest_waiting_unix_nano}")


@check
def the_size_of_a_topic_acts_up_to_the_servers_maximum(cluster, client, kafka):
    def write(topic, size, codec="none"):
        answer = kafka.produce(topic, batch(bytes(size), codec=codec))
        return error(answer) and answer.error_message
    equal(error(kafka.create("sized", 1, {"max.message.bytes": "1000"})), None)
    equal([write("sized", 900), write("sized", 9000, "zstd")], [None, None])
    true("max.message.bytes is 1000" in write("sized", 1000), "the topic's limit is named")
    equal((edit(kafka, "sized", "max.message.bytes", SET, str(50 * MIB)), write("sized", 3 * MIB, "zstd")), (None, None))
    true(f"maximum is {3 * MIB}" in write("sized", 3 * MIB + 1, "zstd"), "the server's limit is named")
    equal((len(records(kafka.fetch("sized", 2))[0].value), len(values(cluster, "sized")[2])), (3 * MIB, 3 * MIB))
    # As version 1.1 has stored it.
    client.create_log("former", labels={"kafka.max.message.bytes": "1000", "kafka.flush.ms": "7"})
    equal((edit(kafka, "former", "segment.ms", SET, "5"), write("former", 9000)), (None, None))
    equal(own_settings(kafka, "former"), {"max.message.bytes": "1000", "flush.ms": "7", "segment.ms": "5"})
    true(f"limit is {MIB}" in write("former", MIB + 1, "zstd"), "the limit of records holds")
    equal(edit(kafka, "former", "max.message.bytes", SET, "1000"), None)
    true(write("former", 1000), "a size that is set again acts")


@check
def records_get_the_time_of_their_append(_, __, kafka):
    equal(error(kafka.create("appended")), None)
    equal(kafka.produce("appended", stamped(5, 9)).log_append_time_ms, -1)
    equal(edit(kafka, "appended", "message.timestamp.type", SET, "LogAppendTime"), None)
    times = [kafka.produce("appended", stamped(7, YEAR_2100_MS)).log_append_time_ms for _ in range(3)]
    true(all(abs(one - now()) < HOUR_MS for one in times), f"the times are {times}")
    found = records(kafka.fetch("appended"))
    equal([(one.offset, one.timestamp) for one in found], list(enumerate([5, 9, *sorted(times * 2)])))
    equal({one.timestamp_type for one in found}, {1})


@check
def the_headers_of_batches_count_towards_the_size_of_a_fetch(_, __, kafka):
    equal(error(kafka.create("headed", configs={"compression.type": "uncompressed"})), None)
    kafka.produce("headed", stamped(*range(1, 500)))
    equal(edit(kafka, "headed", "message.timestamp.type", SET, "LogAppendTime"), None)
    size = len(kafka.fetch("headed", max_bytes=5000).records)
    true(2500 < size <= 5000, f"the answer has {size} bytes")


@check
def the_bounds_of_a_topic_refuse_timestamps(_, __, kafka):
    def outcomes():
        return [error(kafka.produce("bound", stamped(now() + hours * HOUR_MS))) is None for hours in (-5, -2, 0, 2, 5)]
    equal((error(kafka.create("bound")), outcomes()), (None, [True] * 5))
    for name, hours, expected in (("difference", 3, [0, 1, 1, 1, 0]), ("after", 1, [0, 1, 1, 0, 0]),
                                  ("before", 6, [1, 1, 1, 0, 0])):
        equal(edit(kafka, "bound", f"message.timestamp.{name}.max.ms", SET, str(hours * HOUR_MS)), None)
        equal(outcomes(), [bool(one) for one in expected], name)
    equal([error(kafka.produce("bound", stamped(one))) for one in (YEAR_2100_MS, -2)], ["INVALID_TIMESTAMP"] * 2)


@check
def timestamps_before_1970_come_back_as_they_were_sent(cluster: kafkas.Cluster, _: object, kafka: Connection) -> None:
    sent = [Record(b"v" * 500, None, [], -2), Record(None, b"", [("h", b"1")], -(2**63 // 10**6)),
            Record(b"zero", b"k", [], 0), Record(b"later", None, [], 7)]
    for codec in "none", "zstd":
        topic = f"early-{codec}"
        equal([error(kafka.create(topic)), error(kafka.produce(topic, batch(*sent, codec=codec)))], [None] * 2)
        equal([Record(one.value, one.key, one.headers, one.timestamp) for one in records(kafka.fetch(topic))], sent)
        equal([kafka.list_offset(topic, wanted).offset for wanted in (1, -3)], [3, 3])
        equal([one.timestamp_unix_nano for one in stored(cluster.leader(), topic)], [1, 1, 1, 7_000_000])


@check
def searches_stay_right_with_records_from_the_future_and_after_their_deletion(cluster, _, kafka):
    chance, times, start = random.Random(65), [], now() - HOUR_MS
    equal(error(kafka.create("future")), None)

    def write(connection, count):
        for _ in range(count):
            new = [chance.choice([start + len(times) * 10] * 25 + [start + 2 * HOUR_MS + len(times), 5]) for _ in range(2)]
            new[0] = YEAR_2100_MS if len(times) == 14 else new[0]
            equal(connection.produce("future", stamped(*new)).base_offset, len(times))
            times.extend(new)

    def search(connection, first):
        for wanted in sorted({0, *(one + step for one in chance.sample(times, 25) + [max(times)] for step in (0, 1))}):
            found = connection.list_offset("future", wanted)
            expected = next(((place, one) for place, one in enumerate(times) if place >= first and one >= wanted), (-1, -1))
            equal((found.offset, found.timestamp), expected, f"the record for {wanted} from {first} on")
        highest, found = max(times[first:]), connection.list_offset("future", -3)
        equal((found.offset, found.timestamp), (times.index(highest, first), highest), "the highest timestamp")
    write(kafka, 40)
    for first in 0, 15, 41:
        equal(truncate(kafka, "future", first), [first])
        search(kafka, first)
    # More than a search would read in vain.
    for _ in range(40):
        equal(error(kafka.produce("future", batch(Record(bytes(MIB), timestamp=9), codec="zstd"))), None)
        times.append(9)
    cluster.nodes[0].terminate()
    with cluster.start().await_brokers().raw() as again:
        write(again, 30)
        search(again, 41)
        equal(edit(again, "future", "retention.ms", SET, "1"), None)
        within(30, lambda: again.list_offset("future", -2).offset == len(times), "retention deletes records from the future")
        equal((again.list_offset("future", -3).offset, describe(again, "future")["retention.ms"]), (-1, "1"))


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, count=1)
        with connect(cluster) as client, cluster.raw() as kafka:
            return check.run(cluster, client, kafka, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
