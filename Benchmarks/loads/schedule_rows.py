"""Measures schedules on three servers: their idle CPU beside a cluster without any, and how fast they add their jobs."""

import argparse
import concurrent.futures
import datetime
import os
import pathlib
import sys
import time
import zoneinfo

from harness import checks, clusters, servers
from harness.clients.stubs import log_pb2 as pb
from harness.measuring.folderloads import await_rest, cpu_seconds
from harness.workers.queueworkers import Queue, client

ZONE: str = "Europe/Berlin"
MAX_SECONDS: float = 2
MAX_IDLE: float = 1.2


def show(title: str, figure: str, value: float, most: float) -> None:
    print(f"| {title} | {figure} | at most {most:g} | {'reached' if value <= most else '**missed**'} |", flush=True)


def started(workspace: servers.Workspace, count: int) -> list[Queue]:
    flags: list[str] = ["--limits-schedules-per-subject", "0"]
    cluster: clusters.Cluster = clusters.Cluster(workspace, flags=flags).start().await_followers()
    return [Queue(cluster) for _ in range(count)]


def set_all(queues: list[Queue], count: int, due: int) -> None:
    local: datetime.datetime = datetime.datetime.fromtimestamp(due, zoneinfo.ZoneInfo(ZONE))

    def set_one(number: int) -> int:
        return queues[number % len(queues)].set_schedule(
            f"s{number}", cron=f"{local.minute} {local.hour} * * *", zone=ZONE, value=bytes(128)).next_unix_seconds[0]
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        checks.equal(set(pool.map(set_one, range(count))), {due}, "the next times (if they are late, raise --lead)")


def measure(options: argparse.Namespace, queue_count: int) -> None:
    title: str = f"{options.schedules:,} schedules in {queue_count} queue{'s' * (queue_count > 1)}"
    with servers.Workspace(options.folder) as own, servers.Workspace(options.folder) as other:
        queues: list[Queue] = started(own, queue_count)
        both: list[clusters.Cluster] = [queues[0].cluster, started(other, queue_count)[0].cluster]
        due: int = int(time.time() + options.lead + 59) // 60 * 60
        set_all(queues, options.schedules, due)
        await_rest(both[0], 2)
        checks.true(time.time() < due - 10, "no time is left to measure the idle CPU: raise --lead")
        before: list[float] = list(map(cpu_seconds, both))
        time.sleep(due - 1 - time.time())
        used, plain = (cpu_seconds(cluster) - start for cluster, start in zip(both, before, strict=True))
        show(f"{title}: idle CPU, to that without", f"{used / plain:.2f} x", used / plain, MAX_IDLE)
        leader: clusters.Node = both[0].leader()
        added: int = 0
        while added < options.schedules:
            checks.true(time.time() < due + 60, f"only {added} jobs were added")
            time.sleep(0.02)
            added = sum(info.ready for info in client(leader).queues.ListQueues(pb.ListQueuesRequest(), timeout=60).queues)
        seconds: float = time.time() - due
        checks.equal(added, options.schedules, "the jobs")
        show(f"{title}: from their time until all jobs are ready", f"{seconds:.2f} s", seconds, MAX_SECONDS)


def main() -> int:
    parser: argparse.ArgumentParser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--schedules", type=int, default=10_000)
    parser.add_argument("--lead", type=float, default=40, help="the least seconds for setting them, and for the idle CPU")
    parser.add_argument("--folder", type=lambda text: pathlib.Path(text).resolve(), help="for the data, on the disk to measure",
                        default=os.environ.get("DISTLOG_BENCH_FOLDER", servers.REPOSITORY / "bench/data"))
    options: argparse.Namespace = parser.parse_args()
    options.folder.mkdir(parents=True, exist_ok=True)
    print("| Row | Figure | Target | |\n|---|--:|--:|--:|", flush=True)
    for queue_count in 1, 100:
        measure(options, queue_count)
    return 0


if __name__ == "__main__":
    sys.exit(main())
