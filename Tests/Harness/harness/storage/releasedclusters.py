"""The clusters that releases have left, and what their servers must serve."""

import contextlib
import shutil

from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients.history import History, judge
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage.releasedfolders import FLOOR, unpack

RECORDS = 3  # in each request of a producer


def status(node: servers.Server) -> pb.StatusResponse:
    return rpc.ClusterStub(Client(node).channel).GetStatus(pb.GetStatusRequest(), timeout=checks.HANG)


class ReleasedCluster:
    """Gives the servers of a cluster the folders of an archive."""

    def __init__(self, cluster: clusters.Cluster, level: int) -> None:
        folder = cluster.workspace.path / "released"
        expected = unpack(f"cluster-{level}", folder)
        for node in cluster.nodes:
            shutil.move(folder / node.id, node.data)
        self.cluster, self.start, self.unanswered = cluster, expected["start"], expected["unanswered"]
        self.history = History()
        self.history.requests = [tuple(value.encode() for value in values) for values in expected["requests"]]
        self.history.acknowledged = {value.encode(): offset for value, offset in expected["acknowledged"].items()}

    def repeat_unanswered(self) -> None:
        for name, (number, epoch, sequence) in self.unanswered.items():
            with contextlib.closing(clusters.Producer(self.cluster, name, self.history)) as producer:
                producer.identity = pb.InitProducerResponse(producer_id=number, producer_epoch=epoch)
                producer.sequence = sequence
                producer.produce(RECORDS)

    def has_new_addresses(self) -> bool:
        """The folders have the ports on which they were written, until each server has announced its own."""
        wanted = {node.address for node in self.cluster.nodes}
        return all({each.rpc_addr for each in clusters.servers_of(node).servers} == wanted for node in self.cluster.nodes)

    def expect_all_records(self) -> None:
        self.cluster.client("cluster", "health", "--wait", "--lag", "0", "--timeout", "50s")
        within(checks.HANG, self.has_new_addresses, "the members have their new addresses")
        true(self.cluster.verify()["same"], "all servers have the same records")
        for node in self.cluster.nodes:
            equal(judge(self.history, clusters.read_all(node, self.start), self.start), [], f"faults of {node.id}")
            equal(Client(node).read("quiet")[0], b"first", f"the oldest log on {node.id}")
            equal(status(node).feature_level, FLOOR, f"the level of {node.id}")
