"""Records tagged events, for dynamic consistency boundaries (DCB). An event's type is its key.

A query is a list of alternatives, each of which needs one of some types and all of some tags. The servers select a wider set
by one term of each alternative, and this module drops the rest.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from typing import TypedDict

from eventsourcing.dcb import api as dcb
from eventsourcing.dcb.popo import SimpleDCBReadResponse
from eventsourcing.persistence import IntegrityError

from ..guards import Guard
from ..histories import History
from ..types import Conflict, DistlogError, GuardStale, Record
from .log import IndexedLog


class _Terms(TypedDict, total=False):
    keys: Sequence[str | bytes]
    tags: Sequence[str | bytes]


def _wider(query: dcb.DCBQuery | None) -> _Terms:
    """Keys and tags, one of which each event has that matches the query. Empty if any event may match."""
    items: list[dcb.DCBQueryItem] = query.items if query else []
    if not items or not all(item.tags or item.types for item in items):
        return {}
    return {"keys": [kind for item in items if not item.tags for kind in item.types],
            "tags": [item.tags[0] for item in items if item.tags]}


def _matching(query: dcb.DCBQuery | None, records: Iterable[Record]) -> Iterator[dcb.DCBSequencedEvent]:
    for record in records:
        event: dcb.DCBEvent = dcb.DCBEvent(record.key.decode(), record.value, record.tags)
        if not (query and query.items) or any(
                event.type in (item.types or [event.type]) and set(item.tags) <= set(event.tags) for item in query.items):
            yield dcb.DCBSequencedEvent(event, record.offset + 1)


class DCBRecorder(IndexedLog, dcb.DCBRecorder):
    """Tagged events, whose conditions become guards."""

    def read(self, query: dcb.DCBQuery | None = None, *, after: int | None = None,
             limit: int | None = None) -> dcb.DCBReadResponse:
        end: int = self.end()
        with closing(self.client.consume(min(after or 0, end), log=self.log, stop=end, **_wider(query))) as records:
            events: list[dcb.DCBSequencedEvent] = list(itertools.islice(_matching(query, records), limit))
        head: int = end if limit is None else events[-1].position if events else 0
        return SimpleDCBReadResponse(iter(events), head or None)

    def append(self, events: Sequence[dcb.DCBEvent], condition: dcb.DCBAppendCondition | None = None) -> int:
        records: list[Record] = [Record(event.data, event.type.encode(), tags=event.tags) for event in events]
        if condition is None:
            return self.client.produce(*records, log=self.log) + len(records)
        after: int = min(condition.after, self.end()) if condition.after else 0
        if not (terms := _wider(condition.fail_if_events_match)):
            try:
                return self.client.produce(*records, log=self.log, expected_offset=after) + len(records)
            except DistlogError as error:
                if error.reason != "OFFSET_MISMATCH":
                    raise
                raise IntegrityError(condition) from error
        guard: Guard = Guard(after, **terms)
        while True:
            try:
                return self.client.produce(*records, log=self.log, guard=guard) + len(records)
            except (Conflict, GuardStale) as refusal:  # the guard covers more than the condition, so this may not matter
                since: History = self.client.history(self.log, start=after, **terms)
                if any(_matching(condition.fail_if_events_match, since)):
                    raise IntegrityError(condition) from refusal
                guard, after = since.guard, since.guard.offset

    def subscribe(self, query: dcb.DCBQuery | None = None, *, after: int | None = None) -> DCBSubscription:
        return DCBSubscription(self, query, after)


class DCBSubscription(dcb.DCBSubscription[DCBRecorder]):
    """The matching events after a position, and then each new one."""

    def __init__(self, recorder: DCBRecorder, query: dcb.DCBQuery | None = None, after: int | None = None) -> None:
        super().__init__(recorder, query, after)
        self._events: Iterator[dcb.DCBSequencedEvent] = _matching(
            query, recorder.follow(after or 0, lambda: self._has_been_stopped, **_wider(query)))

    def __next__(self) -> dcb.DCBSequencedEvent:
        return next(self._events)
