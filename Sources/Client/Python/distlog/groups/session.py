"""The calls of one member: heartbeats, reads and commits, each in a task beside the handlers."""

from __future__ import annotations

import asyncio
import inspect
import logging
import secrets
import time
from collections.abc import Callable, Collection, Coroutine
from contextlib import suppress
from typing import Any

from ..admin.transactions import TransactionWait
from ..concurrency.runtime import Condition
from ..members.base_session import BaseSession, process_name
from ..members.threads import ThreadTaker
from ..members.turn import Taker, Turn
from ..members.work import name_of, naming, text_of
from ..reads.losses import check_has_run, loss_error
from ..resolver.cluster import Cluster, is_temporary
from ..types import DistlogError, Gap, Record, record_of
from .calls import check_same, warn_of_unused_start
from .ledger import MAX_UNCOMMITTED, Commit, Ledger, Slot

_READ_WAIT, _POLL = 2.0, 0.1  # seconds
_COMMIT_INTERVAL: float = 0.1  # seconds, for progress that nobody waits for, as in the Swift library
_QUICK_TURN: float = 0.001  # seconds, as is the next; a longer turn gains too little from a lookahead
_LOOKAHEAD_TIME: float = 0.02
_REFUSED_OUTPUT = ("RECORD_TOO_LARGE", "MESSAGE_TOO_LARGE", "INVALID_ARGUMENT", "CONFLICT")
_LONG_WAIT_MS: int = 10_000
_log = logging.getLogger("distlog")


class Session(BaseSession):
    """A membership in a group, which is renewed when the servers end it."""

    def __init__(self, cluster: Cluster, encode: Callable[[Record | str | bytes], Any], group: str, join: dict[str, Any],
                 stops_at_end: bool, on_gap: Callable[[Gap], object] | None, skips_losses: bool) -> None:
        super().__init__(cluster, "group", group)
        self.group, self._stops_at_end, self._on_gap = group, stops_at_end, on_gap
        self._accepts_losses: bool = skips_losses or on_gap is not None
        self._join_fields: dict[str, Any] = dict(join, member_name=f"{process_name()}-{secrets.token_hex(4)}")
        self._ledger = Ledger(encode)
        self._is_paused: bool = False
        self._group_id = self._member = self._generation = 0  # `_member` is 0 between two memberships
        self._duration = self._expiry = 0.0
        self._end: int | None = None  # the member stops when all slots of the group are there
        self._known: set[Slot] = set()  # the active slots at the last read
        self._takers: list[Taker] = []
        self._condition: Condition = Condition(self.runtime)
        self._tasks: list[asyncio.Future[None]] = []
        self._sent: tuple[Commit, int] | None = None  # the commit without a response, and its member
        self._is_sent_outdated: bool = False  # a slot of that commit is lost or has a new epoch
        self._drops: int = 0  # how often a refused commit has made the member forget its positions
        self._has_warned_of_wait: bool = False
        self._commit_at: float = 0  # the earliest time for a commit that is not due
        self._is_quick: bool = False  # the latest turn

    async def open(self) -> None:
        if self._closing:
            raise ValueError("the member has left its group: call `group` again")
        if not self._tasks:
            self._cluster.parts.add(self)
            self._tasks = [self._spawn(work) for work in (
                self._commit(), self._beat(), self._read(), self._await_end(), self._hand_over(), self._report())]
        try:
            await self._condition.until(lambda: self._group_id or self.is_stopping)
        finally:
            if not self._group_id:
                await self.close()

    @property
    def turns(self) -> Collection[Turn]:
        self._ledger.collect()
        return self._ledger.running

    def exchange(self, ended: Turn | None, taker: Taker) -> None:
        self._takers.append(taker)
        self.finish(ended)

    def finish(self, turn: Turn | None) -> None:
        if turn and turn in self.turns:
            self._is_quick = time.monotonic() - turn.began < _QUICK_TURN
            self._ledger.finish(turn)
        self._changed()

    def dismiss(self, taker: Taker) -> None:
        if taker in self._takers:
            self._takers.remove(taker)
            taker.give(None)

    # Leaving

    async def _leave(self) -> None:
        self.take_back()
        self.stop()
        for turn in list(self.turns):
            if turn.has_returned or all(work._has_ended for work in turn.works):
                self.finish(turn)
        try:
            if self._tasks:
                await self._await_commits()
                if self._tasks[0].cancelled():  # at its end, `asyncio.run` cancels all tasks
                    self._tasks[0] = self._spawn(self._commit())
                    await self._await_commits()
            for task in self._tasks:
                task.cancel()
            await self.runtime.wait(self._tasks)
            # A batch that ends each worker counts against no record. As a death, it makes the servers isolate its slots.
            if self._member and not (self.has_crashed and self._ledger.is_narrowing):
                with suppress(DistlogError, asyncio.TimeoutError):  # then the session expires
                    await self.runtime.within(self._duration, self._call("LeaveGroup", member_id=self._member))
        finally:
            self._cluster.parts.discard(self)

    async def _await_commits(self) -> None:
        await self._condition.until(lambda: self._tasks[0].done() or not self._needs_commit())

    def _needs_commit(self) -> bool:
        return bool(self._sent) or self._ledger.is_commit_due or self._ledger.has_progress

    def _needs_commit_now(self) -> bool:
        is_ending: bool = self.is_stopping or self._stops_at_end and self._ledger.is_drained
        return bool(self._sent) or self._ledger.is_commit_due or is_ending

    async def _hand_over(self) -> None:
        """Tells the servers at once that the member stops, so that its idle slots do not wait for the busy ones."""
        await self._condition.until(lambda: self.is_stopping)
        if self._member and self.turns:
            await self._heartbeat(wait=0)

    # Tasks

    def _spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Future[None]:
        def ended(task: asyncio.Future[None]) -> None:
            if error := not task.cancelled() and task.exception():
                self._failure = self._failure or error
            self.stop()
        task = self.runtime.spawn(work)
        task.add_done_callback(ended)
        return task

    def _changed(self) -> None:
        now = time.monotonic()
        if self.is_stopping:
            self._ledger.recall()
        while self._takers:
            if self.is_stopping:
                self._takers.pop(0).give(None)
            elif self._is_sent_outdated:
                break  # a refusal drops all uncommitted work, so records that began meanwhile would be handled twice
            elif now < self._expiry and (turn := self._ledger.take(now, self._takers[0].max_records or 1)):
                turn.taker = self._takers.pop(0)
                self.watchdog.watch(now)
                if self._is_quick and isinstance(turn.taker, ThreadTaker) and not (turn.taker.max_records or self._takers):
                    self._ledger.look_ahead(turn, min(now + _LOOKAHEAD_TIME, self._expiry))
                turn.taker.give(turn)
            else:
                break
        self._condition.notify()

    async def _call(self, method: str, wait: float = 0, at_leader: bool = False, **fields: Any) -> Any:
        cluster = self._cluster
        call: Callable[..., Any] = cluster.call_reader if method.startswith("Read") and not at_leader else cluster.call
        if wait:
            fields["wait_ms"] = int(wait * 1000)
        has_warned = False
        while True:
            began = time.monotonic()
            try:
                return await call(f"/log.v1.Groups/{method}", wait=wait, group=self.group, **fields)
            except DistlogError as error:
                was_suspended = time.monotonic() - began > cluster.settings.timeout + wait + 5
                follows = not (self._stops_at_end or self.is_stopping)
                if not ((follows or was_suspended) and is_temporary(error) and self._group_id):
                    raise
                if not has_warned:
                    _log.warning('group "%s": %s has failed, and is repeated: %s', self.group, method, error)
                has_warned = True
            await self.runtime.sleep(_POLL)

    # Membership

    async def _beat(self) -> None:
        await self._check_unused_arguments()
        while True:
            sent = time.monotonic()
            joined = await self._call("JoinGroup", group_id=self._group_id, max_uncommitted=MAX_UNCOMMITTED,
                                      reports_held=True, takes_redrives=True, **self._join_fields)
            # A later join must not undo what an operator has set meanwhile.
            self._join_fields["config"] = {"logs": self._join_fields["config"]["logs"]}
            self._group_id, self._member, self._generation = joined.group_id, joined.member_id, 0
            self._adopt(joined, sent)
            while self._member:
                # A response that was long on its way has not renewed the session far enough to wait again.
                await self._heartbeat(wait=self._duration / 3 if self._expiry - time.monotonic() > self._duration / 2 else 0)
            await self._condition.until(lambda: self._takers and not self._ledger.running)

    async def _check_unused_arguments(self) -> None:
        has_start = self._join_fields["start"] != {"start": "START_EARLIEST"}
        # To the servers, an empty value means "unchanged".
        empty = {name: value for name, value in self._join_fields["config"].items() if name != "logs" and not value}
        if has_start or empty:
            try:
                info: Any = await self._call("DescribeGroup")
            except DistlogError as error:
                if is_temporary(error):  # the join reports all else
                    raise
                return
            check_same(info, empty)
            if has_start:
                warn_of_unused_start(self.group)

    async def _report(self) -> None:
        while True:
            self._changed()
            await self._condition.until(lambda: self._ledger.is_report_due and self._member)
            await self._heartbeat(wait=0, reports=True)
            self._ledger.is_report_due = False

    async def _heartbeat(self, wait: float, reports: bool = False) -> None:
        member, drops, sent = self._member, self._drops, time.monotonic()
        # The watchdog holds handlers to the processing limit, and the servers a member whose loop was left.
        busy = max((sent - turn.began for turn in self.turns if turn.is_left), default=0)
        is_leaving = self.is_stopping and not self.has_crashed
        held = self._ledger.held_slots() if reports or busy > self.watchdog.limit else []
        try:
            assignment = await self._call("HeartbeatGroup", wait, member_id=member, generation=self._generation,
                                          busy_ms=int(busy * 1000), held_slots=held, takes_redrives=True, leaving=is_leaving)
            if drops == self._drops:  # otherwise its positions may be from before the latest commits
                self._adopt(assignment, sent)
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
            self.watchdog.limit = assignment.processing_limit_ms / 1000 or self.watchdog.limit
            if assignment.group_paused and not self._is_paused:
                _log.warning('group "%s" is paused: its members wait for `resume_group`', self.group)
            self._is_paused = assignment.group_paused
            self._ledger.assign(assignment.slots)
            if self._sent:
                self._is_sent_outdated = self._sent[1] == self._member and not self._ledger.has_all_slots(self._sent[0])
        self._changed()

    # Records

    async def _commit(self) -> None:
        while True:
            self._changed()
            await self._condition.until(self._needs_commit)
            await self._condition.until(self._needs_commit_now, self._commit_at - time.monotonic())
            self._commit_at = time.monotonic() + _COMMIT_INTERVAL
            commit, member = self._sent or (self._ledger.next_commit(), self._member)
            if not commit.progress:
                continue
            self._sent = commit, member
            if not await self._await_sends(commit):
                self._sent, self._is_sent_outdated = None, False
                continue
            sent = time.monotonic()
            try:
                assignment = await self._call(
                    "CommitGroup", member_id=member, progress=list(commit.progress.values()), appends=commit.appends)
            except DistlogError as error:
                if error.reason != "FENCED":
                    self._refused(commit, error)
                elif member == self._member:
                    # An earlier attempt may have been stored, so only the servers know the positions.
                    self._drops += 1
                    self._ledger.assign([])
                    await self._heartbeat(wait=0)
            else:
                self._report_dead_letters(commit, assignment)
                self._warn_after(commit)
                self._ledger.committed(commit)
                self._adopt(assignment, sent)
            self._sent, self._is_sent_outdated = None, False

    async def _await_sends(self, commit: Commit) -> bool:
        """Returns whether the commit may go. The records before one whose send has failed go first, and then the member ends."""
        for count, step in enumerate(commit.steps):
            if (sends := step.work._sends) and not sends.is_settled and (error := await sends.error(self.runtime)):
                if not count:
                    raise naming(error, self.title, step.work) if isinstance(error, DistlogError) else error
                self._ledger.shorten(count)
                return False
        return True

    def _refused(self, commit: Commit, error: DistlogError) -> None:
        """Searches for the record whose outputs are refused. Raises the error unless it is that record's own fault."""
        if is_temporary(error) or error.reason == "GROUP_NOT_FOUND":
            raise error
        if commit.appends and (error.reason in _REFUSED_OUTPUT or len(commit.steps) > 1):
            if len(commit.steps) == 1:
                _log.warning('group "%s": an output of %s was refused: %s', self.group, name_of(commit.steps[0].work), error)
            return self._ledger.refused(commit, text_of(f"an output was refused: {error}"))
        causes = [slot.failed for slot, progress in commit.progress.items() if slot.failed and "error" in progress]
        if commit.appends and (not causes or any(log in error.metadata.values() for log, _ in commit.steps[0].work._outputs)):
            causes = commit.steps
        raise naming(error, self.title, causes[0].work) if causes else error

    def _warn_after(self, commit: Commit) -> None:
        if self._stops_at_end and not self._has_warned_of_wait and any(
                each.get("retry_after_ms", 0) >= _LONG_WAIT_MS for each in commit.progress.values()):
            self._has_warned_of_wait = True
            _log.warning('group "%s": waiting for records that were put off; `describe_group` says until when', self.group)

    def _report_dead_letters(self, commit: Commit, assignment: Any) -> None:
        numbers = assignment.dead_letter_slots
        for slot in commit.progress if numbers else ():
            if slot.state.slot in numbers and (slot.failed or slot.queue):
                record = slot.failed.work if slot.failed else record_of(slot.queue[0].message, slot.queue[0].log)
                self.dead_letters += 1
                _log.warning('group "%s": %s has become a dead letter', self.group, name_of(record))

    async def _read(self) -> None:
        while True:
            await self._condition.until(lambda: not self.is_stopping and self._ledger.to_read(bool(self._takers)))
            try:
                slots = self._ledger.to_read(bool(self._takers))
                if redriven := [slot for slot in slots if slot.state.redrive_end]:
                    await self._read_redriven(redriven)
                if others := [slot for slot in slots if not slot.state.redrive_end]:
                    await self._read_once(others, may_wait=not redriven)
            except Exception as error:
                if not (isinstance(error, DistlogError) and is_temporary(error)):
                    await self._condition.until(lambda: self._ledger.is_drained)  # the member ends at the obstacle, not before
                raise

    async def _read_redriven(self, slots: list[Slot]) -> None:
        positions = [slot.read for slot in slots]
        response = await self._call(
            "ReadRedriven", group_id=self._group_id, slots=[slot.state.slot for slot in slots], positions=positions)
        await self._add(slots, response)
        if list(response.positions) == positions:  # the server lags, or the epoch is over
            await self.runtime.sleep(_POLL)

    async def _read_once(self, slots: list[Slot], may_wait: bool) -> None:
        # A gained slot cancels a read that may wait. The next one does not wait, so frequent changes cannot starve all reads.
        known = set(self._ledger.active)
        wait = 0 if known - self._known or not may_wait else _READ_WAIT if len(slots) == len(known) else _POLL
        self._known = known
        call = self.runtime.spawn(self._call(
            "ReadGroup", wait, group_id=self._group_id, **self._ledger.read_limits(slots),
            slots=[slot.state.slot for slot in slots], positions=[slot.read for slot in slots]))
        call.add_done_callback(lambda _: call.cancelled() or call.exception())
        call.add_done_callback(lambda _: self._changed())
        try:
            await self._condition.until(lambda: call.done() or wait and not known.issuperset(self._ledger.active))
            if not call.done():
                return
        finally:
            call.cancel()
        response = call.result()
        if response.closed and self._end is None:
            self._end = response.end_position
        await self._add(slots, response)
        if response.closed:  # such a read does not wait
            await self.runtime.sleep(_POLL)

    async def _add(self, slots: list[Slot], response: Any) -> None:
        for loss in response.losses:
            if not self._accepts_losses:
                raise loss_error(self.title, Gap(loss.log, loss.cause, True, loss.records))
            if not self._on_gap:
                _log.warning('group "%s" passes %s deleted records of %s: %s',
                             self.group, loss.records or "some", loss.log or "its source", loss.cause)
            elif inspect.isawaitable(result := self._on_gap(Gap(loss.log, loss.cause, True, loss.records))):
                await self.runtime.call_back(result)
            else:
                check_has_run(result, "`on_gap` must not yield")
        self._ledger.add(slots, response)
        self._changed()

    async def _await_end(self) -> None:
        """Returns when the whole group is at the end. Slots of another member come here if that one dies."""
        await self._condition.until(lambda: self._group_id and self._stops_at_end or self._end is not None)
        wait: TransactionWait = TransactionWait(follows=False)
        while True:
            group = await self._call("DescribeGroup")
            wait.note(group.open_transaction)
            end = self._end = group.end_position if self._end is None else self._end
            is_past = all(slot.state.position >= end for slot in group.slots)
            if not group.redriving and (is_past or not (group.lag or group.lost or await self._has_losses(group, end))):
                return
            await self.runtime.sleep(_POLL)
            await self._condition.until(self._has_reached_end)

    async def _has_losses(self, group: Any, end: int) -> bool:
        """Whether a group without lag has yet to pass deleted records. For several logs, only a read finds them."""
        positions = [slot.state.position for slot in group.slots]
        while min(positions) < end:
            # At the leader: another server may not know of the deletion yet.
            response = await self._call("ReadGroup", at_leader=True, group_id=self._group_id,
                                        slots=[slot.state.slot for slot in group.slots], positions=positions)
            if response.losses or list(response.positions) == positions:
                return bool(response.losses)
            positions = list(response.positions)
        return False

    def _has_reached_end(self) -> bool:
        return self._ledger.is_drained or all(
            not slot.state.redrive_end and slot.handled >= (self._end or 0) for slot in self._ledger.active)
