"""Members of a consumer group as a load."""

import subprocess
import sys
import time

from harness import checks, servers
from harness.clients.stubs import log_pb2 as pb

ROUNDS = range(3)
BATCH = [pb.Record(value=bytes(128), key=b"%d" % number) for number in range(1000)]
lines = []


def note(title, figure, target, is_reached, ahead=None):
    lines.append([title, figure, target, is_reached, ahead or {}])
    verdict = {True: "reached", False: "missed", None: "not compared"}[is_reached]
    factors = "".join(f", {factor:.1f} x {system}" for system, factor in (ahead or {}).items())
    print(f"  {title}: {figure}{factors}" + (f" (target {target}: {verdict})" if target else ""), file=sys.stderr, flush=True)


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
