"""The rows of event_rows.py for a large index, and for the loss of a leader."""

import argparse
import contextlib
import itertools
import random
import statistics
import threading
import time
from collections.abc import Iterator

import distlog
from event_stores import NO_PACKS, Distlog, await_packs, entity, history_cost, medians, pipeline, show
from harness import checks, clusters, servers
from harness.clients import pythonlibrary
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.measuring import outages
from harness.measuring.folderloads import PACK_SOON, await_rest, file_bytes, peak_mib, restart, started
from harness.measuring.kafkaloads import note

EVENTS: int = 10
SMALL: int = 100_000
chance: random.Random = random.Random(2)


def fill(cluster: clusters.Cluster, entities: int, **config: int) -> None:
    """Each write has an event of 16 bytes for each of 1,000 entities."""
    # Protobuf's encoder would take longer than the server.
    record: bytes = pb.ProduceRequest(records=[{"key": b"K" * len(entity(0)), "value": b"V" * 16}]).SerializeToString()
    form: bytes = record.replace(b"%", b"%%").replace(b"K" * len(entity(0)), b"%s").replace(b"V" * 16, b"%016x")
    writes: list[bytes] = [
        pb.ProduceRequest(log="events").SerializeToString()
        + b"".join(form % (chance.getrandbits(64), entity(number).encode()) for number in range(first, first + 1000))
        for first in range(0, entities, 1000)]
    Client(cluster.leader()).create("events", **config)
    pipeline(cluster.leader(), itertools.chain.from_iterable(chance.sample(writes, len(writes)) for _ in range(EVENTS)))
    await_rest(cluster, 2)


async def scale(options: argparse.Namespace) -> None:
    async def histories(place: str) -> None:
        async def cost(load: tuple[Distlog, int]) -> float:
            keys: list[str] = list(map(entity, chance.sample(range(load[1]), options.calls)))
            # Only the second pass is sure to find its pages in the page cache.
            for _ in range(2):
                before: int = load[0].server.io()["read_bytes"]
                used: float = await history_cost(load[0], keys, EVENTS)
                note(f"{used:.0f} µs, and {(load[0].server.io()['read_bytes'] - before) // len(keys)} bytes from the disk")
            return used
        title: str = f"a history of {EVENTS} events, from {place}"
        loads: dict[str, object] = {name: (Distlog(each.leader(), "events"), count) for name, (each, count) in sizes.items()}
        show(title, await medians(title, options.rounds, loads, cost), "small", 1.5)
    with contextlib.ExitStack() as stack:
        large, small, plain = (stack.enter_context(started(options.folder, NO_PACKS, count=1)) for _ in range(3))
        sizes: dict[str, tuple[clusters.Cluster, int]] = {"large": (large, 1000 * options.thousands), "small": (small, SMALL)}
        fill(plain, SMALL)
        for cluster, count in sizes.values():
            fill(cluster, count, index=pb.TOGGLE_ON)
        note(f"the index has {file_bytes(large.nodes[0], '*.terms') / EVENTS / sizes['large'][1]:.1f} bytes for each event")
        await histories("segments")
        print(f"| peak memory, MiB | large {peak_mib(large):.0f}, small without an index {peak_mib(plain):.0f} | | |", flush=True)
        large.nodes[0].kill()
        began: float = time.monotonic()
        with pythonlibrary.client(large.start()) as client:
            client.produce(distlog.Record(b"opened", key="new"), log="events", guard=distlog.Guard(0))
        print(f"| from a start after kill -9 to a guarded write, s | {time.monotonic() - began:.2f} | | |", flush=True)
        for cluster in large, small:
            restart(cluster, PACK_SOON)
        for cluster in large, small:
            await_packs(cluster)
        await histories("packs")


class Writer(outages.Stream):
    """Appends to one entity with the Python library, one record at a time."""

    def __init__(self, client: distlog.Client, log: str, is_guarded: bool) -> None:
        self.times: list[float] = []
        self.stop: threading.Event = threading.Event()
        client.create_log(log, index=is_guarded)
        self.thread: threading.Thread = threading.Thread(target=self.write, args=(client, log, is_guarded))
        self.thread.start()

    def write(self, client: distlog.Client, log: str, is_guarded: bool) -> None:
        for offset in itertools.takewhile(lambda _: not self.stop.wait(1 / outages.RATE), itertools.count()):
            guard: distlog.Guard | None = distlog.Guard(offset) if is_guarded else None
            checks.equal(client.produce(distlog.Record(b"event", key="alice"), log=log, guard=guard), offset, "the offset")
            self.times.append(time.monotonic())


@contextlib.contextmanager
def writing(cluster: clusters.Cluster, log: str, is_guarded: bool) -> Iterator[Writer]:
    with pythonlibrary.client(cluster) as client:
        writer: Writer = Writer(client, log, is_guarded)
        try:
            yield writer
        finally:
            writer.stop.set()
            writer.thread.join()


def failover(options: argparse.Namespace) -> None:
    gaps: dict[str, list[float]] = {"guarded": [], "plain": []}
    with servers.Workspace(options.folder) as workspace:
        cluster: clusters.Cluster = clusters.Cluster(workspace).start()
        for number, name in enumerate(list(gaps) * 3 * options.rounds):
            with writing(cluster.await_followers(), f"log-{number}", name == "guarded") as writer:
                gaps[name].append(1000 * outages.turn(cluster, writer, clusters.Node.kill, clusters.Node.start))
            note(f"{name}: {gaps[name][-1]:.0f} ms")
    show("no acknowledgement after the leader's kill -9, ms", {name: statistics.median(each) for name, each in gaps.items()},
         "plain", 2)
