"""Sends a producer's batches over one stream, without waiting for each response."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from dataclasses import dataclass
from typing import Any

import grpc

from .cluster import Cluster, leaves_doubt
from .types import DistlogError

_CODES = {code.value[0]: code for code in grpc.StatusCode}


@dataclass
class Pending:
    """A batch without an outcome."""

    records: list[Any]
    size: int | None = None  # of the records in a request; None for a part of a refused batch
    doubts: int = 0  # number of attempts that may have written it


class Pipeline:
    """One call of ProduceStream. It repeats nothing: after a failure it ends, and leaves the `doubts` of its batches true.

    Failures are asked for inline. The status of a call cannot say what was written, because gRPC may drop the responses
    before it.
    """

    def __init__(self, cluster: Cluster, changed: asyncio.Event) -> None:
        self._cluster, self._changed = cluster, changed
        self._requests: asyncio.Queue[Any] = asyncio.Queue()
        self._unanswered: deque[Pending] = deque()
        self._due_since = 0.0
        self._has_refusal = False
        self.responses: deque[Any] = deque()  # to the acknowledged batches, for the producer to take
        self._call = cluster.open_stream("/log.v1.Log/ProduceStream")
        self._writing, self._reading = asyncio.create_task(self._write()), asyncio.create_task(self._read())
        for task in self._writing, self._reading:
            task.add_done_callback(lambda ended: ended.cancelled() or ended.exception())  # the repetition reports the cause
        self._reading.add_done_callback(lambda _: changed.set())

    @property
    def is_healthy(self) -> bool:
        return not self._has_refusal and not self._reading.done()

    @property
    def patience(self) -> float:
        """For how many more seconds a response is worth waiting for."""
        return 0 if self._reading.done() else self._due_since + self._cluster.call_pace.limit - time.monotonic()

    def send(self, batch: Pending, request: Any) -> None:
        if not self._unanswered:
            self._due_since = time.monotonic()
        batch.doubts += 1
        request.inline_failures = True
        self._unanswered.append(batch)
        self._requests.put_nowait(request)

    def close(self) -> None:
        if self.is_healthy and not self._unanswered:
            self._requests.put_nowait(None)  # the server would count a cancelled call as failed
            asyncio.get_running_loop().call_later(self._cluster.call_pace.limit, self._cancel)
        else:
            self._cancel()

    async def wait_closed(self) -> None:
        await asyncio.wait([self._reading])

    def _cancel(self) -> None:
        self._writing.cancel()
        self._reading.cancel()
        self._call.cancel()

    async def _write(self) -> None:
        while (request := await self._requests.get()) is not None:
            await self._call.write(request)
        await self._call.done_writing()

    async def _read(self) -> None:
        async for response in self._call:
            batch, now = self._unanswered.popleft(), time.monotonic()
            self._cluster.call_pace.took(min(now - self._due_since, self._cluster.call_pace.limit))
            self._due_since = now
            if response.HasField("failure"):
                self._has_refusal = True
                if not leaves_doubt(DistlogError(_CODES[response.failure.code], response.failure.reason, "")):
                    batch.doubts -= 1
            elif not self._has_refusal:
                self.responses.append(response)
                self._changed.set()
            if self._has_refusal and not self._unanswered:
                return
