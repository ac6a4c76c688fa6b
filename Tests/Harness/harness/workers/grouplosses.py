"""Groups whose logs lose records."""

import shutil

from harness.checks import within
from harness.clients.logclient import Client
from harness.storage.offlinetools import distlogd
from harness.storage.packedlogs import MIB
from harness.storage.packfiles import files
from harness.workers.groupcalls import Group


def pack(client, *nodes):
    newest = [files(node, "*.store")[-1] for node in nodes]
    client.create("filler", retention_records=1)
    for _ in range(24):
        client.produce("filler", bytes(MIB // 2))
    within(60, lambda: not any(path.exists() for path in newest), "the segments are packed")


def restore(cluster, node):
    backup = cluster.workspace.path / "backup"
    cluster.client("backup", str(backup))
    node.terminate()
    shutil.rmtree(node.data)
    distlogd("restore", backup, "--data-dir", node.data)
    distlogd("verify", node.data)
    return Client(cluster.start().leader(60))


def stopped_around(client, log, record):
    """Two groups without members: one has handled this record of the log, the other only those before."""
    groups = [Group(client, f"{log}-{name}").join(log + "*", slots=1) for name in ("handled", "missed")]
    for group, passed in zip(groups, (1, 0), strict=True):
        group.move(group.positions()[record] + passed)
        group.call("LeaveGroup", member_id=group.own.member_id)
    return [group.name for group in groups]


def losses(client, names):
    return [[(loss.log, loss.cause) for loss in Group(client, name).join().read().losses] for name in names]
