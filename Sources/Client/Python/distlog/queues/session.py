"""The leases of one worker of a queue: one for each handler that waits or runs."""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections.abc import Callable, Collection, Iterable
from contextlib import AbstractContextManager, suppress
from typing import Any

from ..members.base_session import BaseSession, process_name
from ..members.turn import Taker, Turn
from ..resolver.cluster import Cluster, is_temporary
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
                 worker: str, stop_timeout: float) -> None:
        if not _MIN_LEASE <= lease_seconds <= _MAX_LEASE:
            raise ValueError(f"`lease` is {lease_seconds}, not {_MIN_LEASE} to {_MAX_LEASE} seconds")
        if not stop_timeout >= 0:
            raise ValueError(f"`stop_timeout` is {stop_timeout}, not 0 or more")
        super().__init__(cluster, "queue", queue)
        self.queues: list[str] = [queue]
        self.encode: Callable[[Record | str | bytes], Any] = encode
        self.stop_timeout: float = stop_timeout
        self.lease_seconds: float = lease_seconds
        self.worker: str = worker or process_name()
        self._waiting: dict[Taker, tuple[Lease, asyncio.Future[None]]] = {}
        self._running: dict[Turn, Lease] = {}
        self._renewals: dict[Lease, asyncio.Future[None]] = {}  # for each lease that is waiting or running
        self._leaving: dict[Lease, asyncio.Future[None]] = {}
        self._settings: asyncio.Future[None] | None = None
        self._last_notes: dict[str, str] = {}  # by queue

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
            lease = self._open_lease(self.queues[0])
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

    def lose(self, lease: Lease) -> None:
        for batch in [batch for batch, each in self._running.items() if each is lease and not batch.has_returned]:
            if batch.taker:
                batch.taker.lose(batch)

    def running(self) -> AbstractContextManager[None]:
        return termination.running(self)

    def is_interruption(self, error: BaseException) -> bool:
        """A handler's own SystemExit is none: its job would end every worker, for ever."""
        if isinstance(error, SystemExit):
            return termination.is_from_signal(error)
        if isinstance(error, KeyboardInterrupt):
            return termination.may_raise_here()
        return isinstance(error, asyncio.CancelledError) and super().is_interruption(error)

    def is_fatal(self, error: BaseException) -> bool:
        return self.is_interruption(error) or isinstance(error, SystemExit) or type(error).__name__ == "GreenletExit"

    async def close(self) -> None:
        try:
            await super().close()
        finally:
            await self._await_signal()

    async def give_back(self) -> None:
        """Leaves from another event loop, while a handler blocks the worker's own."""
        await asyncio.gather(*(lease.leave() for lease in [*self._renewals, *self._leaving]))

    def report(self, queue: str, notes: Iterable[str], ended: Iterable[Job]) -> None:
        """Logs what the servers say. They repeat some of it in each response, such as that the queue is paused."""
        for note in notes:
            if note != self._last_notes.get(queue):
                self._last_notes[queue] = note
                ids: str = "".join(f' (job "{job.id}")' for job in ended if f"offset {job.offset} " in note and job.id)
                _log.warning('queue "%s": %s%s', queue, note, ids)

    async def call(self, method: str, **fields: Any) -> Any:
        """Outlasts an outage or a full queue, once the worker has begun and until it stops."""
        has_warned: bool = False
        while True:
            try:
                return await call(self._cluster, method, **fields)
            except DistlogError as error:
                may_pass: bool = is_temporary(error) or error.reason == "QUEUE_FULL"
                if not (may_pass and self._settings) or self.is_stopping and not fields.get("extend"):
                    raise
                if not has_warned:
                    _log.warning("%s: %s has failed, and is repeated: %s", self.title, method, error)
                has_warned = True
            await self.runtime.sleep(_PAUSE)

    async def _await_signal(self) -> None:
        """After a signal, the program must not go on as if its worker had finished."""
        try:
            while termination.is_deferring():
                await self.runtime.sleep(_PAUSE)
        except asyncio.CancelledError:
            if not self.runtime.is_closed:  # by the program's exit, under a worker in another thread
                raise

    async def _serve(self, taker: Taker, lease: Lease) -> None:
        try:
            jobs: list[Job] = await lease.take(taker.max_records or 1)
        except Exception as error:
            return self.fail(error)
        del self._waiting[taker]
        self._give(taker, lease, jobs)

    def _give(self, taker: Taker, lease: Lease, jobs: list[Job]) -> None:
        batch = Turn(list(jobs), time.monotonic(), taker)
        self._running[batch] = lease
        self.watchdog.watch(batch.began)
        taker.give(batch)

    def _changed(self) -> None:
        for taker in list(self._waiting) if self.is_stopping else ():
            self.dismiss(taker)

    def _open_lease(self, queue: str) -> Lease:
        lease = Lease(self, queue)
        self._renewals[lease] = self.runtime.spawn(lease.keep())
        return lease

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
        for queue in self.queues:
            try:
                self.watchdog.limits[queue] = (await self.call("DescribeQueue", queue=queue)).config.processing_limit_ms / 1000
            except DistlogError as error:
                if error.reason != "ACL_DENIED":
                    raise
                self.watchdog.limits[queue] = math.inf
