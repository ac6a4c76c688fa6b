"""Lets `concurrent.futures.wait` and `as_completed` wait for a producer's futures, without sharing a lock with them.

These functions have no public way to learn an outcome. They lock each future, read its state, append a waiter to it, and wait
for the waiter's event. The thread that ends a future is meant to take the same locks, and those of the waiter. A caller that is
interrupted can keep any of them, and the client's thread would then stop for ever. So here:

1. Locking a future only fixes the state that the calling thread sees, until it unlocks it.
2. The waiter's event is replaced by an `_Inbox`. Each future that the caller has seen pending puts itself there when it ends.
3. The waiting thread takes the futures out, and reports them to the waiter itself.
"""

from __future__ import annotations

import concurrent.futures
import queue
import threading
import time
from collections.abc import Callable
from typing import Any

from ..concurrency.reactor import Reactor

_Future = concurrent.futures.Future[int]
Subscribe = Callable[[Callable[[_Future], object]], Callable[[], object]]
"""Has an action called when a future is done. Returns the function that undoes that."""


class _Inbox:
    """The event of one waiter. Futures of other kinds call `set`, in their own threads."""

    def __init__(self, waiter: Any) -> None:
        self._waiter: Any = waiter
        self._is_set: bool = False
        self.ended: queue.SimpleQueue[_Future | None] = queue.SimpleQueue()
        self.reactors: set[Reactor] = set()

    def set(self) -> None:
        self._is_set = True
        self.ended.put(None)

    def clear(self) -> None:
        self._is_set = False

    def wait(self, timeout: float | None = None) -> bool:
        began: float = time.monotonic()
        reactor: Reactor = max(self.reactors, key=lambda each: each.needs_this_thread)
        while not (self._is_set and self.ended.empty()):
            rest: float | None = None if timeout is None else max(began + timeout - time.monotonic(), 0)
            try:
                future: Any = reactor.aside(self.ended.get, rest)
            except queue.Empty:
                return False
            if future:
                (self._waiter.add_exception if future._exception else self._waiter.add_result)(future)
        return True


class Waiters:
    """Stands for both the `_condition` and the `_waiters` of one future."""

    def __init__(self, reactor: Reactor, is_done: Callable[[], bool], subscribe: Subscribe) -> None:
        self._reactor: Reactor = reactor
        self._is_done: Callable[[], bool] = is_done
        self._subscribe: Subscribe = subscribe
        self._seen: dict[int, list[bool]] = {}  # by thread; a stack, because a signal handler may wait, too
        self._subscriptions: dict[object, Callable[[], object]] = {}  # by waiter

    @property
    def state(self) -> str:
        seen: list[bool] | None = self._seen.get(threading.get_ident())
        return "FINISHED" if (seen[-1] if seen else self._is_done()) else "PENDING"

    def acquire(self) -> None:
        self._seen.setdefault(threading.get_ident(), []).append(self._is_done())

    def release(self, *_: object) -> None:
        self._seen[threading.get_ident()].pop()

    __enter__ = acquire
    __exit__ = release

    def append(self, waiter: Any) -> None:
        if self.state == "PENDING":
            if not isinstance(waiter.event, _Inbox):
                waiter.event = _Inbox(waiter)
            waiter.event.reactors.add(self._reactor)
            self._subscriptions[waiter] = self._subscribe(waiter.event.ended.put)

    def remove(self, waiter: object) -> None:
        if unsubscribe := self._subscriptions.pop(waiter, None):
            unsubscribe()
