"""Creates, describes, changes and deletes logs, and looks up their keys."""

from __future__ import annotations

import datetime
import logging
import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, TypedDict

from ..codes import StatusCode
from ..resolver.cluster import Cluster, is_temporary
from ..times import Seconds, seconds_of
from ..types import DistlogError, Record, bytes_of, nanoseconds, record_of
from .transactions import OpenTransaction, transaction_of

if TYPE_CHECKING:
    from typing_extensions import Unpack

_ON, _OFF = 1, 2
_NEVER = 2**64 - 1
_TOGGLES: tuple[str, ...] = ("retain_for_cursors", "read_only", "keep_batches", "compact", "index")
_COMPACTION_TIMES: dict[str, str] = {
    "compact_after_seconds": "compact_after_ms", "tombstone_retention_seconds": "tombstone_retention_ms"}


class LogOptions(TypedDict, total=False):
    """The settings of a log. None means no limit. Those not given stay; a new log gets them from the servers' configuration."""

    retention_bytes: int | None
    retention_seconds: Seconds | None
    retention_records: int | None
    retain_for_cursors: bool
    """Keeps records beyond these limits that a cursor or group has not passed, until the disks are nearly full."""
    read_only: bool
    expires: datetime.datetime | None
    """When the whole log is deleted."""
    labels: Mapping[str, str]
    """An empty value removes the label."""
    partitions: int
    """Makes a new log one of 1 to 1,000 partitions, the logs "name", "name@1" and so on. Later their number can grow."""
    keep_batches: bool
    """Stores Kafka's record batches as they were sent. A new log has it on."""
    compact: bool
    """Keeps only the latest record of each key, and records without a key. Needs a named log."""
    compact_after_seconds: Seconds
    """The age from which records take part in compaction; 600 by default."""
    tombstone_retention_seconds: Seconds
    """How long a tombstone stays after compaction has removed its key's records; a day by default."""
    index: bool
    """Has the servers index the records by key, tag and id. Not for the default log, nor for several partitions."""


@dataclass(frozen=True)
class LogInfo:
    """A log's state and settings. Times are nanoseconds since 1970, and a limit of None is no limit."""

    name: str
    offsets: range
    bytes: int
    segments: int
    created: int
    first_timestamp: int
    last_timestamp: int
    instance_id: str
    is_closed: bool
    is_read_only: bool
    retains_for_cursors: bool
    retention_bytes: int | None
    retention_seconds: float | None
    retention_records: int | None
    expires: int | None
    expires_after_idle_seconds: float | None
    max_record_bytes: int
    segment_bytes: int
    content_type: str
    labels: dict[str, str]
    partitions: int
    """Number of partitions, of which this log is one; 0 for a plain log."""
    keeps_batches: bool = False
    compacts: bool = False
    compact_after_seconds: float = 0
    tombstone_retention_seconds: float = 0
    removed_records: int = 0
    """Number of `offsets` whose records compaction or an abort has removed."""
    stable_offset: int = 0
    """Readers get the records before it: the first offset in `open_transaction`, or else the end."""
    open_transaction: OpenTransaction | None = None
    is_queue: bool = False
    is_indexed: bool = False

    @property
    def records(self) -> int:
        """Number of records that the log has."""
        return len(self.offsets) - self.removed_records


class LogCalls:
    """The client's calls of the service `log.v1.Logs`, and `latest`."""

    _cluster: Cluster

    async def create_log(self, name: str, *, if_not_exists: bool = False, content_type: str = "",
                         **options: Unpack[LogOptions]) -> LogInfo:
        """Creates a log. Fails with LOG_EXISTS; with `if_not_exists`, only if that log has other settings than the given ones.

        Once the log was updated, only its index, compaction and content type must be the same.
        """
        return await self._log_call("CreateLog", name, repeats=if_not_exists, if_not_exists=if_not_exists,
                                    config={"content_type": content_type, **_config(options)})

    async def update_log(self, name: str, **options: Unpack[LogOptions]) -> LogInfo:
        """Changes the given settings of a log."""
        info: LogInfo = await self._change_log("UpdateLog", name, config=_config(options))
        kept: list[str] = [f"{each}=None" for each in ("retention_bytes", "retention_seconds")
                           if getattr(info, each) and each not in options]
        if options.get("index") and kept:
            logging.getLogger("distlog").warning('the log "%s" keeps the retention that was in force as its own, so histories '
                                                 "expire; for an event store, update it with %s", name, ", ".join(kept))
        return info

    async def truncate_log(self, name: str, *, before: int) -> LogInfo:
        """Deletes the records before an offset for good. Of a topic, name a partition, such as `orders@0`."""
        return await self._change_log("TruncateLog", name, before_offset=before)

    async def close_log(self, name: str) -> LogInfo:
        """Closes a log for good: it takes no more records, and reads end at its last one."""
        return await self._change_log("CloseLog", name)

    async def delete_log(self, name: str) -> None:
        """Deletes a log with its records and cursors for good."""
        await self._cluster.call("/log.v1.Logs/DeleteLog", name=_named(name), repeats=False)

    async def describe_log(self, name: str | None = None) -> LogInfo:
        """Offsets, size and settings of a log; by default of the client's."""
        return await self._log_call("DescribeLog", self._cluster.log(name), repeats=True)

    async def logs(self, prefix: str = "") -> list[LogInfo]:
        """The logs whose names start with `prefix` and that this client may describe, by name."""
        found: list[LogInfo] = []
        while True:
            page = await self._cluster.call("/log.v1.Logs/ListLogs", prefix=prefix, after=found[-1].name if found else "")
            found += map(_info, page.logs)
            if not page.more:
                return found

    async def latest(self, key: str | bytes, *, log: str | None = None) -> Record | None:
        """The latest record of a key; None if there is none, or if it is a tombstone.

        It reflects all writes that were acknowledged before the call. A topic's name means all its partitions. At the first
        call for a log, the leader indexes it, and goes on with that after a timeout.
        Waits if the key's last record is in an open transaction, and fails with TRANSACTION_OPEN if that outlasts the timeout.
        Fails with LATEST_UNKNOWN if another partition has lost later records than the one that it finds.
        """
        try:
            answer: Any = await self._cluster.call("/log.v1.Log/GetLatest", log=self._cluster.log(log), key=bytes_of(key))
        except DistlogError as error:
            if error.reason == "KEY_NOT_FOUND":
                return None
            raise
        return record_of(answer.record, answer.log)

    async def _change_log(self, method: str, name: str, **fields: Any) -> LogInfo:
        """Makes a change that has no further effect if it is made twice. After an unknown outcome it is repeated, unless the
        name has come to mean another log. A caller without the right `describe` cannot know that, and gets the error."""
        async def instance() -> str:
            try:
                info: Any = await self._cluster.call("/log.v1.Logs/DescribeLog", name=_named(name))
            except DistlogError as error:
                if is_temporary(error):
                    raise
                return ""
            return str(info.instance_id)

        async def is_same() -> bool:
            try:
                return await instance() == meant
            except Exception:  # the change's own error says that its outcome is unknown
                return False

        meant = await instance()
        return await self._log_call(method, name, repeats=bool(meant), may_repeat=is_same, **fields)

    async def _log_call(self, method: str, name: str, repeats: bool = False, **fields: Any) -> LogInfo:
        answer: Any = await self._cluster.call(f"/log.v1.Logs/{method}", name=_named(name), repeats=repeats, **fields)
        info: LogInfo = _info(answer)
        config: dict[str, Any] = fields.get("config", {})
        if answer.was_set:
            config = {each: config[each] for each in config if each in ("index", "compact", "content_type")}
        if fields.get("if_not_exists") and (others := [each for each in config if _differs(each, config[each], answer.config)]):
            raise DistlogError(StatusCode.ALREADY_EXISTS, "LOG_EXISTS", f'the log "{name}" exists with other settings '
                               f"({', '.join(others)}): pass the same, or change the log with `update_log`", {"log": name})
        return info


def _named(name: str) -> str:
    if not name:  # the servers would change the default log
        raise ValueError("the name of the log is empty")
    return name


def _differs(field: str, given: Any, config: Any) -> bool:
    """Whether a log's `config` has another value than a request has given. Responses say "off" or "none" in several ways."""
    kept: Any = getattr(config, field)
    if field == "labels":
        return any(kept.get(label, "") != value for label, value in given.items())
    if field == "content_type":
        return given not in ("", kept)
    if field in _TOGGLES:
        return bool((given == _ON) != (kept == _ON))
    return bool(max(kept, 0) != (0 if given == _NEVER else max(given, 0)))


def _config(options: Mapping[str, Any]) -> dict[str, Any]:
    config: dict[str, Any] = {}
    for name, given in options.items():
        value: Any = seconds_of(given) if name.endswith("_seconds") else given
        if name in ("retention_bytes", "retention_records", "retention_seconds"):
            if value is not None and value <= 0:  # to the servers, 0 means "unchanged"
                raise ValueError(f"`{name}` is {value}: it must be more than 0, or None for no limit")
            field, factor = ("retention_ms", 1000) if name == "retention_seconds" else (name, 1)
            config[field] = -1 if value is None else math.ceil(value * factor)
        elif name in _TOGGLES and value not in (True, False):  # "off" would turn it on
            raise TypeError(f"`{name}` is {value!r}: it must be True or False")
        elif name in _COMPACTION_TIMES:
            if value is None or not 0 <= value < math.inf:
                raise ValueError(f"`{name}` is {value}: it must be a finite number, 0 or more")
            config[_COMPACTION_TIMES[name]] = math.ceil(value * 1000) or -1
        elif name in _TOGGLES:
            config[name] = _ON if value else _OFF
        elif name == "expires":
            config["expires_unix_nano"] = _NEVER if value is None else nanoseconds(value)
        elif name == "partitions":
            if value < 1:
                raise ValueError(f"`partitions` is {value}: it must be at least 1")
            config[name] = value
        elif name == "labels":
            config[name] = dict(value)
        else:
            raise TypeError(f"`{name}` is no setting of a log; there are {', '.join(LogOptions.__annotations__)}")
    return config


def _info(info: Any) -> LogInfo:
    config = info.config
    is_held: bool = info.HasField("open_transaction")
    return LogInfo(
        name=info.name, offsets=range(info.start_offset, info.end_offset), bytes=info.bytes, segments=info.segments,
        created=info.created_unix_nano, first_timestamp=info.first_timestamp_unix_nano,
        last_timestamp=info.last_timestamp_unix_nano, instance_id=info.instance_id, is_closed=info.closed,
        is_read_only=config.read_only == _ON, retains_for_cursors=config.retain_for_cursors == _ON,
        retention_bytes=max(config.retention_bytes, 0) or None, retention_seconds=max(config.retention_ms, 0) / 1000 or None,
        retention_records=max(config.retention_records, 0) or None, expires=config.expires_unix_nano or None,
        expires_after_idle_seconds=max(config.expire_idle_ms, 0) / 1000 or None, max_record_bytes=config.max_record_bytes,
        segment_bytes=config.segment_bytes, content_type=config.content_type, labels=dict(config.labels),
        partitions=config.partitions, keeps_batches=config.keep_batches == _ON, compacts=config.compact == _ON,
        compact_after_seconds=max(config.compact_after_ms, 0) / 1000,
        tombstone_retention_seconds=max(config.tombstone_retention_ms, 0) / 1000, removed_records=info.removed_records,
        stable_offset=info.stable_offset if is_held else info.end_offset,
        open_transaction=transaction_of(info.open_transaction) if is_held else None, is_queue=info.is_queue,
        is_indexed=config.index == _ON)
