"""A worker of a group, for the blocking client."""

from __future__ import annotations

import inspect
import queue
import threading
import weakref
from collections.abc import Callable, Generator
from typing import TYPE_CHECKING

from .member import check_run, report_failure, settle_loop
from .session import Session
from .work import Work

if TYPE_CHECKING:
    from ..client import Client


class Member:
    """A worker of a group; see `aio.Member`. Heartbeats and commits run in the client's thread."""

    def __init__(self, client: Client, session: Session) -> None:
        self._client, self._session = client, session
        self._is_entered = False

    def __enter__(self) -> Member:
        self._client._run(self._session.open())
        self._is_entered = True
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        settle_loop(self._session, error)
        self.close()

    def __iter__(self) -> Generator[Work, None, None]:
        self._client._run(self._session.open())
        work = self._session.take_back()
        # As in `Client.consume`: the cycle collector must not wait.
        marker: set[None] = set()
        reachable = weakref.ref(marker, id)
        try:
            while work := self._next(work):
                self._session.lent = work
                yield work
                work.done()
        finally:
            if work is None or not self._is_entered:
                if reachable() is None or threading.current_thread() is self._client._thread:
                    self._client._start(self._session.close)
                else:
                    self.close()

    def run(self, handler: Callable[[Work], object], *, concurrency: int = 1) -> None:
        """Calls `handler` for each record, for up to `concurrency` slots at a time. An exception is a failed attempt.

        One handler runs in the calling thread, the others in threads of their own.
        """
        check_run(handler, concurrency)
        self._client._run(self._session.open())
        threads: list[threading.Thread] = []
        errors: list[BaseException] = []

        def serve() -> None:
            try:
                self._serve(handler, None)
            except BaseException as error:
                errors.append(error)
                self.stop()
        try:
            for _ in range(concurrency - 1):
                thread = threading.Thread(target=serve, name=f"distlog {self._session.group}", daemon=True)
                thread.start()
                threads.append(thread)
            self._serve(handler, self._session.take_back())
        finally:
            self.stop()
            for thread in threads:
                thread.join()
            self.close()
        if errors:
            raise errors[0]

    def _serve(self, handler: Callable[[Work], object], work: Work | None) -> None:
        while work := self._next(work):
            try:
                result = handler(work)
            except BaseException as error:
                report_failure(self._session, work, error)
                continue
            if inspect.iscoroutine(result):  # it has not run
                result.close()
                raise TypeError("an async handler needs distlog.aio.Client")
            work.done()

    def _next(self, ended: Work | None) -> Work | None:
        # Not `Client._run`: a task and two futures for each record would cost more than all the rest.
        answers: queue.SimpleQueue[Work | None] = queue.SimpleQueue()
        self._client._check_may_wait()
        try:
            self._client._loop.call_soon_threadsafe(self._session.exchange, ended, answers.put)
            while True:
                try:
                    return answers.get(timeout=1)
                except queue.Empty:
                    self._client._check_may_wait()
        except BaseException:
            self.stop()  # a work may be taken that nobody gets
            raise

    def stop(self) -> None:
        """Ends the loop or `run` after the records that are being handled. For any thread, and for signal handlers."""
        self._client._loop.call_soon_threadsafe(self._session.stop)

    def close(self) -> None:
        """Commits what is handled, and hands the slots over."""
        if self._client._thread.is_alive():
            self._client._run(self._session.close())
