"""Producers that write during an upgrade, and what the servers report meanwhile."""

import threading

from harness import checks, clusters
from harness.clients.history import History
from harness.clients.stubs import health_pb2, health_pb2_grpc, log_pb2, log_pb2_grpc


class Load:
    """Idempotent producers that write without a pause."""

    def __init__(self, cluster, count=3, also_retried=()):
        self.history, self.problems, self._stop = History(), [], threading.Event()
        self.producers = [clusters.Producer(cluster, f"p{number}", self.history) for number in range(count)]
        self.threads = [threading.Thread(target=self._run, args=(producer,)) for producer in self.producers]
        for producer, thread in zip(self.producers, self.threads, strict=True):
            producer.also_retried = set(also_retried)
            thread.start()

    def _run(self, producer):
        try:
            while not self._stop.is_set():
                producer.produce(5)
        except Exception as error:
            self.problems.append(f"{error}")

    def longest_stall(self):
        """The longest wait for an acknowledgement since the last call of this method."""
        longest = max(producer.longest_gap for producer in self.producers)
        for producer in self.producers:
            producer.longest_gap = 0.0
        return longest

    def end(self):
        self._stop.set()
        for thread in self.threads:
            thread.join()
        for producer in self.producers:
            producer.close()
        checks.equal(self.problems, [], "errors at producers")


def await_writes(load):
    goal = len(load.history.requests) + 100
    checks.within(20, lambda: len(load.history.requests) >= goal, "the cluster accepts writes")


def last_index_after(load, node):
    """Waits until more records were acknowledged, which this server could have received. Returns its last index."""
    await_writes(load)
    return node.call(lambda channel: log_pb2_grpc.ClusterStub(channel).GetStatus(
        log_pb2.GetStatusRequest(), timeout=clusters.LONG)).last_index


def is_ready(node):
    request = health_pb2.HealthCheckRequest(service="log.v1.Log")
    answer = node.call(lambda channel: health_pb2_grpc.HealthStub(channel).Check(request, timeout=clusters.LONG))
    return answer.status == health_pb2.HealthCheckResponse.SERVING
