"""One call of `consume` or `batches`, for both clients."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Iterator
from contextlib import aclosing
from typing import Any

from ..times import Seconds, seconds_of
from ..types import DistlogError, Record
from .cursor_client import CursorClient
from .cursor_keeper import CursorKeeper
from .reading import Read
from .sends import Sends


class Consumer:
    """A read, and the keeper of its cursor.

    It takes a plain name for one log, which it reads by offsets. If the servers say that the name has several partitions,
    at the start or because the topic has grown, it goes on with all of them, by positions and with a new keeper.
    """

    def __init__(self, client: CursorClient, read: Read, commit_every: Seconds = 1.0) -> None:
        self._client: CursorClient = client
        self._read: Read = read
        self._interval: float = seconds_of(commit_every)
        self.keeper: CursorKeeper | None = None
        if self._interval != 1.0 and not read.cursor:
            raise ValueError("`commit_every` needs a `cursor`: without one, a read stores no position")

    @property
    def _sends(self) -> Sends | None:
        return self.keeper._sends if self.keeper else None

    async def open_cursor(self) -> None:
        if self.keeper:
            await self.keeper.close()
        self.keeper = await CursorKeeper.open(self._client, self._read, self._interval)

    async def responses(self) -> AsyncGenerator[Any, None]:
        read: Read = self._read
        if self.keeper and not read.all_partitions:
            read.start, read.log_id = self.keeper.cursor.next_offset, read.log_id or self.keeper.cursor.log_id
            read.has_loss = self.keeper.cursor.lost > 0
        while True:
            request: Any = None
            has_begun: bool = self.keeper is not None  # the servers have taken the name for one log
            try:
                request = await read.request()
                has_begun |= not read.log_id  # then `request` has asked for it
                async with aclosing(read.responses(request)) as responses:
                    async for response in responses:
                        has_begun = True
                        yield response
                return
            except DistlogError as error:
                if self.keeper and error.reason == "POSITION_MISMATCH":
                    self.keeper._failure = error  # its offset means another record now
                read.widen(error, has_begun, request)
            if self.keeper:  # in a task, like all work on a keeper: no signal interrupts it there
                opening: asyncio.Future[None] = read.cluster.runtime.spawn(self.open_cursor())
                await read.cluster.runtime.wait([opening])
                opening.result()

    def records(self, response: Any) -> Iterator[Record]:
        """The records of a response. Each counts as processed when the caller asks for the next one."""
        keeper: CursorKeeper | None = self.keeper
        for record in self._read.batch(response) or ():
            if keeper:
                keeper.passed(response, record.offset)
            yield record
        if keeper:
            keeper.passed(response)
