"""Which queues an exchange delivers to."""

from __future__ import annotations

import functools
import json
import re
from contextlib import aclosing
from typing import NamedTuple

from ..reads.reading import locate
from ..types import DistlogError, Record
from .broker import Broker


class Binding(NamedTuple):
    """A fanout exchange has one, without a key and a queue: its consumers read a log."""

    exchange: str
    kind: str
    key: str = ""
    queue: str = ""

    def matches(self, key: str) -> bool:
        return matches_topic(self.key, key) if self.kind == "topic" else self.kind == "fanout" or self.key == key


class Bindings:
    """The bindings that any process has declared. They are the keys of a compacted log, and each process has a copy.

    Every use first asks the leader where the log ends, and reads what is new. So a message follows each binding whose
    declaration has returned. A user who may not read the log has only the bindings of its own process.
    """

    def __init__(self, broker: Broker) -> None:
        self.refusal: DistlogError | None = None  # why the log cannot be read
        self._broker: Broker = broker
        self._known: dict[str, set[Binding]] = {}  # by exchange
        self._offset: int = 0  # of the next record to read
        self._log_id: int = 0

    async def of(self, exchange: str) -> list[Binding]:
        if not self.refusal:
            try:
                await self._broker.in_log("bindings", self._read)
            except DistlogError as error:
                if error.reason != "ACL_DENIED":
                    raise
                self.refusal = error
        return list(self._known.get(exchange, ()))

    async def add(self, binding: Binding) -> None:
        if binding not in await self.of(binding.exchange):
            await self._write(Record(b"", json.dumps(binding).encode()))
            self._known.setdefault(binding.exchange, set()).add(binding)

    async def remove(self, binding: Binding) -> None:
        await self._write(Record.tombstone(json.dumps(binding)))
        self._known.get(binding.exchange, set()).discard(binding)

    async def _write(self, record: Record) -> None:
        try:
            await self._broker.append("bindings", record)
        except DistlogError as error:
            if error.reason != "ACL_DENIED":
                raise

    async def _read(self, log: str) -> None:
        end = await locate(self._broker.client._client._cluster, log, "latest")
        if end.log_id != self._log_id:
            self._offset, self._log_id = 0, end.log_id
        if end.next_offset <= self._offset:
            return
        async with aclosing(self._broker.client._client.consume(
                self._offset, stop=end.next_offset, on_lost="skip", log=log, log_id=end.log_id)) as records:
            async for record in records:
                if record.offset >= self._offset:  # another thread may be ahead
                    self._offset = record.offset + 1
                    binding: Binding = Binding(*json.loads(record.key))
                    known: set[Binding] = self._known.setdefault(binding.exchange, set())
                    (known.discard if record.is_tombstone else known.add)(binding)
        self._offset = max(self._offset, end.next_offset)


def matches_topic(pattern: str, key: str) -> bool:
    """As in AMQP: `*` stands for one word, and `#` for any number of them."""
    return _expression(pattern).fullmatch(f".{key}") is not None


@functools.lru_cache(maxsize=1024)
def _expression(pattern: str) -> re.Pattern[str]:
    wildcards: dict[str, str] = {"*": r"\.[^.]*", "#": r"(\..*)?"}
    return re.compile("".join(wildcards.get(word) or re.escape(f".{word}") for word in pattern.split(".")))
