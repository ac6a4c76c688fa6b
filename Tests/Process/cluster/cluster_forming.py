"""How real servers form a cluster, and when they must not.

    cluster_forming.py [name of a check...]
"""

# long:

import random
import shutil
import subprocess
import sys
import time

import grpc

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.history import History, judge
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.clients.writeload import Load
from harness.clusters import Producer, servers_of
from harness.operations.observations import HEALTH, samples

SEED = 20261127
check = checks.Checks()


def sub_workspace(workspace, name):
    """A workspace in a subfolder of another one, with the same certificates."""
    inner = servers.Workspace.__new__(servers.Workspace)
    inner.path = workspace.path / name
    inner.path.mkdir()
    inner.certificates, inner.servers = workspace.certificates, workspace.servers
    return inner


@check
def six_servers_that_expect_three_form_one_cluster(workspace):
    cluster = clusters.Cluster(sub_workspace(workspace, "six"), count=6, expected=3, seeds=3)
    cluster.start()
    answers = [servers_of(node) for node in cluster.nodes]
    equal(len({answer.cluster_id for answer in answers}), 1, "clusters")
    # Servers that are not members report no others.
    lists = within(10, lambda: [answer for answer in map(servers_of, cluster.nodes) if answer.leader_id], "a leader")
    # The others may have joined it by now.
    equal(sum(server.role == log_pb2.SERVER_ROLE_VOTER for server in lists[0].servers), 3, f"members {lists[0].servers}")
    for node in cluster.nodes:
        node.kill()


@check
def kills_during_bootstrap_never_create_two_clusters(workspace):
    chance = random.Random(SEED)
    for turn in range(checks.scaled(2, 6)):
        cluster = clusters.Cluster(sub_workspace(workspace, f"kills{turn}"), count=3)
        for node in cluster.nodes:
            node.begin()
        end = time.monotonic() + 2
        while time.monotonic() < end:
            time.sleep(chance.random() * 0.15)
            node = chance.choice(cluster.nodes)
            node.kill()
            node.begin()
        for node in cluster.nodes:
            node.await_ready()
        answers = [servers_of(node) for node in cluster.nodes]
        equal(len({answer.cluster_id for answer in answers}), 1, f"clusters in turn {turn}, seed {SEED}")
        cluster.leader()
        for node in cluster.nodes:
            node.kill()


@check
def a_joining_server_does_not_delay_the_bootstrap(workspace):
    """It starts before all initial members are up."""
    cluster = clusters.Cluster(sub_workspace(workspace, "joiner"), count=4, seeds=4)
    early, joiner, late = cluster.nodes[:2], cluster.nodes[2], cluster.nodes[3]
    joiner.expect = 0
    for node in early:
        node.begin()
    within(10, lambda: "found 2 of 3 servers" in early[0].log(), "two servers have found each other")
    joiner.begin()
    # By now the other servers know it.
    within(10, lambda: "no seed is in a cluster yet" in joiner.log(), "it waits for a cluster")
    late.begin()
    for node in cluster.nodes:
        node.await_ready()
    equal(sorted(server.id for server in servers_of(cluster.leader(among=early + [late])).servers
                 if server.role == log_pb2.SERVER_ROLE_VOTER), ["node1", "node2", "node4"])
    for node in cluster.nodes:
        equal(node.terminate(), 0, "exit code")


@check
def servers_with_the_same_name_do_not_form_a_cluster(workspace):
    cluster = clusters.Cluster(sub_workspace(workspace, "twins"), count=3)
    twin = cluster.nodes[2]
    usual = twin.command
    twin.command = lambda: [("node2" if word == "node3" else word) for word in usual()]
    for node in cluster.nodes:
        node.begin()
    within(10, lambda: "two servers are called node2" in cluster.nodes[0].log(), "the log says why")
    for node in cluster.nodes:
        within(10, node.log, f"{node.id} has started")
        true("ready" not in node.log(), f"{node.id} is ready")
        # They can still be stopped.
        equal(node.terminate(), 0, "exit code")


@check
def servers_that_refuse_each_other_log_the_reason(workspace):
    cluster = clusters.Cluster(sub_workspace(workspace, "strangers"), count=3)
    for node in cluster.nodes:
        node.command = lambda usual=node.command, id=node.id: [id if word == "node*" else word for word in usual()]
        node.begin()
    first, second = cluster.nodes[:2]
    why = f'{second.address} refuses this server: the certificate name "node1" is not in tls.peerNames'
    within(10, lambda: why in first.log().replace("\\", ""), "the log names the reason")
    for node in cluster.nodes:
        within(10, node.log, f"{node.id} has started")
        equal(node.terminate(), 0, "exit code")


@check
def clients_get_not_ready_before_the_bootstrap(workspace):
    cluster = clusters.Cluster(sub_workspace(workspace, "alone"), count=3)
    first = cluster.nodes[0]
    first.begin()
    within(10, lambda: "found 1 of 3 servers" in first.log(), "it waits")
    stubs.expect(lambda: servers_of(first), grpc.StatusCode.UNAVAILABLE, "NOT_READY")
    equal(first.terminate(), 0, "exit code")


def check_clusters_stay_separate(cluster, last, lost, id):
    """The lost servers are still the old cluster. It and the new cluster must not affect each other."""
    for node in lost:
        node.flags = [*node.flags, "--join-ignore-recovery", "on"]  # as if they could not reach the recovered server at their start
        node.start()
    leader = cluster.leader(among=lost)
    equal({servers_of(node).cluster_id for node in lost}, {id}, "the old cluster's id")
    for at in (last, leader):
        cluster.client("produce", text=f"{at.id}:0\n".encode(), servers_at=at.address)
    alarms = leader.call(lambda channel: log_pb2_grpc.ClusterStub(channel).GetStatus(
        log_pb2.GetStatusRequest(), timeout=clusters.LONG)).alarms
    equal([(alarm.server_id, alarm.kind) for alarm in alarms], [(last.id, "OTHER_CLUSTER")])
    true("after `distlogd recover`. This cluster still has a majority" in alarms[0].message, alarms[0].message)

    def refused():
        time.sleep(0.1)
        return sum(count for (name, labels), count in samples(last).items()
                   if name == "distlog_rpc_server_handled_total" and {("method", "Deliver"), ("code", "FAILED_PRECONDITION")} <= set(labels))
    before = refused()
    within(30, lambda: refused() >= before + 4, f"{last.id} refuses more streams of the old cluster")
    last.kill()
    last.start()
    answer = servers_of(last)
    true(answer.cluster_id != id, f"{last.id} is in the cluster {id} again")
    equal([server.id for server in answer.servers], [last.id])
    for at, other in ((last, leader), (leader, last)):
        values = [value for _, value in clusters.read_all(at)]
        true(f"{at.id}:0".encode() in values, f"{at.id} lost a record")
        true(f"{other.id}:0".encode() not in values, f"{at.id} has a record of {other.id}")
    for node in lost:
        equal(node.terminate(), 0, "exit code")
    true("feature level has changed" not in last.log(), "no change of the feature level is logged at a start")


@check
def a_single_server_can_be_recovered_when_the_majority_is_lost(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM + HEALTH).start()
    history = History()
    producer = Producer(cluster, "l", history)
    for _ in range(40):
        producer.produce(3)
    producer.close()
    cluster.verify()
    for node in cluster.nodes:
        node.kill()
    last, lost = cluster.nodes[0], cluster.nodes[1:]

    def recover(*words, code=0):
        found = subprocess.run([servers.program("distlogd"), "recover", str(last.data), *words],
                               input=b"yes\n", capture_output=True, timeout=30)
        equal(found.returncode, code, f"exit code ({found.stderr.decode()})")
        return found.stderr.decode()
    told = recover(code=10)
    true("nothing was changed" in told and "node1, node2, node3" in told, told)
    true("last entry  term " in told, told)
    id = told.split("cluster", 1)[1].split()[0]
    told = recover("--confirm", id)
    true(f"Cluster {id} is now cluster " in told, told)
    true("nothing to recover" in recover(), "it is already recovered")
    last.start()
    equal([server.id for server in servers_of(last).servers], ["node1"])
    equal(judge(history, clusters.read_all(last)), [])
    check_clusters_stay_separate(cluster, last, lost, id)
    history.sent([b"node1:0"])
    equal(judge(history, clusters.read_all(last)), [])
    for node in lost:
        shutil.rmtree(node.data)
        node.expect = 0
        node.start()
        cluster.client("cluster", "add", node.id, node.address, servers_at=last.address)
    within(40, lambda: sum(server.role == log_pb2.SERVER_ROLE_VOTER
                           for server in servers_of(cluster.leader()).servers) == 3, "three voters")
    cluster.verify()
    for node in cluster.nodes:
        equal(judge(history, clusters.read_all(node)), [])
        equal(node.terminate(), 0, "exit code")


@check
def a_single_server_can_grow_into_a_cluster(workspace):
    cluster = clusters.Cluster(sub_workspace(workspace, "grows"), count=3, flags=clusters.CALM)
    first = cluster.nodes[0]
    first.expect = 1
    cluster.seeds = [first.address]
    first.start()
    history = History()
    producer = clusters.Producer(cluster, "g", history)
    for _ in range(100):
        producer.produce(10)
    for node in cluster.nodes[1:]:
        node.expect = 0
        node.start()
        cluster.client("cluster", "add", node.id, node.address, servers_at=first.address)
        producer.produce(10)
    within(40, lambda: sum(server.role == log_pb2.SERVER_ROLE_VOTER for server in servers_of(first).servers) == 3,
           "all servers are voters")
    first.kill()
    for _ in range(100):
        producer.produce(10)
    first.start()
    cluster.verify()
    producer.close()
    for node in cluster.nodes:
        equal(judge(history, clusters.read_all(node)), [])
        node.kill()


@check
def a_data_folder_of_an_earlier_version_can_grow_into_a_cluster(workspace):
    """The folder is used without changes, and the cluster grows to three servers under load."""
    fixtures = servers.REPOSITORY / "Tests" / "Fixtures"
    names = sorted(path.name for path in fixtures.glob("format-*") if path.is_dir())
    true(names, f"data folders in {fixtures}")
    for name in names:
        cluster = clusters.Cluster(sub_workspace(workspace, f"old-{name}"), count=3)
        node = cluster.nodes[0]
        shutil.copytree(fixtures / name / "data", node.data)
        node.expect = 1
        cluster.seeds = [node.address]
        node.start()
        start = node.call(lambda channel: log_pb2_grpc.LogsStub(channel).DescribeLog(
            log_pb2.DescribeLogRequest(), timeout=clusters.LONG)).start_offset
        before = clusters.read_all(node, start)
        expected = (fixtures / name / "records.txt").read_bytes()
        true(before and all(value in expected for _, value in before if value.isalnum()), f"records in {name}")
        load = Load(cluster, 2, 1)
        node.kill()
        node.start()
        equal([server.id for server in servers_of(node).servers], [node.id])
        for other in cluster.nodes[1:]:
            other.expect = 0
            other.start()
            cluster.client("cluster", "add", other.id, other.address, servers_at=node.address)
        within(40, lambda: sum(server.role == log_pb2.SERVER_ROLE_VOTER for server in servers_of(node).servers) == 3,
               "all servers are voters")
        node.kill()
        acknowledged = len(load.history.acknowledged)
        within(20, lambda: len(load.history.acknowledged) > acknowledged, "the two others accept writes")
        node.start()
        load.finish()
        true(cluster.verify()["same"], "all servers have the same records")
        for one in cluster.nodes:
            after = clusters.read_all(one, start)
            equal(after[:len(before)], before, f"records of {name} at {one.id}")
            equal(judge(load.history, after[len(before):], start + len(before)), [], one.id)
            one.kill()


def main():
    checks.give_up_after(240)
    with servers.Workspace() as workspace:
        return check.run(workspace, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
