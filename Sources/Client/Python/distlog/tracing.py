"""Spans by OpenTelemetry's conventions for messaging. Imported only on demand, since it needs `opentelemetry-api`."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from typing import Any

from opentelemetry import trace
from opentelemetry.context import Context
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

# Not the application's propagator: its baggage may have data of users, which every consumer could then read.
_propagator = TraceContextTextMapPropagator()
_tracer = trace.get_tracer("distlog")


def headers() -> list[tuple[str, str]]:
    """The current trace context."""
    carrier: dict[str, str] = {}
    _propagator.inject(carrier)
    return list(carrier.items())


def add_context(message: Any) -> None:
    """Puts the current trace context into a record that has none."""
    if all(header.name != "traceparent" for header in message.headers):
        for name, value in headers():
            message.headers.add(name=name, value=value.encode())


def send_span(log: str, count: int) -> AbstractContextManager[object]:
    return _span("send", log, {"messaging.batch.message_count": count}, kind=trace.SpanKind.PRODUCER)


def process_span(log: str, offset: int, record_headers: Sequence[tuple[str, bytes]],
                 group: str) -> AbstractContextManager[object]:
    origin = _propagator.extract({name: value.decode(errors="replace") for name, value in reversed(record_headers)}, Context())
    producer = trace.get_current_span(origin).get_span_context()
    attributes = {"distlog.offset": offset, **({"messaging.consumer.group.name": group} if group else {})}
    return _span("process", log, attributes, kind=trace.SpanKind.CONSUMER,
                 context=None if trace.get_current_span().get_span_context().is_valid else origin,
                 links=[trace.Link(producer)] if producer.is_valid else [])


def _span(operation: str, log: str, attributes: dict[str, Any], **options: Any) -> AbstractContextManager[object]:
    return _tracer.start_as_current_span(f"{operation} {log}", **options, attributes={
        "messaging.system": "distlog", "messaging.destination.name": log, "messaging.operation.name": operation,
        "messaging.operation.type": operation, **attributes})
