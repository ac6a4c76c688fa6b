"""Keeps an outage, in which every record fails alike, from filling the log with one traceback."""

from __future__ import annotations

import time
import traceback

_INTERVAL: float = 600  # seconds


class Tracebacks:
    """The tracebacks that a member has logged lately. For any thread."""

    def __init__(self) -> None:
        self._seen: dict[tuple[object, ...], object] = {}
        self._since: float = time.monotonic()

    def is_new(self, error: BaseException) -> bool:
        """Compares the type and the lines of code. Messages often name their record."""
        key: tuple[object, ...] = (
            type(error), *((frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)))
        if time.monotonic() - self._since > _INTERVAL:
            self._seen, self._since = {}, time.monotonic()
        ticket: object = object()
        return self._seen.setdefault(key, ticket) is ticket
