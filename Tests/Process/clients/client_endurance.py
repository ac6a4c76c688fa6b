"""Long-lived clients of three servers that are restarted, killed, frozen and disconnected, one fault after another.

    client_endurance.py [--minutes M] [--seed S] [--timeout T]

A majority is always up. Busy and idle producers and consumers (all `distlog-client`) must see no error, have every
record once and in order, and not grow in memory or descriptors. From time to time the busy producers pause, so that
consumers are idle, too. Half of the addresses that the clients know are TCP proxies, which accept connections even if
their server is down. At the end the majority is stopped, and a producer must report an error. This shows that the test
would notice errors.
"""

# no test: it takes many minutes
# long: --minutes 10

import argparse
import collections
import random
import signal
import statistics
import sys
import threading
import time

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients.longclients import Follower, Producer, Surroundings
from harness.links.proxies import Proxies

check = checks.Checks()
ALLOWED_GROWTH = 4 << 20  # bytes of memory, between the first and the last quarter of the time after the warm-up
CATCH_UP = 60  # seconds


def busy(random):
    return 0.05, 500 if random.random() < 0.005 else 8


def idle(random):
    return random.uniform(20, 40), 1


class Run:
    """The cluster, its clients, and their errors."""

    def __init__(self, cluster, options):
        self.cluster, self.options = cluster, options
        self.random = random.Random(options.seed)
        proxies = Proxies([(node.host, node.port) for node in cluster.nodes])
        self.proxies = proxies
        self.around = Surroundings(
            cluster, ",".join(proxies.addresses + [node.address for node in cluster.nodes]), options.timeout, options.seed)
        self.faults = collections.Counter()
        self.errors = []  # what clients reported although a majority was up
        self.producers = [Producer(self.around, f"busy{number}", busy, rests=True) for number in range(2)]
        self.producers += [Producer(self.around, f"idle{number}", idle, key="idle") for number in range(2)]
        self.clients = list(self.producers)
        self.clients += [Follower(self.around, f"reader{number}", self.producers) for number in range(2)]
        self.clients += [Follower(self.around, "idlereader", self.producers, key="idle"),
                         Follower(self.around, "silentreader", self.producers, key="last")]
        self.begun = self.told = time.monotonic()
        self._watching = threading.Event()
        threading.Thread(target=self._sample, daemon=True).start()

    def _sample(self):
        while not self._watching.wait(1):
            for client in list(self.clients):
                client.sample()

    def followers(self):
        return [client for client in self.clients if isinstance(client, Follower)]

    def victim(self):
        """The leader in half of the cases, otherwise any server."""
        return self.cluster.leader(60) if self.random.random() < 0.5 else self.random.choice(self.cluster.nodes)

    def replace_failed(self):
        """Records each client that has failed, and starts a successor."""
        for place, client in enumerate(self.clients):
            failure = client.failure(patience=60 + 2 * self.options.timeout)
            if not failure:
                continue
            self.errors.append(failure)
            print(f"  {self.age()}: after {self.around.fault}: {failure}", flush=True)
            client.kill()
            self.clients[place] = client.successor(len(self.errors))
            if isinstance(client, Producer):
                client.stop.set()
                self.producers.append(self.clients[place])

    def print_progress(self):
        """Prints a line every five minutes, to show progress in a long run."""
        if time.monotonic() - self.told > 300:
            self.told = time.monotonic()
            print(f"  {self.age()}: {sum(self.faults.values())} faults, {self.acknowledged()} records acknowledged, "
                  f"{len(self.errors)} errors", flush=True)

    def acknowledged(self):
        return sum(len(producer.offsets) for producer in self.producers)

    def age(self):
        return f"{time.monotonic() - self.begun:.0f} s"

    def end_watch(self):
        self._watching.set()


# MARK: - Faults; each ends with all servers up.

def rolling_restart(run):
    for node in run.cluster.nodes:
        equal(node.terminate(within=40), 0, f"exit code of {node.id}")
        node.start()
        run.cluster.leader(60)


def kill(run):
    node = run.victim()
    node.kill()
    time.sleep(run.random.uniform(0, 3))
    node.start()


def freeze(run):
    node = run.victim()
    node.freeze()
    testclock.sleep(1.2 * run.options.timeout)
    node.signal(signal.SIGCONT)


def cut_one(run):
    client = run.random.choice(run.clients)
    return client.cut(resets=run.random.random() < 0.5)


def cut_all(run):
    return sum(client.cut(resets=run.random.random() < 0.5) for client in run.clients)


def silence(run):
    """Connections through proxies stay open, but nothing is forwarded any more."""
    return run.proxies.silence()


FAULTS = (rolling_restart, kill, freeze, cut_one, cut_all, silence)


def cause_faults(run):
    """Causes one fault after another until the time is over: all kinds in a random order, then again."""
    end = run.begun + 60 * run.options.minutes
    cuts = 0
    while time.monotonic() < end:
        for fault in run.random.sample(FAULTS, len(FAULTS)):
            time.sleep(run.random.uniform(1, 4))
            if time.monotonic() > end:
                break
            run.around.fault = fault.__name__
            cuts += fault(run) or 0
            run.faults[fault.__name__] += 1
            run.cluster.leader(60)
            run.replace_failed()
            run.print_progress()
        # Busy producers pause in about every third round.
        run.around.quiet.set() if run.random.random() < 0.3 else run.around.quiet.clear()
    run.around.quiet.clear()
    print(f"  {sum(run.faults.values())} faults in {run.age()}: "
          + ", ".join(f"{count} {name}" for name, count in sorted(run.faults.items()))
          + f"; {cuts} connections cut, {run.proxies.refused} closed by a proxy without a server", flush=True)


# MARK: - Checks

@check
def clients_see_no_error_while_a_majority_is_up(run):
    cause_faults(run)
    for producer in [client for client in run.clients if isinstance(client, Producer)]:
        run.errors += filter(None, [producer.finish(CATCH_UP)])
    for follower in run.followers():
        try:
            within(CATCH_UP, follower.has_caught_up, f"{follower.name} catches up")
        except AssertionError as error:
            run.errors.append(f"{error}: {follower.log()[-400:]}")
        run.errors += filter(None, [follower.failure(patience=CATCH_UP)])
    print_stalls(run)
    equal(run.errors, [], "errors of clients")


def print_stalls(run):
    for kind, clients in (("acknowledgements", run.producers), ("records", run.followers())):
        longest = collections.Counter()
        for client in clients:
            for fault, seconds in list(client.stalls.items()):
                longest[fault] = max(longest[fault], seconds)
        told = ", ".join(f"{seconds:.1f} s after {fault}" for fault, seconds in longest.most_common())
        print(f"  longest wait for {kind}: {told}", flush=True)


@check
def every_record_is_read_once_and_in_order(run):
    print(f"  {run.acknowledged()} records acknowledged, read: {[follower.reading.next for follower in run.followers()]}",
          flush=True)
    equal([fault for follower in run.followers() for fault in follower.reading.judge(run.producers)], [], "faults in the records")
    # The consumer that has waited all the time must still get a record.
    silent = run.followers()[-1]
    run.cluster.client("produce", "--record-key", "last", "last:0:0")
    within(CATCH_UP, lambda: "last" in silent.reading.seen, "a consumer that was idle for the whole run gets its record")
    equal([failure for follower in run.followers() if (failure := follower.interrupt())], [], "errors when consumers end")


@check
def clients_leak_neither_memory_nor_descriptors(run):
    run.end_watch()
    grown = []
    for client in run.clients:
        warm = client.samples[len(client.samples) // 4:]
        quarter = len(warm) // 4
        if quarter < 5:
            continue  # a successor that started late, or a short run
        first, last = warm[:quarter], warm[-quarter:]
        middle = lambda samples, column: statistics.median(sample[column] for sample in samples)
        growth, minutes = middle(last, 1) - middle(first, 1), (warm[-1][0] - warm[0][0]) / 60
        slope = statistics.linear_regression([each[0] for each in warm], [each[1] for each in warm]).slope
        print(f"  {client.name}: {middle(last, 1) / 1024 / 1024:.1f} MiB, {growth / 1024:+.0f} KiB in {minutes:.0f} min "
              f"({slope * 60 / 1024:+.1f} KiB/min); descriptors {middle(first, 2):.0f} then {middle(last, 2):.0f}, "
              f"{max(each[2] for each in warm)} at most", flush=True)
        if growth > ALLOWED_GROWTH or middle(last, 2) > middle(first, 2) + 8:
            grown.append(client.name)
    for node in run.cluster.nodes:
        print(f"  {node.id}: {node.resident_bytes() / 1024 / 1024:.1f} MiB, {node.open_descriptors()} descriptors", flush=True)
    equal(grown, [], "clients that grew")


@check
def all_servers_have_the_same_records(run):
    true(run.cluster.verify()["same"], "all servers have the same records")


@check
def without_a_majority_a_producer_reports_an_error(run):
    producer = Producer(run.around, "control", lambda random: (0.05, 1))
    within(30, lambda: len(producer.offsets), "the first acknowledgement")
    for node in run.cluster.nodes[:2]:
        node.kill()
    within(60 + 2 * run.options.timeout, lambda: producer.process.poll() is not None, "the producer ends")
    producer.stop.set()
    true(producer.process.returncode not in (0, None), f"its exit code is {producer.process.returncode}")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--minutes", type=float, default=3)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--timeout", type=int, default=10, help="the clients' --timeout in seconds")
    options = parser.parse_args()
    checks.give_up_after(60 * options.minutes + 600)
    print(f"seed {options.seed}", flush=True)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace).start()
        cluster.leader(60)
        run = Run(cluster, options)
        code = check.run(run)
        if code:
            cluster.print_logs()
        for client in run.clients:
            if client.process.poll() is None:
                client.kill()
    return code


if __name__ == "__main__":
    sys.exit(main())
