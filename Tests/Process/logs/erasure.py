"""Erasure: what readers see of it, and what a search of all files finds before and after its sweep.

    erasure.py [CHECK ...]
"""

# test: a_sweep_leaves_no_byte_of_any_kind_of_log
# ci:

import concurrent.futures
import json
import random
import re
import shutil
import struct
import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients import web
from harness.clients.erasing import await_finish, await_pending, erase, event, expect_on, open_erasures, secret, stored, write
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2 as pb
from harness.kafka import kafkaclients, kafkas, rawkafka
from harness.kafka.rawtransactions import Producer
from harness.operations import wallclocks
from harness.storage import packfiles, remnants
from harness.workers.groupcalls import Group, invalid, refused

check = checks.Checks()
DAY = 86_400 * 10**9


def clients(cluster):
    return [Client(node) for node in cluster.up()]


def follower(cluster):
    return next(node for node in cluster.nodes if node is not cluster.leader())


def settle(cluster):
    """Waits until each server has all records."""
    for client in clients(cluster):
        client.read("default")


def index_rows(node):
    """The first offset, the end and the number of rows of each index file."""
    return sorted(struct.unpack("<QQQ", path.read_bytes()[-36:-12]) for path in packfiles.files(node, "*.terms"))


@check
def a_sweep_leaves_no_byte_of_any_kind_of_log(cluster):
    client, alice = Client(cluster.leader()), secret("alice")
    words = [alice]

    def private():
        words.append(secret(len(words)))
        return words[-1]

    client.create("p.indexed", index=pb.TOGGLE_ON)
    client.create("p.compacted", compact=pb.TOGGLE_ON)
    client.create("p.trimmed")
    cluster.create("p.topic", 3)
    for turn in range(4):
        write(client, "p.indexed", event(b"bob", random.Random(turn).randbytes(400_000)), event(alice, private()),
              event(b"eve", b"x"))
    write(client, "p.compacted", event(alice, private()), event(b"bob", b"1"))
    write(client, "p.trimmed", event(alice, private()), event(b"bob", b"2"))
    client.truncate("p.trimmed", 1)
    with cluster.raw() as kafka:
        for partition, codec in enumerate(["gzip", "zstd", "lz4"]):
            data = rawkafka.batch(*(rawkafka.Record(b"-" * 200 + (private() if n % 2 else b""), alice if n % 2 else b"bob")
                                    for n in range(6)), codec=codec)
            equal(rawkafka.error(kafka.produce("p.topic", data, partition)), None)
            true(codec != "gzip" or words[-1] not in data, "grep finds a word in a compressed batch")
    client.create("p.letters")
    group = Group(client, "p").join("p.compacted", slots=1, dead_letter_log="p.letters")
    equal(list(group.move(0, error="no", never_retry=True).dead_letter_slots), [0])
    logs = ["p.indexed", "p.compacted", "p.trimmed", "p.letters", "p.topic@0", "p.topic@1", "p.topic@2"]
    kept = {log: [record for record in stored(client, log) if record[1] != alice] for log in logs}
    settle(cluster)
    within(30, lambda: all(map(index_rows, cluster.nodes)), "the indexes have files")

    equal(json.loads(cluster.client("-o", "json", "erase", "p.*", "--key", alice.decode(), "--dry-run"))["records"], 15)
    cluster.client("erase", "p.*", "--key", alice.decode(), code=64, says="permanently erase 15 records")
    answer = json.loads(cluster.client("-o", "json", "erase", "p.*", "--key", alice.decode(), "--yes"))
    equal(answer["logs"], {"p.compacted": 1, "p.indexed": 4, "p.letters": 1, "p.topic@0": 3, "p.topic@1": 3, "p.topic@2": 3})
    for each in clients(cluster):
        equal({log: stored(each, log) for log in logs}, {**kept, "p.compacted": [*kept["p.compacted"], (2, alice, b"")]})
    (waiting,) = open_erasures(client)
    equal((waiting.sweep_unix_nano - waiting.erased_unix_nano, waiting.deadline_unix_nano - waiting.erased_unix_nano),
          (7 * DAY, 9 * DAY))
    equal([holder.server for holder in waiting.pending], [node.id for node in cluster.nodes])
    true(b"p.*" in cluster.client("erasure", "list"), "the list lacks the erasure")
    expect_on(cluster.nodes, words, present=True)

    cluster.client("erase", "p.*", "--key", alice.decode(), "--yes", "--now", "--wait", timeout=120)
    # The repeat has removed the tombstone of the first, which does not count.
    within(10, lambda: re.search(r'an erasure is finished.*"id":"\d+".*"records":"0"', cluster.leader().log()), "its log line")
    expect_on(cluster.nodes, words, present=False)
    for node in cluster.nodes:
        equal({log: stored(Client(node), log) for log in logs}, kept)
        for first, end, rows in index_rows(node):
            equal(rows, sum(first <= offset < end for offset, _, _ in kept["p.indexed"]), "rows of an index file")
    cluster.verify()


@check
def deleted_records_of_all_kinds_are_swept(cluster):
    client, words = Client(cluster.leader()), [secret("deleted", n) for n in range(4)]
    first = client.produce("", words[0], b"stays").offset
    client.create("d.compacted", compact=pb.TOGGLE_ON, compact_after_ms=-1)
    write(client, "d.compacted", event(b"k", words[1]), event(b"k", b"new"))
    client.create("d.log")
    client.produce("d.log", words[2])
    cluster.client("queue", "create", "d.queue")
    client.produce("d.queue", words[3])
    settle(cluster)
    expect_on(cluster.nodes, words, present=True)
    client.truncate("", first + 1)
    client.delete("d.log")
    cluster.client("queue", "cancel", "d.queue", "--offset", "0", "--yes")
    within(60, lambda: client.read("d.compacted") == [b"new"], "compaction")
    erasure = erase(client, deleted=True, now=True).erasure
    within(90, lambda: not open_erasures(client, id=erasure.id), "the sweep")
    expect_on(cluster.nodes, words, present=False)
    for each in clients(cluster):
        equal((each.read(""), each.read("d.compacted")), ([b"stays"], [b"new"]))
    cluster.verify()


@check
def readers_pass_the_gaps(cluster):
    client = Client(cluster.leader())
    client.create("gaps")
    write(client, "gaps", *(event(key, b"%d" % n) for n, key in enumerate([b"a", b"b", b"a", b"a", b"b", b"a"])))
    running = Group(client, "running").join("gaps", slots=1)
    blocked = Group(client, "blocked").join("gaps", slots=1, max_attempts=1, retry_ms=600_000)
    running.move(0, attempt=True)
    equal(len(running.positions()), 6)
    blocked.move(0, error="no")
    true(blocked.beat()[0].paused, "the record does not block the group")
    cluster.client("get", "gaps", "a")
    equal(erase(Client(follower(cluster)), "gaps", keys=[b"a"]).records, 4)
    cluster.client("get", "gaps", "a", code=11)

    running.move(1)
    within(30, lambda: not blocked.beat()[0].paused, "the blocked group goes on")
    for group in running, blocked:
        read = group.read()
        equal(([r.value for batch in read.batches for r in batch.records], list(read.positions), list(read.losses)),
              ([b"1", b"4"], [6], []))
    equal(cluster.client("consume", "gaps", "--cursor", "c", "--from", "0"), b"1\n4\n")
    equal(client.cursors.GetCursor(pb.GetCursorRequest(log="gaps", name="c"), timeout=HANG).next_offset, 6)
    equal(cluster.kcat("-C", "-t", "gaps", "-e", "-q", "-f", "%o ").stdout, b"1 4 ")
    write(client, "gaps", event(b"a", b"later"))
    equal(stored(client, "gaps"), [(1, b"b", b"1"), (4, b"b", b"4"), (6, b"a", b"later")])
    with kafkaclients.member(cluster, "gaps", "kafka") as consumer:
        equal([message.offset() for message in kafkaclients.take(consumer, 3)], [1, 4, 6])


@check
def a_lookup_finds_the_record_before_an_erased_one(cluster):
    client = Client(cluster.leader())
    for name, index in ("latest.plain", pb.TOGGLE_OFF), ("latest.indexed", pb.TOGGLE_ON):
        client.create(name, index=index)
        write(client, name, event(b"a", b"0"), event(b"a", b"1"), event(b"a", b"2", b"t"))

        def latest(name=name):
            return client.log.GetLatest(pb.GetLatestRequest(log=name, key=b"a"), timeout=HANG).record.value

        equal(latest(), b"2")
        erase(client, name, tags=[b"t"])
        equal(latest(), b"1")
        erase(client, name, offsets=[1])
        equal(latest(), b"0")
        erase(client, name, offsets=[0])
        refused(latest, "KEY_NOT_FOUND", Code.NOT_FOUND)


def with_letters(client, name, keys):
    """A group that has given up a record with each of these keys."""
    for log in f"{name}.source", f"{name}.letters":
        client.create(log)
    group = Group(client, name).join(f"{name}.source", slots=1, dead_letter_log=f"{name}.letters")
    for position, key in enumerate(keys):
        write(client, f"{name}.source", event(key, b"%d" % position))
        group.move(position, error="no", never_retry=True)
    return group


def redrive(group):
    """Returns the number of letters when the group's slot works on them."""
    group.call("HeartbeatGroup", member_id=group.own.member_id, takes_redrives=True)
    count = group.call("RedriveGroup", all=True).count
    while not (slot := group.beat()[0]).redrive_end:
        group.move(slot.position, release=True)
    return count


def handle_letters(group):
    """The values that a worker gets until it is back at the source."""
    values = []
    while (slot := group.beat()[0]).redrive_end and not slot.release:
        read = group.stub.ReadRedriven(pb.ReadGroupRequest(group=group.name, slots=[0], positions=[slot.position]), timeout=HANG)
        values += [record.value for batch in read.batches for record in batch.records]
        equal(list(read.losses), [], "the losses, at which a worker stops")
        true(read.positions[0] > slot.position, "the group does not pass an erased letter")
        group.move(read.positions[0])
    return values


@check
def an_erased_dead_letter_neither_waits_nor_is_redriven(cluster):
    client = Client(cluster.leader())
    group = with_letters(client, "r", [b"a", b"b", b"a"])
    equal(erase(client, "r.*", keys=[b"a"]).records, 4)
    equal(group.show().dead_letters_waiting, 1)
    equal(redrive(group), 1)
    equal(handle_letters(group), [b"1"])


@check
def an_erased_dead_letter_holds_no_records(cluster):
    client = Client(cluster.leader())
    with_letters(client, "held", [b"a"])
    write(client, "held.letters", event(b"b", b"old"), event(b"b", b"new"))
    client.update("held.letters", retention_records=1, retain_for_cursors=pb.TOGGLE_ON)
    erase(client, "held.*", keys=[b"a"])
    within(30, lambda: client.read("held.letters") == [b"new"], "retention")


@check
def a_group_passes_a_redriven_letter_that_blocks_it_and_is_erased(cluster):
    client = Client(cluster.leader())
    group = with_letters(client, "again", [b"a", b"b"])
    redrive(group)
    group.move(0, error="later", retry_after_ms=600_000)
    true(group.beat()[0].paused, "the letter does not block the group")
    equal(erase(client, "again.*", keys=[b"a"]).records, 2)
    within(30, lambda: not group.beat()[0].paused, "the blocked group goes on")
    equal(handle_letters(group), [b"1"])


@check
def a_running_record_that_fails_after_its_erasure_gets_no_letter(cluster):
    client = Client(cluster.leader())
    group = with_letters(client, "late", [])
    write(client, "late.source", event(b"a", b"0"), event(b"b", b"1"))
    equal(group.positions(), [0, 1])
    erase(client, "late.*", keys=[b"a"])
    equal(list(group.move(0, error="no", never_retry=True).dead_letter_slots), [])
    equal((stored(client, "late.letters"), group.positions()), ([], [1]))


@check
def an_erasure_of_several_entries_finds_the_letters_between_them(cluster):
    client = Client(cluster.leader())
    group, count = with_letters(client, "many", [b"a"]), 20_000
    for _ in range(4):
        write(client, "many.source", *[event(b"a", b"")] * (count // 4))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        erasing = pool.submit(erase, client, "many.*", keys=[b"a"])
        for position in range(17_000, count):  # beyond the records of the first entry
            if not erasing.done():
                group.move(position, error="no", never_retry=True)
        erasing.result()
    equal(stored(client, "many.letters"), [])


@check
def tags_and_offsets_select_records_and_guards_get_stale(cluster):
    client = Client(cluster.leader())
    client.create("tagged", index=pb.TOGGLE_ON)
    write(client, "tagged", event(b"a", b"0", b"t"), event(b"b", b"1"), event(b"c", b"2", b"t"), event(b"t", b"3"))

    def guard():
        return list(client.stream(log="tagged", keys=[b"a"], start=pb.START_EARLIEST, stop=pb.STOP_END,
                                  with_guard=True))[-1].guard

    old = guard()
    answer = web.ask(follower(cluster).http_port, "POST", "/log.v1.Logs/Erase", json.dumps({"log": "tagged", "tags": ["dA=="]}),
                     headers={"Content-Type": "application/json"}, tls=cluster.tls())
    equal((answer.status, json.loads(answer.body).get("records")), (200, "2"))
    equal(expect(lambda: write(client, "tagged", event(b"a", b"4"), guards=[old]),
                 Code.FAILED_PRECONDITION).info.metadata["cause"], "erased")
    write(client, "tagged", event(b"a", b"4"), guards=[guard()])
    equal(erase(client, "tagged", offsets=[3, 0, 3]).records, 1)
    equal(stored(client, "tagged"), [(1, b"b", b"1"), (4, b"a", b"4")])


@check
def bad_requests_erase_nothing(cluster):
    client = Client(cluster.leader())
    for name in "b.open", "b.private":
        client.create(name)
        write(client, name, event(b"a", b"0"))
    cluster.create("b.topic", 2)
    invalid(lambda: erase(client, "b.open"), "either keys")
    invalid(lambda: erase(client, "b.open", keys=[b"a"], offsets=[0]), "either keys")
    invalid(lambda: erase(client, "b.open", keys=[b"a"], tags=[b"t"]), "make two erasures")
    invalid(lambda: erase(client, "b.open", keys=[b"%d" % n for n in range(10_001)]), "the limit is 10000")
    invalid(lambda: erase(client, "b.open", keys=[b""]), "empty")
    invalid(lambda: erase(client, "b.open", deleted=True), "name none")
    invalid(lambda: erase(client, keys=[b"a"]), "name a log")
    invalid(lambda: erase(client, "b.*", offsets=[0]), "pattern")
    refused(lambda: erase(client, "b.open", offsets=[0, 1]), "OFFSET_OUT_OF_RANGE", Code.OUT_OF_RANGE)
    for name in "b.none", "b.none*":
        refused(lambda name=name: erase(client, name, keys=[b"a"]), "LOG_NOT_FOUND", Code.NOT_FOUND)
    cluster.client("erase", "b.topic", "--offset", "0", "--yes", code=12, says="b.topic@")
    for name in "b.private", "b.p*", "default":
        refused(lambda name=name: erase(Client(cluster.leader(), "nobody"), name, keys=[b"a"]), "ACL_DENIED",
                Code.PERMISSION_DENIED)
    equal([client.read(name) for name in ("b.open", "b.private")], [[b"0"], [b"0"]])
    equal(erase(Client(cluster.leader(), "nobody"), "b.open", keys=[b"a"]).records, 1)
    equal([each.log for each in open_erasures(Client(cluster.leader(), "nobody"))], ["b.open"])


@check
def an_erasure_is_refused_if_its_marks_do_not_fit(cluster):
    client = Client(cluster.leader())
    client.create("scattered")
    for _ in range(5):
        write(client, "scattered", *[event(b"a", b""), event(b"b", b"")] * 5_000)
        write(client, "scattered", *[event(b"c", b""), event(b"b", b"")] * 4_000)
    refused(lambda: erase(client, "scattered", keys=[b"b"]), "ERASURE_TOO_LARGE", Code.FAILED_PRECONDITION)
    equal(erase(client, "scattered", keys=[b"b"], dry_run=True).records, 45_000)
    equal(erase(client, "scattered", keys=[b"c"]).records, 20_000)
    equal(erase(client, "scattered", keys=[b"c"], dry_run=True).records, 0)
    within(30, lambda: "DELETION_VECTORS_LARGE" in packfiles.alarms(cluster.leader()), "the alarm at half of the limit")
    client.delete("scattered")


@check
def an_erasure_waits_for_an_open_transaction(cluster):
    client = Client(cluster.leader())
    cluster.create("open")
    with cluster.raw() as kafka, concurrent.futures.ThreadPoolExecutor() as pool:
        producer = Producer(kafka, "open")
        producer.write(rawkafka.Record(b"0", b"a"), rawkafka.Record(b"1", b"b"))
        erasing = pool.submit(erase, client, "open", keys=[b"a"])
        equal(erase(client, "open", keys=[b"other"]).records, 0)
        true(not erasing.done(), "the erasure has not waited")
        equal(producer.send(rawkafka.Record(b"2", b"a")), None)
        equal(producer.commit(), None)
        equal(erasing.result().records, 2)
    equal(stored(client, "open"), [(1, b"b", b"1")])


@check
def servers_that_are_down_join_or_repair_end_clean(_):
    # A leader keeps its segments for a silent follower for an election timeout, so these servers need a real one.
    with servers.Workspace() as workspace:
        erase_while_servers_change(kafkas.cluster(workspace, "--storage-segment-bytes", "1MiB", elections=True))


def erase_while_servers_change(cluster):
    client, down, words = Client(cluster.leader()), follower(cluster), [secret("carol"), secret("her value")]
    cluster.create("away")
    with cluster.raw() as kafka:
        kafka.produce("away",
                      rawkafka.batch(rawkafka.Record(b"-" * 200, b"bob"), rawkafka.Record(words[1], words[0]), codec="gzip"))
    settle(cluster)
    equal(down.terminate(), 0, "exit code")
    shutil.copytree(next(down.data.glob("logs/*")), down.data / "saved-1")
    cluster.client("erase", "away", "--key", words[0].decode(), "--yes", "--now", code=10,
                   says=f"may not be in force on {down.id}")
    erasure = open_erasures(client)[-1]
    await_pending(client, erasure, down.id, "does not answer")
    expect_on([down], words, present=True)

    # A repair fetches a pack from another server.
    repaired = next(node for node in cluster.up() if node is not cluster.leader())
    down.start()
    await_pending(client, erasure, down.id, f"rm -r {down.data}/saved-1")
    equal(repaired.terminate(), 0, "exit code")
    for path in packfiles.sole_packs(repaired):
        path.unlink()
    repaired.start()
    joined = cluster.another()
    cluster.start([joined])
    equal({name.split("/saved-1/")[0] for name in remnants.in_folder(words, down.data)}, {str(down.data)})
    shutil.rmtree(down.data / "saved-1")
    within(90, lambda: not open_erasures(client, id=erasure.id), "the sweep")
    cluster.verify()
    for each in clients(cluster):
        equal(stored(each, "away"), [(0, b"bob", b"-" * 200)])
    expect_on(cluster.nodes, words, present=False)


@check
def the_sweep_begins_after_a_week_and_a_missed_deadline_raises_an_alarm(_):
    with servers.Workspace() as workspace:
        single = kafkas.Cluster(workspace, 1, ["--join-voters", "1"])
        node, words = single.nodes[0], [secret("dave"), secret("his value")]
        wallclocks.prolong_certificates(workspace, ["ca", "root", node.id])

        def restart(days):
            equal(node.terminate(), 0, "exit code")
            wallclocks.set_clock_error(node, days * 86_400)
            node.start()
            return Client(single.leader())

        wallclocks.set_clock_error(node, 0)
        client = Client(single.start().leader())
        client.create("weekly", compact=pb.TOGGLE_ON, retain_for_cursors=pb.TOGGLE_ON)
        write(client, "weekly", event(*words))
        client.cursors.CommitCursor(pb.CommitCursorRequest(log="weekly", name="stuck"), timeout=HANG)
        erasure = erase(client, "weekly", keys=words[:1]).erasure
        (node.data / "saved-1").mkdir()
        client = restart(8)
        await_pending(client, erasure, node.id, "saved-1")
        equal(packfiles.alarms(node).count("ERASURE_OVERDUE"), 0)
        client = restart(10)
        within(30, lambda: "ERASURE_OVERDUE" in packfiles.alarms(node), "the alarm")
        (node.data / "saved-1").rmdir()
        await_finish(client)
        within(30, lambda: "ERASURE_OVERDUE" not in packfiles.alarms(node), "the alarm ends")
        expect_on([node], words, present=False)


if __name__ == "__main__":
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        flags = "--storage-segment-bytes", "1MiB", "--limits-deletion-vector-bytes", "96KiB"
        sys.exit(check.run(kafkas.cluster(workspace, *flags, rules="p, nobody, b.open, truncate\n"), only=sys.argv[1:]))
