"""Clusters that take a prefix over, or are restored from it."""

import shutil

from harness import clusters
from harness.bucket.restorepoints import restore
from harness.bucket.uploading import folders
from harness.checks import within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc

# All servers advertise it, so that no copy notices a move. displaced.py has copies at new addresses.
ADDRESS = f"127.0.0.1:{clusters.free_ports(1)[0]}"


def new(workspace, bucket, interval="200ms", copy_of=None):
    server = workspace.server(*bucket.flags(interval=interval), "--advertise-rpc", ADDRESS, data=next(folders))
    if copy_of:
        shutil.copytree(copy_of.data, server.data)
    return server


def await_point(bucket, owner):
    within(30, lambda: bucket.list(f"restore-points/{owner:016x}"), f"owner {owner} has a restore point")


def take_over(server, bucket, owner=2):
    rpc.ClusterStub(Client(server).channel).TakeOverBucket(pb.TakeOverBucketRequest(), timeout=30)
    await_point(bucket, owner)


def restored(workspace, bucket):
    server = new(workspace, bucket)
    restore(bucket, "--data-dir", server.data)
    return server
