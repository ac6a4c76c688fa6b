"""Reads by key and tag: with an index, and with the same results by a scan.

    histories.py [CHECK ...]
"""
# test:

import contextlib
import itertools
import json
import random
import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients import pythonlibrary
from harness.clients.httprecords import ask
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2 as pb
from harness.kafka import kafkas
from harness.kafka.rawkafka import Record
from harness.kafka.rawtransactions import Producer
from harness.storage.offlinetools import distlogd
from harness.storage.packedlogs import noise
from harness.storage.packfiles import await_packing, files
from harness.workers.grouplosses import restore

check = checks.Checks()
HISTORY = {"start": pb.START_EARLIEST, "stop": pb.STOP_END, "max_records": 1000}


def event(key=b"", *tags, value=b"v", **fields):
    return pb.Record(key=key, value=value, headers=[pb.Header(name="distlog-tag", value=tag) for tag in tags], **fields)


def write(client, log, *records, **fields):
    return client.log.Produce(pb.ProduceRequest(log=log, records=records, **fields), timeout=30)


def records(answers):
    return [record for answer in answers for record in ([answer.record] if answer.HasField("record") else answer.records)]


def offsets(client, log, **fields):
    return [record.offset for record in records(client.stream(log=log, **{**HISTORY, **fields}))]


def consume(client, log, **fields):
    return client.log.Consume(pb.ConsumeRequest(log=log, **{**HISTORY, **fields}), timeout=30)


def pages(client, log, **fields):
    """The responses to Consume calls that go on until the read is complete."""
    answers = [consume(client, log, **fields)]
    while not (last := answers[-1]).complete:
        place = ({"stop": pb.STOP_OFFSET, "stop_offset": last.next_offset} if fields.get("backward")
                 else {"start": pb.START_OFFSET, "offset": last.next_offset})
        answers.append(consume(client, log, **{**fields, **place}))
    return answers


def both(cluster, name):
    client = Client(cluster.leader())
    client.create(f"{name}-indexed", index=pb.TOGGLE_ON)
    client.create(f"{name}-plain")
    return client, [f"{name}-indexed", f"{name}-plain"]


def fill(client, log, batches):
    """Each batch has 100 records with 50 keys, and an eighth of a segment."""
    for batch in range(batches):
        write(client, log, *[event(b"k%d" % (number % 50), value=noise(1300, batch)) for number in range(100)])


def read_calls(node, call):
    """How many bytes the server reads for a call, and its result."""
    before = node.io()["rchar"]
    result = call()
    return node.io()["rchar"] - before, result


@check
def an_index_and_a_scan_give_the_same_results(cluster):
    client, logs = both(cluster, "same")
    dice = random.Random(1)
    written = [(b"k%d" % dice.randrange(12), [b"k%d" % dice.randrange(9) for _ in range(dice.randrange(3))]) for _ in range(400)]
    for log in [*logs, "default"]:
        for first in range(0, 400, 25):
            write(client, log, *[event(key, *tags) for key, tags in written[first:first + 25]])
        client.truncate(log, 30)
    for keys, tags in [([b"k1"], []), ([], [b"k1"]), ([b"k2", b"k3"], [b"k2", b"k8"]), ([b"none"], []), ([], [])]:
        right = [offset for offset, (key, own) in enumerate(written)
                 if offset >= 30 and (key in keys or set(own) & set(tags) or not keys + tags)]
        middle = {"start": pb.START_OFFSET, "offset": 100, "stop": pb.STOP_OFFSET, "stop_offset": 300}
        for log in [*logs, "default"]:
            for fields, wanted in [
                    ({}, right), ({"max_records": 1}, right), ({"limit": 5}, right[:5]), ({"backward": True}, right[::-1]),
                    ({"backward": True, "limit": 3, "stop": pb.STOP_NEVER, "max_records": 1}, right[::-1][:3]),
                    ({"start": pb.START_TAIL, "offset": 3}, right[-3:]), ({"start": pb.START_TAIL, "offset": 999}, right),
                    ({"start": pb.START_LATEST}, right[-1:]), (middle, [one for one in right if 100 <= one < 300]),
                    ({**middle, "backward": True}, [one for one in right[::-1] if 100 <= one < 300])]:
                equal(offsets(client, log, keys=keys, tags=tags, **fields), wanted, f"{log} {keys} {tags} {fields}")
            for backward in False, True:
                found = records(pages(client, log, keys=keys, tags=tags, max_records=40, limit=999, backward=backward))
                equal([record.offset for record in found], right[::-1] if backward else right, f"pages of {log} {keys} {tags}")


@check
def a_history_returns_its_guard(cluster):
    client, logs = both(cluster, "guard")
    for log in logs:
        new = consume(client, log, keys=[b"alice"], with_guard=True)
        equal((new.complete, new.guard), (True, pb.Guard(keys=[b"alice"], offset=0, log_id=new.log_id, history=0, erasures=1,
                                                         records=1)))
        write(client, log, event(b"alice"), event(b"bob", b"gift"), event(b"alice"), event(b"carol"))
        asked = {"key_filter": b"alice", "tags": [b"gift"], "with_guard": True}
        whole = consume(client, log, **asked)
        equal((len(whole.records), whole.complete), (3, True))
        equal(whole.guard, pb.Guard(keys=[b"alice"], tags=[b"gift"], offset=4, log_id=new.log_id, history=0, erasures=1,
                                    records=4, counted_end=4))
        for fields, seen in [({"limit": 2}, [(2, True)]), ({"backward": True, "limit": 1}, [(4, True)]),
                             ({"max_records": 1}, [(1, False), (2, False), (4, True)])]:
            answers = client.stream(log=log, **{**HISTORY, **asked, **fields})
            equal([(answer.guard.offset, answer.complete) for answer in answers], seen, f"guards of {log} {fields}")
        following = client.stream(log=log, **{**HISTORY, **asked, "stop": pb.STOP_NEVER, "limit": 4})
        equal(len(next(following).records), 3)
        write(client, log, event(b"dave"), event(b"erin", b"gift"), event(b"alice"))
        equal([(answer.records[0].offset, answer.guard.offset, answer.complete) for answer in following], [(5, 6, True)])


@check
def a_history_ends_at_the_first_record_of_its_stop_time(cluster):
    client, logs = both(cluster, "time")
    times = [50, 10, 20, 30, 45, 35, 60]
    for log in logs:
        for key, time in zip(b"xaxaxaa", times, strict=True):
            write(client, log, event(bytes([key]), timestamp_unix_nano=time * 10**16))
        asked = {"keys": [b"a"], "start": pb.START_OFFSET, "offset": 1, "stop": pb.STOP_TIMESTAMP,
                 "stop_timestamp_unix_nano": 40 * 10**16}
        equal([offsets(client, log, **asked), offsets(client, log, **asked, backward=True)], [[1, 3], [3, 1]], log)


@check
def http_and_the_command_line_get_the_last_three_of_a_key(cluster):
    node = cluster.leader()
    client = Client(node)
    ask(node, "PUT", "stream/by-http", status=201, headers={"Distlog-Index": "true"})
    with pythonlibrary.connect(node) as library:
        library.create_log("by-python", index=True)
        library.create_log("by-scan")
        equal([library.describe_log(log).is_indexed for log in ("by-http", "by-python", "by-scan")], [True, True, False])
    for log in "by-http", "by-scan":
        write(client, log, *[event(b"a" if number < 10 and number % 2 else b"b") for number in range(20)])
        equal([record["offset"] for record in ask(node, "GET", f"stream/{log}?view=records&key=a&tail=3")], [5, 7, 9])
        equal(cluster.client("tail", log, "-n", "3", "--key-filter", "a", "--format", "%o").split(), [b"5", b"7", b"9"])


@check
def the_tail_of_a_whole_topic_counts_matches(cluster):
    client = Client(cluster.leader())
    client.create("topic", partitions=3)
    for number in range(30):
        write(client, f"topic@{number % 3}", event(b"x"), event(b"a" if number < 20 else b"b", value=b"%d" % number),
              event(b"a", value=b"again") if number == 18 else event(b"x"))
    for count, right in (2, [b"again", b"19"]), (4, [b"17", b"18", b"again", b"19"]):
        answers = client.stream(log="topic", whole_topic=True, keys=[b"a"], start=pb.START_TAIL, offset=count, stop=pb.STOP_END)
        equal([record.value for record in records(answers)], right)
    equal(records(client.stream(log="topic", whole_topic=True, tags=[b"a"], start=pb.START_LATEST, stop=pb.STOP_END)), [])


@check
def kafka_records_are_indexed_and_open_ones_are_waited_for(cluster):
    client, logs = both(cluster, "kafka")
    equal([client.describe(log).config.keep_batches for log in logs], [pb.TOGGLE_OFF, pb.TOGGLE_ON])
    for log in logs:
        producer = Producer(cluster.raw(), log)
        batch = [Record(bytes(500), b"alice"), Record(bytes(500), b"bob", [("distlog-tag", b"%d" % tag) for tag in range(9)])]
        equal(producer.write(*batch, codec="gzip").commit(), None)
        for end, right in (producer.abort, [0]), (producer.commit, [4, 0]):
            producer.write(*batch, codec="gzip")
            expect(lambda log=log: consume(client, log, keys=[b"alice"], backward=True), Code.UNAVAILABLE, "TRANSACTION_OPEN")
            expect(lambda log=log: client.log.GetLatest(pb.GetLatestRequest(log=log, key=b"alice", wait_ms=1), timeout=30),
                   Code.UNAVAILABLE, "TRANSACTION_OPEN")
            waiting = client.stream(log=log, **HISTORY, keys=[b"alice"], backward=True, heartbeat_ms=3_600_000)
            true(next(waiting).open_transaction, "the read names the transaction")
            equal(end(), None)
            equal([record.offset for record in records(waiting)], right)
            equal(client.log.GetLatest(pb.GetLatestRequest(log=log, key=b"alice"), timeout=30).record.offset, right[0])
        equal(offsets(client, log, tags=[b"8"]), [1, 5])
        write(client, log, event(b"alice", value=b"", has_null_value=True))
        for key in b"alice", b"nobody":
            expect(lambda log=log, key=key: client.log.GetLatest(pb.GetLatestRequest(log=log, key=key), timeout=30),
                   Code.NOT_FOUND, "KEY_NOT_FOUND")


@check
def what_cannot_be_indexed_or_filtered_is_refused(cluster):
    client = Client(cluster.leader())
    expect(lambda: client.update("default", index=pb.TOGGLE_ON), Code.INVALID_ARGUMENT, "INVALID_ARGUMENT")
    cluster.client("queue", "create", "jobs")
    expect(lambda: client.update("jobs", index=pb.TOGGLE_ON), Code.FAILED_PRECONDITION, "IS_A_QUEUE")
    client.create("one", index=pb.TOGGLE_ON, partitions=1)
    client.create("two", partitions=2)
    for call in (lambda: client.create("three", index=pb.TOGGLE_ON, partitions=3), lambda: client.update("one", partitions=2),
                 lambda: client.update("two", index=pb.TOGGLE_ON)):
        true("index" in expect(call, Code.FAILED_PRECONDITION, "LOG_PARTITIONS").message, "the error names the index")
    for fields in [{"keys": [b""]}, {"tags": [b"%d" % number for number in range(257)]}, {"with_guard": True},
                   {"whole_topic": True, "backward": True}, {"whole_topic": True, "limit": 1}]:
        expect(lambda fields=fields: offsets(client, "one", **fields), Code.INVALID_ARGUMENT, "INVALID_ARGUMENT")


@check
def index_files_are_built_later_kept_repaired_and_removed(cluster):
    node = cluster.leader()
    client = Client(node)
    client.create("late")
    fill(client, "late", 50)
    right = list(range(7, 5000, 50))
    await_packing([node])
    cluster.client("log", "set", "late", "--index", "on")
    equal(json.loads(cluster.client("log", "show", "late", "-o", "json"))["index"], True)
    within(60, lambda: any(path.stat().st_size > 12_000 for path in files(node, "*.terms")), "index files are merged")
    equal(offsets(client, "late", keys=[b"k7"]), right)

    node.terminate()
    distlogd("verify", node.data)
    client = Client(cluster.start().leader(60))
    size, found = read_calls(node, lambda: offsets(client, "late", keys=[b"absent"]))
    true(found == [] and size < 3 << 20, f"a restart reads only the records after the last file ({size} bytes)")

    node.terminate()
    damaged = max(files(node, "*.terms"), key=lambda path: path.stat().st_size)
    data = bytearray(damaged.read_bytes())
    for place in range(100, len(data) - 4096, 4096):
        data[place] ^= 1
    damaged.write_bytes(data)
    true(f"{damaged.name}, byte" in distlogd("verify", node.data, code=10), "verify names the file")
    client = Client(cluster.start().leader(60))
    equal(offsets(client, "late", keys=[b"k7"]), right)
    within(60, lambda: not damaged.exists() and "the index is rebuilt" in node.log(), "the damaged file is replaced")

    before = consume(client, "late", keys=[b"k7"], with_guard=True, limit=1).guard
    client = restore(cluster, node)
    equal(offsets(client, "late", keys=[b"k7"], backward=True), right[::-1])
    true(consume(client, "late", keys=[b"k7"], with_guard=True, limit=1).guard.history > before.history, "a new history")
    within(60, lambda: files(node, "*.terms"), "the restored server builds its index")
    client.update("late", index=pb.TOGGLE_OFF)
    within(60, lambda: not files(node, "*.terms*"), "the files are removed")


def is_packed(node, value):
    with contextlib.suppress(FileNotFoundError):
        return not any(value in path.read_bytes() for path in files(node, "*.store"))


@check
def a_history_takes_little_of_a_large_write_from_a_pack(cluster):
    # The blocks of the cluster's small segments have hardly more than one frame.
    node = cluster.workspace.server("--storage-segment-bytes", "16MiB", "--storage-pack-after", "1s", data="packed").start()
    client = Client(node)
    sizes = [1, 1, 35, 900, *[35] * 40, 900, 1]
    client.create("other")
    for log, value in ("text", lambda offset: noise(500, offset).hex().encode()), ("noise", lambda offset: noise(1000, offset)):
        client.create(log, index=pb.TOGGLE_ON)
        values = [value(offset) for offset in range(sum(sizes))]
        # The first block begins with the records of another log, which have the same offsets and keys.
        write(client, "other", event(b"k0", b"all"), event(b"k1", b"all"))
        for first, end in itertools.pairwise(itertools.accumulate(sizes, initial=0)):
            write(client, log, *[event(b"k%d" % (offset % 800), b"all", value=values[offset]) for offset in range(first, end)])
        equal(offsets(client, log, keys=[b"k0"], backward=True, limit=1), [3200], "the index has reached the end")
        within(60, lambda last=values[-1]: is_packed(node, last), "all is packed")
        size, found = read_calls(node, lambda log=log: records(client.stream(log=log, **HISTORY, keys=[b"k1"])))
        true([record.value for record in found] == values[1::800], f"the values of one key in {log}")
        true(size < 50_000, f"five records of {log} take {size} bytes")
        for step in 1, -1:
            found = records(client.stream(log=log, **HISTORY, tags=[b"all"], backward=step < 0))
            true([record.value for record in found] == values[::step], f"all values of {log}")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as folder:
        flags = ["--storage-segment-bytes", "1MiB", "--storage-pack-after", "1s"]
        sys.exit(check.run(kafkas.cluster(folder, *flags, count=1), only=sys.argv[1:]))
