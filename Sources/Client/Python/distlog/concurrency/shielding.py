"""Steps that stay whole although a signal handler raises an exception, which it can do between any two bytecodes.

Neither `with` nor `finally` is enough for that. The exception may come after a lock is taken and before the block is entered
(CPython's issue 148874), or in the middle of the cleanup. So each cleanup here finds out by itself what is left to undo, and
runs again after an exception. Handlers run only in the main thread, so other threads need none of this.
"""

from __future__ import annotations

import _thread
import threading
from collections.abc import Callable
from typing import Any, TypeVar

_Value = TypeVar("_Value")
Claim = dict[None, object]
"""The right to do something that only one may do. It is free while it is empty."""


def with_cleanup(cleanup: Callable[[], object], work: Callable[..., _Value], *arguments: object) -> _Value:
    """`cleanup` runs to its end at least once. It must do no harm if it is repeated, or if `work` has not begun."""
    try:
        try:
            return work(*arguments)
        finally:
            cleanup()
    except BaseException:
        cleanup()
        raise


class ThreadLock:
    """A lock that a thread either has or has not, however often it has taken it. Taking and dropping can be repeated."""

    def __init__(self) -> None:
        self._lock: Any = threading.RLock()  # it notes its owner in the same step in which it is taken

    @property
    def is_mine(self) -> bool:
        # The public ways to ask raise RuntimeError, and catching that would also catch one from a signal handler.
        is_owned: bool = self._lock._is_owned()
        return is_owned

    def try_take(self) -> bool:
        return bool(self._lock.acquire(blocking=False))

    def take_back(self) -> None:
        """An exception, such as a timeout of gevent, is raised only when the thread has the lock."""
        try:
            self._lock.acquire()
        except BaseException:
            self.take_back()
            raise

    def drop(self) -> None:
        while self.is_mine:
            self._lock.release()

    def holding(self, work: Callable[..., _Value], *arguments: object) -> _Value:
        """Calls `work` with the lock. A signal handler may do so while its thread has it."""
        return work(*arguments) if self.is_mine else with_cleanup(self.drop, self._take_for, work, arguments)

    def _take_for(self, work: Callable[..., _Value], arguments: tuple[object, ...]) -> _Value:
        self._lock.acquire()
        return work(*arguments)


def take(claim: Claim) -> bool:
    ticket: object = object()
    return claim.setdefault(None, ticket) is ticket


def start_thread(name: str, target: Callable[[], object], claim: Claim) -> bool:
    """Starts a daemon. Returns False if there can be none, as while Python 3.12 exits. After an exception it may have started.

    An interrupted `Thread.start` can keep a lock that all threads need. So a bare thread calls it, which gets no signals.
    That also takes `claim`, and starts nothing if another has it. So no handler can find a claim whose thread waits for it.
    """
    gate: threading.Lock = threading.Lock()
    refusals: list[RuntimeError] = []

    def start() -> None:
        try:
            if take(claim):
                threading.Thread(target=target, name=name, daemon=True).start()
        except RuntimeError as error:
            claim.clear()
            refusals.append(error)
        finally:
            gate.release()
    gate.acquire()
    try:
        _thread.start_new_thread(start, ())
    except RuntimeError as error:
        if error.__traceback__ and error.__traceback__.tb_next:  # it comes from a signal handler
            raise
        return False
    gate.acquire()
    return not refusals


def start_daemon(name: str, target: Callable[[], object]) -> None:
    """Like `start_thread`, for a thread without which the caller cannot go on."""
    if not start_thread(name, target, {}):
        raise RuntimeError(f'the thread "{name}" cannot be started')
