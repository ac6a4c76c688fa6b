"""A worker of a group or a queue, for asyncio."""

from __future__ import annotations

import inspect
from collections.abc import AsyncGenerator, Awaitable, Callable
from typing import Any, Generic, cast

from ..concurrency import forks
from ..reads.sends import Relay, Sends
from ..times import Seconds, seconds_of
from .base_session import BaseSession
from .tasks import TaskPool, TaskTaker, guard_event_loop
from .watchdog import MAX_ABANDONED
from .work import AnyWork

MAX_BATCH: int = 1000


class Member(Generic[AnyWork]):
    """A worker of a group or a queue. Loop over it, or `run` a handler. It leaves when that ends, or else with its `with`.

    In a loop, a record is handled when the loop asks for the next one, or after `work.done()`. Otherwise it comes again, and
    its outputs are dropped. Inside `with`, an exception counts as a failed attempt, and `break` or cancellation does not.
    Without `with` they look the same, and all count.
    """

    def __init__(self, session: BaseSession) -> None:
        self._session = session
        self._is_entered = self._is_guarded = False

    async def __aenter__(self) -> Member[AnyWork]:
        await self._session.open()
        self._is_entered = True
        return self

    async def __aexit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        self._session.settle_loop(error)
        await self.close()

    def __aiter__(self) -> AsyncGenerator[AnyWork, None]:
        Relay(self)
        return self._works()

    @property
    def _sends(self) -> Sends | None:
        return turn.works[0]._sends if (turn := self._session.lent) else None

    async def _works(self) -> AsyncGenerator[AnyWork, None]:
        await self._open()
        taker, turn = TaskTaker(self._session), self._session.take_back()
        try:
            while turn := await taker.next(turn):
                self._session.lent = turn
                yield cast("AnyWork", turn.works[0])
                turn.done()
        finally:
            if turn:
                turn.close_sends()
                turn.has_returned = turn.is_left = True
            if turn is None or not (self._is_entered or self._session.has_left):
                await self.close()

    async def run(self, handler: Callable[[AnyWork], Awaitable[object]], *, concurrency: int = 1,
                  max_abandoned: int | None = None) -> None:
        """Calls `handler` for each record, for up to `concurrency` slots or jobs at a time. An exception is a failed attempt.

        So is a handler that exceeds the processing limit. It is cancelled, and another takes its place. If more than
        `max_abandoned` (16) such handlers go on running, the member ends with HANDLER_STUCK.
        """
        await self._run(handler, None, concurrency, max_abandoned)

    async def run_batches(self, handler: Callable[[list[AnyWork]], Awaitable[object]], *, max_records: int = 100,
                          concurrency: int = 1, max_abandoned: int | None = None) -> None:
        """Like `run`, with lists of up to `max_records` that are ready. They are handled when `handler` returns.

        After an exception they come again in halves, and only a record that fails alone has used an attempt.
        """
        await self._run(handler, max_records, concurrency, max_abandoned)

    async def _run(self, handler: Callable[[Any], object], max_records: int | None, concurrency: int,
                   max_abandoned: int | None) -> None:
        prepare_run(self._session, handler, max_records, concurrency, max_abandoned)
        await self._open()
        self._session.finish(self._session.take_back())
        with self._session.running():
            try:
                await TaskPool(self._session, handler, max_records).run(concurrency)
            finally:
                await self.close()

    async def _open(self) -> None:
        await self._session.open()
        if not self._is_guarded:
            self._is_guarded = True
            guard_event_loop(self._session)

    @property
    def dead_letters(self) -> int:
        """How many records have become dead letters through this member's commits. A queue has none."""
        return self._session.dead_letters

    def stop(self, *, timeout: Seconds | None = None) -> None:
        """Ends the loop or `run` after the records that are being handled. The other slots move at once.

        Handlers that still run after `timeout` seconds are abandoned, and their records have used no attempt.
        """
        self._session.stop(prepare_stop(self._session, timeout))

    async def close(self) -> None:
        """Commits what is handled, and hands the slots or the other jobs over."""
        await self._session.close()


def check_handler(handler: object) -> None:
    if not callable(handler) or inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
        raise TypeError("the handler must be a function that takes a distlog.Work, and does not yield")


def prepare_run(session: BaseSession, handler: object, max_records: int | None, concurrency: int,
                max_abandoned: int | None) -> None:
    check_handler(handler)
    if not 1 <= concurrency <= 1024:
        raise ValueError(f"`concurrency` is {concurrency}, not 1 to 1024")
    if max_records is not None and not (isinstance(max_records, int) and 1 <= max_records <= MAX_BATCH):
        raise ValueError(f"`max_records` is {max_records!r}, not 1 to {MAX_BATCH}")
    if max_abandoned is not None and max_abandoned < 0:
        raise ValueError(f"`max_abandoned` is {max_abandoned}, not 0 or more")
    session.watchdog.max_abandoned = MAX_ABANDONED if max_abandoned is None else max_abandoned


def prepare_stop(session: BaseSession, timeout: Seconds | None) -> float | None:
    """Returns the timeout in seconds."""
    forks.end_child(session.process)
    seconds: float | None = None if timeout is None else seconds_of(timeout)
    if seconds is not None and not seconds >= 0:
        raise ValueError(f"`timeout` is {seconds}, not 0 or more")
    return seconds
