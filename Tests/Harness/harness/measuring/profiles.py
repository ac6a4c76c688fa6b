"""Reads the profiles of callgrind."""

import collections
import re


def count_calls(text: str) -> collections.Counter[str]:
    names: dict[str, str] = dict(re.findall(r"^c?fn=\((\d+)\) (.*)", text, re.M))
    calls: collections.Counter[str] = collections.Counter()
    for number, count in re.findall(r"^cfn=\((\d+)\).*\ncalls=(\d+)", text, re.M):
        calls[names[number]] += int(count)
    return calls
