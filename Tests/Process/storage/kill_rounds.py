"""Kills a real server with SIGKILL again and again while producers write, and checks the log after each restart.

    kill_rounds.py [--rounds N] [--seed S] [--segment SIZE] [--control]

In each round, producers (streams of single records, streams and calls with batches) write for a random time, until the
server is killed. It starts again on the same data folder, and its log is read. No acknowledged record may be missing or
moved, offsets have no gaps, there are no duplicates, and batches are complete.

--control removes the last frames from the store before the restart, like a disk that loses data. The server or the
checks must find this, which shows that the test would find a loss.
"""

# ci: --rounds ${DISTLOG_KILL_ROUNDS:-5} --seed ${DISTLOG_KILL_SEED:-1} => all_rounds
# long: --control => control

import argparse
import random
import sys
import time

from harness import checks, servers
from harness.clients.history import History, judge
from harness.storage import datafolder
from harness.storage.killloads import LONG, Producer, Reader


class Run:
    def __init__(self, workspace, options):
        self.random = random.Random(options.seed)
        self.server = workspace.server("--storage-segment-bytes", options.segment)
        self.credentials = workspace.certificate("root")
        self.history = History()
        self.reader = Reader(workspace)
        self.log = []
        self.rounds_in_flight = 0
        kinds = [(False, False), (True, False), (False, True), (True, True)]
        self.producers = [Producer(f"p{n}", options.seed * 100 + n, self.history, *kinds[n % 4]) for n in range(4)]

    def round(self, sabotage=lambda: None):
        """Runs the server under load, kills it, restarts it and checks its log."""
        before = sum(producer.acknowledged for producer in self.producers)
        for producer in self.producers:
            producer.start(self.server, self.credentials)
        checks.within(20, lambda: sum(p.acknowledged for p in self.producers) > before + 20, "20 acknowledgements")
        time.sleep(self.random.uniform(0, 0.5))  # a random moment for the kill, not a wait for an event
        self.server.kill()
        for producer in self.producers:
            producer.thread.join(LONG)
            checks.true(not producer.thread.is_alive(), f"{producer.name} hangs after the kill")
            checks.true(producer.problem is None, producer.problem)
        if any(producer.unanswered for producer in self.producers):
            self.rounds_in_flight += 1
        sabotage()
        self.server.start()
        self.log += self.reader.read(self.server, len(self.log))
        self.fail_if(judge(self.history, self.log))

    def forget_last_frames(self):
        """Removes acknowledged frames from the log's end, without any trace in the file."""
        highest = max(self.history.acknowledged.values())
        # The newest segment may only have records that were not acknowledged before the kill.
        segment, acknowledged = [
            (one, found) for one in datafolder.segments(self.server.data)
            if (found := [at for at, base, _, _ in one.frames()[1:] if base <= highest])][-1]
        size = segment.store.stat().st_size
        with open(segment.store, "r+b") as file:
            file.truncate(acknowledged[-1])
            file.truncate(size)
        for later in datafolder.segments(self.server.data):
            if later.base_offset > segment.base_offset:
                later.store.unlink()
                later.index.unlink()

    def fail_if(self, faults):
        if faults:
            print(self.server.log()[-3000:], file=sys.stderr)
            raise AssertionError("; ".join(faults))


def control(run):
    """The test must fail if the log has lost acknowledged records."""
    run.server.start()
    run.round()
    try:
        run.round(run.forget_last_frames)
    except AssertionError as error:
        print(f"found a loss, as expected: {checks.first_line(error)}")
        print("ok control")
        return 0
    raise AssertionError("frames were removed from the log, and no check has failed")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--segment", default="1MiB", help="small, so that segments roll under load")
    parser.add_argument("--control", action="store_true", help="remove acknowledged frames, which the test must find")
    options = parser.parse_args()
    checks.give_up_after(60 + 10 * options.rounds)
    with servers.Workspace() as workspace:
        run = Run(workspace, options)
        if options.control:
            return control(run)
        run.server.start()
        begun = time.monotonic()
        for number in range(1, options.rounds + 1):
            run.round()
            print(f"ok round {number}", flush=True)
        run.fail_if(judge(run.history, run.reader.read(run.server, 0)))
        checks.equal(run.server.terminate(), 0, "exit code after SIGTERM")
        acknowledged = len(run.history.acknowledged)
        print(f"{options.rounds} rounds of kill -9, seed {options.seed}: {acknowledged} records acknowledged, "
              f"{len(run.log)} in the log, 0 lost, no gaps, no duplicates; calls were in flight in "
              f"{run.rounds_in_flight} rounds; {(time.monotonic() - begun) / options.rounds:.1f} s a round")
        # A round without calls in flight proves nothing.
        checks.true(run.rounds_in_flight * 2 >= options.rounds, "too few rounds hit calls in flight")
    print("ok all_rounds", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
