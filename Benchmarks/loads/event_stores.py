"""The event stores of event_rows.py, and how they are compared.

Each store is one server with mutual TLS that syncs before it acknowledges, and its asyncio client.
"""

import abc
import asyncio
import collections
import contextlib
import glob
import itertools
import json
import os
import pathlib
import random
import shutil
import signal
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator

import grpc
import nats
import psycopg

from harness import checks, clusters, servers
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.measuring.folderloads import await_rest, file_bytes, stored_bytes
from harness.measuring.kafkaloads import note, rounded

WRITERS: int = 16
NO_PACKS: list[str] = ["--storage-pack-after", "off"]
# The key of an entity, and the value.
Event = tuple[str, bytes]


def entity(number: int) -> str:
    return f"account-{number:07}"


def event_value(chance: random.Random) -> bytes:
    """JSON of about 130 bytes."""
    return (b'{"type":"%s","cents":%d,"currency":"EUR","command":"%032x","at":%d,"by":"teller-%d"}' % (
        chance.choice([b"deposited", b"withdrawn", b"transferred"]), chance.randrange(10**5), chance.getrandbits(128),
        1_700_000_000_000 + chance.randrange(10**9), chance.randrange(500)))


def chunks(events: Iterable[Event], size: int) -> Iterator[list[Event]]:
    rest: Iterator[Event] = iter(events)
    while chunk := list(itertools.islice(rest, size)):
        yield chunk


def requests(log: str, events: Iterable[Event], size: int) -> Iterator[bytes]:
    for chunk in chunks(events, size):
        records: list[dict[str, bytes]] = [{"key": key.encode(), "value": value} for key, value in chunk]
        yield pb.ProduceRequest(log=log, records=records).SerializeToString()


def pipeline(server: servers.Server, encoded: Iterable[bytes]) -> None:
    with Client(server).channel as channel:
        collections.deque(channel.stream_stream("/log.v1.Log/ProduceStream")(iter(encoded)), maxlen=0)


class Store(abc.ABC):
    """A *version* is what a store needs for its guard: it says how much of an entity the writer knows."""

    @abc.abstractmethod
    def cpu_seconds(self) -> float: ...

    @abc.abstractmethod
    async def history(self, key: str) -> tuple[list[bytes], object]:
        """The values of an entity's events, and its version."""

    @abc.abstractmethod
    async def append(self, writer: int, key: str, version: object, value: bytes) -> bool:
        """Returns false at a conflict."""


class Distlog(Store):
    def __init__(self, server: servers.Server, log: str) -> None:
        root: servers.Credentials = server.workspace.certificate("root")
        tls: grpc.ChannelCredentials = grpc.ssl_channel_credentials(
            *(pathlib.Path(path).read_bytes() for path in (root.ca, root.key, root.certificate)))
        self.server: servers.Server = server
        self.log: str = log
        self.stub: rpc.LogStub = rpc.LogStub(grpc.aio.secure_channel(server.address, tls, [("grpc.enable_http_proxy", 0)]))

    def cpu_seconds(self) -> float:
        return self.server.cpu_seconds()

    async def history(self, key: str) -> tuple[list[bytes], object]:
        request: pb.ConsumeRequest = pb.ConsumeRequest(
            log=self.log, keys=[key.encode()], start=pb.START_EARLIEST, stop=pb.STOP_END, with_guard=True, max_records=1000)
        values: list[bytes] = []
        while True:
            answer: pb.ConsumeResponse = await self.stub.Consume(request, wait_for_ready=True)
            values += [record.value for record in answer.records]
            if answer.complete:
                return values, answer.guard
            request.ClearField("start")
            request.offset = answer.next_offset

    async def append(self, writer: int, key: str, version: object, value: bytes) -> bool:
        guards: list[object] = [] if version is None else [version]
        try:
            await self.stub.Produce(pb.ProduceRequest(log=self.log, record={"key": key.encode(), "value": value}, guards=guards))
        except grpc.RpcError as error:
            if error.code() is not grpc.StatusCode.ABORTED:
                raise
            return False
        return True


class Unguarded(Distlog):
    """Shows how much of a guarded append is not due to its guard."""

    async def history(self, key: str) -> tuple[list[bytes], object]:
        return [], None


class JetStream(Store):
    """One stream, with a subject for each entity. A history is one batched direct get, which needs no consumer."""

    def __init__(self, process: subprocess.Popen, client: nats.NATS) -> None:
        self.process: subprocess.Popen = process
        self.client: nats.NATS = client
        self.stream: nats.js.JetStreamContext = client.jetstream(timeout=checks.HANG)
        self.inbox: str = client.new_inbox()
        self.answers: asyncio.Queue = asyncio.Queue()

    def cpu_seconds(self) -> float:
        return servers.cpu_seconds(self.process.pid)

    async def history(self, key: str) -> tuple[list[bytes], object]:
        request: bytes = json.dumps({"seq": 1, "next_by_subj": f"events.{key}", "batch": 1000}).encode()
        await self.client.publish("$JS.API.DIRECT.GET.events", request, reply=self.inbox)
        values, version = [], "0"
        while "Status" not in (message := await self.answers.get()).headers:
            values.append(message.data)
            version = message.headers["Nats-Sequence"]
        return values, version

    async def append(self, writer: int, key: str, version: object, value: bytes) -> bool:
        try:
            await self.stream.publish(f"events.{key}", value, headers={"Nats-Expected-Last-Subject-Sequence": version})
        except nats.js.errors.BadRequestError:
            return False
        return True


class PostgreSQL(Store):
    """One table, whose unique index on entity and version is the guard. Each writer has a connection, and prepares statements."""

    def __init__(self, process: subprocess.Popen, connections: list[psycopg.AsyncConnection]) -> None:
        self.process: subprocess.Popen = process
        self.connections: list[psycopg.AsyncConnection] = connections

    def cpu_seconds(self) -> float:
        pid: int = self.process.pid
        children: list[str] = subprocess.check_output(["pgrep", "-P", str(pid)], text=True).split()
        return sum(servers.cpu_seconds(int(each)) for each in [pid, *children])

    async def history(self, key: str) -> tuple[list[bytes], object]:
        rows: list[tuple] = await (await self.connections[0].execute(
            "select position, version, value from events where entity = %s order by version", [key], binary=True)).fetchall()
        return [row[2] for row in rows], rows[-1][1]

    async def append(self, writer: int, key: str, version: object, value: bytes) -> bool:
        try:
            await self.connections[writer].execute(
                "insert into events (entity, version, value) values (%s, %s, %s)", [key, version + 1, value])
        except psycopg.errors.UniqueViolation:
            return False
        return True


@contextlib.contextmanager
def running(command: list[object], port: int, **options: object) -> Iterator[subprocess.Popen]:
    def listens() -> bool:
        checks.equal(process.poll(), None, f"the exit code of {command[0]}")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0
    with subprocess.Popen(list(map(str, command)), **options) as process:
        try:
            checks.within(60, listens, f"{command[0]} listens")
            yield process
        finally:
            process.send_signal(signal.SIGINT)


@contextlib.asynccontextmanager
async def jetstream(workspace: servers.Workspace, events: list[Event]) -> AsyncIterator[Store]:
    """It is filled without syncs, which would take minutes, and then started again."""
    @contextlib.asynccontextmanager
    async def started(sync: str) -> AsyncIterator[JetStream]:
        settings.write_text(f'''listen: "127.0.0.1:{port}", log_file: "{workspace.path}/nats.log"
            tls {{ cert_file: "{node.certificate}", key_file: "{node.key}", ca_file: "{node.ca}", verify: true }}
            jetstream {{ store_dir: "{workspace.path}/nats", sync_interval: "{sync}" }}''')
        with running([pathlib.Path(sys.executable).with_name("nats-server"), "-c", settings], port) as process:
            async with await nats.connect(f"tls://127.0.0.1:{port}", tls=tls) as client:
                yield JetStream(process, client)
    node, root, port = workspace.certificate("node1"), workspace.certificate("root"), clusters.free_ports(1)[0]
    settings: pathlib.Path = workspace.path / "nats.conf"
    tls: ssl.SSLContext = ssl.create_default_context(cafile=root.ca)
    tls.load_cert_chain(root.certificate, root.key)
    async with started("2m") as store:
        await store.stream.add_stream(name="events", subjects=["events.*"], allow_direct=True)
        for *most, (last, final) in chunks(events, 1000):
            for key, value in most:
                await store.client.publish(f"events.{key}", value)
            await store.stream.publish(f"events.{last}", final)
    async with started("always") as store:
        await store.client.subscribe(store.inbox, cb=store.answers.put)
        yield store


@contextlib.asynccontextmanager
async def postgresql(workspace: servers.Workspace, events: list[Event]) -> AsyncIterator[Store]:
    found: list[str] = sorted(glob.glob("/usr/lib/postgresql/*/bin"))
    if not found:
        raise SystemExit("events: install Debian's package postgresql, or leave it out with `--peers JetStream`")
    node, root, port = workspace.certificate("node1"), workspace.certificate("root"), clusters.free_ports(1)[0]
    async with contextlib.AsyncExitStack() as stack:
        # It does not run as root, and no other user can enter the workspace.
        folder: str = stack.enter_context(tempfile.TemporaryDirectory(dir=workspace.path.parent))
        files: list[str] = [shutil.copy(path, folder) for path in (node.ca, node.certificate, node.key)]
        # With `user=`, subprocess would fork, which gRPC's threads do not always survive.
        unprivileged: list[str] = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"] if os.geteuid() == 0 else []
        for path in [folder, *files] if unprivileged else []:
            shutil.chown(path, "nobody")
        subprocess.run([*unprivileged, f"{found[-1]}/initdb", "--username=root", "--auth=reject", "--locale=C", "--no-sync",
                        "data"], stdout=subprocess.DEVNULL, check=True, cwd=folder)
        pathlib.Path(folder, "data/pg_hba.conf").write_text("hostssl all all 127.0.0.1/32 cert\n")
        settings: dict[str, object] = {
            "listen_addresses": "127.0.0.1", "port": port, "unix_socket_directories": "", "ssl": "on", "ssl_ca_file": files[0],
            "ssl_cert_file": files[1], "ssl_key_file": files[2], "shared_buffers": "1GB", "max_wal_size": "4GB",
            "checkpoint_timeout": "1h", "autovacuum": "off", "log_min_messages": "panic"}
        process: subprocess.Popen = stack.enter_context(running(
            [*unprivileged, f"{found[-1]}/postgres", "-D", "data", *(f"--{name}={value}" for name, value in settings.items())],
            port, cwd=folder))
        address: str = (f"host=127.0.0.1 port={port} user=root dbname=postgres sslmode=verify-ca sslrootcert={root.ca} "
                        f"sslcert={root.certificate} sslkey={root.key}")
        checks.within(60, lambda: subprocess.run([f"{found[-1]}/pg_isready", "-q", "-d", address]).returncode == 0, "it is ready")
        connections: list[psycopg.AsyncConnection] = [
            await stack.enter_async_context(await psycopg.AsyncConnection.connect(address, autocommit=True, prepare_threshold=0))
            for _ in range(WRITERS)]
        await connections[0].execute("create table events (position bigserial primary key, entity text not null, "
                                     "version integer not null, value bytea not null, unique (entity, version))")
        versions: collections.Counter[str] = collections.Counter()
        async with connections[0].cursor().copy("copy events (entity, version, value) from stdin") as copy:
            for key, value in events:
                versions[key] += 1
                await copy.write_row((key, versions[key], value))
        await connections[0].execute("vacuum analyze events")
        yield PostgreSQL(process, connections)


async def history_cost(store: Store, keys: list[str], events: int) -> float:
    """The server's CPU for one history, in µs."""
    before: float = store.cpu_seconds()
    for key in keys:
        checks.equal(len((await store.history(key))[0]), events, f"the events of {key}")
    return (store.cpu_seconds() - before) / len(keys) * 1e6


def await_packs(cluster: clusters.Cluster) -> None:
    checks.within(1800, lambda: file_bytes(cluster.nodes[0], "*.pack") > 0.9 * stored_bytes(cluster) or time.sleep(1), "packing")
    await_rest(cluster, 2)


async def medians(title: str, rounds: int, loads: dict[str, object], cost: Callable[..., Awaitable[float]]) -> dict[str, float]:
    figures: dict[str, list[float]] = {name: [] for name in loads}
    for name, load in list(loads.items()) * rounds:
        figures[name].append(await cost(load))
        note(f"{title}, {name}: {rounded(figures[name][-1])} µs")
    return {name: statistics.median(each) for name, each in figures.items()}


def show(title: str, figures: dict[str, float], base: str, target: float) -> None:
    """Compares the first figure with that of `base`, if it was measured."""
    cells: list[str] = [title, ", ".join(f"{name} {rounded(figure)}" for name, figure in figures.items()), "", ""]
    if base in figures:
        ratio: float = next(iter(figures.values())) / figures[base]
        cells[2:] = f"{ratio:.2f} x {base}", f"at most {target:g}: {'reached' if ratio <= target else '**missed**'}"
    print(f"| {' | '.join(cells)} |", flush=True)
