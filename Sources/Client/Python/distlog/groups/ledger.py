"""What a member has read, handled and committed in each slot. It decides what comes next, and does no I/O."""

from __future__ import annotations

import collections
import heapq
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ..types import Record
from .work import Work

# Of one commit. Its request may have 4 MiB, with the progress of 1,024 slots.
MAX_LOGS, MAX_RECORDS, MAX_BYTES = 100, 10_000, 7 << 19
MAX_UNCOMMITTED = 100  # records of one slot; after two crashes, so many are handled one at a time
_MAX_STEPS = 2000
_LOW_RECORDS, _LOW_BYTES = 500, 2 << 20  # below these, all slots are read ahead
_MAX_QUEUED_RECORDS, _MAX_QUEUED_BYTES = 100_000, 64 << 20


class _Queued(NamedTuple):
    position: int
    log: str
    message: Any
    size: int


@dataclass(eq=False)
class Slot:
    """A slot in one epoch. Invariant: a record stays in `queue` until it is handled, so `handled` cannot pass it."""

    state: Any  # the newest GroupSlot; its position may be older than `committed`
    committed: int
    read: int
    queue: collections.deque[_Queued] = field(default_factory=collections.deque)
    queued_bytes: int = 0
    uncommitted: int = 0
    error: str = ""
    failed_at: int = 0

    @property
    def handled(self) -> int:
        return self.failed_at if self.error else self.queue[0].position if self.queue else self.read

    @property
    def is_active(self) -> bool:
        return not (self.error or self.state.paused or self.state.release)


class Step(NamedTuple):
    """A record that a handler has, or has handled."""

    slot: Slot
    position: int
    work: Work
    began: float


class Commit(NamedTuple):
    steps: list[Step]
    progress: dict[Slot, dict[str, Any]]
    appends: list[dict[str, Any]]


@dataclass
class _Trial:
    """A record that may kill its worker. No other starts from before its attempt is committed until its outcome is."""

    slot: Slot
    position: int
    is_announced: bool = False


class Ledger:
    def __init__(self, encode: Callable[[Record | str | bytes], Any]) -> None:
        self._encode = encode
        self.slots: dict[int, Slot] = {}
        self.running: dict[int, Step] = {}  # by slot, also of former epochs: a slot never has two handlers
        self.active: list[Slot] = []
        self.is_commit_due = False
        self._steps: list[Step] = []  # handled and not committed, in that order
        self._step_limit = _MAX_STEPS  # of one commit; lower during the search for refused outputs
        self._ready: list[tuple[int, int]] = []  # a heap of (position, slot) that may start
        self._suspect: Slot | None = None
        self._trial: _Trial | None = None
        self._queued = self._queued_bytes = self._output_bytes = 0

    def assign(self, states: Any) -> None:
        """Takes the slots of an assignment, and drops all that belongs to other epochs."""
        former, self.slots = self.slots, {}
        for state in states:
            slot = former.get(state.slot)
            if slot is None or slot.state.epoch != state.epoch:
                slot = Slot(state, state.position, state.position)
            slot.state, self.slots[state.slot] = state, slot
            self.is_commit_due |= state.release
        self._steps = [step for step in self._steps if self._owns(step.slot)]
        self._refresh()

    def _owns(self, slot: Slot) -> bool:
        return self.slots.get(slot.state.slot) is slot

    def _refresh(self) -> None:
        self.active = [slot for slot in self.slots.values() if slot.is_active]
        self._ready = sorted((slot.handled, slot.state.slot) for slot in self.active if self._may_start(slot))
        self._suspect = next((slot for slot in self.active if slot.queue and slot.state.isolated), None)
        self._queued = sum(len(slot.queue) for slot in self.active)
        self._queued_bytes = sum(slot.queued_bytes for slot in self.active)
        self._output_bytes = sum(step.work._bytes for step in self._steps)
        if self._trial and (not self._owns(self._trial.slot) or self._trial.slot.committed > self._trial.position):
            self._trial, self.is_commit_due = None, True

    def _may_start(self, slot: Slot) -> bool:
        return bool(slot.queue) and slot.uncommitted < MAX_UNCOMMITTED and slot.state.slot not in self.running

    # Reading

    @property
    def is_drained(self) -> bool:
        return not self._queued

    def to_read(self, has_idle_handler: bool) -> list[Slot]:
        if self._queued < _LOW_RECORDS and self._queued_bytes < _LOW_BYTES:
            return self.active
        # The records that wait behind a slow handler must not hold up the other slots.
        if has_idle_handler and self.running and not self._ready:
            if self._queued < _MAX_QUEUED_RECORDS and self._queued_bytes < _MAX_QUEUED_BYTES:
                return [slot for slot in self.active if not slot.queue]
        return []

    def add(self, slots: list[Slot], response: Any) -> None:
        """Takes the response to a read of `slots`. What goes to a slot of a former epoch is dropped with it."""
        asked = {slot.state.slot: slot for slot in slots}
        for batch in response.batches:
            for number, position, message in zip(batch.slots, batch.positions, batch.records, strict=True):
                slot, size = asked[number], message.ByteSize()
                slot.queue.append(_Queued(position, batch.log, message, size))
                slot.queued_bytes += size
        for slot, position in zip(slots, response.positions, strict=True):
            # Commits move the end of a source of several logs, so a new position alone must not cause another.
            self.is_commit_due |= slot.state.isolated and position > slot.read
            slot.read = position
        self.is_commit_due |= response.should_commit
        self._refresh()

    # Handling

    def take(self, now: float) -> Work | None:
        """Starts the oldest record that may start."""
        if trial := self._trial:
            may_start = trial.is_announced and not self.running and trial.slot.is_active and trial.slot.handled == trial.position
            return self._start(trial.slot, now) if may_start else None
        if self._suspect:
            if not self.running and not self._steps:
                self._trial, self.is_commit_due = _Trial(self._suspect, self._suspect.handled), True
            return None
        if self._ready and len(self._steps) < _MAX_STEPS and self._output_bytes < 2 * MAX_BYTES:
            return self._start(self.slots[heapq.heappop(self._ready)[1]], now)
        return None

    def _start(self, slot: Slot, now: float) -> Work:
        first, state = slot.queue[0], slot.state
        attempt = state.attempts + 1 if first.position == state.position else 1
        work = Work(first.message, first.log, state.slot, state.epoch, attempt, self._encode)
        self.running[state.slot] = Step(slot, first.position, work, now)
        return work

    def finish(self, work: Work) -> None:
        """Takes the outcome of a work, if it has one."""
        step = self.running.get(work.slot)
        if step is None or step.work is not work or not work._has_ended:
            return
        del self.running[work.slot]
        slot, self.is_commit_due = step.slot, True
        if work._error and not slot.error:
            slot.error, slot.failed_at = work._error, step.position
        if slot.error or not self._owns(slot):
            return self._refresh()
        size = slot.queue.popleft().size
        slot.queued_bytes -= size
        slot.uncommitted += 1
        self._steps.append(step)
        self._output_bytes += work._bytes
        if slot.is_active:
            self._queued, self._queued_bytes = self._queued - 1, self._queued_bytes - size
            if self._may_start(slot):
                heapq.heappush(self._ready, (slot.handled, work.slot))

    # Committing

    def next_commit(self) -> Commit:
        """As many of the oldest steps as fit in one request, with exactly their outputs. Its progress may be empty."""
        if self._is_on_trial():  # to the servers, any commit ends the attempt
            self.is_commit_due = False
            return Commit([], {}, [])
        steps, outputs = self._fitting()
        left = {step.slot: step.position for step in reversed(self._steps[len(steps):])}
        self.is_commit_due = bool(left)
        progress: dict[Slot, dict[str, Any]] = {}
        for number, slot in self.slots.items():
            to, flag = (left[slot], {}) if slot in left else (slot.handled, self._flag(slot))
            if flag.get("error") and any("error" in each for each in progress.values()):
                flag, self.is_commit_due = {}, True  # each may add a dead letter to the entry
            if flag or to > slot.committed:
                progress[slot] = dict(slot=number, epoch=slot.state.epoch, from_position=slot.committed, to_position=to, **flag)
        return Commit(steps, progress, [{"log": log, "records": records} for log, records in outputs.items()])

    def _is_on_trial(self) -> bool:
        if not (self._trial and self._trial.is_announced):
            return False
        return bool(self.running) or self._trial.slot.is_active and self._trial.slot.handled == self._trial.position

    def _fitting(self) -> tuple[list[Step], dict[str, list[Any]]]:
        steps: list[Step] = []
        outputs: dict[str, list[Any]] = {}
        count = size = 0
        for step in self._steps[:self._step_limit]:
            count, size = count + step.work._count, size + step.work._bytes
            if count > MAX_RECORDS or size > MAX_BYTES or len(outputs.keys() | step.work._outputs) > MAX_LOGS:
                break
            steps.append(step)
            for log, records in step.work._outputs.items():
                outputs.setdefault(log, []).extend(records)
        return steps, outputs

    def _flag(self, slot: Slot) -> dict[str, Any]:
        if slot.state.slot in self.running:
            return {}
        if slot.error:
            return {"error": slot.error}
        if slot.state.release:
            return {"release": True}
        return {"attempt": True} if self._trial and self._trial.slot is slot and not self._trial.is_announced else {}

    def committed(self, commit: Commit) -> None:
        for slot, progress in commit.progress.items():
            slot.committed = progress["to_position"]
            if self._trial and self._trial.slot is slot and "attempt" in progress:
                self._trial.is_announced = True
        for step in commit.steps:
            step.slot.uncommitted -= 1
        self._steps = [step for step in self._steps if step.position >= step.slot.committed]
        self._step_limit = min(2 * self._step_limit, _MAX_STEPS)
        self._refresh()

    def refused(self, commit: Commit, error: str) -> None:
        """The servers refuse an output. Commits are halved until its record is alone, and then that record has failed."""
        self.is_commit_due, self._step_limit = True, len(commit.steps) // 2 or _MAX_STEPS
        if len(commit.steps) == 1:
            slot = commit.steps[0].slot
            slot.error, slot.failed_at = error, commit.steps[0].position
            self._steps = [step for step in self._steps if step.slot is not slot]
            self._refresh()
