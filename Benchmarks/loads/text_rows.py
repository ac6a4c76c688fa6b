"""Measures the CPU that JSON and base64 cost, beside the same records without them. Prints a Markdown table.

One server with TLS. A figure is the least of its rounds, in µs for a record, without the start of a program.
"""

import argparse
import base64
import contextlib
import dataclasses
import http.client
import itertools
import os
import pathlib
import random
import resource
import subprocess
from collections.abc import Callable, Iterator
from email.message import Message
from unittest import mock

from harness import checks, clusters, servers
from harness.clients import streams, web
from harness.clients.logclient import Client
from harness.measuring import tables
from harness.measuring.kafkaloads import json_value, note, rounded

WORDS: list[str] = ["größe", "Привет", "мир", "日本語", "の", "café", "order", "😀", "naïve", "данные"]
KINDS: dict[str, Callable[[random.Random], str]] = {
    "128 B": lambda chance: chance.randbytes(64).hex(),
    "130 B, not ASCII": lambda chance: " ".join(chance.choices(WORDS, k=16)),
    "1 KB of JSON": json_value,
    "16 KB": lambda chance: chance.randbytes(8000).hex(),
    "16 KB, not ASCII": lambda chance: " ".join(chance.choices(WORDS, k=2000))}
# Each row, and the row that it is compared with.
BASES: dict[str, str] = {
    "`consume --format '%v{json}'`": "`consume --frame json`", "`dump`": "`consume --frame json`",
    "`dump -o table`": "`consume --frame json`",
    "`produce --encoding base64`, with the server": "`produce`, with the server",
    "`produce` of printed JSON, with the server": "`produce`, with the server",
    "server: base64 over HTTP": "server: `produce`", "server: printed JSON over HTTP": "server: `produce`",
    "`produce` of JSON with a header, with the server": "`produce`, with the server",
    "server: JSON with a header over HTTP": "server: `produce`",
    "server: reads over HTTP": "server: reads over gRPC", "server: reads of `view=ndjson`": "server: reads over gRPC"}
REQUEST_BYTES: int = 1 << 20
Costs = Iterator[tuple[str, float]]


@dataclasses.dataclass
class Load:
    """A log with values of one kind. The methods return seconds of CPU."""

    cluster: clusters.Cluster
    stream: streams.Stream
    values: list[bytes]

    def on_server(self, work: Callable[[], object]) -> float:
        before: float = self.stream.server.cpu_seconds()
        work()
        return self.stream.server.cpu_seconds() - before

    def client(self, *words: str) -> list[str]:
        root: servers.Credentials = self.cluster.root
        return [servers.program("distlog-client"), "--servers", self.cluster.addresses(), "--ca", root.ca,
                "--cert", root.certificate, "--key", root.key, *words]

    def outputs(self) -> Costs:
        consume: list[str] = self.client("consume", "--log", self.stream.name)
        dump: list[str] = [servers.program("distlogd"), "dump", str(self.stream.server.data), "--log", self.stream.name]
        for row, command in (("`consume --frame json`", [*consume, "--frame", "json"]),
                             ("`consume --format '%v{json}'`", [*consume, "--format", "%v{json}"]),
                             ("`dump`", dump), ("`dump -o table`", [*dump, "-o", "table"])):
            yield row, program_seconds(command) - program_seconds(
                [*command, "-n", "1"] if "consume" in command else [command[0], "--version"])

    def reads(self) -> Costs:
        def over_grpc() -> None:
            checks.equal(len(Client(self.stream.server).read(self.stream.name)), len(self.values), "the records read")

        def over_http(query: str) -> None:
            with self.connection() as ask:
                headers: Message = ask("GET", self.stream.path(f"offset=-1{query}"), None)
                while not headers["stream-up-to-date"]:
                    headers = ask("GET", self.stream.path(f"offset={headers['stream-next-offset']}{query}"), None)
        yield "server: reads over gRPC", self.on_server(over_grpc)
        yield "server: reads over HTTP", self.on_server(lambda: over_http(""))
        yield "server: reads of `view=ndjson`", self.on_server(lambda: over_http("&view=ndjson"))

    @contextlib.contextmanager
    def connection(self) -> Iterator[Callable[[str, str, bytes | None], Message]]:
        """Yields a function that sends a request, and returns the headers of its response."""
        def ask(method: str, path: str, body: bytes | None) -> Message:
            made.request(method, path, body)
            answer: web.Answer = web.Answer(made.getresponse())
            checks.equal(answer.status, 200, f"the status ({answer.body[:200]})")
            return answer.headers
        with contextlib.closing(http.client.HTTPSConnection("localhost", self.stream.port, context=self.stream.tls)) as made:
            yield ask

    def inputs(self) -> Costs:
        encoded: list[bytes] = list(map(base64.b64encode, self.values))
        printed: list[bytes] = self.cluster.client("consume", "--log", self.stream.name, "--frame", "json").splitlines()
        client, server = self.produce(self.values)
        yield "server: `produce`", server
        yield "`produce`, with the server", client + server
        yield "`produce --encoding base64`, with the server", sum(
            self.produce([b'{"value":"%s"}' % text for text in encoded], "--frame", "json", "--encoding", "base64"))
        yield "`produce` of printed JSON, with the server", sum(self.produce(printed, "--frame", "json"))
        yield "server: base64 over HTTP", self.post([b'{"encoding":"base64","value":"%s"}' % text for text in encoded])
        yield "server: printed JSON over HTTP", self.post(printed)
        with_header: list[bytes] = [b'{"headers":[{"name":"a","value":"Yg=="}],' + line[1:] for line in printed]
        yield "`produce` of JSON with a header, with the server", sum(self.produce(with_header, "--frame", "json"))
        yield "server: JSON with a header over HTTP", self.post(with_header)

    def produce(self, lines: list[bytes], *flags: str) -> tuple[float, float]:
        """Returns the CPU of the client, and that of the server."""
        path: pathlib.Path = self.cluster.workspace.path / "input"
        path.write_bytes(b"\n".join(lines))
        command: list[str] = self.client("produce", "--log", self.stream.name + "-copy", *flags)
        start: float = program_seconds(command)
        used: list[float] = []
        server: float = self.writing(lambda: used.append(program_seconds(command, path)))
        return used[0] - start, server

    def post(self, lines: list[bytes]) -> float:
        step: int = min(5000, REQUEST_BYTES // len(lines[0]))
        bodies: list[bytes] = [b"\n".join(lines[first:first + step]) for first in range(0, len(lines), step)]
        with self.connection() as ask:
            return self.writing(lambda: [ask("POST", f"/v1/records/{self.stream.name}-copy", body) for body in bodies])

    def writing(self, work: Callable[[], object]) -> float:
        client: Client = Client(self.stream.server)
        end: int = client.offsets(self.stream.name + "-copy")[1]
        used: float = self.on_server(work)
        checks.equal(client.offsets(self.stream.name + "-copy")[1] - end, len(self.values), "the records written")
        return used


def program_seconds(command: list[str], source: pathlib.Path = pathlib.Path(os.devnull)) -> float:
    before: float = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    with source.open("rb") as lines:
        subprocess.run(command, stdin=lines, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before


def measure(kind: str, options: argparse.Namespace) -> dict[str, float]:
    chance: random.Random = random.Random(1)
    values: list[bytes] = [KINDS[kind](chance).encode() for _ in range(200)]
    values *= max(1, options.megabytes * 10**6 // sum(map(len, values)))
    least: dict[str, float] = {}
    with servers.Workspace(options.folder) as workspace:
        cluster = clusters.Cluster(workspace, 1, 1, flags=["--listen-http", "127.0.0.1:0", "--storage-scrub-rate", "0"]).start()
        stream = streams.Stream(cluster.leader(), streams.JSON if "JSON" in kind else streams.TEXT).having()
        Client(stream.server).create(stream.name + "-copy")
        cluster.client("produce", "--log", stream.name, text=b"\n".join(values))
        load: Load = Load(cluster, stream, values)
        for part in load.outputs, load.reads, load.inputs:
            for row, seconds in itertools.chain.from_iterable(part() for _ in range(options.rounds)):
                least[row] = min(seconds, least.get(row, seconds))
    return {row: seconds / len(values) * 1e6 for row, seconds in least.items()}


def cell(row: str, costs: dict[str, float]) -> str:
    return rounded(costs[row]) + (f" ({costs[row] / costs[BASES[row]]:.1f} x)" if row in BASES else "")


def print_table(options: argparse.Namespace) -> None:
    columns: list[dict[str, float]] = []
    for kind in options.kinds:
        note(kind)
        columns.append(measure(kind, options))
    rows: list[list[str]] = [[row, *(cell(row, costs) for costs in columns)] for row in columns[0]]
    print(tables.table(["µs for a record", *options.kinds], rows, left={0}))


def main() -> None:
    parser: argparse.ArgumentParser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=list(KINDS))
    parser.add_argument("--megabytes", type=int, default=50, help="of values in a log")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--old", type=pathlib.Path, metavar="FOLDER", help="has earlier programs, which get a table, too")
    parser.add_argument("--folder", type=pathlib.Path, help="for the data",
                        default=os.environ.get("DISTLOG_BENCH_FOLDER", servers.REPOSITORY / "bench/data"))
    options: argparse.Namespace = parser.parse_args()
    options.folder.mkdir(parents=True, exist_ok=True)
    print_table(options)
    if options.old:
        print(f"\nThe programs in {options.old}:\n")
        with mock.patch.dict(os.environ, DISTLOG_BIN_DIR=str(options.old)):
            print_table(options)


if __name__ == "__main__":
    main()
