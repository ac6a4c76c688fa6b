"""Programs that use the Python library, each in a process of its own."""

import contextlib
import os
import pathlib
import subprocess
import sys
import textwrap

import distlog
from harness.checks import HANG, true
from harness.clients.pythonlibrary import connect

LIBRARY = pathlib.Path(distlog.__file__).parents[1]
# A script that runs in the background inherits an ignored SIGINT. The alarm ends a program that hangs.
_PRELUDE = f"""
import asyncio, gc, os, signal, sys, threading, time
import distlog.resolver.cluster
distlog.resolver.cluster._FIRST_CONTACT = 3600  # a test may hold the server
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT])
signal.alarm({round(2 * HANG)})
"""


def values(server, log):
    with connect(server) as reader:
        return [record.value.decode() for record in reader.consume(log=log, stop="end")]


def create_log(server, log):
    with connect(server) as creator:
        creator.create_log(log)


def environment(server, log, **variables):
    """The whole environment of a program whose `distlog.Client()` uses this server and log."""
    root = server.workspace.certificate("root")
    return {"PYTHONPATH": str(LIBRARY), "PYTHONDONTWRITEBYTECODE": "1", "HOME": str(server.workspace.path),
            "PATH": os.environ["PATH"], "DISTLOG_SERVERS": server.address, "DISTLOG_LOG": log, "DISTLOG_TIMEOUT": "1h",
            "DISTLOG_CA": root.ca, "DISTLOG_CERT": root.certificate, "DISTLOG_KEY": root.key, **variables}


@contextlib.contextmanager
def started(server, log, *parts, python=sys.executable, **variables):
    """Yields the process of a program that consists of these texts."""
    program = _PRELUDE + "\n".join(map(textwrap.dedent, parts))
    with subprocess.Popen([python, "-u", "-c", program], env=environment(server, log, **variables), text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def finish(process):
    """Returns the lines that a program prints until its end. It must succeed, and report nothing."""
    output, errors = process.communicate(timeout=3 * HANG)
    true(process.returncode == 0 and not errors, f"exit code {process.returncode} after {output!r}: {errors[-2000:]}")
    return output.splitlines()


def run(server, log, *parts, **options):
    with started(server, log, *parts, **options) as process:
        return finish(process)
