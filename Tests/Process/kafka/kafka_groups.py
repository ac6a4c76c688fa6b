"""The Kafka port's groups and offsets, request by request, and what operators see of them.

    kafka_groups.py [CHECK ...]
"""

import functools
import json
import struct
import sys

import confluent_kafka

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients import web
from harness.kafka import kafkas
from harness.kafka.groupadmin import delete, delete_offset, describe, listed
from harness.kafka.kafkamembers import HOUR, Member, assignment, subscription
from harness.kafka.rawkafka import batch, error
from harness.kafka.rawtransactions import closes

check = checks.Checks()
REFUSED = 12  # exit code
RULES = "p, alice, own-*, group\np, alice, open, cursor\np, viewer, *, group"


def offsets(connection, group):
    answer = connection.ask("OffsetFetch", group_id=group, topics=None)
    return error(answer) or {
        (topic.name, each.partition_index): each.committed_offset for topic in answer.topics for each in topic.partitions}


@check
def a_rebalance_waits_for_all_and_fences_the_old_generation(cluster):
    one, two = Member(cluster, "pair").enter(), Member(cluster, "pair")
    two.join("MEMBER_ID_REQUIRED")
    two.begin_join(subscription(user=b"two"))
    within(10, lambda: one.beat() == "REBALANCE_IN_PROGRESS", "the first member hears of the second")
    equal((one.commit(3), one.sync()), (None, "REBALANCE_IN_PROGRESS"))
    equal({each.member_id: bytes(each.metadata) for each in one.join().members},
          {one.id: subscription(), two.id: subscription(user=b"two")})
    answer = two.joined()
    equal((answer.leader, answer.generation_id, list(answer.members)), (one.id, 2, []))
    equal((two.beat(), two.commit(4)), (None, "REBALANCE_IN_PROGRESS"))
    equal((one.sync({two: b"2"}), two.sync()), (b"", b"2"))
    equal(two.join(metadata=subscription(user=b"two")).generation_id, 2, "generation after a repeated join")
    two.generation = 1
    equal([two.beat(), two.sync(), two.commit(5)], ["ILLEGAL_GENERATION"] * 3)
    equal(error(one.connection.commit("pair", "orders", 6)), "UNKNOWN_MEMBER_ID")
    equal((two.leave(), two.leave(), one.beat()), (None, "UNKNOWN_MEMBER_ID", "REBALANCE_IN_PROGRESS"))
    equal(offsets(one.connection, "pair"), {("orders", 0): 3})


@check
def a_static_member_restarts_without_a_rebalance(cluster):
    old, new = Member(cluster, "static", "pod").enter(b"kept"), Member(cluster, "static", "pod")
    answer = new.join(metadata=subscription(user=b"restarted"))
    equal((answer.generation_id, answer.leader, [each.member_id for each in answer.members]), (1, new.id, [new.id]))
    equal((new.sync({new: b"ignored"}), old.beat()), (b"kept", "FENCED_INSTANCE_ID"))
    equal(Member(cluster, "static", "pod").join(metadata=subscription("open")).generation_id, 2, "with other topics")
    answer = new.connection.ask("LeaveGroup", group_id="static", members=[
        {"member_id": "", "group_instance_id": name} for name in ("pod", "none")])
    equal(list(map(error, answer.members)), [None, "UNKNOWN_MEMBER_ID"])
    equal(describe(new.connection, "static").group_state, "Empty")


@check
def a_static_member_does_not_fence_itself(cluster):
    abandoned = Member(cluster, "sole", "pod")
    equal(abandoned.beat(), "UNKNOWN_MEMBER_ID")
    live = Member(cluster, "sole", "pod").enter()
    closes(abandoned.join)
    equal(live.beat(), None, "after its delayed join")
    live.names["member_id"] = ""
    equal([live.beat(), live.sync()], ["UNKNOWN_MEMBER_ID"] * 2, "after it has dropped its id")
    equal((live.enter().generation, live.leave(), delete(live.connection, "sole")), (1, None, None))


@check
def a_replaced_static_member_is_fenced_without_its_id(cluster):
    old = Member(cluster, "replaced", "pod").enter()
    new = Member(cluster, "replaced", "pod").enter()
    old.names["member_id"] = ""
    equal((old.beat(), new.beat()), ("FENCED_INSTANCE_ID", None))
    equal((new.leave(), delete(new.connection, "replaced")), (None, None))


@check
def a_restart_between_two_cooperative_rounds_begins_the_second(cluster):
    owns_two = struct.pack(">h", 1) + subscription()[2:] + assignment(0, 1)[2:-4]
    for group, share, generation in ("keeps", assignment(0, 1, 2), 1), ("loses", assignment(0), 2):
        old = Member(cluster, group, "pod")
        old.join(metadata=owns_two)
        equal(old.sync({old: share}), share)
        new = Member(cluster, group, "pod")
        equal(new.join().generation_id, generation, f"generation of the member that {group} partitions")
        equal((new.leave(), delete(new.connection, group)), (None, None))


@check
def many_waiting_members_hold_up_nobody(cluster):
    first, leader = Member(cluster, "workers", kind="connect").enter(), cluster.leader()
    others = [Member(cluster, "workers", kind="connect", node=leader) for _ in range(70)]
    for member in others:
        member.begin_join(b"opaque", version=3)
    within(10, lambda: len(describe(first.connection, "workers").members) == 71, "all wait")
    Member(cluster, "workers").join("INCONSISTENT_GROUP_PROTOCOL", version=3)
    equal(delete_offset(first.connection, "workers", "orders"), "NON_EMPTY_GROUP")
    equal(len(first.join().members), 71)
    equal({member.joined().leader for member in others}, {first.id})


@check
def cooperative_consumers_give_up_only_what_moves(cluster):
    settings = cluster.librdkafka(group_id="sticky", partition_assignment_strategy="cooperative-sticky",
                                  heartbeat_interval_ms=100, session_timeout_ms=HOUR // 2, max_poll_interval_ms=HOUR // 2)
    consumers, revoked = [], []

    def shares():
        for consumer in consumers:
            consumer.poll(0.02)
        return [len(consumer.assignment()) for consumer in consumers]
    for expected in [4], [2, 2]:
        consumers.append(confluent_kafka.Consumer(settings))
        consumers[-1].subscribe(["orders"], on_revoke=lambda _, partitions: revoked.extend(partitions))
        within(20, lambda expected=expected: shares() == expected, f"the shares are {expected}")
    equal({each.partition for each in revoked}, {each.partition for each in consumers[1].assignment()})
    for consumer in consumers:
        consumer.close()


@check
def offsets_are_checked_one_by_one_and_go_with_their_topic(cluster):
    cluster.create("brief", 2)
    raw, name = cluster.raw(), "é/50%@1"
    cases = [("orders", 0, 10, "m" * 4096, None), ("orders", 1, 1, "m" * 4097, "OFFSET_METADATA_TOO_LARGE"),
             ("orders", 2, 11, "", None), ("orders", 4, 0, "", "UNKNOWN_TOPIC_OR_PARTITION"),
             ("orders@1", 0, 0, "", "UNKNOWN_TOPIC_OR_PARTITION"), ("brief", 1, 0, None, None), ("orders", 3, -1, "", None)]
    answer = raw.ask("OffsetCommit", group_id=name, generation_id_or_member_epoch=-1, topics=[
        {"name": topic, "partitions": [{"partition_index": index, "committed_offset": offset, "committed_metadata": text}]}
        for topic, index, offset, text, _ in cases])
    equal([error(topic.partitions[0]) for topic in answer.topics], [case[-1] for case in cases])
    equal((raw.committed(name, "orders").metadata, raw.committed(name, "orders", 1).committed_offset), ("m" * 4096, -1))
    equal((raw.committed(name, "orders", 2).committed_offset, error(raw.commit(name, "orders", -1, 2))), (11, None))
    equal((error(raw.commit(name, "orders", 2)), offsets(raw, name)), (None, {("orders", 0): 2, ("brief", 1): 0}))
    raw.ask("DeleteTopics", topic_names=["brief"], timeout_ms=HOUR)
    cluster.create("brief", 2)
    equal((offsets(raw, name), name in listed(raw)), ({("orders", 0): 2}, True))
    equal(error(raw.commit(name, "brief", 5)), "OFFSET_OUT_OF_RANGE")
    member = Member(cluster, name).enter()
    (found,) = raw.ask("DescribeGroups", 6, groups=[name]).groups
    equal((error(found), found.error_message, found.group_state), (None, None, "Stable"))
    stale = member.connection.commit(name, "brief", 5, generation=member.generation, member=member.names["member_id"])
    equal(error(stale), "OFFSET_OUT_OF_RANGE")
    equal((delete_offset(raw, name, "orders"), delete(raw, name)), ("GROUP_SUBSCRIBED_TO_TOPIC", "NON_EMPTY_GROUP"))
    equal([member.commit(1, 1), member.leave(), delete_offset(raw, name, "orders")], [None] * 3)
    equal(offsets(raw, name), {("orders", 1): 1})
    equal((delete(raw, name), delete(raw, name), offsets(raw, name)), (None, "GROUP_ID_NOT_FOUND", {}))
    missing = [raw.ask("DescribeGroups", version, groups=[name]).groups[0] for version in (5, 6)]
    equal([(error(each), each.group_state) for each in missing], [(None, "Dead"), ("GROUP_ID_NOT_FOUND", "Dead")])
    equal(missing[1].error_message, "no Kafka group has this id")


@check
def the_empty_group_id_has_offsets_but_no_members(cluster):
    raw = cluster.raw()
    Member(cluster, "").join("INVALID_GROUP_ID")
    equal(error(cluster.raw(who="alice").commit("", "open", 0)), "GROUP_AUTHORIZATION_FAILED")
    equal([error(cluster.raw(who="viewer").ask("FindCoordinator", key="")), error(raw.commit("", "orders", 3))], [None] * 2)
    equal((offsets(raw, ""), describe(raw, "").group_state, "" in listed(raw)), ({("orders", 0): 3}, "Empty", True))
    equal(json.loads(cluster.client("group", "show", "%", "-o", "json"))["partitions"][0]["nextOffset"], 3)
    equal((delete(raw, ""), offsets(raw, "")), (None, {}))


def all_requests(member, expected):
    raw, group = member.connection, member.names["group_id"]
    member.join(expected)
    equal([member.sync(), member.beat(), member.leave(), member.commit(1), offsets(raw, group), delete(raw, group),
           delete_offset(raw, group, "orders"), error(describe(raw, group))], [expected] * 8)


@check
def bad_requests_and_those_at_followers_are_refused(cluster):
    all_requests(Member(cluster, "g" * 256), "INVALID_GROUP_ID")
    leader = cluster.leader()
    stray = Member(cluster, "g", node=next(node for node in cluster.nodes if node is not leader))
    all_requests(stray, "NOT_COORDINATOR")
    equal(listed(stray.connection), [])
    Member(cluster, "g").join("INVALID_SESSION_TIMEOUT", session=-1)
    Member(cluster, "g", "i" * 256).join("INVALID_REQUEST")


@check
def each_request_needs_its_rights(cluster):
    all_requests(Member(cluster, "foreign", who="alice"), "GROUP_AUTHORIZATION_FAILED")
    root, alice, viewer = Member(cluster, "own-1").enter(), *(Member(cluster, "own-1", who=who) for who in ("alice", "viewer"))
    viewer.join("GROUP_AUTHORIZATION_FAILED")
    for other in alice, viewer:
        other.names, other.generation = root.names, root.generation
    equal((alice.beat(), viewer.leave()), ("UNKNOWN_MEMBER_ID", "GROUP_AUTHORIZATION_FAILED"))
    raw = alice.connection
    equal([root.commit(4, 1), root.leave(), error(raw.commit("own-1", "open", 0))], [None] * 3)
    equal([error(raw.commit("own-1", "orders", 0, 1)), error(raw.committed("own-1", "orders", 1)),
           delete_offset(raw, "own-1", "orders", 1), delete(raw, "own-1")], ["TOPIC_AUTHORIZATION_FAILED"] * 4)
    equal((offsets(raw, "own-1"), listed(raw)), ({("open", 0): 0}, ["own-1"]))


@check
def a_name_has_members_of_one_kind(cluster):
    cluster.client("group", "create", "native", "open")
    member = Member(cluster, "native")
    member.join("INCONSISTENT_GROUP_PROTOCOL")
    equal((member.commit(1), delete(member.connection, "native")), ("INCONSISTENT_GROUP_PROTOCOL", "GROUP_ID_NOT_FOUND"))
    Member(cluster, "taken").enter()
    cluster.client("group", "create", "taken", "open", code=REFUSED, says="belongs to Kafka clients")


@check
def operators_see_members_and_lag(cluster):
    member, name = Member(cluster, "seen:1").enter(assignment(0, 1, 2)), "seen%3A1"
    equal([member.commit(3), member.commit(8, 1)], [None, None])
    shown = json.loads(cluster.client("group", "show", name, "-o", "json"))
    equal((shown["lag"], shown["kafka"]["state"], shown["members"][0]["partitionCount"]), (9, "Stable", 3))
    equal([(each["log"], each.get("nextOffset"), each["member"]) for each in shown["partitions"]],
          [("orders", 3, member.id), ("orders@1", 8, member.id), ("orders@2", None, member.id)])
    true("oldestWaiting" in shown, "the age is missing")
    true(f"orders@1 8 10 2 {member.id}" in " ".join(cluster.client("group", "show", name).decode().split()), "no row")
    equal(cluster.client("group", "list", "seen").decode().splitlines()[1].split()[:4], [name, "orders", "1", "9"])

    def get(path):
        return web.ask(cluster.leader().http_port, path=path, tls=cluster.tls())
    equal([(each["name"], each["lag"]) for each in get("/v1/consumers?prefix=seen").json()["consumers"]], [(name, 9)])
    equal([each["lag"] for each in get("/v1/group?name=seen%253A1").json()["partitions"]], [7, 2, 0])
    lines = {f'distlog_group_lag_records{{group="{name}"}} 9', f'distlog_group_members{{group="{name}"}} 1'}
    within(10, lambda: lines <= set(get("/metrics").body.decode().splitlines()), "the group has metrics")
    cluster.client("group", "delete", name, "--yes", code=REFUSED, says="stop them first")
    member.leave()
    cluster.client("group", "delete", name, "--yes")
    equal(offsets(member.connection, "seen:1"), {})


@check
def a_stable_group_outlives_its_coordinator(cluster):
    stable, first, second = Member(cluster, "stable").enter(b"kept"), Member(cluster, "half").enter(), Member(cluster, "half")
    second.join("MEMBER_ID_REQUIRED")
    second.begin_join()
    within(10, lambda: first.beat() == "REBALANCE_IN_PROGRESS", "the rebalance has begun")
    equal(stable.commit(7), None)
    cluster.leader().terminate()
    # The handover or the drain ends the wait. Both codes make a client look for the coordinator.
    true(error(second.connection.receive()) in ("COORDINATOR_NOT_AVAILABLE", "NOT_COORDINATOR"), "the join is not sent on")
    for member in stable, first, second:
        member.connection = cluster.raw()
    within(10, lambda: stable.beat() is None, "the new leader knows the member")
    equal((stable.sync(), offsets(stable.connection, "stable")), (b"kept", {("orders", 0): 7}))
    second.begin_join()
    equal((len(first.join().members), second.joined().generation_id), (2, 2))


@check
def only_the_offsets_of_abandoned_groups_expire(_):
    with servers.Workspace() as own:
        cluster = kafkas.cluster(own, "--kafka-offset-retention", "1s", count=1)
        cluster.create("orders")
        member = Member(cluster, "alive").enter()
        raw = member.connection
        equal([member.commit(0), error(raw.commit("abandoned", "orders", 0))], [None, None])
        within(10, lambda: listed(raw) == ["alive"], "the abandoned group is deleted")
        equal((offsets(raw, "abandoned"), offsets(raw, "alive")), ({}, {("orders", 0): 0}))


if __name__ == "__main__":
    checks.give_up_after(900)
    with servers.Workspace() as workspace:
        shared = kafkas.cluster(workspace, rules=RULES, elections=True)
        shared.tls = functools.cache(shared.tls)
        shared.create("orders", 4)
        shared.create("open")
        for index in 0, 1:
            equal(error(shared.raw().produce("orders", batch(*[b"record"] * 10), index)), None)
        sys.exit(check.run(shared, only=sys.argv[1:]))
