"""The threads that handle the records of a blocking member."""

from __future__ import annotations

import queue
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ..concurrency.reactor import Reactor
from ..reads.losses import check_has_run
from ..reads.sends import Failures, Sends
from . import interrupts
from .base_session import BaseSession
from .turn import Turn

_LAST_CHANCE: float = 2.0  # seconds for the main thread, after its member has left


class ThreadTaker:
    """The thread of a `for` loop. An interruption would end the loop, so it comes only when the member has left."""

    def __init__(self, reactor: Reactor, session: BaseSession, is_main: bool) -> None:
        self._reactor: Reactor = reactor
        self._session: BaseSession = session
        self._is_main: bool = is_main
        self._answers: queue.SimpleQueue[Turn | None] = queue.SimpleQueue()
        self._failures: Failures = {}
        self.is_replaceable: bool = False
        self.max_records: int | None = None

    def next(self, ended: Turn | None) -> Turn | None:
        # Not `run_in_background`: a task and two futures for each record would cost more than all the rest.
        self._reactor.check_may_wait()
        try:
            if ended and (turn := self._claim_after(ended)):
                return turn
            self._reactor.post(self._exchange, ended)
            self._reactor.stand_in(self._answers.qsize)
            while True:
                try:
                    if turn := self._answers.get(timeout=1):
                        turn.open_sends(self._failures)
                    return turn
                except queue.Empty:
                    self._reactor.check_may_wait()
        except BaseException:
            self._reactor.post(self._session.desert, self)
            raise

    def _claim_after(self, ended: Turn) -> Turn | None:
        if (ahead := ended.ahead) and ended.taker is self and ended.is_plain and not self._session.is_stop_posted:
            spare: Sends | None = ended.take_unused_sends()  # before the claim, after which a commit may look at them
            if turn := ahead.claim():
                turn.began = time.monotonic()
                turn.open_sends(self._failures, spare)
                return turn
        return None

    def _exchange(self, ended: Turn | None) -> None:
        self._session.exchange(ended, self)

    def give(self, turn: Turn | None) -> None:
        self._answers.put(turn)

    def abandon(self, turn: Turn) -> None:
        pass

    def lose(self, turn: Turn) -> None:
        pass

    def evict(self, turn: Turn) -> None:
        if self._is_main:
            self._interruption(turn).start(_LAST_CHANCE, exits=True)

    def _interruption(self, turn: Turn) -> interrupts.Interruption:
        return interrupts.Interruption(self._session.hang_text(turn), lambda: not turn.has_returned, once=True)


class _HandlerThread(ThreadTaker):
    """A thread of `run`. If its handler hangs, the main thread is interrupted, and any other is replaced."""

    def __init__(self, pool: ThreadPool, is_main: bool) -> None:
        super().__init__(pool.reactor, pool.session, is_main)
        self._pool: ThreadPool = pool
        self._inside: Turn | None = None  # whose handler runs; an interruption must not hit the library
        self.max_records = pool.max_records
        self.is_replaceable = not is_main
        self.is_retired: bool = False

    def serve(self) -> None:
        turn: Turn | None = None
        while turn := self.next(turn):
            try:
                self._inside = turn
                try:
                    result: object = self._pool.handler(list(turn.works) if self.max_records else turn.works[0])
                finally:
                    self._inside = None
            except BaseException as error:
                self._inside = None
                if self._session.raised(turn, error):
                    raise
                continue
            turn.has_returned = True
            if result is not None:
                check_has_run(result, "an async handler needs distlog.aio.Client, and no handler may yield")
            turn.done()

    def _exchange(self, ended: Turn | None) -> None:
        if not self.is_retired:
            return super()._exchange(ended)
        self._session.finish(ended)
        self.give(None)

    def retire(self) -> None:
        self.is_retired = True
        self._session.dismiss(self)

    def abandon(self, turn: Turn) -> None:
        if self._is_main:
            return self._interruption(turn).start(interrupts.GRACE, exits=False)
        was_retired, self.is_retired = self.is_retired, True
        if not (was_retired or self._session.is_stopping):
            self._pool.add()
        self._pool.remove(self)

    def _interruption(self, turn: Turn) -> interrupts.Interruption:
        return interrupts.Interruption(self._session.hang_text(turn), lambda: self._inside is turn)


class ThreadPool:
    """The threads of one call of `run`. It does not wait for abandoned ones.

    It has no lock, which an interrupted caller could keep. For the same reason, only the client's thread starts threads.
    """

    def __init__(self, reactor: Reactor, session: BaseSession, handler: Callable[[Any], object], max_records: int | None) -> None:
        self.reactor: Reactor = reactor
        self.session: BaseSession = session
        self.handler: Callable[[Any], object] = handler
        self.max_records: int | None = max_records
        self.errors: list[BaseException] = []
        self._live: set[_HandlerThread] = set()
        self._removals: queue.SimpleQueue[None] = queue.SimpleQueue()

    def serve_here(self) -> None:
        """Handles records in the calling thread. If that was replaced and comes back, it takes over again."""
        while not self.session.is_stopping:
            _HandlerThread(self, interrupts.prepare()).serve()
            self.reactor.post(self._retire_all)
            self.wait()

    async def start(self, count: int) -> None:
        for _ in range(count):
            self.add()

    def add(self) -> None:
        self._live.add(taker := _HandlerThread(self, is_main=False))
        try:
            threading.Thread(target=self._serve, args=[taker], name=f"distlog {self.session.name}", daemon=True).start()
        except RuntimeError as error:  # the system has no more threads
            self._fail(error)
            self.remove(taker)

    def remove(self, taker: _HandlerThread) -> None:
        self._live.discard(taker)
        self._removals.put(None)

    def wait(self) -> None:
        while self._live:
            self.reactor.check_may_wait()
            with suppress(queue.Empty):
                self._removals.get(timeout=1)

    def _retire_all(self) -> None:
        for taker in self._live.copy():
            taker.retire()

    def _serve(self, taker: _HandlerThread) -> None:
        try:
            taker.serve()
        except BaseException as error:
            self._fail(error)
        finally:
            self.remove(taker)

    def _fail(self, error: BaseException) -> None:
        self.errors.append(error)
        self.reactor.post(self.session.stop)
