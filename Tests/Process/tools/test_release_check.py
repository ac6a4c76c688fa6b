"""`make release-check` stops at a step that fails, and resumes there."""

# test:

import os
import pathlib
import re
import subprocess
import sys
import tempfile

from harness import checks
from harness.checks import equal, true
from harness.servers import REPOSITORY

check = checks.Checks()
MARK = "<!-- executed by make release-check -->\n```sh\n"


def release_check(folder, second, **variables):
    """Returns the exit code, and the steps that have run."""
    page = pathlib.Path(folder) / "page.md"
    page.write_text(f"{MARK}echo step1   # a comment\n{second}\necho step3\n```\necho step4\n")
    done = subprocess.run([REPOSITORY / "scripts/test/release-check.sh", page, folder], capture_output=True, text=True,
                          env={**os.environ, "FRESH": "", **variables}, timeout=checks.HANG)
    return done.returncode, "".join(re.findall(r"^step(\d)", done.stdout, re.M))


@check
def it_resumes_at_the_step_that_failed(folder):
    equal(release_check(folder, "echo step2; false"), (1, "12"))
    equal(release_check(folder, "echo step2 NOT TRIED"), (1, "2"))
    equal(release_check(folder, "echo step2; false", FRESH="1"), (1, "12"))
    equal(release_check(folder, "echo step2"), (0, "23"))
    equal(release_check(folder, "echo step2"), (0, "123"), "the run after a complete one")


@check
def the_release_list_names_targets_of_the_makefile(_):
    steps = (REPOSITORY / "CONTRIBUTING.md").read_text().partition(MARK)[2].partition("```")[0].splitlines()
    true(steps, "there is no list")
    targets = re.findall(r"^([\w-]+):", (REPOSITORY / "Makefile").read_text(), re.M)
    equal([step for step in steps if step.split()[1] not in targets], [], "unknown targets")


if __name__ == "__main__":
    sys.exit(check.run_apart(tempfile.TemporaryDirectory))
