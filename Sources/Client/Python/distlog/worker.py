"""A whole worker of several queues: with threads, tasks or processes."""

from __future__ import annotations

import asyncio
import concurrent.futures
import inspect
import logging
import os
import time
from collections.abc import Awaitable, Mapping
from typing import Any, cast

from . import aio
from .blocking import ClientOptions
from .client import Client
from .concurrency.shielding import start_daemon
from .members.blocking_member import Member
from .members.member import check_handler
from .members.turn import check_result
from .members.watchdog import MAX_ABANDONED
from .queues import termination
from .queues.job import Handler, Job
from .queues.shared_session import SharedSession
from .resolver.cluster import is_temporary
from .times import Seconds, seconds_of
from .types import DistlogError

_CANCEL_POLL: float = 0.1  # seconds, as is the next
_START_PAUSE: float = 0.5
_log: logging.Logger = logging.getLogger("distlog")


def work(handlers: Mapping[str, Handler], *, concurrency: int = 1, processes: int | None = None, until_empty: bool = False,
         stop_timeout: Seconds = 25, lease: Seconds = 30, worker: str = "", max_jobs_per_child: int | None = None,
         max_memory_per_child: int | None = None, client: ClientOptions | None = None) -> None:
    """Runs the jobs of each queue in its handler, until SIGTERM or Ctrl-C. This is `python -m distlog work`.

    All queues share `concurrency` threads, or tasks for `async` handlers, or else so many forked `processes`. A child is
    replaced after `max_jobs_per_child` jobs, or when it has used more than `max_memory_per_child` bytes. `until_empty`: it
    returns when no job is due or running; otherwise it also waits for servers that are down at its start. `client` has the
    arguments of `Client`; see `Client.queue` for the others.
    """
    if not handlers:
        raise ValueError("a worker needs at least one queue")
    for handler in handlers.values():
        check_handler(handler)
    _check_processes(processes, concurrency, max_jobs_per_child, max_memory_per_child)

    def session_of(own: aio.Client) -> SharedSession:
        return SharedSession(own._cluster, own._message, list(handlers), seconds_of(lease), worker, seconds_of(stop_timeout),
                             until_empty)

    async def call(job: Job) -> None:
        check_result(await cast("Awaitable[object]", handlers[job.log](job)))

    async def run_tasks() -> None:
        async with aio.Client(**client or {}) as own:
            member: aio.Member[Job] = aio.Member(session_of(own))
            if not processes:
                return await member.run(call, concurrency=concurrency)
            from .queues.child import Child  # only now: some systems lack its modules
            from .queues.children import Children
            children = Children(Child(handlers, own._message, max_jobs_per_child, max_memory_per_child))
            try:
                await member.run(children.handle, concurrency=processes)
            finally:
                await children.close()

    termination.prepare()
    if not until_empty:
        await_servers(client or {}, next(iter(handlers)))
    if processes or all(map(inspect.iscoroutinefunction, handlers.values())):
        loop: asyncio.AbstractEventLoop = asyncio.new_event_loop()
        return _complete(loop, loop.create_task(run_tasks()))
    with Client(**client or {}) as blocking, _Bridge(handlers) as bridge:
        Member[Job](blocking, session_of(blocking._client)).run(bridge, concurrency=concurrency, max_abandoned=MAX_ABANDONED)


def await_servers(options: ClientOptions, queue: str) -> None:
    """Returns when the cluster answers a question about the queue: a worker may boot before the servers."""
    reasons: set[str] = set()
    with Client(**options) as client:
        while True:
            try:
                client.describe_queue(queue)
                break
            except DistlogError as error:
                if error.reason in ("LOG_NOT_FOUND", "ACL_DENIED"):
                    break
                # A handshake that fails is UNREACHABLE, too, but waiting does not repair a certificate.
                if not is_temporary(error) or error.reason == "UNREACHABLE" and "certificate" in str(error):
                    raise
                if error.reason not in reasons:
                    _log.warning("the worker waits for the servers: %s", error)
                reasons.add(error.reason)
            time.sleep(_START_PAUSE)
    if reasons:
        _log.warning("the servers answer now")


def _check_processes(processes: int | None, concurrency: int, *limits: int | None) -> None:
    if processes is not None and not 1 <= processes <= 1024:
        raise ValueError(f"`processes` is {processes}, not 1 to 1024")
    if processes and concurrency != 1:
        raise ValueError("give either `concurrency` or `processes`: each process runs one job at a time")
    if processes and not hasattr(os, "fork"):
        raise ValueError("`processes` needs a system with fork")
    if any(limit is not None and not (processes and limit > 0) for limit in limits):
        raise ValueError("the limits of a child must be more than 0, and need `processes`")


def _complete(loop: asyncio.AbstractEventLoop, main: asyncio.Future[Any]) -> None:
    """Runs and closes an event loop. asyncio would end it at the SystemExit of any task that a handler has started."""
    try:
        while not main.done():
            try:
                loop.run_until_complete(main)
            except (SystemExit, KeyboardInterrupt):
                if termination.may_raise_here():
                    main.cancel()
                    loop.run_until_complete(asyncio.wait([main]))
                    raise
        main.result()
    finally:
        loop.close()


class _Bridge:
    """The handler of threads. It runs what a queue's handler returns to be awaited in one event loop for all."""

    def __init__(self, handlers: Mapping[str, Handler]) -> None:
        self._handlers: Mapping[str, Handler] = handlers
        self._loop: asyncio.AbstractEventLoop = asyncio.new_event_loop()
        self._ended: asyncio.Future[None] = self._loop.create_future()

    def __enter__(self) -> _Bridge:
        start_daemon("distlog tasks", lambda: _complete(self._loop, self._ended))
        return self

    def __exit__(self, *_: object) -> None:
        self._loop.call_soon_threadsafe(self._ended.set_result, None)

    def __call__(self, job: Job) -> None:
        outcome: Any = self._handlers[job.log](job)
        if not inspect.iscoroutine(outcome):
            return check_result(outcome)
        task: concurrent.futures.Future[object] = asyncio.run_coroutine_threadsafe(outcome, self._loop)
        while not task.done():
            if job.is_cancelled:
                task.cancel()
                return None
            concurrent.futures.wait([task], _CANCEL_POLL)
        check_result(task.result())
