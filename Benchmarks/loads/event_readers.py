"""The rows of event_rows.py on the read side: followers of other keys, a group with a rare tag, and a tag that is common."""

import argparse
import contextlib
import itertools
import random
import resource
import socket
import ssl
from collections.abc import Callable, Iterator

from event_stores import NO_PACKS, Event, chunks, entity, event_value, medians, pipeline, show
from harness import checks, clusters
from harness.clients import rawgrpc
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.measuring.folderloads import await_rest, started

FOLLOWERS: int = 10_000
STREAMS: int = 100  # on one connection
RARE_EVENTS: int = 10


def follow_over_grpc(cluster: clusters.Cluster, stack: contextlib.ExitStack) -> None:
    for first in range(0, FOLLOWERS, STREAMS):
        connection: rawgrpc.Connection = stack.enter_context(rawgrpc.Connection(cluster.leader().address, cluster.root))
        for key in map(entity, range(first, first + STREAMS)):
            request: pb.ConsumeRequest = pb.ConsumeRequest(
                log="followed", keys=[key.encode()], start=pb.START_NEXT, max_records=100)
            connection.start("/log.v1.Log/ConsumeStream", request.SerializeToString())
        connection.settle()
        checks.true(not any(reply.ended for reply in connection.replies.values()), "all followers wait")


def follow_events(cluster: clusters.Cluster, stack: contextlib.ExitStack, port: int, count: int) -> None:
    context: ssl.SSLContext = rawgrpc.tls_context(cluster.root, alpn=())
    for key in map(entity, range(count)):
        connection: ssl.SSLSocket = stack.enter_context(
            context.wrap_socket(socket.create_connection(("127.0.0.1", port), checks.HANG), server_hostname="localhost"))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.sendall(f"GET /v1/stream/followed?view=records&live=sse&offset=now&key={key} HTTP/1.1\r\n"
                           "Host: localhost\r\n\r\n".encode())
        checks.equal(connection.recv(12), b"HTTP/1.1 200")


async def followers(options: argparse.Namespace) -> None:
    """The followers' keys are never written."""
    async def cost(follow: Callable[[contextlib.ExitStack], None]) -> float:
        with contextlib.ExitStack() as stack:
            follow(stack)
            await_rest(cluster, 1)
            before: float = server.cpu_seconds()
            for _ in range(options.calls):
                client.log.Produce(pb.ProduceRequest(log="followed", record={"key": b"written", "value": event_value(chance)}))
            return (server.cpu_seconds() - before) / options.calls * 1e6
    chance: random.Random = random.Random(1)
    files: int = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    # HTTP may use a quarter of a server's files.
    events, port = min(FOLLOWERS, files // 4 - 100), clusters.free_ports(1)[0]
    flags: list[str] = [*NO_PACKS, "--listen-http", f"127.0.0.1:{port}", "--limits-http-connections", str(events + 100)]
    with started(options.folder, flags, count=1) as cluster:
        server: clusters.Node = cluster.leader()
        client: Client = Client(server)
        client.create("followed", index=pb.TOGGLE_ON)
        title: str = "a write beside followers of other keys"
        loads: dict[str, object] = {f"{FOLLOWERS:,} over gRPC": lambda stack: follow_over_grpc(cluster, stack),
                                    f"{events:,} of events": lambda stack: follow_events(cluster, stack, port, events)}
        figures: dict[str, float] = await medians(title, options.rounds, loads | {"none": lambda _: None}, cost)
    for kind in loads:
        show(title, {kind: figures[kind], "none": figures["none"]}, "none", 1.5)


def tagged(log: str, events: list[Event]) -> Iterator[bytes]:
    """Half of the events have the tag "half", and a few "rare"."""
    chance: random.Random = random.Random(2)
    rare: set[int] = set(chance.sample(range(len(events)), RARE_EVENTS))
    numbers: Iterator[int] = itertools.count()
    for chunk in chunks(events, 100):
        yield pb.ProduceRequest(log=log, records=[
            {"key": key.encode(), "value": value, "headers": [
                {"name": "distlog-tag", "value": b"rare" if next(numbers) in rare else chance.choice([b"half", b"other"])}]}
            for key, value in chunk]).SerializeToString()


async def tags(options: argparse.Namespace, events: list[Event]) -> None:
    names: Iterator[str] = (f"reader-{number}" for number in itertools.count())

    async def cost(load: tuple[str, str, str, int]) -> float:
        """The command line reads the tag, several times, since that may take less than a tick of the clock."""
        log, tag, way, times = load
        before: float = cluster.leader().cpu_seconds()
        for _ in range(times):
            printed: bytes = cluster.client("consume", log, "--tag-filter", tag, way, next(names), "--format", "%o")
            checks.true(tag != "rare" or len(printed.split()) == RARE_EVENTS, "all rare events are found")
        return (cluster.leader().cpu_seconds() - before) / times * 1e6
    with started(options.folder, NO_PACKS, count=1) as cluster:
        for log, settings in ("indexed", {"index": pb.TOGGLE_ON}), ("plain", {}):
            Client(cluster.leader()).create(log, **settings)
            pipeline(cluster.leader(), tagged(log, events))
        await_rest(cluster, 2)
        title: str = f"finding {RARE_EVENTS} events among {len(events):,}"
        loads: dict[str, object] = {way: ("indexed", "rare", f"--{way}", 20) for way in ("group", "cursor")}
        show(title, await medians(title, options.rounds, loads, cost), "cursor", 5)
        title = "reading a tag that half the events have"
        loads = {log: (log, "half", "--cursor", 1) for log in ("indexed", "plain")}
        show(title, await medians(title, options.rounds, loads, cost), "plain", 1.2)
