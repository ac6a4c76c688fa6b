"""The OpenAPI description, compared with the server by schemathesis.

    description.py [--generated] [CHECK ...]

With --generated, openapi-python-client is installed, and makes a client of the description.
"""

# ci:
# long: --generated => a_generated_client_appends_and_works

import importlib
import os
import re
import subprocess
import sys

import schemathesis
from harness import checks, loading, servers
from harness.checks import HANG, equal
from harness.clients import web
from harness.clients.connectcalls import UNARY, Caller, path_of

check = checks.Checks()
SEED = 11
GENERATOR = "openapi-python-client==0.29.1"
SETTINGS = """
[generation]
# HTTP allows unknown headers.
allow-extra-parameters = false
[checks]
# The description cannot say which names exist, or which parameters go together.
positive_data_acceptance.enabled = false
# A missing feature, and a deadline that the request has set.
not_a_server_error.expected-statuses = ["2xx", "3xx", "4xx", "501", "504"]
"""


def document(server):
    return web.ask(web.port(server), path="/v1/openapi.json").json()


@check
def the_description_is_valid_and_has_each_route_and_method(server):
    described = document(server)
    schemathesis.openapi.from_dict(described).validate()
    equal(described["info"]["version"], web.ask(web.port(server), path="/version").body.decode().strip())
    listed = web.ask(web.port(server), path="/missing").json()["detail"].partition("there are ")[2]
    routes = re.sub(r"<(\w+)>", r"{\1}", listed).split(", ") + ["/v1/cursors/{log}/{name}"]
    routes.remove("/log.v1.{Service}/{Method}")  # the description has each of them
    equal(set(described["paths"]) ^ {*routes, *map(path_of, UNARY)}, set(), "paths on one side only")


@check
def each_array_says_what_its_items_are(server):
    """JSON Schema does not demand it, but generators of clients do."""
    def lacking(node, path):
        if isinstance(node, dict) and node.get("type") is not None and "array" in node["type"] and "items" not in node:
            yield path
        for name, part in node.items() if isinstance(node, dict) else enumerate(node) if isinstance(node, list) else ():
            yield from lacking(part, f"{path}/{name}")
    equal(list(lacking(document(server), "#")), [], "the list of arrays without items")


def a_generated_client_appends_and_works(server):
    folder, url = server.workspace.path, f"http://127.0.0.1:{web.port(server)}"
    subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--target", folder / "generator",
                    GENERATOR], check=True)
    (folder / "generator.yaml").write_text("post_hooks: []")
    (folder / "openapi.json").write_bytes(web.ask(web.port(server), path="/v1/openapi.json").body)
    run = subprocess.run([
        sys.executable, "-B", "-m", "openapi_python_client", "generate", "--path", "openapi.json", "--config", "generator.yaml",
        "--meta", "none", "--output-path", "generated",
    ], cwd=folder, env=os.environ | {"PYTHONPATH": str(folder / "generator")}, capture_output=True, text=True, check=True)
    equal(re.findall(r".*(?:not be generated|Unable to|be omitted).*", run.stdout + run.stderr), [], "the list of omissions")
    loading.add(folder, folder / "generator")
    package, models, append, work, create = (importlib.import_module("generated" + name) for name in (
        "", ".models", ".api.records.append_records", ".api.workers.work", ".api.log_v_1_logs.create_log"))
    with package.Client(url, timeout=HANG, httpx_args={"trust_env": False}) as client:
        for log in "asked", "answered":
            equal(create.sync_detailed(client=client, body=models.LogV1CreateLogRequest(name=log)).status_code, 200)
        equal(append.sync("asked", client=client, body=models.NewRecord(value="tea", key="ada")).offset, 0)
        batch = work.sync("clerks", client=client, body=models.WorkRequest("w", logs=["asked"], lease=300))
        results = [models.WorkResult(each.id, outputs=[models.WorkOutput("answered", value=each.value)])
                   for each in batch.records]
        request = models.WorkRequest("w", receipt=batch.receipt, results=results, leave=True)
        last = work.sync("clerks", client=client, body=request)
    equal((last.not_accepted, web.ask(web.port(server), path="/v1/stream/answered").body), ([], b"tea"))


@check
def responses_with_data_have_no_member_that_the_description_lacks(server):
    def closed(node):
        if not isinstance(node, dict):
            return node
        parts = {name: closed(part) for name, part in node.items()}
        return parts | {"additionalProperties": False} if "properties" in node else parts
    schema = schemathesis.openapi.from_dict(closed(document(server)))
    text, names = {"media_type": "application/json"}, {"log": "orders", "name": "billing"}
    record = {"key": "k", "headers": {"source": "shop"}, "value": {"item": "tea"}}
    producer = {"Producer-Id": "shop", "Producer-Epoch": "0", "Producer-Seq": "0"}
    for name, parts in [
        ("appendRecords", {"body": record, **text}),
        ("appendRecords", {"body": record, "query": {"partitioner": "crc32"}, **text}),
        *[("appendRecords", {"body": record, "headers": producer, **text})] * 2,
        ("appendToStream", {"body": [1], **text}), ("describeStream", {}), ("readStream", {}),
        ("readStream", {"query": {"view": "records", "partitions": "all"}}), ("readKey", {"query": {"key": "k"}}),
        ("appendToDefault", {"body": {"record": {"value": "AA=="}}, **text}), ("readFromDefault", {"query": {"offset": 0}}),
        ("work", {"body": {"worker": "w1", "lease": 300}, **text}),
        ("workOnQueue", {"body": {"worker": "w1", "lease": 300}, **text}),
        ("writeCursor", {"body": {"nextOffset": 1}, **text}), ("readCursors", {}), ("showLogs", {"query": {"sort": "bytes"}}),
        ("showConsumers", {}), ("showGroup", {"query": {"name": "billing"}}), ("showCluster", {}), ("showCaller", {}),
        ("DescribeGroup", {"body": {"group": "billing"}, **text}), ("Consume", {"body": {"log": "orders"}, **text}),
    ]:
        operation = schema.find_operation_by_id(name)
        case = operation.Case(path_parameters={key: names[key] for key in re.findall(r"{(\w+)}", operation.path)}, **parts)
        response = case.call_and_validate(base_url=f"http://127.0.0.1:{web.port(server)}", timeout=HANG)
        equal(response.status_code // 100, 2, f"the class of {name}'s status ({response.content})")


@check
def generated_requests_find_no_disagreement(server):
    folder, url = server.workspace.path, f"http://127.0.0.1:{web.port(server)}"
    (folder / "schemathesis.toml").write_text(SETTINGS)
    hooks = {"SCHEMATHESIS_HOOKS": "harness.clients.openapi_hooks"}
    run = subprocess.run([
        sys.executable, "-B", "-m", "schemathesis.cli", "run", f"{url}/v1/openapi.json", "--url", url, "--seed", str(SEED),
        "--phases", checks.scaled("fuzzing", "examples,coverage,fuzzing"), "--max-examples", checks.scaled("2", "20"),
        "--generation-database", "none", "--generation-with-security-parameters", "false", "--no-shrink", "--max-redirects", "0",
        "--suppress-health-check", "all", "--warnings", "off", "--request-timeout", str(HANG),
    ], cwd=folder, env=os.environ | hooks, stdout=sys.stderr, check=False)
    equal(run.returncode, 0, f"the exit code of schemathesis with the seed {SEED}")


if __name__ == "__main__":
    if "--generated" in sys.argv:
        sys.argv.remove("--generated")
        check(a_generated_client_appends_and_works)
    checks.give_up_after(checks.scaled(300, 1800))
    with servers.Workspace() as workspace:
        # With these actions, random requests could make the server dial any address, or lock the test out.
        rules = workspace.path / "rules.csv"
        granted = re.sub(r"p, root, \*, (cluster.admin|access)\n", "", servers.POLICY.read_text())
        rules.write_text(granted.replace("p, root,", "p, anonymous,"))
        server = workspace.server(
            "--listen-http", "127.0.0.1:0", "--http-tls", "off", "--http-methods", "on", "--acl-policy", str(rules))
        server.start()
        caller = Caller(server, tls=False)
        equal(caller.failure("Cluster/AddServer")[2], "ACL_DENIED")
        caller.call("Logs/CreateLog", {"name": "orders", "config": {"contentType": "application/json"}})
        caller.call("Groups/CreateGroup", {"group": "billing", "config": {"logs": ["orders"]}})
        caller.call("Queues/CreateQueue", {"queue": "billing"})
        caller.call("Log/Produce", {"log": "billing", "record": {"headers": [{"name": "distlog-id", "value": "eA=="}]}})
        sys.exit(check.run(server, only=sys.argv[1:]))
