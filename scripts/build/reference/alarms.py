"""The page of alarms."""

import _diagnostics

INTRODUCTION: str = """# Alarms

`distlog-client cluster status`, each server's log and the metric `distlog_alarm` show alarms.
The severity says how `cluster health` counts one:

- A *problem* makes it exit with 10.
- An *application* alarm does so too, except with `--servers-only`.
- A *backup* alarm does so too, except with `--servers-only` or `--wait`.
- A *warning* leaves the cluster `healthy`.
"""


def page() -> str:
    lines = [INTRODUCTION]
    for title, rows in _diagnostics.sections(_diagnostics.ALARMS).items():
        lines += [f"## {title}\n", "| Alarm | Severity | It means | What to do |", "|---|---|---|---|"]
        lines += [*(f"| `{row.name}` | {row.category} | {row.explanation} | {row.advice} |" for row in rows), ""]
    return "\n".join(lines)
