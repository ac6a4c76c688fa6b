"""Servers that upload, and waits for the states of their uploads."""

import contextlib
import itertools

from harness.checks import within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.storage.offlinetools import distlogd

FAST = {"interval": "200ms", "keep": "0s"}
folders = (f"single{number}" for number in itertools.count())


def status(server):
    return rpc.ClusterStub(Client(server).channel).GetStatus(pb.GetStatusRequest(), timeout=30).bucket


def await_state(server, state="current"):
    return within(30, lambda: (found := status(server)).state == state and found, f"the bucket is {state}")


def await_rounds(bucket, count=6):
    """Rounds and collections of garbage begin by listing the owners."""
    def seen():
        return sum(request.method == "LIST" and request.name == "owners/" for request in list(bucket.proxy.requests))
    goal = seen() + count
    within(30, lambda: seen() >= goal, "the leader looks at the bucket")


def await_tidy(server, bucket):
    def is_tidy():
        # In this order: during a repair, the new object makes up for the lost one, and only the status shows that.
        names, found = bucket.list(), status(server)
        kinds = sorted(name.partition("/")[0] for name in names if not name.startswith("owners/") and "/" in name)
        expected = ["checkpoints", "manifests", *["packs"] * found.objects, "restore-points"]
        return found.state == "current" and found.manifest in names and kinds == expected
    within(30, is_tidy, "only the latest restore point is left")


def largest(bucket, prefix):
    sizes = bucket.list(prefix)
    return max(sizes, key=sizes.get)


def spoil(bucket, name):
    data = bytearray(bucket.get(name))
    data[len(data) // 2] ^= 1
    bucket.put(name, data)


@contextlib.contextmanager
def single(cluster, bucket, *flags, restores=False):
    server = cluster.workspace.server(*bucket.flags(**FAST), *flags, data=next(folders))
    if restores:
        distlogd("restore", "--from-bucket", *bucket.flags(), "--data-dir", server.data)
    server.start()
    try:
        yield server
    finally:
        server.kill()


def hand_over(cluster, successor):
    if cluster.leader() is not successor:
        rpc.ClusterStub(Client(cluster.leader()).channel).TransferLeadership(
            pb.TransferLeadershipRequest(to_id=successor.id), timeout=30)
    within(30, lambda: cluster.leader() is successor, f"{successor.id} leads")
