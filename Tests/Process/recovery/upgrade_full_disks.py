"""Disks that another program has filled pass from the previous release to this one, and back. A deletion frees them each time.

    upgrade_full_disks.py [--old FOLDER]
"""

# more:

import sys

from harness import checks
from harness.checks import within
from harness.storage import ext4
from harness.storage.smalldisks import LONG, MIB, small_disks
from harness.upgrades.releases import run_checks, use_programs

check = checks.Checks()


def restart_on_full_disks(disks, programs):
    disks.stop_and_fill()
    use_programs(programs)
    disks.start()


@check
def a_full_disk_keeps_its_reserve_through_an_upgrade_and_back(old, new):
    with small_disks("tmpfs", MIB, (24, 24, 24)) as disks:
        use_programs(old)
        disks.start()
        for name in "quiet", "first", "second":
            disks.client.create(name)
        # Each segment keeps a record, so that cleaning has to copy it.
        kept = []
        for name in ["first"] * 5 + ["second"] * 5:
            disks.write(name, 1)
            kept += disks.write("quiet", 0.02)
        disks.expect_everywhere("quiet", kept)
        for programs, name in (new, "first"), (old, "second"):
            restart_on_full_disks(disks, programs)
            disks.client.delete(name)
            within(LONG, lambda: disks.accepts(""), f"writes resume without the log {name}")
            disks.expect_everywhere("quiet", kept)


def main():
    if not ext4.inside_own_mounts(as_root=False):
        print("NOT TRIED: no tmpfs can be mounted here")
        return 0
    return run_checks(check, 300, from_previous=True)


if __name__ == "__main__":
    sys.exit(main())
