"""The bookkeeping of a group's member in the Python library, under random and scripted orders of its events."""

# test:

import asyncio
import functools
import math
import random
import sys
import types

import grpc

from distlog.groups.ledger import Ledger
from distlog.groups.session import Session
from distlog.protocol.messages import message
from distlog.concurrency.runtime import AsyncioRuntime
from distlog.types import DistlogError, message_of
from harness import checks
from harness.checks import equal, true

check = checks.Checks()
GroupSlot, Response = message("log.v1.GroupSlot"), message("log.v1.ReadGroupResponse")
Assignment = message("log.v1.GroupAssignment")
SLOTS, END = 4, 80
DAY_MS = 86_400_000
FENCED = DistlogError(grpc.StatusCode.FAILED_PRECONDITION, "FENCED", "by the script")


class World:
    """The servers' side of one member. Each record's output is its offset; a failed record is passed or retried by chance."""

    def __init__(self, seed):
        self.random, self.ledger = random.Random(seed), Ledger(message_of)
        self.batch = (1, 1, 5, 40)[seed % 4]
        self.slot_of = [self.random.randrange(SLOTS) for _ in range(END)]
        self.refused = set(self.random.sample(range(END), 3))
        self.slots = [GroupSlot(slot=number, epoch=1) for number in range(SLOTS)]
        self.passed, self.running, self.failed = [], [], set(self.refused)
        self.reading = self.committing = self.attempt = None

    def heartbeat(self):
        self.ledger.assign([GroupSlot.FromString(slot.SerializeToString()) for slot in self.slots])

    def disturb(self):
        slot = self.random.choice(self.slots)
        if self.random.random() < 0.5:
            slot.release = True
        else:
            slot.epoch, slot.isolated = slot.epoch + 1, self.random.random() < 0.3

    def read(self):
        if self.reading:
            self.ledger.add(*self.reading)
        self.reading, slots = None, self.ledger.to_read(True)
        ends = [min(END, slot.read + self.random.randrange(30)) for slot in slots]
        passed = [(at, slot.state.slot) for slot, end in zip(slots, ends, strict=True) for at in range(slot.read, end)]
        own = [at for at, number in passed if self.slot_of[at] == number]
        batch = {"slots": [self.slot_of[at] for at in own], "positions": own, "records": [{"offset": at} for at in own]}
        if passed:
            self.reading = slots, Response(batches=[batch], positions=ends, should_commit=True)

    def start(self):
        if turn := self.ledger.take(0, self.batch):
            true(len(turn.works) <= self.batch, "a batch keeps its limit")
            for work in turn.works:
                true(work.slot not in self.busy(), "a slot has one handler")
                if self.ledger.slots[work.slot].state.isolated:
                    equal((self.running, len(turn.works), self.attempt), ([], 1, work.offset),
                          "others beside an isolated record, and its attempt")
                work.produce("out", str(work.offset))
            self.running.append(turn)

    def busy(self):
        return {work.slot for turn in self.running for work in turn.works}

    def finish(self):
        if self.running:
            turn = self.running.pop(self.random.randrange(len(self.running)))
            for work in turn.works:
                if self.random.random() < 0.05:
                    work.fail("by chance")
                    self.failed.add(work.offset)
            if turn.works[1:] and self.random.random() < 0.3:
                turn.fail(ValueError())
            else:
                turn.done()
            self.ledger.finish(turn)

    def commit(self):
        commit, self.committing = self.committing, None
        if not (commit and commit.progress):
            self.committing = (self.ledger.is_commit_due or self.ledger.has_progress) and self.ledger.next_commit()
            return
        outputs = [int(record.value) for append in commit.appends for record in append["records"]]
        steps = [(self.slots[step["slot"]], step) for step in commit.progress.values()]
        if self.refused & set(outputs):
            return self.ledger.refused(commit, "too large")
        if all(slot.epoch == step["epoch"] for slot, step in steps):
            self.store(steps, outputs)
            if self.random.random() < 0.5:  # its response overtakes that of the commit
                self.heartbeat()
            self.ledger.committed(commit)
        else:
            self.ledger.assign([])
        self.heartbeat()

    def store(self, steps, outputs):
        self.passed, self.attempt = self.passed + outputs, None
        for slot, step in steps:
            equal(step["from_position"], slot.position)
            slot.position = step["to_position"]
            if "attempt" in step:
                self.attempt = slot.position
            if "error" in step or "release" in step:
                true(slot.slot not in self.busy(), "a slot is given up after its handler")
                slot.epoch, slot.release = slot.epoch + 1, False
            if "error" in step and self.random.random() < 0.5:
                true(slot.position in self.failed, "only a record that has failed is blamed")
                self.passed.append(slot.position)
                slot.position += 1


@check
def each_record_is_passed_once_and_in_its_slots_order():
    for seed in range(60):
        world = World(seed)
        events = [world.disturb, world.heartbeat, world.read, world.start, world.finish, world.commit]
        try:
            for turn in range(20_000):
                # A new epoch would free a member that is stuck, so the disturbances end.
                world.random.choices(events, [turn < 500, 3, 8, 30, 20, 5 + seed % 20])[0]()
                if all(slot.position == END for slot in world.slots):
                    break
            equal(sorted(world.passed, key=world.slot_of.__getitem__), sorted(range(END), key=world.slot_of.__getitem__))
        except Exception as error:
            raise AssertionError(f"seed {seed}: {error!r}") from error


@check
def the_oldest_suspect_is_tried_first():
    ledger = Ledger(message_of)
    ledger.assign([GroupSlot(slot=number, epoch=1, isolated=True) for number in range(3)])
    batch = {"slots": [2, 1, 2, 0], "positions": range(4), "records": [{"offset": at} for at in range(4)]}
    ledger.add(ledger.to_read(True), Response(batches=[batch], positions=[4] * 3))
    tried = []
    for _ in range(20):
        if turn := ledger.take(0):
            tried.append(turn.works[0].offset)
            turn.done()
            ledger.finish(turn)
        ledger.committed(ledger.next_commit())
    equal(tried, [0, 1, 2, 3])


def read_backlog(ledger):
    """Answers reads until the ledger wants none, and returns their sizes. Offset n is in slot n mod SLOTS."""
    sizes = []
    while slots := ledger.to_read(False):
        start, limit = min(slot.read for slot in slots), ledger.read_limits(slots).get("max_records", 1000)
        own = sorted(at for slot in slots for at in range(slot.read, start + SLOTS * limit)
                     if at % SLOTS == slot.state.slot)[:limit]
        batch = {"slots": [at % SLOTS for at in own], "positions": own, "records": [{"offset": at} for at in own]}
        ledger.add(slots, Response(batches=[batch], positions=[max(slot.read, own[-1] + 1) for slot in slots]))
        sizes.append(len(own))
    return sizes


@check
def a_retry_does_not_wait_for_the_backlog():
    ledger, others = Ledger(message_of), [GroupSlot(slot=number, epoch=1) for number in range(1, SLOTS)]
    for attempt in range(1, 5):
        ledger.assign([GroupSlot(slot=0, epoch=attempt, attempts=attempt - 1), *others])
        equal(read_backlog(ledger), [1000 if attempt == 1 else 64])
        turn = ledger.take(0)
        equal((turn.works[0].offset, turn.works[0].attempt), (0, attempt))
        turn.works[0].fail("again")
        ledger.finish(turn)
        ledger.assign([GroupSlot(slot=0, epoch=attempt + 1, attempts=attempt, paused=True), *others])
        equal(read_backlog(ledger), [], "reads during the back-off")


@check
def a_backlog_without_failures_takes_only_full_reads():
    ledger, sizes = Ledger(message_of), []
    for _ in range(30):
        ledger.assign([GroupSlot(slot=number, epoch=1) for number in range(SLOTS)])
        sizes += read_backlog(ledger)
        turn = ledger.take(0, 100)
        turn.done()
        ledger.finish(turn)
        ledger.committed(ledger.next_commit())
    equal(sizes, [1000] * 4)


@check
def gained_slots_are_read_until_a_response_reaches_them_or_the_end():
    ledger, states = Ledger(message_of), [GroupSlot(slot=number, epoch=1, position=10_000 * number) for number in range(SLOTS)]
    ledger.assign(states[:1])
    read_backlog(ledger)
    ledger.assign(states[:3])
    equal(read_backlog(ledger), [64, 64])
    ledger.assign(states)
    ledger.add(ledger.to_read(False), Response(positions=[30_000]))
    equal(read_backlog(ledger), [])


@check
def gained_slots_are_not_read_beyond_the_memory_limit():
    ledger = Ledger(message_of)
    for number in range(40):
        ledger.assign([GroupSlot(slot=each, epoch=1) for each in range(number + 1)])
        if slots := ledger.to_read(False):
            batch = {"slots": [number], "positions": [number], "records": [{"value": bytes(2 << 20)}]}
            ledger.add(slots, Response(batches=[batch], positions=[number + 1]))
    equal(sum(len(slot.queue) for slot in ledger.slots.values()), 32)


def looking_ahead():
    """A ledger with a backlog that has passed the offsets below 20, and the turn at 20 with its lookahead."""
    ledger = Ledger(message_of)
    ledger.assign([GroupSlot(slot=number, epoch=1) for number in range(SLOTS)])
    read_backlog(ledger)
    for _ in range(20):
        turn = ledger.take(0)
        turn.done()
        ledger.finish(turn)
    turn = ledger.take(0)
    ledger.look_ahead(turn, math.inf)
    return ledger, turn


def claim(turn, count):
    for _ in range(count):
        turn.done()
        turn = turn.ahead.claim()
    return turn


def positions(commit):
    return [each["to_position"] for each in commit.progress.values()]


@check
def a_commit_passes_the_records_before_the_one_that_a_thread_has_claimed():
    ledger, turn = looking_ahead()
    turn = claim(turn, 6)
    equal((turn.works[0].offset, ledger.is_commit_due), (26, False))
    equal(positions(ledger.next_commit()), [28, 29, 26, 27])
    equal((list(ledger.running), ledger.has_progress), ([turn], True), "the running turn, and whether a commit follows")


@check
def a_slot_that_is_taken_away_ends_the_lookahead():
    for change in ({"release": True}, {"paused": True}, {"epoch": 2}):
        ledger, turn = looking_ahead()
        ahead, turn = turn.ahead, claim(turn, 2)
        ledger.assign([GroupSlot(**{"slot": number, "epoch": 1, **(change if number == 3 else {})}) for number in range(SLOTS)])
        equal((ahead.claim(), list(ledger.running)), (None, [turn]), str(change))
        turn.done()
        ledger.finish(turn)
        equal(ledger.take(0).works[0].offset, 24, str(change))


@check
def a_second_handler_gets_the_records_that_were_prepared_for_the_first():
    ledger, turn = looking_ahead()
    ahead, turn = turn.ahead, claim(turn, 3)
    equal((ledger.take(0).works[0].offset, ahead.claim()), (24, None))


@check
def a_lookahead_that_was_too_long_shortens_the_next():
    ledger, turn = looking_ahead()
    turn = claim(turn, 9)
    turn.done()
    ledger.finish(turn)
    turn = ledger.take(0)
    ledger.look_ahead(turn, math.inf)
    equal((turn.works[0].offset, turn.ahead.size), (30, 10))


@check
def a_lookahead_keeps_the_limit_of_uncommitted_records():
    ledger, turn = looking_ahead()
    offsets = list(range(20))
    while turn:
        offsets.append(turn.works[0].offset)
        turn.done()
        if following := turn.ahead and turn.ahead.claim():
            turn = following
            continue
        ledger.finish(turn)
        if turn := ledger.take(0):
            ledger.look_ahead(turn, math.inf)
    equal((offsets, ledger.is_commit_due), (list(range(100 * SLOTS)), True))


class Scripted(Session):
    """A session with one handler, whose calls wait for `answer`. The source has three records, all in slot 0."""

    def __init__(self):
        join = {"config": {"logs": ["in"]}, "start": {"start": "START_EARLIEST"}}
        cluster = types.SimpleNamespace(runtime=AsyncioRuntime(), parts=set())
        super().__init__(cluster, message_of, "g", join, False, None, False)
        self.loop, self.calls, self.started = asyncio.new_event_loop(), [], []
        self.handler = types.SimpleNamespace(max_records=None, give=self.note_start)

    def note_start(self, turn):
        if turn:
            self.started.append(turn.works[0].offset)

    async def _call(self, method, wait=0, **fields):
        if method == "ReadGroup" and min(fields["positions"]) < 3:
            own = range(fields["positions"][0], 3) if fields["slots"][0] == 0 else []
            batch = {"slots": [0] * len(own), "positions": own, "records": [{"offset": at} for at in own]}
            return Response(batches=[batch], positions=[3] * len(fields["slots"]))
        self.calls.append((method, future := self.loop.create_future()))
        return await future

    def settle(self):
        """No task waits for a clock or a socket, so a fixed number of passes through the event loop is enough."""
        for _ in range(100):
            self.loop.run_until_complete(asyncio.sleep(0))
        equal(self._failure, None, "the member's error")

    def answer(self, method, outcome):
        """Ends the oldest open call of a method."""
        waiting = [future for name, future in self.calls if name == method and not future.done()]
        true(waiting, f"{method} is called")
        (waiting[0].set_exception if isinstance(outcome, Exception) else waiting[0].set_result)(outcome)
        self.settle()

    def end_turn(self, fails=False, has_output=True):
        (turn,) = self.turns
        if has_output:
            turn.works[0].produce("out", "a")
        if fails:
            turn.fail(ValueError())
        turn.done()
        self.loop.call_soon(self.exchange, turn, self.handler)
        self.settle()


def assigned(generation, *slots, member=1):
    """Each slot is an epoch and a position."""
    return Assignment(group_id=1, member_id=member, generation=generation, session_ms=DAY_MS, processing_limit_ms=DAY_MS,
                      feature_level=7, slots=[GroupSlot(slot=n, epoch=epoch, position=at) for n, (epoch, at) in enumerate(slots)])


def scripted(script):
    """Runs `script` with a member whose handler has the first record."""
    @functools.wraps(script)
    def run():
        member = Scripted()
        try:
            member.exchange(None, member.handler)
            member.loop.create_task(member.open())
            member.settle()
            member.answer("JoinGroup", assigned(1, (1, 0)))
            script(member)
        finally:
            for task in asyncio.all_tasks(member.loop):
                task.cancel()
            member.settle()
            member.loop.close()
    return run


@check
@scripted
def the_record_after_a_skipped_one_is_handled_once(member):
    skipped = assigned(2, (2, 1))
    member.end_turn(fails=True)
    member.answer("HeartbeatGroup", skipped)
    member.answer("CommitGroup", FENCED)
    for _ in range(2):  # the regular heartbeat, and the one that asks for the positions
        member.answer("HeartbeatGroup", skipped)
    member.end_turn()
    equal(member.started, [0, 1, 2])


@check
@scripted
def a_member_goes_on_when_an_overtaken_commit_was_stored(member):
    member.end_turn(fails=True)
    member.answer("HeartbeatGroup", assigned(3, (3, 1)))
    member.answer("CommitGroup", assigned(2, (2, 0)))
    equal(member.started, [0, 1])


@check
@scripted
def a_commit_of_an_ended_session_does_not_hold_up_the_next(member):
    member.end_turn(fails=True)
    member.answer("HeartbeatGroup", assigned(2, (2, 1)))
    member.answer("HeartbeatGroup", FENCED)
    member.answer("JoinGroup", assigned(4, (3, 1), member=2))
    equal(member.started, [0, 1])
    member.answer("CommitGroup", FENCED)
    member.end_turn()
    equal(member.started, [0, 1, 2])


@check
@scripted
def a_heartbeat_from_before_a_refusal_does_not_bring_back_committed_records(member):
    member.end_turn()
    member.answer("CommitGroup", assigned(2, (1, 1), (1, 0)))
    member.end_turn()
    member.end_turn()
    member.answer("CommitGroup", FENCED)  # for slot 1, which has a new epoch
    member.answer("HeartbeatGroup", assigned(2, (1, 0), (1, 0)))
    member.answer("HeartbeatGroup", assigned(3, (1, 1), (2, 0)))
    equal(member.started, [0, 1, 2, 1])


@check
@scripted
def progress_waits_for_the_interval_and_outputs_do_not(member):
    member._commit_at = math.inf
    member.end_turn(has_output=False)
    equal([name for name, _ in member.calls if name == "CommitGroup"], [])
    member.end_turn()
    member.answer("CommitGroup", assigned(2, (1, 2)))


@check
@scripted
def a_failure_does_not_wait_for_the_interval(member):
    member._commit_at = math.inf
    member.end_turn(fails=True, has_output=False)
    member.answer("CommitGroup", assigned(2, (2, 0)))


if __name__ == "__main__":
    sys.exit(check.run())
