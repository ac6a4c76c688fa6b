"""Servers for tests of named logs."""

import subprocess

from harness import servers
from harness.checks import equal, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc

SMALL_SEGMENTS = ["--storage-segment-bytes", "1MiB"]
MIB = 1 << 20


def single(workspace, *flags):
    server = workspace.server(*flags)
    server.start()
    return server, Client(server)


def follower_of(cluster):
    """Returns a follower, when it knows that the cluster has named logs."""
    leader = cluster.leader(60)
    node = next(node for node in cluster.nodes if node is not leader)

    def status(channel):
        return rpc.ClusterStub(channel).GetStatus(pb.GetStatusRequest(), timeout=30)

    within(10, lambda: node.call(status).feature_level, "the follower knows the feature level")
    return node


def distlogd(*words, code=0):
    done = subprocess.run([servers.program("distlogd"), *map(str, words)], capture_output=True, text=True, timeout=120)
    equal(done.returncode, code, f"exit code of distlogd {words[0]} ({done.stderr[-300:]})")
    return done.stdout
