"""Copied data folders, a used prefix, and local damage that only the bucket can repair."""
# ci:

import pathlib
import shutil
import signal
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Python"))

import buckets
import checks
import servers
from checks import equal, true, within
from logclient import Client
from packing import files
from restore_points import restore
from stubs import log_pb2 as pb, log_pb2_grpc as rpc
from uploads import await_state, folders, status

check = checks.Checks()


def new(workspace, bucket, interval="200ms", copy_of=None):
    server = workspace.server(*bucket.flags(interval=interval), data=next(folders))
    if copy_of:
        shutil.copytree(copy_of.data, server.data)
    return server


def save(server, value):
    Client(server).produce("default", value)
    return within(30, lambda: (state := status(server).state) in ("current", "not-owned") and state, "the round ends")


def await_point(bucket, owner):
    within(30, lambda: bucket.list(f"restore-points/{owner:016x}"), f"owner {owner} has a restore point")


def take_over(server, bucket):
    rpc.ClusterStub(Client(server).channel).TakeOverBucket(pb.TakeOverBucketRequest(), timeout=30)
    await_point(bucket, 2)


def restored(workspace, bucket):
    server = new(workspace, bucket)
    restore(bucket, "--data-dir", server.data)
    return server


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
    original.process.send_signal(signal.SIGSTOP)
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
