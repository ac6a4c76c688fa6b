"""Servers that ran before they had their seeds raise an alarm, and the runbook merges them.

    cluster_split.py [CHECK ...]
"""

# long:

import json
import os
import re
import subprocess
import sys

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients.stubs import log_pb2, log_pb2_grpc

check = checks.Checks()


def alarm(node: clusters.Node) -> str:
    status = node.call(lambda channel: log_pb2_grpc.ClusterStub(channel).GetStatus(
        log_pb2.GetStatusRequest(), timeout=checks.HANG))
    return "".join(each.message for each in status.alarms if each.kind == "CLUSTER_SPLIT")


def start_apart(workspace: servers.Workspace, count: int) -> clusters.Cluster:
    """Starts each server without seeds. It has them at its next start."""
    cluster = clusters.Cluster(workspace, count, expected=1, seeds=0, flags=clusters.CALM).start()
    cluster.expected, cluster.seeds = count, [node.address for node in cluster.nodes]
    return cluster


def copy_as_the_runbook_says(source: clusters.Node, kept: clusters.Node) -> None:
    section = (servers.REPOSITORY / "docs/operations.md").read_text().split("## The cluster is split")[1]
    script = re.search(r"```sh\n(.*?)```", section, re.DOTALL)[1]
    root = kept.cluster.root
    done = subprocess.run(
        ["bash", "-ec", script.replace("10.0.0.1:8400", kept.address).replace("10.0.0.2:8400", source.address)],
        env={**os.environ, "PATH": f"{os.path.dirname(servers.program('distlog-client'))}:{os.environ['PATH']}",
             "DISTLOG_CA": root.ca, "DISTLOG_CERT": root.certificate, "DISTLOG_KEY": root.key,
             "DISTLOG_TIMEOUT": servers.CLIENT_TIMEOUT},
        cwd=kept.workspace.path, capture_output=True, timeout=checks.HANG, check=False)
    equal(done.returncode, 0, done.stderr)


def orders(node: clusters.Node) -> list[dict]:
    lines = node.cluster.client("consume", "orders", "--frame", "json", servers_at=node.address).splitlines()
    return [{name: json.loads(line)[name] for name in ("key", "value", "headers", "timestamp")} for line in lines]


@check
def three_clusters_fail_health_until_they_are_merged_with_all_records(workspace: servers.Workspace) -> None:
    cluster = start_apart(workspace, 3)
    kept, *others = cluster.nodes
    written = []
    for node in cluster.nodes:
        cluster.client("log", "create", "orders", servers_at=node.address)
        # As after a restore, all have the same first record.
        cluster.client("produce", "--log", "orders", "--record-key", "all", "-H", "a=b", "--timestamp", "1700000000", "shared",
                       servers_at=node.address)
        cluster.client("produce", "--log", "orders", "--record-key", node.id, "-H", "a=b", "tea", servers_at=node.address)
        written += orders(node)[0 if node is kept else 1:]
        equal((alarm(node), node.terminate()), ("", 0))
    cluster.start()
    for node in cluster.nodes:
        within(30, lambda node=node: all(other.address in alarm(node) for other in cluster.nodes if other is not node),
               "the alarm")
        told = cluster.client("cluster", "health", "--servers-only", servers_at=node.address, code=10)
        true(b"CLUSTER_SPLIT" in told and b"copy the others' records" in told, told)
    cluster.client("cluster", "health", code=78, says="the-cluster-is-split")
    for node in others:
        copy_as_the_runbook_says(node, kept)
        equal(node.terminate(), 0)
        node.data.rename(f"{node.data}.aside")
    cluster.start(others)
    within(30, lambda: len(clusters.servers_of(kept).servers) == 3, "all are members")
    equal(cluster.client("cluster", "health", "--wait", "--lag", "0", servers_at=kept.address), b"healthy\n")
    equal(orders(kept), written)
    true(cluster.verify()["same"], "all servers have the records")


@check
def a_first_server_without_seeds_has_the_alarm_too(workspace: servers.Workspace) -> None:
    cluster = start_apart(workspace, 2)
    first, second = cluster.nodes
    cluster.client("cluster", "add", second.id, second.address, servers_at=first.address, code=12, says="has not joined")
    equal((alarm(first), alarm(second)), ("", ""), "a refused addition is no split")
    second.terminate()
    second.start()
    within(60, lambda: second.address in alarm(first) and first.address in alarm(second), "both have the alarm")
    if checks.scaled(False, True):
        second.terminate()
        within(60, lambda: not alarm(first), "the alarm ends with the other server")


@check
def seeds_that_refuse_a_single_server_raise_the_alarm(workspace: servers.Workspace) -> None:
    cluster = start_apart(workspace, 2)
    for node in cluster.nodes:
        node.terminate()
        node.command = lambda usual=node.command, name=node.id: [name if word == "node*" else word for word in usual()]
        node.start()
    within(30, lambda: "tls.peerNames" in alarm(cluster.nodes[1]), "the alarm")


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
