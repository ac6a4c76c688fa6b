"""This version opens a data folder and restores a backup of each released format, with all that is in them.

    released_formats.py [LEVEL ...]
    DISTLOG_BIN_DIR=<programs of a release> released_formats.py --write LEVEL

Each archive in Tests/Fixtures/released has the folder, the backup, and what the release itself served from each.
"""

# test: => level_0_opens_whole, level_9_opens_whole
# long: => level_0_opens_whole, level_9_opens_whole

import argparse
import json
import pathlib
import sys
import tarfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Python"))

from google.protobuf.json_format import MessageToDict, ParseDict

import checks
import released_level_6 as level_6
import released_level_7 as level_7
import released_level_8 as level_8
import released_level_9 as level_9
import servers
from checks import equal, true, within
from logclient import Client, request
from packing import distlogd, files, is_converted
from streams import Stream
from stubs import log_pb2 as pb, log_pb2_grpc as rpc

FIXTURES = servers.REPOSITORY / "Tests/Fixtures/released"
CURSORS, NAMED_LOGS, STREAMS, PACKS, GROUPS, TRANSACTIONS, USERS, QUEUES = range(2, 10)  # the feature levels that brought them
ADDITIONS = {TRANSACTIONS: level_7, USERS: level_8, QUEUES: level_9}  # what each level adds to the folder of the one before


def unpack(name, folder):
    """Returns what the release served from the archive."""
    with tarfile.open(FIXTURES / f"{name}.tar.gz") as archive:
        archive.extractall(folder)
    return json.loads((folder / "content.json").read_text())


def pack(name, folder, expected, *members):
    (folder / "content.json").write_text(json.dumps(expected, indent=1))
    with tarfile.open(FIXTURES / f"{name}.tar.gz", "x:gz") as archive:
        for member in *members, "content.json":
            archive.add(folder / member, member)


def start(workspace, data, level, flags=()):
    http = ["--listen-http", "127.0.0.1:0"] if level >= STREAMS else []
    more = [*level_6.flags(workspace), *(level_8.FLAGS if level >= USERS else []), *flags] if level >= GROUPS else []
    server = workspace.server("--storage-segment-bytes", "1MiB", *http, *more, data=data).start()
    return server, Client(server)


def content(server, client, level):
    """The records, settings and cursors of all logs. Without sizes and ids, which packing and a restore change."""
    found, unstable = {}, set()
    for name in client.names()[0]:
        info, stop = client.describe(name), {"stop": pb.STOP_END}
        if info.HasField("open_transaction"):  # a read would wait for it
            stop = {"stop": pb.STOP_OFFSET, "stop_offset": info.stable_offset}
            unstable.add(name)
        answers = client.stream(log=name, start=pb.START_EARLIEST, consistency=pb.READ_LINEARIZABLE, **stop)
        records = [MessageToDict(record) for answer in answers for record in answer.records]
        found[name] = {"records": records, "offsets": [info.start_offset, info.end_offset], "closed": info.closed,
                       "config": MessageToDict(info.config)}
        if level >= CURSORS:
            cursors = client.cursors.ListCursors(pb.ListCursorsRequest(log=name), timeout=30).cursors
            found[name]["cursors"] = [[each.name, each.next_offset, each.revision, each.metadata, each.updated_unix_nano]
                                      for each in cursors]
    logs = [name for name in found if name not in unstable] if unstable else ["*"]
    order = [[log, offset] for log, offset, _ in client.in_order(*logs)[0]] if level >= NAMED_LOGS else []
    state = level_6.content(server, client) if level >= GROUPS else {}
    for since, addition in ADDITIONS.items():
        state |= addition.content(server, client) if level >= since else {}
    return {"logs": found, "order": order, "state": state}


def restored_content(server, client, level):
    found = content(server, client, level)
    for group in found["state"].values():
        for slot in group.get("slots", []):
            del slot["state"]["epoch"]  # a restore takes new ones from the clock
    return found


def includes(found, expected, what):
    """Later versions may have more fields."""
    if isinstance(expected, dict) and isinstance(found, dict):
        for key, value in expected.items():
            includes(found.get(key), value, f"{what}: {key}")
    elif isinstance(expected, list) and isinstance(found, list) and len(found) == len(expected):
        for place, value in enumerate(expected):
            includes(found[place], value, f"{what}[{place}]")
    else:
        equal(found, expected, what)


def compare(found, expected, what):
    equal(list(found["logs"]), list(expected["logs"]), f"the logs of {what}")
    equal(found["order"], expected["order"], f"the order of all records of {what}")
    equal(list(found["state"]), list(expected.get("state", {})), f"the groups and topics of {what}")
    for name, group in expected.get("state", {}).items():
        if name.endswith("-behind"):  # two of its logs have lost records, which 1.1.0 did not show
            group["lost"] = "2"
        elif name.endswith("-isolated"):  # nor did it name the oldest suspect
            slot = group["slots"][0]
            slot.update(log=group["config"]["logs"][0], offset=slot["state"]["position"], suspect=True)
    includes(found["state"], expected.get("state", {}), what)
    for name, log in expected["logs"].items():
        now = found["logs"][name]
        now["config"] = {key: now["config"].get(key) for key in log["config"]}  # later versions have more settings
        for part in log:
            true(now[part] == log[part], f"{part} of {name} in {what}: {str(now[part])[:250]}, not {str(log[part])[:250]}")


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
        client.cursors.DeleteCursor(pb.DeleteCursorRequest(name="deleted"), timeout=30)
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


def start_at_level(workspace, data, level):
    server, client = start(workspace, data, level)
    cluster = rpc.ClusterStub(client.channel)
    within(30, lambda: cluster.GetStatus(pb.GetStatusRequest(), timeout=30).feature_level == level, f"the level is {level}")
    return server, client


def close_segments(client, count):
    for _ in range(5 * count):
        last = client.produce("busy", bytes(1 << 18)).offset
    within(30, lambda: client.offsets("busy")[0] == last, "retention has deleted the others")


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
