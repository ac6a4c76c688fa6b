"""The tasks that handle the records of a member for asyncio."""

from __future__ import annotations

import asyncio
import inspect
import logging
import time
from collections.abc import Callable
from typing import Any

from ..concurrency.shielding import start_daemon
from ..reads.sends import Failures
from . import interrupts
from .base_session import BaseSession
from .turn import Turn, check_result

_GUARD_POLL: float = 1.0  # seconds


class TaskTaker:
    """The task of an `async for` loop. A cancellation would end the loop, so it comes only when the member has left."""

    def __init__(self, session: BaseSession) -> None:
        self._session: BaseSession = session
        self._answer: asyncio.Future[Turn | None] | None = None
        self._failures: Failures = {}
        self.task: asyncio.Task[Any] | None = None
        self.is_replaceable: bool = False
        self.max_records: int | None = None

    async def next(self, ended: Turn | None) -> Turn | None:
        self.task, self._answer = asyncio.current_task(), asyncio.get_running_loop().create_future()
        try:
            await asyncio.sleep(0)  # heartbeats and commits must get to run, also if the handler never waits
            self._session.exchange(ended, self)
            if turn := await self._answer:
                turn.open_sends(self._failures)
            return turn
        except asyncio.CancelledError:
            self._session.desert(self)
            raise

    def give(self, turn: Turn | None) -> None:
        if self._answer and not self._answer.done():
            self._answer.set_result(turn)

    def abandon(self, turn: Turn) -> None:
        pass

    def lose(self, turn: Turn) -> None:
        pass

    def evict(self, turn: Turn) -> None:
        if self.task and not turn.has_returned:
            self.task.cancel(self._session.hang_text(turn))


class _HandlerTask(TaskTaker):
    """A task of `run`. If its handler hangs, it is cancelled and replaced."""

    def __init__(self, pool: TaskPool) -> None:
        super().__init__(pool.session)
        self._pool: TaskPool = pool
        self._is_retired: bool = False
        self.max_records = pool.max_records
        self.is_replaceable = True

    async def serve(self) -> None:
        turn: Turn | None = None
        while not self._is_retired and (turn := await self.next(turn)):
            try:
                result: object = self._pool.handler(list(turn.works) if self.max_records else turn.works[0])
                if inspect.isawaitable(result):
                    result = await result
                else:
                    self._pool.warn_of_plain_handler()
            except BaseException as error:
                if self._session.raised(turn, error):
                    raise
                continue
            turn.has_returned = True
            if result is not None:
                check_result(result)
            turn.done()

    def abandon(self, turn: Turn) -> None:
        self._is_retired = True
        if self.task:
            self.task.cancel(self._session.hang_text(turn))
            self._pool.replace(self.task, turn)

    def lose(self, turn: Turn) -> None:
        self._session.watchdog.abandon(turn)


class TaskPool:
    """The tasks of one call of `run`. It does not wait for abandoned ones."""

    def __init__(self, session: BaseSession, handler: Callable[[Any], object], max_records: int | None) -> None:
        self.session: BaseSession = session
        self.handler: Callable[[Any], object] = handler
        self.max_records: int | None = max_records
        self._live: set[asyncio.Task[None]] = set()
        self._abandoned: set[asyncio.Task[None]] = set()
        self._failed: asyncio.Task[None] | None = None
        self._changed: asyncio.Event = asyncio.Event()
        self._has_warned: bool = False

    async def run(self, concurrency: int) -> None:
        for _ in range(concurrency):
            self._add()
        try:
            await self._until(lambda: self._failed or not self._live)
            if self._failed:
                self._failed.result()
        finally:
            self.session.stop()
            for task in self._live:
                task.cancel()
            await self._until(lambda: not self._live)
            for task in self._abandoned:  # at its end, `asyncio.run` would wait for them
                asyncio.tasks._unregister_task(task)

    def replace(self, task: asyncio.Task[None], turn: Turn) -> None:
        task.add_done_callback(lambda _: setattr(turn, "has_returned", True))
        self._live.discard(task)
        self._abandoned.add(task)
        self._add()

    def warn_of_plain_handler(self) -> None:
        if len(self._live) > 1 and not self._has_warned:
            self._has_warned = True
            logging.getLogger("distlog").warning("`concurrency` has no effect, because the handler is not async")

    def _add(self) -> None:
        task: asyncio.Task[None] = asyncio.create_task(_HandlerTask(self).serve())
        self._live.add(task)
        task.add_done_callback(self._ended)

    def _ended(self, task: asyncio.Task[None]) -> None:
        if (task.cancelled() or task.exception()) and task in self._live:
            self._failed = self._failed or task
        self._live.discard(task)
        self._abandoned.discard(task)
        self._changed.set()

    async def _until(self, holds: Callable[[], object]) -> None:
        while not holds():
            self._changed.clear()
            await self._changed.wait()


def guard_event_loop(session: BaseSession) -> None:
    """Interrupts a handler that blocks the main thread's event loop, and with it the watchdog, for the processing limit."""
    loop: asyncio.AbstractEventLoop = asyncio.get_running_loop()

    def blocker() -> Turn | None:
        task: asyncio.Task[Any] | None = asyncio.current_task(loop)
        return next((turn for turn in list(session.turns)
                     if isinstance(turn.taker, TaskTaker) and turn.taker.task is task and not turn.has_returned), None)

    def interrupt(turn: Turn) -> None:
        interrupts.Interruption(session.hang_text(turn), lambda: blocker() is turn).run(interrupts.GRACE, exits=True)

    def guard() -> None:
        blocked: float = 0  # counted in polls, so that a frozen process does not look blocked
        while not (session.has_left or loop.is_closed()):
            before: tuple[float, Turn | None] = (session.watchdog.ticked, blocker())
            time.sleep(_GUARD_POLL)
            turn: Turn | None = blocker()
            blocked = blocked + _GUARD_POLL if turn and before == (session.watchdog.ticked, turn) else 0
            if turn and blocked > session.watchdog.limit_of(turn.works[0].log):
                interrupt(turn)
                blocked = 0

    if interrupts.prepare():
        start_daemon(f"distlog {session.name}", guard)
