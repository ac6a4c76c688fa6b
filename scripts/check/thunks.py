#!/usr/bin/env python3
"""Fails if a program passes a function `inout`, also in an optional or a tuple.

    thunks.py PROGRAM...     not optimized, so that each closure has a symbol

Generic code calls functions by another convention. So Swift wraps a function in a thunk on its way in, and in another on its
way out. An `inout` access, such as `Mutex.withLock`, stores both, even if it only reads. Each later call then needs more stack,
until that overflows. A function in a struct, an enum or a collection is left alone.

Symbols show the types behind aliases and inference. They do not show a function that is taken from a collection and put back,
or swapped to and fro, which grows in the same way.
"""

import re
import subprocess
import sys

TOKEN = re.compile(r"->|Swift\.Optional<|[(),<>]")


def has_function(text: str) -> bool:
    """Whether the type at the start of `text` is a function, or has one outside the arguments of generic types."""
    brackets: list[str] = []
    for token in TOKEN.findall(text):
        if token == "->":
            if "<" not in brackets:
                return True
        elif token not in ",)>":
            brackets.append(token)
        elif not brackets:
            break
        elif token != ",":
            brackets.pop()
    return False


def faults(program: str) -> list[str]:
    symbols = subprocess.run(["nm", "--defined-only", "--format=just-symbols", program], stdout=subprocess.PIPE, text=True,
                             check=True).stdout.split()
    # In a mangled name, z stands for `inout`.
    mangled = [each for each in symbols if each.startswith("$s") and "z" in each]
    if not mangled:
        raise SystemExit(f"{program} has no symbols of Swift")
    names = subprocess.run(["swift", "demangle", "--no-sugar"], input="\n".join(mangled), stdout=subprocess.PIPE, text=True,
                           check=True).stdout.splitlines()
    return sorted({name for name in names if any(has_function(name[found.end():]) for found in re.finditer(r"\binout ", name))})


def main() -> int:
    if len(sys.argv) < 2:
        raise SystemExit(__doc__)
    found = [name for program in sys.argv[1:] for name in faults(program)]
    print(f"{'FAULT' if found else 'ok   '} no function is passed inout; keep it in a struct", *found, sep="\n      ")
    return bool(found)


if __name__ == "__main__":
    sys.exit(main())
