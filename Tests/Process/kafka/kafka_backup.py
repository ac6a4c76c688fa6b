"""Topics and offsets of Kafka's clients outlast a restart, a backup and a restore, also in a cluster that began with 1.0.

    kafka_backup.py [--old FOLDER]     with the programs of an earlier version, as in `make test-upgrade`
"""

# ci:

import argparse
import os
import shutil
import sys
from unittest import mock

from harness import checks, clusters, servers
from harness.checks import equal
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas, rawkafka
from harness.kafka.kafkaclients import member, take, values, write
from harness.storage.offlinetools import distlogd

check = checks.Checks()
VALUES = [b"%d" % number for number in range(10)]


def write_natively(cluster):
    client = Client(cluster.leader())
    client.create("native")
    client.produce("native", *VALUES)
    client.cursors.CommitCursor(pb.CommitCursorRequest(log="native", name="readers", next_offset=2), timeout=checks.HANG)


def upgraded(workspace, old):
    cluster = kafkas.Cluster(workspace)
    new_flags = [node.flags for node in cluster.nodes]
    for node in cluster.nodes:
        node.flags = [*clusters.CALM, "--acl-policy", str(servers.OLD_POLICY)]
    with mock.patch.dict(os.environ, DISTLOG_BIN_DIR=old):
        write_natively(cluster.start())
    for node, flags in zip(cluster.nodes, new_flags, strict=True):
        equal(node.terminate(), 0, "exit code")
        node.flags = flags
    return cluster.start().await_brokers()


def expect_state(cluster, position):
    """The group's next record is at `position`. Reads that one."""
    with member(cluster, "native", "readers") as consumer:
        equal(take(consumer, 1)[0].value(), VALUES[position], "where the group resumes")
    cursor = Client(cluster.leader()).cursors.GetCursor(pb.GetCursorRequest(log="native", name="readers"), timeout=checks.HANG)
    equal(cursor.next_offset, 2, "the native cursor with the group's name")
    cluster.await_topic("orders", 3)
    equal(values(cluster, "orders", 2), VALUES[::2] + VALUES[1::2])
    with cluster.raw() as connection:
        equal([(record.key, record.value) for record in rawkafka.records(connection.fetch("orders", 0, 2))], [(b"", None)])
        offset = connection.committed("night shift", "orders", 1)
        equal((offset.committed_offset, offset.metadata), (4, "a note"))
        (settings,) = connection.ask("DescribeConfigs", resources=[
            {"resource_type": 2, "resource_name": "orders", "configuration_keys": ["cleanup.policy"]}]).results
        equal([each.value for each in settings.configs], ["compact"])


@check
def topics_and_offsets_are_kept(workspace, old):
    if old:
        cluster = upgraded(workspace, old)
    else:
        write_natively(cluster := kafkas.cluster(workspace, count=1))
    with cluster.raw() as connection:
        equal(rawkafka.error(connection.create("orders", 3, {"cleanup.policy": "compact"})), None)
        cluster.await_topic("orders", 3)
        records = [{"value": value, "partition": place % 2} for place, value in enumerate(VALUES)]
        write(cluster, "orders", [*records, {"key": b"", "value": None, "partition": 2}], enable_idempotence=True)
        equal(rawkafka.error(connection.commit("night shift", "orders", 4, 1, metadata="a note")), None)
    expect_state(cluster, 0)
    for node in cluster.nodes:
        equal(node.terminate(), 0, "exit code")
    expect_state(cluster.start().await_brokers(), 1)
    cluster.client("backup", str(workspace.path / "backup"))
    for node in cluster.nodes:
        node.kill()
        shutil.rmtree(node.data)
    restored = kafkas.Cluster(workspace, count=1)
    distlogd("restore", workspace.path / "backup", "--data", restored.nodes[0].data)
    expect_state(restored.start().await_brokers(), 2)
    equal(write(restored, "orders", [{"value": b"new", "partition": 1}], enable_idempotence=True)[0].offset(), 5)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--old")
    checks.give_up_after(120)
    with servers.Workspace() as folder:
        sys.exit(check.run(folder, parser.parse_args().old))
