"""Measures what idle TLS connections cost a server, and how they affect a producer.

    measure_connections.py [--connections N] [--rounds R] [--seconds S] [--most-kib K] [--most-times X]

Each connection has a client certificate, has made one call, and answers PINGs. The producer is `distlog-client bench`, at a
constant rate. Two servers run, one with the idle connections and one without, and are measured in turn, so that other work on
the machine affects both.
"""

# no test: a benchmark

import argparse
import json
import resource
import statistics
import subprocess
import sys
import time

from harness import checks, servers
from harness.clients import rawgrpc
from harness.measuring import figures
from harness.measuring.probes import call, settled


def latency(server, own, seconds):
    output = subprocess.run(
        [servers.program("distlog-client"), "--servers", server.address, "--ca", own.ca, "--cert", own.certificate, "--key", own.key,
         "bench", "produce", "--clients", "1", "--rate", "1000", "--size", "128", "--duration", f"{seconds}s", "--warmup", "200ms", "-o", "json"],
        check=True, stdout=subprocess.PIPE, timeout=seconds + 60).stdout
    return json.loads(output)["latencyMilliseconds"]


def measure(workspace, options):
    limit = ["--limits-connections", str(options.connections + 10)]
    plain, crowded = (workspace.server(*limit, data=name).start() for name in ("plain", "crowded"))
    own = workspace.certificate("root")
    context = rawgrpc.tls_context(own)
    latency(crowded, own, 1)
    before = settled(crowded)
    idle = [call(rawgrpc.Connection(crowded.address, own, context=context, timeout=30)) for _ in range(options.connections)]
    held, cpu, begun = settled(crowded), crowded.cpu_seconds(), time.monotonic()
    time.sleep(3)  # the time that is measured
    share = (crowded.cpu_seconds() - cpu) / (time.monotonic() - begun)
    pairs = []
    for _ in range(options.rounds):
        pairs.append((latency(plain, own, options.seconds), latency(crowded, own, options.seconds)))
        # Shows that none was closed, and answers PINGs.
        for connection in idle:
            call(connection)
    each = (max(held, crowded.resident_bytes()) - before) / 1024 / options.connections
    times = {(share, side): statistics.median(pair[place][share] for pair in pairs)
             for share in ("p50", "p99", "p999") for place, side in enumerate(("without", "beside"))}
    figures.table([
        ("idle connections", options.connections, ""), ("resident before", before >> 10, "KiB"), ("resident with them", held >> 10, "KiB"),
        ("for each", each, "KiB"), ("CPU while all are idle", 100 * share, "% of a core"),
        *((f"produce {share} {side} them", figure, "ms") for (share, side), figure in times.items())])
    checks.true(each <= options.most_kib, "idle connections take too much memory")
    checks.true(times["p99", "beside"] <= options.most_times * times["p99", "without"], "the producer's p99 is too high")
    print("ok idle_connections_are_cheap")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--connections", type=int, default=10_000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--most-kib", type=float, default=58, help="for each connection")
    parser.add_argument("--most-times", type=float, default=2, help="growth of the producer's p99")
    options = parser.parse_args()
    checks.give_up_after(900)
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with servers.Workspace() as workspace:
        measure(workspace, options)


if __name__ == "__main__":
    sys.exit(main())
