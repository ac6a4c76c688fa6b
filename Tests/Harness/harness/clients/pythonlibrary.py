"""Clients of the Python library, and what they raise and log."""

import contextlib
import logging
import pathlib
import subprocess
import sys
import textwrap
import unittest.mock

import distlog
from harness.checks import true
from harness.clients.logclient import Client


def connect(server, at=None, kind=distlog.Client, **options):
    root = server.workspace.certificate("root")
    return kind((at or server).address, ca=root.ca, cert=root.certificate, key=root.key, **options)


def values(client, log, start="earliest", stop="end", **options):
    return [record.value.decode() for record in client.consume(start, log=log, stop=stop, **options)]


def client(cluster, kind=distlog.Client, **options):
    root = cluster.root
    return kind([node.address for node in cluster.nodes], ca=root.ca, cert=root.certificate, key=root.key, **options)


def patient():
    """For new clients that never give up an attempt because it is slow. Its outcome would be unknown to them."""
    return unittest.mock.patch("distlog.resolver.cluster._FIRST_ATTEMPT", 3600)


def raises(kind, function, text=""):
    try:
        found = function()
    except kind as error:
        true(text in str(error), f"{error!r} does not mention {text!r}")
        return error
    raise AssertionError(f"{found!r} instead of {kind.__name__}")


def library(server, log, at=None, kind=distlog.Client, **options):
    """A client of a new log."""
    Client(server).create(log)
    root = server.workspace.certificate("root")
    return kind((at or server).address, ca=root.ca, cert=root.certificate, key=root.key, log=log, **options)


def run(server, log, program, **variables):
    """Runs a program in a process of its own, with a new log."""
    Client(server).create(log)
    root = server.workspace.certificate("root")
    variables = {"PYTHONPATH": pathlib.Path(distlog.__file__).parents[1], "DISTLOG_SERVERS": server.address, "DISTLOG_LOG": log,
                 "DISTLOG_CA": root.ca, "DISTLOG_CERT": root.certificate, "DISTLOG_KEY": root.key,
                 "HOME": server.workspace.path, **variables}
    done = subprocess.run([sys.executable, "-uB", "-c", "import distlog, gc, os, signal, time\n" + textwrap.dedent(program)],
                          env=variables, capture_output=True, text=True, timeout=90)
    true(done.returncode == 0 and "Traceback" not in done.stderr, f"exit code {done.returncode}: {done.stderr}")
    return done


@contextlib.contextmanager
def warnings():
    lines, handler = [], logging.Handler(logging.WARNING)
    handler.emit = lambda record: lines.append(record.getMessage())
    logging.getLogger("distlog").addHandler(handler)
    try:
        yield lines
    finally:
        logging.getLogger("distlog").removeHandler(handler)
