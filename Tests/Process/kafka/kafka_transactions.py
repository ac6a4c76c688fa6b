"""Kafka's transactions, request by request. Usage: kafka_transactions.py [CHECK ...]"""

import contextlib
import functools
import sys
import threading

import confluent_kafka as confluent

from harness import checks, servers, testclock
from harness.checks import equal, true, within
from harness.kafka import kafkas
from harness.kafka.kafkamembers import Member
from harness.kafka.rawkafka import NEWEST, Record, batch, batches, error, header, records
from harness.kafka.rawtransactions import Producer, closes

check = checks.Checks()
RULES = """p, alice, alice*, transaction
p, alice, rights, produce
p, alice, rights, group"""
UNCOMMITTED, COMMITTED = 0, 1
DENIED, FENCED, OLD_EPOCH = "TRANSACTIONAL_ID_AUTHORIZATION_FAILED", "PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH"
STATE, MAPPING, UNKNOWN = "INVALID_TXN_STATE", "INVALID_PRODUCER_ID_MAPPING", "UNKNOWN_TOPIC_OR_PARTITION"
SKIPPED, UNSTABLE = "OPERATION_NOT_ATTEMPTED", "UNSTABLE_OFFSET_COMMIT"
MARKER = bytes(6)


@functools.cache
def leader(cluster):
    """Each check ends with the same one."""
    return cluster.leader()


def follower(cluster):
    return next(node for node in cluster.nodes if node is not leader(cluster))


def producer(kafka, name, partitions=1):
    equal(error(kafka.create(name, partitions)), None)
    return Producer(kafka, name)


def content(partition):
    """Values, stable end and end."""
    equal((error(partition), partition.aborted_transactions), (None, []))
    return [one.value for one in records(partition)], partition.last_stable_offset, partition.high_watermark


def read(cluster, topic, level=COMMITTED, node=None, **options):
    """The first Fetch of a connection is never redirected."""
    with cluster.raw(node or leader(cluster)) as kafka:
        return content(kafka.fetch(topic, isolation_level=level, **options))


def position(kafka, name, **options):
    answer = kafka.committed(name, name, **options)
    return error(answer) or answer.committed_offset


def listed(kafka, version=None, **filters):
    answer = kafka.ask("ListTransactions", version, **filters)
    return error(answer) or {one.transactional_id: one.transaction_state for one in answer.transaction_states}


def writers(kafka, topic, partition=0):
    answer = kafka.ask("DescribeProducers", topics=[{"name": topic, "partition_indexes": [partition]}]).topics[0].partitions[0]
    return error(answer) or {one.producer_id: (one.producer_epoch, one.last_sequence, one.current_txn_start_offset)
                             for one in answer.active_producers}


def mark(one, version=None, commits=False, partition=0):
    marker = {"producer_id": one.id, "producer_epoch": one.epoch, "transaction_result": commits,
              "topics": [{"name": one.topic, "partition_indexes": [partition]}]}
    return error(one.connection.ask("WriteTxnMarkers", version, markers=[marker]).markers[0].topics[0].partitions[0])


def all_steps(one):
    return [one.add(), one.send(b"refused"), one.add_group(), one.move(0), one.commit(), one.abort()]


@check
def each_version_commits_records_and_offsets_and_names_a_fenced_producer(cluster, kafka):
    one, port = producer(kafka, "versions"), leader(cluster).kafka_port
    for version in range(1, NEWEST["FindCoordinator"] + 1):
        answer = kafka.ask("FindCoordinator", version, key_type=1, key="versions", coordinator_keys=["versions"])
        equal((answer if version < 4 else answer.coordinators[0]).port, port)
    for step in range(9):
        init, add, group, move, end = (min(step, NEWEST[api]) for api in (
            "InitProducerId", "AddPartitionsToTxn", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn"))
        equal(one.init(init), None)
        old = one.but()
        equal([one.init(init), one.add(add), one.send(b"v", version=3 + step), one.add_group(group), one.move(step, move)],
              [None] * 5)
        equal([old.add(add), old.add_group(group), old.commit(end), old.abort(end)], [FENCED if step >= 2 else OLD_EPOCH] * 4)
        equal([old.send(b"zombie", version=3 + step), old.move(99, move)], [OLD_EPOCH] * 2)
        if step >= 3:
            equal(old.init(init, resume=True), FENCED if step >= 4 else OLD_EPOCH)
        equal((read(cluster, "versions", version=4 + step), position(kafka, "versions")),
              (([b"v"] * step, step, step + 1), step - 1))
        equal((one.commit(end), one.epoch, position(kafka, "versions")), (None, 2 * step + 1, step))


@check
def readers_stop_at_the_oldest_open_record_and_skip_aborted_ones(cluster, kafka):
    first, other = producer(kafka, "levels"), follower(cluster)
    kafka.produce("levels", batch(Record(b"a", timestamp=10)))
    first.write(Record(b"b", timestamp=20))
    second = Producer(kafka, "second", "levels").write(Record(b"c", timestamp=30))
    kafka.produce("levels", batch(Record(b"d", timestamp=40)))

    def offsets(level):
        return [kafka.list_offset("levels", time, isolation_level=level).offset for time in (-1, -2, -3, 5, 15)]
    equal((offsets(COMMITTED), offsets(UNCOMMITTED)), ([1, 0, -1, 0, -1], [4, 0, 3, 0, 1]))
    for node in None, other:
        equal(read(cluster, "levels", node=node), ([b"a"], 1, 4))
        equal(read(cluster, "levels", node=node, offset=3), ([], 1, 4))
        equal(read(cluster, "levels", UNCOMMITTED, node), ([b"a", b"b", b"c", b"d"], 1, 4))
    equal(first.abort(), None)
    equal(read(cluster, "levels", node=other), ([b"a", MARKER], 2, 4))
    equal(read(cluster, "levels", UNCOMMITTED), ([b"a", b"c", b"d"], 2, 4))
    equal(second.commit(), None)
    equal((read(cluster, "levels", node=other), offsets(COMMITTED)), (([b"a", b"c", b"d"], 4, 4), [4, 0, 3, 0, 2]))
    closes(lambda: read(cluster, "levels", 2))
    closes(lambda: cluster.raw(leader(cluster)).list_offset("levels", isolation_level=-1))


@check
def a_session_wakes_for_what_its_isolation_level_shows(cluster, kafka):
    one, other = producer(kafka, "waits"), follower(cluster)
    careful, eager, sessions = cluster.raw(other), cluster.raw(other), {}

    def send(reader, level, offset=None, min_bytes=1):
        number, epoch = sessions.get(reader, (0, 0))
        topics = [{"topic": "waits", "partitions": [{"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}]}]
        reader.send("Fetch", isolation_level=level, session_id=number, session_epoch=epoch, max_wait_ms=3_600_000,
                    min_bytes=min_bytes, topics=[] if offset is None else topics)
        return reader

    def receive(reader):
        answer = reader.receive()
        sessions[reader] = answer.session_id, sessions.get(reader, (0, 0))[1] + 1
        return content(answer.responses[0].partitions[0])
    for offset, end, value in (0, one.commit, b"v"), (1, one.abort, MARKER):
        send(careful, COMMITTED, offset)
        send(eager, UNCOMMITTED, offset)
        one.write(b"v")
        equal(receive(eager), ([b"v"], offset, offset + 1))
        equal((end(), receive(careful)), (None, ([value], offset + 1, offset + 1)))
    one.write(bytes(500))
    equal(receive(send(careful, COMMITTED, 2, min_bytes=0)), ([], 2, 3))
    equal(receive(send(careful, UNCOMMITTED)), ([bytes(500)], 2, 3))
    send(careful, COMMITTED, 0, min_bytes=500)
    equal(one.write(b"w").commit(), None)
    equal([value for value in receive(careful)[0] if value != MARKER], [b"v", bytes(500), b"w"])


@check
def batches_stay_compressed_and_are_not_read_ahead_past_the_stable_end(cluster, kafka):
    one, values = producer(kafka, "ahead"), [bytes(1000)] * 4
    for _ in range(2):
        equal(one.write(*values, codec="gzip").commit(), None)
    one.write(*values, codec="gzip")

    def fetch(level, offset):
        answer = kafka.fetch("ahead", offset, version=10, isolation_level=level, max_bytes=size)
        return [(header(data).base_offset, header(data).attributes) for data in batches(answer)]
    size = len(batches(kafka.fetch("ahead", version=10))[0]) * 3 // 2
    for level in COMMITTED, UNCOMMITTED:
        equal([fetch(level, 0), fetch(level, 4), fetch(COMMITTED, 8)], [[(0, 0x11)], [(4, 0x11)], []])
    equal([fetch(UNCOMMITTED, 4), one.abort(), fetch(UNCOMMITTED, 8)], [[(4, 0x11)], None, [(11, 0x30)]])
    for _ in range(3):
        equal(one.write(*values, codec="gzip").commit(), None)
    one.write(*values, codec="gzip")
    size = size * 5 // 3
    for level in COMMITTED, UNCOMMITTED:
        equal([fetch(level, 12), fetch(COMMITTED, 20)], [[(12, 0x11), (16, 0x11)], [(20, 0x11)]])


@check
def pending_offsets_are_unstable_and_need_the_current_generation(cluster, kafka):
    one = producer(kafka, "orders", 2).write(b"a", b"b")
    member = Member(cluster, "orders", instance="static").enter()
    names = {"member_id": member.id, "generation_id": member.generation}
    equal([one.move(1, **names), one.add_group()], [STATE, None])
    for change, expected in [({"generation_id": 9}, "ILLEGAL_GENERATION"), ({"member_id": "other"}, "UNKNOWN_MEMBER_ID"),
                             ({"member_id": "other", "group_instance_id": "static"}, "FENCED_INSTANCE_ID"),
                             ({"partition": 2}, UNKNOWN), ({"metadata": "m" * 5000}, "OFFSET_METADATA_TOO_LARGE")]:
        equal((one.move(1, **names | change), position(kafka, "orders", require_stable=True)), (expected, -1))
    equal((one.move(1, metadata="kept", **names), position(kafka, "orders")), (None, -1))
    equal([position(kafka, "orders", partition=number, require_stable=True) for number in (0, 1)], [UNSTABLE, -1])
    equal([one.commit(), one.add_group(), one.move(2)], [None] * 3)
    for version in 8, 9:
        answer = kafka.ask("OffsetFetch", version, require_stable=True, groups=[{"group_id": "orders", "topics": None}])
        equal([error(partition) for partition in answer.groups[0].topics[0].partitions], [UNSTABLE])
    equal((one.abort(), position(kafka, "orders", require_stable=True), kafka.committed("orders", "orders").metadata),
          (None, 1, "kept"))


@check
def bad_requests_change_nothing(cluster, kafka):
    one = producer(kafka, "bad", 2)
    equal([one.init(timeout_ms=time) for time in (-1, 0, 1_200_001)], ["INVALID_TRANSACTION_TIMEOUT"] * 3)
    equal([one.but(id=1).init(resume=True), one.but(epoch=0).init(resume=True)], ["INVALID_REQUEST"] * 2)
    equal((error(one.describe()), one.init(timeout_ms=1_200_000)), ("TRANSACTIONAL_ID_NOT_FOUND", None))
    equal([one.commit(), one.abort(), one.send(b"refused"), one.move(0)], [STATE, None, STATE, STATE])
    equal(one.add_all({"bad": [0, 2, -1], "missing": [0], "": [0], "default": [0]}), [SKIPPED, *[UNKNOWN] * 4, "INVALID_TOPIC"])
    equal((one.add_group(group=""), one.describe().transaction_state), ("INVALID_GROUP_ID", "Empty"))
    before = one.write(b"a").describe().to_dict()
    for wrong in one.but(name="unknown"), one.but(id=one.id + 1):
        equal(all_steps(wrong), [MAPPING] * 6)
    equal(all_steps(one.but(epoch=1)), [FENCED, OLD_EPOCH, FENCED, OLD_EPOCH, FENCED, FENCED])
    equal([one.but(id=-1).commit(), one.but(epoch=-1).commit(), one.but(name="").commit()], [MAPPING, FENCED, "INVALID_REQUEST"])
    equal([one.send(b"refused", partition=1), one.send(b"refused", transactional=False)], [STATE] * 2)
    equal([one.but(name=None).send(b"refused"), one.but(id=-1).send(b"refused")], [DENIED, "INVALID_RECORD"])
    equal(all_steps(one.but(name="n" * 256)), [DENIED] * 6)
    equal(kafka.ask("FindCoordinator", key_type=1, key="n" * 256).error_message, "a transactional id has at most 255 bytes")
    astray = one.but(connection=cluster.raw(follower(cluster)))
    equal({astray.init(), error(astray.describe()), *all_steps(astray)}, {"NOT_COORDINATOR", "NOT_LEADER_OR_FOLLOWER"})
    equal(one.describe().to_dict(), before)
    equal((one.commit(), read(cluster, "bad"), read(cluster, "bad", partition=1), position(kafka, "bad")),
          (None, ([b"a"], 1, 1), ([], 0, 0), -1))


@check
def each_request_needs_its_rights(cluster, kafka):
    one, alice = producer(kafka, "rights").write(b"a"), cluster.raw(who="alice")
    foreign = one.but(connection=alice)
    equal({foreign.init(), error(foreign.describe()), mark(foreign), *all_steps(foreign)}, {DENIED})
    answer = alice.ask("FindCoordinator", key_type=1, key="rights")
    equal((error(answer), answer.error_message), (DENIED, '"alice" lacks the action "transaction" on "rights"'))
    own = Producer(alice, "alice é", "rights").write(b"b")
    equal(own.add_all({"rights": [0], "secret": [0]}), [SKIPPED, "TOPIC_AUTHORIZATION_FAILED"])
    equal([own.add_group(group="secret"), own.move(0, group="secret")], ["GROUP_AUTHORIZATION_FAILED"] * 2)
    equal([own.add_group(), own.move(0), writers(alice, "rights")], [None, *["TOPIC_AUTHORIZATION_FAILED"] * 2])
    equal(listed(alice), {"alice é": "Ongoing"})
    # An id belongs to no subject.
    equal([own.but(connection=kafka).init(), own.commit(), one.commit()], [None, FENCED, None])
    equal(read(cluster, "rights"), ([b"a", MARKER], 2, 2))


@check
def repeats_get_the_first_answer(cluster, kafka):
    one = producer(kafka, "repeats").write(b"a")
    earlier = one.but()
    equal([one.send(b"b"), earlier.but().send(b"b"), one.commit(), one.commit(), earlier.but().send(b"b")], [None] * 5)
    equal([one.abort(), one.send(b"late"), one.commit(), one.describe().transaction_state], [None, STATE, None, "CompleteCommit"])
    equal([one.write(b"c").abort(), one.abort(), one.commit()], [None, None, STATE])
    equal([one.write(b"d").init(resume=True), earlier.init(resume=True), one.epoch, earlier.epoch], [None, None, 1, 1])
    equal(read(cluster, "repeats"), ([b"a", b"b", MARKER], 4, 4))


@check
def a_timeout_aborts_and_lets_the_producer_begin_again(cluster, kafka):
    one = producer(kafka, "slow")
    with testclock.idle_time():
        equal([one.init(timeout_ms=700), one.write(b"a").add_group(), one.move(1)], [None] * 3)
    within(15, lambda: one.describe().transaction_state != "Ongoing", "the transaction has timed out")
    equal([one.commit(), one.send(b"late"), position(kafka, "slow", require_stable=True)], [FENCED, OLD_EPOCH, -1])
    equal([one.init(resume=True), one.write(b"b").commit(), read(cluster, "slow")], [None, None, ([b"b"], 2, 2)])


@check
def flink_commits_from_another_process_and_finds_what_it_has_left_open(cluster, kafka):
    producer(kafka, "sink")
    with cluster.raw(leader(cluster)) as crashed:
        saved, *left = [Producer(crashed, f"sink-0-{number}", "sink").write(b"%d" % number) for number in range(3)]
    equal([saved.but(connection=cluster.raw(leader(cluster))).commit() for _ in range(2)], [None] * 2)
    found = writers(kafka, "sink")
    equal(found, {saved.id: (0, 0, -1), left[0].id: (0, 0, 1), left[1].id: (0, 0, 2)})
    equal(list(listed(kafka, producer_id_filters=list(found), state_filters=["Ongoing"])), ["sink-0-1", "sink-0-2"])
    probes = [Producer(kafka, f"sink-0-{number}") for number in (1, 2, 3)]
    equal([(probe.init(), probe.epoch > 0) for probe in probes], [(None, True), (None, True), (None, False)])
    equal(read(cluster, "sink"), ([b"0", MARKER], 3, 3))


@check
def tools_describe_a_transaction_and_abort_all_of_it(cluster, kafka):
    one = producer(kafka, "tools", 3).write(b"a").write(b"b", partition=2)
    found = one.describe()
    equal((found.producer_id, found.producer_epoch, found.transaction_timeout_ms), (one.id, 0, 600_000))
    equal([(topic.topic, topic.partitions) for topic in found.topics], [("tools", [0, 2])])
    true(abs(found.transaction_start_time_ms / 1000 - testclock.date()) < 600, f"the start in {found}")
    within(15, lambda: "tools" in listed(kafka, duration_filter=0), "the transaction has an age")
    equal([listed(kafka, duration_filter=600_000), listed(kafka, state_filters=["ongoing"])], [{}, {}])
    equal(kafka.ask("ListTransactions", state_filters=["Dead", "ongoing"]).unknown_state_filters, ["ongoing"])
    equal([listed(kafka, transactional_id_pattern=pattern) for pattern in ("to+ls", "ool")], [{"tools": "Ongoing"}, {}])
    equal(kafka.ask("ListTransactions", transactional_id_pattern="(").error_code, 128, "INVALID_REGULAR_EXPRESSION")
    with cluster.raw(follower(cluster)) as other:
        equal([listed(other), writers(other, "tools", 2), writers(other, "tools", 3)], [{}, {one.id: (0, 0, 0)}, UNKNOWN])
    equal([mark(one, commits=True), mark(one, partition=1), mark(one.but(epoch=1)), mark(one.but(id=0))],
          ["INVALID_REQUEST", STATE, OLD_EPOCH, MAPPING])
    equal([mark(one, 0), one.commit(), read(cluster, "tools", partition=2)], [None, FENCED, ([MARKER], 1, 1)])
    equal(listed(kafka, 0, producer_id_filters=[one.id]), {"tools": "CompleteAbort"})


@check
def a_delayed_request_does_not_reach_the_next_transaction(cluster, kafka):
    one = producer(kafka, "delayed")
    for end, opposite in (Producer.commit, Producer.abort), (Producer.abort, Producer.commit):
        one.connection = cluster.raw(leader(cluster))
        abandoned = one.write(b"first " + end.__name__.encode()).but()
        # The client has had no answer, and repeats its request on a new connection.
        one.connection = cluster.raw(leader(cluster))
        equal(end(one), None)
        one.write(b"next " + opposite.__name__.encode())
        closes(getattr(abandoned, end.__name__))
        equal(opposite(one), None)
    equal(read(cluster, "delayed"), ([b"first commit", b"next commit"], 4, 4))
    for step in Producer.add, Producer.add_group, lambda late: late.move(0):
        abandoned, one.connection = one.but(), cluster.raw(leader(cluster))
        equal([one.add(), one.add_group(), one.move(1), one.commit()], [None] * 4)
        closes(lambda: step(abandoned))  # noqa: B023
        equal((one.describe().transaction_state, position(kafka, "delayed", require_stable=True)), ("CompleteCommit", 1))
    for step in Producer.add, Producer.add_group:
        # The client has given up on opening a transaction, and aborts it.
        abandoned, one.connection = one.but(), cluster.raw(leader(cluster))
        equal(one.abort(), None)
        closes(lambda: step(abandoned))  # noqa: B023


@check
def a_transaction_outlasts_its_leader_but_a_connection_does_not(cluster, kafka):
    first, second = leader(cluster), follower(cluster)
    one = producer(kafka, "moved").but(connection=cluster.raw(leader(cluster))).write(b"a")
    abandoned, late = one.but(), Member(cluster, "moved", "pod")
    equal(late.beat(), "UNKNOWN_MEMBER_ID")

    def lead(node):
        cluster.client("cluster", "transfer", node.id)
        within(15, lambda: cluster.leader() is node, "the leader has changed")
        one.connection = cluster.raw(node)
        within(15, lambda: one.describe().transaction_state == "Ongoing", "the leader is ready")
    lead(second)
    equal(one.commit(), None)
    one.write(b"b")
    Member(cluster, "moved", "pod").enter()
    lead(first)
    closes(abandoned.commit)
    closes(late.join)
    equal((one.abort(), read(cluster, "moved")), (None, ([b"a", MARKER], 2, 2)))


@check
def librdkafka_sends_offsets_after_its_coordinator_has_left_the_brokers(cluster, kafka):
    """Comes last, because it ends the leader. Without `AwaitedOffsets`, the client hangs beyond any timeout."""
    cluster.create("left")
    client = confluent.Producer(cluster.librdkafka(transactional_id="left") | {"log_level": 0})
    group = confluent.Consumer({"group.id": "left", "log_level": 0}).consumer_group_metadata()
    client.init_transactions(checks.HANG)

    def move(offset):
        client.begin_transaction()
        client.produce("left", b"a")
        equal(client.flush(checks.HANG), 0, "records without a report")
        client.send_offsets_to_transaction([confluent.TopicPartition("left", 0, offset)], group)
        client.commit_transaction()
    move(1)
    cluster.client("cluster", "transfer", follower(cluster).id)
    within(15, lambda: cluster.leader() is follower(cluster), "the leader has changed")
    leader(cluster).kill()

    def is_left_out():
        with contextlib.suppress(confluent.KafkaException):
            return len(client.list_topics("left", checks.HANG).brokers) == 2
    within(15, is_left_out, "the client has dropped the old leader")
    mover = threading.Thread(target=move, args=[2], daemon=True)
    mover.start()
    with cluster.raw() as new:
        within(15, lambda: position(new, "left") == 2, "the offset is committed")
    mover.join()


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as folder:
        started = kafkas.cluster(folder, "--kafka-read-from", "any", "--kafka-max-transaction-timeout", "20m", rules=RULES)
        sys.exit(check.run(started, started.raw(), only=sys.argv[1:]))
