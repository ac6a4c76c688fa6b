"""A lost object costs only its records: the rest can be restored, and servers can join."""
# ci:

import shutil
import sys

import grpc

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.restorepoints import LOCAL, await_point, restore, status
from harness.bucket.scenarios import read, scenario
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage.packedlogs import noise

check = checks.Checks()


def join(cluster, offset, value):
    node = cluster.another()
    node.start()
    within(30, lambda: read(node, offset) == value, "the new server has caught up")
    return node


@check
@scenario
def the_rest_is_restored_on_request(workspace, bucket):
    cluster = clusters.Cluster(workspace, 1, 1, flags=["--join-voters", "1", *bucket.flags(**LOCAL)])
    first = cluster.start().leader()
    # Objects of these sizes are not merged.
    values = [noise(600_000, 0), noise(150_000, 1), b"last"]
    for value in values:
        Client(first).produce("", value)
        await_point(cluster, bucket)
    first.kill()
    shutil.rmtree(first.data)
    with bucket.proxy.down(only=lambda sent: sent.method == "GET"):
        restore(bucket, "--dry-run", code=69, says="manifests/")
    for name in bucket.list("packs/"):
        if values[1][:50] in bucket.get(name):
            bucket.delete(name)
    restore(bucket, "--data-dir", first.data, code=74, says="--allow-lost-objects")
    restore(bucket, "--data-dir", first.data, "--allow-lost-objects", says="is missing")
    cluster.start().leader()
    for node in first, join(cluster, 2, b"last"):
        true([read(node, 0), read(node, 2)] == values[::2], "the other records are there")
        equal(read(node, 1), grpc.StatusCode.DATA_LOSS)
    cluster.client("bucket", "take-over", "--yes")
    within(30, lambda: status(cluster)["state"] == "damaged", "the new owner finds the loss")
    cluster.client("bucket", "save", code=10, says="is missing")
    for node in cluster.nodes:
        node.kill()
    for name in bucket.list("checkpoints/"):
        bucket.delete(name)
    restore(bucket, "--dry-run", "--allow-lost-objects", code=74, says="checkpoints/")


@check
@scenario
def a_server_joins_although_a_partly_evicted_object_is_lost(workspace, bucket):
    flags = ["--join-voters", "1", "--storage-segment-bytes", "1MiB", *bucket.flags(interval="300ms", local_bytes="0")]
    cluster = clusters.Cluster(workspace, 1, 1, flags=flags)
    client = Client(cluster.start().leader())
    await_point(cluster, bucket)
    with bucket.proxy.down():
        for number in range(3):
            client.produce("", noise(600_000, number))
    await_point(cluster, bucket)
    within(30, lambda: status(cluster)["servers"][0]["evictedIndex"], "records are evicted")
    for name in bucket.list("packs/"):
        bucket.delete(name)
    client.produce("", b"last")
    node = join(cluster, 3, b"last")
    within(30, lambda: read(node, 0) == grpc.StatusCode.DATA_LOSS, "it reports the loss")
    with bucket.proxy.down():
        node = join(cluster, 3, b"last")
    within(30, lambda: read(node, 0) == grpc.StatusCode.DATA_LOSS, "so does one that has joined without the store")
    client.truncate("default", 4)
    verify = rpc.ClusterStub(client.channel).VerifyBucket
    within(30, lambda: not verify(pb.VerifyBucketRequest(), HANG).damaged, "the lost objects are given up")


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as space, buckets.Store(space) as minio:
        sys.exit(check.run(minio, only=sys.argv[1:]))
