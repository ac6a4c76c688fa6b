"""The load of chaos.py that erases keys."""

import contextlib
import itertools

import distlog

from harness import clusters
from harness.bucket import buckets
from harness.checks import equal, true, within
from harness.clients import pythonlibrary
from harness.clients.erasing import expect_on, secret
from harness.kafka.kafkaclients import stored
from harness.storage import remnants

LOG: str = "people"
PATIENCE: int = 150  # seconds


class Erasures:
    """Writes the records of two people at a time, and erases one of them. Every tenth erasure orders a sweep at once."""

    def __init__(self, cluster: clusters.Cluster, stack: contextlib.ExitStack) -> None:
        self._cluster: clusters.Cluster = cluster
        self._client: distlog.Client = stack.enter_context(pythonlibrary.client(cluster, timeout=PATIENCE))
        self._client.create_log(LOG, index=True, if_not_exists=True)
        self._turns = itertools.count()
        self._kept: list[bytes] = []
        self._erased: list[bytes] = []

    def erase(self) -> None:
        turn: int = next(self._turns)
        kept, erased = secret("kept", turn), secret("erased", turn)
        self._client.produce(*(distlog.Record(key, key=key) for key in (erased, kept, erased)), log=LOG)
        self._kept.append(kept)
        self._client.erase(LOG, key=erased, now=turn % 10 == 9)
        self._erased.append(erased)
        equal(list(self._client.history(LOG, key=erased)), [], "the history of an erased key")

    def compare(self, node: clusters.Node) -> None:
        equal([record.value for record in stored(node, LOG)], self._kept, f"the people on {node.id}")

    def await_sweep(self, bucket: buckets.Bucket) -> None:
        """The loads must have ended, and all faults."""
        true(self._erased, "nothing was erased")
        self._client.erase_deleted(now=True)
        within(600, lambda: not self._client.erasures(), "the erasures are finished")
        sample: list[bytes] = self._erased[::1 + len(self._erased) // 20]
        expect_on(self._cluster.nodes, sample, present=False)
        equal(remnants.in_bucket(sample, bucket), {}, "the erased keys in the bucket")
        print(f"  {len(self._erased)} erased keys")
