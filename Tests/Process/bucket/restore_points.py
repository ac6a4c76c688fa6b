"""A cluster is destroyed under load, and restored from its bucket. The checks build on each other."""

# ci:
# long:

import contextlib
import json
import shutil
import sys
import types
from concurrent.futures import ThreadPoolExecutor

import grpc

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.bucket.restorepoints import LOCAL, await_point, offline, points, restore, status
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas, rawkafka
from harness.storage.packedlogs import noise
from harness.storage.packfiles import alarms
from harness.workers.groupcalls import Group

check = checks.Checks()
long_check = checks.scaled(lambda function: function, check)
VALUES = [b"%d" % number for number in range(5)]


def advance(cluster, producer, count):
    """Writes the record number `count` of each log, and moves all readers past it."""
    client, value = Client(cluster.leader()), VALUES[count - 1]
    client.produce("orders", value, sequence=count - 1, **producer)
    client.produce("", value)
    client.log.Produce(pb.ProduceRequest(log="table", records=[pb.Record(key=b"key", value=value)]), timeout=checks.HANG)
    client.cursors.CommitCursor(pb.CommitCursorRequest(log="orders", name="readers", next_offset=count), timeout=checks.HANG)
    group = Group(client).join("orders", slots=1)
    group.copy("copies", 10)
    group.call("LeaveGroup", member_id=group.own.member_id)
    with cluster.raw() as connection:
        equal(rawkafka.error(connection.commit("billing", "orders", count, 0)), None)
    within(30, lambda: client.read("table") == [value], "the table is compacted")


def expect_state(cluster, producer, count):
    client = Client(cluster.leader())
    equal(client.produce("orders", VALUES[count - 1], sequence=count - 1, **producer).offset, count - 1, "a repeated request")
    equal([client.read(log) for log in ("orders", "copies", "", "table")],
          [VALUES[:count], VALUES[:count], VALUES[1:count], [VALUES[count - 1]]], "the records")
    equal(client.cursors.GetCursor(pb.GetCursorRequest(log="orders", name="readers"), timeout=checks.HANG).next_offset, count)
    equal(Group(client).show().lag, 0, "the group's lag")
    with cluster.raw() as connection:
        equal(connection.committed("billing", "orders", 0).committed_offset, count, "Kafka's offset")


def load(number):
    return noise(checks.scaled(100, 20_000), number)


@check
def a_drill_restores_an_earlier_point_and_changes_nothing(it):
    client = Client(it.cluster.leader())
    for log in "orders", "copies", "load":
        client.create(log)
    client.create("table", compact=pb.TOGGLE_ON, compact_after_ms=-1)
    own = rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest(), timeout=checks.HANG)
    it.producer = {"producer_id": own.producer_id, "producer_epoch": own.producer_epoch}
    for count in 1, 2:
        advance(it.cluster, it.producer, count)
    client.truncate("default", 1)
    await_point(it.cluster, it.bucket)
    it.earlier = points(it.bucket)[-1]["time"]
    advance(it.cluster, it.producer, 3)
    await_point(it.cluster, it.bucket)

    bucket, before = it.bucket.another_proxy(), it.bucket.contents()
    with servers.Workspace() as workspace:
        drill = kafkas.Cluster(workspace, 1, [*clusters.CALM, *bucket.flags(**LOCAL, keep="0s")])
        restore(bucket, "--at", it.earlier, "--data-dir", drill.nodes[0].data, says=f"restored {it.earlier}")
        # The newest point shows whether records were erased since.
        equal([each.name.split("/")[0] for each in bucket.proxy.requests if each.method != "LIST"],
              ["manifests", "checkpoints"] * 2)
        expect_state(drill.start().await_brokers(), it.producer, 2)
        equal(Client(drill.nodes[0]).produce("orders", b"drill").offset, 2)
        within(30, lambda: "BUCKET_NOT_OWNED" in alarms(drill.nodes[0]), "the drill knows that it is not the owner")
        lists = bucket.proxy.count("LIST")
        within(30, lambda: bucket.proxy.count("LIST") > lists, "it tries another round")
    equal(bucket.proxy.count("PUT", "DELETE"), 0, "changes by the drill")
    true(before.items() <= it.bucket.contents().items(), "the objects are as they were")


@check
def three_destroyed_servers_come_back_with_one_command(it):
    client, acknowledged = Client(it.cluster.leader()), []

    def write():
        with contextlib.suppress(grpc.RpcError):
            while True:
                acknowledged.append(client.produce("load", load(len(acknowledged))))
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            saved = checks.scaled(20, 200)
            within(60, lambda: len(acknowledged) >= saved, "the load runs")
            await_point(it.cluster, it.bucket)
            true(not writer.done(), "the load still runs")
        finally:
            for node in it.cluster.nodes:
                node.kill()
                shutil.rmtree(node.data)
    it.cluster = kafkas.Cluster(it.workspace, 1, [*clusters.CALM, *it.bucket.flags(**LOCAL)])
    (node,), config = it.cluster.nodes, it.workspace.path / "node1.yaml"
    config.write_text(json.dumps({"node": {"dataDir": str(node.data)}, "bucket": it.bucket.settings()}))
    offline("restore", "--from-bucket", "--config", config, "--dry-run", says="checked ")
    true(not node.data.exists(), "a dry run writes nothing")
    node.data.mkdir()
    offline("restore", "--from-bucket", "--config", config, says="take-over")
    expect_state(it.cluster.start().await_brokers(), it.producer, 3)
    it.load = Client(node).read("load")
    true(saved <= len(it.load) <= len(acknowledged) + 1, f"{len(it.load)} of {len(acknowledged)} records are restored")
    true(it.load == [load(number) for number in range(len(it.load))], "they are the first ones")


@check
def after_a_take_over_uploads_go_on(it):
    it.cluster.client("bucket", "take-over", "--yes")
    advance(it.cluster, it.producer, 4)
    await_point(it.cluster, it.bucket)
    equal(points(it.bucket)[-1]["owner"], 2)


@long_check
def the_new_owner_can_be_restored(it):
    with servers.Workspace() as workspace:
        again = kafkas.Cluster(workspace, 1, [*clusters.CALM, *it.bucket.flags()])
        restore(it.bucket, "--data-dir", again.nodes[0].data)
        expect_state(again.start().await_brokers(), it.producer, 4)


@check
def a_backup_of_evicted_records_needs_no_bucket(it):
    backup = it.workspace.path / "backup"
    true(status(it.cluster)["servers"][0]["evictedIndex"] > 0, "records are evicted")
    it.cluster.client("backup", str(backup))
    with servers.Workspace() as workspace:
        copy = kafkas.Cluster(workspace, 1)
        (node,) = copy.nodes
        offline("restore", backup, "--data-dir", node.data)
        expect_state(copy.start().await_brokers(), it.producer, 4)
        true(Client(node).read("load") == it.load, "the copy has the evicted records")
        # Only a cluster that names no manifest claims an empty prefix.
        equal(node.terminate(), 0)
        other = it.bucket.store.bucket()
        node.flags += other.flags(**LOCAL)
        await_point(copy.start(), other)


@check
def other_servers_join(it):
    others = [it.cluster.another(), it.cluster.another()]
    it.cluster.start(others)

    def has_all(node):
        with contextlib.suppress(grpc.RpcError):
            return Client(node).read("load") == it.load and Client(node).read("orders") == VALUES[:4]
    within(30, lambda: all(map(has_all, others)), "the new servers serve all records")


@long_check
def a_restore_that_cannot_work_says_why(it):
    restore(it.bucket, "--data-dir", it.cluster.nodes[0].data, code=74, says="not empty")
    restore(it.bucket, "--at", "-1d", "--dry-run", code=74, says=f"the oldest is of {points(it.bucket)[0]['time']}")
    restore(it.bucket, "--at", "2026-01-31 12:00", "--dry-run", code=64, says="time zone")
    restore(it.bucket, "a.backup", "--dry-run", code=64, says="either")
    restore(it.bucket.store.bucket(), "--dry-run", code=74, says="has no restore point")
    offline("restore", "a.backup", "--at", "now", "--dry-run", code=64, says="need --from-bucket")
    offline("restore", "--from-bucket", "--dry-run", code=78, says="bucket.url")
    for kind in "manifests/", "checkpoints/":
        with it.bucket.proxy.damage(only=lambda sent, kind=kind: sent.name.startswith(kind)):
            restore(it.bucket, "--dry-run", code=74, says=kind)


@check
def a_missing_object_is_named_and_an_earlier_point_works(it):
    for node in it.cluster.nodes:
        node.kill()
    target = it.workspace.path / "target"
    new = [name for name in it.bucket.list("packs/") if name.startswith(f"packs/{2:016x}")]
    for name in new:
        it.bucket.put(name, b"cut")
    restore(it.bucket, "--dry-run", code=74, says="has 3 bytes instead of")
    for name in new:
        it.bucket.delete(name)
    restore(it.bucket, "--data-dir", target, code=74, says="is missing")
    equal(list(it.workspace.path.glob("target*")), [], "what the failed restores have left")
    restore(it.bucket, "--at", it.earlier, "--data-dir", target)


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        bucket = store.bucket()
        cluster = kafkas.cluster(workspace, "--storage-segment-bytes", "1MiB", *bucket.flags(interval="300ms", local_bytes="0"))
        return check.run(types.SimpleNamespace(workspace=workspace, bucket=bucket, cluster=cluster))


if __name__ == "__main__":
    sys.exit(main())
