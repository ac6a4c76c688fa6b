"""Creates, describes, moves and deletes groups."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal, TypedDict

from ..cluster import Cluster
from ..reading import start_fields
from ..status import copy_of
from ..types import Record, Start, Tail, names_of, record_of

if TYPE_CHECKING:
    from typing_extensions import Unpack

_DURATIONS = {"session": "session_ms", "processing_limit": "processing_limit_ms", "retry": "retry_ms"}


class GroupOptions(TypedDict, total=False):
    """The settings of a group; times are seconds. Those not given stay as the group has them."""

    slots: int
    """The most records that all workers together handle at a time: 1 to 1,024, by default 64. Fixed at creation."""
    by: Literal["key", "log"]
    """What stays in order. Fixed at creation."""
    session: float
    """A silent member loses its slots after this time; by default 10."""
    processing_limit: float
    """So does one that is busy with one record; by default 300."""
    dead_letter_log: str
    """Where a record goes after `max_attempts`. Without one it is retried for ever."""
    max_attempts: int
    """By default 5."""
    retry: float
    """The pause after the first failure, by default 0.2. It doubles up to 30."""


@dataclass(frozen=True)
class MemberInfo:
    """A member of a group, and the number of its slots."""

    member_id: int
    name: str
    subject: str
    slots: int


@dataclass(frozen=True)
class SlotInfo:
    """A slot of a group. If it has `attempts`, then `log`, `offset`, `error` and `record` describe what blocks it."""

    slot: int
    member_id: int
    epoch: int
    position: int
    attempts: int
    paused: bool
    isolated: bool
    log: str
    offset: int
    error: str
    record: Record | None


@dataclass(frozen=True)
class GroupInfo:
    """The state of a group. `lag` counts the unhandled records; it is an estimate if the slots are far apart."""

    name: str
    group_id: int
    logs: list[str]
    options: GroupOptions
    member_count: int
    lag: int
    oldest_waiting_unix_nano: int
    updated_unix_nano: int
    blocked_slots: int
    dead_letters: int
    skipped: int
    lost: int
    members: list[MemberInfo]
    slots: list[SlotInfo]


class GroupCalls:
    """The client's calls of the service `log.v1.Groups`, apart from those of members."""

    _cluster: Cluster

    async def create_group(self, name: str, logs: str | Sequence[str], *, start: Start = "earliest",
                           if_not_exists: bool = False, **options: Unpack[GroupOptions]) -> GroupInfo:
        """Creates a group before its first member does."""
        return _info(await self._cluster.call("/log.v1.Groups/CreateGroup", group=name, config=config_of(logs, options),
                                              start=start_of(start), if_not_exists=if_not_exists, repeats=if_not_exists))

    async def describe_group(self, name: str) -> GroupInfo:
        """A group with its members, its slots, and the records that block them."""
        return _info(await self._cluster.call("/log.v1.Groups/DescribeGroup", group=name, with_records=True))

    async def groups(self, prefix: str = "") -> list[GroupInfo]:
        """The groups whose names start with `prefix`, by name, without `members` and `slots`."""
        found: list[GroupInfo] = []
        while True:
            page = await self._cluster.call("/log.v1.Groups/ListGroups", prefix=prefix, after=found[-1].name if found else "")
            found += map(_info, page.groups)
            if not page.more:
                return found

    async def reset_group(self, name: str, start: Start) -> GroupInfo:
        """Moves all slots, also while members run."""
        return _info(await self._cluster.call("/log.v1.Groups/ResetGroup", group=name, start=start_of(start), repeats=False))

    async def skip_group_record(self, name: str, slot: SlotInfo) -> GroupInfo:
        """Passes a slot's next record unhandled. Fails with SLOT_MOVED if the slot has moved since `describe_group`."""
        if not isinstance(slot, SlotInfo):
            raise TypeError(f"`slot` is one of `describe_group(name).slots`, not {type(slot).__name__}")
        return _info(await self._cluster.call(
            "/log.v1.Groups/SkipGroupRecord", group=name, slot=slot.slot, position=slot.position, repeats=False))

    async def delete_group(self, name: str) -> None:
        """Deletes a group with its positions. Its members end with GROUP_NOT_FOUND."""
        await self._cluster.call("/log.v1.Groups/DeleteGroup", group=name, repeats=False)


def config_of(logs: str | Sequence[str], options: Mapping[str, Any]) -> dict[str, Any]:
    config: dict[str, Any] = {"logs": names_of(logs)}
    for name, value in options.items():
        if name not in GroupOptions.__annotations__:
            raise TypeError(f"`{name}` is no setting of a group; there are {', '.join(GroupOptions.__annotations__)}")
        if name == "by":
            if value not in ("key", "log"):
                raise ValueError(f'`by` is {value!r}, not "key" or "log"')
            config["by_log"] = value == "log"
        elif name != "dead_letter_log" and value <= 0:  # to the servers, 0 means "unchanged"
            raise ValueError(f"`{name}` is {value}: it must be more than 0")
        else:
            config[_DURATIONS.get(name, name)] = math.ceil(value * 1000) if name in _DURATIONS else value
    return config


def start_of(start: Start) -> dict[str, Any]:
    if isinstance(start, Tail):
        raise ValueError('a group starts at an offset, a time, "earliest" or "latest"')
    return {name.removeprefix("start_"): value for name, value in start_fields(start).items()}


def _info(info: Any) -> GroupInfo:
    config = info.config
    options = GroupOptions(slots=config.slots, by="log" if config.by_log else "key", session=config.session_ms / 1000,
                           processing_limit=config.processing_limit_ms / 1000, dead_letter_log=config.dead_letter_log,
                           max_attempts=config.max_attempts, retry=config.retry_ms / 1000)
    slots = [copy_of(SlotInfo, slot.state, member_id=slot.member_id, log=slot.log, offset=slot.offset, error=slot.error,
                     record=record_of(slot.record, slot.log) if slot.HasField("record") else None) for slot in info.slots]
    return copy_of(GroupInfo, info, logs=list(config.logs), options=options, slots=slots,
                   members=[copy_of(MemberInfo, member) for member in info.members])
