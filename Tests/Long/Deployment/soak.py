"""Three servers under mixed load with retention, traces and Prometheus, while a leader is killed once a minute.

    soak.py [--minutes M] [--rate RECORDS_PER_SECOND]

A restart would hide a leak, so node1 is never killed. It leads most of the time, and hands over just before each kill.
Its memory, descriptors and threads must stay constant; no record may be lost, and no alarm may be false.
"""

import argparse
import collections
import json
import os
import secrets
import signal
import statistics
import subprocess
import sys
import threading
import time

import grpc

from harness import SUPPORT, checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients import web
from harness.clients.longclients import Follower, Producer, Surroundings
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.operations.collector import Collector
from harness.operations.prometheus import Prometheus
from harness.storage import faults

check = checks.Checks()
MIB = 1 << 20
KEPT = 256 * MIB
SEGMENT = 16 * MIB
MOST_GROWTH = 1_000_000  # bytes an hour, after the first quarter of the run

Sample = collections.namedtuple("Sample", "time resident heap descriptors threads")


def middle(samples):
    return Sample(*map(statistics.median, zip(*samples)))


def report_heap(node):
    """Makes a server write its allocated bytes to the file heap of the workspace."""
    library = faults.compile_library(node.workspace.path, SUPPORT / "Probes/heap.c")
    node.wrapper = ["env", f"LD_PRELOAD={library}", f"DISTLOG_HEAP_FILE={node.workspace.path / 'heap'}"]


def fill_producers(cluster):
    """Servers remember the last 64 requests of a subject's last 1,000 producers. Until there are that many, each new one takes memory."""
    def heap():
        time.sleep(2)  # the file is written once a second
        return int.from_bytes((cluster.workspace.path / "heap").read_bytes(), sys.byteorder)
    sizes = []
    for _ in range(2):
        for _ in range(10):
            cluster.client("bench", "produce", "--clients", "100", "--batch", "1", "--in-flight", "1", "--records", "8k", "--size", "32")
        sizes.append(heap() / MIB)
    print(f"  allocated after 1,000 producers: {sizes[0]:.2f} MiB, after 2,000: {sizes[1]:.2f} MiB", flush=True)


class Run:
    def __init__(self, cluster, prometheus, collector, options):
        self.cluster, self.prometheus, self.collector, self.options = cluster, prometheus, collector, options
        self.survivor = cluster.nodes[0]
        self.over = threading.Event()
        self.errors, self.samples, self.counts = [], [], collections.Counter()
        around = Surroundings(cluster, cluster.addresses(), 20, 1)
        self.producer = Producer(around, "keyed", lambda random: (0.1, random.randint(1, 8)), key="keyed")
        self.follower = Follower(around, "filter", [self.producer], key="keyed")
        self.readers = [self.client("bench", "consume", "--follow", "--from", "earliest", "--clients", "2", "-o", "json", at=self.survivor),
                        self.client("consume", "--follow", "--cursor", "soak", stdout=subprocess.DEVNULL)]
        self.threads = [threading.Thread(target=self._repeat, args=each, daemon=True) for each in (
            (self.write_and_verify, 0), (self.visit, 0.2), (self.administer, 20), (self.sample, 1))]
        for thread in self.threads:
            thread.start()

    def client(self, *words, at=None, stdout=subprocess.PIPE):
        root = self.cluster.root
        with open(self.cluster.workspace.path / "clients.log", "ab") as log:
            return subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", servers.program("distlog-client"), "--servers", at.address if at else self.cluster.addresses(),
                 "--ca", root.ca, "--cert", root.certificate, "--key", root.key, "--timeout", "20s", *words],
                stdin=subprocess.DEVNULL, stdout=stdout, stderr=log)

    def _repeat(self, function, pause):
        while not self.over.wait(pause):
            try:
                function()
            except Exception as error:
                self.errors.append(f"{function.__name__}: {checks.first_line(error)}")
                print(f"  {self.errors[-1]}", flush=True)
                self.over.wait(1)

    def write_and_verify(self):
        found = json.loads(self.cluster.client(
            "bench", "produce", "--rate", str(self.options.rate), "--clients", "1", "--batch", "50", "--duration", "37s", "--warmup", "0s", "--timeout", "20s",
            "-o", "json", timeout=300))
        equal(found["verified"]["checked"], found["records"], "records that were read back")
        self.counts.update(verified=found["records"], retries=found["retries"])

    def visit(self):
        """Short connections to node1, over gRPC and HTTP. During a kill, the outcome of a write may be unknown."""
        header = log_pb2.Header(name="traceparent", value=f"00-{secrets.token_hex(16)}-{secrets.token_hex(8)}-01".encode())
        request = log_pb2.ProduceRequest(record=log_pb2.Record(value=secrets.token_bytes(1000), headers=[header]))
        try:
            offset = self.survivor.call(lambda channel: log_pb2_grpc.LogStub(channel).Produce(request, timeout=20)).offset
        except grpc.RpcError as error:
            equal(error.code(), grpc.StatusCode.ABORTED, f"status of a write ({error.details()})")
            self.counts.update(unknown=1)
            return
        answer = web.ask(web.port(self.survivor), path=f"/?offset={offset}", tls=web.context(self.cluster.root))
        true(answer.status == 200 or answer.reason() == "NO_LEADER", f"a read over HTTP: {answer.body}")
        self.counts.update(connections=2)

    def administer(self):
        for words in (["log", "show"], ["cursor", "list"], ["consume", "--from", "tail:1000"]):
            self.cluster.client(*words, servers_at=self.survivor.address)
        self.counts.update(rounds=1)
        if self.counts["rounds"] % 9 == 0:
            equal(self.client("backup", "-", at=self.survivor, stdout=subprocess.DEVNULL).wait(120), 0, "exit code of a backup")

    def sample(self):
        heap = int.from_bytes((self.cluster.workspace.path / "heap").read_bytes(), sys.byteorder)
        self.samples.append(Sample(time.monotonic(), self.survivor.resident_bytes(), heap, self.survivor.open_descriptors(),
                                   len(os.listdir(f"/proc/{self.survivor.pid}/task"))))

    def lead(self, node):
        if self.cluster.leader(60) is not node:
            self.cluster.client("cluster", "transfer", node.id)


@check
def clients_see_no_error_and_lose_nothing(run):
    begun = time.monotonic()
    for minute in range(1, run.options.minutes + 1):
        run.lead(run.survivor)
        time.sleep(max(0, begun + 60 * minute - 15 - time.monotonic()))
        victim = run.cluster.nodes[1 + minute % 2]
        run.lead(victim)
        time.sleep(3)
        run.cluster.leader(60)
        victim.kill()
        time.sleep(5)
        victim.start()
        run.cluster.client("cluster", "health", "--wait", "--timeout", "40s")
        if minute % 5 == 0:
            now = middle(run.samples[-60:])
            print(f"  {minute} min: {now.resident / MIB:.1f} MiB resident, {now.heap / MIB:.2f} MiB allocated, {now.descriptors:.0f} descriptors, "
                  f"{now.threads:.0f} threads, {dict(run.counts)}", flush=True)
    run.over.set()
    for thread in run.threads:
        thread.join(300)
    run.errors += filter(None, [run.producer.finish(60)])
    within(60, run.follower.has_caught_up, "the consumer with a filter catches up")
    run.errors += run.follower.reading.judge([run.producer]) + list(filter(None, [run.follower.interrupt()]))
    for reader in run.readers:
        reader.send_signal(signal.SIGINT)
    read = json.loads(run.readers[0].communicate(timeout=60)[0])
    print(f"  {run.options.minutes} kills, {dict(run.counts)}, {len(run.producer.offsets)} records with a key, {run.collector.count} spans\n"
          f"  two followers: {read['verified']}", flush=True)
    equal([reader.wait(60) for reader in run.readers], [130, 130], "exit codes of the consumers")
    equal(({name: count for name, count in read["verified"].items() if count and name != "checked"}, read["errors"]), ({}, {}))
    equal(run.errors, [], "errors")
    true(run.cluster.verify()["same"], "all servers have the same records")


@check
def retention_has_limited_the_disk(run):
    for node in run.cluster.nodes:
        size = sum(os.stat(path).st_blocks * 512 for path in node.data.rglob("*.store"))
        print(f"  {node.id}: {size / MIB:.0f} MiB from offset {clusters.first_offset(node)} on", flush=True)
        true(size <= KEPT + 3 * SEGMENT, f"{node.id} has {size} bytes")


@check
def memory_descriptors_and_threads_are_constant(run):
    warm = run.samples[len(run.samples) // 4:]
    first, last = middle(warm[:len(warm) // 3]), middle(warm[-(len(warm) // 3):])
    resident, heap = ((after - before) / (last.time - first.time) * 3600 for before, after in ((first.resident, last.resident), (first.heap, last.heap)))
    print(f"  node1 in the second and the last quarter: {first.resident / MIB:.1f} and {last.resident / MIB:.1f} MiB resident "
          f"({resident / 1e6:+.2f} MB an hour; {max(each.resident for each in warm) / MIB:.1f} MiB at most), "
          f"{first.heap / MIB:.2f} and {last.heap / MIB:.2f} MiB allocated ({heap / 1e6:+.2f} MB an hour), "
          f"{first.descriptors:.0f} and {last.descriptors:.0f} descriptors, {first.threads:.0f} and {last.threads:.0f} threads", flush=True)
    true(last.descriptors <= first.descriptors + 2 and last.threads <= first.threads, "descriptors or threads have grown")
    # A shorter run says too little about an hour.
    true(max(resident, heap) < MOST_GROWTH or run.options.minutes < 60, "memory has grown")


@check
def no_alarm_was_false(run):
    lines = [json.loads(line) for node in run.cluster.nodes for line in node.log().splitlines() if line.startswith("{")]
    notable = collections.Counter(line["msg"] for line in lines if line["level"] in ("warning", "error", "critical"))
    fired = run.prometheus.query(f'max_over_time(ALERTS{{alertstate="firing"}}[{run.options.minutes + 10}m])')
    alerts = {series["metric"]["alertname"] for series in fired}
    print(f"  warnings and errors in the logs: {dict(notable)}; alerts: {sorted(alerts)}", flush=True)
    equal([line for line in lines if "alarm" in line or line["level"] in ("error", "critical")], [], "alarms and errors of the servers")
    # That alert is right: the leader changes three times a minute.
    equal(alerts, {"DistlogLeaderFlapping"} if run.options.minutes >= 5 else alerts & {"DistlogLeaderFlapping"}, "alerts")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--minutes", type=int, default=60)
    parser.add_argument("--rate", type=int, default=5000)
    options = parser.parse_args()
    checks.give_up_after(60 * options.minutes + 900)
    with servers.Workspace() as workspace, Collector(keeps=False) as collector:
        cluster = clusters.Cluster(workspace, flags=[
            "--logs-retention-bytes", str(KEPT), "--storage-segment-bytes", str(SEGMENT), "--listen-http", "127.0.0.1:0",
            "--trace-otlp", collector.url, "--trace-ratio", "0.01"])
        prometheus = Prometheus(cluster, shortened=False)
        report_heap(cluster.nodes[0])
        cluster.start().leader(60)
        fill_producers(cluster)
        code = check.run(Run(cluster, prometheus, collector, options))
        prometheus.process.kill()
        if code:
            cluster.print_logs()
            print((workspace.path / "clients.log").read_text()[-2000:], file=sys.stderr)
        return code


if __name__ == "__main__":
    sys.exit(main())
