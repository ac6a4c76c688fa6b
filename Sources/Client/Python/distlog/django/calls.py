"""A task with its arguments, as the value of a job. Jobs outlast deploys, so later versions must read these fields."""

from __future__ import annotations

import datetime
import json
import traceback
from typing import Any

from django.conf import settings
from django.utils.module_loading import import_string

from ..members.work import NeverRetry
from .framework import Task, TaskError, TaskResult, TaskResultStatus

_FIELDS: dict[str, type] = {"task": str, "args": list, "kwargs": dict, "backend": str, "queue_name": str}


def ready(task: Task[..., Any], id: str, args: list[Any], kwargs: dict[str, Any],
          enqueued_at: datetime.datetime | None = None) -> TaskResult[..., Any]:
    """The result of a task that has not begun."""
    return TaskResult(task=task, id=id, status=TaskResultStatus("READY"), enqueued_at=enqueued_at, started_at=None,
                      finished_at=None, last_attempted_at=None, args=args, kwargs=kwargs, backend=task.backend, errors=[],
                      worker_ids=[])


def update(result: TaskResult[..., Any], **fields: object) -> None:
    """A result is frozen, and Django's own backends change it this way."""
    for name, value in fields.items():
        object.__setattr__(result, name, value)


def encode(result: TaskResult[..., Any]) -> str:
    task: Task[..., Any] = result.task
    return json.dumps({"task": task.module_path, "args": result.args, "kwargs": result.kwargs, "backend": result.backend,
                       "queue_name": task.queue_name, "run_after": task.run_after and task.run_after.isoformat()})


def decode(value: str | bytes, id: str, enqueued_unix_nano: int) -> TaskResult[..., Any]:
    """Raises NeverRetry for what no deploy can repair. A failed import is an ordinary error: the next one may bring the task."""
    try:
        fields: dict[str, Any] = json.loads(value)
        for name, kind in _FIELDS.items():
            if not isinstance(fields, dict) or not isinstance(fields.get(name), kind):
                raise ValueError(f'it has no {kind.__name__} "{name}"')
        run_after: datetime.datetime | None = datetime.datetime.fromisoformat(text) if (text := fields.get("run_after")) else None
    except (TypeError, ValueError) as error:
        raise NeverRetry(f"the job is not from Django's backend: {error}") from None
    task: Task[..., Any] | None = task_at(fields["task"])
    if not task:
        raise NeverRetry(f"{fields['task']} is not a Task")
    return ready(task.using(backend=fields["backend"], queue_name=fields["queue_name"], run_after=run_after), id,
                 fields["args"], fields["kwargs"], time_of(enqueued_unix_nano / 1e9))


def time_of(unix_seconds: float) -> datetime.datetime:
    """Without USE_TZ, Django's times have no zone, and it makes TIME_ZONE that of the process."""
    return datetime.datetime.fromtimestamp(unix_seconds, datetime.timezone.utc if settings.USE_TZ else None)


def task_at(path: str) -> Task[..., Any] | None:
    """None if the dotted path names anything else."""
    if ".__main__." in path:  # importing it would run a package's program
        return None
    found: object = import_string(path)
    return found if isinstance(found, Task) else None


def error_of(error: BaseException) -> TaskError:
    return TaskError(exception_class_path=f"{type(error).__module__}.{type(error).__qualname__}",
                     traceback="".join(traceback.format_exception(error)))
