"""A rolling upgrade from 1.1.0, while an idempotent zstd producer and a group work. Then the topic begins to keep batches.

    upgrade_kafka.py --old FOLDER

FOLDER has `distlogd` of 1.1.0; `make old VERSION=1.1.0` builds it and prints the folder.
"""

# no test: `make test-upgrade` runs it

import argparse
import concurrent.futures
import os
import sys
import threading
from unittest import mock

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clusters import servers_of
from harness.kafka import kafkas
from harness.kafka.failoverloads import GROUP, MAX_UNANSWERED, PARTITIONS, TOPIC, Group, Writer, committed, judge
from harness.kafka.rawkafka import CODECS, VERSIONS, batches, error, header
from harness.kafka.topicadmin import SET, edit
from harness.storage.offlinetools import distlogd

check = checks.Checks()
# The newest that 1.1.0 serves.
OLD_VERSIONS = {"Metadata": 9, "CreateTopics": 4, "OffsetCommit": 7}


def codecs(cluster):
    """Those of the batches in the first partition."""
    found, offset = set(), 0
    with cluster.raw() as kafka:
        end = kafka.list_offset(TOPIC).offset
        while offset < end:
            equal(error(answer := kafka.fetch(TOPIC, offset)), None, "error of Fetch")
            for one in map(header, batches(answer)):
                found.add(CODECS[one.attributes])
                offset = one.base_offset + one.count
    return found


def upgrade(cluster, old, progress):
    def restart(node, **environment):
        equal(node.terminate(), 0, "exit code")
        progress()
        with mock.patch.dict(os.environ, environment):
            node.start()
        cluster.client("cluster", "health", "--wait")

    def lead(node):
        if (leader := cluster.leader()) is not node:
            # Version 1.1 refuses a transfer at once if it has not yet connected to a server that has just started.
            within(10, lambda: all(server.reachable for server in servers_of(leader).servers), "the leader reaches all")
            cluster.client("cluster", "transfer", node.id)
        progress()
    first, second, third = cluster.nodes
    restart(first)
    lead(first)
    # The earlier version reads what this build has written as the leader.
    restart(first, DISTLOG_BIN_DIR=old)
    for node in first, second, third:
        lead(node)
        restart(node)
    cluster.await_followers().client("cluster", "upgrade", "--yes")
    progress()
    equal(codecs(cluster), {"none"}, "the codecs after the upgrade")
    with cluster.raw() as kafka:
        equal(edit(kafka, TOPIC, "compression.type", SET, "producer"), None)
    progress()
    (leader := cluster.leader()).kill()
    progress()
    leader.start()
    equal(codecs(cluster), {"none", "zstd"}, "the codecs once the topic keeps batches")


@check
def no_record_is_lost_repeated_or_skipped(workspace, old):
    with mock.patch.dict(os.environ, DISTLOG_BIN_DIR=old), mock.patch.object(servers, "POLICY", servers.OLD_POLICY):
        cluster = kafkas.cluster(workspace, elections=True, rules="p, root, *, group\np, token:root, *, group")
    with cluster.raw() as kafka:
        # In 1.1.0 this setting has no effect, and the upgrade must not give it one.
        equal(error(kafka.create(TOPIC, PARTITIONS, {"compression.type": "zstd"})), None)
        cluster.await_topic(TOPIC, PARTITIONS)
        equal([error(kafka.commit(GROUP, TOPIC, 0, partition)) for partition in range(PARTITIONS)], [None] * PARTITIONS)
    # The name is part of each value, and makes even a single record worth compressing.
    writer, group = Writer(b"w" * 1000), Group()
    stop_writing, stop_reading = threading.Event(), threading.Event()

    def until(holds, what):
        # The failure of a client ends the wait.
        within(30, lambda: any(job.result() for job in (writing, reading) if job.done()) or holds(), what)

    def progress():
        goal = writer.sent + 2 * MAX_UNANSWERED
        until(lambda: min(len(writer.offsets), group.count()) >= goal, "the producer and the group go on")

    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        writing = pool.submit(writer.with_librdkafka, cluster, stop_writing, compression_type="zstd", linger_ms=300)
        reading = pool.submit(group.member, 0, cluster, stop_reading)
        try:
            progress()
            upgrade(cluster, old, progress)
            stop_writing.set()
            until(writing.done, "the producer ends")
            until(lambda: group.count() == committed(cluster) == writer.sent, "the group reads and commits all")
        finally:
            stop_writing.set()
            stop_reading.set()
    writing.result()
    reading.result()
    true(cluster.verify()["same"], "the servers differ")
    judge(cluster, [writer], group)
    for node in cluster.nodes:
        equal(node.terminate(), 0, "exit code")
        distlogd("verify", node.data)
    print(f"{writer.sent:,} records")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--old", required=True)
    options = parser.parse_args()
    checks.give_up_after(300)
    with servers.Workspace() as folder, mock.patch.dict(VERSIONS, OLD_VERSIONS):
        sys.exit(check.run(folder, options.old))
