"""A topic's plain name means all its partitions, or is refused. Most requests go to a follower.

    plain_names.py [CHECK ...]
"""

import functools
import json
import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import HANG, equal, true
from harness.clients import web
from harness.clients.logclient import Client, request
from harness.clients.readerprograms import running
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.clients.wholetopics import numbers, read
from harness.kafka import kafkas
from harness.workers.groupcalls import Group, invalid

check = checks.Checks()
SECOND = 10**9
MIDNIGHT = 1_577_836_800 * SECOND  # 2020-01-01


@functools.cache
def follower(cluster):
    leader = cluster.leader()
    return next(node for node in cluster.nodes if node is not leader)


def http(cluster, method, path, body=None):
    node, headers = follower(cluster), {"Content-Type": "application/octet-stream"}
    return web.ask(node.http_port, method, path, body, headers, cluster.tls(), node.host, HANG)


def run(cluster, *words, code=0):
    """The lines of the output, or for a failure its text. No command may warn."""
    with running(cluster, *words) as command:
        output, errors = command.communicate(b"", HANG)
    equal((command.returncode, b"warning" in errors), (code, False), f"{words} ({errors})")
    return errors.decode() if code else output.splitlines()


def needs_partition(call, topic, count=3):
    info = expect(call, Code.FAILED_PRECONDITION).info
    equal((info.reason, info.metadata["log"], info.metadata["partitions"]), ("PARTITION_NEEDED", topic, str(count)))


def keyed(log, **fields):
    return pb.ProduceRequest(log=log, records=[pb.Record(value=b"no key"), pb.Record(key=b"k", value=b"v")], **fields)


def filled(client, topic):
    """The values 0 to 5, in three partitions in turn."""
    client.create(topic, partitions=3)
    for number in range(6):
        client.produce(f"{topic}@{number % 3}", b"%d" % number)


def commit(client, log, offset):
    return client.cursors.CommitCursor(pb.CommitCursorRequest(log=log, name="c", next_offset=offset), timeout=HANG)


@check
def a_request_with_one_offset_needs_a_partition(cluster, client):
    filled(client, "three")
    client.create("one", partitions=1)
    client.produce("one", b"0", b"3")
    calls = [
        lambda log: client.read(log),
        lambda log: client.log.Consume(pb.ConsumeRequest(log=log, consistency=pb.READ_LINEARIZABLE), timeout=HANG),
        lambda log: client.logs.FindOffset(pb.FindOffsetRequest(log=log), timeout=HANG),
        lambda log: rpc.ClusterStub(client.channel).Checksum(pb.ChecksumRequest(log=log), timeout=HANG),
        lambda log: commit(client, log, 1),
        lambda log: client.cursors.GetCursor(pb.GetCursorRequest(log=log, name="c"), timeout=HANG),
        lambda log: client.cursors.DeleteCursor(pb.DeleteCursorRequest(log=log, name="c"), timeout=HANG),
        lambda log: client.logs.DescribeLog(pb.DescribeLogRequest(name=log, preview_before_offset=1), timeout=HANG),
        lambda log: client.produce(log, b"6", expected_offset=2),
        lambda log: client.truncate(log, 1)]
    for call in calls:
        needs_partition(functools.partial(call, "three"), "three")
        call("three@0")
        call("one")
    equal((client.read("three@0"), client.read("one"), client.read("three@1")), ([b"3", b"6"], [b"3", b"6"], [b"1", b"4"]))
    for method, path, body in [("GET", "stream/{}", None), ("PUT", "cursors/{}/c", b'{"nextOffset": 2}'),
                               ("GET", "cursors/{}/c", None), ("DELETE", "cursors/{}/c", None),
                               ("POST", "records/{}?expectedOffset=3", b'{"value": "x"}'),
                               ("POST", "records/{}", b'{"key": "k", "value": "x"}')]:
        plain, explicit = (http(cluster, method, "/v1/" + path.format(name), body) for name in ("three", "three@0"))
        equal((plain.status, plain.reason(), explicit.status < 300), (400, "PARTITION_NEEDED", True), f"{method} {path}")
    for words in ["consume", "--from", "1"], ["consume", "--to", "1"], ["log", "offset", "--at", "-1h"], [
            "log", "truncate", "--before", "2", "--yes"], ["log", "truncate", "--before", "2", "--dry-run"]:
        true("from three@0 to three@2" in run(cluster, *words, "--log", "three", code=12), f"the advice of {words}")
    equal(client.offsets("three@0")[0], 1)


@check
def a_key_needs_a_partitioner_or_a_partition(cluster, client):
    client.create("keys-in")
    client.produce("keys-in", b"x")
    member = Group(client, "keys").join("keys-in", slots=1)
    queues = rpc.QueuesStub(client.channel)
    queues.CreateQueue(pb.CreateQueueRequest(queue="keys-jobs"), timeout=HANG)
    client.produce("keys-jobs", b"job")
    work = queues.WorkQueue(pb.WorkQueueRequest(queue="keys-jobs", worker="w", max=1, wait_ms=30_000), timeout=HANG)
    producer = rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest())
    client.create("keys", partitions=3)
    records = pb.Record(key=b"k", value=b"v"), pb.Record(key=b"k", has_null_value=True), pb.Record(has_empty_key=True)
    for through in client, Client(cluster.leader()):
        for sent in [keyed("keys"), keyed("keys", producer_id=producer.producer_id),
                     *(pb.ProduceRequest(log="keys", record=record) for record in records)]:
            needs_partition(functools.partial(through.log.Produce, sent, timeout=HANG), "keys")
        needs_partition(functools.partial(through.produce_all, request("keys-in", b"y"), keyed("keys")), "keys")
    needs_partition(lambda: member.move(1, keyed("keys")), "keys")
    result = pb.JobResult(offset=0, outputs=[pb.JobOutput(log="keys", record=records[0])])
    (note,) = queues.WorkQueue(
        pb.WorkQueueRequest(queue="keys-jobs", worker="w", receipt=work.receipt, results=[result]), timeout=HANG).notes
    true("has failed" in note and "from keys@0 to keys@2" in note, note)
    for words in ["--key-sep", ":", "k:v"], ["--record-key", "k", "--tombstone"]:
        true("partitioner" in run(cluster, "produce", "--log", "keys", *words, code=12), f"the advice of {words}")
    equal((read(client, "keys"), client.read("keys-in")), ([], [b"x"]))
    # The refused request lies between two that share an entry.
    stream = [pb.ProduceRequest(log=log, record=record, inline_failures=True) for log, record in
              [("keys", pb.Record(value=b"a")), ("keys", records[0]), ("keys@0", records[0]), ("keys@2", records[0])]]
    answers = client.log.ProduceStream(iter(stream), timeout=HANG)
    equal([answer.failure.reason for answer in answers], ["", "PARTITION_NEEDED", "", ""])
    equal(client.in_order("keys")[0], [("keys@0", 0, b"a"), ("keys@0", 1, b"v"), ("keys@2", 0, b"v")])


@check
def a_repeat_from_before_the_topic_has_grown_is_a_duplicate(_, client):
    client.create("repeat", partitions=1)
    producer = rpc.ProducersStub(client.channel).InitProducer(pb.InitProducerRequest())
    send = functools.partial(client.log.Produce, timeout=HANG)
    send(keyed("repeat", producer_id=producer.producer_id))
    client.update("repeat", partitions=3)
    true(send(keyed("repeat", producer_id=producer.producer_id)).duplicate, "the repeat is recognized")
    needs_partition(lambda: send(keyed("repeat", producer_id=producer.producer_id, sequence=2)), "repeat")


@check
def a_deletion_needs_the_name_of_its_log(_, client):
    client.produce("", b"a", b"b")
    commit(client, "", 1)
    calls = [lambda log: client.logs.TruncateLog(pb.TruncateLogRequest(name=log, before_offset=1), timeout=HANG),
             lambda log: client.logs.UpdateLog(pb.UpdateLogRequest(name=log, config={"retention_records": 1000}), timeout=HANG),
             lambda log: client.cursors.DeleteCursor(pb.DeleteCursorRequest(log=log, name="c"), timeout=HANG)]
    for call in calls:
        invalid(functools.partial(call, ""), "needs the log's name")
    equal(client.read(""), [b"a", b"b"])
    for call in calls:
        call("default")
    equal(client.read(""), [b"b"])


@check
def the_command_line_takes_all_partitions(cluster, client):
    filled(client, "all")
    equal((run(cluster, "consume", "all"), run(cluster, "tail", "all", "-2")), (numbers(0, 6), numbers(4, 6)))
    equal(run(cluster, "consume", "all", "-n", "2", "--format", "%l %o"), [b"all@0 0", b"all@1 0"])
    equal(run(cluster, "consume", "all@0", "--from", "1", "--format", "%l %v"), [b"all@0 3"])
    client.create("all-too")
    equal(len(run(cluster, "consume", "all,all-too")), 6)
    files = cluster.credentials("reader")
    equal(run(cluster, "consume", "all", "--cert", files.certificate, "--key", files.key), numbers(0, 6), "with only `consume`")
    for name, count in ("all", 6), ("all@0", 2):
        equal(json.loads(run(cluster, "cluster", "verify", "--log", name, "-o", "json")[0])["records"], count)
    # As 1.5 has stored it for the plain name.
    commit(client, "all@0", 2)
    commit(client, "all@2", 1)
    listed = client.cursors.ListCursors(pb.ListCursorsRequest(log="all"), timeout=HANG).cursors
    equal([(cursor.log, cursor.next_offset) for cursor in listed], [("all@0", 2), ("all@2", 1)])
    equal(run(cluster, "cursor", "lag", "c", "--log", "all"), [b"3"])
    equal(run(cluster, "consume", "all", "--cursor", "c"), [b"1", b"4", b"5"])
    run(cluster, "cursor", "set", "c", "--log", "all", "--to", "tail:2", "--yes")
    for words in ["--to", "1"], ["--by", "1"]:
        run(cluster, "cursor", "set", "c", "--log", "all", *words, "--yes", code=64)
    equal([each["lag"] for each in json.loads(run(cluster, "cursor", "list", "--log", "all", "-o", "json")[0])["cursors"]], [2])
    run(cluster, "cursor", "delete", "c", "--log", "all", "--yes")
    equal(run(cluster, "consume", "all", "--cursor", "c"), numbers(0, 6))


@check
def a_reader_follows_a_topic_that_grows(cluster, client):
    client.create("grows", partitions=1)
    client.produce("grows", b"0", b"1")
    stream = client.stream(log="grows", consistency=pb.READ_LINEARIZABLE)
    last = next(stream)
    words = "consume", "grows", "--follow"
    with (running(cluster, *words, "--from", "1", "-n", "3") as plain,
          running(cluster, *words, "--cursor", "c", "-n", "4") as remembering):
        equal([reader.stdout.readline() for reader in (plain, remembering, remembering)], [b"1\n", b"0\n", b"1\n"])
        client.update("grows", partitions=3)
        needs_partition(lambda: next(stream), "grows")
        client.produce("grows@2", b"2")
        equal([reader.stdout.readline() for reader in (plain, remembering)], [b"2\n"] * 2)
        client.produce("grows@0", b"3")
        for reader in plain, remembering:
            output, errors = reader.communicate(timeout=HANG)
            equal((output, reader.returncode), (b"3\n", 0), errors)
    equal(run(cluster, "cursor", "lag", "c", "--log", "grows"), [b"0"])
    equal(read(client, "grows", offset=last.next_offset, log_id=last.log_id, history=last.history), [b"2", b"3"])
    equal(expect(lambda: read(client, "grows", offset=1, log_id=last.log_id + 1), Code.NOT_FOUND).info.reason, "LOG_NOT_FOUND")


@check
def a_time_means_the_timestamps_of_each_partition(cluster, client):
    def write(partition, *seconds):
        return pb.ProduceRequest(log=f"times@{partition}", records=[
            pb.Record(value=b"%d" % second, timestamp_unix_nano=MIDNIGHT + second * SECOND) for second in seconds])
    client.create("times", partitions=3)
    client.produce_all(write(0, 1, 11, 2), write(1, 3))
    client.produce_all(write(1, 4, 12), write(2, 5))
    client.produce_all(write(2, 6))
    at, flag = MIDNIGHT + 10 * SECOND, "@2020-01-01T00:00:10Z"
    start, expected = {"start": pb.START_TIMESTAMP, "start_timestamp_unix_nano": at}, [b"11", b"2", b"12"]
    equal([value for number in range(3) for value in client.read(f"times@{number}", **start)], expected)
    for logs in "times", "times,times@*":
        equal(run(cluster, "consume", logs, "--from", flag, "--format", "%v"), expected, logs)
    answer = http(cluster, "GET", f"/v1/stream/times?partitions=all&view=records&time={flag[1:]}")
    equal([record["value"].encode() for record in answer.json()], expected)
    equal(run(cluster, "consume", "times", "--from", flag, "--cursor", "new"), expected)
    run(cluster, "cursor", "set", "c", "--log", "times", "--to", flag, "--yes")
    run(cluster, "group", "create", "times", "times")
    member = Group(client, "times")
    preview = member.call("DescribeGroup", preview_reset={"start": pb.START_TIMESTAMP, "timestamp_unix_nano": at}).reset_preview
    equal((preview.skipped, preview.repeated), (5, 0))
    run(cluster, "group", "reset", "times", "--to", flag, "--yes")
    equal(member.show().lag, 3)
    first = client.in_order(log="times", whole_topic=True, max_records=1, **start)[1]
    # After the start, a record is read whatever its timestamp.
    client.produce_all(write(2, 7))
    expected.append(b"7")
    equal(read(client, "times", position=next(one for one in first if not one.heartbeat).position), expected[1:])
    equal(run(cluster, "consume", "times", "--cursor", "c"), expected)
    equal(sorted(run(cluster, "consume", "--group", "times", "--format", "%v")), sorted(expected))
    run(cluster, "group", "reset", "times", "--to", "earliest", "--yes")
    equal(member.show().lag, 9)


def overlapping(client, topic):
    """Makes a topic whose second record is older than its first, and returns the start at the first."""
    client.create(topic, partitions=2)
    for number in range(2):
        client.produce_all(pb.ProduceRequest(log=f"{topic}@{number}", record={"timestamp_unix_nano": MIDNIGHT - number}))
    return {"start": pb.START_TIMESTAMP, "timestamp_unix_nano": MIDNIGHT}


@check
def a_server_that_lacks_a_reset_passes_no_records_for_a_group(cluster, _):
    """The last check, because it leaves the cluster stopped."""
    late, leader = follower(cluster), Client(cluster.leader())
    member = Group(leader, "reset").join("reset", slots=1, start=overlapping(leader, "reset"))
    cluster.await_followers()
    equal(late.terminate(), 0)
    member.call("ResetGroup", start={"start": pb.START_EARLIEST})
    member.beat()
    equal(len(member.positions()), 2)
    for node in cluster.up():
        node.kill()
    member.stub = rpc.GroupsStub(Client(late.start()).channel)
    expect(lambda: member.read(group_id=member.own.group_id), Code.UNAVAILABLE)


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, rules="p, reader, all, consume")
        return check.run(cluster, Client(follower(cluster)), only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
