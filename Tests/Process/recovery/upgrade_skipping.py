"""If a cluster of a release before the previous one is upgraded one server after another, its servers say what to do, and lose
nothing.
"""

# no test: `make test-upgrade` runs it

import argparse
import pathlib
import sys

from harness import checks, clusters, servers
from harness.clients.history import judge
from harness.storage.releasedfolders import FLOOR
from harness.upgrades.load import Load, await_writes, is_ready, last_index_after
from harness.upgrades.releases import highest_level
from harness.upgrades.rolling import level, restart

check = checks.Checks()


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


if __name__ == "__main__":
    options = argparse.ArgumentParser()
    options.add_argument("--old", required=True, type=pathlib.Path)
    options.add_argument("names", nargs="*")
    chosen = options.parse_args()
    checks.give_up_after(600)
    sys.exit(check.run(chosen.old.resolve(), pathlib.Path(servers.program("distlogd")).parent, only=chosen.names))
