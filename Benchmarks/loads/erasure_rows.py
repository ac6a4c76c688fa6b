"""The rows of event_rows.py for erasures, on three servers. CPU is that of all three together."""

import argparse
import asyncio
import random
import statistics
import threading
import time
from collections.abc import Callable

from event_stores import Distlog, Event, chunks, event_value, pipeline, requests
from harness import checks, clusters
from harness.clients.erasing import erase, event, open_erasures, write
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.measuring.folderloads import await_rest, cpu_seconds, file_bytes, started
from harness.storage.packfiles import status_of

LOG: str = "events"
SWEPT_KEYS: int = 1000
Show = Callable[[str, dict[str, float], str, float], None]


def spent(cluster: clusters.Cluster, work: Callable[[], object]) -> float:
    """The servers' CPU for some work, in µs, without what they use when idle."""
    before: float = cpu_seconds(cluster)
    time.sleep(1)
    idle, before, began = cpu_seconds(cluster) - before, cpu_seconds(cluster), time.monotonic()
    work()
    return (cpu_seconds(cluster) - before - idle * (time.monotonic() - began)) * 1e6


def sweep(client: Client) -> None:
    erase(client, deleted=True, now=True)
    while open_erasures(client):
        time.sleep(0.5)


def writers_p99(client: Client, beside: Callable[[], object]) -> float:
    """Of one write each 10 ms, in µs."""
    times: list[float] = []
    thread: threading.Thread = threading.Thread(target=beside)
    thread.start()
    while thread.is_alive():
        began: float = time.monotonic()
        write(client, "other", event(b"k", b"v"))
        times.append((time.monotonic() - began) * 1e6)
        time.sleep(0.01)
    return statistics.quantiles(times, n=100)[-1]


async def commands(cluster: clusters.Cluster, keys: list[str], chance: random.Random) -> None:
    store: Distlog = Distlog(cluster.leader(), LOG)
    for key in keys:
        checks.true(await store.append(0, key, (await store.history(key))[1], event_value(chance)),
                    "an unchanged entity takes an event")


def erasures(options: argparse.Namespace, keys: list[str], events: list[Event], show: Show) -> None:
    """The first sweep has nothing to remove, so it only packs the log. Each later one follows the erasure of other keys."""
    chance: random.Random = random.Random(1)
    count: int = min(SWEPT_KEYS, len(keys) // 4)
    chosen: list[str] = chance.sample(keys, 3 * count)
    with started(options.folder, ["--storage-pack-after", "off"]) as cluster:
        client: Client = Client(cluster.leader())
        client.create(LOG, index=pb.TOGGLE_ON)
        client.create("other")
        pipeline(cluster.leader(), requests(LOG, events, 4))
        await_rest(cluster, 2)
        term: int = status_of(cluster.leader()).term
        packing: float = spent(cluster, lambda: sweep(client))
        checks.true(file_bytes(cluster.nodes[0], "*.pack") > 10 * len(events), "the log is packed")
        packed: float = spent(cluster, lambda: asyncio.run(commands(cluster, chosen[:count], chance)))
        single: float = spent(cluster, lambda: [erase(client, LOG, keys=[key.encode()]) for key in chosen[count:2 * count]])
        show("erasing a key with 20 events, from packs", {"erase": single / count, "history and append": packed / count},
             "history and append", 3)
        show(f"a sweep for {count:,} erased keys", {"sweep": spent(cluster, lambda: sweep(client)), "packing": packing},
             "packing", 1.5)

        for some in chunks([(key, b"") for key in chosen[2 * count:]], 256):
            erase(client, LOG, keys=[key.encode() for key, _ in some])
        calm: float = writers_p99(client, lambda: time.sleep(5))
        show("a writer's p99 beside that sweep, not CPU", {"sweep": writers_p99(client, lambda: sweep(client)), "without": calm},
             "without", 2)
        checks.equal(status_of(cluster.leader()).term, term, "the term after the sweeps")
