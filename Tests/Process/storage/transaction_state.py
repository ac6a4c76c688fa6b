"""What transactions leave in a log, and how they meet retention, deletions, restarts and restores.

    transaction_state.py [CHECK ...]
"""

import json
import sys

import grpc
from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.readerprograms import after
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import kafkas
from harness.kafka.kafkamembers import Member
from harness.kafka.rawkafka import Record, error
from harness.kafka.rawtransactions import Producer
from harness.maintenance import await_idle
from harness.storage.offlinetools import distlogd
from harness.workers.groupcalls import Group
from harness.workers.grouplosses import losses, pack, restore, stopped_around

check = checks.Checks()
FAILED = grpc.StatusCode.FAILED_PRECONDITION
RULES = "p, alice, *, group\np, alice, *, consume"


def begin(cluster, name, **config):
    client = Client(cluster.leader())
    client.create(name, **config)
    return client, Producer(cluster.raw(), name)


def ends(client, log):
    info = client.describe(log)
    return info.start_offset, info.stable_offset, info.end_offset


@check
def an_abort_gives_back_exactly_its_bytes(cluster):
    for keeps in pb.TOGGLE_ON, pb.TOGGLE_OFF:
        client, one = begin(cluster, f"bytes-{keeps}", keep_batches=keeps)
        client.produce(one.topic, b"plain")
        before = client.describe(one.topic).bytes
        equal(one.write(bytes(1000), b"a").write(b"b").abort(), None)
        info = client.describe(one.topic)
        equal((info.bytes, info.removed_records), (before, 3))


@check
def the_rest_commits_after_a_truncation_and_a_deletion(cluster):
    client, one = begin(cluster, "cut")
    client.create("gone")
    gone = one.write(b"0").but(topic="gone")
    gone.sequences.clear()
    equal([gone.write(b"x").add_group(), gone.move(1)], [None] * 2)
    client.produce("cut", b"1", b"2")
    one.write(b"3", b"4")
    for start, stable in (2, 3), (4, 4):
        client.truncate("cut", start)
        equal(ends(client, "cut"), (start, stable, 5))
    client.delete("gone")
    client.create("gone")
    equal((one.commit(), client.read("cut"), one.connection.committed("gone", "gone").committed_offset), (None, [b"4"], -1))


@check
def retention_and_compaction_stop_at_the_stable_end(cluster):
    for name, config in ("short", {"retention_records": 1}), ("keyed", {"compact": pb.TOGGLE_ON, "compact_after_ms": -1}):
        client, one = begin(cluster, name)
        equal(one.write(Record(b"0", b"k"), Record(b"1", b"k")).commit(), None)
        one.write(Record(b"2", b"k"), Record(b"3", b"k"))
        client.update(name, **config)
        within(60, lambda client=client, name=name: (info := client.describe(name)).start_offset + info.removed_records, name)
        if name == "short":
            equal(ends(client, name), (1, 2, 4), "open records displace none")
            client.produce(name, b"4", b"5")
            within(60, lambda client=client: ends(client, "short") == (2, 2, 6), "plain records do")
            equal(one.commit(), None)
        else:
            equal((one.abort(), client.read(name)), (None, [b"1"]))


def await_grace(client, log, records):
    within(60, lambda: client.describe(log).grace_records == records, f"retention spares {records} records of {log}")


@check
def records_that_a_transaction_has_held_back_outlast_the_limits_and_a_restart(cluster):
    client = Client(cluster.leader())
    values = [b"%04d" % number * 25 for number in range(50)]
    for name, config in ("counted", {"retention_records": 10}), ("sized", {"retention_bytes": 1000}):
        one = begin(cluster, name, **config)[1]
        client.produce(name, b"old")
        one.write(b"debit")
        for value in values:
            client.produce(name, value)
        await_grace(client, name, 51)
        equal(one.write(b"credit").commit(), None)
    one = begin(cluster, "own", retention_records=10)[1].write(b"debit", *values, b"credit")
    await_grace(client, "own", 52)
    equal(one.commit(), None)
    # A transaction within the limits delays nothing.
    one = begin(cluster, "brief", retention_records=10)[1].write(b"0")
    await_idle(cluster.nodes)
    cluster.nodes[0].terminate()
    client = Client(cluster.start().await_brokers().leader())
    await_idle(cluster.nodes)
    equal(one.but(connection=cluster.raw()).commit(), None)
    client.produce("brief", *values)
    within(60, lambda: ends(client, "brief")[0] == 41, "retention goes on")
    for name in "counted", "sized", "own":
        equal(client.read(name), [b"debit", *values, b"credit"], name)
    true(b"retention spares" in cluster.client("log", "show", "own"), "`log show` does not mention the grace")


@check
def a_lower_age_shortens_a_grace_and_further_transactions_do_not_extend_it(cluster):
    client, one = begin(cluster, "chain", retention_records=1, retention_ms=3_600_000)
    one.write(b"0", b"1")
    await_grace(client, "chain", 2)
    other = Producer(one.connection, "chain-2", "chain").write(b"2", b"3")
    equal(one.commit(), None)
    client.update("chain", retention_ms=1000)
    within(30, lambda: ends(client, "chain") == (2, 2, 4), "the first grace has ended")
    await_grace(client, "chain", 2)
    equal(other.commit(), None)
    within(30, lambda: ends(client, "chain")[0] == 4, "the second grace has ended")


@check
def records_that_a_transaction_has_held_back_stay_for_one_more_age(cluster):
    (client, one), _ = begin(cluster, "aged", retention_ms=2000), begin(cluster, "aged-witness", retention_ms=2000)
    one.write(b"debit")
    for log in "aged", "aged-witness":
        client.produce(log, b"plain")
    within(60, lambda: ends(client, "aged-witness")[0] == 1, "a younger record has expired")
    client.produce("aged-witness", b"just before the commit")
    equal(one.commit(), None)
    within(60, lambda: ends(client, "aged")[0] > 0, "the records expire")
    equal(ends(client, "aged-witness")[0], 2, "the start of the witness")


@check
def a_full_deletion_vector_raises_alarms_and_refuses_records_but_no_abort(cluster):
    def alarms():
        status = rpc.ClusterStub(client.channel).GetStatus(pb.GetStatusRequest(), timeout=checks.HANG)
        return [alarm.kind for alarm in status.alarms if alarm.kind.startswith("DELETION_VECTORS")]
    client, one = begin(cluster, "gaps")
    one.write(b"aborted")
    equal(alarms(), [])
    for count in range(1, 400):
        client.produce("gaps", b"kept")
        if count == 180:
            equal([one.abort(), one.add()], [None] * 2)
            within(15, lambda: alarms() == ["DELETION_VECTORS_LARGE"], "the warning is raised")
            cluster.client("cluster", "health")
        if refusal := one.send(b"aborted"):
            true(count > 200, f"only {count} runs fit")
            break
    equal((refusal, one.abort(), client.read("gaps")), ("KAFKA_STORAGE_ERROR", None, [b"kept"] * count))
    within(15, lambda: alarms() == ["DELETION_VECTORS_FULL"], "the alarm is raised")
    cluster.client("cluster", "health", code=10)
    equal(begin(cluster, "modest")[1].write(b"another log has its share").commit(), None)
    client.truncate("gaps", count)
    equal(one.write(b"there is room again").commit(), None)
    client.delete("gaps")
    within(15, lambda: not alarms(), "the alarms have ended")


@check
def a_negative_offset_removes_the_cursor(cluster):
    one = begin(cluster, "negative")[1].write(b"0")
    for offset in 1, -1:
        equal([one.add_group(), one.move(offset), one.commit()], [None] * 3)
        equal(one.connection.committed("negative", "negative").committed_offset, offset)


@check
def the_offset_that_was_sent_last_counts(cluster):
    one = begin(cluster, "last")[1].write(b"0", b"1")
    kafka, other = one.connection, Producer(one.connection, "later", "last").write(b"2")
    equal([one.add_group(), one.move(1), other.add_group(), other.move(2), one.commit(), other.commit()], [None] * 6)
    equal(kafka.committed("last", "last").committed_offset, 2)
    for earlier in 3, -1:
        equal([one.add_group(), one.move(earlier), error(kafka.commit("last", "last", 2)), one.commit()], [None] * 4)
        equal(kafka.committed("last", "last").committed_offset, 2)


@check
def a_consumer_may_have_another_subject(cluster):
    one, member = begin(cluster, "split")[1].write(b"0"), Member(cluster, "split", who="alice").enter()
    equal([one.add_group(), one.move(1, member_id=member.id, generation_id=member.generation), one.commit()], [None] * 3)


@check
def the_commit_of_a_forgotten_id_does_not_look_aborted(cluster):
    one = Producer(cluster.raw(), "forgotten").but(id=1, epoch=0)
    equal([one.commit(), one.abort()], ["PRODUCER_FENCED", "INVALID_PRODUCER_ID_MAPPING"])


@check
def a_log_with_open_records_is_not_idle(cluster):
    client, one = begin(cluster, "idle-open")
    one.write(b"0")
    client.update("idle-open", expire_idle_ms=1000)
    client.create("idle-witness", expire_idle_ms=1000)
    within(60, lambda: "idle-witness" not in client.names()[0], "a younger log has expired")
    equal((ends(client, "idle-open"), one.commit()), ((0, 0, 1), None))


@check
def a_transaction_has_a_largest_size(cluster):
    one = begin(cluster, "large")[1].write(b"0")
    equal([one.add_group(group=str(number)) for number in range(101)], [None] * 100 + ["POLICY_VIOLATION"])
    offsets = [{"partition_index": 0, "committed_offset": 1, "committed_metadata": "m" * 4096}] * 1024
    answer = one.connection.ask("TxnOffsetCommit", **one.claim, group_id="0", topics=[{"name": "large", "partitions": offsets}])
    equal(set(map(error, answer.topics[0].partitions)), {"POLICY_VIOLATION"})
    equal((one.commit(), one.connection.committed("0", "large").committed_offset), (None, -1))


@check
def removed_records_at_the_end_of_a_deleted_log_are_no_loss(cluster):
    client, one = begin(cluster, "tail")
    client.produce("tail", b"0")
    client.produce("tail", b"1")
    answers = client.in_order("tail*", start=pb.START_EARLIEST, max_records=1)[1]
    first, last = (answer.position for answer in answers if answer.HasField("record"))
    groups = stopped_around(client, "tail", 1)
    other = Producer(one.connection, "tail-other", "tail")
    for each in [one, other] * 6:
        each.write(b"aborted")
    equal([one.abort(), other.abort(), one.write(b"again").abort()], [None] * 3)
    cluster.nodes[0].terminate()
    client = Client(cluster.start().await_brokers().leader())
    client.delete("tail")
    reports = [after(client, position, "tail*", heartbeat_ms=60_000) for position in (last, first)]
    equal(reports, [[("tail", "LOG_DELETED", 0)], [("tail", "LOG_DELETED", 1)]])
    equal([Group(client, name).show().lost for name in groups], [0, 1])
    equal(losses(client, groups), [[], [("tail", "LOG_DELETED")]])


@check
def transactions_outlast_packing_and_a_crash_but_not_a_restore(cluster):
    (node,), (client, one) = cluster.nodes, begin(cluster, "kept")
    client.produce("kept", b"0")
    equal([one.write(b"1").abort(), one.write(b"2").add_group(), one.move(1)], [None] * 3)
    other = Producer(one.connection, "lost", "kept").write(b"3")
    pack(client, node)
    node.kill()
    dumped = map(json.loads, distlogd("dump", node.data, "--log", "kept").splitlines())
    equal([(int(line["offset"]), line.get("inOpenTransaction")) for line in dumped], [(0, None), (2, True), (3, True)])
    equal(ends(Client(cluster.start().await_brokers().leader()), "kept"), (0, 2, 4))
    one.connection = other.connection = cluster.raw()
    equal([one.commit(), other.add_group(), other.move(3)], [None] * 3)
    client.produce("kept", b"after")
    passed = next(client.stream(logs=["kept*"], start=pb.START_TIMESTAMP, start_timestamp_unix_nano=1 << 62,
                                heartbeat_ms=60_000)).position
    client = restore(cluster, node)
    equal(client.read("kept", start=pb.START_OFFSET, offset=3, history=0), [b"after"])
    expect(lambda: client.read("kept", start=pb.START_OFFSET, offset=4, history=0), FAILED, "POSITION_MISMATCH")
    expect(lambda: after(client, passed, "kept*"), FAILED, "POSITION_MISMATCH")
    one.connection = other.connection = cluster.await_brokers().raw()
    equal((client.read("kept"), one.connection.committed("kept", "kept").committed_offset), ([b"0", b"2", b"after"], 1))
    equal([one.commit(), other.commit(), other.send(b"late")], ["PRODUCER_FENCED"] * 2 + ["INVALID_PRODUCER_EPOCH"])
    equal([other.init(), other.write(b"4").commit()], [None] * 2)


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as folder:
        flags = ["--storage-segment-bytes", "1MiB", "--limits-deletion-vector-bytes", "1KiB"]
        sys.exit(check.run(kafkas.cluster(folder, *flags, count=1, rules=RULES), only=sys.argv[1:]))
