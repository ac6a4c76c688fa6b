"""Groups with group.protocol=consumer (KIP-848), as librdkafka uses them. kafka_bank.py kills and freezes their members.

    kafka_assignments.py [CHECK ...]
"""

import concurrent.futures
import json
import struct
import sys

from confluent_kafka import ConsumerGroupType, KafkaError, TopicPartition
from confluent_kafka.admin import AdminClient, ConsumerGroupDescription, NewPartitions

from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.kafka import kafkas
from harness.kafka.groupadmin import delete, delete_offset, describe, listed
from harness.kafka.kafkaclients import done
from harness.kafka.kafkateam import Team, heartbeat
from harness.kafka.rawkafka import batch, error
from harness.kafka.rawtransactions import Producer
from harness.links.proxies import Proxies

check = checks.Checks()
RULES = "p, alice, own-*, group\np, alice, eu-open*, consume\np, alice, eu-*, cursor"
INVALID_REGULAR_EXPRESSION = 128


def write(cluster: kafkas.Cluster, topic: str, text: str) -> list[bytes]:
    """One record for each of four partitions."""
    values = [f"{text} {partition}".encode() for partition in range(4)]
    with cluster.raw() as raw:
        equal([error(raw.produce(topic, batch(value), partition)) for partition, value in enumerate(values)], [None] * 4)
    return values


def description(team: Team) -> ConsumerGroupDescription:
    admin = AdminClient(team.cluster.librdkafka(), log_level=0)
    return done(admin.describe_consumer_groups([team.group], request_timeout=HANG))


def share_and_show(cluster: kafkas.Cluster) -> None:
    cluster.create("orders", 4)
    with Team(cluster, "shown") as team, cluster.raw() as raw:
        team.start("a", "orders")
        team.read(write(cluster, "orders", "first"))
        team.members["a"].commit(asynchronous=False)
        team.start("b", "orders")
        team.settle(a=2, b=2)
        team.read(write(cluster, "orders", "second"))
        equal((team.revoked, len(team.values)), (["a"] * 2, 8), "revoked partitions, and records")
        found = description(team)
        equal((found.type, found.partition_assignor), (ConsumerGroupType.CONSUMER, "uniform"))
        owners = {each.partition: member for member in found.members for each in member.assignment.topic_partitions}
        equal({("orders", index): member.client_id for index, member in owners.items()}, team.owners)
        shown = json.loads(cluster.client("group", "show", "shown", "-o", "json"))
        equal((shown["kafka"]["state"], [each["member"] for each in shown["partitions"]]),
              ("Stable", [owners[index].member_id for index in range(4)]))
        equal(bytes(describe(raw, "shown").members[0].member_assignment), struct.pack(">hih6s4i", 0, 1, 6, b"orders", 2, 0, 1, 0))
        equal([kind for kind in ("Classic", "Consumer") for group in raw.ask("ListGroups", types_filter=[kind]).groups
               if group.group_id == "shown"], ["Consumer"])
        equal(error(raw.commit("shown", "orders", 0, generation=1, member=owners[0].member_id)), "STALE_MEMBER_EPOCH")
        stale = raw.ask("OffsetFetch", 9, groups=[{"group_id": "shown", "member_id": owners[0].member_id, "member_epoch": 1}])
        equal(error(stale.groups[0]), "STALE_MEMBER_EPOCH")
        equal((delete_offset(raw, "shown", "orders"), delete(raw, "shown")), ("GROUP_SUBSCRIBED_TO_TOPIC", "NON_EMPTY_GROUP"))
        admin = AdminClient(cluster.librdkafka())
        done(admin.create_partitions([NewPartitions("orders", 6)]))
        team.settle(a=3, b=3)


def restart_a_static_member(cluster: kafkas.Cluster) -> None:
    for topic in "left", "right":
        cluster.create(topic, 2)
    with Team(cluster, "static") as team:
        for name in "ab":
            team.start(name, "left", "right", group_instance_id=name, group_remote_assignor="range")
        team.settle(a=2, b=2)
        true("still used" in (text := team.refusal("left", group_instance_id="a")), text)
        team.revoked.clear()
        team.stop("a")
        team.start("next", "left", "right", group_instance_id="a", group_remote_assignor="range")
        team.settle(next=2)
        equal((team.share("next"), team.revoked), ([("left", 0), ("right", 0)], ["a"] * 2))


def match_with_rights(cluster: kafkas.Cluster) -> None:
    for topic in "eu-open", "eu-secret", "not-eu-open":
        cluster.create(topic)
    with Team(cluster, "own-eu") as team:
        true("authorization" in (text := team.refusal("eu-secret", who="alice")), text)
        team.start("root", "^eu-s.*")
        team.start("alice", "^eu-.*", who="alice")
        team.settle(alice=1, root=1)
        team.stop("root")
        cluster.create("eu-open-later", 2)
        team.settle(alice=3)
        equal(team.share("alice"), [("eu-open", 0), ("eu-open-later", 0), ("eu-open-later", 1)])
        team.denied = "eu-secret"
        for verb, count in ("grant", 4), ("revoke", 3):
            cluster.client("acl", verb, "alice", "--action", "consume", "--on", "eu-secret")
            team.settle(alice=count)


def switch_and_go_back(cluster: kafkas.Cluster, assignor: str) -> None:
    cluster.create(assignor, 4)
    with Team(cluster, assignor) as team:
        team.start("b", assignor, classic=assignor)
        steps = [("a", assignor, "CLASSIC"), ("a", "", "CONSUMER"), ("b", "", "CONSUMER"), ("a", assignor, "CONSUMER"),
                 ("b", assignor, "CLASSIC")]
        for number, (name, classic, kind) in enumerate(steps):
            if name in team.members:
                team.stop(name)
            team.start(name, assignor, classic=classic)
            team.settle(a=2, b=2)
            team.read(write(cluster, assignor, str(number)))
            for member in team.members.values():
                member.commit(offsets=member.position(member.assignment()), asynchronous=False)
            equal(description(team).type.name, kind, f"the type after step {number}")
        equal(len(team.values), 4 * len(steps), "records read")


def leave_out_a_topic(cluster: kafkas.Cluster) -> None:
    for topic in "some-read", "some-ignored":
        cluster.create(topic, 4)
    with Team(cluster, "some") as team:
        team.start("a", "^some-.*", group_remote_assignor="range", topic_blacklist="some-ignored")
        team.settle(a=4)
        team.start("b", "^some-.*", group_remote_assignor="range")
        team.settle(a=2, b=4)
        equal(team.share("a"), [("some-read", 0), ("some-read", 1)])


def restart_each_member(cluster: kafkas.Cluster, assignor: str) -> None:
    name = f"restarts-{assignor}"
    cluster.create(name, 4)
    with Team(cluster, name) as team:
        for member in "ab":
            team.start(member, name, group_remote_assignor=assignor)
        team.settle(a=2, b=2)
        before = dict(team.owners)
        for member in "ab":
            team.stop(member)
            team.start(member, name, group_remote_assignor=assignor)
            team.settle(a=2, b=2)
            equal(team.owners, before, f"the owners after the restart of {member}")


def switch_static_members(cluster: kafkas.Cluster) -> None:
    """No assignor of the server would give one member four partitions, and the other two."""
    topics = "switch-left", "switch-right"
    for topic in topics:
        cluster.create(topic, 3)
    with Team(cluster, "switch") as team:
        for name in "ab":
            team.start(name, *topics, classic="range", group_instance_id=name)
        team.settle(a=4, b=2)
        before = dict(team.owners)
        steps = [("a", "", "CONSUMER"), ("b", "", "CONSUMER"), ("a", "range", "CONSUMER"), ("b", "range", "CLASSIC"),
                 ("a", "range", "CLASSIC")]
        for name, classic, kind in steps:
            team.stop(name)
            team.revoked.clear()
            team.start(name, *topics, classic=classic, group_instance_id=name)
            team.settle(a=4, b=2)
            for member in team.members.values():
                offsets = [TopicPartition(each.topic, each.partition, 0) for each in member.assignment()]
                member.commit(offsets=offsets, asynchronous=False)
            found = description(team)
            equal((team.owners, team.revoked, found.type.name, found.state.name), (before, [], kind, "STABLE"),
                  f"the group after {name} has started with {classic or 'the new protocol'}")
        team.start("c", *topics, classic="range")
        team.settle(a=2, b=2, c=2)


def join_over_a_slow_link(_: kafkas.Cluster) -> None:
    with servers.Workspace() as workspace:
        cluster = kafkas.Cluster(workspace, 1)
        (node,) = cluster.nodes
        link = Proxies([(node.host, node.kafka_port)])
        node.flags += ["--advertise-kafka", link.addresses[0]]
        cluster.start().await_brokers().create("far", 4)
        with Team(cluster, "far") as team, cluster.raw() as raw:
            team.start("a", "far")
            team.settle(a=4)
            team.start("b", "far")
            # Without a poll, the first member releases nothing.
            within(30, lambda: len(describe(raw, "far").members) == 2, "the second member joins")
            link.delay = 2.5
            team.settle(a=2, b=2)


@check
def teams_share_restart_match_and_switch(cluster: kafkas.Cluster) -> None:
    """They run together, because they mostly wait for heartbeats."""
    with concurrent.futures.ThreadPoolExecutor(10) as pool:
        jobs = [pool.submit(job, cluster) for job in (
            share_and_show, restart_a_static_member, match_with_rights, leave_out_a_topic, switch_static_members,
            join_over_a_slow_link)]
        jobs += [pool.submit(restart_each_member, cluster, assignor) for assignor in ("uniform", "range")]
        jobs += [pool.submit(switch_and_go_back, cluster, assignor) for assignor in ("range", "cooperative-sticky")]
        for job in jobs:
            job.result()


@check
def bad_heartbeats_are_refused_and_a_lost_group_is_not_fatal(cluster: kafkas.Cluster) -> None:
    cluster.client("group", "create", "native", "default")
    leader = cluster.leader()
    with cluster.raw() as raw, cluster.raw(who="alice") as alice:
        for request in ("", "m", 0), ("g", "", 0), ("g", "é", 0), ("g", "m", -2), ("g", "m", -3):
            equal(heartbeat(raw, *request), KafkaError.INVALID_REQUEST, f"the error of {request}")
        equal(heartbeat(raw, "g", "m", 0, pattern="("), INVALID_REGULAR_EXPRESSION)
        equal(heartbeat(raw, "native", "m", 0), KafkaError.GROUP_ID_NOT_FOUND)
        equal(heartbeat(alice, "g", "m", 0), KafkaError.GROUP_AUTHORIZATION_FAILED)
        equal([heartbeat(raw, "g", "m", epoch) for epoch in (7, -1)], [KafkaError.UNKNOWN_MEMBER_ID] * 2)
        equal((error(raw.commit("g", "default", 0, generation=7, member="m")), "g" in listed(raw)), ("UNKNOWN_MEMBER_ID", False))
        equal(heartbeat(raw, "g", "", 0, version=0), 0)
    with cluster.raw(next(node for node in cluster.nodes if node is not leader)) as follower:
        equal(heartbeat(follower, "g", "m", 0), KafkaError.NOT_COORDINATOR)
    true("assignor" in (text := Team(cluster, "g").refusal("default", group_remote_assignor="own")), text)


@check
def an_expression_may_name_its_groups_as_in_java(cluster: kafkas.Cluster) -> None:
    """librdkafka refuses this syntax by itself."""
    for topic in "dev-orders", "test-orders":
        cluster.create(topic)
    with cluster.raw() as raw:
        equal(heartbeat(raw, "named", "m", 0, pattern="(?<env>prod|dev)-.*"), 0)
        equal(bytes(describe(raw, "named").members[0].member_assignment),
              struct.pack(">hih10s3i", 0, 1, 10, b"dev-orders", 1, 0, 0))


@check
def a_connection_commits_without_a_member_whatever_id_its_member_had(cluster: kafkas.Cluster) -> None:
    for member in "worker-1", f"worker-{'a' * 32}-1":
        with cluster.raw() as raw:
            equal([heartbeat(raw, "ids", member, epoch) for epoch in (0, -1)], [0, 0])
            equal(error(raw.commit("ids", "default", 0)), None, f"the error of a commit after {member}")
    with cluster.raw() as raw:
        equal([error(raw.commit("ids", "default", 0, generation=1, member="worker-1")), error(raw.commit("ids", "default", 0))],
              ["UNKNOWN_MEMBER_ID", None])


@check
def a_transaction_commits_offsets_only_in_a_current_epoch(cluster: kafkas.Cluster) -> None:
    cluster.create("paid")
    with cluster.raw() as raw:
        equal([heartbeat(raw, "paid", "m", 0, pattern="paid") for _ in range(2)], [0, 0], "errors of two joins")
        one = Producer(raw, "paid")
        equal([one.init(), one.add_group()], [None] * 2)
        equal([one.move(0, member_id=member, generation_id=epoch) for member, epoch in (("m", 1), ("other", 2), ("m", 2))],
              ["ILLEGAL_GENERATION", "UNKNOWN_MEMBER_ID", None])
        equal((one.commit(), raw.committed("paid", "paid").committed_offset), (None, 0))


@check
def members_keep_their_partitions_when_the_leader_is_killed(cluster: kafkas.Cluster) -> None:
    cluster.create("kept", 4)
    with Team(cluster, "kept") as team:
        for name in "ab":
            team.start(name, "kept")
        team.settle(a=2, b=2)
        team.revoked.clear()
        cluster.leader().kill()
        team.read(write(cluster, "kept", "after"))
        team.start("c", "kept")
        team.settle(c=1)
        equal(len(team.revoked), 1, "revoked partitions")


if __name__ == "__main__":
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        shared = kafkas.cluster(workspace, "--kafka-session-timeout", "1h", rules=RULES, elections=True)
        shared.credentials("alice")
        sys.exit(check.run(shared, only=sys.argv[1:]))
