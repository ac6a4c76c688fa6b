"""Stock clients that send a password, and the administrator who makes their users."""

import base64
import contextlib
import pathlib

import grpc
from harness import clusters, servers
from harness.checks import HANG
from harness.clients import logclient, stubs, web
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc

FLAGS = ["--tls-client-auth", "optional", "--listen-http", "127.0.0.1:0"]


def basic(name, password):
    return "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode()


def rule(subject, action, name="*", denies=False):
    return pb.AccessRule(subject=subject, action=action, object=name, denies=denies)


def reason(call):
    """Why a gRPC call fails; None if it does not."""
    try:
        call()
    except grpc.RpcError as error:
        info = stubs.Failure(error).info
        return info.reason if info else error.code().name
    return None


def cluster_of(workspace, count, flags=(), rules=""):
    policy = workspace.path / "policy.csv"
    policy.write_text(servers.POLICY.read_text() + "p, root, *, access\n" + rules)
    return clusters.Cluster(workspace, count, expected=count, flags=[*FLAGS, "--acl-policy", str(policy), *flags])


@contextlib.contextmanager
def running(count, rules=""):
    with servers.Workspace() as workspace:
        yield cluster_of(workspace, count, clusters.CALM, rules).start().await_followers()


class User(logclient.Client):
    """Has no certificate."""

    def __init__(self, server, name, password=None):
        self.server, self.ca = server, server.workspace.certificate("root").ca
        self.header = basic(name, password or f"secret of {name}")
        credentials = grpc.composite_channel_credentials(
            grpc.ssl_channel_credentials(pathlib.Path(self.ca).read_bytes()),
            grpc.metadata_call_credentials(lambda _, done: done([("authorization", self.header)], None)))
        self.channel = grpc.secure_channel(
            server.address, credentials, options=[("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)])
        self.log, self.logs = rpc.LogStub(self.channel), rpc.LogsStub(self.channel)

    def whoami(self):
        return rpc.AccessStub(self.channel).WhoAmI(pb.WhoAmIRequest(), timeout=HANG).subject

    def http(self, method="GET", path="/v1/whoami", body=None):
        headers = {"authorization": self.header, "content-type": "application/octet-stream"}
        return web.ask(web.port(self.server), method, path, body, headers, web.context(ca=self.ca), timeout=HANG)


class Administrator:
    def __init__(self, server, who="root"):
        self.users = rpc.UsersStub(logclient.Client(server, who).channel)

    def create(self, name, password=None, **grants):
        rules = [rule(f"user:{name}", action, log) for action, log in grants.items()]
        request = pb.CreateUserRequest(name=name, password=password or f"secret of {name}", grant=rules)
        return self.users.CreateUser(request, timeout=HANG)

    def rotate(self, name, password, keep=0):
        request = pb.RotatePasswordRequest(name=name, password=password, keep_old_seconds=keep)
        return self.users.RotatePassword(request, timeout=HANG)

    def delete(self, name):
        return self.users.DeleteUser(pb.DeleteUserRequest(name=name), timeout=HANG)

    def grant(self, *rules):
        return self.users.ChangeRules(pb.ChangeRulesRequest(grant=rules), timeout=HANG)

    def revoke(self, *rules):
        return self.users.ChangeRules(pb.ChangeRulesRequest(revoke=rules), timeout=HANG)

    def rules(self, **fields):
        return self.users.ListRules(pb.ListRulesRequest(**fields), timeout=HANG)
