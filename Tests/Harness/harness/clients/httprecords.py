"""Requests for single records over HTTP."""

import json

from harness.checks import equal
from harness.clients import web


def ask(node, method, path, body=None, status=200, who="root", headers=None):
    body = json.dumps(body) if isinstance(body, dict) else body
    answer = web.ask(web.port(node), method, f"/v1/{path}", body, headers, web.context(node.workspace.certificate(who)))
    equal(answer.status, status, f"the status of {method} {path} ({answer.body[:300]})")
    return answer.body and answer.json()
