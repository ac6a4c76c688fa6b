"""Nothing says that the bucket is well unless a restore would work."""
# more:
# long:

import contextlib
import itertools
import re
import sys
from concurrent.futures import ThreadPoolExecutor

import grpc

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.evictedclusters import OLD, check_command, evict, running, save
from harness.bucket.restorepoints import points, restore
from harness.bucket.uploading import await_rounds, await_state, await_tidy, hand_over, largest, spoil, status
from harness.bucket.vendorstores import error
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.storage.packedlogs import noise
from harness.storage.packfiles import alarms

check = checks.Checks()


def write_until_refused(client):
    with contextlib.suppress(grpc.RpcError):
        while True:
            client.produce("default", b"meanwhile")


def is_upload(request):
    """`distlogd check` may still write."""
    return request.method == "PUT" and not request.name.startswith("check-")


@contextlib.contextmanager
def unusable(bucket, name, how):
    """Until the end of the block, the leader cannot replace the object."""
    def fault(request, forward):
        if is_upload(request):
            return error(403, "AccessDenied")
        if request.method == "GET" and request.name == name and how in ("archived", "forbidden"):
            return error(403, "InvalidObjectState" if how == "archived" else "AccessDenied")
        code, headers, body = forward()
        if request.method == "LIST" and how == "archived":
            body = re.sub(rb"(%s</Key>.*?<StorageClass>)STANDARD" % name.encode(), rb"\1GLACIER", body)
        return code, headers, body
    with bucket.proxy.inject(fault):
        if how == "lost":
            bucket.delete(name)
        elif how == "damaged":
            spoil(bucket, name)
        yield


@check
def each_command_notices_each_fault_of_each_kind_of_object(store):
    bucket = store.bucket()
    cases = list(itertools.product(("packs/", "checkpoints/", "manifests/"), ("lost", "damaged", "archived", "forbidden")))
    with running(bucket) as cluster:
        (node,) = cluster.nodes
        save(cluster, noise(10_000))
        for kind, how in [*checks.scaled(cases[:4] + cases[5::3], cases), ("restore-points/", "lost")]:
            await_tidy(node, bucket)
            name = largest(bucket, kind)
            with unusable(bucket, name, how):
                within(30, lambda: "BUCKET_DAMAGED" in alarms(node), f"the leader finds {name} {how}")
                true(status(node).state in ("damaged", "failing") and status(node).damaged, "the status has it")
                cluster.client("cluster", "health", code=10)
                true(name in cluster.client("bucket", "verify", code=10).decode(), "verify names it")
                code = 78 if how == "forbidden" and kind != "packs/" else 74
                restore(bucket, "--dry-run", code=code, says="no restore point" if kind == "restore-points/" else name)
                if kind != "restore-points/":
                    check_command(node, code=code, says=name)
            # The store serves these again.
            if how in ("archived", "forbidden"):
                cluster.client("bucket", "save")
            within(30, lambda: status(node).state == "current" and not alarms(node), f"{name} is replaced")
        check_command(node, says="the bucket has the restore point")
        restore(bucket, "--dry-run", "--check-bytes", "0", says="--check-bytes all")


@check
def the_next_leader_knows_of_damage_and_a_server_keeps_its_sound_copy(store):
    bucket = store.bucket()
    with running(bucket, 3, local_bytes="0", check_rate="0") as cluster:
        leader = cluster.leader()
        keeper, other = (node for node in cluster.nodes if node is not leader)
        equal(keeper.terminate(), 0)
        keeper.flags[keeper.flags.index("--bucket-local-bytes") + 1] = "all"
        keeper.start()
        cluster.client("cluster", "health", "--wait")
        evict(cluster)
        within(30, lambda: sum(each.evicted_index > 0 for each in status(leader).servers) == 2, "two servers have evicted")
        cluster.client("cluster", "health", "--wait", "--lag", "0")
        equal(keeper.terminate(), 0)
        true(f"on {keeper.id}  unknown" in cluster.client("bucket", "status").decode(), "the status names the silent server")
        name = next(name for name in bucket.list("packs/") if OLD[0][:50] in bucket.get(name))
        data = bucket.get(name)
        bucket.put(name, data.replace(OLD[0][:50], bytes(50)))
        before = status(leader).commit_index
        cluster.client("bucket", "verify", code=10)
        within(30, lambda: '"orders"' in await_state(leader, "damaged").detail, "the status names the log")
        within(30, lambda: status(leader).commit_index > before, "the finding is committed")
        cluster.client("bucket", "save", code=10, says=name)
        hand_over(cluster, other)
        equal([found.name for found in await_state(other, "damaged").damaged], [name])
        keeper.flags[keeper.flags.index("--bucket-local-bytes") + 1] = "0"
        keeper.flags[keeper.flags.index("--bucket-check-rate") + 1] = "1GiB"
        with bucket.proxy.refuse(403, "AccessDenied", only=is_upload):
            keeper.start()
            within(30, lambda: "cannot evict" in keeper.log(), "the server refuses to evict")
        within(30, lambda: name not in bucket.list() and status(other).state == "current", "the object is rewritten")
        true(Client(leader).read("orders") == OLD, "all records are there")


@check
def commands_do_not_wait_for_the_interval(store):
    bucket = store.bucket()
    with servers.Workspace() as workspace:
        flags = ["--storage-segment-bytes", "1MiB", *bucket.flags(interval="1h", local_bytes="0")]
        cluster = clusters.Cluster(workspace, 1, 1, flags=flags).start()
        client = Client(cluster.leader())
        for value in OLD:
            client.produce("default", value)
        within(30, lambda: status(cluster.leader()).servers[0].evicted_index, "records are evicted")
        cluster.client("bucket", "save")
        name = next(name for name in bucket.list("packs/") if OLD[0][:50] in bucket.get(name))
        bucket.put(name, bucket.get(name).replace(OLD[0][:50], bytes(50)))
        cluster.client("bucket", "verify", code=10)
        cluster.client("bucket", "save", code=10, says="give the records up")
        client.truncate("default", 2)
        cluster.client("bucket", "save")
        cluster.client("cluster", "health", "--bucket")
        for name in bucket.list():
            bucket.delete(name)
        within(30, lambda: b"damaged" in cluster.client("bucket", "status"), "the command has the leader look")
        cluster.client("cluster", "health", code=10)


@check
def a_lost_object_is_dropped_once_its_records_are_given_up(store):
    bucket = store.bucket()
    with running(bucket, local_bytes="0") as cluster:
        evict(cluster)
        (node,) = cluster.nodes
        Client(node).produce("orders", b"local")
        await_tidy(node, bucket)
        for name in bucket.list("packs/"):
            bucket.delete(name)
        await_state(node, "damaged")
        Client(node).truncate("orders", len(OLD))
        await_state(node)
        restore(bucket, "--dry-run")
        equal(Client(node).read("orders"), [b"local"])


@check
def a_failing_upload_stores_no_record_twice(store):
    bucket = store.bucket()
    with running(bucket) as cluster:
        (node,) = cluster.nodes
        for method, prefix in ("GET", "packs/"), ("PUT", "manifests/"):
            await_tidy(node, bucket)
            old, first = set(bucket.list()), len(bucket.proxy.requests)

            def is_refused(request, method=method, prefix=prefix, old=old):
                return request.method == method and request.name.startswith(prefix) and request.name not in old
            with bucket.proxy.refuse(403, "AccessDenied", only=is_refused):
                Client(node).produce("default", *(noise(1000, seed) for seed in range(50)))
                faults = bucket.proxy.faults
                within(30, lambda faults=faults: bucket.proxy.faults > faults + 6, "the upload fails again and again")
                cluster.client("bucket", "save", code=12 if method == "GET" else 75, says="AccessDenied")
                stored = [sent.size for sent in bucket.proxy.requests[first:] if sent.method == "PUT" and sent.status == 200]
                equal(sum(size > 50_000 for size in stored), 1, "uploads of the records")
                true(len(set(bucket.list()) - old) <= 3, "the bucket does not grow")
            await_state(node)
        stored = [sent.size for sent in bucket.proxy.requests[first:] if sent.method == "PUT" and 50_000 < sent.size < 100_000]
        equal(len(stored), 1, "uploads of the records that were read back before the failure")


@check
def an_upload_is_read_back_whole_only_if_the_store_ignores_checksums(store):
    for is_trusted in True, False:
        bucket = store.bucket()
        if not is_trusted:
            bucket.proxy.inject(lambda _, forward: forward(without="content-md5"))
        with running(bucket, check_rate="0") as cluster:
            save(cluster, OLD[0])
            await_rounds(bucket)
            equal(bucket.proxy.bytes("GET") > len(OLD[0]), not is_trusted, "whether the record is downloaded")


@check
def a_clean_stop_makes_a_restore_point_or_says_what_is_missing(store):
    for count in 1, 3:
        bucket = store.bucket()
        with servers.Workspace() as workspace:
            cluster = clusters.Cluster(workspace, count, count, flags=[*clusters.CALM, *bucket.flags(interval="1h")]).start()
            await_state(cluster.leader())
            client = Client(cluster.leader())
            client.produce("default", b"last")
            index = status(cluster.leader()).commit_index
            with ThreadPoolExecutor() as pool, bucket.proxy.delay(0.02):
                if count == 1:
                    pool.submit(write_until_refused, client)
                equal([node.terminate() for node in cluster.nodes], [0] * count)
            true(points(bucket)[-1]["index"] >= index, "the restore point has the last record")
            true(not any("the bucket lacks" in node.log() for node in cluster.nodes), "no server warns")
            with bucket.proxy.refuse(403, "AccessDenied"):
                Client(cluster.start().leader()).produce("default", b"unsaved")
                cluster.await_same_end()
                equal([node.terminate() for node in cluster.nodes], [0] * count)
            true("the bucket lacks" in cluster.nodes[-1].log(), "the last server warns")


if __name__ == "__main__":
    checks.give_up_after(400)
    with servers.Workspace() as space, buckets.Store(space) as minio:
        sys.exit(check.run(minio, only=sys.argv[1:]))
