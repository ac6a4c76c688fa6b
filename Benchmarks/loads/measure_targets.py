"""Measures the targets of `make bench ONLY=targets` that are no rates: memory, restarts, failover, and readers beside writers.

    measure_targets.py --folder FOLDER --json FILE [--old PROGRAMS] [name of a measurement...]

Each gives lines of the report: title, figure, target, and whether it is reached. FOLDER is on the disk to measure.
"""

# no test: a benchmark

import argparse
import functools
import json
import pathlib
import resource
import signal
import statistics
import subprocess
import sys
import time
from unittest import mock

from harness import checks, clusters, servers
from harness.clients import rawgrpc, streams
from harness.clients.logclient import Client
from harness.measuring import figures, followers, outages
from harness.measuring.probes import call, settled

measurement = checks.Checks()
MIB = 1 << 20
lines = []


def note(title, figure, most, unit, digits=0):
    lines.append([title, f"{figure:,.{digits}f} {unit}", f"{most:,.{digits}f} {unit}", figure <= most])
    print(f"  {title}: {lines[-1][1]}", file=sys.stderr, flush=True)


def against_old(function):
    """For a measurement that yields title, figure and unit. With --old, it also runs with that server."""
    @functools.wraps(function)
    def both(workspace):
        program = servers.program
        old: dict[str, float] = {}
        if options.old:
            with servers.Workspace(workspace.path) as other, mock.patch.multiple(
                    servers, POLICY=servers.OLD_POLICY,
                    program=lambda name: str(options.old / name) if name == "distlogd" else program(name)):
                old = {title: figure for title, figure, _ in function(other)}
        for title, figure, unit in function(workspace):
            lines.append({"title": title, "figure": f"{figure:,.0f} {unit}", "ratios": [figure / old[title]] if old else []})
            print(f"  {title}: {figure:,.0f} {unit}", file=sys.stderr, flush=True)
    return both


def bench(cluster, *words, **options):
    return json.loads(cluster.client("bench", *words, "-o", "json", timeout=600, **options))


def pipelined(cluster, records, size=128):
    bench(cluster, "produce", "--size", str(size), "--clients", "8", "--batch", "512", "--records", str(records), "--no-verify")


@measurement
@against_old
def memory_and_disk(workspace):
    cluster = clusters.Cluster(workspace).start()
    leader = cluster.leader()
    yield "memory of an idle server", settled(leader) / MIB, "MiB"
    before, context = settled(leader), rawgrpc.tls_context(cluster.root)
    idle = [call(rawgrpc.Connection(leader.address, cluster.root, context=context, timeout=30)) for _ in range(1000)]
    yield "memory of each of 1,000 idle connections", (settled(leader) - before) / 1024 / len(idle), "KiB"
    for connection in idle:
        connection.close()
    for node in cluster.nodes:
        node.terminate()
    cluster.start().leader()
    pipelined(cluster, records := 2_000_000)
    peaks = [int(pathlib.Path(f"/proc/{node.pid}/status").read_text().partition("VmHWM:")[2].split()[0]) for node in cluster.nodes]
    yield "most memory of a server, pipelined", max(peaks) / 1024, "MiB"
    cluster.verify()
    for node in cluster.nodes:
        node.terminate()
    kept = sum(path.stat().st_blocks * 512 for node in cluster.nodes for path in node.data.rglob("*"))
    yield "kept on all disks, pipelined", kept / records, "B"


def failover(workspace, title, most, fail, recover):
    cluster = clusters.Cluster(workspace).start()
    stream = outages.Stream(cluster)
    gaps = [outages.turn(cluster, stream, fail, recover) for _ in range(9)]
    note(f"no acknowledgement {title}, median of 9", 1000 * statistics.median(gaps), most, "ms")
    stream.finish()


@measurement
def leader_kills(workspace):
    failover(workspace, "after kill -9", 100, clusters.Node.kill, clusters.Node.start)


@measurement
def leader_freezes(workspace):
    failover(workspace, "after the leader freezes", 600, clusters.Node.freeze, lambda node: node.signal(signal.SIGCONT))


@measurement
def single_jobs(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
    root, jobs, rates = cluster.root, 100_000, []
    cluster.client("queue", "create", "jobs")
    common = [f"--server={cluster.leader().address}", f"--ca={root.ca}", f"--cert={root.certificate}", f"--key={root.key}",
              "--queue=jobs", f"--jobs={jobs}"]
    for _ in range(3):
        for words in ["add"], ["work", "--workers=64"]:
            output = subprocess.check_output([servers.program("distlog-bench"), "queue", *words, *common], timeout=300)
        rates.append(jobs / json.loads(output)["seconds"])
    lines.append(["64 workers of a queue, one job a call", f"{statistics.median(rates):,.0f}/s", "", None])


@measurement
def busy_readers(workspace):
    """The readers run only when a core is idle, as if they were on another machine."""
    from harness.security import attack, busyreaders
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
    leader = cluster.leader()
    for _ in range(16):
        Client(leader).produce("", *[bytes(1000)] * 1000)
    target, ratios = attack.Target(leader, workspace), []
    for _ in range(3):
        alone = busyreaders.produce_times(target)[0]
        with busyreaders.Readers(target, attack.CONSUME_STREAM, 16_000_000, stop=clusters.log_pb2.STOP_END) as readers:
            for process in readers.processes:
                subprocess.run(["chrt", "--idle", "--pid", "0", str(process.pid)], check=True)
            ratios.append(busyreaders.produce_times(target)[0] / alone)
    note("produce p50 beside 20 busy readers, to that without", statistics.median(ratios), 2, "x", digits=1)


@measurement
def consumers_at_followers(workspace):
    """A stall delays only the producer's figure, so the divisor is the best of three rounds."""
    reads, writes = zip(*(p99_of_consumers_and_producer(workspace) for _ in range(3)), strict=True)
    note("p99 to 8 consumers at followers, to that of produce", statistics.median(reads) / min(writes), 2, "x", digits=1)


def p99_of_consumers_and_producer(parent):
    with servers.Workspace(parent.path) as workspace:
        cluster = clusters.Cluster(workspace).start()
        leader, root = cluster.leader(), cluster.root
        consumers = [subprocess.Popen(
            [servers.program("distlog-client"), "--servers", node.address, "--ca", root.ca, "--cert", root.certificate, "--key", root.key,
             "bench", "consume", "--follow", "--from", "earliest", "--clients", "4", "--records", "5000", "-o", "json"], stdout=subprocess.PIPE)
            for node in cluster.nodes if node is not leader]
        written = bench(cluster, "produce", "--size", "128", "--clients", "1", "--rate", "1000", "--warmup", "1s", "--duration", "5s", "--no-verify")
        read = max(json.loads(each.communicate(timeout=60)[0])["latencyMilliseconds"]["p99"] for each in consumers)
        return read, written["latencyMilliseconds"]["p99"]


@measurement
@against_old
def sse_followers(workspace):
    cluster = streams.cluster(workspace)
    streams.Stream(cluster.leader(), name="fan").put()
    times = followers.follow(cluster, 1000, [cluster.root.certificate, cluster.root.key], records=300)
    yield "p99 to 1,000 followers over SSE", figures.percentile(times, 0.99), "ms"


@measurement
def large_log(workspace):
    """One server: three would write more than the page cache holds. The cost is measured in turn with that of a new server."""
    def cost(cluster):
        before = cluster.nodes[0].cpu_seconds()
        pipelined(cluster, 1_000_000)
        return cluster.nodes[0].cpu_seconds() - before

    large = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
    node = large.leader()
    while Client(node).describe("default").bytes < 10 << 30:
        pipelined(large, 500_000, size=1024)
    with servers.Workspace(workspace.path) as other:
        small = clusters.Cluster(other, count=1, expected=1, seeds=1).start()
        cost(small)
        ratio = statistics.median(cost(large) / cost(small) for _ in range(9))
    note(f"CPU a record after {Client(node).offsets('default')[1] // 10**6} million, to a new log; one server", ratio, 1.05, "x", digits=2)
    for title, end, most in ("a stop", node.terminate, 1), ("kill -9", node.kill, 2):
        pipelined(large, 200_000)
        end()
        begun = time.monotonic()
        node.start()
        Client(node).produce("", b"the first record after the start")
        note(f"start with 10 GiB after {title}; one server", time.monotonic() - begun, most, "s", digits=2)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--folder", type=lambda path: pathlib.Path(path).resolve())
    parser.add_argument("--json")
    parser.add_argument("--old", type=pathlib.Path, help="a folder with the distlogd to compare with")
    parser.add_argument("only", nargs="*")
    options = parser.parse_args()
    checks.give_up_after(900)
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    code = measurement.run_apart(lambda: servers.Workspace(options.folder), only=options.only)
    figures.save(options.json, lines)
    sys.exit(code)
