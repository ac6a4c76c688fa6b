"""Revokes certificates of a workspace, and asks servers whom they admit."""

import grpc

from harness import checks, clusters, servers
from harness.checks import within
from harness.clients import stubs
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.operations import sites


def cert(workspace: servers.Workspace, *words: object, code: int = 0) -> str:
    return sites.run("distlog-client", "cert", *words, "--ca", workspace.certificates / "ca.pem", code=code)


def revoke(workspace: servers.Workspace, *words: object) -> bytes:
    cert(workspace, "revoke", *words)
    return (workspace.certificates / "ca.crl").read_bytes()


def await_copy(server: servers.Server, lists: bytes) -> None:
    copy = server.data / "revocations.pem"
    within(30, lambda: copy.exists() and lists in copy.read_bytes(), "the data folder has the lists")


def pair(workspace: servers.Workspace, first: list[object], second: list[object]) -> clusters.Cluster:
    """A server with the flags `first`, and one that has joined it."""
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1, flags=[*clusters.CALM, *map(str, first)]).start()
    added = cluster.another()
    added.flags = [*clusters.CALM, *map(str, second)]
    return cluster.start([added])


def refuses_alice(node: clusters.Node) -> bool:
    alice = node.workspace.certificate("alice")
    return "revoked" in sites.run("distlog-client", "--servers", node.address, "--ca", alice.ca, "--cert", alice.certificate,
                                  "--key", alice.key, "servers", code=None)


def answer(node: clusters.Node, name: str, writes: bool = False) -> str:
    """What one call of a client gets: OK, the reason of a refusal, or gRPC's code."""
    def call(channel: grpc.Channel) -> object:
        if writes:
            request = log_pb2.ProduceRequest(record=log_pb2.Record(value=b"x"))
            return log_pb2_grpc.LogStub(channel).Produce(request, timeout=checks.HANG)
        return log_pb2_grpc.AccessStub(channel).WhoAmI(log_pb2.WhoAmIRequest(), timeout=checks.HANG)
    try:
        node.call(call, node.workspace.certificate(name))
    except grpc.RpcError as error:
        info = stubs.Failure(error).info
        return info.reason if info else error.code().name
    return "OK"
