"""Kafka's batches are fetched as they were sent, and all other readers get the records of a topic that converts them.

    kafka_batches.py [CHECK ...]
"""

# long:

import functools
import itertools
import json
import random
import sys

import grpc
import lz4.frame
import zstandard
from kafka import codec as codecs

from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients import web
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas
from harness.kafka.kafkaclients import Session, member, stored, take, write
from harness.kafka.rawkafka import CODECS, HEADER, Record, altered, batch, batches, error, header, records, varint
from harness.storage.offlinetools import distlogd
from harness.storage.packedlogs import MIB
from harness.storage.packfiles import await_cleaning, files, sole_packs
from harness.workers.groupreaders import Reader

check = checks.Checks()
COMPRESS = {"none": bytes, "gzip": codecs.gzip_encode, "snappy": codecs.snappy_encode, "lz4": codecs.lz4_encode,
            "zstd": codecs.zstd_encode}
APPEND_TIME = 0x08
GROUPS = itertools.count()


def sample(time, size=1000, fill=0):
    """Records whose times do not ascend. An uncompressed batch needs `fill` more to be smaller than its stored records."""
    return [Record(b"%d" % time + b"v" * size, b"a", [("h", b"1"), ("h", b"2")], time + 1), Record(None, b"b", [], time),
            Record(b"", b"", [("null", None), ("", b""), ("grö", b"\xff")], time + 5), Record(b"\xfe" * 900, None, [], time + 3),
            *[Record(b"%d" % number, b"a", [], time + 2) for number in range(fill)]]


# The codec and the records of each batch, and whether it is kept. The last one is too large to be decoded on an event loop.
HISTORY = [("gzip", sample(0), True), ("none", [Record(b"tiny", b"b", [], 10)], False), ("snappy", sample(20), True),
           ("lz4", sample(30), True), ("none", sample(40, fill=30), True), ("none", [Record(b"tiny", None, [], 50)], False),
           ("zstd", sample(60), True), ("zstd", sample(70, 70_000), True)]
SENT = [batch(*some, codec=codec) for codec, some, _ in HISTORY]
RECORDS = list(enumerate(record for _, some, _ in HISTORY for record in some))
*BASES, END = itertools.accumulate((len(some) for _, some, _ in HISTORY), initial=0)
CUT = BASES[2] + 2


def same(found, expected, what):
    """Like `equal`, for long lists."""
    for place, (one, other) in enumerate(itertools.zip_longest(found, expected)):
        true(one == other, f"{what}: item {place} is {one!r:.250}, not {other!r:.250}")


def from_fetch(answer):
    equal(error(answer), None, "error of Fetch")
    return [(one.offset, Record(one.value, one.key, one.headers, one.timestamp)) for one in records(answer)]


def from_grpc(found):
    def value(one):
        return None if one.has_null_value else one.value
    return [(one.offset, Record(value(one), one.key or (b"" if one.has_empty_key else None),
                                [(each.name, value(each)) for each in one.headers], one.timestamp_unix_nano // 10**6))
            for one in found]


def is_copy(fetched, sent):
    """The server sets only the base offset and the leader epoch."""
    return fetched[16:] == sent[16:]


class Ports:
    """Connections to the leader."""

    def __init__(self, cluster):
        self.cluster, self.node = cluster, cluster.leader()
        self.kafka, self.client, self.tls = cluster.raw(self.node), Client(self.node), cluster.tls()
        # Without a wait, a Fetch ends before a large batch or a block of a pack that is no longer cached.
        self.kafka.fetch = functools.partial(self.kafka.fetch, wait_ms=30_000)

    def create(self, topic, data=(), partitions=1, configs=None):
        equal(error(self.kafka.create(topic, partitions, configs)), None, f"error of creating {topic}")
        for one, partition in itertools.product(data, range(partitions)):
            equal(error(self.kafka.produce(topic, one, partition)), None, "error of Produce")

    def read(self, **fields):
        return [record for answer in self.client.stream(**{"stop": pb.STOP_END, **fields}) for record in answer.records]

    def http(self, log, query):
        answer = web.ask(self.node.http_port, path=f"/v1/stream/{log}?{query}", tls=self.tls)
        equal(answer.status, 200, "status")
        return answer.body.splitlines()

    def checksum(self, log, first, end):
        request = pb.ChecksumRequest(log=log, from_offset=first, to_offset=end)
        answer = rpc.ClusterStub(self.client.channel).Checksum(request, timeout=HANG)
        equal(answer.records, end - first, "records in the checksum")
        return answer.crc32c

    def group(self, *logs):
        """Reads in pages that end within batches."""
        reader, pages = Reader(self.client, f"group-{next(GROUPS)}", *logs), []
        while not pages or min(pages[-1].positions) < pages[-1].end_position:
            pages.append(reader.read(max_records=7))
        return [record for page in pages for run in page.batches for record in run.records]


def expect_copies(ports, topic, start=0):
    answer = ports.kafka.fetch(topic, start)
    same(from_fetch(answer), RECORDS[start:], f"Fetch of {topic}")
    fetched = {header(one).base_offset: one for one in batches(answer)}
    for base, sent, (codec, _, is_kept) in zip(BASES, SENT, HISTORY, strict=True):
        if is_kept and base >= start:
            true(is_copy(fetched.get(base, b""), sent), f"the batch at {base} ({codec}) of {topic} is not as it was sent")
    epoch = ports.kafka.ask("Metadata", topics=[{"name": topic}]).topics[0].partitions[0].leader_epoch
    true(all(header(one).leader_epoch <= epoch for one in fetched.values()), "a batch has a future leader epoch")


def expect_alike(ports, topic, start=0):
    """Each reader gets from `topic` what it gets from "twin" at `start`."""
    twin = ports.read(log="twin", offset=start)
    same(from_grpc(twin), RECORDS[start:], "the twin")
    expect_copies(ports, topic, start)
    same(ports.read(log=topic, start=pb.START_EARLIEST, max_records=3), twin, "gRPC")
    same(ports.read(log=topic, start=pb.START_EARLIEST, key_filter=b"b"), [one for one in twin if one.key == b"b"], "a filter")
    same(ports.read(logs=[topic, "default"], start=pb.START_EARLIEST, max_records=3), twin, "several logs")
    same(ports.group(topic), twin, "a group")
    same(ports.group(topic, "default"), twin, "a group of several logs")
    same(ports.http(topic, "view=ndjson&offset=-1"), ports.http("twin", f"view=ndjson&offset={start}"), "HTTP")
    equal(ports.checksum(topic, start, END), ports.checksum("twin", start, END), "the checksum")
    equal(ports.kafka.list_offset(topic, 0).offset, start, "the first offset by time")


def expect_folder(node):
    """For a stopped server."""
    report = json.loads(distlogd("verify", node.data, "-o", "json"))
    equal((report["sound"], report["findings"]), (True, []))
    twin, whole, rest, cut = (distlogd("dump", node.data, "--log", *words).splitlines()
                              for words in (["twin"], ["kept"], ["kept", "--from", 2, "-n", 5], ["cut"]))
    equal(len(twin), END, "records in the dump")
    same(whole + rest + cut, twin + twin[2:7] + twin[CUT:], "dump")


@check
def all_readers_get_the_records_of_a_topic_that_converts(ports):
    equal([CODECS[header(one).attributes] for one in SENT], [codec for codec, _, _ in HISTORY])
    expect_alike(ports, "kept")
    twin = ports.kafka.fetch("twin")
    same(from_fetch(twin), RECORDS, "Fetch of the twin")
    equal({header(one).attributes for one in batches(twin)}, {0}, "the codecs of the twin")
    true(5 * ports.client.describe("kept").bytes < ports.client.describe("twin").bytes, "the batches take as much as records")


@check
def a_read_begins_and_ends_anywhere_in_a_batch(ports):
    twin, lines = ports.read(log="twin"), ports.http("twin", "view=ndjson")
    _, answers = ports.client.in_order("kept", "default", max_records=1)
    positions = [answer.position for answer in answers if answer.HasField("record")]
    for offset in checks.scaled([0, 3, *(base + 1 for base in BASES), END - 1], range(END)):
        base, end = max(base for base in BASES if base <= offset), min(END, offset + 2)
        same(from_fetch(ports.kafka.fetch("kept", offset)), RECORDS[base:], f"Fetch from {offset}")
        same(ports.read(log="kept", offset=offset, stop=pb.STOP_OFFSET, stop_offset=end), twin[offset:end], f"gRPC from {offset}")
        same([ports.client.log.Consume(pb.ConsumeRequest(log="kept", offset=offset), timeout=HANG).record], [twin[offset]], "one")
        same(ports.read(log="kept", offset=offset, key_filter=b"b"), [one for one in twin[offset:] if one.key == b"b"], "filter")
        same(ports.read(logs=["kept", "default"], position=positions[offset]), twin[offset + 1:], f"several logs after {offset}")
        same(ports.http("kept", f"view=ndjson&offset={offset}&limit=2"), lines[offset:end], f"HTTP from {offset}")
        equal(ports.checksum("kept", offset, end), ports.checksum("twin", offset, end), f"the checksum from {offset}")


@check
def a_search_by_time_looks_into_batches(ports):
    for (topic, start), tens, ones in itertools.product([("kept", 0), ("cut", CUT)], range(0, 80, 10), (0, 2, 6)):
        time = tens + ones
        expected = next(((offset, one.timestamp) for offset, one in RECORDS[start:] if one.timestamp >= time), (-1, -1))
        listed = ports.kafka.list_offset(topic, time)
        equal((listed.offset, listed.timestamp), expected, f"ListOffsets of {topic} at {time}")
        found = ports.client.logs.FindOffset(pb.FindOffsetRequest(log=topic, timestamp_unix_nano=time * 10**6), timeout=HANG)
        equal(-1 if found.at_end else found.offset, expected[0], f"FindOffset of {topic} at {time}")
    equal(ports.kafka.list_offset("kept", -3).offset, END - 2, "the offset with the highest timestamp")


@check
def no_reader_gets_the_deleted_records_of_a_batch(ports):
    expect_alike(ports, "cut", CUT)
    expect(lambda: ports.read(log="cut", offset=CUT - 1), grpc.StatusCode.OUT_OF_RANGE)
    ports.create("shrinking", SENT)
    for start in (base + 1 for base in BASES):
        ports.client.truncate("shrinking", start)
        expect_copies(ports, "shrinking", start)
        true(from_fetch(ports.kafka.fetch("shrinking", start + 1))[0][0] >= start, "Fetch returns a deleted record")
        equal(error(ports.kafka.fetch("shrinking", start - 1)), "OFFSET_OUT_OF_RANGE")


@check
def zstd_is_converted_for_a_fetch_before_version_10(ports):
    for version in 4, 9, 10:
        answer = ports.kafka.fetch("kept", version=version)
        same(from_fetch(answer), RECORDS, f"version {version}")
        equal({CODECS[header(one).attributes] for one in batches(answer)}, set(CODECS if version >= 10 else CODECS[:-1]))
    same(from_fetch(ports.kafka.fetch("kept", END - 2, version=9)), RECORDS[-2:], "from within a batch")


@check
def librdkafka_writes_and_reads_each_codec(ports):
    ports.create("stock")
    ports.cluster.await_topic("stock", 1)
    for codec in CODECS[1:]:
        write(ports.cluster, "stock", [{"value": bytes(2000)}] * 3, compression_type=codec)
    equal({CODECS[header(one).attributes] for one in batches(ports.kafka.fetch("stock"))}, set(CODECS[1:]))
    same(ports.client.read("stock"), [bytes(2000)] * 12, "gRPC")
    equal(error(ports.kafka.commit("stock", "kept", 2)), None)
    with member(ports.cluster, "kept", "stock", check_crcs=True) as consumer:
        same([(one.offset(), Record(one.value(), one.key(), one.headers() or [], one.timestamp()[1]))
              for one in take(consumer, END - 2)], RECORDS[2:], "librdkafka")


@check
def the_time_of_the_append_replaces_those_in_a_batch(ports):
    ports.create("stamped", configs={"message.timestamp.type": "LogAppendTime"})
    expected = []
    for sent, (_, some, _) in zip(SENT, HISTORY, strict=True):
        time = ports.kafka.produce("stamped", sent).log_append_time_ms
        true(time > 10**12, f"the time of the append is {time}")
        expected += enumerate((one._replace(timestamp=time) for one in some), len(expected))
    same(from_grpc(ports.read(log="stamped")), expected, "gRPC")
    for version in 9, 12:
        same(from_fetch(answer := ports.kafka.fetch("stamped", version=version)), expected, f"version {version}")
        true(all(header(one).attributes & APPEND_TIME for one in batches(answer)), "a batch claims the producer's times")
    same([one[HEADER.size:] for one in batches(answer)], [one[HEADER.size:] for one in SENT], "the bytes of the records")
    equal(ports.kafka.list_offset("stamped", time).offset, next(offset for offset, one in expected if one.timestamp == time))


THREE = [Record(letter * 1000, None, [], time) for letter, time in ((b"a", 100), (b"b", 109), (b"c", 104))]


def encoded(deltas=(0, 1, 2), attributes=0, padded="", excess=0):
    """The bytes of THREE in a batch. `padded` names a varint, and `excess` is added to each record's length."""
    data = b""
    for delta, one in zip(deltas, THREE, strict=True):
        numbers = {"time": one.timestamp - 100, "offset": delta, "key": -1, "value": len(one.value)}
        body = bytes([attributes]) + b"".join(varint(number, name == padded) for name, number in numbers.items())
        body += one.value + varint(0, padded == "headers")
        data += varint(len(body) + excess, padded == "length") + body
    return data


def odd(*frames, codec="zstd", flags=0, **fields):
    """A batch of THREE. Each of `frames` is compressed by itself."""
    payload = b"".join(map(COMPRESS[codec], frames or [encoded()]))
    return altered(batch(*THREE), **{"payload": payload, "attributes": CODECS.index(codec) | flags, **fields})


@check
def a_batch_with_a_wrong_count_or_size_is_refused(ports):
    ports.create("refusing")
    for codec in CODECS:
        make = functools.partial(odd, codec=codec)
        good = make()
        cases = {"fewer records": make(count=4, last_offset_delta=3), "more records": make(count=2, last_offset_delta=1),
                 "the highest count": make(count=2**31 - 1, last_offset_delta=2**31 - 2),
                 "no count": make(count=0, last_offset_delta=-1), "a wrong last offset": make(last_offset_delta=9),
                 "a high length": make(length=len(good) - 11), "a low length": make(length=len(good) - 13),
                 "long records": make(encoded(excess=1)), "short records": make(encoded(excess=-1)),
                 "a byte after the records": make(encoded() + b"\0"), "a cut payload": make(payload=good[HEADER.size:-1]),
                 "a byte after the payload": make(payload=good[HEADER.size:] + b"\1"), "a second batch": good + good,
                 "the control flag": make(flags=0x20)}
        for what, data in cases.items():
            equal(error(ports.kafka.produce("refusing", data)), "INVALID_RECORD", f"the error for {what} ({codec})")
        equal(error(ports.kafka.produce("refusing", make(crc=1))), "CORRUPT_MESSAGE")
        equal(error(ports.kafka.produce("refusing", make(base_timestamp=-1 << 60))), "INVALID_TIMESTAMP")
        equal(ports.kafka.produce("refusing", good).base_offset, 3 * CODECS.index(codec), "the offset of a valid batch")
    equal(ports.kafka.produce("refusing", batch(*[bytes(MIB)] * 9, codec="zstd")).error_code, 10, "MESSAGE_TOO_LARGE")
    same(from_fetch(ports.kafka.fetch("refusing")), enumerate(THREE * len(CODECS)), "Fetch")


@check
def a_batch_that_clients_could_misread_is_converted(ports):
    ports.create("odd")
    linked = lz4.frame.LZ4FrameCompressor(block_linked=True)
    cases = {**{f"offsets {deltas}": odd(encoded(deltas)) for deltas in [(0, 0, 0), (1, 0, 2), (0, 1, 7), (-1, 1, 2)]},
             **{f"attributes {flags}": odd(flags=flags) for flags in (APPEND_TIME, 0x40, 0x100)},
             **{f"padded {name}": odd(encoded(padded=name)) for name in ("length", "time", "offset", "key", "value", "headers")},
             **{f"two frames of {codec}": odd(encoded()[:1500], encoded()[1500:], codec=codec) for codec in CODECS[1:]},
             "linked blocks": odd(codec="lz4", payload=linked.begin() + linked.compress(encoded()) + linked.flush()),
             "attributes of records": odd(encoded(attributes=1))}
    for what, data in cases.items():
        equal(error(answer := ports.kafka.produce("odd", data)), None, f"the error for {what}")
        (fetched,) = batches(ports.kafka.fetch("odd", answer.base_offset))
        true(is_copy(fetched, batch(*THREE)), f"the batch with {what} is not built anew: {header(fetched)}")
    same(from_grpc(ports.read(log="odd")), enumerate(THREE * len(cases)), "gRPC")
    offset = ports.kafka.produce("odd", odd(base_timestamp=-1)).base_offset
    same(found := from_fetch(ports.kafka.fetch("odd", offset)), from_grpc(ports.read(log="odd", offset=offset)), "a missing time")
    true(found[0][1].timestamp > 10**12, "a record without a time has not got that of the append")


@check
def batches_that_are_read_ahead_follow_the_next_request(ports):
    def fill(letter):
        ports.create("ahead")
        sent = [batch(*[letter * 2000] * 3, codec="zstd") for _ in range(4)]
        equal([error(ports.kafka.produce("ahead", one)) for one in sent], [None] * 4)
        return len(sent[0]) + 20

    def fetch(offset, **options):
        return [(one.offset, one.value[:1]) for one in records(ports.kafka.fetch("ahead", offset, max_bytes=size, **options))]
    size = fill(b"a")
    for offset in 0, 3, 6, 3, 9, 0:
        equal(fetch(offset), [(offset + more, b"a") for more in range(3)])
    equal((fetch(3, version=9), len(fetch(0))), ([(3, b"a")], 3))
    ports.kafka.ask("DeleteTopics", topic_names=["ahead"], timeout_ms=10_000)
    fill(b"b")
    equal(fetch(3), [(3, b"b"), (4, b"b"), (5, b"b")])
    ports.kafka.ask("DeleteRecords", topics=[{"name": "ahead", "partitions": [{"partition_index": 0, "offset": 7}]}],
                    timeout_ms=10_000)
    equal((error(ports.kafka.fetch("ahead", 6, max_bytes=size)), fetch(7)), ("OFFSET_OUT_OF_RANGE", [(7, b"b")]))


@check
def a_kept_zstd_frame_states_a_window_that_covers_its_records(ports):
    ports.create("windows")
    # The frames state 128 KiB, and the second has a match that reaches further.
    for value, window in (bytes(1 << 19), 1 << 20), (random.Random(1).randbytes(200_000) * 2, 1 << 19):
        plain, stream = batch(value), zstandard.ZstdCompressor().compressobj()
        frame = bytearray(stream.compress(plain[HEADER.size:]) + stream.flush())
        frame[5] = (17 - 10) << 3
        offset = ports.kafka.produce("windows", altered(plain, bytes(frame), attributes=CODECS.index("zstd"))).base_offset
        answer = ports.kafka.fetch("windows", offset)
        (kept,) = batches(answer)
        equal((CODECS[header(kept).attributes], zstandard.get_frame_parameters(kept[HEADER.size:]).window_size), ("zstd", window))
        true(records(answer)[0].value == value, "a streaming decoder gets the value")
        true(ports.read(log="windows", offset=offset)[0].value == value, "gRPC gets the value")


@check
def a_wrong_highest_timestamp_or_base_offset_is_corrected(ports):
    ports.create("corrected")
    for number, highest in enumerate([-1, 2**62, 3004]):
        time = 1000 * (number + 1)
        ports.kafka.produce("corrected", odd(base_timestamp=time, max_timestamp=highest, base_offset=77, leader_epoch=2**30))
        (fetched,) = batches(ports.kafka.fetch("corrected", 3 * number))
        true(is_copy(fetched, odd(base_timestamp=time, max_timestamp=time + 9)), f"the batch has {header(fetched)}")
        equal((header(fetched).base_offset, header(fetched).leader_epoch < 2**30), (3 * number, True))
        equal([ports.kafka.list_offset("corrected", at).offset for at in (time + 9, -3, time + 10)], [3 * number + 1] * 2 + [-1])


@check
def requests_in_flight_mix_batches_records_and_repeats(ports):
    ports.create("mixed", partitions=2)
    producer = ports.kafka.ask("InitProducerId", transactional_id=None).producer_id
    order = [0, 1, 2, 2, 3, 4, 3, 5, 6, 7]
    for number in order:
        data = altered(SENT[number], producer_id=producer, epoch=0, sequence=BASES[number])
        ports.kafka.send("Produce", acks=-1, timeout_ms=int(HANG * 1000), topic_data=[
            {"name": "mixed", "partition_data": [{"index": partition, "records": data} for partition in (0, 1)]}])
    for number in order:
        equal([one.base_offset for one in ports.kafka.receive().responses[0].partition_responses], [BASES[number]] * 2)
    for partition in 0, 1:
        same(from_fetch(ports.kafka.fetch("mixed", 0, partition)), RECORDS, "Fetch")
        same(from_grpc(stored(ports.node, "mixed", partition)), RECORDS, "gRPC")


@check
def small_limits_starve_no_partition(ports):
    dice = random.Random(1)
    ports.create("narrow", [batch(dice.randbytes(500) * 4, b"", codec="zstd")] * 6, partitions=3)
    session, offsets, moved = Session(ports.kafka, "narrow", 12), [0, 0, 0], range(3)

    def send(numbers, **fields):
        ports.kafka.send("Fetch", min_bytes=1, **fields, topics=[{"topic": "narrow", "partitions": [
            {"partition": number, "fetch_offset": offsets[number], "partition_max_bytes": 100} for number in numbers]}])
    for _ in range(9):
        send(moved, session_id=session.id, session_epoch=session.epoch)
        moved = {number: len(values) for number, values in session.receive().items() if values}
        equal(list(moved.values()), [2], "records in a response")
        offsets[min(moved)] += 2
    equal(offsets, [6, 6, 6], "the offsets of a session")
    # Without a session, the server chooses where it begins.
    served = set()
    for _ in itertools.takewhile(lambda _: len(served) < 3, range(200)):
        send(range(3))
        served.add(tuple(len(records(one)) for one in ports.kafka.receive().responses[0].partitions))
    equal(served, {(2, 0, 0), (0, 2, 0), (0, 0, 2)})


def expect_repair(ports, list_files):
    """Damages each kept batch in the first of these files of a follower."""
    node = next(node for node in ports.cluster.nodes if node is not ports.node)
    payloads = [sent[HEADER.size:] for sent, (_, _, is_kept) in zip(SENT, HISTORY, strict=True) if is_kept]
    twin = stored(node, "twin")
    equal(node.terminate(), 0, "exit code")
    path = list_files(node)[0]
    data = path.read_bytes()
    if path.suffix == ".pack":  # its first block has them
        start = data.index(zstandard.FRAME_HEADER)
        block = zstandard.ZstdDecompressor().decompressobj().decompress(data[start:])
        true(all(payload in block for payload in payloads), f"{path.name} lacks the bytes that were sent")
        payloads = [data[start:start + 100]]
    for payload in payloads:
        true(payload in data, f"{path.name} lacks the bytes that were sent")
        data = data.replace(payload, payload[:-1] + bytes([payload[-1] ^ 1]), 1)
    path.write_bytes(data)
    distlogd("verify", node.data, code=10)
    node.start()

    def read():
        try:
            return stored(node, "kept")
        except grpc.RpcError:
            return None
    same(within(30, read, "the server is repaired"), twin, "the repaired records")
    true(ports.cluster.verify()["same"], "the servers differ")
    equal(node.terminate(), 0, "exit code")
    expect_folder(node)
    node.start()


def expect_restore(ports):
    with servers.Workspace() as workspace:
        ports.cluster.client("backup", str(workspace.path / "backup"))
        restored = kafkas.Cluster(workspace, count=1)
        distlogd("restore", workspace.path / "backup", "--data", restored.nodes[0].data)
        expect_alike(copy := Ports(restored.start().await_brokers()), "kept")
        expect_alike(copy, "cut", CUT)


@check
def damaged_batches_are_repaired_from_other_servers(ports):
    expect_repair(ports, lambda node: files(node, "*.store"))


@check
def a_backup_has_the_batches(ports):
    expect_restore(ports)


@check
def packed_batches_are_read_and_repaired(ports):
    ports.client.create("busy", retention_records=1)
    for _ in range(12):
        ports.client.produce("busy", bytes(MIB // 2))
    await_cleaning(ports.cluster.nodes)
    expect_alike(ports, "kept")
    expect_alike(ports, "cut", CUT)
    expect_repair(ports, sole_packs)
    if checks.scaled(False, True):
        expect_restore(ports)


def main(workspace):
    ports = Ports(kafkas.cluster(workspace, "--storage-segment-bytes", "1MiB"))
    ports.create("kept", SENT)
    ports.create("cut", SENT)
    ports.client.truncate("cut", CUT)
    ports.create("twin", SENT, configs={"compression.type": "uncompressed"})
    return check.run(ports, only=sys.argv[1:])


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as folder:
        sys.exit(main(folder))
