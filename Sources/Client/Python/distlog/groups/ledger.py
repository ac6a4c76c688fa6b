"""What a member has read, handled and committed in each slot. It decides what comes next, and does no I/O."""

from __future__ import annotations

import collections
import heapq
import itertools
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ..members.lookahead import Lookahead
from ..members.turn import Turn
from ..members.work import Outputs, Work, output_destination
from ..types import Record

# Of one commit. Its request may have 4 MiB, with the progress of 1,024 slots.
MAX_LOGS, MAX_RECORDS, MAX_BYTES = 100, 10_000, 7 << 19
MAX_UNCOMMITTED = 100  # records of one slot; after two crashes, at most so many are handled one at a time
_MAX_STEPS = 2000
_MIN_AHEAD, _MAX_AHEAD = 8, 250  # turns of a lookahead
_LOW_RECORDS, _LOW_BYTES = 500, 2 << 20  # below these, all slots are read ahead
_MAX_QUEUED_RECORDS, _MAX_QUEUED_BYTES = 100_000, 64 << 20
_SMALL_READ: dict[str, Any] = {"max_records": 64, "max_bytes": 64 << 10}


@dataclass(slots=True)
class _Queued:
    position: int
    log: str
    message: Any
    size: int


def _is_routine(state: Any) -> bool:
    """Whether the servers wait for nothing from a slot, such as the end of a retry or of a redrive."""
    return not (state.paused or state.release or state.attempts or state.put_off or state.lost_owner or state.isolated
                or state.redrive_end)


@dataclass(eq=False)
class Slot:
    """A slot in one epoch. Invariant: a record stays in `queue` until it is handled, so `handled` cannot pass it."""

    state: Any  # the newest GroupSlot; its position may be older than `committed`
    committed: int
    read: int
    was_read: bool = False
    queue: collections.deque[_Queued] = field(default_factory=collections.deque)
    queued_bytes: int = 0
    uncommitted: int = 0
    held: int = 0  # while it has `lost_owner`: how many records from `committed` on are reported to the servers
    failed: Step | None = None
    batch_limits: dict[int, int] = field(default_factory=dict)  # by position, for the records of a batch that has failed

    @property
    def handled(self) -> int:
        return self.failed.position if self.failed else self.queue[0].position if self.queue else self.read

    @property
    def is_active(self) -> bool:
        return not (self.failed or self.state.paused or self.state.release)

    @property
    def share_limit(self) -> int:
        """How many of its records a batch may have. One that was put off may be so again, and void the work on later ones."""
        return 1 if self.state.put_off and self.state.position == self.handled else MAX_UNCOMMITTED - self.uncommitted


@dataclass(slots=True)
class Step:
    """A record that a handler has, or has handled."""

    slot: Slot
    position: int
    work: Work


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
        self.running: dict[Turn, list[Step]] = {}
        self._busy: set[int] = set()  # the slots of `running`, also of former epochs: a slot never has two handlers
        self.active: list[Slot] = []
        self._readable: list[Slot] = []
        self._unread: list[Slot] = []
        self._inherited: list[Slot] = []  # the active slots with `lost_owner`
        self.is_report_due: bool = False  # no record starts until the servers have `held_slots`
        self.is_commit_due = False  # at once
        self.has_progress: bool = False  # there may be positions to commit, for which nobody waits
        self._leading: Turn | None = None  # the running turn that has a lookahead
        self._streak: int = 0  # plain turns since a lookahead began that was too long; the next has at most so many
        self._steps: list[Step] = []  # handled and not committed, in that order
        self._step_limit = _MAX_STEPS  # of one commit; lower during the search for refused outputs
        self._ready: list[tuple[int, int]] = []  # a heap of (position, slot) that may start
        self._suspect: Slot | None = None
        self._trial: _Trial | None = None
        self._queued = self._queued_bytes = self._output_bytes = 0

    def assign(self, states: Any) -> None:
        """Takes the slots of an assignment, and drops all that belongs to other epochs."""
        if len(states) != len(self.slots) or not all(map(self._stays_routine, states)):
            self.recall()
        former, self.slots = self.slots, {}
        for state in states:
            slot = former.get(state.slot)
            if slot is None or slot.state.epoch != state.epoch:
                slot = Slot(state, state.position, state.position)
            slot.state, self.slots[state.slot] = state, slot
            self.is_commit_due |= state.release
        self._steps = [step for step in self._steps if self._owns(step.slot)]
        self._refresh()

    def _stays_routine(self, state: Any) -> bool:
        slot: Slot | None = self.slots.get(state.slot)
        return slot is not None and slot.state.epoch == state.epoch and _is_routine(state)

    def has_all_slots(self, commit: Commit) -> bool:
        return all(map(self._owns, commit.progress))

    def _owns(self, slot: Slot) -> bool:
        return self.slots.get(slot.state.slot) is slot

    def _refresh(self) -> None:
        self.active = [slot for slot in self.slots.values() if slot.is_active]
        self._find_ready()
        self._readable = [slot for slot in self.active if not 0 < slot.state.redrive_end <= slot.read]
        self._unread = [slot for slot in self._readable if not slot.was_read]
        self._inherited = [slot for slot in self.active if slot.state.lost_owner]
        self._suspect = min((slot for slot in self.active if slot.queue and slot.state.isolated),
                            key=lambda slot: slot.handled, default=None)
        self._queued = sum(len(slot.queue) for slot in self.active)
        self._queued_bytes = sum(slot.queued_bytes for slot in self.active)
        self._output_bytes = sum(step.work._bytes for step in self._steps)
        if self._trial and (not self._owns(self._trial.slot) or self._trial.slot.committed > self._trial.position):
            self._trial, self.is_commit_due = None, True

    def _find_ready(self) -> None:
        self._ready = sorted((slot.handled, slot.state.slot) for slot in self.active if self._may_start(slot))

    def _may_start(self, slot: Slot) -> bool:
        return bool(slot.queue) and slot.uncommitted < MAX_UNCOMMITTED and slot.state.slot not in self._busy

    # Reading

    @property
    def is_drained(self) -> bool:
        return not self._queued

    @property
    def _is_low(self) -> bool:
        return self._queued < _LOW_RECORDS and self._queued_bytes < _LOW_BYTES

    def to_read(self, has_idle_handler: bool) -> list[Slot]:
        if self._is_low:
            return self._readable
        if self._queued >= _MAX_QUEUED_RECORDS or self._queued_bytes >= _MAX_QUEUED_BYTES:
            return []
        # The records that wait behind a slow handler must not hold up the other slots.
        if has_idle_handler and self.running and not self._ready:
            return [slot for slot in self._readable if not slot.queue]
        # A slot that is retried or was taken over has the oldest records, so it does not wait for the others.
        return self._unread

    def read_limits(self, slots: list[Slot]) -> dict[str, Any]:
        """Fields for a read of `slots`. With full responses, slots that come back one by one would fill the queues."""
        return {} if self._is_low or any(slot.was_read for slot in slots) else _SMALL_READ

    def add(self, slots: list[Slot], response: Any) -> None:
        """Takes the response to a read of `slots`. What goes to a slot of a former epoch is dropped with it."""
        asked = {slot.state.slot: slot for slot in slots}
        for batch in response.batches:
            log: str = batch.log
            # Protobuf makes a list faster than it iterates.
            for number, position, message in zip(batch.slots[:], batch.positions[:], batch.records[:], strict=True):
                slot, size = asked[number], message.ByteSize()
                slot.queue.append(_Queued(position, log, message, size))
                slot.queued_bytes += size
        is_at_end: bool = list(response.positions) == [slot.read for slot in slots]
        for slot, position in zip(slots, response.positions, strict=True):
            slot.was_read |= is_at_end or position > slot.read  # a response may be full before it reaches a slot
            # Commits move the end of a source of several logs, so a new position alone must not cause another.
            self.is_commit_due |= slot.state.isolated and position > slot.read
            slot.read = position
        self.has_progress |= response.should_commit
        self._refresh()

    # Handling

    def take(self, now: float, limit: int = 1) -> Turn | None:
        """Starts the oldest record that may start, and more up to `limit`."""
        self.recall()
        if trial := self._trial:
            may_start = trial.is_announced and not self.running and trial.slot.is_active and trial.slot.handled == trial.position
            return self._start([self._step(trial.slot, trial.slot.queue[0])], now) if may_start else None
        if self._suspect:
            if not self.running and not self._steps:
                self._trial, self.is_commit_due = _Trial(self._suspect, self._suspect.handled), True
            return None
        if self._ready and not self.is_report_due and len(self._steps) < _MAX_STEPS and self._output_bytes < 2 * MAX_BYTES:
            steps = self._gather(limit)
            if not (self._inherited and self._hold(steps, is_batch=limit > 1)):
                return self._start(steps, now)
            self._refresh()
        return None

    def _hold(self, steps: list[Step], is_batch: bool) -> bool:
        """Returns whether the servers must first learn of these records, because the next death isolates them."""
        counts = collections.Counter(step.slot for step in steps)
        self.is_report_due = any(slot.uncommitted + counts[slot] > slot.held for slot in self._inherited)
        for slot in self._inherited if self.is_report_due else ():
            # If each record waited for a report, a commit would pass the first, and each worker would die one record further.
            more = counts[slot] if is_batch else len(slot.queue)
            slot.held = max(slot.held, min(slot.uncommitted + more, MAX_UNCOMMITTED))
        return self.is_report_due

    def held_slots(self) -> list[int]:
        """The slot of each record that may have started, and is not committed."""
        self.collect()
        return [number for number, slot in self.slots.items()
                for _ in range(slot.held if slot.state.lost_owner else slot.uncommitted + (number in self._busy))]

    def _gather(self, limit: int) -> list[Step]:
        """Takes one slot after the other, which leaves as many as possible for other handlers."""
        steps: list[Step] = []
        while self._ready and len(steps) < limit:
            slot, count = self.slots[self._ready[0][1]], len(steps)
            for queued in itertools.islice(slot.queue, min(limit, slot.share_limit)):
                has_failed = slot.state.attempts and queued.position == slot.state.position
                limit = min(limit, 1 if has_failed else slot.batch_limits.get(queued.position, limit))
                if len(steps) >= limit:
                    break
                steps.append(self._step(slot, queued))
            if len(steps) > count:
                heapq.heappop(self._ready)
        return sorted(steps, key=lambda step: step.position) if len(steps) > 1 else steps

    def _step(self, slot: Slot, queued: _Queued) -> Step:
        state = slot.state
        attempt = state.attempts + 1 if queued.position == state.position else 1
        return Step(slot, queued.position, Work(queued.message, queued.log, state.slot, state.epoch, attempt, self._encode))

    def _start(self, steps: list[Step], now: float) -> Turn:
        turn = Turn([step.work for step in steps], now)
        self.running[turn] = steps
        for step in steps:
            self._busy.add(step.slot.state.slot)
        return turn

    def finish(self, turn: Turn) -> None:
        """Takes the outcomes of a turn. In each slot, the records from the first that is not handled come again."""
        self.recall()
        steps = self.running.pop(turn, [])
        is_batch: bool = bool(turn.taker and turn.taker.max_records)
        is_plain: bool = turn.is_plain and not is_batch and all(
            _is_routine(step.slot.state) and self._owns(step.slot) for step in steps)
        self._streak = self._streak + 1 if is_plain else 0
        self.is_commit_due |= not is_plain
        halted: set[Slot] = set()
        for step in steps:
            slot = step.slot
            self._busy.discard(slot.state.slot)
            if slot in halted or slot.failed or not self._owns(slot) or not step.work._has_ended:
                halted.add(slot)
                if turn.narrowed_to:
                    slot.batch_limits[step.position] = turn.narrowed_to
            elif step.work._failure:
                halted.add(slot)
                slot.failed = step
            else:
                self._pass(step)
        if halted:
            return self._refresh()
        for slot in {step.slot for step in steps}:
            if slot.is_active and self._may_start(slot):
                heapq.heappush(self._ready, (slot.handled, slot.state.slot))

    def _pass(self, step: Step) -> None:
        slot = step.slot
        size = slot.queue.popleft().size
        slot.queued_bytes -= size
        slot.uncommitted += 1
        slot.batch_limits.pop(step.position, None)
        self._steps.append(step)
        self._output_bytes += step.work._bytes
        self.has_progress = True
        # At half of each limit, so that handlers go on during the commit.
        self.is_commit_due |= 2 * slot.uncommitted >= MAX_UNCOMMITTED or 2 * len(self._steps) >= _MAX_STEPS
        if slot.is_active:
            self._queued, self._queued_bytes = self._queued - 1, self._queued_bytes - size

    @property
    def is_narrowing(self) -> bool:
        """Whether a batch has failed, and the record at fault is not known yet."""
        return any(slot.batch_limits and not slot.failed for slot in self.slots.values())

    # Looking ahead

    def look_ahead(self, turn: Turn, deadline: float) -> None:
        """Prepares the turns that `take` would give next, if `turn` is the only one, and each of them is plain."""
        if self._streak < _MIN_AHEAD or len(self.running) > 1 or self._inherited or self._trial:
            return
        current: Slot = self.running[turn][0].slot
        if not _is_routine(current.state):
            return
        count: int = min(self._streak, _MAX_AHEAD, _MAX_STEPS - len(self._steps) - 1)
        turns: list[Turn] = []
        others: set[int] = {number for number, slot in self.slots.items() if not _is_routine(slot.state)}
        upcoming = heapq.merge(*[self._upcoming(slot, current) for slot in self.active])
        for _, number, epoch, queued in itertools.islice(upcoming, count):
            if number in others:
                break
            turns.append(Turn([Work(queued.message, queued.log, number, epoch, 1, self._encode)], turn.began, turn.taker))
        if turns:
            self._leading, self.has_progress = turn, True
            turn.ahead = Lookahead(turns, deadline)
            for each in turns:
                each.ahead = turn.ahead

    def _upcoming(self, slot: Slot, current: Slot) -> Iterator[tuple[int, int, int, _Queued]]:
        number, epoch = slot.state.slot, slot.state.epoch
        for queued in itertools.islice(slot.queue, int(slot is current), MAX_UNCOMMITTED - slot.uncommitted):
            yield queued.position, number, epoch, queued

    def collect(self) -> None:
        """Brings `running` up to date: each turn that a thread has claimed ends the one before it."""
        if not ((turn := self._leading) and turn.ahead and (claimed := turn.ahead.collect())):
            return
        (step,) = self.running.pop(turn)
        for turn in claimed:
            self._pass(step)
            slot: Slot = self.slots[turn.works[0].slot]
            step = Step(slot, slot.queue[0].position, turn.works[0])
        self._leading, self.running[turn], self._busy = turn, [step], {step.work.slot}
        self._streak += len(claimed)
        self._find_ready()

    def recall(self) -> None:
        """Ends the lookahead. Each later turn begins with `take`."""
        if self._leading and (ahead := self._leading.ahead):
            unused: int = ahead.recall()
            self.collect()
            if unused:
                self._streak = ahead.size - unused
            self._leading.ahead = None
            self._leading = None

    # Committing

    def next_commit(self) -> Commit:
        """As many of the oldest steps as fit in one request, with exactly their outputs. Its progress may be empty."""
        self.collect()
        self.has_progress = self._leading is not None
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
        queues: set[str] = {log for step in steps for log in step.work._queues}
        return Commit(steps, progress, [{**output_destination(*to, queues), "records": each} for to, each in outputs.items()])

    def _is_on_trial(self) -> bool:
        if not (self._trial and self._trial.is_announced):
            return False
        return bool(self.running) or self._trial.slot.is_active and self._trial.slot.handled == self._trial.position

    def _fitting(self) -> tuple[list[Step], Outputs]:
        steps: list[Step] = self._steps[:self._step_limit]
        outputs: Outputs = {}
        count = size = 0
        for place, step in enumerate(steps):
            if not step.work._outputs:
                continue
            count, size = count + step.work._count, size + step.work._bytes
            if count > MAX_RECORDS or size > MAX_BYTES or len(outputs.keys() | step.work._outputs) > MAX_LOGS:
                return steps[:place], outputs
            for log, records in step.work._outputs.items():
                outputs.setdefault(log, []).extend(records)
        return steps, outputs

    def _flag(self, slot: Slot) -> Mapping[str, Any]:
        if slot.state.slot in self._busy:
            return {}
        if slot.failed:
            return slot.failed.work._failure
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

    def shorten(self, steps: int) -> None:
        """Limits the next commit to so many steps."""
        self.is_commit_due, self._step_limit = True, steps

    def refused(self, commit: Commit, error: str) -> None:
        """The servers refuse an output. Commits are halved until its record is alone, and then that record has failed."""
        self.recall()
        self.is_commit_due, self._step_limit = True, len(commit.steps) // 2 or _MAX_STEPS
        if len(commit.steps) == 1:
            slot = commit.steps[0].slot
            slot.failed = commit.steps[0]
            slot.failed.work._failure = {"error": error}
            self._steps = [step for step in self._steps if step.slot is not slot]
            self._refresh()
