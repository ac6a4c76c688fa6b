"""ReadGroup returns each record of its slots once and in order, and reports what it skips.

    group_reads.py [CHECK ...]
"""

import random
import sys

from grpc import StatusCode as Code
from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.namedlogs import MIB, SMALL_SEGMENTS, follower_of, single
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage.packedlogs import crc32c
from harness.workers.groupreaders import Reader, values

check = checks.Checks()


@check
def slots_at_any_positions_get_their_records_in_order_from_any_server(workspace):
    cluster = clusters.Cluster(workspace).start_without_timeouts()
    client, dice = Client(follower_of(cluster)), random.Random(1)
    stubs = [rpc.GroupsStub(Client(node).channel) for node in cluster.nodes]
    logs, written = ["default", "o-1", "o-2", "other"], []
    for log in logs[1:]:
        client.create(log)
    for _ in range(12):
        requests = [pb.ProduceRequest(log=log) for log in sorted(dice.sample(logs, 2))]
        for request in requests:
            for _ in range(dice.randint(1, 12)):
                record = request.records.add(key=b"%d" % dice.randrange(30), value=b"%d" % len(written))
                written.append((crc32c(record.key) % 4, request.log, record.value))
        client.produce_all(*requests)
    for number, (source, names) in enumerate([(["default"], logs[:1]), (["o-1"], ["o-1"]), (["o-*", "default"], logs[:3])]):
        reader, got = Reader(client, f"g{number}", *source), []
        expected = [item for item in written if item[1] in names]
        for _ in range(2_000):
            reader.stub, limit = dice.choice(stubs), dice.randint(1, 9)
            page = reader.read(dice.sample(range(4), dice.randint(1, 4)), max_records=limit, max_bytes=dice.choice([0, 1, 150]))
            true(len(values(page)) <= limit, "a page keeps to max_records")
            for batch in page.batches:
                for slot, position, record in zip(batch.slots, batch.positions, batch.records, strict=True):
                    got.append((slot, batch.log, record.value))
                    reader.positions[slot] = position + 1
            if min(reader.positions.values()) >= page.end_position:
                break
        equal(sorted(got, key=lambda item: item[0]), sorted(expected, key=lambda item: item[0]), f"the records of {source}")


@check
def a_read_waits_for_its_slots_and_says_how_far_it_has_scanned(workspace):
    _, client = single(workspace)
    client.create("jobs")
    one, several = Reader(client, "one", "jobs"), Reader(client, "several", "new-*")
    waiting = [one.begin([2], wait_ms=60_000), several.begin(range(4), wait_ms=60_000)]
    client.produce("jobs", b"0", b"1")
    page = one.read([3], wait_ms=20)
    equal((values(page), page.positions, page.should_commit, page.end_position), ([], [2], True, 2))
    page = several.read(wait_ms=20)
    equal((page.should_commit, set(page.positions)), (False, {page.end_position}), "other logs cause no commit")
    for reader in one, several:
        equal(reader.begin([0], positions=[2**64 - 1], wait_ms=5).result().positions, [2**64 - 1], "a position never goes back")
    client.produce("jobs", b"2")
    client.create("new-1")
    client.produce("new-1", b"new")
    equal([values(call.result()) for call in waiting], [[b"2"], [b"new"]])
    last = one.begin([3], wait_ms=60_000)
    client.logs.CloseLog(pb.CloseLogRequest(name="jobs"), timeout=30)
    equal((last.result().closed, one.read([0, 1], max_records=1).closed), (True, False))
    for slots, fields in ([], {}), ([4], {}), ([1, 1], {}), ([1], {"positions": []}), ([1], {"group": "a b"}):
        expect(one.begin(slots, **fields).result, Code.INVALID_ARGUMENT)
    for fields in {"group": "none"}, {"group_id": 2**60}:
        expect(one.begin([0], **fields).result, Code.NOT_FOUND, "GROUP_NOT_FOUND")


@check
def deleted_records_are_reported_from_segments_and_from_packs(workspace):
    server, client = single(workspace, *SMALL_SEGMENTS)
    for log in "o-early", "o-cut", "o-gone", "filler":
        client.create(log)
        client.produce(log, b"0", b"1", log.encode())
    client.truncate("o-early", 2)
    ahead, soon, late, last = (Reader(client, name, "o-*") for name in ("ahead", "soon", "late", "last"))
    one = Reader(client, "one", "o-cut")
    equal(ahead.rest()[1], set(), "what was deleted before the group's start")
    for reader in one, soon:
        reader.begin([0]).result()  # The server keeps this scan for other members.
    client.truncate("o-cut", 2)
    client.delete("o-gone")
    equal(one.rest(), ([b"o-cut"], {("o-cut", "OFFSET_TRUNCATED", 2)}))
    losses = {("o-cut", "OFFSET_TRUNCATED", 0), ("o-gone", "LOG_DELETED", 0)}
    equal(soon.rest(), ([b"o-early", b"o-cut"], losses))
    for _ in range(10):
        client.produce("filler", bytes(MIB // 2))
    client.delete("filler")
    within(60, lambda: list(server.data.glob("logs/*/*.pack")), "the first segment is packed")
    equal(late.rest(), ([b"o-early", b"o-cut"], losses))
    client.truncate("o-early", 3)
    client.truncate("o-cut", 3)
    equal(last.rest(), ([], {*losses, ("o-early", "OFFSET_TRUNCATED", 0)}))
    equal([reader.rest() for reader in (ahead, soon, late)], [([], set())] * 3, "records that were read are no loss")


@check
def a_member_ends_at_a_log_that_it_may_not_read(workspace):
    policy = workspace.path / "policy.csv"
    rules = "p, root, *, group\np, nobody, g-*, group\np, nobody, o-open, consume\n"
    policy.write_text((servers.REPOSITORY / "certs" / "policy.csv").read_text() + rules)
    server, client = single(workspace, "--acl-policy", str(policy))
    for log in "o-open", "o-secret":
        client.create(log)
        client.produce(log, log.encode())
    client.produce("o-open", b"after")
    readers = [Reader(client, "g-all", "o-*"), Reader(client, "g-one", "o-secret"), Reader(client, "other", "o-open")]
    for reader in readers:
        reader.begin([0]).result()  # The scan of a member with more rights is shared.
        reader.stub = rpc.GroupsStub(Client(server, "nobody").channel)
    equal(values(readers[0].read()), [b"o-open"])
    for reader in readers:
        expect(reader.read, Code.PERMISSION_DENIED)


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
