"""A single server with evicted records and later local packs: what needs the bucket, and what it repairs from there."""

# ci:

import contextlib
import shutil
import sys

import grpc

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.restorepoints import LOCAL, await_point, restore
from harness.checks import HANG, equal, within
from harness.clients import stubs
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage.packfiles import files

check = checks.Checks()
OLD = [b"%d" % number for number in range(6)]
NEW = bytes(100_000)


def create_group(client, name, *logs):
    request = pb.CreateGroupRequest(group=name, config={"logs": logs, "slots": 1}, start={"start": pb.START_NEXT})
    rpc.GroupsStub(client.channel).CreateGroup(request, HANG)


def restart(cluster, meanwhile=lambda: None):
    """Empties the server's caches."""
    equal(cluster.nodes[0].terminate(), 0, "the exit code")
    meanwhile()
    return Client(cluster.start().leader())


def prepare(cluster, bucket):
    node = cluster.start().leader()
    client = Client(node)
    client.create("held")
    client.produce("", *OLD)
    client.produce("held", *OLD)
    create_group(client, "holder", "default", "held")
    client.produce("", *OLD)
    await_point(cluster, bucket)
    node.kill()
    shutil.rmtree(node.data)
    restore(bucket, "--data-dir", node.data)
    client = Client(cluster.start().leader())
    create_group(client, "late", "default", "held")
    for _ in range(2):
        client.produce("held", b"new")
    client.produce("", NEW)

    def is_packed():
        with contextlib.suppress(FileNotFoundError):
            return files(node, "*.pack") and not any(b"new" in each.read_bytes() for each in files(node, "*.store"))
    within(30, is_packed, "the new records are packed")


@check
def a_group_with_the_default_log_reads_local_packs_without_the_store(cluster, bucket):
    with bucket.proxy.damage():
        groups = rpc.GroupsStub(restart(cluster).channel)
        info = groups.DescribeGroup(pb.DescribeGroupRequest(group="late"), HANG)
        values, positions = [], [info.slots[0].state.position]
        while positions[0] < info.end_position:
            page = groups.ReadGroup(pb.ReadGroupRequest(group="late", slots=[0], positions=positions), HANG)
            values += [record.value for batch in page.batches for record in batch.records]
            positions = page.positions
        equal((values == [b"new", b"new", NEW], info.lag), (True, 3), "the records and the lag")


@check
def a_preview_fails_instead_of_showing_too_little(cluster, bucket):
    request = pb.DescribeLogRequest(name="default", preview={"retention_records": 1, "retain_for_cursors": pb.TOGGLE_ON})
    with bucket.proxy.damage():
        client = restart(cluster)
        stubs.expect(lambda: client.logs.DescribeLog(request, HANG), grpc.StatusCode.UNAVAILABLE, "NOT_READY")
    equal(client.logs.DescribeLog(request, HANG).preview_start_offset, len(OLD))


@check
def a_damaged_manifest_file_comes_back_from_the_bucket(cluster, _):
    (manifest,) = files(cluster.nodes[0], "manifest")
    client = restart(cluster, lambda: manifest.write_bytes(manifest.read_bytes()[:-1]))
    equal(cluster.client("consume", "--log", "held").split(), [*OLD, b"new", b"new"])
    equal(client.read(""), [*OLD, *OLD, NEW])


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        own = store.bucket()
        flags = ["--storage-segment-bytes", "1MiB", "--storage-pack-after", "1s", *own.flags(**LOCAL)]
        single = clusters.Cluster(workspace, 1, 1, flags=flags)
        prepare(single, own)
        sys.exit(check.run(single, own, only=sys.argv[1:]))
