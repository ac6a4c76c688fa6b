"""Consumer groups on servers that are behind, and with records that have moved.

group_faults.py [CHECK ...]
"""

# more:

import random
import sys

import grpc
from grpc import StatusCode as Code
from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client, request
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage.offlinetools import single
from harness.storage.packedlogs import FLAGS, MIB, crc32c
from harness.storage.packfiles import files
from harness.workers.groupcalls import CREATING, Group, fenced, refused, step
from harness.workers.grouplosses import losses, pack, restore, stopped_around

check = checks.Checks()


def at(node, member):
    member.stub = rpc.GroupsStub(Client(node).channel)
    return member


def waiting(member):
    """(position, slot, log, value) of the member's next records. None if its server cannot read them yet."""
    try:
        page = member.read(group_id=member.own.group_id)
    except grpc.RpcError as error:
        equal(error.code(), Code.UNAVAILABLE, str(error))
        return None
    equal(list(page.losses), [], "losses")
    rows = [(b.log, *row) for b in page.batches for row in zip(b.positions, b.slots, b.records, strict=True)]
    return sorted((position, slot, log, record.value) for log, position, slot, record in rows)


@check
def a_server_that_is_behind_never_reads_for_an_earlier_group_of_the_name(workspace):
    cluster = clusters.Cluster(workspace, flags=[*FLAGS, *CREATING]).start()
    leader = cluster.leader(60)
    client, behind = Client(leader), next(node for node in cluster.nodes if node is not leader)
    client.produce("in", b"old 0", b"old 1")
    old = Group(client).join("in", slots=1)
    client.produce("", b"stores the commit index")
    cluster.await_same_end()
    behind.terminate()
    client.delete("in")
    client.produce("in", b"new 0", b"new 1")
    new = Group(client).join("in", slots=1)
    fenced(lambda: old.move(2, request("", b"stale")))
    refused(lambda: old.read(group_id=old.own.group_id), "GROUP_NOT_FOUND", Code.NOT_FOUND)
    for node in cluster.up():
        node.kill()
    cluster.start([behind])
    for group_id in new.own.group_id, 0:
        expect(lambda group_id=group_id: at(behind, new).read(group_id=group_id), Code.UNAVAILABLE)
    old.own.slots[0].position = 2
    within(30, lambda: waiting(at(behind, old)) is None, "a stalled server does not report an end")
    cluster.start([leader]).leader(60)
    equal([row[3] for row in within(30, lambda: waiting(new), "it has caught up")], [b"new 0", b"new 1"])


@check
def a_server_reads_and_coordinates_groups_from_a_snapshot(workspace):
    cluster = clusters.Cluster(workspace, flags=[*FLAGS, *CREATING]).start()
    leader = cluster.leader(60)
    client, behind = Client(leader), next(node for node in cluster.nodes if node is not leader)
    client.produce("in", b"0", b"1")
    members = [Group(client, name).join(log, slots=1, max_attempts=2, dead_letter_log="default")
               for name, log in [("one", "in"), ("several", "in*")]]
    behind.terminate()
    client.produce_all(request("other", b"x"), request("in", b"2", b"3"))
    for member in members:
        member.move(member.positions()[2], request("", b"out"), error="once")
    expected = [waiting(member) for member in members]
    pack(client, *cluster.up())
    cluster.start([behind])
    for member, rows in zip(members, expected, strict=True):
        at(behind, member)
        equal(within(60, lambda member=member: waiting(member), "it has the records"), rows)
    within(60, lambda: "a snapshot has replaced its log" in behind.log(), "it has installed a snapshot")
    cluster.client("cluster", "health", "--wait", "--timeout", "60s")
    rpc.ClusterStub(client.channel).TransferLeadership(pb.TransferLeadershipRequest(to_id=behind.id), timeout=60)
    within(30, lambda: cluster.leader() is behind, "it leads")
    for member in members:
        member.move(member.own.slots[0].position, error="twice")
        member.copy("default", 9)
    equal(Client(behind).read(""), [b"out", b"out", b"2", b"3", b"2", b"3"])
    true(cluster.verify()["same"], "all have the same records")


@check
def positions_name_the_same_records_after_packing_and_restore(workspace):
    cluster, node, client = single(workspace, *CREATING)
    dice, logs, keys = random.Random(3), ["default", "in-a", "in-b", "gone", "other"], {}
    client.produce("clock", *[b"tick"] * 8)
    writer = Group(client, "writer").join("clock", slots=1)
    for turn in range(8):
        appends = [pb.ProduceRequest(log=log) for log in dice.sample(logs, 4)]
        for append in appends:
            for _ in range(dice.randint(2, 3)):
                record = append.records.add(key=dice.choice([b"", b"k", b"l"]), value=b"%d" % len(keys))
                keys[record.value] = record.key
        writer.move(turn + 1, *appends)
    client.delete("gone")
    for log in "default", "in-a":
        client.truncate(log, 1)
    expected = {}
    for name in "key", "log":
        member = Group(client, name).join("default", "in-*", slots=5, by_log=name == "log", max_attempts=1, dead_letter_log=name)
        rows = expected[name] = waiting(member)
        equal(sorted(row[3] for row in rows), sorted(value for log in logs[:3] for value in client.read(log)))
        for _, slot, log, value in rows:
            equal(slot, crc32c(name == "key" and keys[value] or log.encode()) % 5, "slot")
    pack(client, node)
    client = restore(cluster, node)
    for name, rows in expected.items():
        member = Group(client, name).join()
        equal((waiting(member), member.show().lag), (rows, len(rows)))
        for position, slot, _, _ in rows:
            member.commit(step(member.own.slots[slot], position, error="no"))
        equal((client.read(name), waiting(member)), ([row[3] for row in rows], []))


@check
def a_group_without_named_logs_survives_retention_and_restore(workspace):
    cluster, node, client = single(workspace)
    client.produce("", bytes(MIB // 4))
    member, oldest = Group(client).join("default", slots=1), files(node, "*.store")[0]
    client.update("default", retention_records=1, retain_for_cursors=pb.TOGGLE_ON)
    for _ in range(12):
        member.copy("default", 1)
    within(60, lambda: not oldest.exists(), "the first segment is removed")
    member.move(12, error="last")
    slot = Group(restore(cluster, node)).show().slots[0]
    equal((slot.state.position, slot.error, len(slot.record.value)), (12, "last", MIB // 4))


def only_unhandled_records_are_lost(workspace, by_retention):
    cluster, node, client = single(workspace, *CREATING)
    starts = {"default": 2 if by_retention else 4, "inside": 1, "between": 2, "emptied": 4, "deleted": 4}
    for _ in range(2):
        client.produce_all(*(request(log, b"a", b"b") for log in [*starts, "other"]))
    groups = {log: stopped_around(client, log, start - 1) for log, start in starts.items()}
    for log, start in starts.items():
        if log == "deleted":
            client.delete(log)
        elif by_retention and start < 4:
            client.update(log, retention_records=4 - start)
            within(60, lambda log=log, start=start: client.offsets(log)[0] == start, "retention has moved the start")
        else:
            client.truncate(log, start)
    pack(client, node)
    client = restore(cluster, node)
    expected = {log: [[], [(log, "LOG_DELETED" if log == "deleted" else "OFFSET_TRUNCATED")]] for log in starts}
    equal({log: losses(client, names) for log, names in groups.items()}, expected)


@check
def a_stopped_group_loses_only_unhandled_records_to_requests(workspace):
    only_unhandled_records_are_lost(workspace, by_retention=False)


@check
def a_stopped_group_loses_only_unhandled_records_to_retention(workspace):
    only_unhandled_records_are_lost(workspace, by_retention=True)


@check
def forgotten_logs_are_a_loss_only_for_groups_that_missed_their_records(workspace):
    cluster, node, client = single(workspace, *CREATING)
    client.produce("in", b"0", b"1")
    names = stopped_around(client, "in", 1)
    client.produce("other", b"0")
    for log in "in", "other":
        client.delete(log)
    for _ in range(32):
        for method, message in (client.logs.CreateLog, pb.CreateLogRequest), (client.logs.DeleteLog, pb.DeleteLogRequest):
            for call in [method.future(message(name=f"other-{number}"), timeout=60) for number in range(128)]:
                call.result()
    equal(losses(client, names), [[], [("", "LOG_DELETED")]], "in segments")
    pack(client, node)
    equal(losses(restore(cluster, node), names), [[], [("", "LOG_DELETED")]], "after packing")


if __name__ == "__main__":
    checks.give_up_after(900)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
