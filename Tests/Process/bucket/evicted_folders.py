"""Offline commands and backups on data folders with evicted records."""

# ci:
# long:

import json
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.evictedclusters import identity
from harness.bucket.restorepoints import LOCAL, await_point, offline, points, restore, status
from harness.checks import equal, true, within
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2 as pb
from harness.storage.folderdamage import tear
from harness.storage.packedlogs import FLAGS, MIB, noise, spoil
from harness.storage.packfiles import alarms, await_packing, files

check = checks.Checks()
long_check = checks.scaled(lambda function: function, check)
LOGS = ["default", "short", "whole"]
VALUES = [b"%d" % number for number in range(6)]


def write(node, values):
    for value in values:
        Client(node).produce_all(*(request(log, value) for log in LOGS))


def restored(workspace, store, *flags):
    """A running server whose logs have three evicted records, and three local ones."""
    for server in workspace.servers:
        server.kill()
        shutil.rmtree(server.data, ignore_errors=True)
    bucket = store.bucket()
    cluster = clusters.Cluster(workspace, 1, 1, flags=[*FLAGS, *bucket.flags(**LOCAL), *flags]).start()
    node = cluster.leader()
    for log in *LOGS[1:], "old":
        Client(node).create(log)
    Client(node).produce("old", *VALUES)
    write(node, VALUES[:3])
    await_point(cluster, bucket)
    node.kill()
    shutil.rmtree(node.data)
    restore(bucket, "--data-dir", node.data)
    write(cluster.start().leader(), VALUES[3:])
    return cluster, node, bucket


def repair(node, *words, **expected):
    offline("verify", node.data, "--repair", "--confirm", identity(node, "log"), *words, **expected)


def expect_all(node):
    equal([Client(node).read(log) for log in (*LOGS, "old")], [VALUES] * 4)


@check
def tools_say_what_they_skip(workspace, store):
    cluster, node, bucket = restored(workspace, store)
    equal(node.terminate(), 0)
    last = points(bucket)[-1]["index"]
    offline("verify", node.data, says=f"skipped: the records of entries 1-{last} ")
    report = json.loads(offline("verify", node.data, "-o", "json"))
    equal([report[name] for name in ("evictedIndex", "startOffset", "endOffset", "namedRecords")], [last, 0, 6, 6])
    for log in LOGS[:2]:
        local = offline("dump", node.data, "--log", log, "--from", 3)
        equal([json.loads(line)["offset"] for line in local.splitlines()], [3, 4, 5])
        equal(offline("dump", node.data, "--log", log, code=10, says="offsets 0-2, which are evicted"), local)
    equal(offline("dump", node.data, "--log", "old", code=10, says="offsets 0-5, which are evicted"), "")

    (manifest,) = files(node, "manifest")
    sound = manifest.read_bytes()
    manifest.write_bytes(sound[:-1])
    offline("verify", node.data, code=10, says="evicted packs is damaged")
    manifest.write_bytes(sound)
    files(node, "meta")[0].unlink()
    repair(node, says="ready for use")
    expect_all(cluster.start().leader())


@long_check
def a_repair_repeats_a_truncation_that_ends_after_the_evicted_records(workspace, store):
    cluster, node, bucket = restored(workspace, store, "--storage-pack-after", "off")
    client = Client(node)
    client.create("busy")
    for _ in range(6):
        client.produce("busy", bytes(3 * MIB // 4))
    client.produce("busy", b"the damaged record")
    for log in *LOGS[:2], "busy":
        client.truncate(log, 5)
    equal(node.terminate(), 0)
    node.flags = node.flags[:-2]
    await_packing(cluster.start().nodes)
    equal(node.terminate(), 0)
    spoil(files(node, "*.store")[-1], b"the damaged record")
    repair(node, code=74, says="bucket.url")
    repair(node, *bucket.flags(), says="ready for use")
    client = Client(cluster.start().leader())
    equal([client.read(log) for log in (*LOGS, "old")], [VALUES[5:], VALUES[5:], VALUES, VALUES])


@long_check
def a_backup_waits_for_the_store_alone_and_fails_with_it(workspace, store):
    cluster, node, bucket = restored(workspace, store)
    backup = workspace.path / "backup"
    with bucket.proxy.down():
        cluster.client("backup", str(backup), "--timeout", "3s", code=75, says="bucket")
    true(not backup.exists(), "no backup lacks the evicted records")
    with ThreadPoolExecutor() as pool, bucket.proxy.hang(only=lambda sent: sent.name.startswith("packs/")):
        done = pool.submit(cluster.client, "backup", str(backup))
        within(30, lambda: bucket.proxy.hanging, "the backup asks the store")
        equal(Client(node).read("whole", start=0, offset=3), VALUES[3:])
        true(not done.done(), "the backup waits")
    true(b"18 records in named logs" in done.result(), done.result())


@long_check
def a_backup_joins_the_evicted_part_of_an_object_to_local_records(workspace, store):
    cluster, node, _ = restored(workspace, store, "--bucket-local-bytes", "0")
    values, backup = [noise(100_000, seed) for seed in range(8)], workspace.path / "joined"
    # Without ownership nothing is uploaded, so the next object spans segments.
    write(node, values)
    cluster.client("bucket", "take-over", "--yes")
    within(30, lambda: len(files(node, "*.store", "*.pack")) == 1, "the closed segments are evicted")
    cluster.client("backup", str(backup))
    equal(node.terminate(), 0)
    offline("verify", node.data, says="skipped")
    copy = workspace.server(data="copy")
    offline("restore", backup, "--data-dir", copy.data)
    client = Client(copy.start())
    true(all(client.read(log) == VALUES + values for log in LOGS), "the copy has each record once")


@long_check
def no_history_begins_before_the_entry_of_the_adopted_manifest(workspace, store):
    cluster, node, bucket = restored(workspace, store)
    Client(node).produce("whole", b"the damaged record")
    cluster.another().start()
    within(30, lambda: len(clusters.servers_of(node).servers) == 2, "there is another member")
    equal(node.terminate(), 0)
    behind = workspace.server(data="behind")
    shutil.copytree(node.data, behind.data)
    (manifest,) = files(node, "manifest")
    first = manifest.read_bytes()
    cluster.start([node]).client("bucket", "take-over", "--yes")
    within(60, lambda: cluster.client("produce", "more") is not None and manifest.read_bytes() != first, "objects are merged")
    equal(node.terminate(), 0)
    spoil(files(node, "*.store")[-1], b"the damaged record")
    repair(node, "--force", code=10, says="restore --from-bucket")
    # A full follower adopts manifests ahead of its log.
    shutil.copy(manifest, files(behind, "manifest")[0])
    offline("recover", behind.data, "--confirm", identity(node, "cluster"), code=10, says="by an entry that its log lacks")
    equal(identity(behind, "cluster"), identity(node, "cluster"))


@long_check
def recover_keeps_evicted_records_and_needs_a_take_over(workspace, store):
    cluster, node, bucket = restored(workspace, store)
    cluster.client("bucket", "take-over", "--yes")
    cluster.start([cluster.another(), cluster.another()])
    within(60, lambda: [each.role for each in clusters.servers_of(node).servers] == [pb.SERVER_ROLE_VOTER] * 3, "three vote")
    for each in cluster.nodes:
        each.kill()
    del cluster.nodes[1:]
    tear(node)
    for command in "accept-loss", "recover":
        offline(command, node.data, "--confirm", identity(node, "cluster"), says="are only in the bucket")
    expect_all(cluster.start().leader())
    within(30, lambda: "BUCKET_NOT_OWNED" in alarms(node), "the new history does not own the bucket")
    cluster.client("bucket", "take-over", "--yes")
    await_point(cluster, bucket)
    equal((points(bucket)[-1]["owner"], status(cluster)["servers"][0]["evictedIndex"] > 0), (3, True))


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as space, buckets.Store(space) as minio:
        sys.exit(check.run(space, minio, only=sys.argv[1:]))
