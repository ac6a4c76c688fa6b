"""Starts this build on data folders that an earlier version has written.

    upgrade.py [--old FOLDER] [name of a check...]

FOLDER has the programs of the earlier version; `make old VERSION=0.2.0` builds them and prints the folder. One server
writes records, and is stopped or killed. The same is done with a cluster of three, if the earlier version supports
clusters. With this build all acknowledged records must be there at their offsets, and new ones follow them, also after
another restart. The earlier version must read a folder of this build if it has the same feature level, and refuse it otherwise.
"""

# more:

import subprocess
import sys
import types

from harness import checks, clusters, servers
from harness.clients import stubs
from harness.clients.history import History, judge
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.upgrades.releases import check_refusal, highest_level, run_checks, use_programs
from harness.upgrades.rolling import level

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
            reached = level(cluster)
            for node in cluster.nodes:
                checks.equal(judge(history, clusters.read_all(node)), [], f"faults of {node.id}")
                node.terminate()
        if highest_level(old) < reached:
            check_refusal(cluster.nodes[0], old)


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


if __name__ == "__main__":
    sys.exit(run_checks(check, 600, from_previous=True))
