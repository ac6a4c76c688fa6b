"""A cluster of a release before the previous one is upgraded one server after another, by mistake. Its servers say what to do,
and lose nothing.

    upgrade_skipping.py --old FOLDER
"""

# no test: `make test-upgrade` runs it

import contextlib
import pathlib
import sys

from harness import checks, clusters, servers
from harness.clients.writeload import Load
from harness.storage.releasedfolders import FLOOR
from harness.upgrades.load import await_writes, expect_all_records, expect_no_new_entries, is_ready
from harness.upgrades.releases import highest_level, run_checks, use_programs
from harness.upgrades.rolling import level, restart

check = checks.Checks()


@check
def a_rolling_upgrade_that_skips_a_release_loses_nothing(old: pathlib.Path, new: pathlib.Path) -> None:
    checks.true(0 < highest_level(old) < FLOOR, f"{old} must have a feature level, and a lower one than the previous release")
    use_programs(old)
    with servers.Workspace() as workspace, contextlib.ExitStack() as stack:
        cluster = clusters.Cluster(workspace, flags=clusters.CALM)
        leader = cluster.start().leader()
        first, second = [node for node in cluster.nodes if node is not leader]
        cluster.await_followers()
        load = Load(cluster, 3, seed=1)
        stack.callback(load.stop.set)
        for producer in load.producers:
            producer.also_retried.add("NOT_MEMBER")
        await_writes(load)
        restart(first, new)
        for node in first, leader:
            checks.within(20, lambda node=node: "upgrade all servers at once" in node.log(), f"{node.id} says what to do")
        expect_no_new_entries(load, first)
        checks.true(not is_ready(first), "it is not ready, which stops a rollout")
        restart(first, old)
        cluster.client("cluster", "health", "--wait", "--timeout", "20s")
        for node in first, second:
            restart(node, new)
        checks.true(cluster.leader(among=[first, second]) is not leader, "the upgraded majority has a leader of its own")
        await_writes(load)
        restart(leader, new)
        expect_all_records(load, cluster)
        checks.equal(level(cluster), FLOOR, "the feature level")


if __name__ == "__main__":
    sys.exit(run_checks(check, 300))
