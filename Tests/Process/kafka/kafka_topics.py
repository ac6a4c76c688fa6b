"""Administration of topics over the Kafka port, at a follower.

    kafka_topics.py [CHECK ...]
"""

# test:

import sys

from harness import checks, servers
from harness.checks import equal, true
from harness.clients.wholetopics import connect
from harness.kafka import kafkas
from harness.kafka.kafkaclients import stored
from harness.kafka.rawkafka import error
from harness.kafka.topicadmin import APPEND, BROKER, DELETE, SET, SUBTRACT, TOPIC, describe, edit, grow, replace, truncate

check = checks.Checks()
DAY = 86_400


def delete(kafka, *topics):
    return [error(one) for one in kafka.ask("DeleteTopics", topic_names=list(topics)).responses]


@check
def topics_are_created_grown_truncated_and_deleted(_, client, kafka):
    equal([error(kafka.create("a", -1)) for _ in range(2)], [None, "TOPIC_ALREADY_EXISTS"])
    equal([grow(kafka, "a", count) for count in (4, 4, 3, -1, 1001)], [None] + ["INVALID_PARTITIONS"] * 4)
    equal([log.name for log in client.logs("a")], ["a", "a@1", "a@2", "a@3"])
    for log in "a", "a@1":
        client.produce("x", "y", log=log)
    equal(truncate(kafka, "a", 1, -1, 1, -2, 0), [1, 2, *["OFFSET_OUT_OF_RANGE"] * 2, "UNKNOWN_TOPIC_OR_PARTITION"])
    equal(client.describe_log("a").offsets, range(1, 2))
    equal(delete(kafka, "a@1", "a", "none", "default"), ["INVALID_TOPIC", None, "UNKNOWN_TOPIC_OR_PARTITION", "POLICY_VIOLATION"])
    equal(client.logs("a"), [])


@check
def topics_have_kafkas_names_on_all_ports(cluster, client, kafka):
    for name in "n" * 249, "__debezium-heartbeat.db":
        equal(error(kafka.create(name, 11)), None)
        client.produce("x", log=f"{name}@10")
        equal((stored(cluster.leader(), name, 10)[0].value, truncate(kafka, name, 0), delete(kafka, name)), (b"x", [0], [None]))


@check
def refused_and_validated_requests_change_nothing(cluster, client, kafka):
    client.create_log("b", partitions=1)
    client.create_log("plain")
    before = client.logs()
    equal([error(kafka.create(name)) for name in ("", "b@1", "__consumer_offsets", "b" * 250, "é")], ["INVALID_TOPIC"] * 5)
    equal([error(kafka.create("new", 0)), error(kafka.create("new", 1001)), grow(kafka, "plain", 2)], ["INVALID_PARTITIONS"] * 3)
    for name, value in [("x" * 32_000, "1"), ("retention.ms", "-2"), ("retention.ms", "1 000"), ("retention.ms", None),
                        ("cleanup.policy", "keep"), ("message.timestamp.type", "Now")]:
        answer = kafka.create("new", 1, {name: value})
        equal((error(answer), name[:100] in answer.error_message), ("INVALID_CONFIG", True))
    topics = [{"name": name, "num_partitions": 1, "replication_factor": 3} for name in ("new", "b")]
    answer = kafka.ask("CreateTopics", topics=topics, validate_only=True)
    equal([error(one) for one in answer.topics], [None, "TOPIC_ALREADY_EXISTS"])
    equal([grow(kafka, "b", 2, validate_only=True), edit(kafka, "b", "retention.ms", SET, "5", validate_only=True)], [None] * 2)
    equal(edit(kafka, "1", "num.partitions", SET, "5", BROKER), "INVALID_REQUEST")
    with cluster.raw(who="alice") as alice:
        equal([error(alice.create("new")), grow(alice, "b", 2), *delete(alice, "b"), *truncate(alice, "b", 0),
               describe(alice, "b"), describe(alice, "none"), replace(alice, "b", {}), edit(alice, "b", "segment.ms", SET, "5")],
              ["TOPIC_AUTHORIZATION_FAILED"] * 8)
        equal(describe(alice, "1", BROKER), "CLUSTER_AUTHORIZATION_FAILED")
    equal([(log.name, log.labels, log.retention_seconds) for log in client.logs()], [(log.name, {}, DAY) for log in before])


@check
def repeated_changes_in_one_request_are_refused(_, client, kafka):
    def expect(answers):
        equal([error(one) for one in answers], ["INVALID_REQUEST", None, "INVALID_REQUEST"])
    names = ["twice", "once", "twice"]
    topics = [{"name": name, "num_partitions": 2, "replication_factor": -1} for name in names]
    expect(kafka.ask("CreateTopics", topics=topics).topics)
    equal(error(kafka.create("twice", 2)), None)
    resources = [{"resource_type": TOPIC, "resource_name": name} for name in names]
    edits = [{**one, "configs": [{"name": "segment.ms", "value": "5"}]} for one in resources]
    for api in "AlterConfigs", "IncrementalAlterConfigs":
        expect(kafka.ask(api, resources=edits).responses)
    equal([error(one) for one in kafka.ask("DescribeConfigs", resources=resources).results], [None] * 3)
    expect(kafka.ask("CreatePartitions", topics=[{"name": name, "count": 3, "assignments": None} for name in names]).results)
    partitions = [{"partition_index": number, "offset": 0} for number in (0, 1, 0)]
    expect(kafka.ask("DeleteRecords", topics=[{"name": "once", "partitions": partitions}]).topics[0].partitions)
    expect(kafka.ask("DeleteTopics", topic_names=names).responses)
    equal([log.labels for log in client.logs("twice")], [{}, {}])


@check
def retention_acts_only_with_the_policy_delete(_, client, kafka):
    def state():
        found = describe(kafka, "c")
        return found["cleanup.policy"], found["retention.ms"], client.describe_log("c@1").retention_seconds
    equal(error(kafka.create("c", 2, {"cleanup.policy": "compact", "retention.ms": "5000", "retention.bytes": "-1"})), None)
    equal(state(), ("compact", "5000", None))
    equal((edit(kafka, "c", "cleanup.policy", APPEND, "delete"), state()), (None, ("compact,delete", "5000", 5)))
    equal((edit(kafka, "c", "cleanup.policy", SUBTRACT, "delete"), state()), (None, ("compact", "5000", None)))
    equal((edit(kafka, "c", "retention.ms", DELETE), state()), (None, ("compact", f"{DAY}000", None)))
    client.update_log("c", retention_seconds=9)
    equal(state(), ("compact,delete", "9000", 9))
    equal((replace(kafka, "c", {}), state()), (None, ("delete", f"{DAY}000", DAY)))
    equal((edit(kafka, "c", "cleanup.policy", SUBTRACT, "delete"), state()), (None, ("", f"{DAY}000", None)))
    equal((edit(kafka, "c", "retention.ms", SET, "5000"), state()), (None, ("", "5000", None)))
    equal((edit(kafka, "c", "cleanup.policy", APPEND, "delete"), state()), (None, ("delete", "5000", 5)))
    for policy in "compact", "":
        equal((edit(kafka, "c", "cleanup.policy", SET, policy), state()), (None, (policy, "5000", None)))
        equal(client.describe_log("c").compacts, bool(policy))
    client.update_log("c", retention_seconds=9)
    equal(state(), ("delete", "9000", 9))


@check
def a_compacted_topic_inherits_the_retention_only_if_it_asks_for_deletion(_, client, kafka):
    def state(topic):
        return describe(kafka, topic)["cleanup.policy"], client.describe_log(topic).retention_seconds
    equal((error(kafka.create("both", 1, {"cleanup.policy": "compact,delete"})), state("both")), (None, ("compact,delete", DAY)))
    client.create_log("native", compact=True)
    equal(state("native"), ("compact", None))
    client.update_log("native", retention_bytes=1 << 30)
    equal((state("native"), describe(kafka, "native")["retention.ms"]), (("compact,delete", None), "-1"))
    equal((edit(kafka, "native", "segment.bytes", SET, "9000000"), state("native")), (None, ("compact,delete", None)))


@check
def a_description_can_be_sent_back_with_changes(_, client, kafka):
    client.create_log("e", labels={"team": "x"})
    for topic in "e", "default":
        wanted = {**describe(kafka, topic), "retention.bytes": "9000000", "segment.ms": "5"}
        equal((replace(kafka, topic, wanted), describe(kafka, topic)), (None, wanted))
        equal(client.describe_log(topic).retention_bytes, 9_000_000)
    true({"team": "x", "kafka:segment.ms": "5"}.items() <= client.describe_log("e").labels.items(), "the labels differ")
    equal(edit(kafka, "e", "retention.ms", SET, str(2**63 - 1)), None)
    equal(describe(kafka, "e", keys=["retention.ms", "none"]), {"retention.ms": str(2**63 - 1)})
    equal(client.describe_log("e").retention_seconds, None)
    broker = describe(kafka, "1", BROKER)
    true({"log.retention.ms": f"{DAY}000", "default.replication.factor": "3"}.items() <= broker.items(), f"{broker}")


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, "--logs-retention-age", "1d", rules="p, alice, *, consume\np, alice, *, produce")
        follower = next(node for node in cluster.nodes if node is not cluster.leader())
        with connect(cluster) as client, cluster.raw(follower) as kafka:
            return check.run(cluster, client, kafka, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
