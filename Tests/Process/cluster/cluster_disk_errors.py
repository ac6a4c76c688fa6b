"""The leader's disk fails under load: how soon another server leads, and whether all acknowledged records survive.

    cluster_disk_errors.py [--kind sync|write] [--calls 1-50]

In each turn, the call with this number fails with EIO on the leader, counted from a moment under load. Another server
must lead within a second, and records are still acknowledged. The failed server exits with code 74 when it is stopped.
After its restart, all servers have the same records.
"""

# ci: --kind sync --calls 1-3 => cluster_disk_errors
# long: --kind write --calls 1-3 => cluster_disk_errors
# bench: --kind sync --calls 1-3 => cluster_disk_errors

import argparse
import errno
import sys
import time

import grpc

from harness import checks, clusters, servers
from harness.clients import writeload
from harness.clients.history import judge
from harness.storage import faults

KINDS = {"sync": faults.SYNC, "write": faults.WRITE}
NEW_LEADER_WITHIN = 1.0  # seconds, in a benchmark


def make_leader(cluster, node):
    """Transfers leadership to this server. Returns whether it leads. This may fail while the server is catching up."""
    if cluster.leader() is node:
        return True
    stub = clusters.log_pb2_grpc.ClusterStub
    request = clusters.log_pb2.TransferLeadershipRequest(to_id=node.id)
    try:
        cluster.leader().call(lambda channel: stub(channel).TransferLeadership(request, timeout=checks.HANG))
    except grpc.RpcError:
        return False
    return cluster.leader() is node


def turn(cluster, load, shim, kind, call):
    victim = cluster.nodes[0]
    checks.within(30, lambda: make_leader(cluster, victim), f"{victim.id} leads")
    shim.arm(KINDS[kind], call, errno.EIO)
    checks.within(20, lambda: shim["faults"] > 0, f"{kind} {call} fails")
    began = time.monotonic()
    others = cluster.nodes[1:]
    checks.within(10, lambda: cluster.leader(among=others) in others, "another server leads")
    took = time.monotonic() - began
    before = len(load.history.acknowledged)
    checks.within(10, lambda: len(load.history.acknowledged) > before + 100, "acknowledgements go on")
    shim.disarm()
    checks.equal(victim.terminate(), 74, "exit code of the server whose disk failed")
    checks.true("a write failed" in victim.log(), "its log reports this")
    victim.start()
    return took


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--kind", choices=KINDS, default="sync")
    options.add_argument("--calls", default="1-3")
    options.add_argument("--seed", type=int, default=1)
    options = options.parse_args()
    first, _, last = options.calls.partition("-")
    calls = range(int(first), int(last or first) + 1)
    checks.give_up_after(60 + 15 * len(calls))
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace)
        shim = faults.Faults(workspace, cluster.nodes[0])
        cluster.start()
        load = writeload.Load(cluster, 3, options.seed)
        took = [turn(cluster, load, shim, options.kind, call) for call in calls]
        load.finish()
        checks.true(cluster.verify()["same"], "all servers have the same records")
        for node in cluster.nodes:
            checks.equal(judge(load.history, clusters.read_all(node)), [], f"faults of {node.id}")
        checks.in_time(max(took), NEW_LEADER_WITHIN, "the change of leader")
        print(f"{options.kind} fails at calls {options.calls}: {len(load.history.acknowledged)} acknowledged, 0 lost, "
              f"another leader after {max(took):.2f} s at most")
        print("ok cluster_disk_errors")


if __name__ == "__main__":
    sys.exit(main())
