"""Ratios between two builds that were measured in turn."""

import json
import pathlib
import statistics
from typing import Any

RATE = "recordsPerSecond"
CPU = "serverMicrosecondsPerRecord"


def read(folder: pathlib.Path, side: str) -> dict[str, dict[str, dict[str, Any]]]:
    """The rows of one build, by their name and their pair."""
    found: dict[str, dict[str, dict[str, Any]]] = {}
    for path in sorted(folder.glob(f"{side}-*.json")):
        for row in json.loads(path.read_text())["rows"]:
            found.setdefault(row["name"], {})[path.stem.removeprefix(side)] = row | row.get("latencyMicroseconds", {})
    return found


class Pairs:
    def __init__(self, folder: pathlib.Path) -> None:
        self.old, self.new = read(folder, "old"), read(folder, "new")

    def median(self, name: str, key: str) -> float:
        return statistics.median(float(row[key]) for row in self.new[name].values())

    def ratios(self, name: str, key: str) -> list[float]:
        """New to old, for each complete pair."""
        old = self.old.get(name, {})
        return [row[key] / old[pair][key] for pair, row in self.new[name].items() if key in row and old.get(pair, {}).get(key)]
