"""The page of error reasons."""

import re

import _diagnostics

INTRODUCTION: str = """# Error reasons

[Errors](../errors.md) says where a client finds the reason, and what it may retry.
Lower-case names such as `limit` are keys of the error's metadata.
The status is the usual one in gRPC. A library error without a reason of its own has its status as the reason.
"""


def status(row: _diagnostics.Row) -> str:
    name = "" if row.category == "nil" else re.sub(r"(?=[A-Z])", "_", row.category).upper()
    return f"{name}; HTTP {row.traits['http']}" if "http" in row.traits else name


def page() -> str:
    lines = [INTRODUCTION]
    for title, rows in _diagnostics.sections(_diagnostics.REASONS).items():
        table = [["Reason", "Status", "It means", "What to do"], ["---"] * 4]
        table += [[f"`{row.name}`", status(row), row.explanation, row.advice] for row in rows]
        if not any(status(row) for row in rows):
            table = [[reason, *rest] for reason, _, *rest in table]
        lines += [f"## {title}\n", *(f"| {' | '.join(cells)} |" for cells in table), ""]
    return "\n".join(lines)
