"""Waits until a consumer has passed a record, so that a writer finds its own write in a read model."""

from __future__ import annotations

import time
from typing import Any

from .codes import StatusCode
from .commands import Execution
from .resolver.cluster import Cluster
from .times import Seconds, seconds_of
from .types import Acknowledgement, DistlogError

_LONGEST_CALL: float = 2  # seconds; a server that has stopped answering is noticed after that


class ProgressCalls:
    """The client's wait for a cursor or a group."""

    _cluster: Cluster

    async def await_offset(self, offset: int | Execution, *, cursor: str = "", group: str = "", log: str | None = None,
                           timeout: Seconds | None = None) -> None:
        """Returns once a cursor or a group has passed the record at `offset`. Of a write or a command, that is the last record.

        A group has passed a record when it has handled, skipped or given up all its records of that log up to there. `log` may
        be left out if the group reads only one. Fails with DEADLINE_EXCEEDED after `timeout`, by default that of the client.
        """
        if bool(cursor) == bool(group):
            raise ValueError("give either `cursor` or `group`")
        if not isinstance(offset, (int, Execution)):
            raise TypeError(f"`offset` is a number, or the result of `produce` or `execute`, not {type(offset).__name__}")
        if isinstance(offset, Execution):
            if not offset:
                return
            log, offset = offset[-1].log, offset[-1].offset
        if isinstance(offset, Acknowledgement) and (offset.places or offset.offsets):
            if len({place.partition for place in offset.places}) > 1:
                raise ValueError("this write went to several partitions: wait for each of its `places`, in `log@partition`")
            offset = max(offset.places) if offset.places else offset.offsets[-1]
        if log and "@" not in log and (partition := getattr(offset, "partition", -1)) >= 0:
            log = f"{log}@{partition}"
        path: str = "/log.v1.Cursors/AwaitCursor" if cursor else "/log.v1.Groups/AwaitGroup"
        fields: dict[str, Any] = {"name": cursor, "log": self._cluster.log(log)} if cursor else {"group": group, "log": log}
        seconds: float = self._cluster.settings.timeout if timeout is None else seconds_of(timeout)
        deadline: float = time.monotonic() + seconds
        while True:
            wait: float = min(max(deadline - time.monotonic(), 0), _LONGEST_CALL)
            if (await self._cluster.call(path, wait=wait, offset=offset, wait_ms=round(wait * 1000), **fields)).passed:
                return
            if time.monotonic() >= deadline:
                reader: str = f'the cursor "{cursor}"' if cursor else f'the group "{group}"'
                raise DistlogError(StatusCode.DEADLINE_EXCEEDED, "DEADLINE_EXCEEDED",
                                   f"{reader} has not passed offset {offset} within {seconds:g} s")
