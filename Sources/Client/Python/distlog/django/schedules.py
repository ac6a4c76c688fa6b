"""Makes the schedules on the servers match a backend's option "schedules".

Their names begin with the backend's prefix and alias. Only such schedules are ever deleted, so those of an operator, and of
other projects and backends, stay.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from django.conf import settings

from .. import adapters
from ..queues.schedules import ScheduleInfo
from ..times import seconds_of
from ..types import DistlogError
from . import calls
from .backend import Backend
from .framework import InvalidTask, InvalidTaskBackend, Task

_KEYS: tuple[str, ...] = ("task", "cron", "zone", "every", "args", "kwargs", "queue_name")


@dataclass(frozen=True)
class _Schedule:
    value: bytes
    cron: str | None
    zone: str | None
    every: float | None


def synchronize(backend: Backend) -> None:
    """Changes only what differs, so a worker without the right to do so starts once another has done it."""
    own: str = f"{backend.prefix}{backend.alias}."
    wanted: dict[tuple[str, str], _Schedule] = {}
    for name, entry in backend.options.get("schedules", {}).items():
        try:
            queue, schedule = _parse(backend, entry)
        except (ImportError, InvalidTask, TypeError, ValueError) as error:
            raise InvalidTaskBackend(f"the schedule {name!r} of TASKS[{backend.alias!r}]: {error}") from error
        wanted[queue, f"{own}{name}"] = schedule
    stored: dict[tuple[str, str], _Schedule] = {(queue, info.name): _Schedule(info.value, info.cron, info.zone, info.every)
                                                for queue, info in _stored(backend) if info.name.startswith(own)}
    for dry_run in True, False:  # a mistake in one entry changes none
        for (queue, name), schedule in wanted.items():
            if schedule != stored.get((queue, name)):
                _set(backend, queue, name, schedule, dry_run)
    for queue, name in stored.keys() - wanted.keys():
        try:
            backend.client.delete_schedule(queue, name)
        except DistlogError as error:
            if error.reason != "SCHEDULE_NOT_FOUND":  # another worker was faster
                raise


def _parse(backend: Backend, entry: object) -> tuple[str, _Schedule]:
    if not isinstance(entry, Mapping) or not isinstance(entry.get("task"), str):
        raise TypeError('it must be a dict whose "task" is a dotted path')
    for key in entry:
        if key not in _KEYS:
            raise ValueError(f"it has the unknown key {key!r}; there are {', '.join(_KEYS)}")
    args, kwargs = entry.get("args", []), entry.get("kwargs", {})
    if not isinstance(args, (list, tuple)) or not isinstance(kwargs, dict):
        raise TypeError('"args" must be a list, and "kwargs" a dict')
    task: Task[..., Any] | None = calls.task_at(entry["task"])
    if not task:
        raise ValueError(f"{entry['task']} is not a Task")
    task = task.using(backend=backend.alias, queue_name=entry.get("queue_name"))
    backend.check_path(task)
    cron, every = entry.get("cron"), entry.get("every")
    return backend.queue_of(task.queue_name), _Schedule(
        calls.encode(calls.ready(task, "", list(args), kwargs)).encode(), cron,
        entry.get("zone", settings.TIME_ZONE if cron else None), None if every is None else seconds_of(every))


def _stored(backend: Backend) -> Iterator[tuple[str, ScheduleInfo]]:
    """Also of queues that have left QUEUES. The servers list only those that this client may describe."""
    for queue in backend.client.queues(backend.prefix):
        for info in backend.client.schedules(queue.name):
            yield queue.name, info


def _set(backend: Backend, queue: str, name: str, schedule: _Schedule, dry_run: bool) -> None:
    try:
        adapters.ensure_queue(backend.client, queue)
        backend.client.set_schedule(queue, name, schedule.value, cron=schedule.cron, zone=schedule.zone, every=schedule.every,
                                    headers={}, dry_run=dry_run)
    except (DistlogError, TypeError, ValueError) as error:
        raise InvalidTaskBackend(f"the schedule {name!r} cannot be set: {error}") from error
