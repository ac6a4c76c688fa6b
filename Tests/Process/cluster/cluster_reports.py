"""What `cluster status` and `verify` report is true of all logs and all servers.

    cluster_reports.py [CHECK ...]
"""

import json
import struct
import sys

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.storage import crc32c
from harness.storage.folderdamage import drop_oldest_segment
from harness.storage.offlinetools import distlogd, single
from harness.storage.packedlogs import FLAGS, MIB
from harness.storage.packfiles import files
from harness.storage.releasedfolders import FLOOR

check = checks.Checks()


@check
def status_and_verify_sum_up_all_logs(workspace):
    cluster, _, client = single(workspace)
    for name in "a", "b":
        client.create(name)
        client.produce(name, *[name.encode()] * 10)
    client.truncate("b", 3)
    client.produce("", b"x")
    status, verified = (json.loads(cluster.client("cluster", verb, "-o", "json")) for verb in ("status", "verify"))
    equal([(sums["logs"], sums["records"]) for sums in (status["servers"][0], verified)], [(3, 18)] * 2)
    equal(cluster.client("cluster", "status").split(b"\nnode1 ")[1].splitlines()[0].split()[-3:], [b"3", b"18", b"up"])
    before = cluster.client("cluster", "verify")
    true(b"18 records in 3 logs" in before, before)
    client.produce("a", b"more")
    checksums = {table.splitlines()[1].split()[-1] for table in (before, cluster.client("cluster", "verify"))}
    equal(len(checksums), 2, "checksums before and after a write to a named log")


@check
def verify_fails_while_a_server_that_lacks_records_catches_up(workspace):
    cluster = clusters.Cluster(workspace, flags=FLAGS)
    leader = cluster.start().leader(60)
    client, full = Client(leader), next(node for node in cluster.nodes if node is not leader)
    client.create("other")
    client.update("default", retention_bytes=2 * MIB, retain_for_cursors=pb.TOGGLE_ON)
    cluster.client("cursor", "set", "slow", "--to", "0")
    for _ in range(20):
        client.produce("default", bytes(MIB // 4))
    cluster.await_same_end()
    within(30, lambda: len(files(full, "*.checkpoint")) > 1, "the follower has checkpoints")
    equal(full.terminate(), 0, "exit code")
    drop_oldest_segment(full)
    for node in cluster.nodes:
        node.kill()
        # Without a leader, no server catches up.
        node.flags = [*FLAGS[:2], "--raft-election-timeout", "1h"]
    cluster.start()
    within(20, lambda: cluster.client("cluster", "status", code=10).count(b"does not answer") == 0, "all servers answer")
    cluster.client("cluster", "verify", "--timeout", "2s", servers_at=leader.address, code=10, says=f"{full.id} is catching up")


def backup_at_level_0():
    """An empty backup of format 1."""
    header = struct.pack("<HIH32s10Q", 1, 0, 0, bytes(range(32)), 0, 1, 0, 0, 0, 1, 0, 0, 0, 0)
    return b"DLIM" + struct.pack("<I", crc32c.of(header)) + header + struct.pack("<II24x", 0, crc32c.of(bytes(28)))


@check
def the_oldest_backup_has_all_features_at_once(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1, flags=FLAGS)
    (workspace.path / "backup").write_bytes(backup_at_level_0())
    distlogd("restore", workspace.path / "backup", "--data", cluster.nodes[0].data)
    cluster.start().client("queue", "create", "jobs")
    equal(json.loads(cluster.client("cluster", "status", "-o", "json"))["featureLevel"], FLOOR)


if __name__ == "__main__":
    checks.give_up_after(900)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
