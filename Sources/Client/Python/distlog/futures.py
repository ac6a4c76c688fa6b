"""The futures that producers return. A record cannot be taken back, so none of them ever says that it was cancelled."""

from __future__ import annotations

import asyncio
import concurrent.futures
import os
from collections.abc import Generator
from typing import Any

from . import forks
from .sends import Sent
from .times import Seconds, seconds_of


class OffsetFuture(concurrent.futures.Future[int], Sent):
    """The offset of a record of the blocking producer."""

    def __init__(self, process: int) -> None:
        super().__init__()
        self._process = process

    def cancel(self) -> bool:
        return False

    def result(self, timeout: Seconds | None = None) -> int:
        self._check_process()
        if self._sends:
            self.exception(timeout)
        return super().result(None if timeout is None else seconds_of(timeout))

    def exception(self, timeout: Seconds | None = None) -> BaseException | None:
        self._check_process()
        if error := super().exception(None if timeout is None else seconds_of(timeout)):
            self._note_seen()
        return error

    def _fail(self, error: Exception) -> None:
        self.set_exception(error)

    def _check_process(self) -> None:
        if self._process != os.getpid() and not self.done():
            forks.check_owner(self._process)


class AsyncOffsetFuture(asyncio.Future[int], Sent):
    """The offset of a record of the producer for asyncio."""

    def cancel(self, msg: object = None) -> bool:
        # Tasks and `wait_for` cancel the future that they wait for, and go on only when it is done.
        if not self.done():
            self._fail(asyncio.CancelledError("the wait was cancelled, but the record is still sent"))
        return False

    def result(self) -> int:
        self.exception()
        return super().result()

    def exception(self) -> BaseException | None:
        error: BaseException | None = super().exception()
        if isinstance(error, Exception):  # and not a cancelled wait, which hides the record's own error
            self._note_seen()
        return error

    def __await__(self) -> Generator[Any, None, int]:
        if self.done():  # then asyncio does not call `result`
            self.exception()
        return super().__await__()

    def _fail(self, error: BaseException) -> None:
        self.set_exception(error)
        super().exception()  # asyncio would log it as never retrieved, but `close` raises the error, too
