"""Tests of a cluster that need much time or many records.

    cluster_long.py steady [--minutes M] [--cold-gib G]   maximum load, then a scan from the leader's disk: no election
    cluster_long.py steady --cuts                         the same, while connections between the servers are cut at random
    cluster_long.py replace [--records N]                 replaces a server under load, in a log with N records

Prints `ok steady` or `ok replace`, and the measurements.
"""

# long: --calm steady --minutes 0.3 --cold-gib 0.2 => steady
# more: --calm replace --records 20000 => replace
# long: --calm replace --records 80000 => replace
# bench: steady --minutes 1 --cold-gib 0.5 => steady
# bench: replace --records 200000 => replace

import argparse
import contextlib
import os
import pathlib
import random
import subprocess
import sys
import threading
import time

import grpc

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients.history import History
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.clusters import servers_of

GIB = 1 << 30


def status(node, timeout=20):
    return node.call(lambda channel: log_pb2_grpc.ClusterStub(channel).GetStatus(
        log_pb2.GetStatusRequest(), timeout=timeout))


def log_of(node):
    return node.call(lambda channel: log_pb2_grpc.LogsStub(channel).DescribeLog(
        log_pb2.DescribeLogRequest(), timeout=clusters.LONG))


def client(cluster, *words, at=None, **options):
    root = cluster.root
    return subprocess.Popen(
        [servers.program("distlog-client"), "--servers", at or cluster.addresses(), "--ca", root.ca, "--cert",
         root.certificate, "--key", root.key, "--timeout", servers.CLIENT_TIMEOUT, *words], **options)


@contextlib.contextmanager
def printing_logs(cluster):
    """Prints the servers' logs if the test fails."""
    try:
        yield cluster
    except BaseException:
        cluster.print_logs()
        raise


class Stream:
    """An endless stream of lines into `distlog-client produce`."""

    def __init__(self, cluster, line):
        self.lines = subprocess.Popen(["yes", line], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.client = client(cluster, "produce", stdin=self.lines.stdout, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.lines.stdout.close()

    def end(self):
        """Ends the input, and waits for the client. Returns its summary."""
        self.lines.kill()
        self.lines.wait()
        _, said = self.client.communicate(timeout=120)
        equal(self.client.returncode, 0, f"exit code of produce, which said {said.decode()[-400:]}")
        return said.decode().strip()

    def kill(self):
        self.lines.kill()
        self.client.kill()


class Watch(threading.Thread):
    """Asks the leader for its status twice a second. Records the first change of term or leader."""

    def __init__(self, cluster, leader):
        super().__init__(daemon=True)
        self.cluster, self.leader, self.term = cluster, leader, status(leader).term
        self.stop = threading.Event()
        self.problem, self.longest_wait = None, 0.0
        self.start()

    def run(self):
        while not self.stop.wait(0.5):
            begun = time.monotonic()
            try:
                told = status(self.leader)
            except grpc.RpcError as error:
                self.problem = f"no status: {error.code().name}: {error.details()}"
                return
            self.longest_wait = max(self.longest_wait, time.monotonic() - begun)
            if (told.term, told.leader_id) != (self.term, self.leader.id):
                self.problem = f"term {told.term} of {told.leader_id}, not {self.term} of {self.leader.id}"
                return


class Cuts(threading.Thread):
    """Cuts connections between servers at random: sometimes one, sometimes all. Needs root, and `ss`."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.ports = {str(node.port) for node in cluster.nodes}
        self.pids = {f"pid={node.process.pid}," for node in cluster.nodes}
        self.stop, self.count = threading.Event(), 0
        self.start()

    def connections(self):
        """The ends of connections at which a server has called another one."""
        told = subprocess.run(["ss", "-tnpH", "state", "established"], capture_output=True, text=True, check=True).stdout
        for line in told.splitlines():
            own, other = line.split()[2:4]
            if other.rsplit(":", 1)[1] in self.ports and any(pid in line for pid in self.pids):
                yield own.rsplit(":", 1)[1]

    def run(self):
        chance = random.Random(1)
        while not self.stop.wait(chance.random()):
            ports = list(self.connections())
            for port in ports if chance.random() < 0.2 else chance.sample(ports, min(1, len(ports))):
                cut = subprocess.run(["ss", "-K", "-tnH", "sport", "=", f":{port}"], capture_output=True, text=True)
                self.count += bool(cut.stdout.strip())


def drop_from_page_cache(folder):
    """Removes the files from the page cache. Dropping the whole cache needs root."""
    os.sync()
    try:
        pathlib.Path("/proc/sys/vm/drop_caches").write_text("1")
    except OSError:
        pass
    for path in folder.rglob("*"):
        if path.is_file():
            file = os.open(path, os.O_RDONLY)
            os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
            os.close(file)


def steady(options):
    if options.cuts and os.geteuid() != 0:
        print("NOT TRIED: cutting connections, because `ss -K` needs root")
        options.cuts = False
    kept = int(options.cold_gib * GIB)
    flags = ["--logs-retention-bytes", str(kept + kept // 5)]
    with servers.Workspace() as workspace, printing_logs(clusters.Cluster(workspace, flags=flags)) as cluster:
        cluster.start_without_timeouts() if options.calm else cluster.start()
        leader = cluster.leader()
        cuts = Cuts(cluster) if options.cuts else None
        watch, streams = Watch(cluster, leader), [Stream(cluster, f"{number}" + "x" * 127) for number in range(2)]
        try:
            begun, end = time.monotonic(), time.monotonic() + 60 * options.minutes
            told = begun
            while time.monotonic() < end or leader.stored_bytes() < kept:
                true(watch.problem is None, f"after {time.monotonic() - begun:.0f} s: {watch.problem}")
                true(all(stream.client.poll() is None for stream in streams), "the producers run")
                true(time.monotonic() < end + 600, f"the log grows to {kept} bytes")
                if time.monotonic() - told > 60:
                    told = time.monotonic()
                    print(f"  {told - begun:.0f} s: end offset {log_of(leader).end_offset}", flush=True)
                time.sleep(0.2)
            if cuts:
                cuts.stop.set()
                cuts.join()
                true(cuts.count > 0, "connections were cut")
                print(f"  {cuts.count} connections between servers cut", flush=True)
            for stream in streams:
                print(f"  load: {stream.end()}", flush=True)
            whole = log_of(leader)
            took = time.monotonic() - begun
            print(f"  {whole.end_offset} records in {took:.0f} s, {whole.end_offset / took:.0f}/s, no election, longest "
                  f"wait for a status {watch.longest_wait:.2f} s", flush=True)

            # The scan reads the oldest records while others are written. Retention must not overtake it.
            leader.call(lambda channel: log_pb2_grpc.LogsStub(channel).UpdateLog(
                log_pb2.UpdateLogRequest(config=log_pb2.LogConfig(retention_bytes=-1)), timeout=clusters.LONG))
            drop_from_page_cache(leader.data)
            streams = [Stream(cluster, "y" * 128)]
            begun = time.monotonic()
            scan = client(cluster, "consume", "--from", "earliest", "--to", str(whole.end_offset), at=leader.address,
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
            _, said = scan.communicate(timeout=900)
            equal(scan.returncode, 0, f"exit code of consume, which said {said.decode()[-400:]}")
            true(watch.problem is None, f"during the scan: {watch.problem}")
            print(f"  scan: {said.decode().strip().splitlines()[-1]}", flush=True)
            print(f"  load: {streams[0].end()}", flush=True)
            true(watch.problem is None, f"after the scan: {watch.problem}")
            watch.stop.set()
            watch.join(30)
            print(f"  {time.monotonic() - begun:.0f} s, no election, longest wait for a status {watch.longest_wait:.2f} s")
        finally:
            for stream in streams:
                stream.kill()
        true(cluster.verify()["same"], "all servers have the same records")
        print("ok steady")


def replace(options):
    with servers.Workspace() as workspace, printing_logs(clusters.Cluster(workspace)) as cluster:
        cluster.start_without_timeouts() if options.calm else cluster.start()
        numbers = subprocess.Popen(["seq", str(options.records)], stdout=subprocess.PIPE)
        filling = client(cluster, "produce", stdin=numbers.stdout, stderr=subprocess.PIPE)
        numbers.stdout.close()
        equal(filling.wait(300), 0, "exit code of produce")
        start = options.records
        history, stop, problems = History(), threading.Event(), []
        producers = [clusters.Producer(cluster, f"r{number}", history) for number in range(3)]

        def run(producer):
            try:
                while not stop.is_set():
                    producer.produce(5)
            except Exception as error:
                problems.append(f"{error}")
        threads = [threading.Thread(target=run, args=(producer,), daemon=True) for producer in producers]
        for thread in threads:
            thread.start()
        stream = Stream(cluster, "other load")
        leader = cluster.leader()
        old = next(node for node in cluster.nodes if node is not leader)
        term = status(leader).term
        try:
            added = cluster.another()
            added.start()
            begun = time.monotonic()
            cluster.client("cluster", "add", added.id, added.address)
            roles = lambda: {server.id: server.role for server in servers_of(cluster.leader()).servers}
            within(120, lambda: roles().get(added.id) == log_pb2.SERVER_ROLE_VOTER, "the added server is a voter")
            print(f"  {options.records} records: the added server had a vote after {time.monotonic() - begun:.1f} s")
            old.kill()
            old.flags = []  # it is to campaign when it returns
            cluster.client("cluster", "remove", "--yes", old.id)
            within(20, lambda: old.id not in roles(), "the old one is removed")
            left = [node for node in cluster.nodes if node is not old]
            before = len(history.acknowledged)
            clusters.check_removed_server_is_harmless(old, left, lambda: len(history.acknowledged) > before + checks.scaled(200, 1000))
            equal(status(leader).term, term, "the term: no election in all that time")
            stop.set()
            for thread in threads:
                thread.join(60)
            equal(problems, [], "problems of producers")
            print(f"  other load: {stream.end()}")
        finally:
            stop.set()
            stream.kill()
            for producer in producers:
                producer.close()
        refusals = {}
        for producer in producers:
            for reason, count in producer.refusals.items():
                refusals[reason] = refusals.get(reason, 0) + count
        old.terminate()
        true(cluster.verify()["same"], "all servers have the same records")
        for node in left:
            found = clusters.read_all(node)
            equal([value for _, value in found[:start]], [b"%d" % number for number in range(1, start + 1)], node.id)
            equal([offset for offset, _ in found], list(range(len(found))), f"offsets of {node.id}")
            ours = [(offset, value) for offset, value in found[start:] if value != b"other load"]
            at = {value: offset for offset, value in ours}
            equal(len(at), len(ours), f"values of {node.id}: there are no duplicates")
            lost = [value for value, offset in history.acknowledged.items() if at.get(value) != offset]
            equal(lost[:3], [], f"{len(lost)} acknowledged records are missing at {node.id}")
        print(f"  {len(history.acknowledged)} records of the checked producers acknowledged, 0 lost, no duplicates, refusals "
              f"{refusals}")
        print("ok replace")


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--calm", action="store_true", help="no election timeout, so that a stall of the machine causes no election")
    kinds = options.add_subparsers(dest="kind", required=True)
    kind = kinds.add_parser("steady")
    kind.add_argument("--minutes", type=float, default=10)
    kind.add_argument("--cold-gib", type=float, default=5)
    kind.add_argument("--cuts", action="store_true", help="cut connections between the servers at random")
    kind.set_defaults(run=steady)
    kind = kinds.add_parser("replace")
    kind.add_argument("--records", type=int, default=1_000_000)
    kind.set_defaults(run=replace)
    options = options.parse_args()
    checks.give_up_after(3600)
    options.run(options)


if __name__ == "__main__":
    sys.exit(main())
