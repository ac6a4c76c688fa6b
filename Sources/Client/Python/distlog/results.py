"""Keeps the results of tasks in a log, by their ids, and waits for them. The adapters for Celery and Django share it."""

from __future__ import annotations

import asyncio
import logging
import math
import time
import zlib
from collections import deque
from collections.abc import Callable, Collection, Generator, Sequence
from contextlib import aclosing, closing, suppress
from typing import Any

from . import adapters
from .admin.logs import LogInfo, LogOptions
from .client import Client
from .concurrency.runtime import Condition
from .reads.reading import Read, locate
from .resolver.cluster import Cluster, is_temporary
from .types import Acknowledgement, DistlogError, Record, record_of

_COMPRESS_FROM: int = 16 << 10  # bytes
_ENCODING: str = "content-encoding"  # a header
_LIFETIME: str = "max-age"  # a header, in seconds
_MAX_KEYS: int = 256  # of one read
_MAX_LOOKUPS: int = 32  # at the same time, for one call
_RESTART_PAUSE: float = 0.1  # seconds

_log: logging.Logger = logging.getLogger("distlog")


class ResultTooLarge(ValueError):
    """A value does not fit into a record, even when it is compressed."""


class RetentionTooShort(ValueError):
    """The log would delete values before they expire, and this client may not change that."""


class ResultStore:
    """Values by key in the indexed, compacted log `log`, which is created on demand. For any thread, and for forked children.

    A value is gone `expires` seconds after it was set, or never with None. Its record states that lifetime, so all readers
    agree on it. The log's retention frees the space later.
    """

    def __init__(self, client: Client, log: str, expires: float | None, *, compact: bool = True) -> None:
        self.client: Client = client
        self.log: str = log
        self._expires: float | None = expires or None
        self._compact: bool = compact
        self._max_bytes: int = 0  # of a record; 0 until the log was seen

    def check(self, creates: bool = True) -> None:
        """For the start of a worker. Raises RetentionTooShort. All other errors come again when a value is set."""
        with suppress(DistlogError):
            if creates or self.client.describe_log(self.log):
                self._prepare(is_start=True)

    def set(self, key: str, value: bytes, expires: float | None = None) -> None:
        """`expires`: a shorter lifetime than the store's."""
        self.append(self.record(key, value, expires))

    def get(self, key: str) -> bytes | None:
        """Sees every acknowledged `set` and `delete`."""
        return _value_of(self.latest(key))

    def get_many(self, keys: Sequence[str]) -> list[bytes | None]:
        return list(map(_value_of, self.client._reactor.run(self._look_up(keys))))

    def delete(self, key: str) -> None:
        self.append(Record.tombstone(key))

    def wait(self, key: str, timeout: float | None = None, is_final: Callable[[bytes], object] = lambda _: True) -> bytes:
        """The key's value, as soon as it has one that `is_final`. Raises TimeoutError."""
        with closing(self.watch([key], timeout)) as changes:
            return next(change[1] for change in changes if change and is_final(change[1]))

    def watch(self, keys: Collection[str], timeout: float | None = None,
              tick: float = math.inf) -> Generator[tuple[str, bytes] | None, None, None]:
        """Yields keys with their present values, then with each new one, and None after `tick` seconds without one.

        It outlasts outages, after which it repeats the present values. It ends only with TimeoutError, after `timeout` seconds.
        """
        deadline: float = time.monotonic() + (math.inf if timeout is None else timeout)
        while True:
            watch: _Watch | None = None
            try:
                watch = self.client._reactor.run(self._begin(keys))
                while True:
                    while watch.records:
                        if (value := _value_of(record := watch.records.popleft())) is not None:
                            yield record.key.decode(), value
                    if (rest := deadline - time.monotonic()) <= 0:
                        raise TimeoutError(f"no result has arrived within {timeout:g} s")
                    if not self.client._reactor.run(watch.wait(min(rest, tick))):
                        yield None
            except DistlogError as error:
                if error.reason == "LOG_NOT_FOUND":
                    self._prepare()
                elif not (is_temporary(error) or error.reason == "OFFSET_TRUNCATED"):
                    raise
                elif time.monotonic() >= deadline:
                    raise TimeoutError(f"no result has arrived within {timeout:g} s: {error}") from error
                else:
                    yield None
                    time.sleep(_RESTART_PAUSE)
            finally:
                if watch:
                    watch.close()

    # Records

    def record(self, key: str, value: bytes, expires: float | None = None) -> Record:
        """What `set` would append. Raises ResultTooLarge."""
        lifetime: float | None = expires or self._expires
        headers: list[tuple[str, bytes]] = [(_LIFETIME, b"%r" % lifetime)] if lifetime else []
        if len(value) >= _COMPRESS_FROM:
            value = zlib.compress(value)
            headers.append((_ENCODING, b"deflate"))
            size: int = len(value) + len(key) + sum(len(name) + len(text) for name, text in headers)
            if size > self._max_bytes and size > self._prepare().max_record_bytes:
                raise ResultTooLarge(f'the result has {size:,} bytes when compressed, and a record of the log "{self.log}" '
                                     f"at most {self._max_bytes:,} (`logs.maxRecordBytes`)")
        return Record(value, key.encode(), headers)

    def append(self, *records: Record) -> Acknowledgement:
        """All or none."""
        if not self._max_bytes:
            self._prepare()
        try:
            written: Acknowledgement = self.client.produce(*records, log=self.log)
        except DistlogError as error:
            if error.reason != "LOG_NOT_FOUND":
                raise
            self._prepare()
            written = self.client.produce(*records, log=self.log)
        if written == 0:
            options: LogOptions = {"compact": self._compact, "index": True, "retention_seconds": self._expires}
            self.client._reactor.run(adapters.restore_settings(self.client._client, self.log, options))
        return written

    def latest(self, key: str) -> Record | None:
        return self.client._reactor.run(self._latest(key))

    def end(self) -> int:
        """The offset of the next record."""
        return self._prepare().offsets.stop

    async def _latest(self, key: str) -> Record | None:
        try:
            return await self.client._client.latest(key, log=self.log)
        except DistlogError as error:
            if error.reason != "LOG_NOT_FOUND":
                raise
            return None

    async def _look_up(self, keys: Sequence[str]) -> list[Record | None]:
        found: list[Record | None] = [None] * len(keys)
        open_keys: enumerate[str] = enumerate(keys)

        async def work() -> None:
            for place, key in open_keys:
                found[place] = await self._latest(key)
        tasks: list[asyncio.Future[None]] = [self.client._reactor.spawn(work(), ends_with_call=True)
                                             for _ in range(min(len(keys), _MAX_LOOKUPS))]
        await self.client._reactor.wait(tasks)
        if errors := [error for task in tasks if (error := task.exception())]:
            raise errors[0]
        return found

    async def _begin(self, keys: Collection[str]) -> _Watch:
        cluster: Cluster = self.client._client._cluster
        end: Any = await locate(cluster, self.log, "latest")
        return _Watch(cluster, self.log, keys, end, [record for record in await self._look_up(list(keys)) if record])

    def _prepare(self, is_start: bool = False) -> LogInfo:
        """Creates the log if it is missing, and makes it keep records for as long as this store needs them."""
        try:
            info: LogInfo = self.client.describe_log(self.log)
        except DistlogError as error:
            if error.reason != "LOG_NOT_FOUND":
                raise
            info = self._create()
        if not self._max_bytes and (info.retention_seconds or math.inf) < (self._expires or math.inf):
            try:
                self.client.update_log(self.log, retention_seconds=self._expires)
            except DistlogError as error:
                if error.reason != "ACL_DENIED":
                    raise
                age: str = f"{math.ceil(self._expires)}s" if self._expires else "none"
                problem: str = (f'the log "{self.log}" deletes results after {info.retention_seconds:g} s, before they expire; '
                                f"an administrator can run `distlog-client log set {self.log} --retention-age {age}`")
                if is_start:
                    raise RetentionTooShort(problem) from None
                _log.warning("%s", problem)  # a task has run already, and a short-lived result is better than none
        self._max_bytes = info.max_record_bytes
        return info

    def _create(self) -> LogInfo:
        try:
            return self.client.create_log(self.log, if_not_exists=True, compact=self._compact, index=True,
                                          retention_seconds=self._expires)
        except DistlogError as error:
            if error.reason != "LOG_EXISTS":
                raise
            return self.client.describe_log(self.log)


def _value_of(record: Record | None) -> bytes | None:
    if record is None or record.is_tombstone:
        return None
    headers: dict[str, bytes] = dict(record.headers)
    if record.timestamp / 1e9 + float(headers.get(_LIFETIME, math.inf)) <= time.time():
        return None
    return zlib.decompress(record.value) if _ENCODING in headers else record.value


class _Watch:
    """The records of some keys that one caller has yet to see. Each key's come in the order of their offsets.

    It notes the log's end, and then looks the keys up. Only if the caller has to wait does it follow them from that end, so no
    record falls in between. The servers send it no others.
    """

    def __init__(self, cluster: Cluster, log: str, keys: Collection[str], end: Any, found: list[Record]) -> None:
        self.records: deque[Record] = deque(found)
        self._cluster: Cluster = cluster
        self._changed: Condition = Condition(cluster.runtime)
        self._looked_up: dict[bytes, int] = {record.key: record.offset for record in found}
        self._failure: Exception | None = None
        self._tasks: list[asyncio.Future[None]] = []
        unique: list[str] = list(dict.fromkeys(keys))
        self._reads: list[Read] = [Read(cluster, end.next_offset, None, None, "fail", "", log, end.log_id,
                                        keys=unique[first:first + _MAX_KEYS]) for first in range(0, len(unique), _MAX_KEYS)]

    async def wait(self, timeout: float) -> bool:
        """Returns whether there are records. Raises the error that has ended a read."""
        while self._reads:
            self._tasks.append(self._cluster.runtime.spawn(self._follow(self._reads.pop())))
        await self._changed.until(lambda: self.records or self._failure, timeout)
        if self._failure and not self.records:
            raise self._failure
        return bool(self.records)

    def close(self) -> None:
        """Does not wait, since the cycle collector may end a generator in any thread."""
        for task in self._tasks:
            self._cluster.runtime.poller().post(task.cancel)

    async def _follow(self, read: Read) -> None:
        try:
            async with aclosing(read.responses(await read.request())) as responses:
                async for response in responses:
                    self.records += [record_of(record) for record in response.records
                                     if record.offset > self._looked_up.get(record.key, -1)]
                    if self.records:
                        self._changed.notify()
        except Exception as error:
            self._failure = error
        except asyncio.CancelledError:
            self._failure = ValueError("the client is closed")
        self._changed.notify()
