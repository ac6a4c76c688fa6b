"""The reserve on real file systems: deleting frees a disk that has no byte left. DiskSpaceTests has the policy.

    disk_space.py [--disk tmpfs|ext4] [--segment-mib N] [CHECK...]

Disks and logs are sized in segments. With --segment-mib 64 the storage has its default settings. Prints how soon writes resume
after each deletion. ext4 needs root, tmpfs a user namespace; without, the script prints NOT TRIED.
"""

# ci: --disk ext4
# long: --disk tmpfs

import argparse
import contextlib
import sys
import time

from harness import checks, maintenance
from harness.checks import equal, true, within
from harness.clients.erasing import erase, event, stored, write
from harness.clients.logclient import Client
from harness.storage import ext4
from harness.storage.smalldisks import LONG, MIB, small_disks

check = checks.Checks()


@contextlib.contextmanager
def started(options, *sizes):
    with small_disks(options.disk, options.segment_mib * MIB, sizes) as disks:
        disks.start()
        yield disks


def resumes_after(disks, *command):
    disks.cluster.client("log", *command, "--yes")
    begun = time.monotonic()
    within(LONG, lambda: disks.accepts(""), "writes resume")
    print(f"  writes resumed {time.monotonic() - begun:.1f} s after log {command[0]}", file=sys.stderr)


def with_old_record(disks):
    for name in "quiet", "busy":
        disks.client.create(name)
    disks.client.produce("quiet", b"first")


@check
def a_deletion_frees_disks_whose_last_byte_another_program_has_taken(options):
    with started(options, 10, 10, 10) as disks:
        with_old_record(disks)
        disks.write("busy", 4.6)
        disks.cluster.await_followers()
        maintenance.await_idle(disks.nodes)
        disks.stop_and_fill()
        disks.client = Client(disks.cluster.start().leader())
        disks.cluster.client("produce", "--log", "busy", "one", "--timeout", "2s", code=75, says="full")
        within(LONG, lambda: "delete or truncate a large log" in str(disks.alarms("DISK_FULL")), "the alarm names the remedy")
        resumes_after(disks, "delete", "busy")
        within(LONG, lambda: all(disks.stored(node) < 2 for node in disks.nodes), "its space comes back")
        disks.expect_everywhere("quiet", [b"first"])


@check
def cold_segments_are_compressed_after_another_program_has_filled_the_disk(options):
    with started(options, 12) as disks:
        (node,) = disks.nodes
        disks.client.create("text")
        values = [disks.chance.randbytes(disks.segment // 1320).hex().encode() * 10 for _ in range(4 * 66)]
        for value in values:
            disks.client.produce("text", value)
        maintenance.await_idle(disks.nodes)
        true(disks.stored(node) > 4, "the segments are compressed before the disk is full")
        disks.stop_and_fill()
        disks.start()
        within(LONG, lambda: disks.stored(node) < 2.5 and disks.accepts(""), "writes resume")
        disks.expect_everywhere("text", values)


@check
def a_follower_without_space_hides_an_erased_record(options):
    with started(options, 16, 16, 8) as disks:
        full = disks.nodes[2]
        disks.client.create("people")
        write(disks.client, "people", event(b"ada", b"0"), event(b"bob", b"1"))
        disks.expect_everywhere("people", [b"0", b"1"])
        disks.client.create("busy")
        disks.ballast[2].fill()
        disks.write("busy", 3)
        answer = erase(disks.client, "people", keys=[b"ada"], allow_incomplete=True)
        equal(answer.unconfirmed, [full.id])
        within(LONG, lambda: stored(Client(full), "people") == [(1, b"bob", b"1")], "the follower hides the record")
        true(full.id in disks.alarms("DISK_FULL"), "the follower has got space")


@check
def a_folder_that_has_no_room_for_another_name_is_cleaned(options):
    with started(options, 8) as disks:
        with_old_record(disks)
        disks.write("quiet", 1.1)
        disks.write("busy", 2.5)
        maintenance.await_idle(disks.nodes)
        # A step of cleaning that has begun before could rightly fail.
        with maintenance.paused(disks.nodes):
            disks.ballast[0].fill()
            # On ext4, names run out when the folder needs another block.
            folder = next(disks.nodes[0].data.glob("logs/*"))
            with contextlib.suppress(OSError):
                for number in range(1000):
                    (folder / str(number)).hardlink_to(disks.ballast[0].path)
        resumes_after(disks, "delete", "busy")
        within(LONG, lambda: disks.stored(disks.nodes[0]) < 3.2, "its space comes back")
        disks.await_cleaning(disks.nodes[0])
        true("packing failed" not in disks.nodes[0].log(), "no step lacks space")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--disk", choices=["tmpfs", "ext4"], default="tmpfs")
    parser.add_argument("--segment-mib", type=int, default=1)
    parser.add_argument("only", nargs="*")
    options = parser.parse_args()
    if not ext4.inside_own_mounts(as_root=options.disk != "tmpfs"):
        print(f"NOT TRIED: no {options.disk} can be mounted here")
        return 0
    checks.give_up_after(150 + 10 * options.segment_mib)
    return check.run(options, only=options.only)


if __name__ == "__main__":
    sys.exit(main())
