"""Kafka's requests that describe and delete groups."""

from harness.kafka.rawkafka import error


def describe(connection, group):
    return connection.ask("DescribeGroups", groups=[group]).groups[0]


def listed(connection):
    return [group.group_id for group in connection.ask("ListGroups").groups]


def delete(connection, group):
    return error(connection.ask("DeleteGroups", groups_names=[group]).results[0])


def delete_offset(connection, group, topic, partition=0):
    answer = connection.ask("OffsetDelete", group_id=group,
                            topics=[{"name": topic, "partitions": [{"partition_index": partition}]}])
    return error(answer) or error(answer.topics[0].partitions[0])
