"""Adds Django's tasks to queues."""

from __future__ import annotations

import datetime
import uuid
from collections.abc import Mapping
from typing import Any

from django.utils import timezone

from .. import adapters
from ..blocking import ClientOptions
from ..client import Client
from ..times import seconds_of
from . import calls, commits, outcomes
from .framework import BaseTaskBackend, InvalidTask, InvalidTaskBackend, Task, TaskResult, signals

_OWN_OPTIONS: dict[str, tuple[tuple[type, ...], str]] = {
    "prefix": ((str,), "a str"), "retry": ((bool,), "True or False"), "schedules": ((Mapping,), "a dict"),
    "result_expires": ((int, float, datetime.timedelta, type(None)), "seconds, a timedelta or None")}
_OPTIONS: tuple[str, ...] = (*_OWN_OPTIONS, "servers", *ClientOptions.__annotations__)
_RESULT_EXPIRES: int = 86_400  # seconds
_RESULTS: str = "task-results"  # the name of their log, after the prefix


class Backend(BaseTaskBackend):
    """A backend of Django's tasks. Its OPTIONS are the arguments of `distlog.Client`, and those in docs/django.md."""

    supports_defer: bool = True
    supports_async_task: bool = True
    supports_get_result: bool = True
    supports_priority: bool = False

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        for name, value in self.options.items():
            if name not in _OPTIONS:
                raise InvalidTaskBackend(f"TASKS[{alias!r}] has the unknown option {name!r}; there are {', '.join(_OPTIONS)}")
            if name in _OWN_OPTIONS and not isinstance(value, _OWN_OPTIONS[name][0]):
                raise InvalidTaskBackend(f"the option {name!r} of TASKS[{alias!r}] is {value!r}, not {_OWN_OPTIONS[name][1]}")
        self.client_arguments: Any = {name: value for name, value in self.options.items() if name not in _OWN_OPTIONS}
        self.prefix: str = self.options.get("prefix", "django-")
        self.retries: bool = self.options.get("retry", False)
        expires: Any = self.options.get("result_expires", _RESULT_EXPIRES)
        self._expires: float | None = None if expires is None else seconds_of(expires)
        if self._expires and not self._expires >= 1:
            raise InvalidTaskBackend(f"the option 'result_expires' of TASKS[{alias!r}] is {expires!r}, not 0 or at least 1 s")
        self.supports_get_result = self._expires != 0

    @property
    def client(self) -> Client:
        return adapters.shared_client(**self.client_arguments)

    @property
    def outcomes(self) -> outcomes.Outcomes:
        return outcomes.shared(self.client, self.prefix + _RESULTS, self._expires)

    def queue_of(self, queue_name: str) -> str:
        """The name in distlog of one of Django's queues."""
        if queue_name == _RESULTS:
            raise InvalidTask(f"distlog cannot name a queue {queue_name!r}: the log of results has that name")
        try:
            return adapters.queue_name(self.prefix, queue_name)
        except ValueError as error:
            raise InvalidTask(str(error)) from None

    def validate_task(self, task: Task[..., Any]) -> None:
        super().validate_task(task)
        self.queue_of(task.queue_name)

    def check_path(self, task: Task[..., Any]) -> None:
        if not calls.task_at(task.module_path):
            raise InvalidTask(f"a worker would find no Task at {task.module_path}: define it there, with @task")

    def enqueue(self, task: Task[Any, Any], args: list[Any], kwargs: dict[str, Any]) -> TaskResult[Any, Any]:
        """Returns when the job is on disk on a majority of the servers. Inside `atomic`, the commit waits for that instead."""
        self.validate_task(task)
        self.check_path(task)
        result: TaskResult[Any, Any] = calls.ready(task, str(uuid.uuid4()), args, kwargs)
        calls.update(result, backend=self.alias)
        # What can fail without the servers does so here, while the transaction can still be rolled back.
        client, value = self.client, calls.encode(result)

        def add() -> None:
            # Without USE_TZ, Django's times have no zone, and it makes TIME_ZONE that of the process.
            now: datetime.datetime = timezone.now()
            adapters.add_job(client, self.queue_of(task.queue_name), value, id=result.id,
                             at=task.run_after and task.run_after.astimezone())
            calls.update(result, enqueued_at=now)
            signals.task_enqueued.send(type(self), task_result=result)
        commits.after_commit(add, f"{task.module_path} ({result.id})")
        return result

    def get_result(self, result_id: str) -> TaskResult[..., Any]:
        if not self.supports_get_result:
            return super().get_result(result_id)
        queues: list[str] = [self.queue_of(name) for name in sorted(self.queues)]
        return self.outcomes.find(result_id, queues or [queue.name for queue in self.client.queues(self.prefix)])
