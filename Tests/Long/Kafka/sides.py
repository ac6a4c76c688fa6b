"""One cluster of a move, Kafka or distlog, as its clients see it."""

import contextlib
import time

import confluent_kafka as confluent
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ConfigSource, NewTopic

from harness.checks import HANG, equal, within
from harness.kafka.kafkaclients import done, write


class Side:
    """`name` is the cluster's name in docs/moving-from-kafka.md, and `connection` has the settings of librdkafka."""

    def __init__(self, name, connection):
        self.name, self.address, self._connection = name, connection["bootstrap.servers"], connection
        self._admin = AdminClient(connection | {"log_level": 0})

    def librdkafka(self, **more):
        return self._connection | {name.replace("_", "."): value for name, value in more.items()}

    def topics(self):
        """The number of partitions of each topic."""
        return {name: len(topic.partitions) for name, topic in self._admin.list_topics(timeout=HANG).topics.items()}

    def create(self, topic, partitions=1, settings=None):
        done(self._admin.create_topics([NewTopic(topic, partitions, config=settings or {})]))
        within(15, lambda: self.topics().get(topic) == partitions, f"{self.name} has {topic}")

    def settings(self, topic, own=True):
        """Those that are set on the topic, or else all."""
        found = done(self._admin.describe_configs([ConfigResource("topic", topic)]))
        return {name: entry.value for name, entry in found.items()
                if not own or ConfigSource(entry.source) == ConfigSource.DYNAMIC_TOPIC_CONFIG}

    def configure(self, topic, name, value):
        change = ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET)
        done(self._admin.incremental_alter_configs([ConfigResource("topic", topic, incremental_configs=[change])]))

    def truncate(self, topic, offset):
        done(self._admin.delete_records([confluent.TopicPartition(topic, 0, offset)]))

    def write(self, topic, label, count):
        """Writes to each partition in turn. There are null keys and values, and the last record is ten minutes ahead."""
        now, partitions = int(time.time() * 1000), self.topics()[topic]
        write(self, topic, [{
            "partition": number % partitions, "key": None if number % 7 == 1 else f"{label} {number}",
            "value": None if number % 7 == 2 else f"{label} {number}", "headers": [("label", label), ("label", None)],
            "timestamp": now + 600_000 if number == count - 1 else now - count + number,
        } for number in range(count)], enable_idempotence=True)

    def read(self, topic, group=None):
        """The records of each partition, from the group's offsets or else from the start. A group commits at the end."""
        found, ended = [[] for _ in range(self.topics()[topic])], set()

        def has_all():
            for record in consumer.consume(1000, 0.1):
                if record.error():
                    equal(record.error().name(), "_PARTITION_EOF", "the consumer's error")
                    ended.add(record.partition())
                else:
                    found[record.partition()].append((record.key(), record.value(), record.headers(), record.timestamp()[1]))
            return len(ended) == len(found)
        settings = self.librdkafka(group_id=group or "none", enable_auto_commit=bool(group), enable_partition_eof=True,
                                   auto_offset_reset="earliest")
        with contextlib.closing(confluent.Consumer(settings)) as consumer:
            if group:
                consumer.subscribe([topic])
            else:
                consumer.assign([confluent.TopicPartition(topic, each, confluent.OFFSET_BEGINNING) for each in range(len(found))])
            within(30, has_all, f"{topic} is read to its end in {self.name}")
        return found

    def commit(self, group, topic, offset):
        """Sets the group's offset in partition 0."""
        with contextlib.closing(confluent.Consumer(self.librdkafka(group_id=group))) as consumer:
            consumer.commit(offsets=[confluent.TopicPartition(topic, 0, offset)], asynchronous=False)
