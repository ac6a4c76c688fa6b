#!/usr/bin/env python3
"""Checks that no modules of the Python library import each other in a circle, not even for types or inside a function."""

import ast
import graphlib
import importlib.util
import sys
from collections.abc import Collection, Iterator
from pathlib import Path

LIBRARY: Path = Path(__file__).resolve().parents[2] / "Sources/Client/Python"


def module_name(path: Path) -> str:
    return ".".join(path.relative_to(LIBRARY).with_suffix("").parts).removesuffix(".__init__")


def imported(path: Path, modules: Collection[str]) -> Iterator[str]:
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            source: str = importlib.util.resolve_name("." * node.level + (node.module or ""), module_name(path.parent))
            yield from (name if (name := f"{source}.{alias.name}") in modules else source for alias in node.names)


def main() -> None:
    modules: dict[str, Path] = {module_name(path): path for path in sorted((LIBRARY / "distlog").rglob("*.py"))}
    try:
        graphlib.TopologicalSorter({name: list(imported(path, modules)) for name, path in modules.items()}).prepare()
    except graphlib.CycleError as error:
        sys.exit(" imports ".join(reversed(error.args[1])))


if __name__ == "__main__":
    main()
