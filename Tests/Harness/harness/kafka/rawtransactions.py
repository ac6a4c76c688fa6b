"""Transactional producers that a test drives request by request."""

import collections
import copy

from kafka import errors

from harness.checks import equal
from harness.kafka.rawkafka import batch, error


class Producer:
    """Writes to the topic of its own name, unless it is given another. Methods return the name of the error, or None."""

    def __init__(self, connection, name, topic=None):
        self.connection, self.name, self.topic = connection, name, topic or name
        self.id, self.epoch, self.sequences = -1, -1, collections.Counter()

    def but(self, **changes):
        """A copy, such as with another `connection` or `epoch`."""
        other = copy.copy(self)
        vars(other).update(changes, sequences=self.sequences.copy())
        return other

    @property
    def claim(self):
        return {"transactional_id": self.name, "producer_id": self.id, "producer_epoch": self.epoch}

    def init(self, version=None, timeout_ms=600_000, resume=False):
        names = self.claim if resume else {"transactional_id": self.name}
        answer = self.connection.ask("InitProducerId", version, **names, transaction_timeout_ms=timeout_ms)
        if not answer.error_code:
            self.id, self.epoch, self.sequences = answer.producer_id, answer.producer_epoch, collections.Counter()
        return error(answer)

    def add_all(self, topics, version=None):
        """The error of each partition."""
        fields = {**self.claim, "topics": [{"name": name, "partitions": numbers} for name, numbers in topics.items()]}
        answer = self.connection.ask("AddPartitionsToTxn", version, **{f"v3_and_below_{key}": fields[key] for key in fields})
        return [errors.for_code(one.partition_error_code).message if one.partition_error_code else None
                for topic in answer.results_by_topic_v3_and_below for one in topic.results_by_partition]

    def add(self, version=None, partition=0):
        return self.add_all({self.topic: [partition]}, version)[0]

    def send(self, *values, version=None, partition=0, transactional=True, **options):
        data = batch(*values, producer_id=self.id, epoch=self.epoch, sequence=self.sequences[partition],
                     transactional=transactional, **options)
        answer = self.connection.produce(self.topic, data, partition, version, transactional_id=self.name)
        self.sequences[partition] += 0 if answer.error_code else len(values)
        return error(answer)

    def write(self, *values, partition=0, **options):
        """Does all that is needed to have the values in an open transaction."""
        if self.id < 0:
            equal(self.init(), None, "error of InitProducerId")
        equal([self.add(partition=partition), self.send(*values, partition=partition, **options)], [None] * 2, "errors")
        return self

    def add_group(self, version=None, group=None):
        group = self.topic if group is None else group
        return error(self.connection.ask("AddOffsetsToTxn", version, **self.claim, group_id=group))

    def move(self, offset, version=None, group=None, partition=0, metadata="", **member):
        entry = {"partition_index": partition, "committed_offset": offset, "committed_metadata": metadata}
        return error(self.connection.ask("TxnOffsetCommit", version, **self.claim, group_id=group or self.topic, **member,
                                         topics=[{"name": self.topic, "partitions": [entry]}]).topics[0].partitions[0])

    def commit(self, version=None):
        return error(self.connection.ask("EndTxn", version, **self.claim, committed=True))

    def abort(self, version=None):
        return error(self.connection.ask("EndTxn", version, **self.claim, committed=False))

    def describe(self):
        return self.connection.ask("DescribeTransactions", transactional_ids=[self.name]).transaction_states[0]


def closes(request):
    try:
        answer = request()
    except ConnectionError:
        return
    raise AssertionError(f"the request got the answer {answer}")
