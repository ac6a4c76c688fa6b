"""The client for asyncio.

    async with distlog.aio.Client("a:8400,b:8400", ca="ca.pem", cert="me.pem", key="me-key.pem") as client:
        await client.produce("hello")
        async for record in client.consume(cursor="billing"):
            print(record.offset, record.value)
"""

from __future__ import annotations

import asyncio
import datetime
import logging
import os
import secrets
import socket
import time
from collections.abc import AsyncGenerator, Callable, Iterator, Sequence
from contextlib import AsyncExitStack, aclosing
from typing import Any

import grpc

from .cluster import GET_SERVERS, Cluster, is_temporary
from .messages import message, method
from .settings import Settings
from .types import Cursor, DistlogError, OnLost, Record, Server, Start, Stop, bytes_of, message_of, record_of

_ProduceRequest, _ConsumeRequest = message("log.v1.ProduceRequest"), message("log.v1.ConsumeRequest")
_START_OFFSET, _START_EARLIEST, _START_NEXT, _START_TIMESTAMP = 0, 1, 3, 4
_STOP_OFFSET, _READ_LINEARIZABLE = 2, 1
_SILENCE = 2.0  # seconds without a message after which a read goes to another server
_MAX_PRODUCE_CALLS = 64  # at the same time; each needs a producer id
_MAX_BATCH_BYTES = 1 << 20
_log = logging.getLogger("distlog")


class Client:
    """A client of one cluster. Goes on at another server when one fails. Can be shared by any number of tasks.

    `servers` is a list of host:port, separated by commas, or its parts; others are learned from them. What is not given
    comes from the environment (DISTLOG_SERVERS, DISTLOG_CA, DISTLOG_CERT and so on), or from the context that
    `distlog-client context use` has set. `server_name`: the name in the servers' certificates, if it is not their host.
    `timeout`: how long a request may fail, in seconds, before the application gets the error; 30 by default.
    """

    def __init__(self, servers: str | Sequence[str] = "", *, ca: str = "", cert: str = "", key: str = "",
                 token_file: str = "", server_name: str = "", log: str = "", timeout: float | None = None) -> None:
        settings = Settings(SERVERS=servers if isinstance(servers, str) else ",".join(servers), CA=ca, CERT=cert, KEY=key,
                            TOKEN_FILE=token_file, SERVER_NAME=server_name, LOG=log)
        if timeout is not None:
            settings.timeout = timeout
        self._cluster = Cluster(settings)
        self._call = self._cluster.call
        self._open: set[Producer | CursorKeeper] = set()
        self._writers: asyncio.LifoQueue[_Writer] = asyncio.LifoQueue()
        for _ in range(_MAX_PRODUCE_CALLS):
            self._writers.put_nowait(_Writer(self._cluster))

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Sends what producers have collected, commits what consumers have processed, and closes the connections."""
        async with AsyncExitStack() as closing:
            closing.push_async_callback(self._cluster.close)
            for part in self._open:
                closing.push_async_callback(part.close)

    # Records

    async def produce(self, *records: Record | str | bytes) -> int:
        """Appends records, all or none, and returns the offset of the first one. They are on disk on a majority then.

        They are written once, even if servers fail meanwhile. If an error has `is_outcome_unknown`, they may be in the log.
        """
        messages = [message_of(record) for record in records]
        writer = await self._writers.get()
        try:
            return await writer.write(messages)
        finally:
            self._writers.put_nowait(writer)

    def producer(self, *, max_records: int = 1000, linger: float = 0.005) -> Producer:
        """Creates a producer for many records, each of which is in the log exactly once."""
        return Producer(self, max_records, linger)

    async def consume(self, start: Start = "earliest", *, cursor: str = "", stop: Stop = None,
                      key: bytes = b"", on_lost: OnLost = "fail", commit_every: float = 1.0) -> AsyncGenerator[Record, None]:
        """Reads records in order, then waits for new ones.

        With `cursor`, the cluster remembers which records are processed: those for which the loop has asked for the next
        one. The next consumer with that cursor continues there; `start` applies only if the cursor is new. The position is
        committed every `commit_every` seconds. `stop`: "end", or the offset before which to stop. `on_lost`: "skip" goes on if
        the next records are already deleted, and logs a warning; a function gets their number instead.
        """
        keeper = await CursorKeeper.open(self, cursor, start, commit_every) if cursor else None
        try:
            async with aclosing(self._read(keeper.cursor if keeper else start, stop, key, on_lost)) as responses:
                async for response in responses:
                    for record in records_in(response, on_lost, keeper):
                        yield record
        finally:
            if keeper:
                await keeper.close()

    async def batches(self, start: Start = "earliest", *, stop: Stop = None, key: bytes = b"",
                      on_lost: OnLost = "fail") -> AsyncGenerator[list[Record], None]:
        """Like `consume`, but returns the records in lists, which is faster."""
        async with aclosing(self._read(start, stop, key, on_lost)) as responses:
            async for response in responses:
                if batch := list(records_in(response, on_lost)):
                    yield batch

    async def _read(self, start: Start | Cursor, stop: Stop, key: bytes, on_lost: OnLost) -> AsyncGenerator[Any, None]:
        """The responses of one read, heartbeats included, from as many servers as it takes."""
        if not (stop in (None, "end") or isinstance(stop, int)) or not (on_lost in ("fail", "skip") or callable(on_lost)):
            raise ValueError('`stop` must be an offset or "end", and `on_lost` "fail", "skip" or a function')
        offset, log_id = (start.next_offset, start.log_id) if isinstance(start, Cursor) else (await self.offset(start), 0)
        request = _ConsumeRequest(start=_START_OFFSET, offset=offset, log_id=log_id, max_records=1000, key_filter=bytes_of(key),
                                  heartbeat_ms=500, on_truncated=int(on_lost != "fail"))
        if stop is not None:
            request.stop, request.stop_offset = _STOP_OFFSET, await self.offset("latest" if stop == "end" else stop)
        if stop == "end" and offset > request.stop_offset:
            raise DistlogError(grpc.StatusCode.OUT_OF_RANGE, "OFFSET_OUT_OF_RANGE", f"the log ends at offset {request.stop_offset}, before {offset}")
        heard, server = time.monotonic(), ""
        while True:
            server = await self._cluster.reader(failed=server)
            call = self._cluster.start(server, "/log.v1.Log/ConsumeStream", request)
            try:
                while (response := await asyncio.wait_for(call.read(), _SILENCE)) is not grpc.aio.EOF:
                    yield response
                    request.offset, request.log_id = max(request.offset, response.next_offset), response.log_id
                    heard = time.monotonic()
                    if response.stalled:
                        break
                else:
                    return
                continue
            except grpc.aio.AioRpcError as error:
                failure = DistlogError.of(error, server)
            except (asyncio.TimeoutError, TimeoutError):
                failure = DistlogError(grpc.StatusCode.DEADLINE_EXCEEDED, "STREAM_STALLED", f"{server} sent nothing")
            finally:
                call.cancel()
            # If retention has overtaken the read, the next request skips and counts what is lost.
            may_resume = is_temporary(failure) or failure.reason == "OFFSET_TRUNCATED" and on_lost != "fail"
            if not may_resume or time.monotonic() - heard > self._cluster.settings.timeout:
                raise failure
            await asyncio.sleep(0.05)

    async def offset(self, start: Start) -> int:
        """The offset that a start position means now."""
        if isinstance(start, int):
            return start
        request = _ConsumeRequest(stop=_STOP_OFFSET, stop_offset=0, max_records=2)
        if start != "earliest":  # a server that is cut off from the others knows an old end of the log
            request.consistency = _READ_LINEARIZABLE
        if isinstance(start, datetime.datetime):
            request.start, request.start_timestamp_unix_nano = _START_TIMESTAMP, round(start.timestamp() * 1e6) * 1000
        elif start in ("earliest", "latest"):
            request.start = _START_EARLIEST if start == "earliest" else _START_NEXT
        else:
            raise ValueError(f'start is {start!r}, not an offset, a time, "earliest" or "latest"')
        return (await self._call("/log.v1.Log/Consume", request)).next_offset

    # Cursors and servers

    async def cursor(self, name: str) -> Cursor | None:
        """The newest committed state of a cursor; None if there is none."""
        try:
            return _cursor(await self._call("/log.v1.Cursors/GetCursor", name=name))
        except DistlogError as error:
            if error.reason == "CURSOR_NOT_FOUND":
                return None
            raise

    async def commit(self, name: str, next_offset: int, *, expected_revision: int | None = None,
                     allow_rewind: bool = False, metadata: str = "") -> Cursor:
        """Moves a cursor, or creates it. `consume` does this by itself.

        With `expected_revision`, it fails with REVISION_MISMATCH if somebody else has committed; 0 means: if it exists. Give it
        a unique `metadata`, too: by that, the server recognizes a request that is repeated because its response was lost.
        """
        path = "/log.v1.Cursors/CommitCursor"
        request = method(path)[0](name=name, next_offset=next_offset, allow_rewind=allow_rewind, metadata=metadata)
        if expected_revision is not None:
            request.expected_revision = expected_revision
        return _cursor(await self._call(path, request, repeats=not allow_rewind if expected_revision is None else metadata != ""))

    async def cursors(self, prefix: str = "") -> list[Cursor]:
        """The cursors whose names start with `prefix`."""
        found: list[Cursor] = []
        while True:
            page = await self._call("/log.v1.Cursors/ListCursors", prefix=prefix, after=found[-1].name if found else "")
            found += map(_cursor, page.cursors)
            if not page.more:
                return found

    async def delete_cursor(self, name: str) -> None:
        await self._call("/log.v1.Cursors/DeleteCursor", name=name, repeats=False)

    async def servers(self) -> list[Server]:
        """The servers of the cluster."""
        response = await self._call(GET_SERVERS, include_learners=True)
        return [Server(server.id, server.rpc_addr, server.is_leader, server.role == 1, server.reachable)
                for server in response.servers]


class _Writer:
    """Writes one request at a time, with a producer id and a sequence number, so that it can be repeated."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._identity: Any = None
        self._sequence = 0

    async def write(self, records: list[Any]) -> int:
        while True:
            # The id is used again only after a success. Otherwise new records could be taken for a repetition.
            identity, self._identity = self._identity, None
            if identity is None:
                identity, self._sequence = await self._identify(), 0
            request = _ProduceRequest(records=records, producer_id=identity.producer_id,
                                      producer_epoch=identity.producer_epoch, sequence=self._sequence)
            try:
                offset = (await self._cluster.call("/log.v1.Log/Produce", request)).offset
            except DistlogError as error:
                # The servers remember only the latest producers. They say so before they write anything.
                if error.reason != "PRODUCER_UNKNOWN" or error.is_outcome_unknown:
                    raise
                continue
            self._identity, self._sequence = identity, self._sequence + len(records)
            return offset

    async def _identify(self) -> Any:
        try:
            return await self._cluster.call("/log.v1.Producers/InitProducer")
        except DistlogError as error:
            error.is_outcome_unknown = False  # no record was sent
            raise


class Producer:
    """Collects records into batches. Each is in the log exactly once, whatever fails in between, and in order."""

    def __init__(self, client: Client, max_records: int, linger: float) -> None:
        if max_records < 1:
            raise ValueError("`max_records` must be 1 or more")
        self._client, self._max_records, self._linger = client, max_records, linger
        self.on_end: Callable[[int], None] = lambda count: None  # called with the number of records that have an outcome
        self._waiting: list[tuple[Any, Any]] = []  # records without an outcome, each with the future for its offset
        self._written = 0
        self._arrived, self._ended = asyncio.Event(), asyncio.Event()
        self.failure: BaseException | None = None  # why records are no longer accepted
        self._is_closed = False
        self._work = asyncio.create_task(self._run())
        client._open.add(self)

    async def __aenter__(self) -> Producer:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def send(self, record: Record | str | bytes) -> asyncio.Future[int]:
        """Adds a record. The result has its offset when it is on disk on a majority. Waits while too much is queued."""
        await self._wait(lambda: len(self._waiting) < 4 * self._max_records)
        future: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._add([(message_of(record), future)])
        return future

    async def flush(self) -> None:
        """Waits until all records sent so far are acknowledged. Raises the error if one is not."""
        goal = self._written + len(self._waiting)
        await self._wait(lambda: self._written >= goal)

    async def close(self) -> None:
        """Waits until all records are acknowledged. Raises the error if one is not."""
        self._is_closed = True
        self._arrived.set()
        try:
            await self._work
        finally:
            self._client._open.discard(self)

    def _add(self, records: list[tuple[Any, Any]]) -> None:
        if self._is_closed:
            raise ValueError("the producer is closed")
        self._waiting += records
        self._arrived.set()
        if self.failure:
            self._fail(self.failure)

    async def _wait(self, holds: Callable[[], bool]) -> None:
        while not self.failure and not holds():
            self._ended.clear()
            await self._ended.wait()
        if self.failure:
            raise self.failure

    async def _run(self) -> None:
        writer = _Writer(self._client._cluster)
        try:
            while self._waiting or not self._is_closed:
                if self._waiting:
                    await self._write_batch(writer)
                    continue
                self._arrived.clear()
                await self._arrived.wait()
                if len(self._waiting) < self._max_records and not self._is_closed:
                    await asyncio.sleep(self._linger)
        except BaseException as error:
            self._fail(error)
            raise

    async def _write_batch(self, writer: _Writer) -> None:
        batch, size = [], 0
        for record, _ in self._waiting[:self._max_records]:
            size += record.ByteSize()
            if batch and size > _MAX_BATCH_BYTES:
                break
            batch.append(record)
        first = await writer.write(batch)
        for offset, (_, future) in enumerate(self._waiting[:len(batch)], first):
            if not future.done():
                future.set_result(offset)
        self._written += len(batch)
        self._end(len(batch))

    def _fail(self, error: BaseException) -> None:
        self.failure = error
        for _, future in self._waiting:
            if not future.done():
                future.set_exception(error)
                future.exception()  # Marks it as seen: `close` raises the error, too.
        self._end(len(self._waiting))

    def _end(self, count: int) -> None:
        del self._waiting[:count]
        self.on_end(count)
        self._ended.set()


class CursorKeeper:
    """Commits the position of a consumer in the background, until another consumer takes over its cursor."""

    def __init__(self, client: Client, cursor: Cursor, owner: str, interval: float) -> None:
        self._client, self.cursor, self._owner = client, cursor, owner
        self.processed = cursor.next_offset
        self._tried = 0  # the offset of the last commit, which may have got no response
        self._failure: Exception | None = None
        self._lock = asyncio.Lock()
        self._work = asyncio.create_task(self._run(interval))
        client._open.add(self)

    @classmethod
    async def open(cls, client: Client, name: str, start: Start, interval: float) -> CursorKeeper:
        # A loop that was left with `break` closes its keeper only when Python finalizes the generator.
        for earlier in list(client._open):
            if isinstance(earlier, CursorKeeper) and earlier.cursor.name == name:
                await earlier._try_commit()
        # Says who has committed. The random part makes it an idempotency key.
        owner = f"{socket.gethostname()} process {os.getpid()} {secrets.token_hex(8)}"
        # Stored before the first record is read: a start such as "latest" would mean a later offset after a crash.
        cursor = await client.cursor(name) or await client.commit(
            name, await client.offset(start), expected_revision=0, metadata=owner)
        return cls(client, cursor, owner, interval)

    def passed(self, offset: int) -> None:
        """Notes that all records before `offset` are processed. Raises the error if the cursor cannot be moved any more."""
        if self._failure:
            raise self._failure
        self.processed = offset

    async def close(self) -> None:
        """Commits what is processed, and stops."""
        self._work.cancel()
        try:
            if self in self._client._open:
                await self._commit()
        finally:
            self._client._open.discard(self)

    async def _run(self, interval: float) -> None:
        while not self._failure:
            await asyncio.sleep(interval)
            await self._try_commit()

    async def _try_commit(self) -> None:
        try:
            await self._commit()
        except Exception as error:
            if not (isinstance(error, DistlogError) and is_temporary(error)):
                self._failure = error

    async def _commit(self) -> None:
        async with self._lock:
            if self._failure:
                raise self._failure
            # A commit without a response is repeated first, to learn the revision.
            for offset in (self._tried, self.processed):
                if offset > self.cursor.next_offset:
                    self._tried = offset
                    self.cursor = await self._client.commit(
                        self.cursor.name, offset, expected_revision=self.cursor.revision, metadata=self._owner)


def records_in(response: Any, on_lost: OnLost, keeper: CursorKeeper | None = None) -> Iterator[Record]:
    """The records of a response. Each counts as processed when the caller asks for the next one."""
    if response.lost_records and callable(on_lost):
        on_lost(response.lost_records)
    elif response.lost_records:
        _log.warning("skipped records that were already deleted: %d", response.lost_records)
    for record in response.records:
        if keeper:
            keeper.passed(record.offset)
        yield record_of(record)
    if keeper:  # with a filter, this can be far beyond the last record
        keeper.passed(response.next_offset)


def _cursor(answer: Any) -> Cursor:
    return Cursor(answer.name, answer.next_offset, answer.lag, answer.revision, answer.metadata, answer.lost, answer.log_id)
