"""Fixtures for pytest, which loads them once the package is installed.

    def test_an_order_is_stored(distlog_client):
        distlog_client.create_log("orders")
        assert distlog_client.produce("order", log="orders") == 0

They run `distlogd` from the PATH, or the program that the option `--distlogd` names.
"""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import os
import pathlib
import shutil
import subprocess
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:  # pytest imports this module in each run, also if no test needs the library
    from .client import Client
    from .configuration.settings import Settings


class Server:
    """One server on free ports. `environment` has the variables with which clients and programs reach it."""

    def __init__(self, program: str, folders: pytest.TempPathFactory) -> None:
        self.environment: dict[str, str] = {}
        self.http: str = ""
        """The address of its HTTP port, as host:port."""
        self._program: str = program
        self._folders: pytest.TempPathFactory = folders
        self._process: subprocess.Popen[str] | None = None
        self._first_state: object = None

    def start(self) -> None:
        """Starts with a new folder."""
        self.stop()
        folder: pathlib.Path = self._folders.mktemp("distlog")
        with open(folder / "dev.log", "w") as errors:
            self._process = subprocess.Popen(
                [self._program, "dev", "--stop-with-stdin", "--nodes", "1", "--port", "0", "--data", folder / "data"],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True)
        ready: str = next((line for line in self._process.stdout or () if line.startswith("ready ")), "")
        if not ready:
            pytest.fail(f"{self._program} did not start:\n{(folder / 'dev.log').read_text()}", pytrace=False)
        addresses: dict[str, str] = dict(word.split("=") for word in ready.split()[1:])
        certs: pathlib.Path = folder / "data" / "certs"
        self.http = addresses["http"]
        # The last variable hides the developer's own context, which may have a user or a log.
        self.environment = {"DISTLOG_SERVERS": addresses["rpc"], "DISTLOG_CA": str(certs / "ca.pem"),
                            "DISTLOG_CERT": str(certs / "root.pem"), "DISTLOG_KEY": str(certs / "root-key.pem"),
                            "XDG_CONFIG_HOME": str(folder)}
        self._first_state = None

    def stop(self) -> None:
        if process := self._process:
            self._process = None
            process.communicate()

    def _clean(self, client: Client) -> bool:
        """Deletes what earlier tests have made. False if something remains that only a new server is without."""
        for group in client.groups():
            client.delete_group(group.name)
        for queue in client.queues():
            client.delete_queue(queue.name)
        for log in client.logs():
            if log.name != "default" and "@" not in log.name:
                client.delete_log(log.name)
        for cursor in client.cursors(log="default"):
            client.delete_cursor(cursor.name, log="default")
        # The size and first time of the default log count the cluster's own entries.
        logs: list[object] = [dataclasses.replace(log, bytes=0, segments=0, first_timestamp=0) for log in client.logs()]
        state: object = (logs, client.users(), client.rules(), client.erasures(finished=True))
        self._first_state = self._first_state or state
        return state == self._first_state


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--distlogd", default="distlogd", help="the server's program, for the fixture distlog_client")


@pytest.fixture(scope="session")
def distlog_server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    """The server of all tests. Its addresses change if a test has left it so that it has to be replaced."""
    name: str = request.config.getoption("--distlogd")
    if not (program := shutil.which(name)):
        pytest.fail(f"there is no program {name}: add the folder of distlogd to the PATH, or pass --distlogd", pytrace=False)
    server: Server = Server(os.path.abspath(program), tmp_path_factory)
    try:
        server.start()
        yield server
    finally:
        server.stop()


@contextlib.contextmanager
def _redirected(to: Client, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """A client that a module has made at its import must not take a test's writes to the developer's own cluster."""
    from . import aio
    others: list[aio.Client] = [each for each in aio._clients if each is not to._client and not each._is_closed]
    for other in others:
        settings: Settings = copy.copy(to._client._settings)
        settings.log, settings.timeout = other._settings.log, other._settings.timeout
        for name, value in ("_settings", settings), ("_clusters", {}), ("_writers", {}):
            monkeypatch.setattr(other, name, value)
    try:
        yield
    finally:
        for other in others:
            for cluster in other._clusters.values():
                cluster.close()


@pytest.fixture
def distlog_client(distlog_server: Server, monkeypatch: pytest.MonkeyPatch) -> Iterator[Client]:
    """A client of an empty server. During the test, so are new clients without arguments, and all that exist already."""
    from .client import Client
    from .configuration.typed_text import NAMES
    from .types import DistlogError

    def connect() -> Client:
        for name, value in distlog_server.environment.items():
            monkeypatch.setenv(name, value)
        return Client()
    for name in (*NAMES, "CONTEXT", "PASSWORD"):
        monkeypatch.delenv(f"DISTLOG_{name}", raising=False)
    is_clean: bool = False
    with connect() as cleaner, contextlib.suppress(DistlogError):  # a test may have ended the server
        is_clean = distlog_server._clean(cleaner)
    if not is_clean:
        distlog_server.start()
    with connect() as client, _redirected(client, monkeypatch):
        if not is_clean:
            distlog_server._clean(client)
        yield client
