"""What Kafka's clients may store at feature level 6, which version 1.1 must understand, and after the upgrade."""

import sys
import tarfile

from grpc import StatusCode as Code

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2, log_pb2_grpc
from harness.kafka.compactedtopics import AT_ONCE, read, settings, write
from harness.kafka.kafkateam import heartbeat
from harness.kafka.rawkafka import Record, batch, error
from harness.kafka.rawtransactions import Producer
from harness.kafka.topicadmin import SET, describe, edit, replace
from harness.storage import released_level_6, releasedfolders

check = checks.Checks()


@check
def new_names_settings_timestamps_offsets_and_transactions_wait_for_level_7(workspace):
    with tarfile.open(releasedfolders.FIXTURES / "level-6.tar.gz") as archive:
        archive.extractall(workspace.path)
    server, client = releasedfolders.start(workspace, workspace.path / "data", 6)
    with released_level_6.kafka(server) as kafka:
        def outcomes():
            return [error(kafka.create("n" * 129)), error(kafka.create("__own")),
                    error(kafka.produce("small", batch(Record(b"v", timestamp=4_102_444_800_000)))),
                    edit(kafka, "small", "message.timestamp.type", SET, "LogAppendTime"), error(kafka.commit("g", "small", 99))]
        equal(error(kafka.create("small", 1, {"max.message.bytes": "100", "local.retention.ms": "-2"})), None)
        equal(dict(client.describe("small").config.labels), {"kafka.max.message.bytes": "100"})
        equal(outcomes(), ["INVALID_TOPIC", "INVALID_TOPIC", "INVALID_TIMESTAMP", "INVALID_CONFIG", "OFFSET_OUT_OF_RANGE"])
        early = batch(Record(b"v", timestamp=-2))
        equal(error(kafka.produce("default", early)), "INVALID_TIMESTAMP")
        equal((heartbeat(kafka, "new", "m", 0), error(kafka.commit("", "small", 0))), (35, "INVALID_GROUP_ID"))
        one = Producer(kafka, "small")
        equal({one.init(), one.add(), one.send(b"v"), one.commit()}, {"TRANSACTIONAL_ID_AUTHORIZATION_FAILED"})
        reason = kafka.ask("FindCoordinator", key_type=1, key="small").error_message
        true("needs feature level 7" in reason, reason)
        expect(lambda: client.create("__own"), Code.FAILED_PRECONDITION, "FEATURE_LEVEL")
        expect(lambda: client.update("small", labels={"kafka:segment.ms": "5"}), Code.FAILED_PRECONDITION, "FEATURE_LEVEL")
        log_pb2_grpc.ClusterStub(client.channel).FinishUpgrade(log_pb2.FinishUpgradeRequest(), timeout=checks.HANG)
        equal((heartbeat(kafka, "new", "m", 0), error(kafka.commit("", "small", 0))), (0, None))
        # This folder has been restored.
        equal(outcomes(), [None, None, None, None, "OFFSET_OUT_OF_RANGE"])
        equal([one.write(b"v").commit(), error(kafka.produce("default", early))], [None] * 2)
        equal((describe(kafka, "small")["max.message.bytes"], error(kafka.produce("small", batch(bytes(500))))), ("100", None))


@check
def old_topics_keep_batches_only_after_a_change_at_level_7(workspace):
    with tarfile.open(releasedfolders.FIXTURES / "level-6.tar.gz") as archive:
        archive.extractall(workspace.path / "batches")
    server, client = releasedfolders.start(workspace, workspace.path / "batches" / "data", 6)
    shown = {"early-topic": "uncompressed", "late-topic": "lz4", "zstd": "zstd", "log": "uncompressed"}
    with released_level_6.kafka(server) as kafka:
        def state(topic):
            return describe(kafka, topic)["compression.type"], client.describe(topic).config.keep_batches
        equal(error(kafka.create("zstd", 1, {"compression.type": "zstd"})), None)
        equal(edit(kafka, "late-topic", "compression.type", SET, "lz4"), None)
        client.create("log")
        expect(lambda: client.create("new", keep_batches=log_pb2.TOGGLE_ON), Code.FAILED_PRECONDITION, "FEATURE_LEVEL")
        expect(lambda: client.update("log", keep_batches=log_pb2.TOGGLE_ON), Code.FAILED_PRECONDITION, "FEATURE_LEVEL")
        log_pb2_grpc.ClusterStub(client.channel).FinishUpgrade(log_pb2.FinishUpgradeRequest(), timeout=checks.HANG)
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
    with tarfile.open(releasedfolders.FIXTURES / "level-6.tar.gz") as archive:
        archive.extractall(workspace.path / "compact")
    server, client = releasedfolders.start(workspace, workspace.path / "compact" / "data", 6)
    with released_level_6.kafka(server) as kafka:
        delays = {"cleanup.policy": "compact", "min.compaction.lag.ms": "700000", "delete.retention.ms": "90000000"}
        for topic, own in ("new", AT_ONCE), ("changed", AT_ONCE), ("slow", delays):
            equal(error(kafka.create(topic, 1, own)), None)
        within(15, lambda: "grows without limit" in server.log(), "the server warns")
        old = "early-topic", "late-topic", "new"
        for topic in *old, "changed":
            write(kafka, topic, "aaa")
        log_pb2_grpc.ClusterStub(client.channel).FinishUpgrade(log_pb2.FinishUpgradeRequest(), timeout=checks.HANG)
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
    with servers.Workspace() as folder:
        sys.exit(check.run(folder))
