"""What a consumer needs from `aio.Client` to keep its cursor."""

from __future__ import annotations

from typing import Protocol

from ..resolver.cluster import Cluster
from ..types import Cursor, Start


class CursorClient(Protocol):
    """The calls of `aio.Client` that read and move cursors."""

    @property
    def _cluster(self) -> Cluster: ...

    async def offset(self, start: Start, *, log: str | None = None) -> int: ...

    async def cursor(self, name: str, *, log: str | None = None, all_partitions: bool = False) -> Cursor | None: ...

    async def _get_cursor(self, name: str, log: str, all_partitions: bool) -> Cursor | None: ...

    async def commit(self, name: str, next_offset: int, *, log: str | None = None, expected_revision: int | None = None,
                     allow_rewind: bool = False, metadata: str = "", history: int | None = None) -> Cursor: ...

    async def _commit_position(self, name: str, topic: str, position: bytes, owner: str = "", allow_rewind: bool = False,
                               revision: int | None = None) -> Cursor: ...
