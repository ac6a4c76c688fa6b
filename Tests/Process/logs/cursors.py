"""Consumers with cursors: killed again and again, racing for a cursor, and slower than retention.

    cursors.py [--kills N] [--seed S] [CHECK ...]
"""

# ci: --kills 3
# long: --kills 5
# bench: --kills 5

import argparse
import itertools
import json
import pathlib
import random
import subprocess
import sys
import threading
import time

import distlog
from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.readerprograms import environment
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.storage import faults

check = checks.Checks()
EVERY = 0.2      # seconds between two commits


class Load:
    """Writes records through any server, with the times at which they were acknowledged."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.process = subprocess.Popen(
            [servers.program("distlog-client"), "produce", "--ack-output", "none"], env=environment(cluster),
            stdin=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.ends = threading.Event()
        threading.Thread(target=self._write, daemon=True).start()

    def _write(self):
        count = checks.scaled(40, 20)
        for number in itertools.count():
            if self.ends.wait(checks.scaled(0.04, 0.01)):
                return self.process.stdin.close()
            self.process.stdin.write(b"".join(b"%d\n" % value for value in range(count * number, count * (number + 1))))
            self.process.stdin.flush()

    def finish(self):
        self.ends.set()
        equal(self.process.wait(60), 0, "exit code of the producer")


def client(cluster, *words):
    return subprocess.run([servers.program("distlog-client"), *words], env=environment(cluster), capture_output=True,
                          text=True, timeout=60)


def library(cluster):
    root = cluster.root
    return distlog.Client(cluster.addresses(), ca=root.ca, cert=root.certificate, key=root.key)


class Consumer:
    """A process that prints what it reads."""

    def __init__(self, cluster, command):
        self.process = subprocess.Popen(command, env=environment(cluster), stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.printed = []  # offsets
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self):
        for line in self.process.stdout:
            if line.endswith(b"\n"):
                self.printed.append(int(line.split()[0]))

    def kill(self):
        self.process.kill()
        self.process.wait(checks.HANG)
        self.reader.join(checks.HANG)

    def failure(self):
        """What the process has reported, if it has ended."""
        return None if self.process.poll() is None else self.process.stderr.read().decode()


COMMANDS = {
    "swift": lambda name, every=EVERY: [servers.program("distlog-client"), "consume", "--cursor", name, "--commit-every",
                           f"{int(1000 * every)}ms", "--follow", "--format", "%o %v"],
    "python": lambda name, every=EVERY: [sys.executable, "-m", "harness.programs.consumer_program",
                            "--cursor", name, "--commit-every", str(every)],
}


@check
def killed_consumers_skip_nothing_and_repeat_little(workspace, options):
    cluster = clusters.Cluster(workspace).start()
    cluster.leader(60)
    load = Load(cluster)
    for language, command in COMMANDS.items():
        kill_consumers(cluster, options, language, command)
    load.finish()


def shown(cluster, name):
    """The cursor as JSON; empty if the cluster cannot answer now, as during an election."""
    answer = client(cluster, "cursor", "show", name, "-o", "json")
    true("CURSOR_NOT_FOUND" not in answer.stderr and "no cursor" not in answer.stderr, f"the cursor is gone: {answer.stderr}")
    if answer.returncode != 0:
        print(f"  cursor show: {answer.stderr.strip()}", flush=True)
    return answer.stdout


def next_offset(cluster, name):
    """0 if there is no such cursor yet, or no answer."""
    return json.loads(client(cluster, "cursor", "show", name, "-o", "json").stdout or "{}").get("nextOffset", 0)


def kill_consumers(cluster, options, language, command):
    """Kills a consumer again and again, and the leader in every third round."""
    chance = random.Random(options.seed)
    before, moved, repeated, leaders, fastest = [], 0, 0, 0, float("inf")
    # If the interval were ignored, this one would commit before a later one has done so twice.
    rare = Consumer(cluster, command(f"rare-{language}", 3600))
    within(30, lambda: rare.printed, f"the {language} consumer that commits rarely reads")
    for number in range(options.kills):
        consumer = Consumer(cluster, command(language))
        within(30, lambda: consumer.printed or consumer.failure(), f"{language} consumer {number} reads")
        equal(consumer.failure(), None, f"{language} consumer {number}")
        if before:
            first = consumer.printed[0]
            true(first <= before[-1] + 1, f"{language} consumer {number} skips offsets {before[-1] + 1} to {first}")
            true(first >= moved, f"{language} consumer {number} begins at {first}, before its cursor at {moved}")
            repeated += before[-1] + 1 - first
        # Twice: a consumer must commit again and again.
        for _ in range(2):
            mark, begun = consumer.printed[-1], time.monotonic()
            within(10 * EVERY, lambda: next_offset(cluster, language) > mark, f"{language} consumer {number} commits")
        fastest = min(fastest, time.monotonic() - begun)
        if number == 0:
            equal((rare.failure(), next_offset(cluster, f"rare-{language}")), (None, 0), "failure and cursor within the interval")
            rare.kill()
        dies = number % 3 == 1
        if dies:
            node = cluster.leader(60)
            node.kill()
            leaders += 1
        time.sleep(chance.uniform(0.1, 1.5))
        consumer.kill()
        offsets = consumer.printed
        equal(offsets, list(range(offsets[0], offsets[0] + len(offsets))), f"offsets of {language} consumer {number}")
        before = offsets
        if dies:
            node.start()
        position = json.loads(within(30, lambda: shown(cluster, language), "a server shows the cursor")).get("nextOffset", 0)
        true(moved <= position <= before[-1] + 1, f"the cursor moved from {moved} to {position}, read up to {before[-1]}")
        moved = position
    checks.in_time(fastest, 10 * EVERY, f"the fastest second commit of a {language} consumer")
    print(f"  {language}: {options.kills} kills, {leaders} of the leader, {moved} records, {repeated} repeated", flush=True)


@check
def of_two_consumers_with_one_cursor_one_ends(workspace, options):
    cluster = clusters.Cluster(workspace).start_without_timeouts()
    cluster.leader(60)
    equal(client(cluster, "produce", "--log", "default", *map(str, range(100))).returncode, 0, "exit code")

    def have_begun(consumers):
        # If both create the cursor at the same time, one ends before it reads.
        if all(consumer.printed or consumer.process.poll() for consumer in consumers):
            return True
        # A consumer that starts late finds the cursor at the end of the log, and prints only new records.
        client(cluster, "produce", "more")
        return False

    for language, command in COMMANDS.items():
        both = [Consumer(cluster, command(f"race-{language}")) for _ in range(2)]
        within(30, lambda: have_begun(both), "both begin")
        # Each new record makes both commit.
        for number in range(60):
            if any(consumer.process.poll() for consumer in both):
                break
            client(cluster, "produce", str(number))
        left = [consumer for consumer in both if consumer.process.poll() is None]
        equal(len(left), 1, f"{language} consumers that go on")
        ended = next(consumer for consumer in both if consumer not in left)
        within(5, lambda: ended.process.poll(), "the other one ends")
        left[0].kill()
        true("by another consumer" in ended.failure(), "it ends with REVISION_MISMATCH")
    answer = client(cluster, "cursor", "list", "-o", "json")
    equal([cursor["name"] for cursor in json.loads(answer.stdout)["cursors"]], ["race-python", "race-swift"], "cursors")


@check
def retention_waits_for_the_slowest_cursor_up_to_a_limit(workspace, options):
    cluster = clusters.Cluster(
        workspace, flags=["--storage-segment-bytes", "1MiB", "--logs-retention-bytes", "2MiB", "--logs-retain-for-cursors",
                          "on", "--logs-retain-for-cursors-bytes", "6MiB",
                          "--storage-low", "100000GiB"]).start_without_timeouts()  # a mere warning changes nothing
    leader = cluster.leader(60)

    def start(more=0):
        """The first offset in the log, after writing MiBs."""
        with stubs.channel(cluster.leader(60).address, cluster.root) as channel:
            log = log_pb2_grpc.LogStub(channel)
            for _ in range(10 * more):
                log.Produce(log_pb2.ProduceRequest(record=log_pb2.Record(value=bytes(105_000))), timeout=30)
            return log_pb2_grpc.LogsStub(channel).DescribeLog(log_pb2.DescribeLogRequest(), timeout=30).start_offset

    start(1)
    equal(client(cluster, "cursor", "set", "slow", "--to", "5").returncode, 0, "exit code")
    start(5)
    equal(start(), 0, "the log's start while the cursor needs its records")
    equal(client(cluster, "cursor", "set", "slow", "--to", "15", "--yes").returncode, 0, "exit code")
    true(within(10, start, "retention runs") <= 15, "retention stops at the cursor")
    equal(client(cluster, "cursor", "set", "slow", "--to", "45", "--yes").returncode, 0, "exit code")
    within(10, lambda: 20 < start() <= 45, "the records before the cursor go")
    warning = "deleted that a cursor had not passed"
    equal(leader.log().count(warning), 0, "warnings while nothing is lost")
    start(12)
    within(10, lambda: start() > 45, "the limit is passed")
    within(10, lambda: warning in leader.log(), "the server warns")
    answer = client(cluster, "consume", "--from", "cursor:slow", "--on-lost", "skip", "--format", "%o")
    equal(answer.returncode, 0, "exit code")
    first = int(answer.stdout.split()[0])
    true(f"skipped records that were already deleted: {first - 45}" in answer.stderr, answer.stderr)
    lag = client(cluster, "cursor", "lag", "slow", "--max", "1000", "-o", "json")
    equal(lag.returncode, 10, "exit code of `cursor lag --max`")
    true(json.loads(lag.stdout)["lost"] > 0, lag.stdout)
    equal(leader.log().count(warning), 1, "warnings")
    # In a named log, one abandoned cursor does not hide the loss of another, which moves on at once.
    cluster.client("log", "create", "orders")
    cluster.client("produce", "--log", "orders", text=b"x\n" * 10)
    cluster.client("log", "create", "other")
    cluster.client("produce", "--log", "other", text=b"x\n" * 10)
    cluster.client("cursor", "set", "unaffected", "--log", "other", "--to", "1")
    for name, offset in ("old", 1), ("older", 0), ("billing", 5):
        cluster.client("cursor", "set", name, "--log", "orders", "--to", str(offset))
    for before in "5", "8":
        cluster.client("log", "truncate", "orders", "--before", before, "--yes")
    cluster.client("cursor", "set", "billing", "--log", "orders", "--to", "9", "--yes")
    within(10, lambda: leader.log().count(warning) >= 3, "the server warns again")
    lines = [json.loads(line) for line in leader.log().splitlines() if warning in line][1:]
    equal([(line["log"], line["cursor"], line["records"], line["cursors"]) for line in lines], [("orders", "old", 4, 2), ("orders", "billing", 3, 1)])
    true(leader.is_up(), "the leader is up")


@check
def cursors_pass_records_that_are_filtered_out_or_deleted(workspace, options):
    cluster = clusters.Cluster(workspace).start_without_timeouts()
    with library(cluster) as log:
        log.produce(distlog.Record(b"wanted", key=b"k"))
        log.produce(*"others", log="default")
        filtered = ["consume", "--cursor", "swift", "--key-filter", "k", "--format", "%o"]
        equal(client(cluster, *filtered).stdout, "0\n", "offsets")
        equal(len(list(log.consume(cursor="python", key=b"k", stop="end"))), 1, "records")
        equal([cursor.next_offset for cursor in log.cursors()], [7, 7], "positions at the end of a read")
        equal(client(cluster, "cursor", "set", "swift", "--to", "cursor:typo", "--yes").returncode, 1, "exit code")
        equal(client(cluster, *filtered, "--commit-every", str(2 ** 64 - 1)).returncode, 0, "exit code")
        waiting = Consumer(cluster, [servers.program("distlog-client"), *filtered, "--follow", "--commit-every", "1"])
        try:
            for _ in range(40):  # more than the buffers of a slow reader hold
                end = log.produce(bytes(1_000_000)) + 1
            within(10, lambda: log.cursor("swift").next_offset == end, "a consumer that waits moves its cursor")
        finally:
            waiting.kill()
        lost = []
        records = log.consume(stop="end", on_lost=lost.append)
        with subprocess.Popen([servers.program("distlog-client"), "consume", "--on-lost", "skip"], env=environment(cluster),
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as slow:
            equal((slow.stdout.read(1), next(records).offset), (b"w", 0), "the start of both reads")
            cluster.client("log", "truncate", "default", "--before", str(end), "--yes")
            printed, notes = slow.communicate(timeout=60)
        equal(slow.returncode, 0, "exit code")
        true(b"already deleted: %d\n" % (end - printed.count(b"\n")) in notes, notes)
        equal(1 + len(list(records)) + sum(lost), end, "records read and lost")


@check
def consumers_leave_a_server_that_is_cut_off(workspace, options):
    cluster = clusters.Cluster(workspace, flags=clusters.CALM)
    with servers.Workspace() as other:
        # The server gets another CA. So it neither accepts nor reaches the other servers, but the clients have both.
        root = other.certificate("root")
        with open(cluster.root.ca, "a") as authorities:
            authorities.write(pathlib.Path(root.ca).read_text())
        cluster.root.certificate, cluster.root.key = root.certificate, root.key
        cluster.start().client("produce", "before")
        cluster.verify()
        alone, own = cluster.nodes[0], other.certificate("node1")
        alone.terminate()
        alone.flags += ["--tls-ca", own.ca, "--tls-cert", own.certificate, "--tls-key", own.key]
        alone.start()
        with library(cluster) as log:
            log.produce("after")
            equal(cluster.read_past_faults("consume", "--to", "2", servers_at=alone.address), b"before\nafter\n", "records")
            equal([len(list(log.consume(stop="end"))) for _ in range(3)], [2] * 3, "records from each server in turn")
            cluster.client("cursor", "set", "new", "--to", "latest")
            equal(log.cursor("new").next_offset, 2, "the end of the log")


@check
def consumers_leave_a_server_whose_disk_hangs(workspace, options):
    cluster = clusters.Cluster(workspace, flags=[*clusters.CALM, "--raft-slow-disk-timeout", "2s"])
    disks = {node: faults.Faults(workspace, node) for node in cluster.nodes}
    cluster.start().client("produce", "before")
    cluster.verify()
    leader = cluster.leader()
    slow = next(node for node in cluster.nodes if node is not leader)
    disks[slow]["delay"] = 3600 * 10 ** 9
    with stubs.channel(slow.address, cluster.root) as channel:
        log = log_pb2_grpc.LogStub(channel)
        with testclock.idle_time():
            log.Produce(log_pb2.ProduceRequest(record=log_pb2.Record(value=b"after")), timeout=checks.HANG)
            begun = testclock.now()
            equal(log.Consume(log_pb2.ConsumeRequest(offset=0), timeout=checks.HANG).record.value, b"before", "value")
            true(testclock.now() - begun < 4, "it has waited its 5 s for the record that it has acknowledged")
    equal(cluster.read_past_faults("consume", "--to", "2", servers_at=slow.address), b"before\nafter\n", "records")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--kills", type=int, default=10)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 30))
    parser.add_argument("only", nargs="*")
    options = parser.parse_args()
    print(f"seed {options.seed}", flush=True)
    checks.give_up_after(300 + 12 * options.kills)
    codes = []
    for function in list(check._functions):
        if options.only and function.__name__ not in options.only:
            continue
        one = checks.Checks()
        one(function)
        with servers.Workspace() as workspace:
            codes.append(one.run(workspace, options))
    return max(codes)


if __name__ == "__main__":
    sys.exit(main())
