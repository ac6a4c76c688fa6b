"""The verdict of `cluster verify` when a server lags, or lacks old records.

    cluster_verify.py [CHECK ...]
"""

import json
import sys

from harness import checks, clusters, servers
from harness.checks import equal, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.storage import faults
from harness.storage.folderdamage import drop_oldest_segment
from harness.storage.packedlogs import FLAGS, MIB
from harness.storage.packfiles import alarms, files

check = checks.Checks()


@check
def verify_fails_until_a_server_has_fetched_what_it_dropped(workspace):
    cluster = clusters.Cluster(workspace, flags=FLAGS)
    leader = cluster.start().leader(60)
    client, full = Client(leader), next(node for node in cluster.nodes if node is not leader)
    client.create("other")
    client.update("default", retention_bytes=2 * MIB, retain_for_cursors=pb.TOGGLE_ON)
    client.cursors.CommitCursor(pb.CommitCursorRequest(name="slow", next_offset=0), timeout=30)
    for _ in range(50):
        client.produce("default", bytes(100_000))
    within(30, lambda: Client(full).offsets("default")[1] == 50, "the follower has all records")
    within(30, lambda: len(files(full, "*.checkpoint")) > 1, "the follower has checkpoints")
    equal(full.terminate(), 0, "exit code")
    drop_oldest_segment(full)
    others = [node for node in cluster.nodes if node is not full]
    for node in others:
        node.kill()
    full.start()
    # A folder with the name of this file makes fetching fail.
    obstacle = files(full, "meta")[0].with_name("fetched.pack.new")
    obstacle.mkdir()
    cluster.start(others).leader(60)
    within(30, lambda: "INCOMPLETE" in alarms(leader), "the follower has dropped records")
    cluster.await_same_end()
    shown = cluster.client("-o", "json", "cluster", "verify", code=10, says=f"{full.id}: this server lacks old records")
    equal(json.loads(shown)["incomplete"], [full.id])
    obstacle.rmdir()
    within(60, lambda: "INCOMPLETE" not in alarms(leader), "the alarm ends")
    cluster.client("cluster", "verify")


@check
def verify_blames_no_server_for_changes_that_another_has_not_applied(workspace):
    cluster = clusters.Cluster(workspace, flags=FLAGS)
    disks = {node.id: faults.Faults(workspace, node) for node in cluster.nodes}
    leader = cluster.start().leader(60)
    client, stuck = Client(leader), next(node for node in cluster.nodes if node is not leader)
    for name in "again", "gone", "empty", "shorter":
        client.create(name)
        client.produce(name, b"1", b"2")
    within(20, lambda: Client(stuck).read("shorter", consistency=pb.READ_LINEARIZABLE), "the follower has all records")
    disks[stuck.id]["delay"] = 3600 * 10**9
    client.create("first")  # the follower's disk stays in the sync of this entry
    for name, offset in ("empty", "2"), ("shorter", "1"):
        cluster.client("log", "truncate", name, "--before", offset, "--yes", servers_at=leader.address)
    for name in "again", "gone":
        client.delete(name)
    client.create("again")
    client.produce("again", b"other")
    cluster.client("cluster", "verify", servers_at=leader.address, says=f"{stuck.id} lags")
    # A server whose disk has failed refuses reads.
    disks[stuck.id].arm(faults.WRITE, 1, lasting=True)
    disks[stuck.id]["delay"] = 0
    client.produce("again", b"more")
    within(30, lambda: "STORAGE_FAILED" in alarms(leader), "the follower's disk fails")
    cluster.client("cluster", "verify", servers_at=leader.address, code=10, says="cannot store records")


if __name__ == "__main__":
    checks.give_up_after(400)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
