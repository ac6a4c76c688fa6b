"""What feature level 6 stores, for released_formats.py.

Nothing here expires with the date: sessions, and Kafka's offsets and producers, age only while a server leads.
"""

import base64

from google.protobuf.json_format import MessageToDict, ParseDict
from grpc import StatusCode as Code

from harness import servers
from harness.checks import HANG, equal, true, within
from harness.clients import web
from harness.clients.logclient import Client, request
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc
from harness.kafka import rawkafka
from harness.kafka.kafkamembers import subscription
from harness.kafka.rawkafka import error

HOUR_MS = 3_600_000
CENTURY_MS = 100 * 365 * 24 * HOUR_MS
# All is stored twice. A backup has the early copy in its checkpoint and packs, and the late one in entries.
COPIES = "early", "late"
TOPIC_SETTINGS = {"cleanup.policy": "compact", "retention.ms": str(CENTURY_MS), "segment.bytes": "12345678"}
# The subject "nobody" has reached these, if the owners are still known.
LIMITS = [word for kind in ("logs", "cursors", "groups") for word in (f"--limits-{kind}-per-subject", str(len(COPIES)))]


def flags(workspace):
    policy, rules = workspace.path / "owners.csv", servers.POLICY.read_text()
    policy.write_text(rules + rules.replace("p, root,", "p, nobody,"))
    return ["--listen-kafka", "127.0.0.1:0", "--acl-policy", str(policy)]


def kafka(server):
    connection = rawkafka.Connection(server.host, web.port(server, "kafka"), web.context(server.workspace.certificate("root")))
    within(30, lambda: connection.ask("Metadata", topics=[]).controller_id >= 0, "the Kafka port names a controller")
    return connection


def leader_epoch(server):
    with kafka(server) as connection:
        return connection.ask("Metadata", topics=[{"name": "rewound"}]).topics[0].partitions[0].leader_epoch


def lose_a_record(server, client, back_up):
    """Writes a record before a backup, and one after it. Returns what the readers of both hold."""
    client.create("rewound")
    client.produce("rewound", b"kept")
    back_up()
    client.produce("rewound", b"lost")
    epoch = leader_epoch(server)
    # Epochs count the seconds since 2020. The restore must get a later one.
    within(30, lambda: client.produce("rewound", b"lost").timestamp_unix_nano // 10**9 > 1_577_836_800 + epoch, "the next epoch")
    return {"history": next(client.stream(log="rewound", stop=pb.STOP_END)).history, "leader epoch": epoch}


def fill(server, client, copy):
    """Returns what clients hold afterwards."""
    client.produce("rewound", b"at a lost offset")
    for create in creations(server, f"{copy}-owned"):
        create()
    with kafka(server) as connection:
        held = {"producer": fill_topic(connection, f"{copy}-topic"), "Kafka member": fill_kafka_groups(connection, copy)}
    client.update(f"{copy}-topic", partitions=3)
    return {**held, "position": fill_deletions(client, copy), "commit": fill_groups(client, copy)}


def creations(server, name):
    """Calls by which "nobody" creates a log, a cursor and a group."""
    client = Client(server, "nobody")
    group = pb.CreateGroupRequest(group=name, config=pb.GroupConfig(logs=["rewound"], slots=1))
    return [lambda: client.create(name),
            lambda: client.cursors.CommitCursor(pb.CommitCursorRequest(log="rewound", name=name), timeout=HANG),
            lambda: rpc.GroupsStub(client.channel).CreateGroup(group, timeout=HANG)]


def produce_nulls(connection, topic, producer, sequence):
    records = rawkafka.Record(None, b"", [("null", None), ("empty", b"")], 10**12), rawkafka.Record(b"", None, (), 10**12)
    answer = connection.produce(topic, rawkafka.batch(*records, producer_id=producer, epoch=0, sequence=sequence), 1)
    equal((error(answer), answer.base_offset), (None, sequence), f"error and offset of a batch for {topic}")


def fill_topic(connection, topic):
    equal(error(connection.create(topic, 2, TOPIC_SETTINGS)), None)
    producer = connection.ask("InitProducerId", transactional_id=None).producer_id
    for sequence in 0, 2:
        produce_nulls(connection, topic, producer, sequence)
    return producer


def fill_kafka_groups(connection, copy):
    """A group with only an offset, a deleted one, and one with a static member. Returns that member's heartbeat."""
    topic, member = f"{copy}-topic", {"group_id": f"{copy}:stable", "group_instance_id": "static"}
    for group in f"{copy}:empty", f"{copy}:deleted":
        equal(error(connection.commit(group, topic, 1, 1, metadata="a note")), None)
    equal(error(connection.ask("DeleteGroups", groups_names=[f"{copy}:deleted"]).results[0]), None)
    joined = connection.ask("JoinGroup", **member, session_timeout_ms=HOUR_MS, rebalance_timeout_ms=HOUR_MS,
                            protocol_type="consumer", protocols=[{"name": "range", "metadata": subscription(topic)}])
    member |= {"member_id": joined.member_id, "generation_id": joined.generation_id}
    equal(error(connection.ask("SyncGroup", **member, assignments=[{"member_id": joined.member_id, "assignment": b"all"}])), None)
    equal(error(connection.commit(member["group_id"], topic, 3, 1, joined.generation_id, joined.member_id)), None)
    return member


def fill_deletions(client, copy):
    """Deletes records that a reader and a group have not read. Returns the reader's position."""
    logs = deleted, truncated = f"{copy}-gone-deleted", f"{copy}-gone-truncated"
    for log in logs:
        client.create(log)
        client.produce(log, b"read")
    position = client.in_order(f"{copy}-gone-*")[1][-1].position
    config = pb.GroupConfig(logs=[f"{copy}-gone-*"], slots=2, by_log=True)
    rpc.GroupsStub(client.channel).CreateGroup(pb.CreateGroupRequest(group=f"{copy}-behind", config=config), timeout=HANG)
    for log in logs:
        client.produce(log, b"unread", b"last")
    client.delete(deleted)
    client.truncate(truncated, 2)
    return base64.b64encode(position).decode()


def fill_groups(client, copy):
    """Returns a commit that a member has still to send."""
    groups, source = rpc.GroupsStub(client.channel), f"{copy}-work"
    client.create(source)
    client.produce(source, *(b"%d" % number for number in range(8)))

    def join(name, member="worker", **config):
        config = {"logs": [source], "slots": 1, "session_ms": HOUR_MS, "processing_limit_ms": HOUR_MS, "retry_ms": 1, **config}
        groups.JoinGroup(pb.JoinGroupRequest(group=f"{copy}-{name}", config=config, member_name=member), timeout=HANG)

    def describe(name):
        return groups.DescribeGroup(pb.DescribeGroupRequest(group=f"{copy}-{name}"), timeout=HANG)

    def step(name, position, *outputs, **outcome):
        (slot,) = describe(name).slots
        progress = pb.GroupProgress(epoch=slot.state.epoch, from_position=slot.state.position, to_position=position, **outcome)
        return pb.CommitGroupRequest(group=f"{copy}-{name}", member_id=slot.member_id, progress=[progress], appends=outputs)

    def commit(name, *arguments, **outcome):
        groups.CommitGroup(step(name, *arguments, **outcome), timeout=HANG)
        within(30, lambda: not describe(name).slots[0].state.paused, "the pause after a failure ends")

    join("billing", dead_letter_log=f"{copy}-dead", max_attempts=1)
    commit("billing", 2, request(f"{copy}-owned", b"an output"))
    commit("billing", 3, error="a dead letter")
    join("blocked", max_attempts=2)
    commit("blocked", 1, error="to be skipped")
    groups.SkipGroupRecord(pb.SkipGroupRecordRequest(group=f"{copy}-blocked", position=1), timeout=HANG)
    for _ in range(2):
        commit("blocked", 4, error="no price")
    for _ in range(2):
        join("isolated", session_ms=100)
        within(30, lambda: not describe("isolated").members, "the session ends")
    join("isolated")
    commit("isolated", 0, attempt=True)
    for member in "first", "second":
        join("balancing", member, logs=[f"{copy}-topic"], slots=4)
    join("deleted")
    groups.LeaveGroup(pb.LeaveGroupRequest(group=f"{copy}-deleted", member_id=step("deleted", 0).member_id), timeout=HANG)
    groups.DeleteGroup(pb.DeleteGroupRequest(group=f"{copy}-deleted"), timeout=HANG)
    equal((describe("billing").dead_letters, describe("blocked").skipped, describe("blocked").blocked_slots), (1, 1, 1))
    true(describe("isolated").slots[0].state.isolated, "a slot is isolated")
    true(any(slot.state.release for slot in describe("balancing").slots), "a slot has to be released")
    return MessageToDict(step("billing", 6))


def content(server, client):
    """Both kinds of groups, and the topics as Kafka's clients see them."""
    groups, found = rpc.GroupsStub(client.channel), {}
    for group in groups.ListGroups(pb.ListGroupsRequest(), timeout=HANG).groups:
        info = groups.DescribeGroup(pb.DescribeGroupRequest(group=group.name, with_records=True), timeout=HANG)
        # The end position counts entries, and each start adds one.
        info.ClearField("end_position")
        info.ClearField("notes")  # text for people
        found[f"group {group.name}"] = MessageToDict(info, always_print_fields_with_no_presence=True)
    with kafka(server) as connection:
        for copy in COPIES:
            topic = f"{copy}-topic"
            (settings,) = connection.ask("DescribeConfigs", resources=[
                {"resource_type": 2, "resource_name": topic, "configuration_keys": list(TOPIC_SETTINGS)}]).results
            records = rawkafka.records(connection.fetch(topic, 0, 1, wait_ms=rawkafka.TIMEOUT_MS))
            found[f"topic {topic}"] = {
                "settings": {each.name: each.value for each in settings.configs},
                "leaders": [each.leader_id for each in connection.ask("Metadata", topics=[{"name": topic}]).topics[0].partitions],
                "records": [repr((each.key, each.value, each.headers, each.timestamp)) for each in records]}
            for name in f"{copy}:empty", f"{copy}:deleted", f"{copy}:stable":
                offset, (group,) = connection.committed(name, topic, 1), connection.ask("DescribeGroups", groups=[name]).groups
                found[f"Kafka group {name}"] = {
                    "offset": [offset.committed_offset, offset.metadata], "state": group.group_state,
                    "members": [[each.member_id, each.group_instance_id, each.client_id,
                                 each.client_host.removeprefix("/"),
                                 each.member_metadata.hex(), each.member_assignment.hex()] for each in group.members]}
    return found


def clients_go_on(server, client, held, is_restored):
    """Checks the state that no call lists, with what clients held when the folder was written."""
    for create in creations(server, "one-too-many"):
        expect(create, Code.RESOURCE_EXHAUSTED, "SUBJECT_LIMIT")
    equal(len(client.read("rewound", start=pb.START_OFFSET, offset=1, history=held["history"])), 2, "records after the kept one")
    expect(lambda: client.read("rewound", start=pb.START_OFFSET, offset=2, history=held["history"]),
           Code.FAILED_PRECONDITION, "POSITION_MISMATCH")
    with kafka(server) as connection:
        asked = {"partition": 0, "current_leader_epoch": -1, "leader_epoch": held["leader epoch"]}
        answer = connection.ask("OffsetForLeaderEpoch", topics=[{"topic": "rewound", "partitions": [asked]}])
        equal(answer.topics[0].partitions[0].end_offset, 1, "the end of the epoch before the restore")
        for copy in COPIES:
            equal(client.describe(f"{copy}-topic").config.keep_batches, pb.TOGGLE_OFF, "whether an old topic keeps batches")
            for sequence in 0, 2, 4:  # two repeated batches, and a new one
                produce_nulls(connection, f"{copy}-topic", held[copy]["producer"], sequence)
            equal(error(connection.ask("Heartbeat", **held[copy]["Kafka member"])), "UNKNOWN_MEMBER_ID" if is_restored else None)
    if is_restored:  # a restore ends all sessions and positions
        return
    for copy in COPIES:
        answer = rpc.GroupsStub(client.channel).CommitGroup(ParseDict(held[copy]["commit"], pb.CommitGroupRequest()), HANG)
        equal(answer.slots[0].position, 6, "the position after a member's commit")
        position = base64.b64decode(held[copy]["position"])
        answers = client.in_order(f"{copy}-gone-*", position=position, on_truncated=pb.ON_TRUNCATED_EARLIEST)[1]
        equal([(each.gap, each.log) for each in answers if each.gap], [("LOG_DELETED", f"{copy}-gone-deleted")], "the gaps")
        equal(sum(each.lost_records for each in answers if not each.gap), 1, "unread records that were truncated")
