"""Measures uploads to a bucket and reads from it, with MinIO on this machine, and prints a Markdown table.

docs/performance.md has the method. Each single result goes to standard error.
"""

import argparse
import contextlib
import fcntl
import json
import os
import pathlib
import shutil
import socket
import socketserver
import statistics
import subprocess
import threading
import time
from collections.abc import Callable, Iterator

from harness import checks, clusters, servers
from harness.bucket import buckets
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.measuring.folderloads import MIB, PACK_SOON, VALUE_BYTES, Figures, await_rest, peak_mib, restart, send, started
from harness.measuring.kafkaloads import note, rounded

DELAY_SECONDS: float = 0.03
RECORD_BYTES: int = 1024
# The shortest interval in which uploads speed up as they do in the default one.
INTERVAL_SECONDS: int = 10
RUN_SECONDS: int = 2


@contextlib.contextmanager
def delayed(bucket: buckets.Bucket) -> Iterator[str]:
    """Yields a URL of the bucket at which each request without a body is late. The kernel passes the answers on."""
    def send_late(client: socket.socket, store: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while head := client.recv(MIB):
                time.sleep(DELAY_SECONDS)
                store.sendall(head)
            store.shutdown(socket.SHUT_RDWR)

    def relay(client: socket.socket, *_: object) -> None:
        pipe: tuple[int, int] = os.pipe()
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", bucket.store.port)) as store:
            fcntl.fcntl(pipe[0], fcntl.F_SETPIPE_SZ, MIB)
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=send_late, args=(client, store), daemon=True).start()
            while count := os.splice(store.fileno(), pipe[1], MIB):
                while count:
                    count -= os.splice(pipe[0], client.fileno(), count)
        for end in pipe:
            os.close(end)

    class Proxy(socketserver.ThreadingTCPServer):
        daemon_threads: bool = True
        request_queue_size: int = 64

    with Proxy(("127.0.0.1", 0), relay) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield bucket.direct_url.replace(f":{bucket.store.port}/", f":{proxy.server_address[1]}/")
        finally:
            proxy.shutdown()


def ask(cluster: clusters.Cluster, *words: str) -> dict:
    return json.loads(cluster.client("-o", "json", *words, timeout=600))


def await_upload(cluster: clusters.Cluster) -> None:
    checks.within(120, lambda: time.sleep(0.5) or ask(cluster, "bucket", "status")["state"] == "current", "all is uploaded")


def fill(cluster: clusters.Cluster, mib: int) -> None:
    """Appends records that do not compress. They repeat, but not within a block."""
    quarter: bytes = request("busy", *(os.urandom(RECORD_BYTES) for _ in range(MIB // 4 // RECORD_BYTES))).SerializeToString()
    send(Client(cluster.leader()), "Log/Produce", [quarter] * (4 * mib))
    await_upload(cluster)


def read_rate(cluster: clusters.Cluster, mib: int) -> float:
    found: dict = ask(cluster, "bench", "consume", "--log", "busy")
    checks.equal(found["records"], mib * MIB // RECORD_BYTES, "the records read")
    return found["mibPerSecond"]


def write(cluster: clusters.Cluster, seconds: int, *words: str) -> dict:
    return ask(cluster, "bench", "produce", "--log", "busy", "--size", str(VALUE_BYTES), "--warmup", "200ms", "--no-verify",
               "--batch", "100", "--duration", f"{seconds}s", *words)


def upload_seconds(leader: clusters.Node) -> float:
    """The CPU time of the bucket's threads, which have a lower priority than the process."""
    own: int = os.getpriority(os.PRIO_PROCESS, leader.process.pid)
    threads: list[list[str]] = []
    for path in pathlib.Path(f"/proc/{leader.process.pid}/task").iterdir():
        with contextlib.suppress(OSError):
            threads.append((path / "stat").read_text().rpartition(")")[2].split())
    return sum(int(stat[11]) + int(stat[12]) for stat in threads if int(stat[16]) > own) / os.sysconf("SC_CLK_TCK")


def latency(bucket: buckets.Bucket, folder: pathlib.Path, scale: float) -> Figures:
    """Compares runs during uploads with runs between them. These alternate, so the machine's slow times affect both."""
    # A real store has its own cores. New threads inherit this.
    for thread in os.listdir(f"/proc/{bucket.store.process.pid}/task"):
        with contextlib.suppress(ProcessLookupError):
            os.sched_setscheduler(int(thread), os.SCHED_IDLE, os.sched_param(0))
    with started(folder, []) as cluster:
        Client(cluster.leader()).create("busy")
        rate: int = round(statistics.median(write(cluster, 2)["recordsPerSecond"] for _ in range(3)) / 2)
    os.sync()
    during: list[float] = []
    between: list[float] = []
    backlog: int = 0
    with started(folder, bucket.flags(direct=True, interval=f"{INTERVAL_SECONDS}s")) as cluster:
        leader: clusters.Node = cluster.leader()
        stub: rpc.ClusterStub = rpc.ClusterStub(Client(leader).channel)
        Client(leader).create("busy")
        for _ in range(max(20, round(80 * scale))):
            before: float = upload_seconds(leader)
            p99: float = write(cluster, RUN_SECONDS, "--rate", str(rate))["latencyMilliseconds"]["p99"]
            share: float = (upload_seconds(leader) - before) / RUN_SECONDS
            backlog = max(backlog, stub.GetStatus(pb.GetStatusRequest(), timeout=checks.HANG).bucket.backlog_bytes)
            note(f"p99 {rounded(p99)} ms, uploads {share:.0%} of a core")
            if share >= 0.1:
                during.append(p99)
            elif share < 0.01:
                between.append(p99)
    written: int = rate * VALUE_BYTES * INTERVAL_SECONDS
    checks.true(backlog < 3 * written, "uploads have not kept up, so the p99 proves nothing")
    checks.true(during and between, "uploads have run always, or never")
    yield "writes: half the highest rate, records a second", rate
    for title, runs in ("between uploads", between), ("during uploads", during):
        yield f"runs {title}", len(runs)
        yield f"p99 {title}: median run, ms", statistics.median(runs)
        yield f"p99 {title}: worst run, ms", max(runs)
    yield "**p99 during uploads, to that between (target: at most 1.5)**", statistics.median(during) / statistics.median(between)
    yield "highest backlog, to the values of an interval", backlog / written


def reads(bucket: buckets.Bucket, folder: pathlib.Path, scale: float) -> Figures:
    def cold_rate(flags: list[str]) -> float:
        rates: list[float] = []
        for _ in range(3):
            restart(cluster, flags)
            for path in node.data.glob("logs/*/*.*"):
                with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            rates.append(read_rate(cluster, mib))
        return statistics.median(rates)
    mib: int = round(768 * scale)
    with started(folder, PACK_SOON + bucket.flags(direct=True, interval="2s"), count=1) as cluster, delayed(bucket) as url:
        node: clusters.Node = cluster.nodes[0]
        Client(cluster.leader()).create("busy")
        fill(cluster, mib)
        await_rest(cluster, 2)
        local: float = cold_rate(bucket.flags(direct=True))
        checks.true(node.io()["read_bytes"] > 0, f"no read has reached a disk: is {folder} in memory?")
        yield f"cold local read of {mib} MiB, MiB/s", local
        node.kill()
        # A restored server has all records only in the bucket.
        shutil.rmtree(node.data)
        subprocess.run([servers.program("distlogd"), "restore", "--from-bucket", "--data-dir", node.data,
                        *bucket.flags(direct=True)], check=True, stdout=subprocess.DEVNULL)
        yield "from the bucket, MiB/s", cold_rate(bucket.flags(direct=True, local_bytes="0"))
        remote: float = cold_rate(bucket.flags(url=url, local_bytes="0"))
        yield "with 30 ms added to each request, MiB/s", remote
        yield "**to the cold local read (target: at least 0.5)**", remote / local


def idle(bucket: buckets.Bucket, folder: pathlib.Path, scale: float) -> Figures:
    intervals: int = max(5, round(50 * scale))
    with started(folder, bucket.flags(interval="200ms")) as cluster:
        Client(cluster.leader()).create("busy")
        fill(cluster, 1)
        await_rest(cluster, 1)
        before: tuple[int, int] = bucket.proxy.count("PUT"), len(bucket.proxy.requests)
        checks.true(before[0] > 0, "the proxy has seen no upload")
        time.sleep(0.2 * intervals)
        yield f"**uploads of an idle cluster in {intervals} intervals (target: 0)**", bucket.proxy.count("PUT") - before[0]
        yield "all its requests", len(bucket.proxy.requests) - before[1]


def memory(bucket: buckets.Bucket, folder: pathlib.Path, scale: float) -> Figures:
    unit: int = round(256 * scale)
    flags: list[str] = bucket.flags(direct=True, interval="2s", local_bytes="0")
    found: list[tuple[float, float]] = []
    with started(folder, flags, count=1) as cluster:
        Client(cluster.leader()).create("busy")
        for added, mib in (unit, unit), (9 * unit, 10 * unit):
            fill(cluster, added)
            await_rest(cluster, 2)
            read_rate(cluster, mib)
            peak: float = peak_mib(cluster)
            restart(cluster, flags)
            found.append((peak, cluster.nodes[0].resident_bytes() / MIB))
            yield f"history of {mib:,} MiB: peak memory for writing, uploading and reading it, MiB", peak
            yield f"history of {mib:,} MiB: memory after a start, MiB", found[-1][1]
        status: dict = ask(cluster, "bucket", "status")
    yield "share of the entries that are evicted", status["servers"][0]["evictedIndex"] / status["commitIndex"]
    for place, what in enumerate(["peak memory", "memory after a start"]):
        yield f"**{what} at ten times the history (target: at most 1.5)**", found[1][place] / found[0][place]


ROWS: dict[str, Callable[[buckets.Bucket, pathlib.Path, float], Figures]] = {
    "latency": latency, "read": reads, "idle": idle, "memory": memory}


def main() -> None:
    parser: argparse.ArgumentParser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS))
    parser.add_argument("--scale", type=float, default=1, help="1 is a history of up to 2.5 GiB")
    parser.add_argument("--folder", type=pathlib.Path, help="for the data, on the disk to measure; needs about 15 GB",
                        default=os.environ.get("DISTLOG_BENCH_FOLDER", servers.REPOSITORY / "bench/data"))
    options: argparse.Namespace = parser.parse_args()
    if not 0.004 <= options.scale <= 10:
        parser.error("the scale must be between 0.004 and 10")
    options.folder.mkdir(parents=True, exist_ok=True)
    lines: list[str] = [f"| Bucket | Scale {options.scale:g} |", "|---|--:|"]
    for row in dict.fromkeys(options.rows):
        with servers.Workspace(options.folder) as workspace, buckets.Store(workspace) as store:
            for title, figure in ROWS[row](store.bucket(), options.folder, options.scale):
                lines.append(f"| {title} | {f'{figure:,}' if isinstance(figure, int) else rounded(figure)} |")
                note(lines[-1])
    print("\n".join(lines))


if __name__ == "__main__":
    main()
