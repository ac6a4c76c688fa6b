"""Builds and runs the programs in Examples. scripts/test/examples.sh compares what they print."""

# more:

import subprocess
import sys

from harness import checks, servers

check = checks.Checks()


@check
def the_examples_work_as_a_package_of_their_own():
    subprocess.run([servers.REPOSITORY / "scripts/test/examples.sh", servers.program("distlogd")], check=True)


if __name__ == "__main__":
    sys.exit(check.run())
