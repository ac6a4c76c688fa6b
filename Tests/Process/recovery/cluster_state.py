"""Damage that cannot be repaired with entries from other servers alone: all checkpoints are damaged, or the cluster has since
removed the entries from the log.

    cluster_state.py [name of a check...]
"""

import sys

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients.history import History, judge
from harness.clients.stubs import log_pb2
from harness.clusters import servers_of
from harness.storage import datafolder
from harness.storage.offlinetools import distlogd

FLAGS = ["--storage-segment-bytes", "1MiB", *clusters.CALM]
check = checks.Checks()


def remove_entries(cluster, node):
    """Removes all entries that can be removed."""
    end = clusters.read_all(node)[-1][0] + 1
    cluster.client("log", "truncate", "default", "--yes", "--before", str(end), servers_at=node.address)
    return end


def damage_checkpoints(node):
    files = [*node.data.glob("logs/*/*checkpoint")]
    true(files, f"checkpoints of {node.id}")
    for file in files:
        file.write_bytes(bytes(byte ^ 0xFF for byte in file.read_bytes()))


def damage_entry(node):
    """Damages the first entry in the latest segment."""
    store = max(node.data.glob("logs/*/*.store"))
    octets = bytearray(store.read_bytes())
    octets[datafolder.SEGMENT_HEADER + 40] ^= 1
    store.write_bytes(octets)


def damage_closed_segment(node):
    """Damages the header of the last entry in the oldest segment, which is checked at a start."""
    segment = datafolder.segments(node.data)[0]
    octets = bytearray(segment.store.read_bytes())
    octets[segment.frames()[-1][0] + 50] ^= 1
    segment.store.write_bytes(octets)


def fill(producer, cluster, node):
    """Writes three segments of records, and removes all but the last one."""
    for _ in range(30):
        producer.produce(10, size=10_000)
    return remove_entries(cluster, node)


@check
def a_server_that_knows_no_peers_gets_its_state_from_the_cluster(workspace):
    """It started as a single server, so neither its disk nor its configuration names the others."""
    cluster = clusters.Cluster(workspace, flags=FLAGS)
    first = cluster.nodes[0]
    first.expect = 1
    cluster.seeds = [first.address]
    first.start()
    history = History()
    producer = clusters.Producer(cluster, "s", history)
    for node in cluster.nodes[1:]:
        node.expect = 0
        node.start()
        cluster.client("cluster", "add", node.id, node.address, servers_at=first.address)
        producer.produce(10)
    within(40, lambda: sum(server.role == log_pb2.SERVER_ROLE_VOTER for server in servers_of(first).servers) == 3,
           "all servers are voters")
    start = fill(producer, cluster, first)
    producer.produce(10)
    first.kill()
    damage_checkpoints(first)
    producer.produce(10)
    first.start()
    within(10, lambda: "does not vote" in first.log(), "it reports that it does not vote")
    equal(sorted(server.id for server in servers_of(first).servers), [node.id for node in cluster.nodes])
    true(cluster.verify()["same"], "all servers have the same records")
    # It also knows what the producer has sent.
    cluster.client("cluster", "transfer", first.id)
    producer.produce(10)
    producer.close()
    cluster.verify()
    # Its checkpoints name the others again, so entries can be repaired before it starts.
    first.kill()
    damage_entry(first)
    first.start()
    within(10, lambda: "the damaged entries were restored" in first.log(), first.log()[-2000:])
    cluster.verify()
    for node in cluster.nodes:
        equal(judge(history, clusters.read_all(node, start), start), [], node.id)
    cluster.discard()


@check
def a_server_starts_if_the_others_have_removed_its_damaged_entries(workspace):
    cluster = clusters.Cluster(workspace, flags=FLAGS).start()
    history = History()
    producer = clusters.Producer(cluster, "r", history)
    for _ in range(30):
        producer.produce(10, size=10_000)
    cluster.verify()
    leader = cluster.leader()
    node = next(node for node in cluster.nodes if node is not leader)
    start = 0
    # First the others remove one of its segments, then everything that it has.
    for damage, requests in (damage_closed_segment, 0), (damage_entry, 30):
        node.kill()
        damage(node)
        for _ in range(requests):
            producer.produce(10, size=10_000)
        start = clusters.read_all(leader, start)[-1][0] + 1 - 50
        cluster.client("log", "truncate", "default", "--yes", "--before", str(start), servers_at=leader.address)
        producer.produce(10)
        known = len(node.log())
        node.start()
        within(10, lambda known=known: "the damaged entries need no repair" in node.log()[known:], node.log()[known:])
        cluster.verify()
        equal(judge(history, clusters.read_all(node, start), start), [], node.id)
    producer.close()
    for node in cluster.nodes:
        node.kill()


@check
def a_single_server_without_checkpoints_reports_the_loss_and_the_remedy(workspace):
    (workspace.path / "alone").mkdir()
    cluster = clusters.Cluster(workspace, count=1, expected=1, flags=FLAGS)
    server = cluster.nodes[0]
    server.data = workspace.path / "alone" / "data"
    server.start()
    producer = clusters.Producer(cluster, "a", History())
    fill(producer, cluster, server)
    producer.close()
    equal(server.terminate(), 0, "exit code")
    stores = {file: file.read_bytes() for file in server.data.glob("logs/*/*.store")}
    repair = ["verify", server.data, "--repair", "--confirm", min(stores).parent.name]
    damage_checkpoints(server)
    true("no later one can be read" in distlogd(*repair, code=10), "a repair says that the fault remains")
    true(all(file.read_bytes() == data for file, data in stores.items()), "it changes no segment")
    known = len(server.log())
    server.begin()
    equal(server.wait(30), 74, "exit code")
    told = server.log()[known:]
    true("no checkpoint can be read" in told and "restore a backup" in told, told)


def main():
    checks.give_up_after(150)
    with servers.Workspace() as workspace:
        return check.run(workspace, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
