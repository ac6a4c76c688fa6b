"""The values that both clients take and return."""

from __future__ import annotations

import base64
import datetime
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import KW_ONLY, dataclass, field
from typing import Any, Literal, Union

from .codes import StatusCode
from .guards import Guards, terms_of
from .protocol import denials
from .protocol.messages import DecodeError, message
from .times import check_nanoseconds, with_zone
from .writes.jobs import ID_HEADER, Delay, GivenId, checked_id


@dataclass(frozen=True)
class Tail:
    """A start so many records before the end of the log."""

    records: int


Start = Union[int, datetime.datetime, Tail, Literal["earliest", "latest"]]
"""Where a read starts: an offset, a time, the last records, the oldest record, or only new records ("latest")."""

Stop = Union[int, datetime.datetime, Literal["end"], None]
"""Where a read stops: before an offset or a time, at the end that the log has now, or never."""

OnLost = Union[Literal["fail", "skip"], Callable[[int], object]]
"""What a read does if the next records are already deleted. A function gets their number, and the read skips them."""

_TAG_HEADER: str = "distlog-tag"
_Record = message("log.v1.Record")
_QUORUM_SYNCED = _Record.DESCRIPTOR.file.enum_types_by_name["Durability"].values_by_name["DURABILITY_QUORUM_SYNCED"].number
_StatusDetails = message("google.rpc.Status")
_ErrorInfo = message("google.rpc.ErrorInfo")


class _Null(bytes):
    def __reduce__(self) -> str:
        return "NULL"


NULL: bytes = _Null()
"""The value of a header that is null for Kafka's clients. It equals b"", so test for it with `is`."""


@dataclass(slots=True, init=False)
class Record:
    """A record of a log. `offset` is set by the server, `log` by a read.

    `timestamp` is in nanoseconds since 1970, like `time.time_ns()`. In a write, 0 leaves it to the server.
    Kafka's clients take an empty key for null unless `has_empty_key`, and an empty value only with `has_null_value`.
    In a write, a value of None is null, too: `Record(None, key)` is a tombstone.
    `tags` and `id` become headers. A history finds a record by its key, and by each of up to eight tags. An indexed log stores
    an `id` only once, and a queue drops a repeated one; any other log refuses it with NOT_A_QUEUE.
    """

    value: bytes
    key: bytes = b""
    headers: Sequence[tuple[str, bytes]] = ()
    timestamp: int = 0
    offset: int = -1
    log: str = field(default="", compare=False)
    has_empty_key: bool = field(default=False, repr=False)
    has_null_value: bool = field(default=False, repr=False)

    def __init__(self, value: bytes, key: bytes = b"", headers: Sequence[tuple[str, bytes]] = (), timestamp: int = 0,
                 offset: int = -1, log: str = "", has_empty_key: bool = False, has_null_value: bool = False, *,
                 tags: Iterable[str | bytes] = (), id: str | None = None) -> None:
        if tags or id is not None:
            headers = [header for header in _pairs(headers) if id is None or header[0].lower() != ID_HEADER]
            headers += [(_TAG_HEADER, tag) for tag in terms_of("tags", tags)]
            if id is not None:
                headers.append((ID_HEADER, GivenId(checked_id(id).encode())))
        self.value = value
        self.key = key
        self.headers = headers
        self.timestamp = timestamp
        self.offset = offset
        self.log = log
        self.has_empty_key = has_empty_key
        self.has_null_value = has_null_value

    def __repr__(self) -> str:
        null: str = ", has_null_value=True" if self.has_null_value else ""
        return (f"{type(self).__qualname__}(value={self.value!r}, key={self.key!r}, headers={self.headers!r}, "
                f"timestamp={self.timestamp}, offset={self.offset}, log={self.log!r}{null})")

    @staticmethod
    def tombstone(key: str | bytes) -> Record:
        """A record that deletes its key."""
        if not key:
            raise ValueError("a tombstone needs a key")
        return Record(b"", bytes_of(key), has_null_value=True)

    @property
    def is_tombstone(self) -> bool:
        """Whether the value is null, so that the record deletes its key."""
        return self.value is NULL or self.value is None or self.has_null_value and not self.value

    @property
    def tags(self) -> list[str]:
        return self._texts(_TAG_HEADER)

    @property
    def id(self) -> str:
        """The id with which the record or job was written; empty without one."""
        return next(iter(self._texts(ID_HEADER)), "")

    def _texts(self, header: str) -> list[str]:
        return [bytes_of(value).decode(errors="backslashreplace") for name, value in _pairs(self.headers)
                if value and name.lower() == header]

    @property
    def partition(self) -> int:
        """The number of the partition that the record was read from."""
        return int(self.log.partition("@")[2] or 0)

    def span(self, group: str = "") -> AbstractContextManager[object]:
        """For `with`: the OpenTelemetry span `process`, which continues the trace of the record's producer."""
        from . import tracing
        return tracing.process_span(self.log, self.offset, self.headers, group)


@dataclass(frozen=True)
class Append:
    """The records for one of the logs of `produce_all`, and the offset that the first one must get.

    `guard`, `id`, `delay` and `at` are as in `produce`.
    """

    log: str
    records: Sequence[Record | str | bytes]
    expected_offset: int | None = None
    _: KW_ONLY
    guard: Guards = None
    id: str | None = None
    delay: Delay | None = None
    at: datetime.datetime | None = None

    def __post_init__(self) -> None:
        if isinstance(self.records, (Record, str, bytes)):
            raise TypeError("`records` is a list of records, not one record")


class PartitionOffset(int):
    """The offset of a record that was written with a partitioner. Both numbers are -1 if the servers no longer know them."""

    partition: int = -1


class Acknowledgement(int):
    """The offset of the first record of a write, with what else the server has confirmed."""

    offsets: range
    # With a partitioner, or if `ids_exist` in records that are not adjacent: one for each record, and `offsets` is empty.
    places: list[PartitionOffset]
    timestamp: int  # of the first record, in nanoseconds since 1970; 0 for a duplicate
    term: int  # of the leader
    is_quorum_synced: bool  # a majority of the voters had the records on disk
    is_duplicate: bool  # an earlier attempt had written the records, and they were not written again
    ids_exist: bool  # it is a duplicate because an indexed log has its ids, with the same keys and values


@dataclass(frozen=True)
class Gap:
    """A group, or a read of several logs, goes on without records of `log`. That is empty if it is unknown.

    `reason` is LOG_DELETED, ACCESS_CHANGED or OFFSET_TRUNCATED. `has_loss` is false if a deleted log was read to its end.
    """

    log: str
    reason: str
    has_loss: bool
    records: int = 0  # how many are lost; 0 if unknown


@dataclass(frozen=True)
class Cursor:
    """The stored position of a consumer: `next_offset` is the next record to read, `lag` how many are left, `lost`
    how many were deleted before it read them. `log_id` differs for each log that has had the same name."""

    name: str
    next_offset: int
    lag: int
    revision: int
    metadata: str
    lost: int
    log_id: int
    log: str = field(default="", compare=False)
    updated: int = field(default=0, compare=False)  # nanoseconds since 1970
    # For a topic: the cursor of each partition, with revision 0 where there is none yet.
    partitions: tuple[Cursor, ...] = field(default=(), compare=False, repr=False)


@dataclass(frozen=True)
class Server:
    """A server of the cluster."""

    id: str
    address: str
    is_leader: bool
    is_learner: bool
    is_reachable: bool


class DistlogError(Exception):
    """A failed request. `reason` is for programs, such as "ACL_DENIED"; `metadata` has its details.

    After a failed write, `is_outcome_unknown` says whether the records may be in the log nevertheless.
    """

    _is_final: bool = False  # the client waits neither for a new password, nor for a cluster that another has replaced

    def __init__(self, code: StatusCode, reason: str, text: str, metadata: Mapping[str, str] = {}) -> None:
        super().__init__(f"{reason or code.name}: {text}")
        self.code = code
        self.reason = reason or code.name
        self.metadata = dict(metadata)
        self.is_outcome_unknown = reason in ("", "OUTCOME_UNKNOWN", "SEQUENCE_TOO_OLD")

    def __reduce__(self) -> tuple[Any, ...]:
        # Exception would call the class with `args`, which has only the message.
        return _error, (type(self), *self.args), self.__dict__

    @property
    def code(self) -> StatusCode:
        """gRPC's status, with its `name`. In a program that imports grpcio, it is a member of `grpc.StatusCode`."""
        return self._code.for_application()

    @code.setter
    def code(self, code: StatusCode) -> None:
        self._code: StatusCode = StatusCode[code.name]


class QueueFull(DistlogError):
    """The queue has as many unfinished jobs as it takes, so nothing was written. It has room again once workers catch up."""


class Conflict(DistlogError):
    """A record has a key or tag of the guard, or uses an id of the write in another way. Nothing was written."""

    @property
    def term(self) -> str:
        """What the record shares with the write: "key", "tag" or "id"."""
        return self.metadata["term"]

    @property
    def offset(self) -> int:
        """The offset of that record in the log `metadata["log"]`."""
        return int(self.metadata["offset"])


class GuardStale(DistlogError):
    """The guard cannot be checked, since the log was restored or created again, or has lost records. Read the history again."""


class NotIndexed(DistlogError):
    """A guard needs a log with an index: `update_log(name, index=True)`."""


_KINDS: dict[str, type[DistlogError]] = {
    "QUEUE_FULL": QueueFull, "CONFLICT": Conflict, "GUARD_STALE": GuardStale, "NOT_INDEXED": NotIndexed}


def error_of(code: StatusCode, text: str, details: bytes, server: str) -> DistlogError:
    """The error of a status. `details`: its google.rpc.Status in Base64, with or without padding."""
    reason, metadata = "", {}
    with suppress(ValueError, DecodeError):
        for detail in _StatusDetails.FromString(base64.b64decode(details + b"==")).details:
            if detail.type_url.endswith("google.rpc.ErrorInfo"):
                info = _ErrorInfo.FromString(detail.value)
                reason, metadata = info.reason, info.metadata
    if reason == "ACL_DENIED":
        text += denials.advice(metadata)
    return _KINDS.get(reason, DistlogError)(code, reason, text if reason else f"{server}: {text}", metadata)


def _error(kind: type[DistlogError], *args: object) -> DistlogError:
    return kind.__new__(kind, *args)


def acknowledgement_of(response: Any) -> Acknowledgement:
    is_unknown: bool = response.duplicate and response.partitions > 0 and not response.record_offsets
    result = Acknowledgement(-1 if is_unknown else response.offset)
    result.offsets, result.timestamp = range(response.offset, response.last_offset + 1), response.timestamp_unix_nano
    result.term, result.is_duplicate, result.ids_exist = response.term, response.duplicate, response.ids_exist
    result.is_quorum_synced = response.durability == _QUORUM_SYNCED
    result.places = []
    if (offsets := response.record_offsets) and (response.record_partitions or offsets != list(result.offsets[:len(offsets) + 1])):
        result.places += map(PartitionOffset, offsets)
        for place, partition in zip(result.places, response.record_partitions or [0] * len(offsets), strict=True):
            place.partition = partition
    if result.places or is_unknown:
        result.offsets = range(0)
    return result


def headers_of(message: Any) -> list[tuple[str, bytes]]:
    headers = message.headers
    return [(header.name, NULL if header.has_null_value else header.value) for header in headers] if headers else []


def record_of(message: Any, log: str = "") -> Record:
    return Record(message.value, message.key, headers_of(message), message.timestamp_unix_nano, message.offset, log,
                  message.has_empty_key, message.has_null_value)


def message_of(record: Record | str | bytes) -> Any:
    """A copy of a record, to be sent."""
    if isinstance(record, bytes):
        return _Record(value=record)
    if isinstance(record, str):
        return _Record(value=record.encode())
    if not isinstance(record, Record):
        raise TypeError(f"a record is a distlog.Record, str or bytes, not {type(record).__name__}")
    if record.timestamp and record.offset < 0:  # the copy of a stored record keeps any time
        check_nanoseconds(record.timestamp)
    return _Record(value=bytes_of(record.value), key=bytes_of(record.key), timestamp_unix_nano=record.timestamp,
                   headers=[{"name": name, "value": bytes_of(value), "has_null_value": value is NULL or value is None}
                            for name, value in _pairs(record.headers)],
                   has_empty_key=record.has_empty_key,
                   has_null_value=record.has_null_value or record.value is NULL or record.value is None)


def _pairs(headers: Sequence[tuple[str, bytes]]) -> Iterable[tuple[str, bytes]]:
    return headers.items() if isinstance(headers, Mapping) else headers


def framed_size(message: Any) -> int:
    """The bytes of a record in a request: tag, length and content."""
    size: int = message.ByteSize()
    return 1 + ((size | 1).bit_length() + 6) // 7 + size


def bytes_of(value: str | bytes) -> bytes:
    return value.encode() if isinstance(value, str) else value


def nanoseconds(time: datetime.datetime) -> int:
    return round(with_zone(time).timestamp() * 1e6) * 1000


def names_of(logs: str | Sequence[str]) -> list[str]:
    """Names and prefixes of logs, from a list or separated by commas."""
    names = [name.strip() for name in logs.split(",")] if isinstance(logs, str) else list(logs)
    if not names or not all(names):  # the servers would read the default log
        raise ValueError(f"a log's name is missing in {logs!r}")
    return names
