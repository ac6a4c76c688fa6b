"""Writes records exactly once, and gives each its true outcome."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import grpc

from . import forks
from .cluster import Cluster
from .futures import AsyncOffsetFuture
from .messages import message
from .types import DistlogError, Record

if TYPE_CHECKING:
    from .aio import Client

_ProduceRequest = message("log.v1.ProduceRequest")
_ProduceAllRequest = message("log.v1.ProduceAllRequest")
_MAX_BATCH_BYTES, _MAX_BATCH_RECORDS = 1 << 20, 10_000


class Writer:
    """Writes one request at a time, with a producer id and a sequence number, so that it can be repeated."""

    def __init__(self, cluster: Cluster, name: str = "") -> None:
        self._cluster, self._name = cluster, name
        self._identity: Any = None
        self._sequence = 0

    async def write(self, log: str, records: list[Any], expected_offset: int | None = None) -> int:
        request = _ProduceRequest(log=log, records=records, expected_offset=expected_offset)
        return int((await self._send("/log.v1.Log/Produce", request, [request])).offset)

    async def write_all(self, appends: list[dict[str, Any]]) -> list[int]:
        request = _ProduceAllRequest(requests=appends)
        return [each.offset for each in (await self._send("/log.v1.Log/ProduceAll", request, request.requests)).responses]

    async def _send(self, path: str, request: Any, appends: Any) -> Any:
        while True:
            if self._identity is None:
                if self._name:  # a new epoch could displace a later producer of this name
                    raise DistlogError(grpc.StatusCode.FAILED_PRECONDITION, "PRODUCER_UNKNOWN",
                                       f'the producer "{self._name}" has lost its id, and another may have replaced it')
                await self.identify()
            # The id is used again only if the outcome is known. Otherwise new records could be taken for a repetition.
            identity, self._identity = self._identity, None
            first = appends[0]
            first.producer_id, first.producer_epoch = identity.producer_id, identity.producer_epoch
            first.sequence = self._sequence
            try:
                response = await self._cluster.call(path, request)
            except DistlogError as error:
                is_refused = _is_fault_of_a_record(error) or error.reason.startswith(("OFFSET_MISMATCH", "LOG_"))
                if is_refused and not error.is_outcome_unknown:
                    self._identity = identity
                # The servers remember only the latest producers. They say so before they write anything.
                if error.reason != "PRODUCER_UNKNOWN" or error.is_outcome_unknown:
                    raise
                continue
            self._identity, self._sequence = identity, self._sequence + sum(len(each.records) for each in appends)
            return response

    async def identify(self) -> None:
        try:
            self._identity, self._sequence = await self._cluster.call("/log.v1.Producers/InitProducer", name=self._name), 0
        except DistlogError as error:
            error.is_outcome_unknown = False  # no record was sent
            raise


class Producer:
    """Collects records into batches. Each is in the log exactly once, whatever fails in between, and in order.

    A record that the servers refuse, for example for its size, fails alone. Any other failure stops the producer.
    """

    def __init__(self, client: Client, max_records: int, linger: float, log: str | None = None, name: str = "") -> None:
        if max_records < 1:
            raise ValueError("`max_records` must be 1 or more")
        self._client, self._max_records, self._linger = client, max_records, linger
        self._log, self._name, self._awaits_name = client._cluster.log(log), name, bool(name)
        self.on_end: Callable[[int], None] = lambda count: None  # called with the number of records that have an outcome
        self._waiting: list[tuple[Any, Any]] = []  # records without an outcome, each with the future for its offset
        self._settled = 0  # number of records with an outcome
        self._in_flight = 0  # how many of `_waiting` may have reached a server
        self._refusal: DistlogError | None = None  # the first one since the last flush
        self._arrived, self._ended = asyncio.Event(), asyncio.Event()
        self.failure: BaseException | None = None  # why records are no longer accepted
        self._is_closed = False
        self._process = os.getpid()
        self._work = asyncio.create_task(self._run())
        self._work.add_done_callback(self._work_ended)
        client._open.add(self)

    async def __aenter__(self) -> Producer:
        await self._wait(lambda: not self._awaits_name)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def send(self, record: Record | str | bytes) -> asyncio.Future[int]:
        """Adds a record. The result has its offset when it is on disk on a majority. Waits while too much is queued."""
        forks.check_owner(self._process)
        await self._wait(lambda: len(self._waiting) < 4 * self._max_records)
        self._check_running()
        future = AsyncOffsetFuture()
        self._add([(self._client._message(record), future)])
        return future

    async def flush(self) -> None:
        """Waits until all records sent so far are acknowledged. Raises the error if one is not."""
        forks.check_owner(self._process)
        goal = self._settled + len(self._waiting)
        await self._wait(lambda: self._settled >= goal)
        self._report()

    async def close(self) -> None:
        """Waits until all records are acknowledged. Raises the error if one is not."""
        forks.check_owner(self._process)
        self._is_closed = True
        self._arrived.set()
        try:
            await self._work
        finally:
            self._client._open.discard(self)
        self._report()

    def _report(self) -> None:
        refusal, self._refusal = self._refusal, None
        if error := self.failure or refusal:
            raise error

    def _check_running(self) -> None:
        if self.failure:
            raise _not_sent(self.failure)

    def _add(self, records: list[tuple[Any, Any]]) -> None:
        if self._is_closed:
            raise ValueError("the producer is closed")
        self._waiting += records
        self._arrived.set()
        if self.failure:
            self._fail(len(self._waiting), _not_sent(self.failure))

    async def _wait(self, holds: Callable[[], bool]) -> None:
        while not self.failure and not holds():
            self._ended.clear()
            await self._ended.wait()

    async def _run(self) -> None:
        writer = Writer(self._client._cluster, self._name)
        try:
            if self._name:
                await writer.identify()
                self._awaits_name = False
                self._ended.set()
            while self._waiting or not self._is_closed:
                if self._waiting:
                    await self._write(writer, self._next_batch())
                    continue
                self._arrived.clear()
                await self._arrived.wait()
                if len(self._waiting) < self._max_records and not self._is_closed:
                    await asyncio.sleep(self._linger)
        except Exception as error:
            self._stop(error)

    def _work_ended(self, work: asyncio.Task[None]) -> None:
        if work.cancelled():
            reason = "OUTCOME_UNKNOWN" if self._in_flight else "CANCELLED"
            self._stop(DistlogError(grpc.StatusCode.CANCELLED, reason, "the producer was cancelled"))

    def _next_batch(self) -> list[Any]:
        batch: list[Any] = []
        size = 0
        for record, _ in self._waiting[:min(self._max_records, _MAX_BATCH_RECORDS)]:
            size += record.ByteSize()
            if batch and size > _MAX_BATCH_BYTES:
                break
            batch.append(record)
        return batch

    async def _write(self, writer: Writer, batch: list[Any]) -> None:
        """Writes the first waiting records. A batch that is refused is halved, until the record at fault is alone."""
        self._in_flight = len(batch)
        try:
            first = await writer.write(self._log, batch)
        except DistlogError as error:
            if not _is_fault_of_a_record(error) or error.is_outcome_unknown and len(batch) > 1:
                raise
            if len(batch) == 1:
                self._refusal = self._refusal or error
                self._fail(1, error)
                return
        else:
            for offset, (_, future) in enumerate(self._waiting[:len(batch)], first):
                if not future.done():
                    future.set_result(offset)
            self._end(len(batch))
            return
        await self._write(writer, batch[:len(batch) // 2])
        await self._write(writer, batch[len(batch) // 2:])

    def _stop(self, error: Exception) -> None:
        self.failure = error
        self._fail(self._in_flight, error)
        self._fail(len(self._waiting), _not_sent(error))

    def _fail(self, count: int, error: Exception) -> None:
        for _, future in self._waiting[:count]:
            if not future.done():
                future.set_exception(error)
                future.exception()  # Marks it as seen: `close` raises the error, too.
        self._end(count)

    def _end(self, count: int) -> None:
        del self._waiting[:count]
        self._settled, self._in_flight = self._settled + count, 0
        self.on_end(count)
        self._ended.set()


def _is_fault_of_a_record(error: DistlogError) -> bool:
    # The message of INVALID_ARGUMENT begins with the field.
    return error.reason in ("RECORD_TOO_LARGE", "MESSAGE_TOO_LARGE") or str(error).startswith("INVALID_ARGUMENT: records[")


def _not_sent(cause: BaseException) -> DistlogError:
    """The error of the records that come after those which have stopped the producer."""
    error = DistlogError(grpc.StatusCode.FAILED_PRECONDITION, "PRODUCER_FAILED",
                         f"the record was not sent, because an earlier one has failed: {cause}",
                         {"cause": cause.reason if isinstance(cause, DistlogError) else type(cause).__name__})
    error.__cause__ = cause
    return error
