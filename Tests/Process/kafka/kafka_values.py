"""Extreme values in Kafka requests neither stop a server nor keep it busy."""

import struct
import sys

from harness import checks, servers
from harness.checks import equal, true
from harness.kafka import kafkas
from harness.kafka.rawkafka import Record, batch, error, records

check = checks.Checks()
# Combining marks in the wrong order. To normalize this text takes a good part of a second.
MARKS = "a" + "\u0301" * 8000 + "\u0316" * 8000


def join(raw, group, instance, protocol="range", metadata=b""):
    return raw.ask("JoinGroup", group_id=group, group_instance_id=instance, session_timeout_ms=3_600_000,
                   protocol_type="consumer", protocols=[{"name": protocol, "metadata": metadata}])


def leave(raw, group, members):
    answer = raw.ask("LeaveGroup", group_id=group, members=[
        {"member_id": member, "group_instance_id": instance} for member, instance in members])
    return list(map(error, answer.members))


@check
def the_names_that_the_coordinator_compares_are_ascii(raw):
    equal(error(join(raw, "names", "pod", protocol="\u00e9")), "INVALID_REQUEST")
    member = join(raw, "names", "caf\u00e9").member_id
    true(member.startswith("caf__-"), f"the member's id is {member}")


@check
def a_member_leaves_only_by_its_exact_names(raw):
    member = join(raw, "exact", "\u00e9").member_id
    equal(leave(raw, "exact", [("", None), (MARKS, None), ("", "e\u0301"), (member, MARKS)]), ["UNKNOWN_MEMBER_ID"] * 4)
    equal(leave(raw, "exact", [(MARKS, "\u00e9"), (member, "\u00e9")]), ["FENCED_INSTANCE_ID", None])


@check
def long_names_are_not_normalized(raw):
    names = [f"{MARKS}{number}" for number in range(100)]
    topics = struct.pack(">hi", 0, len(names)) + b"".join(struct.pack(">h", len(name.encode())) + name.encode() for name in names)
    joined = join(raw, "long", "pod", metadata=topics)
    answer = raw.ask("SyncGroup", group_id="long", member_id=joined.member_id, generation_id=joined.generation_id, assignments=[
        {"member_id": name, "assignment": b"own" if name == joined.member_id else b""} for name in [joined.member_id, *names]])
    equal((error(answer), bytes(answer.assignment)), (None, b"own"))
    equal(join(raw, "long", "pod", metadata=struct.pack(">hi", 0, 0)).generation_id, 1, "generation without the invalid topics")


@check
def a_large_answer_about_offsets_is_whole(raw):
    equal(error(raw.commit("\n\u00ff", "default", 0, metadata="m" * 4096)), None)
    answer = raw.ask("OffsetFetch", group_id="\n\u00ff", topics=[{"name": "default", "partition_indexes": [0] * 20}])
    equal([each.metadata for each in answer.topics[0].partitions], ["m" * 4096] * 20)
    true("\n\u00ff" in [group.group_id for group in raw.ask("ListGroups").groups], "the group is not listed")


@check
def numbers_at_the_ends_of_their_range_get_an_answer(raw):
    data = batch(Record(None, b"", [("", None)] * 1024), producer_id=2**63 - 1, epoch=2**15 - 1, sequence=0)
    equal(error(raw.produce("default", data)), None)
    equal(len(records(raw.fetch("default", max_bytes=-2**31, wait_ms=-2**31))[0].headers), 1024)
    equal(raw.list_offset("default", 2**63 - 1).offset, -1)
    for offset in -2**63, 2**63 - 1:
        cut = raw.ask("DeleteRecords", topics=[{"name": "default", "partitions": [{"partition_index": 0, "offset": offset}]}])
        equal([error(raw.fetch("default", offset)), error(cut.topics[0].partitions[0])], ["OFFSET_OUT_OF_RANGE"] * 2)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace, kafkas.cluster(workspace, count=1).raw() as connection:
        sys.exit(check.run(connection, only=sys.argv[1:]))
