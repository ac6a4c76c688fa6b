"""Compaction within limits.deletionVectorBytes and limits.keyIndexBytes."""

import sys

from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.storage.compactionmodel import alarm
from harness.workers.groupcalls import Group

check = checks.Checks()


def compacted(client, name, keys):
    client.create(name, compact=pb.TOGGLE_ON, compact_after_ms=-1)
    records = [pb.Record(key=b"%d" % key, value=b"%d" % offset) for offset, key in enumerate(keys)]
    client.log.Produce(pb.ProduceRequest(log=name, records=records), timeout=30)


@check
def a_tombstone_stays_until_cursors_and_groups_have_passed_it(workspace):
    def write(log, **fields):
        client.log.Produce(pb.ProduceRequest(log=log, records=[pb.Record(key=b"tea", **fields)]), timeout=HANG)

    def commit(offset):
        client.cursors.CommitCursor(pb.CommitCursorRequest(log="cursor", name="c", next_offset=offset), timeout=HANG)

    def removed(*names):
        return [client.describe(name).removed_records for name in names]

    def delete_key(log):
        write(log, has_null_value=True)
        client.produce(log, b"the last record stays")
    client = Client(workspace.server(data="tombstones").start())
    held = "cursor", "group", "prefix"
    for log in *held, "unread":
        client.create(log, compact=pb.TOGGLE_ON, compact_after_ms=-1, tombstone_retention_ms=-1)
        write(log, value=b"3")
    commit(1)
    groups = [Group(client, name).join(source, slots=1) for name, source in (("one", "group"), ("several", "pre*"))]
    for log in held:
        delete_key(log)
    within(HANG, lambda: 0 not in removed(*held), "the values are removed")
    delete_key("unread")
    within(HANG, lambda: removed("unread") == [2], "a later tombstone is removed")
    equal(removed(*held), [1, 1, 1])
    equal(client.read("cursor", start=pb.START_CURSOR, cursor="c"), [b"", b"the last record stays"])
    commit(2)
    for group in groups:
        group.call("DeleteGroup")
    within(HANG, lambda: removed(*held) == [2, 2, 2], "the tombstones are removed")


@check
def a_pass_that_would_outgrow_the_vectors_waits_whole_and_others_go_on(workspace):
    client = Client(workspace.server("--limits-deletion-vector-bytes", "1KiB").start())
    # Each has 150 runs of three bytes.
    for name in "first", "second":
        compacted(client, name, [offset // 2 for offset in range(300)])
    compacted(client, "dense", [*range(300), *range(300)])
    message = within(HANG, lambda: alarm(client), "the alarm")
    true('"second"' in message and "limits.deletionVectorBytes" in message, message)
    within(HANG, lambda: client.describe("dense").removed_records == 300, "a log with one run is compacted")
    equal([len(client.read(name)) for name in ("first", "second")], [150, 300])
    client.delete("first")
    within(HANG, lambda: len(client.read("second")) == 150 and not alarm(client), "the pass follows, and the alarm ends")


@check
def several_passes_compact_a_log_whose_keys_exceed_the_memory(workspace):
    client = Client(workspace.server("--limits-key-index-bytes", "16KiB").start())
    compacted(client, "wide", [*range(150), *range(150)])
    within(HANG, lambda: client.describe("wide").removed_records == 150, "all passes are done")
    equal(client.read("wide"), [b"%d" % offset for offset in range(150, 300)])


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
