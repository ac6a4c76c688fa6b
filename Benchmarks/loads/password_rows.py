"""Measures what passwords cost three servers on loopback, and prints a Markdown table of medians. The variants take turns."""

import asyncio
import collections
import itertools
import os
import secrets
import ssl
import statistics
import struct
import time
from concurrent.futures import Future, ThreadPoolExecutor

import hpack

import zones
from harness import checks, servers
from harness.clients import rawgrpc
from harness.clients.rawgrpc import ACK, DATA, END_HEADERS, END_STREAM, HEADERS, SETTINGS, frame
from harness.kafka import kafkas
from harness.security import passwords

USER, ROUNDS = "bench", 3
RAMP = 8  # seconds; the longest delay of a refusal, so that the flood is steady when the measurement begins
LOADS = {"callers": ("256 callers", "--clients 256 --batch 1 --in-flight 1"),
         "pipelined": ("8 pipelined connections", "--clients 8")}


class Flood:
    """Connections to the leader, each with one wrong password at a time. Every second guess names a user who exists."""

    def __init__(self, cluster: kafkas.Cluster, connections: int) -> None:
        self.answers: collections.Counter[str] = collections.Counter()
        self._names = (USER if number % 2 else f"nobody{number}" for number in itertools.count())
        leader, plain, http2 = cluster.leader(), cluster.tls(None), cluster.tls(None)
        http2.set_alpn_protocols(["h2"])
        kinds = [("http", leader.http_port, plain), ("grpc", leader.port, http2), ("kafka", leader.kafka_port, plain)]
        self.tasks = [asyncio.create_task(self._guess(*kinds[number % 3], RAMP * number / connections))
                      for number in range(connections)]

    async def _guess(self, kind: str, port: int, tls: ssl.SSLContext, delay: float) -> None:
        await asyncio.sleep(delay)
        while True:
            # At most one handshake a second for each connection, because this process shares the servers' cores.
            pause = asyncio.create_task(asyncio.sleep(1))
            reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=tls)
            try:
                await {"http": self._http, "grpc": self._grpc, "kafka": self._kafka}[kind](reader, writer)
            except (OSError, asyncio.IncompleteReadError):
                self.answers[f"{kind} closed"] += 1
            finally:
                writer.transport.abort()
            await pause

    def _header(self) -> str:
        return passwords.basic(next(self._names), secrets.token_hex(12))

    async def _http(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            writer.write(
                f"HEAD /v1/stream/default HTTP/1.1\r\nhost: localhost\r\nauthorization: {self._header()}\r\n\r\n".encode())
            head = await reader.readuntil(b"\r\n\r\n")
            self.answers[f"http {int(head.split()[1])}"] += 1

    async def _grpc(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        encoder, decoder = hpack.Encoder(), hpack.Decoder()
        fields = {":method": "POST", ":scheme": "https", ":path": "/log.v1.Access/WhoAmI", ":authority": "localhost",
                  "te": "trailers", "content-type": "application/grpc"}
        writer.write(rawgrpc.PREFACE + frame(SETTINGS, 0, 0))
        for stream in itertools.count(1, 2):
            block = encoder.encode(fields | {"authorization": self._header()}, huffman=False)
            writer.write(frame(HEADERS, END_HEADERS, stream, block) + frame(DATA, END_STREAM, stream, rawgrpc.message(b"")))
            status = None
            while status is None:
                head = await reader.readexactly(9)
                payload = await reader.readexactly(int.from_bytes(head[:3], "big"))
                if head[3] == SETTINGS and not head[4] & ACK:
                    writer.write(frame(SETTINGS, ACK, 0))
                elif head[3] == HEADERS:
                    status = dict(decoder.decode(payload)).get("grpc-status")
            self.answers[f"grpc {status}"] += 1

    async def _kafka(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        plain = f"\0{next(self._names)}\0{secrets.token_hex(12)}".encode()
        for api, body in (17, b"\0\5PLAIN"), (36, struct.pack(">i", len(plain)) + plain):  # SaslHandshake, SaslAuthenticate
            writer.write(struct.pack(">ihhih", 10 + len(body), api, 1, 0, 0) + body)
            answer = await reader.readexactly(int.from_bytes(await reader.readexactly(4), "big"))
        self.answers[f"kafka {int.from_bytes(answer[4:6], 'big')}"] += 1


async def guess_until(result: Future, cluster: kafkas.Cluster, connections: int) -> None:
    # Who guesses does it on another machine, so this thread gets only the time that the servers leave.
    os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
    flood = Flood(cluster, connections)
    await asyncio.wrap_future(result)
    for task in flood.tasks:
        if not task.cancel():
            task.result()
    zones.note(f"answers to wrong passwords: {dict(flood.answers)}")
    checks.true(not flood.answers.keys() & {"http 200", "grpc 0", "kafka 0"}, "a wrong password was accepted")


def flooded(cluster: kafkas.Cluster, connections: int, words: str, identity: list[str]) -> dict:
    def measure() -> dict:
        time.sleep(RAMP)  # until all have begun
        return zones.bench(cluster, words, identity)

    with ThreadPoolExecutor(2) as threads:
        result = threads.submit(measure)
        threads.submit(asyncio.run, guess_until(result, cluster, connections)).result()
    return result.result()


def main() -> None:
    parser = zones.parser(__doc__, [*LOADS, "flood"])
    parser.add_argument("--connections", type=int, default=300, help="of the flood, a third on each port")
    options = parser.parse_args()
    options.folder.mkdir(parents=True, exist_ok=True)
    words = f"produce --no-verify --size 128 --warmup 500ms --duration {3000 * options.scale:.0f}ms"
    with servers.Workspace(options.folder) as workspace:
        cluster = kafkas.Cluster(workspace, rules="p, root, *, access").start().await_followers()
        file = workspace.path / "password"
        file.touch(0o600)
        file.write_text(secrets.token_hex(16))
        passwords.Administrator(cluster.leader()).create(USER, file.read_text(), produce="*")
        user = ["--user", USER, "--password-file", str(file)]
        print("| | Without | With | Ratio | Limit or target |\n|---|--:|--:|--:|---|")
        for row in options.rows:
            found: dict[bool, list[float]] = {False: [], True: []}
            for is_with in itertools.islice(itertools.cycle([False, True, True, False]), 2 * ROUNDS):
                if row in LOADS:
                    result = zones.bench(cluster, f"{words} {LOADS[row][1]}", user if is_with else ())
                    found[is_with].append(result["recordsPerSecond"])
                else:
                    load = f"{words} --rate 2000", user
                    result = flooded(cluster, options.connections, *load) if is_with else zones.bench(cluster, *load)
                    found[is_with].append(result["latencyMilliseconds"]["p99"])
            usual, other = map(statistics.median, found.values())
            title, target = ((f"a password instead of a certificate, {LOADS[row][0]}: records a second", "limit: 1")
                             if row in LOADS else ("a flood of wrong passwords: a user's p99, ms", "at most 1.5"))
            print(f"| {title} | {usual:,.1f} | {other:,.1f} | {other / usual:.2f} | {target} |", flush=True)


if __name__ == "__main__":
    main()
