"""Short calls of confluent-kafka, and what gRPC shows of a topic."""

import contextlib

import confluent_kafka as confluent

import checks
from logclient import Client
from stubs import log_pb2 as pb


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
        answers = client.stream(log=f"{topic}@{partition}" if partition else topic, start=pb.START_EARLIEST, stop=pb.STOP_END,
                                consistency=pb.READ_LINEARIZABLE)
        return [record for answer in answers for record in answer.records]


def values(cluster, topic, partitions=1):
    """The values of all partitions, one partition after the other."""
    leader = cluster.leader()
    return [record.value for partition in range(partitions) for record in stored(leader, topic, partition)]
