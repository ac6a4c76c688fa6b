"""Django's API for tasks: `django.tasks`, or before Django 6 its backport, which has the same API under other names."""

from __future__ import annotations

import importlib.util
from typing import TYPE_CHECKING

import django

if TYPE_CHECKING or django.VERSION >= (6,):
    from django.tasks import DEFAULT_TASK_BACKEND_ALIAS, Task, TaskContext, TaskResult, TaskResultStatus, signals, task_backends
    from django.tasks.backends.base import BaseTaskBackend
    from django.tasks.base import TaskError
    from django.tasks.exceptions import InvalidTask, InvalidTaskBackend, TaskResultDoesNotExist
    from django.utils.json import normalize_json
elif importlib.util.find_spec("django_tasks"):
    from django_tasks import DEFAULT_TASK_BACKEND_ALIAS, TaskContext, TaskResult, TaskResultStatus, signals, task_backends
    from django_tasks.backends.base import BaseTaskBackend
    from django_tasks.base import Task, TaskError
    from django_tasks.exceptions import InvalidTaskBackendError as InvalidTaskBackend
    from django_tasks.exceptions import InvalidTaskError as InvalidTask
    from django_tasks.exceptions import TaskResultDoesNotExist
    from django_tasks.utils import normalize_json
else:
    raise ImportError(f'Django {django.__version__} has no tasks: add their backport, with `pip install "django-tasks>=0.12"`')

__all__ = ["DEFAULT_TASK_BACKEND_ALIAS", "BaseTaskBackend", "InvalidTask", "InvalidTaskBackend", "Task", "TaskContext",
           "TaskError", "TaskResult", "TaskResultDoesNotExist", "TaskResultStatus", "normalize_json", "signals", "task_backends"]
