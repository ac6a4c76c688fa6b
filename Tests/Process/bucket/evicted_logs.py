"""Retention and compaction of evicted records, also while the bucket fails, and fetching them back."""

# ci:
# long:

import contextlib
import json
import random
import sys

import grpc

from harness import checks, servers, testclock
from harness.bucket import buckets
from harness.checks import equal, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkaclients, kafkas

check = checks.Checks()
SEGMENT = 1 << 20
VALUES = [random.Random(number).randbytes(4000) for number in range(40)]
COMPACTS = {"compact": pb.TOGGLE_ON, "compact_after_ms": -1, "tombstone_retention_ms": -1}
# Of ten keys, the last one gets a tombstone. It stays, as the last record.
LATEST = [*VALUES[-10:-1], b""]


def status(cluster):
    return json.loads(cluster.client("-o", "json", "bucket", "status"))


def evicted_index(cluster):
    return status(cluster)["servers"][0]["evictedIndex"]


def prepare(cluster):
    client = Client(cluster.leader())
    for name in "keyed", "trimmed", "doomed", "filler":
        client.create(name)
    client.create("kept", retention_ms=3_600_000, retention_bytes=1 << 30)
    for first in range(0, len(VALUES), 10):
        for name in "", "trimmed", "doomed", "kept":
            client.produce(name, *VALUES[first:first + 10])
    records = [{"key": b"%d" % (number % 10), "value": value} for number, value in enumerate(VALUES)]
    kafkaclients.write(cluster, "keyed", [*records, {"key": b"9", "value": None}], batch_num_messages=7)
    last = status(cluster)["commitIndex"]
    for _ in range(3):
        client.produce("filler", bytes(SEGMENT * 2 // 3))
    within(30, lambda: evicted_index(cluster) >= last, "the records are evicted")


@check
def a_hanging_store_delays_only_the_logs_that_need_it(cluster, bucket):
    client = Client(cluster.leader())
    with bucket.proxy.hang():
        client.update("trimmed", retention_records=15)
        client.create("fresh", retention_records=1)
        for end in 2, 4:
            client.produce("fresh", b"1", b"2")
            within(30, lambda end=end: client.offsets("fresh") == (end - 1, end), "retention goes on")
        client.truncate("doomed", 5)
        client.delete("doomed")
        client.truncate("", 5)
        equal(client.offsets("trimmed"), (0, 40), "the evicted log")
    within(30, lambda: client.offsets("trimmed") == (25, 40), "retention has read the bucket")
    equal(client.read("trimmed"), VALUES[25:])
    equal(client.read(""), VALUES[5:])


@check
def compaction_of_evicted_records_waits_for_the_store(cluster, bucket):
    node = cluster.leader()
    with bucket.proxy.down():
        equal(node.terminate(), 0, "exit code")  # empties the cache
        node.start()
        client = Client(cluster.leader())
        client.update("keyed", **COMPACTS)
        client.create("local", **COMPACTS)
        client.log.Produce(pb.ProduceRequest(log="local", records=[pb.Record(key=b"k", value=b"v")] * 2), timeout=checks.HANG)
        within(30, lambda: client.describe("local").removed_records == 1, "another log is compacted")
        equal(client.describe("keyed").removed_records, 0, "removals")
    within(30, lambda: client.describe("keyed").removed_records == 31, "the evicted log is compacted")
    equal(client.read("keyed"), LATEST)
    equal(client.log.GetLatest(pb.GetLatestRequest(log="keyed", key=b"3"), timeout=checks.HANG).record.value, LATEST[3])


@check
def an_idle_server_reads_no_records(cluster, bucket):
    def is_quiet():
        before = len(bucket.proxy.requests)
        testclock.sleep(checks.scaled(1.2, 10))
        # The leader's audit reads single bytes.
        return not [each for each in bucket.proxy.requests[before:]
                    if each.method == "GET" and "owners/" not in each.name and each.size > 1]
    within(30, is_quiet, "retention and packing run without a GET")


@check
def a_new_server_fetches_all_and_repairs_a_pack_from_the_bucket(cluster, bucket):
    def reads_all():
        with contextlib.suppress(grpc.RpcError):
            return Client(node).read("kept") == VALUES
    node = cluster.another()
    node.flags[node.flags.index("--bucket-local-bytes") + 1] = "all"
    node.start()
    within(30, lambda: reads_all() and not list(node.data.glob("logs/*/manifest")), "it has fetched the records")
    equal(node.terminate(), 0, "exit code")
    packs = [path for path in node.data.glob("logs/*/*.pack") if VALUES[0][:50] in path.read_bytes()]
    checks.true(packs, "a pack has the first record")
    for pack in packs:
        pack.write_bytes(pack.read_bytes().replace(VALUES[0][:50], bytes(50)))
    node.start()
    within(30, reads_all, "the pack is repaired")
    cluster.client("cluster", "remove", node.id, "--yes")
    node.kill()


@check
def with_all_the_records_come_back(cluster, bucket):
    node = cluster.leader()
    equal(node.terminate(), 0, "exit code")
    node.flags[node.flags.index("--bucket-local-bytes") + 1] = "all"
    node.start()
    within(30, lambda: evicted_index(cluster) == 0, "nothing is evicted")
    cluster.await_followers()
    with bucket.proxy.down():
        client = Client(node)
        for name, values in {"": VALUES[5:], "trimmed": VALUES[25:], "kept": VALUES, "keyed": LATEST}.items():
            equal(client.read(name), values, name)


def main():
    checks.give_up_after(150)
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        bucket = store.bucket()
        flags = bucket.flags(interval="300ms", local_bytes="0", check_rate="0")
        cluster = kafkas.cluster(workspace, "--storage-segment-bytes", str(SEGMENT), "--join-voters", "1", *flags, count=1)
        prepare(cluster)
        return check.run(cluster, bucket)


if __name__ == "__main__":
    sys.exit(main())
