"""Retention of a real server: the log's start moves while records arrive, and readers below it get an
error."""

# test:

import sys
import time

import grpc

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.logclient import Client
from harness.clients.stubs import expect, log_pb2, log_pb2_grpc
from harness.operations import wallclocks

MIB = 1 << 20
LONG = checks.HANG
check = checks.Checks()


def record(size=100_000):
    return log_pb2.ProduceRequest(record=log_pb2.Record(value=bytes(size)))


def describe(channel):
    return log_pb2_grpc.LogsStub(channel).DescribeLog(log_pb2.DescribeLogRequest(), timeout=LONG)


@check
def retention_removes_whole_segments_and_reads_below_the_start_fail(workspace):
    server = workspace.server(
        "--storage-segment-bytes", "1MiB", "--logs-retention-bytes", "3MiB", data="bytes").start()
    with stubs.channel(server.address, workspace.certificate("root")) as channel:
        log = log_pb2_grpc.LogStub(channel)
        for _ in range(100):
            log.Produce(record(), timeout=LONG)
        info = within(
            5, lambda: describe(channel) if describe(channel).bytes < 4.5 * MIB else None,
            "the log exceeds its limit by at most one and a half segments")
        true(info.start_offset >= 50 and info.end_offset == 100, f"holds {info}")
        true(info.bytes >= 3 * MIB, f"{info.bytes} bytes are kept")
        equal((info.config.retention_bytes, info.config.retention_ms), (3 * MIB, -1), "config")
        start = {"offset": 0, "start": info.start_offset}
        expect(lambda: log.Consume(log_pb2.ConsumeRequest(offset=0), timeout=LONG),
               grpc.StatusCode.OUT_OF_RANGE, "OFFSET_TRUNCATED", start)
        expect(lambda: list(log.ConsumeStream(log_pb2.ConsumeRequest(offset=0), timeout=LONG)),
               grpc.StatusCode.OUT_OF_RANGE, "OFFSET_TRUNCATED", start)
    within(5, lambda: "removed the oldest segment of the log" in server.log(), "the server logs it")
    equal(server.terminate(), 0, "exit code")
    server.start()
    with stubs.channel(server.address, workspace.certificate("root")) as channel:
        again = describe(channel)
        equal((again.start_offset, again.end_offset), (info.start_offset, 100), "after a restart")
    equal(server.terminate(), 0, "exit code")


@check
def a_stream_that_falls_behind_the_log_start_ends_with_an_error(workspace):
    server = workspace.server(
        "--storage-segment-bytes", "1MiB", "--logs-retention-bytes", "1MiB", data="behind").start()
    root = workspace.certificate("root")
    with stubs.channel(server.address, root) as reading, stubs.channel(server.address, root) as writing:
        log = log_pb2_grpc.LogStub(writing)
        for _ in range(40):
            log.Produce(record(), timeout=LONG)

        def opened():
            start = describe(writing).start_offset
            stream = log_pb2_grpc.LogStub(reading).ConsumeStream(log_pb2.ConsumeRequest(offset=start), timeout=60)
            try:
                return (start, stream, next(stream).record.offset) if start else None
            except grpc.RpcError:
                return None  # the start has moved in the meantime

        start, stream, first = within(10, opened, "segments are removed")
        equal(first, start, "first record")
        seen = [first]
        # Nothing is read in the meantime. Flow control lets much less than this through.
        for _ in range(400):
            log.Produce(record(), timeout=LONG)
        within(10, lambda: describe(writing).start_offset > start + 300, "the start moves on")
        try:
            for answer in stream:
                seen.append(answer.record.offset)
            raise AssertionError("the stream ended as if nothing were missing")
        except grpc.RpcError as error:
            found = stubs.Failure(error)
        equal(seen, list(range(start, start + len(seen))), "offsets without a gap")
        equal((found.code, found.info.reason), (grpc.StatusCode.OUT_OF_RANGE, "OFFSET_TRUNCATED"), "end")
        true(int(found.info.metadata["start"]) > seen[-1], "the error names the log's start")
    equal(server.terminate(), 0, "exit code")


@check
def old_records_are_removed_from_an_idle_log(workspace):
    server = workspace.server("--logs-retention-age", "2s", data="age").start()
    with stubs.channel(server.address, workspace.certificate("root")) as channel:
        log = log_pb2_grpc.LogStub(channel)
        began = time.monotonic()
        for _ in range(3):
            log.Produce(record(), timeout=LONG)
        within(8, lambda: describe(channel).start_offset > 0, "a record is removed")
        true(time.monotonic() - began >= 1.9, "nothing is removed early")
        within(8, lambda: describe(channel).start_offset == 3, "all records are removed")
        equal(log.Produce(record(), timeout=LONG).offset, 3, "the next offset")
        equal(describe(channel).config.retention_ms, 2000, "retention_ms")
    equal(server.terminate(), 0, "exit code")


@check
def a_corrected_clock_expires_nothing_early_when_a_single_server_restarts(_):
    with servers.Workspace() as workspace:
        single = clusters.Cluster(workspace, 1, 1, flags=["--join-voters", "1"])
        (node,) = single.nodes
        wallclocks.prolong_certificates(workspace, ["ca", "root", node.id])
        wallclocks.set_clock_error(node, -86_400, with_test_clock=False)
        client = Client(single.start().leader())
        client.create("young", retention_ms=3_600_000)
        client.create("counted", retention_records=1)
        wallclocks.set_clock_error(node, 0)
        client.produce("young", b"stays")

        def await_retention():
            last = client.produce("counted", b"", b"").offset + 1
            within(30, lambda: client.offsets("counted")[0] == last, "retention has run")

        await_retention()
        equal(node.terminate(), 0, "exit code")
        client = Client(single.start().leader())
        for _ in range(3):
            await_retention()
        equal(client.read("young"), [b"stays"])


if __name__ == "__main__":
    checks.give_up_after(400)
    with servers.Workspace() as shared:
        sys.exit(check.run(shared, only=sys.argv[1:]))
