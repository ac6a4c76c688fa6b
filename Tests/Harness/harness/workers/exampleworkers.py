"""Runs the workers of Examples/http-workers, places their orders, and audits their invoices."""

import collections
import json
import os
import pathlib
import signal
import subprocess
from collections.abc import Collection

from harness import checks, clusters, servers
from harness.clients.stubs import log_pb2 as pb
from harness.kafka.kafkaclients import stored

EXAMPLES = servers.REPOSITORY / "Examples/http-workers"
LANGUAGES = ["javascript", "shell", "go", "java"]
USER, PASSWORD = "billing", 'a "long" pass:word\\ ' * 4
RULES = "".join(f"p, user:{USER}, {rule}\n" for rule in (
    "billing, group", "orders, consume", "orders, cursor", "invoices, produce", "failed-orders, produce"))
KEYS = [b"", b"\xff\x00", 'Zoë "}], \\'.encode(), *(b"customer-%d" % number for number in range(47))]
UNCOUNTED = b"uncounted"  # the key of orders that an audit leaves out


def command(language: str, workspace: servers.Workspace) -> list[str | pathlib.Path]:
    """Compiles the worker if its language needs that."""
    def run(*words: str | pathlib.Path) -> None:
        subprocess.run(words, env=environment(workspace), cwd=workspace.path, check=True)

    if language == "go":
        run("go", "build", "-o", "go-worker", EXAMPLES / "worker.go")
        return [workspace.path / "go-worker"]
    if language == "java":
        run("javac", "-d", ".", EXAMPLES / "Worker.java")
        run("keytool", "-importcert", "-noprompt", "-file", "certs/ca.pem", "-keystore", "ca.p12", "-storepass", "changeit")
        return ["java", f"-Djavax.net.ssl.trustStore={workspace.path}/ca.p12", "-Djavax.net.ssl.trustStorePassword=changeit",
                "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-cp", workspace.path, "Worker"]
    return {"javascript": ["node", EXAMPLES / "worker.mjs"], "shell": [EXAMPLES / "worker.sh"]}[language]


def environment(workspace: servers.Workspace) -> dict[str, str]:
    """Without the test clock, and without a proxy."""
    trust = ["NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE", "CURL_CA_BUNDLE", "DISTLOG_CA"]
    return {"PATH": os.environ["PATH"], "HOME": str(workspace.path), "DISTLOG_USER": USER, "DISTLOG_PASSWORD": PASSWORD,
            **dict.fromkeys(trust, workspace.certificate("root").ca)}


class Worker:
    """A process that is killed when the thread ends that has started it."""

    def __init__(self, workspace: servers.Workspace, words: list[str | pathlib.Path], **variables: str) -> None:
        self._words, self._variables = words, environment(workspace) | variables
        self._log: pathlib.Path = workspace.path / "workers.log"
        self._start()

    def _start(self) -> None:
        with self._log.open("ab") as log:
            self.process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *self._words], env=self._variables,
                                            stdin=subprocess.DEVNULL, stderr=log)

    def supervise(self) -> None:
        """Restarts a killed worker. Any other end is a failure."""
        if (code := self.process.poll()) is not None:
            checks.equal(code, -signal.SIGKILL, f"the exit code of {self._words[0]} ({self._log.read_text()[-400:]})")
            self._start()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


def order(number: int, item: str = 'tea "}], \\ \n ü') -> pb.Record:
    value = {"details": [{"id": "other", "quantity": None}], "id": number, "item": item, "quantity": 1 + number % 7}
    return pb.Record(key=KEYS[number % len(KEYS)], value=json.dumps(value).encode())


def parsed(record: dict) -> dict:
    """The value of a record in a worker's batch."""
    return json.loads(record["value"]) if record["encoding"] == "text" else record["value"]


def audit(node: clusters.Node, orders: int, redriven: Collection[int] = ()) -> None:
    """Each order below the number `orders` has one invoice, in the order of its key. A redriven one is its key's last."""
    found, expected = collections.defaultdict(list), collections.defaultdict(list)
    for record in stored(node, "invoices"):
        if record.key == UNCOUNTED:
            continue
        invoice = json.loads(record.value)
        checks.equal(invoice["cents"], 250 * (1 + invoice["order"] % 7), f"the amount of invoice {record.offset}")
        found[record.key].append(invoice["order"])
    for number in sorted(range(orders), key=lambda number: number in redriven):
        expected[KEYS[number % len(KEYS)]].append(number)
    for numbers in found[b""], expected[b""]:  # records without a key have no order
        numbers.sort()
    for key in found | expected:
        checks.equal(found[key], expected[key], f"the list of orders that {key!r} has invoices for")
