"""Makes report.md and its plots from what Benchmarks/drivers/bench.sh has measured, and prints the result.

    report.py FOLDER [--headline]     --headline: only the README's rows

Also writes manual.md: the marked blocks of docs/performance.md, to be copied there. They have no targets and no earlier versions.
"""

import collections
import csv
import json
import pathlib
import re
import statistics
import sys

import plots
from harness.measuring.ratios import CPU, RATE, Pairs
from harness.measuring.tables import table

PIPELINED = "pipelined produce, 128 B, 8 connections"
CALLERS = "produce, 128 B, 256 in flight"
ALONE = "produce, 128 B, 1 in flight"

# The workloads of other systems that correspond to our rows: (pattern for "peer,workload,bytes,concurrency", column, row).
PEER_ROWS = [
    (pattern.format(system), name, row)
    for system, name in (("nats,R3 sync-always", "JetStream"), ("nats,R3 sync-default", "JetStream, no sync"), ("valkey,stream", "Valkey"),
                         ("rabbitmq,quorum( R3)?", "RabbitMQ"), ("rabbitmq,stream( R3)?", "RabbitMQ streams, no sync"))
    for pattern, row in (
        ("{} publish async w1000,128,8", PIPELINED), ("{} publish async w1000,128,1", "pipelined produce, 128 B, 1 connection"),
        *((f"{{}} publish sync,128,{count}", f"produce, 128 B, {count} in flight") for count in (1, 64, 256)),
        ("{} consume( ordered| pull b1000)?,128,1", "consume, batches, one stream"))
] + [("etcd.*,txn of 100 puts,128,8", "etcd", PIPELINED), ("etcd.*,range linearizable b1000,128,1", "etcd", "consume, batches, one stream"),
     *((f"etcd.*,put,128,{count}", "etcd", f"produce, 128 B, {count} in flight") for count in (1, 64, 256))]

# (title, row, figure)
ROWS = [
    ("256 callers, one record a call", CALLERS, RATE),
    ("64 callers", "produce, 128 B, 64 in flight", RATE),
    ("1 caller, p50", ALONE, "p50"),
    ("pipelined produce, 8 connections", PIPELINED, RATE),
    ("pipelined produce, 1 KiB", "pipelined produce, 1 KiB, 8 connections", RATE),
    ("CPU of all servers, pipelined", PIPELINED, CPU),
    ("10,000 logs in turn", "pipelined, 10000 logs in turn", RATE),
    ("pipelined produce, 1 connection", "pipelined produce, 128 B, 1 connection", RATE),
    ("consume in batches", "consume, batches, one stream", RATE),
    ("consume, one record a message", "consume, one record a message, one stream", RATE),
    ("CPU of all servers, 256 callers", CALLERS, CPU),
    ("written to all disks, pipelined", PIPELINED, "storedBytesPerRecord"),
]
# For each figure: its format, and its name among those of other systems.
FIGURES = {RATE: ("{:,.0f}/s", "rate"), "p50": ("{:,.0f} µs", "p50"), CPU: ("{:.2f} µs", "cpu"), "storedBytesPerRecord": ("{:.0f} B", None)}
# The parts of bench.sh that write lines of the table.
PARTS = "jobs", "followers", "memory", "failover", "readers", "large-log", "groups", "http-workers", "kafka"
# The lines of the README.
HEADLINE = ("256 callers, one record a call", "1 caller, p50", "pipelined produce, 8 connections", "consume in batches",
            "64 workers of a queue, one job a call", "no acknowledgement after kill -9, median of 9")

Line = collections.namedtuple("Line", "title figure target is_reached ahead to_old", defaults=({}, ""))


class Results:
    def __init__(self, folder):
        self.folder = folder
        self.rounds = [json.loads(path.read_text()) for path in sorted(folder.glob("new-*-all.json"))]
        self.pairs = Pairs(folder)
        self.peers = collections.defaultdict(dict)  # row -> system -> figures
        self.others = []  # lines of other systems that correspond to no row
        for path in sorted(folder.glob("peer-*.csv")):
            for fields in csv.reader(line for line in path.read_text().splitlines() if not line.startswith(("#", "peer,"))):
                if len(fields) == 9:
                    self._add_peer(fields)

    def _add_peer(self, fields):
        key, figures = ",".join(fields[:4]), dict(zip(("rate", "p50", "p99", "cpu"), map(float, fields[4:])))
        for pattern, system, row in PEER_ROWS:
            if re.fullmatch(pattern, key):
                # If a system has two ways to do something, the faster one counts.
                self.peers[row][system] = max(figures, self.peers[row].get(system, figures), key=lambda each: each["rate"])
                return
        self.others.append((key, figures))

    def read(self, kind):
        """The files KIND-NUMBER.json, by number."""
        return dict(sorted((int(path.stem.split("-")[1]), json.loads(path.read_text())) for path in self.folder.glob(f"{kind}-*.json")))

    def rows(self, name):
        return [next(row for row in each["rows"] if row["name"] == name) for each in self.rounds]

    def ahead(self, row, key, ours):
        """By which factor we are better than each other system."""
        return {system: ours / figures[key] if key == "rate" else figures[key] / ours
                for system, figures in self.peers[row].items() if figures.get(key) and ours}


def compared(title, figure, ratios, ahead=None):
    """A line without a target. `ratios` are those to the other build, if one was measured."""
    spread = f" ({min(ratios):.2f} to {max(ratios):.2f})" if len(ratios) > 1 else ""
    return Line(title, figure, "", None, ahead or {}, f"{statistics.median(ratios):.2f} x{spread}" if ratios else "")


def disk_share(row):
    """A row's share of what the disk alone allows, with writes of the same size."""
    groups = row.get("groups")
    return groups["perSecond"] / groups["reference"]["groupsPerSecond"] if groups else 0


def lines(results):
    for title, name, key in ROWS:
        if name not in results.pairs.new:
            yield compared(title, "not measured", [])
            continue
        ours, (form, theirs) = results.pairs.median(name, key), FIGURES[key]
        # The CPU time of other systems includes the handshakes of their callers.
        ahead = {} if (name, key) == (CALLERS, CPU) else results.ahead(name, theirs, ours)
        yield compared(title, form.format(ours), results.pairs.ratios(name, key), ahead)
        if name == ALONE and results.read("bare"):
            limit: float = statistics.median(results.read("bare").values())
            yield Line("the machine's limit for that: a bare program", form.format(limit), "", None)
    for part in PARTS:
        path = results.folder / f"{part}.json"
        for each in path.exists() and json.loads(path.read_text()) or [[part, "not measured", "", None]]:
            yield compared(**each) if isinstance(each, dict) else Line(*each)


def leader_limit(results):
    rows = []
    for title, name, key in ROWS:
        runs = [row for row in results.pairs.new.get(name, {}).values() if row["records"] and "leaderMicrosecondsPerRecord" in row]
        if runs and key == RATE and not re.search("^consume|1 connection", name):
            leader = statistics.median(row["leaderMicrosecondsPerRecord"] for row in runs)
            thread = statistics.median(1e6 * row["serverBusiestThread"] / row[RATE] for row in runs)
            stored = statistics.median(row["storedBytesPerRecord"] for row in runs) / 3
            rows.append([title, f"{leader:.2f} µs", f"{thread:.2f} µs", f"{float(f'{1e6 / thread:.2g}'):,.0f}/s", f"{stored / thread:,.0f} MB/s"])
    return table(["Load", "leader's CPU a record", "busiest thread", "calculated limit", "to each disk at that rate"], rows, {0})


def other_systems(found):
    return [system for system in dict.fromkeys(system for _, system, _ in PEER_ROWS) if any(system in each.ahead for each in found)]


def factors(line, systems):
    return [f"{line.ahead[system]:.1f} x" if system in line.ahead else "" for system in systems]


def headline(results):
    return (f"Three servers on {results.rounds[0]['cores']} cores acknowledge {results.pairs.median(PIPELINED, RATE):,.0f} records a second, "
            f"or {results.pairs.median(CALLERS, RATE):,.0f} with one record a call, each synced on a majority")


def manual(results):
    """The marked blocks of docs/performance.md."""
    found = list(lines(results))
    parts = ["<!-- results of make bench -->", f"{headline(results)}.",
             table(["Three servers", "distlog"], [[each.title, each.figure] for each in found], {0})]
    if systems := other_systems(found):
        rows = [[each.title, each.figure, *factors(each, systems)] for each in found if each.ahead]
        parts += ["A figure such as 4.8 x says how many times better distlog is than the system in that column. Below 1, that system is better.",
                  table(["Three servers", "distlog", *systems], rows, {0})]
    parts += ["<!-- end of results -->", "<!-- limits of make bench -->", leader_limit(results), "<!-- end of limits -->"]
    return "\n\n".join(parts) + "\n"


def summary(results):
    found = list(lines(results))
    systems = other_systems(found)
    sentence = (
        f"{headline(results)}; "
        f"{sum(bool(each.is_reached) for each in found)} of {sum(each.is_reached is not None for each in found)} targets are reached.")
    rows = [[each.title, each.figure, each.to_old, *factors(each, systems),
             each.target, {True: "yes", False: "no", None: ""}[each.is_reached]] for each in found]
    note = f"Medians of {len(results.rounds)} rounds, and the range of their ratios to AGAINST; records have 128 bytes; CPU and disk are for one record."
    if systems:
        note += "\nA factor under another system says how many times better distlog is; each was measured once between the rounds."
    head = ["Three servers", "distlog", "to AGAINST", *systems, "target", "reached"]
    return "\n\n".join([sentence, table(head, rows, left={0, len(head) - 2, len(head) - 1}), note])


def short_summary(results):
    found = [each for each in lines(results) if each.title in HEADLINE]
    systems = other_systems(found)
    note = f"Medians of {len(results.rounds)} rounds; records have 128 bytes, and connections use mutual TLS."
    if systems:
        note += "\nA factor under another system says how many times better distlog is."
    rows = [[each.title, each.figure, *factors(each, systems)] for each in found]
    return "\n\n".join([f"{headline(results)}.", table(["Three servers", "distlog", *systems], rows, {0}), note])


def latency(row):
    times = row.get("latencyMicroseconds")
    return f"{times['p50'] / 1000:.2f} / {times['p99'] / 1000:.2f}" if times else ""


def references(results):
    alone = {row["name"]: row for row in json.loads((results.folder / "one-server.json").read_text())["rows"]}
    rows = []
    for name in (row["name"] for row in results.rounds[0]["rows"]):
        runs = sorted(results.rows(name), key=lambda row: row["recordsPerSecond"])
        middle = runs[len(runs) // 2]
        groups = middle.get("groups")
        disk = f"{100 * disk_share(middle):.0f} % of {groups['reference']['groupsPerSecond']:,.0f}/s, {groups['meanBytes'] / 1024:,.1f} KiB" if groups else ""
        rows.append([name, f"{runs[0]['recordsPerSecond']:,.0f} to {runs[-1]['recordsPerSecond']:,.0f}", latency(middle),
                     f"{middle['serverMicrosecondsPerRecord']:.2f}", disk, f"{alone.pop(name)['recordsPerSecond']:,.0f}"])
    ours = table(["Three servers", "records/s in the rounds", "p50 / p99, ms", "CPU, µs", "writes, of the disk alone", "one server, records/s"], rows, {0})
    rows = [[f"distlog, {name}", f"{row['recordsPerSecond']:,.0f}", latency(row), f"{row['serverMicrosecondsPerRecord']:.2f}"] for name, row in alone.items()]
    theirs = [(f"{system}, {name}", figures) for name, systems in results.peers.items() for system, figures in systems.items()]
    rows += [[name, f"{each['rate']:,.0f}", f"{each['p50'] / 1000:.2f} / {each['p99'] / 1000:.2f}" if each["p50"] else "", f"{each['cpu']:.0f}"]
             for name, each in sorted(theirs, key=lambda pair: pair[0]) + results.others]
    return ours, table(["Reference", "records/s", "p50 / p99, ms", "CPU, µs"], rows, {0})


def charts(results):
    sizes, reads = results.read("size"), results.read("read")
    # Above the rate that the servers hold, latency only says how long the run was.
    rates = {rate: run for rate, run in results.read("rate").items() if not run["backlogRecords"]}
    if not rates:
        raise SystemExit("the servers did not keep up with any rate; was the machine busy?")
    yield "rate", plots.chart(
        "Latency against rate: open loop, 128 B, three servers", "records a second", "milliseconds",
        {name: [(run["recordsPerSecond"], run["latencyMilliseconds"][name.replace(".", "")]) for run in rates.values()]
         for name in ("p99.9", "p99", "p50")})
    yield "percentiles", plots.chart(
        "Latency by percentile, from the time at which a record was due", "percentile", "milliseconds",
        {f"{plots.short(rate)} records/s": [(100 / (100 - point["percentile"]), point["milliseconds"])
                                            for point in run["latencyCurve"] if point["percentile"] <= 99.9]
         for rate, run in reversed(rates.items())},
        marks=[(1, "0"), (2, "50"), (10, "90"), (100, "99"), (1000, "99.9")])
    cpu = {int(size): float(after) - float(before) for size, before, after in csv.reader((results.folder / "sizes.csv").read_text().splitlines())}
    for size, run in sizes.items():
        if reads[size]["verified"]["checked"] != run["records"]:
            raise SystemExit(f"{run['records']} records of {size} bytes were acknowledged, but the log has {reads[size]['verified']['checked']}")
    yield "size", plots.chart(
        "CPU for one record against its size: batches, three servers", "bytes of a record", "microseconds of CPU",
        {"all three servers": [(size, cpu[size] * 1e6 / run["records"]) for size, run in sizes.items()],
         "producer": [(size, run["clientMicrosecondsPerRecord"]) for size, run in sizes.items()],
         "consumer": [(size, run["clientMicrosecondsPerRecord"]) for size, run in reads.items()]},
        marks=[(size, f"{size >> 10} KiB" if size >> 10 else str(size)) for size in sizes])


def main():
    folder = pathlib.Path(sys.argv[1])
    results = Results(folder)
    is_short = "--headline" in sys.argv[2:]
    if not results.rounds:
        raise SystemExit(f"{folder} has no rates: run the part {'round-1' if is_short else 'pair-1'}")
    first = short_summary(results) if is_short else summary(results)
    print(f"\n{first}\nThe report, with plots: {folder / 'report.md'}")
    parts = ["# Results", first]
    if not is_short:
        (folder / "manual.md").write_text(manual(results))
        parts += ["## The limit of one leader", leader_limit(results), "## References of the same run"]
    try:
        if (folder / "one-server.json").exists():
            parts += references(results)
        for name, picture in charts(results) if results.read("rate") else []:
            (folder / f"bench-{name}.svg").write_text(picture)
            parts.append(f"![{re.search('<title>(.*?)</title>', picture)[1]}](bench-{name}.svg)")
    finally:
        (folder / "report.md").write_text("\n\n".join(parts) + "\n")


if __name__ == "__main__":
    main()
