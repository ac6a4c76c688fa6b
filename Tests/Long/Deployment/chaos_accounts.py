"""The load of chaos.py with guards and ids: Examples/bank, through the Python library."""

import collections
import concurrent.futures
import contextlib
import random
import time
from collections.abc import Callable

import distlog
from distlog.resolver.cluster import is_temporary

from harness import clusters
from harness.checks import equal, within
from harness.clients import pythonlibrary
from harness.kafka.kafkaclients import stored
from harness.workers.examplebank import Customers, example

PATIENCE: int = 150  # seconds


class Accounts:
    """Customers race for a few accounts, and a group projects the balances.

    Their client gives up early, so they often repeat a command whose outcome is unknown, with another producer id.
    """

    def __init__(self, cluster: clusters.Cluster, stack: contextlib.ExitStack) -> None:
        self.counts: collections.Counter[str] = collections.Counter()
        patient: distlog.Client = stack.enter_context(pythonlibrary.client(cluster, timeout=PATIENCE))
        hasty: distlog.Client = stack.enter_context(pythonlibrary.client(cluster, timeout=2))
        self.customers: Customers = Customers(hasty, accounts=8)
        self._projection = example.Projection(str(cluster.workspace.path / "balances.db"))
        self._threads = stack.enter_context(concurrent.futures.ThreadPoolExecutor(5))
        member: distlog.Member = patient.group("balances", example.LOG)
        self._projecting: concurrent.futures.Future[None] = self._threads.submit(member.run_batches, self._projection.apply)
        stack.callback(member.stop, timeout=0)

    def transfer(self) -> None:
        list(self._threads.map(lambda _: self.customers.transfer(random.Random(), self._insist), range(4)))
        if self._projecting.done():
            raise AssertionError(f"the projection has ended: {self._projecting.exception()!r}")

    def _insist(self, command: Callable[[], bool]) -> bool:
        limit: float = time.monotonic() + PATIENCE
        while True:
            try:
                return command()
            except distlog.DistlogError as error:
                if not (is_temporary(error) or error.is_outcome_unknown) or time.monotonic() > limit:
                    raise
                self.counts[error.reason] += 1

    def compare(self, node: clusters.Node) -> dict[str, int]:
        return self.customers.audit(stored(node, example.LOG))

    def await_projection(self, node: clusters.Node) -> None:
        balances: dict[str, int] = self.compare(node)
        with contextlib.suppress(AssertionError):  # the next line shows the difference
            within(30, lambda: self._projection.balances() == balances, "the projection catches up")
        equal(self._projection.balances(), balances, "the projected balances")
        print(f"  {len(self.customers.done)} guarded transfers, {len(self.customers.refused)} refused; "
              f"repeated after {dict(self.counts)}")
