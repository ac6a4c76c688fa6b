"""Idempotent producers go on when their topic is deleted and created again. Usage: kafka_recreation.py [CHECK ...]"""

import asyncio
import sys

import aiokafka
import confluent_kafka as confluent
import kafka

from harness import checks, servers
from harness.checks import HANG, equal, within
from harness.kafka import kafkas
from harness.kafka.kafkaclients import values

check = checks.Checks()
VALUES = [b"%d" % number for number in range(200)]


def recreate(cluster, topic, partitions=1):
    with cluster.raw() as connection:
        equal(connection.ask("DeleteTopics", topic_names=[topic]).responses[0].error_code, 0)
    cluster.create(topic, partitions)


@check
def librdkafka_goes_on_in_order_also_with_fewer_partitions(cluster):
    cluster.create("c", 4)
    errors = []
    settings = cluster.librdkafka(enable_idempotence=True, batch_num_messages=7, sticky_partitioning_linger_ms=0)
    producer = confluent.Producer(settings)

    def write(**fields):
        for value in VALUES:
            producer.produce("c", value, **fields, on_delivery=lambda error, _: error and errors.append(error))
        equal((producer.flush(HANG), errors), (0, []))
    write()
    recreate(cluster, "c", 4)
    write(partition=0)
    equal(values(cluster, "c"), VALUES)
    recreate(cluster, "c", 1)
    within(15, lambda: len(producer.list_topics("c", HANG).topics["c"].partitions) == 1, "the producer sees one partition")
    write()
    equal(values(cluster, "c"), VALUES)


@check
def kafka_python_goes_on_in_order(cluster):
    cluster.create("python")
    producer = kafka.KafkaProducer(**cluster.python(enable_idempotence=True, batch_size=100))
    try:
        for _ in range(2):
            for future in [producer.send("python", value) for value in VALUES]:
                future.get(HANG)
            equal(values(cluster, "python"), VALUES)
            recreate(cluster, "python")
    finally:
        producer.close()


@check
def aiokafka_goes_on_in_order(cluster):
    async def write():
        async with aiokafka.AIOKafkaProducer(**cluster.python(enable_idempotence=True, max_batch_size=200)) as producer:
            for _ in range(2):
                await asyncio.wait_for(asyncio.gather(*[await producer.send("async", value) for value in VALUES]), HANG)
                equal(values(cluster, "async"), VALUES)
                recreate(cluster, "async")
    cluster.create("async")
    asyncio.run(write())


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as folder:
        sys.exit(check.run(kafkas.cluster(folder), only=sys.argv[1:]))
