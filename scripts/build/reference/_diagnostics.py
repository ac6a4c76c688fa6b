"""Reads the tables of error reasons and alarms from their Swift files."""

import pathlib
import re
from dataclasses import dataclass

FOLDER: pathlib.Path = pathlib.Path(__file__).resolve().parents[3] / "Sources/Core/Diagnostics"
REASONS: str = "ErrorReason+Table.swift"
ALARMS: str = "AlarmKind.swift"
ROW: re.Pattern[str] = re.compile(
    r'Row\("(\w+)", \.?(\w+),((?: \w+: \w+,)*)\s+"([^"]+)"(?:,\s+"([^"]+)")?(?:,\s+hint: "([^"]+)")?\)\n')


@dataclass
class Row:
    """One reason or alarm. `category` is a reason's status or an alarm's severity, as in Swift."""

    name: str
    category: str
    traits: dict[str, str]
    explanation: str
    advice: str


def sections(file: str) -> dict[str, list[Row]]:
    """The rows under each `MARK`, with links that work in docs/reference."""
    found = {}
    for section in (FOLDER / file).read_text(encoding="utf-8").replace("](", "](../").split("// MARK: ")[1:]:
        title, rows = section.split("\n")[0], ROW.findall(section)
        if len(rows) != section.count("Row("):
            raise ValueError(f'{file}: a row under "{title}" cannot be read')
        found[title] = [
            Row(name, category, dict(re.findall(r"(\w+): (\w+)", traits)), explanation,
                f"{advice} {hint and hint[0].upper() + hint[1:] + '.'}".strip())
            for name, category, traits, explanation, advice, hint in rows]
    return found


def names(file: str) -> set[str]:
    return {row.name for rows in sections(file).values() for row in rows}
