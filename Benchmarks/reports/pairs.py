"""Reads what pairs.sh has measured. As a program, prints the ratios of the new build to the old one.

    pairs.py FOLDER
"""

import json
import pathlib
import statistics
import sys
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


def main() -> None:
    pairs = Pairs(pathlib.Path(sys.argv[1]))
    if not pairs.new:
        raise SystemExit("no row has such a name")
    for name in pairs.new:
        print(name)
        for title, key in ("records/s", RATE), ("p50, us", "p50"), ("server CPU a record, us", CPU):
            if ratios := pairs.ratios(name, key):
                each = " ".join(f"{ratio:.2f}" for ratio in ratios)
                print(f"  {title}: {pairs.median(name, key):,.2f}; new/old {each}: median {statistics.median(ratios):.2f}")


if __name__ == "__main__":
    main()
