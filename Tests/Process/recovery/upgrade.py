"""Starts this build on data folders that an earlier version has written.

    upgrade.py --old FOLDER [name of a check...]

FOLDER has the programs of the earlier version; `make old VERSION=0.2.0` builds them and prints the folder. One server
writes records, and is stopped or killed. The same is done with a cluster of three, if the earlier version supports
clusters. With this build all acknowledged records must be there at their offsets, and new ones follow them, also after
another restart. The earlier version must read a folder of this build if it has the same feature level, and refuse it otherwise.

A cluster of the previous release is upgraded under load, one server after another, downgraded, and upgraded again. Its
clients never wait for a second or more. Once the feature level has risen, that release is refused. If a cluster of an
earlier one is upgraded in this way, its servers say what to do, and lose nothing.
"""

# no test: `make test-upgrade` runs it

import argparse
import functools
import json
import os
import pathlib
import shutil
import subprocess
import sys
import threading
import types

import grpc

from harness import checks, clusters, servers
from harness.clients import stubs
from harness.clients.history import History, judge
from harness.clients.logclient import Client
from harness.clients.stubs import health_pb2, health_pb2_grpc, log_pb2, log_pb2_grpc
from harness.storage.releasedclusters import ReleasedCluster, status
from harness.storage.releasedfolders import FLOOR, QUEUES

check = checks.Checks()
SMALL_SEGMENTS = ["--storage-segment-bytes", "1MiB"]


def produce(server, credentials, history):
    """Sends requests with one or several records of up to 8 KiB, which fill several segments."""
    with stubs.channel(server.address, credentials) as channel:
        log = log_pb2_grpc.LogStub(channel)
        for number in range(200):
            first = sum(len(values) for values in history.requests)
            values = [b"p:%d:" % (first + place) + b"x" * (8192 * number // 200) for place in range(1 + number % 5)]
            history.sent(values)
            answer = log.Produce(
                log_pb2.ProduceRequest(records=[log_pb2.Record(value=value) for value in values]), timeout=clusters.LONG)
            history.acked(values, answer.offset)


def use_programs(programs):
    servers.POLICY = servers.OLD_POLICY
    os.environ["DISTLOG_BIN_DIR"] = str(programs)


def highest_level(programs):
    """The feature level with which a new server of these programs begins. It leaves them in use."""
    use_programs(programs)
    return level_of_new_server(programs)


@functools.cache
def level_of_new_server(_programs):
    with servers.Workspace() as workspace:
        server = workspace.server()
        server.start()
        with stubs.channel(server.address, workspace.certificate("root")) as channel:
            try:
                return log_pb2_grpc.ClusterStub(channel).GetStatus(log_pb2.GetStatusRequest(), timeout=clusters.LONG).feature_level
            except grpc.RpcError as error:
                checks.equal(error.code(), grpc.StatusCode.UNIMPLEMENTED, "the answer of a version without clusters")
                return 0


def check_refusal(server, old):
    use_programs(old)
    try:
        server.start()
    except AssertionError as error:
        return checks.true("has format 2" in f"{error}" or "by a later version" in f"{error}", f"{error}")
    raise AssertionError("the earlier version opened the folder")


def upgrade_server(old, new, end):
    with servers.Workspace() as workspace:
        root = workspace.certificate("root")
        server = workspace.server(*SMALL_SEGMENTS)
        history = History()
        use_programs(old)
        server.start()
        produce(server, root, history)
        end(server)
        use_programs(new)
        for _ in range(2):
            server.start()
            produce(server, root, history)
            node = types.SimpleNamespace(address=server.address, cluster=types.SimpleNamespace(root=root))
            checks.equal(judge(history, clusters.read_all(node)), [], "faults of the log")
            server.terminate()


def upgrade_cluster(old, new, end):
    use_programs(old)
    help_text = subprocess.run([servers.program("distlogd"), "serve", "--help"], capture_output=True, check=True).stdout
    if b"--raft-election-timeout" not in help_text:
        return print("  does not apply: the earlier version does not support clusters")
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=SMALL_SEGMENTS + clusters.CALM)
        history = History()
        cluster.start()
        produce(cluster.leader(), cluster.root, history)
        for node in cluster.nodes:
            end(node)
        use_programs(new)
        for _ in range(2):
            cluster.start()
            produce(cluster.leader(), cluster.root, history)
            checks.true(cluster.verify()["same"], "all servers have the same records")
            for node in cluster.nodes:
                checks.equal(judge(history, clusters.read_all(node)), [], f"faults of {node.id}")
                node.terminate()
        if highest_level(old) < FLOOR:
            check_refusal(cluster.nodes[0], old)


def refusal_of(call):
    try:
        call()
    except grpc.RpcError as error:
        return stubs.Failure(error).info.reason


@check
def a_stopped_server_can_be_upgraded(old, new):
    upgrade_server(old, new, servers.Server.terminate)


@check
def a_killed_server_can_be_upgraded(old, new):
    upgrade_server(old, new, servers.Server.kill)


@check
def a_stopped_cluster_can_be_upgraded(old, new):
    upgrade_cluster(old, new, servers.Server.terminate)


@check
def a_killed_cluster_can_be_upgraded(old, new):
    upgrade_cluster(old, new, servers.Server.kill)


@check
def the_earlier_version_reads_a_new_folder_or_leaves_it_alone(old, new):
    has_same_level = highest_level(old) == highest_level(new)
    for end in servers.Server.terminate, servers.Server.kill:
        with servers.Workspace() as workspace:
            server = workspace.server()
            use_programs(new)
            server.start()
            client = Client(server)
            client.create("orders")
            client.produce("orders", b"first")
            end(server)
            if has_same_level:
                use_programs(old)
                server.start()
                checks.equal(Client(server).read("orders"), [b"first"], "the named log, in the earlier version")
                end(server)
            else:
                check_refusal(server, old)
            use_programs(new)
            server.start()
            checks.equal(Client(server).read("orders"), [b"first"], "the named log")


class Load:
    """Idempotent producers that write without a pause."""

    def __init__(self, cluster, count=3, also_retried=()):
        self.history, self.problems, self._stop = History(), [], threading.Event()
        self.producers = [clusters.Producer(cluster, f"p{number}", self.history) for number in range(count)]
        self.threads = [threading.Thread(target=self._run, args=(producer,)) for producer in self.producers]
        for producer, thread in zip(self.producers, self.threads, strict=True):
            producer.also_retried = set(also_retried)
            thread.start()

    def _run(self, producer):
        try:
            while not self._stop.is_set():
                producer.produce(5)
        except Exception as error:
            self.problems.append(f"{error}")

    def longest_stall(self):
        """The longest wait for an acknowledgement since the last call of this method."""
        longest = max(producer.longest_gap for producer in self.producers)
        for producer in self.producers:
            producer.longest_gap = 0.0
        return longest

    def end(self):
        self._stop.set()
        for thread in self.threads:
            thread.join()
        for producer in self.producers:
            producer.close()
        checks.equal(self.problems, [], "errors at producers")


def await_writes(load):
    goal = len(load.history.requests) + 100
    checks.within(20, lambda: len(load.history.requests) >= goal, "the cluster accepts writes")


def last_index_after(load, node):
    """Waits until more records were acknowledged, which this server could have received. Returns its last index."""
    await_writes(load)
    return node.call(lambda channel: log_pb2_grpc.ClusterStub(channel).GetStatus(
        log_pb2.GetStatusRequest(), timeout=clusters.LONG)).last_index


def restart(node, programs):
    checks.equal(node.terminate(), 0, "exit code")
    use_programs(programs)
    node.start()


def is_ready(node):
    request = health_pb2.HealthCheckRequest(service="log.v1.Log")
    answer = node.call(lambda channel: health_pb2_grpc.HealthStub(channel).Check(request, timeout=clusters.LONG))
    return answer.status == health_pb2.HealthCheckResponse.SERVING


def level(cluster):
    return json.loads(cluster.client("-o", "json", "cluster", "status"))["featureLevel"]


def raise_level(cluster, load, before, old, new):
    """Raises the feature level from `before`, writes to the log "orders", and checks that the earlier version is refused."""
    checks.true(b"feature level %d" % before in cluster.client("cluster", "upgrade", "--dry-run"), "a dry run says how far it is")
    refused = cluster.nodes[0]
    refused.terminate()
    early = refused.data.with_name("early")
    shutil.copytree(refused.data, early)
    refused.start()
    cluster.await_followers().client("cluster", "upgrade", "--yes")
    checks.true(level(cluster) > before, "the feature level has risen")
    cluster.client("log", "create", "orders", "--if-not-exists")
    cluster.client("produce", "--log", "orders", "first")
    checks.true(b"nothing to upgrade" in cluster.client("cluster", "upgrade", "--dry-run"), "a dry run says that it is done")
    checks.within(10, lambda: "feature level" in refused.log(), "each server logs that it cannot be downgraded any more")
    refused.terminate()
    check_refusal(refused, old)
    # It can open a copy from before. But the others ignore it, so neither its vote nor its disk counts.
    late = refused.data.with_name("late")
    refused.data.rename(late)
    early.rename(refused.data)
    refused.begin()
    use_programs(new)
    leader = cluster.leader(among=cluster.nodes[1:])
    checks.within(10, lambda: "too old for this cluster" in refused.log(), "it gets the reason")
    checks.equal(last_index_after(load, refused), last_index_after(load, refused), "its last index: it gets no new entries")
    checks.equal(cluster.leader(among=cluster.nodes[1:]).id, leader.id, "leader")
    refused.kill()
    shutil.rmtree(refused.data)
    late.rename(refused.data)
    refused.start()


@check
def a_cluster_can_be_upgraded_and_downgraded_under_load(old, new):
    if highest_level(old) < FLOOR:
        return print("  does not apply: the earlier version is not the previous release")
    newest = highest_level(new)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace)
        use_programs(old)
        cluster.start()
        cluster.leader()
        before = level(cluster)
        load = Load(cluster)
        for programs, what in (new, "upgrade"), (old, "downgrade"), (new, "second upgrade"):
            for node in cluster.nodes:
                restart(node, programs)
                cluster.client("cluster", "health", "--wait", "--timeout", "20s")
            if programs == old:
                use_programs(new)
                cluster.await_followers().client("cluster", "upgrade", "--yes")  # there is nothing to upgrade
            stall = load.longest_stall()
            print(f"{what}: longest stall {stall * 1000:.0f} ms")
            checks.true(stall < 1, f"{what}: a producer waited {stall:.2f} s")
        checks.equal(level(cluster), before, "the feature level before it is raised")
        if before < newest:
            raise_level(cluster, load, before, old, new)
        else:
            checks.true(b"nothing to upgrade" in cluster.client("cluster", "upgrade", "--dry-run"), "a dry run says that it is done")
            cluster.client("log", "create", "orders")
            cluster.client("produce", "--log", "orders", "first")
        load.end()
        cluster.verify()
        checks.equal(cluster.client("consume", "--log", "orders"), b"first\n", "the named log")
        for node in cluster.nodes:
            checks.equal(judge(load.history, clusters.read_all(node)), [], f"faults of {node.id}")


@check
def a_rolling_upgrade_that_skips_a_release_loses_nothing(old, new):
    if not 0 < highest_level(old) < FLOOR:
        return print("  does not apply: the earlier version is the previous release, or has no feature level")
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=clusters.CALM)
        leader = cluster.start().leader()
        first, second = [node for node in cluster.nodes if node is not leader]
        load = Load(cluster, also_retried=["NOT_MEMBER"])
        await_writes(load)
        restart(first, new)
        for node in first, leader:
            checks.within(20, lambda node=node: "upgrade all servers at once" in node.log(), f"{node.id} says what to do")
        checks.equal(last_index_after(load, first), last_index_after(load, first), "its last index: it gets no new entries")
        checks.true(not is_ready(first), "it is not ready, which stops a rollout")
        restart(first, old)
        cluster.client("cluster", "health", "--wait", "--timeout", "20s")
        for node in first, second:
            restart(node, new)
        checks.true(cluster.leader(among=[first, second]) is not leader, "the upgraded majority has a leader of its own")
        await_writes(load)
        restart(leader, new)
        load.end()
        checks.true(cluster.verify()["same"], "all servers have the same records")
        checks.equal(level(cluster), FLOOR, "the feature level")
        for node in cluster.nodes:
            checks.equal(judge(load.history, clusters.read_all(node)), [], f"faults of {node.id}")


@check
def a_follower_is_not_ready_until_the_previous_upgrade_is_finished(old, new):
    if highest_level(old) != FLOOR:
        return print("  does not apply: the earlier version is not the previous release")
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=clusters.CALM)
        released = ReleasedCluster(cluster, QUEUES)
        leader = cluster.start().await_followers().leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        restart(follower, new)
        cluster.await_followers()
        checks.equal(status(follower).feature_level, QUEUES, "the feature level")
        checks.true(not is_ready(follower), "the follower is not ready")
        checks.equal(refusal_of(lambda: Client(follower).produce("quiet", b"second")), "NOT_LEADER")
        checks.equal(Client(follower).read("quiet"), [b"first"], "what it serves")
        cluster.client("cluster", "upgrade", "--yes")
        checks.within(20, lambda: is_ready(follower), "the follower is ready")
        Client(follower).produce("quiet", b"second")
        released.expect_all_records()


if __name__ == "__main__":
    options = argparse.ArgumentParser()
    options.add_argument("--old", required=True, type=pathlib.Path)
    options.add_argument("names", nargs="*")
    chosen = options.parse_args()
    checks.give_up_after(600)
    sys.exit(check.run(chosen.old.resolve(), pathlib.Path(servers.program("distlogd")).parent, only=chosen.names))
