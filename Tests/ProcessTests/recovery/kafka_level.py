"""What Kafka's clients may store at feature level 6, which version 1.1 must understand, and after the upgrade."""

import pathlib
import sys
import tarfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Python"))

from grpc import StatusCode as Code

import checks
import released_formats
import released_level_6
import servers
from checks import equal
from kafka_topics import SET, describe, edit
from rawkafka import Record, batch, error
from stubs import expect, log_pb2, log_pb2_grpc

check = checks.Checks()


@check
def new_names_settings_timestamps_and_offsets_wait_for_level_7(workspace):
    with tarfile.open(released_formats.FIXTURES / "level-6.tar.gz") as archive:
        archive.extractall(workspace.path)
    server, client = released_formats.start(workspace, workspace.path / "data", 6)
    with released_level_6.kafka(server) as kafka:
        def outcomes():
            return [error(kafka.create("n" * 129)), error(kafka.create("__own")),
                    error(kafka.produce("small", batch(Record(b"v", timestamp=4_102_444_800_000)))),
                    edit(kafka, "small", "message.timestamp.type", SET, "LogAppendTime"), error(kafka.commit("g", "small", 99))]
        equal(error(kafka.create("small", 1, {"max.message.bytes": "100", "local.retention.ms": "-2"})), None)
        equal(dict(client.describe("small").config.labels), {"kafka.max.message.bytes": "100"})
        equal(outcomes(), ["INVALID_TOPIC", "INVALID_TOPIC", "INVALID_TIMESTAMP", "INVALID_CONFIG", "OFFSET_OUT_OF_RANGE"])
        expect(lambda: client.create("__own"), Code.FAILED_PRECONDITION, "FEATURE_LEVEL")
        expect(lambda: client.update("small", labels={"kafka:segment.ms": "5"}), Code.FAILED_PRECONDITION, "FEATURE_LEVEL")
        log_pb2_grpc.ClusterStub(client.channel).FinishUpgrade(log_pb2.FinishUpgradeRequest(), timeout=checks.HANG)
        # This folder has been restored.
        equal(outcomes(), [None, None, None, None, "OFFSET_OUT_OF_RANGE"])
        equal((describe(kafka, "small")["max.message.bytes"], error(kafka.produce("small", batch(bytes(500))))), ("100", None))


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as folder:
        sys.exit(check.run(folder))
