"""Erasing records for good, and waiting until their bytes are gone."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from .cluster import Cluster, is_temporary
from .guards import terms_of
from .types import DistlogError

_LONGEST_ERASURE: float = 86_400  # seconds, besides the timeout. A log without an index is read completely


@dataclass(frozen=True)
class Erasure:
    """An erasure whose bytes may still be on a server or in the bucket. Times are in nanoseconds since 1970."""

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


@dataclass(frozen=True)
class ErasureResult:
    """What `erase` has removed."""

    erasure: Erasure | None
    """None after a dry run."""
    records: int
    logs: dict[str, int]
    """The number of records by log or partition."""
    skipped: list[str]
    """The queues, and the log "default", that match the pattern and have records. They were not searched."""
    unconfirmed: list[str]
    """The servers that may still serve the records. They stop when they catch up."""


class ErasureCalls:
    """The client's calls for erasures."""

    _cluster: Cluster

    async def erase(self, log: str, *, key: str | bytes | None = None, keys: Sequence[str | bytes] = (),
                    tag: str | bytes | None = None, tags: Sequence[str | bytes] = (), offsets: Sequence[int] = (),
                    now: bool = False, dry_run: bool = False) -> ErasureResult:
        """Removes the records with one of up to 256 keys and tags, or with one of these offsets, for good.

        `log` can also be a topic, a partition, or a prefix with `*`. The sweep of the bytes begins after 7 days, or with `now`
        at once. Check the result's `unconfirmed`.
        """
        return await self._erase(log=log, keys=terms_of("keys", keys, key), tags=terms_of("tags", tags, tag), offsets=offsets,
                                 now=now, dry_run=dry_run)

    async def erase_deleted(self, *, now: bool = False) -> ErasureResult:
        """Orders a sweep of all that retention, truncation, compaction, queues and `delete_log` have removed."""
        return await self._erase(deleted=True, now=now)

    async def erasures(self) -> list[Erasure]:
        """The unfinished erasures: this client's own, those of logs that it may truncate, and with `cluster.read` all."""
        found: list[Erasure] = []
        while True:
            page: Any = await self._cluster.call("/log.v1.Logs/ListErasures", after=found[-1].id if found else 0)
            found += map(_erasure_of, page.erasures)
            if not page.more:
                return found

    async def await_erasure(self, id: int) -> None:
        """Returns when no server and no object of the bucket has bytes of this erasure, which can take days.

        Once the cluster has answered, the wait outlasts any outage.
        """
        if id < 1:
            raise ValueError("`id` must be that of an erasure")
        pause: float = 0.2
        is_open: bool = await self._is_open(id)
        while is_open:
            await self._cluster.runtime.sleep(pause)
            pause = min(1.25 * pause, 10)
            try:
                is_open = await self._is_open(id)
            except DistlogError as error:
                if not is_temporary(error) or error.reason == "CLUSTER_MISMATCH":
                    raise

    async def _is_open(self, id: int) -> bool:
        return bool((await self._cluster.call("/log.v1.Logs/ListErasures", id=id)).erasures)

    async def _erase(self, **fields: Any) -> ErasureResult:
        answer: Any = await self._cluster.call("/log.v1.Logs/Erase", wait=_LONGEST_ERASURE, **fields)
        return ErasureResult(
            erasure=_erasure_of(answer.erasure) if answer.HasField("erasure") else None, records=answer.records,
            logs={log.name: log.records for log in answer.logs},
            skipped=list(answer.skipped), unconfirmed=list(answer.unconfirmed))


def _erasure_of(info: Any) -> Erasure:
    return Erasure(
        id=info.id, log=info.log, subject=info.subject, records=info.records, erased=info.erased_unix_nano,
        sweep=info.sweep_unix_nano, deadline=info.deadline_unix_nano, is_sweeping=info.is_sweeping,
        pending={holder.server: holder.detail for holder in info.pending})
