"""The service log.v1.Groups, with a stock gRPC client.

consumer_groups.py [CHECK ...]
"""

# test:

import shutil
import sys

from grpc import StatusCode as Code
from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client, request
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.operations.observations import HEALTH, samples, value
from harness.storage.offlinetools import confirm, distlogd, single
from harness.storage.packedlogs import FLAGS, MIB, crc32c
from harness.storage.packfiles import files
from harness.workers.groupcalls import CREATING, Group, fenced, invalid, refused, step

check = checks.Checks()


def join_new_history(member, client):
    """The member's session and epochs have ended with the entries that were given up."""
    member.stub, old = rpc.GroupsStub(client.channel), member.own.slots[0]
    fenced(lambda: member.move(old.position + 1, request("", b"stale")))
    true(member.join().own.slots[0].epoch > old.epoch, "a new epoch")
    return member.show()


@check
def members_at_followers_share_a_log_through_failover_and_recovery(workspace):
    cluster = clusters.Cluster(workspace, flags=FLAGS).start().await_followers()
    leader = cluster.leader(60)
    one, two = [Client(node) for node in cluster.nodes if node is not leader]
    one.create("orders")
    orders = [pb.Record(key=b"%02d" % (n % 17), value=b"%02d %d" % (n % 17, n) + bytes(9_000)) for n in range(200)]
    one.log.Produce(pb.ProduceRequest(log="orders", records=orders), timeout=60)
    first = Group(one).join("orders", slots=8)
    known = pb.HeartbeatGroupRequest(group="g", member_id=first.own.member_id, generation=first.own.generation, wait_ms=200_000)
    waiting = first.stub.HeartbeatGroup.future(known, timeout=100)
    batch = first.read(wait_ms=200_000).batches[0]
    equal(list(batch.slots), [crc32c(record.key) % 8 for record in batch.records])
    second = Group(two).join()
    equal(sum(slot.release for slot in waiting.result().slots), 4, "slots to release")
    for member in first, second, first:
        member.copy("default", 30)
    before = [list(member.beat()) for member in (first, second)]
    leader.kill()
    cluster.leader(60)
    equal([list(member.beat()) for member in (first, second)], before, "slots after the failover")
    first.call("LeaveGroup", member_id=first.own.member_id)
    fenced(lambda: first.move(200, request("", b"late")))
    equal(len(second.beat()), 8)
    within(30, lambda: second.copy("default", 50) or second.show().lag == 0, "the group is done")
    copied, sent = (sorted(values, key=lambda v: v[:2]) for values in (one.read(""), [order.value for order in orders]))
    true(copied == sent, "each order once, in the order of its key")
    survivor = cluster.leader(60)
    for node in cluster.nodes:
        node.kill()
    confirm("recover", survivor)
    cluster.start([survivor])
    equal(join_new_history(second, Client(survivor)).lag, 0)


@check
def failing_records_block_or_become_dead_letters(workspace):
    cluster, node, client = single(workspace, *CREATING, *HEALTH)
    client.produce_all(request("", b"other"), request("in-b", b"b0"), request("in-a", b"a0", b"a1", b"a2"))
    client.produce("in-b", b"b1")
    for name, source, lag in ("one", "in-a", 2), ("several", "in-*", 3):
        group = Group(client, name).join(source, slots=1, max_attempts=2, dead_letter_log="dead-" + name)
        bad = group.positions()[-lag]
        group.move(bad, error="first")
        info = group.show()
        slot = info.slots[0]
        equal((info.lag, info.blocked_slots, slot.log, slot.offset, slot.error), (lag, 1, "in-a", 1, "first"))
        equal((slot.record.value, slot.record.timestamp_unix_nano), (b"a1", info.oldest_waiting_unix_nano))
        equal(group.move(bad, error="€" * 500).slots[0].position, bad + 1)
        [letter] = next(client.stream(log="dead-" + name)).records
        added = [name, "in-a", "1", "2", "€" * 341, str(slot.record.timestamp_unix_nano)]
        equal((letter.value, [h.value.decode() for h in letter.headers]), (b"a1", added))
        equal(group.call("SkipGroupRecord", position=bad + 1).lag, lag - 2)
        equal(group.call("ResetGroup", start={"start": pb.START_NEXT}).lag, 0)
        equal(group.call("ResetGroup", start={"start": pb.START_TIMESTAMP, "timestamp_unix_nano": 1}).lag, 2 * lag - 1)
    stuck = Group(client, "stuck").join("in-a", slots=1, max_attempts=1)
    equal(stuck.move(1, error="no").slots[0].position, 1)
    status = rpc.ClusterStub(client.channel).GetStatus
    [alarm] = within(30, lambda: [a for a in status(pb.GetStatusRequest()).alarms if a.kind == "GROUP_BLOCKED"], "the alarm")
    true('offset 1 of the log "in-a"' in alarm.message, alarm.message)
    true(b"GROUP_BLOCKED" in cluster.client("cluster", "health", code=10), "the group fails health")
    equal(cluster.client("cluster", "health", "--wait", "--servers-only", says="GROUP_BLOCKED"), b"healthy\n")
    found = samples(node)
    equal([value(found, "distlog_group_" + n, group="stuck") for n in ("members", "lag_records", "blocked_slots")], [1, 2, 1])
    equal(value(found, "distlog_group_dead_letters_total", group="one"), 1)
    equal(stuck.call("SkipGroupRecord", position=1).blocked_slots, 0)
    refused(lambda: stuck.call("SkipGroupRecord", position=1), "SLOT_MOVED", Code.FAILED_PRECONDITION)
    page = stuck.stub.ListGroups(pb.ListGroupsRequest(after="one", limit=1))
    equal(([info.name for info in page.groups], page.more), (["several"], True))
    client.delete("in-a")
    refused(stuck.beat, "GROUP_NOT_FOUND", Code.NOT_FOUND)
    equal(Group(client, "several").show().lag, 2)


@check
def bad_requests_name_their_cause_and_change_nothing(workspace):
    _, _, client = single(workspace, *CREATING, "--limits-groups-per-subject", "1", "--limits-members-per-subject", "1")
    client.produce("in", b"0", b"1", b"2")
    group, new, out = Group(client).join("in", slots=2), Group(client, "new"), request("", b"x")
    slot = group.own.slots[0]

    def state():
        return group.show(), group.stub.ListGroups(pb.ListGroupsRequest()), client.names(), client.offsets("")

    before = state()
    invalid(lambda: Group(client, "a b").join("in"), "group name")
    invalid(new.join, "config.logs")
    invalid(lambda: new.join("*a"), "prefix")
    invalid(lambda: new.join("in", slots=1025), "1 to 1024")
    invalid(lambda: new.join("in", session_ms=1), "session_ms")
    invalid(lambda: new.join("in*", dead_letter_log="in-dead"), "part of the source")
    invalid(lambda: new.join("in*", start={"offset": 1}), "one log")
    invalid(lambda: new.join("in", start={"start": pb.START_CURSOR}), "start.start")
    invalid(group.commit, "progress")
    invalid(lambda: group.commit(step(slot, 1), step(slot, 2)), "another slot")
    invalid(lambda: group.commit(pb.GroupProgress(slot=2**32 - 1)), "slots 0-1")
    invalid(lambda: group.commit(pb.GroupProgress(from_position=1)), "before from_position")
    invalid(lambda: group.move(0, out), "no slot advances")
    invalid(lambda: group.move(1, out, out), "same log")
    invalid(lambda: group.move(1, out, request("empty")), "no record")
    invalid(lambda: group.move(1, request("", b"x", producer_id=1)), "producer_id")
    invalid(lambda: group.move(1, error="of the other slot"), "record of slot 0")
    invalid(lambda: group.move(2**64 - 1, attempt=True), "record of slot 0")
    invalid(lambda: group.call("SkipGroupRecord", slot=2), "slots 0-1")
    refused(lambda: group.move(4, out), "OFFSET_OUT_OF_RANGE", Code.OUT_OF_RANGE)
    refused(lambda: group.call("ResetGroup", start={"offset": 4}), "OFFSET_OUT_OF_RANGE", Code.OUT_OF_RANGE)
    refused(lambda: group.move(1, out, request("in", b"x", expected_offset=0)), "OFFSET_MISMATCH", Code.FAILED_PRECONDITION)
    refused(lambda: new.join("none"), "LOG_NOT_FOUND", Code.NOT_FOUND)
    refused(lambda: new.call("JoinGroup", config={"logs": ["in"]}, group_id=1), "GROUP_NOT_FOUND", Code.NOT_FOUND)
    refused(lambda: new.call("DeleteGroup"), "GROUP_NOT_FOUND", Code.NOT_FOUND)
    refused(lambda: group.call("CreateGroup"), "GROUP_EXISTS", Code.ALREADY_EXISTS)
    refused(lambda: group.join("default", dead_letter_log="dead"), "GROUP_MISMATCH", Code.FAILED_PRECONDITION)
    refused(lambda: group.join(slots=3), "GROUP_MISMATCH", Code.FAILED_PRECONDITION)
    refused(lambda: group.join(max_attempts=9), "SUBJECT_LIMIT", Code.RESOURCE_EXHAUSTED)
    refused(lambda: new.call("CreateGroup", config={"logs": ["in"]}), "SUBJECT_LIMIT", Code.RESOURCE_EXHAUSTED)
    equal(state(), before)


@check
def each_right_is_checked(workspace):
    rules = ["own*, group", "in-*, consume", "in-*, cursor", "in-secret, consume, deny", "out, produce", "seen, consume"]
    policy = workspace.path / "policy.csv"
    policy.write_text((servers.REPOSITORY / "certs" / "policy.csv").read_text() + "".join(f"p, nobody, {r}\n" for r in rules))
    cluster = clusters.Cluster(workspace, flags=[*FLAGS, "--acl-policy", str(policy)]).start_without_timeouts()
    leader = cluster.leader(60)
    root, user = Client(leader), Client(next(node for node in cluster.nodes if node is not leader), "nobody")
    for log in "in-a", "in-secret", "out", "seen":
        root.create(log)
        root.produce(log, b"x")

    def denied(call, action, name):
        details = expect(call, Code.PERMISSION_DENIED).info.metadata
        equal((details["action"], details["object"]), (action, name))

    secret = Group(root, "other").join("in-*", slots=1).positions()[1]
    for method in "Join", "Heartbeat", "Commit", "Leave", "Create", "Describe", "Reset", "Delete":
        denied(lambda method=method: Group(user, "other").call(method + "Group"), "group", "other")
    group = Group(user, "own")
    denied(lambda: group.join("in*"), "consume", "in*")
    denied(lambda: group.join("seen"), "cursor", "seen")
    denied(lambda: group.join("in-a", dead_letter_log="seen"), "produce", "seen")
    Group(root, "own").call("CreateGroup", config={"logs": ["in-*"], "slots": 1, "dead_letter_log": "out"})
    group.join("in-*", max_attempts=1)
    denied(lambda: group.move(secret, request("", b"x")), "produce", "default")
    denied(lambda: group.move(secret, error="copy it"), "consume", "in-secret")
    equal(root.offsets("out"), (0, 1))
    Group(root, "own-2").join("in-secret", slots=1).move(0, error="quotes the record")
    foreign = Group(user, "own-2")
    slot = foreign.show().slots[0]
    equal((slot.state.attempts, slot.error, slot.HasField("record")), (1, "", False))
    for method in "JoinGroup", "ResetGroup", "SkipGroupRecord":
        denied(lambda method=method: foreign.call(method), "consume", "in-secret")
    equal([info.name for info in group.stub.ListGroups(pb.ListGroupsRequest()).groups], ["own", "own-2"])


@check
def retention_keeps_what_a_group_needs(workspace):
    _, _, client = single(workspace, *CREATING)
    for log, source in ("one", "one"), ("some", "so*"), ("default", "def*"):
        for _ in range(6):
            client.produce(log, b"x")
        group = Group(client, log).join(source, slots=1)
        group.move(group.positions()[2])
        client.update(log, retention_records=1, retain_for_cursors=pb.TOGGLE_ON)
    logs = "one", "some", "default"
    within(30, lambda: all(client.offsets(log)[0] for log in logs), "retention runs")
    equal([client.offsets(log) for log in logs], [(2, 6)] * 3)
    client.truncate("one", 3)
    equal(Group(client, "one").show().lost, 1)
    for log in logs:
        Group(client, log).call("DeleteGroup")
    within(30, lambda: all(client.offsets(log) == (5, 6) for log in logs), "the holds end")


@check
def groups_survive_packing_and_restore_with_new_epochs(workspace):
    cluster, node, client = single(workspace, *CREATING)
    client.produce("in", b"0", b"1", b"2", b"3")
    client.create("busy", retention_records=1)
    group = Group(client).join("in*", slots=1)
    positions = group.positions()
    group.move(positions[1], request("", b"a"))
    group.move(positions[2], request("out", b"b"), request("", b"b"), error="blocked")
    oldest = files(node, "*.store")[0]
    for _ in range(24):
        client.produce("busy", bytes(MIB // 2))
    within(60, lambda: not oldest.exists(), "the first segment is packed")
    group.move(positions[3], request("out", b"c"), request("", b"c"), error="blocked")
    cluster.client("backup", str(workspace.path / "backup"))
    group.call("ResetGroup")
    group.beat()
    node.terminate()
    distlogd("verify", node.data)
    shutil.rmtree(node.data)
    distlogd("restore", workspace.path / "backup", "--data-dir", node.data)
    client = Client(cluster.start().leader(60))
    info = join_new_history(group, client)
    equal((info.lag, info.slots[0].record.value, group.positions()), (1, b"3", positions[3:]))
    equal((client.read(""), client.read("out")), ([b"a", b"b", b"c"], [b"b", b"c"]))


if __name__ == "__main__":
    checks.give_up_after(900)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
