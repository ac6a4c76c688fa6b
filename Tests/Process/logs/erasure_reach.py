"""An erasure reaches the copies that distlog makes of a record, fails for those that it cannot reach, and spares other people.

    erasure_reach.py [CHECK ...]
"""

import itertools
import json
import re
import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients import web
from harness.clients.erasing import erase, event, expect_on, open_erasures, secret, stored, write
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas, rawkafka
from harness.kafka.rawtransactions import Producer
from harness.workers.groupcalls import Group, refused

check = checks.Checks()


def give_up(client, source, letters, count):
    """A group puts the first records of `source` into `letters`."""
    group = Group(client, f"{source}-{letters}").join(source, slots=1, dead_letter_log=letters)
    for position in group.positions()[:count]:
        group.move(position, error="no", never_retry=True)
    return group


def values(client, *logs):
    return [[value for _, _, value in stored(client, log)] for log in logs]


def counts(answer):
    return {log.name: log.records for log in answer.logs}


@check
def the_letters_of_a_log_go_with_it(cluster):
    client = Client(cluster.leader())
    for log in "orders", "payments", "failed", "hopeless":
        client.create(log)
    write(client, "orders", event(b"ada", b"0"), event(b"bob", b"1"), event(b"cy", b"2", b"vip"), event(b"dee", b"3"))
    write(client, "payments", event(b"ada", b"paid"), event(b"eve", b"paid too"))
    former = give_up(client, "orders", "failed", 4)
    former.call("LeaveGroup", member_id=former.own.member_id)
    former.call("DeleteGroup")
    give_up(client, "payments", "failed", 2)
    give_up(client, "failed", "hopeless", 6)
    # No group has written this letter.
    client.create("forged")
    write(client, "forged", *next(iter(client.stream(log="failed", offset=0))).records[:1])
    client.truncate("orders", 2)

    equal(counts(erase(client, "orders", keys=[b"ada"])), {"failed": 1, "hopeless": 1})
    equal(counts(erase(client, "orders", offsets=[1])), {"failed": 1, "hopeless": 1})
    equal(counts(erase(client, "orders", tags=[b"vip"])), {"orders": 1, "failed": 1, "hopeless": 1})
    left = [b"3", b"paid", b"paid too"]
    equal(values(client, "orders", "failed", "hopeless", "forged"), [[b"3"], left, left, [b"0"]])

    client.delete("orders")
    equal(counts(erase(client, "orders", keys=[b"dee"], dry_run=True)), {"failed": 1, "hopeless": 1})
    client.create("orders")
    write(client, "orders", *[event(b"new", b"-")] * 4)
    client.create("late")
    give_up(client, "hopeless", "late", 3)
    equal(counts(erase(client, "orders", offsets=[3])), {"orders": 1}, "what an offset of the later log reaches")


@check
def a_long_chain_of_letters_is_followed_exactly_and_past_a_deleted_log(cluster):
    client, chain = Client(cluster.leader()), ["link1", "link2", "link3", "link4"]
    for log in "left", "right", *chain:
        client.create(log)
    for log in "left", "right":
        write(client, log, event(b"ada", log.encode()), event(b"bob", log.encode()))
        give_up(client, log, "link1", 2)
    for source, letters in itertools.pairwise(chain):
        give_up(client, source, letters, 4)
    for log in chain[:3]:
        client.delete(log)
    equal(counts(erase(client, "left", keys=[b"ada"])), {"left": 1, "link4": 1})
    equal(counts(erase(client, "right", offsets=[1])), {"right": 1, "link4": 1})
    equal([record[1:] for record in stored(client, "link4")], [(b"bob", b"left"), (b"ada", b"right")])


@check
def the_letter_of_an_erasures_tombstone_lacks_its_key(cluster):
    client, key = Client(cluster.leader()), secret("tombstone")
    client.create("strict", compact=pb.TOGGLE_ON)
    client.create("strict-failed")
    write(client, "strict", event(key, b"0"))
    group = give_up(client, "strict", "strict-failed", 0)
    erase(client, "strict", keys=[key])
    repeat = erase(client, "strict", keys=[key], dry_run=True)
    equal((repeat.records, repeat.matches), (0, [0]), "what a repeat finds")
    equal(list(group.move(1, error=b"no value for " + key, never_retry=True).dead_letter_slots), [0])
    (answer,) = (each for each in client.stream(log="strict-failed", offset=0, stop=pb.STOP_END) if each.records)
    true(key not in answer.SerializeToString(), "the letter has the key")


@check
def letters_are_found_by_the_offsets_of_a_partition_or_the_default_log(cluster):
    client = Client(cluster.leader())
    cluster.create("split", 2)
    client.create("split-failed")
    for log in "split@0", "split@1":
        write(client, log, event(b"ada", log.encode()))
    offset = write(client, "", event(b"ada", b"default")).offset
    group = Group(client, "split").join("split", "default", slots=1, dead_letter_log="split-failed")
    for position in group.positions():
        group.move(position, error="no", never_retry=True)
    equal(counts(erase(client, "split@0", offsets=[0])), {"split@0": 1, "split-failed": 1})
    equal(counts(erase(client, "default", offsets=[offset], allow_incomplete=True)), {"split-failed": 1})
    equal(values(client, "split-failed"), [[b"split@1"]])
    equal(counts(erase(client, "split", keys=[b"ada"])), {"split@1": 1, "split-failed": 1})


@check
def letters_in_a_log_without_the_right_fail_the_erasure(cluster):
    client, clerk = Client(cluster.leader()), Client(cluster.leader(), "nobody")
    for log in "own", "foreign":
        client.create(log)
    write(client, "own", event(b"ada", b"0"), event(b"bob", b"1"))
    give_up(client, "own", "foreign", 1)
    equal(erase(clerk, "own", keys=[b"bob"]).records, 1)
    failure = expect(lambda: erase(clerk, "own", keys=[b"ada"]), Code.FAILED_PRECONDITION)
    equal((failure.info.reason, failure.info.metadata["logs"], failure.info.metadata["records"]),
          ("ERASURE_INCOMPLETE", "foreign", "1"))
    equal(values(client, "own", "foreign"), [[], [b"0"]])
    own = pb.ListErasuresRequest(id=int(failure.info.metadata["erasure"]))
    erase(client, deleted=True, now=True)
    within(90, lambda: not clerk.logs.ListErasures(own, timeout=HANG).erasures, "the sweep")
    true("incomplete" in clerk.logs.ListErasures(own, timeout=HANG).remains, "the finished erasure passes for complete")
    within(10, lambda: "it is incomplete" in cluster.leader().log(), "its line says so")


@check
def jobs_are_cancelled_and_swept(cluster):
    client, words = Client(cluster.leader()), [secret("ada"), secret("job"), secret("error")]
    cluster.client("queue", "create", "q.mail", "--max-attempts", "1")
    write(client, "q.mail", event(words[0], words[1]))
    queues, worker = rpc.QueuesStub(client.channel), {"queue": "q.mail", "worker": "w", "instance": b"1"}
    taken = queues.WorkQueue(pb.WorkQueueRequest(wait_ms=60_000, **worker), timeout=HANG)
    queues.WorkQueue(pb.WorkQueueRequest(receipt=taken.receipt, results=[{"error": words[2]}], leave=True, **worker),
                     timeout=HANG)
    expect_on([cluster.leader()], words, present=True)
    delayed = event(words[0], words[1])
    delayed.headers.add(name="distlog-delay", value=b"1h")
    write(client, "q.mail", event(words[0], words[1]), delayed, event(b"bob", b"stays"), event(b"cy", b"-", b"vip"))
    equal(counts(erase(client, "q.*", keys=words[:1], dry_run=True)), {"q.mail": 3})
    answer = erase(client, "q.*", keys=words[:1], now=True)
    equal((counts(answer), answer.erasure.records), ({"q.mail": 3}, 3))
    cluster.client("queue", "schedule", "set", "q.mail", "yearly", "--cron", "@yearly", "-H", "distlog-tag=vip")
    cluster.client("erase", "q.mail", "--tag", "vip", "--yes", "--now", code=10, says="queue schedule delete q.mail yearly")
    shown = json.loads(cluster.client("-o", "json", "queue", "show", "q.mail"))
    equal(([shown[state] for state in ("ready", "delayed", "dead")], values(client, "q.mail")), ([1, 0, 0], [[b"stays"]]))
    last = erase(client, deleted=True, now=True).erasure
    within(90, lambda: not open_erasures(client, id=last.id), "the sweep")
    expect_on(cluster.nodes, words, present=False)
    cluster.client("queue", "delete", "q.mail", "--yes")


@check
def a_record_in_the_default_log_fails_the_erasure_with_the_step_that_removes_it(cluster):
    client = Client(cluster.leader())
    client.create("diary")
    write(client, "diary", event(b"ida", b"0"))
    first = write(client, "", event(b"bob", b"0"), event(b"ida", b"1"), event(b"bob", b"2")).offset
    equal(erase(client, "*", keys=[b"none"]).skipped, [])
    step = f"log truncate default --before {first + 2}"
    answer = web.ask(cluster.nodes[0].http_port, "POST", "/log.v1.Logs/Erase", json.dumps({"log": "*", "keys": ["aWRh"]}),
                     headers={"Content-Type": "application/json"}, tls=cluster.tls())
    equal((answer.status, step in answer.json()["message"], values(client, "diary")), (400, True, [[]]))
    cluster.client("erase", "default", "--key", "ida", "--yes", code=10, says=step)
    cluster.client(*step.split(), "--yes")
    cluster.client("erase", "*", "--key", "ida", "--yes")


@check
def no_older_value_comes_back_in_a_compacted_log(cluster):
    client = Client(cluster.leader())
    for name, index in ("table.plain", pb.TOGGLE_OFF), ("table.indexed", pb.TOGGLE_ON):
        client.create(name, compact=pb.TOGGLE_ON, index=index)
        tags = [b"t"] if index == pb.TOGGLE_OFF else []  # an indexed, compacted log takes none
        write(client, name, event(b"a", b"old"), event(b"b", b"old"), event(b"c", b"old", *tags), event(b"d", b"old"),
              event(b"a", b"new", *tags), pb.Record(key=b"b", has_null_value=True), event(b"c", b"new"), event(b"d", b"new"))
        equal(erase(client, name, tags=tags, offsets=[] if tags else [2, 4]).records, 3)
        equal(erase(client, name, offsets=[3, 5]).records, 3)
        equal(stored(client, name), [(6, b"c", b"new"), (7, b"d", b"new")])
        for key in b"a", b"b":
            request = pb.GetLatestRequest(log=name, key=key)
            refused(lambda request=request: client.log.GetLatest(request, timeout=HANG), "KEY_NOT_FOUND", Code.NOT_FOUND)


@check
def earlier_values_go_in_other_partitions_and_with_their_letters(cluster):
    client = Client(cluster.leader())
    client.create("fixed", compact=pb.TOGGLE_ON, partitions=2)
    for log in "fixed@0", "fixed@1":
        write(client, log, event(b"state", b"-"))
    equal(counts(erase(client, "fixed@1", offsets=[0])), {"fixed@1": 1}, "what goes in a topic that has not grown")
    client.create("grown", compact=pb.TOGGLE_ON, partitions=1)
    client.update("grown", partitions=2)
    client.create("grown-failed")
    for log, record in [("grown@0", event(b"ada", b"oldest")), ("grown@1", event(b"ada", b"old")),
                        ("grown@1", event(b"ada", b"new", b"t")), ("grown@0", event(b"bob", b"stays"))]:
        write(client, log, record)
    group = Group(client, "grown").join("grown", slots=1, dead_letter_log="grown-failed")
    for position in group.positions():
        group.move(position, error="no", never_retry=True)
    client.truncate("grown@1", 1)
    answer = erase(client, "grown", tags=[b"t"])
    equal((counts(answer), answer.matches), ({"grown@0": 1, "grown@1": 1, "grown-failed": 3}, [2]))
    equal(values(client, "grown@0", "grown@1", "grown-failed"), [[b"stays"], [], [b"stays"]])


@check
def a_group_and_a_cursor_that_miss_a_change_are_told(cluster):
    client = Client(cluster.leader())
    client.create("prices", compact=pb.TOGGLE_ON)
    write(client, "prices", event(b"-", b"-"), event(b"tea", b"1"), event(b"rice", b"1"), event(b"tea", b"2"))
    client.truncate("prices", 1)
    group = Group(client, "prices").join("prices", slots=1)
    group.move(2)
    cluster.client("cursor", "set", "unread", "--log", "prices", "--to", "earliest", "--yes")
    erase(client, "prices", offsets=[3])
    equal(([loss.log for loss in group.read().losses], group.show().lost), (["prices"], 1))
    for reader in ["--cursor", "unread"], ["--from", "cursor:unread"]:
        cluster.client("consume", "prices", *reader, code=11, says="cursor set NAME --log prices --to earliest")
    cluster.client("cursor", "set", "unread", "--log", "prices", "--to", "earliest", "--yes")
    equal(cluster.client("consume", "prices", "--cursor", "unread"), b"1\n")


@check
def a_later_erasure_does_not_lower_the_mark_of_a_cursor(cluster):
    client = Client(cluster.leader())
    client.create("marks", compact=pb.TOGGLE_ON)
    write(client, "marks", *(event(key, b"-") for key in (b"x", b"b", b"b", b"a", b"y", b"z", b"a")))

    def commit(offset):
        return client.cursors.CommitCursor(pb.CommitCursorRequest(log="marks", name="slow", next_offset=offset), timeout=HANG)

    commit(1)
    for offset in 6, 2:
        erase(client, "marks", offsets=[offset])
    equal([commit(offset).lost for offset in (4, 7)], [1, 0])


@check
def the_most_keys_get_their_tombstones_and_lose_them(cluster):
    client, keys = Client(cluster.leader()), [b"customer-%080d" % number for number in range(10_000)]
    client.create("customers", compact=pb.TOGGLE_ON)
    for start in range(0, len(keys), 2_000):
        write(client, "customers", *(event(key, b"-") for key in keys[start:start + 2_000]))
    answer = erase(client, "customers", keys=keys, now=True)
    equal(list(answer.matches), [1] * len(keys))
    within(90, lambda: not open_erasures(client, id=answer.erasure.id), "the sweep")
    equal(stored(client, "customers"), [])


def guard_of(client, log, key):
    return list(client.stream(log=log, keys=[key], start=pb.START_EARLIEST, stop=pb.STOP_END, with_guard=True,
                              consistency=pb.READ_LINEARIZABLE))[-1].guard


@check
def a_guard_outlasts_the_removal_of_other_peoples_records(cluster):
    client, names = Client(cluster.leader()), [b"%d" % number for number in range(6)]
    client.create("accounts", index=pb.TOGGLE_ON)
    write(client, "accounts", *(event(name, b"-") for name in names * 2))
    guards = [guard_of(client, "accounts", name) for name in names]
    bare = pb.Guard(keys=[b"new"], offset=guards[0].offset)

    def passes(through, guard):
        write(through, "accounts", event(guard.keys[0], b"+"), guards=[guard])

    def is_stale(through, guard):
        equal(expect(lambda: passes(through, guard), Code.FAILED_PRECONDITION).info.metadata["cause"], "erased")

    with cluster.raw() as kafka:
        equal(Producer(kafka, "aborts", "accounts").write(rawkafka.Record(b"-", b"other")).abort(), None)
    erase(client, "accounts", keys=names[:2])
    passes(client, guards[2])
    passes(client, bare)
    is_stale(client, guards[0])
    # The next leader has no memory of the erasure, so the history is counted.
    former = cluster.leader()
    cluster.lead(next(node for node in cluster.nodes if node is not former))
    passes(Client(cluster.leader()), guards[3])
    passes(client, guards[4])
    is_stale(client, guards[1])
    guards[5].ClearField("records")
    is_stale(client, guards[5])


@check
def each_finished_erasure_has_its_line_and_stays_in_the_list(cluster):
    client = Client(cluster.leader())
    client.create("batch")
    write(client, "batch", *(event(b"%d" % number, b"-") for number in range(30)))
    ids = {erase(client, "batch", keys=[b"%d" % number]).erasure.id for number in range(30)}
    erase(client, deleted=True, now=True)
    within(90, lambda: not ids & {each.id for each in open_erasures(client)}, "the sweep")
    within(10, lambda: ids <= set(map(int, re.findall(r'an erasure is finished.*"id":"(\d+)"', cluster.leader().log()))),
           "a line for each")
    listed = json.loads(cluster.client("-o", "json", "erasure", "list", "--finished"))["erasures"]
    equal({each["id"] for each in listed if each["log"] == "batch" and each["finished"] and each["records"] == 1}, ids)


@check
def a_server_that_has_confirmed_keeps_the_erasure_when_it_returns_alone(cluster):
    client = Client(cluster.leader())
    client.create("sudden")
    write(client, "sudden", event(b"ada", b"0"), event(b"bob", b"1"))
    erase(client, "sudden", keys=[b"ada"])
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
        equal(stored(Client(node), "sudden"), [(1, b"bob", b"1")], f"the records on {node.id}")
        node.kill()
    cluster.start()


if __name__ == "__main__":
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, rules="p, nobody, own, truncate\n"), only=sys.argv[1:]))
