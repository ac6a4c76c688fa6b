"""Runs the examples of queues."""

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator

from harness import servers

EXAMPLES = servers.REPOSITORY / "Examples/queues"
LIBRARY = servers.REPOSITORY / "Sources/Client/Python"


@contextlib.contextmanager
def running(server: servers.Server, *words: object, folder=None, stderr=None, **variables: str) -> Iterator[subprocess.Popen]:
    """Python with these arguments, as root's client of the server. It is killed at the end."""
    root = server.workspace.certificate("root")
    given = {"PATH": os.environ["PATH"], "PYTHONPATH": str(LIBRARY), "DISTLOG_SERVERS": server.address, "DISTLOG_CA": root.ca,
             "DISTLOG_CERT": root.certificate, "DISTLOG_KEY": root.key, "DISTLOG_TIMEOUT": servers.CLIENT_TIMEOUT}
    with subprocess.Popen([sys.executable, *map(str, words)], env=given | variables, cwd=folder,
                          stdout=subprocess.PIPE, stderr=stderr) as process:
        try:
            yield process
        finally:
            process.kill()
