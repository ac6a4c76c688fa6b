"""A cluster of the previous release is upgraded under load, one server after another, downgraded, and upgraded again. Its
clients never wait for a second or more. Once the feature level has risen, that release is refused.
"""

# no test: `make test-upgrade` runs it

import argparse
import pathlib
import shutil
import sys

import grpc

from harness import checks, clusters, servers
from harness.clients import stubs
from harness.clients.history import judge
from harness.clients.logclient import Client
from harness.storage.releasedclusters import ReleasedCluster, status
from harness.storage.releasedfolders import FLOOR, QUEUES
from harness.upgrades.load import Load, is_ready, last_index_after
from harness.upgrades.releases import check_refusal, highest_level, use_programs
from harness.upgrades.rolling import level, restart

check = checks.Checks()


def refusal_of(call):
    try:
        call()
    except grpc.RpcError as error:
        return stubs.Failure(error).info.reason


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
            checks.true(b"nothing to upgrade" in cluster.client("cluster", "upgrade", "--dry-run"),
                        "a dry run says that it is done")
            cluster.client("log", "create", "orders")
            cluster.client("produce", "--log", "orders", "first")
        load.end()
        cluster.verify()
        checks.equal(cluster.client("consume", "--log", "orders"), b"first\n", "the named log")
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
