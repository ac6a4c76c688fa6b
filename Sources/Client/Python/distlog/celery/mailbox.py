"""A temporary queue, which is a reader of an ordinary log."""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable
from contextlib import aclosing
from typing import Any

from ..reads.reading import locate
from ..resolver.cluster import is_temporary
from ..types import DistlogError, Record, Start
from .broker import Broker

_MAX_RECORDS: int = 1000  # that wait in memory; a read can add as many again
_PAUSE: float = 0.1  # seconds, as is the next
_PAUSE_AFTER_REFUSAL: float = 5
_log: logging.Logger = logging.getLogger("distlog")


class Mailbox:
    """The records of one key, from the moment of `open`. Nothing is stored for it in the cluster.

    While it has a consumer, a task in the client's thread follows the log and fills `inbox`. That task never ends with an
    error. It waits out an outage, stops reading while the inbox is full, skips what retention has deleted meanwhile, and
    creates the log again if somebody has deleted it.
    """

    def __init__(self, broker: Broker, purpose: str, key: str) -> None:
        self.inbox: deque[Record] = deque()  # any thread may take from it
        self._broker: Broker = broker
        self._purpose: str = purpose
        self._key: bytes = key.encode()
        self._offset: int = 0  # of the next record to read
        self._log_id: int = 0
        self._follower: asyncio.Future[None] | None = None

    async def open(self, start: Start = "latest") -> None:
        place = await self._locate(start)
        self._offset, self._log_id = place.next_offset, place.log_id

    async def fetch(self) -> None:
        """Fills the inbox with what the log has now."""
        end = await self._locate("latest")
        if end.log_id != self._log_id:  # the log was deleted, and created again
            self._offset, self._log_id = 0, end.log_id
        if self._offset < end.next_offset and await self._read(end.next_offset, lambda: None):
            self._offset = max(self._offset, end.next_offset)

    async def follow(self, notify: Callable[[], None]) -> None:
        """Begins to follow the log. `notify` is called in the client's thread when records have arrived."""
        self.stop()
        self._follower = self._broker.client._reactor.spawn(self._follow(notify))

    def stop(self) -> None:
        """For the client's thread."""
        if self._follower:
            self._follower.cancel()

    async def _follow(self, notify: Callable[[], None]) -> None:
        restart: Start | None = None
        reported: str = ""
        while True:
            pause: float = _PAUSE
            try:
                if restart:
                    await self.open(restart)
                    restart = None
                if len(self.inbox) < _MAX_RECORDS:
                    await self._read(None, notify)
            except Exception as error:
                reason: str = error.reason if isinstance(error, DistlogError) else repr(error)
                if reason != reported:
                    reported = reason
                    _log.warning('reading the log "%s" has failed, and is repeated: %s', self._broker.log(self._purpose), error)
                if reason == "LOG_NOT_FOUND":
                    restart = "earliest"
                elif reason in ("POSITION_MISMATCH", "OFFSET_OUT_OF_RANGE"):  # a restore; old commands must not run again
                    restart = "latest"
                elif not (isinstance(error, DistlogError) and is_temporary(error)):
                    pause = _PAUSE_AFTER_REFUSAL
            await self._broker.client._reactor.sleep(pause)

    async def _locate(self, start: Start) -> Any:
        return await self._broker.in_log(self._purpose, lambda log: locate(self._broker.client._client._cluster, log, start))

    async def _read(self, stop: int | None, notify: Callable[[], None]) -> bool:
        """Returns True at `stop`, and False when the inbox is full."""
        async with aclosing(self._broker.client._client.batches(
                self._offset, stop=stop, key=self._key, on_lost="skip", log=self._broker.log(self._purpose),
                log_id=self._log_id)) as batches:
            async for batch in batches:
                self.inbox.extend(record for record in batch if record.offset >= self._offset)  # another read may be ahead
                self._offset = max(self._offset, batch.next_offset)
                notify()
                if len(self.inbox) >= _MAX_RECORDS:
                    return False
        return True
