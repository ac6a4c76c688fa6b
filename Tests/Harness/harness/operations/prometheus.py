"""A real Prometheus with the rules of deploy/prometheus."""

import contextlib
import json
import re
import subprocess
import time
import urllib.parse

from harness import clusters
from harness.checks import within
from harness.clients import web
from harness.operations.kubeobjects import RULES


class Prometheus:
    def __init__(self, cluster, shortened=True):
        self.port, *ports = clusters.free_ports(4)
        self.proved = set()
        for node, port in zip(cluster.nodes, ports, strict=False):
            node.flags += ["--listen-health", f"127.0.0.1:{port}"]
        folder = cluster.workspace.path
        rules, interval = RULES.read_text(), "500ms" if shortened else "5s"
        if shortened:
            rules = re.sub(r"(\[|offset )\d+[mh]", r"\g<1>8s", re.sub(r"for: \w+", "for: 1s", rules)).replace("> 300", "> 60")
        (folder / "rules.yaml").write_text(rules)
        (folder / "prometheus.yaml").write_text(json.dumps({
            "global": {"scrape_interval": interval, "evaluation_interval": interval}, "rule_files": ["rules.yaml"],
            "scrape_configs": [{"job_name": "distlog",
                                "static_configs": [{"targets": [f"127.0.0.1:{port}" for port in ports]}]}]}))
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "prometheus", "--config.file=prometheus.yaml", "--storage.tsdb.path=series",
             f"--web.listen-address=127.0.0.1:{self.port}", "--log.level=error"], cwd=folder)

    def query(self, expression):
        """The series that an expression has now; None while Prometheus starts."""
        time.sleep(0.1)  # the interval of polls
        with contextlib.suppress(OSError):
            answer = web.ask(self.port, path="/api/v1/query?query=" + urllib.parse.quote(expression))
            return json.loads(answer.body)["data"]["result"] if answer.status == 200 else None

    def firing(self):
        return {series["metric"]["alertname"] for series in self.query('ALERTS{alertstate="firing"}')}

    def prove(self, names, cause, remedy=lambda: None):
        """No alert fires before the cause and after the remedy. In between, these do."""
        names = {"Distlog" + name for name in names.split()}
        within(20, lambda: not self.firing(), "no alert fires")
        cause()
        try:
            within(20, lambda: names <= self.firing(), f"{names} fire")
        finally:
            remedy()
        within(20, lambda: not self.firing(), "all alerts clear")
        self.proved |= names
