"""Finds the test scripts, and judges what they print.

Every program in a folder of FOLDERS is a test. It runs once without arguments, and has to print `ok <name>` for each function
under `@check`. Comments at the start of a line change that:

    # test: --disk ext4                           one run for each such line, with these arguments
    # test: --rounds ${ROUNDS:-4} => all_rounds   the run has to print these names too, separated by commas
    # bench: --rounds 20                          the same for `make bench-stalls`, where durations have targets
    # long: --minutes 5                           the same for `make test-long`
    # no test: `make test-upgrade` runs it        `make test` leaves it out
"""

import dataclasses
import os
import pathlib
import re
import shlex

TESTS = pathlib.Path(__file__).resolve().parents[1]
FOLDERS = {"AttackTests": "*.py", "InteropTests": "*.py", "ProcessTests": "*/*.py", "Benchmarks": "*.py", "Python": "test_*.py"}


@dataclasses.dataclass
class Run:
    """A script with one set of arguments."""

    script: pathlib.Path
    arguments: list[str]
    expected: list[str]

    def __str__(self):
        return shlex.join([f"{self.script.parent.name}/{self.script.name}", *self.arguments])

    def faults(self, code, output, may_skip):
        """What is wrong with a run. If a script stops early, names are missing, whatever its exit code is."""
        passed = re.findall(r"^ok (.*)", output, re.M)
        found = re.findall(r"^FAIL (.*)", output, re.M)
        skipped = re.findall(r"^.*NOT TRIED.*", output, re.M)
        missing = [name for name in self.expected if name not in passed]
        if not self.expected:
            found.append("it has neither `@check` nor `# test: => name`")
        if missing and (passed or not skipped):
            found.append(f"not ok: {', '.join(missing)}")
        if not may_skip:
            found += skipped
        return found + ([f"exit code {code}"] if code else [])


def runs_of(script, kind):
    text = script.read_text()
    declared = re.findall(r"^@check\n(?:@.*\n)*def (\w+)", text, re.M)
    if (kind == "test" and re.search(r"^# no test: ", text, re.M)) or not (declared or "__main__" in text):
        return []
    runs = []
    for line in re.findall(rf"^# {kind}:(.*)", text, re.M) or ([""] if kind == "test" else []):
        line = re.sub(r"\$\{(\w+):-([^}]*)\}", lambda found: os.environ.get(found[1]) or found[2], line)
        arguments, _, names = line.partition("=>")
        runs.append(Run(script, shlex.split(arguments), declared + [name.strip() for name in names.split(",") if name]))
    return runs


def all_runs(tests=TESTS, kind="test"):
    scripts = [script for folder, pattern in FOLDERS.items() for script in sorted((tests / folder).glob(pattern))]
    return [run for script in scripts for run in runs_of(script, kind)]
