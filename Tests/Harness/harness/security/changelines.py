"""The log lines that say who has made an administrative change."""

import json

from harness.checks import HANG, equal, within

MESSAGE = "an administrative change"
OMITTED = "further lines for the same change were omitted in the last second"


def of(node, message=MESSAGE):
    complete = node.log().split("\n")[:-1]
    return [line for line in (json.loads(text) for text in complete if text.startswith("{")) if line["msg"] == message]


def expect(cluster, *wanted):
    """Waits until the servers together have logged exactly these changes: each an action, an object and an outcome."""
    def found():
        return sorted((line["action"], line["object"], line["outcome"]) for node in cluster.nodes for line in of(node)
                      if line["action"] in {action for action, *_ in wanted})
    within(HANG, lambda: len(found()) >= len(wanted), "the changes are logged")
    equal(found(), sorted(wanted))
