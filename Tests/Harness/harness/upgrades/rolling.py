"""Replaces the programs of a running cluster of three, one server after another.

The functions call `work` after each step, when all servers run and follow the leader. It returns once the test's clients have
made progress. So no step depends on time, and clients can leave work unfinished for the next step to interrupt.
"""

import json
import pathlib
from collections.abc import Callable, Sequence
from typing import Protocol

from harness import checks, clusters
from harness.storage.offlinetools import distlogd
from harness.upgrades.releases import highest_level, use_programs


class Clients(Protocol):
    """Clients that work throughout an upgrade."""

    def work(self) -> None:
        """Returns once they have made progress."""

    def audit(self) -> None:
        """Finishes their work, and checks its results on all servers."""


def restart(node: clusters.Node, programs: pathlib.Path) -> None:
    checks.equal(node.terminate(), 0, "exit code")
    use_programs(programs)
    node.start()


def level(cluster: clusters.Cluster) -> int:
    return json.loads(cluster.client("-o", "json", "cluster", "status"))["featureLevel"]


def replace(node: clusters.Node, programs: pathlib.Path) -> None:
    """The step of docs/upgrade.md for one server."""
    restart(node, programs)
    node.cluster.client("cluster", "health", "--wait", "--servers-only")
    node.cluster.await_followers()


def roll(cluster: clusters.Cluster, programs: pathlib.Path, work: Callable[[], None]) -> None:
    """Gives all servers these programs. On the way, each version leads both one and two servers of the other version, and
    servers stop both as the leader and as a follower."""
    first, second, third = cluster.nodes
    cluster.lead(first)
    replace(first, programs)
    work()
    cluster.lead(first).await_followers()
    work()
    replace(second, programs)
    work()
    cluster.lead(third).await_followers()
    work()
    replace(third, programs)
    work()


def upgrade_back_and_again(cluster: clusters.Cluster, old: pathlib.Path, new: pathlib.Path, work: Callable[[], None]) -> None:
    """Upgrades a cluster that runs the old programs, downgrades it, and upgrades it again. Its feature level must stay."""
    work()
    roll(cluster, new, work)
    roll(cluster, old, work)
    use_programs(new)
    cluster.client("cluster", "upgrade", "--yes")  # the new client must find nothing to upgrade
    roll(cluster, new, work)
    checks.equal(level(cluster), highest_level(old), "the feature level before it is raised")


def finish(cluster: clusters.Cluster, new: pathlib.Path, work: Callable[[], None]) -> None:
    """Raises the feature level. Then the leader restarts, so that one server loads its state at that level, and another begins
    to lead at it."""
    cluster.await_followers().client("cluster", "upgrade", "--yes")
    checks.equal(level(cluster), highest_level(new), "the feature level after the upgrade")
    work()
    replace(cluster.leader(), new)
    work()


def upgrade_under(cluster: clusters.Cluster, old: pathlib.Path, new: pathlib.Path, loads: Sequence[Clients]) -> None:
    """Takes all steps from the old programs to the new feature level, and audits the clients."""
    def work() -> None:
        for load in loads:
            load.work()
    upgrade_back_and_again(cluster, old, new, work)
    finish(cluster, new, work)
    for load in loads:
        load.audit()


def stop_and_verify(cluster: clusters.Cluster) -> None:
    """All servers must have the same records, stop cleanly, and leave a sound folder."""
    checks.true(cluster.verify()["same"], "all servers have the same records")
    for node in cluster.nodes:
        checks.equal(node.terminate(), 0, "exit code")
        distlogd("verify", node.data)
