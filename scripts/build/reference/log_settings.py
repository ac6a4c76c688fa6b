"""The settings of a log, from the table in LogConfig.swift."""

import pathlib
import re

SOURCE: pathlib.Path = pathlib.Path(__file__).resolve().parents[3] / "Sources/Core/LogAPI/LogConfig.swift"
ROW: re.Pattern[str] = re.compile(r'static let (\w+) = Self\(\s*"(\w+)", \.(\w+)\((.*?)\)\n', re.DOTALL)
VALUES: dict[str, str] = {
    "toggle": "`on` or `off`", "size": "size", "age": "duration", "count": "count", "delay": "duration"}
PAGE: str = """# Settings of a log

Give these flags to `distlog-client log create` or `log set`. `log show` prints the settings in effect.
A log without a retention of its own has [that of the servers](settings.md#logs).

| Flag | Value | Meaning |
|---|---|---|
{flags}
| `--expires-in` | duration | Delete the whole log after this time, or none. |
| `--label` | `name=value` | A label; repeatable. An empty value removes it. |
| `--partitions` | count | Number of partitions. It can only grow. |
| `--content-type` | text | What the records' values are. Only for `log create`. |

## In gRPC, HTTP and Kafka

The fields are those of `LogConfig`. There, times are milliseconds, 0 means no change, and -1 means no limit or no delay.
The headers are those of the `PUT` that creates a stream.

| Flag | Field | HTTP header | Setting of a Kafka topic |
|---|---|---|---|
{names}
"""


def page() -> str:
    source = SOURCE.read_text(encoding="utf-8")
    rows = {constant: row for constant, *row in ROW.findall(source)}
    [order] = re.findall(r"static let all: \[Self\] = \[(.*?)\]", source, re.DOTALL)
    flags, names = [], []
    for constant in re.findall(r"\w+", order):
        field, kind, arguments = rows[constant]
        texts = dict(re.findall(r'(\w+):\s+"([^"]*)"', arguments))
        flags.append(f"| `{texts['flag']}` | {VALUES[kind]} | {texts['help']} |")
        cells = [texts["flag"], field, texts.get("header"), texts.get("kafka")]
        names.append("|" + "".join(f" `{cell}` |" if cell else " |" for cell in cells))
    return PAGE.format(flags="\n".join(flags), names="\n".join(names))
