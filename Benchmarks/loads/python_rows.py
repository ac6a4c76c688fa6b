"""Measures the CPU time of Python processes that use one server: this library, that of a release, and Dramatiq and Celery on a
Valkey that syncs each write. Each round runs all loads in turn, and a figure is the median of the rounds.
"""

import argparse
import collections
import contextlib
import os
import pathlib
import re
import signal
import socket
import statistics
import subprocess
import sys
from collections.abc import Iterator

from harness import checks, clusters, servers
from harness.clients import pythonprograms

# A writer, and the readers of what it has written.
Series = collections.namedtuple("Series", "titles steps count size")
JOBS: Series = Series(("add a job", "run an empty job, concurrency 8"), ("add", "work"), 3000, 0)
RECORDS: list[Series] = [
    Series((f"a producer, {name}", f"a consumer, {name}", f"a group, {name}"), ("producer", "consumer", "group"), count, size)
    for name, count, size in (("128 B", 100_000, 128), ("100 KiB", 2000, 100 << 10))]
PEERS: list[str] = ["dramatiq==2.2.1", "celery==5.7.0", "redis==8.2.1", "packaging==26.2"]  # Celery does not declare the last
LOADS: pathlib.Path = pathlib.Path(__file__).with_name("python_loads.py")


def peers_python() -> str:
    """An environment of their own, so that the tests need not install them."""
    folder: pathlib.Path = servers.REPOSITORY / ".tools/python-peers"
    if not (folder / "bin/pip").exists():
        subprocess.run([sys.executable, "-m", "venv", folder], check=True)
    subprocess.run([folder / "bin/pip", "install", "--quiet", "--disable-pip-version-check", *PEERS], check=True)
    return str(folder / "bin/python")


def released_library(version: str, folder: pathlib.Path) -> str:
    versions: str = (servers.REPOSITORY / "scripts/versions.txt").read_text()
    if not (found := re.search(rf"^{re.escape(version)} +(\w+)", versions, re.M)):
        raise SystemExit(f"scripts/versions.txt has no version {version}")
    archive: bytes = subprocess.check_output(["git", "archive", f"{found[1]}:Sources/Client/Python"], cwd=servers.REPOSITORY)
    folder.mkdir()
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    return str(folder)


@contextlib.contextmanager
def valkey(folder: pathlib.Path) -> Iterator[str]:
    """Yields its URL."""
    def listens() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0
    program: str = subprocess.check_output(
        [servers.REPOSITORY / "scripts/test/conda-program.sh", "valkey-server", "valkey-server=9.1"], text=True).strip()
    port: int = clusters.free_ports(1)[0]
    with subprocess.Popen([program, "--bind", "127.0.0.1", "--port", str(port), "--dir", folder, "--save", "",
                           "--appendonly", "yes", "--appendfsync", "always"], stdout=subprocess.DEVNULL) as process:
        try:
            checks.within(10, listens, "Valkey listens")
            yield f"redis://127.0.0.1:{port}"
        finally:
            process.kill()


def measure(python: str, load: str, count: int, size: int, variables: dict[str, str]) -> float:
    """The CPU time for one record or job, in µs."""
    with subprocess.Popen([python, LOADS, load, str(count), str(size)], env=variables, stdout=subprocess.PIPE, text=True,
                          start_new_session=True) as process:
        try:
            marks: list[list[str]] = [process.stdout.readline().split() for _ in range(2)]
            checks.true(all(mark[:1] == ["mark"] for mark in marks), f"{load} has printed {marks}")
            if not load.endswith(".work"):
                checks.equal(process.wait(), 0, f"the exit code of {load}")
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
    first, last = marks
    return (float(last[2]) - float(first[2])) / (int(last[1]) - int(first[1])) * 1e6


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
    parser.add_argument("--release", default="1.4.0", help="the version to compare with")
    options: argparse.Namespace = parser.parse_args()
    figures: dict[str, dict[str, list[float]]] = collections.defaultdict(lambda: collections.defaultdict(list))
    with servers.Workspace() as workspace, valkey(workspace.path) as url:
        server: servers.Server = workspace.server().start()
        peers: str = peers_python()
        released: str = released_library(options.release, workspace.path / "released")
        # The Python, the library and the further variables of each.
        columns: dict[str, tuple[str, str, dict[str, str]]] = {
            "distlog": (sys.executable, "distlog", {}),
            "with asyncio": (sys.executable, "asyncio", {}),
            f"distlog {options.release}": (sys.executable, "distlog", {"PYTHONPATH": released}),
            "Dramatiq": (peers, "dramatiq", {"VALKEY": url}),
            "Celery": (peers, "celery", {"VALKEY": url, "C_FORCE_ROOT": "1", "PYTHONWARNINGS": "ignore"})}
        runs = [(series, column) for series in (JOBS, *RECORDS) for column, (_, library, _) in columns.items()
                if series is JOBS or library == "distlog"]
        for number, (series, column) in enumerate(runs * options.rounds):
            python, library, further = columns[column]
            variables: dict[str, str] = pythonprograms.environment(server, f"load-{number}", **further)
            count: int = max(round(series.count * options.scale), 40)
            for title, step in zip(series.titles, series.steps, strict=True):
                figures[title][column].append(measure(python, f"{library}.{step}", count, series.size, variables))
                print(f"{title}, {column}: {figures[title][column][-1]:.1f} µs", file=sys.stderr, flush=True)
        show(figures, list(columns))


if __name__ == "__main__":
    main()
