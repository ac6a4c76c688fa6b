"""Starts this build on data folders that an earlier version has written.

    upgrade.py --old FOLDER [name of a check...]

FOLDER has the programs of the earlier version; `make old VERSION=0.2.0` builds them and prints the folder. One server
writes records, and is stopped or killed. The same is done with a cluster of three, if the earlier version supports
clusters. With this build all acknowledged records must be there at their offsets, and new ones follow them, also after
another restart. The earlier version must read a folder of this build if it has the same feature level, and refuse it otherwise.

Then a cluster of the earlier version is upgraded under load, one server after another, downgraded, and upgraded again.
Its clients never wait for a second or more. If the feature level can be raised, the earlier version is refused afterwards.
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
from harness.clients.streams import Stream
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.kafka import kafkas
from harness.security import passwords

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


@functools.cache
def highest_level(programs):
    """The feature level with which a new server of these programs begins. It leaves them in use."""
    use_programs(programs)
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

    def __init__(self, cluster, count=3):
        self.history, self.problems, self._stop = History(), [], threading.Event()
        self.producers = [clusters.Producer(cluster, f"p{number}", self.history) for number in range(count)]
        self.threads = [threading.Thread(target=self._run, args=(producer,)) for producer in self.producers]
        for thread in self.threads:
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


def last_index_after(load, node):
    """Waits until more records were acknowledged, which this server could have received. Returns its last index."""
    goal = len(load.history.requests) + 100
    checks.within(20, lambda: len(load.history.requests) >= goal, "the others accept writes")
    return node.call(lambda channel: log_pb2_grpc.ClusterStub(channel).GetStatus(
        log_pb2.GetStatusRequest(), timeout=clusters.LONG)).last_index


def level(cluster):
    return json.loads(cluster.client("-o", "json", "cluster", "status"))["featureLevel"]


def raise_level(cluster, load, before, old, new):
    """Raises the feature level from `before`, writes to the log "orders", and checks that the earlier version is refused."""
    if before < 3:
        cluster.client("log", "create", "orders", code=12)
        # A follower says NOT_READY until it has asked the leader.
        for node in cluster.nodes:
            cluster.client("produce", "--log", "orders", "first", servers_at=node.address, code=12)
            client = Client(node)
            checks.within(10, lambda: refusal_of(lambda: client.produce("orders", b"first")) == "FEATURE_LEVEL", f"{node.id} refuses")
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
    newest = highest_level(new)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace)
        use_programs(old)
        cluster.start()
        cluster.leader()
        before = json.loads(cluster.client("-o", "json", "cluster", "status")).get("featureLevel", 0)
        load = Load(cluster)
        for programs, what in (new, "upgrade"), (old, "downgrade"), (new, "second upgrade"):
            for node in cluster.nodes:
                checks.equal(node.terminate(), 0, "exit code")
                use_programs(programs)
                node.start()
                cluster.client("cluster", "health", "--wait", "--timeout", "20s")
            if programs == old:
                use_programs(new)
                # Versions before 0.5 do not know the request. Later ones have nothing to upgrade.
                cluster.await_followers().client("cluster", "upgrade", "--yes", "-o", "json", code=0 if before else 10)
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
def streams_are_written_only_when_all_servers_know_them(old, new):
    """An earlier leader would ignore the conditions of a write."""
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace)
        use_programs(old)
        leader = cluster.start().leader()
        use_programs(new)
        if leader.call(lambda channel: log_pb2_grpc.ClusterStub(channel).GetStatus(log_pb2.GetStatusRequest(), timeout=30)).feature_level >= 4:
            return print("  does not apply: the earlier version knows streams")
        first, second = [node for node in cluster.nodes if node is not leader]
        for node in first, second, leader:
            node.terminate()
            node.flags += ["--listen-http", "127.0.0.1:0"]
            node.start()
            cluster.client("cluster", "health", "--wait", "--timeout", "20s")
            cluster.await_followers()
            checks.equal(Stream(first).put(501).reason(), "FEATURE_LEVEL")
            Stream(first, name="default").get()
        cluster.await_followers().client("cluster", "upgrade", "--yes")
        Stream(first).having().produce(b"x", 0, 0)


@check
def the_kafka_port_serves_once_the_upgrade_is_finished(old, new):
    if highest_level(old) >= 6:
        return print("  does not apply: the earlier version has a Kafka port")
    with servers.Workspace() as workspace:
        use_programs(old)
        cluster = kafkas.Cluster(workspace)
        for node in cluster.nodes:
            node.flags = list(clusters.CALM)
        cluster.start().client("produce", "before")
        use_programs(new)
        for node in cluster.nodes:
            node.terminate()
            node.flags += ["--listen-kafka", f"{node.host}:{node.kafka_port}"]
            node.start()
            cluster.client("cluster", "health", "--wait", "--timeout", "50s")
            if node is cluster.nodes[0]:
                with cluster.raw(node) as connection:
                    connection.send("Metadata", topics=[])
                    checks.within(5, lambda: "needs feature level 6" in cluster.nodes[0].log(), "the client is refused")
        cluster.await_followers().client("cluster", "upgrade", "--yes")
        checks.equal(cluster.await_brokers().kcat("-C", "-t", "default", "-e").stdout, b"before\n")


@check
def users_are_stored_once_the_upgrade_is_finished(old: pathlib.Path, new: pathlib.Path) -> None:
    if highest_level(old) >= 8:
        return print("  does not apply: the earlier version has users")
    with servers.Workspace() as workspace:
        use_programs(old)
        cluster = clusters.Cluster(workspace, flags=clusters.CALM)
        cluster.start().client("produce", "before")
        use_programs(new)
        policy = workspace.path / "with-access.csv"
        policy.write_text(servers.OLD_POLICY.read_text() + "p, root, *, access\n")
        for node in cluster.nodes:
            node.terminate()
            node.flags += [*passwords.FLAGS, "--acl-policy", str(policy)]
            node.start()
            cluster.client("cluster", "health", "--wait", "--timeout", "50s")
        administrator = passwords.Administrator(cluster.await_followers().leader())
        checks.equal(refusal_of(lambda: administrator.create("ada")), "FEATURE_LEVEL")
        cluster.client("cluster", "upgrade", "--yes")
        administrator.create("ada", consume="default")
        for node in cluster.nodes:
            checks.equal(passwords.User(node, "ada").read("default"), [b"before"], f"what the user reads on {node.id}")


@check
def a_new_follower_names_its_old_leader(old, new):
    """An earlier version may run no calls for other servers. Then clients get its address, and can ask it themselves."""
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace)
        use_programs(old)
        cluster.start()
        leader = cluster.leader()
        follower = next(node for node in cluster.nodes if node.id != leader.id)
        follower.terminate()
        use_programs(new)
        follower.start()
        for call in (
            lambda channel: log_pb2_grpc.LogStub(channel).Produce(
                log_pb2.ProduceRequest(record=log_pb2.Record(value=b"a")), timeout=clusters.LONG),
            lambda channel: log_pb2_grpc.ProducersStub(channel).InitProducer(
                log_pb2.InitProducerRequest(), timeout=clusters.LONG),
        ):
            try:
                follower.call(call)
            except grpc.RpcError as error:
                print(error.code(), error.details())
                checks.true(leader.address in error.details(), f"{error.code()}: {error.details()}")


@check
def a_new_client_lists_the_cursors_of_all_logs_of_an_old_server(old, new):
    if highest_level(old) < 3:
        return
    with servers.Workspace() as workspace:
        use_programs(old)
        cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
        use_programs(new)
        cluster.client("log", "create", "orders")
        for log in "orders", "default":
            cluster.client("cursor", "set", "billing", "--log", log, "--to", "0")
        listed = json.loads(cluster.client("cursor", "list", "--log", "*", "-o", "json"))["cursors"]
        checks.equal([cursor["log"] for cursor in listed], ["default", "orders"])


if __name__ == "__main__":
    options = argparse.ArgumentParser()
    options.add_argument("--old", required=True, type=pathlib.Path)
    options.add_argument("names", nargs="*")
    chosen = options.parse_args()
    checks.give_up_after(600)
    sys.exit(check.run(chosen.old.resolve(), pathlib.Path(servers.program("distlogd")).parent, only=chosen.names))
