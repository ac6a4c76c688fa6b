"""Measures what many logs and queues cost one server: each row is a ratio of its CPU times within one run."""

import argparse
import collections
import concurrent.futures
import http.client
import itertools
import os
import pathlib
import random
import ssl
import statistics
import time
from collections.abc import Callable, Iterator

from harness import checks, clusters, servers
from harness.clients import web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.measuring.folderloads import MIB, PACK_SOON, await_rest, cpu_seconds, restart, send, started
from harness.measuring.kafkaloads import json_value, note
from harness.storage.faults import Faults
from harness.workers.groupcalls import Group
from harness.workers.queueworkers import done, record

Work = Callable[[], object]
HTTP: list[str] = ["--listen-http", "127.0.0.1:0"]


def show(title: str, ratio: float, most: float) -> None:
    print(f"| {title} | {ratio:.2f} x | at most {most:g} | {'reached' if ratio <= most else '**missed**'} |", flush=True)


def compare(cluster: clusters.Cluster, title: str, work: Work, base: Work, most: float, rounds: int = 9) -> None:
    def cost(call: Work) -> float:
        before: float = cpu_seconds(cluster)
        call()
        return cpu_seconds(cluster) - before
    pairs: list[tuple[float, float]] = [(cost(work), cost(base)) for _ in range(rounds)]
    own, other = (statistics.median(times) for times in zip(*pairs, strict=True))
    note(f"{title}: {own * 1000:.2f} ms and {other * 1000:.2f} ms")
    show(title, own / other, most)


def json_values() -> Iterator[bytes]:
    chance: random.Random = random.Random(3)
    return itertools.cycle([json_value(chance).encode() for _ in range(20_000)])


def create_logs(client: Client, names: list[str]) -> None:
    send(client, "Logs/CreateLog", (pb.CreateLogRequest(name=name).SerializeToString() for name in names))


def in_hundreds(order: list[str], size: int) -> Iterator[bytes]:
    """Requests that add a record to each of these logs in turn."""
    values: Iterator[bytes] = json_values()
    for first in range(0, len(order), 100):
        yield pb.ProduceAllRequest(requests=[
            {"log": name, "records": [{"value": next(values)[:size]} for _ in range(count)]}
            for name, count in collections.Counter(order[first:first + 100]).items()]).SerializeToString()


def pack(cluster: clusters.Cluster) -> Client:
    restart(cluster, PACK_SOON)
    await_rest(cluster)
    return Client(cluster.leader())


def prefix(options: argparse.Namespace) -> None:
    def requests() -> Iterator[bytes]:
        values: Iterator[bytes] = json_values()
        batches: list[bytes] = [
            pb.ProduceRequest(log=f"clicks@{number}", records=[{"value": next(values)} for _ in range(200)]).SerializeToString()
            for number in range(64)]
        for number in range(20):
            yield pb.ProduceRequest(log=names[number % 2], record={"value": next(values)}).SerializeToString()
            yield from itertools.islice(itertools.cycle(batches), round(250 * MIB * options.scale / 20 / len(batches[0])))

    def read(*logs: str) -> None:
        checks.equal(len(client.in_order(*logs)[0]), 20, "the records")

    def read_as_group(*logs: str) -> None:
        group: Group = Group(client, f"g{next(numbers)}").join(*logs)
        slots: list[int] = [slot.slot for slot in group.own.slots]
        positions, count = [slot.position for slot in group.own.slots], 0
        while count < 20:
            answer: pb.ReadGroupResponse = group.call("ReadGroup", slots=slots, positions=positions)
            positions, count = answer.positions, count + sum(len(batch.records) for batch in answer.batches)
        group.call("LeaveGroup", member_id=group.own.member_id)
    names: list[str] = ["orders-eu", "orders-us"]
    numbers: Iterator[int] = itertools.count()
    with started(options.folder, [], count=1) as cluster:
        client: Client = Client(cluster.leader())
        create_logs(client, names)
        client.create("clicks", partitions=64)
        send(client, "Log/Produce", requests())
        for state in "fresh", "packed":
            client = pack(cluster) if state == "packed" else client
            beside: str = f"beside {250 * options.scale:g} MB of a {state} topic"
            compare(cluster, f"20 records of `orders-*` {beside}, to the read by name",
                    lambda: read("orders-*"), lambda: read(*names), 2)
            compare(cluster, "the same for a new group", lambda: read_as_group("orders-*"), lambda: read_as_group(*names), 2)


def replay(options: argparse.Namespace) -> None:
    def read(cluster: clusters.Cluster, logs: str) -> None:
        checks.equal(cluster.client("consume", logs, "--format", "x", timeout=600).count(b"x"), 20 * len(names), "the records")
    names: list[str] = [f"log-{number}" for number in range(round(10_000 * options.scale))]
    order: list[str] = [name for _ in range(20) for name in random.Random(4).sample(names, len(names))]
    with started(options.folder, [], count=1) as cluster:
        client: Client = Client(cluster.leader())
        create_logs(client, [*names, "one"])
        for logs in order, ["one"] * len(order):
            send(client, "Log/ProduceAll", in_hundreds(logs, options.size))
        for state in "fresh", "packed":
            if state == "packed":
                pack(cluster)
            compare(cluster, f"replaying {len(names):,} interleaved logs, {state}, to the same records in one",
                    lambda: read(cluster, "log-*"), lambda: read(cluster, "one"), 3, rounds=3)


def connect(cluster: clusters.Cluster) -> http.client.HTTPSConnection:
    tls: ssl.SSLContext = web.context(cluster.workspace.certificate("root"))
    return http.client.HTTPSConnection("localhost", web.port(cluster.nodes[0]), context=tls, timeout=checks.HANG)


def get(connection: http.client.HTTPSConnection, path: str) -> bytes:
    connection.request("GET", path)
    answer: web.Answer = web.Answer(connection.getresponse())
    checks.equal(answer.status, 200, path)
    return answer.body


def console(options: argparse.Namespace) -> None:
    count: int = round(5_000 * options.scale)
    with started(options.folder, HTTP, count=1) as cluster:
        create_logs(Client(cluster.leader()), [f"log-{number}" for number in range(count)])
        connection: http.client.HTTPSConnection = connect(cluster)
        compare(cluster, f"the console's page of {count:,} logs, to the plain page",
                lambda: get(connection, "/v1/logs?sort=name&partitions=all&skip=0&limit=100"),
                lambda: get(connection, "/v1/logs?limit=100"), 2, rounds=21)


def queues(options: argparse.Namespace) -> None:
    def idle_cpu() -> float:
        """Over two rounds of the alarms, which count all queues."""
        time.sleep(3)
        before: float = cpu_seconds(cluster)
        time.sleep(20)
        used: float = cpu_seconds(cluster) - before
        note(f"idle: {used / 20:.1%} of a core")
        return used

    def use(name: str) -> None:
        client.log.Produce(pb.ProduceRequest(log=name, records=[record(b"job", id="a")]), timeout=checks.HANG)
        request: pb.WorkQueueRequest = pb.WorkQueueRequest(queue=name, worker="w", instance=b"1", wait_ms=30_000)
        answer: pb.WorkQueueResponse = stub.WorkQueue(request, timeout=checks.HANG)
        request.MergeFrom(pb.WorkQueueRequest(receipt=answer.receipt, results=[done(answer.jobs[0].record)], leave=True))
        stub.WorkQueue(request, timeout=checks.HANG)
    names: list[str] = [f"queue-{number}" for number in range(round(10_000 * options.scale))]
    with started(options.folder, [], count=1) as cluster, concurrent.futures.ThreadPoolExecutor(33) as pool:
        disk: Faults = Faults(cluster.workspace, cluster.nodes[0])
        restart(cluster, HTTP)
        client: Client = Client(cluster.leader())
        stub: rpc.QueuesStub = rpc.QueuesStub(client.channel)
        send(client, "Queues/CreateQueue", (pb.CreateQueueRequest(queue=name).SerializeToString() for name in names))
        unused: float = idle_cpu()
        disk["delay"] = 5_000_000
        uses: list[concurrent.futures.Future] = [pool.submit(use, name) for name in names]
        scrapes: list[bool] = [b"distlog_queue_jobs" in get(connect(cluster), "/metrics") for _ in range(3)]
        for each in uses:
            each.result()
        show(f"an idle leader with {len(names):,} queues that were just used, to unused ones", idle_cpu() / unused, 1.5)
        handled: int = sum(int(line.split()[1]) for line in get(connect(cluster), "/metrics").splitlines()
                           if line.startswith(b"distlog_queue_handled_total"))
        result: str = "reached" if all(scrapes) and handled == len(names) else "**missed**"
        print(f"| their metrics, with syncs of 5 ms | {sum(scrapes)} of 3 under load, {handled:,} jobs | complete | {result} |")


ROWS: dict[str, Callable[[argparse.Namespace], None]] = {"prefix": prefix, "replay": replay, "console": console, "queues": queues}


def main() -> None:
    parser: argparse.ArgumentParser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--scale", type=float, default=1, help="multiplies the numbers of logs, queues and bytes")
    parser.add_argument("--size", type=int, default=256, help="the most bytes of JSON in a record of a replay")
    parser.add_argument("--folder", type=lambda text: pathlib.Path(text).resolve(), help="for the data",
                        default=os.environ.get("DISTLOG_BENCH_FOLDER", servers.REPOSITORY / "bench/data"))
    options: argparse.Namespace = parser.parse_args()
    options.folder.mkdir(parents=True, exist_ok=True)
    print("| Row | Figure | Target | |\n|---|--:|--:|--:|", flush=True)
    for row in options.rows:
        ROWS[row](options)


if __name__ == "__main__":
    main()
