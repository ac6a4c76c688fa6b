"""Prints a program's functions that run for at least one write in ten, for scripts/build/hot-functions.txt.

    hot_functions.py PROGRAM RUN      RUN: the profiles of Benchmarks/drivers/counts.sh, without the extension
"""

import pathlib
import subprocess
import sys

from harness.measuring.profiles import count_calls


def hot_functions(program: str, run: str) -> list[str]:
    writes: int = int(pathlib.Path(f"{run}.writes").read_text())
    own: set[str] = set(subprocess.check_output(["nm", "--defined-only", "--format=just-symbols", program], text=True).split())
    profiles: list[str] = [pathlib.Path(f"{run}.{place}").read_text() for place in range(3)]
    # Callgrind adds '2 to the name of a function that is on the stack already.
    called: set[str] = {name.partition("'")[0] for text in profiles
                        for name, count in count_calls(text).items() if 10 * count >= writes}
    return sorted(called & own)


if __name__ == "__main__":
    print(*hot_functions(sys.argv[1], sys.argv[2]), sep="\n")
