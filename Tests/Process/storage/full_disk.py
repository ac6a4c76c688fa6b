"""A real server whose disk is full: a file system of 64 MiB that is filled again and again under load.

    full_disk.py [--disk tmpfs|ext4|ext3] [--fills N] [--seed S]

Each time, writes must fail with DISK_FULL while reads still work. The server is stopped or killed, and the space that
this frees is filled, too. Then it must start on the full disk at the first attempt, and serve reads. Within five
seconds after space was freed, writes must succeed without a restart. No acknowledged record may be lost. Segments are
small, so that the creation of a new one also meets the full disk. At the end retention is enabled, and must free the
full disk by itself.

ext3 cannot reserve space (fallocate). tmpfs needs a user namespace, the others need root (a loop device). If there is
none, the script prints NOT TRIED and passes.
"""

# test: --disk tmpfs --seed ${DISTLOG_FAULT_SEED:-1} => full_disk
# long: --disk ext4 --seed ${DISTLOG_FAULT_SEED:-1} => full_disk
# long: --disk ext3 --seed ${DISTLOG_FAULT_SEED:-1} => full_disk
# bench: --disk tmpfs => full_disk

import argparse
import collections
import errno
import os
import pathlib
import random
import sys
import time

import grpc

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.history import History, judge
from harness.clients.stubs import health_pb2, health_pb2_grpc, log_pb2, log_pb2_grpc
from harness.storage import datafolder, ext4
from harness.storage.killloads import Producer, Reader

MIB = 1 << 20
LONG = 30
DISK_MIB = 64
FILLS_A_DISK = 4
RESUMED_WITHIN = 5.0  # seconds, in a benchmark
Code = grpc.StatusCode


class TolerantProducer(Producer):
    """A producer whose calls end when the disk is full."""

    expected = (Code.RESOURCE_EXHAUSTED,)

    def filler(self, size):
        """Otherwise compression would make room again and again."""
        return self.random.randbytes(size)


class SmallDisk:
    def __init__(self, workspace, options, number):
        folder = workspace.path / f"disk{number}"
        is_tmpfs = options.disk == "tmpfs"
        self.disk = ext4.Tmpfs(folder, DISK_MIB) if is_tmpfs else ext4.Ext4(folder, DISK_MIB, "-t", options.disk)
        self.disk.mount()
        self.ballast = folder / "ballast"
        self.server = workspace.server("--storage-segment-bytes", "1MiB", data=f"disk{number}/data")
        self.credentials = workspace.certificate("root")
        self.reader = Reader(workspace)
        self.history, self.log = History(), []
        kinds = [(False, False), (True, False), (True, True)]
        self.producers = [
            TolerantProducer(f"p{n}", options.seed * 1000 + number * 10 + n, self.history, *kinds[n]) for n in range(3)]
        self.refused = 0

    def fill_up(self, leaving):
        """Extends the ballast file until `leaving` bytes are free."""
        with open(self.ballast, "ab", buffering=0) as file:
            while True:
                wanted = ext4.free_bytes(self.disk.folder) - leaving
                if wanted <= 0:
                    return
                try:
                    file.write(bytes(min(wanted, MIB)))
                except OSError as error:
                    equal(error.errno, errno.ENOSPC, "errno of the ballast")
                    return

    def load(self, greedy):
        """Writes until every producer got DISK_FULL. If `greedy`, another file takes the space that a new segment frees."""
        for producer in self.producers:
            producer.start(self.server, self.credentials)
        end = time.monotonic() + LONG
        while greedy and any(producer.thread.is_alive() for producer in self.producers) and time.monotonic() < end:
            self.fill_up(leaving=0)
        for producer in self.producers:
            producer.thread.join(LONG)
            true(not producer.thread.is_alive(), f"{producer.name} has no final status")
            true(producer.problem is None, producer.problem)

    def produce(self, log, size):
        value = b"single:%d:" % len(self.history.requests) + random.Random(len(self.history.requests)).randbytes(size)
        self.history.sent([value])
        request = log_pb2.ProduceRequest(record=log_pb2.Record(value=value))
        self.history.acked([value], log.Produce(request, timeout=LONG).offset)

    def write_until_refused(self, log):
        """Writes until three requests in a row are refused. Returns the suffix of the file that had no space. Reserved
        space can still be used."""
        refused = 0
        for _ in range(60):
            self.fill_up(leaving=0)
            try:
                self.produce(log, 100_000)
                refused = 0
            except grpc.RpcError as error:
                found = stubs.Failure(error)
                equal((found.code, found.info.reason), (Code.RESOURCE_EXHAUSTED, "DISK_FULL"), "refusal")
                true(found.retry is not None, "no RetryInfo")
                refused += 1
            if refused == 3:
                self.refused += refused
                return pathlib.Path(found.message.partition("(")[2].partition(")")[0]).suffix
        raise AssertionError("6 MB in a full disk")

    def check_reads(self, channel):
        self.log += self.reader.read(self.server, len(self.log))
        found = judge(self.history, self.log)
        true(not found, "; ".join(found))
        state = health_pb2_grpc.HealthStub(channel).Check(health_pb2.HealthCheckRequest(), timeout=LONG).status
        equal(state, health_pb2.HealthCheckResponse.SERVING, "health")

    def free_space(self, log):
        """Frees space. Returns the seconds until the first acknowledgement."""
        begun = time.monotonic()
        os.unlink(self.ballast)
        while True:
            try:
                self.produce(log, 10)
                return time.monotonic() - begun
            except grpc.RpcError as error:
                true(time.monotonic() - begun < checks.HANG, f"still refused: {error.details()}")
                time.sleep(0.02)


def check_retention_frees_space(disk):
    """Enables retention with 2 MiB on a full disk. Writes must succeed again by themselves. Returns the log's new start."""
    with stubs.channel(disk.server.address, disk.credentials) as channel:
        log = log_pb2_grpc.LogStub(channel)
        # Retention must remove more than the space that always stays reserved, and compression must not get there first.
        for _ in range(100):
            disk.produce(log, 100_000)
        disk.write_until_refused(log)
        disk.check_reads(channel)
    equal(disk.server.terminate(), 0, "exit code")
    disk.fill_up(leaving=0)
    disk.server.flags += ["--logs-retention-bytes", "2MiB"]
    disk.server.start()
    with stubs.channel(disk.server.address, disk.credentials) as channel:
        log = log_pb2_grpc.LogStub(channel)
        begun = time.monotonic()
        while True:
            try:
                disk.produce(log, 10)
                break
            except grpc.RpcError as error:
                true(time.monotonic() - begun < checks.HANG, f"retention made no space: {error.details()}")
                time.sleep(0.05)
        # Retention removes one segment at a time. At most one more than the limit stays.
        within(LONG, lambda: datafolder.bytes_on_disk(disk.server.data) <= 4 * MIB, "the log has shrunk")
    start, kept = disk.reader.read_kept(disk.server)
    true(start > 0, "nothing was removed")
    found = judge(disk.history, kept, start)
    true(not found, "; ".join(found))
    return start


def fill(disk, number, rng):
    """Fills the disk once. Returns the suffix of the file that had no space, and the seconds until writes succeeded again."""
    disk.fill_up(leaving=rng.randint(3 * MIB, 9 * MIB))
    disk.load(greedy=number % 2 == 1)
    with stubs.channel(disk.server.address, disk.credentials) as channel:
        log = log_pb2_grpc.LogStub(channel)
        full = disk.write_until_refused(log)
        disk.check_reads(channel)
        if number % 3 == 2:
            return full, disk.free_space(log)
    if number % 3 == 0:
        equal(disk.server.terminate(), 0, "exit code with a full disk")
    else:
        disk.server.kill()
    disk.fill_up(leaving=0)
    disk.server.start()
    with stubs.channel(disk.server.address, disk.credentials) as channel:
        log = log_pb2_grpc.LogStub(channel)
        disk.check_reads(channel)
        disk.write_until_refused(log)
        equal(disk.server.process.poll(), None, "exit code")
        return full, disk.free_space(log)


def run(workspace, options):
    rng = random.Random(options.seed)
    files, slowest, acknowledged, refused, removed, disk = collections.Counter(), 0.0, 0, 0, 0, None
    for number in range(options.fills):
        if number % FILLS_A_DISK == 0:
            disk = SmallDisk(workspace, options, number // FILLS_A_DISK)
            disk.server.start()
        try:
            full, took = fill(disk, number, rng)
        except BaseException:
            print(disk.server.log()[-3000:], file=sys.stderr)
            raise
        checks.in_time(took, RESUMED_WITHIN, "resuming")
        files[full] += 1
        slowest = max(slowest, took)
        if number % FILLS_A_DISK == FILLS_A_DISK - 1 or number == options.fills - 1:
            found = judge(disk.history, disk.reader.read(disk.server, 0))
            true(not found, "; ".join(found))
            removed += check_retention_frees_space(disk)
            equal(disk.server.terminate(), 0, "exit code")
            acknowledged += len(disk.history.acknowledged)
            refused += disk.refused
            disk.disk.unmount()
    print(f"{options.disk} of {DISK_MIB} MiB full {options.fills} times, seed {options.seed}: by {dict(files)}; "
          f"{acknowledged} records acknowledged, 0 lost; {refused} refused calls checked; writes succeeded again after "
          f"{slowest:.2f} s at most; retention removed {removed} records from a full disk")
    true(acknowledged > 100 * options.fills, "too little was acknowledged")
    true(refused >= 3 * options.fills, "too little was refused")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--disk", choices=["tmpfs", "ext4", "ext3"], default="tmpfs")
    parser.add_argument("--fills", type=int, default=3)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    usable = ext4.inside_own_mounts(as_root=options.disk != "tmpfs")
    checks.give_up_after(60 + 20 * options.fills)
    with servers.Workspace() as workspace:
        if usable and (options.disk == "tmpfs" or ext4.possible(workspace.path / "trial")):
            run(workspace, options)
        else:
            print(f"NOT TRIED: no {options.disk} can be mounted here")
    print("ok full_disk")
    return 0


if __name__ == "__main__":
    sys.exit(main())
