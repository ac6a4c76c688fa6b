"""Sets, lists, runs and deletes the schedules of queues."""

from __future__ import annotations

import datetime
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from ..admin.status import copy_of
from ..resolver.cluster import Cluster
from ..times import Seconds, seconds_of
from ..types import bytes_of
from .calls import call

_MAX_INTERVAL: int = 2**32 - 1  # seconds


@dataclass(frozen=True)
class ScheduleInfo:
    """A schedule, which has either `cron` and `zone`, or `every`."""

    name: str
    cron: str | None
    zone: str | None
    every: int | None
    value: bytes
    """Empty, like `headers`, if this client may not read jobs."""
    headers: dict[str, str]
    next_times: list[datetime.datetime]
    """In UTC. Empty if the leader lacks the zone."""
    added: int
    skipped: int
    """The number of times at which the last job was still waiting or running."""
    last_offset: int | None
    last_is_active: bool
    """The last job is waiting or running, so the schedule would add no other now."""
    changed: bool
    """`set_schedule` has changed the schedule, or `run_schedule` has added a job."""


class ScheduleCalls:
    """The client's calls about schedules, which add a job to their queue at each of their times."""

    _cluster: Cluster

    async def set_schedule(self, queue: str, name: str, value: str | bytes | None = None, *, cron: str | None = None,
                           zone: str | None = None, every: Seconds | None = None, headers: Mapping[str, str] | None = None,
                           dry_run: bool = False) -> ScheduleInfo:
        """Creates or replaces a schedule. With the same arguments it changes nothing, so a process may call it at every start.

        `cron` has five fields, as in "0 3 * * mon-fri", or is "@daily" or the like; its `zone` is "UTC" by default.
        `every` has whole seconds, counted from 1970. A time is skipped while the last job is waiting or running.
        It fails if the schedule has a zone, a value or headers that the call leaves out; "UTC", "" and {} remove them.
        `dry_run` only checks the schedule, and computes its next times.
        """
        if (cron is None) == (every is None) or (cron is None and zone is not None):
            raise TypeError("a schedule has either `cron`, with or without `zone`, or `every`")
        if not isinstance(value, (str, bytes, type(None))):
            raise TypeError(f"`value` is a str or bytes, not {type(value).__name__}")
        if not isinstance(zone, (str, type(None))):
            raise TypeError(f'`zone` is a name such as "Europe/Berlin", not {type(zone).__name__}')
        schedule: dict[str, Any] = {"name": name, "cron": cron, "zone": zone, "value": bytes_of(value or b""),
                                    "headers": dict(headers or {}), "every_seconds": None if every is None else _interval(every)}
        return _info(await call(self._cluster, "SetSchedule", queue=queue, schedule=schedule, dry_run=dry_run,
                                may_clear_value=value is not None, may_clear_headers=headers is not None))

    async def schedules(self, queue: str) -> list[ScheduleInfo]:
        """The schedules of a queue, by name."""
        found: list[ScheduleInfo] = []
        while True:
            page: Any = await call(self._cluster, "ListSchedules", queue=queue, after=found[-1].name if found else "")
            found += map(_info, page.schedules)
            if not page.more:
                return found

    async def run_schedule(self, queue: str, name: str) -> ScheduleInfo:
        """Adds a schedule's job now, unless its last job is waiting or running. `changed` says which."""
        return _info(await call(self._cluster, "RunSchedule", queue=queue, name=name, repeats=False))

    async def delete_schedule(self, queue: str, name: str) -> None:
        """Deletes a schedule. The jobs that it has added stay. Fails with SCHEDULE_NOT_FOUND if there is none."""
        await call(self._cluster, "DeleteSchedule", queue=queue, name=name, repeats=False)


def _interval(every: Seconds) -> int:
    seconds: float = seconds_of(every)
    if not isinstance(seconds, (int, float)):
        raise TypeError(f"`every` is a number of seconds or a timedelta, not {type(every).__name__}")
    if not 1 <= seconds <= _MAX_INTERVAL or seconds % 1:
        raise ValueError(f"`every` is {seconds} seconds, not a whole number from 1 to {_MAX_INTERVAL}")
    return int(seconds)


def _info(info: Any) -> ScheduleInfo:
    schedule: Any = info.schedule
    times = [datetime.datetime.fromtimestamp(second, datetime.timezone.utc) for second in info.next_unix_seconds]
    return copy_of(ScheduleInfo, info, name=schedule.name, cron=schedule.cron or None, every=schedule.every_seconds or None,
                   zone=(schedule.zone or "UTC") if schedule.cron else None, value=schedule.value, next_times=times,
                   headers=dict(schedule.headers), last_offset=info.last_offset if info.HasField("last_offset") else None)
