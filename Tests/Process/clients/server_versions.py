"""Clients refuse a server before 2.0, and a new field while the cluster may have servers of 2.0.

    server_versions.py [CHECK ...]
"""

import concurrent.futures
import contextlib
import pathlib
import sys
from collections.abc import Iterator
from unittest import mock

import distlog
import grpc
from distlog.resolver import versions
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true
from harness.clients import pythonlibrary
from harness.clients.pythonlibrary import raises
from harness.clients.stubs import log_pb2 as pb

check = checks.Checks()
ZONES: dict[str, str] = {"log.v1.Schedule.zone": "zones"}  # stands for any new field


class Leader(grpc.GenericRpcHandler):
    """Notes its calls, and gives empty answers. Like the servers before 2.0, it names no feature level at first."""

    def __init__(self, has_erasures: bool) -> None:
        self.address: str = ""
        self.level: int = 0
        self.early_lists: int = 0  # how many more lists it gives before it has applied an entry, and so knows its level
        self.calls: list[str] = []
        self._has_erasures: bool = has_erasures

    def service(self, details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler | None:
        self.calls.append(name := details.method.rpartition("/")[2])
        if "Erasures" in name and not self._has_erasures:
            return None
        applied: int = int(self.early_lists <= 0)
        self.early_lists -= name == "GetServers"
        own = pb.Server(id="node1", rpc_addr=self.address, is_leader=True, applied_index=applied)
        members = pb.GetServersResponse(servers=[own], cluster_id="c", leader_id="node1", feature_level=self.level * applied)
        return grpc.unary_unary_rpc_method_handler(lambda *_: members.SerializeToString() if name == "GetServers" else b"")


@contextlib.contextmanager
def leading(cluster: clusters.Cluster, has_erasures: bool) -> Iterator[Leader]:
    node, leader = cluster.workspace.certificate("node1"), Leader(has_erasures)
    key, certificate, ca = (pathlib.Path(name).read_bytes() for name in (node.key, node.certificate, node.ca))
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(2), [leader])
    port: int = server.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([(key, certificate)], ca, True))
    leader.address = f"127.0.0.1:{port}"
    server.start()
    try:
        yield leader
    finally:
        server.stop(0).wait()


@check
def a_server_before_2_0_is_named_and_gets_no_request(cluster: clusters.Cluster) -> None:
    with leading(cluster, has_erasures=False) as leader:
        says: str = f"{leader.address} runs a version before 2.0"
        for line in "produce a", "cat", "servers", "queue discard q --error text --yes":
            cluster.client(*line.split(), servers_at=leader.address, code=76, says=says)
        with pythonlibrary.connect(cluster.nodes[0], at=leader, timeout=HANG) as client:
            for call in lambda: client.produce("a"), lambda: list(client.consume()), lambda: client.discard_jobs("q"):
                equal(raises(distlog.DistlogError, call, says).is_outcome_unknown, False)
        equal(set(leader.calls), {"GetServers", "ListErasures"})


@check
def a_level_below_11_vouches_for_no_server(cluster: clusters.Cluster) -> None:
    """After a rolling upgrade from 1.5 by mistake, the last list may be a new server's, and the leader an old server."""
    with leading(cluster, has_erasures=False) as leader, \
            pythonlibrary.connect(cluster.nodes[0], at=leader, timeout=HANG) as client:
        leader.level = 10
        raises(distlog.DistlogError, lambda: client.create_log("a"), "runs a version before 2.0")
        equal(set(leader.calls), {"GetServers", "ListErasures"})


@check
def a_new_field_is_refused_until_the_level_has_risen(cluster: clusters.Cluster) -> None:
    with leading(cluster, has_erasures=True) as leader, mock.patch.dict(versions.NEW_FIELDS, ZONES), \
            pythonlibrary.connect(cluster.nodes[0], at=leader, timeout=HANG) as client:
        def calls_for(zone: str | None) -> list[str]:
            leader.calls.clear()
            client.set_schedule("q", "nightly", cron="@daily", zone=zone, headers={"a": "b"})
            return leader.calls
        equal(calls_for(None), ["GetServers", "ListErasures", "SetSchedule"])
        equal(calls_for(None), ["SetSchedule"])
        leader.level = 11
        equal(raises(distlog.DistlogError, lambda: calls_for("UTC"), "level 12 for zones").reason, "FEATURE_LEVEL")
        equal(leader.calls, ["GetServers"])
        with mock.patch.dict(versions.NEW_FIELDS, {"log.v1.ConsumeRequest.log": "named logs"}):
            raises(distlog.DistlogError, lambda: list(client.consume(log="a")), "level 12 for named logs")
        true("ConsumeStream" not in leader.calls, f"the calls are {leader.calls}")
        leader.level = 12
        equal(calls_for("UTC"), ["GetServers", "SetSchedule"])
        equal(calls_for("UTC"), ["SetSchedule"])


@check
def a_cluster_that_is_starting_is_not_taken_for_an_old_one(cluster: clusters.Cluster) -> None:
    with leading(cluster, has_erasures=True) as leader, mock.patch.dict(versions.NEW_FIELDS, ZONES), \
            pythonlibrary.connect(cluster.nodes[0], at=leader, timeout=HANG) as client:
        leader.level, leader.early_lists = 12, 6
        client.set_schedule("q", "nightly", cron="@daily", zone="UTC")
        equal((leader.early_lists < 0, leader.calls.count("SetSchedule")), (True, 1))


@check
def a_new_cluster_takes_new_fields(cluster: clusters.Cluster) -> None:
    with mock.patch.dict(versions.NEW_FIELDS, ZONES), pythonlibrary.connect(cluster.nodes[0]) as client:
        client.create_queue("q")
        equal(client.set_schedule("q", "nightly", cron="@daily", zone="UTC").zone, "UTC")
    listed = clusters.servers_of(cluster.nodes[0], timeout=HANG)
    equal((versions.FLOOR + 1, versions.LEVEL), (listed.feature_level,) * 2, "the level that the library guards")


if __name__ == "__main__":
    with servers.Workspace() as workspace:
        sys.exit(check.run(clusters.Cluster(workspace, count=1, expected=1, seeds=1).start(), only=sys.argv[1:]))
