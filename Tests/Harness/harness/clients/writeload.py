"""Producers that write through the faults of a cluster."""

import random
import threading

from harness import checks, clusters
from harness.clients.history import History


class Load:
    """Producers that write until `finish`, whatever happens to the servers."""

    def __init__(self, cluster, count, seed):
        self.history = History()
        self.stop = threading.Event()
        self.problems = []
        self.producers = [clusters.Producer(cluster, f"p{number}", self.history) for number in range(count)]
        self.threads = [threading.Thread(target=self._run, args=(producer, random.Random(seed + place)), daemon=True)
                        for place, producer in enumerate(self.producers)]
        for thread in self.threads:
            thread.start()

    def _run(self, producer, chance):
        try:
            while not self.stop.is_set():
                producer.produce(chance.randint(1, 20), chance.choice((0, 10, 100, 1000)), within=60)
        except Exception as error:
            self.problems.append(f"{error}")

    def finish(self):
        self.stop.set()
        for thread in self.threads:
            thread.join(90)
        for producer in self.producers:
            producer.close()
        checks.equal(self.problems, [], "problems of producers")
