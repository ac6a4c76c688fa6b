"""Measures distlog and Kafka with one librdkafka client, and prints a Markdown table of medians.

Each single result, and the leader's process id, goes to standard error. Each round of distlog has a new cluster, and its
variants take turns. Kafka runs afterwards, alone; all of its columns use the same warmed-up brokers.
The rows of groups run once, after the rounds.
"""

import argparse
import collections
import dataclasses
import json
import os
import pathlib
import random
import shlex
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable

import confluent_kafka

import kafka_heartbeats
import kafka_joins
import kafka_requests
from harness import checks, servers
from harness.kafka import release
from harness.measuring import NATIVE, kafka_systems
from harness.measuring.kafka_systems import System
from harness.measuring.kafkaloads import MODES, VALUE_COUNT, json_value, note, rounded

SYSTEMS = {"kafka": "Kafka, default", "kafka-sync": "Kafka, syncing", "kafka-one": "Kafka, one leader", "old": "old distlog",
           "distlog": "distlog", "followers": "distlog, `readFrom: any`"}
CPU = {"servers": "servers' CPU for one, µs", "client": "client's CPU for one, µs"}
# The titles of each row's figures.
ROWS = {
    "small-produce": {"rate": "128 B: produced a second", **CPU},
    "small-consume": {"rate": "128 B: consumed a second", **CPU},
    "json-produce": {"rate": "JSON: produced a second", **CPU, "disk": "bytes on a disk", "between": "bytes between servers"},
    "json-consume": {"rate": "JSON: consumed a second", **CPU, "received": "bytes to a consumer"},
    "single": {"p50": "one record at a time: p50, ms", "p99": "p99, ms"},
    "memory": {"resident": "memory of the largest server after these rows, MiB"},
    "txn-rate": {"rate": "128 B, a commit every 100 ms: produced a second", "interval": "measured time between commits, ms",
                 "ratio": "to the idempotent rate", "flushed": "to the idempotent rate with a flush every 100 ms"},
    "txn-end": {"write-1": "bare Produce of one record: p50, ms", "end-1": "bare EndTxn, 1 partition: p50, ms",
                "ratio-1": "to the Produce beside it", "end-100": "bare EndTxn, 100 partitions: p50, ms",
                "ratio-100": "to the Produce beside it", "all-1": "the three bare requests of a one-record transaction: p50, ms"},
    "txn-small": {"rate": "one-record transactions a second", "p50": "p50, ms", "p99": "p99, ms"},
    "failover": {"max": "no writes after kill -9, default timeouts, ms"},
    "join": {"share": "a member joins a group: it has its share after, s", "unowned": "its partitions have no owner for, s",
             "pause": "longest delay of the others' records, ms", "calm": "the same before the join, ms"},
    "join-cost": {"start-1": "servers' CPU to start a group, ms", "start-10": "at ten times the size",
                  "beat-1": "for a heartbeat of each member, ms", "beat-10": "at ten times the size",
                  "join-1": "for one more member, ms", "join-10": "at ten times the size"},
}
GROUP_ROWS = ["join", "join-cost"]
READ_FROM = "--kafka-read-from"


class Bench:
    """Runs the client, whose files are in `folder`, and collects its figures."""

    def __init__(self, options: argparse.Namespace, folder: pathlib.Path) -> None:
        self.options, self.folder = options, folder
        self.results: dict[tuple[str, str], list[dict[str, float]]] = collections.defaultdict(list)  # by system and row
        # The system's librdkafka gives only its header. The wheel's is newer, and the same on every machine.
        libraries = pathlib.Path(confluent_kafka.__file__).parents[1] / "confluent_kafka.libs"
        subprocess.run(["cc", "-O2", "-Wall", "-o", folder / "kafka_client", NATIVE / "kafka_client.c",
                        *libraries.glob("librdkafka*"), f"-Wl,-rpath,{libraries}"], check=True)
        chance = random.Random(1)
        (folder / "small").write_text("".join(chance.randbytes(64).hex() + "\n" for _ in range(VALUE_COUNT)))
        (folder / "json").write_text("".join(json_value(chance) + "\n" for _ in range(VALUE_COUNT)))

    def round(self, name: str, system: System, rows: list[str]) -> None:
        options = self.options
        for kind, count in ("small", options.small), ("json", options.json):
            if f"{kind}-produce" in rows or f"{kind}-consume" in rows:
                topic = system.create_topic(options.partitions)
                for mode in ["produce"] + ["consume"] * (options.reads if f"{kind}-consume" in rows else 0):
                    row = f"{kind}-{mode}"
                    figures = self._run(f"{name} {row}", system, mode, topic, options.partitions, count, kind)
                    if row in rows:
                        self._keep(name, row, figures)
        if "single" in rows:
            self._keep(name, "single", self._run(f"{name} single", system, "single", system.create_topic(1), 1, options.single))
        if "memory" in rows:
            self._keep(name, "memory", {"resident": system.most_resident_bytes() / 2**20})
        self._transactions(name, system, rows)
        if "join" in rows:
            note(f"{name} join")
            for figures in kafka_joins.joins(system, options.members, options.joins, options.join_rate):
                self._keep(name, "join", figures)
        if "join-cost" in rows:
            note(f"{name} join-cost")
            self._keep(name, "join-cost", kafka_heartbeats.costs(system, options.members, options.joins))
        if "failover" in rows:
            figures = self._run(f"{name} failover", system, "single", system.create_topic(1), 1, 10, kills=True)
            self._keep(name, "failover", figures)

    def print_table(self) -> None:
        names = [name for name in SYSTEMS if any(self.results[name, row] for row in ROWS)]
        print(f"librdkafka {confluent_kafka.libversion()[0]}, mutual TLS. Cores: {len(os.sched_getaffinity(0))}. "
              f"Partitions: {self.options.partitions}. Rounds: {self.options.rounds}."
              + " In brackets: the median ratio to the old distlog in the same round." * ("old" in names))
        print("\n| | " + " | ".join(SYSTEMS[name] for name in names) + " |\n|---|" + "--:|" * len(names))
        for row in self.options.rows:
            for key, title in ROWS[row].items():
                print(f"| {title} | " + " | ".join(self._cell(name, row, key) for name in names) + " |")

    def _transactions(self, name: str, system: System, rows: list[str]) -> None:
        def run(row: str, mode: str, partitions: int, count: int, commits: bool = False) -> dict[str, float]:
            return self._run(f"{name} {row}", system, mode, system.create_topic(partitions), partitions, count, commits=commits)
        if "txn-rate" in rows:
            size: tuple[int, int] = self.options.partitions, (self.options.small + 1) // 2
            flushed: float = run("txn-rate, flushes", "paced", *size)["rate"]
            found: dict[str, float] = run("txn-rate", "paced", *size, commits=True)
            plain: float = run("txn-rate, idempotent", "produce", *size)["rate"]
            self._keep(name, "txn-rate", found | {"ratio": found["rate"] / plain, "flushed": found["rate"] / flushed})
        if "txn-end" in rows:
            note(f"{name} txn-end")
            self._keep(name, "txn-end", kafka_requests.end_txn(system, self.options.transactions))
        if "txn-small" in rows:
            self._keep(name, "txn-small", run("txn-small", "single", 1, self.options.transactions, commits=True))

    def _cell(self, name: str, row: str, key: str) -> str:
        new, old = ([figures[key] for figures in self.results[side, row]] for side in (name, "old"))
        text = rounded(statistics.median(new)) if new else ""
        ratios = [value / base for value, base in zip(new, old, strict=False) if base]
        return f"{text} ({statistics.median(ratios):.2f} x)" if ratios and name in ("distlog", "followers") else text

    def _keep(self, name: str, row: str, figures: dict[str, float]) -> None:
        self.results[name, row].append(figures)
        note("  " + "; ".join(f"{title}: {rounded(figures[key])}" for key, title in ROWS[row].items()))

    def _run(self, label: str, system: System, mode: str, topic: str, partitions: int, count: int, kind: str = "small",
             kills: bool = False, commits: bool = False) -> dict[str, float]:
        settings = system.settings() | MODES[mode]
        if commits:
            # The level is for the client's last look at the ends, which may precede Kafka's markers.
            settings |= {"transactional.id": topic, "isolation.level": "read_uncommitted"}
        if (kind, mode) == ("json", "produce"):
            settings["compression.type"] = "zstd"
        command = [*release.BOUND, self.folder / "kafka_client", mode, topic, str(partitions), str(count), self.folder / kind,
                   *(f"{name}={value}" for name, value in settings.items()), *self.options.X]
        leader = system.leader(topic)
        os.sync()  # what Kafka has left unwritten must not slow the next row
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            checks.equal(client.stdout.readline(), "ready\n", "the client's first line")
            before = system.byte_counts(topic, client.pid)
            note(f"{label}: leader pid {leader.pid}, client pid {client.pid}")
            used = system.cpu_seconds()
            if kills:
                leader.kill()
            print(file=client.stdin, flush=True)
            line = client.stdout.readline()
            used, after = system.cpu_seconds() - used, system.byte_counts(topic, client.pid)
        checks.equal(client.returncode, 0, "the client's exit code")
        found = json.loads(line)
        return {"rate": count / found["seconds"], "servers": used * 1e6 / count, "client": found["client"] * 1e6 / count,
                **{key: (after[key] - before[key]) / count for key in after},
                **{key: found[key] * 1e3 for key in ("p50", "p99", "max", "interval") if key in found}}


def turns(names: list[str], rounds: int) -> list[str]:
    """Every second round is reversed, so that a machine that slows down favours nobody."""
    return [name for number in range(rounds) for name in (names[::-1] if number % 2 else names)]


def measure_distlog(bench: Bench, options: argparse.Namespace) -> None:
    for name in turns([name for name in options.systems if not name.startswith("kafka")], options.rounds):
        programs = options.old if name == "old" else pathlib.Path(servers.program("distlogd")).parent
        rows = [row for row in options.rows if row not in GROUP_ROWS]
        flags = [] if name == "old" else shlex.split(options.flags)
        if not kafka_systems.has_transactions(programs):
            rows = [row for row in rows if not row.startswith("txn-")]
        if name == "followers":
            rows, flags = [row for row in rows if row.endswith("consume")], [*flags, READ_FROM, "any"]
            if rows and READ_FROM not in subprocess.check_output([programs / "distlogd", "serve", "--help"], text=True):
                note(f"followers: skipped, because this distlogd has no {READ_FROM}")
                continue
        if rows:
            with kafka_systems.distlog(programs, bench.folder, flags, is_old=name == "old") as system:
                bench.round(name, system, rows)
    for row in GROUP_ROWS:
        if row in options.rows and "distlog" in options.systems:
            programs = pathlib.Path(servers.program("distlogd")).parent
            with kafka_systems.distlog(programs, bench.folder, shlex.split(options.flags)) as system:
                bench.round("distlog", system, [row])


def measure_kafka(bench: Bench, options: argparse.Namespace) -> None:
    names = [name for name in options.systems if name.startswith("kafka")]
    if not names:
        return
    with kafka_systems.kafka(options.kafka, bench.folder) as (system, restart):
        variants = {"kafka": system, "kafka-sync": dataclasses.replace(system, topic_settings={"flush.messages": "1"}),
                    "kafka-one": dataclasses.replace(system, has_one_leader=True)}
        rows = [row for row in options.rows if row not in ("failover", *GROUP_ROWS)]
        end, count = time.monotonic() + options.warm_up, 0
        while set(rows) - {"memory"} and time.monotonic() < end:
            bench.round("warm-up", variants[names[count % len(names)]], rows)
            system.delete_topics()
            count += 1
        for name in turns(names, options.rounds):
            bench.round(name, variants[name], [row for row in rows if name != "kafka-one" or row.startswith("json-")])
            system.delete_topics()
        if "join" in options.rows and "kafka" in names:
            bench.round("kafka", system, ["join"])
            system.delete_topics()
        # These come last, because a restarted broker is cold.
        for name in turns([name for name in names if name != "kafka-one"], options.rounds) if "failover" in options.rows else []:
            restart()
            bench.round(name, variants[name], ["failover"])


def some_of(known: Iterable[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        if unknown := set(text.split(",")) - set(known):
            raise argparse.ArgumentTypeError(f"{min(unknown)!r} is not one of {', '.join(known)}")
        return [name for name in known if name in text.split(",")]
    return parse


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--kafka", type=lambda text: release.named(["", text]), metavar="FOLDER", help="a Kafka distribution")
    add("--old", type=pathlib.Path, metavar="FOLDER", help="has an older distlogd, to which ratios refer")
    add("--systems", type=some_of(SYSTEMS), help=f"some of {','.join(SYSTEMS)} (default: all that have their folder)")
    add("--rows", type=some_of(ROWS), default=list(ROWS), help=f"some of {','.join(ROWS)} (default: all)")
    for name, default, meaning in (
            ("rounds", 3, "rounds of each system"), ("reads", 1, "how often a round reads each topic"),
            ("small", 2_000_000, "records of 128 bytes"), ("json", 500_000, "records of JSON"),
            ("transactions", 200, "transactions in txn-small, and of each size in txn-end"),
            ("members", 100, "members of a group, each with ten partitions"), ("joins", 5, "members that then join it"),
            ("join-rate", 50, "records a second during the joins"),
            ("single", 1000, "records sent one at a time"), ("partitions", 12, "partitions in the rows with rates")):
        add(f"--{name}", type=positive, default=default, metavar="N", help=f"{meaning} (default: {default})")
    add("--warm-up", type=float, default=240, metavar="SECONDS", help="Kafka first runs rounds for so long (default: 240)")
    add("--flags", default="", help="more flags for distlogd, except the old one: --flags='--name value'")
    add("-X", action="append", default=[], metavar="SETTING=VALUE", help="a setting of librdkafka; may be repeated")
    add("--folder", type=pathlib.Path, default=os.environ.get("DISTLOG_BENCH_FOLDER") or servers.REPOSITORY / "bench/data",
        help="where the data goes (default: DISTLOG_BENCH_FOLDER, or bench/data)")
    options = parser.parse_args()
    folders = {"kafka": options.kafka, "kafka-sync": options.kafka, "kafka-one": options.kafka, "old": options.old}
    options.systems = options.systems or [name for name in SYSTEMS if folders.get(name, True)]
    for name in options.systems:
        if not folders.get(name, True):
            parser.error(f"the system {name} needs --{name.partition('-')[0]}")
    if options.members > 100 or options.joins > min(24, options.members):
        parser.error("the limits of topics and groups allow 100 --members, and as many --joins, up to 24")
    if options.old and not (options.old / "distlogd").exists():
        parser.error(f"there is no distlogd in {options.old}")
    return options


def main() -> None:
    options = parse_options()
    os.environ.setdefault("DISTLOG_BIN_DIR", str(servers.REPOSITORY / ".build/release"))
    options.folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="kafka-", dir=options.folder.resolve()) as folder:
        bench = Bench(options, pathlib.Path(folder))
        measure_distlog(bench, options)
        measure_kafka(bench, options)
    bench.print_table()


if __name__ == "__main__":
    main()
