"""How long to wait for a server before trying another one."""

from __future__ import annotations

import time

_MEMORY = 30.0  # seconds for which a slow response counts


class Pace:
    """The time limit of a first attempt: twice the slowest recent response, and at least `least` seconds.

    gRPC does not show how much of a message has been transferred, so a slow network looks like a server that hangs.
    Callers double the limit after each attempt that has reached it.
    """

    def __init__(self, least: float) -> None:
        self._least = least
        self._limit, self._until = least, 0.0

    @property
    def limit(self) -> float:
        return self._limit if time.monotonic() < self._until else self._least

    def took(self, seconds: float) -> None:
        """Notes the duration of an attempt that succeeded."""
        if 3 * seconds > self._least and 3 * seconds > self.limit:
            self._limit, self._until = max(2 * seconds, self._least), time.monotonic() + _MEMORY
