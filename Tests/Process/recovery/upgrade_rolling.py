"""A cluster of the previous release is upgraded under load, one server after another, downgraded, and upgraded again. Once the
feature level has risen, that release is refused.

    upgrade_rolling.py [--old FOLDER] [CHECK...]

With DISTLOG_STRICT=1, on an idle machine, its producers must never wait for more than a second.
"""

# more:

import contextlib
import pathlib
import shutil
import sys

from harness import checks, clusters, servers
from harness.clients import stubs
from harness.clients.logclient import Client
from harness.clients.writeload import Load
from harness.storage.releasedclusters import ReleasedCluster, status
from harness.storage.releasedfolders import QUEUES
from harness.upgrades import rolling
from harness.upgrades.load import await_writes, expect_all_records, expect_no_new_entries, is_ready
from harness.upgrades.releases import check_refusal, highest_level, run_checks, use_programs

check = checks.Checks()


def raise_level(cluster: clusters.Cluster, load: Load, old: pathlib.Path, new: pathlib.Path) -> None:
    """Raises the feature level, and checks that the earlier version is refused."""
    dry_run = cluster.client("cluster", "upgrade", "--dry-run")
    checks.true(b"feature level %d" % highest_level(old) in dry_run, "a dry run says how far it is")
    refused = cluster.nodes[0]
    refused.terminate()
    early = refused.data.with_name("early")
    shutil.copytree(refused.data, early)
    refused.start()
    rolling.finish(cluster, new, lambda: await_writes(load))
    checks.within(10, lambda: "feature level" in refused.log(), "each server logs that it cannot be downgraded any more")
    refused.terminate()
    check_refusal(refused, old)
    # It can open a copy from before. But the others ignore it, so neither its vote nor its disk counts.
    late = refused.data.with_name("late")
    refused.data.rename(late)
    early.rename(refused.data)
    refused.start()
    use_programs(new)
    leader = cluster.leader(among=cluster.nodes[1:])
    checks.within(10, lambda: "too old for this cluster" in refused.log(), "it gets the reason")
    expect_no_new_entries(load, refused)
    checks.equal(cluster.leader(among=cluster.nodes[1:]).id, leader.id, "leader")
    refused.kill()
    shutil.rmtree(refused.data)
    late.rename(refused.data)
    refused.start()
    cluster.await_followers()


@check
def a_cluster_can_be_upgraded_and_downgraded_under_load(old: pathlib.Path, new: pathlib.Path) -> None:
    use_programs(old)
    with servers.Workspace() as workspace, contextlib.ExitStack() as stack:
        cluster = clusters.Cluster(workspace, flags=clusters.CALM).start().await_followers()
        load = Load(cluster, 3, seed=1)
        stack.callback(load.stop.set)

        def work() -> None:
            await_writes(load)
            cluster.client("cluster", "health", "--wait")
        rolling.upgrade_back_and_again(cluster, old, new, work)
        stall = max(producer.longest_gap for producer in load.producers)
        print(f"  longest stall {stall * 1000:.0f} ms")
        checks.in_time(stall, 1, "the longest wait of a producer")
        if highest_level(old) < highest_level(new):
            raise_level(cluster, load, old, new)
        checks.true(b"nothing to upgrade" in cluster.client("cluster", "upgrade", "--dry-run"), "a dry run says that it is done")
        cluster.client("log", "create", "orders")
        cluster.client("produce", "--log", "orders", "first")
        expect_all_records(load, cluster)
        checks.equal(cluster.client("consume", "--log", "orders"), b"first\n", "the named log")


@check
def a_follower_is_not_ready_until_the_previous_upgrade_is_finished(old: pathlib.Path, new: pathlib.Path) -> None:
    use_programs(old)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=clusters.CALM)
        released = ReleasedCluster(cluster, QUEUES)
        leader = cluster.start().await_followers().leader()
        unfinished = status(leader).feature_level
        if unfinished == highest_level(old):
            return print("  does not apply: the previous release has brought no feature level, so its upgrade needs no finish")
        follower = next(node for node in cluster.nodes if node is not leader)
        rolling.restart(follower, new)
        cluster.await_followers()
        checks.equal(status(follower).feature_level, unfinished, "the feature level")
        checks.true(not is_ready(follower), "the follower is not ready")
        refusal = stubs.failure(lambda: Client(follower).produce("quiet", b"second"))
        checks.equal(refusal.info.reason, "NOT_LEADER")
        checks.equal(Client(follower).read("quiet"), [b"first"], "what it serves")
        cluster.client("cluster", "upgrade", "--yes")
        checks.within(20, lambda: is_ready(follower), "the follower is ready")
        Client(follower).produce("quiet", b"second")
        released.expect_all_records()


if __name__ == "__main__":
    sys.exit(run_checks(check, 300, from_previous=True))
