"""This version restores the bucket of a release, and continues a data folder that has evicted records to it.

    released_buckets.py [--level LEVEL] [CHECK ...]
    DISTLOG_BIN_DIR=<programs of a release> released_buckets.py --level LEVEL --write

Each archive has the objects of a prefix, the data folder of its second owner, and what the release itself served from both.
"""

# ci: --level 7
# ci: --level 8
# ci: --level 9
# ci: --level 10
# ci: --level 11

import argparse
import sys

from harness import checks, servers
from harness.bucket import buckets
from harness.bucket.restorepoints import points, restore
from harness.bucket.uploading import status
from harness.checks import HANG, equal, true, within
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage.packfiles import alarms
from harness.storage.releasedfolders import (
    ADDITIONS, FIXTURES, close_segments, compare, content, pack, restored_content, start, unpack,
)

check = checks.Checks()
LEVEL = max(level for level in ADDITIONS if (FIXTURES / f"bucket-{level}.tar.gz").exists())  # of the archive; --level sets it


def serve(workspace, data, bucket, local_bytes="1GiB"):
    """By default, the server neither fetches evicted records back, nor evicts new ones. No point expires with the date."""
    return start(workspace, data, LEVEL, bucket.flags(interval="300ms", keep="36500d", local_bytes=local_bytes))


def restored(workspace, bucket, data, *words):
    restore(bucket, "--data-dir", data, *words)
    return serve(workspace, data, bucket)


def take_over(client):
    rpc.ClusterStub(client.channel).TakeOverBucket(pb.TakeOverBucketRequest(), timeout=HANG)


def await_point(server, bucket):
    """Waits until the bucket offers a restore point with all that is acknowledged now."""
    index = status(server).commit_index
    saved = within(30, lambda: ((now := status(server)).state == "current" or now.restore_point_index >= index)
                   and now.restore_point_index, "a restore point is committed")
    within(30, lambda: offers(bucket, saved), "it is announced")


def offers(bucket, index):
    return any(int(name.split("-")[-2]) >= index for name in bucket.list("restore-points/"))


def damaged(client):
    found, after = [], ""
    while True:
        answer = rpc.ClusterStub(client.channel).VerifyBucket(pb.VerifyBucketRequest(after=after), timeout=HANG)
        found += answer.damaged
        if not (after := answer.next):
            return found


def load(workspace, store):
    """Returns a new prefix with the released objects, the folder of the archive, and what the release served."""
    bucket = store.bucket()
    folder = workspace.path / bucket.prefix
    expected = unpack(f"bucket-{LEVEL}", folder)
    for path in (folder / "objects").rglob("*"):
        if path.is_file():
            bucket.put(str(path.relative_to(folder / "objects")), path.read_bytes())
    return bucket, folder, expected


@check
def a_point_of_the_former_owner_is_restored_whole(workspace, store):
    bucket, folder, expected = load(workspace, store)
    equal([{key: each[key] for key in expected["points"][0]} for each in points(bucket)], expected["points"], "the points")
    server, client = restored(workspace, bucket, folder / "earlier", "--at", expected["earlier time"],
                              "--allow-erased-records")
    compare(content(server, client, LEVEL), expected["earlier"], "the earlier point")
    server.kill()


@check
def the_newest_point_is_restored_whole_and_taken_over(workspace, store):
    bucket, folder, expected = load(workspace, store)
    server, client = restored(workspace, bucket, folder / "restored")
    compare(content(server, client, LEVEL), expected["restored"], "the newest point")
    take_over(client)
    for copy, held in expected["held"].items():
        ADDITIONS[LEVEL].clients_go_on(server, client, copy, held, is_restored=True)
    client.produce("orders", b"after the take-over")
    before = content(server, client, LEVEL)
    await_point(server, bucket)
    equal(damaged(client), [], "the damaged objects")
    server.kill()
    equal(points(bucket)[-1]["owner"], 3, "the owner of the newest point")
    server, client = restored(workspace, bucket, folder / "again")
    true(content(server, client, LEVEL)["logs"] == before["logs"], "the new owner's point has all records, settings and cursors")
    server.kill()


@check
def a_folder_with_evicted_records_reads_them_and_goes_on_uploading(workspace, store):
    """The server has a new address, like one on a copied folder. So it may neither delete objects nor be restored."""
    bucket, folder, expected = load(workspace, store)
    objects = set(bucket.list("packs/"))
    server, client = serve(workspace, folder / "data", bucket)
    compare(content(server, client, LEVEL), expected["data"], "the data folder")
    true(any(each.method == "GET" and each.name in objects for each in list(bucket.proxy.requests)), "it has read the objects")
    ADDITIONS[LEVEL].clients_go_on(server, client, "last", expected["held"]["last"], is_restored=False)
    index = status(server).commit_index
    client.produce("orders", b"after the upgrade")
    within(30, lambda: offers(bucket, index + 1), "the bucket has a new restore point")
    true(set(bucket.list("packs/")) - objects, "new records are uploaded")
    equal(damaged(client), [], "the damaged objects")
    true("BUCKET_DAMAGED" not in alarms(server), "no object is reported as damaged")
    server.kill()


def write(workspace, store):
    """The first owner is the released data folder of the level. The second one is restored from an earlier point than the
    last, which its take-over therefore keeps."""
    bucket, folder = store.bucket(), workspace.path / "archive"
    expected = {"held": unpack(f"level-{LEVEL}", workspace.path)[f"held at level {LEVEL}"]}
    server, client = serve(workspace, "data", bucket)
    await_point(server, bucket)
    expected["earlier time"] = points(bucket)[-1]["time"]
    client.produce("orders", b"in the first owner's last point")
    await_point(server, bucket)
    server.kill()

    folder.mkdir()
    restore(bucket, "--at", expected["earlier time"], "--data-dir", folder / "data", "--allow-erased-records")
    server, client = serve(workspace, folder / "data", bucket, local_bytes="0")
    take_over(client)
    await_point(server, bucket)
    expected["held"]["last"] = ADDITIONS[LEVEL].fill(server, client, "last")
    await_point(server, bucket)
    index = status(server).commit_index
    close_segments(client, 1)
    within(30, lambda: status(server).servers[0].evicted_index >= index, "the second owner's records are evicted")
    client.produce("orders", b"not evicted")
    expected["data"] = content(server, client, LEVEL)
    await_point(server, bucket)
    equal(server.terminate(), 0, "the exit code")

    for name in bucket.list():
        (folder / "objects" / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / "objects" / name).write_bytes(bucket.get(name))
    expected["points"] = points(bucket)
    equal({each["owner"] for each in expected["points"]}, {1, 2}, "the owners")
    true(any(each["kept"] for each in expected["points"]), "a point is kept")
    for name, words in ("restored", []), ("earlier", ["--at", expected["earlier time"]]):
        expected[name] = restored_content(*restored(workspace, bucket, workspace.path / name, *words), LEVEL)
    for name, log in expected["data"]["logs"].items():
        if not name.startswith("last-open"):  # a restore aborts its transaction, and thereby shows later records
            true(expected["restored"]["logs"][name] == log, f"the bucket has all of {name}")
    pack(f"bucket-{LEVEL}", folder, expected, "objects", "data")


def main():
    global LEVEL
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--level", type=int, default=LEVEL)
    parser.add_argument("--write", action="store_true")
    parser.add_argument("names", nargs="*")
    options = parser.parse_args()
    LEVEL = options.level
    checks.give_up_after(300)
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        return write(workspace, store) if options.write else check.run(workspace, store, only=options.names)


if __name__ == "__main__":
    sys.exit(main())
