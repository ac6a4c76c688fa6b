"""Servers elect a leader and accept writes even if saving a vote takes longer than the election timeout."""

import sys

from harness import checks, clusters, servers
from harness.checks import equal
from harness.storage import faults

check = checks.Checks()
SYNC = 400_000_000  # nanoseconds; a vote needs two, and the election timeout is 600 ms at most


@check
def a_single_server_leads_after_a_restart(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1)
    disk = faults.Faults(workspace, cluster.nodes[0])
    cluster.start().leader().kill()
    disk["delay"] = SYNC
    cluster.start()
    cluster.client("produce", "slow")
    equal(cluster.client("consume"), b"slow\n", "records")


@check
def a_fast_and_a_slow_server_replace_their_leader(workspace):
    cluster = clusters.Cluster(workspace)
    disks = {node: faults.Faults(workspace, node) for node in cluster.nodes}
    leader = cluster.start().await_followers().leader()
    disks[next(node for node in cluster.nodes if node is not leader)]["delay"] = SYNC
    leader.kill()
    cluster.client("produce", "slow")
    equal(cluster.client("consume"), b"slow\n", "records")


@check
def a_server_works_with_the_longest_timeouts(workspace):
    flags = ["--raft-election-timeout", "36500d", "--raft-slow-disk-timeout", "36500d"]
    cluster = clusters.Cluster(workspace, count=1, expected=1, flags=flags).start()
    cluster.client("produce", "patient")
    equal(cluster.client("consume"), b"patient\n", "records")


if __name__ == "__main__":
    checks.give_up_after(180)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
