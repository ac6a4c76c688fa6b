"""Measures the CPU of histories, guards, ids, erasures and everyday calls through each interface. Prints a Markdown table.

Each call runs on one server in three ways: small, at ten times the size, and small beside many unrelated logs, queues, groups,
cursors and finished jobs. A figure is the least of its rounds. That of the command line leaves out the program's start.
"""

import argparse
import base64
import dataclasses
import http.client
import itertools
import json
import os
import pathlib
import random
import resource
import time
from collections.abc import Callable, Iterator

import distlog
from harness import checks, clusters, servers
from harness.clients import web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.measuring import tables
from harness.measuring.folderloads import await_rest, send, started
from harness.measuring.kafkaloads import note, rounded
from harness.workers.groupcalls import Group
from harness.workers.queueworkers import done, record

VALUE: str = json.dumps({"type": "deposited", "cents": 1250, "currency": "EUR", "note": "x" * 70})
# Prepares a call of some size, and returns it.
Step = Callable[["Site", int], Callable[[], object]]


@dataclasses.dataclass
class Site:
    """One server, and a client for each interface. `events` has an index, and `plain` has none."""

    cluster: clusters.Cluster
    numbers: Iterator[int] = dataclasses.field(default_factory=itertools.count)

    def __post_init__(self) -> None:
        node, root = self.cluster.leader(), self.cluster.root
        self.grpc: Client = Client(node)
        self.queues: rpc.QueuesStub = rpc.QueuesStub(self.grpc.channel)
        self.python: distlog.Client = distlog.Client(node.address, ca=root.ca, cert=root.certificate, key=root.key)
        self.connection: http.client.HTTPSConnection = http.client.HTTPSConnection(
            "localhost", web.port(node), context=web.context(root), timeout=checks.HANG)
        self.grpc.create("events", index=pb.TOGGLE_ON)
        self.queues.CreateQueue(pb.CreateQueueRequest(queue="jobs"))

    def name(self) -> str:
        return f"own-{next(self.numbers)}"

    def names(self, count: int) -> list[str]:
        return [self.name() for _ in range(count)]

    def http(self, path: str, body: str | None = None) -> bytes:
        self.connection.request("GET" if body is None else "POST", path, body,
                                {"content-type": "application/json"} if path.startswith("/log.v1") else {})
        answer: web.Answer = web.Answer(self.connection.getresponse())
        checks.equal(answer.status, 200, f"{path}: {answer.body[:200]}")
        return answer.body

    def fill(self, log: str, keys: list[str], each: int) -> None:
        """Gives the keys so many events each, in turn."""
        events: list[pb.Record] = [pb.Record(key=key.encode(), value=VALUE.encode()) for key in keys] * each
        send(self.grpc, "Log/Produce", (pb.ProduceRequest(log=log, records=events[first:first + 100]).SerializeToString()
                                        for first in range(0, len(events), 100)))

    def entity(self, events: int) -> str:
        keys: list[str] = self.names(20)
        self.fill("events", keys, events)
        self.python.history("events", key=keys[0])
        return keys[0]

    def log(self, records: int) -> str:
        name: str = self.name()
        self.grpc.create(name)
        self.fill(name, [f"key-{number}" for number in range(records // 20)], 20)
        return name

    def work(self, queue: str, count: int) -> None:
        """Adds and finishes jobs."""
        self.grpc.log.Produce(pb.ProduceRequest(log=queue, records=[record(b"job", id=name) for name in self.names(count)]))
        request: pb.WorkQueueRequest = pb.WorkQueueRequest(
            queue=queue, worker="w", instance=random.randbytes(8), wait_ms=30_000, max=count)
        answer: pb.WorkQueueResponse = self.queues.WorkQueue(request)
        checks.equal(len(answer.jobs), count, "the jobs")
        results: list[pb.JobResult] = [done(job.record) for job in answer.jobs]
        request.MergeFrom(pb.WorkQueueRequest(receipt=answer.receipt, results=results, leave=True))
        self.queues.WorkQueue(request)

    def crowd(self, count: int) -> None:
        def create(method: str, make: Callable[[str], object], share: int) -> None:
            send(self.grpc, method, (make(f"other-{number}").SerializeToString() for number in range(count // share)))
        create("Logs/CreateLog", lambda name: pb.CreateLogRequest(name=name), 1)
        create("Log/Produce", lambda name: pb.ProduceRequest(log=name, records=[{"value": VALUE.encode()}] * 20), 1)
        create("Cursors/CommitCursor", lambda name: pb.CommitCursorRequest(log=name, name="reader", next_offset=1), 2)
        create("Groups/CreateGroup", lambda name: pb.CreateGroupRequest(group=name, config={"logs": [name]}), 10)
        create("Queues/CreateQueue", lambda name: pb.CreateQueueRequest(queue=f"{name}-jobs"), 5)
        for number in range(count // 50):
            self.work(f"other-{number}-jobs", 1000)
        await_rest(self.cluster, 2)


def lines(keys: list[str], with_ids: bool = False) -> str:
    return "\n".join(json.dumps({"key": key, "value": VALUE} | ({"id": key} if with_ids else {})) for key in keys)


def histories(interface: str) -> Step:
    def step(site: Site, size: int) -> Callable[[], object]:
        key: str = site.entity(20 * size)
        return {
            "gRPC": lambda: site.grpc.read("events", keys=[key.encode()], with_guard=True),
            "HTTP": lambda: site.http(f"/v1/stream/events?view=records&key={key}"),
            "Python": lambda: site.python.history("events", key=key),
            "command line": lambda: site.cluster.client("consume", "events", "--key-filter", key)}[interface]
    return step


def writes(interface: str, count: int, with_ids: bool) -> Step:
    """With ids, or else with a guard."""
    def step(site: Site, size: int) -> Callable[[], object]:
        keys: list[str] = site.names(count * size)
        encoded: list[bytes] = [key.encode() for key in keys]
        request: pb.ProduceRequest = pb.ProduceRequest(log="events", guards=[] if with_ids else [{"keys": encoded}], records=[
            {"key": key, "value": VALUE.encode(), "headers": [{"name": "distlog-id", "value": key}] if with_ids else []}
            for key in encoded])
        records: list[distlog.Record] = [distlog.Record(VALUE, key, id=key if with_ids else None) for key in keys]
        text: str = lines(keys, with_ids)
        return {
            "gRPC": lambda: site.grpc.log.Produce(request),
            "HTTP": lambda: site.http("/v1/records/events" + ("" if with_ids else "?unchangedSince=0"), text),
            "Python": lambda: site.python.produce(*records, log="events", guard=None if with_ids else distlog.Guard(0)),
            "command line": lambda: site.cluster.client(
                "produce", "--log", "events", "--frame", "json", "--encoding", "text",
                *([] if with_ids else ["--unchanged-since", "0"]), text=text.encode())}[interface]
    return step


def erasures(interface: str, pattern: str = "events") -> Step:
    def step(site: Site, size: int) -> Callable[[], object]:
        key: str = site.entity(20 * size)
        return {
            "gRPC": lambda: site.grpc.logs.Erase(pb.EraseRequest(log=pattern, keys=[key.encode()])),
            "HTTP": lambda: site.http(
                "/log.v1.Logs/Erase", json.dumps({"log": pattern, "keys": [base64.b64encode(key.encode()).decode()]})),
            "Python": lambda: site.python.erase(pattern, key=key),
            "command line": lambda: site.cluster.client("erase", pattern, "--key", key, "--yes")}[interface]
    return step


def on_log(records: int, call: Callable[[Site, str], object]) -> Step:
    def step(site: Site, size: int) -> Callable[[], object]:
        name: str = site.log(records * size)
        return lambda: call(site, name)
    return step


def index(site: Site, log: str) -> None:
    site.grpc.update(log, index=pb.TOGGLE_ON)
    site.python.history(log, key="key-1")


def read_as_group(site: Site, log: str) -> None:
    Group(site.grpc, log).join(log).read()


INTERFACES: list[str] = ["gRPC", "HTTP", "Python", "command line"]
ROWS: dict[str, Step] = {
    **{f"a history of 20 events: {each}": histories(each) for each in INTERFACES},
    **{f"10 guarded events: {each}": writes(each, 10, with_ids=False) for each in INTERFACES},
    **{f"100 events with ids: {each}": writes(each, 100, with_ids=True) for each in INTERFACES},
    **{f"erasing 20 events: {each}": erasures(each) for each in INTERFACES},
    "erasing 20 events by a prefix": erasures("gRPC", "even*"),
    "listing the erasures": lambda site, _: site.python.erasures,
    "indexing 5,000 events": on_log(5000, index),
    "a history by a scan of 5,000 events": on_log(5000, lambda site, log: site.python.history(log, key="key-1")),
    "erasing by a scan of 5,000 events": on_log(5000, lambda site, log: site.python.erase(log, key="key-1")),
    "reading 100 records by a prefix": on_log(100, lambda site, log: site.grpc.in_order(f"{log}*")),
    "a new group reads 100 records": on_log(100, read_as_group),
    "a cursor's commit": on_log(100, lambda site, log: site.python.commit("reader", 1, log=log)),
    "truncating a log": on_log(100, lambda site, log: site.grpc.truncate(log, 50)),
    "describing a log": on_log(100, lambda site, log: site.grpc.describe(log)),
    "deleting a log": on_log(100, lambda site, log: site.grpc.delete(log)),
    "creating a log": lambda site, _: lambda: site.grpc.create(site.name()),
    "10 jobs with ids": lambda site, size: lambda: site.work("jobs", 10 * size),
    "listing queues by a prefix": lambda site, _: lambda: site.queues.ListQueues(pb.ListQueuesRequest(prefix="jobs")),
    "listing groups by a prefix": lambda site, _: lambda: rpc.GroupsStub(site.grpc.channel).ListGroups(
        pb.ListGroupsRequest(prefix="none")),
    "listing a log's cursors": on_log(100, lambda site, log: site.python.cursors(log=log)),
    "the cluster's status": lambda site, _: site.python.cluster_status}


def cost(site: Site, step: Step, size: int, rounds: int) -> tuple[float, float]:
    """The µs of the server, and of the client."""
    def now() -> tuple[float, float]:
        return site.cluster.nodes[0].cpu_seconds(), time.process_time() + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

    def once() -> list[float]:
        call: Callable[[], object] = step(site, size)
        time.sleep(0.02)  # the preparation's work in the background
        before: tuple[float, float] = now()
        call()
        return [(new - old) * 1e6 for new, old in zip(now(), before, strict=True)]
    server, client = (min(times) for times in zip(*(once() for _ in range(rounds)), strict=True))
    return server, client


def main() -> None:
    parser: argparse.ArgumentParser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", default="", help="only those with this text")
    parser.add_argument("--logs", type=int, default=10_000, help="the number of unrelated logs")
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--folder", type=lambda text: pathlib.Path(text).resolve(), help="for the data",
                        default=os.environ.get("DISTLOG_BENCH_FOLDER", servers.REPOSITORY / "bench/data"))
    options: argparse.Namespace = parser.parse_args()
    options.folder.mkdir(parents=True, exist_ok=True)
    flags: list[str] = ["--listen-http", "127.0.0.1:0"]
    with started(options.folder, flags, count=1) as empty, started(options.folder, flags, count=1) as full:
        alone, crowded = Site(empty), Site(full)
        crowded.crowd(options.logs)
        start: tuple[float, float] = cost(alone, lambda site, _: lambda: site.cluster.client("servers"), 1, options.rounds)
        rows: list[list[str]] = []
        for title, step in ROWS.items():
            if options.rows not in title:
                continue
            note(title)
            unpaid: tuple[float, float] = start if "command line" in title else (0, 0)
            small, large, beside = (
                [max(1, own - rest) for own, rest in zip(cost(site, step, size, options.rounds), unpaid, strict=True)]
                for site, size in ((alone, 1), (alone, 10), (crowded, 1)))
            rows.append([title, *map(rounded, (small[0], large[0], beside[0], small[1], large[1]))])
    print(tables.table(["µs", "server", "ten times", "beside others", "client", "ten times"], rows, left={0}))


if __name__ == "__main__":
    main()
