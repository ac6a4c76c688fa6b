"""Cuts the power of all servers in a cluster at once, again and again, while producers write.

    cluster_power_cuts.py [--cuts N] [--seed S] [--variant none|all|sectors|torn] [--control] [--lagging]

A library in each server writes a journal, from which the content of its disk after the cut is computed: without any
unsynced data, with all of it, with some sectors of it, or torn at a byte. Each server gets its own variant. No
acknowledged record may be missing or moved, and all servers must have the same records. With --control syncs do
nothing, and the script must find a loss within five cuts. This shows that it would find one.
With --lagging the leader's syncs hang before each cut, so it has acknowledged records that it never wrote.
"""

# ci: --cuts 3 => cut 3, all_cuts
# ci: --cuts 2 --lagging => cut 2, all_cuts

import argparse
import random
import sys
import time

from harness import checks, clusters, servers
from harness.clients.history import judge
from harness.clients.writeload import Load
from harness.storage import faults, powercut

MOST_CONTROL_CUTS = 5
SYNC = 1_000_000  # nanoseconds; a cut must hit writes that are not synced yet


class Machine:
    """A server, its disk, and the library in the server."""

    def __init__(self, workspace, node):
        self.node = node
        self.faults = faults.Faults(workspace, node, journal=True)
        self.faults["delay"] = SYNC
        self.disk = powercut.Disk(node.data, self.faults.journal)


def cut(cluster, machines, chance, variant):
    """Cuts the power of all servers. Returns what each disk has kept."""
    for machine in machines:
        machine.node.kill()
        machine.faults["delay"] = SYNC
    found = []
    for machine in machines:
        kept = variant or chance.choice(powercut.VARIANTS)
        found.append(f"{machine.node.id} {kept} ({machine.disk.cut(kept, chance)} in doubt)")
    cluster.start()
    return ", ".join(found)


def run(options):
    chance = random.Random(options.seed)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=["--storage-segment-bytes", "1MiB", *(clusters.CALM if options.lagging else [])])
        machines = [Machine(workspace, node) for node in cluster.nodes]
        cluster.start()
        if options.control:
            for machine in machines:
                machine.faults["forget_syncs"] = 1
        load = Load(cluster, 4, options.seed)
        for number in range(1, (MOST_CONTROL_CUTS if options.control else options.cuts) + 1):
            if options.lagging:
                # New producers would wait for the leader's disk.
                known = len(load.history.acknowledged)
                checks.within(60, lambda: len(load.history.acknowledged) > known + 50, "the producers have begun")
                cluster.client("cluster", "health", "--wait", "--timeout", "50s")
                machines[cluster.nodes.index(cluster.leader())].faults["delay"] = 1 << 60
            before = len(load.history.acknowledged)
            checks.within(60, lambda: len(load.history.acknowledged) > before + 50, "records are acknowledged")
            # A random moment for the cut, not a wait for an event.
            time.sleep(chance.random() * 0.4)
            what = cut(cluster, machines, chance, "none" if options.control else options.variant)
            if load.problems:
                raise AssertionError(f"cut {number}: {load.problems}")
            print(f"ok cut {number}", flush=True)
            print(f"  {what}", file=sys.stderr)
        load.finish()
        checks.true(cluster.verify()["same"], "all servers have the same records")
        for node in cluster.nodes:
            checks.equal(judge(load.history, clusters.read_all(node)), [], f"faults of {node.id}, seed {options.seed}")
        lost = sum(machine.disk.forgotten for machine in machines)
        checks.true(lost > 0, "the cuts removed no data")
        return f"{len(load.history.acknowledged)} acknowledged, 0 lost; the cuts removed {lost} bytes"


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--cuts", type=int, default=4)
    options.add_argument("--seed", type=int, default=1)
    options.add_argument("--control", action="store_true")
    options.add_argument("--lagging", action="store_true")
    options.add_argument("--variant", choices=powercut.VARIANTS, help="use this variant for every disk")
    options = options.parse_args()
    checks.give_up_after(150 + 20 * options.cuts)
    if not options.control:
        print(run(options), file=sys.stderr)
        print("ok all_cuts")
        return 0
    try:
        run(options)
    except AssertionError as error:
        print(f"found a loss, as expected (seed {options.seed}): {checks.first_line(error)}", file=sys.stderr)
        print("ok control")
        return 0
    raise AssertionError(f"syncs did nothing, but {MOST_CONTROL_CUTS} cuts caused no loss (seed {options.seed})")


if __name__ == "__main__":
    sys.exit(main())
