"""A worker of kafka_bank.py: books each transfer as a debit and a credit, in one transaction.

    teller.py SETTINGS NAME FOLDER PROTOCOL

It appends the fate of each attempt to FOLDER/journal. If FOLDER has a file named after one of STEPS, the first teller at that
step removes the file and freezes. While FOLDER has the file HASTE, it sends its offsets without waiting for its records.
On SIGUSR1, it prints its stack.
"""

import contextlib
import faulthandler
import json
import os
import pathlib
import random
import signal
import sys
import threading
import uuid

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

PARTITIONS = 12
TIMEOUT = 10  # seconds, of a transaction and of a session
STEPS = ["after-offsets", "after-debit", "during-commit"]
HASTE = "haste"
FENCED, STRANDED, REPLACED = 75, 76, 77  # exit codes; the last is for a fenced consumer
# librdkafka does not repeat an OffsetFetch after these errors, and never starts to read its partitions.
MOVED = KafkaError.NOT_COORDINATOR, KafkaError.COORDINATOR_NOT_AVAILABLE
FENCES = KafkaError._FENCED, KafkaError.PRODUCER_FENCED, KafkaError.INVALID_PRODUCER_EPOCH


def retry(call, *arguments):
    while True:
        try:
            return call(*arguments)
        except KafkaException as failure:
            if not failure.args[0].retriable():
                raise


class Teller:
    def __init__(self, settings, name, folder, protocol):
        self.folder, self.chance = folder, random.Random(name)
        self.journal = (folder / "journal").open("ab", buffering=0)
        self.producer = Producer(settings | {"transactional.id": name, "transaction.timeout.ms": TIMEOUT * 1000})
        # With the other protocol, the server sets the times, and a static member cannot replace a frozen one.
        classic = {"group.instance.id": name, "session.timeout.ms": TIMEOUT * 1000, "heartbeat.interval.ms": 300}
        self.consumer = Consumer(settings | (classic if protocol == "classic" else {}) | {
            "group.id": "tellers", "group.protocol": protocol, "enable.auto.commit": False, "auto.offset.reset": "earliest",
            "fetch.wait.max.ms": 100,
            "max.poll.interval.ms": 86_400_000})  # or the others would take over from a teller that hangs

    def run(self):
        retry(self.producer.init_transactions)
        self.consumer.subscribe(["transfers"])
        while True:
            if (message := self.consumer.poll(1)) is not None:
                if message.error():
                    raise KafkaException(message.error())
                if self.chance.random() < 0.2:
                    self._attempt(message, commits=False)
                if not self._attempt(message, commits=True):
                    self.consumer.seek(TopicPartition("transfers", message.partition(), message.offset()))

    def _attempt(self, message, commits):
        """Returns whether it has committed."""
        attempt, (number, payer, payee, amount) = uuid.uuid4().hex, json.loads(message.value())
        is_hasty = (self.folder / HASTE).exists()
        self.producer.begin_transaction()
        try:
            self._book(attempt, number, payer, -amount)
            if not is_hasty:
                self.producer.flush()
                self._freeze_if_asked("after-debit")
            self._book(attempt, number, payee, amount)
            if not is_hasty:
                self.producer.flush()
            following = [TopicPartition("transfers", message.partition(), message.offset() + 1)]
            retry(self.producer.send_offsets_to_transaction, following, self.consumer.consumer_group_metadata())
            if commits:
                self._freeze_if_asked("after-offsets")
                self._note(attempt, "committing")
                self._freeze_if_asked("during-commit", delay=self.chance.uniform(0.0001, 0.003))
                retry(self.producer.commit_transaction)
                self._note(attempt, "committed")
                return True
        except KafkaException as failure:
            # `produce` reports only the state. The abort then succeeds, or raises the cause.
            if not (failure.args[0].txn_requires_abort() or failure.args[0].code() in (KafkaError._STATE, KafkaError._FATAL)):
                raise
        retry(self.producer.abort_transaction)
        self._note(attempt, "aborted")
        return False

    def _book(self, attempt, number, account, amount):
        self.producer.produce("ledger", json.dumps([attempt, number, account, amount]), partition=account % PARTITIONS)

    def _note(self, attempt, fate):
        self.journal.write(f"{attempt} {fate}\n".encode())

    def _freeze_if_asked(self, step, delay=0):
        with contextlib.suppress(FileNotFoundError):
            (self.folder / step).unlink()
            if delay:
                threading.Timer(delay, signal.raise_signal, [signal.SIGSTOP]).start()
            else:
                signal.raise_signal(signal.SIGSTOP)


if __name__ == "__main__":
    faulthandler.register(signal.SIGUSR1)
    try:
        Teller(json.loads(sys.argv[1]), sys.argv[2], pathlib.Path(sys.argv[3]), sys.argv[4]).run()
    except KafkaException as failure:
        error = failure.args[0]
        print(f"  {sys.argv[2]}: {error}", file=sys.stderr, flush=True)
        if error.code() == KafkaError.FENCED_INSTANCE_ID or "group.instance.id" in error.str():
            os._exit(REPLACED)
        if error.code() in MOVED and "Failed to fetch committed offset" in error.str():
            os._exit(STRANDED)
        is_fenced = error.code() in FENCES or (error.code() == KafkaError._FATAL and "fenced" in error.str())
        os._exit(FENCED if is_fenced else 1)
