"""Measures compaction, `get` and compressed history, and prints a Markdown table with a column for each scale.

docs/performance.md has the method. Each single result goes to standard error.
"""

import argparse
import functools
import hashlib
import itertools
import json
import os
import pathlib
import random
import statistics
import time
from collections.abc import Callable, Iterator

from harness import checks, clusters, servers
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.measuring.folderloads import (
    MIB, PACK_SOON, VALUE_BYTES, Figures, await_rest, cpu_seconds, file_bytes, peak_mib, restart, send, started, stored_bytes,
)
from harness.measuring.kafkaloads import VALUE_COUNT, json_value, note, rounded

KEYS: int = 1_000_000
KEY_BYTES: int = 12
COMPACT: dict[str, int] = {"compact": pb.TOGGLE_ON, "compact_after_ms": -1}


def key(number: int) -> bytes:
    return hashlib.blake2s(b"%d" % number, digest_size=KEY_BYTES).digest()


def updates(keys: int) -> Iterator[bytes]:
    """Requests that write each key of the log "table", and then nine times as many random ones."""
    # Protobuf takes fields in any order, so a record is its key's prefix and a value.
    value_head: bytes = pb.Record(value=bytes(VALUE_BYTES)).SerializeToString()[:-VALUE_BYTES]
    record: pb.Record = pb.Record(key=key(0), value=bytes(VALUE_BYTES))
    head: bytes = (pb.ProduceRequest(records=[record]).SerializeToString()[:-record.ByteSize()]
                   + pb.Record(key=key(0)).SerializeToString()[:-KEY_BYTES])
    prefixes: list[bytes] = [head + key(number) + value_head for number in range(keys)]
    chance: random.Random = random.Random(1)
    for turn, first in itertools.product(range(10), range(0, keys, 1000)):
        chosen: list[bytes] = chance.choices(prefixes, k=min(1000, keys - first)) if turn else prefixes[first:first + 1000]
        noise: bytes = os.urandom(len(chosen) * VALUE_BYTES)
        yield pb.ProduceRequest(log="table").SerializeToString() + b"".join(
            [prefix + noise[place * VALUE_BYTES:(place + 1) * VALUE_BYTES] for place, prefix in enumerate(chosen)])


def compaction(options: argparse.Namespace, scale: float) -> Figures:
    keys: int = round(KEYS * scale)
    with started(options.folder, PACK_SOON) as cluster:
        client: Client = Client(cluster.leader())
        client.create("table", **COMPACT)
        send(client, "Log/Produce", updates(keys))
        removed: int = -1
        while removed < (removed := client.describe("table").removed_records):  # a pass on a busy machine looks like rest
            await_rest(cluster, 8)
        yield "compaction: updates", client.describe("table").end_offset
        yield "records that remain", 10 * keys - client.describe("table").removed_records
        yield "stored, MiB", stored_bytes(cluster) / MIB
        yield "**to the live keys and values (target: at most 1.5)**", stored_bytes(cluster) / keys / (KEY_BYTES + VALUE_BYTES)
        yield "whole folder with reserved space, MiB", max(
            file_bytes(node, "*", size=lambda path: path.stat().st_blocks * 512) for node in cluster.nodes) / MIB
        yield "servers' CPU for an update, µs", cpu_seconds(cluster) / (10 * keys) * 1e6
        yield "peak memory, MiB", peak_mib(cluster)
        yield from gets(cluster, client, keys)


def gets(cluster: clusters.Cluster, client: Client, keys: int) -> Figures:
    def get(name: bytes) -> pb.Record:
        return client.log.GetLatest(pb.GetLatestRequest(log="table", key=name), timeout=checks.HANG).record

    def read(offset: int) -> pb.Record:
        return client.log.Consume(pb.ConsumeRequest(log="table", offset=offset, consistency=pb.READ_LINEARIZABLE),
                                  timeout=checks.HANG).record

    def cost(fetch: Callable[[pb.Record], pb.Record]) -> tuple[float, float]:
        before: tuple[float, float] = time.perf_counter(), cpu_seconds(cluster)
        checks.true(list(map(fetch, records)) == records, "both calls return the same records")
        return (time.perf_counter() - before[0]) / len(records), cpu_seconds(cluster) - before[1]
    begun: float = time.perf_counter()
    get(key(0))
    yield "first `get`, ms", (time.perf_counter() - begun) * 1000
    records: list[pb.Record] = [get(key(number)) for number in random.Random(2).sample(range(keys), 500)]
    rounds: list[tuple[tuple[float, float], tuple[float, float]]] = [
        (cost(lambda record: get(record.key)), cost(lambda record: read(record.offset))) for _ in range(5)]
    yield "warm `get`, ms", statistics.median(by_key[0] for by_key, _ in rounds) * 1000
    for place, what in enumerate(["time", "servers' CPU"]):
        yield f"**to a linearizable read: {what} (target: at most 2)**", statistics.median(
            by_key[place] / by_offset[place] for by_key, by_offset in rounds)
    yield "peak memory with `get`, MiB", peak_mib(cluster)


def json_values() -> list[bytes]:
    chance: random.Random = random.Random(3)
    return [json_value(chance).encode() for _ in range(VALUE_COUNT)]


def compression(options: argparse.Namespace, scale: float) -> Figures:
    values: list[bytes] = list(itertools.islice(itertools.cycle(json_values()), round(500_000 * scale)))
    with started(options.folder, PACK_SOON) as cluster:
        client: Client = Client(cluster.leader())
        client.create("orders")
        send(client, "Log/Produce", (
            pb.ProduceRequest(log="orders", records=[{"value": value} for value in values[first:first + 100]]).SerializeToString()
            for first in range(0, len(values), 100)))
        await_rest(cluster)
        yield "JSON: values, MiB", sum(map(len, values)) / MIB
        yield "**stored, to the values (target: at most 0.33)**", stored_bytes(cluster) / sum(map(len, values))
        yield "peak memory with JSON, MiB", peak_mib(cluster)


def interleaved(names: list[str], values: list[bytes]) -> Iterator[bytes]:
    """Requests for 100 rounds, in each of which the logs get one record in random order."""
    chance: random.Random = random.Random(4)
    for _ in range(100):
        order: list[str] = chance.sample(names, len(names))
        for first in range(0, len(order), 100):
            request: pb.ProduceAllRequest = pb.ProduceAllRequest()
            for name in order[first:first + 100]:
                request.requests.add(log=name).record.value = chance.choice(values)
            yield request.SerializeToString()


def cold_times(folder: pathlib.Path, flags: list[str], names: list[str], requests: list[bytes], passes: int) -> list[float]:
    """The milliseconds for reading each of some logs."""
    with started(folder, flags, count=1) as cluster:
        client: Client = Client(cluster.leader())
        send(client, "Logs/CreateLog", (pb.CreateLogRequest(name=name).SerializeToString() for name in names))
        send(client, "Log/ProduceAll", requests * passes)
        if flags:
            await_rest(cluster)
        restart(cluster, [])
        await_rest(cluster, 2)
        client = Client(cluster.leader())
        client.read("default")
        times: list[float] = []
        for name in names[::max(1, len(names) // 15)]:
            for path in cluster.nodes[0].data.glob("logs/*/*.*"):
                with path.open("rb") as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            begun: float = time.perf_counter()
            answers: list[pb.ConsumeResponse] = list(client.stream(log=name, start=pb.START_EARLIEST, stop=pb.STOP_END))
            times.append((time.perf_counter() - begun) * 1000)
            checks.equal(sum(len(answer.records) for answer in answers), 100 * passes, f"the records of {name}")
        checks.true(cluster.nodes[0].io()["read_bytes"] > 0, f"no read has reached a disk: is {folder} in memory?")
        return times


def cold_reads(options: argparse.Namespace, scale: float, kind: str) -> Figures:
    names: list[str] = [f"log-{number}" for number in range(round(10_000 * scale))]
    yield f"cold read of {kind}: logs", len(names)
    values: list[bytes] = json_values() if kind == "JSON" else [os.urandom(VALUE_BYTES) for _ in range(200_000)]
    passes: int = 1 if kind == "JSON" else 8
    requests: list[bytes] = list(interleaved(names, values))
    new: list[float] = cold_times(options.folder, PACK_SOON, names, requests, passes)
    yield f"{kind}: first log after a start, ms", new[0]
    yield f"{kind}: one log, ms", statistics.median(new)


def latency(options: argparse.Namespace, scale: float) -> Figures:
    def write(*words: str) -> dict:
        return json.loads(cluster.client("-o", "json", "bench", "produce", "--log", "busy", "--size", str(VALUE_BYTES),
                                         "--warmup", "200ms", "--no-verify", *words))

    def p99() -> float:
        return write("--duration", "1s", "--rate", str(rate))["latencyMilliseconds"]["p99"]

    def progress() -> tuple[int, int]:
        return client.describe("table").removed_records, sum(file_bytes(node, "*.pack", "*.pack.new") for node in cluster.nodes)
    keys: int = round(KEYS * scale)
    with started(options.folder, PACK_SOON) as cluster:
        client: Client = Client(cluster.leader())
        for name in "table", "busy":
            client.create(name)
        send(client, "Log/Produce", updates(keys))
        await_rest(cluster)
        restart(cluster, [])
        client = Client(cluster.leader())
        rate: int = round(write("--duration", "2s")["recordsPerSecond"] / 2)
        before: list[float] = [p99() for _ in range(max(7, round(150 * scale)))]
        client.update("table", **COMPACT)
        during: list[float] = []
        while len(during) < 180:
            earlier: tuple[int, int] = progress()
            found: float = p99()
            if during and earlier[0] == 9 * keys and progress() == earlier:
                break
            during.append(found)
        note(f"p99 in ms: {' '.join(map(rounded, before))}; during compaction: {' '.join(map(rounded, during))}")
        yield "writes: half the highest rate, records a second", rate
        yield "p99 before compaction, ms", statistics.median(before)
        yield "**p99 during compaction, to that (target: at most 1.5)**", statistics.median(during) / statistics.median(before)
        yield "the worst tenth of the seconds begins at, to that before", (
            statistics.quantiles(during * 2, n=10)[-1] / statistics.quantiles(before, n=10)[-1])
        yield "worst second during compaction, to the worst before", max(during) / max(before)
        yield "seconds measured during compaction", len(during)
        yield "records removed by then", progress()[0]


ROWS: dict[str, Callable[[argparse.Namespace, float], Figures]] = {
    "compaction": compaction, "json": compression, "cold-read": functools.partial(cold_reads, kind="128 B"),
    "cold-json": functools.partial(cold_reads, kind="JSON"), "latency": latency}


def main() -> None:
    parser: argparse.ArgumentParser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS), help="compaction includes `get`")
    parser.add_argument("--scales", nargs="+", type=float, default=[0.1, 1], help="1 is ten million updates, and 10,000 logs")
    parser.add_argument("--folder", type=pathlib.Path, help="for the data, on the disk to measure; needs about 30 GB",
                        default=os.environ.get("DISTLOG_BENCH_FOLDER", servers.REPOSITORY / "bench/data"))
    options: argparse.Namespace = parser.parse_args()
    if not all(0.001 <= scale <= 10 for scale in options.scales):
        parser.error("a scale must be between 0.001 and 10")
    options.folder.mkdir(parents=True, exist_ok=True)
    table: dict[str, list[str]] = {"Scale": [f"{scale:g}" for scale in options.scales], "---": ["--:"] * len(options.scales)}
    for row, scale in itertools.product(dict.fromkeys(options.rows), options.scales):
        for title, figure in ROWS[row](options, scale):
            table.setdefault(title, []).append(f"{figure:,}" if isinstance(figure, int) else rounded(figure))
            note(f"scale {scale:g}: {title}: {table[title][-1]}")
    for title, cells in table.items():
        print(f"| {title} | {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
