"""Records the events of aggregates.

An event has its aggregate as its key, and its topic as a tag. Its id has its version, so the log stores each version once.
"""

from __future__ import annotations

import itertools
import uuid
from collections.abc import Iterator, Sequence
from contextlib import closing
from typing import Any

from eventsourcing import persistence
from eventsourcing.persistence import IntegrityError, Notification, StoredEvent, Tracking

from ..client import Client
from ..histories import History
from ..types import Acknowledgement, Append, Conflict, DistlogError, GuardStale, Record
from .log import IndexedLog

_ORIGINATOR: str = "originator"  # a header with the type of the aggregate's id
_FIRST_PAGE: int = 32  # events; mostly there are fewer since the last snapshot


def _version(record: Record) -> int:
    return int(record.id.rpartition("/")[2])


def _fields(record: Record) -> dict[str, Any]:
    originator: str = record.key.decode()
    return {"originator_id": uuid.UUID(originator) if (_ORIGINATOR, b"UUID") in record.headers else originator,
            "originator_version": _version(record), "topic": record.tags[0], "state": record.value}


def _notification(record: Record) -> Notification:
    return Notification(**_fields(record), id=record.offset + 1)


class AggregateRecorder(IndexedLog, persistence.AggregateRecorder):
    """Events or snapshots by aggregate."""

    def insert_events(self, stored_events: Sequence[StoredEvent], **_: Any) -> Sequence[int] | None:
        self._insert(stored_events)
        return None

    def _insert(self, events: Sequence[StoredEvent], *more: Append) -> list[int]:
        records: list[Record] = [
            Record(event.state, str(event.originator_id).encode(), [(_ORIGINATOR, type(event.originator_id).__name__.encode())],
                   tags=[event.topic], id=f"{event.originator_id}/{event.originator_version}") for event in events]
        appends: Sequence[Append] = [Append(self.log, records), *more] if records else more
        if not appends:
            return []
        try:
            written: Acknowledgement = self.client.produce_all(*appends)[0]
        except DistlogError as error:
            if error.metadata.get("term") != "id" and error.reason != "ID_EXISTS":
                raise
            raise IntegrityError(error) from error
        if written.ids_exist:
            raise IntegrityError("these events are recorded already")
        return [offset + 1 for offset in written.offsets] if records else []

    def select_events(self, originator_id: uuid.UUID | str, *, gt: int | None = None, lte: int | None = None, desc: bool = False,
                      limit: int | None = None) -> Sequence[StoredEvent]:
        key: str = str(originator_id)
        records: list[Record] = (
            self._since(key, gt) if gt is not None
            else self.client.history(self.log, key=key, backward=desc, limit=None if desc and lte is not None else limit or None))
        wanted: list[Record] = [record for record in records
                                if (gt is None or _version(record) > gt) and (lte is None or _version(record) <= lte)]
        return [StoredEvent(**_fields(record)) for record in sorted(wanted, key=_version, reverse=desc)[:limit]]

    def _since(self, key: str, version: int) -> list[Record]:
        """At least the events after a version. They are read backward, so that those before a snapshot cost nothing."""
        found: list[Record] = self.client.history(self.log, key=key, backward=True, limit=_FIRST_PAGE)
        if len(found) == _FIRST_PAGE and (missing := _version(found[-1]) - version - 1) > 0:
            found += self.client.history(self.log, key=key, backward=True, stop=found[-1].offset, limit=missing)
        return found


class ApplicationRecorder(AggregateRecorder, persistence.ApplicationRecorder):
    """Also has the order of all events."""

    def insert_events(self, stored_events: Sequence[StoredEvent], **_: Any) -> Sequence[int] | None:
        return self._insert(stored_events)

    def select_notifications(self, start: int | None, limit: int, stop: int | None = None, topics: Sequence[str] = (), *,
                             inclusive_of_start: bool = True) -> Sequence[Notification]:
        first: int = max((start or 0) - inclusive_of_start, 0)
        end: int = self.end() if stop is None else min(stop, self.end())
        if first >= end:
            return []
        with closing(self.client.consume(first, log=self.log, stop=end, tags=topics or None,
                                         max_records=max(limit, 2))) as records:
            return list(map(_notification, itertools.islice(records, limit)))

    def max_notification_id(self) -> int | None:
        return self.end() or None

    def subscribe(self, gt: int | None = None, topics: Sequence[str] = ()) -> Subscription:
        return Subscription(self, gt, topics)


class Subscription(persistence.Subscription[ApplicationRecorder]):
    """The events after a position, and then each new one."""

    def __init__(self, recorder: ApplicationRecorder, gt: int | None = None, topics: Sequence[str] = ()) -> None:
        super().__init__(recorder, gt, topics)
        self._records: Iterator[Record] = recorder.follow(gt or 0, lambda: self._has_been_stopped, tags=topics or None)

    def __next__(self) -> Notification:
        return _notification(next(self._records))


class ProcessRecorder(ApplicationRecorder, persistence.ProcessRecorder):
    """A second log has the positions of upstream applications. A guard lets each of them only rise."""

    def __init__(self, client: Client, log: str) -> None:
        super().__init__(client, log)
        self._positions: str = IndexedLog(client, f"{log}.tracking").log

    def insert_events(self, stored_events: Sequence[StoredEvent], tracking: Tracking | None = None, **_: Any) -> Sequence[int]:
        if tracking is None:
            return self._insert(stored_events)
        position: Record = Record(b"%d" % tracking.notification_id, tracking.application_name.encode())
        while True:
            last: History = self._last(tracking.application_name)
            if last and int(last[0].value) >= tracking.notification_id:
                raise IntegrityError(f"{tracking} is not after {int(last[0].value)}")
            try:
                return self._insert(stored_events, Append(self._positions, [position], guard=last.guard))
            except (Conflict, GuardStale):
                continue

    def insert_tracking(self, tracking: Tracking) -> None:
        self.insert_events([], tracking)

    def max_tracking_id(self, application_name: str) -> int | None:
        return next((int(record.value) for record in self._last(application_name)), None)

    def _last(self, application: str) -> History:
        return self.client.history(self._positions, key=application, backward=True, limit=1)
