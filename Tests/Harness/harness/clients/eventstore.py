"""distlog as a store of the package `eventsourcing`. A position there is an offset plus one.

An aggregate's event has the aggregate as its key, its topic as a tag, and its version in its id, which the log stores once.
A tagged event (DCB) has its type as its key. A subscription that waits ends only with its next event.
"""

import itertools
import uuid
from collections.abc import Iterator, Sequence
from typing import Any

import distlog
from distlog import Append, Conflict, Guard, Record
from eventsourcing import persistence
from eventsourcing.dcb import api as dcb
from eventsourcing.dcb.popo import SimpleDCBReadResponse
from eventsourcing.persistence import IntegrityError, Notification, StoredEvent, Tracking
from eventsourcing.utils import Environment, resolve_topic


class IndexedLog:
    def __init__(self, client: distlog.Client, log: str) -> None:
        self.client: distlog.Client = client
        self.log: str = log
        client.create_log(log, index=True, if_not_exists=True)

    def end(self) -> int:
        return self.client.offset("latest", log=self.log)


def stored_fields(record: Record) -> dict[str, Any]:
    originator: str = record.key.decode()
    return {"originator_id": uuid.UUID(originator) if ("originator", b"UUID") in record.headers else originator,
            "originator_version": int(record.id.rpartition("/")[2]), "topic": record.tags[0], "state": record.value}


class AggregateRecorder(IndexedLog, persistence.AggregateRecorder):
    def insert_events(self, stored_events: Sequence[StoredEvent], **_: Any) -> Sequence[int] | None:
        self._insert(stored_events)
        return None

    def _insert(self, events: Sequence[StoredEvent], *more: Append) -> list[int]:
        records = [Record(event.state, str(event.originator_id).encode(),
                          [("originator", type(event.originator_id).__name__.encode())],
                          tags=[event.topic], id=f"{event.originator_id}/{event.originator_version}") for event in events]
        appends = [Append(self.log, records), *more] if records else more
        if not appends:
            return []
        try:
            written = self.client.produce_all(*appends)[0]
        except distlog.DistlogError as error:  # a conflict, or one id twice
            if error.metadata.get("term") != "id":
                raise
            raise IntegrityError(error) from error
        if written.ids_exist:
            raise IntegrityError("these events are recorded already")
        return [offset + 1 for offset in written.offsets] if records else []

    def select_events(self, originator_id: uuid.UUID | str, *, gt: int | None = None, lte: int | None = None, desc: bool = False,
                      limit: int | None = None) -> Sequence[StoredEvent]:
        skips_first: bool = (lte if desc else gt) is not None
        history = self.client.history(self.log, key=str(originator_id), backward=desc,
                                      limit=None if skips_first else limit or None)
        events = [StoredEvent(**stored_fields(record)) for record in history]
        return [event for event in events if (gt is None or event.originator_version > gt)
                and (lte is None or event.originator_version <= lte)][:limit]


class ApplicationRecorder(AggregateRecorder, persistence.ApplicationRecorder):
    def insert_events(self, stored_events: Sequence[StoredEvent], **_: Any) -> Sequence[int] | None:
        return self._insert(stored_events)

    def select_notifications(self, start: int | None, limit: int, stop: int | None = None, topics: Sequence[str] = (), *,
                             inclusive_of_start: bool = True) -> Sequence[Notification]:
        first, end = max((start or 0) - inclusive_of_start, 0), self.end()
        end = end if stop is None else min(stop, end)
        return list(itertools.islice(self.notifications(first, end, topics, max(limit, 2)), limit)) if first < end else []

    def notifications(self, start: int, stop: int | None, topics: Sequence[str], batch: int = 1000) -> Iterator[Notification]:
        for record in self.client.consume(start, log=self.log, stop=stop, tags=topics or None, max_records=batch):
            yield Notification(**stored_fields(record), id=record.offset + 1)

    def max_notification_id(self) -> int | None:
        return self.end() or None

    def subscribe(self, gt: int | None = None, topics: Sequence[str] = ()) -> persistence.Subscription:
        return Subscription(self, self.notifications(gt or 0, None, topics))


class Following:
    """The part that both kinds of subscription share."""

    _has_been_stopped: bool

    def __init__(self, recorder: IndexedLog, events: Iterator) -> None:
        super().__init__(recorder)
        self._events: Iterator = events

    def __next__(self) -> Any:
        if self._has_been_stopped:
            raise StopIteration
        return next(self._events)


class Subscription(Following, persistence.Subscription):
    pass


class ProcessRecorder(ApplicationRecorder, persistence.ProcessRecorder):
    """A second log has the positions of upstream applications. A guard lets each of them only rise."""

    def __init__(self, client: distlog.Client, log: str) -> None:
        super().__init__(client, log)
        self._positions: str = IndexedLog(client, f"{log}.tracking").log

    def insert_events(self, stored_events: Sequence[StoredEvent], tracking: Tracking | None = None, **_: Any) -> Sequence[int]:
        if tracking is None:
            return self._insert(stored_events)
        position = Record(b"%d" % tracking.notification_id, tracking.application_name.encode())
        while True:
            last = self._last(tracking.application_name)
            if last and int(last[0].value) >= tracking.notification_id:
                raise IntegrityError(f"{tracking} is not after {int(last[0].value)}")
            try:
                return self._insert(stored_events, Append(self._positions, [position], guard=last.guard))
            except Conflict:
                continue

    def insert_tracking(self, tracking: Tracking) -> None:
        self.insert_events([], tracking)

    def max_tracking_id(self, application_name: str) -> int | None:
        return next((int(record.value) for record in self._last(application_name)), None)

    def _last(self, application: str) -> distlog.History:
        return self.client.history(self._positions, key=application, backward=True, limit=1)


class Factory(persistence.InfrastructureFactory[ProcessRecorder]):
    """For PERSISTENCE_MODULE. The client takes its settings from DISTLOG_SERVERS and so on."""

    def __init__(self, env: Environment) -> None:
        super().__init__(env)
        self._client: distlog.Client = distlog.Client()
        self._name: str = self.env.name or "application"

    def aggregate_recorder(self, purpose: str = "events") -> AggregateRecorder:
        return AggregateRecorder(self._client, f"{self._name}.{purpose}")

    def application_recorder(self) -> ApplicationRecorder:
        return ApplicationRecorder(self._client, f"{self._name}.events")

    def process_recorder(self) -> ProcessRecorder:
        return ProcessRecorder(self._client, f"{self._name}.events")

    def tracking_recorder(self, tracking_recorder_class: type[ProcessRecorder] | None = None) -> ProcessRecorder:
        topic: str | None = self.env.get(self.TRACKING_RECORDER_TOPIC)
        kind = tracking_recorder_class or (resolve_topic(topic) if topic else ProcessRecorder)
        return kind(self._client, f"{self._name}.events")

    def close(self) -> None:
        self._client.close()


def wider(query: dcb.DCBQuery | None) -> dict[str, list[str]]:
    """Keys and tags, one of which each event has that matches the query. Empty if any event may match."""
    items: list[dcb.DCBQueryItem] = query.items if query else []
    if not items or not all(item.tags or item.types for item in items):
        return {}
    return {"keys": [kind for item in items if not item.tags for kind in item.types],
            "tags": [item.tags[0] for item in items if item.tags]}


def matching(query: dcb.DCBQuery | None, records: Iterator[Record] | list[Record]) -> Iterator[dcb.DCBSequencedEvent]:
    for record in records:
        event = dcb.DCBEvent(record.key.decode(), record.value, record.tags)
        if not (query and query.items) or any(
                event.type in (item.types or [event.type]) and set(item.tags) <= set(event.tags) for item in query.items):
            yield dcb.DCBSequencedEvent(event, record.offset + 1)


class DCBSubscription(Following, dcb.DCBSubscription):
    pass


class DCBRecorder(IndexedLog, dcb.DCBRecorder):
    def read(self, query: dcb.DCBQuery | None = None, *, after: int | None = None,
             limit: int | None = None) -> dcb.DCBReadResponse:
        end: int = self.end()
        records = self.client.consume(min(after or 0, end), log=self.log, stop=end, **wider(query))
        events = list(itertools.islice(matching(query, records), limit))
        return SimpleDCBReadResponse(iter(events), (end if limit is None else events and events[-1].position) or None)

    def append(self, events: Sequence[dcb.DCBEvent], condition: dcb.DCBAppendCondition | None = None) -> int:
        records = [Record(event.data, event.type.encode(), tags=event.tags) for event in events]
        if condition is None:
            return self.client.produce(*records, log=self.log) + len(records)
        query, after = condition.fail_if_events_match, min(condition.after or 0, self.end())
        if not (terms := wider(query)):
            try:
                return self.client.produce(*records, log=self.log, expected_offset=after) + len(records)
            except distlog.DistlogError as error:
                if error.reason != "OFFSET_MISMATCH":
                    raise
                raise IntegrityError(condition) from error
        guard = Guard(after, **terms)
        while True:
            try:
                return self.client.produce(*records, log=self.log, guard=guard) + len(records)
            except Conflict as conflict:
                # A guard knows only OR. So it covers more than the condition, and what it has found may not matter.
                since = self.client.history(self.log, start=guard.offset, **terms)
                if any(matching(query, since)):
                    raise IntegrityError(condition) from conflict
                guard = since.guard

    def subscribe(self, query: dcb.DCBQuery | None = None, *, after: int | None = None) -> dcb.DCBSubscription:
        return DCBSubscription(self, matching(query, self.client.consume(after or 0, log=self.log, **wider(query))))
