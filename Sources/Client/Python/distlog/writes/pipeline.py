"""Sends a producer's batches over one stream, without waiting for each response."""

from __future__ import annotations

import time
from collections import deque
from dataclasses import dataclass
from typing import Any

from ..resolver.cluster import Cluster, leaves_doubt
from ..transport.calls import Call
from ..transport.streams import CODES
from ..types import DistlogError


@dataclass
class Pending:
    """A batch without an outcome."""

    records: list[Any]
    size: int | None = None  # of the records in a request; None for a part of a refused batch
    doubts: int = 0  # number of attempts that may have written it
    refusal: str = ""  # the reason of its last failure on a stream


class Pipeline:
    """One call of ProduceStream. It repeats nothing: after a failure it ends, and leaves the `doubts` of its batches true.

    Failures are asked for inline. The status of a call cannot say what was written, because a proxy may drop the responses
    before it.
    """

    def __init__(self, cluster: Cluster, call: Call) -> None:
        self._cluster: Cluster = cluster
        self.call: Call = call
        self._unanswered: deque[Pending] = deque()
        self._due_since = 0.0
        self._has_refusal = False

    @property
    def is_healthy(self) -> bool:
        return not self._has_refusal and not self.call.has_ended

    @property
    def patience(self) -> float:
        """For how many more seconds a response is worth waiting for."""
        if self.call.has_ended or self._has_refusal and not self._unanswered:
            return 0
        return self._due_since + self._cluster.call_pace.limit - time.monotonic()

    def send(self, batch: Pending, request: Any) -> None:
        if not self._unanswered:
            self._due_since = time.monotonic()
        batch.doubts += 1
        request.inline_failures = True
        self._unanswered.append(batch)
        self.call.send(request)

    def take(self) -> Any:
        """The response to the next batch that is acknowledged; None if there is none yet."""
        while self._unanswered and (response := self.call.take()) is not None:
            batch, now = self._unanswered.popleft(), time.monotonic()
            self._cluster.call_pace.took(min(now - self._due_since, self._cluster.call_pace.limit))
            self._due_since = now
            if response.HasField("failure"):
                self._has_refusal, batch.refusal = True, response.failure.reason
                if not leaves_doubt(DistlogError(CODES[response.failure.code], response.failure.reason, "")):
                    batch.doubts -= 1
            elif not self._has_refusal:
                return response
        return None

    def close(self) -> None:
        if self.is_healthy and not self._unanswered:
            self.call.send(None)  # the server would count a cancelled call as failed
        else:
            self.call.close()
