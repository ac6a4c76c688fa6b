"""The commands of both programs, from their `CommandConfiguration`s."""

import re
from collections.abc import Iterator

from _pages import find, require_same, swift, table

PROGRAMS: dict[str, str] = {"distlog-client": "DistlogClientCommand", "distlogd": "Distlogd"}
INTRODUCTION: str = """# Commands

`--help` after a command shows its flags and examples.
"""


def configurations(program: str) -> dict[str, str]:
    """The text of each command's type, from its configuration on."""
    types = [part for text in swift(f"Sources/Programs/{program}") for part in re.split(r"(?m)^(?=struct )", text)]
    return {find(r"struct (\w+)", text, "the name of a command's type"): text[start.end():] for text in types
            if (start := re.search(r"static let configuration(: CommandConfiguration)? =", text))}


def commands(parent: str, words: list[str], types: dict[str, str]) -> Iterator[tuple[str, list[str], str]]:
    """The type, words and abstract of a command, and of all commands below it."""
    text = types[parent]
    yield parent, words, find(r'abstract:\s*"((?:[^"\\]|\\")+)"[,)]', text, f"the abstract of {parent}").replace('\\"', '"')
    listed = re.search(r"subcommands: \[(.*?)\]", text, re.DOTALL)
    for child in re.findall(r"(\w+)\.self", listed[1]) if listed else []:
        name = re.search(r'commandName: "([\w-]+)"', types[child])
        yield from commands(child, [*words, name[1] if name else re.sub(r"\B(?=[A-Z])", "-", child).lower()], types)


def page() -> str:
    parts = [INTRODUCTION]
    for program, root in PROGRAMS.items():
        types = configurations(program)
        (_, _, abstract), *below = commands(root, [], types)
        require_same([root, *(name for name, _, _ in below)], types, f"commands that {program} does not list")
        rows = [(f"`{' '.join(words)}`", text) for _, words, text in below]
        parts.append(f"## {program}\n\n{abstract}\n\n{table(['Command', 'Does'], rows)}\n")
    return "\n".join(parts)
