"""Writes Celery's events in batches."""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from contextlib import suppress

from ..types import Record
from .broker import Broker

_LINGER: float = 0.1  # seconds, as is the next
_MAX_CLOSE: float = 2
_MAX_WAITING: int = 10_000  # events; beyond that, the oldest are dropped
_MAX_BATCH_BYTES: int = 1 << 20
_log: logging.Logger = logging.getLogger("distlog")


class EventWriter:
    """Events are for monitoring, so no task waits for one, or fails with it.

    `add` only appends to a list. A task in the client's thread writes what has collected, and ends when nothing has. Events
    that the cluster does not take within the client's timeout are dropped, with a warning.
    """

    def __init__(self, broker: Broker) -> None:
        self._broker: Broker = broker
        self._waiting: deque[Record] = deque(maxlen=_MAX_WAITING)
        self._is_due: bool = False  # the task will look at `_waiting` again
        self._task: asyncio.Future[None] | None = None
        self._is_failing: bool = False
        broker.client._client._cluster.parts.add(self)

    def add(self, event: Record) -> None:
        """For any thread."""
        self._waiting.append(event)
        if not self._is_due:
            self._is_due = True
            self._broker.client._reactor.post(self._start)

    async def close(self) -> None:
        """Waits briefly for the events so far. More may follow."""
        self._start()
        if self._task:
            await self._broker.client._reactor.wait([self._task], _MAX_CLOSE)

    def _start(self) -> None:
        if self._is_due and (not self._task or self._task.done()):
            self._task = self._broker.client._reactor.spawn(self._run())

    async def _run(self) -> None:
        while self._is_due:
            await self._broker.client._reactor.sleep(_LINGER)
            self._is_due = False
            while self._waiting:
                await self._write(self._next_batch())

    def _next_batch(self) -> list[Record]:
        batch: list[Record] = []
        size: int = 0
        with suppress(IndexError):
            while size < _MAX_BATCH_BYTES:
                batch.append(self._waiting.popleft())
                size += len(batch[-1].value)
        return batch

    async def _write(self, batch: list[Record]) -> None:
        try:
            await self._broker.append("events", *batch)
        except Exception as error:
            if not self._is_failing:
                _log.warning("Celery's events are dropped, so monitors such as Flower miss them: %s", error)
            self._is_failing = True
        else:
            self._is_failing = False
