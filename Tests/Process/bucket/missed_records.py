"""Servers that lack records which only the bucket has."""
# ci:
# long:

import sys

import grpc

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.evictedclusters import identity
from harness.bucket.restorepoints import offline
from harness.bucket.scenarios import read, scenario
from harness.bucket.takeovers import ADDRESS, restored, take_over
from harness.bucket.uploading import await_rounds, await_state
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.storage.packedlogs import noise
from harness.storage.packfiles import alarms, files

check = checks.Checks()
SMALL = ["--storage-segment-bytes", "1MiB"]
VALUES = [noise(600_000, number) for number in range(3)]


def is_incomplete(node):
    return "INCOMPLETE" in alarms(node)


def miss_evicted_records(workspace, bucket):
    """Returns a cluster of which only the leader runs, and a follower that has only the record 0."""
    cluster = clusters.Cluster(workspace, flags=[*SMALL, *clusters.CALM, *bucket.flags(interval="300ms", local_bytes="0")])
    leader = cluster.start().await_followers().leader()
    behind, third = (node for node in cluster.nodes if node is not leader)
    client = Client(leader)
    client.produce("", b"own")
    within(30, lambda: read(behind, 0) == b"own", "the follower has the record")
    equal(behind.terminate(), 0)
    # So the last evicted entry is inside an object.
    with bucket.proxy.down():
        for value in VALUES:
            client.produce("", value)
    within(30, lambda: files(leader, "manifest") and len(files(leader, "*.store", "*.pack")) == 1, "the leader has evicted")
    third.kill()
    return cluster, behind


def catch_up(cluster, node):
    node.start()
    cluster.client("produce", "last", "--timeout", "50s")
    within(30, lambda: read(node, 4) == b"last", "the follower has caught up")
    true([read(node, 0), read(node, 3)] == [b"own", VALUES[2]], "it has its own records, and those that were not evicted")
    equal((read(node, 1), files(node, "manifest")), (grpc.StatusCode.UNAVAILABLE, []))
    within(30, lambda: is_incomplete(node), "it has the alarm")


@check
@scenario
def a_follower_counts_for_the_majority_without_the_store(workspace, bucket):
    cluster, node = miss_evicted_records(workspace, bucket)
    with bucket.proxy.hang():
        catch_up(cluster, node)
        if checks.scaled(False, True):
            node.kill()
            node.start()
        cluster.client("produce", "more", "--timeout", "50s")
    within(30, lambda: read(node, 1) == VALUES[0] and not is_incomplete(node), "it has read the manifest")
    true(Client(node).read("default") == [b"own", *VALUES, b"last", b"more"], "it serves all records")


@checks.scaled(lambda function: function, check)
@scenario
def it_keeps_its_copy_of_a_lost_object(workspace, bucket):
    cluster, node = miss_evicted_records(workspace, bucket)
    with bucket.proxy.refuse(404, "NoSuchKey", only=lambda sent: sent.method == "GET" and sent.name.startswith("packs/")):
        catch_up(cluster, node)
    within(30, lambda: read(node, 1) == VALUES[0], "it reads the objects when they are back")


@checks.scaled(lambda function: function, check)
@scenario
def as_the_only_survivor_it_gives_up_no_skipped_record(workspace, bucket):
    cluster, node = miss_evicted_records(workspace, bucket)
    with bucket.proxy.down():
        catch_up(cluster, node)
        for each in cluster.nodes:
            each.kill()
    offline("recover", node.data, "--accept-damage", "--confirm", identity(node, "cluster"))
    node.start()
    await_state(node, "not-owned")
    text = within(30, lambda: b"were uploaded" in (found := cluster.client("cluster", "status")) and found, "the alarm says why")
    true(b"truncate" not in text, "it does not advise giving the records up")
    equal(read(node, 1), grpc.StatusCode.UNAVAILABLE)
    cluster.client("backup", str(workspace.path / "backup"), "--timeout", "1s", code=75)
    take_over(node, bucket)
    within(30, lambda: read(node, 1) == VALUES[0] and not is_incomplete(node), "it has closed the gap")
    true(Client(restored(workspace, bucket).start()).read("default") == [b"own", *VALUES, b"last"], "its restore point has all")


@check
@scenario
def a_former_owner_does_not_evict_packs_to_close_a_gap(workspace, bucket):
    server = workspace.server(*SMALL, "--storage-pack-after", "1s", "--advertise-rpc", ADDRESS, *bucket.flags(interval="300ms"))
    server.start()
    for value in VALUES:
        Client(server).produce("", value)
    within(30, lambda: len(files(server, "*.pack")) >= 2 and len(files(server, "*.store")) == 1, "the records are packed")
    await_state(server)
    equal(server.terminate(), 0)
    first, second = files(server, "*.pack")[:2]
    second.unlink()
    owner = "owners/2"
    bucket.put(owner, b"another cluster")
    # The uploader does not learn of the other owner, so the replicated state still claims the bucket.
    with bucket.proxy.hang(only=lambda sent: sent.name == owner):
        before = len(bucket.proxy.requests)
        server.start()
        await_rounds(bucket, 3)
        equal([sent.name for sent in bucket.proxy.requests[before:] if sent.name.startswith(("packs/", "manifests/"))], [])
        true(first.exists() and not files(server, "manifest"), "the server keeps the pack before the gap")
        bucket.delete(owner)
        within(30, lambda: [read(server, offset) for offset in range(3)] == VALUES, "the owner closes the gap")


@checks.scaled(lambda function: function, check)
@scenario
def a_server_that_has_moved_closes_a_gap(workspace, bucket):
    server = workspace.server(*SMALL, "--storage-pack-after", "1s", *bucket.flags(interval="300ms")).start()
    for value in VALUES:
        Client(server).produce("", value)
    within(30, lambda: len(files(server, "*.pack")) >= 2 and len(files(server, "*.store")) == 1, "the records are packed")
    equal(server.terminate(), 0)
    files(server, "*.pack")[1].unlink()
    server.start()
    within(30, lambda: [read(server, offset) for offset in range(3)] == VALUES, "it closes the gap")


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as space, buckets.Store(space) as minio:
        sys.exit(check.run(minio, only=sys.argv[1:]))
