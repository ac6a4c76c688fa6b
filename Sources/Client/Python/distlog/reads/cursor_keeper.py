"""Commits the position of a consumer that has a cursor."""

from __future__ import annotations

import functools
import logging
import os
import secrets
import socket
from collections import deque
from typing import Any

from .. import topics
from ..codes import StatusCode
from ..concurrency import forks
from ..concurrency.runtime import Semaphore
from ..resolver.cluster import Cluster, is_temporary
from ..types import Cursor, DistlogError
from .cursor_client import CursorClient
from .reading import Read, locate_in_topic
from .sends import Sends

_log: logging.Logger = logging.getLogger("distlog")


class CursorKeeper:
    """Commits the position of a consumer in the background, until another consumer takes over its cursor.

    A commit stops before the first record for which the loop has sent something that is not stored; see `sends`.
    """

    def __init__(self, client: CursorClient, cursor: Cursor, owner: str, interval: float, log: str) -> None:
        self._client, self.cursor, self._owner, self._log = client, cursor, owner, log
        # What the loop has processed: one value, because another thread sets it. Here it is an offset and its history.
        self._reached: Any = self._unread()
        self._tried: Any = self._reached  # the same for the last commit, which may have got no response
        self._sends: Sends = Sends({})  # of the record that the loop has
        self._held: deque[tuple[Sends, Any]] = deque()  # those of processed records, each with the progress before its record
        self._failure: Exception | None = None
        self._cluster: Cluster = client._cluster
        self._lock = Semaphore(self._cluster.runtime, 1)
        self._work = self._cluster.runtime.spawn(self._run(interval))
        self._cluster.parts.add(self)

    @classmethod
    async def open(cls, client: CursorClient, read: Read, interval: float) -> CursorKeeper:
        try:
            return await cls._open(client, read, interval)
        except DistlogError as error:
            read.widen(error)
        return await cls._open(client, read, interval)

    @classmethod
    async def _open(cls, client: CursorClient, read: Read, interval: float) -> CursorKeeper:
        name, start, log = read.cursor, read.start, read.name
        # A loop that was left with `break` closes its keeper only when Python finalizes the generator.
        for earlier in list(client._cluster.parts):
            if isinstance(earlier, CursorKeeper) and earlier.cursor.name == name and (
                    earlier._log.removesuffix("@0") == log.removesuffix("@0")):
                await earlier._try_commit()
        # Says who has committed. The random part makes it an idempotency key.
        owner = f"{socket.gethostname()} process {os.getpid()} {secrets.token_hex(8)}"
        # Stored before the first record is read: a start such as "latest" would mean a later offset after a crash.
        if read.all_partitions:
            cursor = await client.cursor(name, log=log, all_partitions=True)
            if cursor and start != "earliest":
                _log.warning('`start` applies only to a new cursor: "%s" goes on where it was', name)
            # One that exists is committed where it stands: a plain cursor holds no partitions that are added later.
            for _ in range(3):
                if cursor is None:
                    break
                try:
                    position: bytes = await locate_in_topic(client._cluster, log, start, name)
                    cursor = await client._commit_position(name, log, position, cursor.metadata, revision=cursor.revision)
                    return TopicKeeper(client, cursor, owner, interval, log)
                except DistlogError as error:
                    # The read reports a loss itself, and needs no room on the server.
                    if error.reason in ("OFFSET_TRUNCATED", "DISK_FULL", "TOO_MANY_FILES"):
                        break
                    if error.reason not in ("REVISION_MISMATCH", "CURSOR_NOT_FOUND"):
                        raise
                cursor = await client.cursor(name, log=log, all_partitions=True)
            owes_commit: bool = cursor is not None
            cursor = cursor or await client._commit_position(name, log, await locate_in_topic(client._cluster, log, start), owner)
            keeper: TopicKeeper = TopicKeeper(client, cursor, owner, interval, log)
            keeper._owes_commit = owes_commit
            return keeper
        cursor = await client._get_cursor(name, log, False) or await client.commit(
            name, await client.offset(start, log=log), log=log, expected_revision=0, metadata=owner)
        if cursor.metadata != owner and start not in ("earliest", cursor.next_offset):
            _log.warning('`start` applies only to a new cursor: "%s" goes on at offset %d', name, cursor.next_offset)
        return cls(client, cursor, owner, interval, log)

    def passed(self, response: Any, offset: int | None = None) -> None:
        """Notes that a response is processed: before `offset`, or all of it. Raises the error if the cursor cannot be moved."""
        if self._failure:
            raise self._failure
        if self._sends.is_used:
            self._sends.go_on()
            while self._held and self._held[0][0].is_settled:
                self._held.popleft()
            self._held.append((self._sends, self._reached))
            self._sends = Sends(self._sends.failures)
        self._reached = self._progress(response, offset)
        self._sends.enter()

    async def close(self) -> None:
        """Commits what is processed, and stops."""
        if self._cluster.runtime.process != os.getpid():  # that is the parent's to do
            return
        self._work.cancel()
        self._sends.is_open = False
        try:
            if self in self._cluster.parts:
                await self._commit()
        finally:
            self._cluster.parts.discard(self)

    async def _run(self, interval: float) -> None:
        while not self._failure:
            await self._cluster.runtime.sleep(interval)
            forks.check_owner(self._cluster.runtime.process)
            await self._try_commit()

    async def _try_commit(self) -> None:
        try:
            await self._commit()
        except Exception as error:
            if not (isinstance(error, DistlogError) and is_temporary(error)):
                self._failure = error

    async def _commit(self) -> None:
        await self._lock.run(self._commit_in_turn)

    async def _commit_in_turn(self) -> None:
        if self._failure:
            raise self._failure
        progress: Any = self._reached  # read first: `_held` then has all sends before it
        for sends, before in self._held.copy():
            if error := await sends.error(self._cluster.runtime):
                await self._store(before)
                self._failure = error
                raise error
        await self._store(progress)

    def _unread(self) -> Any:
        return self.cursor.next_offset, None

    def _progress(self, response: Any, offset: int | None) -> Any:
        # With a filter, the end of a response can be far beyond its last record.
        return response.next_offset if offset is None else offset, response.history

    async def _store(self, progress: Any) -> None:
        # A commit without a response is repeated first, to learn the revision.
        for offset, history in (self._tried, progress):
            if offset > self.cursor.next_offset:
                self._tried = (offset, history)
                self.cursor = await topics.log_or_topic(functools.partial(self._store_offset, offset, history), False)

    async def _store_offset(self, offset: int, history: int | None, has_grown: bool) -> Cursor:
        return await self._client.commit(self.cursor.name, offset, log=f"{self._log}@0" if has_grown else self._log,
                                         expected_revision=self.cursor.revision, metadata=self._owner, history=history)


class TopicKeeper(CursorKeeper):
    """Keeps a cursor in all partitions of a topic. `cursor` stays as it was found.

    Its progress is the position after the last whole response, and log, offset and history inside the next one.
    """

    # Whether a position must be committed even without lag, because that has failed at the start.
    _owes_commit: bool = False
    _committed: tuple[bytes, tuple[str, int, int] | None] = (b"", None)

    def _unread(self) -> Any:
        return self._committed

    def _progress(self, response: Any, offset: int | None) -> Any:
        return (response.position, None) if offset is None else (self._reached[0], (response.log, offset, response.history))

    async def _store(self, progress: Any) -> None:
        if progress == self._committed:
            return
        position, inside = progress
        now: Cursor = await self._own_cursor()
        # Every entry moves the position, also a commit. An idle consumer must not commit for ever.
        if self._owes_commit or now.lag or now.lost or not all(each.revision for each in now.partitions):
            if position:
                await self._client._commit_position(now.name, self._log, position, self._owner, revision=now.revision)
                self._owes_commit = False
            if inside:
                log, offset, history = inside
                await self._client.commit(now.name, offset, log=log if "@" in log else f"{log}@0", metadata=self._owner,
                                          history=history)
        self._committed = progress

    async def _own_cursor(self) -> Cursor:
        """Recognizes another consumer by its metadata, also when there is nothing to commit."""
        now: Cursor | None = await self._client.cursor(self.cursor.name, log=self._log, all_partitions=True)
        found: dict[str, int] = {each.log: each.revision for each in self.cursor.partitions}
        if now and all(each.revision == found.get(each.log, 0) or each.metadata == self._owner for each in now.partitions):
            return now
        raise DistlogError(StatusCode.FAILED_PRECONDITION, "REVISION_MISMATCH",
                           f'the cursor "{self.cursor.name}" of "{self._log}" was moved or deleted by somebody else')
