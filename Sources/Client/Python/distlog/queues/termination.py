"""Gives running jobs back before SIGTERM ends the process. Otherwise each would wait for its lease, and lose an attempt."""

from __future__ import annotations

import _thread
import concurrent.futures
import os
import signal
import threading

from ..groups.base_session import BaseSession
from ..runtime import Poller, has_greenlets

_MAX_WAIT: float = 5  # seconds

sessions: dict[BaseSession, Poller] = {}
"""The open workers of queues."""


def prepare() -> None:
    """Does nothing if the application handles or ignores the signal. Only the main thread can set a handler."""
    if threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
        signal.signal(signal.SIGTERM, _terminate)


def _terminate(_signal: int, _frame: object) -> None:
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    own: dict[BaseSession, Poller] = sessions.copy()
    if has_greenlets():
        _thread.start_new_thread(_end, (own,))  # `Thread.start` would wait
    elif any(poller.needs_this_thread for poller in own.values()):
        threading.Thread(target=_end, args=[own], name="distlog termination").start()
    else:
        _end(own)


def _end(own: dict[BaseSession, Poller]) -> None:
    leaving: list[concurrent.futures.Future[None]] = []
    for session, poller in own.items():
        if session.process == os.getpid():
            leaving.append(concurrent.futures.Future())
            poller.post(_leave, session, leaving[-1])
    concurrent.futures.wait(leaving, _MAX_WAIT)
    os.kill(os.getpid(), signal.SIGTERM)
    os._exit(128 + signal.SIGTERM)  # the first process of a container gets no signal that it does not handle


def _leave(session: BaseSession, left: concurrent.futures.Future[None]) -> None:
    session.lent = None  # its loop was not left by an exception
    session.begin_close().add_done_callback(lambda _: left.set_result(None))


def _in_child() -> None:
    """A child has no workers, and the SIGTERM of `Pool.terminate` must end it also inside native code."""
    sessions.clear()
    if signal.getsignal(signal.SIGTERM) is _terminate:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_in_child)
