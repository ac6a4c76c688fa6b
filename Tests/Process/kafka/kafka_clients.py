"""Stock Kafka clients, with their defaults but for address and credentials. Usage: kafka_clients.py [CHECK ...]"""

# test:

import asyncio
import contextlib
import json
import sys
import time

import aiokafka
import aiokafka.admin
import confluent_kafka as confluent
import kafka
from confluent_kafka import admin as librdkafka

from harness import checks, servers
from harness.checks import HANG, equal, true
from harness.clients.logclient import Client
from harness.kafka import kafkas
from harness.kafka.kafkaclients import done, member, take, values, write

check = checks.Checks()
# A second member of the same group must get only the second list.
ROUNDS = [[b"%s-%03d" % (name, number) for number in range(60)] for name in (b"early", b"late")]
ALL = ROUNDS[0] + ROUNDS[1]


def failure(call):
    try:
        call()
    except confluent.KafkaException as error:
        return error.args[0]
    raise AssertionError("the call succeeded")


@check
def kcat_lists_produces_and_resumes_in_a_group(cluster):
    cluster.create("kcat", 3)
    listed = json.loads(cluster.kcat("-L", "-J").stdout)
    equal(sorted(broker["name"] for broker in listed["brokers"]), sorted(cluster.bootstrap().split(",")))
    equal([len(topic["partitions"]) for topic in listed["topics"] if topic["topic"] == "kcat"], [3])
    for sent in ROUNDS:
        cluster.kcat("-P", "-t", "kcat", "-K", ":", text=b"".join(b"%s:%s\n" % (value, value) for value in sent))
        equal(sorted(cluster.kcat("-G", "kcat", "-e", "kcat", auto_offset_reset="earliest").stdout.split()), sent)
    equal(sorted(cluster.kcat("-C", "-t", "kcat", "-e", token=cluster.token()).stdout.split()), ALL)
    equal(cluster.kcat("-C", "-t", "kcat", "-p", "0", "-o", "-2", "-e").stdout.split(), values(cluster, "kcat")[-2:])


@check
def confluent_kafka_produces_and_resumes_in_a_group(cluster):
    cluster.create("confluent", 3)
    for sent, idempotent in zip(ROUNDS, (False, True), strict=True):
        reports = write(cluster, "confluent", [{"key": value, "value": value} for value in sent], enable_idempotence=idempotent)
        with member(cluster, "confluent", "confluent") as consumer:
            found = take(consumer, len(sent))
        equal(*({(each.partition(), each.offset()): each.value() for each in side} for side in (found, reports)))
    equal(sorted(values(cluster, "confluent", 3)), ALL)


@check
def confluent_kafka_manages_topics_and_groups(cluster):
    admin, name = librdkafka.AdminClient(cluster.librdkafka()), "managed"
    equal(len(admin.describe_cluster().result(HANG).nodes), 3, "brokers")
    done(admin.create_topics([librdkafka.NewTopic(name, 2, config={"retention.ms": "3600000"})]))
    equal(failure(lambda: done(admin.create_topics([librdkafka.NewTopic(name)]))).name(), "TOPIC_ALREADY_EXISTS")
    change = librdkafka.ConfigEntry("retention.bytes", str(1 << 30), incremental_operation=librdkafka.AlterConfigOpType.SET)
    done(admin.incremental_alter_configs([librdkafka.ConfigResource("topic", name, incremental_configs=[change])]))
    done(admin.create_partitions([librdkafka.NewPartitions(name, 3)]))
    cluster.await_topic(name, 3)
    settings = done(admin.describe_configs([librdkafka.ConfigResource("topic", name)]))
    equal([settings[key].value for key in ("retention.ms", "retention.bytes")], ["3600000", str(1 << 30)])
    write(cluster, name, [{"value": value, "partition": 2} for value in ALL])
    equal(done(admin.delete_records([confluent.TopicPartition(name, 2, 100)])).low_watermark, 100)
    equal(done(admin.list_offsets({confluent.TopicPartition(name, 2): librdkafka.OffsetSpec.earliest()})).offset, 100)
    done(admin.alter_consumer_group_offsets([
        confluent.ConsumerGroupTopicPartitions(name, [confluent.TopicPartition(name, 2, 110)])]))
    with member(cluster, name, name) as consumer:
        equal([message.value() for message in take(consumer, 10)], ALL[110:])
        (only,) = done(admin.describe_consumer_groups([name])).members
        equal(len(only.assignment.topic_partitions), 3, "assigned partitions")
        listed = admin.list_consumer_groups().result(HANG)
        equal(([group.group_id for group in listed.valid].count(name), listed.errors), (1, []), "the list of groups")
    offsets = done(admin.list_consumer_group_offsets([confluent.ConsumerGroupTopicPartitions(name)]))
    equal([(each.partition, each.offset) for each in offsets.topic_partitions], [(2, 120)])
    done(admin.delete_consumer_groups([name]))
    done(admin.delete_topics([name]))
    cluster.await_topic(name, 0)


@check
def confluent_kafka_signs_in_with_oauthbearer(cluster):
    cluster.create("bearer")
    producer = confluent.Producer({
        "bootstrap.servers": cluster.bootstrap(), "ssl.ca.location": cluster.root.ca, "security.protocol": "SASL_SSL",
        "sasl.mechanism": "OAUTHBEARER", "oauth_cb": lambda _: (cluster.token(), time.time() + 3600)})
    producer.produce("bearer", b"signed")
    producer.flush(HANG)
    equal(values(cluster, "bearer"), [b"signed"])


@check
def confluent_kafka_commits_aborts_and_fences_transactions(cluster):
    def begin(producer, value, offset):
        producer.begin_transaction()
        for partition in 0, 1:
            producer.produce("atomic", value, partition=partition)
        equal(producer.flush(HANG), 0, "records without a report")
        producer.send_offsets_to_transaction([confluent.TopicPartition("atomic", 0, offset)], group, HANG)
    cluster.create("atomic", 2)
    old, new = (confluent.Producer(cluster.librdkafka(transactional_id="payments")) for _ in range(2))
    with contextlib.closing(confluent.Consumer(cluster.librdkafka(group_id="atomic"))) as consumer:
        consumer.assign([confluent.TopicPartition("atomic", partition, 0) for partition in (0, 1)])
        group = consumer.consumer_group_metadata()
        for producer, value, offset in (old, b"fenced", 3), (new, b"committed", 1):
            producer.list_topics("atomic", HANG)
            producer.init_transactions(HANG)
            begin(producer, value, offset)
        equal(failure(lambda: old.commit_transaction(HANG)).name(), "_FENCED")
        new.commit_transaction(HANG)
        begin(new, b"aborted", 2)
        new.abort_transaction(HANG)
        equal(consumer.committed([confluent.TopicPartition("atomic", 0)], HANG)[0].offset, 1, "the group's offset")
        equal([message.value() for message in take(consumer, 2)], [b"committed"] * 2)
    equal(values(cluster, "atomic", 2), [b"committed"] * 2)


@check
def aiokafka_commits_and_aborts_transactions(cluster):
    async def run():
        partition, settings = aiokafka.TopicPartition("aio-atomic", 0), cluster.python(token=cluster.token())
        async with aiokafka.AIOKafkaProducer(transactional_id="aio", **settings) as producer:
            for offset, value in enumerate([b"committed", b"aborted"] * 2):
                await producer.begin_transaction()
                await producer.send_and_wait("aio-atomic", value)
                await producer.send_offsets_to_transaction({partition: offset}, "aio-atomic")
                await (producer.commit_transaction() if value == b"committed" else producer.abort_transaction())
        async with aiokafka.AIOKafkaConsumer(group_id="aio-atomic", isolation_level="read_committed", **settings) as consumer:
            consumer.assign([partition])
            equal(await consumer.committed(partition), 2, "the group's offset")
            consumer.seek(partition, 0)
            equal([(await consumer.getone()).offset for _ in range(2)], [0, 2])
    cluster.create("aio-atomic")
    asyncio.run(asyncio.wait_for(run(), 2 * HANG))
    equal(values(cluster, "aio-atomic"), [b"committed"] * 2)


@check
def kafka_python_produces_resumes_and_manages(cluster):
    with contextlib.closing(kafka.KafkaAdminClient(**cluster.python())) as admin:
        admin.create_topics({"python": {"num_partitions": 2, "replication_factor": 3}})
        admin.create_partitions({"python": 3})
        cluster.await_topic("python", 3)
        true("python" in admin.list_topics(), "the topic is listed")
        for sent, settings in zip(ROUNDS, (cluster.python(), cluster.python(token=cluster.token())), strict=True):
            with contextlib.closing(kafka.KafkaProducer(**settings)) as producer:
                for future in [producer.send("python", value, value) for value in sent]:
                    future.get(HANG)
            with contextlib.closing(kafka.KafkaConsumer("python", group_id="python", auto_offset_reset="earliest",
                                                        consumer_timeout_ms=HANG * 1000, **settings)) as consumer:
                equal(sorted(next(consumer).value for _ in sent), sent)
        equal(sum(each.offset for each in admin.list_group_offsets("python")["python"].values()), len(ALL), "committed")
        equal(sorted(values(cluster, "python", 3)), ALL)
        resource = kafka.admin.ConfigResource("topic", "python", {"retention.ms": "7200000"})
        admin.alter_configs([resource])
        equal(Client(cluster.leader()).describe("python@2").config.retention_ms, 7_200_000)
        admin.delete_topics(["python"])
    cluster.await_topic("python", 0)


@check
def aiokafka_produces_resumes_and_manages(cluster):
    async def use(admin):
        await admin.start()
        await admin.create_topics([aiokafka.admin.NewTopic("aio", 2, 3)])
        await admin.create_partitions({"aio": aiokafka.admin.NewPartitions(3)})
        cluster.await_topic("aio", 3)
        true("aio" in await admin.list_topics(), "the topic is listed")
        for sent, settings in zip(ROUNDS, (cluster.python(), cluster.python(token=cluster.token())), strict=True):
            async with aiokafka.AIOKafkaProducer(enable_idempotence=sent is ROUNDS[1], **settings) as producer:
                await asyncio.gather(*[await producer.send("aio", value, value) for value in sent])
            async with aiokafka.AIOKafkaConsumer("aio", group_id="aio", auto_offset_reset="earliest", **settings) as consumer:
                equal(sorted([(await consumer.getone()).value for _ in sent]), sent)
        equal(sum(each.offset for each in (await admin.list_consumer_group_offsets("aio")).values()), len(ALL), "committed")
        equal(sorted(values(cluster, "aio", 3)), ALL)
        await admin.delete_topics(["aio"])

    async def run():
        admin = aiokafka.admin.AIOKafkaAdminClient(**cluster.python())
        try:
            await asyncio.wait_for(use(admin), 2 * HANG)
        finally:
            await admin.close()
    asyncio.run(run())
    cluster.await_topic("aio", 0)


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace), only=sys.argv[1:]))
