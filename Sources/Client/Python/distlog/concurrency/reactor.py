"""Runs the library's coroutines for the blocking client, without an event loop of asyncio.

A call runs in its caller's thread. Tasks that outlast a call share one background thread, which exists only while they do.
One lock is held except while waiting, so coroutines take turns as they do in asyncio. Of the waiting threads, one polls the
sockets for all. Locks, threads and `select` are looked up at each use, so gevent's replacements apply.
"""

from __future__ import annotations

import asyncio
import functools
import logging
import math
import os
import socket
import sys
import threading
import time
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from typing import Any, TypeVar, cast

from . import forks
from .runtime import Poller, Runtime, Timer, has_greenlets
from .selection import Selection
from .shielding import Claim, ThreadLock, start_thread, take, with_cleanup

_Value = TypeVar("_Value")
_MAX_WAIT: float = 1.0  # seconds; makes up for a wake-up that a signal has interrupted
_LINGER: float = 1.0  # seconds for which the background thread waits for new tasks
_log: logging.Logger = logging.getLogger("distlog")


class _Timer:
    def __init__(self, timers: dict[_Timer, Callable[[], object]], due: float) -> None:
        self._timers: dict[_Timer, Callable[[], object]] = timers
        self.due: float = due

    def cancel(self) -> None:
        self._timers.pop(self, None)


class _Agenda:
    """What one thread has to run. To its futures it is their event loop."""

    def __init__(self) -> None:
        self.ready: deque[tuple[Callable[..., object], tuple[object, ...]]] = deque()
        self.timers: dict[_Timer, Callable[[], object]] = {}
        self.due: float = math.inf  # no timer is due before
        self.tasks: set[_Task] = set()
        self.alarm: list[Callable[[], object]] = []  # ends the thread's wait; a list, because `pop` needs no lock

    def call_soon(self, action: Callable[..., object], *arguments: object, context: object = None) -> None:
        self.ready.append((action, arguments))
        if self.alarm:
            self.wake()

    def wake(self) -> None:
        try:
            self.alarm.pop()()
        except (IndexError, OSError):  # it does not wait, or the client has closed
            return

    def run_due(self) -> None:
        if self.due <= (now := time.monotonic()):
            for timer in [timer for timer in self.timers if timer.due <= now]:
                self.ready.append((self.timers.pop(timer), ()))
            self.due = min((timer.due for timer in self.timers), default=math.inf)
        for _ in range(len(self.ready)):
            action, arguments = self.ready.popleft()
            action(*arguments)

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        _log.error("%s", context["message"], exc_info=context.get("exception"))

    def get_debug(self) -> bool:
        return False

    def is_closed(self) -> bool:
        return False


class _Task(asyncio.Future[Any]):
    """Like `asyncio.Task`, which would need a running event loop."""

    def __init__(self, agenda: _Agenda, work: Coroutine[Any, Any, Any]) -> None:
        super().__init__(loop=cast("asyncio.AbstractEventLoop", agenda))
        self.work: Coroutine[Any, Any, Any] = work
        self._agenda: _Agenda = agenda
        self._awaited: asyncio.Future[Any] | None = None
        self._is_cancel_due: bool = False
        agenda.tasks.add(self)
        agenda.call_soon(self.step)

    def cancel(self, msg: object = None) -> bool:
        if not (self.done() or self._awaited and self._awaited.cancel()):
            self._is_cancel_due = True
        return not self.done()

    def step(self, _: object = None) -> None:
        """Goes on, unless the task has to wait."""
        if self.done() or self._awaited and not self._awaited.done():
            return
        self._awaited = None
        try:
            if self._is_cancel_due:
                self._is_cancel_due = False
                awaited: asyncio.Future[Any] = self.work.throw(asyncio.CancelledError())
            else:
                awaited = self.work.send(None)
        except StopIteration as end:
            self.set_result(end.value)
        except asyncio.CancelledError:
            super().cancel()
        except BaseException as error:
            self.set_exception(error)
            if not isinstance(error, Exception):
                self.exception()  # marks it as seen
                raise
        else:
            awaited._asyncio_future_blocking = False  # asyncio asks this of every task, and has no public way
            awaited.add_done_callback(self.step)
            self._awaited = awaited
            if self._is_cancel_due and awaited.cancel():
                self._is_cancel_due = False
        finally:
            if self.done():
                self._agenda.tasks.discard(self)


class Reactor(Runtime, Poller):
    """The runtime of one blocking client in one process."""

    def __init__(self) -> None:
        Runtime.__init__(self)
        Poller.__init__(self)
        self._lock: ThreadLock = ThreadLock()
        self._background: _Agenda = _Agenda()
        self._current: _Agenda = self._background  # of the thread that has the lock
        self._thread: threading.Thread | None = None
        self._claim: Claim = {}  # taken while the background thread starts or runs
        self.lacks_thread: bool = False  # it could not be started
        self._polling: tuple[_Agenda, int, float] | None = None  # who polls, in which thread, and since when
        self._sleeping: dict[_Agenda, None] = {}
        self._bell: tuple[socket.socket, ...] = ()  # a pair of sockets that ends a poll
        self._selection: Selection | None = None  # that of the latest poll
        self._closing: list[socket.socket] = []  # those that a poll still has

    @property
    def is_usable(self) -> bool:
        return not self.is_closed and self.process == os.getpid()

    @property
    def is_in_background(self) -> bool:
        return self._thread is threading.current_thread()

    @property
    def needs_this_thread(self) -> bool:
        return self._lock.is_mine

    def check_may_wait(self) -> None:
        forks.check_owner(self.process)
        if self.is_closed:
            raise ValueError("the client is closed")
        if self._thread and self.is_in_background:
            raise RuntimeError("a future's callback runs in the client's own thread, so it cannot wait for the client")

    def run(self, work: Coroutine[Any, Any, _Value]) -> _Value:
        """Runs a coroutine in the calling thread. An exception such as that of Ctrl-C cancels it."""
        try:
            self.check_may_wait()
            result: _Value = self._lock.holding(self._drive, work)
            return result
        finally:
            work.close()

    def run_in_background(self, work: Coroutine[Any, Any, _Value]) -> _Value:
        """Like `run`, for work on the state of tasks, which no signal may interrupt."""
        try:
            self.check_may_wait()
        except Exception:
            work.close()
            raise
        task: asyncio.Future[_Value] = self._lock.holding(self._await_task, work)
        if task.cancelled() and self.is_closed:
            raise ValueError("the client is closed")
        return task.result()

    def _await_task(self, work: Coroutine[Any, Any, _Value]) -> asyncio.Future[_Value]:
        task: asyncio.Future[_Value] = self.spawn(work)
        try:
            self.stand_in(task.done)
            self._drive(self.wait([task]))
        except BaseException:
            task.cancel()
            raise
        return task

    def stand_in(self, is_done: Callable[[], object]) -> None:
        """Does the background thread's work if there can be none, as while Python 3.12 exits."""
        while self.lacks_thread and not (self.is_closed or is_done()):
            self._lock.holding(with_cleanup, self._pass_on, self._turn, self._background)

    def aside(self, wait: Callable[[bool, Any], _Value], timeout: float | None) -> _Value:
        """Waits for something that the tasks bring about. A signal handler may do so while its thread has the lock."""
        if timeout == 0 or not self.needs_this_thread:
            return wait(True, timeout)
        self.check_may_wait()
        return self._unlocked(self._current, wait, True, timeout)

    def join(self) -> None:
        """After `close`: waits for the end of the background thread."""
        if (thread := self._thread) and not self.needs_this_thread:
            thread.join()

    def poller(self) -> Poller:
        return self

    def future(self) -> asyncio.Future[Any]:
        loop: Any = self._current
        return asyncio.Future(loop=loop)

    def call_later(self, seconds: float, action: Callable[[], object]) -> Timer:
        agenda: _Agenda = self._current
        timer: _Timer = _Timer(agenda.timers, time.monotonic() + seconds)
        agenda.timers[timer] = action
        if timer.due < agenda.due:
            agenda.due = timer.due
        return timer

    def spawn(self, work: Coroutine[Any, Any, _Value], *, ends_with_call: bool = False) -> asyncio.Future[_Value]:
        task: _Task = _Task(self._current if ends_with_call else self._background, work)
        if not ends_with_call:
            self._ensure_thread()
        return task

    def post(self, action: Callable[..., object], *arguments: object) -> None:
        if self.is_usable:
            self._background.call_soon(action, *arguments)
            self._ensure_thread()

    def defer(self, action: Callable[[], None]) -> None:
        if self.process != os.getpid():
            return
        self._deferred.append(action)
        if not self.needs_this_thread:
            with_cleanup(self._lock.drop, lambda: self._run_deferred() if self._lock.try_take() else self._end_poll())

    async def call_back(self, callback: Awaitable[object]) -> None:
        async def main() -> None:
            await callback
        ended: asyncio.Future[BaseException | None] = self.future()
        self.in_thread(lambda: asyncio.run(main()), lambda _, error: None if ended.done() else ended.set_result(error))
        if error := await ended:
            raise error

    def watch(self, sock: socket.socket, on_ready: Callable[[], None], writes: bool) -> None:
        if sock not in self._watched or self._watched[sock][1] != writes:
            self._watched[sock] = (on_ready, writes)
            self._end_poll()

    def close_socket(self, sock: socket.socket) -> None:
        self._watched.pop(sock, None)
        if self._polling:
            self._closing.append(sock)
            self._end_poll()
        else:
            sock.close()

    def close(self) -> None:
        def end() -> None:
            for agenda in (self._background, *self._sleeping):
                agenda.wake()
            for sock in self._bell:
                self.close_socket(sock)
        self.defer(end)

    def _drive(self, work: Coroutine[Any, Any, _Value]) -> _Value:
        agenda: _Agenda = _Agenda()
        result: _Value = with_cleanup(functools.partial(self._leave, agenda, self._current), self._follow, agenda, work)
        return result

    def _follow(self, agenda: _Agenda, work: Coroutine[Any, Any, _Value]) -> _Value:
        try:
            self._current = agenda
            while True:
                awaited: asyncio.Future[Any] = work.send(None)
                awaited.add_done_callback(id)  # any callback wakes the thread
                while not awaited.done():
                    if self.is_closed and not self._claim and self._background.tasks:  # nobody will end them
                        raise ValueError("the client is closed")
                    self._turn(agenda)
        except StopIteration as end:
            result: _Value = end.value
            return result
        except BaseException:
            if getattr(work, "cr_frame", None):
                with suppress(asyncio.CancelledError):
                    work.throw(asyncio.CancelledError())  # `close` would not reach an asynchronous generator
            raise

    def _leave(self, agenda: _Agenda, outer: _Agenda) -> None:
        for task in agenda.tasks:
            task.work.close()
        agenda.tasks.clear()
        agenda.ready.clear()
        self._sleeping.pop(agenda, None)
        if self._polling and self._polling[0] is agenda:
            self._polling = None
        self._current = outer
        self._pass_on()

    def _pass_on(self) -> None:
        """Before a thread leaves: another one has to poll."""
        if self._deferred and self.process == os.getpid():
            self._run_deferred()
        if self._sleeping and not self._polling:
            (self._background if self._background in self._sleeping else next(iter(self._sleeping))).wake()

    def _turn(self, agenda: _Agenda) -> None:
        """Waits until there is something to do, and does it."""
        if self._deferred:
            self._run_deferred()
        now: float = time.monotonic()
        timeout: float = min(max(agenda.due - now, 0), _MAX_WAIT)
        if self._polling:  # a signal handler may hold that thread up
            polls: bool = self._polling[1] == threading.get_ident() or now - self._polling[2] > 2 * _MAX_WAIT
        else:
            polls = agenda is self._background or not self._claim
        try:
            if polls and not self.is_closed:
                self._poll(agenda, timeout, now)
            else:
                self._sleep(agenda, timeout)
        finally:
            agenda.alarm.clear()
        agenda.run_due()

    def _sleep(self, agenda: _Agenda, timeout: float) -> None:
        gate: threading.Lock = threading.Lock()
        gate.acquire()
        self._pass_on()
        agenda.alarm.append(gate.release)
        try:
            self._sleeping[agenda] = None
            self._unlocked(agenda, lambda: agenda.ready or gate.acquire(timeout=timeout))
        finally:
            self._sleeping.pop(agenda, None)

    def _poll(self, agenda: _Agenda, timeout: float, now: float) -> None:
        selection: Selection | None = self._selection
        if not selection or self._polling or not selection.is_for(self._watched):
            selection = self._select_anew()
        polling: tuple[_Agenda, int, float] = (agenda, threading.get_ident(), now)
        agenda.alarm.append(self._ring_bell)
        try:
            self._polling = polling
            events: list[tuple[int, int]] = self._unlocked(
                agenda, selection.wait, 0 if agenda.ready or self._deferred else math.ceil(timeout * 1000))
        finally:
            agenda.alarm.clear()
            if self._polling is polling:
                self._polling = None
            while self._closing:
                self._closing.pop().close()
        for number, _ in events:
            if entry := self._watched.get(selection.sockets[number]):
                entry[0]()

    def _select_anew(self) -> Selection:
        if not self._bell:
            self._bell = tuple(map(forks.own, socket.socketpair()))
            for sock in self._bell:
                sock.setblocking(False)
            self._watched[self._bell[0]] = (self._hear_bell, False)
        self._selection = Selection(self._watched.copy())
        return self._selection

    def _unlocked(self, agenda: _Agenda, wait: Callable[..., _Value], *arguments: object) -> _Value:
        def released() -> _Value:
            self._lock.drop()
            return wait(*arguments)

        def resume() -> None:
            self._lock.take_back()
            self._current = agenda
            forks.check_owner(self.process)  # greenlets survive a fork
        return with_cleanup(resume, released)

    def _end_poll(self) -> None:
        if polling := self._polling:
            polling[0].wake()

    def _ring_bell(self) -> None:
        self._bell[1].send(b"\0")

    def _hear_bell(self) -> None:
        try:
            self._bell[0].recv(4096)
        except BlockingIOError:
            return

    def _ensure_thread(self) -> None:
        """A caller that is interrupted cannot know whether it has started the thread, and tries again."""
        if self._claim:
            return
        try:
            self._start_thread()
        except BaseException:
            self._start_thread()
            raise

    def _start_thread(self) -> None:
        self.lacks_thread = not start_thread("distlog", lambda: self._lock.holding(self._serve), self._claim)

    def _serve(self) -> None:
        self._thread = threading.current_thread()
        agenda: _Agenda = self._background
        busy_at: float = time.monotonic()
        checked_at: float = busy_at
        while self.process == os.getpid():
            if not agenda.ready and time.monotonic() - checked_at > _MAX_WAIT:
                checked_at = time.monotonic()  # a signal may have interrupted a caller that was waking a task
                agenda.ready.extend((task.step, ()) for task in agenda.tasks)
            if agenda.tasks or agenda.ready or agenda.timers and not self.is_closed:
                busy_at = time.monotonic()
            elif self.is_closed or time.monotonic() - busy_at >= _LINGER:
                self._claim.clear()
                if not (agenda.ready and take(self._claim)):  # `post` takes no lock
                    self._thread = None
                    return self._pass_on()
            for task in list(agenda.tasks) if self.is_closed else ():
                task.cancel()
            try:
                self._current = agenda
                self._turn(agenda)
            except BaseException as error:
                if has_greenlets() and isinstance(error, (KeyboardInterrupt, SystemExit)):  # meant for the main greenlet
                    hub: Any = sys.modules["gevent"].get_hub()
                    hub.loop.run_callback(hub.handle_system_error, type(error), error)
                elif self.process == os.getpid():
                    _log.exception("a callback in the client's thread has failed")
