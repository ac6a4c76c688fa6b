"""Measures three servers with slow disks and long round trips, and prints a Markdown table.

Each sync takes 2 ms longer, and each round trip 1 ms, between servers and from the client. Rows `far-*` compare that with round
trips of 30 ms. The row `stalls` has neither. Each row gets a new cluster, and its fault stays with one server.
"""

import collections
import concurrent.futures
import functools
import json
import os
import pathlib
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator

import far_loads
import zones
from zones import FAR_MS, NEAR_MS, SYNC_MS, Zones
from harness import checks, servers
from harness.clients import stubs
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.measuring import figures

Lines = Iterator[tuple[str, str, str]]  # title, result, and limit or target
LIMIT_MS = SYNC_MS + 2 * NEAR_MS
STEADY, PIPELINED = "--rate 2000", "--batch 100 --in-flight 8"
FAULT_SECONDS, STALLS_SECONDS, SLOW_MS = 7, 21, 20
STALLS = "loopback, 10,000 records of 1 KiB a second: p50, p99, p99.9, max"


def ratio(value: float, at_least: float = 0, at_most: float = float("inf")) -> str:
    return f"{value:.2f} x" + ("" if at_least <= value <= at_most else " **missed**")


def slow_moments(latencies: list[float], per_second: int) -> str:
    """The ten longest stalls of an open loop. A stall begins with a slow request after a fast one."""
    stalls: dict[float, float] = {}
    start = None
    for number, latency in enumerate(latencies):
        if latency < SLOW_MS:
            start = None
        else:
            start = number / per_second if start is None else start
            stalls[start] = max(latency, stalls.get(start, 0))
    longest = sorted(sorted(stalls, key=stalls.get)[-10:])
    return "; ".join([f"{len(stalls)} in all", *(f"{stalls[at]:.0f} ms at {at:.1f} s" for at in longest)])


class Column:
    """The rows of one program."""

    def __init__(self, server: str, folder: pathlib.Path, scale: float) -> None:
        self.running = functools.partial(zones.running, server, folder, scale)

    @functools.cached_property
    def usual(self) -> dict[str, float]:
        with self.running() as cluster:
            return cluster.produce(STEADY, 3)["latencyMilliseconds"]

    def single(self) -> Lines:
        with self.running() as cluster:
            p50 = cluster.produce("--clients 1 --batch 1 --in-flight 1", 1.5)["latencyMilliseconds"]["p50"]
        yield "one caller: p50", f"{p50:.1f} ms, {ratio(p50 / LIMIT_MS)}", f"limit: {LIMIT_MS} ms"

    def healthy(self) -> Lines:
        for name in "p50", "p99":
            yield f"healthy: {name}", f"{self.usual[name]:.1f} ms, {ratio(self.usual[name] / LIMIT_MS)}", f"limit: {LIMIT_MS} ms"

    def follower(self) -> Lines:
        with self.running() as cluster:
            cluster.set_sync(cluster.follower(), 50)
            p50 = cluster.produce(STEADY, 2)["latencyMilliseconds"]["p50"]
        yield "a follower's syncs take 50 ms: p50", f"{p50:.1f} ms, {ratio(p50 / self.usual['p50'])}", "limit: healthy"

    def leader(self, milliseconds: int) -> Lines:
        with self.running() as cluster:
            result, outcome = self._with_slow_leader(cluster, STEADY, milliseconds)
        p50, p99 = (result["latencyMilliseconds"][name] for name in ("p50", "p99"))
        yield (f"the leader's syncs take {milliseconds} ms: p50",
               f"{p50:.1f} ms, {ratio(p50 / self.usual['p50'], at_most=1.5)}; p99 {p99:.0f} ms; {outcome}",
               "at most 1.5 x healthy")

    def pipelined(self) -> Lines:
        with self.running() as cluster:
            usual = cluster.produce(PIPELINED, 2)["recordsPerSecond"]
            result, outcome = self._with_slow_leader(cluster, PIPELINED, 50)
        rate = result["recordsPerSecond"]
        yield ("the leader's syncs take 50 ms: pipelined records a second",
               f"{rate:,.0f} of {usual:,.0f}, {ratio(rate / usual, at_least=0.7)}; {outcome}", "at least 0.7 x healthy")

    def pauses(self) -> Lines:
        with self.running() as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
            leader, load = cluster.leader(), pool.submit(cluster.produce, STEADY, 5)
            while not concurrent.futures.wait([load], 0.9).done:
                cluster.set_sync(leader, 200)
                time.sleep(0.1)  # a sync that has begun meanwhile keeps its delay
                cluster.set_sync(leader, SYNC_MS)
            p99, outcome = load.result()["latencyMilliseconds"]["p99"], "stayed" if cluster.leader() is leader else "handed over"
        yield ("one sync of the leader a second takes 200 ms: p99",
               f"{p99:.1f} ms, {ratio(p99 / self.usual['p99'], at_most=3)}; {outcome}", "at most 3 x healthy")

    def far(self, load: Callable[[Zones, int], far_loads.Rates]) -> Lines:
        with self.running() as cluster:
            near, far = dict(load(cluster, NEAR_MS)), dict(load(cluster, FAR_MS))
        for title, rate in far.items():
            target = far_loads.TARGETS.get(title, 0)
            yield (f"{FAR_MS} ms: {title}",
                   f"{rate:.1f} of {near[title]:.1f} MiB/s, {ratio(rate / near[title], at_least=target)}",
                   f"{f'at least {target:.2f} x' if target else 'limit:'} its rate at {NEAR_MS} ms")

    def stalls(self) -> Lines:
        """The load reports only percentiles, so a probe of 50 small writes a second finds the moments."""
        with (self.running(is_plain=True) as cluster, concurrent.futures.ThreadPoolExecutor() as pool,
              stubs.channel(cluster.leader().address, cluster.root) as channel):
            request, data = log_pb2.ProduceRequest(records=[log_pb2.Record(value=b"probe")]), cluster.leader().data
            write = functools.partial(log_pb2_grpc.LogStub(channel).Produce, request, timeout=checks.HANG)
            write()
            begun, stores = time.monotonic(), dict.fromkeys(data.rglob("*.store"), 0.0)
            load = pool.submit(cluster.produce, "--rate 10k --batch 10", STALLS_SECONDS, size=1024)
            probe = pool.submit(figures.Load(write, 50).run, STALLS_SECONDS * cluster.scale + 0.5)
            folder = next(iter(stores)).parent
            while concurrent.futures.wait([load, probe], 0.1).not_done:
                stores = dict.fromkeys(folder.glob("*.store"), time.monotonic() - begun) | stores
        times = load.result()["latencyMilliseconds"]
        bare = bare_latencies(cluster.tools, cluster.scale)
        yield (STALLS, ", ".join(f"{times[name]:.1f}" for name in ("p50", "p99", "p999", "max")) + " ms",
               "bare: " + ", ".join(f"{figures.percentile(bare, share):.1f}" for share in (0.5, 0.99, 0.999, 1)) + " ms")
        yield f"stalls of {SLOW_MS} ms or more", slow_moments(probe.result(), 50), f"bare: {slow_moments(bare, 1000)}"
        yield "the leader's new segments", ", ".join(f"{at:.1f} s" for at in sorted(stores.values()) if at) or "none", ""

    @staticmethod
    def _with_slow_leader(cluster: Zones, load: str, milliseconds: int) -> tuple[dict, str]:
        """The result includes the time before a handover."""
        leader = cluster.leader()
        cluster.set_sync(leader, milliseconds)
        result = cluster.produce(load, FAULT_SECONDS)
        behind = f"{result['backlogRecords']:,} records behind; " if result["backlogRecords"] else ""
        return result, behind + ("stayed" if cluster.leader(confirmed=False) is leader else "handed over")


@functools.cache
def bare_latencies(folder: pathlib.Path, scale: float) -> list[float]:
    program = zones.compiled("bare", folder)
    os.sync()
    return json.loads(subprocess.check_output([program, folder, str(STALLS_SECONDS * scale), "1000", str(10 << 10)]))


ROWS: dict[str, Callable[[Column], Lines]] = {
    "single": Column.single, "healthy": Column.healthy, "follower": Column.follower,
    "leader-50": functools.partial(Column.leader, milliseconds=50), "pipelined": Column.pipelined,
    "leader-500": functools.partial(Column.leader, milliseconds=500), "pauses": Column.pauses,
    **{f"far-{name}": functools.partial(Column.far, load=load) for name, load in far_loads.LOADS.items()},
    "stalls": Column.stalls}


def main() -> None:
    parser = zones.parser(__doc__, list(ROWS))
    parser.add_argument("--old", type=pathlib.Path, help="a folder with an earlier distlogd; it gets this build's client")
    options = parser.parse_args()
    programs = {"distlog": servers.program("distlogd")}
    if options.old:
        if not (options.old / "distlogd").is_file():
            parser.error(f"there is no distlogd in {options.old}")
        programs = {"old distlog": str(options.old.resolve() / "distlogd"), **programs}
    options.folder.mkdir(parents=True, exist_ok=True)
    print(f"| | {' | '.join(programs)} | Limit or target |\n|---|{'--:|' * len(programs)}---|")
    with tempfile.TemporaryDirectory(prefix="zones-", dir=options.folder) as folder:
        columns = [Column(program, pathlib.Path(folder), options.scale) for program in programs.values()]
        for row in options.rows:
            lines = collections.defaultdict(list)
            for column in columns:
                for title, result, target in ROWS[row](column):
                    lines[title, target].append(result)
            for (title, target), results in lines.items():
                print(f"| {title} | {' | '.join(results)} | {target} |", flush=True)


if __name__ == "__main__":
    main()
