"""Servers join a cluster by being started, move, leave, and lose their disks. After each step, every server must know the
members within five seconds.

    cluster_joining.py
"""

# ci:

import random
import shutil
import sys

import grpc

from harness import checks, clusters, servers
from harness.checks import equal, within
from harness.clients.stubs import log_pb2
from harness.clusters import servers_of

SEED = 20261222
check = checks.Checks()


def agree(cluster, members, learners=(), asked=None):
    """Waits until each server that is up reports these members, their addresses and roles, who is up, and one leader."""
    expected = {node.id: (node.address, node in learners, node.is_up()) for node in members}

    def told(node):
        try:
            answer = servers_of(node)
        except grpc.RpcError as error:
            return str(error.code())
        found = {one.id: (one.rpc_addr, one.role == log_pb2.SERVER_ROLE_LEARNER, one.reachable) for one in answer.servers}
        return found == expected and answer.leader_id or str(found)

    def all_agree():
        answers.clear()
        answers.update({node.id: told(node) for node in asked or cluster.up()})
        return len(set(answers.values())) == 1 and next(iter(answers.values())) in expected
    answers = {}
    try:
        within(5, all_agree, f"all servers report {expected}")
    except AssertionError as error:
        raise AssertionError(f"{error}; they report {answers}") from None


@check
def servers_join_move_leave_and_lose_their_disks(workspace):
    cluster = clusters.Cluster(workspace, count=5, expected=0, seeds=1, flags=["--join-promote-after", "500ms"])
    seed, second, third, fourth, fifth = nodes = list(cluster.nodes)
    seed.expect = 1
    chance = random.Random(SEED)
    for node in chance.sample(nodes, len(nodes)):
        node.begin()
    for node in nodes:
        node.await_ready()
    within(20, lambda: sum(server.role == log_pb2.SERVER_ROLE_VOTER
                           for server in servers_of(seed).servers) == 5, "all are voters")
    agree(cluster, nodes)
    id = servers_of(seed).cluster_id

    if cluster.leader() in (second, third):
        cluster.client("cluster", "transfer", fourth.id)
    second.kill()
    third.kill()
    agree(cluster, nodes)
    cluster.client("cluster", "remove", "--yes", fifth.id, code=12)
    agree(cluster, nodes)

    second.port = second.fixed_port = clusters.free_ports(1)[0]
    second.start()
    agree(cluster, nodes)
    third.start()
    agree(cluster, nodes)

    third.flags = [*third.flags, "--shutdown-leave", "on"]
    third.terminate()
    third.start()
    cluster.await_followers()
    third.terminate()
    agree(cluster, [node for node in nodes if node is not third])
    third.flags = third.flags[:-2]
    third.start()
    within(20, lambda: sum(server.role == log_pb2.SERVER_ROLE_VOTER
                           for server in servers_of(seed).servers) == 5, "it has joined again, and is a voter")
    agree(cluster, nodes)

    # Two servers leave at the same time.
    for node in (third, fourth):
        node.flags = [*node.flags, "--shutdown-leave", "on"]
        node.terminate()
        node.start()
        cluster.await_followers()
    for node in (third, fourth):
        node.signal()
    for node in (third, fourth):
        node.wait(checks.HANG)
        node.flags = node.flags[:-2]
    agree(cluster, [seed, second, fifth])
    cluster.start([third, fourth])
    within(20, lambda: sum(server.role == log_pb2.SERVER_ROLE_VOTER
                           for server in servers_of(seed).servers) == 5, "both have joined again, and are voters")

    for wiped in (fourth, seed):
        if cluster.leader() is wiped:
            cluster.client("cluster", "transfer", fifth.id)
        wiped.kill()
        shutil.rmtree(wiped.data)
        wiped.start()
        within(10, lambda: f"{wiped.id} is a member with another data folder, at {wiped.address}: remove that member if its disk is lost" in wiped.log(),
               "the server says why it cannot join")
        equal(servers_of(wiped).cluster_id, id, "the cluster's id")
        others = [node for node in nodes if node is not wiped]
        cluster.leader(among=others)
        cluster.client("cluster", "remove", "--yes", wiped.id, servers_at=",".join(node.address for node in others))
        within(20, lambda: sum(server.role == log_pb2.SERVER_ROLE_VOTER
                               for server in servers_of(fifth).servers) == 5, "it has joined, and is a voter")
        agree(cluster, nodes)

    # All servers move at once.
    for node in nodes:
        node.kill()
    for node, port in zip(nodes, clusters.free_ports(5)):
        node.port = node.fixed_port = port
    cluster.seeds, seed.expect = [node.address for node in nodes], 0
    cluster.start()
    cluster.leader()
    agree(cluster, nodes)

    # A removed server does not come back by itself.
    if cluster.leader() is third:
        cluster.client("cluster", "transfer", fifth.id)
    third.kill()
    left = [node for node in nodes if node is not third]
    cluster.leader()
    cluster.client("cluster", "remove", "--yes", third.id, servers_at=",".join(node.address for node in left))
    third.start()
    within(20, lambda: "was removed from the cluster" in third.log() or "not a member" in third.log(), "it says why")
    agree(cluster, left, asked=left)
    for node in nodes:
        equal(node.terminate(), 0, f"exit code of {node.id}")
    cluster.discard()


def main():
    checks.give_up_after(230)
    with servers.Workspace() as workspace:
        return check.run(workspace, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
