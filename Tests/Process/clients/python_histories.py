"""The Python client never takes another log, cluster or history for the one that it has used.

    python_histories.py [CHECK ...]
"""

import contextlib
import shutil
import sys

import distlog
from harness import checks, clusters, servers
from harness.checks import equal, true
from harness.clients.logclient import Client
from harness.clients.pythonlibrary import client as library, raises
from harness.links.isolation import cut_off
from harness.storage.offlinetools import distlogd

check = checks.Checks()


def single(workspace):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
    return cluster, cluster.leader(60)


@check
def a_deleted_log_is_not_read_at_a_follower_that_is_cut_off(workspace):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM).start().await_followers()
    leader = cluster.leader(60)
    old, stock = next(node for node in cluster.nodes if node is not leader), Client(leader)
    stock.create("jobs")
    with library(cluster, log="jobs") as client:
        client.produce("old", "older")
        equal(len(Client(old).read("jobs")), 2, "the follower's records")
        cut_off(old)
        stock.delete("jobs")
        stock.create("jobs")
        equal(client.produce("new"), 0, "the offset in the new log")
        for start in "earliest", 0:  # reads go to each server in turn
            equal([next(client.consume(start)).value for _ in range(3)], [b"new"] * 3, f"the records from {start}")
    root = cluster.root
    with distlog.Client(old.address, ca=root.ca, cert=root.certificate, key=root.key, log="jobs") as client:
        equal(next(client.consume()).value, b"new", "the record of a client that knows only the follower")


@check
def a_reader_of_an_empty_log_is_told_what_it_has_missed(workspace):
    cluster, node = single(workspace)
    with library(cluster) as client:
        read = distlog.reads.reading.Read(client._client._cluster, "earliest", None, None, "fail", "")
        responses = client._iterate(distlog.reads.consumer.Consumer(client._client, read).responses())
        true(next(responses).heartbeat, "the read has begun")
        node.kill()
        node.start()
        client.produce(*"0123456789", log="default")
        Client(node).truncate("default", 7)
        raises(distlog.DistlogError, lambda: next(each for each in responses if each.records), "OFFSET_TRUNCATED")


@check
def clients_that_outlive_a_restore_are_not_misled(workspace):
    cluster, node = single(workspace)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(library(cluster)) for _ in range(11)]
        clients[0].produce("in the backup")
        cluster.client("backup", str(workspace.path / "backup"))
        for client in clients[1:]:
            client.produce("given up")
        reader = clients[0].consume()
        equal([next(reader).offset for _ in clients], list(range(11)), "offsets")
        node.kill()
        shutil.rmtree(node.data)
        distlogd("restore", workspace.path / "backup", "--data-dir", node.data, "--keep-cluster-id")
        node.start()
        offsets = [client.produce(str(number)) for number, client in enumerate(clients[::-1] * 2)]
        equal(offsets, list(range(1, 23)), "the acknowledged offsets")
        equal(Client(node).read("")[1:], [b"%d" % number for number in range(22)], "the log")
        raises(distlog.DistlogError, lambda: next(reader), "POSITION_MISMATCH")


@check
def servers_of_several_clusters_are_refused(workspace):
    cluster, node = single(workspace)
    Client(node).produce("", b"first")
    cluster.client("backup", str(workspace.path / "backup"))
    root = cluster.root
    for flag in "--new-cluster-id", "--keep-cluster-id":
        copies = [workspace.server(data=name + flag) for name in "ab"]
        for copy in copies:
            distlogd("restore", workspace.path / "backup", "--data-dir", copy.data, flag)
            equal(Client(copy.start()).read(""), [b"first"], "the restored log")
        with distlog.Client([copy.address for copy in copies], ca=root.ca, cert=root.certificate, key=root.key) as client:
            error = raises(distlog.DistlogError, lambda: client.produce("where?"), "different clusters")
            equal((error.reason, error.is_outcome_unknown), ("CLUSTER_MISMATCH", False))
            raises(distlog.DistlogError, lambda: next(client.consume(0)), copies[1].address)
        equal([Client(copy).read("") for copy in copies], [[b"first"]] * 2, "the logs")


if __name__ == "__main__":
    checks.give_up_after(400)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
