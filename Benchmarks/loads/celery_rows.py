"""The queues' row for Celery: the CPU time of a worker and its 8 children for an empty task with `acks_late`, on three servers
and on a Valkey that syncs each write. The brokers take turns, and a figure is the median of the rounds.
"""

import argparse
import statistics
import sys

from harness import clusters, servers
from harness.clients import pythonprograms
from harness.measuring.pythonloads import measure, peers_python, valkey

TARGET: float = 0.8


def main() -> None:
    parser: argparse.ArgumentParser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--tasks", type=int, default=3000, help="in each round")
    options: argparse.Namespace = parser.parse_args()
    if options.rounds < 1 or options.tasks < 40:
        parser.error("--rounds must be at least 1, and --tasks at least 40")
    figures: dict[str, list[float]] = {"distlog": [], "Valkey": []}
    with servers.Workspace() as workspace, valkey(workspace.path) as url:
        cluster: clusters.Cluster = clusters.Cluster(workspace, flags=clusters.CALM).start().await_followers()
        brokers: list[tuple[str, str, dict[str, str]]] = [("distlog", sys.executable, {}),
                                                          ("Valkey", peers_python(), {"VALKEY": url})]
        for number, (broker, python, further) in enumerate(brokers * options.rounds):
            variables: dict[str, str] = pythonprograms.environment(
                cluster.leader(), f"load-{number}", C_FORCE_ROOT="1", PYTHONWARNINGS="ignore", **further)
            measure(python, "celery.add", options.tasks, 0, variables)
            figures[broker].append(measure(python, "celery.work", options.tasks, 0, variables))
            print(f"{broker}: {figures[broker][-1]:.0f} µs", file=sys.stderr, flush=True)
    own, peer = map(statistics.median, figures.values())
    print("| Row | Figure | Target | To the target |\n|---|--:|--:|--:|")
    print(f"| a Celery worker's CPU for a task, to that on Valkey | {own:,.0f} µs and {peer:,.0f} µs, {own / peer:.2f} x "
          f"| at most {TARGET:g} | {own / peer / TARGET:.2f}: {'reached' if own <= TARGET * peer else '**missed**'} |")


if __name__ == "__main__":
    main()
