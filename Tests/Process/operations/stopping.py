"""How a server stops: SIGTERM under load, a second SIGTERM, and the files that it leaves.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: stopping.py [NAME...]
"""

# long:

import errno
import json
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time

import grpc

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.history import History, judge
from harness.clients.rawgrpc import Connection, message
from harness.clients.stubs import Failure, health_pb2, health_pb2_grpc, log_pb2, log_pb2_grpc
from harness.storage import datafolder, faults
from harness.storage.killloads import Producer, Reader

check = checks.Checks()
LONG = 30


class Call(threading.Thread):
    """A call in the background. Records how it ended."""

    def __init__(self, body):
        super().__init__(daemon=True)
        self.body = body
        self.ended = None  # "ok", a Failure, or another error
        self.count = 0
        self.start()

    def run(self):
        try:
            self.body(self)
            self.ended = "ok"
        except grpc.RpcError as error:
            self.ended = Failure(error)
        except Exception as error:
            self.ended = error


def produce_for_ever(log):
    def requests():
        number = 0
        while True:
            number += 1
            yield log_pb2.ProduceRequest(record=log_pb2.Record(value=b"%d" % number + b"x" * 200))

    def body(call):
        for answer in log.ProduceStream(requests()):
            call.count = answer.offset + 1

    return Call(body)


def consume_for_ever(log):
    def body(call):
        for response in log.ConsumeStream(log_pb2.ConsumeRequest(max_records=100)):
            call.count += len(response.records)

    return Call(body)


def call_for_ever(log):
    def body(call):
        while True:
            call.count = log.Produce(
                log_pb2.ProduceRequest(record=log_pb2.Record(value=b"unary")), timeout=LONG).offset + 1

    return Call(body)


def fill(server, workspace, batches=20, size=20_000):
    with stubs.channel(server.address, workspace.certificate("root")) as channel:
        log = log_pb2_grpc.LogStub(channel)
        for _ in range(batches):
            records = [log_pb2.Record(value=bytes(size))] * 5
            answer = log.Produce(log_pb2.ProduceRequest(records=records), timeout=LONG)
    return answer.last_offset + 1


@check
def sigterm_under_load_ends_every_call_with_a_status_and_exits_0(workspace):
    server = workspace.server("--shutdown-drain", "1h", data="load").start()
    with stubs.channel(server.address, workspace.certificate("root")) as channel:
        log = log_pb2_grpc.LogStub(channel)
        calls = [make(log) for make in (produce_for_ever, consume_for_ever, call_for_ever) for _ in range(3)]
        health = health_pb2_grpc.HealthStub(channel)
        told = []
        watch = Call(lambda _: [told.append(answer.status) for answer in
                                health.Watch(health_pb2.HealthCheckRequest(), timeout=LONG)])
        within(20, lambda: all(call.count > 10 for call in calls) and told, "every call has made progress")
        code = server.terminate()
        for call in [*calls, watch]:
            call.join(checks.HANG)
            true(not call.is_alive(), "a call has no final status")
        equal(code, 0, "exit code")
    for call in calls:
        true(isinstance(call.ended, Failure), f"ended with {call.ended!r}")
        equal(call.ended.code, grpc.StatusCode.UNAVAILABLE, f"code ({call.ended.message})")
    drained = [call for call in calls if call.ended.info is not None]
    true(drained, "no call got the reason DRAINING")
    for call in drained:
        equal(call.ended.info.reason, "DRAINING")
        true(call.ended.retry is not None, "no RetryInfo")
    states = health_pb2.HealthCheckResponse
    equal(told, [states.SERVING, states.NOT_SERVING], "statuses from a health watch")
    true(isinstance(watch.ended, Failure) and watch.ended.code is grpc.StatusCode.UNAVAILABLE, f"{watch.ended!r}")
    for segment in datafolder.segments(server.data):
        segment.check_index()
    highest = max(call.count for call in calls)
    server.start()
    with stubs.channel(server.address, workspace.certificate("root")) as channel:
        info = log_pb2_grpc.LogsStub(channel).DescribeLog(log_pb2.DescribeLogRequest(), timeout=LONG)
        true(info.end_offset >= highest, f"acknowledged up to {highest}, the log ends at {info.end_offset}")
    equal(server.terminate(), 0, "exit code of an idle server")


class Drained(Producer):
    """A producer whose server stops, so that the outcome of a record may be unknown."""

    expected = (*Producer.expected, grpc.StatusCode.ABORTED)


@check
def sigterm_under_load_loses_no_acknowledged_record(workspace):
    """In every second round, each sync takes 50 ms, so that records are being written when the server stops."""
    history, log = History(), []
    server = workspace.server("--storage-segment-bytes", "1MiB", data="acknowledged")
    slow = faults.Faults(workspace, server)
    reader, credentials = Reader(workspace), workspace.certificate("root")
    kinds = [(False, False), (True, False), (False, True), (True, True)]
    producers = [Drained(f"p{number}", number, history, *kinds[number]) for number in range(4)]
    rounds_in_flight = 0
    server.start()
    for delay in (0, 50_000_000, 0, 50_000_000):
        before = len(history.acknowledged)
        slow["delay"] = delay
        for producer in producers:
            producer.start(server, credentials)
        within(20, lambda: len(history.acknowledged) > before + 100, "100 acknowledgements")
        equal(server.terminate(), 0, "exit code")
        for producer in producers:
            producer.thread.join(checks.HANG)
            true(not producer.thread.is_alive(), f"{producer.name} has no final status")
            true(producer.problem is None, producer.problem)
        rounds_in_flight += any(producer.unanswered for producer in producers)
        slow["delay"] = 0
        server.start()
        log += reader.read(server, len(log))
        equal(judge(history, log), [], "faults of the log")
    true(rounds_in_flight > 0, "no stop hit a call in flight")
    equal(server.terminate(), 0, "exit code")


@check
def after_sigterm_each_index_ends_at_its_last_entry(workspace):
    server = workspace.server("--storage-segment-bytes", "1MiB", data="indexes").start()
    end = fill(server, workspace, batches=40)
    equal(server.terminate(), 0, "exit code")
    segments = datafolder.segments(server.data)
    true(len(segments) >= 3, f"only {len(segments)} segments")
    for segment in segments:
        segment.check_index()
    equal(sum(count for segment in segments for _, _, count, _ in segment.frames()), end, "records in all frames")


@check
def data_files_are_accessible_only_to_their_owner(workspace):
    server = workspace.server(data="modes").start()
    fill(server, workspace, batches=1)
    wrong = [f"{path.name}: {path.stat().st_mode & 0o777:o}" for path in [server.data, *server.data.rglob("*")]
             if path.stat().st_mode & 0o777 != (0o700 if path.is_dir() else 0o600)]
    equal(server.terminate(), 0, "exit code")
    equal(wrong, [], "modes")


@check
def an_idle_server_stops_at_once(workspace):
    for number in (signal.SIGTERM, signal.SIGINT):
        server = workspace.server("--shutdown-drain", "1h", data="idle").start()
        server.signal(number)
        equal(server.wait(checks.HANG), 0, "exit code")


def hold_open(connection):
    """Opens a call that no drain can end early, because its request never arrives."""
    held = connection.open("/log.v1.Log/Produce")
    # This call is answered, so the one before it has arrived, too.
    equal(connection.reply(connection.start("/grpc.health.v1.Health/Check", b"")).status, 0, "status")
    return held


@check
def a_long_poll_does_not_delay_a_stop(workspace):
    server = workspace.server("--shutdown-drain", "1h", data="poll").start()
    with stubs.channel(server.address, workspace.certificate("root")) as channel:
        request = log_pb2.ConsumeRequest(wait_ms=300_000)
        held = log_pb2_grpc.LogStub(channel).Consume.future(request, timeout=LONG)
        health = health_pb2_grpc.HealthStub(channel)
        health.Check(health_pb2.HealthCheckRequest(), timeout=LONG)  # this is answered, so the call before has arrived, too
        equal(server.terminate(), 0, "exit code")
        within(10, held.done, "the held call has ended")
        equal(held.code(), grpc.StatusCode.UNAVAILABLE, "code")


def ends_if_it_begins_during_the_stop(workspace, method, request):
    server = workspace.server(data=method.rpartition("/")[2]).start()
    # A WINDOW_UPDATE for the last response could find the connection closed.
    with Connection(server.address, workspace.certificate("root"), gives_back=False) as connection:
        late = connection.open(method)
        connection.settle()
        server.signal()
        true(connection.until(lambda: connection.goaway is not None), "the server announces its stop")
        connection.data(late, message(request.SerializeToString()), end=True)
        equal(connection.reply(late).status, grpc.StatusCode.UNAVAILABLE.value[0], "code")
        equal(server.wait(), 0, "exit code")


@check
def a_long_poll_that_begins_during_a_stop_does_not_delay_it(workspace):
    ends_if_it_begins_during_the_stop(workspace, "/log.v1.Log/Consume", log_pb2.ConsumeRequest(wait_ms=300_000))


@check
def a_health_watch_that_begins_during_a_stop_does_not_delay_it(workspace):
    ends_if_it_begins_during_the_stop(workspace, "/grpc.health.v1.Health/Watch", health_pb2.HealthCheckRequest())


@check
def a_leader_that_cannot_commit_its_first_entry_stops(workspace):
    """Its own read of the users and rules waits for that entry."""
    server = workspace.server(data="full")
    disk = faults.Faults(workspace, server)
    equal(server.start().terminate(), 0, "exit code")
    disk.arm(faults.WRITE | faults.RESERVE | faults.RENAME, 1, errno.ENOSPC, lasting=True, only=".store")
    server.start()
    within(20, lambda: "DISK_FULL" in server.log(), "the alarm is raised")
    equal(server.terminate(), 0, "exit code")


@check
def a_second_sigterm_stops_the_server_at_once(workspace):
    server = workspace.server("--shutdown-drain", "1h", data="twice").start()
    with Connection(server.address, workspace.certificate("root")) as connection:
        hold_open(connection)
        server.signal()
        within(10, lambda: '"waits_for":"open calls"' in server.log(), "the log says what it waits for")
        server.signal()
        code = server.wait(checks.HANG)
        true(code == 130, f"exit code {code}")
        true(connection.until(lambda: connection.closed), "the connection has ended")


def begin(server):
    """Starts the server. Returns as soon as SIGTERM would no longer kill the process."""
    def survives_sigterm():
        status = dict(line.split(":", 1) for line in pathlib.Path(f"/proc/{server.pid}/status").read_text().splitlines())
        return (int(status["SigIgn"], 16) | int(status["SigCgt"], 16)) >> (signal.SIGTERM - 1) & 1

    with open(server.log_path, "ab") as log:
        server.process = subprocess.Popen(server.command(), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log)
    limit = time.monotonic() + servers.READY_WITHIN
    while not survives_sigterm():  # without a pause, or the moment would be missed
        true(time.monotonic() < limit, "the server does not handle SIGTERM")


@check
def a_sigterm_during_the_start_is_not_lost(workspace):
    server = workspace.server(data="early")
    for _ in range(checks.scaled(10, 50)):
        begin(server)
        equal(server.terminate(), 0, "exit code")


@check
def a_server_whose_disk_hangs_ends_ten_seconds_after_the_drain_and_says_why(workspace):
    """With one processor, the thread that hangs is the only one for Swift's tasks."""
    def hanging(name, is_ready):
        server = workspace.server("--shutdown-drain", "1s", data=f"hangs-{name}")
        server.wrapper = ["taskset", "--cpu-list", str(min(os.sched_getaffinity(0)))]
        disk = faults.Faults(workspace, server)
        if is_ready:
            fill(server.start(), workspace, batches=1)
        disk["delay"] = 1 << 60
        if not is_ready:
            begin(server)
        return server, disk

    (writing, disk), (idle, _) = hanging("writing", True), hanging("idle", True)
    (new, _), (twice, _) = hanging("new", False), hanging("twice", False)
    write = Call(lambda _: fill(writing, workspace, batches=1, size=1))
    within(20, lambda: "SLOW_DISK" in writing.log() and new.data.exists() and twice.data.exists(), "the disks hang")
    for server in (writing, idle, new, twice):
        server.signal()
    within(20, lambda: "still stopping" in twice.log(), "the first signal has arrived")
    equal(twice.terminate(), 130, "exit code after a second signal")
    for server, step in ((writing, "close"), (idle, "close"), (new, "open")):
        equal(server.wait(), 74, f"exit code of {server.data.name}")
        last = json.loads(server.log().splitlines()[-1])
        true("the stop has taken too long" in last["msg"], f"the last line is {last}")
        equal((last["waits_for"], last["longest"]), (f"the disk to {step} the log", "11.0 seconds"))
    write.join(checks.HANG)
    equal(write.ended.info.reason, "OUTCOME_UNKNOWN")
    disk["delay"] = 0
    true(fill(writing.start(), workspace, batches=1) >= 10, "the acknowledged records are there")
    equal(writing.terminate(), 0, "exit code")


@check
def a_drain_ends_after_its_timeout(workspace):
    server = workspace.server("--shutdown-drain", "1s", data="slow").start()
    with Connection(server.address, workspace.certificate("root")) as connection:
        held = hold_open(connection)
        equal(server.terminate(), 0, "exit code")
        equal(connection.reply(held).status, grpc.StatusCode.UNAVAILABLE.value[0], "code")


@check
def a_restart_after_a_kill_removes_only_the_torn_write(workspace):
    server = workspace.server(data="cut").start()
    end = fill(server, workspace, batches=5)
    server.kill()
    # A torn write: the first bytes of a frame that was never acknowledged.
    last = datafolder.segments(server.data)[-1]
    at, _, _, body = last.frames()[-1]
    position = at + datafolder.FRAME_HEADER + body
    with open(last.store, "r+b") as file:
        header = file.seek(at) and file.read(60)
        file.seek(position)
        file.write(header)
    server.start()
    equal(fill(server, workspace, batches=1), end + 5, "end")
    within(30, lambda: "torn write" in server.log(), "the server logs the cut")
    equal(server.terminate(), 0, "exit code")


@check
def a_damaged_record_returns_data_loss_and_the_others_are_served(workspace):
    server = workspace.server("--storage-segment-bytes", "1MiB", data="damaged").start()
    end = fill(server, workspace, batches=40)
    equal(server.terminate(), 0, "exit code")
    segment = datafolder.segments(server.data)[1]
    at, base, count, body = segment.frames()[2]
    with open(segment.store, "r+b") as file:
        file.seek(at + datafolder.FRAME_HEADER + body // 2)
        file.write(b"\xff")
    server.start()
    with stubs.channel(server.address, workspace.certificate("root")) as channel:
        log = log_pb2_grpc.LogStub(channel)
        found = stubs.expect(
            lambda: log.Consume(log_pb2.ConsumeRequest(offset=base), timeout=LONG),
            grpc.StatusCode.DATA_LOSS, "RECORD_CORRUPT")
        true(int(found.info.metadata["offset"]) in range(base, base + count), f"offset {found.info.metadata}")
        true(segment.store.name in found.info.metadata["segment"], f"segment {found.info.metadata}")
        for offset in (0, base - 1, base + count, end - 1):
            equal(log.Consume(log_pb2.ConsumeRequest(offset=offset), timeout=LONG).record.offset, offset)
    equal(server.terminate(), 0, "exit code")


def main():
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        code = check.run(workspace, only=sys.argv[1:])
        if code:
            for server in workspace.servers:
                print(f"--- {server.data.name}\n{server.log()[-1500:]}", file=sys.stderr)
    return code


if __name__ == "__main__":
    sys.exit(main())
