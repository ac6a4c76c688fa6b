"""Finds the tests, and checks what they print.

Each Swift test target is a run of `make test`, or of CI if areas.py lists it as slow. Every program of SCRIPTS is a test, too,
and has to print `ok <name>` for each function under `@check`. Comments at the start of a line give its runs; without any, it
has one in the tier `ci`:

    # test: --disk ext4                         a run of `make test`, with these arguments
    # ci: --rounds ${ROUNDS:-4} => all_rounds   a run of CI and of its area, which has to print these names, too
    # test: a_check                             a run of only this check
    # more: --rounds 10                         a run of `make ci-more` and of its area
    # long: --minutes 5                         a run of `make test-long`
    # bench: --rounds 20                        a run of `make bench ONLY=stalls`, where durations have targets
    # no test: `make test-upgrade` runs it      CI leaves it out
"""

import dataclasses
import functools
import os
import pathlib
import re
import shlex
import sys

from harness import REPOSITORY
from harness.runner import areas

# At any depth, so that a test in a wrong folder is run, or reported as being in no area.
SCRIPTS = ("Tests/Process/**/*.py", "Benchmarks/loads/measure_*.py")
SWIFT_TESTS = "Tests/**/*Tests/*.swift"
TIERS = ("test", "ci", "more", "long", "bench")
HARNESS = REPOSITORY / "Tests/Harness"
IMPORT = re.compile(r"^ *(?:from|import) (harness[\w.]*)(?: import (\([^)]*\)|.*))?", re.M)
PROGRAMS = ["distlogd", "distlog-client"]
# By these names, a Swift test starts the server or the command line.
STARTS_PROGRAMS = re.compile(r'\b(ServerProcess|DistlogClientProcess|PythonScript)\b|Programs.path\("distlog(d|-client)"')
NOT_TRIED = re.compile(r"^.*NOT TRIED.*", re.M)


@dataclasses.dataclass
class Run:
    """A script with one set of arguments."""

    script: pathlib.Path
    folder: str
    arguments: list[str]
    expected: list[str]
    is_swift = False

    def __str__(self):
        return shlex.join([f"{self.script.parent.name}/{self.script.name}", *self.arguments])

    def command(self, build_folder: pathlib.Path) -> list[str | pathlib.Path]:
        return [sys.executable, self.script, *self.arguments]

    @property
    def programs(self) -> list[str]:
        """The programs that it may start."""
        if self.folder == "simulator":
            return ["distlog-sim"]
        return PROGRAMS + [name for name in ("distlog-bench", "scripted-worker") if self.mentions(f'"{name}"')]

    @property
    def floods(self):
        return self.folder == "attacks"

    def mentions(self, text):
        """Whether the script has this text, or a module of the harness that it uses, also through others."""
        files = [self.script]
        for file in files:
            files += helpers_of(file).difference(files)
        return any(text in file.read_text() for file in files)

    def faults(self, code, output, may_skip, errors=""):
        """What is wrong with a run. If a script stops early, names are missing, whatever its exit code is."""
        passed = re.findall(r"^ok (.*)", output, re.M)
        found = re.findall(r"^FAIL (.*)", output, re.M)
        if code and not found:
            # An error of grpcio has its status in indented lines.
            causes = re.findall(r"^[\w.]*(?:Error|Exception|Expired|Rendezvous): .*(?:\n\t.*)*", output + errors, re.M)
            found = [" ".join(cause.split())[:400] for cause in causes[-1:]]
        skipped = NOT_TRIED.findall(output)
        missing = [name for name in self.expected if name not in passed]
        if not self.expected:
            found.append("it has neither `@check` nor `# ci: => name`")
        if missing and (passed or not skipped):
            found.append(f"not ok: {', '.join(missing)}")
        if not may_skip:
            found += skipped
        return found + ([f"exit code {code}"] if code else [])


@dataclasses.dataclass
class SwiftRun:
    """The tests of one Swift target, one after the other and on the test clock."""

    path: pathlib.Path
    is_swift = True
    floods = False

    def __str__(self):
        return self.folder

    @property
    def folder(self) -> str:
        return self.path.name

    def command(self, build_folder: pathlib.Path) -> list[str | pathlib.Path]:
        return [sys.executable, "-m", "harness.testclock", build_folder / "distlogPackageTests.xctest", "--no-parallel",
                "--filter", rf"^{self.folder}\."]

    @property
    def programs(self) -> list[str]:
        """The programs that it may start. Most targets start none, and so need not wait for their build."""
        text = "".join(file.read_text() for file in self.path.glob("*.swift"))
        if '"distlog-sim"' in text:
            return ["distlog-sim"]
        return PROGRAMS if STARTS_PROGRAMS.search(text) else []

    def faults(self, code, output, may_skip, errors=""):
        output += errors
        found = re.findall(r"^.*(?:recorded an issue|\) → |Fatal error).*", output, re.M) + [f"exit code {code}"] if code else []
        if not code and not re.search(r"Test run with [1-9]\d* tests? .*passed", output):
            found.append("no test has run")
        return found + ([] if may_skip else NOT_TRIED.findall(output))


@functools.cache
def helpers_of(file):
    """The files of the harness that it imports, without the runner's own."""
    names = set()
    for module, members in IMPORT.findall(file.read_text()):
        names |= {module, *(f"{module}.{member}" for member in re.findall(r"\w+", members))}
    paths = {HARNESS / f"{name.replace('.', '/')}.py" for name in names if not name.startswith("harness.runner")}
    return {path for path in paths if path.exists()}


def runs_of(script, folder, tier):
    text = script.read_text()
    declared = re.findall(r"^@check\n(?:@.*\n)*def (\w+)", text, re.M)
    if not (declared or "__main__" in text):
        return []
    if not re.search(r"^# (test|ci|more|no test):", text, re.M):
        text += "\n# ci:"
    runs = []
    for line in re.findall(rf"^# {tier}:(.*)", text, re.M):
        line = re.sub(r"\$\{(\w+):-([^}]*)\}", lambda found: os.environ.get(found[1]) or found[2], line)
        arguments, _, names = line.partition("=>")
        words = shlex.split(arguments)
        chosen = [name for name in declared if name in words] or declared
        runs.append(Run(script, folder, words, chosen + [name.strip() for name in names.split(",") if name]))
    return runs


def all_runs(tiers, root=REPOSITORY):
    targets = {path.parent for path in root.glob(SWIFT_TESTS)
               if ("ci" if path.parent.name in areas.SLOW_TARGETS else "test") in tiers}
    scripts = [script for pattern in SCRIPTS for script in sorted(root.glob(pattern))]
    return [SwiftRun(path) for path in sorted(targets)] + [
        run for script in scripts for tier in tiers for run in runs_of(script, script.parent.name, tier)]
