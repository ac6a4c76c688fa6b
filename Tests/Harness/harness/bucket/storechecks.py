"""Runs `distlogd check` against a store."""

import os
import subprocess

from harness import checks
from harness.bucket.buckets import SECRET
from harness.checks import equal, true

RIGHTS = {"s3:ListBucket", "s3:GetObject", "s3:PutObject", "s3:DeleteObject"}


def isolate(workspace):
    """Hides this machine's AWS variables and files from the programs."""
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]
    os.environ["HOME"] = str(workspace.path)


def run(workspace, bucket, code=0, says="", hides=(), environment=None, wrapper=(), **settings):
    """Runs `distlogd check`. Returns its output."""
    command = workspace.server(*bucket.flags(**settings)).command()
    command[command.index("serve")] = "check"
    found = subprocess.run([*wrapper, *command], capture_output=True, text=True, timeout=5 * checks.HANG,
                           env=os.environ | (environment or {}))
    equal(found.returncode, code, f"the exit code ({found.stderr})")
    true(says in found.stderr, f"{found.stderr!r} does not say {says!r}")
    equal([text for text in (SECRET, *hides) if text in found.stdout + found.stderr], [], "secrets in the output")
    return found.stdout + found.stderr


def of(method):
    return lambda request: request.method == method
