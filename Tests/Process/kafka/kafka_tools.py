"""What Kafka's tools ask: the cluster, its folders and rules, and requests without a meaning here.

    kafka_tools.py [CHECK ...]
"""

import struct
import sys

from harness import checks, servers
from harness.checks import equal, true, within
from harness.kafka import kafkas, rawkafka
from harness.kafka.kafkamembers import Member
from harness.kafka.kafkausers import ALTER_CONFIGS, DESCRIBE_CONFIGS
from harness.kafka.rawkafka import batch, error
from harness.kafka.samples import kind_of, sample
from harness.kafka.topicadmin import BROKER, SET, describe, edit, replace

check = checks.Checks()
RULES = """p, writers, orders-*, produce
p, writers, orders-audit, produce, deny
g, alice, writers
p, alice, billing, group
p, alice, orders-eu, consume
p, payer, pay-*, transaction
p, watcher, default, cluster.read
p, watcher, orders-eu, describe"""
READ, WRITE, DELETE, DESCRIBE, IDEMPOTENT_WRITE = 3, 4, 6, 8, 12
TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID = 2, 3, 4, 5
ANY, MATCH, LITERAL, PREFIXED = range(1, 5)
DENY, ALLOW = 2, 3
# The newest version that is answered, and the error of the request or its first item.
DECLINED = {
    "AlterReplicaLogDirs": (2, 57),
    "ElectLeaders": (2, 84), "AlterPartitionReassignments": (1, 42), "ListPartitionReassignments": (0, 0),
    "DescribeClientQuotas": (1, 0), "AlterClientQuotas": (1, 42), "UpdateFeatures": (1, 42),
    "DescribeTopicPartitions": (0, 35)}


def rules(kafka, **fields):
    answer = kafka.ask("DescribeAcls", **{
        "resource_type_filter": ANY, "resource_name_filter": None, "pattern_type_filter": ANY, "principal_filter": "User:alice",
        "host_filter": None, "operation": ANY, "permission_type": ANY, **fields})
    return error(answer) or {(one.resource_type, one.resource_name, one.pattern_type, rule.operation, rule.permission_type)
                             for one in answer.resources for rule in one.acls}


def first_error(value):
    if isinstance(value, dict):
        own = (number for name, number in value.items() if name.endswith("error_code") and number)
        return next(own, 0) or first_error(list(value.values()))
    return next(filter(None, map(first_error, value)), 0) if isinstance(value, list) else 0


@check
def a_request_without_a_meaning_gets_an_answer_in_each_version(cluster):
    with cluster.raw() as kafka:
        for api, (newest, expected) in DECLINED.items():
            for version in range(newest + 1):
                request = sample(kind_of(f"{api}Request"), version, [])
                request.with_header(7, "tests")
                kafka.socket.sendall(request.encode(header=True, framed=True))
                frame = kafka.frame()
                answer = request.header.get_response_class().decode(frame, header=True)
                equal(first_error(answer.to_dict()), expected, f"the error of {api} {version}")
                equal(len(answer.encode(header=True)), len(frame), f"the size of {api} {version}")
        listed = {one.api_key: one.max_version for one in kafka.ask("ApiVersions").api_keys}
        equal({api: listed[kind_of(f"{api}Request").API_KEY] for api in rawkafka.NEWEST}, rawkafka.NEWEST)
        equal((listed[68], listed[69]), (1, 1), "the versions of ConsumerGroupHeartbeat and ConsumerGroupDescribe")


@check
def members_of_share_and_streams_groups_get_an_error(cluster: kafkas.Cluster) -> None:
    with cluster.raw() as kafka:
        listed = {one.api_key: one.max_version for one in kafka.ask("ApiVersions").api_keys}
        for key, reason in (76, b"no share groups"), (88, b"no streams groups"):
            kafka.socket.sendall(struct.pack(">ihhihb", 11, key, listed[key], 7, -1, 0))
            frame = kafka.frame()
            equal((struct.unpack_from(">ibih", frame), reason in frame), ((7, 0, 0, 35), True))


@check
def each_server_describes_the_quorum(cluster: kafkas.Cluster) -> None:
    for version, node in enumerate(cluster.nodes):
        with cluster.raw(node, "watcher") as watcher:
            def once_level(version: int = version) -> object:
                found = watcher.quorum(version).topics[0].partitions[0]
                return [one.log_end_offset for one in found.current_voters] == [found.high_watermark] * 3 and found
            before = within(15, once_level, "no voter lags")
            equal((before.leader_id, before.observers), (watcher.ask("Metadata", topics=[]).controller_id, []))
            cluster.create(f"entry-{version}")
            true(within(15, once_level, "no voter lags").high_watermark > before.high_watermark, "the high watermark stays")
    with cluster.raw() as root, cluster.raw(who="alice") as alice:
        equal({one.listeners[0].port for one in root.quorum().nodes}, {node.kafka_port for node in cluster.nodes})
        equal(error(root.quorum(topic="default")), "UNKNOWN_TOPIC_OR_PARTITION")
        equal(error(alice.quorum()), "CLUSTER_AUTHORIZATION_FAILED")


@check
def the_cluster_and_its_topics_name_the_callers_operations(cluster):
    cluster.create("orders-eu")
    with cluster.raw(who="alice") as alice:
        about = alice.ask("DescribeCluster", include_cluster_authorized_operations=True)
        known = alice.ask("Metadata", topics=[{"name": "orders-eu"}], include_topic_authorized_operations=True)
        equal((about.cluster_id, about.controller_id, len(about.brokers)), (known.cluster_id, known.controller_id, 3))
        equal((about.authorized_operations, known.topics[0].authorized_operations), ({IDEMPOTENT_WRITE}, {READ, WRITE, DESCRIBE}))


@check
def rules_are_listed_for_those_who_may_check_them(cluster):
    writes = {(TOPIC, "orders-", PREFIXED, WRITE, ALLOW), (TOPIC, "orders-audit", LITERAL, WRITE, DENY)}
    reads = {(TOPIC, "orders-eu", LITERAL, READ, ALLOW)}
    with cluster.raw(who="watcher") as watcher, cluster.raw(who="alice") as alice:
        equal(rules(alice), "CLUSTER_AUTHORIZATION_FAILED")
        equal(rules(watcher), writes | reads | {(GROUP, "billing", LITERAL, one, ALLOW)
                                                for one in (READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS)})
        equal(rules(watcher, resource_name_filter="orders-audit", pattern_type_filter=MATCH), writes)
        equal(rules(watcher, resource_type_filter=TOPIC, operation=READ), reads)
        equal(rules(watcher, permission_type=DENY, pattern_type_filter=PREFIXED), set())
        equal(rules(watcher, principal_filter="User:watcher", resource_type_filter=CLUSTER, operation=DESCRIBE),
              {(CLUSTER, "kafka-cluster", LITERAL, DESCRIBE, ALLOW)})
        equal(rules(watcher, principal_filter="User:payer"),
              {(TRANSACTIONAL_ID, "pay-", PREFIXED, one, ALLOW) for one in (WRITE, DESCRIBE)})


@check
def a_server_names_its_folder_and_settings(cluster):
    cluster.create("hidden")
    with cluster.raw() as root, cluster.raw(who="watcher") as watcher, cluster.raw(who="alice") as alice:
        root.create("orders-eu")
        root.produce("orders-eu", batch(bytes(5000)))
        equal(error(alice.ask("DescribeLogDirs", topics=None)), "CLUSTER_AUTHORIZATION_FAILED")
        (folder,) = watcher.ask("DescribeLogDirs", topics=None).results
        equal((folder.log_dir, [topic.name for topic in folder.topics]), (str(cluster.leader().data), ["orders-eu"]))
        true(5000 < folder.topics[0].partitions[0].partition_size < 6000 < folder.usable_bytes <= folder.total_bytes, f"{folder}")
        number, node = str(root.ask("Metadata", topics=[]).controller_id), cluster.leader()
        expected = {"node.id": number, "auto.create.topics.enable": "false", "message.max.bytes": "2097152",
                    "min.insync.replicas": "2", "offsets.retention.minutes": "120", "transaction.max.timeout.ms": "3600000",
                    "advertised.listeners": f"KAFKA://{node.host}:{node.kafka_port}"}
        equal(describe(root, number, BROKER, keys=list(expected)), expected)


@check
def resources_with_settings_are_listed_by_rights(cluster: kafkas.Cluster) -> None:
    def listed(kafka: rawkafka.Connection, *kinds: int) -> object:
        answer = kafka.ask("ListConfigResources", resource_types=list(kinds))
        return error(answer) or sorted((one.resource_type, one.resource_name) for one in answer.config_resources)
    with cluster.raw() as root, cluster.raw(who="watcher") as watcher, cluster.raw(who="alice") as alice:
        root.create("orders-eu")
        equal(listed(watcher), [(TOPIC, "orders-eu"), *((kind, number) for kind in (BROKER, 8) for number in "123")])
        equal(listed(watcher, TOPIC, TOPIC), [(TOPIC, "orders-eu")])
        true((TOPIC, "default") in listed(root, TOPIC), "a topic is missing")
        equal([listed(root, TOPIC, 3), listed(alice)], ["UNSUPPORTED_VERSION", "CLUSTER_AUTHORIZATION_FAILED"])
        equal(error(alice.ask("ListConfigResources", 0)), None)


@check
def the_settings_of_a_group_are_changed_through_any_server(cluster: kafkas.Cluster) -> None:
    beat, session, kind = "consumer.heartbeat.interval.ms", "consumer.session.timeout.ms", 32
    leader = cluster.leader()
    one, other = (node for node in cluster.nodes if node is not leader)
    cluster.client("group", "create", "native", "default")
    with cluster.raw(one, who="alice") as alice, cluster.raw(other) as root, cluster.raw(who="watcher") as watcher:
        equal([describe(alice, name, kind) for name in ("busy", "")], ["GROUP_AUTHORIZATION_FAILED", "INVALID_REQUEST"])
        for bad in (session, SET, "2999"), (session, SET, "soon"), (session, 2, "5000"), (beat, SET, "45000"), ("x", SET, "1"):
            equal(edit(alice, "billing", *bad, kind), "INVALID_CONFIG", f"the error of {bad}")
        equal(edit(root, "native", session, SET, "6000", kind), "POLICY_VIOLATION")
        equal(edit(alice, "billing", session, SET, "6000", kind, validate_only=True), None)
        equal(describe(root, "billing", kind), {beat: "5000", session: "45000"})
        for change, times in [((session, SET, "6000"), ("2000", "6000")), ((beat, SET, "4000"), ("4000", "6000")),
                              ((session, 1, None), ("4000", "45000"))]:
            equal((edit(alice, "billing", *change, kind), tuple(describe(root, "billing", kind).values())), (None, times))
        equal(replace(alice, "billing", {session: "60000"}, kind), None)
        resource = {"resource_type": kind, "resource_name": "billing", "configuration_keys": None}
        equal([(each.value, each.config_source) for each in root.ask("DescribeConfigs", resources=[resource]).results[0].configs],
              [("5000", 5), ("60000", 8)])
        equal([[each.resource_name for each in kafka.ask("ListConfigResources", resource_types=[kind]).config_resources]
               for kafka in (root, watcher)], [["billing"], []])
    with cluster.raw() as root:
        equal(error(root.ask("DeleteGroups", groups_names=["billing"]).results[0]), None)
        equal(describe(root, "billing", kind)[session], "45000")


@check
def no_offset_awaits_an_upload(cluster: kafkas.Cluster) -> None:
    with cluster.raw() as root:
        equal([(error(one), one.offset) for one in (root.list_offset("default", time, version=11) for time in (-6, -7))],
              [(None, -1), ("UNSUPPORTED_VERSION", -1)])


@check
def groups_are_listed_by_state_and_asked_about_together(cluster):
    cluster.create("orders")
    with cluster.raw() as root, cluster.raw(who="alice") as alice:
        Member(cluster, "busy").enter()
        equal(error(root.commit("billing", "orders", 0)), None)
        for fields, expected in [({}, {"busy": "Stable", "billing": "Empty"}),
                                 ({"states_filter": ["stable"]}, {"busy": "Stable"}),
                                 ({"types_filter": ["Consumer"]}, {})]:
            equal({one.group_id: one.group_state for one in root.ask("ListGroups", **fields).groups}, expected)
        found = alice.ask("FindCoordinator", 6, coordinator_keys=["busy", "billing"]).coordinators
        equal([(one.key, error(one), one.port > 0) for one in found],
              [("busy", "GROUP_AUTHORIZATION_FAILED", False), ("billing", None, True)])
        groups = [{"group_id": name, "topics": None} for name in ("busy", "billing", "billing")]
        for kafka, expected in (root, [(None, 0), (None, 1)]), (alice, [("GROUP_AUTHORIZATION_FAILED", 0), (None, 0)]):
            equal([(error(one), len(one.topics)) for one in kafka.ask("OffsetFetch", 9, groups=groups).groups], expected)


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        flags = "--logs-max-record-bytes", "2MiB", "--kafka-offset-retention", "2h"
        sys.exit(check.run(kafkas.cluster(workspace, *flags, rules=RULES), only=sys.argv[1:]))
