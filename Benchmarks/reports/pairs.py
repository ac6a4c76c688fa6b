"""Reads what pairs.sh has measured. As a program, prints the ratios of the new build to the old one.

    pairs.py FOLDER
"""

import pathlib
import statistics
import sys
from harness.measuring.ratios import CPU, RATE, Pairs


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
