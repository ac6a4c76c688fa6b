"""What a cluster does at once. Its timeouts are an hour, so a check hangs if a server waits for one."""

import concurrent.futures
import sys

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients.history import History
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.clusters import servers_of
from harness.storage import faults

check = checks.Checks()


def started(workspace):
    cluster = clusters.Cluster(workspace).start_without_timeouts()
    leader = cluster.leader()
    within(10, lambda: all(server.reachable for node in cluster.nodes for server in servers_of(node).servers), "links")
    return cluster, leader, [node for node in cluster.nodes if node is not leader]


@check
@testclock.idle_time()
def sigterm_transfers_leadership_and_keeps_the_membership(workspace):
    """A leader waits only a second for its successor."""
    cluster, leader, _ = started(workspace)
    logged = len(leader.log())
    producer = clusters.Producer(cluster, "t", History())
    producer.produce()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        stopped = pool.submit(leader.terminate)
        while not stopped.done():
            producer.produce()
    equal(stopped.result(), 0, "exit code")
    # The others would also replace a leader that has just ended.
    true("another server leads" in leader.log()[logged:], "the leader has seen its successor")
    for _ in range(20):
        producer.produce()
    producer.close()
    equal([server.id for server in servers_of(cluster.leader()).servers], ["node1", "node2", "node3"])
    leader.start()
    cluster.verify()


@check
def a_killed_leader_is_replaced_without_an_election_timeout(workspace):
    cluster, leader, others = started(workspace)
    within(10, lambda: all(servers_of(node).leader_id == leader.id for node in others), "all follow the leader")
    stubs = [rpc.ClusterStub(Client(node).channel) for node in others]
    term = servers_of(leader).term

    def has_voted():
        found = [stub.GetStatus(pb.GetStatusRequest(), timeout=checks.HANG) for stub in stubs]
        # On a slow machine both may campaign at once. Only a timeout resolves a split vote.
        return sorted(each.raft_state for each in found if each.term > term) in (["follower", "leader"], ["candidate"] * 2)
    # The others probe its port for only 20 ms, and a busy machine can take longer to close it.
    with testclock.idle_time():
        leader.kill()
        try:
            within(10, has_voted, "the others hold an election")
        except AssertionError:
            cluster.print_logs()
            raise


@check
def a_server_that_returns_gets_its_snapshot_at_once(workspace):
    cluster = clusters.Cluster(workspace, flags=["--storage-segment-bytes", "1MiB"])
    away = cluster.nodes[2]
    disk = faults.Faults(workspace, away)
    leader = cluster.start_without_timeouts().leader()
    client = Client(leader)
    oldest = min(leader.data.rglob("*.store"))
    # The link must last until the kill. That to a frozen server would end after a second.
    disk["delay"] = 3600 * 10**9
    for _ in range(6):
        client.produce("", bytes(500_000))
    client.truncate("default", client.produce("", b"last").offset)
    within(10, lambda: not oldest.exists(), "the leader removes entries that the server lacks")
    client.produce("", b"after the removal")
    away.kill()
    within(10, lambda: "sending it a snapshot" in leader.log(), "the leader sends a snapshot to the server that is down")
    disk["delay"] = 0
    away.start()
    within(10, lambda: "a snapshot has replaced its log" in away.log(), "the snapshot is installed")
    within(10, lambda: clusters.first_offset(away) == client.offsets("default")[0], "the server has the record")


if __name__ == "__main__":
    checks.give_up_after(120)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
