"""Kafka's requests that describe and change topics."""

from harness.kafka.rawkafka import error

TOPIC, BROKER = 2, 4
SET, DELETE, APPEND, SUBTRACT = range(4)


def describe(kafka, name, kind=TOPIC, keys=None):
    resource = {"resource_type": kind, "resource_name": name, "configuration_keys": keys}
    answer = kafka.ask("DescribeConfigs", resources=[resource], include_synonyms=True).results[0]
    return error(answer) or {entry.name: entry.value for entry in answer.configs}


def edit(kafka, topic, name, operation, value=None, kind=TOPIC, **fields):
    configs = [{"name": name, "config_operation": operation, "value": value}]
    resource = {"resource_type": kind, "resource_name": topic, "configs": configs}
    return error(kafka.ask("IncrementalAlterConfigs", resources=[resource], **fields).responses[0])


def replace(kafka, topic, values, kind=TOPIC):
    configs = [{"name": name, "value": value} for name, value in values.items()]
    resource = {"resource_type": kind, "resource_name": topic, "configs": configs}
    return error(kafka.ask("AlterConfigs", resources=[resource]).responses[0])


def grow(kafka, topic, count, **fields):
    topics = [{"name": topic, "count": count, "assignments": None}]
    return error(kafka.ask("CreatePartitions", topics=topics, **fields).results[0])


def truncate(kafka, topic, *offsets):
    partitions = [{"partition_index": number, "offset": offset} for number, offset in enumerate(offsets)]
    answer = kafka.ask("DeleteRecords", topics=[{"name": topic, "partitions": partitions}])
    return [error(one) or one.low_watermark for one in answer.topics[0].partitions]
