"""The queues' rows for Celery: the CPU time of a worker and its 8 children for an empty task with `acks_late`, on three servers
and on a Valkey that syncs each write. The brokers take turns, and a figure is the median of the rounds.
"""

import argparse
import os
import pathlib
import statistics
import sys
from typing import NamedTuple

from harness import clusters, servers
from harness.clients import pythonprograms
from harness.measuring.pythonloads import measure, peers_python, valkey


class Row(NamedTuple):
    name: str
    target: float
    settings: str  # a configuration module of Celery


ROWS: list[Row] = [
    Row("a task", 0.6, ""),
    Row("a task with events and a stored result", 0.8, """
import os
worker_send_task_events = True
result_backend = os.environ.get("VALKEY") or f"distlog.celery.backend:Backend+distlog://?prefix={os.environ['DISTLOG_LOG']}-"
"""),
]


def configured(folder: pathlib.Path, module: str, row: Row) -> dict[str, str]:
    """The variables that give a load the row's settings."""
    (folder / f"{module}.py").write_text(row.settings)
    return {"CELERY_CONFIG_MODULE": module, "PYTHONPATH": os.pathsep.join([str(folder), str(pythonprograms.LIBRARY)]),
            "C_FORCE_ROOT": "1", "PYTHONWARNINGS": "ignore"}


def main() -> None:
    parser: argparse.ArgumentParser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--tasks", type=int, default=3000, help="in each round")
    options: argparse.Namespace = parser.parse_args()
    if options.rounds < 1 or options.tasks < 40:
        parser.error("--rounds must be at least 1, and --tasks at least 40")
    print("| Row | Figure | Target | To the target |\n|---|--:|--:|--:|")
    with servers.Workspace() as workspace, valkey(workspace.path) as url:
        cluster: clusters.Cluster = clusters.Cluster(workspace, flags=clusters.CALM).start().await_followers()
        brokers: list[tuple[str, str, dict[str, str]]] = [("distlog", sys.executable, {}),
                                                          ("Valkey", peers_python(), {"VALKEY": url})]
        for place, row in enumerate(ROWS):
            figures: dict[str, list[float]] = {"distlog": [], "Valkey": []}
            settings: dict[str, str] = configured(workspace.path, f"row_{place}", row)
            for number, (broker, python, further) in enumerate(brokers * options.rounds):
                variables: dict[str, str] = pythonprograms.environment(cluster.leader(), f"load-{place}-{number}")
                variables |= settings | further
                measure(python, "celery.add", options.tasks, 0, variables)
                figures[broker].append(measure(python, "celery.work", options.tasks, 0, variables))
                print(f"{row.name}, {broker}: {figures[broker][-1]:.0f} µs", file=sys.stderr, flush=True)
            own, peer = map(statistics.median, figures.values())
            print(f"| a Celery worker's CPU for {row.name}, to that on Valkey | {own:,.0f} µs and {peer:,.0f} µs, "
                  f"{own / peer:.2f} x | at most {row.target:g} | {own / peer / row.target:.2f}: "
                  f"{'reached' if own <= row.target * peer else '**missed**'} |", flush=True)


if __name__ == "__main__":
    main()
