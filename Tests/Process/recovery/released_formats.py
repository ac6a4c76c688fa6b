"""This version opens a data folder and restores a backup of each released format, with all that is in them.

    released_formats.py [LEVEL ...]
    DISTLOG_BIN_DIR=<programs of a release> released_formats.py --write LEVEL

Each archive in Tests/Fixtures/released has the folder, the backup, and what the release itself served from each.
"""

# test: 11 => level_11_opens_whole
# ci: 0 1 2 3 4 5 6 7 8 9 10 => level_0_opens_whole, level_10_opens_whole
# long: => level_0_opens_whole, level_11_opens_whole

import argparse
import sys

from google.protobuf.json_format import MessageToDict, ParseDict

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client, request
from harness.clients.streams import Stream
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage import released_level_6 as level_6
from harness.storage.offlinetools import distlogd
from harness.storage.packedlogs import is_converted
from harness.storage.packfiles import files
from harness.storage.releasedfolders import (
    ADDITIONS, CURSORS, FIXTURES, GROUPS, NAMED_LOGS, PACKS, STREAMS, TRANSACTIONS, close_segments, compare, content, pack,
    restored_content, start, start_at_level, unpack,
)


def opens_whole(workspace, level):
    folder = workspace.path / str(level)
    expected = unpack(f"level-{level}", folder)
    distlogd("verify", folder / "data")
    distlogd("restore", folder / "backup", "--data-dir", folder / "restored")
    for data in "data", "restored":
        server, client = start(workspace, folder / data, level, level_6.LIMITS)
        compare(content(server, client, level), expected[data], data)
        end = client.offsets("default")[1]
        if data == "data":
            again = client.log.Produce(ParseDict(expected["last request"], pb.ProduceRequest()), timeout=30)
            equal((again.duplicate, again.offset), (True, end - 1), "the response to a repeated request")
        if level >= STREAMS:
            Stream(server, name="stream").produce(b"once", 0, 0, status=204)
        if level >= GROUPS:
            level_6.clients_go_on(server, client, expected["held"], is_restored=data == "restored")
        for since, addition in ADDITIONS.items():
            for copy, held in expected.get(f"held at level {since}", {}).items():
                addition.clients_go_on(server, client, copy, held, is_restored=data == "restored")
        equal(client.produce("", b"new").offset, end, "the next offset")
        before = content(server, client, level)
        equal(server.terminate(), 0, "the exit code")
        compare(content(server, Client(server.start()), level), before, f"{data} after a restart")
        if checks.scaled(level == GROUPS, True):
            convert(server)
            compare(content(server, Client(server.start()), level), before, f"{data} in compressed packs")
        server.kill()


def convert(server):
    rpc.ClusterStub(Client(server).channel).FinishUpgrade(pb.FinishUpgradeRequest(), timeout=30)
    server.kill()
    server.flags += ["--storage-pack-after", "1s"]
    server.start()
    within(30, lambda: is_converted(server), "all files are converted")
    equal(server.terminate(), 0, "the exit code")
    distlogd("verify", server.data)


def fill(server, client, level):
    """Uses all that a level stores. Returns the last request of an idempotent producer."""
    client.produce("", b"deleted", b"deleted, too", b"kept")
    for number in range(5):  # more than a segment
        headers = [pb.Header(name="h", value=b"%d" % number), pb.Header(name="h")]
        records = [pb.Record(value=bytes(range(256)), key=b"key", headers=headers, timestamp_unix_nano=10**18 + number),
                   pb.Record(), pb.Record(value=bytes([number]) * 280_000)]
        client.log.Produce(pb.ProduceRequest(records=records), timeout=30)
    client.truncate("default", 2)
    client.update("default", retention_bytes=1 << 30, retention_ms=level_6.CENTURY_MS)
    if level >= CURSORS:
        for name, offset in ("billing", 3), ("deleted", 4), ("billing", 5):
            client.cursors.CommitCursor(pb.CommitCursorRequest(name=name, next_offset=offset, metadata="by me"), timeout=30)
        client.cursors.DeleteCursor(pb.DeleteCursorRequest(log="default", name="deleted"), timeout=30)
    if level >= NAMED_LOGS:
        for name in "orders", "closed", "again", "deleted":
            client.create(name, retention_records=1000, content_type="text/plain", labels={"team": name})
            client.produce(name, name.encode(), b"second")
        client.produce_all(request("orders", b"both"), request("", b"or neither"))
        client.truncate("orders", 1)
        client.cursors.CommitCursor(pb.CommitCursorRequest(log="orders", name="billing", next_offset=2), timeout=30)
        client.logs.CloseLog(pb.CloseLogRequest(name="closed"), timeout=30)
        client.delete("deleted")
        client.delete("again")
        client.create("again")
    if level >= STREAMS:
        Stream(server, name="stream").put(body=b"first")
        Stream(server, name="stream").produce(b"once", 0, 0)
    if level >= PACKS:
        client.create("busy", retention_records=1)
        for number in range(24):
            client.produce_all(request("busy", bytes(1 << 18)), request("orders", b"%d" % number))
        within(30, lambda: files(server, "*.pack") and client.offsets("busy") == (23, 24), "segments are packed")
    producer = rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest(name="named"), timeout=30)
    last = request("", b"idempotent", producer_id=producer.producer_id, producer_epoch=producer.producer_epoch)
    client.log.Produce(last, timeout=30)
    return last


def back_up(client, path):
    path.write_bytes(b"".join(chunk.data for chunk in rpc.ClusterStub(client.channel).Backup(pb.BackupRequest(), timeout=30)))


def write_anew(workspace, level):
    """Returns the server, its client, and what clients hold."""
    held = {}
    if level >= GROUPS:  # the folder begins with a restore, so that it has two histories
        server, client = start_at_level(workspace, "former", level)
        held = level_6.lose_a_record(server, client, lambda: back_up(client, workspace.path / "backup"))
        server.kill()
        distlogd("restore", workspace.path / "backup", "--data-dir", workspace.path / "data")
    server, client = start_at_level(workspace, "data", level)
    if level >= GROUPS:
        held["early"] = level_6.fill(server, client, "early")
    last = fill(server, client, level)
    if level >= GROUPS:
        within(30, lambda: files(server, "*.pack.places"), "a segment has become a pack unchanged")
        held["late"] = level_6.fill(server, client, "late")
    return server, client, {"last request": MessageToDict(last), "held": held}


def write_after_upgrade(workspace, level):
    """Like `write_anew`. It continues the folder of the level before, whose state thereby gets the later formats."""
    former, addition = unpack(f"level-{level - 1}", workspace.path), ADDITIONS[level]
    server, client = start(workspace, "data", level, ["--storage-pack-after", "1s"])
    equal(rpc.ClusterStub(client.channel).FinishUpgrade(pb.FinishUpgradeRequest(), timeout=30).feature_level, level, "the level")
    held = {f"packed{level}": addition.fill(server, client, f"packed{level}")}
    close_segments(client, 2)
    within(30, lambda: is_converted(server), "all closed segments are sorted packs")
    equal(server.terminate(), 0, "the exit code")
    server, client = start(workspace, "data", level)
    held[f"recent{level}"] = addition.fill(server, client, f"recent{level}")
    return server, client, former | {f"held at level {level}": held}


def write(workspace, level):
    server, client, expected = (write_after_upgrade if level >= TRANSACTIONS else write_anew)(workspace, level)
    expected["data"] = content(server, client, level)
    back_up(client, workspace.path / "backup")
    equal(server.terminate(), 0, "the exit code")
    distlogd("restore", workspace.path / "backup", "--data-dir", workspace.path / "restored")
    expected["restored"] = restored_content(*start(workspace, "restored", level), level)
    for name, log in expected["data"]["logs"].items():
        if "-open" not in name:  # a restore aborts its transaction, and thereby shows later records
            true(expected["restored"]["logs"][name]["records"] == log["records"], f"the backup has the records of {name}")
    pack(f"level-{level}", workspace.path, expected, "data", "backup")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", type=int, metavar="LEVEL")
    parser.add_argument("levels", type=int, nargs="*", default=range(len(list(FIXTURES.glob("level-*")))))
    options, check = parser.parse_args(), checks.Checks()
    checks.give_up_after(400)
    for level in options.levels:
        check(lambda workspace, level=level: opens_whole(workspace, level)).__name__ = f"level_{level}_opens_whole"
    with servers.Workspace() as workspace:
        return check.run(workspace) if options.write is None else write(workspace, options.write)


if __name__ == "__main__":
    sys.exit(main())
