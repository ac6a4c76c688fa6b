"""Produce and InitProducerId: order, repeats, refusals and limits. Usage: kafka_produce.py [CHECK ...]"""

import contextlib
import shutil
import struct
import sys

from kafka.record.util import calc_crc32c

from harness import checks, servers
from harness.checks import equal, true, within
from harness.kafka import kafkas, rawkafka
from harness.kafka.rawkafka import Record, batch
from harness.storage.offlinetools import distlogd

check = checks.Checks()
MIB = 1 << 20
RETRY = "NOT_LEADER_OR_FOLLOWER"


def outcome(answer):
    """The offset, or the name of the error."""
    if answer.error_code:
        equal(answer.base_offset, -1, "offset of a failure")
    return rawkafka.error(answer) or answer.base_offset


def send(connection, topic, *batches, acks=-1, **fields):
    """A request with one batch for each partition, from 0 on."""
    connection.send("Produce", acks=acks, timeout_ms=rawkafka.TIMEOUT_MS, **fields, topic_data=[
        {"name": topic, "partition_data": [{"index": index, "records": data} for index, data in enumerate(batches)]}])


def outcomes(connection):
    return [outcome(answer) for answer in connection.receive().responses[0].partition_responses]


def new_id(connection):
    answer = connection.ask("InitProducerId", transactional_id=None)
    equal((rawkafka.error(answer), answer.producer_epoch), (None, 0))
    return answer.producer_id


def numbered(producer, sequence, epoch=0):
    return batch(b"%d.%d" % (epoch, sequence), producer_id=producer, epoch=epoch, sequence=sequence)


def write(connection, topic, producer, *sequences, epoch=0):
    for sequence in sequences:
        send(connection, topic, numbered(producer, sequence, epoch))
    return [outcomes(connection)[0] for _ in sequences]


def changed(data, position, new):
    """A batch with other bytes at a position, and the checksum for those."""
    data = data[:position] + new + data[position + len(new):]
    return data[:17] + struct.pack(">I", calc_crc32c(data[21:])) + data[21:]


def stored(cluster, log):
    return cluster.client("consume", "--log", log, servers_at=cluster.leader().address).split()


@check
def a_connection_keeps_its_order_whichever_thread_converts(cluster):
    cluster.create("order")
    values = [b"%d" % number + b"x" * (200_000 if number % 7 == 0 else 300) for number in range(30)]
    with cluster.raw() as connection:
        for number, value in enumerate(values):
            send(connection, "order", batch(value, codec=rawkafka.CODECS[number % 5 * (number % 2)]))
        equal([outcomes(connection)[0] for _ in values], list(range(30)))
    true(stored(cluster, "order") == values, "the log has other records")


@check
def a_repeat_gets_its_offset_and_a_gap_an_error(cluster):
    cluster.create("repeats")
    for topic in "repeats", "default":
        with cluster.raw() as connection:
            producer = new_id(connection)
            equal(write(connection, topic, producer, 0, 0, 1, 2, 3, 4, 5, 1, 7, 0),
                  [0, 0, 1, 2, 3, 4, 5, 1, "OUT_OF_ORDER_SEQUENCE_NUMBER", "REQUEST_TIMED_OUT"])
        # On the same connection, sequence errors behind that timeout would be hidden.
        with cluster.raw() as connection:
            equal(write(connection, topic, producer, 6, 0, epoch=2), ["OUT_OF_ORDER_SEQUENCE_NUMBER", 6])
            equal(write(connection, topic, producer, 6), ["INVALID_PRODUCER_EPOCH"])
        equal(stored(cluster, topic), b"0.0 0.1 0.2 0.3 0.4 0.5 2.0".split())
    cluster.verify()


@check
def new_records_with_old_numbers_are_not_reported_as_stored(cluster):
    """librdkafka before 1.9 counts from 0 again, in the same epoch, if a partition was missing from the metadata."""
    cluster.create("recount")
    with cluster.raw() as connection:
        producer = new_id(connection)
        equal(write(connection, "recount", producer, *range(7)), list(range(7)))
        for epoch, expected in (0, ["REQUEST_TIMED_OUT"] * 2), (1, [7, 8]):
            batches = [batch(b"new", producer_id=producer, epoch=epoch, sequence=sequence) for sequence in (0, 1)]
            equal([outcome(connection.produce("recount", data)) for data in batches], expected)


@check
def batches_behind_a_failure_that_is_retried_get_no_sequence_error(cluster):
    cluster.create("behind")
    with cluster.raw() as connection:
        producer = new_id(connection)
        equal(write(connection, "behind", producer, 0), [0])
        equal(outcome(connection.produce("behind", numbered(producer, 1)[:-1] + b"!")), "CORRUPT_MESSAGE")
        equal(write(connection, "behind", producer, 2, 3, 4, 5), ["NOT_LEADER_OR_FOLLOWER"] * 4)
        equal(write(connection, "behind", producer, 1, 2, 9), [1, 2, "OUT_OF_ORDER_SEQUENCE_NUMBER"])


@check
def a_closed_log_answers_repeats_and_a_deleted_one_forgets_them(cluster):
    cluster.client("log", "create", "ending")
    with cluster.raw() as connection:
        producer = new_id(connection)
        equal(write(connection, "ending", producer, 0, 1), [0, 1])
        cluster.client("log", "close", "ending", "--yes")
        equal(write(connection, "ending", producer, 1, 2, 3), [1, "POLICY_VIOLATION", "POLICY_VIOLATION"])
        cluster.client("log", "delete", "ending", "--yes")
        equal(write(connection, "ending", producer, 1), ["UNKNOWN_TOPIC_OR_PARTITION"])
    cluster.create("ending")
    with cluster.raw() as connection:
        equal(write(connection, "ending", producer, 1, 1, 1, 2), [RETRY, 0, 0, 1])


@check
def a_forgotten_producer_sets_its_sequence_once_and_with_its_oldest_batch(cluster):
    cluster.create("oldest")
    with cluster.raw() as connection, cluster.raw() as other:
        producer = new_id(connection)
        # Batch 7 is still on its way to a former leader.
        equal(write(connection, "oldest", producer, 8, 9) + write(other, "oldest", producer, 9), [RETRY] * 3)
        equal(outcome(connection.produce("oldest", numbered(producer, 7)[:-1] + b"!")), "CORRUPT_MESSAGE")
        equal(write(connection, "oldest", producer, 8, 9, 7, 8, 9, 8), [RETRY, RETRY, 0, 1, 2, 1])
    with cluster.raw() as connection:
        equal(write(connection, "oldest", producer, 20, 20), ["OUT_OF_ORDER_SEQUENCE_NUMBER"] * 2)
    equal(stored(cluster, "oldest"), [b"0.7", b"0.8", b"0.9"])


@check
def a_producer_that_keeps_its_connection_goes_on_without_a_retry(cluster):
    """sarama loses count when it retries."""
    cluster.create("again")
    with cluster.raw() as connection:
        producer = new_id(connection)
        equal(write(connection, "again", producer, 0, 1), [0, 1])
        connection.ask("DeleteTopics", topic_names=["again"])
        cluster.create("again")
        equal(write(connection, "again", producer, 2, 3, 4), [0, 1, 2])


@check
def a_request_may_have_nearly_100_mib(cluster):
    cluster.create("huge", 99)
    with cluster.raw() as connection:
        send(connection, "huge", *[batch(*[bytes(10_000)] * 104)] * 99)
        equal(outcomes(connection), [0] * 99)
        equal(connection.ask("DeleteTopics", topic_names=["huge"]).responses[0].error_code, 0)


@check
def followers_give_ids_but_take_no_records(cluster):
    cluster.create("leading")
    ids = set()
    for node in cluster.nodes:
        with cluster.raw(node) as connection:
            ids |= {new_id(connection), new_id(connection)}
            equal(outcome(connection.produce("leading", batch(b"v"))),
                  0 if node is cluster.leader() else "NOT_LEADER_OR_FOLLOWER")
    equal((len(ids), stored(cluster, "leading")), (6, [b"v"]))


@check
def rights_come_first_and_no_subject_can_use_the_state_of_another(cluster):
    cluster.create("shared")
    cluster.create("secret", 2)
    with cluster.raw() as root, cluster.raw(who="alice") as alice, cluster.raw(who="nobody") as nobody:
        send(alice, "secret", b"no batch", batch(b"v"), batch(b"v"))
        equal(outcomes(alice), ["TOPIC_AUTHORIZATION_FAILED"] * 3)
        equal(outcome(root.produce("secret@1", batch(b"v"))), "UNKNOWN_TOPIC_OR_PARTITION")
        equal(rawkafka.error(nobody.ask("InitProducerId", transactional_id=None)), "CLUSTER_AUTHORIZATION_FAILED")
        producer = new_id(alice)
        equal(write(root, "shared", producer, 0, epoch=5) + write(alice, "shared", producer, 0), [0, 1])


@check
def an_invalid_batch_stores_nothing_and_leaves_the_others_alone(cluster):
    good = batch(b"v")
    cases = [
        (None, "INVALID_RECORD"), (good[:-1], "INVALID_RECORD"), (good + good, "INVALID_RECORD"),
        (changed(good, 22, b"\x20"), "INVALID_RECORD"), (changed(good, 22, b"\x04"), "INVALID_RECORD"),
        (changed(good, 22, b"\x07"), "UNSUPPORTED_COMPRESSION_TYPE"), (batch(b"v", producer_id=1), "INVALID_RECORD"),
        (batch(b"v", producer_id=1, epoch=0, sequence=0, transactional=True), "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"),
        (batch(b"v", Record(b"v", timestamp=2**63 // 10**6 + 1)), "INVALID_TIMESTAMP"),
        (batch(Record(b"v", timestamp=-2**63 // 10**6)), "INVALID_TIMESTAMP"),
        (batch(Record(b"v", timestamp=1 << 62)), "INVALID_TIMESTAMP"),
        (batch(b"v", Record(b"v", headers=[("h", b"")] * 1025)), "INVALID_RECORD"),
        (batch(b"v", Record(bytes(MIB), b"k"), codec="lz4"), "MESSAGE_SIZE_TOO_LARGE")]
    cluster.create("invalid", len(cases) + 1)
    with cluster.raw() as connection:
        send(connection, "invalid", *[data for data, _ in cases], good)
        equal(outcomes(connection), [error for _, error in cases] + [0])
        send(connection, "invalid", good, acks=2)
        send(connection, "invalid", batch(b"v", producer_id=1, epoch=0, sequence=0, transactional=True), transactional_id="t")
        equal(outcomes(connection) + outcomes(connection), ["INVALID_REQUIRED_ACKS", "INVALID_PRODUCER_ID_MAPPING"])
        equal(outcome(connection.produce("invalid", good, version=2)), "UNSUPPORTED_VERSION")
        send(connection, "invalid", *[good] * len(cases))
        equal(outcomes(connection), [0] * len(cases))


@check
def batches_expand_up_to_their_limit_and_no_further(cluster):
    cluster.create("large", 40)
    with cluster.raw() as connection:
        for codec in rawkafka.CODECS[1:]:
            too_large = batch(*[bytes(MIB)] * 9, codec=codec)
            answer = connection.produce("large", too_large)
            equal((outcome(answer), answer.error_message),
                  ("MESSAGE_SIZE_TOO_LARGE", f"the batch expands to more than {8 * MIB} bytes"))
        send(connection, "large", *[too_large] * 40)
        equal(outcomes(connection), ["MESSAGE_SIZE_TOO_LARGE"] * 8 + ["NOT_LEADER_OR_FOLLOWER"] * 32)
        # Tiny records grow in the log.
        answer = connection.produce("large", batch(*[bytes(MIB)] * 7, *[b""] * 26_000, codec="zstd"))
        equal(answer.error_message, f"the batch takes more than {8 * MIB} bytes in the log")
        send(connection, "large", batch(*[bytes(MIB)] * 7, *[b""] * 25_000, codec="zstd"), batch(b"v"))
        send(connection, "large", batch(b"v"))
        equal(outcomes(connection) + outcomes(connection), [0, 0, 25_007])


@check
def a_request_may_have_many_partitions(cluster):
    cluster.create("wide", 600)
    with cluster.raw() as connection:
        producer = new_id(connection)
        for sequence in 0, 1, 0:
            send(connection, "wide", *[numbered(producer, sequence)] * 601)
            equal(outcomes(connection), [sequence] * 600 + ["UNKNOWN_TOPIC_OR_PARTITION"])


@check
def without_acks_records_are_stored_and_a_failure_closes_the_connection(cluster):
    cluster.create("silent")
    values = [b"%d" % number * 100 for number in range(50)]
    cluster.kcat("-P", "-t", "silent", "-z", "gzip", text=b"\n".join(values), acks=0, batch_num_messages=5)
    within(15, lambda: stored(cluster, "silent") == values, "the records are stored")
    with cluster.raw() as connection, contextlib.suppress(ConnectionError):
        send(connection, "missing", batch(b"v"), acks=0)
        true(False, f"the server answers {connection.frame()}")


@check
def repeats_are_known_after_a_kill_on_a_full_disk_and_after_a_restore(_):
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, count=1)
        (node,) = cluster.nodes
        cluster.create("kept")
        with cluster.raw() as connection:
            producer = new_id(connection)
            equal(write(connection, "kept", producer, 0, 1) + write(connection, "default", producer, 0), [0, 1, 0])
            cluster.client("backup", str(workspace.path / "backup"))
            last_id = max(new_id(connection) for _ in range(10))
        node.flags += ["--storage-full", "100TiB"]
        # A clean stop writes a checkpoint. After a kill, the entries are read.
        for stop in node.kill, node.terminate:
            stop()
            with cluster.start().await_brokers().raw() as connection:
                equal(write(connection, "kept", producer, 1, 2) + write(connection, "default", producer, 0),
                      [1, "KAFKA_STORAGE_ERROR", 0])
        node.kill()
        shutil.rmtree(node.data)
        restored = kafkas.Cluster(workspace, count=1)
        distlogd("restore", workspace.path / "backup", "--data", restored.nodes[0].data)
        with restored.start().await_brokers().raw() as connection:
            equal(write(connection, "kept", producer, 1, 2), [1, 2])
            # The batches 1 to 4 of this log came after the backup.
            equal(write(connection, "default", producer, 0, 5, 6, 5, 6, 0, 5), [0, RETRY, RETRY, 1, 2, 0, 1])
            equal(write(connection, "default", producer, 9, 9), ["OUT_OF_ORDER_SEQUENCE_NUMBER"] * 2)
            equal(rawkafka.error(connection.commit("ahead", "default", 9)), "OFFSET_OUT_OF_RANGE")
            true(new_id(connection) > last_id, "an id from before the restore is used again")
        equal(stored(restored, "kept"), [b"0.0", b"0.1", b"0.2"])


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as folder:
        sys.exit(check.run(kafkas.cluster(folder, rules="p, alice, shared, produce"), only=sys.argv[1:]))
