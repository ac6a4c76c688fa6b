"""A topic as a whole, for stock gRPC clients and over HTTP. Most requests go to a follower.

    whole_topics.py [CHECK ...]
"""

import functools
import json
import sys
import zlib

import kafka
from distlog.types import acknowledgement_of
from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import equal, true
from harness.clients import web
from harness.clients.logclient import Client, request
from harness.clients.streams import Stream, has
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.clients.wholetopics import numbers, read
from harness.kafka import kafkaclients, kafkas
from harness.storage.offlinetools import distlogd
from harness.storage.packfiles import files
from harness.workers.groupcalls import Group, invalid, refused

check = checks.Checks()
RULES = "p, alice, *, consume\np, alice, *, produce\np, alice, secret, consume, deny\np, alice, secret, produce, deny"
ALL = "partitions=all&view=records"


def keyed(topic, keys, partitioner=pb.PARTITIONER_CRC32, **fields):
    records = [pb.Record(key=key, value=key, has_empty_key=key == b"") for key in keys]
    return pb.ProduceRequest(log=topic, records=records, partitioner=partitioner, **fields)


def write(client, *arguments, **fields):
    return client.log.Produce(keyed(*arguments, **fields), timeout=checks.HANG)


def places(response):
    return list(zip(response.record_partitions, response.record_offsets, strict=True))


def responses(client, topic, **fields):
    return client.in_order(log=topic, whole_topic=True, heartbeat_ms=60_000, **fields)[1]


def stored(client, topic):
    return {(int(log.partition("@")[2] or 0), offset): value
            for log, offset, value in client.in_order(log=topic, whole_topic=True)[0]}


def commit(client, topic, position, **fields):
    return client.cursors.CommitCursor(pb.CommitCursorRequest(log=topic, name="c", position=position, **fields),
                                       timeout=checks.HANG)


def cursor(client, topic, whole=True):
    return client.cursors.GetCursor(pb.GetCursorRequest(log=topic, name="c", whole_topic=whole), timeout=checks.HANG)


@functools.cache
def follower(cluster):
    leader = cluster.leader()
    return next(node for node in cluster.nodes if node is not leader)


@functools.cache
def tls(cluster, who):
    return cluster.tls(who)


def http(cluster, method, path, body=None, headers=None, who="root"):
    node, headers = follower(cluster), {"Content-Type": "application/octet-stream", **(headers or {})}
    return web.ask(node.http_port, method, path, body, headers, tls(cluster, who), node.host, checks.HANG)


@check
def no_name_is_cut(cluster, client):
    member = Group(client, "long").join("default", slots=1)
    for length in 247, 249:
        topic = "n" * length
        name = f"{topic}@123"
        client.create(topic, partitions=124)
        client.produce(name, b"unary")
        list(client.log.ProduceStream(iter([request(name, b"stream")]), timeout=checks.HANG))
        offset = client.produce_all(request(name, b"all"), request("", b"input"))[1].offset
        member.move(offset + 1, request(name, b"group"))
        equal(http(cluster, "POST", f"/v1/records/{name}", b'{"value": "http"}').status, 200)
        equal(stored(client, topic),
              {(123, offset): value for offset, value in enumerate(b"unary stream all group http".split())})
        invalid(lambda name=name: client.produce(name + "4", b"x"), "a log name has")
        client.delete(topic)


@check
def an_atomic_append_reports_the_partitions_of_each_topic(cluster, client):
    counts = {"of-three": 3, "of-two": 2}
    for topic, count in counts.items():
        client.create(topic, partitions=count)
    equal([answer.partitions for answer in client.produce_all(*(request(topic, b"x") for topic in counts))], [3, 2])
    for topic in counts:
        client.delete(topic)


@check
def responses_report_the_partitions(cluster, client):
    for topic, count, reported in ("three", 3, 3), ("one", 1, 0), ("plain", 0, 0):
        client.create(topic, partitions=count)
        first = f"{topic}@0"
        answers = [client.produce(topic, b"x"), Client(cluster.leader()).produce(topic, b"y"),
                   *client.produce_all(request(topic, b"z")),
                   next(client.stream(log=first)), next(client.stream(logs=[topic])), commit(client, first, b""),
                   cursor(client, first, False)]
        equal([answer.partitions for answer in answers], [reported] * 7, topic)
        for method, path, body in [("HEAD", "stream/{}", None), ("POST", "stream/{}", b"x"),
                                   ("POST", "records/{}", b'{"value": 1}')]:
            plain, explicit = (http(cluster, method, "/v1/" + path.format(name), body) for name in (topic, first))
            true(plain.status == explicit.status < 300, f"{method} {path}: {explicit.body}")
            has(plain, **({"distlog_partition": "0", "distlog_partitions": "3"} if reported else {"distlog_partition": None}))
            has(explicit, distlog_partition=None)


@check
def partition_0_has_an_explicit_name(cluster, client):
    client.create("zero", partitions=2)
    client.produce("zero@0", b"a", b"b")
    equal((client.read("zero@0"), client.describe("zero@0").name, client.truncate("zero@0", 1).start_offset),
          ([b"a", b"b"], "zero", 1))
    equal((client.in_order("zero@0", "zero@1")[0], client.in_order("zero@*")[0]), ([("zero@0", 1, b"b")], []))
    equal((commit(client, "zero@0", b"", next_offset=2).log, cursor(client, "zero@0", False).next_offset), ("zero@0", 2))
    equal(client.read("zero@0", start=pb.START_CURSOR, cursor="c"), [])
    equal(client.read("default@0", start=pb.START_OFFSET, offset=client.produce("default@0", b"d").offset), [b"d"])
    invalid(lambda: client.produce_all(request("zero", b"x"), request("zero@0", b"y")), "the same log")
    invalid(lambda: Group(client).join("zero@0"), "means all partitions")
    for name in "zero@0", "default@0", "missing@0":
        for call in client.create, client.update, client.delete, lambda name: client.logs.CloseLog(pb.CloseLogRequest(name=name)):
            refused(lambda call=call, name=name: call(name), "LOG_PARTITIONS", Code.FAILED_PRECONDITION)
        for method in "PUT", "POST", "DELETE":
            answer = http(cluster, method, f"/v1/stream/{name}", headers={"Stream-Closed": str(method == "POST")})
            equal(answer.reason(), "LOG_PARTITIONS")


@check
def dump_takes_a_partition_and_refuses_the_name_of_several(cluster, client):
    client.create("dumped", partitions=2)
    for number in range(2):
        client.produce(f"dumped@{number}", b"in %d" % number)
    folder = cluster.leader().data
    for number in range(2):
        true(f'"in {number}"' in distlogd("dump", folder, "--log", f"dumped@{number}", "-o", "table"), "the record is printed")
    equal(distlogd("dump", folder, "--log", "dumped", code=64), "")


@check
def the_command_line_prints_and_commits_interleaved_records_exactly(cluster, client):
    client.create("mixed", partitions=100)
    values = [b"%04d" % number + bytes(200).hex().encode() for number in range(1000)]
    for first in range(0, len(values), 100):
        client.produce_all(*(request(f"mixed@{number}", value) for number, value in enumerate(values[first:first + 100])))
    parts = [cluster.client("consume", "mixed", "--cursor", "c", *limit).split() for limit in (["-n", "333"], ["-n", "1"], [])]
    equal(parts, [values[:333], values[333:334], values[334:]])


@check
def all_names_of_a_topic_have_its_rights(cluster, client):
    for topic in "secret", "open":
        client.create(topic, partitions=2)
    cluster.credentials("alice")
    alice = Client(follower(cluster), "alice")
    write(alice, "open@key", [b"k"])
    equal(read(alice, "open"), [b"k"])
    for call in (lambda: alice.read("secret@0"), lambda: alice.produce("secret@0", b"x"), lambda: read(alice, "secret"),
                 lambda: write(alice, "secret@key", [b"k"]), lambda: read(alice, "open", start=pb.START_CURSOR, cursor="c"),
                 lambda: commit(alice, "open", responses(alice, "open")[0].position)):
        refused(call, "ACL_DENIED", Code.PERMISSION_DENIED)
    for method, path in [("GET", "stream/secret@0"), ("GET", f"stream/secret?{ALL}"), ("GET", f"stream/open?{ALL}&cursor=c"),
                         ("POST", "records/secret?partitioner=crc32"), ("GET", "cursors/open/c?partitions=all")]:
        answer = http(cluster, method, f"/v1/{path}", who="alice")
        equal((answer.status, answer.headers["Distlog-Partitions"]), (403, None), path)


@check
def keys_go_where_kafka_clients_put_them(cluster, client):
    cluster.create("keys", 7)
    keys = [(f"{number}é" * 9)[:number % 19 + 1].encode() for number in range(100)]
    java = kafka.KafkaProducer(**cluster.python())
    by_java = [sent.get(checks.HANG).partition for sent in [java.send("keys", b"", key) for key in [*keys, b""]]]
    java.close()
    reports = {report.key(): report.partition() for report in kafkaclients.write(cluster, "keys", [{"key": key} for key in keys])}
    lines = "\n".join(json.dumps({"key": key.decode(), "value": key.decode()}) for key in keys).encode()
    for name, expected in ("murmur2", by_java[:-1]), ("crc32", [reports[key] for key in keys]):
        answer = http(cluster, "POST", f"/v1/records/keys?partitioner={name}", lines).json()
        over_http = [(record["partition"], record["offset"]) for record in answer["records"]]
        over_grpc = places(write(client, "keys", keys, f"PARTITIONER_{name.upper()}"))
        found = stored(client, "keys")
        for written in over_http, over_grpc:
            equal([(place[0], found[place]) for place in written], list(zip(expected, keys, strict=True)), name)
    equal({write(client, "keys", [b""], pb.PARTITIONER_MURMUR2).record_partitions[0] for _ in range(4)}, {by_java[-1]})
    keyless = [set(write(client, "keys", [None, b""]).record_partitions) for _ in range(12)]
    true(all(len(one) == 1 for one in keyless) and len(set.union(*keyless)) > 1, f"requests without keys go to {keyless}")


@check
def every_append_takes_a_partitioner(cluster, client):
    client.create("ways", partitions=3)
    client.create("ways-in")
    requests = [keyed("ways", [key]) for key in numbers(0, 10)]
    equal([len(places(one)) for one in client.log.ProduceStream(iter(requests), timeout=checks.HANG)], [1] * 10)
    answers = client.produce_all(keyed("ways", numbers(10, 20)), keyed("ways-in", [b"a", b"b"]), keyed("", [b"c"]))
    equal(([one.partitions for one in answers], places(answers[1])), ([3, 1, 1], [(0, 0), (0, 1)]))
    Group(client, "ways").join("ways-in", slots=1).move(1, keyed("ways@key", numbers(20, 30)))
    invalid(lambda: write(client, "ways@0", [b"k"]), "is one partition")
    invalid(lambda: write(client, "ways", [b"k"], expected_offset=0), "cannot be combined")
    invalid(lambda: write(client, "ways", [b"k"], 9), "9 is not a Partitioner")
    invalid(lambda: client.produce("ways@key", b"x"), "a log name has")
    invalid(lambda: client.produce_all(request("ways@1", b"x"), keyed("ways", [b"k"])), "either by key")
    for path in "stream/ways?partitioner=crc32", "records/ways?partitioner=md5", "records/ways@1?partitioner=crc32":
        equal(http(cluster, "POST", f"/v1/{path}", b'{"value": 1}').status, 400, path)
    equal(sorted((key, place[0]) for place, key in stored(client, "ways").items()),
          sorted((key, zlib.crc32(key) % 3) for key in numbers(0, 30)))


@check
def a_repeat_gets_its_first_offsets_also_after_partitions_were_added(cluster, client):
    client.create("again", partitions=2)
    producer = rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest())
    stamp = {"producer_id": producer.producer_id, "producer_epoch": producer.producer_epoch}

    def send():
        return [write(client, "again", keys, sequence=sequence, **stamp)
                for sequence, keys in ((0, [*numbers(0, 19), None]), (20, [b"k"]))]
    first = send()
    client.update("again", partitions=5)
    equal([(one.duplicate, places(one)) for one in send()], [(True, places(one)) for one in first])
    equal(len(read(client, "again")), 21)
    equal(set(write(client, "again", numbers(0, 50), sequence=21, **stamp).record_partitions), set(range(5)))


@check
def a_read_follows_added_partitions_in_order_and_ends_with_the_topic(cluster, client):
    client.create("live", partitions=1)
    stream = client.stream(log="live", whole_topic=True, heartbeat_ms=60_000)
    equal(next(stream).partitions, 1)
    events = Stream(follower(cluster), name="live").events(ALL)
    for number, key in enumerate(numbers(0, 5)):
        client.update("live", partitions=number + 1)
        client.produce(f"live@{number}", key)
        equal([record.value for record in next(stream).records], [key])
        equal(events.take("message")["partition"], number)
    last = events.last_id
    client.produce("live", b"last")
    client.logs.CloseLog(pb.CloseLogRequest(name="live"))
    equal([record.value for answer in stream for record in answer.records], [b"last"])
    events = Stream(cluster.leader(), name="live").events(ALL, last_event_id=last)
    equal((events.take("message")["value"], events.take("closed")), ("last", {}))
    has(Stream(cluster.leader(), name="live").get(f"{ALL}&live=sse", 204, last_event_id=events.last_id), stream_closed="true")
    client.delete("live")
    client.create("live", partitions=2)
    Stream(cluster.leader(), name="live").get(f"{ALL}&offset={last}", 410)
    stream = client.stream(log="live", whole_topic=True, heartbeat_ms=60_000, consistency=pb.READ_LINEARIZABLE, on_truncated=1)
    next(stream)
    client.delete("live")
    refused(lambda: next(stream), "LOG_NOT_FOUND", Code.NOT_FOUND)


@check
def a_read_starts_and_is_committed_after_any_record(cluster, client):
    client.create("any", partitions=3)
    for topic in "any", "default":
        for first in 0, 7:
            write(client, topic, numbers(first, first + 7))
        answers = [one for one in responses(client, topic, max_records=1) if not one.heartbeat]
        values = [one.record.value for one in answers]
        for done, answer in enumerate(answers, 1):
            rest = values[done:]
            equal(commit(client, topic, answer.position, next_offset=2**64 - 1).lag, len(rest))
            for start in ({"position": answer.position}, {"start": pb.START_CURSOR, "cursor": "c"},
                          {"start": pb.START_TAIL, "offset": len(rest)}):
                equal(read(client, topic, **start), rest, f"{topic} from {start}")
        equal([commit(client, topic, answers[0].position, allow_rewind=back).lag for back in (False, True)], [0, len(values) - 1])
        equal((read(client, topic, start=pb.START_TAIL, offset=99), read(client, topic, start=pb.START_LATEST)),
              (values, values[-1:]))
        equal((read(client, topic, key_filter=b"9"), read(client, topic, key_filter=b"9", omit_values=True)), ([b"9"], [b""]))
        client.cursors.DeleteCursor(pb.DeleteCursorRequest(log=topic, name="c", whole_topic=True))
        refused(lambda topic=topic: cursor(client, topic), "CURSOR_NOT_FOUND", Code.NOT_FOUND)
    invalid(lambda: read(client, "any@1"), "is one partition")
    invalid(lambda: read(client, "any", offset=3), "cannot be combined")
    invalid(lambda: commit(client, "any", b"nonsense"), "damaged")


@check
def each_partition_starts_at_its_cursor_and_reports_its_loss(cluster, client):
    client.create("apart", partitions=2)
    start, at_cursor = responses(client, "apart")[0].position, {"start": pb.START_CURSOR, "cursor": "c"}
    for number in range(6):
        client.produce(f"apart@{number % 2}", b"%d" % number)
    commit(client, "apart@1", b"", next_offset=2)
    first = responses(client, "apart", **at_cursor)[1]
    client.truncate("apart@1", 2)
    equal(read(client, "apart", position=first.position, **at_cursor), [b"2", b"4", b"5"])
    client.truncate("apart@0", 2)
    equal(commit(client, "apart", start).lost, 2)
    client.update("apart", partitions=3)
    client.produce("apart@2", b"6", b"7")
    client.truncate("apart@2", 1)
    equal([(one.lag, one.lost) for one in cursor(client, "apart").partition_cursors], [(1, 2), (1, 0), (1, 1)])
    refused(lambda: read(client, "apart", **at_cursor), "OFFSET_TRUNCATED", Code.OUT_OF_RANGE)
    answers = responses(client, "apart", on_truncated=pb.ON_TRUNCATED_EARLIEST, **at_cursor)
    equal([(one.log, one.lost_records) for one in answers if one.lost_records], [("apart@0", 2), ("apart@2", 1)])
    equal([record.value for one in answers for record in one.records], [b"4", b"5", b"7"])
    stream = Stream(follower(cluster), name="apart")
    stream.get(f"{ALL}&cursor=c", 410)
    has(stream.get(f"{ALL}&cursor=c&onLost=skip"), distlog_lost_records="3")
    equal(commit(client, "apart", answers[-1].position).lost, 0)


@check
def a_loss_ends_a_read_of_more_partitions_than_a_position_tracks(cluster, client):
    names = [f"trimmed@{number}" for number in range(40)]
    client.create("trimmed", partitions=40)
    client.produce_all(*(request(name, b"a", b"b", b"c") for name in names))
    for name in names:
        client.truncate(name, 1)
    start = responses(client, "trimmed")[0].position
    equal((commit(client, "trimmed", start).lost, read(client, "trimmed", position=start)), (0, [b"b", b"c"] * 40))
    client.truncate(names[-1], 2)
    refused(lambda: read(client, "trimmed", position=start), "OFFSET_TRUNCATED", Code.OUT_OF_RANGE)
    equal(commit(client, "trimmed", start).lost, 1)


@check
def a_cursor_keeps_the_records_of_added_partitions(cluster, client):
    client.create("kept", partitions=2, retention_records=1, retain_for_cursors=pb.TOGGLE_ON)
    client.create("unkept", retention_records=1)
    commit(client, "kept", responses(client, "kept")[0].position)
    client.update("kept", partitions=3)
    client.produce_all(*(request(log, *numbers(0, 5)) for log in ("kept@1", "kept@2", "unkept")))
    checks.within(30, lambda: client.offsets("unkept") == (4, 5), "retention runs")
    equal(read(client, "kept", start=pb.START_CURSOR, cursor="c"), numbers(0, 5) * 2)


@check
def only_a_topics_cursor_holds_a_partition_that_is_added_during_its_commit(cluster, client):
    leader, topics = Client(cluster.leader()), ["race0", "race1", "race2", "single"]
    for topic in topics:
        client.create(topic, partitions=1, retention_records=1, retain_for_cursors=pb.TOGGLE_ON)
        position = b"" if topic == "single" else responses(client, topic)[-1].position
        log = topic if position else f"{topic}@0"
        pending = leader.cursors.CommitCursor.future(pb.CommitCursorRequest(log=log, name="c", position=position))
        leader.update(topic, partitions=2)
        pending.result(checks.HANG)
    commit(client, "race0@0", b"")
    client.produce_all(*(request(f"{topic}@1", *numbers(0, 5)) for topic in topics))
    checks.within(30, lambda: client.offsets("single@1") == (4, 5), "retention runs")
    equal([read(client, topic, start=pb.START_CURSOR, cursor="c") for topic in topics[:3]], [numbers(0, 5)] * 3)


@check
def a_commit_changes_all_partitions_or_none(cluster, client):
    # An unoptimized leader may be busy with these for so long that a follower drops its connection, and the outcomes with it.
    client = Client(cluster.leader())
    client.create("atomic", partitions=1000)
    position = responses(client, "atomic")[-1].position
    calls = {name: client.cursors.CommitCursor.future(pb.CommitCursorRequest(log="atomic", name=name, position=position))
             for name in "abcd"}
    failed = [name for name, call in calls.items() if call.exception(checks.HANG)]
    equal(len(failed), 1, f"failures ({[calls[name].details() for name in failed]})")
    refused(calls.pop(failed[0]).result, "SUBJECT_LIMIT", Code.RESOURCE_EXHAUSTED)
    refused(lambda: client.cursors.GetCursor(pb.GetCursorRequest(log="atomic", name=failed[0], whole_topic=True)),
            "CURSOR_NOT_FOUND", Code.NOT_FOUND)
    for call in calls.values():
        equal([one.revision for one in call.result().partition_cursors], [call.result().revision] * 1000)
    client.delete("atomic")


@check
def a_commit_checks_its_revision_and_its_topic(cluster, client):
    for topic in "mine", "other":
        client.create(topic, partitions=2)
        write(client, topic, numbers(0, 8))
    start, *_, end = (one.position for one in responses(client, "mine"))
    first, repeat = (commit(client, "mine", start, expected_revision=0, metadata="a").revision for _ in range(2))
    equal(repeat, first)
    moved = commit(client, "mine@1", b"", next_offset=1, metadata="b").revision
    refused(lambda: commit(client, "mine", end, expected_revision=first, metadata="a"),
            "REVISION_MISMATCH", Code.FAILED_PRECONDITION)
    for foreign in responses(client, "other")[-1].position, client.in_order("other")[1][-1].position:
        for call in commit, read:
            refused(functools.partial(call, client, "mine", position=foreign), "POSITION_MISMATCH", Code.FAILED_PRECONDITION)
    equal((cursor(client, "mine").lag, commit(client, "mine", end, expected_revision=moved).lag), (7, 0))


@check
def http_reads_a_topic_in_pages(cluster, client):
    client.create("pages", partitions=3)
    write(client, "pages", numbers(0, 30))
    stream, path, found = Stream(follower(cluster), name="pages"), "/v1/cursors/pages/c?partitions=all", []
    for lag in 18, 6, 0:
        page = stream.get(f"{ALL}&cursor=c&limit=12")
        has(page, stream_up_to_date=None if lag else "true", distlog_partitions="3", distlog_partition=None)
        found, end = found + page.json(), page.headers["Stream-Next-Offset"]
        equal(http(cluster, "PUT", path, json.dumps({"nextOffset": end})).json()["lag"], lag)
    equal([((one["partition"], one["offset"]), one["value"].encode()) for one in found], list(stored(client, "pages").items()))
    for query in f"offset={found[27]['position']}", "tail=2":
        lines = stream.get(f"partitions=all&view=ndjson&{query}").body.splitlines()
        equal([json.loads(line)["value"] for line in lines], [one["value"] for one in found[28:]])
    equal([one["value"] for one in stream.get(f"{ALL}&key=17").json()], ["17"])
    stream.get(f"{ALL}&live=long-poll&timeout=1&offset={end}", 204)
    poll = stream.begin(f"{ALL}&live=long-poll&timeout=300&offset={end}")
    client.produce("pages@2", b"new")
    equal([one["value"] for one in json.load(poll.getresponse())], ["new"])
    equal([one["lag"] for one in http(cluster, "GET", path).json()["partitions"]], [0, 0, 1])
    equal([http(cluster, "DELETE", path).status for _ in range(2)], [204, 404])
    for query in "partitions=all", "partitions=2&view=records", f"{ALL}&offset=3", f"{ALL}&tail=1&offset=now":
        stream.get(query, 400)


@check
def a_group_shows_a_loss_until_it_has_passed_it(cluster, client):
    for topic in "gone", "gone-too":
        client.create(topic, partitions=2)
    member = Group(client, "gone").join("gone", "gone-too", slots=1)
    for name, delete in ("gone@1", lambda: client.truncate("gone@1", 2)), ("gone-too@1", lambda: client.delete("gone-too")):
        client.produce(name, b"a", b"b")
        delete()
        equal((member.show().lag, member.show().lost), (0, 1))
        page = member.read()
        equal(([loss.log for loss in page.losses], page.should_commit), ([name], True))
        member.move(page.positions[0])
        equal(member.show().lost, 0)


@check
def packed_records_are_read_and_committed_like_others(cluster, client):
    client.create("packed", partitions=3)
    client.create("filler")
    member = Group(client, "packed").join("packed", slots=1)
    segments = [files(node, "*.store")[-1] for node in cluster.nodes]
    client.create("repeated", partitions=3)
    producer = rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest())
    send = functools.partial(write, client, "repeated", numbers(0, 9), producer_id=producer.producer_id)
    send()
    for turn in range(12):
        write(client, "packed", numbers(4 * turn, 4 * turn + 4))
        for _ in range(turn):
            client.produce("filler", bytes(80_000))
    answers = [one for one in responses(client, "packed", max_records=1) if not one.heartbeat]
    values = [one.record.value for one in answers]
    equal(sorted(values, key=int), numbers(0, 48))
    client.delete("filler")
    checks.within(60, lambda: not any(path.exists() for path in segments), "the first segment of the topic is packed")
    again = send()
    equal((again.duplicate, places(again), len(read(client, "repeated"))), (True, [], 9))
    equal((acknowledgement_of(again), acknowledgement_of(again).offsets), (-1, range(0)))
    equal([record.value for batch in member.read().batches for record in batch.records], values)
    for done in 1, 6, 17, 40:
        equal(commit(client, "packed", answers[done - 1].position).lag, 48 - done)
        for start in {"start": pb.START_CURSOR, "cursor": "c"}, {"start": pb.START_TAIL, "offset": 48 - done}:
            equal(read(client, "packed", **start), values[done:], f"from {start}")


@check
def a_request_may_name_all_partitions(cluster, client):
    for count in 100, 1000:
        topic = f"{count:w>249}"
        names = [f"{topic}@{number}" for number in range(count)]
        client.create(topic, partitions=count)
        equal(len(client.produce_all(*(request(name, b"a") for name in names))), count)
        member = Group(client, f"wide{count}").join(topic, slots=1)
        member.move(member.show().end_position, *(request(name, b"b") for name in names))
        records, answers = client.in_order(*names)[0], responses(client, topic, start=pb.START_LATEST)
        equal([value for _, _, value in records], [b"a"] * count + [b"b"] * count)
        equal([one.next_offset for one in commit(client, topic, answers[-1].position).partition_cursors], [2] * count)
    invalid(lambda: client.produce_all(*(request(name, b"x") for name in [*names, "default"])), "1 to 1000")


def main():
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, "--storage-segment-bytes", "1MiB", "--limits-cursors-per-subject", "3500",
                                 rules=RULES)
        return check.run(cluster, Client(follower(cluster)), only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
