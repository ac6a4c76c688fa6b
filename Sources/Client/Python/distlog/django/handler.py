"""Runs the task that a job names."""

from __future__ import annotations

import contextlib
import datetime
import json
import traceback
from typing import Any

from django import db
from django.conf import settings
from django.tasks import Task, TaskContext, TaskResult, TaskResultStatus
from django.tasks.base import TaskError
from django.tasks.signals import task_finished, task_started
from django.utils import timezone
from django.utils.json import normalize_json
from django.utils.module_loading import import_string

from ..groups.base_session import process_name
from ..groups.work import NeverRetry, RetryAfter
from ..queues.job import Job

_FIELDS: dict[str, type] = {"task": str, "args": list, "kwargs": dict, "backend": str, "queue_name": str}


def handle(job: Job) -> None:
    """Treats database connections as Django does around a request."""
    db.reset_queries()
    db.close_old_connections()
    try:
        _run(_attempt(job))
    finally:
        db.close_old_connections()


def _attempt(job: Job) -> TaskResult[..., Any]:
    """The attempt that begins now. A failed import is an ordinary failure, since the next deploy may bring the task."""
    try:
        fields: dict[str, Any] = json.loads(job.value)
        for name, kind in _FIELDS.items():
            if not isinstance(fields, dict) or not isinstance(fields.get(name), kind):
                raise ValueError(f'it has no {kind.__name__} "{name}"')
        run_after: datetime.datetime | None = datetime.datetime.fromisoformat(text) if (text := fields.get("run_after")) else None
    except (TypeError, ValueError) as error:
        raise NeverRetry(f"the job is not from Django's backend: {error}") from None
    task: Task[..., Any] | None = task_at(fields["task"])
    if not task:
        raise NeverRetry(f"{fields['task']} is not a Task")
    now: datetime.datetime = timezone.now()
    return TaskResult(
        task=task.using(backend=fields["backend"], queue_name=fields["queue_name"], run_after=run_after), id=job.id,
        enqueued_at=datetime.datetime.fromtimestamp(job.timestamp / 1e9, datetime.timezone.utc if settings.USE_TZ else None),
        status=TaskResultStatus("RUNNING"), started_at=now, finished_at=None, last_attempted_at=now,
        args=fields["args"], kwargs=fields["kwargs"], backend=fields["backend"], errors=[],
        worker_ids=[""] * (job.attempt - 1) + [process_name()])  # Django counts them for `attempt`; earlier ones are unknown


def task_at(path: str) -> Task[..., Any] | None:
    """None if the dotted path names anything else."""
    if ".__main__." in path:  # importing it would run a package's program
        return None
    found: object = import_string(path)
    return found if isinstance(found, Task) else None


def _run(result: TaskResult[..., Any]) -> None:
    task_started.send(type(result.task.get_backend()), task_result=result)
    context: list[TaskContext[..., Any]] = [TaskContext(task_result=result)] if result.task.takes_context else []
    try:
        value: object = result.task.call(*context, *result.args, **result.kwargs)
    except RetryAfter:
        _finish(result, TaskResultStatus("READY"))
        raise
    except BaseException as error:
        result.errors.append(TaskError(exception_class_path=f"{type(error).__module__}.{type(error).__qualname__}",
                                       traceback="".join(traceback.format_exception(error))))
        _finish(result, TaskResultStatus("FAILED"))
        raise
    with contextlib.suppress(TypeError, ValueError):  # the value is not stored, so it is no reason to run the task again
        value = normalize_json(value)
    object.__setattr__(result, "_return_value", value)
    _finish(result, TaskResultStatus("SUCCESSFUL"))


def _finish(result: TaskResult[..., Any], status: TaskResultStatus) -> None:
    """A result is frozen, and Django's own backends change it this way. A receiver's error is only logged."""
    object.__setattr__(result, "status", status)
    object.__setattr__(result, "finished_at", timezone.now())
    task_finished.send_robust(type(result.task.get_backend()), task_result=result)
