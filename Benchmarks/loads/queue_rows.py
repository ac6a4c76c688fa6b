"""Measures queues on three servers, beside JetStream's work queue and RabbitMQ's quorum queue. Prints each row as it ends.

Jobs have 128 bytes. A rate is the median of some rounds, in each of which workers empty a backlog. Delayed jobs have ids, and
are measured after they were packed and the servers have restarted.
"""

import argparse
import collections
import contextlib
import functools
import json
import os
import pathlib
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import TypeVar
from unittest import mock

import grpc

from harness import checks, clusters, servers
from harness.clients import pythonprograms, web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.measuring import pythonloads
from harness.measuring.folderloads import MIB, PACK_SOON, await_rest, cpu_seconds, file_bytes, restart, stored_bytes
from harness.measuring.kafkaloads import note, rounded

Result = TypeVar("Result")
Shape = collections.namedtuple("Shape", "title workers batch jobs target")
SINGLE: Shape = Shape("64 workers, one job to a request", 64, 1, 100_000, 3)
BATCHES: Shape = Shape("8 workers, batches of 100", 8, 100, 1_000_000, 5)
PEERS: dict[str, str] = {"nats": "JetStream", "rabbitmq": "RabbitMQ"}
DAY: int = 86_400
FEWEST_PACKED: int = 10_000  # a server leaves a smaller segment as it is
QUEUE: str = "jobs"
options: argparse.Namespace = argparse.Namespace()


def scaled(count: int, least: int = 1) -> int:
    return max(least, round(count * options.scale))


def show(title: str, figure: str, value: float | None = None, least: float | None = None, most: float | None = None) -> None:
    """With a target, also prints `value` as a multiple of it."""
    if value is None:
        print(f"| {title} | {figure} | | |", flush=True)
        return
    target: float = least or most
    verdict: str = "reached" if (value >= least if least else value <= most) else "**missed**"
    print(f"| {title} | {figure} | at {'least' if least else 'most'} {target:g} | {value / target:.2f}: {verdict} |", flush=True)


class Site:
    """A running cluster, and the loads on its leader."""

    def __init__(self, cluster: clusters.Cluster) -> None:
        self.cluster: clusters.Cluster = cluster

    def restart(self, flags: list[str]) -> None:
        restart(self.cluster, flags)
        self.leader: clusters.Node = self.cluster.leader()
        self.client: Client = Client(self.leader)
        self.queues: rpc.QueuesStub = rpc.QueuesStub(self.client.channel)

    def create(self, queue: str = QUEUE) -> None:
        self.queues.CreateQueue(pb.CreateQueueRequest(queue=queue, config={"content_type": "application/json"}), timeout=30)

    def counts(self, queue: str = QUEUE) -> pb.QueueInfo:
        def counted() -> pb.QueueInfo | None:
            info: pb.QueueInfo = self.queues.DescribeQueue(pb.DescribeQueueRequest(queue=queue), timeout=checks.HANG)
            return None if info.counting else info
        return checks.within(60, counted, "the leader has read all jobs")

    def command(self, verb: str, jobs: int, queue: str = QUEUE, **named: object) -> list[str]:
        root: servers.Credentials = self.cluster.root
        named |= {"server": self.leader.address, "ca": root.ca, "cert": root.certificate, "key": root.key,
                  "queue": queue, "jobs": jobs}
        return [servers.program("distlog-bench"), "queue", verb,
                *(f"--{name.replace('_', '-')}={value}" for name, value in named.items())]

    def run(self, verb: str, jobs: int, queue: str = QUEUE, **named: object) -> dict[str, float]:
        return json.loads(subprocess.check_output(self.command(verb, jobs, queue, **named), timeout=900))

    def compiled(self, name: str) -> pathlib.Path:
        program: pathlib.Path = self.cluster.workspace.path / name
        if not program.exists():
            source: pathlib.Path = servers.REPOSITORY / f"Benchmarks/native/{name}.c"
            subprocess.run(["cc", "-O2", "-Wall", "-pthread", "-o", program, source, "-lssl"], check=True)
        return program

    def work_over_http(self, queue: str, *words: object) -> list[float]:
        program: pathlib.Path = self.compiled("http_workers")
        root: servers.Credentials = self.cluster.root
        arguments: list[object] = [program, root.ca, root.certificate, root.key, web.port(self.leader), "-", queue, *words]
        return list(map(float, subprocess.check_output(list(map(str, arguments)), timeout=900).split()))

    def drain(self, shape: Shape, queue: str = QUEUE, http: bool = False) -> tuple[float, float]:
        """Adds a backlog and handles it. Returns the rate, and the servers' microseconds for a job."""
        jobs, handled = scaled(shape.jobs), self.counts(queue).handled
        self.run("add", jobs, queue)
        before: float = cpu_seconds(self.cluster)
        seconds: float = (self.work_over_http(queue, "drain", shape.workers, shape.batch, jobs)[0] if http
                          else self.run("work", jobs, queue, workers=shape.workers, batch=shape.batch)["seconds"])
        used: float = cpu_seconds(self.cluster) - before
        checks.equal(self.counts(queue).handled - handled, jobs, "the handled jobs")
        note(f"{shape.title}{', HTTP' * http}: {jobs:,} jobs in {seconds:.2f} s, the servers used {used / seconds:.2f} cores")
        return jobs / seconds, 1e6 * used / jobs

    def add_packed(self, jobs: int, due: float, spread: float) -> None:
        began: float = time.monotonic()
        self.restart(PACK_SOON)
        self.run("add", jobs, ids="job-", due=due, spread=spread)
        await_rest(self.cluster, 2)
        checks.within(30, lambda: min(file_bytes(node, "*.pack") for node in self.cluster.nodes)
                      > 0.9 * stored_bytes(self.cluster), "the jobs are packed")
        self.restart([])
        delayed: int = self.counts().delayed
        note(f"{jobs:,} delayed jobs were added, packed and scanned in {time.monotonic() - began:.0f} s; "
             f"they take {stored_bytes(self.cluster) / MIB:.1f} MiB")
        checks.true(time.time() < due - 1, "the jobs were due before the measurement could begin: raise --lead")
        checks.equal(delayed, jobs, "the delayed jobs")


@contextlib.contextmanager
def started(flags: list[str]) -> Iterator[Site]:
    with servers.Workspace(options.folder) as workspace:
        site: Site = Site(clusters.Cluster(workspace, flags=["--listen-http", "127.0.0.1:0", *clusters.CALM]))
        try:
            site.restart(flags)
            site.create()
            yield site
        except Exception:
            site.cluster.print_logs()
            raise


def medians(measure: Callable[[int], tuple[float, ...]]) -> tuple[float, ...]:
    return tuple(map(statistics.median, zip(*map(measure, range(options.rounds)), strict=True)))


@functools.cache
def own_rate(shape: Shape) -> tuple[float, ...]:
    with started([]) as site:
        return medians(lambda _: site.drain(shape))


@functools.cache
def peer_rates(peer: str) -> dict[str, list[tuple[float, float]]]:
    """The rate and the servers' microseconds for a job in each round, by the workload's name."""
    variables: dict[str, str] = {
        "BENCH_SECS": f"{max(0.3, 3 * options.scale):g}", "REPEAT": str(options.rounds), "TMPDIR": str(options.folder)}
    output: str = subprocess.check_output([servers.REPOSITORY / "Benchmarks/peers/queues.sh", peer], env=os.environ | variables,
                                          stdin=subprocess.DEVNULL, text=True)
    note(output.rstrip())
    found: dict[str, list[tuple[float, float]]] = collections.defaultdict(list)
    for cells in (line.split(",") for line in output.splitlines() if line.startswith(f"{peer},")):
        found[cells[1]].append((float(cells[4]), float(cells[7])))
    return found


def show_rate(title: str, rate: float, cost: float) -> None:
    show(title, f"{rate:,.0f} a second, {rounded(cost)} µs of the servers' CPU each")


def rates(shape: Shape) -> None:
    show_rate(shape.title, *own_rate(shape))
    fastest: float = 0
    for peer in options.peers:
        rate, cost = medians(peer_rates(peer)[f"queue b{shape.batch}"].__getitem__)
        show_rate(f"{shape.title}: {PEERS[peer]}", rate, cost)
        fastest = max(fastest, rate)
    if fastest:
        factor: float = own_rate(shape)[0] / fastest
        show(f"{shape.title}: to the faster peer", f"{factor:.2f} x", factor, least=shape.target)


def http() -> None:
    def drain(shape: Shape, number: int) -> tuple[float, float]:
        site.create(queue := f"http-{shape.batch}-{number}")  # the workers check the offsets, which must begin at 0
        return site.drain(shape, queue, http=True)
    with started([]) as site:
        for shape in SINGLE, BATCHES:
            show_rate(f"{shape.title}, over HTTP", *medians(functools.partial(drain, shape)))
        site.client.create("other")
        times: list[float] = site.work_over_http(QUEUE, "delay", scaled(150, 10), "other")
    write, delivered = statistics.median(times[0::2]), statistics.median(times[1::2])
    show("from a write until a worker over HTTP has the job", f"{1000 * delivered:.2f} ms, {delivered / write:.2f} single writes")


def costs() -> None:
    """The servers' CPU for a request with one job or record. With --old, the two builds take turns."""
    def single(site: Site, number: int, http: bool) -> float:
        site.create(queue := f"single-{http}-{number}")
        return site.drain(SINGLE, queue, http)[1]

    def write(load: Callable[[int], object]) -> float:
        records, before = scaled(SINGLE.jobs), cpu_seconds(sites[0].cluster)
        load(records)
        return 1e6 * (cpu_seconds(sites[0].cluster) - before) / records
    with contextlib.ExitStack() as stack:
        sites: list[Site] = [stack.enter_context(started([]))]
        if options.old:
            with mock.patch.object(servers, "program", lambda name: str(options.old.resolve() / name)):
                sites.append(stack.enter_context(started([])))
        for title, http in ("gRPC", False), ("HTTP", True):
            new, *old = medians(lambda number, http=http: tuple(single(site, number, http) for site in sites))
            title = f"servers' CPU for a single job over {title}"
            if old:
                show(f"{title}, and the other build's", f"{rounded(new)} and {rounded(old[0])} µs, {new / old[0]:.2f} x")
            else:
                show(title, f"{rounded(new)} µs")
        sites[0].client.create("other")
        posted, called, shared = medians(lambda _: tuple(map(write, (
            lambda records: sites[0].work_over_http("other", "write", SINGLE.workers, records),
            lambda records: sites[0].run("add", records, "other", batch=1, in_flight=SINGLE.workers, connections=SINGLE.workers),
            lambda records: sites[0].run("add", records, "other", batch=1, in_flight=SINGLE.workers)))))
    show("servers' CPU for one record over HTTP, to gRPC; 64 callers with a connection each",
         f"{rounded(posted)} and {rounded(called)} µs", posted / called, most=2)
    show("the same over gRPC with one connection for all", f"{rounded(shared)} µs")


def delivery() -> None:
    with started([]) as site:
        site.client.create("other")
        found: dict[str, float] = site.run("delivery", scaled(200, 10), log="other")
    writes: float = found["delivery"] / found["write"]
    show("from a write until a waiting worker has the job", f"{1000 * found['delivery']:.2f} ms, {writes:.2f} single writes",
         writes, most=2.5)


def lateness() -> None:
    """The jobs of the first ten seconds lie scattered among those of the next quarter of an hour."""
    jobs: int = scaled(1_000_000, FEWEST_PACKED)
    with started([]) as site:
        site.add_packed(jobs, time.time() + options.lead, spread=jobs / 1000)
        found: dict[str, float] = site.run("work", 10_000, workers=64)
    median, worst = 1000 * found["latenessP50"], 1000 * found["latenessP99"]
    show("lateness of delayed jobs at 1,000 a second, p99", f"{rounded(worst)} ms (p50: {rounded(median)})", worst, most=100)


def beside_delayed() -> None:
    """Rounds alternate with a cluster without delayed jobs, because the machine's speed drifts."""
    jobs: int = scaled(5_000_000, FEWEST_PACKED)
    with started([]) as site, started([]) as plain:
        site.counts()
        empty: int = site.leader.resident_bytes()
        site.add_packed(jobs, time.time() + DAY, spread=30 * DAY)
        scanned: float = (site.leader.resident_bytes() - empty) / jobs
        await_rest(site.cluster, 8)  # a server returns freed memory every few seconds
        each: float = (site.leader.resident_bytes() - empty) / jobs
        show(f"the leader's memory for each of {jobs:,} delayed jobs",
             f"{rounded(each)} bytes; {rounded(scanned)} right after its scan", each, most=100)
        for shape in SINGLE, BATCHES:
            alone, rate = medians(lambda _, shape=shape: (plain.drain(shape)[0], site.drain(shape)[0]))
            show(f"{shape.title}, beside those", f"{rate:,.0f} a second, {rate / alone:.2f} x", rate / alone, least=0.8)


def patiently(call: Callable[[], Result]) -> Result:
    """Repeats a call while there is no leader."""
    deadline: float = time.monotonic() + checks.HANG
    while True:
        try:
            return call()
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.UNAVAILABLE or time.monotonic() > deadline:
                raise
            time.sleep(0.005)


def failover() -> None:
    def add(client: Client, value: bytes, **headers: bytes) -> None:
        named: list[pb.Header] = [pb.Header(name=f"distlog-{name}", value=text) for name, text in headers.items()]
        request: pb.ProduceRequest = pb.ProduceRequest(log=QUEUE, record=pb.Record(value=value, headers=named))
        patiently(lambda: client.log.Produce(request, timeout=checks.HANG))
    jobs: int = scaled(5_000_000, FEWEST_PACKED)
    targets: dict[bytes, int] = {b'"a plain job"': 2, b'"a job that is due"': 10, b'"a job with an id"': 10}
    plain, due, with_id = targets
    with started([]) as site:
        site.cluster.flags = []  # the default timeouts
        site.add_packed(jobs, time.time() + DAY, spread=30 * DAY)
        survivor: Client = Client(next(node for node in site.cluster.nodes if node is not site.leader))
        survivor.describe(QUEUE)  # connects
        add(survivor, due, delay=b"100ms")
        time.sleep(0.1)
        checks.true(site.cluster.leader() is site.leader, "the leader has changed before the kill")
        killed: float = time.monotonic()
        site.leader.kill()
        add(survivor, plain)
        add(survivor, with_id, id=b"new")
        turn: pb.WorkQueueRequest = pb.WorkQueueRequest(queue=QUEUE, worker="bench", instance=os.urandom(16), wait_ms=1000)
        while targets:
            checks.true(time.monotonic() < killed + 300, f"these jobs have not run: {list(targets)}")
            response: pb.WorkQueueResponse = patiently(lambda: rpc.QueuesStub(survivor.channel).WorkQueue(turn, timeout=300))
            seconds: float = time.monotonic() - killed
            turn.receipt = response.receipt
            del turn.results[:]
            for job in response.jobs:
                turn.results.add(offset=job.record.offset)
                if target := targets.pop(job.record.value, None):
                    show(f"after kill -9 of the leader of {jobs:,} delayed jobs, {json.loads(job.record.value)} runs",
                         f"after {seconds:.2f} s", seconds, most=target)


@contextlib.contextmanager
def running(command: list[str]) -> Iterator[subprocess.Popen]:
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def rate_of(site: Site, command: list[str]) -> float:
    """Adds a backlog, and times a worker that runs until it is killed. Its start does not count."""
    def await_handled(count: int) -> tuple[int, float]:
        while (handled := site.counts().handled) < count:
            checks.true(worker.poll() is None and time.monotonic() < deadline, "the worker has ended, or hangs")
            time.sleep(0.02)
        return handled, time.monotonic()
    jobs, before = scaled(SINGLE.jobs, 2000), site.counts().handled
    site.run("add", jobs)
    deadline: float = time.monotonic() + 900
    with running(command) as worker:
        first, began = await_handled(before + jobs // 20)
        last, ended = await_handled(before + jobs)
    checks.equal(site.counts().failures, 0, "failed attempts")
    return (last - first) / (ended - began)


def post() -> None:
    with started([]) as site, running([str(site.compiled("route"))]) as route:
        root: servers.Credentials = site.cluster.root
        commands: list[list[str]] = [
            site.command("library", 1, workers=SINGLE.workers),
            [servers.program("distlog-client"), "--servers", site.leader.address, "--ca", root.ca, "--cert", root.certificate,
             "--key", root.key, "queue", "work", QUEUE, "--concurrency", str(SINGLE.workers),
             "--post", f"http://127.0.0.1:{int(route.stdout.readline())}/"]]
        library, posted = medians(lambda _: tuple(rate_of(site, command) for command in commands))
    show("`--post` at concurrency 64, to the Swift library's worker",
         f"{posted:,.0f} and {library:,.0f} a second, {posted / library:.2f} x", posted / library, least=0.5)


def processes() -> None:
    """The CPU time is that of the worker's parent and children. Celery has a Valkey that syncs each write."""
    def cost(python: str, library: str, variables: dict[str, str]) -> float:
        return [pythonloads.measure(python, f"{library}.{step}", scaled(3000, 200), 0, variables) for step in ("add", "work")][1]

    def both(number: int) -> tuple[float, float]:
        variables: dict[str, str] = pythonprograms.environment(site.leader, f"python-{number}")
        return (cost(sys.executable, "processes", variables),
                cost(peers, "celery", variables | {"VALKEY": url, "C_FORCE_ROOT": "1", "PYTHONWARNINGS": "ignore"}))
    peers: str = pythonloads.peers_python()
    with started([]) as site, pythonloads.valkey(site.cluster.workspace.path) as url:
        own, celery = medians(both)
    show("CPU of an empty Python job with 8 processes, to Celery's",
         f"{rounded(own)} and {rounded(celery)} µs, {own / celery:.2f} x", own / celery, most=0.5)


def burst() -> None:
    """The writers have 64 single records in flight, to another log."""
    def written_while(wait: Callable[[], object]) -> float:
        before, began = site.client.offsets("other")[1], time.monotonic()
        wait()
        checks.equal(writers.poll(), None, "the writers' exit code")
        return (site.client.offsets("other")[1] - before) / (time.monotonic() - began)

    def sleep_until(moment: float) -> None:
        time.sleep(max(0, moment - time.time()))
    jobs, usual = scaled(1_000_000, FEWEST_PACKED), own_rate.__wrapped__(BATCHES)[0]  # anew
    with started([]) as site:
        site.client.create("other")
        due: float = time.time() + options.lead
        site.add_packed(jobs, due, spread=1)
        checks.true(time.time() < due - 5, "no time is left to measure the writers alone: raise --lead")
        sleep_until(due - 5)
        with running(site.command("add", 10**12, "other", batch=1, in_flight=64)) as writers, \
                running(site.command("work", jobs, workers=BATCHES.workers, batch=BATCHES.batch)) as workers:
            sleep_until(due - 4.5)
            alone: float = written_while(lambda: sleep_until(due - 2))
            sleep_until(due)
            kept: float = written_while(lambda: checks.equal(workers.wait(900), 0, "the workers' exit code")) / alone
            rate: float = jobs / (json.load(workers.stdout)["ended"] - due)
    show(f"{jobs:,} jobs that are due in one second, to the rate with batches", f"{rate:,.0f} a second, {rate / usual:.2f} x",
         rate / usual, least=0.3)
    show("writers beside those, to their rate before", f"{kept * alone:,.0f} a second, {kept:.2f} x", kept, least=0.3)


def disk() -> None:
    def after(rounds: int) -> float:
        for _ in range(rounds):
            site.drain(BATCHES)
        await_rest(site.cluster, 8)
        return stored_bytes(site.cluster) / MIB
    with started(PACK_SOON) as site:
        site.run("add", 1, due=time.time() + 365 * DAY)
        early, late = after(1), after(9)
        checks.equal(site.counts().delayed, 1, "the delayed jobs")
    jobs: int = scaled(BATCHES.jobs)
    show(f"disk after {10 * jobs:,} handled jobs and one that is due in a year, to that after {jobs:,}",
         f"{rounded(late)} MiB and {rounded(early)} MiB, {late / early:.2f} x", late / early, most=1.1)


ROWS: dict[str, Callable[[], None]] = {
    "single": functools.partial(rates, SINGLE), "batches": functools.partial(rates, BATCHES), "delivery": delivery, "http": http,
    "costs": costs, "post": post, "processes": processes, "lateness": lateness, "beside": beside_delayed,
    "failover": failover, "burst": burst, "disk": disk}


def main() -> int:
    parser: argparse.ArgumentParser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--peers", nargs="*", choices=PEERS, default=list(PEERS), help="without names: none")
    parser.add_argument("--old", type=pathlib.Path, help="a folder with the programs of another build, for the row costs")
    parser.add_argument("--scale", type=float, default=1, help="share of the usual numbers of jobs")
    parser.add_argument("--rounds", type=int, default=3, help="for each rate")
    parser.add_argument("--lead", type=float, default=45, help="seconds for adding and packing the jobs of lateness and burst")
    parser.add_argument("--folder", type=pathlib.Path, help="for the data, on the disk to measure; needs about 15 GB",
                        default=os.environ.get("DISTLOG_BENCH_FOLDER", servers.REPOSITORY / "bench/data"))
    parser.parse_args(namespace=options)
    if not 0.0001 <= options.scale <= 1.5 or options.rounds < 1:
        parser.error("--scale must be between 0.0001 and 1.5, and --rounds at least 1")
    options.folder = options.folder.resolve()
    options.folder.mkdir(parents=True, exist_ok=True)
    print("| Row | Figure | Target | To the target |\n|---|--:|--:|--:|", flush=True)
    failures: int = 0
    for row in dict.fromkeys(options.rows):
        try:
            ROWS[row]()
        except (AssertionError, grpc.RpcError, subprocess.SubprocessError) as error:
            failures += 1
            show(row, f"**failed**: {checks.first_line(error).replace('|', '/')}")
    return min(failures, 1)


if __name__ == "__main__":
    sys.exit(main())
