"""Each way to read a compacted log, compared with a model: from segments, from packs, after a snapshot and after a restart."""

# ci:
# long:

import json
import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients import stubs, web
from harness.clients.logclient import Client
from harness.clients.streams import Stream, has, offset
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas
from harness.storage.compactionmodel import LOGS, Model
from harness.storage.packfiles import files
from harness.workers.groupcalls import Group, refused

check = checks.Checks()
(raft,) = stubs.generate("raft_pb2")
# The logs that end with two aborted records.
ABORTED = ["s-edges", "s-gone", "s-topic@1", "ended"]
TOPIC = ["s-topic@0", "s-topic@1"]
# Reads start at every so many records.
STEP = checks.scaled(4, 1)


def read(client, log, **fields):
    """The offsets of a stream's records, and its last position."""
    answers = list(client.stream(log=log, **{"stop": pb.STOP_END, "heartbeat_ms": 3_600_000, **fields}))
    equal(sum(answer.lost_records for answer in answers), 0, f"losses of {log} with {fields}")
    found = [record.offset for answer in answers for record in ([answer.record] if answer.HasField("record") else answer.records)]
    return found, answers[-1].next_offset if answers else None


def compare_log(client, model, log):
    kept, end = model.offsets(log), model.ends[log]
    equal(client.read(log), [value for _, _, value in model.kept(log)], log)
    for at in range(end - 1, -1, -STEP):
        rest = model.offsets(log, at)
        equal(read(client, log, offset=at, max_records=at % 3), (rest, end), f"{log} from {at}")
        equal(read(client, log, stop=pb.STOP_OFFSET, stop_offset=at + 1), ([n for n in kept if n <= at], at + 1), log)
        single = client.log.Consume.future(pb.ConsumeRequest(log=log, offset=at), timeout=checks.HANG)
        if rest:
            equal((single.result().record.offset, single.result().lost_records), (rest[0], 0), f"{log} at {at}")
        else:
            info = expect(single.result, Code.OUT_OF_RANGE).info
            equal((info.reason, info.metadata["end"]), ("OFFSET_OUT_OF_RANGE", str(at)), log)
    for count in 1, 3, 99:
        equal(read(client, log, start=pb.START_TAIL, offset=count)[0], kept[-count:], f"the last {count} of {log}")
    equal(read(client, log, key_filter=b"b"), ([at for at in kept if model.keys[log][at] == "b"], end), f"a key of {log}")
    equal(read(client, log, start=pb.START_TIMESTAMP, start_timestamp_unix_nano=1)[0], kept, f"{log} by time")
    following = client.stream(log=log, offset=end - 1, heartbeat_ms=3_600_000)
    equal(next(following).next_offset, end, f"the position of a follower of {log}")
    following.cancel()
    checksum = rpc.ClusterStub(client.channel).Checksum(pb.ChecksumRequest(log=log), timeout=checks.HANG)
    equal((checksum.records, checksum.to_offset, checksum.removed_records), (len(kept), end, end - len(kept)), log)
    cursor = client.cursors.GetCursor(pb.GetCursorRequest(log=log, name="one"), timeout=checks.HANG)
    equal((cursor.lag, cursor.lost), (len(model.offsets(log, 1)), 0), f"the cursor of {log}")
    equal(read(client, log, start=pb.START_CURSOR, cursor="one"), (model.offsets(log, 1), end), f"{log} from its cursor")


def compare_order(client, model):
    kept = model.kept(*LOGS)
    records, answers = client.in_order("s-*", max_records=1)
    equal(records, kept, "several logs")
    equal([(answer.lost_records, answer.gap) for answer in answers], [(0, "")] * len(kept), "their losses")
    written = [record for record in model.written if record[0] in LOGS]
    for number, (record, position) in list(enumerate(zip(written, model.tokens, strict=True)))[::STEP]:
        rest = [each for each in written[number + 1:] if each in kept]
        equal(client.in_order("s-*", position=position)[0], rest, f"after {record[:2]}")
    for number, answer in list(enumerate(answers))[::STEP]:
        equal(client.in_order("s-*", position=answer.position)[0], kept[number + 1:], f"after {kept[number][:2]}")
    kept, whole = model.kept(*TOPIC), {"log": "s-topic", "whole_topic": True}
    for count in range(2, len(kept) + 2, STEP):
        equal(client.in_order(**whole, start=pb.START_TAIL, offset=count)[0], kept[-count:], f"the topic's last {count}")
    for number, answer in list(enumerate(client.in_order(**whole, max_records=1)[1], 1))[::STEP]:
        request = pb.CommitCursorRequest(log="s-topic", name="whole", position=answer.position, allow_rewind=True)
        cursor = client.cursors.CommitCursor(request, timeout=checks.HANG)
        equal((cursor.lag, cursor.lost), (len(kept) - number, 0), "the topic's cursor")
        equal(client.in_order(**whole, start=pb.START_CURSOR, cursor="whole")[0], kept[number:], "the topic from its cursor")


def group_records(group, **fields):
    """The position of each record of a group with one slot."""
    found, info = {}, group.show()
    position = info.slots[0].state.position
    while position < info.end_position:
        page = group.call("ReadGroup", slots=[0], positions=[position], **fields)
        equal(list(page.losses), [], f"losses of {group.name}")
        true(page.positions[0] > position and (page.should_commit or group.name == "all"), f"{group.name} moves on")
        position = page.positions[0]
        found |= {(TOPIC[0] if batch.log == "s-topic" else batch.log, record.offset, record.value): at for batch in page.batches
                  for at, record in zip(batch.positions, batch.records, strict=True)}
    return found


def compare_groups(client, model):
    for name, before in model.positions.items():
        group, kept = Group(client, name), model.kept(*(LOGS if name == "all" else [name]))
        equal(list(group_records(group, max_records=2).items()), [(record, before[record]) for record in kept], name)
        info = group.show()
        equal((info.lag, info.lost, info.oldest_waiting_unix_nano > 0), (len(kept), 0, bool(kept)), f"the lag of {name}")
    equal(Group(client, "kafka").show().lag, len(model.offsets("s-edges", 1)), "the lag of a Kafka group")


def compare_http(node, model):
    for log in "s-inner", "s-edges", "s-gone":
        stream, end = Stream(node, name=log), offset(model.ends[log])
        text = b"".join(value for _, _, value in model.kept(log))
        answer = has(stream.get(if_none_match=model.tags[log]), stream_next_offset=end, stream_up_to_date="true")
        equal(answer.body, text, log)
        stream.get(status=304, if_none_match=answer.headers["etag"])
        events, found = stream.events("offset=-1"), ""
        while "upToDate" not in (event := events.next())[1]:
            found += event[1] if event[0] == "data" else ""
        equal((found.encode(), json.loads(event[1])["streamNextOffset"]), (text, end), f"the events of {log}")
    stream = Stream(node, name="s-inner")
    page = has(stream.get(f"offset={offset(2)}&view=records&limit=1&live=long-poll"), cache_control="private, no-cache")
    equal([record["offset"] for record in page.json()], model.offsets("s-inner", 2)[:1], "a long poll")
    events = stream.events("view=records", last_event_id=0)
    for at in model.offsets("s-inner", 1):
        equal((events.take("message")["offset"], events.last_id), (at, str(at)), "an event and its id")
    records = Stream(node, name="s-topic").get("partitions=all&view=records").json()
    equal([(TOPIC[each["partition"]], each["offset"], each["value"].encode()) for each in records], model.kept(*TOPIC))
    metrics = web.ask(stream.port, path="/metrics", tls=stream.tls).body.decode()
    true('distlog_cursor_lag_records{cursor="one",log="s-edges"} 5\n' in metrics, "the metric of a cursor's lag")


def compare(node, model):
    client = Client(node)
    within(60, lambda: model.is_compacted(client), f"{node.id} has the removals")
    for log in LOGS:
        compare_log(client, model, log)
    compare_order(client, model)
    compare_groups(client, model)
    compare_http(node, model)


def prepare(cluster):
    """Readers get their positions before the compaction."""
    client = Client(cluster.leader())
    model = Model(client, {**LOGS, "jobs": "ab ab", "cut": "a bb bb c", "ended": "a"})
    empty = Stream(cluster.leader(), name="s-gone").get().headers["etag"]
    with cluster.raw() as connection:
        for log in ABORTED:
            model.abort(connection, log)
    model.tokens = [answer.position for answer in client.in_order("s-*", max_records=1)[1]]
    model.tags = {log: Stream(cluster.leader(), name=log).get().headers["etag"] for log in LOGS} | {"s-gone": empty}
    model.positions = {name: group_records(Group(client, name).join("s-*" if name == "all" else name, slots=1))
                       for name in ("all", "s-inner", "s-edges", "s-gone")}
    for log in LOGS:
        client.cursors.CommitCursor(pb.CommitCursorRequest(log=log, name="one", next_offset=1), timeout=checks.HANG)
    with cluster.raw() as connection:
        connection.ask("OffsetCommit", group_id="kafka", generation_id_or_member_epoch=-1,
                       topics=[{"name": "s-edges", "partitions": [{"partition_index": 0, "committed_offset": 1}]}])
    model.keeps_tombstones, model.failing = True, []
    for name, source, how in ("rejects", "jobs", {"never_retry": True}), ("waits", "jobs*", {"retry_after_ms": 86_400_000}):
        member = Group(client, name).join(source, slots=1)
        true(member.move(member.positions()[0], error="bad", **how).slots[0].paused, f"{name} is paused")
        model.failing.append(member)
    model.lettered = Group(client, "letters").join("jobs", slots=1, dead_letter_log="letters")
    model.lettered.move(0, error="bad", never_retry=True)
    return model


@check
def readers_of_segments_get_the_remaining_records(cluster, model, plain, late):
    compare(plain, model)
    equal(files(plain, "*.pack"), [])


@check
def attempts_end_with_their_record_and_its_letter_stays(cluster, model, plain, late):
    for member in model.failing:
        within(30, lambda member=member: not member.beat()[0].paused, f"{member.name} goes on")
        info = member.show()
        equal((info.blocked_slots, info.lag, info.lost), (0, 2, 0))
        equal([record.offset for record in member.read().batches[0].records], [2, 3])
        equal(member.move(member.own.slots[0].position, error="late").slots[0].attempts, 0, "attempts at a removed record")
        member.move(member.positions()[1], error="bad", never_retry=True)
        equal((member.show().slots[0].record.offset, member.show().lag), (3, 1))
        member.call("DeleteGroup")
    equal(model.lettered.call("ResetGroup").dead_letters_waiting, 1, "letters after a reset")


@check
def a_reader_in_the_gap_after_deleted_records_has_lost_nothing(cluster, model, plain, late):
    model.client.truncate("cut", 4)
    equal(read(model.client, "cut", offset=1), ([4, 5], 6))
    refused(lambda: read(model.client, "cut"), "OFFSET_TRUNCATED", Code.OUT_OF_RANGE)


@check
def a_reader_in_the_last_gap_waits_for_the_next_record(cluster, model, plain, late):
    following = Client(plain).stream(log="ended", offset=1, heartbeat_ms=3_600_000)
    poll = Stream(plain, name="ended").begin(f"offset={offset(1)}&live=long-poll&timeout=300")
    equal(next(following).next_offset, 3)
    model.client.produce("ended", b"new")
    equal([record.offset for record in next(following).records], [3])
    equal(poll.getresponse().read(), b"new")


@check
def readers_of_packs_get_the_same(cluster, model, plain, late):
    leader = cluster.leader()
    segment = files(leader, "*.store")[-1]
    model.client.create("filler", retention_records=1)
    # The leader keeps 16 segments for a follower, and each of these records takes one.
    for _ in range(20):
        model.client.produce("filler", bytes(1 << 19))
    within(60, lambda: not segment.exists(), "the records are in a pack")
    compare(leader, model)


@check
def a_snapshot_and_a_restart_bring_no_record_back(cluster, model, plain, late):
    late.start()
    within(60, lambda: "a snapshot has replaced its log" in late.log(), "the snapshot is installed")
    for is_restarted in False, True:
        if is_restarted:
            late.terminate()
            late.start()
        cluster.await_followers().client("cluster", "health", "--wait", "--lag", "0", "--timeout", "50s")
        compare(late, model)
    true(cluster.verify()["same"], "the servers have the same records")
    equal(json.loads(cluster.client("-o", "json", "cluster", "verify", "--log", "s-edges"))["records"], 5)


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, "--storage-segment-bytes", "1MiB", "--storage-pack-after", "1s")
        leader = cluster.leader()
        plain, late = (node for node in cluster.nodes if node is not leader)
        plain.terminate()
        plain.flags = [*plain.flags, "--storage-pack-after", "off"]
        plain.start()
        model = prepare(cluster)
        late.terminate()
        model.compact()
        return check.run(cluster, model, plain, late)


if __name__ == "__main__":
    sys.exit(main())
