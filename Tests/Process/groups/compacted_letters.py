"""Dead letters in a compacted log that belongs to someone else."""

import sys
import time

from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import HANG, equal, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.storage.compactionmodel import alarm
from harness.storage.offlinetools import single
from harness.workers.deadletters import Taker, write
from harness.workers.groupcalls import CREATING, policy, refused

check = checks.Checks()


def await_offsets(client, expected):
    def offsets():
        return [record.offset for answer in client.stream(log="prices", stop=pb.STOP_END) for record in answer.records]
    within(60, lambda: offsets() == expected, f"only the offsets {expected} remain")


@check
def compaction_keeps_waiting_letters_and_goes_on_behind_them(workspace):
    rules = "*, group", "jobs, consume", "jobs, cursor", "prices, produce"
    _, node, owner = single(workspace, *CREATING, *policy(workspace, "nobody", *rules))
    owner.create("prices", compact=pb.TOGGLE_ON, compact_after_ms=-1, tombstone_retention_ms=-1)
    write(owner, "jobs", "abe")
    worker = Taker(Client(node, "nobody")).join("jobs", slots=1, dead_letter_log="prices")
    for position in worker.positions():
        worker.reject(0, position)
    worker.call("LeaveGroup", member_id=worker.own.member_id)
    write(owner, "prices", "aAbbcCdd")
    # The tombstone at 4 hides the letter at 0.
    await_offsets(owner, [0, 1, 2, 4, 6, 10])
    within(60, lambda: '"prices"' in alarm(owner) and '"g"' in alarm(owner), "an alarm names the log and the group")

    node.terminate()
    owner = Client(node.start())
    write(owner, "prices", "fFd")
    await_offsets(owner, [0, 1, 2, 4, 6, 13])
    deleted = owner.log.GetLatest.future(pb.GetLatestRequest(log="prices", key=b"a"), timeout=HANG)
    refused(deleted.result, "KEY_NOT_FOUND", Code.NOT_FOUND)

    operator = Taker(owner).join("jobs")
    operator.call("RedriveGroup", offsets=[0], discard=True)
    await_offsets(owner, [1, 2, 6, 13])
    equal(operator.call("RedriveGroup", all=True).count, 2)
    equal([letter[3] for letter in operator.drain()], [b"b", b"e"], "the keys of the redriven letters")
    await_offsets(owner, [2, 6, 13])
    within(60, lambda: not alarm(owner), "the alarm ends")


def expire_while_discarding(workspace, fillers, *options):
    """Discards a letter every second, the last one first. Each is hidden by a tombstone."""
    def stored():
        return [record for answer in owner.stream(log="prices", stop=pb.STOP_END) for record in answer.records]
    _, _, owner = single(workspace, *CREATING, *options)
    owner.create("prices", compact=pb.TOGGLE_ON, compact_after_ms=-1, tombstone_retention_ms=4000)
    letters = [f"letter-{number}" for number in range(60)]
    write(owner, "jobs", letters)
    worker = Taker(owner).join("jobs", slots=1, dead_letter_log="prices")
    for position in worker.positions():
        worker.reject(0, position)
    write(owner, "prices", [*map(str.upper, letters), *(f"filler-{number}" for number in range(fillers)), "z", "Z", "y"])
    for offset in reversed(range(1, len(letters))):
        time.sleep(1)
        worker.call("RedriveGroup", offsets=[offset], discard=True)
        latest = {record.key.decode(): record.has_null_value for record in stored()}
        equal([key for key in letters if not latest.get(key, True)], [], "the deleted keys that have a value")
        if "z" not in latest:
            break
    equal(latest.get("z"), None, "an unrelated tombstone")
    worker.call("RedriveGroup", all=True, discard=True)
    within(90, lambda: len(stored()) == fillers + 1, "the letters and their tombstones go")


@check
def tombstones_expire_while_letters_are_discarded(_):
    with servers.Workspace() as own:
        expire_while_discarding(own, 0)


@check
def they_also_expire_in_a_log_that_needs_several_passes(_):
    with servers.Workspace() as own:
        expire_while_discarding(own, 1500, "--limits-key-index-bytes", "16KiB")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as folder:
        sys.exit(check.run(folder))
