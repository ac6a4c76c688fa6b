"""Finds the one part that completes a chord, without a counter in the servers."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import asdict, dataclass, replace
from typing import Any, Literal, NamedTuple

from celery.exceptions import ChordError  # type: ignore[import-untyped]

from ..client import Client
from ..results import ResultStore
from ..types import Record

_Kind = Literal["begin", "size", "grow", "part", "end"]


@dataclass(frozen=True)
class _Tally:
    """What the marks of a chord before the offset `next` add up to."""

    first: int  # no mark of this run has a lower offset
    next: int
    run: int = 0  # a frozen chord keeps its id when it is applied again
    size: int | None = None
    added: int = 0
    parts: int = 0  # may count a part twice, if two copies of it have ended at the same moment
    has_ended: bool = False

    def after(self, offset: int, kind: _Kind, argument: Any) -> _Tally:
        tally: _Tally = replace(self, next=offset + 1)
        match kind:
            case "begin":
                return _Tally(offset, offset + 1, self.run + 1) if self.has_ended else tally
            case "size":
                return replace(tally, size=argument)
            case "grow":
                return replace(tally, added=self.added + 1)
            case "part":
                return replace(tally, parts=self.parts + 1)
            case "end":
                return replace(tally, has_ended=self.has_ended or argument == self.run)

    def is_full(self, parts: int) -> bool:
        return self.size is not None and parts >= self.size + self.added


class Part(NamedTuple):
    """A task of a chord's header. A signature that is used twice has one id at two positions."""

    position: int | None
    task_id: str


class Chord:
    """One chord, in a log that is not compacted.

    All that happens to a chord is a mark: a record whose key is the chord's id. The log gives the marks one order, so all
    workers agree on which part has completed the chord. Only that part sends the callback, and then marks the end. If it
    crashes in between, it sends the callback when it is redelivered.

    A part does not read all marks. Each mark carries the tally that its writer knew, so a part looks up the latest mark, and
    reads only those that were written at about the same time. The whole chord is read when the tally says that it is full.
    A part's result is a record of its own, written together with the mark. It also shows a later copy that the part has counted.
    """

    def __init__(self, store: ResultStore, id: str) -> None:
        self._store: ResultStore = store
        self._id: str = id
        self._tally: _Tally = self._look_up()

    @property
    def name(self) -> str:
        """Differs for each run."""
        return f"{self._id}/{self._tally.run}"

    def begin(self) -> None:
        if self._tally.has_ended:
            self._mark("begin")

    def set_size(self, size: int) -> None:
        """Celery says it before it sends the last part."""
        self._mark("size", size)

    def grow(self) -> None:
        self._mark("grow")

    def end(self) -> None:
        self._mark("end", self._tally.run)

    def add(self, part: Part, result: bytes) -> list[bytes] | None:
        """Returns the results of all parts, by position, if `part` is the one that has to send the callback."""
        if not self._tally.has_ended and not self._store.latest(self._key(part)):
            self._mark("part", part, self._store.record(self._key(part), result))
        if self._tally.has_ended or not self._tally.is_full(self._tally.parts):
            return None
        parts: list[Part] = self._parts_until_full()
        if parts[-1:] != [part]:
            return None
        parts.sort(key=lambda each: (each.position is None, each.position))
        results: list[bytes | None] = self._store.get_many(list(map(self._key, parts)))
        if None in results:
            raise self._expired()
        return list(filter(None, results))

    def _parts_until_full(self) -> list[Part]:
        """In the order of their first marks. Empty if the tally has counted copies, and parts are still missing."""
        tally: _Tally = _Tally(self._tally.first, self._tally.first)
        parts: dict[Part, None] = {}
        for offset, kind, argument in self._marks(tally.first, self._tally.next):
            tally = tally.after(offset, kind, argument)
            if kind == "part":
                parts[Part(*argument)] = None
                if tally.is_full(len(parts)):
                    return list(parts)
        if tally.parts < self._tally.parts or tally.size is None:
            raise self._expired()
        return []

    def _expired(self) -> ChordError:
        return ChordError(f'the first parts of the chord {self._id} have expired from the log "{self._store.log}"')

    def _key(self, part: Part) -> str:
        return f"{self.name}/{part.position}/{part.task_id}"

    def _look_up(self) -> _Tally:
        if not (latest := self._store.latest(self._id)):
            end: int = self._store.end()
            if not (latest := self._store.latest(self._id)):  # so there is no mark before `end`
                return _Tally(end, end)
        kind, argument, known = json.loads(latest.value)
        return self._advance(_Tally(**known), latest.offset).after(latest.offset, kind, argument)

    def _mark(self, kind: _Kind, argument: object = None, *more: Record) -> None:
        mark: Record = Record(json.dumps([kind, argument, asdict(self._tally)]).encode(), self._id.encode())
        offsets: range = self._store.append(*more, mark).offsets
        self._tally = self._advance(self._tally, offsets[0]).after(offsets[-1], kind, argument)

    def _advance(self, tally: _Tally, stop: int) -> _Tally:
        for mark in self._marks(tally.next, stop):
            tally = tally.after(*mark)
        return tally

    def _marks(self, start: int, stop: int) -> Iterator[tuple[int, _Kind, Any]]:
        client: Client = self._store.client
        while start < stop:  # one call to the leader, where `consume` would take two and a stream
            response: Any = client._reactor.run(client._client._cluster.call(
                "/log.v1.Log/Consume", log=self._store.log, offset=start, stop="STOP_OFFSET", stop_offset=stop,
                key_filter=self._id.encode(), max_records=1000, consistency=1, on_truncated=1))
            for record in response.records:
                kind, argument, _ = json.loads(record.value)
                yield record.offset, kind, argument
            start = response.next_offset
