"""Upgrades from version 1.0 on small disks.

    upgrade_space.py --old FOLDER [CHECK...]
"""

# no test: `make test-upgrade` runs it

import sys

from harness import checks
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2
from harness.storage import ext4
from harness.storage.smalldisks import LONG, MIB, small_disks
from harness.upgrades.releases import run_checks, use_programs

check = checks.Checks()


@check
def full_folders_with_packs_open_and_a_deletion_frees_them(old, new):
    with small_disks("tmpfs", MIB, (24, 24, 24)) as disks:
        use_programs(old)
        disks.start()
        for name in "quiet", "gone", "busy":
            disks.client.create(name)
        disks.client.produce("quiet", b"first")
        disks.write("gone", 4)
        disks.client.delete("gone")
        within(LONG, lambda: all(list(node.data.glob("logs/*/*.pack")) for node in disks.nodes), "all have packed")
        values = disks.write("busy", 6)
        disks.expect_everywhere("quiet", [b"first"])
        disks.stop_and_fill()
        use_programs(new)
        disks.start()
        disks.expect_everywhere("busy", values)
        disks.cluster.client("log", "delete", "busy", "--yes")
        within(LONG, lambda: disks.accepts(""), "writes resume")
        disks.expect_everywhere("quiet", [b"first"])


@check
def dropped_records_are_fetched(old, new):
    with small_disks("tmpfs", MIB, (32, 32, 32)) as disks:
        use_programs(old)
        disks.start()
        full = disks.nodes[2]
        disks.client.update("", retention_bytes=2 * MIB, retain_for_cursors=log_pb2.TOGGLE_ON)
        disks.client.cursors.CommitCursor(log_pb2.CommitCursorRequest(name="slow", next_offset=0), timeout=30)
        values = disks.write("", 6)
        disks.expect_everywhere("", values)
        disks.ballast[2].fill()
        values += disks.write("", 2)
        within(LONG, lambda: Client(full).offsets("")[0] > 0, "version 1.0 drops records")
        for node in reversed(disks.nodes):
            equal(node.terminate(), 0, "exit code")
        disks.ballast[2].free()
        use_programs(new)
        disks.cluster.start()
        disks.expect_everywhere("", values)
        disks.expect_healthy()


@check
def an_upgrade_passes_with_too_little_room_for_a_reserve(old, new):
    with small_disks("tmpfs", MIB, (64, 64, 64)) as disks:
        use_programs(old)
        disks.start()
        values = disks.write("", 1)
        disks.stop_and_fill(leaving=MIB // 2)
        use_programs(new)
        disks.cluster.start()
        for node in disks.nodes:
            true(sum(path.stat().st_size for path in node.data.glob("logs/*/reserve*")) < MIB, "the reserve is incomplete")
        for ballast in disks.ballast:
            ballast.free()
        within(LONG, lambda: disks.accepts(""), "records are accepted")
        disks.expect_healthy()
        for node in disks.nodes:
            true(Client(node).read("")[:len(values)] == values, f"{node.id} has the records")


def main():
    if not ext4.inside_own_mounts(as_root=False):
        print("NOT TRIED: no tmpfs can be mounted here")
        return 0
    return run_checks(check, 300)


if __name__ == "__main__":
    sys.exit(main())
