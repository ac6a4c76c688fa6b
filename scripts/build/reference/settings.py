"""The settings of a server, from the table in Setting.swift."""

import pathlib
import re

SOURCE: pathlib.Path = pathlib.Path(__file__).resolve().parents[3] / "Sources/Server/Settings/Setting.swift"
INTRODUCTION: str = """# Settings of a server

Each key also has a flag and an environment variable: `listen.rpc`, `--listen-rpc`, `DISTLOG_LISTEN_RPC`.
[Configure a server](../settings.md) explains their precedence, and how to reload them.
A log has [settings of its own](log-settings.md).
"""
VALUES: str = """## Values

| Kind | Examples | Refused as ambiguous |
|---|---|---|
| size | binary: `1.5GiB`, `1Gi`, `1G`; decimal: `1GB` | `1,5GiB` |
| duration | `500ms`, `1w`, `7 days`, `1 h 30 min` | `6M`, months, years, no unit |
| count | `12,000`, `200k` | |
| switch | `on`, `true`, `yes`, `1`, and their opposites | |
| list | `a:1, b:1`, or a YAML list | |

In YAML, `null` or nothing means the default. `~/` in a path is the home folder.
"""
# Markdown would take these for HTML or links.
LITERAL: re.Pattern[str] = re.compile(r"<id>[\w.]*\w|<id>|https?://[\w.:/]*\w|https://")


def row(key: str, default: str, traits: str, text: str) -> str:
    text = LITERAL.sub(r"`\g<0>`", text)
    default = default and f"`{default}`"
    if described := re.search(r" \(default: ([^)]*)\)", text):
        default, text = described[1], text.replace(described[0], "")
    text += "".join(f" Short flag: `{word}`." for word in traits.split() if word.startswith("--"))
    return f"| `{key}` | {default} | {text} |\n"


def page() -> str:
    _, table, _ = SOURCE.read_text(encoding="utf-8").split('"""')
    groups: dict[str, str] = {}
    for line in table.strip().splitlines():
        key, default, traits, text = (cell.strip() for cell in line.split("|"))
        group = key.partition(".")[0]
        groups.setdefault(group, f"## {group}\n\n| Setting | Default | Meaning |\n|---|---|---|\n")
        groups[group] += row(key, default, traits, text)
    return "\n".join([INTRODUCTION, *groups.values(), VALUES])
