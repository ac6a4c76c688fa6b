"""One of three servers is lost for good, and another one loses power during a write: may one of the remaining two lead?

    cluster_doubt.py [name of a check...]
"""

import subprocess
import sys

import grpc

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients.history import History, judge
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.storage.folderdamage import tear

check = checks.Checks()


def two_of_three(workspace, start=clusters.Cluster.start):
    """A cluster whose third server is down: its leader, its follower, and the records that were written."""
    cluster = start(clusters.Cluster(workspace))
    leader = cluster.leader()
    follower, third = [node for node in cluster.nodes if node is not leader]
    history = History()
    producer = clusters.Producer(cluster, "p", history)
    producer.produce(20)
    third.kill()
    producer.produce(20)
    return cluster, leader, follower, third, history, producer


def alarms(node):
    """The server's alarm messages by kind; empty while it does not answer."""
    try:
        answer = node.call(lambda channel: log_pb2_grpc.ClusterStub(channel).GetStatus(
            log_pb2.GetStatusRequest(), timeout=checks.HANG))
    except grpc.RpcError:
        return {}
    return {alarm.kind: alarm.message for alarm in answer.alarms}


@check
def a_leader_and_a_follower_with_a_torn_write_accept_writes(workspace):
    cluster, leader, follower, third, history, producer = two_of_three(workspace, clusters.Cluster.start_without_timeouts)
    follower.kill()
    tear(follower)
    follower.start()
    within(10, lambda: "torn write" in follower.log(), "the follower's log was cut")
    producer.produce(20)
    equal(cluster.leader(), leader, "leader")
    third.start()
    cluster.verify()
    for node in cluster.nodes:
        equal(judge(history, clusters.read_all(node)), [], node.id)
    cluster.discard()


@check
def a_loss_in_doubt_has_to_be_accepted_by_an_operator(workspace):
    cluster, leader, follower, third, history, producer = two_of_three(workspace)
    for node in [leader, follower]:
        node.kill()
    tear(follower)
    for node in [leader, follower]:
        node.begin()
    told = within(40, lambda: alarms(follower).get("LOSS_IN_DOUBT"), "the alarm")
    true("accept-loss" in told and third.id in told, told)
    follower.kill()

    def accept(*words, code=0):
        found = subprocess.run([servers.program("distlogd"), "accept-loss", str(follower.data), *words],
                               input=b"no\n", capture_output=True, timeout=30)
        equal(found.returncode, code, found.stderr.decode())
        return found.stderr.decode()

    shown = accept(code=10)
    true("offset 40" in shown and "nothing was changed" in shown, shown)
    cluster_id = shown.split("cluster  ")[1].split()[0]
    true("votes again" in accept("--confirm", cluster_id), "it was accepted")
    true("nothing to accept" in accept(), "there is nothing left to accept")
    follower.begin()
    cluster.leader(within=20)
    producer.produce(20)
    cluster.await_same_end()
    for node in [leader, follower]:
        equal(judge(history, clusters.read_all(node)), [], node.id)


def main():
    checks.give_up_after(150)
    with servers.Workspace() as workspace:
        return check.run(workspace, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
