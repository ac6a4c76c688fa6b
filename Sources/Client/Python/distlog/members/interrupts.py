"""Gets the main thread out of a handler that hangs. Python can interrupt no other thread safely."""

from __future__ import annotations

import logging
import os
import signal
import threading
import time
from collections.abc import Callable

from ..concurrency.runtime import has_greenlets

GRACE: float = 10.0  # seconds in which a thread that cannot be replaced has to come back
_REPEAT: float = 2.0  # seconds between interruptions: a handler's cleanup may hang, too
# Programs take real-time signals from the lowest upwards. SIGURG is for systems without them.
_SIGNAL: int | None = int(signal.SIGRTMAX) - 3 if hasattr(signal, "SIGRTMAX") else getattr(signal, "SIGURG", None)
_pending: list[Interruption] = []


class HandlerTimeout(BaseException):
    """Raised inside a handler that has run for too long. Like KeyboardInterrupt, it passes `except Exception`."""


def prepare() -> bool:
    """Returns whether this is the main thread. Makes it interruptible, unless the application uses the signal."""
    if threading.current_thread() is not threading.main_thread() or has_greenlets():
        return False
    if _SIGNAL and signal.getsignal(_SIGNAL) == signal.SIG_DFL:
        signal.signal(_SIGNAL, _deliver)
    return True


def _deliver(_signal: int, _frame: object) -> None:
    for each in list(_pending):
        if each.is_due():
            each.was_delivered = True
            raise HandlerTimeout(each.text)


class Interruption:
    """Raises HandlerTimeout in the main thread while `is_inside` holds; with `once`, a single time."""

    def __init__(self, text: str, is_inside: Callable[[], bool], *, once: bool = False) -> None:
        self.text: str = text
        self.was_delivered: bool = False
        self._is_inside: Callable[[], bool] = is_inside
        self._once: bool = once

    def is_due(self) -> bool:
        return self._is_inside() and not (self._once and self.was_delivered)

    def start(self, seconds: float, *, exits: bool) -> None:
        threading.Thread(target=self.run, args=(seconds, exits), name="distlog interruption", daemon=True).start()

    def run(self, seconds: float, exits: bool) -> None:
        """Tries for so long. `exits`: then it ends the process, whose handlers of SIGTERM would need the main thread, too."""
        _pending.append(self)
        while self.is_due() and seconds > 0:
            if _SIGNAL and signal.getsignal(_SIGNAL) is _deliver:
                signal.pthread_kill(threading.main_thread().ident or 0, _SIGNAL)
            time.sleep(_REPEAT)
            seconds -= _REPEAT
        _pending.remove(self)
        if exits and self.is_due():
            threading.Timer(_REPEAT, os._exit, [1]).start()  # the main thread may hold the lock of `logging`
            logging.getLogger("distlog").critical("%s. The main thread cannot be interrupted, so the process exits", self.text)
            os._exit(1)
