"""The calls of one member: heartbeats, reads and commits, each in a task beside the handlers."""

from __future__ import annotations

import asyncio
import logging
import os
import re
import secrets
import socket
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from .. import forks
from ..cluster import is_temporary
from ..types import DistlogError, Gap
from .ledger import MAX_UNCOMMITTED, Commit, Ledger, Slot
from .work import Work, text_of

if TYPE_CHECKING:
    from ..aio import Client

_READ_WAIT, _POLL = 2.0, 0.1  # seconds
_REFUSED_OUTPUT = ("RECORD_TOO_LARGE", "MESSAGE_TOO_LARGE", "INVALID_ARGUMENT")
_log = logging.getLogger("distlog")


class Session:
    """A membership in a group, which is renewed when the servers end it. All but `lent` belongs to the client's event loop."""

    def __init__(self, client: Client, group: str, join: dict[str, Any], stops_at_end: bool,
                 on_gap: Callable[[Gap], None] | None) -> None:
        self._client, self.group, self._stops_at_end, self._on_gap = client, group, stops_at_end, on_gap
        host = re.sub(r"[^A-Za-z0-9._-]", "-", socket.gethostname())[:64]
        self._join_fields: dict[str, Any] = dict(join, member_name=f"{host}-{os.getpid()}-{secrets.token_hex(4)}")
        self._ledger = Ledger(client._message)
        self.lent: Work | None = None  # what the body of a loop has
        self._group_id = self._member = self._generation = 0  # `_member` is 0 between two memberships
        self._duration = self._expiry = 0.0
        self._end: int | None = None  # the member stops when all slots of the group are there
        self._known: set[Slot] = set()  # the active slots at the last read
        self._takers: list[Callable[[Work | None], object]] = []
        self._waiters: dict[asyncio.Future[None], Callable[[], object]] = {}
        self._tasks: list[asyncio.Task[None]] = []
        self._closing: asyncio.Task[None] | None = None
        self._is_stopping = False
        self._sent: tuple[Commit, int] | None = None  # the commit without a response, and its member
        self._failure: BaseException | None = None

    async def open(self) -> None:
        if self._closing:
            raise ValueError("the member has left its group: call `group` again")
        if not self._tasks:
            self._client._open.add(self)
            self._tasks = [self._spawn(work) for work in (self._commit(), self._beat(), self._read(), self._await_end())]
        try:
            await self._until(lambda: self._group_id or self._is_stopping)
        finally:
            if not self._group_id:
                await self.close()

    def exchange(self, ended: Work | None, taker: Callable[[Work | None], object]) -> None:
        """Takes the outcome of one work. `taker` gets the next, or None when the member stops; `close` has the error."""
        if ended:
            self._ledger.finish(ended)
        self._takers.append(taker)
        self._changed()

    def stop(self) -> None:
        self._is_stopping = True
        self._changed()

    def take_back(self) -> Work | None:
        """Ends the work of a loop that was left. An iterator cannot tell `break` from an exception, which has to count."""
        work, self.lent = self.lent, None
        if work:
            work.fail("the loop was left while it had this record, by an exception or by `break` without `work.done()`")
        return work

    async def close(self) -> None:
        """Commits what is handled, and leaves. Raises the error that has stopped the member, once."""
        if forks.is_grpc_broken():
            return
        self._closing = self._closing or asyncio.create_task(self._leave())
        await asyncio.shield(self._closing)
        failure, self._failure = self._failure, None
        if failure:
            raise failure

    async def _leave(self) -> None:
        self.take_back()
        for step in list(self._ledger.running.values()):
            self._ledger.finish(step.work)
        self.stop()
        try:
            if self._tasks:
                await self._await_commits()
                if self._tasks[0].cancelled():  # at its end, `asyncio.run` cancels all tasks
                    self._tasks[0] = self._spawn(self._commit())
                    await self._await_commits()
            for task in self._tasks:
                task.cancel()
            await asyncio.gather(*self._tasks, return_exceptions=True)
            if self._member:
                with suppress(DistlogError, asyncio.TimeoutError):  # then the session expires
                    await asyncio.wait_for(self._call("LeaveGroup", member_id=self._member), self._duration)
        finally:
            self._client._open.discard(self)

    async def _await_commits(self) -> None:
        await self._until(lambda: self._tasks[0].done() or not (self._ledger.is_commit_due or self._sent))

    # Tasks

    def _spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        def ended(task: asyncio.Task[None]) -> None:
            if error := not task.cancelled() and task.exception():
                self._failure = self._failure or error
            self.stop()
        task = asyncio.create_task(work)
        task.add_done_callback(ended)
        return task

    def _changed(self) -> None:
        now = time.monotonic()
        while self._takers:
            if self._is_stopping:
                self._takers.pop(0)(None)
            elif now < self._expiry and (work := self._ledger.take(now)):
                self._takers.pop(0)(work)
            else:
                break
        for waiter, holds in self._waiters.items():
            if not waiter.done() and holds():
                waiter.set_result(None)

    async def _until(self, holds: Callable[[], object]) -> None:
        while not holds():
            waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self._waiters[waiter] = holds
            try:
                await waiter
            finally:
                del self._waiters[waiter]

    async def _call(self, method: str, wait: float = 0, **fields: Any) -> Any:
        cluster = self._client._cluster
        call: Callable[..., Any] = cluster.call_reader if method == "ReadGroup" else cluster.call
        if wait:
            fields["wait_ms"] = int(wait * 1000)
        has_warned = False
        while True:
            began = time.monotonic()
            try:
                return await call(f"/log.v1.Groups/{method}", wait=wait, group=self.group, **fields)
            except DistlogError as error:
                was_suspended = time.monotonic() - began > cluster.settings.timeout + wait + 5
                follows = not (self._stops_at_end or self._is_stopping)
                if not ((follows or was_suspended) and is_temporary(error) and self._group_id):
                    raise
                if not has_warned:
                    _log.warning('group "%s": %s has failed, and is repeated: %s', self.group, method, error)
                has_warned = True
            await asyncio.sleep(_POLL)

    # Membership

    async def _beat(self) -> None:
        while True:
            sent = time.monotonic()
            joined = await self._call("JoinGroup", group_id=self._group_id, max_uncommitted=MAX_UNCOMMITTED, **self._join_fields)
            self._group_id, self._member, self._generation = joined.group_id, joined.member_id, 0
            self._adopt(joined, sent)
            while self._member:
                # A response that was long on its way has not renewed the session far enough to wait again.
                await self._heartbeat(wait=self._duration / 3 if self._expiry - time.monotonic() > self._duration / 2 else 0)
            await self._until(lambda: self._takers and not self._ledger.running)

    async def _heartbeat(self, wait: float) -> None:
        member, sent = self._member, time.monotonic()
        busy = max((sent - step.began for step in self._ledger.running.values()), default=0)
        try:
            self._adopt(await self._call("HeartbeatGroup", wait, member_id=member, generation=self._generation,
                                         busy_ms=int(busy * 1000)), sent)
        except DistlogError as error:
            if error.reason != "FENCED":
                raise
            if member == self._member:
                _log.warning('group "%s": the session has ended, and uncommitted work is dropped: %s', self.group, error)
                self._member = 0
                self._ledger.assign([])
                self._changed()

    def _adopt(self, assignment: Any, sent: float) -> None:
        if assignment.member_id == self._member and assignment.generation >= self._generation:
            self._generation, self._duration = assignment.generation, assignment.session_ms / 1000
            self._expiry = max(min(self._expiry, time.monotonic() + self._duration), sent + self._duration)
            self._ledger.assign(assignment.slots)
        self._changed()

    # Records

    async def _commit(self) -> None:
        while True:
            self._changed()
            await self._until(lambda: self._sent or self._ledger.is_commit_due)
            commit, member = self._sent or (self._ledger.next_commit(), self._member)
            if not commit.progress:
                continue
            self._sent, sent = (commit, member), time.monotonic()
            try:
                assignment = await self._call(
                    "CommitGroup", member_id=member, progress=list(commit.progress.values()), appends=commit.appends)
            except DistlogError as error:
                if commit.appends and error.reason in _REFUSED_OUTPUT:
                    self._ledger.refused(commit, text_of(f"an output was refused: {error}"))
                elif error.reason != "FENCED":
                    raise
                elif member == self._member:
                    # An earlier attempt may have been stored, so only the servers know the positions.
                    self._ledger.assign([])
                    await self._heartbeat(wait=0)
            else:
                self._ledger.committed(commit)
                self._adopt(assignment, sent)
            self._sent = None

    async def _read(self) -> None:
        while True:
            await self._until(lambda: not self._is_stopping and self._ledger.to_read(bool(self._takers)))
            try:
                await self._read_once(self._ledger.to_read(bool(self._takers)))
            except Exception as error:
                if not (isinstance(error, DistlogError) and is_temporary(error)):
                    await self._until(lambda: self._ledger.is_drained)  # the member ends at the obstacle, not before
                raise

    async def _read_once(self, slots: list[Slot]) -> None:
        # A gained slot cancels a read that may wait. The next one does not wait, so frequent changes cannot starve all reads.
        known = set(self._ledger.active)
        wait = 0 if known - self._known else _READ_WAIT if len(slots) == len(known) else _POLL
        self._known = known
        call = asyncio.create_task(self._call(
            "ReadGroup", wait, group_id=self._group_id,
            slots=[slot.state.slot for slot in slots], positions=[slot.read for slot in slots]))
        call.add_done_callback(lambda _: call.cancelled() or call.exception())
        call.add_done_callback(lambda _: self._changed())
        try:
            await self._until(lambda: call.done() or wait and not known.issuperset(self._ledger.active))
            if not call.done():
                return
        finally:
            call.cancel()
        response = call.result()
        for loss in response.losses:
            if self._on_gap:
                self._on_gap(Gap(loss.log, loss.cause, True, loss.records))
            else:
                _log.warning('group "%s" passes %s deleted records of %s: %s',
                             self.group, loss.records or "some", loss.log or "its source", loss.cause)
        self._ledger.add(slots, response)
        if response.closed and self._end is None:
            self._end = response.end_position
        self._changed()
        if response.closed:  # such a read does not wait
            await asyncio.sleep(_POLL)

    async def _await_end(self) -> None:
        """Returns when the whole group is at the end. Slots of another member come here if that one dies."""
        await self._until(lambda: self._group_id and self._stops_at_end or self._end is not None)
        while True:
            group = await self._call("DescribeGroup")
            end = self._end = group.end_position if self._end is None else self._end
            if not (group.lag or group.lost) or all(slot.state.position >= end for slot in group.slots):
                return
            await asyncio.sleep(_POLL)
            await self._until(self._has_reached_end)

    def _has_reached_end(self) -> bool:
        return self._ledger.is_drained or all(slot.handled >= (self._end or 0) for slot in self._ledger.active)
