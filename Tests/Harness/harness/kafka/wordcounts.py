"""Runs the programs of Tests/Long/Kafka, and checks what a word count has written."""

import collections
import subprocess

from harness import REPOSITORY, checks
from harness.checks import equal
from harness.kafka.kafkaclients import stored

PROGRAMS = REPOSITORY / "Tests/Long/Kafka"


def run(*words):
    return subprocess.run(words, stdout=subprocess.PIPE, check=True, timeout=4 * checks.HANG).stdout


def check_counted_once(cluster, totals):
    """For each key, the topic `counts` must have 1, 2, 3 and so on, up to its total."""
    found = collections.defaultdict(list)
    for record in stored(cluster.leader(), "counts"):
        found[record.key].append(int(record.value))
    equal(found, {key: list(range(1, total + 1)) for key, total in totals.items()}, "the counts")
