"""Replaces the programs of a running cluster, one server after another."""

import json

from harness import checks
from harness.upgrades.releases import use_programs


def restart(node, programs):
    checks.equal(node.terminate(), 0, "exit code")
    use_programs(programs)
    node.start()


def level(cluster):
    return json.loads(cluster.client("-o", "json", "cluster", "status"))["featureLevel"]
