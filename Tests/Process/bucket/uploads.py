"""What the leader does to the bucket: rounds, cleaning, garbage, repairs and ownership. The checks build on each other."""
# ci:

import json
import sys

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.uploading import FAST, await_rounds, await_state, await_tidy, hand_over, largest, single, spoil, status
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.storage.packedlogs import noise
from harness.storage.packfiles import alarms
from harness.workers.queuecalls import Queue, job

check = checks.Checks()
KEPT = [noise(1000, seed) for seed in range(4)]


def discard_kept(cluster, server):
    (point,) = status(server).kept
    cluster.client("bucket", "discard", point.name, "--yes", servers_at=server.address)


@check
def small_objects_are_merged_and_garbage_goes(cluster, bucket):
    leader = cluster.leader()
    client = Client(leader)
    client.create("kept")
    await_state(leader)
    failed, running = (f"packs/{1:016x}-{term:016x}-{1:016x}" for term in (0, 1 << 40))
    for name in running, "notes.txt", failed:
        bucket.put(name, b"not of this leader")
    for value in KEPT:
        client.produce("kept", value)
        await_state(leader)

    def is_merged():
        # Only a round with new entries merges, and not if they arrive between its cleaning and its packing.
        client.produce("default", b"new")
        return await_state(leader).objects <= 3
    within(30, is_merged, "all objects are merged, except the newest and an empty first one")
    within(30, lambda: failed not in bucket.list(), "an earlier leader's failed upload is deleted")
    await_rounds(bucket)
    true({running, "notes.txt"} <= set(bucket.list()), "a later leader's upload and a foreign object stay")
    bucket.delete(running)
    await_tidy(leader, bucket)


@check
def an_idle_cluster_uploads_nothing_even_after_an_election(cluster, bucket):
    before, old = bucket.proxy.count("PUT"), cluster.leader()
    await_rounds(bucket)
    hand_over(cluster, next(node for node in cluster.nodes if node is not old))
    equal(await_state(cluster.leader()).backlog_bytes, 0, "backlog")
    await_rounds(bucket)
    equal(bucket.proxy.count("PUT"), before, "uploads")


@check
def a_failed_read_back_or_a_missing_marker_gives_no_restore_point(cluster, bucket):
    leader = cluster.leader()
    for fault, prefix, cause in (bucket.proxy.damage, "packs/", "damaged"), (bucket.proxy.down, "restore-points/0", ""):
        before = await_state(leader).restore_point_index
        with fault(only=lambda request, prefix=prefix: request.name.startswith(prefix)):
            Client(leader).produce("default", b"new")
            true(cause in await_state(leader, "failing").detail, "the status has the cause")
            equal(status(leader).restore_point_index, before, "the reported restore point")
            equal(int(max(bucket.list("restore-points/")).split("-")[-2]), before, "the announced restore point")
        true(await_state(leader).restore_point_index > before, "uploads resume")


@check
def compaction_and_deletion_shrink_the_bucket(cluster, bucket):
    leader = cluster.leader()
    client = Client(leader)
    records = [pb.Record(key=b"%d" % (number % 5), value=noise(10_000, number)) for number in range(100)]
    for log in "table", "gone":
        client.create(log)
        client.log.Produce(pb.ProduceRequest(log=log, records=records), timeout=30)
    true(await_state(leader).bytes > 2_000_000, "all records are uploaded")
    client.delete("gone")
    client.update("table", compact=pb.TOGGLE_ON, compact_after_ms=-1)
    within(30, lambda: sum(bucket.list().values()) < 150_000, "the dead records leave the bucket")
    await_tidy(leader, bucket)
    with single(cluster, bucket.another_proxy(), restores=True) as drill:
        true(Client(drill).read("table") == [record.value for record in records[-5:]], "each key has its last record")


@check
def finished_jobs_leave_the_bucket_while_an_older_one_stays(cluster, bucket):
    leader, queue = cluster.leader(), Queue(cluster, "jobs")
    queue.add(job(b"old", delay="365d"), *(job(noise(10_000, number)) for number in range(100)))
    true(await_state(leader).bytes > 1_000_000, "all jobs are uploaded")
    queue.handle(100)
    within(30, lambda: sum(bucket.list().values()) < 150_000, "the finished jobs leave the bucket")
    await_tidy(leader, bucket)
    with single(cluster, bucket.another_proxy(), restores=True) as drill:
        equal(Client(drill).read("jobs"), [b"old"])
    queue.client.delete("jobs")


@check
def damaged_and_lost_objects_are_rewritten(cluster, bucket):
    leader = cluster.leader()
    for prefix in "packs/", "checkpoints/", "manifests/":
        await_tidy(leader, bucket)
        name = largest(bucket, prefix)
        spoil(bucket, name)
        report = json.loads(cluster.client("bucket", "verify", "-o", "json", code=10))
        equal([found["object"] for found in report["damaged"]], [name], "damaged objects")
        within(30, lambda name=name: name not in bucket.list(), f"{name} is replaced")
    await_tidy(leader, bucket)
    # The audit finds this.
    bucket.delete(largest(bucket, "packs/"))
    await_tidy(leader, bucket)
    cluster.client("bucket", "verify")
    within(30, lambda: "BUCKET_DAMAGED" not in alarms(leader), "the alarm ends")


@check
def only_one_of_two_clusters_writes_to_a_prefix(cluster, bucket):
    leader, shared = cluster.leader(), bucket.another_proxy()
    with single(cluster, shared) as other:
        Client(other).produce("default", b"of the other cluster")
        true("owners/1" in await_state(other, "not-owned").detail, "the status names the owner")
        await_rounds(shared, 2)
        equal(shared.proxy.count("PUT", "DELETE"), 0, "changes by the second cluster")
        cluster.client("bucket", "take-over", "--yes", servers_at=other.address)
        within(30, lambda: "BUCKET_NOT_OWNED" in alarms(leader), "the first cluster notices")
        discard_kept(cluster, other)
        await_tidy(other, bucket)
        before = bucket.proxy.count("PUT", "DELETE")
        Client(leader).produce("kept", b"late")
        await_rounds(bucket, 3)
        equal(bucket.proxy.count("PUT", "DELETE"), before, "changes by the former owner")
        # Its objects are gone, so it uploads all again.
        cluster.client("bucket", "take-over", "--yes")
        await_state(other, "not-owned")
    discard_kept(cluster, leader)
    await_tidy(leader, bucket)
    equal(sorted(bucket.list("owners/")), ["owners/1", "owners/2", "owners/3"])


@check
def a_drill_whose_manifest_has_expired_cannot_take_over(cluster, bucket):
    leader = cluster.leader()
    with single(cluster, bucket.another_proxy(), "--bucket-local-bytes", "0", restores=True) as drill:
        true(Client(drill).read("kept") == [*KEPT, b"late"], "the restored server has all records")
        name = await_state(leader).manifest
        manifest = bucket.get(name)
        Client(leader).produce("default", b"new")
        await_tidy(leader, bucket)
        cluster.client("bucket", "take-over", "--yes", servers_at=drill.address, code=12, says="has expired")
        # A delayed upload brings it back, and the owner does not get to delete it again.
        with bucket.proxy.down(only=lambda request: request.name == name):
            bucket.put(name, manifest)
            cluster.client("bucket", "take-over", "--yes", servers_at=drill.address, code=12, says="has expired")
    equal(len(bucket.list("owners/")), 3, "owners")


@check
def a_prefix_with_foreign_objects_is_not_claimed(cluster, bucket):
    used = bucket.store.bucket()
    used.put("photo.jpg", b"foreign")
    with single(cluster, used) as server:
        true("photo.jpg" in await_state(server, "not-owned").detail, "the status names the object")
    equal(list(used.list()), ["photo.jpg"])


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as space, buckets.Store(space) as store:
        own = store.bucket()
        # The audit would repair what `bucket verify` is to find.
        three = clusters.Cluster(space, flags=own.flags(**FAST, check_rate="0"))
        sys.exit(check.run(three.start_without_timeouts(), own, only=sys.argv[1:]))
