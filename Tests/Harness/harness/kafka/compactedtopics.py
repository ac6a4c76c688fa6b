"""Compacted topics with gaps, markers and tombstones."""

from harness.checks import equal, true, within
from harness.clients.stubs import log_pb2 as pb
from harness.kafka.rawkafka import Record, batch, batches, error, records
from harness.kafka.rawtransactions import Producer
from harness.kafka.topicadmin import SET, describe, edit

AT_ONCE = {"cleanup.policy": "compact", "max.compaction.lag.ms": "1", "delete.retention.ms": "0"}
CONTROL, COMMIT = 0x20, b"\0\0\0\1"
TIME = 10**12


def value(offset):
    return b"%0200d" % offset


def write(kafka, topic, written, partition=0):
    end = kafka.list_offset(topic, -1, partition).offset
    for keys in written:
        made = [Record(None if key.isupper() else value(offset), None if key == "-" else key.lower().encode(), (), TIME + offset)
                for offset, key in enumerate(keys, end)]
        equal(error(kafka.produce(topic, batch(*made, codec="gzip"), partition)), None)
        end += len(keys)


def abort(kafka, topic, count, partition=0):
    equal(Producer(kafka, f"aborts-{topic}", topic).write(*[b"aborted"] * count, partition=partition).abort(), None)


def read(kafka, topic, offset=0, **options):
    """Offsets and keys up to the end, with those of markers. Each Fetch must advance."""
    found = []
    while True:
        equal(error(answer := kafka.fetch(topic, offset, **options)), None)
        if offset == answer.high_watermark:
            return found
        new = [(record.offset, record.key) for record in records(answer) if record.offset >= offset]
        true(new, f"a Fetch of {topic} at {offset} returns nothing")
        true(len(batches(answer)) == 1 or len(answer.records) <= options.get("max_bytes", 1 << 20), "the response is too large")
        found += new
        offset = new[-1][0] + 1


def compact_with_trailing_gaps(cluster, topic, partitions):
    """Returns when each partition of a compacted topic has every key once, and ends with removed offsets."""
    with cluster.raw() as kafka:
        def is_compacted(partition):
            keys = [key for _, key in read(kafka, topic, partition=partition)]
            return keys[-1] == COMMIT and len(keys) == len(set(keys))
        equal(describe(kafka, topic)["cleanup.policy"], "compact")
        for partition in range(partitions):
            abort(kafka, topic, 2, partition)
        equal([edit(kafka, topic, name, SET, text) for name, text in AT_ONCE.items()], [None] * 3)
        within(60, lambda: all(map(is_compacted, range(partitions))), f"{topic} is compacted")


def settings(client, log):
    config = client.describe(log).config
    return config.compact == pb.TOGGLE_ON, config.compact_after_ms, config.tombstone_retention_ms


def end_with_expired_tombstone(kafka, topic):
    """Leaves the offsets 0 and 4. The tombstone before the last one shows when both have expired."""
    equal(error(kafka.create(topic, 1, AT_ONCE)), None)
    write(kafka, topic, ["abcBC"])
    within(60, lambda: not {1, 2, 3} & {offset for offset, _ in read(kafka, topic)}, f"{topic} is compacted")
