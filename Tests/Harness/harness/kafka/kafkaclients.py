"""Short calls of confluent-kafka, fetch sessions, and what gRPC shows of a topic."""

import contextlib

import confluent_kafka as confluent

from harness import checks
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import rawkafka


def write(cluster, topic, records, **settings):
    """Sends records, each the keyword arguments of `produce`. Returns their delivery reports."""
    producer, reports = confluent.Producer(cluster.librdkafka(**settings)), []
    producer.list_topics(topic, checks.HANG)
    for record in records:
        producer.produce(topic, **record, on_delivery=lambda _, report: reports.append(report))
    checks.equal(producer.flush(checks.HANG), 0, "records without a report")
    checks.equal([report.error() for report in reports if report.error()], [], "errors of the producer")
    return reports


@contextlib.contextmanager
def member(cluster, topic, group, **settings):
    """A member of a group. It commits when it ends."""
    settings = cluster.librdkafka(group_id=group, auto_offset_reset="earliest", **settings)
    with contextlib.closing(confluent.Consumer(settings)) as consumer:
        consumer.subscribe([topic])
        yield consumer


def take(consumer, count):
    found = []

    def has_all():
        found.extend(consumer.consume(count - len(found), 0.1))
        checks.equal([message.error() for message in found if message.error()], [], "errors of the consumer")
        return len(found) == count
    checks.within(15, has_all, f"the consumer gets {count} records")
    return found


def done(futures):
    """The result of an AdminClient's call for one thing."""
    (future,) = futures.values()
    return future.result(checks.HANG)


def stored(node, topic, partition=0):
    """A partition's records, read over gRPC."""
    client = Client(node)
    with client.channel:
        answers = client.stream(log=f"{topic}@{partition}", start=pb.START_EARLIEST, stop=pb.STOP_END,
                                consistency=pb.READ_LINEARIZABLE)
        return [record for answer in answers for record in answer.records]


def values(cluster, topic, partitions=1):
    """The values of all partitions, one partition after the other."""
    leader = cluster.leader()
    return [record.value for partition in range(partitions) for record in stored(leader, topic, partition)]


def has_open_records(cluster, topic):
    """Whether an open transaction has written to partition 0."""
    with cluster.raw() as raw:
        answer = raw.fetch(topic, max_bytes=1)
    return answer.last_stable_offset < answer.high_watermark


class Session:
    """A fetch session for partitions of one topic, on a `rawkafka.Connection`."""

    def __init__(self, connection, topic, version):
        self.connection, self.version, self.id, self.epoch = connection, version, 0, 0
        self.topic = {"topic": topic}
        if version >= 13:
            self.topic = {"topic_id": connection.ask("Metadata", topics=[{"name": topic}]).topics[0].topic_id}

    def send(self, offsets=None, forget=(), wait=False, min_bytes=1):
        partitions = [{"partition": number, "fetch_offset": offset, "partition_max_bytes": 1 << 20}
                      for number, offset in (offsets or {}).items()]
        self.connection.send(
            "Fetch", self.version, session_id=self.id, session_epoch=self.epoch, max_wait_ms=3_600_000 * wait,
            min_bytes=min_bytes, topics=[{**self.topic, "partitions": partitions}] if partitions else [],
            forgotten_topics_data=[{**self.topic, "partitions": list(forget)}] if forget else [])

    def receive(self):
        """The error or else the values of each partition in the response."""
        answer = self.connection.receive()
        checks.equal(answer.error_code, 0, "the error of the session")
        self.id, self.epoch = answer.session_id, self.epoch + 1
        return {one.partition_index: rawkafka.error(one) or [record.value for record in rawkafka.records(one)]
                for topic in answer.responses for one in topic.partitions}

    def ask(self, *arguments, **options):
        self.send(*arguments, **options)
        return self.receive()
