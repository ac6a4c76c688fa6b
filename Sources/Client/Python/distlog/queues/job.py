"""One attempt at one job."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ..groups.work import Work, output_destination
from ..jobs import ID_HEADER
from ..messages import message
from ..types import Record

_JobResult: Any = message("log.v1.JobResult")


class Job(Work):
    """A job that a queue has given to this worker. A group's handler can take it; `slot` and `epoch` are 0.

    `timestamp` is the time of its write. After `reject`, or its last failed attempt, it stays in the queue as a dead job.
    """

    def __init__(self, taken: Any, queue: str, encode: Callable[[Record | str | bytes], Any]) -> None:
        super().__init__(taken.record, queue, 0, 0, taken.attempt, encode)
        self._taken: Any = taken

    @property
    def id(self) -> str:
        """The id with which the job was added; empty without one."""
        return next((value.decode() for name, value in self.headers if name.lower() == ID_HEADER), "")

    def _again(self) -> Job:
        """The same attempt, without outputs."""
        return Job(self._taken, self.log, self._encode)

    def _result(self) -> Any:
        result: Any = _JobResult(offset=self.offset, **self._failure)
        for (log, partitioner), records in () if self._failure else self._outputs.items():
            to: dict[str, Any] = output_destination(log, partitioner, self._queues)
            for record in records:
                result.outputs.add(**to, record=record)
        return result
