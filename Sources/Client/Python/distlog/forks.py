"""Refuses what cannot work in a child process after `fork`, which copies neither this library's thread nor those of gRPC."""

from __future__ import annotations

import gc
import os
import threading

_ADVICE = 'create clients after the fork, or use the start method "spawn" or "forkserver" of multiprocessing'
_has_closed = False  # whether connections were closed since the last fork
_was_polling = False  # at the last fork
_is_broken = False


def check_owner(process: int) -> None:
    """Raises an error unless `process`, which has created a client or producer, is this one."""
    if process != os.getpid():
        raise ValueError(f"the client belongs to process {process}, and does not work after a fork: {_ADVICE}")


def check_grpc() -> None:
    """Raises an error if each call of gRPC would hang."""
    if _is_broken:
        raise ValueError(f"gRPC does not work in this process, because its parent was connected at the fork: {_ADVICE}")


def is_grpc_broken() -> bool:
    return _is_broken


def note_closed() -> None:
    global _has_closed
    _has_closed = True


def _is_polling() -> bool:
    # grpc.aio has one such thread as long as any of its channels or calls exists. A child waits for it for ever.
    return any("_poll_wrapper" in thread.name for thread in threading.enumerate())


def _before_fork() -> None:
    global _has_closed, _was_polling
    if _has_closed and _is_polling():
        gc.collect()  # the tracebacks of failed calls keep them in cycles
    _has_closed, _was_polling = False, _is_polling()


def _in_child() -> None:
    global _is_broken
    _is_broken = _is_broken or _was_polling


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_child=_in_child)
