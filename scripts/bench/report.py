"""Makes report.md and its plots from what scripts/bench.sh has measured, and prints the result.

    report.py FOLDER
"""

import collections
import csv
import json
import pathlib
import re
import statistics
import sys

import plots

PIPELINED = "pipelined produce, 128 B, 8 connections"
CALLERS = "produce, 128 B, 256 in flight"
ALONE = "produce, 128 B, 1 in flight"

# The workloads of other systems that correspond to our rows: (pattern for "peer,workload,bytes,concurrency", column, row).
PEER_ROWS = [
    (pattern.format(system), name, row)
    for system, name in (("nats,R3 sync-always", "JetStream"), ("nats,R3 sync-default", "JetStream, no sync"), ("rabbitmq,quorum( R3)?", "RabbitMQ"))
    for pattern, row in (
        ("{} publish async w1000,128,8", PIPELINED), ("{} publish async w1000,128,1", "pipelined produce, 128 B, 1 connection"),
        *((f"{{}} publish sync,128,{count}", f"produce, 128 B, {count} in flight") for count in (1, 64, 256)),
        ("{} consume( ordered| pull b1000)?,128,1", "consume, batches, one stream"))
] + [("etcd.*,txn of 100 puts,128,8", "etcd", PIPELINED), ("etcd.*,range linearizable b1000,128,1", "etcd", "consume, batches, one stream"),
     *((f"etcd.*,put,128,{count}", "etcd", f"produce, 128 B, {count} in flight") for count in (1, 64, 256))]

# Rates: (title, row, target in records a second, factors by which we want to be ahead of other systems).
RATES = [
    ("pipelined produce, 8 connections", PIPELINED, 1_000_000, {"JetStream": 10, "JetStream, no sync": 6}),
    ("pipelined produce, 1 connection", "pipelined produce, 128 B, 1 connection", 600_000, {"JetStream": 8, "JetStream, no sync": 4}),
    ("pipelined produce, 1 KiB", "pipelined produce, 1 KiB, 8 connections", 250_000, {}),
    ("256 callers, one record a call", CALLERS, 150_000, {"JetStream": 5, "etcd": 20}),
    ("64 callers", "produce, 128 B, 64 in flight", 80_000, {"JetStream": 5}),
    ("consume in batches", "consume, batches, one stream", 10_000_000, {"JetStream": 20}),
    ("consume, one record a message", "consume, one record a message, one stream", 1_000_000, {}),
]

Line = collections.namedtuple("Line", "title figure target is_reached ahead")


class Results:
    def __init__(self, folder):
        self.folder = folder
        self.rounds = list(self.read("round").values())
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

    def median(self, name, *keys):
        values = self.rows(name)
        for key in keys:
            values = [value[key] for value in values]
        return statistics.median(values)

    def ahead(self, row, key, ours):
        """By which factor we are better than each other system."""
        return {system: ours / figures[key] if key == "rate" else figures[key] / ours
                for system, figures in self.peers[row].items() if figures[key] > 0}


def line(title, figure, target, is_reached, ahead=None, factors=None):
    """If the systems that a target names were measured, the factors decide. Otherwise the figure does."""
    if factors and factors.keys() <= ahead.keys():
        target = " and ".join(f"{factor} x {system}" for system, factor in factors.items())
        is_reached = all(ahead[system] >= factor for system, factor in factors.items())
    return Line(title, figure, target, is_reached, ahead or {})


def disk_share(row):
    """A row's share of what the disk alone allows, with writes of the same size."""
    groups = row.get("groups")
    return groups["perSecond"] / groups["reference"]["groupsPerSecond"] if groups else 0


def lines(results):
    for title, name, target, factors in RATES:
        rate, share = results.median(name, "recordsPerSecond"), statistics.median(map(disk_share, results.rows(name)))
        wanted = f"{target:,}/s" + (" or 80 % of the disk" if share else "")
        yield line(title, f"{rate:,.0f}/s", wanted, rate >= target or share >= 0.8, results.ahead(name, "rate", rate), factors)
    p50, p99 = (results.median(ALONE, "latencyMicroseconds", key) for key in ("p50", "p99"))
    most = results.median(ALONE, "groups", "reference", "p50Microseconds") + 200
    yield line("1 caller, p50", f"{p50 / 1000:.2f} ms", f"{most / 1000:.2f} ms: a sync and 0.2 ms", p50 <= most and p99 <= 3 * most,
               results.ahead(ALONE, "p50", p50), {"JetStream": 2, "etcd": 2})
    cpu = results.median(PIPELINED, "serverMicrosecondsPerRecord")
    yield line("CPU of all servers, pipelined", f"{cpu:.2f} µs", "1.2 µs", cpu < 1.2, results.ahead(PIPELINED, "cpu", cpu), {"JetStream": 12})
    stored = results.median(PIPELINED, "storedBytesPerRecord")
    yield line("written to all disks, pipelined", f"{stored:.0f} B", "480 B", stored < 480)
    rate = 1e6 / results.median(CALLERS, "serverMicrosecondsPerRecord")
    yield line("acknowledgements for each core of the servers, 256 callers", f"{rate:,.0f}/s", "75,000/s", rate >= 75_000)
    for name in "targets.json", "groups.json":
        yield from (line(*each) for each in json.loads((results.folder / name).read_text()))


def table(head, rows, left):
    """A Markdown table that is also readable as text. The columns in `left` are aligned to the left."""
    widths = [max(3, *map(len, column)) for column in zip(head, *rows)]

    def text(cells):
        return "| " + " | ".join(
            cell.ljust(width) if place in left else cell.rjust(width) for place, (cell, width) in enumerate(zip(cells, widths))) + " |"
    rule = ["-" * width if place in left else "-" * (width - 1) + ":" for place, width in enumerate(widths)]
    return "\n".join(map(text, [head, rule, *rows]))


def summary(results):
    found = list(lines(results))
    systems = [system for system in dict.fromkeys(system for _, system, _ in PEER_ROWS) if any(system in each.ahead for each in found)]
    # Only systems that sync before they acknowledge.
    synced = {system: factor for system, factor in found[0].ahead.items() if system != "JetStream, no sync"}
    best = min(synced, key=synced.get, default=None)
    sentence = (
        f"Three servers on {results.rounds[0]['cores']} cores acknowledge {results.median(PIPELINED, 'recordsPerSecond'):,.0f} records a second, "
        f"each synced on a majority{f', {synced[best]:.1f} times as many as {best}' if best else ''}; "
        f"writes go on {next(each.figure for each in found if each.title.startswith('no acknowledgement'))} after the leader is killed; "
        f"{sum(bool(each.is_reached) for each in found)} of {sum(each.is_reached is not None for each in found)} targets are reached.")
    rows = [[each.title, each.figure, *(f"{each.ahead[system]:.1f} x" if system in each.ahead else "" for system in systems),
             each.target, {True: "yes", False: "no", None: "not compared"}[each.is_reached]] for each in found]
    note = f"Medians of {len(results.rounds)} rounds; records have 128 bytes; CPU and disk are for one record."
    if systems:
        note += "\nA factor says how many times better distlog is than that system, which was measured once between them."
    head = ["Three servers", "distlog", *systems, "target", "reached"]
    return "\n\n".join([sentence, table(head, rows, left={0, len(head) - 2, len(head) - 1}), note])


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
    first, pictures = summary(results), []
    for name, picture in charts(results):
        (folder / f"bench-{name}.svg").write_text(picture)
        pictures.append(f"![{re.search('<title>(.*?)</title>', picture)[1]}](bench-{name}.svg)")
    when = f"Measured on {results.rounds[0]['startedAt'][:10]}."
    (folder / "report.md").write_text("\n\n".join(["# Results", first, when, *pictures, "## References of the same run", *references(results)]) + "\n")
    print(f"\n{first}\nEvery record was read back. Plots and references: {folder / 'report.md'}")


if __name__ == "__main__":
    main()
