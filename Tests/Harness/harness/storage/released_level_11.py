"""What feature level 11 stores, for released_formats.py and bucket/released_buckets.py.

Nothing that is compared changes with the date. The sweep for an open erasure begins a week after the fixture was written,
but it removes only bytes that no call returns.
"""

from typing import Any

from google.protobuf.json_format import MessageToDict, ParseDict
from grpc import StatusCode as Code
from harness import servers
from harness.checks import HANG, equal, within
from harness.clients.erasing import erase, event, open_erasures, secret, stored, write
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.storage import released_level_10 as level_10
from harness.workers.groupcalls import Group, refused

MIDNIGHT: int = 1_577_836_800 * 10**9  # 2020-01-01


def erased_value(copy: str) -> bytes:
    return secret(copy, "erased")


def opening() -> pb.Record:
    record = event(b"alice", b"opened", b"bank")
    record.headers.add(name="distlog-id", value=b"first")
    return record


def guard_of_alice(client: Client, log: str) -> dict[str, Any]:
    answers = client.stream(log=log, start=pb.START_EARLIEST, stop=pb.STOP_END, keys=[b"alice"], with_guard=True)
    return MessageToDict(list(answers)[-1].guard)


def fill(server: servers.Server, client: Client, copy: str) -> dict[str, Any]:
    """An indexed log with an erasure, a group that has started at a time, and schedules with all their fields.

    The erasure of a recent copy still waits for its sweep. The others are finished, or wait only for the bucket."""
    log, topic = f"{copy}-events", f"{copy}-overlapping"
    client.create(log, index=pb.TOGGLE_ON)
    write(client, log, opening())
    write(client, log, event(b"bob", erased_value(copy), b"bank"), event(b"alice", b"paid"), event(b"carol", b"opened", b"bank"))
    stale = guard_of_alice(client, log)
    is_urgent: bool = not copy.startswith("recent")
    erasure = erase(client, log, keys=[b"bob"], now=is_urgent).erasure
    if is_urgent:
        within(HANG, lambda: all(each.is_sweeping and [holder.server for holder in each.pending] == [""]
                                 for each in open_erasures(client)), "the server's files are swept")

    client.create(topic, partitions=2)
    for number, value in enumerate([b"at the start", b"before it"]):
        write(client, f"{topic}@{number}", pb.Record(value=value, timestamp_unix_nano=MIDNIGHT - number))
    group = Group(client, topic).join(topic, slots=1, start={"start": pb.START_TIMESTAMP, "timestamp_unix_nano": MIDNIGHT})
    group.call("LeaveGroup", member_id=group.own.member_id)

    level_10.fill(server, client, copy)
    return {"stale guard": stale, "guard": guard_of_alice(client, log), "erasure": erasure.id}


def content(server: servers.Server, client: Client) -> dict[str, Any]:
    """What the index of each of these logs finds. The modules of the earlier levels list the groups and schedules."""
    def offsets(log: str, **terms: list[bytes]) -> list[int]:
        return [offset for offset, _, _ in stored(client, log, **terms)]
    return {f"index {log}": {"alice": offsets(log, keys=[b"alice"]), "bob": offsets(log, keys=[b"bob"]),
                             "bank": offsets(log, tags=[b"bank"])}
            for log in client.names()[0] if log.endswith("-events")}


def clients_go_on(server: servers.Server, client: Client, copy: str, held: dict[str, Any], is_restored: bool) -> None:
    """The log knows its ids and its erasure, a guard holds unless it is stale, and the group passes the earlier record."""
    log, topic = f"{copy}-events", f"{copy}-overlapping"

    def write_under(guard: str) -> pb.ProduceResponse:
        return write(client, log, event(b"alice", b"closed"), guards=[ParseDict(held[guard], pb.Guard())])
    again = write(client, log, opening())
    equal((again.duplicate, again.offset), (True, 0), "the response to a record with a known id")
    refused(lambda: write_under("stale guard"), "GUARD_STALE", Code.FAILED_PRECONDITION)
    if is_restored:
        refused(lambda: write_under("guard"), "GUARD_STALE", Code.FAILED_PRECONDITION)
    else:
        equal(write_under("guard").offset, 4, "the offset of the guarded write")
    for erasure in open_erasures(client, id=held["erasure"]):  # the call fails for an id that the cluster has never had
        equal((erasure.log, erasure.records), (log, 1), "the erasure")

    group = Group(client, topic).join(topic, slots=1)
    equal([record.value for batch in group.read().batches for record in batch.records], [b"at the start"], "the group's records")
    group.call("LeaveGroup", member_id=group.own.member_id)

    level_10.clients_go_on(server, client, copy, {}, is_restored)
