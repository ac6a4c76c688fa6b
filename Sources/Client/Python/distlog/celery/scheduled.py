"""Answers `inspect scheduled`. Celery lists the tasks that wait in a worker's memory, but these wait in their queues."""

# mypy: allow-untyped-calls
from __future__ import annotations

from contextlib import suppress
from typing import Any

from celery.worker import control, strategy  # type: ignore[import-untyped]
from celery.worker.request import Request  # type: ignore[import-untyped]

from .channel import Channel

_PRIORITY: int = 6  # that Celery's timer gives each task


def register() -> None:
    control.Panel.data["scheduled"] = control.Panel.data["dump_scheduled"] = _scheduled


def _scheduled(state: Any, **options: Any) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = control.scheduled(state, **options)
    consumer: Any = state.consumer.task_consumer
    if consumer and isinstance(consumer.channel, Channel):
        for message in consumer.channel.upcoming_messages():
            with suppress(Exception):  # the worker reports a message that it cannot run when that is due
                message.accept = consumer.accept
                request: Any = _request(message, state)
                if request.eta:  # and not the pause after a failed attempt
                    info: dict[str, Any] = request.info(safe=options.get("safe"))
                    found.append({"eta": request.eta.isoformat(), "priority": _PRIORITY, "request": info})
    return found


def _request(message: Any, state: Any) -> Any:
    if "task" in message.headers:
        return Request(message, app=state.app, hostname=state.hostname)
    body, headers, decoded, utc = strategy.proto1_to_proto2(message, message.payload)
    return Request(message, app=state.app, hostname=state.hostname, body=body, headers=headers, decoded=decoded, utc=utc)
