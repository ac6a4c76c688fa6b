"""Counts the free places in the pool of a Celery worker."""

from __future__ import annotations

from collections.abc import Callable, KeysView
from typing import Any

from celery import signals  # type: ignore[import-untyped]
from celery.worker import state  # type: ignore[import-untyped]


class Pool:
    """Acknowledgements alone do not show which places are free: by default, Celery sends them before the task runs."""

    def __init__(self, consumer: Any, on_free: Callable[[], None]) -> None:
        self.requests: dict[str, Any] = {}  # those that may not have ended, by delivery tag
        self._consumer: Any = consumer
        self._on_free: Callable[[], None] = on_free
        if not consumer.pool.uses_semaphore:  # in prefork, a child's result wakes the event loop
            signals.task_postrun.connect(self._task_ended)

    def free_places(self, unacknowledged: KeysView[str]) -> int:
        for tag, request in self.requests.copy().items():
            if request.acknowledged and request not in state.reserved_requests:
                self.requests.pop(tag, None)
        # Not `num_processes`: up to Celery 5.5, gevent's counts the running tasks, and prefork's fails after its stop.
        size: int = self._consumer.controller.max_concurrency or self._consumer.pool.limit
        return size - len(unacknowledged | self.requests.keys()) if state.should_stop is None else 0

    def _task_ended(self, task: Any, **_: object) -> None:
        if self.requests.pop((task.request.properties or {}).get("delivery_tag", ""), None):
            self._on_free()
