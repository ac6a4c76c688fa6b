"""A producer that writes while disks fill up."""

import threading

from harness import checks, clusters
from harness.clients.history import History


class Load:
    """An idempotent producer that retries while disks are full."""

    def __init__(self, cluster):
        self.history, self.stop, self.problem = History(), threading.Event(), None
        self.producer = clusters.Producer(cluster, "p", self.history)
        self.producer.also_retried.add("DISK_FULL")
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _run(self):
        try:
            while not self.stop.is_set():
                self.producer.produce(3, 1000, within=120)
        except Exception as error:
            self.problem = f"{error}"

    def count(self):
        if self.problem:
            raise AssertionError(self.problem)
        return len(self.history.acknowledged)

    def finish(self):
        self.stop.set()
        self.thread.join(60)
        self.producer.close()
        checks.equal(self.problem, None, "problem of the producer")
