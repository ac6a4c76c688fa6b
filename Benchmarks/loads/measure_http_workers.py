"""Measures the targets of `make bench ONLY=targets` for workers over HTTP; docs/performance.md has the method.

    measure_http_workers.py [--folder FOLDER] [--json FILE] [--peers FOLDER] [--scale SHARE] [name of a measurement...]
"""
# no test: a benchmark

import argparse
import contextlib
import json
import pathlib
import statistics
import subprocess
import sys
from collections.abc import Iterator

from harness import checks, clusters, servers
from harness.clients import streams, web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.measuring import NATIVE, figures
from harness.measuring.grouploads import ROUNDS, await_members, cpu, describe, fill, handle, jetstream_rate, lines, note

measurement = checks.Checks()
# JSON of 128 bytes. http_workers.c would take a member "id" or "offset" for the record's.
BATCH = [pb.Record(value=b'{"item":"tea","quantity":3,"note":"%091d"}' % number, key=b"%d" % number) for number in range(1000)]
IDLE_GROUPS = 10


def scaled(count: int) -> int:
    return max(1, round(count * options.scale))


def start(workspace: servers.Workspace) -> tuple[clusters.Cluster, Client, rpc.GroupsStub]:
    subprocess.run(["cc", "-O2", "-Wall", "-pthread", "-o", workspace.path / "http_workers",
                    NATIVE / "http_workers.c", "-lssl"], check=True)
    cluster = streams.cluster(workspace)
    client = Client(cluster.leader())
    for log in "in", "other":
        client.create(log, content_type=streams.JSON)
    return cluster, client, rpc.GroupsStub(client.channel)


def command(node: clusters.Node, *words: object) -> list[str]:
    root = node.cluster.root
    return list(map(str, [node.workspace.path / "http_workers", root.ca, root.certificate, root.key, web.port(node), *words]))


def run(node: clusters.Node, *words: object) -> list[float]:
    return list(map(float, subprocess.check_output(command(node, *words), timeout=120).split()))


@measurement
def backlog(workspace: servers.Workspace) -> None:
    cluster, client, groups = start(workspace)
    leader, records = cluster.leader(), fill(client, "in", scaled(500), records=BATCH)

    def drain(name: str, batch: int | None) -> tuple[float, float]:
        """Returns the rate, and the servers' microseconds for a record. Without `batch`, the library's members read."""
        before = cpu(cluster)
        if batch:
            seconds, own = run(leader, name, "in", "drain", 8, batch, records)
            print(f"    batches of {batch}: {seconds:.2f} s, the workers used {own / seconds:.2f} cores", file=sys.stderr)
        rate = records / seconds if batch else handle(cluster, name, "in", 8, records)
        used = cpu(cluster) - before
        checks.true(describe(groups, name).lag < len(BATCH), "the progress is committed")
        return rate, 1e6 * used / records

    rounds = [{batch: drain(f"read-{number}-{batch}", batch) for batch in (None, 1000, 100)} for number in ROUNDS]
    rates, costs = ({batch: statistics.median(each[batch][place] for each in rounds) for batch in rounds[0]} for place in (0, 1))
    theirs = jetstream_rate(options.peers)
    for batch, factor in (1000, 3), (100, None):
        rate, cost = rates[batch], costs[batch]
        note(f"8 HTTP workers, batches of {batch:,}", f"{rate:,.0f}/s", f"{factor} x JetStream" if factor else "",
             rate >= factor * theirs if factor and theirs else None, theirs and {"JetStream": rate / theirs})
        note(f"batches of {batch:,}: rate, to library members", f"{rate / rates[None]:.2f} x", "", None)
        note(f"batches of {batch:,}: servers' CPU a record, to library members",
             f"{cost:.2f} µs, {cost / costs[None]:.2f} x", "", None)


@measurement
def waiting_worker(workspace: servers.Workspace) -> None:
    cluster, client, _ = start(workspace)
    leader = cluster.leader()
    for role, node in ("leader", leader), ("follower", next(node for node in cluster.nodes if node is not leader)):
        client.create(role, content_type=streams.JSON)
        times = run(node, role, role, "delay", scaled(150), "other")
        write, delivery = statistics.median(times[0::2]), statistics.median(times[1::2])
        note(f"a record reaches an HTTP worker at a {role}, to a single write",
             f"{1000 * delivery:.2f} ms, {delivery / write:.2f} x", "2 x", delivery <= 2 * write)


@measurement
def idle_workers(workspace: servers.Workspace) -> None:
    cluster, client, groups = start(workspace)
    members = scaled(1000 // IDLE_GROUPS)

    def write(seconds: int) -> float:
        words = f"bench produce --size 128 --clients 1 --batch 1 --in-flight 1 --no-verify --duration {scaled(1000 * seconds)}ms"
        return json.loads(cluster.client(*words.split(), "--warmup", "200ms", "-o", "json"))["recordsPerSecond"]

    @contextlib.contextmanager
    def workers(log: str) -> Iterator[None]:
        client.create(log)
        with contextlib.ExitStack() as stack:
            loads = []
            for number in range(IDLE_GROUPS):
                name = f"{log}-{number}"
                groups.CreateGroup(pb.CreateGroupRequest(group=name, config={"logs": [log]}), timeout=30)
                words = command(cluster.nodes[number % 3], name, log, "idle", members)
                loads.append(stack.enter_context(subprocess.Popen(words)))
                stack.callback(loads[-1].kill)
                await_members(groups, name, members)
            yield
            checks.true(all(load.poll() is None for load in loads), "a worker has failed")
        client.delete(log)  # and with it the groups

    shares, before = [], write(4)
    for number in ROUNDS:
        with workers(f"idle-{number}"):
            beside = write(10)  # long enough for the heartbeats of all
        after = write(4)
        shares.append(2 * beside / (before + after))
        print(f"    writes a second: {before:,.0f} before, {beside:,.0f} beside the workers, {after:,.0f} after", file=sys.stderr)
        before = after
    share = statistics.median(shares)
    note(f"a writer's rate beside {members * IDLE_GROUPS:,} idle HTTP workers, to without", f"{share:.2f} x",
         "at least 0.95 x", share >= 0.95)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--folder", type=lambda path: pathlib.Path(path).resolve(), help="on the disk to measure")
    parser.add_argument("--json", help="a file for the lines of the report")
    parser.add_argument("--peers", type=pathlib.Path, help="a folder with peer-NAME.csv, as Benchmarks/peers print them")
    parser.add_argument("--scale", type=float, default=1, help="share of the usual numbers of records, workers and seconds")
    parser.add_argument("only", nargs="*")
    options = parser.parse_args()
    checks.give_up_after(600)
    code = measurement.run_apart(lambda: servers.Workspace(options.folder), only=options.only)
    figures.save(options.json, lines)
    sys.exit(code)
