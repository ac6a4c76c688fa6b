"""Fails if this build lacks something that a release had. Additions pass.

    interfaces.py                                 compares with the last release's list, in the folder `released`
    interfaces.py --list [TREE] > VERSION.txt     lists what a checkout has; it must be built

A list of a release never changes. `comparison.py` explains its lines. removed.txt has what was taken away on purpose.
"""

import argparse
import os
import pathlib
import sys
from collections.abc import Iterator

import comparison
import libraries
import programs
from harness import servers


def interface(tree: pathlib.Path) -> Iterator[str]:
    products = pathlib.Path(os.environ.setdefault("DISTLOG_BIN_DIR", str(tree / ".build/debug")))
    for program in "distlogd", "distlog-client":
        yield from programs.commands(program)
    yield from (settings := list(programs.settings()))
    yield from programs.api(tree)
    if "setting listen.http" in settings:
        yield from programs.served(tree, has_kafka="setting listen.kafka" in settings)
    for module in "CommitLog", "DistlogClient":
        yield from libraries.swift(tree, products, module)
    if (tree / "Sources/Client/Python").exists():
        yield from libraries.python(tree / "Sources/Client/Python")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--list", type=pathlib.Path, nargs="?", const=servers.REPOSITORY, metavar="TREE")
    tree = parser.parse_args().list
    present = sorted(set(interface((tree or servers.REPOSITORY).resolve())))
    if tree:
        print(*present, sep="\n")
        return 0
    status, removed = 0, pathlib.Path(__file__).with_name("removed.txt").read_text().splitlines()
    for release in sorted(pathlib.Path(__file__).with_name("released").iterdir()):
        faults = [each for each in comparison.missing(release.read_text().splitlines(), present) if each not in removed]
        verdict = "FAULT" if faults else "ok   "
        print(f"{verdict} all that {release.stem} has released is still there", *faults, sep="\n      gone: ")
        status |= bool(faults)
    return status


if __name__ == "__main__":
    sys.exit(main())
