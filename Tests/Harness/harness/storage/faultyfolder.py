"""A data folder on a disk that fails, and the load on it."""

import errno
import functools
import pathlib
import sys
import time

import grpc

from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.history import History, judge
from harness.clients.stubs import health_pb2, health_pb2_grpc, log_pb2, log_pb2_grpc
from harness.storage import faults, powercut
from harness.storage.killloads import Producer, Reader

LONG = 30
FENCED_WITHIN = 1.0  # seconds after the fault, in a benchmark
NOT_SERVING = health_pb2.HealthCheckResponse.NOT_SERVING
Code = grpc.StatusCode


class TolerantProducer(Producer):
    """A producer whose stream may end because of the fault."""

    expected = (Code.UNAVAILABLE, Code.CANCELLED, Code.ABORTED)


class Folder:
    """One data folder for many faults."""

    def __init__(self, workspace, options, number):
        retention = ["--logs-retention-bytes", "1MiB"] if options.kind == "unlink" else []
        self.server = workspace.server("--storage-segment-bytes", options.segment, *retention, data=f"data{number}")
        self.faults = faults.Faults(workspace, self.server, journal=True)
        self.disk = powercut.Disk(self.server.data, self.faults.journal)
        self.credentials = workspace.certificate("root")
        self.reader = Reader(workspace)
        self.history, self.log = History(), []
        kinds = [(False, False), (True, False), (False, True), (True, True)]
        self.producers = [
            TolerantProducer(f"p{n}", f"{options.seed} {number} {n}", self.history, *kinds[n]) for n in range(4)]

    def acknowledged(self):
        return sum(producer.acknowledged for producer in self.producers)

    def start(self):
        """Starts the server. The log must have all acknowledged records."""
        self.server.start()
        first, self.log = self.reader.read_kept(self.server)
        self.fail_if(judge(self.history, self.log, first))

    def fault(self, kind, call, lasting, torn, only):
        """Causes one fault under load. Returns the file, the call, and the seconds until writes were refused."""
        said_before = len(self.server.log())
        self.faults.arm(kind, call, errno.EIO, lasting, torn, only)
        for producer in self.producers:
            producer.start(self.server, self.credentials)
        within(LONG, lambda: self.faults["fault_time"], f"call number {call} came")
        if ".checkpoint" in self.faults.path and not lasting:
            # A checkpoint is written again a second later, and the log still accepts writes. So let a
            # call on the log fail, too.
            self.faults.arm(kind, 1, errno.EIO, lasting, torn, ".store")
            within(LONG, lambda: self.faults["fault_time"], "a call on the log came")
        with stubs.channel(self.server.address, self.credentials) as channel:
            took = self.fenced(channel)
            self._refuses(log_pb2_grpc.LogStub(channel))
        for producer in self.producers:
            producer.thread.join(LONG)
            true(not producer.thread.is_alive(), f"{producer.name} has no final status")
            true(producer.problem is None, producer.problem)
        where = pathlib.Path(self.faults.path)
        # Messages name a new file by its final name.
        name = where.name.removesuffix(".new")
        said = functools.partial(self._said, said_before)  # another thread writes the message
        within(FENCED_WITHIN, lambda: name in said() and f"errno {errno.EIO}" in said(), f"{name} and the errno in the log")
        true("Fatal error" not in said(), said()[-1500:])
        return where.suffix or where.name, self.faults.call, took

    def _said(self, before):
        return self.server.log()[before:]

    def fenced(self, channel):
        """Waits until health is NOT_SERVING. Returns the seconds since the fault."""
        health = health_pb2_grpc.HealthStub(channel)
        request = health_pb2.HealthCheckRequest(service="log.v1.Log")
        within(LONG, lambda: health.Check(request, timeout=LONG).status == NOT_SERVING, "health is NOT_SERVING")
        return (time.monotonic_ns() - self.faults["fault_time"]) / 1e9

    def _refuses(self, log):
        """All writes are refused, and reads still work."""
        request = log_pb2.ProduceRequest(record=log_pb2.Record(value=b"refused"))
        for _ in range(2):
            found = stubs.expect(lambda: log.Produce(request, timeout=LONG), Code.UNAVAILABLE, "STORAGE_FAILED")
            true(f"errno {errno.EIO}" in found.message, f"no errno in {found.message!r}")
        # The newest record: on a fast machine, retention has removed those of the last round.
        known = self.history.acknowledged.copy()
        if known:
            value = max(known, key=known.get)
            offset = known[value]
            equal(log.Consume(log_pb2.ConsumeRequest(offset=offset), timeout=LONG).record.value, value, "a record")

    def end(self, by_signal, variant, rng):
        """Ends the server, and removes what the disk has not kept."""
        if by_signal:
            equal(self.server.terminate(), 74, "exit code after a failed write")
        else:
            self.server.kill()
        self.faults.disarm()
        if variant:
            self.disk.cut(variant, rng)
        else:
            self.disk.begin()

    def finish(self):
        self.start()
        equal(self.server.terminate(), 0, "exit code")

    def fail_if(self, found):
        if found:
            print(self.server.log()[-3000:], file=sys.stderr)
            raise AssertionError("; ".join(found))


def numbers(text):
    found = []
    for part in text.split(","):
        first, _, last = part.partition("-")
        found += range(int(first), int(last or first) + 1)
    return found


class Options:
    """The options that `Folder` needs."""

    def __init__(self, seed):
        self.seed, self.segment, self.kind = seed, "1MiB", ""


def load(folder, count):
    """Writes some records, and leaves others in flight."""
    before = folder.acknowledged()
    for producer in folder.producers:
        producer.start(folder.server, folder.credentials)
    within(LONG, lambda: folder.acknowledged() >= before + count, f"{count} acknowledgements")


def join_producers(folder):
    for producer in folder.producers:
        producer.thread.join(LONG)
        true(not producer.thread.is_alive(), f"{producer.name} has no final status")
        true(producer.problem is None, producer.problem)
