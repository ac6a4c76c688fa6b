"""Compaction keeps a compressed topic compressed: in segments, in packs, and after a restart."""

import sys

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.kafka import kafkas
from harness.kafka.kafkaclients import write
from harness.kafka.rawkafka import CODECS, Record, batch, batches, error, header, records
from harness.storage.packfiles import files

check = checks.Checks()
KEYS = 1000
AGAIN = range(50, KEYS, 100)
OFFSETS = [offset for offset in range(KEYS + len(AGAIN)) if offset not in AGAIN]


def order(number):
    value = b'{"order": %d, "state": "shipped", "note": "%s"}' % (number, b"as usual " * 12)
    return {"key": b"order-%d" % number, "value": value}


def fetch_all(kafka, topic):
    """The size of a full fetch, and its offsets."""
    size, offsets = 0, []
    while offsets[-1:] != OFFSETS[-1:]:
        equal(error(answer := kafka.fetch(topic, offsets[-1] + 1 if offsets else 0)), None)
        equal({CODECS[header(one).attributes & 7] for one in batches(answer)}, {topic}, "the codecs")
        size, offsets = size + len(answer.records), offsets + [record.offset for record in records(answer)]
    return size, offsets


def compare(cluster, sizes):
    with cluster.raw() as kafka:
        for topic, before in sizes.items():
            size, offsets = fetch_all(kafka, topic)
            true(size <= 1.5 * before, f"a fetch of {topic} has grown from {before} to {size} bytes")
            equal(offsets, OFFSETS, topic)


@check
def a_fetch_stays_small_when_one_key_in_a_hundred_is_written_again(cluster, client, sizes):
    for codec in CODECS[1:]:
        client.create(codec, keep_batches="TOGGLE_ON", compact="TOGGLE_ON", compact_after_ms=-1)
        write(cluster, codec, map(order, range(KEYS)), compression_type=codec, batch_num_messages=250, linger_ms=60_000)
        with cluster.raw() as kafka:
            sizes[codec] = len(kafka.fetch(codec).records)
        write(cluster, codec, map(order, AGAIN), compression_type=codec, linger_ms=60_000)
    within(60, lambda: all(client.describe(topic).removed_records == len(AGAIN) for topic in sizes), "compaction")
    compare(cluster, sizes)
    expected = [order(number)["value"] for number in [*OFFSETS[:-len(AGAIN)], *AGAIN]]
    for topic in sizes:
        true(cluster.kcat("-C", "-t", topic, "-e", check_crcs=True).stdout.splitlines() == expected, f"librdkafka reads {topic}")


@check
def plain_records_after_a_cut_batch_are_not_all_compressed_with_it(cluster, client, _):
    client.create("mixed", keep_batches="TOGGLE_ON", compact="TOGGLE_ON", compact_after_ms=-1)
    with cluster.raw() as kafka:
        repeating = [Record(bytes(200), b"%d" % (number % 19)) for number in range(20)]
        equal(error(kafka.produce("mixed", batch(*repeating, codec="gzip"))), None)
        client.produce("mixed", *[bytes(1000)] * 600)
        within(60, lambda: client.describe("mixed").removed_records == 1, "compaction")
        first = header(batches(answer := kafka.fetch("mixed"))[0])
    equal((CODECS[first.attributes & 7], len(records(answer))), ("gzip", 619))
    true(first.last_offset_delta < 250, f"one compression has taken {first.last_offset_delta} records of 1 kB")


@check
def it_stays_small_after_packing_and_a_restart(cluster, client, sizes):
    node = cluster.leader()
    segment = files(node, "*.store")[-1]
    client.create("filler", retention_records=1)
    for _ in range(20):
        client.produce("filler", bytes(1 << 19))
    within(60, lambda: not segment.exists(), "the records are in a pack")
    node.terminate()
    node.start()
    compare(cluster.await_brokers(), sizes)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        alone = kafkas.cluster(workspace, "--storage-segment-bytes", "1MiB", "--storage-pack-after", "1s", count=1)
        sys.exit(check.run(alone, Client(alone.leader()), {}))
