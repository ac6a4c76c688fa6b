#!/usr/bin/env python3
"""Checks what the generated reference cannot. Needs no build.

* Swift sources name reasons and alarms by their cases, not by literals;
* the Python library and the web console use only declared ones;
* docs/README.md links to each page.

Prints one line per fault; exits 1 if there is any.
"""

import pathlib
import re
import sys
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "scripts/build/reference"))

import _diagnostics  # noqa: E402

LITERAL = re.compile(r'"([A-Z][A-Z_]{2,}[A-Z])"')
# A comment may quote a name, and the raw value of an enum has to be a literal.
NOT_A_USE = re.compile(r" *(//|case \w+ = )")
SWIFT_REASON = re.compile(r'\breason(?::| [=!]=) "([A-Z][A-Z_]{3,})"')
SCRIPT_USE = re.compile(r"reason|REASON|Error\(|alarm\.kind")


def lines(folder: str, pattern: str) -> Iterator[tuple[str, str]]:
    for path in sorted((ROOT / folder).rglob(pattern)):
        if path.parent != _diagnostics.FOLDER:
            for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
                yield f"{path.relative_to(ROOT)}:{number}", line


def faults_of_names() -> Iterator[str]:
    declared = _diagnostics.names(_diagnostics.REASONS) | _diagnostics.names(_diagnostics.ALARMS)
    statuses = set(LITERAL.findall((_diagnostics.FOLDER / "StatusCode.swift").read_text(encoding="utf-8")))
    for place, line in lines("Sources", "*.swift"):
        if not NOT_A_USE.match(line):
            for name in sorted(set(LITERAL.findall(line)) & declared - statuses | set(SWIFT_REASON.findall(line))):
                yield f"{place}: use a case of ErrorReason or AlarmKind for {name}"
    for place, line in (*lines("Sources/Client/Python/distlog", "*.py"), *lines("Sources/Features/HTTP/HTTPFrontend", "*.js")):
        names = set(LITERAL.findall(line))
        if names & declared or SCRIPT_USE.search(line):
            for name in sorted(names - declared - statuses):
                yield f"{place}: {name} is not declared in {_diagnostics.FOLDER.relative_to(ROOT)}"


def faults_of_index() -> Iterator[str]:
    folder = ROOT / "docs"
    linked = {"README.md", *re.findall(r"\]\(([^)#]+)", (folder / "README.md").read_text(encoding="utf-8"))}
    for page in sorted({str(path.relative_to(folder)) for path in folder.rglob("*.md")} - linked):
        yield f"docs/README.md: no link leads to {page}"


def main() -> int:
    faults = [*faults_of_names(), *faults_of_index()]
    for fault in faults:
        print(fault)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
