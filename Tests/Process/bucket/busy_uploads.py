"""Restore points under steady writes, and the repair and cleaning of objects that the leader has evicted."""
# no test: `make test-long` runs it
# long:

import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.uploading import await_state, hand_over, single, spoil, status
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.storage.packedlogs import noise
from harness.storage.packfiles import alarms

check = checks.Checks()
KEYS = 20


def evicted(node):
    return next(server.evicted_index for server in status(node).servers if server.server_id == node.id)


def evict(cluster, node, index):
    """Only closed segments are evicted."""
    def is_evicted():
        Client(cluster.leader()).produce("short", bytes(100_000))
        return evicted(node) >= index
    within(60, is_evicted, f"{node.id} evicts")


@check
def restore_points_are_whole_while_compaction_and_retention_run(cluster, bucket):
    leader, done = cluster.leader(), threading.Event()
    client = Client(leader)
    client.create("table", compact=pb.TOGGLE_ON, compact_after_ms=-1)
    client.create("short", retention_bytes=20_000)

    def write():
        number = 0
        while not done.is_set():
            record = pb.Record(key=b"%d" % (number % KEYS), value=noise(2000, number))
            client.produce_all(*(pb.ProduceRequest(log=log, records=[record]) for log in ("table", "short")))
            number += 1
    with ThreadPoolExecutor() as pool, bucket.proxy.delay(0.1):
        writer = pool.submit(write)
        try:
            within(30, lambda: client.offsets("short")[0] > KEYS, "retention runs")
            for _ in range(3):
                index = status(leader).commit_index
                within(30, lambda index=index: status(leader).restore_point_index > index, "there is a new restore point")
                with single(cluster, bucket.another_proxy(), restores=True) as drill:
                    restored = Client(drill)
                    end = restored.offsets("table")[1]
                    latest = [noise(2000, number) for number in range(end - KEYS, end)]
                    true(restored.read("table")[-KEYS:] == latest, "each key has its last record")
                    true(restored.read("short")[-5:] == latest[-5:], "the other log ends with the same records")
        finally:
            done.set()
        writer.result()


def spoil_packs(cluster, bucket):
    await_state(cluster.leader())
    for name, size in bucket.list("packs/").items():
        if size > 2_000_000:
            spoil(bucket, name)
    cluster.client("bucket", "verify", code=10)


@check
def an_evicted_object_is_rewritten_from_a_followers_records(cluster, bucket):
    leader = cluster.nodes[0]
    hand_over(cluster, leader)
    client, values = Client(leader), [noise(100_000, seed) for seed in range(30)]
    client.create("old")
    client.produce("old", *values)
    evict(cluster, leader, await_state(leader).commit_index)
    spoil_packs(cluster, bucket)
    await_state(leader)
    cluster.client("bucket", "verify")
    true(client.read("old") == values, "the leader reads the new object")


@check
def an_object_without_a_copy_raises_an_alarm_until_its_logs_are_deleted(cluster, bucket):
    leader = cluster.leader()
    index = await_state(leader).commit_index
    for node in cluster.nodes[1:]:
        node.terminate()
        node.flags += ["--bucket-local-bytes", "0"]
        node.start()
        evict(cluster, node, index)
    spoil_packs(cluster, bucket)
    within(30, lambda: "BUCKET_DAMAGED" in alarms(leader), "there is an alarm")
    for log in "old", "table", "short":
        Client(leader).delete(log)
    within(30, lambda: "BUCKET_DAMAGED" not in alarms(leader), "the alarm ends")
    cluster.client("bucket", "verify")


@check
def an_evicted_object_is_cleaned(cluster, _):
    leader = cluster.leader()
    client, values = Client(leader), [noise(100_000, seed) for seed in range(30)]
    client.create("short", retention_bytes=20_000)
    client.create("cut")
    for value in values:
        client.produce("cut", value)
    evict(cluster, leader, await_state(leader).commit_index)
    equal(client.truncate("cut", 29).start_offset, 29)
    within(30, lambda: status(leader).bytes < 300_000, "the objects shrink")
    true(client.read("cut") == values[29:], "the last record stays")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as space, buckets.Store(space) as store:
        own = store.bucket()
        three = clusters.Cluster(
            space, flags=[*own.flags(interval="300ms"), "--storage-segment-bytes", "1MiB", "--storage-pack-after", "1s"])
        three.nodes[0].flags = [*three.nodes[0].flags, "--bucket-local-bytes", "0"]
        sys.exit(check.run(three.start_without_timeouts(), own, only=sys.argv[1:]))
