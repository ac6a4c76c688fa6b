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
from collections.abc import AsyncGenerator, Iterator, Sequence
from contextlib import AsyncExitStack, aclosing
from typing import Any

import grpc

from . import forks
from .cluster import GET_SERVERS, Cluster, is_temporary
from .messages import message, method
from .pace import Pace
from .producing import Producer as Producer, Writer
from .settings import Settings
from .types import Cursor, DistlogError, OnLost, Record, Server, Start, Stop, bytes_of, message_of, record_of

_ConsumeRequest = message("log.v1.ConsumeRequest")
_START_OFFSET, _START_EARLIEST, _START_NEXT, _START_TIMESTAMP = 0, 1, 3, 4
_STOP_OFFSET, _READ_LINEARIZABLE = 2, 1
_SILENCE = 2.0  # seconds without a message after which a read goes to another server, on a fast network
_MAX_PRODUCE_CALLS = 64  # at the same time; each needs a producer id
_log = logging.getLogger("distlog")


class Client:
    """A client of one cluster. Goes on at another server when one fails. Can be shared by any number of tasks.

    `servers` is a list of host:port, separated by commas, or its parts; others are learned from them. What is not given
    comes from the environment (DISTLOG_SERVERS, DISTLOG_CA, DISTLOG_CERT and so on), or from the context that
    `distlog-client context use` has set. `server_name`: the name in the servers' certificates, if it is not their host.
    `timeout`: how long a request may fail, in seconds, before the application gets the error; 30 by default.
    """

    def __init__(self, servers: str | Sequence[str] = "", *, ca: str = "", cert: str = "", key: str = "",
                 token_file: str = "", server_name: str = "", log: str | None = None, timeout: float | None = None) -> None:
        forks.check_grpc()
        settings = Settings(SERVERS=servers if isinstance(servers, str) else ",".join(servers), CA=ca, CERT=cert, KEY=key,
                            TOKEN_FILE=token_file, SERVER_NAME=server_name, LOG=log or "")
        if log == "":
            _log.warning('`log` is empty, so the log "%s" is used', settings.log or "default")
        if timeout is not None:
            settings.timeout = timeout
        self._cluster = Cluster(settings)
        self._call = self._cluster.call
        self._read_pace = Pace(_SILENCE)
        self._open: set[Producer | CursorKeeper] = set()
        self._writers: asyncio.LifoQueue[Writer] = asyncio.LifoQueue()
        for _ in range(_MAX_PRODUCE_CALLS):
            self._writers.put_nowait(Writer(self._cluster))

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Sends what producers have collected, commits what consumers have processed, and closes the connections."""
        if forks.is_grpc_broken():  # all that is the parent's to do
            return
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
            async with aclosing(self._read(keeper or start, stop, key, on_lost)) as responses:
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

    async def _read(self, start: Start | CursorKeeper, stop: Stop, key: bytes, on_lost: OnLost) -> AsyncGenerator[Any, None]:
        """The responses of one read, heartbeats included, from as many servers as it takes."""
        if not (stop in (None, "end") or isinstance(stop, int)) or not (on_lost in ("fail", "skip") or callable(on_lost)):
            raise ValueError('`stop` must be an offset or "end", and `on_lost` "fail", "skip" or a function')
        request = _ConsumeRequest(start=_START_OFFSET, max_records=1000, key_filter=bytes_of(key),
                                  heartbeat_ms=500, on_truncated=int(on_lost != "fail"))
        if isinstance(start, CursorKeeper):
            request.offset, request.log_id = start.cursor.next_offset, start.cursor.log_id
        elif isinstance(start, int):
            request.offset = start
            # The id comes from the leader: another server may still have an earlier log of this name.
            if self._cluster.settings.log not in ("", "default"):
                request.log_id = (await self._position("earliest")).log_id
        else:
            _resume(request, await self._position(start))
        offset = request.offset
        if stop is not None:
            request.stop, request.stop_offset = _STOP_OFFSET, await self.offset("latest" if stop == "end" else stop)
        if stop == "end" and offset > request.stop_offset:
            raise DistlogError(grpc.StatusCode.OUT_OF_RANGE, "OFFSET_OUT_OF_RANGE", f"the log ends at offset {request.stop_offset}, before {offset}")
        heard, server, silence = time.monotonic(), "", self._read_pace.limit
        while True:
            server = await self._cluster.reader(failed=server)
            call = self._cluster.start(server, "/log.v1.Log/ConsumeStream", request)
            try:
                asked = time.monotonic()
                while (response := await asyncio.wait_for(call.read(), silence)) is not grpc.aio.EOF:
                    if response.records:
                        self._read_pace.took(min(time.monotonic() - asked, silence))
                    if response.records or response.next_offset >= response.end_offset:
                        silence = self._read_pace.limit
                    yield response
                    _resume(request, response)
                    heard = asked = time.monotonic()
                    if response.stalled:
                        break
                else:
                    return
                continue
            except grpc.aio.AioRpcError as error:
                failure = DistlogError.of(error, server)
            except (asyncio.TimeoutError, TimeoutError):
                failure = DistlogError(grpc.StatusCode.DEADLINE_EXCEEDED, "STREAM_STALLED", f"{server} sent nothing")
                rest = heard + self._cluster.settings.timeout - time.monotonic()
                silence = max(min(2 * silence, rest), _SILENCE)  # a large record may be on its way
            finally:
                call.cancel()
            if failure.reason == "POSITION_MISMATCH" and isinstance(start, CursorKeeper):
                start._failure = failure  # its offset means another record now
            # If retention has overtaken the read, the next request skips and counts what is lost.
            may_resume = is_temporary(failure) or failure.reason == "OFFSET_TRUNCATED" and on_lost != "fail"
            if not may_resume or time.monotonic() - heard > self._cluster.settings.timeout:
                raise failure
            await asyncio.sleep(0.05)

    async def offset(self, start: Start) -> int:
        """The offset that a start position means now."""
        return start if isinstance(start, int) else (await self._position(start)).next_offset

    async def _position(self, start: Start) -> Any:
        """The leader's response to a read from `start` that takes no records."""
        request = _ConsumeRequest(stop=_STOP_OFFSET, stop_offset=0, max_records=2)
        if start != "earliest":  # a server that is cut off from the others knows an old end of the log
            request.consistency = _READ_LINEARIZABLE
        if isinstance(start, datetime.datetime):
            request.start, request.start_timestamp_unix_nano = _START_TIMESTAMP, round(start.timestamp() * 1e6) * 1000
        elif start in ("earliest", "latest"):
            request.start = _START_EARLIEST if start == "earliest" else _START_NEXT
        else:
            raise ValueError(f'start is {start!r}, not an offset, a time, "earliest" or "latest"')
        return await self._call("/log.v1.Log/Consume", request)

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
                     allow_rewind: bool = False, metadata: str = "", history: int | None = None) -> Cursor:
        """Moves a cursor, or creates it. `consume` does this by itself.

        With `expected_revision`, it fails with REVISION_MISMATCH if somebody else has committed; 0 means: if it exists. Give it
        a unique `metadata`, too: by that, the server recognizes a request that is repeated because its response was lost.
        With the `history` of the response that was read, it fails with POSITION_MISMATCH if a restore has given that up.
        """
        path = "/log.v1.Cursors/CommitCursor"
        request = method(path)[0](name=name, next_offset=next_offset, allow_rewind=allow_rewind, metadata=metadata, history=history)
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


class CursorKeeper:
    """Commits the position of a consumer in the background, until another consumer takes over its cursor."""

    def __init__(self, client: Client, cursor: Cursor, owner: str, interval: float) -> None:
        self._client, self.cursor, self._owner = client, cursor, owner
        self.processed = cursor.next_offset
        # `processed` and its history: one value, because another thread sets it.
        self._reached: tuple[int, int | None] = (cursor.next_offset, None)
        self._tried = self._reached  # the same for the last commit, which may have got no response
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

    def passed(self, offset: int, history: int | None = None) -> None:
        """Notes that all records before `offset` are processed. Raises the error if the cursor cannot be moved any more."""
        if self._failure:
            raise self._failure
        self.processed, self._reached = offset, (offset, history)

    async def close(self) -> None:
        """Commits what is processed, and stops."""
        if forks.is_grpc_broken():
            return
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
            for offset, history in (self._tried, self._reached):
                if offset > self.cursor.next_offset:
                    self._tried = (offset, history)
                    self.cursor = await self._client.commit(
                        self.cursor.name, offset, expected_revision=self.cursor.revision, metadata=self._owner, history=history)


def records_in(response: Any, on_lost: OnLost, keeper: CursorKeeper | None = None) -> Iterator[Record]:
    """The records of a response. Each counts as processed when the caller asks for the next one."""
    if response.lost_records and callable(on_lost):
        on_lost(response.lost_records)
    elif response.lost_records:
        _log.warning("skipped records that were already deleted: %d", response.lost_records)
    for record in response.records:
        if keeper:
            keeper.passed(record.offset, response.history)
        yield record_of(record)
    if keeper:  # with a filter, this can be far beyond the last record
        keeper.passed(response.next_offset, response.history)


def _resume(request: Any, response: Any) -> None:
    """Makes a read continue after a response, in the same log, and only if no restore has replaced what it has read."""
    request.log_id = response.log_id
    if response.next_offset >= request.offset:
        request.offset, request.history = response.next_offset, response.history


def _cursor(answer: Any) -> Cursor:
    return Cursor(answer.name, answer.next_offset, answer.lag, answer.revision, answer.metadata, answer.lost, answer.log_id)
