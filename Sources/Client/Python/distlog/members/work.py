"""One attempt at one record."""

from __future__ import annotations

import datetime
import math
from collections.abc import Callable, Collection, Mapping
from typing import TYPE_CHECKING, Any

from ..reads.sends import Sends
from ..times import LEAST_TIMESTAMP, Seconds, seconds_of
from ..topics import Partitioner, destination
from ..types import DistlogError, Record, framed_size, headers_of
from ..writes import jobs
from ..writes.jobs import Delay

if TYPE_CHECKING:
    from typing_extensions import TypeVar
    AnyWork = TypeVar("AnyWork", bound="Work", default="Work")
else:
    from typing import TypeVar
    AnyWork = TypeVar("AnyWork", bound="Work")

# Of the outputs of one record, as in the Swift library.
_MAX_LOGS, _MAX_RECORDS, _MAX_BYTES = 50, 5000, 3 << 20
_MAX_ERROR_BYTES = 1024
_MAX_DELAY = 7 * 86_400  # seconds

Outputs = dict[tuple[str, Partitioner | None], list[Any]]


class RetryAfter(Exception):
    """Raised by a handler, it acts like `Work.retry_after`."""

    def __init__(self, seconds: Seconds, reason: str = "") -> None:
        seconds = seconds_of(seconds)
        if math.isnan(seconds):
            raise ValueError(f"a record can be put off for a number of seconds, not for {seconds}")
        if LEAST_TIMESTAMP <= seconds < math.inf:
            raise ValueError(f"a record is put off for {seconds} seconds, which looks like a time: subtract `time.time()`")
        super().__init__(seconds, reason)
        self.seconds: float = min(max(seconds, 0), _MAX_DELAY)
        self.reason: str = reason

    def __str__(self) -> str:
        return self.reason or f"the handler has asked for a retry after {self.seconds:g} s"


class NeverRetry(Exception):
    """Raised by a handler, it acts like `Work.reject`."""


class Work(Record):
    """A record that a group has given to this worker.

    `attempt` counts from 1. `epoch` grows whenever `slot` changes hands, so other systems can use it as a fencing token.
    """

    # Most records keep these values, so they share them. They are replaced, never changed.
    _outputs: Mapping[tuple[str, Partitioner | None], list[Any]] = {}
    _queues: frozenset[str] = frozenset()  # the logs of `_outputs` that must be queues
    _failure: Mapping[str, Any] = {}  # fields of GroupProgress

    def __init__(self, message: Any, log: str, slot: int, epoch: int, attempt: int,
                 encode: Callable[[Record | str | bytes], Any]) -> None:
        super().__init__(message.value, message.key, headers_of(message), message.timestamp_unix_nano, message.offset, log,
                         message.has_empty_key, message.has_null_value)
        self.slot, self.epoch, self.attempt = slot, epoch, attempt
        self._encode = encode
        self._count = self._bytes = 0
        self._has_ended = self._is_abandoned = False
        self._sends: Sends | None = None  # those of its turn

    def produce(self, log: str, *records: Record | str | bytes, partitioner: Partitioner | None = None,
                id: str | None = None, delay: Delay | None = None, at: datetime.datetime | None = None) -> None:
        """Adds outputs. They are stored in the commit that passes this record, or not at all. Does not wait.

        With a `partitioner`, `log` is a topic, and each record goes to the partition of its key.
        `id`, `delay` and `at` are as in `Client.produce`. In a queue, an output may reuse the id of the job that it ends.
        An indexed log drops an output whose id it has already. If that record differs, this work fails instead.
        """
        if self._has_ended:
            if self._is_abandoned:  # a warning has said so, and an error would end a loop that can go on
                return
            raise ValueError("the work has ended, so it takes no more outputs")
        if not (log and isinstance(log, str) and log.isascii() and records):
            raise ValueError("`produce` takes the name of a log, and then at least one record")
        if partitioner is not None:
            destination(log, partitioner)  # validates both
        if self._outputs and (log, partitioner) not in self._outputs:
            _check_one_way(log, partitioner, self._outputs)
        messages = [self._encode(record) for record in records]
        is_job: bool = jobs.add_headers(records, messages, id, delay, at) and bool(jobs.destination(log, partitioner))
        count, size = self._count + len(messages), self._bytes + sum(map(framed_size, messages))
        if count > _MAX_RECORDS or size > _MAX_BYTES or len({(log, partitioner), *self._outputs}) > _MAX_LOGS:
            raise ValueError(f"the outputs of one record are limited to {_MAX_RECORDS} records, {_MAX_BYTES} bytes "
                             f"and {_MAX_LOGS} logs")
        if (log, partitioner) not in self._outputs:
            self._outputs = {**self._outputs, (log, partitioner): []}
        self._outputs[log, partitioner].extend(messages)
        self._count, self._bytes = count, size
        if is_job:
            self._queues |= {log}

    def done(self) -> None:
        """Marks the record as handled, unless it has failed. Needed only before `break`: the next turn of a loop does it."""
        self._has_ended = True

    def fail(self, error: BaseException | str) -> None:
        """Drops the outputs. The record comes again after a pause, or becomes a dead letter."""
        if self._has_ended and not self._is_abandoned:
            raise ValueError(f"{name_of(self)} has its outcome already, so it cannot fail with {error!r}")
        self._fail(error)

    def retry_after(self, seconds: Seconds, reason: str = "") -> None:
        """Like `fail`, but uses no attempt. The record and its slot wait for this time, at most 7 days."""
        self.fail(RetryAfter(seconds, reason))

    def reject(self, error: BaseException | str) -> None:
        """Like `fail`, but the record is never retried: it becomes a dead letter, or blocks its slot if there is no such log."""
        self.fail(NeverRetry(text_of(error)))

    def _fail(self, error: BaseException | str) -> None:
        if self._has_ended:
            return
        if isinstance(error, RetryAfter):
            self._failure = {"error": text_of(str(error)), "retry_after_ms": max(math.ceil(error.seconds * 1000), 1)}
        elif isinstance(error, NeverRetry):
            self._failure = {"error": text_of(str(error) or error.__cause__ or error), "never_retry": True}
        else:
            self._failure = {"error": text_of(error)}
        self._has_ended = True


def _check_one_way(log: str, partitioner: Partitioner | None, earlier: Collection[tuple[str, Partitioner | None]]) -> None:
    """One commit can write to a topic in one way only."""
    topic: str = log.partition("@")[0]
    for other, way in earlier:
        if way != partitioner and other.partition("@")[0] == topic:
            raise ValueError(f'an earlier output to the topic "{topic}" has partitioner={way!r}, and this one {partitioner!r}: '
                             "give all of a handler's outputs to one topic the same partitioner, or none")


def output_destination(log: str, partitioner: Partitioner | None, queues: Collection[str]) -> dict[str, Any]:
    """Where the outputs of one request to a log go. `queues`: the logs for which a handler has given `id`, `delay` or `at`."""
    return destination(log + jobs.SUFFIX if log in queues and not partitioner else log, partitioner)


def name_of(record: Record) -> str:
    place: str = f'offset {record.offset} of "{record.log}"'
    return f'job "{id}" ({place})' if hasattr(record, "_taken") and (id := record.id) else place


def naming(error: DistlogError, title: str, record: Record) -> DistlogError:
    """Adds to an error that ends a member which record has caused it."""
    error.args = (f"{error} ({title}, {name_of(record)})",)
    error.metadata.update(record_log=record.log, record_offset=str(record.offset))
    return error


def text_of(error: BaseException | str, spare: int = 0) -> str:
    """Fits in the error of a result, with `spare` bytes left."""
    try:
        text = error if isinstance(error, str) else f"{type(error).__name__}: {error}".removesuffix(": ")
    except Exception:  # of its `__str__`
        text = type(error).__name__
    return text.encode(errors="backslashreplace")[:_MAX_ERROR_BYTES - spare].decode(errors="ignore") or "failed"
