"""The results of tasks. A worker stores each attempt's outcome by the task's id; the queue knows whether a task waits or runs."""

from __future__ import annotations

import dataclasses
import datetime
import functools
import json
import logging
import threading
import time
from collections.abc import Iterable
from typing import Any

from ..client import Client
from ..queues.calls import JobInfo
from ..resolver.cluster import is_temporary
from ..results import ResultStore
from ..types import DistlogError
from . import calls
from .framework import TaskError, TaskResult, TaskResultDoesNotExist, TaskResultStatus, normalize_json

_TIMES: tuple[str, ...] = ("enqueued_at", "started_at", "last_attempted_at", "finished_at")
_UNFINISHED: dict[str, str] = {"ready": "ready", "delayed": "ready", "running": "running", "dead": "failed"}  # by the job's state
_MAX_ID_LENGTH: int = 64  # Django's limit
_MAX_RETRIES: int = 100  # outcomes that wait for the end of an outage
_RETRY_SECONDS: float = 3600
_log: logging.Logger = logging.getLogger("distlog")


class Outcomes:
    """One log of outcomes. A task never fails or runs again because of it."""

    def __init__(self, client: Client, log: str, expires: float | None) -> None:
        self._store: ResultStore = ResultStore(client, log, expires)
        self._is_off: bool = expires == 0  # or this client may not write the log
        self._retries: threading.Semaphore = threading.Semaphore(_MAX_RETRIES)

    def check(self) -> None:
        """For the start of a worker."""
        if not self._is_off:
            self._store.check()

    def save(self, result: TaskResult[..., Any], may_retry: bool = False) -> None:
        """A return value that cannot be stored makes the stored result a failure, as with Django's own backends.

        `may_retry`: another attempt follows this failure.
        """
        if self._is_off:
            return
        has_raised: bool = result.status == "FAILED"
        try:
            try:
                self._set(result.id, _encode(result, has_raised, may_retry), has_raised)
            except (TypeError, ValueError, RecursionError) as error:
                failed: TaskResult[..., Any] = dataclasses.replace(
                    result, status=TaskResultStatus("FAILED"), errors=[*result.errors, calls.error_of(error)])
                self._set(result.id, _encode(failed, has_raised, may_retry), has_raised)
        except Exception as error:
            self._is_off = isinstance(error, DistlogError) and error.reason == "ACL_DENIED"
            _log.warning("%s: %s", "this worker stores no results until it restarts" if self._is_off
                         else f"the result of task {result.id} is not stored", error)

    def _set(self, id: str, value: bytes, has_raised: bool) -> None:
        """After an outage, a thread goes on trying. The job must not wait for that: its processing limit could end it.

        It does so only for a task that has returned, since a late failure could replace the outcome of a later attempt.
        """
        try:
            self._store.set(id, value)
        except DistlogError as error:
            if has_raised or not (is_temporary(error) and self._retries.acquire(blocking=False)):
                raise
            _log.warning("the result of task %s is not stored yet: %s", id, error)
            threading.Thread(target=self._retry, args=(id, value), daemon=True).start()

    def _retry(self, id: str, value: bytes) -> None:
        limit: float = time.monotonic() + _RETRY_SECONDS
        try:
            while True:
                try:
                    return self._store.set(id, value)
                except DistlogError as error:
                    if not is_temporary(error) or time.monotonic() > limit:
                        raise
                time.sleep(1)
        except Exception as error:
            _log.warning("the result of task %s is not stored: %s", id, error)
        finally:
            self._retries.release()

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
            if value and result and result.is_finished and not _is_outdated(value, job):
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


def _is_outdated(value: bytes, job: JobInfo | None) -> bool:
    """Whether a later attempt than the stored one has ended the job. Its outcome is not stored, at least not yet."""
    fields: dict[str, Any] = json.loads(value)
    return bool(fields.get("has_raised") and job.state == "handled" if job else fields.get("may_retry"))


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


def _encode(result: TaskResult[..., Any], has_raised: bool, may_retry: bool) -> bytes:
    return json.dumps({
        "call": calls.encode(result), "status": result.status, "errors": list(map(dataclasses.asdict, result.errors)),
        "return_value": normalize_json(result.return_value) if result.status == "SUCCESSFUL" else None,
        "worker_ids": result.worker_ids, "has_raised": has_raised, "may_retry": may_retry,
        **{name: (moment := getattr(result, name)) and moment.timestamp() for name in _TIMES}}).encode()


def _decode(value: bytes, id: str) -> TaskResult[..., Any]:
    fields: dict[str, Any] = json.loads(value)
    result: TaskResult[..., Any] = calls.decode(fields["call"], id, 0)
    calls.update(result, status=TaskResultStatus(fields["status"]), errors=[TaskError(**each) for each in fields["errors"]],
                 _return_value=fields["return_value"], worker_ids=fields["worker_ids"],
                 **{name: fields[name] and calls.time_of(fields[name]) for name in _TIMES})
    return result
