"""Dead letters, redrive and pause in the service log.v1.Groups, with a stock gRPC client.

dead_letters.py [CHECK ...]
"""

import signal
import sys

from grpc import StatusCode as Code
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2 as pb
from harness.operations.observations import HEALTH, samples, value
from harness.storage.offlinetools import single
from harness.storage.packedlogs import MIB
from harness.workers.deadletters import Taker, alarm, denied, records
from harness.workers.groupcalls import CREATING, Group, fenced, invalid, policy, refused, step

check = checks.Checks()


@check
def letters_come_back_once_as_they_were_through_a_failover(workspace):
    cluster = clusters.Cluster(workspace, flags=[*CREATING, *clusters.CALM]).start().await_followers()
    leader = cluster.leader(HANG)
    client = Client(next(node for node in cluster.nodes if node is not leader))
    headers = [{"name": "trace", "value": b"t"}, {"name": "distlog-log", "value": b"its own"}]
    orders = [pb.Record(key=b"k%d" % n if n % 2 else b"", value=b"%d" % n, headers=headers) for n in range(6)]
    client.log.Produce(pb.ProduceRequest(log="in", records=orders), timeout=HANG)
    one, several = (Taker(client, name).join(source, slots=3, dead_letter_log="dead")
                    for name, source in [("1", "in"), ("2", "i*")])
    sent = {}
    for group in one, several:
        sent[group] = records(group.read(wait_ms=60_000))
        for record, position in zip(sent[group], group.positions(), strict=True):
            equal(list(group.reject(record[1], position).dead_letter_slots), [record[1]])
    real = next(client.stream(log="dead")).records[0]
    client.log.Produce(pb.ProduceRequest(log="dead", records=[{"value": b"forged", "headers": real.headers}]), timeout=HANG)
    equal(one.call("RedriveGroup", offsets=[4, 1, 4]).count, 2)
    for offset in 1, 6, 12, 2**64 - 1:
        refused(lambda o=offset: one.call("RedriveGroup", offsets=[0, o]), "NOT_A_DEAD_LETTER", Code.FAILED_PRECONDITION)
    equal([(slot.release, slot.redrive_end) for slot in one.beat()], [(False, 0)] * 3, "a member of 1.1 sees nothing")
    true("Upgrade the members" in one.show().notes[0], one.show().notes)
    one.take()
    equal([group.call("RedriveGroup", all=True).count for group in (one, one, several)], [4, 0, 6])
    leader.kill()
    cluster.leader(HANG)
    positions = [slot.state.position for slot in one.show().slots]
    one.call("LeaveGroup", member_id=one.own.member_id)
    equal([slot.position for slot in one.join().own.slots], positions, "such a member takes over in the source")
    equal(one.drain(), [sent[one][n] for n in (1, 4, 0, 2, 3, 5)])
    equal(several.drain(), sent[several])
    equal([slot.position for slot in one.own.slots], positions)
    equal((one.show().redriving, one.show().dead_letters_waiting, client.offsets("in")), (0, 0, (0, 6)))


@check
def redriven_letters_fail_again_are_skipped_or_are_lost(workspace):
    _, node, client = single(workspace, *CREATING, *HEALTH)
    client.produce("in", *(b"%d" % n for n in range(8)))
    group = Taker(client).join("in", slots=1, dead_letter_log="dead")
    client.delete("dead")
    group.reject(0, 1, request("dead", b"an output"))
    for position in range(2, 6):
        group.reject(0, position)
    equal(group.call("RedriveGroup", offsets=[5], discard=True).group.dead_letters_waiting, 4)
    equal(group.call("RedriveGroup", all=True).group.redriving, 4)
    client.update("dead", retention_records=1, retain_for_cursors=pb.TOGGLE_ON)
    equal(within(HANG, lambda: client.offsets("dead")[0], "retention runs"), 1)
    group.take()
    group.reject(0, 0)
    group.move(1, error="again")
    slot = group.show().slots[0]
    equal((slot.log, slot.offset, slot.record.value, slot.state.position, slot.redrive_position), ("in", 2, b"2", 6, 1))
    group.call("SkipGroupRecord", position=6, redrive_position=1)
    refused(lambda: group.call("SkipGroupRecord", position=6, redrive_position=1), "SLOT_MOVED", Code.FAILED_PRECONDITION)
    client.truncate("dead", 4)
    group.beat()
    equal([loss.records for loss in group.letters().losses], [1])
    equal(value(samples(node), "distlog_group_dead_letters_waiting", group="g"), 1)
    group.call("RedriveGroup", all=True)
    equal([record[2:6] for record in group.drain()], [(4, b"", b"4", []), (1, b"", b"1", [])])
    client.truncate("in", 8)
    for _ in range(2):
        equal([loss.records for loss in group.read().losses], [2])
    group.move(8)
    equal([value(samples(node), "distlog_group_" + name, group="g") for name in ("lost_records", "missed_records_total")], [0, 3])


@check
def the_largest_letters_are_stored_and_come_back(workspace):
    _, _, client = single(workspace, *CREATING, "--logs-max-record-bytes", "3MiB")
    values = [bytes([n]) * 3 * MIB for n in range(6)]
    for each in values:
        client.produce("in", each)
    group = Taker(client).join("in", slots=6, dead_letter_log="dead", max_attempts=1)
    steps = [step(slot, slot.slot, error="e" * 1024) for slot in group.own.slots]
    equal(list(group.commit(*steps, appends=[request("out", values[0])]).dead_letter_slots), list(range(6)))
    fenced(lambda: group.commit(*steps, appends=[request("out", values[0])]))
    equal((group.call("RedriveGroup", all=True).count, client.offsets("out")), (6, (0, 1)))
    true([record[4] for record in group.drain()] == values, "each comes back whole")


@check
def a_dead_letter_log_reveals_no_denied_record(workspace):
    rules = ["*, group", "app-*, consume", "app-*, cursor", "app-secret, consume, deny", "mine, produce", "mine, consume",
             "safe, produce", "shown, consume"]
    _, node, root = single(workspace, *CREATING, *policy(workspace, "nobody", *rules))
    user = Client(node, "nobody")
    root.create("mine")
    spy = Taker(user)
    spy.call("CreateGroup", config={"logs": ["app-*"], "slots": 1, "dead_letter_log": "mine"})
    for log in "app-open", "app-later", "app-secret":
        root.produce(log, log.encode())
    for method in "JoinGroup", "CreateGroup", "UpdateGroup":
        denied(lambda method=method: spy.call(method, config={"dead_letter_log": "mine"}), "consume", "app-secret")
    policy(workspace, "nobody", *rules, "app-later, consume, deny")
    node.signal(signal.SIGHUP)
    within(HANG, lambda: not may_read(user, "app-later"), "the new rule holds")
    worker = Taker(root).join(dead_letter_log="mine")
    positions = worker.positions()
    equal([len(worker.reject(0, position).dead_letter_slots) for position in positions], [1, 0, 0])
    equal(user.read("mine"), [b"app-open"])
    true('"nobody", who has named that log' in worker.show().notes[0], worker.show().notes)
    alarm(root, "GROUP_BLOCKED", "app-secret")
    alarm(root, "GROUP_BLOCKED", "group set g --dead-letter-log mine")
    worker.call("UpdateGroup", config={"dead_letter_log": "safe"})
    worker.reject(0, positions[2])
    denied(lambda: spy.call("RedriveGroup", all=True), "consume", "safe")
    worker.call("UpdateGroup", config={"dead_letter_log": "shown"})
    denied(lambda: spy.call("RedriveGroup", all=True), "consume", "safe")
    equal(worker.call("RedriveGroup", all=True).count, 2)
    worker.take()
    spy.own = worker.own
    denied(spy.letters, "consume", "app-secret")
    Group(root, "other").join("app-secret")
    for method, fields in ("UpdateGroup", {"pause": True}), ("RedriveGroup", {"all": True}):
        denied(lambda m=method, f=fields: Group(user, "other").call(m, **f), "consume", "app-secret")


def may_read(client, log):
    return client.log.Consume.future(pb.ConsumeRequest(log=log), timeout=HANG).code() == Code.OK


@check
def outages_and_hanging_workers_raise_alarms(workspace):
    _, _, client = single(workspace, *CREATING)
    client.produce("in", *[b"x"] * 20)
    hung = Taker(client, "hung").join("in", slots=2)
    hung.commit(step(hung.own.slots[0], 8), step(hung.own.slots[1], 4))
    fenced(lambda: hung.say(busy_ms=hung.own.processing_limit_ms + 1))
    group = Taker(client).join("in", slots=2, dead_letter_log="dead", max_attempts=5)
    equal(group.call("UpdateGroup", clear_max_attempts=True).config.max_attempts, 0)
    for _ in range(6):
        group.move(0, error="down")
    group.commit(step(group.own.slots[1], 1))
    true(group.show().failing, "passing the records of another slot is no success")
    alarm(client, "GROUP_FAILING", '"g"')
    for position in 2, 4, 6, 8, 10, 12, 14, 16:
        group.commit(step(group.own.slots[1], position))
        equal((group.show().failing, group.show().dead_letters), (False, 0))
        group.move(0, error="bad")
    equal(group.show().dead_letters, 1)
    alarm(client, "GROUP_BLOCKED", '"hung"')
    true('The oldest suspect is offset 5 of "in"' in hung.show().notes[0], hung.show().notes)
    equal(hung.call("SkipGroupRecord", slot=1, position=4).slots[1].state.position, 6)


@check
def pausing_and_leaving_take_slots_away_after_their_release(workspace):
    _, _, client = single(workspace, *CREATING)
    client.produce("in", b"0", b"1")
    first = Taker(client).join("in", slots=2)
    true(first.call("UpdateGroup", pause=True).paused, "paused")
    first.move(1, request("out", b"handled before the pause"))
    first.release()
    second = Taker(client).join()
    equal((len(first.own.slots), len(second.own.slots), second.own.group_paused), (0, 0, True))
    first.call("UpdateGroup", resume=True, config={"processing_limit_ms": 777_000})
    equal((len(first.beat()), len(second.beat()), second.own.processing_limit_ms), (1, 1, 777_000))
    first.say(leaving=True)
    first.release()
    equal((len(first.beat()), [slot.position for slot in second.beat()]), (0, [1, 0]))
    invalid(lambda: first.call("UpdateGroup", pause=True, resume=True), "cannot be combined")
    invalid(lambda: first.call("UpdateGroup", config={"dead_letter_log": "in"}), "part of the source")
    invalid(lambda: first.call("RedriveGroup"), "either")
    invalid(lambda: second.move(1, never_retry=True), "need `error`")
    invalid(lambda: second.move(1, error="later", retry_after_ms=2**32 - 1), "7 days")
    refused(lambda: first.call("UpdateGroup", config={"slots": 3}), "GROUP_MISMATCH", Code.FAILED_PRECONDITION)
    refused(lambda: Group(client, "none").call("UpdateGroup", config={"logs": ["in"]}), "GROUP_NOT_FOUND", Code.NOT_FOUND)


@check
def a_live_member_keeps_an_idle_log(workspace):
    _, _, client = single(workspace, *CREATING)
    for log in "in", "unused":
        client.produce(log, b"x")
    group = Group(client).join("in")
    client.update("in", expire_idle_ms=1_000)
    client.update("unused", expire_idle_ms=2_000)
    within(HANG, lambda: "unused" not in client.names()[0], "a log without members expires")
    equal(group.show().lag, 1)
    group.call("LeaveGroup", member_id=group.own.member_id)
    within(HANG, lambda: "in" not in client.names()[0], "the log expires after its last member")


@check
def only_successes_that_the_owner_began_after_a_failure_count(workspace):
    _, _, client = single(workspace, *CREATING)
    client.produce("in", *[b"x"] * 32)
    onset = Taker(client, "onset").join("in", slots=8, dead_letter_log="dead")
    onset.move(0, error="down")
    for slot in range(1, 8):
        onset.commit(step(onset.own.slots[slot], 32))
        onset.move(0, error="down")
    client.produce("in", b"x")
    for slot in range(1, 5):
        equal(onset.show().dead_letters, 0)
        client.produce("in", b"new")
        onset.commit(step(onset.own.slots[slot], 33 + slot))
        onset.move(0, error="bad")
    equal(onset.show().dead_letters, 1)
    sick, well = (Taker(client, "sick").join("in", slots=2, dead_letter_log="dead") for _ in range(2))
    sick.release()
    well.beat()
    for position in range(2, 32, 2):
        sick.move(0, error="down")
        well.move(position)
    equal((sick.show().dead_letters, sick.show().failing), (0, True))


@check
def a_reset_takes_back_the_letters_whose_records_come_again(workspace):
    _, _, client = single(workspace, *CREATING)
    client.produce("in", *(b"%d" % n for n in range(6)))
    groups = [Taker(client, name).join(source, slots=1, dead_letter_log=name) for name, source in [("1", "in"), ("2", "i*")]]
    for group in groups:
        for position in group.positions():
            group.reject(0, position)
        for offsets in [4], [1, 2]:
            group.call("RedriveGroup", offsets=offsets)
    info = groups[0].call("ResetGroup", start={"offset": 4})
    equal((info.dead_letters_waiting, info.redriving), (2, 2))
    client.truncate("in", 2)
    for group in groups:
        equal(group.call("ResetGroup", start={"start": pb.START_EARLIEST}).lag, 5)
        group.call("RedriveGroup", all=True)
        equal([record[2] for record in group.drain() + records(group.read())], [1, 0, 2, 3, 4, 5])


@check
def a_handled_letter_does_not_wait_for_other_slots(workspace):
    _, node, client = single(workspace, *CREATING, *HEALTH)
    client.produce("in", b"0", b"1")
    group = Taker(client).join("in", slots=2, dead_letter_log="dead")
    group.reject(0, 0)
    group.commit(step(group.own.slots[1], 1, error="later", retry_after_ms=600_000))
    equal(group.call("RedriveGroup", all=True).group.lag, 2)
    equal(value(samples(node), "distlog_group_lag_records", group="g"), 2)
    equal((len(group.drain()), group.show().redriving, group.show().lag), (1, 0, 1))
    client.truncate("dead", 1)
    group.call("UpdateGroup", resume=True)
    group.take()
    equal(([slot.redrive_end for slot in group.own.slots], list(group.letters().losses)), ([0, 0], []))


@check
def passing_the_records_of_others_leaves_a_slot_suspect(workspace):
    _, _, client = single(workspace, *CREATING)
    client.produce("in", *[b"x"] * 9)
    group = Taker(client)

    def restart():
        group.own = group.call("JoinGroup", member_name="w", config={"logs": ["in"], "slots": 3})

    restart()
    restart()
    group.commit(step(group.own.slots[0], 3), step(group.own.slots[1], 1))
    restart()
    equal([slot.isolated for slot in group.own.slots], [False, True, True])
    true('The oldest suspect is offset 1 of "in"' in group.show().notes[0], group.show().notes)
    group.commit(step(group.own.slots[1], 1, attempt=True))
    restart()
    true('"group skip" on slot 1' in group.show().notes[0], group.show().notes)


@check
def letters_hold_their_log(workspace):
    _, _, client = single(workspace, *CREATING)
    client.produce("in", b"0", b"1", b"2")
    for name in "queued", "held", "free":
        group = Taker(client, name).join("in", slots=1, dead_letter_log=name)
        for position in range(3):
            group.reject(0, position)
        group.call("RedriveGroup", offsets=[0], discard=name != "queued")
        group.call("LeaveGroup", member_id=group.own.member_id)
    client.update("queued", expire_idle_ms=1_000)
    client.update("held", expire_idle_ms=1_000, retention_records=1, retain_for_cursors=pb.TOGGLE_ON)
    client.update("free", expire_idle_ms=2_000)
    within(HANG, lambda: "free" not in client.names()[0], "a log whose letters only wait expires")
    equal((client.offsets("queued"), client.offsets("held")), ((0, 3), (1, 3)))


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
