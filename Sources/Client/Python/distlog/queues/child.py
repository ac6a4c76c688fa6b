"""The life of a process that runs one job at a time for its parent."""

from __future__ import annotations

import asyncio
import ctypes
import inspect
import io
import os
import resource
import signal
import socket
import struct
import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from ..concurrency import forks
from ..concurrency.runtime import AsyncioRuntime
from ..members.tracebacks import Tracebacks
from ..members.turn import Turn, check_result
from ..types import Record
from . import termination
from .job import Handler, Job, Taken

HEADER: struct.Struct = struct.Struct("II")
"""The size of a message. Before a job, the number of its queue follows; before a result, whether the child ends."""

_PR_SET_PDEATHSIG: int = 1


@dataclass(frozen=True)
class Child:
    """What each child of a worker does."""

    handlers: Mapping[str, Handler]
    encode: Callable[[Record | str | bytes], Any]
    max_jobs: int | None
    max_memory: int | None  # bytes

    def serve(self, parent: int, sock: socket.socket) -> None:
        _detach(parent)
        forks.own(sock)  # the parent would not notice a crash while a grandchild has it
        loop: asyncio.AbstractEventLoop = asyncio.new_event_loop()
        asyncio.set_event_loop(loop)
        stream = io.BufferedReader(socket.SocketIO(sock, "rb"))  # `makefile` would keep the socket open in a grandchild
        if isinstance(sys.stdout, io.TextIOWrapper):  # a crash would lose what the jobs have printed
            sys.stdout.reconfigure(line_buffering=True)
        queues: list[str] = list(self.handlers)
        tracebacks = Tracebacks()
        count: int = 0
        is_last: bool = False
        while not is_last and (header := stream.read(HEADER.size)):
            size, number = HEADER.unpack(header)
            job = Job(Taken.FromString(stream.read(size)), queues[number], self.encode)
            turn, title = Turn([job], 0), f'queue "{job.log}"'
            turn.open_sends({})
            try:
                outcome: object = self.handlers[job.log](job)
                check_result(loop.run_until_complete(outcome) if inspect.isawaitable(outcome) else outcome)
            except BaseException as error:
                turn.raised(error, title, tracebacks, is_fatal=False)
            turn.close_sends()
            if job._sends and not job._sends.is_settled:
                loop.run_until_complete(job._await_sends(AsyncioRuntime(), title))
            count += 1
            is_last = count == self.max_jobs or self.max_memory is not None and _peak_memory() > self.max_memory
            result: bytes = job._result().SerializeToString()
            sock.sendall(HEADER.pack(len(result), is_last) + result)


def _detach(parent: int) -> None:
    """Drops the parent's signals and event loop, and dies with the parent."""
    if sys.platform == "linux":  # the signal comes when the forking thread ends, which is the parent's main thread
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, ctypes.c_ulong(signal.SIGKILL))
    if os.getppid() != parent:
        os._exit(1)
    os.setpgid(0, 0)  # Ctrl-C spares the programs that a handler starts, and a kill reaches them
    signal.set_wakeup_fd(-1)
    for number in termination.SIGNALS:
        signal.signal(number, termination.ignore)
        signal.siginterrupt(number, False)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, termination.SIGNALS)
    asyncio._set_running_loop(None)
    sys.set_asyncgen_hooks(None, None)


def _peak_memory() -> int:
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)
