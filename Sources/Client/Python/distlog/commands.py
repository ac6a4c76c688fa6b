"""Carries out a command: reads a history, asks a function for the events that follow from it, and writes them once.

The history's guard refuses the write if another one came between, and then the command begins again. Its id is on its events.
So the log drops a write that is sent again after a lost response, and a later run of the command finds its events in the history.
"""

from __future__ import annotations

import itertools
import random
import re
import uuid
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from typing import Protocol, TypedDict

from .guards import Guard, Guards, terms_of
from .histories import History
from .resolver.cluster import Cluster
from .types import Acknowledgement, Conflict, DistlogError, GuardStale, Record, message_of, record_of
from .writes.jobs import checked_id

_MAX_ID_BYTES: int = 240  # the ids of its events are a little longer
_RESENDS: int = 3  # each is repeated for the client's timeout
_LONGEST_PAUSE: float = 0.1  # seconds

Events = Record | str | bytes | Iterable[Record | str | bytes] | None
"""What a command's function returns: one event, several, or none."""


class CommandOptions(TypedDict, total=False):
    """The arguments of `execute`. The first six are those of `history`."""

    key: str | bytes | None
    keys: Sequence[str | bytes]
    tag: str | bytes | None
    tags: Sequence[str | bytes]
    with_tags: Sequence[str | bytes]
    start: Guard | None
    """The guard of a snapshot: the function gets only the records after it. `GuardStale` then concerns the snapshot."""
    id: str | None
    """Names the command, so that it takes effect once however often it is run; by default a random one. The first event gets
    this id, and the others get it with "#event-2" and so on. Events with ids of their own are passed over."""
    attempts: int
    """How often the function is called at most, 50 by default. Then the last `Conflict` or `GuardStale` is raised."""


class Execution(list[Record]):
    """The stored events of a command, with their offsets."""

    is_duplicate: bool = False
    """Whether an earlier run with this id has written them."""


class _Client(Protocol):
    """What a command needs from `aio.Client`."""

    @property
    def _cluster(self) -> Cluster: ...

    @property
    def history(self) -> Callable[..., Awaitable[History]]: ...

    async def produce(self, *records: Record, log: str | None = None, guard: Guards = None) -> Acknowledgement: ...


class Command:
    """One call of `execute`. A client alternates `read` and `write`, and calls the function between them in its own way."""

    def __init__(self, client: _Client, log: str, *, key: str | bytes | None = None, keys: Sequence[str | bytes] = (),
                 tag: str | bytes | None = None, tags: Sequence[str | bytes] = (), with_tags: Sequence[str | bytes] = (),
                 start: Guard | None = None, id: str | None = None, attempts: int = 50) -> None:
        if attempts < 1:
            raise ValueError("`attempts` must be 1 or more")
        if not (start is None or isinstance(start, Guard)):
            raise TypeError(f"`start` is the guard of a snapshot, not {type(start).__name__}")
        if id is not None and len(checked_id(id).encode()) > _MAX_ID_BYTES:
            raise ValueError(f"a command's id has at most {_MAX_ID_BYTES} bytes")
        self._client: _Client = client
        self._log: str = client._cluster.log(log)
        self._keys: list[bytes] = terms_of("keys", keys, key)
        self._tags: list[bytes] = terms_of("tags", tags, tag)
        self._with_tags: Sequence[str | bytes] = with_tags
        self._start: Guard | None = start
        self._id: str = str(uuid.uuid4()) if id is None else id
        self._is_named: bool = id is not None
        self._attempts: int = attempts
        self._refusals: int = 0
        self._id_refusal: DistlogError | None = None
        self._guard: Guard = Guard(0)
        self._is_done: bool = False
        self.result: Execution = Execution()

    async def read(self) -> History | None:
        """The history on which the function has to decide; None once the command has its `result`."""
        if self._is_done:
            return None
        history: History = await self._client.history(self._log, keys=self._keys, tags=self._tags, with_tags=self._with_tags,
                                                      start=self._start or "earliest")
        if self._take_own(history) or self._id_refusal and await self.was_done():
            return None
        if self._id_refusal:  # not by another run of this command, or its events would be here
            raise self._id_refusal
        self._guard = history.guard
        return history

    async def was_done(self) -> bool:
        """Whether an earlier run has events before the snapshot, or without the required tags, which `read` does not see.

        Finding that out takes the whole history. So it is asked only if this run is about to end without a write.
        """
        if not (self._is_named and (self._start or self._with_tags)):
            return False
        return self._take_own(await self._client.history(self._log, keys=self._guard.keys, tags=self._guard.tags))

    def _take_own(self, history: History) -> bool:
        own: re.Pattern[str] = re.compile(re.escape(self._id) + "(#event-[0-9]+)?")
        self.result += [record for record in history if own.fullmatch(record.id)]
        self.result.is_duplicate = bool(self.result)
        return self.result.is_duplicate

    async def write(self, events: Events) -> None:
        """Ends the command, unless it has to be decided again."""
        records: list[Record] = self._records(events)
        try:
            if records:
                await self._send(records)
            else:
                await self.was_done()
            self._is_done = True
        except DistlogError as error:
            if error.is_outcome_unknown:
                raise
            if error.reason == "ID_EXISTS" or isinstance(error, Conflict) and error.term == "id":
                self._id_refusal = error
                return
            self._refusals += 1
            if not isinstance(error, (Conflict, GuardStale)) or self._refusals >= self._attempts:
                raise
            if self._refusals > 1:  # rivals that all begin again at once would meet again
                await self._client._cluster.runtime.sleep(random.uniform(0, min(self._refusals**2 / 2000, _LONGEST_PAUSE)))

    async def _send(self, records: list[Record]) -> None:
        for resends in range(_RESENDS + 1):
            try:
                written: Acknowledgement = await self._client.produce(*records, log=self._log, guard=self._guard)
                break
            except DistlogError as error:
                # A conflict proves that the ids are not stored, and refuses an earlier attempt too, should it still arrive.
                error.is_outcome_unknown |= resends > 0 and not isinstance(error, Conflict)
                if not error.is_outcome_unknown or resends == _RESENDS:
                    raise
        for record, offset in zip(records, written.places or written.offsets, strict=True):
            record.offset, record.log = int(offset), self._log
        self.result += records
        self.result.is_duplicate = written.ids_exist and resends == 0

    def _records(self, events: Events) -> list[Record]:
        """Copies with ids. Events that the history could not find get its only key or tag."""
        given: Events = [events] if isinstance(events, (Record, str, bytes)) else () if events is None else events
        if not isinstance(given, (list, tuple, Iterator)):
            raise TypeError(f"a command's function returns a record, a list of records, or None, not {type(given).__name__}")
        copies: list[Record] = [record_of(message_of(each)) for each in given]
        keys, tags = terms_of("keys", self._guard.keys), terms_of("tags", self._guard.tags)
        for event in copies if len(keys) == 1 and not tags else ():
            event.key = event.key or keys[0]
        added: list[bytes] = []
        if copies and not any(event.key in keys or any(tag.encode() in tags for tag in event.tags) for event in copies):
            if keys or len(tags) > 1:
                raise ValueError("none of the events has a key or tag of the history, so the next command would not see them")
            added = tags
        if copies and self._is_named and all(event.id for event in copies):
            raise ValueError("the command's `id` needs an event without an id of its own, to be stored with")
        ids: Iterator[str] = (self._id if number == 1 else f"{self._id}#event-{number}" for number in itertools.count(1))
        return [Record(event.value, event.key, event.headers, event.timestamp, has_null_value=event.has_null_value, tags=added,
                       id=event.id or next(ids)) for event in copies]
