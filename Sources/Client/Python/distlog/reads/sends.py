"""Keeps a consumer from committing a record before the copies that its loop has sent are stored.

1. While the application has a record or a batch, a `Sends` is open in its context: in its thread or task, and in the tasks
   that it starts. Nested loops have one each. A `Relay` leads to it from a task that lets other tasks fetch its records.
   A thread pool passes on no context, so `follow_pools` does that, and has the loop wait for the pool's task as for a record.
2. A producer, of any client, adds the future of each record to the open ones, and removes it when it has the outcome.
3. A failed record stays in `failures` until the application has seen its error: it has asked the future, or a `flush` or
   `close` of that producer has raised inside the same loop. If the loop has a later record by then, the error may be what
   ends it. So that counts only when a cursor's loop goes on, and never in a group, which commits each record at once.
4. Before a commit passes the record, it awaits `Sends.error`. If there is one, the record is not passed.

Producers, loops and commits may be in different threads, so each change here is one operation on a dict.
"""

from __future__ import annotations

import contextvars
import functools
import threading
import weakref
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, ClassVar, Protocol

from ..codes import StatusCode
from ..concurrency.runtime import Condition, Poller, Runtime
from ..types import DistlogError

Failures = dict["Sent", tuple[Exception, object]]
"""The failed records whose error one loop has not seen, each with that error and its producer."""

current: contextvars.ContextVar[tuple[Sends | Relay, ...]] = contextvars.ContextVar("sends", default=())
_TASK_TIMEOUT: float = 5  # seconds; as for a record, a commit waits twice as long


class Sent:
    """The part of a producer's future that reports to the loops in which its record was sent."""

    has_producers: ClassVar[bool] = False  # whether this process has ever made one
    _sends: tuple[Sends, ...] = ()
    _calling_back: int = 0  # the thread that is giving the future its error

    def _join(self, loops: tuple[Sends | Relay, ...], timeout: float) -> None:
        """`timeout`: that of the producer's client."""
        self._sends = _resolve(loops)
        for sends in self._sends:
            if sends.is_open or sends.tasks:
                sends.is_used = True
                sends.waiting[self] = timeout

    def _note_failure(self, error: Exception, producer: object) -> None:
        """Comes before the future gets the error, so that its callbacks can see it."""
        self._calling_back = threading.get_ident()
        for sends in self._sends:
            if self in sends.waiting:
                sends.failures[self] = error, producer

    def _note_end(self) -> None:
        self._calling_back = 0
        for sends in self._sends:
            sends.waiting.pop(self, None)
            if not sends.waiting and (wake := sends.wake):
                wake()

    def _note_seen(self) -> None:
        loops: tuple[Sends, ...] = () if self._calling_back == threading.get_ident() else _resolve(current.get())
        for sends in self._sends:
            next((each for each in reversed(loops) if each.failures is sends.failures), sends).see(self)


class _PoolTask(Sent):
    """A function that a loop has given to a thread pool. Until it ends, it may send records for that loop."""

    def __init__(self, loops: tuple[Sends, ...]) -> None:
        self._join(loops, _TASK_TIMEOUT)
        for sends in loops:
            sends.tasks[self] = None

    def run(self, function: Callable[[], object]) -> object:
        token: contextvars.Token[tuple[Sends | Relay, ...]] = current.set(self._sends)
        try:
            return function()
        finally:
            current.reset(token)
            self.end()

    def end(self, _: object = None) -> None:
        for sends in self._sends:
            sends.tasks.pop(self, None)
        self._note_end()


@functools.cache
def follow_pools() -> None:
    """Wraps `ThreadPoolExecutor.submit`. Outside of a consumer's loop, that changes nothing."""
    submit: Callable[..., Future[Any]] = ThreadPoolExecutor.submit

    @functools.wraps(submit)
    def submit_for_loops(pool: ThreadPoolExecutor, function: Callable[..., object], /, *args: Any, **kwargs: Any) -> Future[Any]:
        loops: tuple[Sends, ...] = tuple(sends for sends in _resolve(current.get()) if sends.is_open or sends.tasks)
        if not loops or type(pool).__name__ == "InterpreterPoolExecutor":  # that one shares no producer
            return submit(pool, function, *args, **kwargs)
        task: _PoolTask = _PoolTask(loops)
        try:
            future: Future[Any] = submit(pool, task.run, functools.partial(function, *args, **kwargs))
        except BaseException:
            task.end()
            raise
        future.add_done_callback(task.end)  # it may be cancelled before it runs
        return future
    ThreadPoolExecutor.submit = submit_for_loops  # type: ignore[method-assign, assignment]


class Sends:
    """The records that a loop or a handler has sent while it had one record or batch."""

    __slots__ = ("failures", "is_open", "is_passed", "is_used", "seen", "tasks", "waiting", "wake")

    def __init__(self, failures: Failures) -> None:
        follow_pools()
        self.failures: Failures = failures  # of the whole loop
        self.waiting: dict[Sent, float] = {}
        self.tasks: dict[_PoolTask, None] = {}  # these are in `waiting`, too
        self.is_open: bool = True
        self.is_used: bool = False
        self.is_passed: bool = False
        self.seen: list[Sent] = []  # failures of earlier records, which count as seen if the loop goes on
        self.wake: Callable[[], None] | None = None

    def enter(self) -> Sends:
        """Makes the sends of the calling thread or task count, until `is_open` is cleared."""
        if self not in (loops := current.get()):
            current.set((*[sends for sends in loops if sends.is_open], self))
        return self

    def see(self, sent: Sent) -> None:
        """Notes that the loop has got the error of `sent` while it had this record."""
        if self.is_passed or self in sent._sends:
            self.failures.pop(sent, None)
        else:
            self.seen.append(sent)
            self.is_used = True

    def go_on(self) -> None:
        """The loop has asked for its next record, so it has dealt with the errors that it has seen."""
        self.is_open, self.is_passed = False, True
        for sent in self.seen:
            self.failures.pop(sent, None)

    @property
    def is_settled(self) -> bool:
        """Whether a commit needs neither to wait nor to fail."""
        return not (self.waiting or self.failures and self._unseen())

    async def error(self, runtime: Runtime) -> Exception | None:
        """Waits for all outcomes. Returns the first error that the loop has not seen."""
        ended: Condition = Condition(runtime)
        poller: Poller = runtime.poller()
        self.wake = lambda: poller.defer(ended.notify)
        while waiting := self.waiting.copy():
            # A producer that runs ends a batch within its timeout. One in an event loop that has stopped never does.
            # A pool's task may take any time, unless the process has no producer with which it could send.
            has_ended: bool = await ended.until(lambda: not self.waiting, 2 * max(waiting.values()))
            if not has_ended and self.waiting == waiting and waiting.keys() - self.tasks.copy().keys():
                return DistlogError(StatusCode.DEADLINE_EXCEEDED, "OUTCOME_UNKNOWN",
                                    "records that the loop has sent are not acknowledged, so its position is not committed")
            if not (has_ended or Sent.has_producers):
                for task in self.tasks.copy():
                    task.end()
        if self._unseen():
            await runtime.sleep(0)  # asyncio runs a future's callbacks in its next pass
        return self._unseen()

    def _unseen(self) -> Exception | None:
        return next((error for sent, (error, _) in self.failures.copy().items() if self in sent._sends), None)


class Loop(Protocol):
    @property
    def _sends(self) -> Sends | None:
        """Those of the record that the application has got last."""


class Relay:
    """Stands for the latest `Sends` of a loop, in the task that has created its iterator.

    `asyncio.wait_for(anext(records), ...)` runs the iterator in a task of its own, whose context ends with it.
    """

    __slots__ = ("loop",)

    def __init__(self, loop: Loop) -> None:
        self.loop: weakref.ref[Loop] = weakref.ref(loop)
        others: list[Sends | Relay] = [each for each in current.get() if not (isinstance(each, Relay) and each.loop() is loop)]
        current.set((*[each for each in others if each.is_open], self))

    @property
    def is_open(self) -> bool:
        return self.loop() is not None


def _resolve(loops: tuple[Sends | Relay, ...]) -> tuple[Sends, ...]:
    found: tuple[Sends, ...] = ()
    for each in loops:
        sends: Sends | None = each if isinstance(each, Sends) else loop._sends if (loop := each.loop()) else None
        if sends and sends not in found:
            found += (sends,)
    return found


def note_reported(producer: object) -> None:
    """The error of a `flush` or `close` tells the calling loops of all their records that have failed in this producer."""
    for sends in _resolve(current.get()):
        for sent, (_, source) in sends.failures.copy().items():
            if source is producer and sends.is_open:
                sends.see(sent)
