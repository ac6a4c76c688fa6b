"""Runs the task that a job names."""

from __future__ import annotations

import contextlib
import datetime
import uuid
from typing import Any

from django import db
from django.utils import timezone

from ..members.base_session import process_name
from ..members.work import NeverRetry, RetryAfter
from ..queues.job import Job, _with_frames
from ..types import DistlogError
from . import calls
from .backend import Backend
from .framework import TaskContext, TaskResult, TaskResultStatus, normalize_json, signals


def handle(backend: Backend, job: Job) -> None:
    """Treats database connections as Django does around a request."""
    db.reset_queries()
    db.close_old_connections()
    try:
        _run(backend, job, _attempt(backend, job))
    finally:
        db.close_old_connections()


def _attempt(backend: Backend, job: Job) -> TaskResult[..., Any]:
    """The attempt that begins now. A schedule's job has no id, so it gets one that all its attempts share."""
    id: str = job.id or str(uuid.uuid5(uuid.NAMESPACE_URL, f"distlog:{job.log}/{job.offset}/{job.timestamp}"))
    result: TaskResult[..., Any] = calls.decode(job.value, id, job.timestamp)
    if job.attempt > 1:
        backend.outcomes.resume(result)
    now: datetime.datetime = timezone.now()
    # Django counts the workers for `attempt`. One that was killed has left no name.
    earlier: list[str] = (result.worker_ids + [""] * job.attempt)[:job.attempt - 1]
    calls.update(result, status=TaskResultStatus("RUNNING"), started_at=result.started_at or now, last_attempted_at=now,
                 worker_ids=[*earlier, process_name()])
    return result


def _run(backend: Backend, job: Job, result: TaskResult[..., Any]) -> None:
    signals.task_started.send(type(result.task.get_backend()), task_result=result)
    context: list[TaskContext[..., Any]] = [TaskContext(task_result=result)] if result.task.takes_context else []
    try:
        value: object = result.task.call(*context, *result.args, **result.kwargs)
    except RetryAfter:
        _finish(backend, job, result, "READY")
        raise
    except BaseException as error:
        result.errors.append(calls.error_of(error))
        may_retry: bool = backend.retries and not isinstance(error, NeverRetry) and _has_attempts_left(backend, job)
        _finish(backend, job, result, "FAILED", may_retry)
        if backend.retries or isinstance(error, (NeverRetry, KeyboardInterrupt)):
            raise
        raise NeverRetry(_with_frames(error)) from error
    with contextlib.suppress(TypeError, ValueError, RecursionError):  # no reason to run the task again
        value = normalize_json(value)
    calls.update(result, _return_value=value)
    _finish(backend, job, result, "SUCCESSFUL")


def _has_attempts_left(backend: Backend, job: Job) -> bool:
    try:
        return job.attempt < backend.client.describe_queue(job.log).options["max_attempts"]
    except DistlogError:
        return True


def _finish(backend: Backend, job: Job, result: TaskResult[..., Any], status: str, may_retry: bool = False) -> None:
    """A receiver's error is only logged."""
    calls.update(result, status=TaskResultStatus(status), finished_at=timezone.now())
    if status != "READY" and not job.is_cancelled:  # another attempt may have ended meanwhile
        backend.outcomes.save(result, may_retry)
    signals.task_finished.send_robust(type(result.task.get_backend()), task_result=result)
