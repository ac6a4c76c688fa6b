"""One attempt at one job."""

from __future__ import annotations

import logging
import os
import re
import traceback
from collections.abc import Callable
from typing import Any

from ..concurrency.runtime import Runtime
from ..members.work import NeverRetry, RetryAfter, Work, name_of, output_destination, text_of
from ..protocol.messages import message
from ..types import Record, message_of, record_of
from ..writes.jobs import add_headers

Taken: Any = message("log.v1.Job")
JobResult: Any = message("log.v1.JobResult")
_MAX_FRAMES: int = 5
_MAX_FRAME_BYTES: int = 600  # of the 1,024 of an error
_LIBRARY: str = os.path.dirname(os.path.dirname(__file__)) + os.sep
_INSTALLED: re.Pattern[str] = re.compile(r"<frozen |/lib(64)?/python3|[/\\](site|dist)-packages[/\\]")


class Job(Work):
    """A job that a queue has given to this worker. A group's handler can take it; `slot` and `epoch` are 0.

    `timestamp` is the time of its write. After `reject`, or its last failed attempt, it stays in the queue as a dead job.
    """

    def __init__(self, taken: Any, queue: str, encode: Callable[[Record | str | bytes], Any]) -> None:
        super().__init__(taken.record, queue, 0, 0, taken.attempt, encode)
        self._taken: Any = taken
        self._is_lost: bool = False
        self._child_result: Any = None  # the JobResult of a handler in another process

    @staticmethod
    def for_test(record: Record | str | bytes = b"", *, id: str = "", attempt: int = 1, queue: str = "test") -> Job:
        """A job for the test of a handler, without a server. See `outputs` and `error` afterwards."""
        taken: Any = Taken(record=message_of(record), attempt=attempt)
        add_headers([record], [taken.record], id or None, None, None)
        return Job(taken, queue, message_of)

    @property
    def outputs(self) -> list[Record]:
        """The records of `produce` that the job's end would store, log by log. Each has its `log`."""
        return [record_of(each, log) for (log, _), records in self._outputs.items() for each in records if not self._failure]

    @property
    def error(self) -> str:
        """The text of `fail`, `retry_after` or `reject`; empty without such a call."""
        return str(self._failure.get("error", ""))

    @property
    def is_cancelled(self) -> bool:
        """Whether the handler may as well return: the job is cancelled, or its lease, processing limit or worker has ended."""
        return self._is_lost or self._is_abandoned

    def _again(self) -> Job:
        """The same attempt, without outputs."""
        return Job(self._taken, self.log, self._encode)

    def _fail(self, error: BaseException | str) -> None:
        super()._fail(error if isinstance(error, (str, RetryAfter, NeverRetry)) else _with_frames(error))

    async def _await_sends(self, runtime: Runtime, title: str) -> None:
        """Fails the job if its handler has sent a record that is not stored, and has not seen the error."""
        if self._sends and not (self._failure or self._sends.is_settled) and (error := await self._sends.error(runtime)):
            logging.getLogger("distlog").warning("%s: a send of %s has failed: %s", title, name_of(self), error)
            self._failure = {"error": text_of(f"a send has failed: {error}")}

    def _result(self) -> Any:
        if self._child_result and not self._failure:
            return self._child_result
        result: Any = JobResult(offset=self.offset, **self._failure)
        for (log, partitioner), records in () if self._failure else self._outputs.items():
            to: dict[str, Any] = output_destination(log, partitioner, self._queues)
            for record in records:
                result.outputs.add(**to, record=record)
        return result


Handler = Callable[[Job], object]


def _with_frames(error: BaseException) -> str:
    """The exception, and the application's last frames. Those of installed packages count only if there are no others."""
    places: list[str] = [f'\n  File "{frame.f_code.co_filename}", line {line}, in {frame.f_code.co_name}' for frame, line
                         in traceback.walk_tb(error.__traceback__) if not frame.f_code.co_filename.startswith(_LIBRARY)]
    own: list[str] = [place for place in places if not _INSTALLED.search(place)]
    lines: list[bytes] = [place.encode(errors="backslashreplace") for place in own or places]
    while len(lines) > _MAX_FRAMES or sum(map(len, lines)) > _MAX_FRAME_BYTES:
        del lines[0]
    frames: bytes = b"".join(lines)
    return text_of(error, spare=len(frames)) + frames.decode()
