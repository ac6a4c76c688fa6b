"""One attempt at one record."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ..types import Record, headers_of

# Of the outputs of one record, as in the Swift library.
_MAX_LOGS, _MAX_RECORDS, _MAX_BYTES = 50, 5000, 3 << 20
_MAX_ERROR_BYTES = 1024


class Work(Record):
    """A record that a group has given to this worker.

    `attempt` counts from 1. `epoch` grows whenever `slot` changes hands, so other systems can use it as a fencing token.
    """

    def __init__(self, message: Any, log: str, slot: int, epoch: int, attempt: int,
                 encode: Callable[[Record | str | bytes], Any]) -> None:
        super().__init__(message.value, message.key, headers_of(message), message.timestamp_unix_nano, message.offset, log,
                         message.has_empty_key, message.has_null_value)
        self.slot, self.epoch, self.attempt = slot, epoch, attempt
        self._encode = encode
        self._outputs: dict[str, list[Any]] = {}
        self._count = self._bytes = 0
        self._has_ended = False
        self._error = ""

    def produce(self, log: str, *records: Record | str | bytes) -> None:
        """Adds outputs. They are stored in the commit that passes this record, or not at all. Does not wait."""
        if self._has_ended:
            raise ValueError("the work has ended, so it takes no more outputs")
        if not (log and isinstance(log, str) and log.isascii() and records):
            raise ValueError("`produce` takes the name of a log, and then at least one record")
        messages = [self._encode(record) for record in records]
        count, size = self._count + len(messages), self._bytes + sum(map(_framed_size, messages))
        if count > _MAX_RECORDS or size > _MAX_BYTES or len({log, *self._outputs}) > _MAX_LOGS:
            raise ValueError(f"the outputs of one record are limited to {_MAX_RECORDS} records, {_MAX_BYTES} bytes "
                             f"and {_MAX_LOGS} logs")
        self._outputs.setdefault(log, []).extend(messages)
        self._count, self._bytes = count, size

    def done(self) -> None:
        """Marks the record as handled, unless it has failed. Needed only before `break`: the next turn of a loop does it."""
        self._has_ended = True

    def fail(self, error: BaseException | str) -> None:
        """Drops the outputs, unless the work has ended. The record comes again after a pause, or becomes a dead letter."""
        if not self._has_ended:
            self._error = text_of(error)
            self._has_ended = True


def _framed_size(message: Any) -> int:
    """The bytes of a record in a request: tag, length and content."""
    size: int = message.ByteSize()
    return 1 + ((size | 1).bit_length() + 6) // 7 + size


def text_of(error: BaseException | str) -> str:
    text = error if isinstance(error, str) else f"{type(error).__name__}: {error}".removesuffix(": ")
    return text.encode(errors="backslashreplace")[:_MAX_ERROR_BYTES].decode(errors="ignore") or "failed"
