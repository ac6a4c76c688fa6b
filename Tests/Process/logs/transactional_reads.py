"""gRPC, HTTP, groups and look-ups at a follower, against open, committed and aborted transactions.

    transactional_reads.py [CHECK ...]
"""

# ci:

import concurrent.futures
import json
import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.httprecords import ask
from harness.clients.logclient import Client
from harness.clients.streams import Stream, has, offset
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas
from harness.kafka.rawkafka import Record
from harness.kafka.rawtransactions import Producer
from harness.workers.groupcalls import Group, refused

check = checks.Checks()


class Topic:
    """Gets the records a x c y b z, of which only c is in partition 1. `first` has x open, and `second` y and z."""

    def __init__(self, node, name):
        self.name, self.client = name, Client(node)
        self.client.create(name, partitions=2, content_type="text/plain")
        connection = node.cluster.raw()
        self.first, self.second = Producer(connection, f"{name}-1", name), Producer(connection, f"{name}-2", name)
        self.http, self.http_all = Stream(node, name=f"{name}@0"), Stream(node, name=name)
        self.plain(b"a")

    def plain(self, value, partition=0):
        records = [pb.Record(key=b"k", value=value)]
        self.client.log.Produce(pb.ProduceRequest(log=f"{self.name}@{partition}", records=records), timeout=checks.HANG)

    def fill(self):
        self.first.write(Record(b"x", b"k"))
        self.plain(b"c", partition=1)
        self.second.write(Record(b"y", b"k"))
        self.plain(b"b")
        self.second.write(Record(b"z", b"k"))
        self.http.head()  # the follower catches up
        return self

    def stream(self, query):
        return self.http_all if "partitions" in query else self.http

    def close(self):
        self.client.logs.CloseLog(pb.CloseLogRequest(name=self.name), timeout=checks.HANG)

    def consume(self, **fields):
        request = pb.ConsumeRequest(log=f"{self.name}@0", max_records=9, consistency=pb.READ_LINEARIZABLE, **fields)
        return self.client.log.Consume(request, timeout=checks.HANG)

    def get(self):
        return self.client.log.GetLatest.future(pb.GetLatestRequest(log=self.name, key=b"k"), timeout=checks.HANG)

    # Readers yield text up to the end of the closed topic. No timer wakes them.

    def streamed(self, **fields):
        return (text(answer) for answer in self.client.stream(**fields))

    def paged(self, query):
        place = "-1"
        while True:
            answer = self.stream(query).get(f"view=records&timeout=300&{query}&offset={place}", status=None)
            yield from (record["value"] for record in json.loads(answer.body or "[]"))
            place = answer.headers["stream-next-offset"]
            if answer.headers["stream-closed" if "live" in query else "stream-up-to-date"]:
                return

    def events(self, query):
        return (json.loads(data)["value"] for kind, data in iter(self.stream(query).events(f"view=records&{query}").next, None)
                if kind != "closed")

    def worked(self, name):
        group = Group(self.client, f"{self.name}-{name}").join(self.name, slots=2)
        positions = [slot.position for slot in group.own.slots]
        while True:
            page = group.call("ReadGroup", slots=[0, 1], positions=positions, wait_ms=60_000)
            yield text(*page.batches)
            positions = page.positions
            if page.closed:
                return


def text(*answers):
    return "".join(record.value.decode() for answer in answers for record in answer.records)


def follow(topic, steps):
    """After each step, all readers have its text: those of partition 0 without c."""
    pool, got, running = concurrent.futures.ThreadPoolExecutor(20), {}, []

    def await_text(expected):
        for name, parts in got.items():
            own = expected if name.startswith("all") else expected.replace("c", "")
            within(30, lambda parts=parts, own=own: len("".join(parts)) >= len(own), f"{name} has {own}")
            equal("".join(parts), own, name)

    def start(**readers):
        for name, reader in readers.items():
            running.append(pool.submit(got.setdefault(name, []).extend, reader))
        await_text("a")

    log, whole = f"{topic.name}@0", "partitions=all"
    start(stream=topic.streamed(log=log), key=topic.streamed(log=log, key_filter=b"k"), poll=topic.paged("live=long-poll"),
          sse=topic.events(""), all_stream=topic.streamed(log=topic.name, whole_topic=True), all_sse=topic.events(whole),
          all_poll=topic.paged(f"{whole}&live=long-poll"), all_group=topic.worked("early"))
    topic.fill()
    start(to_end=topic.streamed(log=log, stop=pb.STOP_END), tail=topic.streamed(log=log, start=pb.START_TAIL, offset=5),
          time=topic.streamed(log=log, start=pb.START_TIMESTAMP, start_timestamp_unix_nano=1), plain=topic.paged("limit=9"),
          late_sse=topic.events(""), all_plain=topic.paged(whole), all_late_group=topic.worked("late"),
          all_prefix=topic.streamed(logs=[f"{topic.name}*"], stop=pb.STOP_END))
    latest = topic.get()
    topic.close()
    for end, expected in steps:
        equal([each for each in running if each.done()], [], "readers that have ended early")
        # `second` has the key's last record.
        true(end.__self__ is not topic.second or not latest.done(), "the look-up has ended early")
        equal(end(), None, "error of EndTxn")
        await_text(expected)
    for each in running:
        each.result(checks.HANG)
    await_text(expected)
    equal(latest.result().record.value.decode(), expected[-1], "the key's latest value")


@check
def readers_go_on_after_a_commit_and_finish_after_an_abort(node):
    topic = Topic(node, "one")
    follow(topic, [(topic.first.commit, "axc"), (topic.second.abort, "axcb")])


@check
def a_committed_transaction_waits_for_an_older_one(node):
    # With more open logs than its own, a reader looks at its own.
    Client(node).create("crowd", partitions=4)
    crowd = Producer(node.cluster.raw(), "crowd")
    for partition in range(4):
        crowd.write(b"open", partition=partition)
    topic = Topic(node, "two")
    follow(topic, [(topic.second.commit, "a"), (topic.first.abort, "acybz")])


@check
def a_read_that_cannot_wait_names_the_transaction(node):
    topic = Topic(node, "held").fill()
    waits = [(topic.stream(query).begin(f"view=records&timeout=1&{query}"), status) for query, status in (
        ("offset=1", 200), ("offset=3&live=long-poll", 204), ("partitions=all&tail=2", 200))]
    answer = topic.consume()
    equal((text(answer), answer.next_offset, answer.end_offset), ("a", 1, 5))
    for fields in {"offset": 1}, {"offset": 3, "stop": pb.STOP_END}, {"start": pb.START_LATEST}, {"key_filter": b"other"}:
        info = expect(lambda fields=fields: topic.consume(**fields), Code.UNAVAILABLE).info
        equal((info.reason, info.metadata["transaction"], info.metadata["stable_offset"]), ("TRANSACTION_OPEN", "held-1", "1"))
    refused(lambda: topic.consume(offset=5), "OFFSET_OUT_OF_RANGE", Code.OUT_OF_RANGE)
    equal(topic.consume(start=pb.START_LATEST, stop=pb.STOP_OFFSET).next_offset, 4, "a read that only asks for its start")
    answer = topic.consume(offset=1, wait_ms=20)
    equal((text(answer), answer.next_offset, answer.open_transaction, answer.stable_offset), ("", 1, "held-1", 1))
    has(topic.http.get(f"offset={offset(0)}"), stream_up_to_date=None, cache_control="private, no-cache")
    equal(ask(node, "GET", "keys/held?key=k&timeout=1", status=503)["reason"], "TRANSACTION_OPEN")
    for connection, status in waits:
        answer = has(connection.getresponse(), stream_up_to_date=None, distlog_open_transaction="held-1")
        equal((answer.status, answer.read()), (status, b"[]" if status == 200 else b""))
    equal(topic.client.in_order("held@1")[0], [("held@1", 0, b"c")], "a reader of another partition")
    equal(rpc.ClusterStub(topic.client.channel).Checksum(pb.ChecksumRequest(log="held@0"), timeout=checks.HANG).records, 5)


@check
def positions_and_cursors_stay_before_open_records(node):
    topic = Topic(node, "idle").fill()
    whole = {"log": "idle", "whole_topic": True}
    beats = (answer for answer in topic.client.stream(**whole, heartbeat_ms=100) if answer.open_transaction == "idle-1")
    next(beats)
    topic.client.produce("default", b"elsewhere")
    position = next(beats).position
    cursor = topic.client.cursors.CommitCursor(pb.CommitCursorRequest(log="idle", name="c", position=position))
    equal(([each.next_offset for each in cursor.partition_cursors], cursor.lag), ([1, 0], 5))
    equal([topic.first.commit(), topic.second.abort()], [None, None])
    for start in {"position": position}, {"start": pb.START_CURSOR, "cursor": "c"}:
        equal(text(*topic.client.in_order(**whole, **start)[1]), "xcb")


@check
def next_is_the_stable_end(node):
    topic = Topic(node, "next").fill()
    topic.client.create("solo")
    topic.client.produce("solo", b"a")
    solo = Producer(topic.first.connection, "solo").write(b"s")
    client, whole = topic.client, {"log": "next", "whole_topic": True}
    for fields in {"start": pb.START_NEXT, "stable_next": True}, {"start": pb.START_TAIL, "offset": 0}:
        equal(topic.consume(stop=pb.STOP_OFFSET, **fields).next_offset, 1)
    equal(topic.consume(start=pb.START_NEXT, stop=pb.STOP_OFFSET).next_offset, 5, "the end, as clients of 1.2 ask for it")
    has(topic.http.get("offset=now&timeout=300"), stream_next_offset=offset(1), stream_up_to_date=None)
    place = topic.http_all.get("partitions=all&view=records&offset=now&timeout=300").headers["stream-next-offset"]
    positions = [(source, next(client.stream(**source, start=pb.START_NEXT, heartbeat_ms=60_000)).position)
                 for source in (whole, {"logs": ["next*"]})]
    beside = next(client.stream(logs=["next@1"], start=pb.START_NEXT, heartbeat_ms=60_000)).position
    groups = [Group(client, name).join(source, start={"start": pb.START_NEXT}, slots=1)
              for name, source in (("next-one", "solo"), ("next-all", "next"))]
    groups.append(Group(client, "next-reset").join("next*", slots=1))
    groups[-1].call("ResetGroup", start={"start": pb.START_NEXT})
    groups[-1].beat()
    for name, where in ("one", ["--log", "next@0"]), ("all", ["--log", "next", "--all-partitions"]):
        node.cluster.client("cursor", "set", name, "--to", "next", "--yes", *where)
    node.cluster.client("cursor", "set", "end", "--to", "5", "--yes", "--log", "next@0")
    client.truncate("next@0", 1)
    equal(topic.consume(on_truncated=pb.ON_TRUNCATED_NEXT, stop=pb.STOP_OFFSET).next_offset, 1)
    equal([topic.first.commit(), topic.second.commit(), solo.commit()], [None] * 3)
    equal([text(*client.in_order(*source.pop("logs", []), **source, position=position)[1]) for source, position in positions],
          ["xcybz"] * 2)
    equal(client.in_order("next@1", position=beside)[0], [], "a partition without open records")
    records = json.loads(topic.http_all.get(f"partitions=all&view=records&offset={place}").body)
    equal("".join(record["value"] for record in records), "xcybz")
    equal([text(*group.read().batches) for group in groups], ["s", "xcybz", "xcybz"])
    equal(b"".join(client.read("next@0", start=pb.START_CURSOR, cursor="one")), b"xybz")
    equal(text(*client.in_order(log="next", whole_topic=True, start=pb.START_CURSOR, cursor="all")[1]), "xcybz")


@check
def next_reports_no_loss_of_what_was_deleted_before(node):
    topic = Topic(node, "trimmed").fill()
    topic.client.truncate("trimmed@1", 1)
    topic.http.head()
    position = next(topic.client.stream(logs=["trimmed*"], start=pb.START_NEXT, heartbeat_ms=60_000)).position
    group = Group(topic.client, "trimmed").join("trimmed", start={"start": pb.START_NEXT}, slots=1)
    equal([topic.first.commit(), topic.second.abort()], [None, None])
    equal(text(*topic.client.in_order("trimmed*", position=position)[1]), "xb")
    page = group.read()
    equal((text(*page.batches), list(page.losses)), ("xb", []))


@check
def groups_neither_show_nor_skip_open_records(node):
    client, producer = Client(node), Producer(node.cluster.raw(), "jobs")
    for log in "jobs", "jobs-other", "letters":
        client.create(log)
    Producer(producer.connection, "letters").write(b"open")
    groups = [Group(client, name).join(source, slots=1, dead_letter_log="letters")
              for name, source in (("single", "jobs"), ("several", "jobs*"))]
    producer.write(b"x")
    for log in "jobs-other", "jobs":
        client.produce(log, b"b")
    for group, lag in zip(groups, (2, 3), strict=True):
        page = group.read(wait_ms=20)
        at = page.positions[0]
        group.move(at, error="never delivered", never_retry=True)
        refused(lambda group=group, at=at: group.call("SkipGroupRecord", position=at), "NOTHING_TO_SKIP",
                Code.FAILED_PRECONDITION)
        info = group.show()
        equal((text(*page.batches), info.lag, info.dead_letters, info.slots[0].HasField("record")), ("", lag, 0, False))
        true(info.oldest_waiting_unix_nano > 0, "the lag has an age")
    equal(producer.abort(), None)
    for group, left in zip(groups, ("b", "bb"), strict=True):
        page, info = group.read(), group.show()
        equal((text(*page.batches), list(page.losses), info.lag, info.lost), (left, [], len(left), 0))
        group.move(group.positions()[0], error="bad", never_retry=True)
        refused(lambda group=group: group.call("RedriveGroup", offsets=[0]), "NOT_A_DEAD_LETTER", Code.FAILED_PRECONDITION)
        equal(group.call("RedriveGroup", all=True).count, 1)


@check
def a_truncation_or_deletion_of_the_open_records_ends_the_wait(node):
    topic = Topic(node, "cut").fill()
    reader = topic.streamed(logs=["cut*"], stop=pb.STOP_END, on_truncated=pb.ON_TRUNCATED_EARLIEST)
    equal(next(reader), "a")
    latest = topic.get()
    topic.client.truncate("cut@0", 2)
    equal(next(filter(None, reader)), "c")
    topic.client.delete("cut")
    equal("".join(reader), "")
    refused(latest.result, "LOG_NOT_FOUND", Code.NOT_FOUND)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, rules="p, root, *, transaction")
        sys.exit(check.run(next(node for node in cluster.nodes if node is not cluster.leader()), only=sys.argv[1:]))
