"""Three servers with a log that keeps everything beside a busy one that keeps a minute.

    measure_packing.py space [--minutes N]    disk space against its bound; one server is away until the end
    measure_packing.py latency [--rounds N]   p99 of writes with and without packing, in turn; the busy log keeps 5 s
"""

# no test: a benchmark

import argparse
import json
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

import grpc

from harness import clusters, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.storage.packedlogs import MIB
from harness.storage.packfiles import alarms, files

SEGMENT = 64 * MIB


def begin(workspace, seconds_kept):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
    client = Client(cluster.leader(60))
    client.create("quiet")
    client.create("busy", retention_ms=1000 * seconds_kept)
    return cluster, client


def run(cluster, client, seconds, rate, each_second=lambda: None):
    """Writes `rate` records of 1 KiB a second to the busy log, and 10 to the quiet one. Returns the result of the first, and the second."""
    with ThreadPoolExecutor() as pool:
        load = pool.submit(cluster.client, "-o", "json", "bench", "produce", "--log", "busy", "--size", "1KiB", "--rate", str(rate),
                           "--batch", "10", "--duration", f"{seconds}s", "--no-verify", timeout=seconds + 120)
        values = []
        while not load.done():
            values.append(b"%0128d" % len(values))
            client.produce("quiet", values[-1])
            if len(values) % 10 == 0:
                each_second()
            time.sleep(0.1)
        return json.loads(load.result()), values


def disk_bytes(node):
    try:
        return sum(path.stat().st_blocks * 512 for path in files(node, "*"))
    except FileNotFoundError:
        return disk_bytes(node)


def space(workspace, options):
    cluster, client = begin(workspace, 60)
    away = next(node for node in cluster.nodes if node is not cluster.leader())
    away.kill()
    samples = []

    def sample():
        live = sum(client.describe(name).bytes for name in ("quiet", "busy"))
        samples.append((max(map(disk_bytes, cluster.up())), live))
    _, values = run(cluster, client, 60 * options.minutes, 4000, sample)
    used, live = max(samples)
    worst = max(used / (2 * live + 3 * SEGMENT) for used, live in samples)
    print(f"{client.offsets('busy')[1] >> 10} MiB written; at most {used // MIB} MiB on disk, with {live // MIB} MiB live; "
          f"at most {worst:.2f} of the bound; {max(len(files(node, '*.pack')) for node in cluster.up())} packs")
    began = time.monotonic()
    away.start()

    def is_whole(node):
        try:
            return Client(node).read("quiet") == values
        except grpc.RpcError:
            return False
    within(60, lambda: is_whole(away), "the server that was away has the quiet log")
    print(f"the server that was away has all {len(values)} records of the quiet log after {time.monotonic() - began:.1f} s")
    true(all(map(is_whole, cluster.nodes)) and "INCOMPLETE" not in alarms(away), "all servers are complete")
    cluster.client("cluster", "verify")
    true(worst <= 1, "the disk space is within its bound")


def latency(options):
    """Without packing, either the busy log keeps all, or the quiet log has a limit, too, and retention removes as many segments."""
    found = {"packing": [], "nothing removed": [], "retention": []}
    for round_ in range(options.rounds):
        for mode in sorted(found, reverse=round_ % 2 == 1):
            with servers.Workspace() as workspace:
                cluster, client = begin(workspace, 3600 if mode == "nothing removed" else 5)
                if mode == "retention":
                    client.update("quiet", retention_ms=5000)
                result, _ = run(cluster, client, 25, 20_000)
                equal(bool(files(cluster.nodes[0], "*.pack")), mode == "packing", "whether there are packs")
                found[mode].append(round(result["latencyMilliseconds"]["p99"], 1))
    for mode, times in found.items():
        print(f"{mode}: p99 {times} ms; packing / this: {statistics.median(found['packing']) / statistics.median(times):.2f}")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("what", choices=["space", "latency"])
    parser.add_argument("--minutes", type=int, default=60)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    if options.what == "latency":
        return latency(options)
    with servers.Workspace() as workspace:
        space(workspace, options)


if __name__ == "__main__":
    main()
