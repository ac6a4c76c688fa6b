"""The loads that zone_rows.py runs with short and with long round trips. Each yields titles and MiB of values a second."""

import contextlib
import http.client
import json
import pathlib
import random
import subprocess
import time
from collections.abc import Iterator

import confluent_kafka

import zones
from zones import Zones
from harness import checks, clusters
from harness.clients import stubs, web
from harness.clients.stubs import log_pb2
from harness.measuring import kafkaloads

Rates = Iterator[tuple[str, float]]
MIB = 1 << 20
PRODUCER, CONSUMER = "one producer's first seconds, 64 batches of 1,000 in flight", "one consumer"


def fill(cluster: Zones, mebibytes: int, log: str = "default") -> float:
    """Writes records of 128 bytes. Returns their MiB."""
    words = f"produce --no-verify --log {log} --size 128 --batch 1000 --in-flight 32 --clients 8"
    return zones.bench(cluster, f"{words} --records {mebibytes * cluster.scale * MIB / 128:.0f}")["bytes"] / MIB


def produce(cluster: Zones, trip: int) -> Rates:
    cluster.set_round_trip(trip)
    for title, batches in (PRODUCER, 64), ("the same with 16, the library's default", 16):
        yield title, cluster.produce(f"--clients 1 --batch 1000 --in-flight {batches}", 2, warm_up=0)["mibPerSecond"]


def consume(cluster: Zones, trip: int) -> Rates:
    if not clusters.end_offset(cluster.leader()):
        fill(cluster, 192)
    cluster.set_round_trip(trip)
    yield CONSUMER, zones.bench(cluster, "consume --duration 3s")["mibPerSecond"]


def kafka(cluster: Zones, trip: int) -> Rates:
    libraries = pathlib.Path(confluent_kafka.__file__).parents[1] / "confluent_kafka.libs"
    client = zones.compiled("kafka_client", cluster.tools, *libraries.glob("librdkafka*"), f"-Wl,-rpath,{libraries}")
    values, topic, count = cluster.tools / "values", f"trip-{trip}", int(250_000 * cluster.scale)
    values.write_text("".join(random.randbytes(64).hex() + "\n" for _ in range(8191)))
    cluster.await_brokers().create(topic, 6)
    cluster.set_round_trip(trip)
    brokers = ",".join(f"127.0.0.1:{cluster.relayed[node.kafka_port]}" for node in cluster.nodes)
    settings = cluster.librdkafka(bootstrap_servers=brokers, enable_sparse_connections="false") | {"log_level": 2}
    for mode in "produce", "consume":
        words = [f"{name}={value}" for name, value in (settings | kafkaloads.MODES[mode]).items()]
        output = subprocess.check_output([client, mode, topic, "6", str(count), values, *words], input=b"\n")
        yield f"Kafka: {mode}, 6 partitions", count * 128 / MIB / json.loads(output.splitlines()[-1])["seconds"]


def over_http(cluster: Zones, trip: int) -> Rates:
    port, count, body = cluster.relayed[cluster.leader().http_port], max(1, int(8 * cluster.scale)), random.randbytes(MIB)
    cluster.set_round_trip(trip)
    connection = http.client.HTTPSConnection("127.0.0.1", port, context=cluster.tls(), timeout=checks.HANG)
    with contextlib.closing(connection):
        def ask(method: str, query: str = "", content: bytes | None = None) -> web.Answer:
            connection.request(method, f"/v1/stream/trip-{trip}{query}", content, {"content-type": "application/octet-stream"})
            answer = web.Answer(connection.getresponse())
            checks.true(answer.status < 300, f"{method} has got {answer.status}: {answer.body[:200]!r}")
            return answer
        ask("PUT")
        begun = time.monotonic()
        for _ in range(count):
            ask("POST", content=body)
        yield "HTTP: one POST of 1 MiB at a time", count / (time.monotonic() - begun)
        offset = ask("HEAD").headers["Stream-Next-Offset"]
        written, read = fill(cluster, 8, f"trip-{trip}"), 0.0
        begun = time.monotonic()
        while read < written:
            answer = ask("GET", f"?offset={offset}")
            offset, read = answer.headers["Stream-Next-Offset"], read + len(answer.body) / MIB
        yield "HTTP: one GET at a time", read / (time.monotonic() - begun)


def forward(cluster: Zones, trip: int) -> Rates:
    records = [log_pb2.Record(value=random.randbytes(128)) for _ in range(1000)]
    request = log_pb2.ProduceRequest(records=records).SerializeToString()
    with stubs.channel(cluster.follower().address, cluster.root) as channel:
        cluster.set_round_trip(trip)
        begun = time.monotonic()
        requests = iter(lambda: request if time.monotonic() < begun + 2 * cluster.scale else None, None)
        count = sum(1 for _ in channel.stream_stream("/log.v1.Log/ProduceStream")(requests, timeout=checks.HANG))
        yield "grpcio beside a follower, which forwards", count * 128_000 / MIB / (time.monotonic() - begun)


def catch_up(cluster: Zones, trip: int) -> Rates:
    follower = cluster.follower()
    follower.kill()
    missed, end = fill(cluster, 96), clusters.end_offset(cluster.leader())
    cluster.set_round_trip(trip)
    follower.begin()
    follower.await_ready()
    begun = time.monotonic()
    checks.within(60, lambda: clusters.end_offset(follower) == end, "the follower catches up")
    yield "a follower's catch-up, from its start", missed / (time.monotonic() - begun)


LOADS = {"produce": produce, "consume": consume, "kafka": kafka, "http": over_http, "forward": forward, "catch-up": catch_up}
TARGETS = {PRODUCER: 0.5, CONSUMER: 1 / 3}
