#!/usr/bin/env python3
"""Checks the imports of the tests and benchmarks: no file imports a script, and only the harness changes `sys.path`.

A script is a file outside the harness that can be run. What two scripts share belongs in Tests/Harness.
"""

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT: Path = Path(__file__).resolve().parents[2]
HARNESS: Path = ROOT / "Tests/Harness"
RUNNABLE: re.Pattern[str] = re.compile(r"^(if __name__ == |@check$)", re.M)
OTHER_IMPORTS: re.Pattern[str] = re.compile(r"sys\.path(\.|\[:| \+?=)|\brunpy\b|\baddsitedir\b")


def imported(text: str) -> Iterator[tuple[int, str]]:
    """The line and the top-level module of each import."""
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.Import):
            yield from ((node.lineno, alias.name.partition(".")[0]) for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield node.lineno, node.module.partition(".")[0]


def faults(texts: dict[Path, str]) -> Iterator[str]:
    outside = {path for path in texts if not path.is_relative_to(HARNESS)}
    scripts = {path.stem for path in outside if RUNNABLE.search(texts[path])} - sys.stdlib_module_names
    for path, text in texts.items():
        name = path.relative_to(ROOT)
        for line, module in imported(text):
            beside = texts.get(path.with_name(f"{module}.py"))
            if module in scripts and (beside is None or RUNNABLE.search(beside)):
                yield f"{name}:{line}: imports the script {module}.py; move what they share into Tests/Harness"
        for line, code in enumerate(text.splitlines(), 1):
            if path in outside and OTHER_IMPORTS.search(code):
                yield f"{name}:{line}: imports by path; the harness is installed, and `harness.loading` is for generated code"


def main() -> None:
    paths = sorted(path for folder in ("Tests", "Benchmarks") for path in (ROOT / folder).rglob("*.py"))
    found = list(faults({path: path.read_text() for path in paths if ".build" not in path.relative_to(ROOT).parts}))
    if found:
        sys.exit("\n".join(found))


if __name__ == "__main__":
    main()
