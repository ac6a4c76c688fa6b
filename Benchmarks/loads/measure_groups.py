"""Measures the targets of `make bench ONLY=targets` for consumer groups; docs/performance.md has the method.

    measure_groups.py [--folder FOLDER] [--json FILE] [--peers FOLDER] [--scale SHARE] [name of a measurement...]
"""
# no test: a benchmark

import argparse
import concurrent.futures
import json
import pathlib
import statistics
import subprocess
import sys
import time

from harness import checks, clusters, servers
from harness.clients import rawgrpc
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.measuring import figures
from harness.measuring.grouploads import (
    BATCH, ROUNDS, await_members, cpu, describe, fill, handle, jetstream_rate, launch, lines, note,
)
from harness.measuring.probes import settled

measurement = checks.Checks()


def note_ratio(title, ratios, most):
    ratio = statistics.median(ratios)
    note(title, f"{ratio:.2f} x", f"{most} x", ratio <= most)


def scaled(count):
    return max(1, round(count * options.scale))


def start(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start()
    client = Client(cluster.leader())
    client.create("in")
    return cluster, client, rpc.GroupsStub(client.channel)


@measurement
def backlog(workspace):
    cluster, client, groups = start(workspace)
    records = fill(client, "in", scaled(1000))

    def run(name, members, *words):
        before = cpu(cluster)
        rate = handle(cluster, name, "in", members, records, *words)
        used = cpu(cluster) - before
        # Members stop at the last record, so a slot may not have passed the last records of the others.
        checks.true(describe(groups, name).lag < len(BATCH), "the progress is committed")
        return rate, used

    rate, theirs = statistics.median(run(f"read-{number}", 8)[0] for number in ROUNDS), jetstream_rate(options.peers)
    note("a group of 8 reads and commits", f"{rate:,.0f}/s", "5 x JetStream", rate >= 5 * theirs if theirs else None,
         theirs and {"JetStream": rate / theirs})
    note_ratio("servers' CPU for 16 members, to one: a backlog",
               [run(f"many-{number}", 16)[1] / run(f"one-{number}", 1)[1] for number in ROUNDS], 3)
    shares = []
    for number in ROUNDS:
        client.create(out := f"out-{number}")
        rate = run(f"copy-{number}", 8, "--copy-to", out)[0]
        checks.equal(client.offsets(out)[1], records, "outputs")
        produced = json.loads(cluster.client("bench", "produce", "--log", out, "--size", "128", "--clients", "8", "--batch",
                                             "512", "--records", str(records), "--no-verify", "-o", "json"))
        shares.append((rate / produced["recordsPerSecond"], rate))
    share, rate = statistics.median_low(shares)
    note("read, append and commit, to pipelined produce", f"{share:.2f} x, {rate:,.0f}/s", "at least 0.5 x", share >= 0.5)


@measurement
def members_at_the_end(workspace):
    cluster, client, groups = start(workspace)

    def cost(name, members):
        def write():
            nonlocal before
            await_members(groups, name, members)
            before = cpu(cluster)
            fill(client, name, scaled(100), pause=0.01)
        before = 0
        client.create(name)
        groups.CreateGroup(pb.CreateGroupRequest(group=name, config={"logs": [name]}), timeout=30)
        handle(cluster, name, name, members, scaled(100) * len(BATCH), meanwhile=write)
        return cpu(cluster) - before

    note_ratio("servers' CPU for 16 members, to one: at the log's end",
               [cost(f"many-{number}", 16) / cost(f"one-{number}", 1) for number in ROUNDS], 3)


@measurement
def handover(workspace):
    cluster, client, groups = start(workspace)
    cluster.client("group", "create", "relay", "in", "--slots", "1")
    members, times = [], []

    def join(count):
        members.append(launch(cluster, "distlog-client", "consume", "in", "--group", "relay", "-f", stderr=subprocess.DEVNULL))
        await_members(groups, "relay", count)

    try:
        join(1)
        for number in range(9):
            join(2)
            owner, standby = members[-2:]
            begun = time.monotonic()
            owner.terminate()
            owner.communicate(timeout=30)
            client.produce("in", b"%d" % number)
            checks.equal(standby.stdout.readline(), b"%d\n" % number, "the standby's first record")
            times.append(1000 * (time.monotonic() - begun))
    finally:
        for member in members:
            member.kill()
    median = statistics.median(times)
    note("handover after a clean leave, median of 9", f"{median:.0f} ms", "200 ms", median <= 200)


@measurement
def idle_prefix_readers(workspace):
    cluster, client, _ = start(workspace)
    leader = cluster.leader()

    def cost():
        before = leader.cpu_seconds()
        for _ in range(scaled(500)):
            client.produce("in", bytes(128))
        return leader.cpu_seconds() - before

    def cost_beside_readers():
        connections = [rawgrpc.Connection(leader.address, cluster.root, timeout=30) for _ in range(10)]
        for number in range(1000):
            request = pb.ConsumeRequest(logs=[f"idle-{number}-*"], start=pb.START_NEXT, max_records=100)
            connections[number % 10].start("/log.v1.Log/ConsumeStream", request.SerializeToString())
        settled(leader)
        used = cost()
        for connection in connections:
            connection.settle()
            checks.true(all(not each.ended and each.reset is None for each in connection.replies.values()), "all readers wait")
            connection.close()
        settled(leader)
        return used

    cost()
    note_ratio("CPU of commits beside 1,000 idle prefix readers, to without",
               [cost_beside_readers() / cost() for _ in range(9)], 1.1)


@measurement
def idle_groups(workspace):
    cluster, client, groups = start(workspace)
    leader, count = cluster.leader(), scaled(1000)
    client.produce("in", b"only")

    def use(name):
        joined = groups.JoinGroup(pb.JoinGroupRequest(group=name, config={"logs": ["in"]}), timeout=30)
        progress = [pb.GroupProgress(slot=slot.slot, epoch=slot.epoch, to_position=1) for slot in joined.slots]
        groups.CommitGroup(pb.CommitGroupRequest(group=name, member_id=joined.member_id, progress=progress), timeout=30)
        groups.LeaveGroup(pb.LeaveGroupRequest(group=name, member_id=joined.member_id), timeout=30)

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(use, (f"warm-{number}" for number in range(scaled(200)))))
        before = settled(leader)
        list(pool.map(use, (f"idle-{number}" for number in range(count))))
    kib = (settled(leader) - before) / count / 1024
    note(f"memory of each of {count:,} idle groups", f"{kib:.1f} KiB", "16 KiB", kib <= 16)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--folder", type=lambda path: pathlib.Path(path).resolve(), help="on the disk to measure")
    parser.add_argument("--json", help="a file for the lines of the report")
    parser.add_argument("--peers", type=pathlib.Path, help="a folder with peer-NAME.csv, as Benchmarks/peers print them")
    parser.add_argument("--scale", type=float, default=1, help="share of the usual numbers of records and groups")
    parser.add_argument("only", nargs="*")
    options = parser.parse_args()
    checks.give_up_after(600)
    code = measurement.run_apart(lambda: servers.Workspace(options.folder), only=options.only)
    figures.save(options.json, lines)
    sys.exit(code)
