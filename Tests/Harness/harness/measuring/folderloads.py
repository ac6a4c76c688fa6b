"""Fills the folders of a cluster, and measures their size and the servers' costs."""

import collections
import contextlib
import itertools
import os
import pathlib
import time
from collections.abc import Callable, Iterable, Iterator

import grpc

from harness import checks, clusters, servers
from harness.clients.logclient import Client
from harness.measuring.kafka_systems import written_bytes
from harness.measuring.kafkaloads import note

Figures = Iterator[tuple[str, float]]
MIB: int = 1 << 20
VALUE_BYTES: int = 128
PACK_SOON: list[str] = ["--storage-pack-after", "1s"]


@contextlib.contextmanager
def started(folder: pathlib.Path, flags: list[str], count: int = 3) -> Iterator[clusters.Cluster]:
    with servers.Workspace(folder) as workspace:
        cluster: clusters.Cluster = clusters.Cluster(workspace, count, count, flags=[*clusters.CALM, "--storage-scrub-rate", "0"])
        try:
            restart(cluster, flags)
            yield cluster
        except Exception:
            cluster.print_logs()
            raise


def restart(cluster: clusters.Cluster, flags: list[str]) -> None:
    for node in cluster.up():
        checks.equal(node.terminate(), 0, "the exit code")
    for node in cluster.nodes:
        node.flags = cluster.flags + flags
    cluster.start()


def send(client: Client, method: str, requests: Iterable[bytes]) -> None:
    call: grpc.UnaryUnaryMultiCallable = client.channel.unary_unary(f"/log.v1.{method}")
    waiting: collections.deque[grpc.Future] = collections.deque()
    for request in requests:
        waiting.append(call.future(request, timeout=checks.HANG))
        if len(waiting) == 16:
            waiting.popleft().result()
    for future in waiting:
        future.result()


def file_bytes(node: clusters.Node, *patterns: str, size: Callable[[pathlib.Path], int] = os.path.getsize) -> int:
    while True:
        with contextlib.suppress(FileNotFoundError):
            return sum(size(path) for pattern in patterns for path in node.data.rglob(pattern))


def stored_bytes(cluster: clusters.Cluster) -> int:
    """Of the largest server."""
    return max(file_bytes(node, "*.pack", "*.places", "*.checkpoint") + file_bytes(node, "*.store", "*.index", size=written_bytes)
               for node in cluster.nodes)


def peak_mib(cluster: clusters.Cluster) -> float:
    return max(int(pathlib.Path(f"/proc/{node.pid}/status").read_text().split("VmHWM:")[1].split()[0])
               for node in cluster.nodes) / 1024


def cpu_seconds(cluster: clusters.Cluster) -> float:
    return sum(node.cpu_seconds() for node in cluster.nodes)


def await_rest(cluster: clusters.Cluster, seconds: int = 4) -> None:
    """Waits until no file has changed its size for so long, and the servers have done little more than send heartbeats."""
    samples: collections.deque[tuple[float, int]] = collections.deque(maxlen=seconds + 1)
    for waited in range(1, 600):
        samples.append((cpu_seconds(cluster), sum(file_bytes(node, "*") for node in cluster.nodes)))
        if len(samples) > seconds and all(new[0] - old[0] < 0.3 and new[1] == old[1] for old, new in itertools.pairwise(samples)):
            return
        if waited % 10 == 0:
            note(f"waiting: the servers use {samples[-1][0] - samples[-2][0]:.2f} cores and {samples[-1][1] // MIB} MiB")
        time.sleep(1)
    raise AssertionError("the servers have not come to rest in 10 minutes")
