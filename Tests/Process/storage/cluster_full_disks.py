"""Fills the disks of a cluster under load and frees them again: the leader's, a follower's, then all of them.

    cluster_full_disks.py [--fills N] [--seed S]

Each server's folder is on its own file system (tmpfs of 64 MiB), which another file fills up. If one disk is full, the
others lead and accept writes. If all are, records are refused with DISK_FULL, while reads and votes still work, and servers
that are killed can start again. Within five seconds after
space was freed, records are accepted again. All servers have the same records, and none that was acknowledged is
missing. At the end, one follower's disk is full and the other follower is down: status and log must say why writes have
stopped. Needs a user namespace; prints NOT TRIED without one.
"""

# ci: => cluster_full_disks
# bench: => cluster_full_disks

import argparse
import contextlib
import json
import random
import sys
import time

import grpc

from harness import checks, clusters, maintenance, servers
from harness.checks import true, within
from harness.clients import stubs
from harness.clients.history import judge
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.storage import ext4
from harness.storage.fulldiskload import Load
from harness.storage.smalldisks import FullDisk

RESUMED_WITHIN = 5.0  # seconds, in a benchmark


def serves_reads(node):
    def first(channel):
        request = log_pb2.ConsumeRequest(start=log_pb2.START_EARLIEST)
        return log_pb2_grpc.LogStub(channel).Consume(request, timeout=checks.HANG).record.offset
    return node.call(first) == 0


def refuses_writes(node):
    """Whether the server refuses a record because its disk is full."""
    # With free space, the record would also be refused, because of its expected offset.
    record = log_pb2.ProduceRequest(record=log_pb2.Record(value=bytes(1000)), expected_offset=1 << 60)
    try:
        node.call(lambda channel: log_pb2_grpc.LogStub(channel).Produce(record, timeout=checks.HANG))
        return False
    except grpc.RpcError as error:
        failure = stubs.Failure(error)
        return bool(failure.info) and failure.info.reason == "DISK_FULL"


def while_full(disks, seconds, condition, what):
    """Waits for a sign of full disks. Packing frees space, and lets writes go on, so each attempt fills them again."""
    def attempt():
        for disk in disks:
            disk.fill()
        return condition()
    return within(seconds, attempt, what)


def one_fill(cluster, disks, load, whom, chance):
    within(30, lambda before=load.count(): load.count() > before + 100, "records are accepted")
    leader = cluster.leader(within=20)
    followers = [node for node in cluster.nodes if node is not leader]
    chosen = {"leader": [leader], "follower": [chance.choice(followers)], "all": cluster.nodes}[whom]
    for node in chosen:
        disks[node.id].fill()
    if whom == "leader":
        while_full([disks[leader.id]], 20, lambda: cluster.leader(within=20) is not leader, "another server leads")
    if whom != "all":
        within(20, lambda before=load.count(): load.count() > before + 300, "the others accept writes")
    else:
        while_full(disks.values(), 20, lambda: refuses_writes(cluster.leader(within=20, confirmed=False)), "the leader refuses records")

        def report():
            """A write can meet the full disk up to a second before the server measures its free space."""
            with contextlib.suppress(AssertionError):
                health = json.loads(cluster.client("-o", "json", "cluster", "health", code=10))
                return any("DISK_FULL" in problem for problem in health["problems"])
        while_full(disks.values(), 5, report, "the cluster is not healthy, and says why")
        for node in cluster.nodes:
            true(serves_reads(node), f"{node.id} serves reads")
    if whom == "all":
        for node in cluster.nodes:
            node.kill()
        cluster.start()
        cluster.leader(within=30, confirmed=False)
        for node in cluster.nodes:
            true(serves_reads(node), f"{node.id} serves reads after a start on a full disk")
    before = load.count()
    for node in chosen:
        disks[node.id].free()
    freed = time.monotonic()
    within(30, lambda: load.count() > before, "records are accepted again")
    took = time.monotonic() - freed
    checks.in_time(took, RESUMED_WITHIN, "resuming")
    for node in cluster.nodes:
        true(node.is_up(), f"{node.id} is up")
    # Otherwise the next fill could meet a follower that is still behind.
    cluster.client("cluster", "health", "--wait", "--timeout", "60s", timeout=90)
    return took


def check_report_without_majority(cluster, disks, load):
    """One follower is down, and the other one's disk is full. The leader must refuse records, and report why."""
    leader = cluster.leader(within=20)
    full, down = (node for node in cluster.nodes if node is not leader)
    down.kill()
    disk = disks[full.id]

    def is_reported():
        try:
            told = json.loads(cluster.client("-o", "json", "cluster", "status", code=10))["message"]
        except AssertionError:
            return False
        # Either of the two may lead by now.
        return f"the disk of {full.id}" in told and f"{down.id} is down" in told

    # Packing would free space, and let writes go on.
    with maintenance.paused([full]):
        disk.fill()
        within(60, is_reported, "the status says that writes have stopped, and why")
        within(10, lambda: refuses_writes(cluster.leader(among=(leader, full), confirmed=False)), "writers learn it, too")
        within(10, lambda: b"Writes stopped" in (told := cluster.client("doctor", code=10)) and b"accepts writes" not in told,
               "doctor says so")
    before = load.count()
    disk.free()
    within(30, lambda: load.count() > before, "records are accepted again")
    down.start()


@contextlib.contextmanager
def cluster_on_small_disks(workspace):
    cluster = clusters.Cluster(workspace, flags=["--storage-segment-bytes", "1MiB", *clusters.CALM])
    disks, mounts = {}, []
    for node in cluster.nodes:
        mount = ext4.Tmpfs(workspace.path / f"disk{node.number}", 64)
        mount.mount()
        mounts.append(mount)
        node.data = mount.folder / "data"
        disks[node.id] = FullDisk(mount.folder)
    yield cluster.start(), disks
    for node in cluster.nodes:
        checks.equal(node.terminate(), 0, "exit code")
    for mount in mounts:
        mount.unmount()


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--fills", type=int, default=3)
    options.add_argument("--seed", type=int, default=1)
    options = options.parse_args()
    if not ext4.inside_own_mounts(as_root=False):
        print("NOT TRIED: no tmpfs can be mounted here")
        print("ok cluster_full_disks")
        return 0
    checks.give_up_after(100 + 60 * options.fills)
    chance = random.Random(options.seed)
    with servers.Workspace() as workspace, cluster_on_small_disks(workspace) as (cluster, disks):
        load = Load(cluster)
        for number in range(options.fills):
            whom = ("leader", "follower", "all")[number % 3]
            took = one_fill(cluster, disks, load, whom, chance)
            print(f"ok fill {number + 1}", flush=True)
            print(f"  {whom}: records were accepted {took:.1f} s after space was freed", file=sys.stderr)
        check_report_without_majority(cluster, disks, load)
        load.finish()
        true(cluster.verify()["same"], "all servers have the same records")
        for node in cluster.nodes:
            checks.equal(judge(load.history, clusters.read_all(node)), [], f"{node.id}, seed {options.seed}")
        print(f"{load.count()} acknowledged, 0 lost, refusals {load.producer.refusals}", file=sys.stderr)
        print("ok cluster_full_disks")
    return 0


if __name__ == "__main__":
    sys.exit(main())
