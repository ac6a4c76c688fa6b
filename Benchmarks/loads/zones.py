"""Three servers as if in three zones: relays lengthen all round trips, and a preloaded library all syncs."""

import argparse
import contextlib
import json
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterator, Sequence

from harness import checks, clusters, servers
from harness.kafka import kafkas
from harness.measuring import NATIVE
from harness.storage import faults

SYNC_MS, NEAR_MS, FAR_MS = 2, 1, 30


def parser(description: str, rows: Sequence[str]) -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(description=description)
    made.add_argument("--rows", nargs="+", choices=rows, default=rows, metavar="ROW", help=f"some of: {' '.join(rows)}")
    made.add_argument("--scale", type=float, default=1, help="multiplies all durations and amounts")
    made.add_argument("--folder", type=lambda text: pathlib.Path(text).resolve(), default=servers.REPOSITORY / "bench/data",
                      help="where the servers store their data")
    return made


def note(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def compiled(name: str, folder: pathlib.Path, *flags: object) -> pathlib.Path:
    """A C program of this folder, which is compiled once."""
    if not (folder / name).exists():
        subprocess.run(["cc", "-O2", "-Wall", "-pthread", "-o", folder / name, NATIVE / f"{name}.c",
                        *map(str, flags)], check=True)
    return folder / name


def bench(cluster: clusters.Cluster, words: str, identity: Sequence[str] = ()) -> dict:
    """The result of `distlog-client bench`, by default with root's certificate."""
    root = cluster.root
    return json.loads(subprocess.check_output(
        [servers.program("distlog-client"), "--servers", ",".join(cluster.seeds), "--ca", root.ca, "--timeout", "50s",
         *(identity or ["--cert", root.certificate, "--key", root.key]), "-o", "json", "bench", *words.split()]))


class Zones(kafkas.Cluster):
    """`relayed` has the relay's port for each port of a server. Servers advertise those."""

    def __init__(self, workspace: servers.Workspace, server: str, tools: pathlib.Path, scale: float) -> None:
        super().__init__(workspace, flags=["--acl-policy", str(servers.OLD_POLICY)])  # all versions read it
        self.tools, self.scale = tools, scale
        self.relayed: dict[int, int] = {}
        self._disks: dict[str, faults.Faults] = {}
        self._relay: subprocess.Popen | None = None
        own = servers.program("distlogd")
        for node in self.nodes:
            node.command = lambda words=node.command: [server if word == own else word for word in words()]

    def separate(self) -> subprocess.Popen:
        """Call it before `start`. Returns the relay, for `with`."""
        (self.workspace.path / "shim.so").symlink_to(faults.build(self.tools))
        for node in self.nodes:
            self.relayed.update(zip((node.port, node.kafka_port, node.http_port), clusters.free_ports(3), strict=True))
            node.flags += ["--advertise-rpc", f"127.0.0.1:{self.relayed[node.port]}",
                           "--advertise-kafka", f"127.0.0.1:{self.relayed[node.kafka_port]}"]
            self._disks[node.id] = faults.Faults(self.workspace, node)
            self.set_sync(node, SYNC_MS)
        self.seeds = [f"127.0.0.1:{self.relayed[node.port]}" for node in self.nodes]
        self._relay = subprocess.Popen(
            [compiled("relay", self.tools), str(NEAR_MS * 1000), *(f"{port}:{target}" for target, port in self.relayed.items())],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        checks.equal(self._relay.stdout.readline(), "ready\n", "the relay's first line")
        return self._relay

    def set_sync(self, node: clusters.Node, milliseconds: int) -> None:
        self._disks[node.id]["delay"] = milliseconds * 1_000_000

    def set_round_trip(self, milliseconds: int) -> None:
        print(milliseconds * 1000, file=self._relay.stdin, flush=True)

    def follower(self) -> clusters.Node:
        leader = self.leader()
        return next(node for node in self.nodes if node is not leader)

    def produce(self, words: str, seconds: float, warm_up: float = 0.5, size: int = 128) -> dict:
        return bench(self, f"produce --no-verify --size {size} --duration {seconds * self.scale * 1000:.0f}ms "
                           f"--warmup {warm_up * 1000:.0f}ms {words}")


@contextlib.contextmanager
def running(server: str, folder: pathlib.Path, scale: float, is_plain: bool = False) -> Iterator[Zones]:
    """A new cluster of the program `server`. A plain one has neither relays nor slow syncs."""
    os.sync()
    with servers.Workspace(folder) as workspace:
        cluster = Zones(workspace, server, folder, scale)
        with contextlib.nullcontext() if is_plain else cluster.separate():
            try:
                yield cluster.start().await_followers()
            except Exception:
                cluster.print_logs()
                raise
