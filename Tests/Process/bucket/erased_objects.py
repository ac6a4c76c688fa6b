"""The sweep of an erasure in the bucket, also of records that no server has."""

# ci:

import json
import random
import sys

from harness import checks, servers
from harness.bucket import buckets
from harness.bucket.evictedclusters import evict, running, save
from harness.bucket.restorepoints import offline, points, restore
from harness.bucket.uploading import status
from harness.checks import equal, true, within
from harness.clients.erasing import await_finish, await_pending, erase, event, expect_on, pending, secret, stored, write
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas, rawkafka
from harness.maintenance import paused
from harness.storage import remnants
from harness.storage.packfiles import await_cleaning

check = checks.Checks()
SMALL_SEGMENTS = ["--storage-segment-bytes", "1MiB"]


@check
def no_object_keeps_erased_bytes_even_of_evicted_records(cluster, bucket):
    leader = cluster.leader()
    client, words = Client(leader), [secret(n) for n in range(5)]
    client.create("indexed", index=pb.TOGGLE_ON)
    client.create("plain")
    cluster.create("batches")
    write(client, "indexed", event(words[0], words[1]), event(b"bob", b"1"))
    client.produce("", words[4], b"stays")
    with cluster.raw() as kafka:
        kafka.produce("batches",
                      rawkafka.batch(rawkafka.Record(b"-" * 200, b"bob"), rawkafka.Record(words[2], words[0]), codec="gzip"))
    last = status(leader).commit_index
    for turn in range(4):
        write(client, "plain", event(b"bob", random.Random(turn).randbytes(700_000)))
    within(60, lambda: [each.evicted_index >= last for each in status(leader).servers] == [True] * 3, "the records are evicted")
    write(client, "plain", event(words[0], words[3]))
    cluster.client("bucket", "save")
    equal(remnants.words_in(remnants.in_bucket(words, bucket)), set(words), "the words in the bucket")
    expect_on(cluster.nodes, words[1:3], present=False)
    kept = {log: [record for record in stored(client, log) if record[1] != words[0]] for log in ("indexed", "plain", "batches")}

    client.truncate("", 1)
    equal(erase(client, "*", keys=words[:1]).records, 3)
    with bucket.proxy.down():
        erasure = erase(client, deleted=True, now=True).erasure
        await_pending(client, erasure, "", "")
    cluster.lead(next(node for node in cluster.nodes if node is not leader))
    await_finish(client)
    equal(remnants.in_bucket(words, bucket), {}, "the words in the bucket")
    expect_on(cluster.nodes, words, present=False)
    for node in cluster.nodes:
        equal(({log: stored(Client(node), log) for log in kept}, Client(node).read("")), (kept, [b"stays"]))
    cluster.verify()
    equal(json.loads(cluster.client("-o", "json", "erasure", "list")), {"erasures": []})
    cluster.client("bucket", "verify")


@check
def a_cluster_from_a_backup_finishes_the_open_sweep_in_its_own_prefix(_, shared):
    words = [secret("key"), secret("value")]
    with servers.Workspace() as workspace:
        first, backups = shared.store.bucket(), [workspace.path / name for name in ("early", "late")]
        with running(first) as former:
            save(former, b"")
        source = kafkas.cluster(workspace, *SMALL_SEGMENTS, *first.flags(interval="300ms", keep="1d"), count=1)
        client = Client(source.leader())
        client.create("people")
        write(client, "people", event(*words), event(b"bob", b"1"))
        source.client("bucket", "take-over", "--yes")  # its manifests then have higher names than those of a new prefix
        await_pending(client, erase(client, "people", keys=words[:1], now=True).erasure, "", "bucket discard")
        source.client("backup", str(backups[0]))
        # The second backup has all entries about the bucket in its first state, and none after it.
        with first.proxy.down():
            client.create("busy", retention_records=1)
            for _ in range(20):
                client.produce("busy", bytes(1 << 18))
            await_cleaning(source.nodes)
            source.client("backup", str(backups[1]))
        for backup in backups:
            with servers.Workspace() as other:
                second = shared.store.bucket()
                copy = kafkas.Cluster(other, 1, second.flags(interval="300ms", keep="0s"))
                offline("restore", backup, "--data-dir", copy.nodes[0].data)
                client = Client(copy.start().leader())
                await_finish(client)
                equal((stored(client, "people"), remnants.in_bucket(words, second)), ([(1, b"bob", b"1")], {}))


@check
def a_sweep_covers_the_objects_that_replace_a_lost_manifest(_, shared):
    words, bucket = [secret("key"), secret("value")], shared.store.bucket()
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, *SMALL_SEGMENTS, *bucket.flags(interval="300ms", keep="1d", local_bytes="0"), count=1)
        server = cluster.leader()
        Client(server).create("people")
        write(Client(server), "people", event(*words), event(b"bob", b"1"))
        evict(cluster)
        # A server keeps reading by the manifest from before the sweep until its next packing run.
        with paused([server]):
            client = Client(server)
            erasure = erase(client, "people", keys=words[:1], now=True).erasure
            within(60, lambda: "restore points before" in (pending(client, erasure) or {}).get("", ""), "the objects are swept")
            equal(server.terminate(), 0)
            for name in bucket.list("manifests/"):
                bucket.delete(name)
            server.flags[server.flags.index("--bucket-keep") + 1] = "0s"
            server.start()
            within(60, lambda: bucket.list("manifests/"), "a manifest replaces the lost ones")
        client = Client(server)
        await_finish(client)
        equal((stored(client, "people"), remnants.in_bucket(words, bucket)), ([(1, b"bob", b"1")], {}))


@check
def a_restore_to_a_point_before_an_erasure_needs_a_flag(_, shared):
    bucket = shared.store.bucket()
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, *bucket.flags(interval="300ms", keep="1d"), count=1)
        client = Client(cluster.leader())
        client.create("people")
        write(client, "people", event(b"ada", b"0"), event(b"bob", b"1"))
        cluster.client("bucket", "save")
        before = points(bucket)[-1]["name"]
        restore(bucket, "--point", before, "--dry-run")
        erase(client, "people", keys=[b"ada"])
        cluster.client("bucket", "save")
        folder = workspace.path / "restored"
        restore(bucket, "--point", before, "--data-dir", folder, code=12, says="--allow-erased-records")
        true(not folder.exists(), "the refused restore has made a folder")
        restore(bucket, "--point", before, "--data-dir", folder, "--allow-erased-records", says="Erase them again")
    with running(bucket, restores=[]) as restored:
        equal(stored(Client(restored.leader()), "people"), [(1, b"bob", b"1")])


@check
def a_bucket_with_versions_is_not_reported_as_clean(_, shared):
    """It comes last, because all prefixes get versions."""
    shared.store.must("PUT", f"/{buckets.NAME}?versioning=",
                      b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
    with running(shared.store.bucket()) as cluster:
        client, remains = Client(cluster.leader()), "NoncurrentVersionExpiration"
        client.create("people")
        write(client, "people", event(b"ada", b"0"))
        cluster.client("bucket", "save")
        lines = cluster.client("erase", "people", "--key", "ada", "--now", "--wait", "--yes").decode().splitlines()
        equal([(remains in line, "are gone" in line) for line in lines], [(True, False)] * 2)
        true(remains in cluster.client("erasure", "list").decode(), "the list is silent about the versions")
        (finished,) = json.loads(cluster.client("-o", "json", "erasure", "list", "--finished"))["erasures"]
        true(remains in finished["remains"], finished)
        within(10, lambda: remains in cluster.leader().log(), "the line of the finished erasure names them")


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        bucket = store.bucket()
        flags = bucket.flags(interval="300ms", keep="3s", local_bytes="0", check_rate="0")
        return check.run(kafkas.cluster(workspace, *SMALL_SEGMENTS, *flags), bucket, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
