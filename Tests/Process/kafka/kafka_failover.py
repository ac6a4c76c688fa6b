"""Idempotent Kafka producers and a group of three on 12 partitions, while leaders are killed and frozen.

    kafka_failover.py [--rounds N]
"""

import argparse
import collections
import concurrent.futures
import contextlib
import functools
import pathlib
import signal
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Python"))

import confluent_kafka as confluent
import kafka

import checks
import kafkas
import servers
from checks import HANG, equal, true, within
from kafkaclients import stored

check = checks.Checks()
TOPIC, GROUP, PARTITIONS = "orders", "billing", 12
MAX_UNANSWERED = 3 * PARTITIONS  # records of one producer
# By default, librdkafka waits a minute for a frozen server. A slow machine could exceed this timeout, so only long runs have it.
IMPATIENT = {"socket_timeout_ms": 3000, "topic_metadata_refresh_interval_ms": 1000, "metadata_max_age_ms": 900_000}
SHORT_RUN = 3  # rounds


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


def fail_leader(cluster, number, progress, impatient):
    leader = cluster.leader()
    others = [node for node in cluster.nodes if node is not leader]
    if number % 2 == 0:
        leader.kill()
        cluster.leader(among=others)
        progress()
        leader.start()
    else:
        leader.freeze()
        cluster.leader(among=others)
        # It wakes with requests that were repeated elsewhere, or with ones for which clients still wait.
        if number % 4 == SHORT_RUN:
            progress(impatient)
        leader.signal(signal.SIGCONT)
    progress()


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


@check
def nothing_is_lost_repeated_reordered_or_skipped(cluster, rounds):
    cluster.create(TOPIC, PARTITIONS)
    with cluster.raw() as connection:
        equal([connection.commit(GROUP, TOPIC, 0, partition).error_code for partition in range(PARTITIONS)], [0] * PARTITIONS)
    writers, group = [Writer(name) for name in (b"a", b"b", b"c")], Group()
    stop_writing, stop_reading = threading.Event(), threading.Event()
    counters = [*(writer.offsets.__len__ for writer in writers), group.count]

    def until(holds, what):
        # The failure of a client ends the wait.
        within(30, lambda: any(job.result() for job in writing + reading if job.done()) or holds(), what)

    def progress(counters=counters):
        for place, (count, goal) in enumerate([(count, count() + MAX_UNANSWERED + 1) for count in counters]):
            until(functools.partial(lambda count, goal: count() >= goal, count, goal), f"client {place} goes on")

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        impatient = functools.partial(writers[0].with_librdkafka, **(IMPATIENT if rounds > SHORT_RUN else {}))
        programs = impatient, writers[1].with_librdkafka, writers[2].with_kafka_python
        writing = [pool.submit(program, cluster, stop_writing) for program in programs]
        reading = [pool.submit(group.member, number, cluster, stop_reading) for number in range(3)]
        try:
            until(lambda: group.assigned == [4, 4, 4], "each member has four partitions")
            progress()
            for number in range(rounds):
                fail_leader(cluster, number, progress, counters[:1])
                print(f"  round {number + 1}: {group.count():,} records read", file=sys.stderr, flush=True)
            stop_writing.set()
            until(lambda: all(job.done() for job in writing), "the producers end")
            total = sum(writer.sent for writer in writers)
            until(lambda: group.count() >= total and committed(cluster) == group.count(), "the group reads and commits all")
        finally:
            stop_writing.set()
            stop_reading.set()
    for job in writing + reading:
        job.result()
    judge(cluster, writers, group)
    print(f"{rounds} failovers, {total:,} records")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=SHORT_RUN)
    options = parser.parse_args()
    checks.give_up_after(100 + 15 * options.rounds)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, elections=True), options.rounds))
