"""A worker of a group or a queue, for the blocking client."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Generator
from typing import Any, Generic, cast

from ..concurrency.reactor import Reactor
from ..times import Seconds
from . import interrupts
from .base_session import BaseSession
from .member import prepare_run, prepare_stop
from .threads import ThreadPool, ThreadTaker
from .work import AnyWork


class Member(Generic[AnyWork]):
    """A worker of a group or a queue; see `aio.Member`. Heartbeats and commits run in the client's thread."""

    def __init__(self, client: object, session: BaseSession) -> None:
        self._session: BaseSession = session
        self._reactor: Reactor = cast("Reactor", session.runtime)
        session.owner = client
        self._is_entered = False

    def __enter__(self) -> Member[AnyWork]:
        self._reactor.run_in_background(self._session.open())
        self._is_entered = True
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        self._session.settle_loop(error)
        self.close()

    def __iter__(self) -> Generator[AnyWork, None, None]:
        self._reactor.run_in_background(self._session.open())
        taker, turn = ThreadTaker(self._reactor, self._session, interrupts.prepare()), self._session.take_back()
        # As in `Client.consume`: the cycle collector must not wait.
        marker: set[None] = set()
        reachable = weakref.ref(marker, id)
        try:
            while turn := taker.next(turn):
                self._session.lent = turn
                yield cast("AnyWork", turn.works[0])
                turn.done()
        finally:
            if turn:
                turn.close_sends()
                turn.has_returned = turn.is_left = True
            if turn is None or not (self._is_entered or self._session.has_left):
                if reachable() is None or self._reactor.is_in_background:
                    self._reactor.post(lambda: self._reactor.spawn(self._session.close()))
                else:
                    self.close()

    def run(self, handler: Callable[[AnyWork], object], *, concurrency: int = 1, max_abandoned: int | None = None) -> None:
        """Calls `handler` for each record, for up to `concurrency` slots or jobs at a time. An exception is a failed attempt.

        So is a handler that exceeds the processing limit. The main thread is interrupted then, and any other is
        abandoned. If more than `max_abandoned` (16) go on running, the member ends with HANDLER_STUCK.
        With a `concurrency` of 1 and no `max_abandoned`, the handler runs in the calling thread.
        """
        self._run(handler, None, concurrency, max_abandoned)

    def run_batches(self, handler: Callable[[list[AnyWork]], object], *, max_records: int = 100, concurrency: int = 1,
                    max_abandoned: int | None = None) -> None:
        """Like `run`, with lists of up to `max_records`; see `aio.Member.run_batches`."""
        self._run(handler, max_records, concurrency, max_abandoned)

    def _run(self, handler: Callable[[Any], object], max_records: int | None, concurrency: int,
             max_abandoned: int | None) -> None:
        prepare_run(self._session, handler, max_records, concurrency, max_abandoned)
        self._reactor.run_in_background(self._session.open())
        self._reactor.post(self._session.finish, self._session.take_back())
        pool = ThreadPool(self._reactor, self._session, handler, max_records)
        with self._session.running():
            try:
                if concurrency == 1 and max_abandoned is None:
                    pool.serve_here()
                else:
                    self._reactor.run_in_background(pool.start(concurrency))
                    pool.wait()
            finally:
                self._reactor.post(self._session.stop)
                pool.wait()
                self.close()
        if pool.errors:
            raise pool.errors[0]

    @property
    def dead_letters(self) -> int:
        """How many records have become dead letters through this member's commits. A queue has none."""
        return self._session.dead_letters

    def stop(self, *, timeout: Seconds | None = None) -> None:
        """See `aio.Member.stop`. For any thread, and for signal handlers."""
        seconds: float | None = prepare_stop(self._session, timeout)
        self._reactor.post(self._session.stop, seconds)
        self._session.is_stop_posted = True

    def close(self) -> None:
        """Commits what is handled, and hands the slots or the other jobs over."""
        if self._reactor.is_usable:
            self._reactor.run_in_background(self._session.close())
