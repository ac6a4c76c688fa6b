"""What an erasure and its sweep must leave alone: other records, readers' positions, compaction, transactions and backups.

    erasure_neighbors.py [CHECK ...]
"""

# ci:
# long: scattered_marks_stop_neither_compaction_nor_transactions

import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.bucket.restorepoints import offline
from harness.checks import equal, within
from harness.clients.erasing import await_finish, erase, event, expect_on, open_erasures, secret, stored, write
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas, rawkafka
from harness.kafka.rawtransactions import Producer
from harness.storage import released_level_11, releasedfolders, remnants
from harness.workers.groupcalls import Group, refused

check = checks.Checks()
CONTROL = 0x20  # among a batch's attributes


def fetch_all(kafka, topic):
    """All that a Kafka consumer learns of each record."""
    found, offset = [], 0
    while offset < (answer := kafka.fetch(topic, offset)).high_watermark:
        headers = [rawkafka.header(batch) for batch in rawkafka.batches(answer)]
        markers = [header.base_offset for header in headers if header.attributes & CONTROL]
        found += [(each.offset, each.key, each.value, each.headers, each.timestamp) for each in rawkafka.records(answer)
                  if each.offset not in markers]
        offset = headers[-1].base_offset + headers[-1].last_offset_delta + 1
    return found


@check
def split_batches_keep_their_other_records_and_positions(workspace):
    cluster = kafkas.cluster(workspace, count=1)
    client = Client(cluster.leader())
    records = [rawkafka.Record(b"-" * 300, b"alice", timestamp=9), rawkafka.Record(None, b"bob", [("h", None), ("h", b"")], 5),
               rawkafka.Record(b"", b"", timestamp=7), rawkafka.Record(b"-" * 300, b"alice", timestamp=1),
               rawkafka.Record(b"-" * 300, None, timestamp=3), rawkafka.Record(b"", b"alice", timestamp=8)]
    for topic in "batches", "open":
        cluster.create(topic)
    with cluster.raw() as kafka:
        for codec in rawkafka.CODECS:
            equal(rawkafka.error(kafka.produce("batches", rawkafka.batch(*records, codec=codec))), None)
        producer = Producer(kafka, "open").write(rawkafka.Record(b"-" * 300, b"bob"), codec="gzip")
        kept = [record for record in fetch_all(kafka, "batches") if record[1] != b"alice"]
        group = Group(client).join("b*", slots=1)
        positions = group.positions()
        group.move(positions[2])
        equal(erase(client, "*", keys=[b"alice"], now=True).records, 15)

        def expect_others():
            equal(fetch_all(kafka, "batches"), kept)
            equal(group.positions(), [positions[record[0]] for record in kept[1:]])

        expect_others()
        await_finish(client)
        expect_others()
        equal(producer.commit(), None)
    equal(stored(client, "open"), [(0, b"bob", b"-" * 300)])


@check
def backups_before_and_after_the_sweep_restore_to_the_same_records(workspace):
    words = [secret("key"), secret("value"), secret("truncated")]
    source = kafkas.cluster(workspace, count=1)
    client = Client(source.leader())
    client.create("people")
    write(client, "people", event(*words[:2]), event(b"bob", b"1"))
    client.produce("", words[2], b"stays")
    client.truncate("", 1)
    waiting = erase(client, "people", keys=words[:1]).erasure
    source.client("backup", str(workspace.path / "before"))
    equal(remnants.find(words, (workspace.path / "before").read_bytes()), set(), "the words in a backup after the erasure")
    later = erase(client, deleted=True, now=True).erasure
    await_finish(client)
    source.client("backup", str(workspace.path / "after"))
    for name, deadlines in ("before", [waiting.deadline_unix_nano]), ("after", []):
        with servers.Workspace() as other:
            copy = kafkas.Cluster(other, 1)
            (node,) = copy.nodes
            offline("restore", workspace.path / name, "--data-dir", node.data)
            client = Client(copy.start().leader())
            equal([each.deadline_unix_nano for each in open_erasures(client)], deadlines)
            if deadlines:
                # Its absence must not pass for its end.
                refused(lambda client=client: open_erasures(client, id=later.id), "POSITION_MISMATCH", Code.FAILED_PRECONDITION)
                expect_on([node], words, present=False)
                erase(client, deleted=True, now=True)
                await_finish(client)
            equal(open_erasures(client, id=waiting.id), [])
            expect_on([node], words, present=False)
            equal((stored(client, "people"), client.read("")), ([(1, b"bob", b"1")], [b"stays"]))
            equal(node.terminate(), 0, "exit code")
            offline("verify", node.data)


@check
def a_backup_lacks_the_key_of_a_tombstone_and_its_cursors_are_told(workspace):
    source, words, file = kafkas.cluster(workspace, count=1), [secret("key"), secret("value")], workspace.path / "backup"
    client = Client(source.leader())
    client.create("table", compact=pb.TOGGLE_ON)
    write(client, "table", event(*words), event(b"bob", b"1"))
    source.client("consume", "table", "--cursor", "cache")
    erase(client, "table", keys=words[:1])
    source.client("backup", str(file))
    equal(remnants.find(words, file.read_bytes()), set(), "the words in the backup")
    with servers.Workspace() as other:
        copy = kafkas.Cluster(other, 1)
        offline("restore", file, "--data-dir", copy.nodes[0].data)
        equal(stored(Client(copy.start().leader()), "table"), [(1, b"bob", b"1")])
        copy.client("consume", "table", "--cursor", "cache", code=11, says="erasure")


@check
def a_folder_of_the_last_release_is_swept(workspace):
    level = releasedfolders.FLOOR
    releasedfolders.unpack(f"level-{level}", workspace.path)
    erased = [released_level_11.erased_value("recent11")]
    equal(remnants.words_in(remnants.in_folder(erased, workspace.path / "data")), set(erased),
          "the erased value before its sweep")
    server, client = releasedfolders.start(workspace, "data", level)
    before = releasedfolders.content(server, client, level)
    erase(client, deleted=True, now=True)
    await_finish(client)
    equal(remnants.in_folder(erased, server.data), {}, "the erased value after the sweep")
    after = releasedfolders.content(server, client, level)
    equal((after["logs"], after["order"]), (before["logs"], before["order"]))
    equal(server.terminate(), 0, "exit code")
    offline("verify", server.data)


@check
def scattered_marks_stop_neither_compaction_nor_transactions(workspace):
    # The brief run has the same share of the limit.
    count, flags = checks.scaled((2_000, ["--limits-deletion-vector-bytes", "64KiB"]), (1_000_000, []))
    cluster = kafkas.cluster(workspace, *flags, count=1)
    client = Client(cluster.leader())
    client.create("scattered")
    for _ in range(count // 1_000):
        write(client, "scattered", *[event(b"a", b"-" * 150), event(b"b", b"")] * 1_000)
    equal(erase(client, "scattered", keys=[b"a"]).records, count)
    client.create("table", compact=pb.TOGGLE_ON, compact_after_ms=-1)
    write(client, "table", event(b"k", b"old"), event(b"k", b"new"))
    within(60, lambda: client.read("table") == [b"new"], "compaction")
    with cluster.raw() as kafka:
        equal(Producer(kafka, "writer", "table").write(rawkafka.Record(b"committed", b"other")).commit(), None)
    equal(client.read("table"), [b"new", b"committed"])


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
