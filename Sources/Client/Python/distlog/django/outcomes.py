"""The results of tasks. A worker stores each attempt's outcome by the task's id; the queue knows whether a task waits or runs."""

from __future__ import annotations

import dataclasses
import datetime
import functools
import json
import logging
from collections.abc import Iterable
from typing import Any

from ..client import Client
from ..queues.calls import JobInfo
from ..results import ResultStore
from ..types import DistlogError
from . import calls
from .framework import TaskError, TaskResult, TaskResultDoesNotExist, TaskResultStatus, normalize_json

_TIMES: tuple[str, ...] = ("enqueued_at", "started_at", "last_attempted_at", "finished_at")
_UNFINISHED: dict[str, str] = {"ready": "ready", "delayed": "ready", "running": "running", "dead": "failed"}  # by the job's state
_MAX_ID_LENGTH: int = 64  # Django's limit
_log: logging.Logger = logging.getLogger("distlog")


class Outcomes:
    """One log of outcomes. A task never fails or runs again because of it."""

    def __init__(self, client: Client, log: str, expires: float | None) -> None:
        self._store: ResultStore = ResultStore(client, log, expires)
        self._is_off: bool = expires == 0  # or this client may not write the log

    def save(self, result: TaskResult[..., Any]) -> None:
        """A return value that cannot be stored makes the stored result a failure, as with Django's own backends."""
        if self._is_off:
            return
        try:
            try:
                self._store.set(result.id, _encode(result))
            except (TypeError, ValueError, RecursionError) as error:
                failed: TaskResult[..., Any] = dataclasses.replace(
                    result, status=TaskResultStatus("FAILED"), errors=[*result.errors, calls.error_of(error)])
                self._store.set(result.id, _encode(failed))
        except (DistlogError, ValueError) as error:
            self._is_off = isinstance(error, DistlogError) and error.reason == "ACL_DENIED"
            _log.warning("%s: %s", "this worker stores no results until it restarts" if self._is_off
                         else f"the result of task {result.id} is not stored", error)

    def resume(self, result: TaskResult[..., Any]) -> None:
        """Gives a result the errors and the start of its earlier attempts."""
        try:
            if not self._is_off and (value := self._store.get(result.id)):
                earlier: TaskResult[..., Any] = _decode(value, result.id)
                calls.update(result, errors=earlier.errors, started_at=earlier.started_at, worker_ids=earlier.worker_ids)
        except DistlogError as error:
            _log.debug("the earlier attempts of task %s are unknown: %s", result.id, error)

    def find(self, id: str, queues: Iterable[str]) -> TaskResult[..., Any]:
        """Asks for the job first: when that has ended, its outcome is stored already."""
        if not (isinstance(id, str) and 0 < len(id) <= _MAX_ID_LENGTH and id.isascii() and id.isprintable()):
            raise TaskResultDoesNotExist(id)
        job: JobInfo | None = next(filter(None, (self._job(queue, id) for queue in queues)), None)
        value: bytes | None = self._store.get(id)
        result: TaskResult[..., Any] | None = _decode(value, id) if value else None
        if not (job and job.record and job.state in _UNFINISHED):
            if result and result.is_finished:
                return result
            raise TaskResultDoesNotExist(id)
        result = result or calls.decode(job.record.value, id, job.record.timestamp)
        if result.status != "SUCCESSFUL":
            _follow(result, job)
        return result

    def _job(self, queue: str, id: str) -> JobInfo | None:
        try:
            return self._store.client.job(queue, id)
        except DistlogError as error:
            if error.reason != "LOG_NOT_FOUND":
                raise
            return None


@functools.cache
def shared(client: Client, log: str, expires: float | None) -> Outcomes:
    """Django makes a backend for each thread."""
    return Outcomes(client, log, expires)


def _follow(result: TaskResult[..., Any], job: JobInfo) -> None:
    """Brings a result up to date with its job, which may have been redriven, or have lost its worker."""
    changed: datetime.datetime = calls.time_of(job.changed_unix_nano / 1e9)
    if job.state == "running":
        calls.update(result, started_at=result.started_at or changed, last_attempted_at=changed)
        result.worker_ids.append(job.worker)
    elif job.state == "dead" and result.status != "FAILED":
        result.errors.append(TaskError(exception_class_path="distlog.NeverRetry", traceback=job.error))
    calls.update(result, status=TaskResultStatus(_UNFINISHED[job.state].upper()),
                 finished_at=(result.finished_at or changed) if job.state == "dead" else None)


def _encode(result: TaskResult[..., Any]) -> bytes:
    return json.dumps({
        "call": calls.encode(result), "status": result.status, "errors": list(map(dataclasses.asdict, result.errors)),
        "return_value": normalize_json(result.return_value) if result.status == "SUCCESSFUL" else None,
        "worker_ids": result.worker_ids,
        **{name: (time := getattr(result, name)) and time.timestamp() for name in _TIMES}}).encode()


def _decode(value: bytes, id: str) -> TaskResult[..., Any]:
    fields: dict[str, Any] = json.loads(value)
    result: TaskResult[..., Any] = calls.decode(fields["call"], id, 0)
    calls.update(result, status=TaskResultStatus(fields["status"]), errors=[TaskError(**each) for each in fields["errors"]],
                 _return_value=fields["return_value"], worker_ids=fields["worker_ids"],
                 **{name: fields[name] and calls.time_of(fields[name]) for name in _TIMES})
    return result
