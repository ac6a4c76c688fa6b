"""A producer and a group that work through failovers, and the audit of what they saw."""

import collections
import contextlib
import threading

import confluent_kafka as confluent
import kafka

from harness.checks import HANG, equal, true
from harness.kafka.kafkaclients import stored

TOPIC, GROUP, PARTITIONS = "orders", "billing", 12
MAX_UNANSWERED = 3 * PARTITIONS  # records of one producer


class Writer:
    """Writes `name:number` to the partitions in turn."""

    def __init__(self, name):
        self.name, self.sent, self.offsets = name, 0, {}

    def _records(self, stop):
        while not stop.wait(0.01):
            if self.sent - len(self.offsets) < MAX_UNANSWERED:
                self.sent += 1
                yield b"%s:%d" % (self.name, self.sent - 1), (self.sent - 1) % PARTITIONS
            else:
                yield None, None

    def with_librdkafka(self, cluster, stop, **more):
        def report(error, message):
            equal(error, None, f"error for {message.value()}")
            self.offsets[message.value()] = message.partition(), message.offset()
        settings = cluster.librdkafka(enable_idempotence=True, message_timeout_ms=0, reconnect_backoff_max_ms=500, **more)
        producer = confluent.Producer(settings, log_level=0)
        for value, partition in self._records(stop):
            if value:
                producer.produce(TOPIC, value, partition=partition, on_delivery=report)
            producer.poll(0)
        equal(producer.flush(HANG), 0, "records without a report")

    def with_kafka_python(self, cluster, stop):
        def report(value, answer):
            self.offsets[value] = answer.partition, answer.offset
        errors = []
        producer = kafka.KafkaProducer(**cluster.python(
            enable_idempotence=True, delivery_timeout_ms=3_600_000, reconnect_backoff_max_ms=300, linger_ms=20))
        for value, partition in self._records(stop):
            if value:
                producer.send(TOPIC, value, partition=partition).add_callback(report, value).add_errback(errors.append)
            equal(errors, [], "errors of kafka-python")
        producer.close(HANG)


class Group:
    """Members that commit automatically. An offset outside the log is an error, and not a reset."""

    def __init__(self):
        self.seen = [[] for _ in range(PARTITIONS)]
        self.assigned = [0, 0, 0]
        self._lock = threading.Lock()

    def count(self):
        return sum(map(len, self.seen))

    def member(self, number, cluster, stop):
        following = {}

        def assigned(_, partitions):
            following.clear()
            self.assigned[number] = len(partitions)
        settings = cluster.librdkafka(group_id=GROUP, auto_offset_reset="error", auto_commit_interval_ms=1500,
                                      heartbeat_interval_ms=500, reconnect_backoff_max_ms=500)
        with contextlib.closing(confluent.Consumer(settings, log_level=0)) as consumer:
            consumer.subscribe([TOPIC], on_assign=assigned)
            while not stop.is_set():
                if (message := consumer.poll(0.1)) is not None:
                    equal(message.error(), None, "error of a member")
                    partition, offset = message.partition(), message.offset()
                    equal(offset, following.get(partition, offset), f"the next offset of partition {partition}")
                    following[partition] = offset + 1
                    self._note(self.seen[partition], offset, message.value())

    def _note(self, seen, offset, value):
        with self._lock:
            true(offset <= len(seen), f"the group skipped from {len(seen)} to {offset}")
            if offset == len(seen):
                seen.append(value)
            equal(value, seen[offset], "a record that is read again after a rebalance")


def judge(cluster, writers, group):
    for node in cluster.nodes:
        for partition, seen in enumerate(group.seen):
            true([record.value for record in stored(node, TOPIC, partition)] == seen,
                 f"partition {partition} of {node.id} is not what the group has read")
    acknowledged = collections.ChainMap(*(writer.offsets for writer in writers))
    for partition, seen in enumerate(group.seen):
        for writer in writers:
            numbers = [int(value.split(b":")[1]) for value in seen if value.startswith(writer.name)]
            equal(numbers, list(range(partition, writer.sent, PARTITIONS)), f"{writer.name} in partition {partition}")
        for offset, value in enumerate(seen):
            equal(acknowledged[value], (partition, offset), f"what was acknowledged for {value}")


def committed(cluster):
    with cluster.raw() as connection:
        answer = connection.ask("OffsetFetch", group_id=GROUP, topics=None)
    return sum(partition.committed_offset for topic in answer.topics for partition in topic.partitions)
