"""Three real servers under all faults at once: kills, stops, partitions, power cuts, full disks, slow leaders, clock jumps,
upgrades, and a failing bucket.

    chaos.py [--minutes M] [--seed S] [--old FOLDER] [--local-bytes SIZE] [--control]

Each server has a network namespace, a file system (tmpfs) and a wall clock of its own. In each round of a minute, the faults
begin and end independently, so they overlap. Then everything is healed, and the cluster must recover without an operator.

The default log keeps everything, and "busy" keeps three minutes, so segments are packed. A consumer follows "busy" all the time.
Uploads begin at feature level 7, and the loads of the files chaos_*.py after the upgrade. Every tenth round and at
the end, a restore from the bucket is compared with what clients were told. --local-bytes is bucket.localBytes.
With --old, restarted servers change between that version and this one during the first quarter of the run; then the
feature level is raised, if this one has a higher. Versions before 0.13 can miss a SIGTERM, which fails the run.
A restart would hide a leak, so node1 has all faults but slow syncs and those that end its process.
The page cache of this version seems to lack some data, or all of it, and no event loop may wait for the disk.

With --control, syncs do nothing, and the script must find a loss. Needs root or a user namespace.
"""

import argparse
import collections
import contextlib
import heapq
import json
import os
import pathlib
import random
import signal
import statistics
import subprocess
import sys
import threading
import time

import grpc

from chaos_accounts import Accounts
from chaos_erasures import Erasures
from chaos_jobs import Jobs
from chaos_loads import Invoices, Logins, Names, Transfers, Updates
from chaos_machine import DISK, MIB, Machine
from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.checks import equal, true, within
from harness.clients.history import History, judge
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.kafka import kafkas
from harness.kafka.kafkaclients import stored
from harness.links import network
from harness.storage import ext4, powercut
from harness.workers import exampleworkers

check = checks.Checks()
ROUND = 55  # seconds of faults
AGE = 180  # seconds for which "busy" keeps records
PADDING = 1000
HOUR, YEAR = 3600, 365 * 24 * 3600
FLAGS = ["--storage-segment-bytes", "1MiB"]  # those that all versions know
MOST_GROWTH = 1_000_000  # bytes an hour


class Nemesis:
    """Each kind of fault is a generator, which yields how many seconds pass until its next step."""

    def __init__(self, cluster, machines, bucket, options):
        self.cluster, self.machines, self.bucket, self.options = cluster, machines, bucket, options
        self.chance = random.Random(options.seed)
        self.new = os.path.dirname(servers.program("distlogd"))
        self.versions = [self.new, options.old] if options.old else [self.new]
        # Next to a version with a bucket, uploads and evictions begin at once. It then needs the bucket, too.
        self.with_bucket = [version for version in self.versions
                            if b"--bucket-url" in subprocess.check_output([f"{version}/distlogd", "serve", "--help"])]
        self.counts, self.end = collections.Counter(), 0
        self.events = open(cluster.workspace.path / "faults.log", "w", buffering=1)

    def note(self, kind, *details):
        self.counts[kind] += 1
        print(time.strftime("%H:%M:%S", time.gmtime()), kind, *details, file=self.events)

    def begin(self, machine, version):
        if getattr(machine, "version", version) != version:
            self.note("upgrades" if version == self.new else "downgrades", machine.node.id)
        machine.version = os.environ["DISTLOG_BIN_DIR"] = version
        machine.node.flags = machine.flags if version in self.with_bucket else FLAGS
        if version == self.new:
            machine.node.flags = [*machine.node.flags, "--kafka-session-timeout", "6s"]
        machine.guard_loops(None if version != self.new else 20 if machine is self.machines[0] else self.chance.choice([0, 1, 3, 20]))
        machine.node.begin()
        os.environ["DISTLOG_BIN_DIR"] = self.new
        machine.must_run = True

    def round(self):
        self.end = time.monotonic() + ROUND
        steps = [(0, number, self.repeat(fault, pause)) for number, (fault, pause) in enumerate((
            (self.restart, 10), (self.restart, 25), (self.freeze, 14), (self.partition, 14), (self.fill, 30), (self.jump, 12),
            (self.outage, 20), (self.slow_leader, 15)))]
        while steps:
            due, number, generator = heapq.heappop(steps)
            time.sleep(max(0, due - time.monotonic()))
            for machine in self.machines:
                true(machine.node.is_up() or not machine.must_run, f"{machine.node.id} ended by itself with {machine.node.process.poll()}")
            if (pause := next(generator, None)) is not None:
                heapq.heappush(steps, (time.monotonic() + pause, number, generator))

    def repeat(self, fault, longest_pause):
        while time.monotonic() + (pause := self.chance.uniform(0, longest_pause)) < self.end:
            yield pause
            yield from fault()

    def some(self, machines):
        """Mostly one of them."""
        return self.chance.sample(machines, min(len(machines), self.chance.choice([1, 1, 1, 2, 3])))

    def restart(self):
        victims = self.some([machine for machine in self.machines[1:] if machine.must_run])
        kind = self.chance.choice(["kills", "terminations", "power cuts", "power cuts"])
        for machine in victims:
            machine.must_run = False
            machine.node.signal(signal.SIGTERM if kind == "terminations" else signal.SIGKILL)
            self.note(kind, machine.node.id)
        limit = time.monotonic() + 60
        while running := [machine for machine in victims if machine.node.is_up()]:
            true(time.monotonic() <= limit, f"these servers do not end: {[machine.node.id for machine in running]}")
            yield 0.05
        for machine in victims:
            machine.node.kill()
            variant = "none" if self.options.control else self.chance.choice(powercut.VARIANTS)
            machine.lose_power(variant if kind == "power cuts" else "all", self.chance)
        yield self.chance.choice([0, 0.3, 1, 4])
        for machine in victims:
            self.begin(machine, self.chance.choice(self.versions))

    def freeze(self):
        node = self.chance.choice(self.cluster.up())
        process, seconds = node.process, self.chance.choice([0.2, 0.5, 1, 4])
        process.send_signal(signal.SIGSTOP)
        self.note("stops", node.id, seconds)
        yield seconds
        process.send_signal(signal.SIGCONT)

    def partition(self):
        first, second, third = self.chance.sample([machine.node for machine in self.machines], 3)
        cuts = self.chance.choice([
            [(first, second)], [(first, second), (second, first)], [(first, second), (first, third)], [(second, first), (third, first)],
            [(first, second), (second, third), (third, first)], []])
        for sender, receiver in cuts:
            sender.place.cut_off_from(receiver.place)
        if not cuts:
            first.place.unplug()
        seconds = self.chance.choice([0.5, 2, 6])
        self.note("partitions", [f"{sender.id}>{receiver.id}" for sender, receiver in cuts] or first.id, seconds)
        yield seconds
        first.place.plug_in()
        for node in first, second, third:
            node.place.heal()

    def fill(self):
        victims = self.some(self.machines)
        for machine in victims:
            machine.leave_free(free := self.chance.choice([0, 0, 64 << 10, 2 * MIB]))
            self.note("full disks", machine.node.id, free)
        yield self.chance.uniform(1, 8)
        for machine in victims:
            machine.leave_free(None)

    def slow_leader(self):
        if leads(first := self.machines[0].node):  # It mostly does, because it never restarts.
            with contextlib.suppress(grpc.RpcError):
                first.call(lambda channel: log_pb2_grpc.ClusterStub(channel).TransferLeadership(log_pb2.TransferLeadershipRequest(), timeout=1))
            yield 0.3
        for machine in self.machines[1:]:
            if leads(machine.node):
                usual, machine.faults["delay"] = machine.faults["delay"], self.chance.choice([20, 50, 500]) * 1_000_000
                self.note("slow leaders", machine.node.id, machine.faults["delay"])
                yield self.chance.uniform(2, 12)
                machine.faults["delay"] = usual
                return

    def jump(self):
        """One clock at a time: the time of a majority is the cluster's time. A year ahead, no certificate is valid."""
        machine = self.chance.choice(self.machines)
        machine.set_clock_error(error := self.chance.choice([-YEAR, -HOUR, -5, 5, HOUR, HOUR, 24 * HOUR, YEAR]))
        self.note("clock jumps", machine.node.id, error)
        yield self.chance.uniform(0.1, 10)
        machine.set_clock_error(0)

    def outage(self):
        kind, *arguments = self.chance.choice([["down"], ["hang"], ["damage"], ["lose_answers"], ["delay", 0.3], ["refuse", 503, "SlowDown"]])
        share, seconds = self.chance.choice([0.3, 1]), self.chance.uniform(1, 10)
        self.note("faults of the store", kind, share, seconds)
        with getattr(self.bucket.proxy, kind)(*arguments, only=lambda _: random.random() < share):
            yield seconds

    def finish_upgrade(self):
        self.versions = [self.new]
        for machine in self.machines:
            if machine.version != self.new:
                equal(machine.node.terminate(60), 0, "exit code")
                machine.lose_power("all", self.chance)
                self.begin(machine, self.new)
                await_health(self.cluster)
        self.cluster.await_followers().client("cluster", "upgrade", "--yes")


def leads(node):
    with contextlib.suppress(grpc.RpcError):
        return clusters.servers_of(node, timeout=0.3).leader_id == node.id


def await_health(cluster):
    """Alarms do not count: a wrong clock leaves one about certificates for a while."""
    def is_healthy():
        try:
            ends = {node.call(lambda channel: log_pb2_grpc.LogStub(channel).Consume(log_pb2.ConsumeRequest(
                offset=0, consistency=log_pb2.READ_LINEARIZABLE), timeout=5)).record.offset for node in cluster.nodes}
            return ends == {0}
        except grpc.RpcError:
            time.sleep(0.2)
            return False
    within(15, is_healthy, "each server serves linearizable reads")


def cursor(cluster):
    return Client(cluster.leader()).cursors.GetCursor(log_pb2.GetCursorRequest(log="busy", name="chaos"), timeout=30).next_offset


class Run:
    def __init__(self, cluster, machines, bucket, options):
        self.cluster, self.machines, self.bucket, self.options = cluster, machines, bucket, options
        self.nemesis = Nemesis(cluster, machines, bucket, options)
        self.stack, self.logins, self.updates, self.transfers, self.invoices = contextlib.ExitStack(), None, None, None, None
        self.jobs = self.accounts = self.erasures = None
        for machine in machines:
            self.nemesis.begin(machine, self.nemesis.versions[-1 if machine is not machines[0] else 0])
        Client(cluster.leader(60)).create("busy", retention_ms=1000 * AGE)
        self.over = threading.Event()
        self.errors, self.samples, self.recoveries, self.consumed = [], [], [], []
        self.counts = collections.Counter()
        self.kept, self.busy = History(), Names()
        self.producers = [clusters.Producer(cluster, "k", self.kept), *(clusters.Producer(cluster, name, self.busy, log="busy") for name in "ab")]
        for producer in self.producers:
            producer.also_retried |= {"DISK_FULL", "NOT_MEMBER"}
        self.readers = [Client(node) for node in cluster.nodes]
        chance = random.Random(options.seed)
        self.threads = [self._repeat(lambda: self.producers[0].produce(1, 0, within=150), 0.2), self._repeat(self.read_newest, 0.2)]
        self.threads += [self._repeat(lambda producer=producer: producer.produce(chance.randint(1, 16), PADDING, within=150), 0.05)
                         for producer in self.producers[1:]]
        root = cluster.root
        self.consumer = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", servers.program("distlog-client"), "--servers", cluster.addresses(), "--ca", root.ca, "--cert", root.certificate,
             "--key", root.key, "--timeout", "150s", "consume", "--log", "busy", "--follow", "--cursor", "chaos", "--format", "%o %v"],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=open(cluster.workspace.path / "consumer.log", "wb"))
        threading.Thread(target=self._consume, daemon=True).start()

    def add_loads(self):
        self.cluster.await_brokers()
        self.logins, self.updates, self.transfers = Logins(self.cluster), Updates(self.cluster), Transfers(self.cluster, self.stack)
        self.invoices, self.jobs = Invoices(self.cluster, self.stack), Jobs(self.cluster, self.stack)
        self.accounts, self.erasures = Accounts(self.cluster, self.stack), Erasures(self.cluster, self.stack)
        self.threads += [self._repeat(self.accounts.transfer, 0.5), self._repeat(self.erasures.erase, 5)]
        self.threads += [self._repeat(self.updates.write, 0.2), self._repeat(self.transfers.order, 2), self._repeat(self.invoices.order, 0.5),
                         self._repeat(self.logins.attempt, 0.5), self._repeat(self.jobs.add, 0.5), self._repeat(self.jobs.disturb, 4)]

    def bucket_status(self):
        return json.loads(self.cluster.client("-o", "json", "bucket", "status"))

    def await_restore_point(self):
        index = self.bucket_status()["commitIndex"]
        within(30, lambda: (status := self.bucket_status())["state"] == "current" or status["restorePointIndex"] >= index, "a new restore point")

    @contextlib.contextmanager
    def restored(self):
        """One server with the newest restore point."""
        bucket = self.bucket.another_proxy()
        with servers.Workspace() as workspace:
            cluster = kafkas.Cluster(workspace, 1, [*bucket.flags(), "--acl-policy", str(self.cluster.policy)])
            subprocess.run([servers.program("distlogd"), "restore", "--from-bucket", "--data", cluster.nodes[0].data, *bucket.flags()],
                           stdout=subprocess.DEVNULL, check=True, timeout=checks.HANG)
            yield cluster.start().await_brokers()
        equal(bucket.proxy.count("PUT", "DELETE"), 0, "writes of a restored server to the bucket")

    def compare(self, node):
        """The server has all that was acknowledged. The loads must have ended."""
        equal(judge(self.kept, clusters.read_all(node)), [], f"faults of the default log on {node.id}")
        left = [(record.offset, record.value.rstrip(b"x")) for record in stored(node, "busy")]
        true(left and left == self.consumed[-len(left):], f"{node.id} has other records than the consumer got")
        equal(self.updates.compare(node), self.updates.acknowledged, f"the end of the compacted log on {node.id}")
        self.transfers.bank.compare(self.transfers.ledger(node), node.id)
        exampleworkers.audit(node, self.invoices.orders)
        self.logins.compare(node)
        self.jobs.compare(node)
        self.accounts.compare(node)
        self.erasures.compare(node)

    def _repeat(self, function, pause):
        def run():
            try:
                while not self.over.wait(pause):
                    function()
            except Exception as error:
                self.errors.append(checks.first_line(error))
        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread

    def _consume(self):
        for line in self.consumer.stdout:
            offset, value = line[:-1].split(b" ")
            name = value.rstrip(b"x")
            self.consumed.append((int(offset), name if len(value) - len(name) == PADDING else value))

    def read_newest(self):
        """A linearizable read at any server has the record that was acknowledged before it began, or fails."""
        if not (newest := self.kept.last()):
            return
        request = log_pb2.ConsumeRequest(offset=newest[1], consistency=log_pb2.READ_LINEARIZABLE)
        try:
            equal(random.choice(self.readers).log.Consume(request, timeout=1).record.value, newest[0], f"the record at {newest[1]}")
            self.counts["linearizable reads"] += 1
        except grpc.RpcError as error:
            true(error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED), f"a read at {newest[1]}: {error.details()}")

    def recover(self):
        healed, sequences = time.monotonic(), [producer.sequence for producer in self.producers]
        within(15, lambda: self.errors or all(producer.sequence > before for producer, before in zip(self.producers, sequences)), "all producers write")
        equal(self.errors, [], "errors of clients")
        self.recoveries.append(time.monotonic() - healed)
        await_health(self.cluster)
        end = self.busy.last()[1]
        within(15, lambda: self.consumer.poll() is not None or len(self.consumed) > end, "the consumer catches up")
        equal(self.consumer.poll(), None, "exit code of the consumer")
        if self.transfers:
            self.transfers.audit()
            self.invoices.await_invoices()
            self.jobs.await_results()
            self.await_restore_point()

    def check_retention(self):
        """No wrong clock has deleted a record early."""
        start = Client(self.cluster.leader(60)).offsets("busy")[0]
        sent_at = dict(self.busy.sent_at)
        young = min((offset for offset, sent in sent_at.items() if sent > time.monotonic() - AGE + 10), default=start)
        true(start <= young, f"busy begins at {start}, but {young} is younger than its retention")

    def sample(self):
        node = self.machines[0].node
        heap = int.from_bytes((self.cluster.workspace.path / "heap").read_bytes(), sys.byteorder)
        # Each segment and pack is an open file, and the default log grows.
        others = sum(not os.path.realpath(link).endswith((".store", ".pack")) for link in pathlib.Path(f"/proc/{node.pid}/fd").iterdir())
        self.samples.append((time.monotonic(), node.resident_bytes(), heap, others, len(os.listdir(f"/proc/{node.pid}/task"))))


@check
def the_cluster_recovers_after_each_round(run):
    begun, length = time.monotonic(), 60 * run.options.minutes
    while time.monotonic() < begun + length or not run.transfers:
        if len(run.nemesis.versions) == 1 and not run.transfers:
            run.add_loads()
        run.nemesis.round()
        run.recover()
        run.check_retention()
        run.sample()
        if run.transfers and len(run.samples) % 10 == 1:
            with run.restored() as drill:
                run.updates.compare(drill.leader())
                run.transfers.compare_restored(drill)
        if len(run.nemesis.versions) > 1 and time.monotonic() > begun + length / 4:
            run.nemesis.finish_upgrade()
        _, resident, heap, descriptors, threads = run.samples[-1]
        print(f"  {(time.monotonic() - begun) / 60:.0f} min: {len(run.consumed)} records, writes again after {run.recoveries[-1]:.1f} s; "
              f"node1: {resident / MIB:.1f} MiB resident, {heap / MIB:.2f} MiB allocated, {descriptors} descriptors, {threads} threads", flush=True)
    refusals = sum((collections.Counter(producer.refusals) for producer in run.producers), collections.Counter())
    run.counts["handovers of slow leaders"] = sum(node.log().count("much slower than a majority") for node in run.cluster.nodes)
    forgotten = sum(machine.disk.forgotten for machine in run.machines[1:])
    print(f"  faults: {dict(run.nemesis.counts)}; power cuts took {forgotten} bytes\n  refused and repeated: {dict(refusals)}\n"
          f"  writes again after {statistics.median(run.recoveries):.1f} s, {max(run.recoveries):.1f} s at most; {dict(run.counts)}", flush=True)


@check
def nothing_is_lost_repeated_or_reordered(run):
    # Otherwise retention overtakes the reads below, or leaves nothing to compare.
    Client(run.cluster.leader(60)).update("busy", retention_ms=1000 * YEAR)
    run.over.set()
    for thread in run.threads:
        thread.join(200)
    within(15, lambda: len(run.consumed) >= len(run.busy.acknowledged), "the consumer has all records")
    equal(judge(run.busy, run.consumed), [], "faults of what the consumer got")
    run.transfers.audit()
    run.transfers.await_both_protocols()
    run.invoices.await_invoices()
    queue = run.jobs.await_empty_queue()
    true(run.cluster.verify()["same"], "all servers have the same records")
    for node in run.cluster.nodes:
        run.compare(node)
    run.accounts.await_projection(run.cluster.leader(60))
    run.erasures.await_sweep(run.bucket)
    removed = Client(run.cluster.leader()).describe("latest").removed_records
    true(removed, "nothing was compacted")
    print(f"  {run.updates.acknowledged} updates, {removed} of them compacted; {len(run.transfers.bank.expected) // 2} transfers; "
          f"{run.invoices.orders} invoices; {run.logins.answered} logins")
    print(f"  {queue.handled} jobs, {queue.failures} failed attempts, {queue.duplicates} duplicates; {dict(run.jobs.counts)}")
    equal(run.errors, [], "errors of clients")
    print(f"  acknowledged: {len(run.kept.acknowledged)} records that are kept, {len(run.busy.acknowledged)} that expire; MiB on the disks: "
          f"{[(DISK - ext4.free_bytes(machine.mount.folder)) // MIB for machine in run.machines]}", flush=True)


@check
def no_event_loop_has_waited_for_the_disk(run):
    for machine in run.machines:
        machine.guard.check()
    true(run.machines[0].guard["misses"], "the page cache has had everything")


@check
def the_bucket_restores_everything(run):
    run.consumer.terminate()
    run.consumer.wait(checks.HANG)
    run.await_restore_point()
    run.cluster.client("bucket", "verify")
    status, proxy = run.bucket_status(), run.bucket.proxy
    print(f"  {status}\n  {dict(collections.Counter(request.method for request in proxy.requests))}, {proxy.faults} with a fault", flush=True)
    equal({server["evictedIndex"] > 0 for server in status["servers"]}, {run.options.local_bytes != "all"}, "whether servers have evicted")
    position = cursor(run.cluster)
    for node in run.cluster.nodes:
        node.kill()
    with run.restored() as cluster:
        run.compare(cluster.leader())
        run.transfers.compare_restored(cluster)
        equal(cursor(cluster), position, "the restored cursor")


@check
def memory_descriptors_and_threads_are_constant(run):
    """Compares lower quartiles: a server has more while it leads or uploads, and that can be in half of the samples."""
    warm = run.samples[len(run.samples) // 3:]
    part = max(1, len(warm) // 3)
    first, last = ([sorted(column)[part // 4] for column in zip(*samples)] for samples in (warm[:part], warm[-part:]))
    print(f"  node1 after a third of the run and at its end: {first[1] / MIB:.1f} and {last[1] / MIB:.1f} MiB resident, {first[2] / MIB:.2f} and "
          f"{last[2] / MIB:.2f} MiB allocated, {first[3]:.0f} and {last[3]:.0f} descriptors, {first[4]:.0f} and {last[4]:.0f} threads", flush=True)
    if run.options.minutes >= 60:  # a shorter run says too little
        true(last[3] <= first[3] + 4 and last[4] <= first[4] + 1, "descriptors or threads have grown")
        true((last[2] - first[2]) / (last[0] - first[0]) * HOUR < MOST_GROWTH and last[1] < 1.1 * first[1], "memory has grown")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--minutes", type=float, default=120)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    parser.add_argument("--old", type=os.path.abspath)
    parser.add_argument("--local-bytes", default="0")
    parser.add_argument("--control", action="store_true")
    options = parser.parse_args()
    if not network.inside_own_network():
        raise SystemExit("this test needs network namespaces: run it as root, with iproute2 installed")
    print(f"seed {options.seed}", flush=True)
    checks.give_up_after(60 * options.minutes + 900)
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        bucket = store.bucket(host=network.HOST)
        flags = [*FLAGS, "--storage-pack-after", "10s", *bucket.flags(interval="3s", keep="1min", local_bytes=options.local_bytes)]
        cluster = kafkas.Cluster(workspace, flags=flags, places=[network.Place(number) for number in (1, 2, 3)])
        # 1.2 refuses a policy with the action `access`, and 1.3 one with `work`.
        cluster.policy.write_text("".join(line for line in cluster.policy.read_text().splitlines(True) if not line.endswith((", access\n", ", work\n"))))
        servers.POLICY = servers.OLD_POLICY
        machines = [Machine(node, restarts=node.number > 1) for node in cluster.nodes]
        try:
            run = Run(cluster, machines, bucket, options)
            for machine in machines[1:]:
                machine.faults["forget_syncs"] = options.control
            with run.stack:
                code = check.run(run)
        finally:
            for machine in machines:
                machine.node.kill()
                if os.environ.get("DISTLOG_TEST_KEEP"):
                    subprocess.run(["cp", "-a", machine.node.data, workspace.path], timeout=60)
                machine.mount.unmount()
        if code:
            cluster.print_logs()
        if options.control:  # The servers lack requests that they have acknowledged, or a read returns another record.
            return int(not any("SEQUENCE_GAP" in error or "the record at" in error for error in run.errors))
        return code


if __name__ == "__main__":
    sys.exit(main())
