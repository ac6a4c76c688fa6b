"""Times how consumers of librdkafka join a busy group with group.protocol=consumer, for kafka_rows.py."""

import collections
import concurrent.futures
import itertools
import random
import threading
import time
from collections.abc import Callable, Iterator

from confluent_kafka import Consumer, Producer, TopicPartition

from harness import checks
from harness.measuring.kafka_systems import System

SHARE: int = 10  # partitions for each of the first members
TICK_SECONDS: float = 0.1
WARM_UP_SECONDS: float = 20
HEARTBEAT_SECONDS: float = 5  # Kafka's interval, which is the longer one


class Group:
    """A topic's producer and consumers. Each has a thread, and they share the clock."""

    def __init__(self, system: System, partitions: int, rate: int) -> None:
        self.records_per_tick: int = max(1, round(rate * TICK_SECONDS))
        self.partitions: int = partitions
        self.topic: str = system.create_topic(partitions)
        self.settings: dict[str, str] = system.settings() | {"enable.sparse.connections": "true"}
        self.members: int = 0
        self.owners: dict[int, int] = {}
        self.assigned: dict[int, float] = {}  # the last time, by partition
        self.revoked: dict[int, float] = {}
        self.records: list[list[tuple[float, float]]] = [[] for _ in range(partitions)]  # when each was sent and received
        self.sent: list[int] = [0] * partitions
        self.ending = threading.Event()
        self.threads = concurrent.futures.ThreadPoolExecutor(partitions + 1)
        self.tasks: list[concurrent.futures.Future] = []

    def __enter__(self) -> "Group":
        return self

    def __exit__(self, *_: object) -> None:
        self.ending.set()
        self.threads.shutdown()

    def start(self, members: int) -> None:
        for _ in range(members):
            self._add_member()
            time.sleep(HEARTBEAT_SECONDS / members)  # spreads the heartbeats
        self._await(self._is_balanced, "the first members have their shares")
        self.tasks.append(self.threads.submit(self._produce))
        time.sleep(WARM_UP_SECONDS)
        self._await_records()

    def join(self) -> dict[str, float]:
        calm: float = time.monotonic()
        time.sleep(HEARTBEAT_SECONDS * random.uniform(0.5, 1.5))  # joins must not keep step with the heartbeats
        begun: float = time.monotonic()
        self._add_member()
        self._await(self._is_balanced, "the new member has its share")
        moved: set[int] = {partition for partition, owner in self.owners.copy().items() if owner == self.members}
        ended: float = max(self.assigned[partition] for partition in moved)
        self._await_records()

        def longest_delay(start: float, end: float) -> float:
            return max(received - sent for partition, records in enumerate(self.records) if partition not in moved
                       for sent, received in records if start <= sent < end)
        return {"share": ended - begun, "pause": longest_delay(begun, ended) * 1e3, "calm": longest_delay(calm, begun) * 1e3,
                "unowned": max(self.assigned[partition] - self.revoked[partition] for partition in moved)}

    def _add_member(self) -> None:
        self.members += 1
        self.tasks.append(self.threads.submit(self._consume, self.members))

    def _is_balanced(self) -> bool:
        sizes: list[int] = list(collections.Counter(self.owners.copy().values()).values())
        return len(sizes) == self.members and sum(sizes) == self.partitions and max(sizes) - min(sizes) <= 1

    def _await_records(self) -> None:
        sent: list[int] = self.sent.copy()
        self._await(lambda: all(len(records) >= count for records, count in zip(self.records, sent, strict=True)),
                    "the members have all records so far")

    def _await(self, condition: Callable[[], bool], what: str) -> None:
        def holds() -> bool:
            for task in concurrent.futures.wait(self.tasks, TICK_SECONDS, concurrent.futures.FIRST_EXCEPTION).done:
                task.result()
            return condition()
        checks.within(120, holds, what)

    def _produce(self) -> None:
        producer = Producer(self.settings | {"enable.idempotence": "true"})
        order: Iterator[int] = itertools.cycle(random.sample(range(self.partitions), self.partitions))
        while not self.ending.wait(TICK_SECONDS):
            for partition in itertools.islice(order, self.records_per_tick):
                self.sent[partition] += 1
                producer.produce(self.topic, f"{time.monotonic():<128}", partition=partition)
            producer.poll(0)
        producer.flush(checks.HANG)

    def _consume(self, member: int) -> None:
        def assign(_: Consumer, partitions: list[TopicPartition]) -> None:
            for each in partitions:
                self.assigned[each.partition] = time.monotonic()
                checks.equal(self.owners.setdefault(each.partition, member), member, f"the owner of partition {each.partition}")

        def revoke(_: Consumer, partitions: list[TopicPartition]) -> None:
            for each in partitions:
                self.revoked[each.partition] = time.monotonic()
                del self.owners[each.partition]
        consumer = Consumer(self.settings | {"group.id": self.topic, "group.protocol": "consumer",
                                             "auto.offset.reset": "earliest"})
        try:
            consumer.subscribe([self.topic], on_assign=assign, on_revoke=revoke)
            while not self.ending.is_set():
                if (record := consumer.poll(1)) is not None:
                    checks.true(record.error() is None, f"member {member} gets {record.error()}")
                    self.records[record.partition()].append((float(record.value()), time.monotonic()))
        finally:
            consumer.close()


def joins(system: System, members: int, count: int, rate: int) -> Iterator[dict[str, float]]:
    """The figures of `count` members, which join one after the other and stay, at `rate` records a second."""
    with Group(system, members * SHARE, rate) as group:
        group.start(members)
        for _ in range(count):
            yield group.join()
