"""Prints the work for one write, from the profiles of Benchmarks/drivers/counts.sh.

    counts.py FOLDER LOAD...
"""

import collections
import pathlib
import re
import sys

from harness.measuring.profiles import count_calls
from harness.measuring.tables import table

# The functions whose calls are counted. Swift's names are mangled; the second is PeerLink.send.
CALLS: dict[str, str] = {"wake-ups": r"(sem_post|eventfd_write)\b.*", "messages": r"\$s\w+Runner8PeerLinkC4send_6traces\w*tF"}
COLUMNS: list[str] = ["instructions", "system calls", *CALLS]
# The weights of the three profiles, the leader's first.
SERVERS: dict[str, list[float]] = {"leader": [1, 0, 0], "follower": [0, 0.5, 0.5], "all three": [1, 1, 1]}


def read_profile(path: pathlib.Path) -> dict[str, int]:
    text: str = path.read_text()
    calls: collections.Counter[str] = count_calls(text)
    counts: dict[str, int] = dict(zip(COLUMNS, map(int, re.findall(r"^summary: (\d+) (\d+)", text, re.M)[0]), strict=False))
    # Only under callgrind is reading a clock a system call.
    counts["system calls"] -= calls["clock_gettime"]
    for column, pattern in CALLS.items():
        counts[column] = sum(count for name, count in calls.items() if re.fullmatch(pattern, name))
        if not counts[column]:
            raise SystemExit(f"{path} shows no {column}: no function that matches {pattern} was called")
    return counts


def read_run(stem: str) -> dict[tuple[str, str], float]:
    """The counts for one write, by server and column."""
    writes: int = int(pathlib.Path(f"{stem}.writes").read_text())
    if not writes:
        raise SystemExit(f"{stem}: nothing was written; raise DISTLOG_BENCH_SECONDS")
    profiles: list[dict[str, int]] = [read_profile(pathlib.Path(f"{stem}.{place}")) for place in range(3)]
    return {(server, column): sum(weight * each[column] for weight, each in zip(weights, profiles, strict=True)) / writes
            for server, weights in SERVERS.items() for column in COLUMNS}


def rows(folder: pathlib.Path, load: str) -> list[list[str]]:
    new, old = ([read_run(str(path.with_suffix(""))) for path in folder.glob(f"{build}-{load}-?.writes")]
                for build in ("new", "old"))

    def cell(key: tuple[str, str]) -> str:
        mean: float = (new[0][key] + new[1][key]) / 2
        ratio: str = f" ({2 * mean / (old[0][key] + old[1][key]):.2f} x)" if old else ""
        return (f"{mean:,.0f}" if mean >= 100 else f"{mean:.3g}") + ratio
    return [[load, server, *(cell((server, column)) for column in COLUMNS),
             f"{100 * abs(new[0][server, COLUMNS[0]] / new[1][server, COLUMNS[0]] - 1):.1f} %"] for server in SERVERS]


if __name__ == "__main__":
    print(table(["For one write or job", "server", *COLUMNS, "instructions of two runs differ by"],
                [row for load in sys.argv[2:] for row in rows(pathlib.Path(sys.argv[1]), load)], {0, 1}))
