"""Records the whole run of a real server, from creating its folder to closing it, and simulates
a power cut between its calls.

    crash_points.py [--points N | --every] [--seed S]

The server creates its folder, accepts records, starts segments, removes old ones by retention and stops, while the
library in Tests/Support/Faults writes a journal. Then, for points between two calls, the content of the disk after a power cut
is computed, and a server is started on it. It must start, have everything that was acknowledged before that point,
accept a record, and close with an index for each store. --every: each point around creating, renaming, truncating and
removing files.
"""

# ci: --seed ${DISTLOG_FAULT_SEED:-1} => crash_points

import argparse
import collections
import os
import random
import shutil
import sys
import time

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.history import History, judge
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.storage import datafolder, faults, powercut
from harness.storage.killloads import Producer, Reader

LONG = 30
ROUTINE = ("write", "sync")  # most calls in a journal


class StampedHistory(History):
    """Also records the size of the journal at each acknowledgement. No cut after this point may lose the record."""

    def __init__(self, journal):
        super().__init__()
        self.journal, self.stamps = journal, {}

    def acked(self, values, first):
        stamp = os.stat(self.journal).st_size
        super().acked(values, first)
        for value in values:
            self.stamps[value] = stamp

    def at_point(self, end):
        """What had been acknowledged when the journal had `end` bytes."""
        known = History()
        known.requests = self.requests
        known.acknowledged = {
            value: offset for value, offset in self.acknowledged.items() if self.stamps[value] <= end}
        return known


class RecordedRun:
    """The journal of one run of the server, and when its records were acknowledged."""

    def __init__(self, workspace, options):
        self.flags = ["--storage-segment-bytes", "1MiB", "--logs-retention-bytes", "1MiB"]
        server = workspace.server(*self.flags, data="life")
        shim = faults.Faults(workspace, server, journal=True)
        shim.journal.write_bytes(b"")
        self.folder, self.history = server.data, StampedHistory(shim.journal)
        server.start()
        producers = [Producer(f"p{n}", options.seed * 10 + n, self.history, True, n == 1) for n in range(2)]
        for producer in producers:
            producer.start(server, workspace.certificate("root"))
        within(LONG, lambda: Reader(workspace).start(server) > 0, "retention has removed something")
        time.sleep(0.3)  # for some more records, not a wait for an event
        equal(server.terminate(), 0, "exit code")
        for producer in producers:
            producer.thread.join(LONG)
        self.octets = shim.journal.read_bytes()
        # (size of the journal before the cut, the call before it, the call after it)
        self.points, self.routine = [(0, "nothing", "mkdir")], []
        found = list(powercut.records(self.octets))
        for one, behind in zip(found, [*found[1:], None]):
            names = [powercut.OPERATIONS[one[0]], powercut.OPERATIONS[behind[0]] if behind else "nothing"]
            list_ = self.routine if all(name in ROUTINE for name in names) else self.points
            list_.append((one[4] + one[5], *names))

    def chosen(self, options, rng):
        if options.every:
            return self.points + rng.sample(self.routine, min(100, len(self.routine)))
        return sorted(rng.sample(self.points, options.points) + rng.sample(self.routine, 2))


def one_cut(workspace, run, end, variant, rng):
    """Simulates one cut. Returns how many acknowledged records it had to keep."""
    server = workspace.server(*run.flags, data="image")
    shutil.rmtree(server.data, ignore_errors=True)
    disk = powercut.Disk.at_point(run.folder, run.octets, end)
    server.data.mkdir(mode=0o700)
    disk.image(server.data, variant, rng)
    known = run.history.at_point(end)
    try:
        server.start()
        with stubs.channel(server.address, workspace.certificate("root")) as channel:
            log = log_pb2_grpc.LogStub(channel)
            start, kept = Reader(workspace).read_kept(server)
            # Records that retention has removed are not lost. But those that it removed after this point must be there.
            found = judge(known, kept, start)
            true(not found, "; ".join(found))
            last = max(known.acknowledged.values(), default=-1)
            true(start + len(kept) > last, f"the log ends at {start + len(kept)}; acknowledged up to {last}")
            answer = log.Produce(log_pb2.ProduceRequest(record=log_pb2.Record(value=b"after")), timeout=LONG)
            equal(answer.offset, start + len(kept), "offset of the next record")
        equal(server.terminate(), 0, "exit code")
        segments = datafolder.own_segments(server.data)
        for segment in segments:
            segment.check_index()
        files = {path.name for path in segments[0].store.parent.iterdir()}
        pairs = {path.name for segment in segments for path in (segment.store, segment.index)}
        # There is a checkpoint once entries were removed. An incomplete one is written again.
        files = {name for name in files if not name.endswith((".checkpoint", ".checkpoint.new"))}
        equal({name for name in files - pairs if not name.startswith("reserve")} - {"checkpoint", "checkpoint.new"}, {"meta", "hardstate"}, "files beside the pairs of store and index")
    except Exception:
        print(server.log()[-2000:], file=sys.stderr)
        raise
    finally:
        server.kill()
    return len(known.acknowledged)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--points", type=int, default=10)
    parser.add_argument("--every", action="store_true", help="every point that is not between plain writes and syncs")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    checks.give_up_after(3600 if options.every else 60 + 5 * options.points)
    rng = random.Random(options.seed)
    figures, most = collections.Counter(), 0
    with servers.Workspace() as workspace:
        run = RecordedRun(workspace, options)
        begun = time.monotonic()
        for number, (end, before, behind) in enumerate(run.chosen(options, rng)):
            variant = powercut.VARIANTS[(number + options.seed) % len(powercut.VARIANTS)]
            try:
                most = max(most, one_cut(workspace, run, end, variant, rng))
            except Exception as error:
                raise AssertionError(f"cut behind byte {end} of {len(run.octets)}, between {before} and {behind}, "
                                     f"{variant}, seed {options.seed}: {error}") from error
            figures[f"{before}|{behind}"] += 1
    count = sum(figures.values())
    print(f"{count} cuts between calls ({len(run.points)} points, {len(run.routine)} between writes and syncs; journal "
          f"of {len(run.octets)} bytes), seed {options.seed}: up to {most} acknowledged records, 0 lost; "
          f"{(time.monotonic() - begun) / count:.2f} s a cut")
    print(", ".join(f"{name} {number}" for name, number in figures.most_common()))
    seen = {powercut.OPERATIONS[one[0]] for one in powercut.records(run.octets)}
    true({"rename", "unlink", "size", "map", "mkdir"} <= seen, f"the run only had {seen}")
    true(most > 0, "no cut could have lost a record")
    print("ok crash_points")
    return 0


if __name__ == "__main__":
    sys.exit(main())
