"""The sweep of an erasure in the bucket, also of records that no server has."""

# ci:

import json
import random
import sys

from harness import checks, servers
from harness.bucket import buckets
from harness.bucket.evictedclusters import running, save
from harness.bucket.restorepoints import offline
from harness.bucket.uploading import status
from harness.checks import equal, within
from harness.clients.erasing import await_finish, await_pending, erase, event, expect_on, secret, stored, write
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas, rawkafka
from harness.storage import remnants

check = checks.Checks()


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
        first, second, backup = shared.store.bucket(), shared.store.bucket(), workspace.path / "backup"
        with running(first) as former:
            save(former, b"")
        source = kafkas.cluster(workspace, *first.flags(interval="300ms", keep="1d"), count=1)
        client = Client(source.leader())
        client.create("people")
        write(client, "people", event(*words), event(b"bob", b"1"))
        source.client("bucket", "take-over", "--yes")  # its manifests then have higher names than those of a new prefix
        await_pending(client, erase(client, "people", keys=words[:1], now=True).erasure, "", "bucket discard")
        source.client("backup", str(backup))
        with servers.Workspace() as other:
            copy = kafkas.Cluster(other, 1, second.flags(interval="300ms", keep="0s"))
            offline("restore", backup, "--data-dir", copy.nodes[0].data)
            client = Client(copy.start().leader())
            await_finish(client)
            equal((stored(client, "people"), remnants.in_bucket(words, second)), ([(1, b"bob", b"1")], {}))


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        bucket = store.bucket()
        flags = bucket.flags(interval="300ms", keep="3s", local_bytes="0", check_rate="0")
        return check.run(kafkas.cluster(workspace, "--storage-segment-bytes", "1MiB", *flags), bucket, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
