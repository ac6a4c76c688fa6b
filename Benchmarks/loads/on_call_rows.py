"""Measures `queue retry --all`, `queue errors` and `queue purge` on three servers, beside a writer to another log.

Jobs have 128 bytes and an id. Each has failed once, and waits for an hour.
"""

import argparse
import concurrent.futures
import json
import math
import os
import pathlib
import subprocess
import sys
import threading
import time

import grpc

from harness import checks, clusters, servers
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.workers.queueworkers import Queue

MAX_SECONDS: float = 10
MAX_WAIT: float = 0.5
ERROR: str = "ConnectionRefusedError: connect to 10.0.0.7:5432 for user {}: connection refused"


def filled(cluster: clusters.Cluster, jobs: int, fails: bool) -> Queue:
    queue: Queue = Queue(cluster, retry_delay_ms=3_600_000)
    root: servers.Credentials = cluster.root
    subprocess.check_output([servers.program("distlog-bench"), "queue", "add", f"--server={cluster.leader().address}",
                             f"--ca={root.ca}", f"--cert={root.certificate}", f"--key={root.key}", f"--queue={queue.name}",
                             f"--jobs={jobs}", "--ids=job-"], timeout=900)
    stub: rpc.QueuesStub = rpc.QueuesStub(Client(cluster.leader()).channel)
    request: pb.WorkQueueRequest = pb.WorkQueueRequest(queue=queue.name, worker="bench", max=1_000, wait_ms=1_000)
    left: int = jobs if fails else 0
    while left or request.results:
        request.leave = not left
        response: pb.WorkQueueResponse = stub.WorkQueue(request, timeout=checks.HANG)
        request.receipt = response.receipt
        del request.results[:]
        for job in response.jobs:
            request.results.add(offset=job.record.offset, error=ERROR.format(job.record.offset))
        left -= len(response.jobs)
    checks.equal(queue.counts(), {"delayed" if fails else "ready": jobs})
    return queue


def measure(title: str, queue: Queue, verb: str, *words: str) -> dict[str, object]:
    """Prints the row. The writer goes on for a second, while the leader frees its memory."""
    leader: Client = Client(queue.cluster.leader())
    stop: threading.Event = threading.Event()

    def term() -> int:
        return rpc.ClusterStub(leader.channel).GetStatus(pb.GetStatusRequest(), timeout=checks.HANG).term

    def write() -> float:
        longest: float = 0
        while not stop.wait(0.005):
            sent: float = time.monotonic()
            try:
                leader.produce(queue.out, b"other")
            except grpc.RpcError:
                return math.inf
            longest = max(longest, time.monotonic() - sent)
        return longest
    before: int = term()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer: concurrent.futures.Future[float] = pool.submit(write)
        try:
            began: float = time.monotonic()
            output: bytes = queue.cluster.client("queue", verb, queue.name, *words, "-o", "json", timeout=900)
            seconds: float = time.monotonic() - began
            time.sleep(1)
        finally:
            stop.set()
    elections: int = term() - before
    is_reached: bool = seconds <= MAX_SECONDS and writer.result() <= MAX_WAIT and not elections
    print(f"| {title} | {seconds:.2f} s | {writer.result():.3f} s | {elections} | {'reached' if is_reached else '**missed**'} |",
          flush=True)
    return json.loads(output)


def main() -> int:
    parser: argparse.ArgumentParser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, default=1_000_000)
    parser.add_argument("--folder", type=pathlib.Path, help="for the data, on the disk to measure",
                        default=os.environ.get("DISTLOG_BENCH_FOLDER", servers.REPOSITORY / "bench/data"))
    options: argparse.Namespace = parser.parse_args()
    jobs: int = options.jobs
    options.folder.mkdir(parents=True, exist_ok=True)
    print(f"| Of {jobs:,} jobs | Takes (at most {MAX_SECONDS:g} s) | Longest write (at most {MAX_WAIT:g} s) | Elections "
          "| Targets |\n|---|--:|--:|--:|--:|", flush=True)
    with servers.Workspace(options.folder.resolve()) as workspace:
        cluster: clusters.Cluster = clusters.Cluster(workspace).start().await_followers()
        queue: Queue = filled(cluster, jobs, fails=True)
        checks.equal(measure("`errors`", queue, "errors")["errors"][0]["retrying"], jobs)
        checks.equal(measure("`retry --all`", queue, "retry", "--all", "--yes"), {"retried": jobs})
        checks.equal(queue.counts(), {"ready": jobs})
        checks.equal(measure("`purge`, after that", queue, "purge", "--yes"), {"purged": jobs})
        checks.equal(queue.counts(), {})
        queue = filled(cluster, jobs, fails=False)
        checks.equal(measure("`purge`, of jobs that have never run", queue, "purge", "--yes"), {"purged": jobs})
        checks.equal(queue.counts(), {})
    return 0


if __name__ == "__main__":
    sys.exit(main())
