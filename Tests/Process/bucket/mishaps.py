"""Copied data folders, a used prefix, a lost manifest, a missing setting, and local damage that only the bucket can repair."""
# more:

import signal
import sys

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.restorepoints import restore
from harness.bucket.takeovers import await_point, new, restored, take_over
from harness.bucket.uploading import await_rounds, await_state, await_tidy, hand_over, status
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage.packfiles import alarms, files

check = checks.Checks()


def save(server, value):
    Client(server).produce("default", value)
    return within(30, lambda: (state := status(server).state) in ("current", "not-owned") and state, "the round ends")


def is_complete(server):
    found = rpc.ClusterStub(Client(server).channel).GetStatus(pb.GetStatusRequest(), timeout=30)
    return not found.replicas[0].may_be_incomplete


def stopped(workspace, bucket):
    server = new(workspace, bucket)
    server.start()
    equal((save(server, b"first"), server.terminate()), ("current", 0))
    return server


@check
def of_the_copies_of_a_folder_only_one_uploads(workspace, store):
    bucket = store.bucket()
    original = new(workspace, bucket)
    original.start()
    equal(save(original, b"first"), "current")
    original.freeze()
    early, late = (new(workspace, bucket, copy_of=original) for _ in range(2))
    original.process.send_signal(signal.SIGCONT)
    early.start()
    equal((save(early, b"second"), early.terminate()), ("current", 0))
    before = bucket.list("restore-points/")
    late.start()
    for loser in late, original:
        equal(save(loser, b"other"), "not-owned")
        true("a copy" in status(loser).detail, "the status has the cause")
    equal(bucket.list("restore-points/"), before)
    original.kill()
    take_over(late, bucket)
    early.start()
    within(30, lambda: "names another owner" in status(early).detail, "the other copy sees that the claim is not its own")
    server = restored(workspace, bucket)
    server.start()
    equal(Client(server).read("default"), [b"first", b"other"])
    for each in early, late, server:
        each.kill()


def evicting(workspace, bucket):
    """The owner, with its first record only in the bucket."""
    stopped(workspace, bucket)
    server = restored(workspace, bucket)
    server.flags += ["--bucket-local-bytes", "1GiB"]
    server.start()
    await_state(server, "not-owned")
    take_over(server, bucket)
    return server


@check
def a_copy_deletes_nothing_of_the_cluster_that_it_has_displaced(workspace, store):
    bucket = store.bucket()
    original, other = evicting(workspace, bucket), bucket.another_proxy()
    await_state(original)
    original.freeze()
    copy = new(workspace, other, copy_of=original)
    original.process.send_signal(signal.SIGCONT)
    copy.start()
    Client(copy).truncate("default", 1)
    within(30, lambda: "owners/2-disputed" in bucket.list("owners/"), "the idle original notices the copy")
    # As if `bucket.keep` had passed.
    equal(copy.terminate(), 0)
    copy.flags += ["--bucket-keep", "0s"]
    before = set(bucket.list())
    copy.start()
    within(30, lambda: "BUCKET_BEHIND" in alarms(copy) and "take-over" in status(copy).detail, "the copy has an alarm")
    await_rounds(other, 2)
    equal((before - set(bucket.list()), Client(original).read("default")), (set(), [b"first"]))
    original.kill()
    take_over(copy, bucket, owner=3)
    await_rounds(other)
    equal(Client(original.start()).read("default"), [b"first"], "the records of the displaced cluster")
    original.kill()
    (point,) = status(copy).kept
    rpc.ClusterStub(Client(copy).channel).DiscardRestorePoint(pb.DiscardRestorePointRequest(name=point.name), timeout=30)
    await_tidy(copy, bucket)
    within(30, lambda: "BUCKET_BEHIND" not in alarms(copy), "the alarm ends")
    copy.kill()


@check
def a_leader_that_may_be_deposed_disputes_nothing(_workspace, store):
    bucket = store.bucket()
    with servers.Workspace() as own:
        cluster = clusters.Cluster(own, flags=bucket.flags(interval="200ms")).start_without_timeouts()
        leader = cluster.leader()
        await_state(leader)
        claim, followers = bucket.get("owners/1"), [node for node in cluster.nodes if node is not leader]
        bucket.delete("owners/1")
        await_state(leader, "not-owned")
        await_rounds(bucket, 3)
        for node in followers:
            node.kill()
        # As a leader of term 1000 would write it.
        bucket.put(f"restore-points/{1:016x}-{1000:016x}-{1:016x}-1-1", b"later")
        bucket.put("owners/1", claim)
        within(30, lambda: "a copy" in status(leader).detail, "the leader sees the later restore point")
        ask = rpc.ClusterStub(Client(leader).channel).GetStatus
        within(30, lambda: (found := ask(pb.GetStatusRequest(), timeout=30)).last_index > found.commit_index,
               "it waits for the commit of a new entry")
        equal(list(bucket.list("owners/")), ["owners/1"])
        with bucket.proxy.refuse(403, "AccessDenied", only=lambda request: request.method == "PUT"):
            followers[0].start()
            within(30, lambda: bucket.proxy.faults, "with a majority, the leader tries to dispute")
            index = status(leader).commit_index
            await_rounds(bucket, 3)
            equal(status(leader).commit_index, index, "the last entry after more attempts")
        within(30, lambda: "owners/1-disputed" in bucket.list("owners/"), "the prefix is disputed")


@check
def uploads_go_on_after_the_loss_of_all_manifests(workspace, store):
    bucket = store.bucket()
    server = evicting(workspace, bucket)
    equal(server.terminate(), 0)
    older = files(server, "manifest")[0].read_bytes()
    server.start()
    equal((save(server, b"second"), server.terminate()), ("current", 0))
    files(server, "manifest")[0].write_bytes(older)
    packs = {name: bucket.get(name) for name in bucket.list("packs/")}
    for name in *bucket.list("manifests/"), *packs:
        bucket.delete(name)
    server.start()
    true("earlier manifest" in await_state(server, "failing").detail, "a manifest without its objects is not used")
    for name, data in packs.items():
        bucket.put(name, data)
    equal((save(server, b"third"), server.terminate()), ("current", 0))
    server = restored(workspace, bucket)
    equal(Client(server.start()).read("default"), [b"first", b"second", b"third"])
    server.kill()


@check
def a_follower_reports_a_leader_without_a_bucket(workspace, store):
    cluster, bucket = clusters.Cluster(workspace), store.bucket()
    without, follower = cluster.nodes[:2]
    follower.flags = [*follower.flags, *bucket.flags(interval="200ms")]
    hand_over(cluster.start_without_timeouts(), without)
    within(30, lambda: "BUCKET_BEHIND" in alarms(follower), "there is an alarm")
    # The leader leaves out a report that takes more than a second.
    within(30, lambda: b"the leader has no bucket.url, so" in cluster.client("cluster", "status"), "it has the cause")
    hand_over(cluster, follower)
    within(30, lambda: "BUCKET_BEHIND" not in alarms(follower), "the alarm ends")
    for node in cluster.nodes:
        node.kill()


@check
def a_take_over_ignores_a_foreign_manifest_with_the_same_name(workspace, store):
    prefixes = [store.bucket(), store.bucket()]
    pair = [new(workspace, bucket, "1h") for bucket in prefixes]
    for server, bucket in zip(pair, prefixes, strict=True):
        server.start()
        await_point(bucket, 1)
        equal(server.terminate(), 0)
    equal(*(list(bucket.list("manifests/")) for bucket in prefixes))
    foreign = prefixes[1].list("packs/")
    moved = new(workspace, prefixes[1], "1h", copy_of=pair[0])
    moved.start()
    await_state(moved, "not-owned")
    take_over(moved, prefixes[1])
    for name in foreign:
        prefixes[1].delete(name)
    restore(prefixes[1], "--dry-run")


@check
def a_single_server_repairs_its_manifest_and_packs_from_the_bucket(workspace, store):
    bucket = store.bucket()
    stopped(workspace, bucket)
    server = restored(workspace, bucket)
    server.flags += ["--bucket-local-bytes", "1GiB"]
    server.start()
    await_state(server, "not-owned")
    server.flags = server.flags[:-2]
    for pattern in "manifest", "*.pack":
        equal(server.terminate(), 0)
        files(server, pattern)[0].write_bytes(b"damaged")
        server.start()
        within(30, lambda: is_complete(server) and not files(server, "manifest"), "the records are fetched back")
        equal(Client(server).read("default"), [b"first"])


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as space, buckets.Store(space) as minio:
        sys.exit(check.run(space, minio, only=sys.argv[1:]))
