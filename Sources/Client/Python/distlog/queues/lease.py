"""The loop around WorkQueue for one handler."""

from __future__ import annotations

import asyncio
import logging
import secrets
import time
from collections.abc import Callable, Coroutine, Iterable
from typing import Any, Protocol, cast

from ..concurrency.runtime import Runtime
from ..groups.ledger import MAX_BYTES, MAX_RECORDS
from ..members.member import MAX_BATCH
from ..members.turn import Turn
from ..members.watchdog import Watchdog
from ..members.work import name_of, text_of
from ..resolver.cluster import is_temporary
from ..types import DistlogError, Record
from .job import Job

_MAX_WAIT: float = 10  # seconds; a leader that hangs is noticed after the wait
_log: logging.Logger = logging.getLogger("distlog")


class _Session(Protocol):
    """What a lease needs from its `QueueSession`."""

    runtime: Runtime
    watchdog: Watchdog
    title: str
    worker: str
    lease_seconds: float
    has_crashed: bool
    encode: Callable[[Record | str | bytes], Any]

    async def call(self, method: str, **fields: Any) -> Any: ...

    def report(self, queue: str, notes: Iterable[str], ended: Iterable[Job]) -> None: ...

    def lose(self, lease: Lease) -> None: ...

    def fail(self, error: BaseException) -> None: ...


class Lease:
    """One worker as the servers see it. It has the jobs of at most one response, and returns their results with its next request.

    Invariant: the receipt and the results change only with a response, so a request can be cancelled and repeated at any time.
    """

    def __init__(self, session: _Session, queue: str) -> None:
        self._session: _Session = session
        self.queue: str = queue
        self.opened: float = time.monotonic()
        self._taken_at: float = self.opened
        self._renewed_at: float = self.opened
        self._jobs: list[Job] = []  # those of the handler
        self._sends: int = 0  # of the results; after the first, the servers may have stored them
        self._instance: bytes = secrets.token_bytes(8)
        self._receipt: bytes = b""
        self._batches: list[list[Job]] = []  # that have not begun, the next one last
        self._ended: list[Job] = []  # whose results are not stored
        self._is_renewed: bool = False  # from a response with jobs until the next request
        self._max_jobs: int = MAX_BATCH  # lower after the results of a batch have not fitted in a request
        self._must_expire: bool = False

    async def take(self, max_jobs: int, *, waits: bool = True) -> list[Job]:
        """Stores the results, and returns the next jobs."""
        await self._await_sends()
        while not self._batches:
            self._is_renewed = False
            is_brief: bool = not waits or bool(self._ended) and self._is_overdue  # a loss is reported at once
            await self._send(max_jobs, wait=0 if is_brief else min(self._session.lease_seconds / 3, _MAX_WAIT))
            if not (waits or self._batches):
                return []
        self._jobs = self._batches.pop()
        return self._jobs

    def settle(self, batch: Turn) -> None:
        """Takes the outcomes of a batch. The jobs of a batch that has failed stay here, and run again in smaller ones."""
        jobs: list[Job] = cast("list[Job]", batch.works)
        self._ended += [job for job in jobs if job._has_ended]
        if size := batch.narrowed_to:
            rest: list[Job] = [job._again() for job in jobs if not job._has_ended]
            self._batches += reversed([rest[start:start + size] for start in range(0, len(rest), size)])
            # Given back, a batch that hangs or ends its worker would do so for ever. After its lease, each job runs alone.
            self._must_expire = batch.is_abandoned or self._session.has_crashed

    async def keep(self) -> None:
        """Renews the lease while a handler has its jobs. Runs until it is cancelled."""
        while True:
            await self._session.runtime.sleep(self._session.lease_seconds / 3)
            if self._is_renewed:
                receipt: bytes = self._receipt
                sent: float = time.monotonic()
                try:
                    has_ended: bool = (await self._call(extend=True)).lease_ended
                except DistlogError as error:  # the next request reports it, if it lasts
                    _log.warning("%s: a lease could not be renewed: %s", self._session.title, error)
                    continue
                if not has_ended:
                    self._renewed_at = max(self._renewed_at, sent)
                elif self._is_renewed and receipt == self._receipt:
                    self._is_renewed, self._batches = False, []
                    self._report_loss(self._jobs, self._is_overdue)
                    self._session.lose(self)

    async def leave(self) -> None:
        """Stores the results, and gives back all other jobs, also those of a response that has not arrived."""
        if self._must_expire:
            return
        try:
            await self._await_sends()
            if self._ended:
                return await self._send(0, leave=True)
        except DistlogError as error:
            self._session.fail(error)
            # These refuse only the results, and the end of the lease would cost an attempt.
            if is_temporary(error) and error.reason not in ("DISK_FULL", "RATE_LIMITED"):
                return
        try:
            await self._session.runtime.within(_MAX_WAIT, self._call(leave=True))
        except (DistlogError, asyncio.TimeoutError) as error:
            if self._is_renewed:
                _log.warning("%s: jobs could not be given back, and wait for the end of their lease: %r",
                             self._session.title, error)

    async def _await_sends(self) -> None:
        for job in self._ended:
            await job._await_sends(self._session.runtime, self._session.title)

    @property
    def _is_overdue(self) -> bool:
        return time.monotonic() - self._renewed_at > self._session.lease_seconds

    def _report_loss(self, jobs: list[Job], was_overdue: bool) -> None:
        cause: str = "it was cancelled"
        if was_overdue:
            cause = (f"its lease of {self._session.lease_seconds:g} s has ended without a renewal. Unless the servers were out "
                     "of reach, a handler has held the GIL or blocked the event loop: use `python -m distlog work --processes`")
        elif self._renewed_at + self._session.lease_seconds / 3 - self._taken_at > self._session.watchdog.limit_of(self.queue):
            cause += ", or has exceeded the processing limit"
        for job in jobs:
            if not job.is_cancelled:
                _log.warning("%s: the worker has lost %s: %s", self._session.title, name_of(job), cause)
                job._is_lost = True

    async def _count_send(self) -> bool:
        self._sends += 1
        return True

    async def _send(self, max_jobs: int, **fields: Any) -> None:
        was_overdue: bool = self._is_overdue
        while True:
            results: list[Any] = self._fitting_results()
            self._sends += 1
            try:
                response: Any = await self._call(results=results, max=min(max_jobs, self._max_jobs),
                                                 may_repeat=self._count_send, **fields)
                break
            except DistlogError as error:  # servers can have a lower limit than the default
                if error.reason != "MESSAGE_TOO_LARGE" or not (len(results) > 1 or results and results[0].outputs):
                    raise
                if len(results) > 1:
                    self._keep_first(len(results) // 2)
                else:
                    self._ended[0]._failure = {"error": text_of(f"an output was refused: {error}")}
        if response.notes:
            self._session.report(self.queue, response.notes, self._ended)
        if response.not_accepted and self._sends == 1:
            self._report_loss([job for job in self._ended if job.offset in response.not_accepted], was_overdue)
        self._sends = 0
        self._taken_at = self._renewed_at = time.monotonic()
        taken: Any = response.jobs
        self._receipt, self._ended, self._is_renewed = response.receipt, [], bool(taken)
        self._batches = [[Job(each, self.queue, self._session.encode) for each in taken]] if taken else []

    def _fitting_results(self) -> list[Any]:
        """The first results that fit in one request; at least one."""
        results: list[Any] = []
        count = size = 0
        for job in self._ended:
            result: Any = job._result()
            count, size = count + len(result.outputs), size + result.ByteSize()
            if results and (count > MAX_RECORDS or size > MAX_BYTES):
                self._keep_first(len(results))
                return results
            results.append(result)
        if len(results) == self._max_jobs and 2 * count < MAX_RECORDS and 2 * size < MAX_BYTES:
            self._max_jobs += 1
        return results

    def _keep_first(self, count: int) -> None:
        _log.warning("%s: only %d of a batch's %d results fit in a request, so the other jobs run again",
                     self._session.title, count, len(self._ended))
        self._ended, self._max_jobs = self._ended[:count], count

    def _call(self, wait: float = 0, **fields: Any) -> Coroutine[Any, Any, Any]:
        session: _Session = self._session
        return session.call("WorkQueue", queue=self.queue, wait=wait, worker=session.worker, instance=self._instance,
                            receipt=self._receipt, wait_ms=int(wait * 1000), lease_ms=round(session.lease_seconds * 1000),
                            **fields)
