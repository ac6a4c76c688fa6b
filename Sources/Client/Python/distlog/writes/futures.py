"""The futures that producers return. A record cannot be taken back, so none of them ever says that it was cancelled."""

from __future__ import annotations

import asyncio
import concurrent.futures
import logging
import threading
from collections.abc import Callable, Generator
from typing import Any

from ..concurrency import forks
from ..concurrency.reactor import Reactor
from ..reads.sends import Sent
from ..times import Seconds, seconds_of
from .waiters import Waiters

_Event = tuple[Callable[["OffsetFuture"], object], bool]
"""What to call when a future is done, and whether that is a callback of the application."""

_END: Any = object()


class OffsetFuture(concurrent.futures.Future[int], Sent):
    """The offset of a record of the blocking producer.

    It has no lock, which would cost more than the record, and which an interrupted caller could keep. All that want to learn
    the outcome append an action to `_events`. The producer stores the outcome, appends `_END`, and runs the actions before
    that. Whoever finds its action after `_END` runs it itself.
    """

    _result: Any = None
    _exception: BaseException | None = None

    def __init__(self, reactor: Reactor) -> None:
        self._reactor: Reactor = reactor
        self._events: list[_Event] = []

    def cancel(self) -> bool:
        return False

    def cancelled(self) -> bool:
        return False

    def running(self) -> bool:
        return False

    def done(self) -> bool:
        return _END in self._events

    def result(self, timeout: Seconds | None = None) -> int:
        if error := self.exception(timeout):
            raise error
        offset: int = self._result
        return offset

    def exception(self, timeout: Seconds | None = None) -> BaseException | None:
        seconds: float = -1 if timeout is None else max(seconds_of(timeout), 0)
        if not self.done():
            self._wait(seconds)
        if self._exception:
            self._note_seen()
        return self._exception

    def add_done_callback(self, fn: Callable[[concurrent.futures.Future[int]], object]) -> None:
        self._add((fn, True))

    def set_result(self, result: int) -> None:
        self._result = result
        self._events.append(_END)
        if self._events[0] is not _END:
            self._announce()

    def set_exception(self, exception: BaseException | None) -> None:
        self._exception = exception
        self.set_result(self._result)

    def _wait(self, seconds: float) -> None:
        forks.check_owner(self._reactor.process)
        gate: threading.Lock = threading.Lock()
        gate.acquire()
        unsubscribe: Callable[[], None] = self._subscribe(lambda _: gate.release())
        if not self._reactor.aside(gate.acquire, seconds):
            unsubscribe()
            raise concurrent.futures.TimeoutError

    def _subscribe(self, action: Callable[[OffsetFuture], object]) -> Callable[[], None]:
        def unsubscribe() -> None:
            if not self.done():
                self._events.remove(event)
        event: _Event = (action, False)
        self._add(event)
        return unsubscribe

    def _add(self, event: _Event) -> None:
        if not self.done():
            self._events.append(event)
            if not self.done() or any(each is event for each in self._early_events()):
                return
        self._run(*event)

    def _early_events(self) -> list[_Event]:
        events: list[_Event] = self._events.copy()
        return events[:events.index(_END)]

    def _announce(self) -> None:
        """Threads that wait come first: a callback may take long."""
        for event in sorted(self._early_events(), key=lambda event: event[1]):
            self._run(*event)

    def _run(self, action: Callable[[OffsetFuture], object], is_callback: bool) -> None:
        try:
            action(self)
        except Exception:
            if not is_callback:  # it comes from a signal handler
                raise
            logging.getLogger("concurrent.futures").exception("exception calling callback for %r", self)

    @property
    def _waited(self) -> Waiters:
        found: Waiters = vars(self).get("_wait_state") or vars(self).setdefault(
            "_wait_state", Waiters(self._reactor, self.done, self._subscribe))
        return found

    _condition: Any = _waited
    _waiters: Any = _waited
    _state: Any = property(lambda self: self._waited.state)

    def _fail(self, error: Exception) -> None:
        self.set_exception(error)


class AsyncOffsetFuture(asyncio.Future[int], Sent):
    """The offset of a record of the producer for asyncio."""

    def cancel(self, msg: object = None) -> bool:
        # Tasks and `wait_for` cancel the future that they wait for, and go on only when it is done.
        if not self.done():
            self._fail(asyncio.CancelledError("the wait was cancelled, but the record is still sent"))
        return False

    def result(self) -> int:
        self.exception()
        return super().result()

    def exception(self) -> BaseException | None:
        error: BaseException | None = super().exception()
        if isinstance(error, Exception):  # and not a cancelled wait, which hides the record's own error
            self._note_seen()
        return error

    def __await__(self) -> Generator[Any, None, int]:
        if self.done():  # then asyncio does not call `result`
            self.exception()
        return super().__await__()

    def _fail(self, error: BaseException) -> None:
        self.set_exception(error)
        super().exception()  # asyncio would log it as never retrieved, but `close` raises the error, too
