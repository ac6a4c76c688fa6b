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
from functools import partial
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
_LINGER: float = 1  # seconds for which a follower waits for new watches
_MAX_LOOKUPS: int = 32  # at the same time, for one call
_RESTART_PAUSE: float = 0.1  # seconds

_followers: dict[tuple[Cluster, str], _Follower] = {}  # a forked child has another `Cluster`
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
            watch: _Watch = _Watch(self.client._client._cluster, keys)
            try:
                self.client._reactor.run(self._begin(watch))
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

    async def _begin(self, watch: _Watch) -> None:
        """Joins the follower first, and then looks the keys up, so that no record falls in between."""
        end: Any = await locate(watch.cluster, self.log, "latest")
        follower: _Follower | None = _followers.get((watch.cluster, self.log))
        if not follower or follower.log_id != end.log_id:
            follower = _followers[watch.cluster, self.log] = _Follower(watch.cluster, self.log, end.log_id, end.next_offset)
        watch.join(follower, end.next_offset)
        watch.put_first([record for record in await self._look_up(watch.keys) if record])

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
    """The records of some keys that one caller has yet to see. Each key's come in the order of their offsets."""

    def __init__(self, cluster: Cluster, keys: Collection[str]) -> None:
        self.cluster: Cluster = cluster
        self.keys: list[str] = list(keys)
        self.records: deque[Record] = deque()
        self.changed: Condition = Condition(cluster.runtime)
        self._next_offsets: dict[bytes, int] = {}  # by key; the follower may lag behind a look-up
        self._follower: _Follower | None = None

    def join(self, follower: _Follower, offset: int) -> None:
        self._follower = follower
        self._next_offsets = dict.fromkeys(map(str.encode, self.keys), offset)
        for key in self._next_offsets:
            follower.watches.setdefault(key, set()).add(self)

    def put_first(self, records: list[Record]) -> None:
        """Takes the records of a look-up, except for those keys of which the follower has brought as late a one."""
        brought: dict[bytes, int] = {record.key: record.offset for record in self.records}
        for record in records:
            if record.offset > brought.get(record.key, -1):
                self._next_offsets[record.key] = record.offset + 1
                self.records.append(record)

    def put(self, record: Record) -> None:
        if record.offset >= self._next_offsets[record.key]:
            self.records.append(record)
            self.changed.notify()

    async def wait(self, timeout: float) -> bool:
        """Returns whether there are records. Raises the error that has ended the follower."""
        assert self._follower
        follower: _Follower = self._follower
        await self.changed.until(lambda: self.records or follower.failure, timeout)
        if follower.failure and not self.records:
            raise follower.failure
        return bool(self.records)

    def close(self) -> None:
        """Does not wait, since the cycle collector may end a generator in any thread."""
        if self._follower:
            self.cluster.runtime.poller().defer(partial(self._follower.remove, self, self._next_offsets))


class _Follower:
    """The one read of a log that serves all watches of a process. It is a task in the client's thread, and ends when unused."""

    def __init__(self, cluster: Cluster, log: str, log_id: int, offset: int) -> None:
        self.log_id: int = log_id
        self.watches: dict[bytes, set[_Watch]] = {}  # by key
        self.failure: Exception | None = None
        cluster.runtime.spawn(self._run(Read(cluster, offset, None, None, "fail", "", log, log_id)))

    def remove(self, watch: _Watch, keys: Collection[bytes]) -> None:
        for key in keys:
            self.watches[key].discard(watch)
            if not self.watches[key]:
                del self.watches[key]

    async def _run(self, read: Read) -> None:
        try:
            await self._follow(read)
        except Exception as error:
            self.failure = error
        except asyncio.CancelledError:
            self.failure = ValueError("the client is closed")
        if _followers.get((read.cluster, read.name)) is self:
            del _followers[read.cluster, read.name]
        for watch in {watch for watches in self.watches.values() for watch in watches}:
            watch.changed.notify()

    async def _follow(self, read: Read) -> None:
        used_at: float = time.monotonic()
        async with aclosing(read.responses(await read.request())) as responses:
            async for response in responses:  # also heartbeats
                for record in response.records:
                    for watch in self.watches.get(record.key, ()):
                        watch.put(record_of(record))
                if self.watches:
                    used_at = time.monotonic()
                elif time.monotonic() - used_at > _LINGER:
                    return
