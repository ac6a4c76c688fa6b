"""The loop around WorkQueue for one handler."""

from __future__ import annotations

import asyncio
import logging
import secrets
from typing import TYPE_CHECKING, Any

from ..cluster import is_temporary
from ..groups.ledger import MAX_BYTES, MAX_LOGS, MAX_RECORDS
from ..groups.turn import Turn
from ..groups.work import REFUSED_OUTPUT, name_of, naming, text_of
from ..types import DistlogError
from .job import Job

if TYPE_CHECKING:
    from .session import QueueSession

_MAX_WAIT: float = 10  # seconds; a leader that hangs is noticed after the wait
_log: logging.Logger = logging.getLogger("distlog")


class Lease:
    """One worker as the servers see it. It has the jobs of at most one response, and returns their results with its next request.

    Invariant: the receipt and the results change only with a response, so a request can be cancelled and repeated at any time.
    """

    def __init__(self, session: QueueSession) -> None:
        self._session: QueueSession = session
        self._instance: bytes = secrets.token_bytes(8)
        self._receipt: bytes = b""
        self._batches: list[list[Job]] = []  # that have not begun, the next one last
        self._ended: list[Job] = []  # whose results are not stored
        self._is_renewed: bool = False  # from a response with jobs until the next request
        self._fitted: int | None = None  # how many jobs to ask for, since the results of a batch have not fitted in a request
        self._must_expire: bool = False

    async def take(self, max_jobs: int) -> list[Job]:
        """Stores the results, and waits for the next jobs."""
        while not self._batches:
            self._is_renewed = False
            await self._send(max_jobs, wait=min(self._session.lease_seconds / 3, _MAX_WAIT))
        return self._batches.pop()

    def settle(self, turn: Turn) -> None:
        """Takes the outcomes of a turn. The jobs of a batch that has failed stay here, and run again in smaller ones."""
        jobs: list[Job] = [work for work in turn.works if isinstance(work, Job)]
        self._ended += (job for job in jobs if job._has_ended)
        if size := turn.narrowed_to:
            rest: list[Job] = [job._again() for job in jobs if not job._has_ended]
            self._batches += reversed([rest[start:start + size] for start in range(0, len(rest), size)])
            # Given back, a batch that hangs or ends its worker would do so for ever. After its lease, each job runs alone.
            self._must_expire = turn.is_abandoned or self._session.has_crashed

    async def keep(self) -> None:
        """Renews the lease while a handler has its jobs. Runs until it is cancelled."""
        while True:
            await asyncio.sleep(self._session.lease_seconds / 3)
            if self._is_renewed:
                receipt: bytes = self._receipt
                try:
                    has_ended: bool = (await self._call(extend=True)).lease_ended
                except DistlogError as error:  # the next request reports it, if it lasts
                    _log.warning("%s: a lease could not be renewed: %s", self._session.title, error)
                    continue
                if has_ended and self._is_renewed and receipt == self._receipt:
                    self._is_renewed, self._batches = False, []
                    _log.warning("%s: a handler has lost its jobs, so their results will be dropped", self._session.title)

    async def leave(self) -> None:
        """Stores the results, and gives back all other jobs, also those of a response that has not arrived."""
        if self._must_expire:
            return
        try:
            if self._ended:
                return await self._send(0, leave=True)
        except DistlogError as error:
            self._session.fail(error)
            if is_temporary(error):
                return
        try:
            await asyncio.wait_for(self._call(leave=True), _MAX_WAIT)
        except (DistlogError, asyncio.TimeoutError) as error:
            if self._is_renewed:
                _log.warning("%s: jobs could not be given back, and wait for the end of their lease: %r",
                             self._session.title, error)

    async def _send(self, max_jobs: int, **fields: Any) -> None:
        results: list[Any] = self._fitting_results()
        if len(results) < len(self._ended):
            self._fitted = len(results)
            _log.warning("%s: only %d of a batch's %d results fit in a request, so the other jobs run again",
                         self._session.title, len(results), len(self._ended))
            del self._ended[len(results):]
        elif self._fitted and results and 2 * sum(result.ByteSize() for result in results) < MAX_BYTES:
            self._fitted = min(self._fitted + 1, max_jobs)
        while True:
            try:
                response: Any = await self._call(results=results, max=min(max_jobs, self._fitted or max_jobs), **fields)
                break
            except DistlogError as error:
                self._refused(error)
                results = self._fitting_results()
        for note in response.notes:
            _log.warning("%s: %s", self._session.title, note)
        self._receipt, self._ended, self._is_renewed = response.receipt, [], bool(response.jobs)
        self._batches = [[self._session.job(each) for each in response.jobs]] if response.jobs else []

    def _fitting_results(self) -> list[Any]:
        """The first results that fit in one request; at least one."""
        results: list[Any] = []
        partitioners: dict[str, object] = {}  # a request has one for each log
        queues: set[str] = {log for job in self._ended if not job._failure for log in job._queues}
        count = size = 0
        for job in self._ended:
            result: Any = job._result(queues)
            count, size = count + len(result.outputs), size + result.ByteSize()
            agrees: bool = all([partitioners.setdefault(log, partitioner) == partitioner for log, partitioner in job._outputs])
            if results and (count > MAX_RECORDS or size > MAX_BYTES or len(partitioners) > MAX_LOGS or not agrees):
                break
            results.append(result)
        return results

    def _refused(self, error: DistlogError) -> None:
        """Searches for the job whose outputs are refused. Raises the error unless it is that job's own fault."""
        suspects: list[Job] = [job for job in self._ended if job._outputs and not job._failure]
        if is_temporary(error) or not suspects or error.metadata.get("log") == self._session.name and "NOT_FOUND" in error.reason:
            raise error
        if len(suspects) > 1:  # the other half runs again
            dropped: set[int] = {job.offset for job in suspects[len(suspects) // 2:]}
            self._ended = [job for job in self._ended if job.offset not in dropped]
        elif error.reason in REFUSED_OUTPUT:
            _log.warning("%s: an output of %s was refused: %s", self._session.title, name_of(suspects[0]), error)
            suspects[0]._failure = {"error": text_of(f"an output was refused: {error}")}
        else:
            self._ended = [job for job in self._ended if job is not suspects[0]]
            raise naming(error, self._session.title, suspects[0])

    async def _call(self, wait: float = 0, **fields: Any) -> Any:
        session: QueueSession = self._session
        return await session.call("WorkQueue", wait=wait, worker=session.worker, instance=self._instance, receipt=self._receipt,
                                  wait_ms=int(wait * 1000), lease_ms=round(session.lease_seconds * 1000), **fields)
