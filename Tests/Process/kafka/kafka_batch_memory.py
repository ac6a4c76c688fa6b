"""Many readers of highly compressed batches stay within `limits.memoryBytes`.

    kafka_batch_memory.py [CHECK ...]

Each partition has one batch. Together they decode to three times the limit. Most readers want only a little of each.
"""

import concurrent.futures
import json
import pathlib
import re
import sys
import threading

from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients import stubs, web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas
from harness.kafka.rawkafka import TIMEOUT_MS, Record, batch, error, records
from harness.workers.groupreaders import Reader, values

check = checks.Checks()
MIB = 1 << 20
LIMIT, PARTITIONS = 64 * MIB, 48
FILLING = [Record(bytes(MIB // 8), timestamp=1)] * 32
LAST = len(FILLING) + 1
# Batches in one request. If they shared an entry, a group would decode them all at once.
TOGETHER = 12


def log(number):
    return f"dense@{number}"


def mark(number):
    return b"mark %d" % number


def held_bytes(node):
    text = web.ask(node.http_port, path="/metrics", tls=node.cluster.tls()).body
    return float(re.search(rb"^distlog_memory_held_bytes (\S+)", text, re.M)[1])


def peak_bytes(node):
    return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{node.pid}/status").read_text())[1]) << 10


def restart(node):
    """A new process has no freed memory that could hide growth. Returns a client."""
    equal(node.terminate(), 0, "exit code")
    node.cluster.start().await_brokers()
    node.bytes_at_start = node.resident_bytes()
    return Client(node)


def expect_bounded(node, read, numbers=range(PARTITIONS)):
    """Runs `read` for all partitions at once. It must return the partition's mark."""
    barrier = threading.Barrier(len(numbers))

    def run(number):
        barrier.wait(HANG)
        return read(number)
    with concurrent.futures.ThreadPoolExecutor(len(numbers)) as pool:
        equal(list(pool.map(run, numbers)), [[mark(number)] for number in numbers], "what the readers got")
    grown, held = peak_bytes(node) - node.bytes_at_start, held_bytes(node)
    print(f"  grown by {grown // MIB} MiB, {held / MIB:.0f} MiB held", file=sys.stderr)
    true(max(grown, held) <= LIMIT, f"the server has grown by {grown // MIB} MiB, and holds {held / MIB:.0f} MiB")


@check
def readers_on_all_ports_share_the_memory_and_give_it_back(node):
    client, tls = restart(node), node.cluster.tls()
    idle = held_bytes(node)

    def stream(number):
        return client.read(log(number), start=pb.START_OFFSET, offset=LAST)

    def filtered(number):
        return client.read(log(number), key_filter=b"last")

    def by_time(number):
        return client.read(log(number), start=pb.START_TIMESTAMP, start_timestamp_unix_nano=2 * 10**6)

    def http(number):
        answer = web.ask(node.http_port, path=f"/v1/stream/{log(number)}?view=ndjson&offset={LAST}", tls=tls, timeout=HANG)
        return [json.loads(answer.body)["value"].encode()]

    def old_fetch(number):
        with node.cluster.raw(node) as kafka:
            return [record.value for record in records(kafka.fetch("dense", LAST, number, version=9))]
    kinds = [stream, filtered, by_time, http, old_fetch]
    expect_bounded(node, lambda number: kinds[number % len(kinds)](number))
    within(15, lambda: stream(0) and held_bytes(node) >= 4 * MIB, "a decoded batch counts as held")
    within(15, lambda: held_bytes(node) < idle + 2 * MIB, "the memory returns")


@check
def readers_that_pause_within_a_batch_do_not_hold_it(node):
    restart(node)
    options = {"grpc.http2.bdp_probe": 0, "grpc.http2.lookahead_bytes": 1 << 16}
    channels, streams = [stubs.channel(node.address, node.cluster.root, **options) for _ in range(4)], {}

    def begin(number):
        source = {"logs": [log(number), "default"]} if number % 2 else {"log": log(number)}
        request = pb.ConsumeRequest(**source, start=pb.START_EARLIEST, stop=pb.STOP_END, max_records=1)
        streams[number] = rpc.LogStub(channels[number % 4]).ConsumeStream(request, timeout=4 * HANG)
        return [next(streams[number]).record.value]
    expect_bounded(node, begin, range(PARTITIONS // 2))
    for number, stream in sorted(streams.items()):
        rest = [answer.record.value for answer in stream if answer.HasField("record")]
        true(rest == [record.value for record in FILLING] + [mark(number)], f"reader {number} got other records")


@check
def groups_of_one_log_stay_within_the_limit(node):
    client = restart(node)
    readers = {number: Reader(client, f"one-{number}", log(number), slots=1) for number in range(1, PARTITIONS)}
    expect_bounded(node, lambda number: values(readers[number].read(max_records=1)), readers)


@check
def groups_of_a_whole_topic_stay_within_the_limit(node):
    client = restart(node)
    readers = [Reader(client, f"all-{number}", "dense*", slots=1) for number in range(4)]
    expect_bounded(node, lambda _: values(readers.pop().read(max_records=1)), [0] * len(readers))


def main(workspace):
    cluster = kafkas.cluster(workspace, "--limits-memory-bytes", str(LIMIT), "--node-event-loops", "2", count=1)
    cluster.create("dense", PARTITIONS)
    data = [{"index": number, "records": batch(Record(mark(number), timestamp=1), *FILLING, Record(mark(number), b"last", (), 2),
                                               codec="zstd")} for number in range(PARTITIONS)]
    with cluster.raw() as kafka:
        for first in range(0, PARTITIONS, TOGETHER):
            answer = kafka.ask("Produce", acks=-1, timeout_ms=TIMEOUT_MS, topic_data=[
                {"name": "dense", "partition_data": data[first:first + TOGETHER]}])
            equal(list(map(error, answer.responses[0].partition_responses)), [None] * TOGETHER, "errors of Produce")
        true(len(kafka.fetch("dense").records) < 4096, "the batches are not kept")
    return check.run(cluster.nodes[0], only=sys.argv[1:])


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as folder:
        sys.exit(main(folder))
