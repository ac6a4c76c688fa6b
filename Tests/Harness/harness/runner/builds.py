"""The two builds that tests run on, and the targets that a choice of runs needs."""

import dataclasses
import os
import pathlib
import subprocess

from harness import REPOSITORY
from harness.runner.discovery import Run, SwiftRun


@dataclasses.dataclass(frozen=True)
class Build:
    script: pathlib.Path
    folder: pathlib.Path

    def make(self, runs: list[Run | SwiftRun]) -> int:
        """Builds what these runs need, and nothing else. Returns the exit code."""
        tests = sorted({run.folder for run in runs if run.is_swift})
        programs = [] if "DISTLOG_BIN_DIR" in os.environ else sorted({name for run in runs for name in run.programs})
        if not tests and not programs:
            return 0
        return subprocess.call([self.script, *programs, *tests, *(["--build-tests"] if tests else [])])


QUICK: Build = Build(REPOSITORY / "scripts/build/quick.sh", REPOSITORY / ".build/debug")
OPTIMIZED: Build = Build(REPOSITORY / "scripts/build/ci.sh", REPOSITORY / ".build/ci/release")
