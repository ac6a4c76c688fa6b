"""What operators of consumer groups are told: previews of resets, alarms, notes, and a dead-letter log that is gone.

group_operators.py [CHECK ...]
"""

import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import HANG, equal, true
from harness.clients import web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.storage.offlinetools import single
from harness.workers.deadletters import Taker, alarm, blocked_at_3, denied, records
from harness.workers.groupcalls import CREATING, Group, invalid, policy, refused, step

check = checks.Checks()


@check
def good_records_go_on_without_a_usable_dead_letter_log(workspace):
    rules = "g, group", "in, consume", "in, cursor", "dead, produce"
    _, node, root = single(workspace, "--logs-auto-create", "off", *policy(workspace, "nobody", *rules))
    root.create("in")
    root.produce("in", *[b"x"] * 8)
    operator, worker = Taker(root), Taker(Client(node, "nobody"))
    operator.call("CreateGroup", config={"logs": ["in"], "slots": 2, "dead_letter_log": "dead"})
    root.delete("dead")
    true('"dead" does not exist' in operator.show().notes[0], operator.show().notes)
    worker.join().call("LeaveGroup", member_id=worker.own.member_id)
    worker.join("in", dead_letter_log="dead")
    refused(lambda: worker.call("UpdateGroup", config={"dead_letter_log": "dead"}), "LOG_NOT_FOUND", Code.NOT_FOUND)

    def give_up(position):
        bad, good = worker.own.slots
        return list(worker.commit(step(bad, 0, error="bad", never_retry=True), step(good, position)).dead_letter_slots)

    equal((give_up(4), worker.own.slots[1].position), ([], 4))
    alarm(root, "GROUP_BLOCKED", 'dead-letter log "dead" does not exist: run "distlog-client log create dead"')
    root.create("dead")
    root.update("dead", read_only=pb.TOGGLE_ON)
    equal((give_up(6), worker.own.slots[1].position), ([], 6))
    alarm(root, "GROUP_BLOCKED", '"dead" is read-only')
    root.update("dead", read_only=pb.TOGGLE_OFF)
    equal((give_up(8), root.read("dead"), list(operator.show().notes)), ([0], [b"x"], []))


@check
def the_http_port_knows_which_letters_wait_and_whose_log_is_deleted(workspace):
    _, node, client = single(workspace, *CREATING, "--listen-http", "127.0.0.1:0", *policy(workspace, "nobody", "g, group"))

    def ask(path, method="GET", who="root"):
        return web.ask(web.port(node), method, path, tls=web.context(workspace.certificate(who)))

    client.produce("in", *[b"x"] * 6)
    group = Taker(client).join("in", slots=1, dead_letter_log="dead")
    for position in range(6):
        group.reject(0, position)
    group.call("RedriveGroup", offsets=[2])
    group.call("RedriveGroup", offsets=[3], discard=True)
    equal(ask("/v1/letters?group=g&log=dead&from=1&to=5").json(),
          {"waiting": [{"from": 1, "to": 2}, {"from": 4, "to": 5}], "redriving": [{"from": 2, "to": 3}]})
    equal(ask("/v1/letters?group=g&log=in").json(), {"waiting": [], "redriving": []})
    wrong = {"group=g": 400, "log=dead": 400, "group=g&log=dead&from=2&to=1": 400, "group=h&log=dead": 404, "group=g&log=no": 404}
    equal({query: ask(f"/v1/letters?{query}").status for query in wrong}, wrong)
    equal(ask("/v1/letters?group=g&log=dead", who="nobody").status, 403)


@check
def a_member_joins_although_its_deleted_dead_letter_log_would_exceed_the_limit(workspace):
    _, _, client = single(workspace, *CREATING, "--limits-logs-per-subject", "2")
    client.produce("in", b"0")
    group = Taker(client).join("in", slots=1, dead_letter_log="dead")
    group.call("LeaveGroup", member_id=group.own.member_id)
    client.delete("dead")
    client.create("other")
    equal(list(group.join("in", dead_letter_log="dead").reject(0, 0).dead_letter_slots), [])


@check
def one_bad_record_is_named_and_an_outage_is_not_blamed_on_one(workspace):
    _, _, client = single(workspace, *CREATING)
    client.produce("in", *[b"x"] * 400)
    group, slot, position = blocked_at_3(client, "g", "in")
    for _ in range(5):
        group.commit(step(group.own.slots[slot], position, error="bad"))
    cause = 'record at offset 3 of the log "in" keeps failing in the group "g", and no other does'
    remedy = "repair the worker or what it depends on, or skip the record if it is bad"
    alarm(client, "GROUP_FAILING", f'{cause}: see "distlog-client group show g", then {remedy}')
    true(cause in group.show().notes[0], group.show().notes)
    client.produce("in", *[b"x"] * 8)
    group.commit(*(step(group.own.slots[offset % 64], offset, error="down") for offset in range(400, 408)))
    alarm(client, "GROUP_FAILING", 'in 9 of 64 slots, first at offset 3 of the log "in"')
    alarm(client, "GROUP_FAILING", "repair what its workers depend on")


@check
def the_preview_of_a_reset_counts_what_the_reset_does(workspace):
    _, node, client = single(workspace, *CREATING, *policy(workspace, "nobody", "*, group"))

    def preview(group, **start):
        found = group.call("DescribeGroup", preview_reset=start).reset_preview
        return found.skipped, found.repeated, found.skipped_blockers, found.estimated

    def unread(group):
        group.beat()
        return {record[2] for record in records(group.read())}

    keyed = [pb.Record(key=b"customer %d" % (n % 50), value=b"x") for n in range(400)]
    client.log.Produce(pb.ProduceRequest(log="in", records=keyed), timeout=HANG)
    starts = [("in", {"offset": offset}) for offset in (393, 3, 4, 0, 400)]
    starts += [("i*", {"start": start}) for start in (pb.START_EARLIEST, pb.START_NEXT)]
    for number, (source, start) in enumerate(starts):
        group, _, _ = blocked_at_3(client, f"g{number}", source)
        before, said = unread(group), preview(group, **start)
        group.call("ResetGroup", start=start)
        after = unread(group)
        equal(said, (len(before - after), len(after - before), int(3 not in after), False), f"{source} to {start}")
    refused(lambda: preview(Group(client, "g0"), offset=401), "OFFSET_OUT_OF_RANGE", Code.OUT_OF_RANGE)
    invalid(lambda: preview(group, offset=5), "one log")
    denied(lambda: preview(Group(Client(node, "nobody"), "g0")), "consume", "in")
    for _ in range(4):
        client.produce("far", *[b"x"] * 10_000)
    far = Taker(client, "far").join("far", slots=2)
    far.commit(step(far.own.slots[1], 40_000))
    skipped, *rest = preview(far, start=pb.START_NEXT)
    equal((round(skipped, -2), rest), (20_000, [0, 0, True]))


@check
def fields_without_effect_are_named(workspace):
    _, _, client = single(workspace, *CREATING)
    client.produce("in", b"0")
    group = Taker(client).join("in", max_attempts=3)
    equal(list(group.call("CreateGroup", if_not_exists=True, config={"max_attempts": 3}).notes), [])
    said = group.call("CreateGroup", if_not_exists=True, config={"max_attempts": 4, "dead_letter_log": "dead"},
                      start={"start": pb.START_NEXT})
    equal((said.lag, list(said.notes)), (1, ["The group existed, so these had no effect: start, dead_letter_log, max_attempts."]))
    equal(list(group.call("UpdateGroup", config={"session_ms": 600_000}).notes), [])
    true("Running ones keep theirs: 1" in group.call("UpdateGroup", config={"session_ms": 700_000}).notes[0], "the session")
    for start, cause in [({"start": pb.START_NEXT, "offset": 1}, "needs START_OFFSET"),
                         ({"timestamp_unix_nano": 1}, "needs START_TIMESTAMP")]:
        invalid(lambda start=start: group.call("ResetGroup", start=start), cause)
    invalid(lambda: group.call("RedriveGroup", all=True, offsets=[0]), "either")


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
