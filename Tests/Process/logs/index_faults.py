"""Histories, guards and ids stay right when an index is built late, damaged, or outdated by a restore or a repair.

index_faults.py [CHECK ...]
"""
# ci:

import shutil
import sys

import confluent_kafka
from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients.eventmodel import compare, event, fill, history, write
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2 as pb
from harness.kafka import kafkas
from harness.storage.offlinetools import distlogd
from harness.storage.packfiles import await_packing, files

check = checks.Checks()
SEGMENTS = ["--storage-segment-bytes", "1MiB"]
COUNT = 2000


def produce(cluster, log, offsets, codec):
    """Writes events with librdkafka."""
    producer = confluent_kafka.Producer(cluster.librdkafka(compression_type=codec, enable_idempotence=True, linger_ms=100))
    for record in map(event, offsets):
        producer.produce(log, record.value, record.key, headers=[(header.name, header.value) for header in record.headers])
    equal(producer.flush(HANG), 0, "the number of unsent records")


def indexed(cluster, log):
    """Fills a new log, and waits until each server has an index file for it."""
    before = {node: set(files(node, "*.terms")) for node in cluster.nodes}
    Client(cluster.leader()).create(log, index=pb.TOGGLE_ON)
    fill(cluster.leader(), log, range(COUNT))
    within(60, lambda: all(set(files(node, "*.terms")) - old for node, old in before.items()), "the index has files")


def repair(node):
    distlogd("verify", node.data, "--repair", "--confirm", files(node, "meta")[0].parent.name)


@check
def a_damaged_index_is_found_by_verify_and_changes_no_result(cluster):
    indexed(cluster, "damaged")
    node = next(node for node in cluster.nodes if node is not cluster.leader())

    def flip(path):
        """Leaves the summary at the end, so that only a search meets the damage."""
        data = bytearray(path.read_bytes())
        for place in range(100, len(data) - 4096, 4096):
            data[place] ^= 1
        path.write_bytes(data)

    for damage, is_repaired in (flip, False), (flip, True), (lambda path: path.write_bytes(path.read_bytes()[:5000]), False):
        within(60, lambda: files(node, "*.terms"), "the index has files")
        node.terminate()
        damaged = files(node, "*.terms")[0]
        damage(damaged)
        true(damaged.name in distlogd("verify", node.data, code=10), "verify names the file")
        if is_repaired:
            repair(node)
            true(not damaged.exists(), "the file is removed")
            distlogd("verify", node.data)
        cluster.start([node]).await_followers()
        compare(node, "damaged", COUNT)


@check
def records_of_a_stock_kafka_producer_count_before_and_after_the_index_is_on(cluster):
    client = Client(cluster.leader())
    cluster.create("kafka")
    codecs = list(enumerate(["gzip", "snappy", "lz4", "zstd"]))
    for number, codec in codecs:
        produce(cluster, "kafka", range(400 * number, 400 * number + 400), codec)
    await_packing(cluster.nodes)
    client.update("kafka", index=pb.TOGGLE_ON)
    for node in cluster.nodes:
        compare(node, "kafka", 1600)
    seen = history(cluster.nodes[0], "kafka", keys=[b"k7"])[1]
    for number, codec in codecs:
        produce(cluster, "kafka", range(1600 + 100 * number, 1700 + 100 * number), codec)
    for node in cluster.nodes:
        compare(node, "kafka", 2000)
        expect(
            lambda node=node: write(node, "kafka", pb.Record(key=b"k7"), guard=seen), Code.ABORTED, "CONFLICT", {"offset": "1607"}
        )


def forgets(cluster, log, seen, count):
    """The log has lost its events from `count` on. Others then take their offsets."""
    node = cluster.start().leader(60)
    expect(
        lambda: write(node, log, pb.Record(key=b"k7"), guard=seen), Code.FAILED_PRECONDITION, "GUARD_STALE", {"cause": "restored"}
    )
    new = history(node, log, keys=[b"new"])[1]
    equal(write(node, log, *[pb.Record(key=b"new")] * (COUNT - count), guard=new).offset, count)
    compare(node, log, count)
    equal([offset for offset, _ in history(node, log, keys=[b"new"])[0]], list(range(count, COUNT)))
    equal(write(node, log, event(COUNT - 1)).offset, COUNT, "the offset of a lost id")


@check
def an_index_from_before_a_restore_is_not_used(_):
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, *SEGMENTS, count=1)
        node, backup, saved = cluster.nodes[0], workspace.path / "backup", workspace.path / "saved"
        Client(node).create("restored", index=pb.TOGGLE_ON)
        fill(node, "restored", range(300))
        seen = history(node, "restored", keys=[b"k7"])[1]
        cluster.client("backup", str(backup))
        fill(node, "restored", range(300, COUNT))
        within(60, lambda: files(node, "*.terms"), "the index has files")
        node.terminate()
        old = [path.name for path in files(node, "*.terms")]
        node.data.rename(saved)
        distlogd("restore", backup, "--data-dir", node.data)
        for name in old:
            shutil.copy(next(saved.glob(f"logs/*/{name}")), files(node, "meta")[0].parent)
        forgets(cluster, "restored", seen, 300)


@check
def an_index_forgets_the_records_that_a_repair_has_cut_off(_):
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, *SEGMENTS, count=1)
        node = cluster.nodes[0]
        indexed(cluster, "cut")
        seen = history(node, "cut", keys=[b"k7"])[1]
        node.terminate()
        store = next(path for path in files(node, "*.store") if event(450).value in path.read_bytes())
        store.write_bytes(store.read_bytes().replace(event(450).value, event(0).value))
        repair(node)
        forgets(cluster, "cut", seen, 400)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as folder:
        sys.exit(check.run(kafkas.cluster(folder, *SEGMENTS, "--storage-pack-after", "1s"), only=sys.argv[1:]))
