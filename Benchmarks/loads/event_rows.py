"""Measures the server's CPU for histories and guarded appends, beside JetStream and PostgreSQL, and for pipelined writes.

Each store has 20 events of each of 50,000 interleaved entities. The stores take turns, and a figure is the median of the rounds.
Each single result goes to standard error.
"""

import argparse
import asyncio
import contextlib
import os
import pathlib
import random
import time
from collections.abc import Callable, Iterator
from unittest import mock

import erasure_rows
import event_readers
import event_scale
from event_stores import (
    NO_PACKS, WRITERS, Distlog, Event, Store, Unguarded, await_packs, entity, event_value, history_cost, jetstream, medians,
    pipeline, postgresql, requests, show,
)
from harness import checks, clusters, servers
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.measuring.folderloads import PACK_SOON, started, stored_bytes
from harness.measuring.kafkaloads import note

EVENTS: int = 20
PEERS: dict[str, Callable] = {"JetStream": jetstream, "PostgreSQL": postgresql}
# By log, the events in each write that fills it. A pack's blocks depend on that.
LOGS: dict[str, int] = {"events": 10, "imported": 1000}
chance: random.Random = random.Random(1)


def interleaved(keys: list[str]) -> list[Event]:
    """The entities take turns in one order. That suits JetStream, which scans between two events of a subject in one block."""
    return [(key, event_value(chance)) for key in chance.sample(keys, len(keys)) * EVENTS]


async def histories(options: argparse.Namespace, title: str, stores: dict[str, Store], keys: list[str], target: float) -> None:
    async def cost(store: Store) -> float:
        await history_cost(store, chance.sample(keys, options.calls // 4), EVENTS)  # JetStream's caches last for seconds
        return await history_cost(store, chance.sample(keys, options.calls), EVENTS)
    show(title, await medians(title, options.rounds, stores, cost), "JetStream", target)


async def appends(options: argparse.Namespace, stores: dict[str, Store], keys: list[str], writers: int, target: float) -> None:
    """Each append goes to another entity, with the version from its history."""
    async def write(store: Store, writer: int, commands: Iterator[tuple[str, object, bytes]]) -> None:
        for command in commands:
            checks.true(await store.append(writer, *command), "an unchanged entity takes an event")

    async def cost(store: Store) -> float:
        commands: list[tuple[str, object, bytes]] = [
            (key, (await store.history(key))[1], event_value(chance)) for key in chance.sample(keys, options.calls)]
        rest: Iterator[tuple[str, object, bytes]] = iter(commands)
        before: float = store.cpu_seconds()
        await asyncio.gather(*(write(store, writer, rest) for writer in range(writers)))
        used: float = store.cpu_seconds() - before
        checks.equal(await store.append(0, *commands[0]), isinstance(store, Unguarded), "a changed entity takes an event")
        return used / len(commands) * 1e6
    title: str = f"a guarded append, {writers} at a time"
    figures: dict[str, float] = await medians(title, options.rounds, stores, cost)
    show(title, figures, min(options.peers, key=figures.get, default=""), target)


async def entities(options: argparse.Namespace, keys: list[str], events: list[Event]) -> None:
    def distlog(flags: list[str], logs: list[str]) -> clusters.Cluster:
        cluster: clusters.Cluster = stack.enter_context(started(options.folder, flags, count=1))
        for log in logs:
            Client(cluster.leader()).create(log, index=pb.TOGGLE_ON)
            pipeline(cluster.leader(), requests(log, events, LOGS[log]))
        return cluster
    async with contextlib.AsyncExitStack() as stack:
        fresh: clusters.Cluster = distlog(NO_PACKS, ["events"])
        stores: dict[str, Store] = {"distlog": Distlog(fresh.leader(), "events")}
        for peer in options.peers:
            stores[peer] = await stack.enter_async_context(PEERS[peer](fresh.workspace, events))
        if "segments" in options.rows:
            await histories(options, "a history, from segments", stores, keys, 0.5)
        if "packs" in options.rows:
            packed: clusters.Cluster = distlog(PACK_SOON, list(LOGS))
            await_packs(packed)
            note(f"an event takes {stored_bytes(packed) / len(LOGS) / len(events):.1f} bytes in packs")
            for log, size in LOGS.items():
                await histories(options, f"a history, from packs of writes of {size:,}",
                                stores | {"distlog": Distlog(packed.leader(), log)}, keys, 1)
        Client(fresh.leader()).create("plain")
        stores["distlog without index and guard"] = Unguarded(fresh.leader(), "plain")
        for writers, target in [(WRITERS, 0.4), (1, 0.7)] if "appends" in options.rows else []:
            await appends(options, stores, keys, writers, target)


async def pipelined(options: argparse.Namespace, events: list[Event]) -> None:
    """Each round writes all events to a new server, 100 in a request."""
    async def cost(load: tuple[dict[str, str], dict[str, int]]) -> float:
        with mock.patch.dict(os.environ, load[0]), started(options.folder, NO_PACKS, count=1) as cluster:
            server: clusters.Node = cluster.leader()
            Client(server).create("events", **load[1])
            before: float = server.cpu_seconds()
            pipeline(server, encoded)
            used: float = before
            while server.cpu_seconds() - used > 0.005:  # the index follows in the background
                used = server.cpu_seconds()
                time.sleep(0.3)
            checks.equal(Client(server).describe("events").end_offset, len(events), "the records")
            return (used - before) / len(events) * 1e6
    encoded: list[bytes] = list(requests("events", events, 100))
    loads: dict[str, object] = {"indexed": ({}, {"index": pb.TOGGLE_ON}), "plain": ({}, {})}
    if options.old:
        loads["earlier"] = ({"DISTLOG_BIN_DIR": options.old}, {})
    figures: dict[str, float] = await medians("a pipelined write", 3 * options.rounds, loads, cost)
    show("a pipelined write to an indexed log", figures, "earlier" if options.old else "plain", 2.5)
    if options.old:
        del figures["indexed"]
        show("a pipelined write to another log", figures, "earlier", 1.02)


async def main() -> None:
    rows: list[str] = ["segments", "packs", "appends", "pipelined", "followers", "tags", "failover", "erasures"]
    parser: argparse.ArgumentParser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", nargs="+", choices=[*rows, "scale"], default=rows, help="scale needs 10 GB of disk")
    parser.add_argument("--peers", nargs="*", choices=PEERS, default=list(PEERS))
    parser.add_argument("--entities", type=int, default=50_000)
    parser.add_argument("--thousands", type=int, default=10_000, help="of entities for scale, each with 10 events")
    parser.add_argument("--calls", type=int, default=2000, help="histories or appends in each round")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--old", help="a folder with an earlier distlogd, for the pipelined writes")
    parser.add_argument("--folder", type=pathlib.Path, help="for the data, on the disk to measure; all users must reach it",
                        default=os.environ.get("DISTLOG_BENCH_FOLDER", servers.REPOSITORY / "bench/data"))
    options: argparse.Namespace = parser.parse_args()
    if options.rounds < 1 or not 100 <= options.thousands <= 10_000 or not WRITERS <= options.calls <= options.entities:
        parser.error(f"--rounds must be at least 1, --thousands from 100 to 10,000, and --calls from {WRITERS} to --entities")
    checks.give_up_after(7200)
    options.folder = options.folder.resolve()
    options.folder.mkdir(parents=True, exist_ok=True)
    keys: list[str] = [entity(number) for number in range(options.entities)]
    events: list[Event] = interleaved(keys)
    print("| Row | Server's CPU in µs, unless the row says otherwise | Ratio | Target |\n|---|---|--:|--:|")
    if set(options.rows) & {"segments", "packs", "appends"}:
        await entities(options, keys, events)
    if "pipelined" in options.rows:
        await pipelined(options, events)
    if "followers" in options.rows:
        await event_readers.followers(options)
    if "tags" in options.rows:
        await event_readers.tags(options, events)
    if "failover" in options.rows:
        event_scale.failover(options)
    if "erasures" in options.rows:
        await asyncio.to_thread(erasure_rows.erasures, options, keys, events, show)
    if "scale" in options.rows:
        await event_scale.scale(options)


if __name__ == "__main__":
    asyncio.run(main())
