"""Calls of log.proto's methods as JSON over HTTP."""

import json

from harness.checks import HANG, equal
from harness.clients import web
from harness.clients.stubs import log_pb2

UNARY = [method for service in log_pb2.DESCRIPTOR.services_by_name.values() for method in service.methods
         if not method.client_streaming and not method.server_streaming]


def path_of(method):
    return f"/{method.containing_service.full_name}/{method.name}"


class Caller:
    """`who` names a certificate; with None there is none. Keyword arguments are headers."""

    def __init__(self, server, who="root", tls=True, **headers):
        self.port = web.port(server)
        ca = server.workspace.certificate("root").ca
        self.tls = web.context(who and server.workspace.certificate(who), ca) if tls else None
        self.headers = {name.replace("_", "-"): value for name, value in {"content_type": "application/json", **headers}.items()}

    def ask(self, name, body="{}", method="POST"):
        body = json.dumps(body) if isinstance(body, dict) else body
        return web.ask(self.port, method, f"/log.v1.{name}", body, self.headers, self.tls, timeout=HANG)

    def call(self, name, body="{}"):
        answer = self.ask(name, body)
        equal(answer.status, 200, f"the status of {name} ({answer.body[:300]})")
        return answer.json()

    def failure(self, name, body="{}", method="POST"):
        """The HTTP status, the code and the reason."""
        answer = self.ask(name, body, method)
        equal(answer.headers["content-type"], "application/json")
        error = answer.json()
        return answer.status, error.get("code"), error["details"][0]["debug"]["reason"] if error.get("details") else None
