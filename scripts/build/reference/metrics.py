"""The metrics, from the names, help texts and labels that the server gives `MetricsText`."""

import re
from collections.abc import Iterator
from typing import NamedTuple

from _pages import code, require_same, swift, table

NAME: str = r'"((?:distlog|process)_[a-z0-9_]+)"'
DECLARATION: re.Pattern[str] = re.compile(rf'(\w*)\(\s*{NAME},\s*(?:\.(counter|gauge),\s*)?"([^"\\]+)"')
LABEL: re.Pattern[str] = re.compile(r'(?<!\w)\((?:name: (?="[a-z]+", value:))?"([a-z]+)", ')
# Labels that the code attaches outside of the call that names the metric, by the beginning of its name.
SHARED_LABELS: dict[str, list[str]] = {
    "distlog_rpc_server_": ["service", "method"], "distlog_group_": ["group"], "distlog_cursor_": ["cursor", "log"],
    "distlog_queue_": ["queue"],
    "distlog_raft_peer_": ["peer"], "distlog_bucket_requests_": ["operation"], "distlog_bucket_failures_": ["operation"],
}
# A section has the metrics whose names begin with one of its prefixes, after `distlog_`. A note follows its table.
SECTIONS: dict[str, tuple[str, str]] = {
    "Health and process": ("alarm build_ process_ tls_certificate_ log_crc_", "[The runbooks](../operations.md#alarms) "
                           "explain each `kind` of alarm."),
    "Logs and disks": ("log storage_ compaction_ key_ deletion_", """\
Offsets and sizes are reported for `default` and the 1,000 oldest other logs.
A failed pass of compaction is repeated, and other logs go on.
The deletion vectors count towards [`limits.deletionVectorBytes`](../limits.md#keys)."""),
    "Consumers": ("cursor_ group_ transaction", """\
- The first 1,000 cursors and groups by name have their own series. The rest share the label `(other)`: the maximum for
  cursors, the sum for groups. That sum omits ages, and the lag of groups with several logs.
- A cursor of the log `default` has no label `log`.
- The age of a group's [oldest waiting record](../groups.md) counts from its timestamp, or from its append if that is earlier.
- In `distlog_group_missed_records_total`, a loss of unknown size counts as 1. Several servers may report the same loss.
- `distlog_transaction_open_seconds` names the ten oldest [open transactions](../operations.md#a-transaction-stays-open),
  from an age of 60 s on."""),
    "Queues": ("queue_ schedule_", "Only the leader reports these, for the first 1,000 [queues](../queues.md) by name. "
               "The rest share the label `(other)`, which is never paused. "
               "The `state` of a job is `ready`, `delayed`, `running` or `dead`."),
    "Replication": ("raft_ slow_", "The `cause` of a slow server is `disk` or `link`."),
    "The bucket": ("bucket_", "These exist only with a [bucket](../bucket.md). An idle cluster makes no new restore point. "
                   "`operation` is `put`, `get`, `list` or `delete`."),
    "Ports": ("rpc_ connections memory_ tls_ http_ kafka_ trace_", """\
The duration of a Kafka request includes the wait of Fetch and JoinGroup.
The metrics of [traces](../tracing.md#if-spans-are-missing) exist only with `trace.otlp`."""),
}
INTRODUCTION: str = """# Metrics

Every metric of a server. [Monitoring](../monitoring.md#read-metrics) says how to read them, and which to watch first.
"""


class Metric(NamedTuple):
    """One row of the page."""

    name: str
    kind: str
    labels: list[str]
    help: str


def with_names_inlined(source: str) -> str:
    """Replaces each local constant that holds a metric's name by that name, to the end of its function."""
    while found := re.search(rf"let (\w+)(?:: String)? = {NAME}(.*?\n  }}\n)", source, re.DOTALL):
        rest = re.sub(rf"\(\s*{found[1]},", f'("{found[2]}",', found[3])
        source = source[:found.start()] + rest + source[found.end():]
    return source


def calls(name: str, source: str) -> Iterator[str]:
    """The arguments of each call that begins with the metric's name."""
    for start in re.finditer(rf'\(\s*"{name}"', source):
        end, depth = start.end(), 1
        while depth:
            depth += {"(": 1, ")": -1}.get(source[end], 0)
            end += 1
        yield source[start.end():end]


def declared(source: str) -> list[Metric]:
    metrics = []
    for function, name, kind, text in DECLARATION.findall(source):
        shared = [label for prefix, labels in SHARED_LABELS.items() if name.startswith(prefix) for label in labels]
        labels = list(dict.fromkeys(shared + LABEL.findall(" ".join(calls(name, source)))))
        kind = kind or ("histogram" if function == "histogram" else "counter" if name.endswith("_total") else "gauge")
        metrics.append(Metric(name, kind, labels, text))
    require_same((metric.name for metric in metrics), re.findall(NAME, source), "cannot read the help of these metrics")
    require_same((label for metric in metrics for label in metric.labels), LABEL.findall(source),
                 "SHARED_LABELS must say which metrics have these labels")
    return metrics


def page() -> str:
    texts = swift("Sources/IO", "Sources/Node", "Sources/Features", "Sources/Server")
    sources = [text for text in texts if "MetricsText" in text and re.search(NAME, text)]
    left = [metric for source in sources for metric in declared(with_names_inlined(source))]
    parts = [INTRODUCTION]
    for title, (prefixes, note) in SECTIONS.items():
        own = [metric for prefix in prefixes.split() for metric in left
               if metric.name.removeprefix("distlog_").startswith(prefix)]
        left = [metric for metric in left if metric not in own]
        rows = [(code([metric.name]), metric.kind, code(metric.labels), metric.help) for metric in own]
        parts.append(f"## {title}\n\n{table(['Metric', 'Type', 'Labels', 'Meaning'], rows)}\n\n{note}\n")
    require_same((metric.name for metric in left), [], "SECTIONS has no prefix for these metrics")
    return "\n".join(parts)
