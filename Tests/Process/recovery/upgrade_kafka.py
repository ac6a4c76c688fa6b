"""A rolling upgrade from the previous release, back, and again, while Kafka's clients work.

    upgrade_kafka.py [--old FOLDER]

An idempotent producer writes compressed batches, which a classic group reads. Transactions run on another topic.
"""

# more:
# long:

import functools
import pathlib
import sys

from harness import checks, servers
from harness.checks import equal
from harness.kafka import kafkas
from harness.kafka.failoverloads import GROUP, MAX_UNANSWERED, PARTITIONS, TOPIC, Group, Writer, committed, judge
from harness.upgrades import rolling
from harness.upgrades.background import Background
from harness.upgrades.releases import run_checks, use_programs
from harness.upgrades.transactions import Ledger

check = checks.Checks()
RULES = "p, root, *, group\np, root, *, transaction"


class Orders:
    """The idempotent producer, and the classic group's only member."""

    def __init__(self, cluster: kafkas.Cluster, background: Background) -> None:
        self._cluster: kafkas.Cluster = cluster
        self._background: Background = background
        cluster.create(TOPIC, PARTITIONS)
        with cluster.raw() as kafka:
            equal([kafka.commit(GROUP, TOPIC, 0, partition).error_code for partition in range(PARTITIONS)], [0] * PARTITIONS)
        # The name is part of each value, and makes even a single record worth compressing.
        self._writer: Writer = Writer(b"w" * 200)
        self._group: Group = Group()
        background.start_loop(functools.partial(self._group.member, 0, cluster))
        self._end_writer = background.start_loop(
            functools.partial(self._writer.with_librdkafka, cluster, compression_type="zstd", linger_ms=300))

    def work(self) -> None:
        """Returns once the group has read records that were sent after the call."""
        goal = self._writer.sent + MAX_UNANSWERED
        self._background.until(lambda: min(len(self._writer.offsets), self._group.count()) >= goal,
                               "the producer and the group go on")

    def audit(self) -> None:
        """Ends the producer."""
        self._end_writer()
        self._background.until(lambda: self._writer.sent <= self._group.count() == committed(self._cluster),
                               "the group reads and commits all")
        judge(self._cluster, [self._writer], self._group)


@check
def no_record_is_lost_repeated_or_reordered_and_transactions_stay_atomic(old: pathlib.Path, new: pathlib.Path) -> None:
    use_programs(old)
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, rules=RULES, elections=True)
        with Background() as background:
            rolling.upgrade_under(cluster, old, new, [Orders(cluster, background), Ledger(cluster, background)])
        rolling.stop_and_verify(cluster)


if __name__ == "__main__":
    sys.exit(run_checks(check, 300, from_previous=True))
