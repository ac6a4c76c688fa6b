"""A server's metrics and log lines."""

import json

from prometheus_client.parser import text_string_to_metric_families

from harness.checks import true
from harness.clients import web

HEALTH = ["--listen-health", "127.0.0.1:0"]


def samples(server):
    """The metrics of a server, as an independent parser reads them: {(name, labels): value}."""
    text = web.ask(web.port(server, "health"), path="/metrics").body.decode()
    found, names = {}, set()
    for family in text_string_to_metric_families(text):
        true(family.documentation and family.type != "unknown", f"{family.name} has no help or type")
        true(family.name not in names, f"{family.name} occurs twice")
        names.add(family.name)
        for sample in family.samples:
            key = (sample.name, tuple(sorted(sample.labels.items())))
            true(key not in found, f"{key} occurs twice")
            found[key] = sample.value
    return found


def value(found, name, **labels):
    return found[name, tuple(sorted(labels.items()))]


def lines(server):
    return [json.loads(line) for line in server.log().splitlines() if line.startswith("{")]
