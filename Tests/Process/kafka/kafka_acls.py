"""Kafka's ACLs: how they are stored, listed and removed, and what each allows. Usage: kafka_acls.py [CHECK ...]"""

import concurrent.futures
import sys
from typing import Any

import confluent_kafka as confluent
import grpc

from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients import stubs
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas, kafkausers as k
from harness.kafka.kafkaclients import member, take, values, write
from harness.kafka.kafkamembers import Member
from harness.kafka.kafkausers import ANY, CLUSTER, GROUP, TOPIC, acl, change, closes, create_user, grant, log_in
from harness.kafka.rawkafka import Connection, batch, error
from harness.kafka.topicadmin import SET, describe, edit

check = checks.Checks()
RULES = "p, alice, orders, consume\np, named, app:1, group\np, named, app%3A2, group"


def follower(cluster: kafkas.Cluster) -> clusters.Node:
    return cluster.nodes[cluster.nodes.index(cluster.leader()) - 1]


def matching(principal: str | None, **more: Any) -> dict[str, Any]:
    return {"resource_type_filter": ANY, "resource_name_filter": None, "pattern_type_filter": ANY,
            "principal_filter": principal, "host_filter": None, "operation": ANY, "permission_type": ANY, **more}


def listed(admin: Connection, principal: str) -> list[dict[str, Any]]:
    answer = admin.ask("DescribeAcls", **matching(principal))
    equal(error(answer), None)
    return [acl("", each.operation, one.resource_type, one.resource_name, resource_pattern_type=one.pattern_type,
                principal=each.principal, permission_type=each.permission_type) for one in answer.resources for each in one.acls]


def remove(admin: Connection, principal: str, **more: Any) -> Any:
    return admin.ask("DeleteAcls", filters=[matching(principal, **more)]).filter_results[0]


def allowed(answers: dict[str, Any]) -> set[str]:
    """The names of those that have succeeded. The others must be denials."""
    equal({name: code for name, one in answers.items() if (code := error(one)) and "AUTHORIZATION" not in code}, {})
    return {name for name, one in answers.items() if not error(one)}


@check
def acls_are_listed_as_created_and_removed_on_any_server(cluster: kafkas.Cluster) -> None:
    acls = [acl("ann", k.ALL, TOPIC, "*"), acl("ann", k.READ, TOPIC, "a-", resource_pattern_type=k.PREFIXED),
            acl("ann", k.WRITE, TOPIC, "b", permission_type=k.DENY), acl("ann", k.READ, GROUP, "log:é %41*"),
            acl("ann", k.DESCRIBE, CLUSTER, "kafka-cluster"), acl("ann", k.WRITE, k.TRANSACTIONAL_ID, "pay/1")]
    with cluster.raw(follower(cluster)) as root, cluster.raw(who="alice") as alice:
        grant(root, *acls, *acls)
        equal([error(alice.ask("CreateAcls", creations=acls).results[0]), error(remove(alice, "User:ann"))],
              ["CLUSTER_AUTHORIZATION_FAILED"] * 2)
        equal(error(remove(root, "User:ann", operation=0)), "INVALID_REQUEST")
        equal(listed(root, "User:ann"), acls)
        gone = remove(root, "User:ann", resource_name_filter="a-1", pattern_type_filter=k.MATCH)
        equal((error(gone), [one.resource_name for one in gone.matching_acls]), (None, ["*", "a-"]))
        equal(listed(root, "User:ann"), acls[2:])
        equal((error(remove(root, "User:ann")), listed(root, "User:ann")), (None, []))


@check
def what_cannot_be_expressed_is_refused_with_its_request(cluster: kafkas.Cluster) -> None:
    good = acl("ben", k.READ, TOPIC, "orders")
    with cluster.raw() as root:
        for field, value, cause in [
                ("host", "127.0.0.1", "host"), ("principal", "User:*", "all clients"), ("principal", "Group:x", "User:NAME"),
                ("principal", "User:CN=x", "Certificate:NAME"), ("principal", "Certificate:user:x", "User:NAME"),
                ("principal", "User:alice", "ambiguous"), ("principal", "User:ANONYMOUS", "ambiguous"),
                ("resource_name", "a*", "prefixed"), ("resource_name", "log:a", "no topic"), ("resource_name", "", "1 to"),
                ("resource_type", 6, "topics, groups"), ("resource_type", CLUSTER, "operations on a Cluster"),
                ("resource_pattern_type", k.MATCH, "pattern"), ("permission_type", ANY, "Allow or Deny")]:
            results = root.ask("CreateAcls", creations=[good, good | {field: value}]).results
            equal([(error(one), cause in one.error_message) for one in results],
                  [("OPERATION_NOT_ATTEMPTED", True), ("INVALID_REQUEST", True)], f"{results}")
        for principal in "Certificate:temp-*", "User:token:*":
            results = root.ask("CreateAcls", creations=[good, good | {"principal": principal}]).results
            equal([(error(one), "star" in one.error_message) for one in results], [("INVALID_REQUEST", True)] * 2)
        equal(listed(root, "User:ben"), [])


@check
def a_denial_for_a_certificate_spares_the_user_and_may_have_a_star(cluster: kafkas.Cluster) -> None:
    with cluster.raw() as root, cluster.raw(who="kay") as certified, cluster.raw(who=None) as user:
        create_user(root, "kay", (k.READ, TOPIC, "*"))
        equal(log_in(user, "kay"), None)
        grant(root, acl("", k.READ, TOPIC, "*", principal="Certificate:kay"),
              acl("", k.READ, TOPIC, "orders", principal="Certificate:kay", permission_type=k.DENY),
              acl("", k.READ, TOPIC, "default", principal="Certificate:ka*", permission_type=k.DENY))
        equal(allowed({"user": user.fetch("orders"), "exact": certified.fetch("orders"), "star": certified.fetch("default")}),
              {"user"})
        equal((error(remove(root, "Certificate:ka*")), error(certified.fetch("default"))), (None, None))


@check
def other_rules_are_listed_and_only_removed_whole(cluster: kafkas.Cluster) -> None:
    with cluster.raw() as root:
        equal(listed(root, "User:alice"), [acl("alice", k.READ, TOPIC, "orders")])
        change(cluster, "CreateUser", name="alice", password="p",
               grant=[pb.AccessRule(subject="user:alice", object="own", action="read")])
        for principal, cause in ("Certificate:alice", "acl.policy, line"), ("User:alice", "acl revoke"):
            kept = remove(root, principal, operation=k.READ)
            equal((error(kept), error(kept.matching_acls[0]), cause in kept.error_message), (*["POLICY_VIOLATION"] * 2, True))
        equal(listed(root, "User:alice"), [acl("alice", one, TOPIC, "own") for one in (k.READ, k.DESCRIBE, k.DESCRIBE_CONFIGS)])
        equal((error(remove(root, "User:alice")), listed(root, "User:alice")), (None, []))


@check
def each_operation_on_a_topic_allows_only_its_requests(cluster: kafkas.Cluster) -> None:
    def attempts(topic: str) -> set[str]:
        resource = {"resource_type": TOPIC, "resource_name": topic}
        return allowed({
            "describe": user.ask("Metadata", topics=[{"name": topic}]).topics[0], "ends": user.list_offset(topic),
            "fetch": user.fetch(topic), "commit": user.commit("any", topic, 0), "produce": user.produce(topic, batch(b"v")),
            "settings": far.ask("DescribeConfigs", resources=[resource | {"configuration_keys": None}]).results[0],
            "retain": far.ask("IncrementalAlterConfigs", resources=[
                resource | {"configs": [{"name": "retention.ms", "value": "3600000"}]}]).responses[0],
            "grow": far.ask("CreatePartitions", topics=[{"name": topic, "count": 2, "assignments": None}]).results[0],
            "truncate": far.ask("DeleteRecords", topics=[
                {"name": topic, "partitions": [{"partition_index": 0, "offset": 0}]}]).topics[0].partitions[0],
            "delete": far.ask("DeleteTopics", topic_names=[topic]).responses[0]})
    seen = {"describe", "ends"}
    own = {k.READ: {"fetch", "commit"}, k.WRITE: {"produce"}, k.DELETE: {"truncate", "delete"}, k.ALTER: {"grow"},
           k.DESCRIBE: seen, k.DESCRIBE_CONFIGS: {"settings"}, k.ALTER_CONFIGS: {"retain"}}
    with cluster.raw() as root, cluster.raw(who=None) as user, cluster.raw(follower(cluster), None) as far:
        create_user(root, "tom", (k.READ, GROUP, "any"))
        equal((log_in(user, "tom"), log_in(far, "tom")), (None, None))
        for operation, requests in own.items():
            only, but = f"only-{operation}", f"but-{operation}"
            equal((error(root.create(only)), error(root.create(but))), (None, None))
            grant(root, acl("tom", operation, TOPIC, only), acl("tom", k.ALL, TOPIC, but),
                  acl("tom", operation, TOPIC, but, permission_type=k.DENY))
            if operation <= k.DESCRIBE:
                (found,) = user.ask("Metadata", topics=[{"name": only}], include_topic_authorized_operations=True).topics
                equal(found.authorized_operations, {operation, k.DESCRIBE})
            equal(attempts(only), requests | (seen if operation <= k.DESCRIBE else {"settings"}), only)
            equal(attempts(but), set().union(*own.values()) - requests, but)


@check
def each_operation_on_a_group_allows_only_its_requests(cluster: kafkas.Cluster) -> None:
    with cluster.raw() as root, cluster.raw(who="gus") as gus:
        grant(root, acl("", k.READ, TOPIC, "orders", principal="Certificate:gus"))
        for operation, requests in (k.DESCRIBE, set()), (k.READ, {"commit"}), (k.DELETE, {"forget", "delete"}):
            group = f"g:{operation}"
            equal([error(root.commit(group, "orders", 0, partition)) for partition in (0, 1)], [None, None])
            grant(root, acl("", operation, GROUP, group, principal="Certificate:gus"))
            (found,) = gus.ask("DescribeGroups", groups=[group], include_authorized_operations=True).groups
            equal((found.authorized_operations, gus.committed(group, "orders").committed_offset), ({operation, k.DESCRIBE}, 0))
            equal(allowed({
                "commit": gus.commit(group, "orders", 0), "another": gus.commit("another", "orders", 0),
                "forget": gus.ask("OffsetDelete", group_id=group,
                                  topics=[{"name": "orders", "partitions": [{"partition_index": 0}]}]),
                "delete": gus.ask("DeleteGroups", groups_names=[group]).results[0]}), requests, group)
            Member(cluster, group, who="gus").join(None if operation == k.READ else "GROUP_AUTHORIZATION_FAILED", version=3)
    with stubs.channel(cluster.leader().address, cluster.credentials("gus")) as channel:
        stubs.expect(lambda: stubs.log_pb2_grpc.CursorsStub(channel).CommitCursor(pb.CommitCursorRequest(log="orders", name="c")),
                     grpc.StatusCode.PERMISSION_DENIED)


@check
def the_settings_of_a_group_have_their_own_operations(cluster: kafkas.Cluster) -> None:
    leader, denied = cluster.leader(), "GROUP_AUTHORIZATION_FAILED"
    with cluster.raw() as root, cluster.raw(next(node for node in cluster.nodes if node is not leader), who="gus") as gus:
        grant(root, acl("", k.ALTER_CONFIGS, GROUP, f"set-{k.ALL}", principal="Certificate:gus", permission_type=k.DENY))
        for operation, expected in [(k.READ, (False, denied)), (k.DESCRIBE_CONFIGS, (True, denied)),
                                    (k.ALTER_CONFIGS, (True, None)), (k.ALL, (True, denied))]:
            group = f"set-{operation}"
            grant(root, acl("", operation, GROUP, group, principal="Certificate:gus"))
            equal((describe(gus, group, 32) != denied, edit(gus, group, "consumer.session.timeout.ms", SET, "9000", 32)),
                  expected, group)


@check
def describe_changes_neither_transactions_nor_the_cluster(cluster: kafkas.Cluster) -> None:
    with cluster.raw() as root, cluster.raw(who=None) as user:
        create_user(root, "dan", (k.DESCRIBE, k.TRANSACTIONAL_ID, "t"), (k.DESCRIBE, CLUSTER, "kafka-cluster"))
        equal(log_in(user, "dan"), None)
        start = {"transactional_id": "t", "transaction_timeout_ms": 60_000}
        equal(error(root.ask("InitProducerId", **start)), None)
        equal(allowed({
            "transaction": user.ask("DescribeTransactions", transactional_ids=["t"]).transaction_states[0],
            "fence": user.ask("InitProducerId", **start), "remove": remove(user, "User:dan"),
            "acls": user.ask("DescribeAcls", **matching(None)), "users": user.ask("DescribeUserScramCredentials"),
            "settings": user.ask("DescribeConfigs", resources=[{"resource_type": 4, "resource_name": "1"}]).results[0]}),
            {"transaction", "acls", "users"})
        equal(user.ask("DescribeCluster", include_cluster_authorized_operations=True).authorized_operations, {k.DESCRIBE})


@check
def the_usual_acls_suffice_for_a_transactional_copy(cluster: kafkas.Cluster) -> None:
    login = {"who": "copier", "token": k.PASSWORD, "sasl_mechanism": "SCRAM-SHA-512"}
    cluster.create("copies")
    write(cluster, "orders", [{"value": b"paid", "partition": 0}])
    with cluster.raw() as root:
        create_user(root, "copier", (k.READ, TOPIC, "orders"), (k.READ, GROUP, "copy:1"), (k.WRITE, TOPIC, "copies"),
                    (k.WRITE, k.TRANSACTIONAL_ID, "copy 1"))
        producer = confluent.Producer(cluster.librdkafka(transactional_id="copy 1", **login))
        producer.list_topics("copies", HANG)
        producer.init_transactions(HANG)
        with member(cluster, "orders", "copy:1", enable_auto_commit=False, **login) as consumer:
            producer.begin_transaction()
            producer.produce("copies", take(consumer, 1)[0].value())
            producer.send_offsets_to_transaction(
                [confluent.TopicPartition("orders", 0, 1)], consumer.consumer_group_metadata(), HANG)
            producer.commit_transaction(HANG)
        equal((values(cluster, "copies"), root.committed("copy:1", "orders").committed_offset), ([b"paid"], 1))


@check
def the_file_names_any_group_and_a_denial_its_object(cluster: kafkas.Cluster) -> None:
    long = "t" * 249
    with cluster.raw() as root, cluster.raw(who="named") as named:
        equal(allowed({name: named.ask("FindCoordinator", key=name) for name in ("app:1", "app:2", "app:3", "app%3A1")}),
              {"app:1", "app:2"})
        Member(cluster, "app:1", who="named").join("GROUP_AUTHORIZATION_FAILED")
        equal(error(root.commit("app:2", "orders", 0)), None)
        equal(allowed({"delete": named.ask("DeleteGroups", groups_names=["app:2"]).results[0],
                       "fetch": named.fetch(long)}), set())
    leader = cluster.leader()
    for denial in "group to app%3A3", "consume to orders", "cursor to orders", f"consume to {long}":
        within(5, lambda text=denial: f"named not permitted to {text}" in leader.log(), f"the log has {denial}")


@check
def a_server_that_may_lack_a_change_is_named_and_refuses_nobody_for_good(cluster: kafkas.Cluster) -> None:
    behind = follower(cluster)
    with cluster.raw() as root:
        create_user(root, "early")
        grant(root, acl("", k.READ, TOPIC, "orders", principal="Certificate:stored"))
        behind.kill()
        (result,) = root.ask("AlterUserScramCredentials", upsertions=[k.credential("late")]).results
        equal(error(result), "UNKNOWN")
        true("is stored" in result.error_message and behind.id in result.error_message, result.error_message)
    for node in cluster.up():
        node.kill()
    cluster.start([behind])

    def attempt(name: str, mechanism: str) -> None:
        with cluster.raw(behind, None) as connection:
            closes(log_in, connection, name, mechanism=mechanism)
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        list(pool.map(attempt, ["late", "late", "early"], k.MECHANISMS))
    with cluster.raw(behind, "stored") as connection:
        closes(connection.fetch, "orders")


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        started = kafkas.cluster(workspace, rules=RULES)
        started.create("orders", 2)
        sys.exit(check.run(started, only=sys.argv[1:]))
