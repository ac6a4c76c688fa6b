"""No advice and no command destroys what it does not name: empty servers, copies at new addresses, and an emptied bucket."""
# more:

import json
import sys

import distlog
from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.evictedclusters import OLD, check_command, evict, running, save
from harness.bucket.restorepoints import offline, points, restore
from harness.bucket.uploading import await_rounds, await_state, await_tidy, hand_over, status
from harness.checks import equal, true, within
from harness.clients.erasing import await_pending, erase
from harness.clients.logclient import Client
from harness.security import changelines
from harness.storage.packfiles import alarms

check = checks.Checks()


def await_collections(cluster, bucket):
    """Waits until the cluster has had the chance to delete all that it does not keep."""
    for value in b"one", b"two":
        save(cluster, value)
        await_rounds(bucket)


def kept(cluster):
    return [point.name for point in status(cluster.leader()).kept]


@check
def servers_that_come_back_empty_lose_nothing_by_a_take_over(store):
    bucket = store.bucket()
    with running(bucket, local_bytes="0") as first:
        evict(first)
    last = points(bucket)[-1]["name"]
    with running(bucket) as empty:
        await_state(empty.leader(), "not-owned")
        for words in ["cluster", "status"], ["bucket", "status"]:
            text = empty.client(*words).decode()
            true("distlogd restore --from-bucket" in text and "take-over" not in text, text)
        empty.client("cluster", "health", "--wait", says="restore --from-bucket")
        true(b"BUCKET_NOT_OWNED" in empty.client("cluster", "health", code=10), "health names the alarm")
        empty.client("bucket", "take-over", "--dry-run", says="gets none of its records")
        empty.client("bucket", "verify", code=10, says="nothing was checked")
        empty.client("cluster", "health", "--bucket", code=10)
        true(f"kept: {last} of " in empty.client("bucket", "take-over", "--yes").decode(), "the command names the kept point")
        await_collections(empty, bucket)
        within(30, lambda: [(each["owner"], each["kept"]) for each in points(bucket)] == [(1, True), (2, False)],
               "only the kept point and the newest are left")
        equal([each["name"] for each in json.loads(empty.client("bucket", "status", "-o", "json"))["kept"]], [last])
        restore(bucket, "--dry-run", says=f"--point {last}")
        client = Client(empty.leader())
        await_pending(client, erase(client, deleted=True, now=True).erasure, "", f"bucket discard {last}")
    with running(bucket, restores=["--point", last, "--allow-erased-records"], local_bytes="0") as restored:
        true(Client(restored.leader()).read("orders") == OLD, "the kept point has all records")
        restored.client("bucket", "take-over", "--yes")
        await_collections(restored, bucket)
        first_name, second_name = kept(restored)
        equal(first_name, last)
        for name, code in ("1-1-999", 12), ("../owners/1", 64):
            restored.client("bucket", "discard", name, "--yes", code=code)
        restored.client("bucket", "discard", last, code=64, says="without confirmation")
        restored.client("bucket", "discard", last, "--yes")
        root = restored.root
        with distlog.Client(restored.addresses(), ca=root.ca, cert=root.certificate, key=root.key) as library:
            equal([point.name for point in library.save_bucket().bucket.kept], [second_name])
            equal(library.discard_restore_point(second_name).bucket.kept, [])
        changelines.expect(restored, ("TakeOverBucket", "", "done"), *[("SaveBucket", "", "done")] * 3,
                           ("DiscardRestorePoint", last, "done"), ("DiscardRestorePoint", second_name, "done"))
        await_tidy(restored.leader(), bucket)
        true(Client(restored.leader()).read("orders") == OLD, "the records that the owner needs stay")


@check
def a_take_over_keeps_no_point_that_it_continues_from(store):
    bucket = store.bucket()
    with running(bucket) as first:
        save(first, b"first")
    with running(bucket, restores=[]) as second:
        second.client("bucket", "take-over", "--yes")
        await_tidy(second.leader(), bucket)


@check
def a_copy_at_new_addresses_deletes_nothing_of_its_original(store):
    bucket = store.bucket()
    with running(bucket, local_bytes="0") as original:
        evict(original)
        equal(original.nodes[0].terminate(), 0)
        with running(bucket, copy_of=original, local_bytes="0") as copy:
            Client(copy.leader()).delete("orders")
            await_collections(copy, bucket)
            true(status(copy.leader()).disputed and "BUCKET_BEHIND" in alarms(copy.leader()), "the copy knows of the dispute")
            true(Client(original.start().leader()).read("orders") == OLD, "the original has its evicted records")
            save(original, b"of the original")
            true(status(original.leader()).disputed, "so does the original")
            for words in [], ["--at", "now"]:
                restore(bucket, *words, "--dry-run", code=12, says="--point")
            sides = [each["name"] for each in points(bucket) if each["disputed"]]
            equal([name.split("-")[0] for name in sides], ["1", "2"])
            equal(original.nodes[0].terminate(), 0)
            copy.client("bucket", "take-over", "--yes")
            await_collections(copy, bucket)
            equal(kept(copy), sides[:1])
            within(30, lambda: len(points(bucket)) == 2 and not alarms(copy.leader()), "the dispute is over")
        await_state(original.start().leader(), "not-owned")
        true(Client(original.leader()).read("orders") == OLD, "the original has its evicted records after the take-over, too")
        original.client("bucket", "take-over", "--yes")
        save(original, b"back")
    with running(bucket, restores=[]) as restored:
        equal(Client(restored.leader()).read("default"), [b"of the original", b"back"])


@check
def only_a_move_of_all_voters_at_once_is_a_dispute(store):
    bucket = store.bucket()
    with running(bucket, 3) as cluster:
        save(cluster, b"first")
        for node in cluster.nodes:
            equal(node.terminate(), 0)
            node.port = node.fixed_port = clusters.free_ports(1)[0]
            cluster.seeds = [each.address for each in cluster.nodes]
            node.start()
            cluster.client("cluster", "health", "--wait")
            hand_over(cluster, node)
            save(cluster, b"moved")
        equal(list(bucket.list("owners/")), ["owners/1"])
        for node in cluster.nodes:
            node.kill()
        with running(bucket, 3, copy_of=cluster) as copy:
            await_state(copy.leader())
            hand_over(copy, next(node for node in copy.nodes if node is not copy.leader()))
            save(copy, b"copied")
            equal(list(bucket.list("owners/")), ["owners/1", "owners/2", "owners/2-disputed", "owners/2-shared"])


@check
def backups_go_on_once_the_records_of_an_emptied_bucket_are_given_up(store):
    bucket = store.bucket()
    with running(bucket, local_bytes="0") as cluster:
        logs = "orders", "default", "events"
        for log in logs:
            evict(cluster, log)
        client, backup = Client(cluster.leader()), cluster.workspace.path / "backup"
        client.produce("events", b"local")
        await_state(cluster.leader())
        within(30, lambda: not [bucket.delete(name) for name in bucket.list()], "the bucket is empty")
        within(30, lambda: "BUCKET_DAMAGED" in alarms(cluster.leader()), "there is an alarm")
        cluster.client("cluster", "health", code=10)
        await_state(cluster.leader(), "not-owned")
        cluster.client("bucket", "take-over", "--yes", code=12, says='"default" (before offset 3), "events" (before offset ')
        check_command(cluster.nodes[0], code=74, says="evicted records")
        client.delete("orders")
        client.truncate("default", 3)
        cluster.client("bucket", "take-over", "--yes", code=12, says='the log "events"')
        client.truncate("events", 3)
        cluster.client("backup", str(backup))
        offline("restore", backup, "--dry-run")
        cluster.client("bucket", "take-over", "--yes")
        save(cluster, b"new")
        cluster.client("bucket", "verify")
        cluster.client("cluster", "health", "--bucket", "--wait")
        with servers.Workspace() as workspace:
            server = workspace.server()
            offline("restore", backup, "--data-dir", server.data)
            equal(Client(server.start()).read("events"), [b"local"])
    with running(bucket, restores=[]) as restored:
        equal([Client(restored.leader()).read(log) for log in ("default", "events")], [[b"new"], [b"local"]])


if __name__ == "__main__":
    checks.give_up_after(400)
    with servers.Workspace() as space, buckets.Store(space) as minio:
        sys.exit(check.run(minio, only=sys.argv[1:]))
