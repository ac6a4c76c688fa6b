"""Lets a handler's thread begin its next records without asking the client's thread."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Iterable
from typing import Generic, TypeVar

_Turn = TypeVar("_Turn")


class Lookahead(Generic[_Turn]):
    """The turns that a session has prepared for one thread, in their order.

    Asking for a turn costs two changes of thread, which is more than a quick handler. The handler's thread cannot work on
    the session itself, because a signal could interrupt it halfway. So the two threads share only one deque:

    1. The handler's thread claims a turn from the left, if its previous turn has succeeded without outputs. After any other
       outcome, and after the deadline, it asks the session, which therefore learns of outputs and failures at once.
    2. The session collects the claimed turns whenever it needs them. Each claim means that the turn before it has succeeded.
    3. The session recalls the other turns from the right, before any change that could forbid them.

    Invariant: each turn is either claimed or recalled, because a pop is atomic.
    """

    def __init__(self, turns: Iterable[_Turn], deadline: float) -> None:
        self._unclaimed: deque[_Turn] = deque(turns)
        self._uncollected: deque[_Turn] = self._unclaimed.copy()
        self._deadline: float = deadline
        self.size: int = len(self._unclaimed)

    def claim(self) -> _Turn | None:
        """For the handler's thread."""
        try:
            return self._unclaimed.popleft() if time.monotonic() < self._deadline else None
        except IndexError:
            return None

    def collect(self) -> list[_Turn]:
        """The turns that were claimed since the last call."""
        return [self._uncollected.popleft() for _ in range(len(self._uncollected) - len(self._unclaimed))]

    def recall(self) -> int:
        """Returns how many turns were prepared in vain."""
        count: int = 0
        try:
            while True:
                self._unclaimed.pop()
                self._uncollected.pop()
                count += 1
        except IndexError:
            return count
