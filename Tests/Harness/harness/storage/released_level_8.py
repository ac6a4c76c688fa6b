"""What feature level 8 stores, for released_formats.py and bucket/released_buckets.py.

Nothing that is compared expires with the date: the grace lasts a century, and a session ages only while a server leads.
"""

from typing import Any

from google.protobuf.json_format import MessageToDict
from harness import servers
from harness.checks import HANG, equal, within
from harness.clients import web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkausers, rawkafka
from harness.kafka.kafkateam import heartbeat
from harness.kafka.rawkafka import Record, batch, error
from harness.kafka.rawtransactions import Producer
from harness.kafka.topicadmin import describe, replace
from harness.security.passwords import Administrator, User, reason, rule
from harness.storage import released_level_7 as level_7
from harness.storage.released_level_6 import CENTURY_MS, kafka
from harness.workers.deadletters import Taker, write

FLAGS = ["--tls-client-auth", "optional"]
GROUP_RESOURCE, UNKNOWN_MEMBER_ID = 32, 25
CUT_BATCH_END = 7  # in the log of `level_7.fill_table`
GROUP_SETTINGS = {"consumer.session.timeout.ms": "1800000", "consumer.heartbeat.interval.ms": "7000"}


def fill(server: servers.Server, client: Client, copy: str) -> dict[str, Any]:
    """Writes users, logs and groups whose names begin with `copy`. Returns what clients hold afterwards."""
    fill_letters(client, copy)
    with kafka(server) as connection:
        fill_users(Administrator(server), connection, copy)
        fill_grace(connection, client, f"{copy}-grace")
        level_7.fill_table(connection, client, f"{copy}-table")
        return {"epoch": fill_assignment(connection, client, f"{copy}-assigned")}


def fill_users(admin: Administrator, connection: rawkafka.Connection, copy: str) -> None:
    """A rotated password, one for a single hash, a deleted user, and rules that allow, deny or were revoked."""
    admin.create(name := f"{copy}-ann", "the first password", consume=f"{copy}-*", produce=f"{copy}-*")
    admin.rotate(name, f"secret of {name}", keep=3600)
    admin.grant(rule(f"user:{name}", "consume", f"{copy}-grace", denies=True), rule(f"token:{copy}", "describe"))
    admin.revoke(rule(f"user:{name}", "produce", f"{copy}-*"))
    admin.create(f"{copy}-deleted", consume="*")
    admin.delete(f"{copy}-deleted")
    (result,) = connection.ask("AlterUserScramCredentials", upsertions=[kafkausers.credential(f"{copy}-bob", 2)]).results
    equal(error(result), None)


def fill_letters(client: Client, copy: str) -> None:
    """Compaction spares the dead letters at the offsets 0 and 1, and goes on behind them."""
    client.create(log := f"{copy}-spared", compact=pb.TOGGLE_ON, compact_after_ms=-1, tombstone_retention_ms=CENTURY_MS)
    client.create(source := f"{copy}-failing")
    write(client, source, "ab")
    worker = Taker(client, log).join(source, slots=1, dead_letter_log=log)
    for position in worker.positions():
        worker.reject(0, position)
    worker.call("LeaveGroup", member_id=worker.own.member_id)
    write(client, log, "aabb")
    within(30, lambda: client.describe(log).removed_records == 2, f"{log} is compacted")


def fill_grace(connection: rawkafka.Connection, client: Client, log: str) -> None:
    client.create(log, retention_records=1, retention_ms=CENTURY_MS)
    producer = Producer(connection, log)
    equal(producer.init(), None)
    producer.write(b"held", b"beyond", b"the limit")
    within(30, lambda: client.describe(log).grace_records == 3, f"retention spares the records of {log}")
    equal(producer.commit(), None)


def fill_assignment(connection: rawkafka.Connection, client: Client, name: str) -> int:
    """A group with settings and a member that subscribes by a pattern; a record before 1970, and an offset of the group
    without a name. Returns the member's epoch."""
    client.create(name, partitions=2)
    equal(error(connection.produce(name, batch(Record(b"before 1970", timestamp=-86_400_000)))), None)
    equal(error(connection.commit("", name, 1)), None)
    equal(replace(connection, name, GROUP_SETTINGS, GROUP_RESOURCE), None)
    for epoch in 0, 1:
        equal(heartbeat(connection, name, "member", epoch, f"{name}.*"), 0, "the error of a heartbeat")
    return epoch


def anonymous(server: servers.Server) -> rawkafka.Connection:
    return rawkafka.Connection(server.host, web.port(server, "kafka"), web.context(ca=server.workspace.certificate("root").ca))


def content(server: servers.Server, client: Client) -> dict[str, Any]:
    """What the records, settings, cursors and groups do not show."""
    admin = Administrator(server)
    users = admin.users.ListUsers(pb.ListUsersRequest(), timeout=HANG)
    for user in users.users:
        user.ClearField("old_password_end_unix_nano")
    found = {"users": MessageToDict(users), "rules": MessageToDict(admin.rules())}
    with anonymous(server) as connection:
        connection.ask("SaslHandshake", 1, mechanism="SCRAM-SHA-256")
        challenge = bytes(connection.ask("SaslAuthenticate", auth_bytes=b"n,,n=unknown,r=nonce").auth_bytes).decode()
        found["unknown user"] = {"salt": challenge.split(",")[1]}
    with kafka(server) as connection:
        for copy in (name.removesuffix("-grace") for name in client.names()[0] if name.endswith("-grace")):
            name = f"{copy}-assigned"
            (group,) = connection.ask("DescribeGroups", groups=[name]).groups
            found[f"Kafka group {name}"] = {
                "settings": describe(connection, name, GROUP_RESOURCE), "state": group.group_state,
                "members": [[each.member_id, each.member_assignment.hex()] for each in group.members],
                "offset without a group": connection.committed("", name).committed_offset,
                "timestamps": [each.timestamp for each in level_7.fetch_all(connection, name, rawkafka.records)]}
            found[f"log {copy}-grace"] = {"spared": client.describe(f"{copy}-grace").grace_records}
            headers = map(rawkafka.header, level_7.fetch_all(connection, f"{copy}-table", rawkafka.batches))
            codecs = {each.attributes & level_7.CODEC_BITS for each in headers if each.base_offset < CUT_BATCH_END}
            found[f"topic {copy}-table"] = {"codecs": sorted(codecs)}
    return found


def clients_go_on(server: servers.Server, client: Client, copy: str, held: dict[str, Any], is_restored: bool) -> None:
    """Checks the state that no call lists, with what clients held when `copy` was written."""
    ann = User(server, f"{copy}-ann")
    equal([reason(lambda log=log: ann.read(f"{copy}-{log}")) for log in ("spared", "grace")], [None, "ACL_DENIED"], "her reads")
    with anonymous(server) as connection:
        equal(kafkausers.log_in(connection, f"{copy}-bob", mechanism="SCRAM-SHA-512"), None, "the refusal of a login")
    with kafka(server) as connection:
        name = f"{copy}-assigned"
        equal(heartbeat(connection, name, "member", held["epoch"], f"{name}.*"), UNKNOWN_MEMBER_ID * is_restored, "a heartbeat")
    Taker(client, log := f"{copy}-spared").call("RedriveGroup", offsets=[0, 1], discard=True)
    within(30, lambda: client.describe(log).removed_records == 4, "compaction removes the letters that it has spared")
