"""Defers SIGTERM and Ctrl-C until the workers of queues have finished their jobs, or given them back.

Python runs a signal's handler only in the main thread, and not during native code. So a thread hears of signals through
`signal.set_wakeup_fd`, ends the workers, and then sends the signal again.
"""

from __future__ import annotations

import asyncio
import logging
import os
import signal
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from typing import Any, Protocol

from .. import exiting
from ..concurrency.runtime import AsyncioRuntime, Poller, Runtime, has_greenlets
from ..concurrency.shielding import start_daemon
from ..members.turn import Turn

SIGNALS: tuple[int, int] = (signal.SIGINT, signal.SIGTERM)
_POLL: float = 0.05  # seconds, as are the next three
_ECHO: float = 1  # `timeout` and other wrappers send SIGTERM twice
_BLOCKED: float = 1  # a thread that has not answered in this time is in native code
_MAX_WAIT: float = 4  # for giving jobs back, and again for the program's end
_log: logging.Logger = logging.getLogger("distlog")


class _Session(Protocol):
    """What a signal needs from a `QueueSession`."""

    runtime: Runtime
    title: str
    stop_timeout: float
    is_stopping: bool
    lent: Turn | None

    @property
    def turns(self) -> Collection[Turn]: ...

    def stop(self, timeout: float | None = None) -> None: ...

    def begin_close(self) -> asyncio.Future[None]: ...

    async def give_back(self) -> None: ...


sessions: dict[_Session, Poller] = {}
"""The open workers of queues."""


class _Listener:
    """The thread that hears signals, and its state."""

    def __init__(self) -> None:
        self.process: int = os.getpid()
        self.ear, self.bell = socket.socketpair()
        self.bell.setblocking(False)
        self.runs: list[_Session] = []  # the calls of `run` in the main thread
        self.on_interrupt: Any = signal.default_int_handler  # the handler of SIGINT outside of those
        self.is_deferring: bool = False  # from a signal until the main thread has acted on it
        self.is_due: bool = False  # the workers have ended, and the main thread has not acted yet
        self.only_stops: bool = False  # the signal has no further effect
        self.must_die: bool = False
        start_daemon("distlog signals", self._listen)

    def claim_wakeup(self) -> bool:
        """Returns whether signals have been reaching the thread. The wakeup descriptor of an event loop stays."""
        former: int = signal.set_wakeup_fd(self.bell.fileno(), warn_on_full_buffer=False)
        if former not in (-1, self.bell.fileno()):
            signal.set_wakeup_fd(former)
        return former == self.bell.fileno()

    def _next_signal(self, timeout: float | None) -> int:
        self.ear.settimeout(timeout)
        try:
            number: int = self.ear.recv(1)[0]
        except TimeoutError:
            return 0
        return number if number in SIGNALS and signal.getsignal(number) is _handle else 0

    def _listen(self) -> None:
        while self.process == os.getpid():  # greenlets survive a fork
            if number := self._next_signal(None):
                self.is_deferring = bool(sessions)
                runs: set[_Session] = set(self.runs)
                if self.is_deferring:
                    number = self._end_workers(number)
                    self.is_due = True
                    if has_greenlets():  # the hub passes the handler's exception on to the main greenlet
                        sys.modules["gevent"].get_hub().loop.run_callback(os.kill, self.process, number)
                    else:
                        os.kill(self.process, number)
                if number == signal.SIGTERM or self.is_due or runs & set(self.runs):
                    self._await_end(number, runs)

    def _end_workers(self, number: int) -> int:
        """Returns the signal that takes effect."""
        began: float = time.monotonic()
        patience: float = max((session.stop_timeout for session in sessions.copy()), default=0)
        while sessions and time.monotonic() < began + patience + _BLOCKED:
            for session, poller in sessions.copy().items():
                poller.post(_wind_down, session, began + min(patience, session.stop_timeout))
            if again := self._next_signal(_POLL):
                if signal.SIGINT in (number, again) or time.monotonic() > began + _ECHO:
                    patience = min(patience, time.monotonic() - began)
                number = max(number, again)
        helpers: list[threading.Thread] = [threading.Thread(target=asyncio.run, args=[session.give_back()], daemon=True)
                                           for session in sessions.copy() if isinstance(session.runtime, AsyncioRuntime)]
        for helper in helpers:
            helper.start()
        self._wait(_MAX_WAIT, lambda: any(each.is_alive() for each in helpers) or len(sessions) > len(helpers))
        return number

    def _await_end(self, number: int, runs: set[_Session]) -> None:
        """Ends the process if the main thread does not act on the signal, or takes too long after that."""
        def lasts() -> bool:
            return number == signal.SIGTERM or any(session in runs for session in self.runs)
        if self._wait(_BLOCKED, lambda: self.is_due) and lasts() or self._wait(_MAX_WAIT, lasts):
            with suppress(OSError):  # not through `logging`, whose lock a handler may hold
                os.write(2, b"distlog: the program has not ended in time after a signal, and is ended now\n")
            os._exit(128 + number)
        self.is_due = self.is_deferring = False

    def _wait(self, seconds: float, holds: Callable[[], bool]) -> bool:
        """Drops signals while a condition holds. Returns whether it still does."""
        limit: float = time.monotonic() + seconds
        while (self._next_signal(_POLL) or holds()) and time.monotonic() < limit:
            pass
        return holds()


_listener: _Listener | None = None
_has_warned: bool = False
_masks: dict[int, set[Any]] = {}  # of the threads that are forking


def prepare() -> None:
    """Does nothing if the application handles or ignores SIGTERM. Only the main thread can set a handler."""
    if _is_main() and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL and _listening():
        signal.signal(signal.SIGTERM, _handle)


@contextmanager
def running(session: _Session, *, only_stops: bool = False) -> Iterator[None]:
    """Defers Ctrl-C, too, unless the application handles it. With `only_stops`, a signal ends only the workers."""
    global _has_warned
    prepare()
    if not (_is_main() or _has_warned) and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
        _has_warned = True
        _log.warning("%s: SIGTERM would kill the running jobs: call `client.queue` in the main thread, or handle the signal",
                     session.title)
    if only_stops and _is_main() and signal.getsignal(signal.SIGTERM) is not _handle:
        _log.warning("%s: the application has its own handler of SIGTERM, so `stop_timeout` does not apply", session.title)
    if not (_is_main() and (listener := _listening())):
        yield
        return
    former: Any = signal.getsignal(signal.SIGINT)
    if former is signal.default_int_handler or getattr(former, "func", former.__class__).__module__ == "asyncio.runners":
        listener.on_interrupt = signal.signal(signal.SIGINT, _handle)
    listener.runs.append(session)
    listener.only_stops = only_stops
    try:
        yield
    finally:
        listener.runs.remove(session)
        listener.only_stops = False
        if not listener.runs and signal.getsignal(signal.SIGINT) is _handle:
            signal.signal(signal.SIGINT, listener.on_interrupt)


def is_deferring() -> bool:
    return _listener is not None and _listener.is_deferring


def may_raise_here() -> bool:
    """Whether an exception in this thread may come from a signal handler other than this module's."""
    return _is_main() and any(callable(handler) and handler is not _handle for handler in map(signal.getsignal, SIGNALS))


def is_from_signal(error: BaseException) -> bool:
    """Whether the function that handles SIGTERM or Ctrl-C has raised it."""
    handlers: list[object] = [getattr(signal.getsignal(number), "__code__", None) for number in SIGNALS]
    return any(frame.f_code in handlers for frame, _ in traceback.walk_tb(error.__traceback__))


def ignore(_number: int, _frame: object) -> None:
    """Unlike SIG_IGN, this handler is not passed on to children."""


def _is_main() -> bool:
    return threading.current_thread() is threading.main_thread()


def _listening() -> _Listener | None:
    global _listener
    with suppress(RuntimeError, ValueError):  # Python 3.12 starts no thread during its exit; a subinterpreter has no signals
        if not _listener or _listener.process != os.getpid():
            _listener = _Listener()
        _listener.claim_wakeup()
        return _listener
    return None


def _handle(number: int, frame: object) -> None:
    listener: _Listener | None = _listener
    if not listener or listener.process != os.getpid():  # uWSGI forks without Python's hooks
        _die()
    elif not listener.is_due and (sessions or listener.is_deferring):
        is_passed_on: bool = signal.signal(number, _handle) is not _handle  # by a later handler, so the thread has dropped it
        listener.only_stops |= is_passed_on  # that handler may expect `run` to return
        if not listener.claim_wakeup() or is_passed_on:
            listener.bell.send(bytes([number]))
    else:
        was_deferred: bool = listener.is_due
        listener.is_due = listener.is_deferring = False
        if was_deferred and listener.only_stops:
            return
        if number == signal.SIGINT:
            listener.on_interrupt(number, frame)
        elif was_deferred:
            listener.must_die = True
            sys.exit(128 + number)
        else:
            _die()


def _wind_down(session: _Session, deadline: float) -> None:
    seconds: float = max(deadline - time.monotonic(), 0)
    was_stopping: bool = session.is_stopping
    session.stop(seconds)
    if not was_stopping:
        _log.warning("%s: the worker takes no more jobs, and gives the running ones %.0f s", session.title, seconds)
    if all(turn.is_left for turn in session.turns):
        session.lent = None  # its loop was not left by an exception
        session.begin_close()


def _die() -> None:
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    os.kill(os.getpid(), signal.SIGTERM)
    os._exit(128 + signal.SIGTERM)  # the first process of a container gets no signal that it does not handle


@exiting.register
def _at_exit() -> None:
    """To systemd, the exit code 143 is a failure, and death by SIGTERM is not."""
    if _listener and _listener.must_die:
        logging.shutdown()
        with suppress(OSError, ValueError, AttributeError):
            sys.stdout.flush()
        _die()


def _before_fork() -> None:
    """Until `_in_child`, the signals of a child would reach its parent's thread."""
    if _listener:
        _masks[threading.get_ident()] = signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)


def _after_fork() -> None:
    if (mask := _masks.pop(threading.get_ident(), None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _in_child() -> None:
    """A child has no workers, and the SIGTERM of `Pool.terminate` must end it also inside native code."""
    global _listener
    sessions.clear()
    if _listener and (former := signal.set_wakeup_fd(-1)) != _listener.bell.fileno():
        with suppress(OSError, ValueError):
            signal.set_wakeup_fd(former)
    _listener = None
    for number, usual in ((signal.SIGINT, signal.default_int_handler), (signal.SIGTERM, signal.SIG_DFL)):
        if signal.getsignal(number) in (_handle, ignore):
            signal.signal(number, usual)
    _after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_in_child)
