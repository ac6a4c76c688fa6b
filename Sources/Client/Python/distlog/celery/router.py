"""Decides where a message goes, and writes it there."""

# mypy: allow-untyped-calls
from __future__ import annotations

import datetime
import os
import re
import secrets
import warnings
from collections.abc import Iterator
from contextvars import ContextVar
from typing import Any

from celery import _state, signals  # type: ignore[import-untyped]
from celery.utils.functional import maybe_list  # type: ignore[import-untyped]
from celery.utils.time import maybe_iso8601, maybe_make_aware  # type: ignore[import-untyped]
from kombu import serialization
from kombu.transport import virtual

from .. import adapters
from ..types import DistlogError, Record
from . import envelopes
from .bindings import Binding, Bindings
from .broker import Broker, without_passwords
from .events import EventWriter
from .mailbox import Mailbox

JOB_ID: str = "distlog_id"  # a property of messages, as is the next
_ETA: str = "distlog_eta"
_MAX_TASK_ID: int = 50  # characters, in the id of a job
_MAX_MAILBOXES: int = 100_000  # `rpc://` has one for each thread or greenlet, and deletes none
# `rpc://` names its queue with a UUID of version 3 or 5. The other form is that of a queue which was declared without a name.
_REPLY_QUEUE: re.Pattern[str] = re.compile(r"amq\.gen-.*|[0-9a-f]{8}-[0-9a-f]{4}-[35][0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}")
# Set by a sender whose tasks another process may send, too: with the same suffixes, the queue drops the copies.
job_suffixes: ContextVar[Iterator[str] | None] = ContextVar("job_suffixes", default=None)


class Router:
    """The routes of one URL in one process.

    Most messages become jobs, in the queue that their key names or in those that `Bindings` gives. The others are for
    temporary queues. They go to ordinary logs, where a `Mailbox` reads them by key:

        a fanout exchange, such as that of remote control    the log `control`    key: the exchange
        the reply to a command                               the log `control`    key: the routing key
        a command that revokes tasks                         also `revoked`       key: the exchange
        an event                                             the log `events`     key: the exchange
        a result of `rpc://`                                 the log `replies`    key: the queue

    Temporary queues are stored nowhere, so a sender knows them by the names that Celery gives them.
    """

    def __init__(self, url: str) -> None:
        self.broker: Broker = Broker(url)
        self.bindings: Bindings = Bindings(self.broker)
        self.events: EventWriter = EventWriter(self.broker)
        self.mailboxes: dict[str, Mailbox] = {}  # for replies, by queue; one connection may declare it, and another consume
        self.outage: tuple[float, ConnectionError] | None = None  # when a request has last used up its timeout
        self._urls: set[str] = _urls_in(url)

    @staticmethod
    def of(url: str) -> Router:
        key: tuple[int, str] = os.getpid(), url
        return _routers.get(key) or _routers.setdefault(key, Router(url))

    def applications(self) -> list[Any]:
        """Those of Celery in this process that have this broker, whichever thread has made them."""
        return [app for app in list(_state._get_active_apps())
                if app.configured and _urls_in(app.conf.broker_write_url) == self._urls]

    def is_for_events(self, exchange: str) -> bool:
        return exchange == "celeryev" or any(exchange == app.conf.event_exchange for app in self.applications())

    def open_mailbox(self, queue: str, purpose: str, key: str) -> None:
        if queue not in self.mailboxes:
            mailbox: Mailbox = Mailbox(self.broker, purpose, key)
            self.broker.client._reactor.run(mailbox.open())
            self.mailboxes.setdefault(queue, mailbox)
            if len(self.mailboxes) > _MAX_MAILBOXES:
                self.mailboxes.pop(next(iter(self.mailboxes)), None)

    def send(self, message: dict[str, Any], exchange: str, kind: str | None, key: str, fallback: str | None,
             is_mandatory: bool) -> None:
        """`kind` is the exchange's type, if the connection has declared it. `fallback` takes what no queue is bound for."""
        is_task: bool = _ETA in message["properties"] or "task" in message["headers"]
        if not exchange:
            if not is_task and is_reply_queue(key) and (key.startswith("amq.") or "correlation_id" in message["properties"]):
                return self._append("replies", key, message)
            return self._add_job(key, message)
        if self.is_for_events(exchange):
            return self.events.add(Record(envelopes.encode(message), exchange.encode()))
        if is_for_replies(exchange):
            return self._append("control", key, message)
        found: list[Binding] = [Binding(exchange, kind)] if kind == "fanout" else self._matching(exchange, key)
        if kind not in (None, "fanout"):  # bindings outlast a deploy that changes the type of their exchange
            found = [binding for binding in found if binding.kind != "fanout"]
        if any(binding.kind == "fanout" for binding in found):
            if exchange.endswith(".pidbox") and _revokes_everywhere(message):
                self._append("revoked", exchange, message)
            self._append("control", exchange, message)
        for queue in sorted({binding.queue for binding in found if binding.kind != "fanout"}):
            if queue.startswith("amq.gen-"):
                self._append("replies", queue, message)
            else:
                self._add_job(queue, message)
        if found:
            return None
        text: str = f"no queue is bound to the exchange {exchange!r} with the key {key!r}"
        if self.bindings.refusal:
            raise ValueError(f"{text} in this process, and it cannot read the bindings of others: {self.bindings.refusal}")
        if fallback:
            warnings.warn(virtual.base.UndeliverableWarning(text), stacklevel=2)
            return self._add_job(fallback, message)
        if is_task or is_mandatory:
            raise ValueError(text)

    def _matching(self, exchange: str, key: str) -> list[Binding]:
        """`task_queues` counts, too: Celery declares only the queue that a call names, and no worker may have started yet."""
        bindings: list[Binding] = self.broker.client._reactor.run(self.bindings.of(exchange))
        for queue in [queue for app in self.applications() for queue in app.amqp.queues.copy().values()]:
            bindings += [Binding(exchange, each.exchange.type, each.routing_key or "", queue.name)
                         for each in (queue, *queue.bindings) if each.exchange and each.exchange.name == exchange]
        return [binding for binding in bindings if binding.matches(key)]

    def _append(self, purpose: str, key: str, message: dict[str, Any]) -> None:
        self.broker.client._reactor.run(self.broker.append(purpose, Record(envelopes.encode(message), key.encode())))

    def _add_job(self, queue: str, message: dict[str, Any]) -> None:
        properties, headers = message["properties"], message["headers"]
        due: datetime.datetime | None = None
        if eta := properties.get(_ETA) or "task" in headers and headers.get("eta"):
            due = maybe_make_aware(maybe_iso8601(eta))
        # kombu repeats a failed send with the same properties.
        job_id: str = properties.get(JOB_ID) or properties.setdefault(JOB_ID, secrets.token_hex(16))
        value: bytes = envelopes.encode(message)
        try:
            adapters.add_job(self.broker.client, self.broker.queue(queue), value, id=job_id, at=due)
        except DistlogError as error:
            if error.reason in ("RECORD_TOO_LARGE", "MESSAGE_TOO_LARGE"):
                error.args = (f"{error}; the message is stored as {len(value):,} bytes, and must fit in the servers' "
                              "`logs.maxRecordBytes` (1 MiB by default)",)
            raise


_routers: dict[tuple[int, str], Router] = {}  # by process and URL


def is_reply_queue(name: str) -> bool:
    return _REPLY_QUEUE.fullmatch(name) is not None


def is_for_replies(exchange: str) -> bool:
    return exchange.startswith("reply.") and exchange.endswith(".pidbox")


def _urls_in(setting: str | list[str] | None) -> set[str]:
    return set(re.findall(r"distlog://[^;]*", without_passwords(";".join(maybe_list(setting) or ()))))


def _revokes_everywhere(message: dict[str, Any]) -> bool:
    kind: str = message["content-type"]
    command: Any = serialization.loads(message["body"], kind, message["content-encoding"], accept=[kind])
    return command["method"] in ("revoke", "revoke_by_stamped_headers") and not (command["destination"] or command["pattern"])


@signals.before_task_publish.connect  # type: ignore[untyped-decorator]
def _mark_task(body: Any, headers: dict[str, Any], properties: dict[str, Any], **_: object) -> None:
    """Runs once for a task, however often Celery repeats the send. The task's id alone would not do: retries reuse it."""
    fields: dict[str, Any] = body if isinstance(body, dict) else headers  # protocol 1 has them in the body
    suffix: str = next(suffixes) if (suffixes := job_suffixes.get()) else secrets.token_hex(6)
    properties[JOB_ID] = f"{str(fields.get('id'))[:_MAX_TASK_ID]}.{suffix}"
    properties[_ETA] = fields.get("eta") or ""


@signals.worker_process_shutdown.connect  # type: ignore[untyped-decorator]
def _write_last_events(**_: object) -> None:
    """A child of the pool ends without `atexit`."""
    for (process, _url), router in list(_routers.items()):
        if process == os.getpid():
            router.broker.client._reactor.run_in_background(router.events.close())
