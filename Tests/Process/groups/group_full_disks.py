"""Consumer groups on three servers with full disks. Needs a user namespace; without, the script prints NOT TRIED.

group_full_disks.py [CHECK ...]
"""

import sys

from grpc import StatusCode as Code
from harness import checks
from harness.checks import equal, within
from harness.clients.logclient import request
from harness.clients.stubs import log_pb2 as pb
from harness.storage import ext4
from harness.storage.smalldisks import LONG, MIB, small_disks
from harness.workers.groupcalls import Group, refused

check = checks.Checks()


def fill_behind_a_group(disks, source):
    disks.start()
    disks.client.create("held", retention_records=1, retain_for_cursors=pb.TOGGLE_ON)
    member = Group(disks.client).join(source, slots=1, max_attempts=1, dead_letter_log="dead")
    disks.fill("held")
    return member


@check
def a_refused_commit_counts_no_attempt_and_progress_frees_the_disks():
    with small_disks("tmpfs", MIB, (8, 8, 8), "--logs-retain-when-full", "on") as disks:
        member = fill_behind_a_group(disks, "he*")
        first = member.positions()[0]
        member.move(first, attempt=True)
        refused(lambda: member.move(first + 1, request("", disks.value)), "DISK_FULL", Code.RESOURCE_EXHAUSTED)
        refused(lambda: member.move(first, error="no"), "DISK_FULL", Code.RESOURCE_EXHAUSTED)
        member.call("LeaveGroup", member_id=member.own.member_id)
        info = member.join().show()
        equal((info.slots[0].state.position, info.blocked_slots, info.dead_letters), (first, 0, 0))
        member.move(info.end_position)
        within(LONG, lambda: disks.accepts("held", disks.value), "writes resume")


@check
def deleting_a_group_frees_the_disks():
    with small_disks("tmpfs", MIB, (8, 8, 8), "--logs-retain-when-full", "on") as disks:
        fill_behind_a_group(disks, "held").call("DeleteGroup")
        within(LONG, lambda: disks.accepts("held", disks.value), "writes resume")


if __name__ == "__main__":
    if not ext4.inside_own_mounts(as_root=False):
        print("NOT TRIED: no tmpfs can be mounted here")
        sys.exit(0)
    checks.give_up_after(450)
    sys.exit(check.run(only=sys.argv[1:]))
