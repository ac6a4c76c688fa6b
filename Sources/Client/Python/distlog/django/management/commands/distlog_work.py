"""`python -m distlog work` for the queues of a backend."""

from __future__ import annotations

import functools
from typing import Any

from django import db
from django.core.cache import close_caches
from django.core.management.base import BaseCommand, CommandError, CommandParser

from .... import DistlogError, adapters, work
from ....command import add_options, options_of
from ....worker import await_servers
from ... import Backend, handler, schedules
from ...framework import DEFAULT_TASK_BACKEND_ALIAS, InvalidTask, InvalidTaskBackend, task_backends


class Command(BaseCommand):
    help: str = "Runs the tasks in distlog's queues, and sets the backend's schedules."

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument("queues", nargs="*", metavar="QUEUE", help="a queue_name; by default, all QUEUES of the backend")
        parser.add_argument("--backend", default=DEFAULT_TASK_BACKEND_ALIAS, help="an alias in the setting TASKS")
        add_options(parser)

    def handle(self, *_: Any, **options: Any) -> None:
        try:
            backend: object = task_backends[options["backend"]]
            if not isinstance(backend, Backend):
                raise CommandError(f'the BACKEND of TASKS[{options["backend"]!r}] is not "distlog.django.Backend"')
            queues: list[str] = _queues(backend, options["queues"])
            if not options["until_empty"]:
                await_servers(backend.client_arguments, queues[0])
            for queue in queues:
                adapters.ensure_queue(backend.client, queue)
            backend.outcomes.check()
            schedules.synchronize(backend)
            _close_connections()
            work(dict.fromkeys(queues, functools.partial(handler.handle, backend)), client=backend.client_arguments,
                 **options_of(options))
        except (DistlogError, InvalidTask, InvalidTaskBackend, OSError, ValueError) as error:
            raise CommandError(str(error)) from error


def _queues(backend: Backend, names: list[str]) -> list[str]:
    if not names and not backend.queues:
        raise CommandError("the backend's QUEUES are empty, so name the queues to work on")
    for name in names:
        if backend.queues and name not in backend.queues:
            raise CommandError(f"{name!r} is not among the backend's QUEUES: {', '.join(sorted(backend.queues))}")
    return [backend.queue_of(name) for name in names or sorted(backend.queues)]


def _close_connections() -> None:
    """Forked children must not share what the project has opened at its start."""
    close_caches()
    for connection in db.connections.all(initialized_only=True):
        connection.close()
        if hasattr(connection, "close_pool"):
            connection.close_pool()
