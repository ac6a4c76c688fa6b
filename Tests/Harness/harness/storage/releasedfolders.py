"""The folders that releases have written, and what a server must serve from them."""

import json
import tarfile

from google.protobuf.json_format import MessageToDict

from harness import servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage import (
    released_level_6 as level_6, released_level_7 as level_7, released_level_8 as level_8, released_level_9 as level_9,
    released_level_10 as level_10, released_level_11 as level_11,
)

FIXTURES = servers.REPOSITORY / "Tests/Fixtures/released"
# The feature levels that brought them.
CURSORS, NAMED_LOGS, STREAMS, PACKS, GROUPS, TRANSACTIONS, USERS, QUEUES, SCHEDULES, ERASURES = range(2, 12)
FLOOR = ERASURES  # to which a server raises any lower level
# What each level adds to the folder of the one before.
ADDITIONS = {TRANSACTIONS: level_7, USERS: level_8, QUEUES: level_9, SCHEDULES: level_10, ERASURES: level_11}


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
        answers = client.stream(log=client.explicit(name), start=pb.START_EARLIEST, consistency=pb.READ_LINEARIZABLE, **stop)
        records = [MessageToDict(record) for answer in answers for record in answer.records]
        found[name] = {"records": records, "offsets": [info.start_offset, info.end_offset], "closed": info.closed,
                       "config": MessageToDict(info.config)}
        if level >= CURSORS:
            cursors = client.cursors.ListCursors(pb.ListCursorsRequest(log=client.explicit(name)), timeout=30).cursors
            found[name]["cursors"] = [[each.name, each.next_offset, each.revision, each.metadata, each.updated_unix_nano]
                                      for each in cursors]
    logs = [client.explicit(name) for name in found if name not in unstable] if unstable else ["*"]
    order = [[log.removesuffix("@0"), offset] for log, offset, _ in client.in_order(*logs)[0]] if level >= NAMED_LOGS else []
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


def start_at_level(workspace, data, level):
    server, client = start(workspace, data, level)
    cluster = rpc.ClusterStub(client.channel)
    within(30, lambda: cluster.GetStatus(pb.GetStatusRequest(), timeout=30).feature_level == level, f"the level is {level}")
    return server, client


def close_segments(client, count):
    for _ in range(5 * count):
        last = client.produce("busy", bytes(1 << 18)).offset
    within(30, lambda: client.offsets("busy")[0] == last, "retention has deleted the others")
