"""A real server that runs out of descriptors, memory mappings or disk space at its k-th call.

    out_of_resources.py [--what open|mmap|fallocate] [--calls 1-5,12 | --calls 1-50] [--once] [--seed S]

The library in Tests/Support/Faults returns EMFILE for open, ENOMEM for mmap or ENOSPC for fallocate, at call number k below the
data folder and, without --once, at all later ones. Either the server does not start, with exit code 74 and a message
that names the file. Or it starts: then writes that need the resource are refused with the reason, reads work, and
writes succeed after the resource is available again, without a restart. The server must not crash
without a message, or lose a record.
"""

# ci: --what open --seed ${DISTLOG_FAULT_SEED:-1} => out_of_resources
# long: --what mmap --seed ${DISTLOG_FAULT_SEED:-1} => out_of_resources
# long: --what fallocate --seed ${DISTLOG_FAULT_SEED:-1} => out_of_resources
# bench: --what open => out_of_resources

import argparse
import collections
import errno
import pathlib
import random
import sys
import time

import grpc

from harness import checks, servers
from harness.checks import equal, true
from harness.clients import stubs
from harness.clients.history import History, judge
from harness.clients.stubs import health_pb2, health_pb2_grpc, log_pb2, log_pb2_grpc
from harness.storage import faults
from harness.storage.faultyfolder import numbers
from harness.storage.killloads import Producer, Reader

LONG = 30
LOAD = 20_000  # records within which call k should occur; rounds without it are counted
RESUMED_WITHIN = 5.0  # seconds, in a benchmark
ROUNDS_A_FOLDER = 10
Code = grpc.StatusCode
WHAT = {
    "open": (faults.OPEN, errno.EMFILE, "TOO_MANY_FILES"),
    "mmap": (faults.MAP, errno.ENOMEM, "TOO_MANY_FILES"),
    "fallocate": (faults.RESERVE, errno.ENOSPC, "DISK_FULL"),
}


class TolerantProducer(Producer):
    """A producer whose calls may also end with RESOURCE_EXHAUSTED."""

    expected = (*Producer.expected, Code.RESOURCE_EXHAUSTED)


class Folder:
    def __init__(self, workspace, options, number):
        self.server = workspace.server("--storage-segment-bytes", "1MiB", data=f"data{number}")
        self.faults = faults.Faults(workspace, self.server)
        self.credentials = workspace.certificate("root")
        self.reader = Reader(workspace)
        self.history, self.log = History(), []
        self.producers = [
            TolerantProducer(f"p{n}", options.seed * 1000 + number * 10 + n, self.history, True, n % 2 == 1) for n in range(3)]
        self.extra = 0

    def acknowledged(self):
        return sum(producer.acknowledged for producer in self.producers)

    def produce(self, log):
        """Writes one record in addition to the load."""
        value = b"extra:%d:" % self.extra + bytes(100)
        self.extra += 1
        self.history.sent([value])
        offset = log.Produce(log_pb2.ProduceRequest(record=log_pb2.Record(value=value)), timeout=LONG).offset
        self.history.acked([value], offset)

    def judged(self):
        self.log += self.reader.read(self.server, len(self.log))
        found = judge(self.history, self.log)
        true(not found, "; ".join(found))


def refused_start(folder, what):
    """Checks a server that did not start: it must have reported the reason."""
    said = folder.server.log()[folder.log_start:]
    equal(folder.server.process.returncode, 74, f"exit code of a start without {what}")
    name = pathlib.Path(folder.faults.path).name.removesuffix(".new") or "data"
    true("distlogd: " in said and name in said, f"a start without {what} of {name} says {said!r}")


def load(folder, rng):
    """Writes until the call has failed, or for LOAD records. Returns whether it has failed."""
    for producer in folder.producers:
        producer.start(folder.server, folder.credentials)
    end = len(folder.history.acknowledged) + LOAD
    checks.within(60, lambda: folder.faults["faults"] or len(folder.history.acknowledged) >= end
                  or folder.server.process.poll() is not None, "the call fails, or the records are written")
    came = folder.faults["faults"] > 0
    time.sleep(rng.uniform(0, 0.05))  # a random time for further refusals, not a wait for an event
    return came


def serves(folder, reason, lasting, came):
    """Without the resource, writes are refused with the reason, and reads work. Afterwards writes
    succeed."""
    with stubs.channel(folder.server.address, folder.credentials) as channel:
        log = log_pb2_grpc.LogStub(channel)
        refused = 0
        if came and lasting:
            # Records that fit into the current segment are still accepted. Then all are refused.
            for _ in range(400):
                try:
                    folder.produce(log)
                except grpc.RpcError as error:
                    found = stubs.Failure(error)
                    true(found.info is not None and found.info.reason == reason, f"refused with {found.message!r}")
                    true(found.retry is not None, "no RetryInfo")
                    refused += 1
                    if refused == 3:
                        break
        if folder.history.acknowledged:
            equal(log.Consume(log_pb2.ConsumeRequest(offset=0), timeout=LONG).record.offset, 0, "offset read")
        state = health_pb2_grpc.HealthStub(channel).Check(health_pb2.HealthCheckRequest(), timeout=LONG).status
        equal(state, health_pb2.HealthCheckResponse.SERVING, "health")
        folder.faults.disarm()
        begun = time.monotonic()
        while True:
            try:
                folder.produce(log)
                break
            except grpc.RpcError as error:
                if time.monotonic() - begun > checks.HANG:
                    raise AssertionError(f"still refused: {error.details()}") from error
                time.sleep(0.05)
        return refused, time.monotonic() - begun


def one_round(folder, call, options, rng, figures):
    kind, error, reason = WHAT[options.what]
    folder.log_start = len(folder.server.log())
    folder.faults.arm(kind, call, error, lasting=not options.once)
    try:
        folder.server.start()
    except AssertionError:
        refused_start(folder, options.what)
        figures["not started"] += 1
    else:
        came = load(folder, rng)
        true(folder.server.process.poll() is None, f"the server died with {folder.server.process.poll()}")
        figures["never came"] += not came
        refused, took = serves(folder, reason, not options.once, came)
        checks.in_time(took, RESUMED_WITHIN, "resuming")
        figures["refused"] += refused
        figures["came under load"] += came
        figures["slowest resumption, ms"] = max(figures["slowest resumption, ms"], int(took * 1000))
        stop_load(folder)
    figures["faults"] += folder.faults["faults"]
    folder.faults.disarm()
    true("Fatal error" not in folder.server.log()[folder.log_start:], "a crash")


def stop_load(folder):
    """Ends the server with SIGTERM. Every producer gets a final status."""
    equal(folder.server.terminate(), 0, "exit code")
    for producer in folder.producers:
        producer.thread.join(LONG)
        true(not producer.thread.is_alive(), f"{producer.name} has no final status")
        true(producer.problem is None, producer.problem)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--what", choices=list(WHAT), default="open")
    parser.add_argument("--calls", type=numbers, default="1,2,7,12")
    parser.add_argument("--once", action="store_true", help="only call k fails")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    checks.give_up_after(60 + 15 * len(options.calls))
    rng = random.Random(options.seed)
    figures, acknowledged, folder = collections.Counter(), 0, None
    begun = time.monotonic()
    with servers.Workspace() as workspace:
        for number, call in enumerate(options.calls):
            if number % ROUNDS_A_FOLDER == 0:
                folder = Folder(workspace, options, number // ROUNDS_A_FOLDER)
            try:
                one_round(folder, call, options, rng, figures)
                # The resource is available again. The server must start, and have all records.
                folder.server.start()
                folder.judged()
                with stubs.channel(folder.server.address, folder.credentials) as channel:
                    folder.produce(log_pb2_grpc.LogStub(channel))
                equal(folder.server.terminate(), 0, "exit code")
            except Exception as error:
                print(folder.server.log()[-3000:], file=sys.stderr)
                raise AssertionError(f"{options.what} {call} ({folder.faults.path}): {error}") from error
            acknowledged = max(acknowledged, len(folder.history.acknowledged))
    told = ", ".join(f"{name}: {count}" for name, count in figures.items())
    print(f"{options.what}, {'once' if options.once else 'lasting'}, {len(options.calls)} rounds, seed {options.seed}: "
          f"{told}; {acknowledged} records acknowledged in the fullest log, 0 lost; "
          f"{(time.monotonic() - begun) / len(options.calls):.2f} s a round")
    true(figures["faults"] > 0 and acknowledged > 0, "no fault, or nothing acknowledged")
    true(figures["never came"] * 2 < len(options.calls), "most calls never came")
    print("ok out_of_resources")
    return 0


if __name__ == "__main__":
    sys.exit(main())
