"""One call of a handler, and what its end means for its records."""

from __future__ import annotations

import logging
import sys
from dataclasses import dataclass
from typing import Protocol

from ..reads.losses import check_has_run
from ..reads.sends import Failures, Sends
from .interrupts import HandlerTimeout
from .lookahead import Lookahead
from .tracebacks import Tracebacks
from .work import NeverRetry, RetryAfter, Work, name_of

_log: logging.Logger = logging.getLogger("distlog")


class Taker(Protocol):
    """A thread or task that handles one turn at a time. Its methods are called by the session's tasks."""

    is_replaceable: bool  # whether the member can go on without it
    max_records: int | None  # of a batch; None for single records

    def give(self, turn: Turn | None) -> None:
        """None: there are no more turns."""

    def abandon(self, turn: Turn) -> None:
        """The member no longer waits for this turn."""

    def lose(self, turn: Turn) -> None:
        """The servers have taken the jobs of this turn away."""

    def evict(self, turn: Turn) -> None:
        """The member has left its group, because this abandoned turn has not ended."""


@dataclass(eq=False, slots=True)
class Turn:
    """The records of one call of a handler, or of one pass through a loop's body."""

    works: list[Work]
    began: float
    taker: Taker | None = None
    narrowed_to: int = 0  # after a batch has failed: the size of the batches in which its records come again
    has_returned: bool = False
    is_left: bool = False  # its loop has ended, and its member goes on
    is_abandoned: bool = False
    ahead: Lookahead[Turn] | None = None  # the turns that may follow it

    def __str__(self) -> str:
        first: str = name_of(self.works[0])
        return first if len(self.works) == 1 else f"a batch of {len(self.works)} records from {first}"

    @property
    def is_plain(self) -> bool:
        """Whether it is a single record that has succeeded without outputs."""
        work: Work = self.works[0]
        return work._has_ended and not (work._failure or work._outputs) and len(self.works) == 1

    def open_sends(self, failures: Failures, spare: Sends | None = None) -> None:
        """From here on, the outcomes of the records depend on what the calling thread or task sends."""
        sends: Sends = (spare or Sends(failures)).enter()
        sends.is_open = True
        for work in self.works:
            work._sends = sends

    def take_unused_sends(self) -> Sends | None:
        """After a single record. Most handlers send nothing, and new `Sends` would cost more than a quick one."""
        work: Work = self.works[0]
        if (sends := work._sends) and not sends.is_used:
            work._sends = None
            return sends
        return None

    def close_sends(self) -> None:
        if sends := self.works[0]._sends:
            sends.is_open = False

    def done(self) -> None:
        self.close_sends()
        for work in self.works:
            work._has_ended = True
        self.has_returned = True

    def fail(self, error: BaseException) -> None:
        if len(self.works) == 1 or isinstance(error, RetryAfter):
            for work in self.works:
                work._fail(error)
        else:
            # Halving would wait for the processing limit again at each step.
            self.narrowed_to = 1 if isinstance(error, HandlerTimeout) else (len(self.works) + 1) // 2

    def raised(self, error: BaseException, title: str, tracebacks: Tracebacks, *, is_fatal: bool) -> None:
        """Takes what the handler has raised as its failure. `is_fatal`: it ends the worker."""
        if not self.is_abandoned:
            self.fail(error)
            if is_fatal and sys.version_info >= (3, 11):
                error.add_note(f"{title} was handling {self}")
            if is_fatal:
                _log.error("%s: the worker ends with %r at %s", title, error, self)
            elif self.narrowed_to:
                _log.warning("%s: %s has failed, and is divided: %r", title, self, error)
            elif isinstance(error, NeverRetry):
                _log.warning("%s: %s is rejected: %s", title, self, error)
            elif not isinstance(error, RetryAfter):
                _log.warning("%s: attempt %d at %s has failed: %r", title, self.works[0].attempt, self, error,
                             exc_info=error if tracebacks.is_new(error) else None)


def check_result(result: object) -> None:
    check_has_run(result, "a handler must await what it calls, and must not yield")
