"""Karapace as a schema registry, with the rules and settings of docs/moving-from-kafka.md.

    schema_registry.py PYTHON     PYTHON: an interpreter that has Karapace
"""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator

from harness import checks, clusters, servers
from harness.checks import equal, within
from harness.clients import web
from harness.kafka import kafkas
from harness.kafka.kafkaclients import stored
from harness.kafka.movingpage import BLOCKS, grant
from harness.kafka.release import BOUND
from harness.kafka.topicadmin import SET, describe, edit

check = checks.Checks()
VERSIONS = "/subjects/orders-value/versions"


def ask(port: int, method: str, path: str, body: object = None) -> object:
    """The body of a successful answer, or else its status."""
    answer = web.ask(port, method, path, body and json.dumps(body), {"content-type": "application/json"}, host="127.0.0.1",
                     timeout=checks.HANG)
    return json.loads(answer.body) if answer.status == 200 else answer.status


def schema(length: int) -> dict[str, str]:
    return {"schemaType": "JSON", "schema": json.dumps({"type": "string", "maxLength": length})}


@contextlib.contextmanager
def registry(cluster: kafkas.Cluster, python: str) -> Iterator[int]:
    """Yields its port."""
    (port,), files = clusters.free_ports(1), cluster.credentials("karapace")
    actual = {"distlog1:9092": cluster.bootstrap(), "ca.pem": cluster.root.ca, "karapace.pem": files.certificate,
              "karapace-key.pem": files.key}
    settings = {name: actual.get(value, value) for name, value in re.findall(r"(\w+)=(\S+)", BLOCKS["registry"])}
    settings |= {"KARAPACE_PORT": str(port), "KARAPACE_ADVERTISED_HOSTNAME": "127.0.0.1", "KARAPACE_LOG_LEVEL": "WARNING"}

    def takes_writes() -> bool:
        equal(process.poll(), None, "Karapace's exit code")
        with contextlib.suppress(OSError):
            return ask(port, "GET", "/master_available") == {"master_available": True}
        return False
    with subprocess.Popen([*BOUND, python, "-m", "karapace"], env=os.environ | settings, cwd=cluster.workspace.path) as process:
        try:
            within(120, takes_writes, "Karapace takes writes")
            yield port
        finally:
            process.kill()


@check
def schemas_outlast_a_failover_compaction_and_a_restart(cluster: kafkas.Cluster, python: str) -> None:
    with registry(cluster, python) as port:
        equal([ask(port, "POST", VERSIONS, schema(length)) for length in (10, 20, 5)], [{"id": 1}, {"id": 2}, 409])
        cluster.leader().kill()
        within(60, lambda: ask(port, "POST", VERSIONS, schema(30)) == {"id": 3}, "the new leader stores a schema")
        equal(ask(port, "DELETE", f"{VERSIONS}/1"), 1)
    with cluster.raw() as kafka:
        equal(describe(kafka, "_schemas")["cleanup.policy"], "compact")
        equal(edit(kafka, "_schemas", "max.compaction.lag.ms", SET, "1"), None)
    within(120, lambda: stored(cluster.leader(), "_schemas")[0].offset > 0, "compaction removes the first record")
    with registry(cluster, python) as port:
        equal([ask(port, "GET", VERSIONS), ask(port, "POST", VERSIONS, schema(40))], [[2, 3], {"id": 4}])


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        started = kafkas.cluster(workspace, elections=True)
        grant(started, "registry rules")
        sys.exit(check.run(started, str(pathlib.Path(sys.argv[1]).absolute())))
