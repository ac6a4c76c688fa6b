"""Offline commands, backups and repairs with compacted logs in compressed packs. The checks build on each other."""

import base64
import contextlib
import json
import pathlib
import shutil
import struct
import sys
from concurrent.futures import ThreadPoolExecutor

import grpc

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas, rawkafka
from harness.storage import crc32c
from harness.storage.offlinetools import distlogd
from harness.storage.packedlogs import is_converted, noise, stored_bytes
from harness.storage.packfiles import alarms, files, sole_packs

check = checks.Checks()
PACK_SOON = ["--storage-pack-after", "1s"]
# The first batch is removed, the second is cut at both ends and in the middle, the third stays whole.
BATCHES = ["ab", "acbda", "ab"]


def value(offset):
    return b"value %d, " % offset * 2000


def batch(first, keys):
    return rawkafka.batch(*(rawkafka.Record(value(offset), key.encode(), timestamp=10**12)
                            for offset, key in enumerate(keys, first)))


KEPT = [(offset, value(offset)) for offset in (3, 5, 7, 8)]
EXPECTED = {"table": KEPT, "topic": KEPT, "default": [(0, value(0))], "noise": [(0, noise(3000))]}


def served(node):
    with contextlib.suppress(grpc.RpcError):
        return {log: [(record.offset, record.value) for answer in Client(node).stream(log=log, stop=pb.STOP_END)
                      for record in answer.records] for log in EXPECTED}


def dumped(folder, log, *words):
    lines = map(json.loads, distlogd("dump", folder, "--log", log, *words).splitlines())
    return [(line["offset"], base64.b64decode(line["value"])) for line in lines]


def expect_offline(folder, stored):
    for log, records in EXPECTED.items():
        true(dumped(folder, log) == records, f"dump prints the records of {log}")
    true(dumped(folder, "topic", "--from", 4, "-n", 2) == KEPT[1:3], "dump begins after a removed offset")
    equal(json.loads(distlogd("verify", folder, "-o", "json"))["namedRecords"], stored, "stored records")


@check
def dump_omits_removed_records_whose_bytes_remain(cluster):
    client = Client(cluster.leader())
    client.create("table")
    client.create("topic", keep_batches=pb.TOGGLE_ON)
    client.create("noise")
    for log in "default", "noise":
        client.produce(log, EXPECTED[log][0][1])
    with cluster.raw() as connection:
        for keys in BATCHES:
            first = client.offsets("table")[1]
            records = [pb.Record(key=key.encode(), value=value(offset)) for offset, key in enumerate(keys, first)]
            client.log.Produce(pb.ProduceRequest(log="table", records=records), timeout=checks.HANG)
            equal(connection.produce("topic", batch(first, keys)).base_offset, first)
    for log in "table", "topic":
        client.update(log, compact=pb.TOGGLE_ON, compact_after_ms=-1)
    within(30, lambda: all(served(node) == EXPECTED for node in cluster.nodes), "the logs are compacted")
    for node in cluster.nodes:
        node.kill()
    expect_offline(cluster.nodes[0].data, stored=19)


@check
def a_backup_of_compressed_packs_restores_whole(cluster):
    # A killed server may pack before it knows again that the removals are committed.
    cluster.start().leader()
    within(30, lambda: all(served(node) == EXPECTED for node in cluster.nodes), "the removals are applied")
    for node in cluster.nodes:
        equal(node.terminate(), 0)
        node.flags += PACK_SOON
    cluster.start().leader()
    within(30, lambda: all(map(is_converted, cluster.nodes)), "the segments are packed")
    backup = cluster.workspace.path / "backup"
    equal(json.loads(cluster.client("-o", "json", "backup", str(backup)))["namedRecords"], 9)
    with servers.Workspace() as workspace:
        copy = kafkas.Cluster(workspace, count=1)
        (node,) = copy.nodes
        distlogd("restore", backup, "--data-dir", node.data)
        true(all(0 < stored_bytes(each) < len(value(0)) for each in (node, *cluster.nodes)), "the packs are compressed")
        expect_offline(node.data, stored=9)
        for _ in range(2):
            copy.start().leader()
            true(served(node) == EXPECTED, "the restored server has the records")
            equal(Client(node).describe("topic").removed_records, 5)
            with copy.raw() as connection:
                true(rawkafka.batches(connection.fetch("topic", 7))[0][17:] == batch(7, "ab")[17:], "the whole batch is as sent")
            node.kill()


@check
def the_client_takes_the_backup_of_a_later_version(cluster):
    def later(format_, level):
        header = struct.pack("<HI", format_, level) + (cluster.workspace.path / "backup").read_bytes()[14:128]
        data = b"DLIM" + struct.pack("<I", crc32c.of(header)) + header
        for number, (size, payload) in enumerate([(200, noise(200)), (0, struct.pack("<QQ", 200, 1))]):
            data += struct.pack("<IIQ", size, crc32c.of(struct.pack("<IQ", size, number), payload), number) + payload
        return data

    def back_up(data, **expected):
        own, server = cluster.workspace.certificate("node1"), grpc.server(ThreadPoolExecutor(2))
        keys = [(pathlib.Path(own.key).read_bytes(), pathlib.Path(own.certificate).read_bytes())]
        address = f"127.0.0.1:{server.add_secure_port('127.0.0.1:0', grpc.ssl_server_credentials(keys))}"
        members = pb.GetServersResponse(servers=[pb.Server(id="node1", rpc_addr=address, is_leader=True)], feature_level=11,
                                        leader_id="node1")
        server.add_generic_rpc_handlers([
            grpc.method_handlers_generic_handler("log.v1.Log", {
                "GetServers": grpc.unary_unary_rpc_method_handler(lambda *_: members.SerializeToString())}),
            grpc.method_handlers_generic_handler("log.v1.Cluster", {
                "Backup": grpc.unary_stream_rpc_method_handler(
                    lambda *_: iter([pb.BackupChunk(data=data).SerializeToString()]))})])
        server.start()
        try:
            return cluster.client("-o", "json", "backup", "--force", str(path), servers_at=address, **expected)
        finally:
            server.stop(0).wait()
    path = cluster.workspace.path / "later"
    for data in later(4, 999), later(999, 7):
        report = json.loads(back_up(data, says="from a later version"))
        equal((report["laterVersion"], report["bytes"], "namedRecords" in report), (True, len(data), False))
        back_up(data[:-32], code=74, says="truncated")
        back_up(data.replace(noise(200), bytes(200)), code=74, says="checksum of a chunk")
        equal(path.read_bytes(), data)
        true(b"checksums verified" in cluster.client("backup", "inspect", str(path)), "inspect says what it has verified")
        distlogd("restore", path, "--dry-run", code=74)


@check
def a_damaged_block_is_reported_and_fetched_again(cluster):
    leader = cluster.leader()
    node = next(node for node in cluster.nodes if node is not leader)
    equal(node.terminate(), 0)
    path = sole_packs(node)[0]
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)
    true(f"{path.name}, byte" in distlogd("verify", node.data, code=10), "verify names the pack")
    distlogd("dump", node.data, "--log", "noise", code=10)
    node.start()

    def is_replaced():
        with contextlib.suppress(FileNotFoundError):
            return all(each.read_bytes() != data for each in files(node, "*.pack"))
    within(30, is_replaced, "the daily check has the pack replaced")
    within(30, lambda: served(node) == EXPECTED and "INCOMPLETE" not in alarms(node), "the server has all records")
    equal(node.terminate(), 0)
    expect_offline(node.data, stored=9)


@check
def repair_and_recover_take_no_removed_record_for_a_loss(cluster):
    node = cluster.nodes[0]
    for each in cluster.up():
        equal(each.terminate(), 0)
    files(node, "*.index")[-1].unlink()
    distlogd("verify", node.data, "--repair", "--confirm", files(node, "meta")[0].parent.name)
    plan = distlogd("recover", node.data, code=10)
    true("deleted  " not in plan and "damaged  " not in plan, plan)
    distlogd("recover", node.data, "--confirm", plan.split()[1])
    node.start()
    new = cluster.nodes[1]
    shutil.rmtree(new.data)
    new.expect = 0
    new.start()
    within(30, lambda: served(node) == served(new) == EXPECTED, "the recovered server and a new one have the records")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as space:
        sys.exit(check.run(kafkas.cluster(space, "--storage-segment-bytes", "4MiB", elections=True)))
