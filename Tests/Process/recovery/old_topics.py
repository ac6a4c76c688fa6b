"""Settings that version 1.1 has stored for a topic, without acting on them, begin to act only when they are changed."""

import sys

from harness import checks, servers
from harness.checks import equal, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2
from harness.kafka.compactedtopics import AT_ONCE, read, settings, write
from harness.kafka.rawkafka import Record, batch, error
from harness.kafka.topicadmin import SET, describe, edit, replace
from harness.storage import released_level_6, releasedfolders

check = checks.Checks()


def start(workspace: servers.Workspace) -> tuple[servers.Server, Client]:
    releasedfolders.unpack("level-6", workspace.path)
    return releasedfolders.start(workspace, "data", 6)


def as_stored(own: dict[str, str]) -> dict[str, str]:
    """The labels in which version 1.1 has kept these settings."""
    return {f"kafka.{name}": value for name, value in own.items()}


@check
def an_old_size_limit_is_only_shown(workspace):
    server, client = start(workspace)
    client.create("small", labels=as_stored({"max.message.bytes": "100"}))
    with released_level_6.kafka(server) as kafka:
        equal(describe(kafka, "small")["max.message.bytes"], "100")
        equal(error(kafka.produce("small", batch(Record(bytes(500))))), None)


@check
def old_topics_keep_batches_only_after_a_change(workspace):
    server, client = start(workspace)
    client.update("late-topic", labels=as_stored({"compression.type": "lz4"}))
    shown = {"early-topic": "uncompressed", "late-topic": "lz4", "orders": "uncompressed"}
    with released_level_6.kafka(server) as kafka:
        def state(topic):
            return describe(kafka, topic)["compression.type"], client.describe(topic).config.keep_batches
        for topic, value in shown.items():
            client.update(topic, keep_batches=log_pb2.TOGGLE_OFF)
            equal([replace(kafka, topic, describe(kafka, topic)), edit(kafka, topic, "compression.type", SET, value)], [None] * 2)
            equal(state(topic), (value, log_pb2.TOGGLE_OFF), f"{topic} with restated settings")
            equal((replace(kafka, topic, {}), state(topic)), (None, ("uncompressed", log_pb2.TOGGLE_OFF)), topic)
            equal(edit(kafka, topic, "compression.type", SET, "producer"), None)
    equal(server.terminate(), 0, "the exit code")
    client = Client(server.start())
    equal({client.describe(log).config.keep_batches for log in [*shown, "early-topic@2"]}, {log_pb2.TOGGLE_ON})


@check
def old_compact_topics_keep_everything_until_their_policy_changes(workspace):
    server, client = start(workspace)
    with released_level_6.kafka(server) as kafka:
        delays = {"cleanup.policy": "compact", "min.compaction.lag.ms": "700000", "delete.retention.ms": "90000000"}
        for topic, own in ("new", AT_ONCE), ("changed", AT_ONCE), ("slow", delays):
            client.create(topic, labels=as_stored(own))
        old = "early-topic", "late-topic", "new"
        for topic in *old, "changed":
            write(kafka, topic, "aaa")
        client.update("late-topic", compact=log_pb2.TOGGLE_OFF)
        client.update("new", retention_records=99)
        for topic in old:
            equal([edit(kafka, topic, "cleanup.policy", SET, " compact"), replace(kafka, topic, describe(kafka, topic)),
                   replace(kafka, topic, AT_ONCE)], [None] * 3)
        equal(edit(kafka, "changed", "cleanup.policy", SET, "compact,delete"), None)
        within(60, lambda: read(kafka, "changed") == [(2, b"a")], "a changed policy compacts")
        equal([(settings(client, topic)[0], len(read(kafka, topic))) for topic in old], [(False, 3)] * 3)
        client.update("slow", compact=log_pb2.TOGGLE_ON)
        equal(settings(client, "slow"), (True, 700_000, 90_000_000))


if __name__ == "__main__":
    checks.give_up_after(120)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
