"""Writes records exactly once, and gives each its true outcome."""

from __future__ import annotations

import asyncio
import datetime
import functools
import itertools
import logging
import math
import os
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import closing, suppress
from typing import Any, Protocol

from .. import topics
from ..codes import StatusCode
from ..concurrency import forks
from ..concurrency.runtime import Condition, Poller
from ..reads import sends
from ..resolver.cluster import Cluster, in_doubt
from ..times import Seconds, seconds_of
from ..types import Acknowledgement, DistlogError, PartitionOffset, Record, acknowledgement_of, framed_size
from . import jobs
from .futures import AsyncOffsetFuture
from .jobs import Delay
from .pipeline import Pending, Pipeline
from .writers import Writer, is_fault_of_a_record

_MAX_BATCH_BYTES, _MAX_BATCH_RECORDS = 1 << 20, 10_000
_MAX_IN_FLIGHT = 64  # servers recognize only so many of a producer's latest requests
_MAX_KEYED_IN_FLIGHT: int = 32  # the same with a partitioner


class _Client(Protocol):
    @property
    def _cluster(self) -> Cluster: ...

    def _message(self, record: Record | str | bytes) -> Any: ...


class Producer:
    """Collects records into batches. Each is in the log exactly once, whatever fails in between, and in order.

    A record that the servers refuse, for example for its size, fails alone. Any other failure stops the producer.
    """

    def __init__(self, client: _Client, max_records: int, linger: Seconds, log: str | None = None, name: str = "",
                 max_in_flight: int = 5, partitioner: topics.Partitioner | None = None) -> None:
        most: int = _MAX_KEYED_IN_FLIGHT if partitioner else _MAX_IN_FLIGHT
        if not 1 <= max_in_flight <= most:
            raise ValueError(f"`max_in_flight` is {max_in_flight}, not 1 to {most}")
        if max_records < 1:
            raise ValueError("`max_records` must be 1 or more")
        sends.Sent.has_producers = True
        self._client, self._max_records, self._linger = client, max_records, seconds_of(linger)
        self._cluster: Cluster = client._cluster
        self._to, self._awaits_name = topics.destination(self._cluster.log(log), partitioner), bool(name)
        self._waiting: list[tuple[Any, Any]] = []  # records without an outcome, each with the future for its offset
        self._settled = 0  # number of records with an outcome
        self._batches: list[Pending] = []  # the first records of `_waiting`, divided as they are sent and repeated
        self._accepted_size = 63 << 10  # of the largest batch so far; servers take at least 64 KiB
        self._max_in_flight, self._max_waiting = max_in_flight, (max_in_flight + 3) * max_records
        self._refusal: DistlogError | None = None  # the first one since the last flush
        self._arrived, self._ended = Condition(self._cluster.runtime), Condition(self._cluster.runtime)
        self.failure: BaseException | None = None  # why records are no longer accepted
        self._is_closed = False
        self._process = self._cluster.runtime.process
        self._name: str = name
        self._anew: Callable[[], Producer] = functools.partial(
            Producer, client, max_records, 0, log, "", max_in_flight, partitioner)
        self._heirs: dict[Poller, Producer] = {}  # for other processes and event loops
        self._claiming: threading.RLock = threading.RLock()  # for event loops in several threads
        self._writer: Writer = Writer(self._cluster, name)
        self._may_stream: bool = False
        self._has_ids: bool = False  # whether any record has had one
        self._needs_calls: bool = False  # whether the log is known to be indexed, and so to refuse ids on a stream
        self._pipeline: Pipeline | None = None  # the latest
        self._work: asyncio.Future[None] | None = None  # runs only while there is something to do
        self._starts: int = 0
        self._owner: object = None  # a blocking producer, which the exit must find while this one has work
        if name:
            self._start()
        self._cluster.parts.add(self)

    async def __aenter__(self) -> Producer:
        await self._wait(lambda: not self._awaits_name)
        return self

    async def __aexit__(self, *_: object) -> None:
        if self._process == os.getpid():  # a child may leave its parent's `with`
            await self.close()

    async def send(self, record: Record | str | bytes, *, id: str | None = None, delay: Delay | None = None,
                   at: datetime.datetime | None = None) -> asyncio.Future[int]:
        """Adds a record. The result has its offset when it is on disk on a majority. Waits while too much is queued.

        `id`, `delay` and `at` are as in `Client.produce`. If the log cannot act on them, they stop the producer.
        """
        if len(self._waiting) >= self._max_waiting and not self._is_elsewhere:
            await self._wait(lambda: len(self._waiting) < self._max_waiting)
        if self._process == os.getpid():
            future: AsyncOffsetFuture = AsyncOffsetFuture()
            try:
                with self._claiming:
                    if not self._is_elsewhere:
                        self._check_running()
                        message: Any = self._message(record, id, delay, at)
                        if (loops := sends.current.get()) and not self._is_closed:
                            future._join(loops, self._cluster.settings.timeout)
                        self._add([(message, future)])
                        return future
            except BaseException:
                self._recover(future)
                with suppress(RuntimeError):  # `with` has released it, unless a signal handler has raised at its edge
                    self._claiming.release()
                raise
        if self._is_closed:
            raise ValueError("the producer is closed")
        poller: Poller = self._client._cluster.runtime.poller()
        heir: Producer = self._heirs.get(poller) or self._heirs.setdefault(poller, self._new_heir())
        try:
            await (sent := await heir.send(record, id=id, delay=delay, at=at))  # nobody has promised to close it
        except BaseException:
            self._heirs.pop(poller, None)
            raise
        return sent

    async def flush(self) -> None:
        """Waits until all records sent so far are acknowledged. Raises the error if one is not."""
        if self._is_elsewhere:  # `send` has waited
            return
        await self._drain()
        self._report()

    async def close(self) -> None:
        """Waits until all records are acknowledged. Raises the error if one is not."""
        self._is_closed = True
        if not self._is_elsewhere:
            await self._finish()
            self._report()

    async def _drain(self) -> None:
        goal: int = self._settled + len(self._waiting)
        await self._wait(lambda: self._settled >= goal)

    async def _finish(self) -> None:
        self._is_closed = True
        try:
            if self._work and not self._work.done():
                await self._work
            self._abort()
            if (pipeline := self._pipeline) and not self.failure:
                await self._arrived.until(lambda: pipeline.call.has_ended, self._cluster.call_pace.limit)
        finally:
            if self._pipeline:
                self._pipeline.call.close()
            self._cluster.parts.discard(self)

    @property
    def _is_elsewhere(self) -> bool:
        """Whether it belongs to another process, or is busy in another event loop."""
        work: asyncio.Future[None] | None = self._work
        return self._process != os.getpid() or (
            isinstance(work, asyncio.Task) and not work.done() and work.get_loop() is not asyncio.get_running_loop())

    def _new_heir(self) -> Producer:
        """An empty producer with its own id. With a name, it would fence this one."""
        if self._name:
            forks.check_owner(self._process)
            raise ValueError(f'the producer "{self._name}" is in use in another event loop')
        heir: Producer = self._anew()
        heir._is_closed = self._is_closed
        return heir

    def _message(self, record: Record | str | bytes, id: str | None, delay: Delay | None, at: datetime.datetime | None) -> Any:
        """For any thread. From the first record with one of these arguments on, requests say that the log must act on them."""
        message: Any = self._client._message(record)
        if id is not None or isinstance(record, Record) and record.headers and jobs.has_id(message):
            self._has_ids = True  # before `_to` changes, which another thread may be reading
        if jobs.add_headers([record], [message], id, delay, at) and not self._to["log"].endswith(jobs.SUFFIX):
            self._to = {"log": jobs.destination(self._to["log"].removesuffix(jobs.SUFFIX), self._to.get("partitioner"))}
        return message

    def _report(self) -> None:
        """For the application's thread or task, whose loops learn of their failed records by it."""
        refusal, self._refusal = self._refusal, None
        if error := self.failure or refusal:
            sends.note_reported(self)
            raise error

    def _check_running(self) -> None:
        if self.failure:
            raise _not_sent(self.failure)

    def _add(self, records: list[tuple[Any, Any]]) -> None:
        if self._is_closed:
            raise ValueError("the producer is closed")
        self._waiting += records
        if self.failure:
            self._fail(len(self._waiting), _not_sent(self.failure))
        elif self._work and not self._work.done():
            self._arrived.notify()
        else:
            self._start()

    def _recover(self, future: sends.Sent) -> None:
        """After a `send` has raised. If its record was added, it is sent. Otherwise no commit waits for it."""
        if all(each is not future for _, each in self._waiting):
            future._note_end()
        elif not self._is_closed:
            self._add([])

    async def _wait(self, holds: Callable[[], bool]) -> None:
        while not self.failure and not holds():
            await self._ended.wait()

    def _start(self) -> None:
        self._starts += 1
        self._work = self._cluster.runtime.spawn(self._run(self._starts))
        self._work.add_done_callback(self._work_ended)

    async def _run(self, start: int) -> None:
        if start != self._starts:  # `_start` was interrupted before it had noted this task
            return
        try:
            if self._awaits_name and not self.failure:
                await self._writer.identify(self._to["log"])
                self._awaits_name = False
                self._ended.notify()
            if 0 < len(self._waiting) < self._max_records and not self._is_closed:
                await self._cluster.runtime.sleep(self._linger)
            self._may_stream &= len(self._waiting) > self._max_records  # one batch needs no stream
            while self._waiting:
                if self._may_stream and self._fits_stream(self._batch(0)) and (
                        call := self._cluster.open_stream("/log.v1.Log/ProduceStream", self._arrived)):
                    with closing(Pipeline(self._cluster, call)) as self._pipeline:
                        await self._stream(self._writer, self._pipeline)
                if self._waiting:
                    self._may_stream = await self._write(self._writer) and self._max_in_flight > 1
        except Exception as error:
            self._stop(error)
        except asyncio.CancelledError:
            self._abort()
            raise
        except GeneratorExit:
            raise
        except BaseException as error:  # of a signal or a callback, so the batches may be half changed
            self._batches = [Pending([record for record, _ in self._waiting], doubts=1)]
            self._stop(DistlogError(StatusCode.ABORTED, "OUTCOME_UNKNOWN", f"the producer was interrupted by {error!r}"))
            raise

    def _work_ended(self, work: asyncio.Future[None]) -> None:
        if work.cancelled() and work is self._work:  # perhaps before its first step
            self._abort()

    def _abort(self) -> None:
        """Fails what the task has left undone."""
        if self.failure or not (self._waiting or self._awaits_name):
            return
        if self._waiting and not self._is_closed:  # nobody may be left to get the error
            logging.getLogger("distlog").error("a producer was cancelled, and %d records may not be written: "
                                               "close it before its event loop ends", len(self._waiting))
        reason = "OUTCOME_UNKNOWN" if self._in_doubt() else "CANCELLED"
        self._stop(DistlogError(StatusCode.CANCELLED, reason, "the producer was cancelled"))

    def _batch(self, place: int) -> Pending:
        """One of `_batches`, or a new one after the last."""
        if place == len(self._batches):
            records: list[Any] = []
            size, start = 0, _count(self._batches)
            for record, _ in self._waiting[start:start + min(self._max_records, _MAX_BATCH_RECORDS)]:
                more: int = framed_size(record)
                if records and size + more > _MAX_BATCH_BYTES:
                    break
                size += more
                records.append(record)
            self._batches.append(Pending(records, size))
        return self._batches[place]

    def _fits_stream(self, batch: Pending) -> bool:
        """A message above the servers' limit would end the stream, and leave its batches in doubt."""
        return batch.size is not None and batch.size <= self._accepted_size and not self._needs_calls

    async def _stream(self, writer: Writer, pipeline: Pipeline) -> None:
        """Pipelines batches until none is left, or the first one needs `_write`."""
        sent, next_partial = 0, 0.0
        while True:
            while (response := pipeline.take()) is not None:
                writer.advance(len(self._batches[0].records))
                self._acknowledge(acknowledgement_of(response))
                sent -= 1
            wait = math.inf
            while pipeline.is_healthy and sent < self._max_in_flight:
                ahead = _count(self._batches[:sent])
                rest, linger = len(self._waiting) - ahead, next_partial - time.monotonic()
                if sent and 0 < rest < self._max_records and linger > 0:
                    wait = linger
                    break
                if not rest or not self._fits_stream(batch := self._batch(sent)):
                    break
                pipeline.send(batch, writer.request(self._to, batch.records, ahead))
                sent += 1
                if len(batch.records) == rest:
                    next_partial = time.monotonic() + self._linger
            if not sent or pipeline.patience <= 0:
                return
            await self._arrived.wait(min(wait, pipeline.patience))

    async def _write(self, writer: Writer) -> bool:
        """Writes the first batch in a call of its own, which finds the leader and is repeated. False if it is refused."""
        batch = self._batch(0)
        batch.doubts += 1
        to: dict[str, Any] = self._to
        if self._has_ids and not any(map(jobs.is_job, batch.records)):  # an indexed log takes the suffix only with an id
            to = {**to, "log": to["log"].removesuffix(jobs.SUFFIX)}
        try:
            first = await writer.write(to, batch.records, is_in_doubt=batch.doubts > 1)
        except Exception as error:
            if not (isinstance(error, DistlogError) and error.is_outcome_unknown):
                batch.doubts -= 1
            if not (isinstance(error, DistlogError) and is_fault_of_a_record(error)) or self._in_doubt() > 1:
                raise
            self._narrow(writer, error)
            return False
        self._needs_calls |= first.ids_exist or batch.refusal in ("NOT_A_QUEUE", "INVALID_ARGUMENT")
        if first.ids_exist:
            self._renumber(writer)
            if not all(map(jobs.has_id, batch.records)):  # the other records are new, and were dropped too
                self._batches[:1] = _halves(batch.records)
                return False
        self._acknowledge(first)
        return True

    def _narrow(self, writer: Writer, refusal: DistlogError) -> None:
        """Halves the first batch, until the record at fault is alone."""
        self._renumber(writer)
        records = self._batches.pop(0).records
        if len(records) > 1:
            self._batches[:0] = _halves(records)
        else:
            self._refusal = self._refusal or refusal
            self._fail(1, refusal)

    def _renumber(self, writer: Writer) -> None:
        """After the first batch has used no sequence number, so that no later one can have been written."""
        for later in self._batches[1:]:
            if later.doubts:  # it may still arrive, with a sequence number that other records are about to get
                writer.drop_identity()
                later.doubts = 0

    def _acknowledge(self, first: Acknowledgement) -> None:
        batch = self._batches.pop(0)
        count, self._accepted_size = len(batch.records), max(self._accepted_size, batch.size or 0)
        places: list[PartitionOffset] = [PartitionOffset(-1)] * count if first < 0 else first.places
        for offset, (_, future) in zip(places or itertools.count(int(first)), self._waiting[:count], strict=False):
            if not future.done():
                future.set_result(offset)
            if future._sends:
                future._note_end()
        self._end(count)

    def _in_doubt(self) -> int:
        """How many of `_waiting` may be in the log. Servers write no batch before the one that precedes it."""
        return _count(itertools.takewhile(lambda batch: batch.doubts, self._batches))

    def _stop(self, error: Exception) -> None:
        count = self._in_doubt()
        if count and not (isinstance(error, DistlogError) and error.is_outcome_unknown):
            error = in_doubt(error)
        self.failure = error
        self._fail(count or _count(self._batches[:1]), error)
        self._batches.clear()
        self._fail(len(self._waiting), _not_sent(error))

    def _fail(self, count: int, error: Exception) -> None:
        for _, future in self._waiting[:count]:
            future._note_failure(error, self)
            if not future.done():
                future._fail(error)
            future._note_end()
        self._end(count)

    def _end(self, count: int) -> None:
        del self._waiting[:count]
        self._settled += count
        self._ended.notify()


def _halves(records: list[Any]) -> tuple[Pending, Pending]:
    return Pending(records[:len(records) // 2]), Pending(records[len(records) // 2:])


def _count(batches: Iterable[Pending]) -> int:
    return sum(len(batch.records) for batch in batches)


def _not_sent(cause: BaseException) -> DistlogError:
    """The error of the records that come after those which have stopped the producer."""
    error = DistlogError(StatusCode.FAILED_PRECONDITION, "PRODUCER_FAILED",
                         f"the record was not written, because an earlier one has failed: {cause}",
                         {"cause": cause.reason if isinstance(cause, DistlogError) else type(cause).__name__})
    error.__cause__ = cause
    return error
