"""What is written on one of the ports for Kafka, gRPC and HTTP is read on all three. Usage: kafka_ports.py [CHECK ...]"""

# test:

import base64
import contextlib
import datetime
import json
import re
import sys
import time

import confluent_kafka as confluent
import kafka

from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients.httprecords import ask
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas, rawkafka
from harness.kafka.kafkaclients import member, stored, take, values, write
from harness.kafka.rawkafka import Record

check = checks.Checks()
BEGAN = time.time_ns() // 10**6
EPOCH, MILLISECOND = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc), datetime.timedelta(milliseconds=1)
RECORDS = [
    Record("thé".encode(), b"key", [("a", b"1"), ("b", b"2"), ("a", b"3"), ("a", b"3")], 1_700_000_000_123),
    Record(None, b"deleted", [("null", None), ("empty", b"")], 1_600_000_000_999),
    Record(b"", None, [], 1),
    Record(None, b"", [("größe", b"\xff\0")], 1_700_000_000_000),
    Record(None, None, [], 1_700_000_000_001),
    Record(bytes(range(256)) * 400, b"\0\xff", [], 1_700_000_000_001),
]
# More than one block of each codec.
REPETITIVE = [b"%d " % number + b"again and " * 200 for number in range(100)]


def read_librdkafka(cluster, topic):
    with member(cluster, topic, topic, check_crcs=True, fetch_wait_max_ms=10) as consumer:
        return [Record(m.value(), m.key(), m.headers() or [], m.timestamp()[1]) for m in take(consumer, len(RECORDS))]


def read_fetch(cluster, topic):
    with cluster.raw() as connection:
        return [Record(r.value, r.key, r.headers, r.timestamp) for r in rawkafka.records(connection.fetch(topic, partition=1))]


def read_grpc(cluster, topic):
    def value(part):
        return None if part.has_null_value else part.value
    return [Record(value(r), r.key or (b"" if r.has_empty_key else None), [(h.name, value(h)) for h in r.headers],
                   r.timestamp_unix_nano / 10**6) for r in stored(cluster.nodes[0], topic, 1)]


def read_http(cluster, topic):
    def value(part):
        return None if part.get("hasNullValue") else base64.b64decode(part["value"])

    def milliseconds(text):
        return (datetime.datetime.fromisoformat(text[:26] + "+00:00") - EPOCH) / MILLISECOND
    return [Record(value(r), value(r["key"]) if "key" in r else b"" if r.get("hasEmptyKey") else None,
                   [(h["name"], value(h)) for h in r.get("headers", [])], milliseconds(r["time"]))
            for r in ask(cluster.nodes[0], "GET", f"stream/{topic}@1?view=records&encoding=base64")]


@contextlib.contextmanager
def read_everywhere(cluster, topic):
    """The block writes RECORDS to partition 1."""
    cluster.create(topic, 2)
    yield topic
    for read in read_librdkafka, read_fetch, read_grpc, read_http:
        for found, written in zip(read(cluster, topic), RECORDS, strict=True):
            equal(found, written, f"a record of {read.__name__}")


@check
def all_ports_read_what_librdkafka_writes(cluster):
    with read_everywhere(cluster, "librdkafka") as topic:
        write(cluster, topic, [{**record._asdict(), "partition": 1} for record in RECORDS])


@check
def all_ports_read_what_grpc_writes(cluster):
    with read_everywhere(cluster, "grpc") as topic:
        Client(cluster.leader()).log.Produce(pb.ProduceRequest(log=f"{topic}@1", records=[
            {"value": r.value, "has_null_value": r.value is None, "key": r.key, "has_empty_key": r.key == b"",
             "headers": [{"name": name, "value": value, "has_null_value": value is None} for name, value in r.headers],
             "timestamp_unix_nano": r.timestamp * 10**6} for r in RECORDS]), timeout=HANG)


@check
def all_ports_read_what_http_writes(cluster):
    def value(data):
        return {"hasNullValue": True} if data is None else {"encoding": "base64", "value": base64.b64encode(data).decode()}
    with read_everywhere(cluster, "http") as topic:
        ask(cluster.nodes[0], "POST", f"records/{topic}@1", "\n".join(json.dumps({
            **value(r.value), "key": value(r.key) if r.key else None, "hasEmptyKey": r.key == b"",
            "headers": [{"name": name, **value(data)} for name, data in r.headers],
            "time": (EPOCH + r.timestamp * MILLISECOND).isoformat()}) for r in RECORDS))


@check
def the_time_of_an_append_is_the_same_on_both_ports(cluster):
    cluster.create("timed")
    Client(cluster.leader()).produce("timed", b"now")
    stamp = stored(cluster.leader(), "timed")[0].timestamp_unix_nano // 10**6
    # On the test clock, a single server's time can fall behind from its start on.
    checks.true(BEGAN <= stamp <= time.time_ns() // 10**6, f"{stamp} is no time of this test")
    equal(cluster.kcat("-C", "-t", "timed", "-o", f"s@{stamp}", "-c", "1", "-f", "%T %K %s").stdout, b"%d -1 now" % stamp)


# librdkafka sends uncompressed batches if it thinks that the server lacks a codec. So each client has to show that it used it.

def compress_with_kcat(cluster, codec):
    said = cluster.kcat("-P", "-t", codec, "-d", "msg", text=b"\n".join(REPETITIVE), compression_codec=codec).stderr.decode()
    equal(set(re.findall(r"Produce MessageSet .*, (\w+)\)", said)), {codec}, "the codecs of kcat's batches")


def compress_with_confluent_kafka(cluster, codec):
    reports = []
    producer = confluent.Producer(cluster.librdkafka(compression_codec=codec, statistics_interval_ms=20), stats_cb=reports.append)
    producer.list_topics(codec, HANG)
    for value in REPETITIVE:
        producer.produce(codec, value)
    equal(producer.flush(HANG), 0, "records without a report")
    count = len(reports)
    within(5, lambda: producer.poll(0.02) >= 0 and len(reports) > count + 1, "librdkafka reports statistics")
    report = json.loads(reports[-1])
    true(report["tx_bytes"] < report["txmsg_bytes"] / 3, f"librdkafka sent {report['tx_bytes']} bytes with {codec}")


def compress_with_kafka_python(cluster, codec):
    batch = rawkafka.batch(*REPETITIVE, codec=codec)
    equal(rawkafka.CODECS[kafka.record.MemoryRecords(batch).next_batch().compression_type], codec)
    with cluster.raw() as connection:
        equal(rawkafka.error(connection.produce(codec, batch)), None)


@check
def each_codec_is_used_and_stored_as_plain_records(cluster):
    for codec in rawkafka.CODECS[1:]:
        cluster.create(codec)
        for compress in compress_with_kcat, compress_with_confluent_kafka, compress_with_kafka_python:
            compress(cluster, codec)
        true(values(cluster, codec) == REPETITIVE * 3, f"gRPC reads other values of {codec}")
        true(cluster.kcat("-C", "-t", codec, "-c", "300").stdout.splitlines() == REPETITIVE * 3, f"kcat reads others of {codec}")


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, count=1), only=sys.argv[1:]))
