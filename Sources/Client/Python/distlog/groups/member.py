"""A worker of a group, for asyncio."""

from __future__ import annotations

import asyncio
import inspect
import logging
import signal
import sys
from collections.abc import AsyncGenerator, Awaitable, Callable

from .session import Session
from .work import Work


class Member:
    """A worker of a group. Loop over it, or `run` a handler. It leaves the group when that ends, or else with its `with`.

    In a loop, a record is handled when the loop asks for the next one, or after `work.done()`. Otherwise it comes again, and
    its outputs are dropped. Inside `with`, an exception counts as a failed attempt, and `break` or cancellation does not.
    Without `with` they look the same, and all count.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._is_entered = False

    async def __aenter__(self) -> Member:
        await self._session.open()
        self._is_entered = True
        return self

    async def __aexit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        settle_loop(self._session, error)
        await self.close()

    async def __aiter__(self) -> AsyncGenerator[Work, None]:
        await self._session.open()
        work = self._session.take_back()
        try:
            while work := await self._next(work):
                self._session.lent = work
                yield work
                work.done()
        finally:
            if work is None or not self._is_entered:
                await self.close()

    async def run(self, handler: Callable[[Work], Awaitable[object]], *, concurrency: int = 1) -> None:
        """Calls `handler` for each record, for up to `concurrency` slots at a time. An exception is a failed attempt."""
        check_run(handler, concurrency)
        await self._session.open()
        tasks = [asyncio.create_task(self._serve(handler)) for _ in range(concurrency)]
        try:
            await asyncio.gather(*tasks)
        finally:
            self.stop()
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            await self.close()

    async def _serve(self, handler: Callable[[Work], Awaitable[object]]) -> None:
        work = self._session.take_back()
        while work := await self._next(work):
            try:
                if inspect.isawaitable(result := handler(work)):
                    await result
            except BaseException as error:
                report_failure(self._session, work, error)
            work.done()

    async def _next(self, ended: Work | None) -> Work | None:
        answer: asyncio.Future[Work | None] = asyncio.get_running_loop().create_future()
        try:
            await asyncio.sleep(0)  # heartbeats and commits need a turn, also if the handler never waits
            self._session.exchange(ended, lambda work: None if answer.done() else answer.set_result(work))
            return await answer
        except asyncio.CancelledError:
            self.stop()  # a work may be taken that nobody gets
            raise

    def stop(self) -> None:
        """Ends the loop or `run` after the records that are being handled."""
        self._session.stop()

    async def close(self) -> None:
        """Commits what is handled, and hands the slots over."""
        await self._session.close()


def check_run(handler: object, concurrency: int) -> None:
    if not callable(handler) or inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
        raise TypeError("the handler must be a function that takes a distlog.Work, and does not yield")
    if not 1 <= concurrency <= 1024:
        raise ValueError(f"`concurrency` is {concurrency}, not 1 to 1024")


def _is_interruption(error: BaseException) -> bool:
    """Whether the worker was told to end. All else counts against the record, which could otherwise end every run."""
    if isinstance(error, SystemExit):
        return error.code in (None, 0, 128 + signal.SIGINT, 128 + signal.SIGTERM)
    if not isinstance(error, asyncio.CancelledError):
        return isinstance(error, (KeyboardInterrupt, GeneratorExit))
    # A handler also gets this error from something that it awaits.
    try:
        task = asyncio.current_task()
    except RuntimeError:  # no event loop
        return False
    return task is not None and (sys.version_info < (3, 11) or task.cancelling() > 0)


def settle_loop(session: Session, error: BaseException | None) -> None:
    work, session.lent = session.lent, None
    if work and error is not None and not _is_interruption(error):
        work.fail(error)


def report_failure(session: Session, work: Work, error: BaseException) -> None:
    """Takes what a handler has raised. Raises it again if it is no `Exception`, and so is meant to end the worker."""
    if not isinstance(error, Exception):
        if not _is_interruption(error):
            work.fail(error)
        raise error
    logging.getLogger("distlog").warning('group "%s": attempt %d at offset %d of "%s" has failed',
                                         session.group, work.attempt, work.offset, work.log, exc_info=error)
    work.fail(error)
