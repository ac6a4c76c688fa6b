"""The leases of one worker of a queue: one for each handler that waits or runs."""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from typing import Any

from ..cluster import Cluster, is_temporary
from ..groups.base_session import BaseSession, process_name
from ..groups.turn import Taker, Turn
from ..types import DistlogError, Record
from . import termination
from .calls import call
from .job import Job
from .lease import Lease

_PAUSE: float = 0.1  # seconds, as are the next three
_MIN_LEASE: float = 0.1
_MAX_LEASE: float = 3000
_SETTINGS_INTERVAL: float = 10
_log: logging.Logger = logging.getLogger("distlog")


class QueueSession(BaseSession):
    """Asks for jobs only when a taker waits, so none waits here that another worker could begin."""

    def __init__(self, cluster: Cluster, encode: Callable[[Record | str | bytes], Any], queue: str, lease_seconds: float,
                 worker: str) -> None:
        if not _MIN_LEASE <= lease_seconds <= _MAX_LEASE:
            raise ValueError(f"`lease` is {lease_seconds}, not {_MIN_LEASE} to {_MAX_LEASE} seconds")
        super().__init__(cluster, "queue", queue)
        self._encode: Callable[[Record | str | bytes], Any] = encode
        self.lease_seconds: float = lease_seconds
        self.worker: str = worker or process_name()
        self._waiting: dict[Taker, tuple[Lease, asyncio.Future[None]]] = {}
        self._running: dict[Turn, Lease] = {}
        self._renewals: dict[Lease, asyncio.Future[None]] = {}  # for each lease that is waiting or running
        self._leaving: dict[Lease, asyncio.Future[None]] = {}
        self._settings: asyncio.Future[None] | None = None
        self._last_note: str = ""

    async def open(self) -> None:
        if self._closing:
            raise ValueError("the worker has left its queue: call `queue` again")
        if not self._settings:
            await self._read_settings()
        if not (self._settings or self._closing):
            self._settings = self.runtime.spawn(self._follow_settings())
            self._cluster.parts.add(self)
            termination.sessions[self] = self.runtime.poller()

    @property
    def turns(self) -> Collection[Turn]:
        return self._running

    def exchange(self, ended: Turn | None, taker: Taker) -> None:
        if self.is_stopping:
            self.finish(ended)
            return taker.give(None)
        if ended and (lease := self._running.pop(ended, None)):
            lease.settle(ended)
        else:
            lease = Lease(self)
            self._renewals[lease] = self.runtime.spawn(lease.keep())
        self._waiting[taker] = lease, self.runtime.spawn(self._serve(taker, lease))

    def finish(self, batch: Turn | None) -> None:
        if batch and (lease := self._running.pop(batch, None)):
            lease.settle(batch)
            self._release(lease)

    def dismiss(self, taker: Taker) -> None:
        if taker in self._waiting:
            lease, request = self._waiting.pop(taker)
            request.cancel()
            self._release(lease)
            taker.give(None)

    def job(self, taken: Any) -> Job:
        return Job(taken, self.name, self._encode)

    def report(self, notes: Iterable[str]) -> None:
        """Logs what the servers say. They repeat some of it in each response, such as that the queue is paused."""
        for note in notes:
            if note != self._last_note:
                self._last_note = note
                _log.warning("%s: %s", self.title, note)

    async def call(self, method: str, **fields: Any) -> Any:
        """Outlasts an outage or a full queue, once the worker has begun and until it stops."""
        has_warned: bool = False
        while True:
            try:
                return await call(self._cluster, method, queue=self.name, **fields)
            except DistlogError as error:
                may_pass: bool = is_temporary(error) or error.reason == "QUEUE_FULL"
                if not (may_pass and self._settings) or self.is_stopping and not fields.get("extend"):
                    raise
                if not has_warned:
                    _log.warning("%s: %s has failed, and is repeated: %s", self.title, method, error)
                has_warned = True
            await self.runtime.sleep(_PAUSE)

    async def _serve(self, taker: Taker, lease: Lease) -> None:
        try:
            jobs: list[Job] = await lease.take(taker.max_records or 1)
        except Exception as error:
            return self.fail(error)
        del self._waiting[taker]
        batch = Turn(list(jobs), time.monotonic(), taker)
        self._running[batch] = lease
        self.watchdog.watch(batch.began)
        taker.give(batch)

    def _changed(self) -> None:
        for taker in list(self._waiting) if self.is_stopping else ():
            self.dismiss(taker)

    def _release(self, lease: Lease) -> None:
        async def leave() -> None:
            await lease.leave()
            del self._leaving[lease]

        if renewal := self._renewals.pop(lease, None):
            renewal.cancel()
        self._leaving[lease] = self.runtime.spawn(leave())

    async def _leave(self) -> None:
        self.take_back()
        self.stop()
        for batch in list(self._running):
            self.finish(batch)
        if self._settings:
            self._settings.cancel()
        try:
            await self.runtime.wait(list(self._leaving.values()))
            for lease in list(self._leaving):  # at its end, `asyncio.run` cancels all tasks
                await lease.leave()
        finally:
            self._cluster.parts.discard(self)
            termination.sessions.pop(self, None)

    async def _follow_settings(self) -> None:
        with suppress(DistlogError):  # WorkQueue reports it, too
            while True:
                await self.runtime.sleep(_SETTINGS_INTERVAL)
                await self._read_settings()

    async def _read_settings(self) -> None:
        """Without the action `describe`, a handler that hangs loses its jobs, but is not interrupted."""
        try:
            info: Any = await self.call("DescribeQueue")
        except DistlogError as error:
            if error.reason != "ACL_DENIED":
                raise
            self.watchdog.limit = math.inf
            return
        self.watchdog.limit = info.config.processing_limit_ms / 1000
