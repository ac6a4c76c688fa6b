"""Runs Examples/invoices, which checks its own result."""

import os
import re
import subprocess
import sys

from harness import checks, clusters, servers

check = checks.Checks()


@check
def workers_under_faults_write_each_invoice_once():
    variables = {**os.environ, "PYTHONPATH": servers.REPOSITORY / "Sources/Client/Python",
                 "DISTLOG_RAFT_ELECTION_TIMEOUT": "1s"}
    done = subprocess.run([sys.executable, servers.REPOSITORY / "Examples/invoices/run.py", "--port", str(clusters.first_port()),
                           "--distlogd", servers.program("distlogd")], env=variables, stdout=subprocess.PIPE, text=True)
    print(done.stdout, file=sys.stderr)
    checks.equal(done.returncode, 0, "exit code")
    checks.true(re.search(r"^\d{3,} invoices, each once", done.stdout, re.M), "the invoices were compared")


if __name__ == "__main__":
    sys.exit(check.run())
