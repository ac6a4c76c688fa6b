"""Refuses what cannot work in a child process after `fork`, which copies neither this library's thread nor those of gRPC."""

from __future__ import annotations

import gc
import logging
import os
import pathlib
import signal
import sys
import threading
import time
from contextlib import suppress

_FORK_HANDLERS = "GRPC_ENABLE_FORK_SUPPORT"
_THREADS = "/proc/self/task"
_SHUTDOWN_WAIT = 2.0  # seconds
_ADVICE = 'create clients after the fork, or use the start method "spawn" or "forkserver" of multiprocessing'
_has_closed = False  # whether connections were closed since the last fork
_was_polling = False  # at the last fork
_is_broken = False
_has_fork_handlers: bool | None = None  # None before the first connection
_has_warned = False
_preparing = threading.Lock()
_earlier_threads: set[int] = set()  # the native ones before the first connection


def check_owner(process: int) -> None:
    """Raises an error unless `process`, which has created a client or producer, is this one."""
    if process != os.getpid():
        raise ValueError(f"the client belongs to process {process}, and does not work after a fork: {_ADVICE}")


def end_child(process: int) -> None:
    """For `Member.stop`. A child inherits the signal handler that calls it, and would survive `Pool.terminate`."""
    if process != os.getpid():
        os._exit(128 + signal.SIGTERM)


def check_grpc() -> None:
    """Raises an error if each call of gRPC would hang."""
    if _is_broken:
        raise ValueError(f"gRPC does not work in this process, because its parent was connected at the fork: {_ADVICE}")


def is_grpc_broken() -> bool:
    return _is_broken


def prepare_grpc() -> None:
    """Turns off gRPC's fork handlers, which start its threads again in a child, where they crash on the parent's calls.

    Not at import: a parent that never connects may need them for another library.
    """
    global _has_fork_handlers
    if _has_fork_handlers is None:
        with _preparing:
            if _has_fork_handlers is None:
                _earlier_threads.update(_native_threads())
                if os.path.isdir(_THREADS) and not _is_grpc_running():
                    os.environ.setdefault(_FORK_HANDLERS, "0")
                    # grpcio 1.85 has read its variables at import. The reset frees them, so gRPC must not be running.
                    getattr(sys.modules.get("grpc._cython.cygrpc"), "reset_grpc_config_vars", lambda: None)()
                _has_fork_handlers = os.environ.get(_FORK_HANDLERS, "").lower() not in ("0", "false", "no")


def _native_threads() -> dict[int, str]:
    """The ids and names of the threads that Python does not know; empty without Linux's /proc."""
    known, found = {thread.native_id for thread in threading.enumerate()} | {os.getpid()}, {}
    with suppress(OSError):
        for number in map(int, os.listdir(_THREADS)):
            with suppress(OSError):  # it has ended
                if number not in known:
                    found[number] = pathlib.Path(f"{_THREADS}/{number}/comm").read_text(errors="replace")
    return found


def _is_grpc_running() -> bool:
    return any(name.startswith(("event_engine", "grpc_")) for name in _native_threads().values())


def _await_shutdown() -> None:
    """gRPC shuts down in the background after its last channel. A child of that moment would inherit held locks."""
    end = time.monotonic() + _SHUTDOWN_WAIT
    time.sleep(0 if os.path.isdir(_THREADS) else _SHUTDOWN_WAIT / 10)
    while _native_threads().keys() - _earlier_threads and time.monotonic() < end:
        time.sleep(0.005)


def note_closed() -> None:
    global _has_closed
    _has_closed = True


def _is_polling() -> bool:
    # grpc.aio has one such thread as long as any of its channels or calls exists. A child waits for it for ever.
    return any("_poll_wrapper" in thread.name for thread in threading.enumerate())


def _before_fork() -> None:
    global _has_closed, _has_warned, _was_polling
    if _has_closed and _is_polling():
        gc.collect()  # the tracebacks of failed calls keep them in cycles
    if _has_closed and not _has_fork_handlers and not _is_polling():
        _await_shutdown()
    _has_closed, _was_polling = False, _is_polling() or _has_fork_handlers is False and _is_grpc_running()
    if _was_polling and _has_fork_handlers and not _has_warned:
        _has_warned = True
        logging.getLogger("distlog").warning(
            "gRPC was started with its fork handlers, which can crash child processes: set %s=0", _FORK_HANDLERS)


def _in_child() -> None:
    global _is_broken
    _is_broken = _is_broken or _was_polling
    # After `loop.add_signal_handler`, a child would ignore the SIGTERM of `Pool.terminate`, and pass it on to its parent.
    if _was_polling and getattr(signal.getsignal(signal.SIGTERM), "__module__", "") == "asyncio.unix_events":
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_child=_in_child)
