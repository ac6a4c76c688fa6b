"""A topic that loses its last records in a restore."""

import shutil

from harness.checks import equal, within
from harness.clients.logclient import Client
from harness.kafka import kafkas
from harness.kafka.kafkaclients import stored
from harness.storage.offlinetools import distlogd

SECONDS_TO_2020 = 1_577_836_800
KEPT, LOST, NEW = ([b"%s-%d" % (name, number) for number in range(count)]
                   for name, count in ((b"kept", 3), (b"lost", 4), (b"new", 9)))


def append(cluster, values):
    Client(cluster.leader()).produce("orders", *values)


def back_up(cluster):
    cluster.client("backup", "--force", str(cluster.workspace.path / "backup"))


def backed_up(workspace):
    cluster = kafkas.cluster(workspace, count=1)
    cluster.create("orders")
    append(cluster, KEPT)
    back_up(cluster)
    append(cluster, LOST)
    return cluster


def await_next_epoch(cluster):
    """Waits until the server's clock has passed the leader epoch, which counts seconds."""
    leader = cluster.leader()
    with cluster.raw() as connection:
        end = (SECONDS_TO_2020 + epoch(connection) + 1) * 10**9

    def has_passed():
        Client(leader).produce("", b"now")
        return stored(leader, "default")[-1].timestamp_unix_nano >= end
    within(15, has_passed, "the next second begins")


def restore(cluster, values=NEW):
    """The Kafka port opens when `values` have got the lost offsets."""
    (node,) = cluster.nodes
    await_next_epoch(cluster)
    node.kill()
    shutil.rmtree(node.data)
    distlogd("restore", cluster.workspace.path / "backup", "--data", node.data)
    flags, node.flags = node.flags, cluster.flags
    node.start()
    append(cluster, values)
    equal(node.terminate(), 0, "exit code")
    node.flags = flags
    cluster.start().await_brokers()


def epoch(connection):
    return connection.ask("Metadata", topics=[{"name": "orders"}]).topics[0].partitions[0].leader_epoch
