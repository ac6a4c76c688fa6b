"""Keeps a child process away from its parent's connections, producers and workers."""

from __future__ import annotations

import os
import signal
import socket
import weakref

_sockets: dict[int, weakref.WeakSet[socket.socket]] = {}  # by the process that has opened them


def own(sock: socket.socket) -> socket.socket:
    """Notes a socket that children must close."""
    _sockets.setdefault(os.getpid(), weakref.WeakSet()).add(sock)
    return sock


def close_inherited() -> None:
    """Writes nothing, so the parent's connections go on. Clients call it, too: uWSGI forks without Python's hooks."""
    for process in list(_sockets):
        for sock in _sockets.pop(process, ()) if process != os.getpid() else ():
            sock.close()


def check_owner(process: int) -> None:
    """Raises an error unless `process`, which has created a producer, consumer or worker, is this one."""
    if process != os.getpid():
        raise ValueError(f"this consumer, worker or named producer belongs to process {process}, and does not work after a fork: "
                         "create it in the child, which can use the same client")


def end_child(process: int) -> None:
    """For `Member.stop`. A child inherits the signal handler that calls it, and would survive `Pool.terminate`."""
    if process != os.getpid():
        os._exit(128 + signal.SIGTERM)


def _in_child() -> None:
    # After `loop.add_signal_handler`, a child would ignore the SIGTERM of `Pool.terminate`, and pass it on to its parent.
    if any(_sockets.values()) and getattr(signal.getsignal(signal.SIGTERM), "__module__", "") == "asyncio.unix_events":
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
    close_inherited()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_in_child)
