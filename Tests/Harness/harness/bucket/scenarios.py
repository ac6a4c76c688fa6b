"""A cluster with a bucket for one check, and reads from it."""

import functools

import grpc

from harness import servers
from harness.checks import HANG
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb


def scenario(function):
    @functools.wraps(function)
    def run(store):
        with servers.Workspace() as workspace:
            function(workspace, store.bucket())
    return run


def read(node, offset):
    try:
        return Client(node).log.Consume(pb.ConsumeRequest(offset=offset), HANG).record.value
    except grpc.RpcError as error:
        return error.code()
