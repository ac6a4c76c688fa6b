"""Chooses between the programs of an earlier release and those of this build."""

import functools
import os

import grpc

from harness import checks, clusters, servers
from harness.clients import stubs
from harness.clients.stubs import log_pb2, log_pb2_grpc


def use_programs(programs):
    servers.POLICY = servers.OLD_POLICY
    os.environ["DISTLOG_BIN_DIR"] = str(programs)


def highest_level(programs):
    """The feature level with which a new server of these programs begins. It leaves them in use."""
    use_programs(programs)
    return level_of_new_server(programs)


@functools.cache
def level_of_new_server(_programs):
    with servers.Workspace() as workspace:
        server = workspace.server()
        server.start()
        with stubs.channel(server.address, workspace.certificate("root")) as channel:
            try:
                return log_pb2_grpc.ClusterStub(channel).GetStatus(
                    log_pb2.GetStatusRequest(), timeout=clusters.LONG).feature_level
            except grpc.RpcError as error:
                checks.equal(error.code(), grpc.StatusCode.UNIMPLEMENTED, "the answer of a version without clusters")
                return 0


def check_refusal(server, old):
    use_programs(old)
    try:
        server.start()
    except AssertionError as error:
        return checks.true("has format 2" in f"{error}" or "by a later version" in f"{error}", f"{error}")
    raise AssertionError("the earlier version opened the folder")
