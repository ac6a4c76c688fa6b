"""Adds Django's tasks to queues."""

from __future__ import annotations

import json
import uuid
from typing import Any

from django.tasks import Task, TaskResult, TaskResultStatus
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.exceptions import InvalidTask, InvalidTaskBackend
from django.tasks.signals import task_enqueued
from django.utils import timezone

from .. import adapters
from ..blocking import ClientOptions
from .handler import task_at

_OPTIONS: tuple[str, ...] = ("prefix", "servers", *ClientOptions.__annotations__)


class Backend(BaseTaskBackend):
    """A backend of `django.tasks`. Its OPTIONS are the arguments of `distlog.Client`, and the `prefix` of its queues."""

    supports_defer: bool = True
    supports_async_task: bool = True
    supports_get_result: bool = False
    supports_priority: bool = False

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        for name in self.options:
            if name not in _OPTIONS:
                raise InvalidTaskBackend(f"TASKS[{alias!r}] has the unknown option {name!r}; there are {', '.join(_OPTIONS)}")
        self.client_arguments: Any = {name: value for name, value in self.options.items() if name != "prefix"}

    def queue_of(self, queue_name: str) -> str:
        """The name in distlog of one of Django's queues."""
        try:
            return adapters.queue_name(self.options.get("prefix", "django-"), queue_name)
        except ValueError as error:
            raise InvalidTask(str(error)) from None

    def validate_task(self, task: Task[..., Any]) -> None:
        super().validate_task(task)
        self.queue_of(task.queue_name)

    def enqueue(self, task: Task[Any, Any], args: list[Any], kwargs: dict[str, Any]) -> TaskResult[Any, Any]:
        """Returns when the job is on disk on a majority of the servers."""
        self.validate_task(task)
        if not task_at(task.module_path):
            raise InvalidTask(f"a worker would find no Task at {task.module_path}: define it there, with @task")
        result: TaskResult[Any, Any] = TaskResult(
            task=task, id=str(uuid.uuid4()), status=TaskResultStatus("READY"), enqueued_at=timezone.now(), started_at=None,
            finished_at=None, last_attempted_at=None, args=args, kwargs=kwargs, backend=self.alias, errors=[], worker_ids=[])
        # Jobs outlast deploys, so the handlers of later versions must read these fields.
        value: str = json.dumps({"task": task.module_path, "args": result.args, "kwargs": result.kwargs, "backend": self.alias,
                                 "queue_name": task.queue_name, "run_after": task.run_after and task.run_after.isoformat()})
        # Without USE_TZ, Django's times have no zone, and it makes TIME_ZONE that of the process.
        adapters.add_job(adapters.shared_client(**self.client_arguments), self.queue_of(task.queue_name), value,
                         id=result.id, at=task.run_after and task.run_after.astimezone())
        task_enqueued.send(type(self), task_result=result)
        return result
