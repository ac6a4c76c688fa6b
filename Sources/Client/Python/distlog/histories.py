"""Reads the records of some keys and tags."""

from __future__ import annotations

import copy
import time
from collections.abc import Sequence
from typing import Any

from .codes import StatusCode
from .guards import Guard, guard_of, messages_of, terms_of
from .protocol.messages import message
from .reads.reading import start_fields
from .resolver.cluster import Cluster
from .types import DistlogError, GuardStale, Record, Start, Tail, record_of

_ConsumeRequest: Any = message("log.v1.ConsumeRequest")
_PAGE_RECORDS: int = 1000
_WAIT_MS: int = 500  # for an open transaction; then the call is repeated


class History(list[Record]):
    """The records of some keys and tags. A write with its `guard` is stored only if these have no later record."""

    guard: Guard


class HistoryCalls:
    """The client's reads by key and tag."""

    _cluster: Cluster

    async def history(self, log: str | None = None, *, key: str | bytes | None = None, keys: Sequence[str | bytes] = (),
                      tag: str | bytes | None = None, tags: Sequence[str | bytes] = (), with_tags: Sequence[str | bytes] = (),
                      start: Start | Guard = "earliest", stop: int | None = None, backward: bool = False,
                      limit: int | None = None) -> History:
        """The records that have one of these keys or tags, with all that were acknowledged before the call.

        `with_tags`: a record must also have each of these. The guard ignores them, and so covers more than was read.
        The records lie between `start` and the offset `stop`. With `backward`, the newest comes first. `limit`: at most so many.
        The guard's offset is where the read has ended, or where a backward read has begun. To follow the history from there,
        pass it to `consume`, with the same `keys` and `tags`. A log without an index is scanned.

        If `start` is the guard of an earlier history, as saved with a snapshot, the call returns what has followed that one, with
        the same keys and tags. It raises `GuardStale` if the earlier records are no longer the same,
        as after their erasure or a restore.
        Fails with TRANSACTION_OPEN if an open transaction holds the log back for the whole timeout.
        """
        if limit is not None and limit < 1:
            raise ValueError("`limit` must be 1 or more")
        if isinstance(start, Tail):
            raise ValueError("for the last records of a history, pass `backward=True` and `limit`")
        request: Any = _ConsumeRequest(
            log=self._cluster.log(log), keys=terms_of("keys", keys, key), tags=terms_of("tags", tags, tag),
            with_tags=terms_of("with_tags", with_tags), backward=backward, limit=limit, with_guard=True,
            stop="STOP_END" if stop is None else "STOP_OFFSET", stop_offset=stop, max_records=_PAGE_RECORDS, wait_ms=_WAIT_MS,
            **{"after": messages_of(start)[0]} if isinstance(start, Guard) else start_fields(start))
        if not (request.keys or request.tags or request.with_tags or isinstance(start, Guard)):
            raise ValueError("a history needs a key or a tag")
        while True:
            try:
                return await self._read_pages(copy.copy(request))
            except GuardStale:  # without a guard from the caller: records of the first pages were removed meanwhile
                if isinstance(start, Guard):
                    raise

    async def _read_pages(self, request: Any) -> History:
        name: str = request.log
        limit: int = request.limit
        history: History = History()
        guard: Any = None
        served: float = time.monotonic()
        while True:
            response: Any = await self._cluster.call("/log.v1.Log/Consume", request)
            if not response.open_transaction:
                served = time.monotonic()
            elif time.monotonic() - served > self._cluster.settings.timeout - _WAIT_MS / 1000:
                raise DistlogError(StatusCode.UNAVAILABLE, "TRANSACTION_OPEN",
                                   f'the log "{name}" cannot be read to its end while the transaction '
                                   f'"{response.open_transaction}" is open: try again',
                                   {"log": name, "transaction": response.open_transaction})
            history += [record_of(record, name) for record in response.records]
            if guard is None or request.HasField("after"):
                guard = response.guard
            elif not request.backward:
                guard.offset = response.guard.offset  # the number of erasures stays that of the first page
                if guard.records:
                    guard.records, guard.counted_end = len(history) + 1, guard.offset
            if response.complete or limit and len(history) == limit:
                history.guard = guard_of(guard)
                return history
            request.limit = limit and limit - len(history)
            _continue(request, response)


def _continue(request: Any, response: Any) -> None:
    """Makes a request ask for the next page of the same log. The end stays that of the first page."""
    request.log_id = response.log_id
    if request.backward:
        request.stop, request.stop_offset = "STOP_OFFSET", response.next_offset
        return
    request.ClearField("start")
    # The guard of a narrowed read counts records that only the server sees, so the server has to carry that count on.
    if request.HasField("after") or request.with_tags and response.guard.records:
        request.after.CopyFrom(response.guard)
    else:
        request.offset, request.history = response.next_offset, response.history
    request.stop, request.stop_offset = "STOP_OFFSET", min(request.stop_offset or response.end_offset, response.end_offset)
