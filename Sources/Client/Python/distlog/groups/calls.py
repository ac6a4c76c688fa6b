"""Creates, describes, changes, moves and deletes groups, and redrives their dead letters."""

from __future__ import annotations

import contextlib
import logging
import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal, TypedDict

from ..admin.status import copy_of
from ..codes import StatusCode
from ..reads.reading import start_fields
from ..resolver.cluster import Cluster
from ..times import Seconds, seconds_of
from ..types import DistlogError, Record, Start, Tail, names_of, record_of

if TYPE_CHECKING:
    from typing_extensions import Unpack

_DURATIONS = {"session": "session_ms", "processing_limit": "processing_limit_ms", "retry": "retry_ms"}


class GroupOptions(TypedDict, total=False):
    """The settings of a group; times are seconds or timedeltas. Those not given stay as the group has them."""

    slots: int
    """The most records that all workers together handle at a time: 1 to 1,024, by default 64. Fixed at creation."""
    by: Literal["key", "log"]
    """What stays in order. Fixed at creation."""
    tag_filter: str | Sequence[str]
    """The group gets only the records with this tag, or one of these. Fixed at creation; later members inherit it."""
    session: Seconds
    """A silent member loses its slots after this time; by default 10."""
    processing_limit: Seconds
    """A handler that takes longer has failed; by default 300."""
    dead_letter_log: str
    """Where a record goes after its last attempt. Without one it is retried for ever."""
    max_attempts: int
    """Without it, a record is given up after five failures with others succeeding between them, or after ten minutes."""
    retry: Seconds
    """The pause after the first failure, by default 0.2. It doubles up to 30."""


class GroupChanges(TypedDict, total=False):
    """The settings of `GroupOptions` that can change. None removes one."""

    session: Seconds
    processing_limit: Seconds
    dead_letter_log: str | None
    max_attempts: int | None
    retry: Seconds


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
    redrive_position: int = 0
    suspect: bool = False  # `log` and `offset` name the oldest record that may have killed workers
    retry_at_unix_nano: int = 0  # a handler has put the record off until then
    rejected: bool = False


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
    paused: bool = False
    dead_letters_waiting: int = 0
    redriving: int = 0
    isolated_slots: int = 0
    failing: bool = False  # records fail and none succeeds, so the group backs off
    notes: list[str] = field(default_factory=list)  # sentences on what holds the group up


class GroupCalls:
    """The client's calls of the service `log.v1.Groups`, apart from those of members."""

    _cluster: Cluster

    async def create_group(self, name: str, logs: str | Sequence[str], *, start: Start = "earliest",
                           if_not_exists: bool = False, **options: Unpack[GroupOptions]) -> GroupInfo:
        """Creates a group before its first member does. With `if_not_exists`, it may exist with these settings, or updated."""
        config, position = config_of(logs, options), start_of(start)
        if if_not_exists and start != "earliest":
            with contextlib.suppress(DistlogError):  # the next call reports a refusal
                await self._cluster.call("/log.v1.Groups/DescribeGroup", group=name)
                warn_of_unused_start(name)
        info = await self._cluster.call("/log.v1.Groups/CreateGroup", group=name, config=config, start=position,
                                        if_not_exists=if_not_exists, repeats=if_not_exists)
        if if_not_exists and not info.was_set:
            check_same(info, config)
        return _info(info)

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

    async def update_group(self, name: str, **changes: Unpack[GroupChanges]) -> GroupInfo:
        """Changes the given settings, also while members run."""
        given: dict[str, Any] = dict(changes)
        if not given or given.keys() - GroupChanges.__annotations__.keys():
            raise TypeError(f"`update_group` takes one or more of {', '.join(GroupChanges.__annotations__)}")
        removed = [each for each in ("dead_letter_log", "max_attempts") if each in given and given[each] in (None, "", 0)]
        config = _settings({each: value for each, value in given.items() if each not in removed})
        return await self._update(name, config=config, **{f"clear_{each}": True for each in removed})

    async def pause_group(self, name: str) -> GroupInfo:
        """Members finish the records that they are handling, and then wait."""
        return await self._update(name, pause=True)

    async def resume_group(self, name: str) -> GroupInfo:
        """Ends a pause, and each slot's wait after a failure."""
        return await self._update(name, resume=True)

    async def _update(self, name: str, **fields: Any) -> GroupInfo:
        return _info(await self._cluster.call("/log.v1.Groups/UpdateGroup", group=name, **fields))

    async def redrive_group(self, name: str, offsets: Iterable[int] | None = None, *, discard: bool = False) -> int:
        """Gives dead letters back to their group, each once: all, or those at `offsets` of the dead-letter log.

        They follow later records of their key. With `discard` they only stop waiting. Returns their number.
        """
        chosen = None if offsets is None else list(offsets)
        if chosen == []:
            return 0
        response = await self._cluster.call(
            "/log.v1.Groups/RedriveGroup", group=name, all=chosen is None, offsets=chosen, discard=discard, repeats=False)
        return int(response.count)

    async def reset_group(self, name: str, start: Start) -> GroupInfo:
        """Moves all slots, also while members run."""
        return _info(await self._cluster.call("/log.v1.Groups/ResetGroup", group=name, start=start_of(start), repeats=False))

    async def skip_group_record(self, name: str, slot: SlotInfo) -> GroupInfo:
        """Passes a slot's next record unhandled. Fails with SLOT_MOVED if the slot has moved since `describe_group`."""
        if not isinstance(slot, SlotInfo):
            raise TypeError(f"`slot` is one of `describe_group(name).slots`, not {type(slot).__name__}")
        return _info(await self._cluster.call(
            "/log.v1.Groups/SkipGroupRecord", group=name, slot=slot.slot, position=slot.position,
            redrive_position=slot.redrive_position, repeats=False))

    async def delete_group(self, name: str) -> None:
        """Deletes a group with its positions. Its members end with GROUP_NOT_FOUND."""
        await self._cluster.call("/log.v1.Groups/DeleteGroup", group=name, repeats=False)


def config_of(logs: str | Sequence[str], options: Mapping[str, Any]) -> dict[str, Any]:
    return {"logs": names_of(logs), **_settings(options)}


def _settings(options: Mapping[str, Any]) -> dict[str, Any]:
    config: dict[str, Any] = {}
    for name, given in options.items():
        value: Any = seconds_of(given) if name in _DURATIONS else given
        if name not in GroupOptions.__annotations__:
            raise TypeError(f"`{name}` is no setting of a group; there are {', '.join(GroupOptions.__annotations__)}")
        if name == "by":
            if value not in ("key", "log"):
                raise ValueError(f'`by` is {value!r}, not "key" or "log"')
            config["by_log"] = value == "log"
        elif name == "tag_filter":
            config["tags"] = sorted({value} if isinstance(value, str) else set(value))
            if not config["tags"] or not all(config["tags"]):
                raise ValueError("`tag_filter` is empty, so it would select no record: to get all records, leave it out")
        elif name == "max_attempts" and value == 0:  # as in `GroupInfo.options` of a group without it
            config[name] = 0
        elif name != "dead_letter_log" and (value is None or value <= 0):  # to the servers, 0 means "unchanged"
            raise ValueError(f"`{name}` is {value}: it must be more than 0")
        else:
            config[_DURATIONS.get(name, name)] = math.ceil(value * 1000) if name in _DURATIONS else value
    return config


def warn_of_unused_start(group: str) -> None:
    logging.getLogger("distlog").warning(
        '`start` applies only to a new group: "%s" goes on where it is. `reset_group` moves it', group)


def check_same(info: Any, config: Mapping[str, Any]) -> None:
    """Fails if the group in the response `info` has other values for the fields of `config`."""
    others: list[str] = []
    for name, kept in _info(info).options.items():
        key = "by_log" if name == "by" else _DURATIONS.get(name, name)
        if key in config and (config[key] or None) != (getattr(info.config, key) or None):
            others.append(f"{name}={kept!r}")
    if others:
        raise DistlogError(StatusCode.ALREADY_EXISTS, "GROUP_EXISTS", f'the group "{info.name}" exists with '
                           f"{', '.join(others)}: pass the same; `update_group` changes all but `slots`, `by` and `tag_filter`",
                           {"group": info.name})


def start_of(start: Start) -> dict[str, Any]:
    if isinstance(start, Tail):
        raise ValueError('a group starts at an offset, a time, "earliest" or "latest"')
    return {name.removeprefix("start_"): value for name, value in start_fields(start).items()}


def _info(info: Any) -> GroupInfo:
    config = info.config
    options = GroupOptions(slots=config.slots, by="log" if config.by_log else "key", session=config.session_ms / 1000,
                           processing_limit=config.processing_limit_ms / 1000, dead_letter_log=config.dead_letter_log,
                           max_attempts=config.max_attempts, retry=config.retry_ms / 1000)
    if config.tags:
        options["tag_filter"] = list(config.tags)
    slots = [copy_of(SlotInfo, slot.state, member_id=slot.member_id, log=slot.log, offset=slot.offset, error=slot.error,
                     redrive_position=slot.redrive_position, suspect=slot.suspect, rejected=slot.rejected,
                     retry_at_unix_nano=slot.retry_at_unix_nano,
                     record=record_of(slot.record, slot.log) if slot.HasField("record") else None) for slot in info.slots]
    return copy_of(GroupInfo, info, logs=list(config.logs), options=options, slots=slots, notes=list(info.notes),
                   members=[copy_of(MemberInfo, member) for member in info.members])
