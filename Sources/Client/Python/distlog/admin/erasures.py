"""Erasing records for good, and waiting until their bytes are gone."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from ..codes import StatusCode
from ..guards import terms_of
from ..resolver.cluster import Cluster, is_temporary
from ..types import DistlogError

_LONGEST_ERASURE: float = 86_400  # seconds, besides the timeout. A log without an index is read completely


@dataclass(frozen=True)
class Erasure:
    """An erasure that is open or has lately finished. Times are in nanoseconds since 1970."""

    id: int
    log: str
    """The name or pattern that was given; empty after `erase_deleted`."""
    subject: str
    records: int
    erased: int
    sweep: int
    """When the sweep of its bytes begins at the latest."""
    deadline: int
    is_sweeping: bool
    pending: dict[str, str]
    """By the name of a server, or "" for the bucket: what it has left. Empty in an `ErasureResult`."""
    finished: int | None = None
    """When the sweep has finished; None while the erasure is open."""
    remains: str = ""
    """What stays after the sweep, and what removes it; empty if nothing."""


@dataclass(frozen=True)
class ErasureResult:
    """What `erase` has removed."""

    erasure: Erasure | None
    """None after a dry run."""
    records: int
    logs: dict[str, int]
    """The number of records by log or partition."""
    skipped: list[str]
    """After a dry run: the first logs in which such records would remain."""
    unconfirmed: list[str]
    """The servers that may still serve the records. `erase` raises unless there are none."""
    matches: dict[str | bytes, int] = field(default_factory=dict)
    """The number of records by each key or tag of the call. Empty if the leader runs 2.0."""


class ErasureCalls:
    """The client's calls for erasures."""

    _cluster: Cluster

    async def erase(self, log: str, *, key: str | bytes | None = None, keys: Sequence[str | bytes] = (),
                    tag: str | bytes | None = None, tags: Sequence[str | bytes] = (), offsets: Sequence[int] = (),
                    with_tags: Sequence[str | bytes] = (), now: bool = False, dry_run: bool = False) -> ErasureResult:
        """Removes the records with one of up to 10,000 keys, or tags, or offsets for good, and their dead letters.

        `with_tags` narrows keys or tags to the records that also have each of these.
        `log` can also be a queue, a topic, a partition, or a prefix with `*`. The sweep of the bytes begins after 7 days, or with
        `now` at once. It erases what it may, and then raises ERASURE_INCOMPLETE if such records remain, or UNCONFIRMED if a
        server may still serve them. The error's `metadata["erasure"]` is the id for `await_erasure`.
        """
        keys, tags = _listed("keys", keys, key), _listed("tags", tags, tag)
        if keys and tags:
            raise ValueError("keys and tags cannot be combined. To erase the records that have either, make two erasures")
        return await self._erase(keys or tags, log=log, keys=terms_of("keys", keys), tags=terms_of("tags", tags), offsets=offsets,
                                 with_tags=terms_of("with_tags", with_tags), now=now, dry_run=dry_run)

    async def erase_deleted(self, *, now: bool = False) -> ErasureResult:
        """Orders a sweep of all that retention, truncation, compaction, queues and `delete_log` have removed."""
        return await self._erase((), deleted=True, now=now)

    async def erasures(self, *, finished: bool = False) -> list[Erasure]:
        """The open erasures: this client's own, those of logs that it may truncate, and with `cluster.read` all.

        `finished` adds the last 1,000 finished ones.
        """
        found: list[Erasure] = []
        while True:
            page: Any = await self._cluster.call("/log.v1.Logs/ListErasures", after=found[-1].id if found else 0,
                                                 finished=finished)
            found += map(_erasure_of, page.erasures)
            if not page.more:
                return found

    async def await_erasure(self, id: int) -> str:
        """Returns when no server and no object of the bucket has bytes of this erasure, which can take days.

        Once the cluster has answered, the wait outlasts any outage. The result is as `Erasure.remains`, and also a warning.
        """
        if id < 1:
            raise ValueError("`id` must be that of an erasure")
        pause: float = 0.2
        page: Any = await self._page_of(id)
        while page.erasures:
            await self._cluster.runtime.sleep(pause)
            pause = min(1.25 * pause, 10)
            try:
                page = await self._page_of(id)
            except DistlogError as error:
                if not is_temporary(error):
                    raise
        if page.remains:
            logging.getLogger("distlog").warning("erasure %d is finished, but %s", id, page.remains)
        return str(page.remains)

    async def _page_of(self, id: int) -> Any:
        return await self._cluster.call("/log.v1.Logs/ListErasures", id=id)

    async def _erase(self, terms: Sequence[str | bytes], **fields: Any) -> ErasureResult:
        answer: Any = await self._cluster.call("/log.v1.Logs/Erase", wait=_LONGEST_ERASURE, **fields)
        if answer.HasField("erasure") and (answer.skipped or answer.unconfirmed):  # only a leader of 2.0 returns these
            raise DistlogError(
                StatusCode.FAILED_PRECONDITION, "ERASURE_INCOMPLETE" if answer.skipped else "UNCONFIRMED",
                f"the erasure may not have reached {', '.join([*answer.skipped, *answer.unconfirmed])}",
                {"erasure": str(answer.erasure.id), "records": str(answer.records)})
        return ErasureResult(
            erasure=_erasure_of(answer.erasure) if answer.HasField("erasure") else None, records=answer.records,
            logs={log.name: log.records for log in answer.logs}, skipped=list(answer.skipped), unconfirmed=[],
            matches=dict(zip(terms, answer.matches, strict=False)))


def _listed(name: str, terms: Sequence[str | bytes], one: str | bytes | None) -> list[str | bytes]:
    """The keys or tags as the caller has given them."""
    if isinstance(terms, (str, bytes)):
        raise TypeError(f"`{name}` is a list, not one {type(terms).__name__}")
    return [*terms] if one is None else [*terms, one]


def _erasure_of(info: Any) -> Erasure:
    return Erasure(
        id=info.id, log=info.log, subject=info.subject, records=info.records, erased=info.erased_unix_nano,
        sweep=info.sweep_unix_nano, deadline=info.deadline_unix_nano, is_sweeping=info.is_sweeping,
        pending={holder.server: holder.detail for holder in info.pending}, finished=info.finished_unix_nano or None,
        remains=info.remains)
