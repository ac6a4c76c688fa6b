"""Follows the tasks of a Celery worker: which places are free, when an acknowledgement is stored, and why a task has failed."""

# mypy: allow-untyped-calls
from __future__ import annotations

import functools
from collections import Counter
from collections.abc import Callable, KeysView
from typing import Any

from celery import signals  # type: ignore[import-untyped]
from celery.worker import state  # type: ignore[import-untyped]

from ..concurrency.reactor import Reactor
from ..members.work import text_of
from .feed import Feed
from .revocations import Revocations


class Pool:
    """Acknowledgements alone do not show which places are free: by default, Celery sends them before the task runs."""

    def __init__(self, consumer: Any, channel: Any) -> None:
        self._revocations: Revocations = Revocations(channel, consumer.app)
        self._consumer: Any = consumer
        self._feed: Feed = channel.feed
        self._reactor: Reactor = channel.broker.client._reactor
        self._on_free: Callable[[], None] = channel.fill_places
        self._requests: dict[str, Any] = {}  # those that may not have ended, by delivery tag
        self._has_batches: bool = False
        self._has_revocations: bool = False
        if not consumer.pool.uses_semaphore:  # in prefork, tasks run in children, whose results wake the event loop
            signals.task_postrun.connect(self._task_ended)
            self._reactor.run_in_background(self._feed.start_renewer())

    def add(self, request: Any) -> None:
        message: Any = request.message
        turn = self._feed.held.get(message.delivery_tag)  # None for a broadcast
        if turn or not request.eta:
            self._requests[message.delivery_tag] = request
        self._has_batches |= hasattr(request.task, "flush_every")
        _note_failures(request.__class__)
        if not self._consumer.hub:  # with gevent, Celery 5.4 and 5.5 put these off for 2 seconds, and 5.4 drops them at its end
            request._on_ack = message.ack_log_error
            request.on_reject = message.reject_log_error
        if turn and not (request.task.acks_late or self._consumer.pool.uses_semaphore):
            request._on_ack = functools.partial(self._acknowledge_now, message)
        if not self._has_revocations:
            self._revocations.open()
            self._has_revocations = True
        if turn:
            self._revocations.apply(request, turn.works[0].timestamp)

    def close(self) -> None:
        self._reactor.post(self._revocations.mailbox.stop)

    def free_places(self, unacknowledged: KeysView[str]) -> int:
        for tag, request in self._requests.copy().items():
            if request.acknowledged and request not in state.reserved_requests:
                self._requests.pop(tag, None)
        taken: int = len(unacknowledged | self._requests.keys())
        if self._has_batches:  # celery-batches collects `flush_every` messages for one run
            counts: Counter[Any] = Counter(request.task for request in self._requests.copy().values())
            taken -= sum(count - count // max(getattr(task, "flush_every", 1), 1) for task, count in counts.items())
        # Not `num_processes`: up to Celery 5.5, gevent's counts the running tasks, and prefork's fails after its stop.
        size: int = self._consumer.controller.max_concurrency or self._size()
        return size - taken if state.should_stop is None else 0

    def _size(self) -> int:
        """`pool_grow` and `pool_shrink` change only the size that prefork's inner pool has."""
        pool: Any = self._consumer.pool
        return int(getattr(getattr(pool, "_pool", None), "_processes", pool.limit))

    def _acknowledge_now(self, message: Any, *_: object) -> None:
        """The task is about to run in this process, where it may keep the client's thread from storing anything."""
        self._reactor.run_in_background(self._feed.store(message.delivery_tag))
        message._state = "ACK"

    def _task_ended(self, task: Any, **_: object) -> None:
        if self._requests.pop((task.request.properties or {}).get("delivery_tag", ""), None):
            self._on_free()


@functools.lru_cache(maxsize=4096)
def _note_failures(kind: Any) -> None:
    """Celery rejects a message without a cause. It makes a class of requests for each task, which learns to leave one."""
    on_failure, on_timeout = kind.on_failure, kind.on_timeout

    def note_failure(request: Any, info: Any, *arguments: Any, **options: Any) -> Any:
        request.message.cause = text_of(getattr(info.exception, "exc", None) or info.exception)
        return on_failure(request, info, *arguments, **options)

    def note_timeout(request: Any, soft: bool, timeout: float) -> Any:
        request.message.cause = f"TimeLimitExceeded: {timeout} s"
        return on_timeout(request, soft, timeout)

    kind.on_failure, kind.on_timeout = note_failure, note_timeout
