"""Packing on real servers: a quiet log beside a busy one, servers that were away, and damaged packs.

    packing.py [CHECK ...]
"""

# long:

import base64
import json
import os
import pathlib
import re
import signal
import struct
import subprocess
import sys
import tarfile
import threading
import timeit

import grpc
from grpc import StatusCode as Code

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client, request
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage.offlinetools import distlogd
from harness.storage.packedlogs import FLAGS, MIB, alone, crc32c, fill_and_pack, noise, spoil, stored_bytes
from harness.storage.packfiles import alarms, await_cleaning, await_packing, files, sole_packs

check = checks.Checks()


def value(number):
    return b"value-%04d" % number + bytes(5_000 * (number % 3))


class Writer:
    """Writes to "quiet" and the default log, which keep everything, and much more to "busy", which keeps one record."""

    def __init__(self, server):
        self.client, self.count = Client(server), 0
        self.client.create("quiet")
        self.client.create("busy", retention_records=1)

    def write(self, mebibytes):
        for _ in range(4 * mebibytes):
            self.client.produce_all(request("busy", bytes(MIB // 4)), request("quiet", value(self.count)), request("", value(self.count)))
            self.count += 1

    def has_all(self, server):
        values = [value(number) for number in range(self.count)]
        try:
            return [Client(server).read(name) for name in ("quiet", "")] == [values, values]
        except grpc.RpcError:
            return False


def is_ready(server):
    """Asks grpc.health.v1.Health about the service log.v1.Log."""
    return Client(server).channel.unary_unary("/grpc.health.v1.Health/Check")(b"\n\nlog.v1.Log", timeout=30) == b"\x08\x01"


@check
def space_is_given_back_while_readers_and_backups_go_on(workspace):
    cluster = clusters.Cluster(workspace, flags=FLAGS).start()
    writer = Writer(cluster.leader(60))
    writer.write(4)
    position = writer.client.in_order("quiet", "default")[1][5].position
    load = threading.Thread(target=writer.write, args=[20])
    load.start()
    backup = workspace.path / "backup"
    while load.is_alive():
        found = writer.client.in_order("quiet", "default")[0]
        equal(found, [(name, number, value(number)) for number in range(len(found) // 2) for name in ("default", "quiet")])
        cluster.client("cluster", "verify")
        backup.unlink(missing_ok=True)
        cluster.client("backup", str(backup))
    await_packing(cluster.nodes)
    for node in cluster.nodes:
        within(10, lambda: writer.has_all(node), f"{node.id} has all records")
        within(10, lambda: stored_bytes(node) < 3 * MIB, f"{node.id} gives the space back")
    before = writer.client.in_order("quiet", "default")[0]
    equal(writer.client.in_order("quiet", "default", position=position)[0], before[6:], "what follows a position from before")
    expect(lambda: writer.client.in_order("*", position=position), Code.OUT_OF_RANGE)
    second = next(writer.client.stream(log="quiet", offset=1)).records[0].timestamp_unix_nano
    for name in "quiet", "":
        equal(writer.client.read(name, start=pb.START_TIMESTAMP, start_timestamp_unix_nano=second)[0], value(1), "the record at a time")
    backup.unlink()
    cluster.client("backup", str(backup))
    true(backup.stat().st_size < 4 * MIB, "the backup has no dead segments")
    node = cluster.nodes[0]
    equal(node.terminate(), 0)
    true(".pack" in distlogd("verify", node.data), "verify lists the packs")
    for name in "quiet", "default":
        dumped = [base64.b64decode(json.loads(line)["value"]) for line in distlogd("dump", node.data, "--log", name, "--from", 2).splitlines()]
        equal(dumped, [value(number) for number in range(2, len(dumped) + 2)], f"what dump prints of {name}")
        equal(len(dumped), writer.count - 2)
    distlogd("restore", backup, "--data-dir", workspace.path / "copy")
    copy = workspace.server(data="copy")
    for _ in range(2):
        copy.start()
        equal(Client(copy).in_order("quiet", "default")[0], before, "the restored records")
        copy.kill()


def pack_while_one_is_down(workspace):
    cluster = clusters.Cluster(workspace, flags=FLAGS).start()
    leader = cluster.leader(60)
    away, other = (node for node in cluster.nodes if node is not leader)
    writer = Writer(leader)
    writer.write(2)
    away.kill()
    writer.write(12)
    await_packing([leader, other])
    return cluster, writer, leader, away, other


@check
def a_server_that_was_away_fetches_what_is_live_and_counts_as_down_until_then(workspace):
    cluster, writer, leader, away, other = pack_while_one_is_down(workspace)
    for node in leader, other:
        node.freeze()
    away.start()
    obstacle = files(away, "meta")[0].with_name("fetched.pack.new")
    obstacle.mkdir()  # The server cannot store what it fetches.
    for node in leader, other:
        node.signal(signal.SIGCONT)
    within(30, lambda: "packing failed" in away.log() and "INCOMPLETE" in alarms(away), "the server says that it is incomplete")
    leader = cluster.leader(60)
    other = next(node for node in cluster.nodes if node not in (leader, away))
    expect(lambda: rpc.ClusterStub(Client(leader).channel).RemoveServer(pb.RemoveServerRequest(id=other.id), timeout=30),
           Code.FAILED_PRECONDITION)
    cluster.client("cluster", "transfer", away.id, code=12)
    beats = Client(away).stream(log="quiet", start=pb.START_NEXT, heartbeat_ms=250)
    true(any(beat.stalled for beat in beats), "consumers are told to go elsewhere")
    within(10, lambda: not is_ready(away), "the server is not ready")
    status = json.loads(cluster.client("-o", "json", "cluster", "status"))
    true(next(each["lagRecords"] for each in status["servers"] if each["id"] == away.id) >= 3 * 48, "the lag counts all logs")
    away.kill()
    obstacle.rmdir()
    other.kill()
    away.start()
    new = cluster.another()
    cluster.start([new])
    within(30, lambda: writer.has_all(away) and writer.has_all(new), "both servers have all records")
    within(10, lambda: "INCOMPLETE" not in alarms(leader), "the alarm ends")


@check
def damaged_and_missing_packs_are_fetched_again(workspace):
    cluster = clusters.Cluster(workspace, flags=FLAGS).start()
    leader = cluster.leader(60)
    writer = Writer(leader)
    cluster.client("log", "create", "single")
    cluster.client("produce", "--log", "single", "its only record")
    writer.write(8)
    cluster.await_same_end()
    await_cleaning(cluster.nodes)
    damaged, robbed = (node for node in cluster.nodes if node is not leader)
    for node in damaged, robbed:
        equal(node.terminate(), 0)
    for path in files(damaged, "*.pack"):
        spoil(path, b"value-0003")
    for path in files(robbed, "*.pack"):
        path.unlink()
    true("checksum of packed records" in distlogd("verify", damaged.data, code=10), "verify finds the damage")
    true("are missing" in distlogd("verify", robbed.data, code=10), "verify misses the packs")
    leader.kill()
    cluster.start([damaged, robbed])
    expect(lambda: Client(robbed).read("quiet", consistency=pb.READ_LOCAL), Code.UNAVAILABLE, "NOT_READY")
    expect(lambda: Client(damaged).read("quiet", consistency=pb.READ_LOCAL), Code.DATA_LOSS, "RECORD_CORRUPT")
    within(30, lambda: alarms(robbed).count("INCOMPLETE") == 2, "both servers say that they are incomplete")
    leader.start()
    within(30, lambda: all(map(writer.has_all, cluster.nodes)), "all servers have all records")
    within(30, lambda: "INCOMPLETE" not in alarms(leader), "the alarms end")
    # Packs of which a bug has dropped live records: here, the first one says that it is empty.
    equal(robbed.terminate(), 0)
    path = sole_packs(robbed)[0]
    header = path.read_bytes()[8:56] + struct.pack("<QQ", 0, 128) + bytes(56)
    path.write_bytes(b"DLPK" + struct.pack("<I", crc32c(header)) + header)
    robbed.start()
    cluster.await_followers()
    cluster.client("cluster", "verify", "--log", "quiet", code=10, says=f'{robbed.id} lacks records of the log "quiet"')
    # Of "single" it has no record left that could be compared.
    cluster.client("log", "delete", "quiet", "--yes")
    within(20, lambda: all(b"quiet" not in cluster.client("log", "list", servers_at=node.address) for node in cluster.nodes), "it is deleted")
    cluster.client("cluster", "verify", code=10, says=f'{robbed.id} lacks records of the log "default"')
    end = Client(robbed).offsets("default")[1]
    cluster.client("log", "truncate", "default", "--before", str(end), "--yes")
    within(20, lambda: all(Client(node).offsets("default")[0] == end for node in cluster.nodes), "it is truncated")
    cluster.client("cluster", "verify", code=10, says=f'{robbed.id} lacks records of the log "single"')


@check
def damage_that_nobody_reads_is_found_and_repaired(workspace):
    cluster = clusters.Cluster(workspace, flags=FLAGS).start()
    leader = cluster.leader(60)
    writer = Writer(leader)
    writer.write(8)
    await_cleaning(cluster.nodes)
    for _ in range(12):
        writer.client.produce("quiet", b"value-0003" + bytes(MIB // 4))
    node = next(node for node in cluster.nodes if node is not leader)
    within(10, lambda: Client(node).offsets("quiet") == writer.client.offsets("quiet"), "the follower has all records")
    equal(node.terminate(), 0)
    for path in files(node, "*.pack") + files(node, "*.store")[-2:-1]:
        spoil(path, b"value-0003", 1)

    def damaged():
        try:
            return {path.suffix for path in files(node, "*.pack", "*.store") if b"SPOILED" in path.read_bytes()}
        except FileNotFoundError:
            return damaged()
    equal(damaged(), {".pack", ".store"}, "damaged files")
    node.start()
    within(15, lambda: not damaged(), "the daily check finds both")


@check
def recover_refuses_a_server_that_lacks_records_until_another_has_sent_them(workspace):
    cluster = clusters.Cluster(workspace, count=5, expected=5, flags=FLAGS).start()
    writer = Writer(cluster.leader(60))
    writer.write(6)
    await_cleaning(cluster.nodes)
    left = cluster.nodes[:2]
    # Live records keep their segment from being packed, and later ones close it.
    writer.client.create("live")
    for number in range(16):
        writer.client.produce("live", b"live-%02d" % number + bytes(MIB // 4))
    within(10, lambda: all(b"live-15" in cluster.client("consume", "--log", "live", servers_at=node.address) for node in left), "both have them")
    within(10, lambda: all(map(writer.has_all, left)), "two servers have all records")
    for node in cluster.nodes:
        node.kill()
    for path in files(left[0], f"{1:020}-*.pack"):  # two, after a kill during a merge
        path.unlink()
    store = next(path for path in files(left[1], "*.store") if b"live-08" in path.read_bytes())
    store.write_bytes(store.read_bytes().replace(b"live-08", b"LIVE-08", 1))
    true("damaged  " in distlogd("recover", left[1].data, code=10), "recover finds damage in a segment")
    cluster_id = distlogd("recover", left[0].data, code=10).split()[1]
    true("--accept-damage" in distlogd("recover", left[0].data, "--confirm", cluster_id, code=10), "recover refuses")
    cluster.start(left)
    within(30, lambda: "INCOMPLETE" not in alarms(left[0]) and list(left[0].data.glob(f"logs/*/{1:020}-*.pack")), "the pack is fetched")
    within(30, lambda: b"LIVE-08" not in store.read_bytes(), "the segment is repaired")
    for node in left:
        node.kill()
    distlogd("recover", left[0].data, "--confirm", cluster_id)
    left[0].start()
    within(30, lambda: writer.has_all(left[0]), "the new cluster has all records")


@check
def recover_deletes_what_precedes_records_that_the_old_cluster_has_deleted(workspace):
    cluster = clusters.Cluster(workspace, flags=FLAGS).start()
    leader = cluster.leader(60)
    kept = next(node for node in cluster.nodes if node is not leader)
    client = Client(leader)
    for name in "short", "empty", "whole":
        client.create(name)
    client.create("busy", retention_records=1)
    # The first pack is too large to be merged with the second.
    for size in 190_000, 30_000:
        for seed in range(5):
            client.produce_all(request("short", noise(size, seed)), *(request(name, b"x") for name in ("", "empty", "whole")))
        for _ in range(20):
            client.produce("busy", bytes(MIB // 4))
        await_cleaning(cluster.nodes)
    for _ in range(5):
        client.produce_all(request("short", b"x"), request("", b"x"))
    within(10, lambda: Client(kept).offsets("short") == (0, 15), "the follower has all records")
    equal(kept.terminate(), 0)
    for path in sole_packs(kept)[1:]:
        path.unlink()
    for name, before in ("short", 12), ("default", 12), ("empty", 10):
        client.truncate(name, before)
    cluster.client("produce", "after")
    for node in cluster.nodes:
        node.kill()
    # Without an election, the server gets packs without the deleted records, but not the entries that have deleted them.
    for node in leader, kept:
        node.flags = [*FLAGS[:2], "--raft-election-timeout", "1h"]
    cluster.start([leader, kept])
    within(20, lambda: len(files(kept, "*.pack")) > 1 and "INCOMPLETE" not in alarms(kept), "the pack is fetched")
    for node in leader, kept:
        node.kill()
    plan = distlogd("recover", kept.data, code=10)
    equal(sorted(re.findall(r"deleted  (\w+): .* before offset (\d+)", plan)), [("default", "10"), ("empty", "10"), ("short", "10")])
    distlogd("recover", kept.data, "--confirm", plan.split()[1])
    kept.flags = FLAGS
    kept.start()
    client = Client(kept)
    for name, offsets in ("short", range(10, 15)), ("default", range(10, 15)), ("empty", []), ("whole", range(10)):
        equal([offset for _, offset, _ in client.in_order(name)[0]], list(offsets), f"the offsets of {name}")
        equal(len(client.read(name)), len(offsets), f"records of {name}")
    cluster.client("cluster", "verify", servers_at=kept.address)


@check
def a_follower_serves_no_record_whose_deletion_was_acknowledged(workspace):
    """The follower's disk moves its start a moment after the commit. Only some of the reads fall into that moment."""
    cluster = clusters.Cluster(workspace, flags=FLAGS).start_without_timeouts()
    leader = cluster.leader(60)
    writer, reader = Client(leader), Client(next(node for node in cluster.nodes if node is not leader))
    for start in range(checks.scaled(150, 1000)):
        writer.produce("", b"x")
        writer.truncate("default", start)
        begin = {"start": pb.START_TIMESTAMP, "start_timestamp_unix_nano": 1} if start % 2 else {}
        equal(reader.read("", consistency=pb.READ_LINEARIZABLE, **begin), [b"x"], f"the records from {start} on")


@check
def a_consumer_of_many_small_packed_records_does_not_hold_up_others(workspace):
    cluster, node, client = alone(workspace, wrapper=["env", "-u", "TEST_CLOCK"])  # that clock can stretch 2 ms to 32
    cluster.client("produce", "--batch", "1", "--max-in-flight", "1", text=b"x\n" * 3000, timeout=200)  # a piece for each request
    fill_and_pack(node)
    read = lambda: [len(answer.records) for answer in client.stream(stop=pb.STOP_END, max_records=10_000, max_bytes=MIB)]
    equal(sum(sizes := read()), 3000, "records")  # a break is due after 2 ms, in which an optimized server may read them all
    cost = min(timeit.repeat(read, timer=node.cpu_seconds, number=1, repeat=10)) * max(sizes) / 3000  # with the least other work
    true(max(sizes) < 1500 or cost < 0.008, f"{max(sizes)} pieces were looked up without a break, in {cost:.3f} s of CPU")


@check
def damage_without_a_copy_ends_when_its_records_are_deleted(workspace):
    cluster, node, client = alone(workspace, "old", "junk", "quiet")
    client.produce("old", noise(900_000))  # so large that its pack is not merged with the next
    fill_and_pack(node)
    client.produce("junk", b"JUNKJUNK" + bytes(128 << 10))  # so large that it shares no block
    for log in "old", "quiet":
        client.produce(log, b"kept")
    fill_and_pack(node)
    node.kill()
    first, *others = sole_packs(node)
    first.unlink()
    for path in others:
        spoil(path, b"JUNKJUNK")
    node.start()
    client = Client(cluster.leader(60))
    status = lambda: str(rpc.ClusterStub(client.channel).GetStatus(pb.GetStatusRequest(), timeout=30))
    within(30, lambda: "truncate the log old before offset 1" in status(), "the alarm names the log")
    expect(lambda: client.read("junk"), Code.DATA_LOSS)
    client.truncate("old", 1)
    client.delete("junk")
    within(30, lambda: "INCOMPLETE" not in alarms(node), "the alarm ends")
    equal(client.in_order("old", "quiet")[0], [("old", 1, b"kept"), ("quiet", 0, b"kept")])
    cluster.client("backup", str(workspace.path / "backup"))


@check
def a_consumer_that_truncates_what_it_has_read_loses_nothing(workspace):
    _, node, client = alone(workspace, "a", "b")
    logs = "default", "a", "b"
    client.produce_all(*(request(log, b"0", b"1") for log in logs))
    client.produce_all(*(request(log, b"2") for log in logs))
    fill_and_pack(node)
    records, responses = client.in_order(*logs, max_records=1)
    for place, (log, offset, _) in enumerate(records[:-1]):
        client.truncate(log, offset + 1)
        # Rewrites the pack without the parts that are dead now.
        if offset == 1:
            fill_and_pack(node)
        equal(client.in_order(*logs, position=responses[place].position)[0], records[place + 1:], f"what follows {log} {offset}")
        if place > 0:
            expect(lambda: client.in_order(*logs, position=responses[place - 1].position), Code.OUT_OF_RANGE)


def write_fixture(workspace, path):
    """Only for a format that is not released yet: see Tests/Fixtures/README.md."""
    node = workspace.server(*FLAGS, data="written")
    node.start()
    writer = Writer(node)
    writer.write(6)
    await_packing([node])
    with tarfile.open(path, "x:gz") as archive:
        root = workspace.certificate("root")
        subprocess.run([servers.program("distlog-client"), "--servers", node.address, "--ca", root.ca, "--cert", root.certificate,
                        "--key", root.key, "--timeout", servers.CLIENT_TIMEOUT, "backup", workspace.path / "written.backup"], check=True, timeout=60)
        equal(node.terminate(), 0)
        archive.add(node.data, "data")
        archive.add(workspace.path / "written.backup", "backup")


@check
def the_packs_and_the_backup_of_a_released_version_are_read(workspace):
    fixture = servers.REPOSITORY / "Tests/Fixtures/level-5.tar.gz"
    if folder := os.environ.get("DISTLOG_WRITE_FIXTURES"):
        write_fixture(workspace, fixture := pathlib.Path(folder, fixture.name))
    with tarfile.open(fixture) as archive:
        archive.extractall(workspace.path)
    true(".pack" in distlogd("verify", workspace.path / "data"), "the folder has packs")
    distlogd("restore", workspace.path / "backup", "--data-dir", workspace.path / "restored")
    for data in "data", "restored":
        node = workspace.server(*FLAGS, data=data)
        node.start()
        client = Client(node)
        equal(client.in_order("quiet", "default")[0], [(name, number, value(number)) for number in range(24) for name in ("default", "quiet")])
        for name in "quiet", "":
            equal(client.read(name, start=pb.START_OFFSET, offset=7), [value(number) for number in range(7, 24)], f"the records of {name or 'default'} in {data}")
            client.produce(name, b"new")
        equal(client.describe("busy").config.retention_records, 1)


if __name__ == "__main__":
    checks.give_up_after(400)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
