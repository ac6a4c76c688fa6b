"""The requests of Kafka's protocol, from `APIKey` and `DeclinedResponse`."""

import re

from _pages import find, read, require_same, table

PAGE: str = """# Kafka's versions

The requests that the [Kafka port](../kafka.md) knows. Clients choose a version by themselves.

## Served

{served}

Record formats from before Kafka 0.11 are refused, so the oldest versions of Produce and Fetch are of no use.

## Declined

These have no meaning in distlog. They get an empty list, or an error with the reason.

{declined}
"""


def page() -> str:
    source = read("Sources/Core/KafkaWire/APIKey.swift")
    keys = dict(re.findall(r"^  case (\w+) = (\d+)$", source, re.MULTILINE))
    facts = {case: (name, newest) for case, name, newest in re.findall(r'case \.(\w+):\s+\("(\w+)", (\d+),', source)}
    require_same(facts, keys, "cannot read the key, name or version of these requests")
    oldest = find(r"var versions: ClosedRange<Int16> \{ (\d+)\.\.\.facts\.newest", source, "the oldest version")
    hidden = re.findall(r"\.(\w+)", find(r"var isAdvertised.*?case (.*?):\s+false", source, "what ApiVersions omits"))
    declining = read("Sources/Core/KafkaWire/Messages/DeclinedResponse.swift")
    served = re.findall(r"\.(\w+)", find(r"case (\.produce,.*?):\s+return nil", declining, "the requests that are served"))

    def row(case: str) -> tuple[str, str, str]:
        name, newest = facts[case]
        versions = newest if newest == oldest else f"{oldest} to {newest}"
        return name, keys[case], "not advertised" if case in hidden else versions

    heading = "Request", "Key", "Versions"
    return PAGE.format(served=table(heading, [row(case) for case in keys if case in served]),
                       declined=table(heading, [row(case) for case in keys if case not in served]))
