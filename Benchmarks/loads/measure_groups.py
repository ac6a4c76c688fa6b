"""Measures the targets of `make bench` for consumer groups; docs/performance.md has the method.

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

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "Python"))

import checks
import clusters
import figures
import rawgrpc
import servers
from logclient import Client
from measure_stalled import settled
from stubs import log_pb2 as pb
from stubs import log_pb2_grpc as rpc

measurement = checks.Checks()
ROUNDS = range(3)
BATCH = [pb.Record(value=bytes(128), key=b"%d" % number) for number in range(1000)]
lines = []


def note(title, figure, target, is_reached, ahead=None):
    lines.append([title, figure, target, is_reached, ahead or {}])
    verdict = {True: "reached", False: "missed", None: "not compared"}[is_reached]
    factors = "".join(f", {factor:.1f} x {system}" for system, factor in (ahead or {}).items())
    print(f"  {title}: {figure}{factors}" + (f" (target {target}: {verdict})" if target else ""), file=sys.stderr, flush=True)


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


def launch(cluster, program, *words, **streams):
    root = cluster.root
    return subprocess.Popen([servers.program(program), *map(str, words), "--servers", cluster.addresses(), "--ca", root.ca,
                             "--cert", root.certificate, "--key", root.key], stdout=subprocess.PIPE, **streams)


def handle(cluster, group, log, members, records, *words, meanwhile=lambda: None):
    """Runs members until they have committed `records`. Returns their rate."""
    with launch(cluster, "distlog-bench", "group", "--group", group, "--log", log, "--members", members,
                "--records", records, *words) as load:
        try:
            meanwhile()
            seconds = load.communicate(timeout=120)[0]
        finally:
            load.kill()
    checks.equal(load.returncode, 0, "exit code of the members")
    return records / float(seconds)


def fill(client, log, batches, pause=0, records=BATCH):
    def requests():
        begun = time.monotonic()
        for number in range(batches):
            time.sleep(max(0, begun + number * pause - time.monotonic()))
            yield request
    request = pb.ProduceRequest(log=log, records=records)
    return list(client.log.ProduceStream(requests(), timeout=120))[-1].last_offset + 1


def cpu(cluster):
    return sum(node.cpu_seconds() for node in cluster.nodes)


def describe(groups, name):
    return groups.DescribeGroup(pb.DescribeGroupRequest(group=name), timeout=30)


def await_members(groups, name, count):
    def is_balanced():
        info = describe(groups, name)
        return info.member_count == count and not any(slot.state.release for slot in info.slots)
    checks.within(20, is_balanced, f"{count} members have their slots")


def jetstream_rate(peers):
    paths = peers.glob("peer-*.csv") if peers else ()
    rows = (line.split(",") for path in paths for line in path.read_text().splitlines())
    return next((float(row[4]) for row in rows if row[:4] == ["nats", "R3 sync-always consume pull ack b1000", "128", "8"]), None)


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
    parser.add_argument("--peers", type=pathlib.Path, help="a folder with peer-NAME.csv, as scripts/peers print them")
    parser.add_argument("--scale", type=float, default=1, help="share of the usual numbers of records and groups")
    parser.add_argument("only", nargs="*")
    options = parser.parse_args()
    checks.give_up_after(600)
    code = measurement.run_apart(lambda: servers.Workspace(options.folder), only=options.only)
    figures.save(options.json, lines)
    sys.exit(code)
