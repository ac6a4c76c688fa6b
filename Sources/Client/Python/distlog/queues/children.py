"""The processes that run the jobs of a worker, as their parent sees them."""

from __future__ import annotations

import asyncio
import multiprocessing
import os
import signal
import socket
from contextlib import suppress
from dataclasses import dataclass
from multiprocessing.process import BaseProcess

from ..concurrency import forks
from . import termination
from .child import HEADER, Child
from .job import Job, JobResult

_TIME_TO_END: float = 3  # seconds for a child's last output and writes
_POLL: float = 0.005  # seconds


@dataclass(eq=False)
class _Link:
    process: BaseProcess
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter


class Children:
    """Forks a child when a job finds none idle. `handle` is a handler for tasks, so a cancellation kills its child."""

    def __init__(self, child: Child) -> None:
        self._child: Child = child
        self._idle: list[_Link] = []
        self._ending: set[asyncio.Task[int]] = set()

    async def handle(self, job: Job) -> None:
        while self._idle and not self._idle[-1].process.is_alive():  # not this job's fault
            self._end(self._idle.pop(), 0)
        link: _Link = self._idle.pop() if self._idle else await self._fork()
        try:
            taken: bytes = job._taken.SerializeToString()
            link.writer.write(HEADER.pack(len(taken), list(self._child.handlers).index(job.log)) + taken)
            size, is_last = HEADER.unpack(await link.reader.readexactly(HEADER.size))
            job._child_result = JobResult.FromString(await link.reader.readexactly(size))
        except (EOFError, OSError):
            code: int = await asyncio.shield(self._end(link, _TIME_TO_END))
            name: str = next((each.name for each in signal.Signals if each == -code), f"signal {-code}")
            fate: str = f"was killed by {name}" if code < 0 else f"has exited with {code}"
            raise ChildProcessError(f"the handler's process {fate}") from None
        except BaseException:
            _kill(link.process)
            self._end(link, 0)
            raise
        if is_last:
            self._end(link, _TIME_TO_END)
        else:
            self._idle.append(link)

    async def close(self) -> None:
        await asyncio.sleep(0)  # cancelled handlers get to kill their children
        while self._idle:
            self._end(self._idle.pop(), _TIME_TO_END)
        while self._ending:
            await asyncio.wait(self._ending)

    async def _fork(self) -> _Link:
        ours, theirs = socket.socketpair()
        forks.own(ours)
        process: BaseProcess = multiprocessing.get_context("fork").Process(target=self._child.serve, args=(os.getpid(), theirs))
        mask: set[int | signal.Signals] = signal.pthread_sigmask(signal.SIG_BLOCK, termination.SIGNALS)
        try:
            process.start()
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            theirs.close()
        return _Link(process, *await asyncio.open_unix_connection(sock=ours))

    def _end(self, link: _Link, patience: float) -> asyncio.Task[int]:
        """The task returns the exit code."""
        async def end() -> int:
            limit: float = asyncio.get_running_loop().time() + patience
            while link.process.exitcode is None and asyncio.get_running_loop().time() < limit:
                await asyncio.sleep(_POLL)
            if link.process.exitcode != 0:
                _kill(link.process)
            while (code := link.process.exitcode) is None:
                await asyncio.sleep(_POLL)
            return code

        link.writer.close()
        task: asyncio.Task[int] = asyncio.create_task(end())
        self._ending.add(task)
        task.add_done_callback(self._ending.discard)
        return task


def _kill(process: BaseProcess) -> None:
    """Also kills the programs that its handler has started."""
    process.kill()
    if process.pid:
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(process.pid, signal.SIGKILL)
