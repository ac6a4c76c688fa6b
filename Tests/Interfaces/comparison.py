"""Finds what a list of a release has and the present one lacks. A line has one of three forms:

    kind name: word word            each word must still be there; a word that begins with ! is a demand, and must not be new
    kind name{a; b = ...} result    each call must still be possible; `= ...` marks a parameter with a default
    alias Old: New                  the type New is also called Old
"""

import re

DEFAULT = " = ..."
Signature = tuple[str, list[str]]


def missing(released: list[str], present: list[str]) -> list[str]:
    words: dict[str, set[str]] = {}
    overloads: dict[str, list[list[str]]] = {}
    aliases = dict(line.removeprefix("alias ").split(": ") for line in present if line.startswith("alias "))

    def resolved(line: str) -> str:
        return re.sub(r"\w+", lambda word: aliases.get(word[0], word[0]), line) if line.startswith("swift ") else line

    for line in map(resolved, present):
        if signature := _signature(line):
            overloads.setdefault(signature[0], []).append(signature[1])
        else:
            name, _, rest = line.partition(": ")
            words.setdefault(name, set()).update(rest.split())
    faults = []
    for line in released:
        name, _, rest = resolved(line).partition(": ")
        if signature := _signature(resolved(line)):
            if not all(any(_accepts(each, call) for each in overloads.get(signature[0], [])) for call in _calls(signature[1])):
                faults.append(line)
        elif name not in words:
            faults.append(line)
        else:
            old = set(rest.split())
            faults += [f"{name}: {word}" for word in sorted(old - words[name]) if not word.startswith("!")]
            faults += [f"{name}: without {word[1:]}" for word in sorted(words[name] - old) if word.startswith("!")]
    return faults


def _signature(line: str) -> Signature | None:
    found = re.fullmatch(r"(.*?)\{(.*)\}(.*)", line)
    return (found[1] + found[3], found[2].split("; ") if found[2] else []) if found else None


def _calls(parameters: list[str]) -> list[list[str]]:
    """The call with all arguments, and those with no or one optional argument."""
    calls = [[each for each in parameters if each == given or not each.endswith(DEFAULT)] for given in ["", *parameters]]
    return [[each.removesuffix(DEFAULT) for each in call] for call in [parameters, *calls]]


def _accepts(parameters: list[str], call: list[str]) -> bool:
    for parameter in parameters:
        if call[:1] == [parameter.removesuffix(DEFAULT)]:
            call = call[1:]
        elif not parameter.endswith(DEFAULT):
            return False
    return not call
