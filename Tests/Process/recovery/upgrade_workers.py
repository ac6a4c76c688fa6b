"""A rolling upgrade from the previous release, back, and again, while workers of consumer groups and of queues work.

    upgrade_workers.py [--old FOLDER]

A group and a queue have busy workers of the Python library. Two more of each have a worker over HTTP, which is in the middle
of a batch during each step.
"""

# more:

import pathlib
import sys

from harness import checks, servers
from harness.clients import pythonlibrary
from harness.kafka import kafkas
from harness.upgrades import rolling
from harness.upgrades.background import Background
from harness.upgrades.releases import run_checks, use_programs
from harness.upgrades.workers import HTTPWorker, LibraryWorkers
from harness.upgrades.worksources import GroupSource, QueueSource

check = checks.Checks()
RULES = "p, root, *, group\np, root, *, work"


@check
def each_record_and_job_is_finished_once_and_keys_stay_in_order(old: pathlib.Path, new: pathlib.Path) -> None:
    use_programs(old)
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, rules=RULES, elections=True)
        with Background() as background:
            background.enter_context(pythonlibrary.warnings())  # hides those about the planned failures
            client = background.enter_context(pythonlibrary.client(cluster, timeout=2 * checks.HANG))
            loads: list[rolling.Clients] = []
            for name, kind in ("group", GroupSource), ("queue", QueueSource):
                loads += [LibraryWorkers(cluster, kind(client, f"busy-{name}"), background),
                          HTTPWorker(cluster, kind(client, f"holding-{name}"), loses_response=False),
                          HTTPWorker(cluster, kind(client, f"repeating-{name}"), loses_response=True)]
            rolling.upgrade_under(cluster, old, new, loads)
        rolling.stop_and_verify(cluster)


if __name__ == "__main__":
    sys.exit(run_checks(check, 300, from_previous=True))
