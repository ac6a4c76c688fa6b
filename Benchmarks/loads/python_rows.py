"""Measures the CPU time of Python processes that use one server: this library and confluent-kafka; and
Dramatiq and Celery on a Valkey that syncs each write. Each round runs all loads in turn,
and a figure is the median of the rounds.
"""

import argparse
import collections
import json
import os
import pathlib
import re
import statistics
import subprocess
import sys

from harness import clusters, servers
from harness.clients import pythonprograms
from harness.kafka import kafkas
from harness.measuring.pythonloads import measure, peers_python, valkey

# A writer, and the readers of what it has written.
Series = collections.namedtuple("Series", "titles steps count size")
JOBS: Series = Series(("add a job", "run an empty job, concurrency 8"), ("add", "work"), 3000, 0)
RECORDS: list[Series] = [
    Series((f"a producer, {name}", f"a consumer, {name}", f"a group, {name}"), ("producer", "consumer", "group"), count, size)
    for name, count, size in (("128 B", 100_000, 128), ("100 KiB", 2000, 100 << 10))]
# The statement for this library, and that for confluent-kafka.
IMPORTS: dict[str, tuple[str, str]] = {
    "the import": ("import distlog", "import confluent_kafka"),
    "the import, and the first use of a name": ("from distlog import Client", "from confluent_kafka import Producer")}


def released_library(version: str, folder: pathlib.Path) -> str:
    versions: str = (servers.REPOSITORY / "scripts/versions.txt").read_text()
    if not (found := re.search(rf"^{re.escape(version)} +(\w+)", versions, re.M)):
        raise SystemExit(f"scripts/versions.txt has no version {version}")
    archive: bytes = subprocess.check_output(["git", "archive", f"{found[1]}:Sources/Client/Python"], cwd=servers.REPOSITORY)
    folder.mkdir()
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    return str(folder)


def import_time(statement: str, variables: dict[str, str], cache: pathlib.Path) -> float:
    """In µs, without Python's own start. The first run compiles the modules, as pip does."""
    program: str = f"import time; began = time.process_time(); {statement}; print(time.process_time() - began)"
    cached: dict[str, str] = {**variables, "PYTHONDONTWRITEBYTECODE": "", "PYTHONPYCACHEPREFIX": os.fspath(cache)}
    return min(float(subprocess.check_output([sys.executable, "-c", program], env=cached)) for _ in range(3)) * 1e6


def server_figures(server: servers.Server, count: int, variables: dict[str, str]) -> dict[str, float]:
    """What it costs the server that a cursor's loop or a group's handler takes 3 ms for each record."""
    def note(number: int) -> None:
        marks.append((number, server.cpu_seconds(), clusters.applied_index(server)))
    marks: list[tuple[int, float, int]] = []
    figures: dict[str, float] = {}
    measure(sys.executable, "distlog.producer", count, 128, variables)
    for reader in ("cursor", "group"):
        measure(sys.executable, f"distlog.slow_{reader}", count, 128, variables, note)
        records, seconds, commits = (last - first for first, last in zip(*marks[-2:], strict=True))
        figures[f"the server's CPU, a {reader} at 3 ms"] = seconds / records * 1e6
        figures[f"its commits for 1,000 records, a {reader} at 3 ms"] = commits / records * 1000
    return figures


def show(figures: dict[str, dict[str, list[float]]], columns: list[str]) -> None:
    print(f"| CPU of the Python process, µs | {' | '.join(columns)} |\n|---|{'--:|' * len(columns)}")
    for title, row in figures.items():
        medians: list[float | None] = [statistics.median(row[column]) if column in row else None for column in columns]
        cells: list[str] = ["" if each is None else f"{each:,.{int(each < 100)}f}" for each in medians]
        print(f"| {title} | {' | '.join(cells)} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=float, default=1, help="multiplies the numbers of jobs and records")
    parser.add_argument("--release", help="a version of scripts/versions.txt whose library is measured, too")
    options: argparse.Namespace = parser.parse_args()
    figures: dict[str, dict[str, list[float]]] = collections.defaultdict(lambda: collections.defaultdict(list))
    with servers.Workspace() as workspace, valkey(workspace.path) as url:
        cluster: kafkas.Cluster = kafkas.cluster(workspace, count=1)
        server: servers.Server = cluster.nodes[0]
        peers: str = peers_python()
        # The Python, the library and the further variables of each.
        columns: dict[str, tuple[str, str, dict[str, str]]] = {
            "distlog": (sys.executable, "distlog", {}),
            "with asyncio": (sys.executable, "asyncio", {}),
            "confluent-kafka": (sys.executable, "kafka", {"KAFKA": json.dumps(cluster.librdkafka())}),
            "Dramatiq": (peers, "dramatiq", {"VALKEY": url}),
            "Celery": (peers, "celery", {"VALKEY": url, "C_FORCE_ROOT": "1", "PYTHONWARNINGS": "ignore"})}
        if options.release:
            released: str = released_library(options.release, workspace.path / "released")
            columns[f"distlog {options.release}"] = (sys.executable, "distlog", {"PYTHONPATH": released})
        runs = [(series, column) for series in (JOBS, *RECORDS) for column, (_, library, _) in columns.items()
                if (library != "kafka" if series is JOBS else library in ("distlog", "kafka"))]
        for number, (series, column) in enumerate(runs * options.rounds):
            python, library, further = columns[column]
            variables: dict[str, str] = pythonprograms.environment(server, f"load-{number}", **further)
            count: int = max(round(series.count * options.scale), 40)
            if library == "kafka":
                cluster.create(variables["DISTLOG_LOG"])
            for title, step in zip(series.titles, series.steps, strict=True):
                if (library, step) == ("kafka", "group"):  # its consumer is a member of a group
                    continue
                figures[title][column].append(measure(python, f"{library}.{step}", count, series.size, variables))
                print(f"{title}, {column}: {figures[title][column][-1]:.1f} µs", file=sys.stderr, flush=True)
        for number, column in enumerate([each for each in columns if each.startswith("distlog")] * options.rounds):
            variables = pythonprograms.environment(server, f"slow-{number}", **columns[column][2])
            for title, figure in server_figures(server, max(round(1500 * options.scale), 40), variables).items():
                figures[title][column].append(figure)
        for column, (_, library, further) in columns.items():
            for title, statements in IMPORTS.items() if library in ("distlog", "kafka") else ():
                variables = pythonprograms.environment(server, "default", **further)
                figures[title][column] = [import_time(statements[library == "kafka"], variables, workspace.path / "compiled")
                                          for _ in range(options.rounds)]
        show(figures, list(columns))


if __name__ == "__main__":
    main()
