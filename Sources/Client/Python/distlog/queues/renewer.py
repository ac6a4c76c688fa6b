"""Renews a worker's leases from another process, for handlers that keep the client's thread from running."""

from __future__ import annotations

import json
import logging
import os
import pathlib
import pickle
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from typing import IO, NamedTuple

from ..concurrency.reactor import Reactor
from ..configuration.settings import Settings
from ..members.base_session import process_name
from ..resolver.cluster import Cluster
from ..types import DistlogError
from .calls import call

_PROGRAM: str = f"import sys; sys.path[:] = sys.argv[1:]; from {__name__} import serve; serve()"
_RENEWALS: int = 4  # within one lease
_TICK: float = 0.1  # seconds, as is the next
_MAX_START: float = 15  # where Python is embedded, `sys.executable` may be another program, which never answers
_READY: bytes = b"ready\n"
_log: logging.Logger = logging.getLogger("distlog")


class Held(NamedTuple):
    """A lease with jobs."""

    queue: str
    receipt: str  # in hex, as are instances
    seconds: float


class Renewer:
    """A handler that holds the GIL, or does not yield to gevent, stops all renewals in its process. A child makes up for that.

    The worker tells the child each lease that gets or loses its jobs, as a line on a pipe. The child has its own connections,
    and renews those leases while its parent lives and is not stopped. So after a kill, jobs come again as soon as without it.

    The worker goes on renewing, too. The child has no state of its own, so one that has died is replaced at the next change.
    Only the client's thread may use this.
    """

    def __init__(self, settings: Settings) -> None:
        """The child gets a copy of `settings`: the folder and the environment may have changed, and a pipe is read only once."""
        self._settings: Settings = settings
        self._leases: dict[str, Held] = {}  # by instance
        self._child: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        """Returns when the child has the leases so far."""
        self.stop()
        try:
            if getattr(sys, "frozen", False) or not sys.executable:
                raise OSError("this program has no interpreter to start")
            self._child = subprocess.Popen([sys.executable, "-c", _PROGRAM, *map(str, sys.path)], stdin=subprocess.PIPE,
                                           stdout=subprocess.PIPE)
            self._greet(self._child)
        except (OSError, RuntimeError) as error:  # the latter if the system has no more threads
            self.stop()
            _log.warning("the process that renews leases has not started, so a task that blocks this worker for longer than "
                         "its lease runs again: %s", error)

    def note(self, instance: bytes, held: Held | None) -> None:
        """None: the lease has no jobs."""
        key: str = instance.hex()
        if held:
            self._leases[key] = held
        elif not self._leases.pop(key, None):
            return
        try:
            self._write(json.dumps([key, held]).encode() + b"\n")
        except OSError:
            self.start()

    def stop(self) -> None:
        child, self._child = self._child, None
        if child:
            with suppress(OSError), child:  # closes the pipes, and waits
                child.kill()

    def _greet(self, child: subprocess.Popen[bytes]) -> None:
        deadline: threading.Timer = threading.Timer(_MAX_START, child.kill)
        deadline.start()
        try:
            self._write(pickle.dumps((self._settings, process_name(), self._leases)))
            if not any(line.endswith(_READY) for line in child.stdout or ()):  # `sitecustomize` may have printed something
                raise OSError(f"{sys.executable} has ended with the code {child.wait()}")
        finally:
            deadline.cancel()

    def _write(self, data: bytes) -> None:
        if pipe := self._child and self._child.stdin:
            pipe.write(data)
            pipe.flush()


def serve() -> None:
    """The child's life."""
    for name in ("SIGINT", "SIGTERM", "SIGQUIT", "SIGHUP"):  # one for the whole group may begin a long shutdown of the worker
        with suppress(AttributeError):
            signal.signal(getattr(signal, name), signal.SIG_IGN)
    parent: int = os.getppid()
    settings, worker, leases = pickle.load(sys.stdin.buffer)
    reactor: Reactor = Reactor()
    cluster: Cluster = Cluster(settings, reactor)
    threading.Thread(target=_follow, args=(sys.stdin.buffer, leases), daemon=True).start()
    os.write(sys.stdout.fileno(), _READY)
    began: float = time.monotonic()
    while os.getppid() == parent:  # what the worker has forked may keep the pipe open
        time.sleep(_TICK)
        current: dict[str, Held] = leases.copy()
        is_due: bool = any(time.monotonic() - began > held.seconds / _RENEWALS for held in current.values())
        if is_due and not _is_stopped(parent):
            began = time.monotonic()
            reactor.run(_renew_all(cluster, worker, current))
    os._exit(0)


def _follow(pipe: IO[bytes], leases: dict[str, Held]) -> None:
    try:
        for key, held in map(json.loads, pipe):
            if held:
                leases[key] = Held(*held)
            else:
                del leases[key]
    finally:
        os._exit(0)


async def _renew_all(cluster: Cluster, worker: str, leases: dict[str, Held]) -> None:
    async def renew(key: str, held: Held) -> None:
        with suppress(DistlogError):  # the worker's own renewals report it
            await call(cluster, "WorkQueue", queue=held.queue, worker=worker, instance=bytes.fromhex(key),
                       receipt=bytes.fromhex(held.receipt), extend=True, restart_limit=True)
    # The wait is bounded, since the worker may die during an outage.
    await cluster.runtime.wait([cluster.runtime.spawn(renew(*each), ends_with_call=True) for each in leases.items()],
                               min(held.seconds for held in leases.values()))


def _is_stopped(process: int) -> bool:
    """As by SIGSTOP. Only Linux has this file."""
    with suppress(OSError):
        return pathlib.Path(f"/proc/{process}/stat").read_bytes().rpartition(b") ")[2].startswith(b"T")
    return False
