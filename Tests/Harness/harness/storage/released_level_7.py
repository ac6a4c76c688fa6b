"""What feature level 7 stores, for released_formats.py and bucket/released_buckets.py.

Nothing here expires with the date: a transaction ages only while a server leads.
"""

from google.protobuf.json_format import MessageToDict

from harness.checks import HANG, equal, true, within
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import rawkafka
from harness.kafka.kafkamembers import subscription
from harness.kafka.rawkafka import Record, batch, error
from harness.kafka.rawtransactions import Producer
from harness.storage.released_level_6 import CENTURY_MS, HOUR_MS, kafka
from harness.workers.groupcalls import Group

TOPIC_SETTINGS = {"max.message.bytes": "123456", "message.timestamp.type": "CreateTime", "segment.ms": "7654321"}
YEAR_2200_MS = 7_258_118_400_000
CODEC_BITS = 0b111
OUTCOMES = "committed", "aborted", "open"


def fill(server, client, copy):
    """Writes logs and groups whose names begin with `copy`. Returns what clients hold afterwards."""
    fill_topic(client, f"{copy}-keyed")
    fill_groups(client, copy)
    with kafka(server) as connection:
        fill_table(connection, client, f"{copy}-table")
        fill_subscription(connection, client, f"{copy}-held")
        return {"producer": fill_batches(connection, f"{copy}-batches"), **fill_transactions(connection, client, copy)}


def fill_topic(client, topic):
    """Records that the leader has routed, a cursor in all partitions, and a log with an extended name."""
    client.create(topic, partitions=3)
    records = [pb.Record(key=b"%d" % number, value=b"routed") for number in range(9)]
    client.log.Produce(pb.ProduceRequest(log=topic, records=records, partitioner=pb.PARTITIONER_MURMUR2), timeout=HANG)
    position = list(client.stream(log=topic, whole_topic=True, start=pb.START_EARLIEST, stop=pb.STOP_END))[-1].position
    client.cursors.CommitCursor(pb.CommitCursorRequest(log=topic, name="whole", position=position), timeout=HANG)
    client.log.Produce(pb.ProduceRequest(log=topic, records=records[:4], partitioner=pb.PARTITIONER_CRC32), timeout=HANG)
    client.create(name := f"__{topic}".ljust(249, "x"))
    client.produce(name, b"in a log with the longest name")


def produce_compressed(connection, topic, producer, place):
    codec = rawkafka.CODECS[place]
    records = [Record(codec.encode() * 200, b"key", [("null", None)], 10**12), Record(None, b"", (), 10**12 + place)]
    answer = connection.produce(topic, batch(*records, codec=codec, producer_id=producer, epoch=0, sequence=2 * place))
    equal((error(answer), answer.base_offset), (None, 2 * place), f"error and offset of a batch for {topic}")


def fill_batches(connection, topic):
    """A batch in each codec, a record from the future, and an offset beyond the end. Returns the producer's id."""
    equal(error(connection.create(topic, 1, TOPIC_SETTINGS)), None)
    producer = connection.ask("InitProducerId", transactional_id=None).producer_id
    for place in range(len(rawkafka.CODECS)):
        produce_compressed(connection, topic, producer, place)
    for time in YEAR_2200_MS, 10**12 + 100:
        equal(error(connection.produce(topic, batch(Record(b"stamped", timestamp=time)))), None)
    # A restored cluster takes such an offset only with a leader epoch.
    epoch = connection.ask("Metadata", topics=[{"name": topic}]).topics[0].partitions[0].leader_epoch
    ahead = {"partition_index": 0, "committed_offset": 1000, "committed_leader_epoch": epoch}
    answer = connection.ask("OffsetCommit", group_id=topic, generation_id_or_member_epoch=-1,
                            topics=[{"name": topic, "partitions": [ahead]}])
    equal(error(answer.topics[0].partitions[0]), None)
    return producer


def fill_table(connection, client, log):
    """Compaction removes one batch, and cuts another at both ends and in the middle. A tombstone stays."""
    client.create(log, compact=pb.TOGGLE_ON, compact_after_ms=-1, tombstone_retention_ms=CENTURY_MS)
    for keys in "ab", "acbda", "ab":
        records = [Record(key.encode() * 100, key.encode()) for key in keys]
        equal(error(connection.produce(log, batch(*records, codec="zstd"))), None)
    client.log.Produce(pb.ProduceRequest(log=log, records=[pb.Record(key=b"e", value=b"deleted"), pb.Record(value=b"no key")]),
                       timeout=HANG)
    equal(error(connection.produce(log, batch(Record(None, b"e")))), None)
    within(30, lambda: client.describe(log).removed_records == 6, f"{log} is compacted")


def fill_subscription(connection, client, topic):
    """A group without members or offsets, which holds the records of the topic."""
    client.create(topic, partitions=2, retain_for_cursors=pb.TOGGLE_ON)
    client.produce(topic, b"before the subscription")
    member = {"group_id": topic, "group_instance_id": "static"}
    joined = connection.ask("JoinGroup", **member, session_timeout_ms=HOUR_MS, rebalance_timeout_ms=HOUR_MS,
                            protocol_type="consumer", protocols=[{"name": "range", "metadata": subscription(topic)}])
    equal(error(connection.ask("SyncGroup", **member, member_id=joined.member_id, generation_id=joined.generation_id,
                               assignments=[{"member_id": joined.member_id, "assignment": b"all"}])), None)
    equal(error(connection.ask("LeaveGroup", 1, group_id=topic, member_id=joined.member_id)), None)
    client.produce(topic, b"after it", b"last")


def fill_transactions(connection, client, copy):
    """Each has an offset, and records in two partitions, around one of no transaction. Returns the producers' claims."""
    claims = {}
    for outcome in OUTCOMES:
        producer = Producer(connection, f"{copy}-{outcome}")
        client.create(producer.topic, partitions=2)
        client.produce(producer.topic, b"before")
        equal(producer.init(timeout_ms=HOUR_MS), None)
        producer.write(b"first" * 20, b"second" * 20, codec="zstd")
        client.produce(producer.topic, b"between")
        producer.write(b"third").write(b"elsewhere", partition=1)
        equal([producer.add_group(), producer.move(1, metadata="a note")], [None, None])
        if outcome != "open":
            equal(producer.commit() if outcome == "committed" else producer.abort(), None)
        claims[outcome] = {"id": producer.id, "epoch": producer.epoch}
    return claims


def fill_groups(client, copy):
    """A paused group with a discarded, a redriven and a waiting dead letter, and a group with a rejected record."""
    client.create(source := f"{copy}-jobs")
    client.produce(source, *(b"job %d" % number for number in range(5)))
    config = {"slots": 1, "session_ms": HOUR_MS, "processing_limit_ms": HOUR_MS}

    def reject(group, position):
        within(30, lambda: not group.show().slots[0].state.paused, "the pause after a failure ends")
        state = group.show().slots[0].state
        group.call("CommitGroup", member_id=group.own.member_id, progress=[pb.GroupProgress(
            epoch=state.epoch, from_position=state.position, to_position=position, error="no price", never_retry=True)])

    letters = Group(client, f"{copy}-letters").join(source, dead_letter_log=f"{copy}-letters", **config)
    for position in range(3):
        reject(letters, position)
    letters.call("LeaveGroup", member_id=letters.own.member_id)
    letters.call("RedriveGroup", offsets=[0], discard=True)
    letters.call("RedriveGroup", offsets=[1])
    info = letters.call("UpdateGroup", pause=True, config={"retry_ms": 2})
    equal((info.paused, info.dead_letters, info.dead_letters_waiting, info.redriving), (True, 3, 1, 1))
    rejected = Group(client, f"{copy}-rejected").join(source, **config)
    reject(rejected, 1)
    true(rejected.show().slots[0].rejected, "the record is rejected")


def content(server, client):
    """What the records, settings, cursors and groups do not show."""
    found, names = {}, client.names()[0]
    with kafka(server) as connection:
        for copy in (name.removesuffix("-batches") for name in names if name.endswith("-batches")):
            topic = f"{copy}-batches"
            (settings,) = connection.ask("DescribeConfigs", resources=[
                {"resource_type": 2, "resource_name": topic, "configuration_keys": list(TOPIC_SETTINGS)}]).results
            found[f"topic {topic}"] = {
                "settings": {each.name: each.value for each in settings.configs},
                # From the checksum on, a compressed batch is as it was sent.
                "batches": [each[17:].hex() for each in fetch_all(connection, topic, rawkafka.batches)
                            if rawkafka.header(each).attributes & CODEC_BITS],
                "offsets by time": [connection.list_offset(topic, time).offset for time in (10**12 + 3, 10**12 + 50, -3)],
                "committed": connection.committed(topic, topic).committed_offset}
            for topic in (f"{copy}-{kind}" for kind in ("table", *OUTCOMES)):
                info, offset = client.describe(topic), connection.committed(topic, topic)
                found[f"topic {topic}"] = {
                    "removed": info.removed_records, "stable": info.stable_offset, "committed": offset.committed_offset,
                    "uncommitted read": [repr((each.offset, each.key, each.value, each.timestamp))
                                         for each in fetch_all(connection, topic, rawkafka.records)]}
    for each in rpc.TransactionsStub(client.channel).ListTransactions(pb.ListTransactionsRequest(), timeout=HANG).transactions:
        each.ClearField("open_ms")
        found[f"transaction {each.id}"] = MessageToDict(each)
    return found


def fetch_all(connection, topic, parse):
    """Applies `parse` to each response. One may end before the partition does."""
    found, offset = [], 0
    while True:
        answer = connection.fetch(topic, offset, wait_ms=rawkafka.TIMEOUT_MS)
        equal(error(answer), None, f"the error of a fetch from {topic}")
        last = rawkafka.header(rawkafka.batches(answer)[-1])
        # A control batch only moves the consumer past removed records.
        found += [each for each in parse(answer) if getattr(each, "key", None) != b"\0\0\0\1"]
        offset = last.base_offset + last.last_offset_delta + 1
        if offset >= answer.high_watermark:
            return found


def clients_go_on(server, client, copy, held, is_restored):
    """Checks the state that no call lists, with what clients held when `copy` was written."""
    with kafka(server) as connection:
        produce_compressed(connection, f"{copy}-batches", held["producer"], len(rawkafka.CODECS) - 1)  # a repeat
        topic = f"{copy}-open"
        outcome = Producer(connection, topic).but(**held["open"]).commit()
        if is_restored:
            equal((outcome, client.read(f"{topic}@0")), ("PRODUCER_FENCED", [b"before", b"between"]),
                  "a transaction after a restore")
        else:
            equal((outcome, len(client.read(f"{topic}@0")), client.read(f"{topic}@1")), (None, 5, [b"elsewhere"]), "the open one")
            equal(connection.committed(topic, topic).committed_offset, 1, "its offset")
            equal(Producer(connection, f"{copy}-committed").but(**held["committed"]).commit(), None, "a repeated commit")
            equal(Producer(connection, f"{copy}-aborted").but(**held["aborted"]).commit(), "INVALID_TXN_STATE", "a late commit")
    preview = pb.DescribeLogRequest(name=f"{copy}-held", preview=pb.LogConfig(retention_records=1))
    equal(client.logs.DescribeLog(preview, timeout=HANG).preview_start_offset, 0, "the start that a subscription holds")
    table = f"{copy}-table"
    equal(client.log.GetLatest(pb.GetLatestRequest(log=table, key=b"c"), timeout=HANG).record.offset, 3, "a key's offset")
    letters = Group(client, f"{copy}-letters")
    letters.call("UpdateGroup", resume=True)
    equal(letters.call("RedriveGroup", all=True).count, 1, "the number of letters that waited")
    own = letters.call("JoinGroup", config={"logs": [f"{copy}-jobs"]}, takes_redrives=True)
    true(own.slots[0].redrive_end, "the slot has redriven letters")
    request = pb.ReadGroupRequest(group=letters.name, slots=[0], positions=[own.slots[0].position])
    answer = letters.stub.ReadRedriven(request, timeout=HANG)
    equal([record.value for each in answer.batches for record in each.records], [b"job 1", b"job 2"], "the redriven letters")
    letters.call("LeaveGroup", member_id=own.member_id)
