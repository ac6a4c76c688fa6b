"""The session of `distlog.work`, whose places take the jobs of several queues."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from typing import Any

from ..members.turn import Taker
from ..resolver.cluster import Cluster
from ..types import Record
from . import termination
from .job import Job
from .lease import Lease
from .session import QueueSession

_SHARE: float = 0.25  # seconds for which a place stays with a queue while others may have jobs; each change costs a request
_MAX_POLL: float = 1  # seconds; results may wait for room in a queue that needs this place
_EMPTY_POLL: float = 0.1  # seconds


class SharedSession(QueueSession):
    """A queue is watched while a request waits there for a job. Any other queue may have jobs, so places visit those in turn.

    Invariant: while a place is free, every queue is watched.
    """

    def __init__(self, cluster: Cluster, encode: Callable[[Record | str | bytes], Any], queues: list[str], lease_seconds: float,
                 worker: str, stop_timeout: float, until_empty: bool) -> None:
        super().__init__(cluster, encode, queues[0], lease_seconds, worker, stop_timeout)
        self.queues = queues
        self.title = self.title if len(queues) == 1 else "queues " + ", ".join(f'"{queue}"' for queue in queues)
        self._until_empty: bool = until_empty
        self._ending: asyncio.Future[None] | None = None
        self._free: dict[Taker, None] = {}
        self._watchers: dict[str, dict[Lease, asyncio.Future[None]]] = {queue: {} for queue in queues}

    async def open(self) -> None:
        await super().open()
        if self._until_empty and not self._ending:
            self._ending = self.runtime.spawn(self._stop_when_empty())

    def running(self) -> AbstractContextManager[None]:
        return termination.running(self, only_stops=True)

    def is_fatal(self, error: BaseException) -> bool:
        return self.is_interruption(error) or isinstance(error, SystemExit) and termination.may_raise_here()

    def dismiss(self, taker: Taker) -> None:
        super().dismiss(taker)
        if taker in self._free:
            del self._free[taker]
            taker.give(None)

    async def _serve(self, taker: Taker, lease: Lease) -> None:
        while following := self._unwatched_after(lease.queue):
            if time.monotonic() > lease.opened + _SHARE:
                self._release(lease)
            elif jobs := await self._poll(lease):
                del self._waiting[taker]
                return self._give(taker, lease, jobs)
            else:
                self._watch(lease)
            lease = self._open_lease(following)
            self._waiting[taker] = lease, self._waiting[taker][1]
        del self._waiting[taker]
        self._free[taker] = None
        self._watch(lease)

    def _unwatched_after(self, queue: str) -> str | None:
        place: int = self.queues.index(queue)
        return next((each for each in self.queues[place + 1:] + self.queues[:place] if not self._watchers[each]), None)

    async def _poll(self, lease: Lease) -> list[Job]:
        with suppress(Exception):  # the watcher repeats the request, and reports its error
            return await self.runtime.within(_MAX_POLL, lease.take(1, waits=False))
        return []

    def _watch(self, lease: Lease) -> None:
        watchers: dict[Lease, asyncio.Future[None]] = self._watchers[lease.queue]
        if len(watchers) < max(len(self._free), 1):
            watchers[lease] = self.runtime.spawn(self._await_job(lease))
        else:
            self._release(lease)

    async def _await_job(self, lease: Lease) -> None:
        try:
            jobs: list[Job] = await lease.take(1)
        except Exception as error:
            return self.fail(error)
        del self._watchers[lease.queue][lease]
        if not self._free:
            return self._release(lease)
        self._give(self._free.popitem()[0], lease, jobs)
        if self._free and not self._watchers[lease.queue]:
            self._watch(self._open_lease(lease.queue))

    def _changed(self) -> None:
        super()._changed()
        if not self.is_stopping:
            return
        if self._ending:
            self._ending.cancel()
        for taker in list(self._free):
            self.dismiss(taker)
        for watchers in self._watchers.values():
            while watchers:
                lease, request = watchers.popitem()
                request.cancel()
                self._release(lease)

    async def _stop_when_empty(self) -> None:
        """Looks twice: between the answers of one round, a job may end and add another to a queue that has answered."""
        former: list[int] | None = None
        try:
            while True:
                await self.runtime.sleep(_EMPTY_POLL)
                if not self.turns:
                    infos: list[Any] = [await self.call("DescribeQueue", queue=queue) for queue in self.queues]
                    handled: list[int] = [info.handled for info in infos]
                    if handled == former and not any(info.ready or info.running for info in infos):
                        return self.stop()
                    former = handled
        except Exception as error:
            self.fail(error)
