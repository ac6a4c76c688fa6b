"""What the library's coroutines need in order to wait, and its implementation for asyncio. `reactor` has the blocking one."""

from __future__ import annotations

import abc
import asyncio
import math
import os
import socket
import sys
import time
import weakref
from collections import OrderedDict, deque
from collections.abc import Awaitable, Callable, Collection, Coroutine
from contextlib import suppress
from typing import Any, Protocol, TypeVar

from .shielding import ThreadLock, start_thread, with_cleanup

_Value = TypeVar("_Value")
_BLIND_POLL: float = 0.002  # seconds


def has_greenlets() -> bool:
    """Whether gevent has replaced threads. A signal then arrives in any greenlet, mostly in one that must not wait."""
    return "gevent.monkey" in sys.modules and bool(sys.modules["gevent.monkey"].is_module_patched("threading"))


class Timer(Protocol):
    def cancel(self) -> None: ...


class Poller(abc.ABC):
    """Calls back when sockets are ready. Its callbacks and the coroutines that use its sockets never run at the same time."""

    def __init__(self) -> None:
        self._watched: dict[socket.socket, tuple[Callable[[], None], bool]] = {}
        self._deferred: deque[Callable[[], None]] = deque()
        self._repeated: Callable[[], None] | None = None  # the latest deferred action that has raised an exception
        self.repeats_errors: bool = True  # whether a socket with an error is reported again, until it is closed

    @abc.abstractmethod
    def watch(self, sock: socket.socket, on_ready: Callable[[], None], writes: bool) -> None:
        """Calls `on_ready` whenever the socket may be readable; with `writes`, also if it may be writable."""

    @abc.abstractmethod
    def close_socket(self, sock: socket.socket) -> None: ...

    @abc.abstractmethod
    def defer(self, action: Callable[[], None]) -> None:
        """Runs a short action soon, and never after a fork. It does not wait, so it is for any thread and any moment.

        An action that is interrupted runs once more.
        """

    @abc.abstractmethod
    def post(self, action: Callable[..., object], *arguments: object) -> None:
        """Like `defer`, for an action that belongs to the tasks of `Runtime.spawn`."""

    @property
    @abc.abstractmethod
    def needs_this_thread(self) -> bool:
        """For signal handlers: whether no task runs until the calling thread goes on."""

    def in_thread(self, function: Callable[[], object], then: Callable[[Any, BaseException | None], None]) -> None:
        """Calls a function that may block, and defers `then` with its result or its error."""
        def run() -> None:
            try:
                outcome: tuple[Any, BaseException | None] = (function(), None)
            except BaseException as error:
                outcome = (None, error)
            self.defer(lambda: then(*outcome))
        if not start_thread("distlog wait", run, {}):
            run()

    def _run_deferred(self) -> None:
        while self._deferred:
            action: Callable[[], None] | None = None
            try:
                for action in self._deferred.copy():
                    if action in self._deferred:  # a signal handler may have run it
                        self._deferred.remove(action)
                        action()
            except BaseException:
                if action and action is not self._repeated:
                    self._repeated = action
                    self._deferred.append(action)
                raise


class Runtime(abc.ABC):
    """Tasks and timers of one client in one process. Both implementations use asyncio's futures, which need no event loop."""

    def __init__(self) -> None:
        self.process: int = os.getpid()
        self.is_closed: bool = False

    @abc.abstractmethod
    def poller(self) -> Poller: ...

    @abc.abstractmethod
    def future(self) -> asyncio.Future[Any]: ...

    @abc.abstractmethod
    def call_later(self, seconds: float, action: Callable[[], object]) -> Timer: ...

    @abc.abstractmethod
    def spawn(self, work: Coroutine[Any, Any, _Value], *, ends_with_call: bool = False) -> asyncio.Future[_Value]:
        """Starts a task. One that `ends_with_call` needs no thread in the blocking client."""

    @abc.abstractmethod
    async def call_back(self, callback: Awaitable[object]) -> None:
        """Awaits the result of an application's `async` function, which may use asyncio."""

    @abc.abstractmethod
    def close(self) -> None:
        """Frees what is left, without waiting. For any thread."""

    async def sleep(self, seconds: float) -> None:
        await Condition(self).wait(seconds)

    async def wait(self, tasks: Collection[asyncio.Future[Any]], timeout: float = math.inf,
                   enough: Callable[[Any], bool] = all) -> bool:
        """Returns whether `all` or `any` of the tasks have ended in time. It never cancels them."""
        ended: Condition = Condition(self)

        def note(_: object) -> None:
            ended.notify()
        for task in tasks:
            task.add_done_callback(note)
        try:
            return await ended.until(lambda: enough(task.done() for task in tasks), timeout)
        finally:
            for task in tasks:
                task.remove_done_callback(note)

    async def within(self, seconds: float, work: Coroutine[Any, Any, _Value]) -> _Value:
        """Like `asyncio.wait_for`."""
        task: asyncio.Future[_Value] = self.spawn(work)
        try:
            if not await self.wait([task], seconds):
                raise asyncio.TimeoutError
            return task.result()
        finally:
            task.cancel()


class Condition:
    """Lets coroutines wait for a change. Unlike asyncio's, it belongs to no event loop."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime: Runtime = runtime
        self._waiters: dict[asyncio.Future[None], Callable[[], object] | None] = {}

    def notify(self) -> None:
        for waiter, holds in list(self._waiters.items()):
            if holds is None or holds():
                resolve(waiter)

    async def wait(self, timeout: float = math.inf, holds: Callable[[], object] | None = None) -> None:
        """Waits for the timeout, or for a `notify` at which `holds` does."""
        waiter: asyncio.Future[None] = self._runtime.future()
        timer: Timer | None = self._runtime.call_later(timeout, lambda: resolve(waiter)) if timeout < math.inf else None
        self._waiters[waiter] = holds
        try:
            await waiter
        finally:
            del self._waiters[waiter]
            if timer:
                timer.cancel()

    async def until(self, holds: Callable[[], object], timeout: float = math.inf) -> bool:
        limit: float = time.monotonic() + timeout
        while not holds():
            if (rest := limit - time.monotonic()) <= 0:
                return False
            await self.wait(rest, holds)
        return True


class Semaphore:
    """Admits so many coroutines at a time, in the order of their arrival.

    Each names its turn by an object of its own. So it can release the turn without knowing how far it has come.
    """

    def __init__(self, runtime: Runtime, count: int) -> None:
        self._runtime: Runtime = runtime
        self._count: int = count
        self._admitted: set[object] = set()
        self._waiters: OrderedDict[object, asyncio.Future[None]] = OrderedDict()

    async def _acquire(self, turn: object) -> None:
        if len(self._admitted) < self._count:
            self._admitted.add(turn)
        else:
            await self._waiters.setdefault(turn, self._runtime.future())

    def _release(self, turn: object) -> None:
        """Can be repeated."""
        self._waiters.pop(turn, None)
        self._admitted.discard(turn)
        while self._waiters and len(self._admitted) < self._count:
            first, waiter = next(iter(self._waiters.items()))
            if not waiter.get_loop().is_closed():
                resolve(waiter)
                self._admitted.add(first)
            self._waiters.pop(first, None)

    async def run(self, work: Callable[..., Awaitable[_Value]], *arguments: object) -> _Value:
        """Awaits `work` in its turn. The cleanup is that of `with_cleanup`."""
        turn: object = object()
        try:
            try:
                await self._acquire(turn)
                return await work(*arguments)
            finally:
                self._release(turn)
        except BaseException:
            self._release(turn)
            raise


def resolve(waiter: asyncio.Future[None]) -> bool:
    """Ends a wait. Returns whether there still was one."""
    if waiter.done() or waiter.get_loop().is_closed():
        return False
    waiter.set_result(None)
    return True


class _LoopPoller(Poller):
    """The sockets of one event loop. When that has closed, the next loop takes them over."""

    def __init__(self, runtime: AsyncioRuntime) -> None:
        super().__init__()
        self._process: int = runtime.process
        self._handover: ThreadLock = runtime.handover
        self._loop: Callable[[], asyncio.AbstractEventLoop | None] = lambda: None

    @property
    def loop(self) -> asyncio.AbstractEventLoop | None:
        loop: asyncio.AbstractEventLoop | None = self._loop()
        return None if loop is None or loop.is_closed() else loop

    @property
    def needs_this_thread(self) -> bool:
        try:
            return asyncio.get_running_loop() is self._loop()
        except RuntimeError:
            return self._loop() is None

    def attach(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = weakref.ref(loop)
        self.repeats_errors = isinstance(loop, asyncio.BaseEventLoop)  # uvloop calls once, and then cannot watch the socket
        for sock in list(self._watched):
            self.watch(sock, *self._watched.pop(sock))
        self._run_deferred()

    def watch(self, sock: socket.socket, on_ready: Callable[[], None], writes: bool) -> None:
        former: tuple[Callable[[], None], bool] | None = self._watched.get(sock)
        self._watched[sock] = (on_ready, writes)
        if (former and former[1] == writes) or not (loop := self.loop):
            return
        try:
            if not former:
                loop.add_reader(sock.fileno(), on_ready)
            if writes:
                loop.add_writer(sock.fileno(), on_ready)
            else:
                loop.remove_writer(sock.fileno())
        except NotImplementedError:  # the default loop on Windows
            if not former:
                loop.call_soon(self._poll_blindly, sock)

    def _poll_blindly(self, sock: socket.socket) -> None:
        if sock in self._watched:
            asyncio.get_running_loop().call_later(_BLIND_POLL, self._poll_blindly, sock)
            self._watched[sock][0]()

    def close_socket(self, sock: socket.socket) -> None:
        # After a fork the socket is closed already, and the loop's selector is the parent's, too.
        if self._watched.pop(sock, None) and (loop := self.loop) and self._process == os.getpid():
            with suppress(NotImplementedError):
                loop.remove_reader(sock.fileno())
                loop.remove_writer(sock.fileno())
        sock.close()

    def defer(self, action: Callable[[], None]) -> None:
        if self._process != os.getpid():
            return
        self._deferred.append(action)
        if (loop := self.loop) and self.needs_this_thread:
            loop.call_soon(self._run_deferred)  # saves a system call
        else:
            self.post(self._run_deferred)
        if not self.loop and self._handover.is_mine:
            self._run_deferred()
        elif not self.loop:
            with_cleanup(self._handover.drop, self._run_without_loop)

    def _run_without_loop(self) -> None:
        if self._handover.try_take() and not self.loop:
            self._run_deferred()

    def post(self, action: Callable[..., object], *arguments: object) -> None:
        if loop := self.loop:
            with suppress(RuntimeError):  # it has closed meanwhile
                loop.call_soon_threadsafe(action, *arguments)


class AsyncioRuntime(Runtime):
    """Works in whichever event loop is running, also in those of several threads."""

    def __init__(self) -> None:
        super().__init__()
        self.handover: ThreadLock = ThreadLock()
        self._pollers: list[_LoopPoller] = []

    def poller(self) -> Poller:
        loop: asyncio.AbstractEventLoop = asyncio.get_running_loop()
        for each in self._pollers:
            if each.loop is loop:
                return each
        return self.handover.holding(self._poller_for, loop)

    def _poller_for(self, loop: asyncio.AbstractEventLoop) -> Poller:
        poller: _LoopPoller | None = next((each for each in self._pollers if not each.loop), None)
        if not poller:
            self._pollers.append(poller := _LoopPoller(self))
        poller.attach(loop)
        return poller

    def future(self) -> asyncio.Future[Any]:
        return asyncio.get_running_loop().create_future()

    def call_later(self, seconds: float, action: Callable[[], object]) -> Timer:
        return asyncio.get_running_loop().call_later(seconds, action)

    def spawn(self, work: Coroutine[Any, Any, _Value], *, ends_with_call: bool = False) -> asyncio.Future[_Value]:
        # The loop's factory may be an eager one, whose tasks begin before their creator has noted them.
        return asyncio.Task(work, loop=asyncio.get_running_loop())

    async def call_back(self, callback: Awaitable[object]) -> None:
        await callback

    def close(self) -> None:
        pass
