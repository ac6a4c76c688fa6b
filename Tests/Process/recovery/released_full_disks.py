"""Folders of version 1.0 on disks without a free byte get their new feature level, so that a deletion can free them."""

import shutil
import sys

from harness import checks
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.storage import ext4
from harness.storage.releasedclusters import ReleasedCluster, status
from harness.storage.releasedfolders import FLOOR, PACKS, unpack
from harness.storage.smalldisks import LONG, MIB, SmallDisks, small_disks

check = checks.Checks()


def start_without_space(disks: SmallDisks) -> None:
    for ballast in disks.ballast:
        ballast.fill()
    disks.client = Client(disks.cluster.start().leader())


@check
def a_deletion_frees_a_killed_cluster() -> None:
    with small_disks("tmpfs", MIB, (24, 24, 24)) as disks:
        released = ReleasedCluster(disks.cluster, PACKS)
        start_without_space(disks)
        disks.cluster.client("log", "delete", "busy", "--yes")
        within(LONG, lambda: disks.accepts("quiet"), "writes resume")
        for ballast in disks.ballast:
            ballast.free()
        released.expect_all_records()


@check
def a_stopped_server_commits_a_deletion() -> None:
    """A stop has released the open segment's unwritten space. At the default segment size, the reserve has none to spare."""
    with small_disks("tmpfs", 64 * MIB, (1,)) as disks:
        server, folder = disks.nodes[0], disks.cluster.workspace.path / "released"
        logs = unpack(f"level-{PACKS}", folder)["data"]["logs"]
        shutil.move(folder / "data", server.data)
        start_without_space(disks)
        equal(status(server).feature_level, FLOOR, "the level")
        disks.cluster.client("log", "delete", "busy", "--yes")
        true("busy" not in disks.client.names()[0], "the log is deleted")
        equal(len(disks.client.read("orders")), len(logs["orders"]["records"]), "the records of another log")


def main() -> int:
    if not ext4.inside_own_mounts(as_root=False):
        print("NOT TRIED: no tmpfs can be mounted here")
        return 0
    checks.give_up_after(300)
    return check.run(only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
