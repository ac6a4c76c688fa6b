"""Producers that write during an upgrade, and what the servers report meanwhile."""

from harness import checks, clusters
from harness.clients.history import judge
from harness.clients.stubs import health_pb2, health_pb2_grpc
from harness.clients.writeload import Load
from harness.storage.releasedclusters import status

REQUESTS = 100  # that count as progress; far more than the producers have in flight


def await_writes(load: Load) -> None:
    goal = len(load.history.requests) + REQUESTS
    checks.within(20, lambda: load.problems or len(load.history.requests) >= goal, "the cluster accepts writes")
    checks.equal(load.problems, [], "problems of producers")


def expect_no_new_entries(load: Load, node: clusters.Node) -> None:
    """The server's log must not grow while the others acknowledge records."""
    await_writes(load)
    before = status(node).last_index
    await_writes(load)
    checks.equal(status(node).last_index, before, f"the last index of {node.id}, which must get no new entries")


def expect_all_records(load: Load, cluster: clusters.Cluster) -> None:
    """Ends the load."""
    load.finish()
    checks.true(cluster.verify()["same"], "all servers have the same records")
    for node in cluster.nodes:
        checks.equal(judge(load.history, clusters.read_all(node)), [], f"faults of {node.id}")


def is_ready(node: clusters.Node) -> bool:
    request = health_pb2.HealthCheckRequest(service="log.v1.Log")
    answer = node.call(lambda channel: health_pb2_grpc.HealthStub(channel).Check(request, timeout=clusters.LONG))
    return answer.status == health_pb2.HealthCheckResponse.SERVING
