"""What the threads and tasks of a `Member` need from a group or a queue."""

from __future__ import annotations

import abc
import asyncio
import logging
import os
import re
import signal
import socket
import sys
import time
from collections.abc import Collection
from contextlib import AbstractContextManager, nullcontext

from ..concurrency.runtime import Runtime
from ..resolver.cluster import Cluster
from .interrupts import HandlerTimeout
from .tracebacks import Tracebacks
from .turn import Taker, Turn
from .watchdog import Watchdog

_log: logging.Logger = logging.getLogger("distlog")


class BaseSession(abc.ABC):
    """Gives turns to takers, and stores their outcomes. Only the tasks of its runtime may use it."""

    def __init__(self, cluster: Cluster, kind: str, name: str) -> None:
        self._cluster: Cluster = cluster
        self.runtime: Runtime = cluster.runtime
        self.owner: object = None  # a blocking client, which has to stay so that the program's exit closes the session
        self.name: str = name
        self.title: str = f'{kind} "{name}"'
        self.watchdog: Watchdog = Watchdog(self)
        self.process: int = cluster.runtime.process
        self.lent: Turn | None = None  # what the body of a loop has
        self.has_crashed: bool = False  # a handler ends the member
        self.is_stopping: bool = False
        self.is_stop_posted: bool = False  # another thread has asked for `stop`, which may not have run yet
        self.dead_letters: int = 0
        self._closing: asyncio.Future[None] | None = None
        self._failure: BaseException | None = None
        self._tracebacks: Tracebacks = Tracebacks()

    @abc.abstractmethod
    async def open(self) -> None:
        """May be called again, until the member leaves."""

    @property
    @abc.abstractmethod
    def turns(self) -> Collection[Turn]:
        """Those that were given, and are not finished."""

    @abc.abstractmethod
    def exchange(self, ended: Turn | None, taker: Taker) -> None:
        """Takes the outcome of one turn. `taker` gets the next, or None when the member stops; `close` has the error."""

    @abc.abstractmethod
    def finish(self, turn: Turn | None) -> None:
        """Takes the outcome of a turn whose taker asks for no other."""

    @abc.abstractmethod
    def dismiss(self, taker: Taker) -> None:
        """Ends the wait of a taker, if it waits."""

    @abc.abstractmethod
    def _changed(self) -> None:
        """Acts on a change of state, such as `is_stopping`."""

    @abc.abstractmethod
    async def _leave(self) -> None:
        """Stores the outcomes, and gives up all else."""

    @property
    def has_left(self) -> bool:
        return self._closing is not None and self._closing.done()

    def desert(self, taker: Taker) -> None:
        """A taker was interrupted in its wait, and may have been given a turn that nobody will handle."""
        self.stop()
        for turn in self.turns:
            turn.has_returned |= turn.taker is taker

    def stop(self, timeout: float | None = None) -> None:
        self.is_stopping = True
        if timeout is not None:
            self.watchdog.stop_deadline = min(self.watchdog.stop_deadline, time.monotonic() + timeout)
        self._changed()

    def fail(self, error: BaseException) -> None:
        self._failure = self._failure or error
        self.stop()

    # For the threads of handlers, too

    def running(self) -> AbstractContextManager[None]:
        """Encloses a call of `run`."""
        return nullcontext()

    def is_interruption(self, error: BaseException) -> bool:
        """Whether the worker was told to end. All else counts against the record, which could otherwise end every run."""
        if isinstance(error, SystemExit):
            return error.code in (None, 0, 128 + signal.SIGINT, 128 + signal.SIGTERM)
        if not isinstance(error, asyncio.CancelledError):
            return isinstance(error, (KeyboardInterrupt, GeneratorExit))
        # A handler also gets this error from something that it awaits.
        try:
            task: asyncio.Task[object] | None = asyncio.current_task()
        except RuntimeError:  # no event loop
            return False
        return task is not None and (sys.version_info < (3, 11) or task.cancelling() > 0)

    def is_fatal(self, error: BaseException) -> bool:
        return not isinstance(error, (Exception, HandlerTimeout))

    def hang_text(self, turn: Turn) -> str:
        return f"{self.title}: the handler has taken too long at {turn}"

    def raised(self, turn: Turn, error: BaseException) -> bool:
        """Takes what a handler has raised. Returns whether that ends the worker."""
        turn.close_sends()
        is_fatal: bool = self.is_fatal(error) and (not turn.is_abandoned or isinstance(error, (KeyboardInterrupt, SystemExit)))
        if not self.is_interruption(error):
            turn.raised(error, self.title, self._tracebacks, is_fatal=is_fatal)
            self.has_crashed |= is_fatal
        turn.has_returned = True
        return is_fatal

    def settle_loop(self, error: BaseException | None) -> None:
        """Ends the turn of a loop whose `with` ends."""
        turn, self.lent = self.lent, None
        if turn and self.process == os.getpid():
            turn.has_returned = True
            if not (error is None or isinstance(error, GeneratorExit) or self.is_interruption(error)):
                turn.raised(error, self.title, self._tracebacks, is_fatal=True)

    def take_back(self) -> Turn | None:
        """Ends the turn of a loop that was left. An iterator cannot tell `break` from an exception, which has to count."""
        turn, self.lent = self.lent, None
        if turn and not turn.is_abandoned:
            turn.has_returned = True
            if not turn.works[0]._has_ended:
                _log.warning("%s: the loop was left at %s, which counts as a failed attempt", self.title, turn)
                turn.works[0].fail("the loop was left while it had this record, "
                                   "by an exception or by `break` without `work.done()`")
        return turn

    # Leaving

    def begin_close(self) -> asyncio.Future[None]:
        self._closing = self._closing or self.runtime.spawn(self._leave())
        return self._closing

    async def close(self) -> None:
        """Commits what is handled, and leaves. Raises the error that has stopped the member, once."""
        if self.process != os.getpid():  # that is the parent's to do
            return
        await self.runtime.wait([self.begin_close()])
        self.begin_close().result()
        failure, self._failure = self._failure, None
        if failure:
            raise failure


def process_name() -> str:
    """Says to an operator where a worker runs."""
    return f"{re.sub(r'[^A-Za-z0-9._-]', '-', socket.gethostname())[:64]}-{os.getpid()}"
