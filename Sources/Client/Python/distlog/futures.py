"""The futures that producers return. A record cannot be taken back, so none of them ever says that it was cancelled."""

from __future__ import annotations

import asyncio
import concurrent.futures
import os

from . import forks
from .times import Seconds, seconds_of


class OffsetFuture(concurrent.futures.Future[int]):
    """The offset of a record of the blocking producer."""

    def __init__(self, process: int) -> None:
        super().__init__()
        self._process = process

    def cancel(self) -> bool:
        return False

    def result(self, timeout: Seconds | None = None) -> int:
        self._check_process()
        return super().result(None if timeout is None else seconds_of(timeout))

    def exception(self, timeout: Seconds | None = None) -> BaseException | None:
        self._check_process()
        return super().exception(None if timeout is None else seconds_of(timeout))

    def _check_process(self) -> None:
        if self._process != os.getpid() and not self.done():
            forks.check_owner(self._process)


class AsyncOffsetFuture(asyncio.Future[int]):
    """The offset of a record of the producer for asyncio."""

    def cancel(self, msg: object = None) -> bool:
        # Tasks and `wait_for` cancel the future that they wait for, and go on only when it is done.
        if not self.done():
            self.set_exception(asyncio.CancelledError("the wait was cancelled, but the record is still sent"))
            self.exception()  # marks it as seen
        return False
