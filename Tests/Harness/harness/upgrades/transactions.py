"""Kafka's transactions during an upgrade, and a member of a group that reads them."""

import contextlib
import threading

import confluent_kafka as confluent

from harness.checks import HANG, equal, true
from harness.kafka import kafkas
from harness.kafka.bank import settings
from harness.kafka.kafkaclients import stored
from harness.programs.teller import retry
from harness.upgrades.background import Background

TOPIC, GROUP, PARTITIONS = "ledger", "audit", 2
NEVER_MS = 3_000_000  # a timeout that no test reaches


class Transactor:
    """Each of its transactions writes `name:number` to all partitions when it begins, and again before it ends."""

    def __init__(self, cluster: kafkas.Cluster, name: str) -> None:
        self.name: bytes = name.encode()
        self.committed: list[bytes] = []  # what each partition must have, in this order
        self.first_offset: int = 0  # of the last transaction, in partition 0
        self._count: int = 0
        self._open: list[bytes] = []
        self.producer: confluent.Producer = confluent.Producer(
            settings(cluster, transactional_id=name, transaction_timeout_ms=NEVER_MS))
        retry(self.producer.init_transactions, HANG)
        self.producer.list_topics(TOPIC, HANG)

    def begin(self) -> None:
        self.producer.begin_transaction()
        self.first_offset = self._write()

    def end(self, commits: bool) -> None:
        self._write()
        retry(self.producer.commit_transaction if commits else self.producer.abort_transaction)
        if commits:
            self.committed += self._open
        self._open = []

    def run(self, stop: threading.Event) -> None:
        """Aborts each third transaction."""
        number = 0
        while not stop.wait(0.1):
            number += 1
            self.begin()
            self.end(commits=number % 3 > 0)

    def _write(self) -> int:
        self._count += 1
        self._open.append(value := b"%s:%d" % (self.name, self._count))
        reports: list[confluent.Message] = []
        for partition in range(PARTITIONS):
            self.producer.produce(TOPIC, value, partition=partition, on_delivery=lambda _, report: reports.append(report))
        equal(self.producer.flush(2 * HANG), 0, "records without a report")
        equal([report.error() for report in reports if report.error()], [], f"errors for {value}")
        return next(report.offset() for report in reports if report.partition() == 0)


class Ledger:
    """A topic with three transactional producers, and one reader of committed records, whose group has the protocol `consumer`.

    One producer never pauses, so the steps of an upgrade interrupt its requests. The other two leave a transaction open during
    each step, with an offset of the reader's group in it. Afterwards, one commits and one aborts. A change of the leader ends
    no transaction and causes no rebalance, so the reader must get each committed record exactly once.
    """

    def __init__(self, cluster: kafkas.Cluster, background: Background) -> None:
        self._cluster: kafkas.Cluster = cluster
        self._background: Background = background
        cluster.create(TOPIC, PARTITIONS)
        self._busy, self._committing, self._aborting = (Transactor(cluster, name) for name in ("busy", "committing", "aborting"))
        self._reader: confluent.Consumer = background.enter_context(contextlib.closing(confluent.Consumer(settings(
            cluster, group_id=GROUP, group_protocol="consumer", enable_auto_commit=False, auto_offset_reset="earliest",
            isolation_level="read_committed", max_poll_interval_ms=NEVER_MS))))
        self._reader.subscribe([TOPIC])
        self._seen: list[list[confluent.Message]] = [[] for _ in range(PARTITIONS)]
        self._offset: int = -1  # that the group has committed in partition 0
        self._pending_offset: int | None = None  # in the open transaction that will commit
        self._end_busy = background.start_loop(self._busy.run)

    def work(self) -> None:
        self._end_open_transactions()
        goal = len(self._busy.committed) + 1
        self._background.until(lambda: len(self._busy.committed) >= goal, "transactions go on")
        self._read_committed()
        self._pending_offset = self._seen[0][-1].offset() + 1
        for transactor, offset in (self._committing, self._pending_offset), (self._aborting, 0):
            transactor.begin()
            retry(transactor.producer.send_offsets_to_transaction, [confluent.TopicPartition(TOPIC, 0, offset)],
                  self._reader.consumer_group_metadata())

    def audit(self) -> None:
        """Ends the producers."""
        self._end_open_transactions()
        self._end_busy()
        self._read_committed()
        for partition, seen in enumerate(self._seen):
            for transactor in self._busy, self._committing, self._aborting:
                equal([each.value() for each in seen if each.value().startswith(transactor.name)], transactor.committed,
                      f"what was read of {transactor.name} in partition {partition}")
            for node in self._cluster.nodes:
                records = [(each.offset, each.value) for each in stored(node, TOPIC, partition)]
                true(records == [(each.offset(), each.value()) for each in seen],
                     f"partition {partition} of {node.id} is not what was read")

    def _end_open_transactions(self) -> None:
        if self._pending_offset is None:
            return
        with self._cluster.raw() as kafka:
            stable = kafka.fetch(TOPIC, max_bytes=1).last_stable_offset
            true(stable <= self._committing.first_offset, f"the last stable offset {stable} has passed an open transaction")
            equal(kafka.committed(GROUP, TOPIC).committed_offset, self._offset, "the group's offset before the commit")
        self._committing.end(commits=True)
        self._aborting.end(commits=False)
        self._offset, self._pending_offset = self._pending_offset, None
        with self._cluster.raw() as kafka:
            equal(kafka.committed(GROUP, TOPIC).committed_offset, self._offset, "the group's offset after the commit")

    def _read_committed(self) -> None:
        """Reads until each partition has shown the last record that each producer has committed by now."""
        awaited = {(partition, value) for partition in range(PARTITIONS)
                   for transactor in (self._busy, self._committing) for value in transactor.committed[-1:]}
        awaited -= {(message.partition(), message.value()) for seen in self._seen for message in seen}

        def has_all() -> bool:
            for message in self._reader.consume(1000, 0.05):
                equal(message.error(), None, "the error of the reader")
                self._seen[message.partition()].append(message)
                awaited.discard((message.partition(), message.value()))
            return not awaited
        self._background.until(has_all, "the reader gets the committed records")
