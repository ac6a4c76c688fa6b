"""Holds a member's handlers to the processing limit, and bounds the number of those that are abandoned."""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections.abc import Collection
from typing import Protocol

from ..codes import StatusCode
from ..concurrency.runtime import Runtime
from ..types import DistlogError
from . import interrupts
from .turn import Taker, Turn
from .work import naming

MAX_ABANDONED: int = 16
_TICK: float = 0.1  # seconds, as are the next two
_STALL: float = 1.0
_TIME_TO_END: float = 1.0  # a cancelled handler counts towards the bound after this
_log: logging.Logger = logging.getLogger("distlog")


class _Session(Protocol):
    """What a watchdog needs from its `BaseSession`."""

    runtime: Runtime
    title: str
    is_stopping: bool
    has_crashed: bool

    @property
    def turns(self) -> Collection[Turn]: ...

    def finish(self, turn: Turn | None) -> None: ...

    def fail(self, error: BaseException) -> None: ...

    def begin_close(self) -> asyncio.Future[None]: ...


class Watchdog:
    """A timer in the session's runtime, which runs while handlers do. It outlasts the session's tasks."""

    def __init__(self, session: _Session) -> None:
        self._session: _Session = session
        self.limit: float = math.inf
        self.limits: dict[str, float] = {}  # of the queues that have their own
        self.max_abandoned: int = MAX_ABANDONED
        self.stop_deadline: float = math.inf
        self.ticked: float = math.inf  # when the timer was set; infinite without one
        self._abandoned: dict[Turn, float] = {}  # since when

    def watch(self, now: float) -> None:
        if self.ticked == math.inf:
            self.ticked = now
            self._session.runtime.call_later(_TICK, self._tick)

    def limit_of(self, log: str) -> float:
        return self.limits.get(log, self.limit)

    def abandon(self, turn: Turn, failure: BaseException | None = None) -> None:
        """Ends a turn without waiting for its handler."""
        turn.is_abandoned = True
        self._abandoned[turn] = time.monotonic()
        for work in turn.works:
            work._is_abandoned = True
        if failure:
            turn.fail(failure)
        self._session.finish(turn)
        if turn.taker:
            turn.taker.abandon(turn)

    def _tick(self) -> None:
        now: float = time.monotonic()
        # A frozen process or a blocked event loop is not the fault of the records that have waited meanwhile.
        stall: float = now - self.ticked if now - self.ticked > _STALL else 0
        self.ticked = math.inf
        self._abandoned = {turn: since + stall for turn, since in self._abandoned.items() if not turn.has_returned}
        given: list[Turn] = list(self._session.turns)
        turns: list[Turn] = [turn for turn in given if not turn.has_returned]
        if turns or self._abandoned or any(turn.ahead for turn in given):
            self.watch(now)
        for turn in turns:
            turn.began = min(turn.began + stall, now)
            if now - turn.began > (limit := self.limit_of(turn.works[0].log)):
                text: str = f"the handler has exceeded the processing limit of {limit:g} s"
                _log.warning("%s: %s at %s", self._session.title, text, turn)
                self.abandon(turn, interrupts.HandlerTimeout(text))
            elif now > self.stop_deadline:
                _log.warning("%s: the member has stopped before its handler at %s", self._session.title, turn)
                self.abandon(turn)
        self._check_bound(now)
        if self._abandoned and self._session.is_stopping and not self._session.turns:
            self._session.begin_close()  # the thread that would close may be the one that hangs

    def _check_bound(self, now: float) -> None:
        stuck: list[Turn] = [turn for turn, since in self._abandoned.items() if now - since > _TIME_TO_END]
        for turn in stuck:
            if turn.taker and not turn.taker.is_replaceable:
                if now - self._abandoned[turn] > interrupts.GRACE or now > self.stop_deadline:
                    del self._abandoned[turn]
                    self._end(turn, "the handler has not returned, and the member cannot go on without it")
                    return self._evict(turn, turn.taker)
        if len(stuck) > self.max_abandoned and not self._session.is_stopping:
            self._end(stuck[-1], f"{len(stuck)} abandoned handlers still run, and `max_abandoned` is {self.max_abandoned}")

    def _evict(self, turn: Turn, taker: Taker) -> None:
        self._session.begin_close().add_done_callback(lambda _: taker.evict(turn))

    def _end(self, turn: Turn, text: str) -> None:
        error: DistlogError = DistlogError(StatusCode.ABORTED, "HANDLER_STUCK", text)
        _log.error("%s", naming(error, self._session.title, turn.works[0]))
        self._session.has_crashed = True
        self._session.fail(error)
