"""Clusters whose oldest records are only in the bucket."""

import contextlib
import re
import shutil

from harness import clusters, servers
from harness.bucket.restorepoints import offline, restore
from harness.bucket.uploading import await_state, status
from harness.checks import within
from harness.clients.logclient import Client
from harness.storage.packedlogs import noise

FAST = {"interval": "200ms", "keep": "0s"}
OLD = [noise(600_000, seed) for seed in range(3)]


@contextlib.contextmanager
def running(bucket, count=1, copy_of=None, restores=None, **settings):
    """A cluster at addresses of its own, on new folders, copied ones, or one that is restored with these arguments."""
    flags = [*clusters.CALM, "--storage-segment-bytes", "1MiB", *bucket.flags(**FAST, **settings)]
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, count, count, flags=flags)
        for node, original in zip(cluster.nodes, copy_of.nodes if copy_of else (), strict=False):
            shutil.copytree(original.data, node.data)
        if restores is not None:
            restore(bucket, *restores, "--data-dir", cluster.nodes[0].data)
        yield cluster.start()


def evict(cluster, log="orders"):
    """Writes `OLD`, of which the first two records are then only in the bucket."""
    leader = cluster.leader()
    client = Client(leader)
    if log != "default":
        client.create(log)
    before = status(leader).commit_index
    for value in OLD:
        client.produce(log, value)
    within(30, lambda: any(each.evicted_index > before for each in status(leader).servers), "records are evicted")
    await_state(leader)


def save(cluster, value):
    Client(cluster.leader()).produce("default", value)
    cluster.client("bucket", "save")


def check_command(node, **expected):
    command = node.command()
    offline("check", *command[command.index("serve") + 1:], **expected)


def identity(node, kind):
    return re.search(rf"^{kind} (\S+)", (node.data / "identity").read_text(), re.MULTILINE)[1]
