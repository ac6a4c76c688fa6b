"""Measures the targets of `make bench ONLY=targets` for the Kafka port, with librdkafka; docs/performance.md has the method.

    measure_kafka.py [--folder FOLDER] [--json FILE] [--records N] [--kills N] [name of a measurement...]
"""
# no test: a benchmark

import argparse
import collections
import itertools
import json
import pathlib
import statistics
import sys
import time

import confluent_kafka as confluent

from harness import checks, servers
from harness.kafka import kafkas
from harness.kafka.kafkaclients import values
from harness.measuring import figures
from harness.measuring.grouploads import lines, note

measurement = checks.Checks()
ROUNDS, SIZE, BATCH = 5, 128, 1000


@measurement
def cpu(workspace):
    cluster, count = kafkas.cluster(workspace), options.records
    records = [b"%0*d" % (SIZE, number) for number in range(count)]

    def produce_kafka(log, in_flight):
        # When idempotent, librdkafka has one such batch of each partition in flight (its pull request 4989).
        producer = confluent.Producer(cluster.librdkafka(
            enable_idempotence=True, batch_num_messages=BATCH, queue_buffering_max_messages=count))
        producer.list_topics(log, checks.HANG)
        for number, record in enumerate(records):
            producer.produce(log, record, partition=number // BATCH % in_flight)
        checks.equal(producer.flush(checks.HANG), 0, "records without a report")

    def produce_grpc(log, in_flight):
        cluster.client("bench", "produce", "--log", log, "--size", str(SIZE), "--records", str(count), "--batch", str(BATCH),
                       "--clients", "1", "--in-flight", str(in_flight), "--no-verify")

    def fetch_kafka(log, _):
        # With a full queue, librdkafka pauses for a second.
        found = cluster.kcat("-C", "-t", log, "-c", str(count), queued_min_messages=10**7, queued_max_messages_kbytes=1 << 20)
        checks.true(sorted(found.stdout.split()) == records, "kcat has not read what was written")

    def fetch_grpc(log, _):
        checks.equal(json.loads(cluster.client("bench", "consume", "--log", log, "-o", "json"))["verified"]["checked"], count)

    costs = collections.defaultdict(list)
    for number, in_flight in itertools.product(range(ROUNDS), (1, 5)):
        for write, read in [(produce_kafka, fetch_kafka), (produce_grpc, fetch_grpc)][::-1 if number % 2 else 1]:
            cluster.create(log := f"{write.__name__}-{number}-{in_flight}", in_flight if write is produce_kafka else 1)
            for step in write, read:
                before = sum(node.cpu_seconds() for node in cluster.nodes)
                step(log, in_flight)
                costs[step, in_flight].append((sum(node.cpu_seconds() for node in cluster.nodes) - before) * 1e6 / count)
    for what, ours, native, most in (
            ("produced record, to gRPC; 5 batches in flight", costs[produce_kafka, 5], costs[produce_grpc, 5], 1.5),
            ("produced record, to gRPC; 1 batch in flight", costs[produce_kafka, 1], costs[produce_grpc, 1], 1.5),
            ("fetched record, to gRPC batches", costs[fetch_kafka, 1], costs[fetch_grpc, 1], 3)):
        ratio = statistics.median(one / other for one, other in zip(ours, native, strict=True))
        note(f"Kafka port: CPU of a {what}", f"{statistics.median(ours):.2f} µs, {ratio:.2f} x", f"{most} x", ratio <= most)


@measurement
def failover(workspace):
    cluster = kafkas.Cluster(workspace, flags=[]).start().await_brokers()
    cluster.create("steady")
    numbers, gaps = itertools.count(), []

    def write(producer):
        producer.produce("steady", b"%d" % next(numbers))
        checks.equal(producer.flush(checks.HANG), 0, "records without a report")

    for _ in range(options.kills):
        # A producer that has seen the last kill would still be backing off from that server.
        producer = confluent.Producer(cluster.librdkafka(enable_idempotence=True), log_level=0)
        producer.list_topics("steady", checks.HANG)
        for _ in range(200):
            write(producer)
        leader = cluster.leader()
        began = time.monotonic()
        leader.kill()
        write(producer)
        gaps.append(time.monotonic() - began)
        leader.start()
        cluster.client("cluster", "health", "--wait", "--lag", "0")
    checks.equal(values(cluster, "steady"), [b"%d" % number for number in range(next(numbers))])
    print("  seconds without a write:", *(f"{gap:.2f}" for gap in gaps), file=sys.stderr)
    gap = statistics.median(gaps)
    note(f"Kafka port: writes resume after kill -9, median of {len(gaps)}",
         f"{gap * 1000:.0f} ms, at most {max(gaps) * 1000:.0f}", "500 ms", gap <= 0.5)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--folder", type=lambda path: pathlib.Path(path).resolve(), help="on the disk to measure")
    parser.add_argument("--json", help="a file for the lines of the report")
    parser.add_argument("--records", type=int, default=300_000, help="of each run")
    parser.add_argument("--kills", type=int, default=21)
    parser.add_argument("only", nargs="*")
    options = parser.parse_args()
    checks.give_up_after(300)
    code = measurement.run_apart(lambda: servers.Workspace(options.folder), only=options.only)
    figures.save(options.json, lines)
    sys.exit(code)
