#!/usr/bin/env python3
"""Checks that the manual's references list exactly what the sources have. Needs no build.

* docs/settings.md has one row for each setting, with its default;
* docs/errors.md has a row for each reason of the server, the libraries and the command line;
* docs/operations.md has a row for each alarm;
* docs/README.md links to each page.

Prints one line per fault; exits 1 if there is any.
"""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
SETTINGS = "Sources/Node/Settings/Setting.swift"
SETTING = re.compile(r"^ +([a-z]+(?:\.\w+)+) *\|([^|]*)\|", re.MULTILINE)
LITERAL = re.compile(r'"([A-Z][A-Z0-9_]{3,})"')
# Servers build reasons in many ways, so there every literal in upper case counts, unless it is listed below.
SERVER = ("Sources/Node", "Sources/IO/RPC", "Sources/IO/HTTP1", "Sources/IO/Serving")
# Clients also have table headings and names of variables, so there only the arguments of errors count.
CLIENTS = ("Sources/Client", "Sources/Programs/distlog-client", "Sources/Programs/distlogd")
CLIENT_ERROR = re.compile(r"\b(?:reason|code)(?::| =)\s[^,\n]*|\bDistlogError\([\w.]+,\s*\"\w+\"")
NO_REASONS = {
    "KAFKA",  # the name of the listener in DescribeQuorum
    "DELETE", "HEAD", "OPTIONS", "POST",  # HTTP methods
    "OAUTHBEARER", "PLAIN",  # SASL mechanisms
    "ANONYMOUS",  # a principal of Kafka
    "AWS_", "AWS_DEFAULT_REGION", "AWS_REGION", "CONFIG", "DISTLOG_", "HOME", "SYSTEMD_EXEC_PID",  # variables
    "DLCP", "DLHS",  # magic numbers of files
    "ACCESS_CHANGED", "LOG_DELETED",  # gaps in a read
    "NOT_ACKNOWLEDGED",  # the status of a span
    "READER_GONE",  # never printed
}


def read(name):
    return (ROOT / name).read_text(encoding="utf-8")


def sources(folders):
    for folder in folders:
        for path in sorted((ROOT / folder).rglob("*")):
            if path.suffix in (".swift", ".py") and "build" not in path.relative_to(ROOT).parts:
                yield path.relative_to(ROOT), read(path)


def rows(page, heading):
    """The cells of each row in the page's tables whose first column has that heading."""
    for table in re.findall(rf"^\| {heading} \|.*\n\|[-:|]+\n((?:\|.*\n)+)", read(page), re.MULTILINE):
        for line in table.splitlines():
            yield [cell.strip() for cell in line.split("|")[1:-1]]


def names(page, heading):
    return {name for cells in rows(page, heading) for name in re.findall(r"`(\w+)`", cells[0])}


def faults_of_settings():
    page = "docs/settings.md"
    defaults = {key: default.strip() for key, default in SETTING.findall(read(SETTINGS))}
    listed = set()
    for name, default, *_ in rows(page, "Setting"):
        key = name.strip("`")
        if key in listed:
            yield f"{page}: {key} has two rows"
        elif key not in defaults:
            yield f"{page}: {SETTINGS} has no setting {key}"
        elif defaults[key] and default != defaults[key]:  # without one, the page describes what applies
            yield f"{page}: the default of {key} is {defaults[key]}, not {default}"
        listed.add(key)
    for key in sorted(defaults.keys() - listed):
        yield f"{page}: the setting {key} has no row"


def faults_of_errors():
    served = {name: path for path, text in sources(SERVER) for name in LITERAL.findall(text)}
    raised = {name: path for path, text in sources(CLIENTS) for error in CLIENT_ERROR.findall(text)
              for name in LITERAL.findall(error)}
    statuses = set(LITERAL.findall(read("Sources/Core/GRPCWire/StatusCode.swift")))
    reasons, alarms = names("docs/errors.md", "Reason"), names("docs/operations.md", "Alarm")
    unlisted = {name: path for name, path in served.items() if name not in alarms} | raised
    for name in sorted(unlisted.keys() - reasons - statuses - NO_REASONS):
        yield (f"{unlisted[name]}: {name} has no row. A reason needs one in docs/errors.md, an alarm in docs/operations.md; "
               "anything else belongs in NO_REASONS of scripts/check/references.py")
    for name in sorted(reasons - served.keys() - raised.keys()):
        yield f"docs/errors.md: the sources have no reason {name}"
    for name in sorted(alarms - served.keys()):
        yield f"docs/operations.md: the sources have no alarm {name}"


def faults_of_index():
    folder = ROOT / "docs"
    linked = {"README.md", *re.findall(r"\]\(([^)#]+)", read("docs/README.md"))}
    for page in sorted({str(path.relative_to(folder)) for path in folder.rglob("*.md")} - linked):
        yield f"docs/README.md: no link leads to {page}"


def main():
    faults = [*faults_of_settings(), *faults_of_errors(), *faults_of_index()]
    for fault in faults:
        print(fault)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
