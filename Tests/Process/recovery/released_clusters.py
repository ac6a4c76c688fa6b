"""Clusters that earlier releases have left come up on this version, all servers at once, with every acknowledged record.

    released_clusters.py [CHECK...]
    DISTLOG_BIN_DIR=<programs of a release> released_clusters.py --write LEVEL

Each cluster-*.tar.gz in Tests/Fixtures/released has three data folders, and what their producers had sent and seen
acknowledged. The servers were killed under load. One has entries that the others have replaced, and one has entries that no
other has. At level 5, the first also needs a snapshot.
"""

import argparse
import contextlib
import sys
import threading

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients.history import History
from harness.clients.logclient import Client
from harness.storage.releasedclusters import RECORDS, ReleasedCluster, status
from harness.storage.releasedfolders import PACKS, QUEUES, pack
from harness.storage.smalldisks import LONG, MIB

check = checks.Checks()
FLAGS = ["--storage-segment-bytes", "1MiB", *clusters.CALM]
BUSY = [bytes(MIB // 4)] * 24


def kill_under_load(leader: clusters.Node, history: History, name: str) -> list[clusters.Producer]:
    """Kills all servers that run, once the leader has entries that its followers lack."""
    def run(producer: clusters.Producer) -> None:
        producer.target = leader.address
        with contextlib.suppress(AssertionError):
            while True:
                producer.produce(RECORDS, within=0)

    cluster, goal = leader.cluster, len(history.acknowledged) + 100
    producers = [clusters.Producer(cluster, f"{name}{number}", history) for number in range(3)]
    threads = [threading.Thread(target=run, args=(producer,)) for producer in producers]
    for thread in threads:
        thread.start()
    within(LONG, lambda: len(history.acknowledged) >= goal, "records are acknowledged")
    for node in cluster.up():
        if node is not leader:
            node.kill()
    for thread in threads:
        thread.join()
    leader.kill()
    return producers


def write(workspace: servers.Workspace, level: int) -> None:
    servers.POLICY = servers.OLD_POLICY
    cluster, history = clusters.Cluster(workspace, flags=FLAGS).start(), History()
    first = cluster.leader()
    equal(status(first).feature_level, level, "the level")
    Client(first).create("quiet")
    Client(first).produce("quiet", b"first")
    for _ in range(8):
        start = Client(first).produce("", BUSY[0]).offset + 1
    producers = kill_under_load(first, history, "early")
    leader = cluster.start([node for node in cluster.nodes if node is not first]).leader()
    client = Client(leader)
    client.create("gone")
    for value in BUSY:
        client.produce("gone", value)
    client.delete("gone")
    client.truncate("default", start)
    if level == PACKS:
        within(LONG, lambda: all(list(node.data.glob("logs/*/*.pack")) for node in cluster.up()), "both have packed")
    client.create("busy")
    for value in BUSY:
        client.produce("busy", value)
    producers += kill_under_load(leader, history, "late")
    expected = {
        "start": start,
        "requests": [[value.decode() for value in values] for values in history.requests],
        "acknowledged": {value.decode(): offset for value, offset in history.acknowledged.items()},
        "unanswered": {each.name: [each.identity.producer_id, each.identity.producer_epoch, each.sequence - RECORDS]
                       for each in producers},
    }
    pack(f"cluster-{level}", workspace.path, expected, *(node.data.name for node in cluster.nodes))


def comes_up(level: int) -> None:
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=FLAGS)
        released = ReleasedCluster(cluster, level)
        cluster.start()
        released.expect_all_records()
        cluster.client("queue", "create", "jobs")
        released.repeat_unanswered()
        for node in cluster.nodes:
            node.kill()
        cluster.start()
        released.expect_all_records()
        for node in cluster.nodes:
            true(Client(node).read("busy") == BUSY, f"the large log on {node.id}")


@check
def a_killed_cluster_of_level_5_comes_up() -> None:
    comes_up(PACKS)


@check
def a_killed_cluster_of_level_9_comes_up() -> None:
    comes_up(QUEUES)


def main() -> int | None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", type=int, metavar="LEVEL")
    parser.add_argument("only", nargs="*")
    options = parser.parse_args()
    checks.give_up_after(400)
    if options.write is not None:
        with servers.Workspace() as workspace:
            return write(workspace, options.write)
    return check.run(only=options.only)


if __name__ == "__main__":
    sys.exit(main())
