"""Maps kombu's calls to jobs and logs, and its acknowledgements to the results of jobs."""

# mypy: allow-untyped-calls
from __future__ import annotations

import fnmatch
import logging
import secrets
import uuid
import zlib
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from amqp.protocol import queue_declare_ok_t  # type: ignore[import-untyped]
from celery import signals  # type: ignore[import-untyped]
from kombu.exceptions import ChannelError
from kombu.transport import virtual

from .. import adapters
from ..client import Client
from ..concurrency.reactor import Reactor
from ..types import DistlogError, Record
from . import envelopes
from .bindings import Binding, matches_topic
from .broker import Broker
from .feed import Feed
from .mailbox import Mailbox
from .pool import Pool
from .router import JOB_ID, Router, is_for_replies, is_reply_queue

_GET_WAIT: float = 5  # seconds for a job that is ready, or in the pause after its first attempt
_log: logging.Logger = logging.getLogger("distlog")


class _Subscriber(NamedTuple):
    queue: str
    callback: Callable[[Any], object]
    no_ack: bool


class _Listener(NamedTuple):
    """The consumer of a temporary queue."""

    tag: str
    mailbox: Mailbox
    wants: Callable[[str], bool]  # takes a routing key
    callback: Callable[[Any], object]
    no_ack: bool


class Message(virtual.Message):
    """A message that gives the cause of its rejection to the job."""

    cause: str = "the worker has rejected it, or does not know the task; its log has the cause"

    def reject(self, requeue: bool = False) -> None:
        name: str | None = self.headers.get("task")
        self.channel.causes[self.delivery_tag] = f"{name}: {self.cause}" if name else self.cause
        super().reject(requeue)


class Channel(virtual.Channel):
    """A queue is created with its first message or consumer. `Router` says which queues are temporary."""

    Message: type[Message] = Message

    def __init__(self, connection: Any, **options: Any) -> None:
        super().__init__(connection, **options)
        self.pool: Pool | None = None  # known once this channel has delivered a task
        self.is_awaited: bool = False  # without a pool: whether the application waits for a message
        self.causes: dict[str, str] = {}  # of rejections, by delivery tag
        self.broker: Broker = self._router.broker
        self._client: Client = self.broker.client
        self._reactor: Reactor = self._client._reactor
        self.feed: Feed = Feed(self.broker, self._free_places, connection.ring, connection.order)
        self._subscribers: dict[str, _Subscriber] = {}  # by consumer tag
        self._listeners: list[_Listener] = []
        self._borrowed: dict[str, tuple[Mailbox, Record]] = {}  # from mailboxes and not acknowledged, by delivery tag
        self._has_consumed: bool = False
        self._has_requeued: bool = False  # since the last `basic_get`

    @property
    def _router(self) -> Router:
        router: Router = self.connection.router
        return router

    # Declarations

    def exchange_declare(self, exchange: str | None = None, type: str = "direct", *arguments: Any, **options: Any) -> None:
        if type and type not in self.exchange_types:
            raise NotImplementedError(f"the exchange {exchange!r} has the type {type!r}, not direct, topic or fanout")
        super().exchange_declare(exchange, type, *arguments, **options)

    def queue_declare(self, queue: str = "", passive: bool = False, auto_delete: bool = False, **_: object) -> Any:
        if not queue or auto_delete and is_reply_queue(queue):
            queue = queue or f"amq.gen-{uuid.uuid4()}"
            with self.connection.requests():
                self._router.open_mailbox(queue, "replies", queue)
        if queue in self._router.mailboxes or queue.endswith(".pidbox"):
            return queue_declare_ok_t(queue, 0, 0)
        try:
            return queue_declare_ok_t(queue, self._size(queue), 0)
        except (ChannelError, DistlogError) as error:  # a declaration needs neither the queue nor a right
            if passive or isinstance(error, DistlogError) and error.reason != "ACL_DENIED":
                raise
            return queue_declare_ok_t(queue, 0, 0)

    def queue_bind(self, queue: str, exchange: str | None = None, routing_key: str = "", arguments: Any = None,
                   **_: object) -> None:
        exchange, routing_key = exchange or "amq.direct", routing_key or ""
        if is_for_replies(exchange):
            with self.connection.requests():
                return self._router.open_mailbox(queue, "control", routing_key)
        if not self.state.has_binding(queue, exchange, routing_key):
            if binding := self._stored_binding(queue, exchange, routing_key):
                with self.connection.requests():
                    self._client._reactor.run(self._router.bindings.add(binding))
            self.state.binding_declare(queue, exchange, routing_key, arguments)

    def queue_unbind(self, queue: str, exchange: str | None = None, routing_key: str = "", *_: object, **__: object) -> None:
        exchange, routing_key = exchange or "amq.direct", routing_key or ""
        if (binding := self._stored_binding(queue, exchange, routing_key)) and binding.queue:
            with self.connection.requests():
                self._client._reactor.run(self._router.bindings.remove(binding))
        self.state.binding_delete(queue, exchange, routing_key)

    def _stored_binding(self, queue: str, exchange: str, key: str) -> Binding | None:
        """None if senders know the exchange by its name."""
        if exchange.endswith(".pidbox") or self._router.is_for_events(exchange):
            return None
        kind: str = self.typeof(exchange).type
        return Binding(exchange, kind) if kind == "fanout" else Binding(exchange, kind, key, queue)

    def queue_delete(self, queue: str, if_unused: bool = False, if_empty: bool = False, **_: object) -> None:
        """Removes the bindings and the waiting messages. An ordinary queue stays in the cluster, with its dead jobs."""
        if not (self._router.mailboxes.pop(queue, None) or self._broadcasts(queue) or queue.endswith(".pidbox")):
            if if_empty and self.queue_declare(queue).message_count:
                return
            self._purge(queue)
        for exchange, key, _arguments in list(self.state.queue_bindings(queue)):
            self.queue_unbind(queue, exchange, key)
        self.state.queue_bindings_delete(queue)

    def get_table(self, exchange: str) -> list[tuple[str, None, str]]:
        with self.connection.requests():
            bindings: list[Binding] = self._client._reactor.run(self._router.bindings.of(exchange))
        return [(each.key, None, each.queue) for each in bindings if each.queue]

    def _broadcasts(self, queue: str) -> list[tuple[str, str]]:
        """The exchanges and keys of the bindings that make a queue a reader of a log."""
        return [(exchange, key) for exchange, key, _ in self.state.queue_bindings(queue)
                if self.typeof(exchange).type == "fanout" or self._router.is_for_events(exchange)]

    def _size(self, queue: str) -> int:
        with self.connection.requests():
            return self._client.describe_queue(self.broker.queue(queue)).ready

    def _purge(self, queue: str) -> int:
        """Running and dead jobs stay. The delayed ones go first: they may become ready meanwhile."""
        name: str = self.broker.queue(queue)
        with suppress(ChannelError), self.connection.requests():
            return self._client.purge_queue(name, "delayed") + self._client.purge_queue(name, "ready")
        return 0

    # Producing

    def basic_publish(self, message: dict[str, Any], exchange: str, routing_key: str, mandatory: bool = False,
                      **_: object) -> None:
        message["properties"]["delivery_info"].update(exchange=exchange, routing_key=routing_key)
        kind: str | None = self.state.exchanges.get(exchange, {}).get("type")
        with self.connection.requests():
            self._router.send(message, exchange, kind, routing_key or "", self.deadletter_queue, mandatory)

    # Consuming

    def basic_consume(self, queue: str, no_ack: bool, callback: Callable[[Any], object], consumer_tag: str, **_: object) -> None:
        with self.connection.requests():
            if mailbox := self._router.mailboxes.get(queue):
                self._listen(_Listener(consumer_tag, mailbox, lambda _: True, callback, no_ack))
            elif broadcasts := self._broadcasts(queue):
                for exchange in {exchange for exchange, _key in broadcasts}:
                    self._listen_to(exchange, [key for each, key in broadcasts if each == exchange], consumer_tag, callback)
            else:
                name: str = self.broker.queue(queue)
                self._has_consumed = True
                adapters.ensure_queue(self._client, name)
                self._reactor.run_in_background(self.feed.subscribe(name))
                self._subscribers[consumer_tag] = _Subscriber(name, callback, no_ack)

    def _listen_to(self, exchange: str, patterns: list[str], tag: str, callback: Callable[[Any], object]) -> None:
        def wants(key: str) -> bool:
            if self.typeof(exchange).type != "fanout":
                return any(matches_topic(pattern, key) for pattern in patterns)
            return any(not (pattern and key) or fnmatch.fnmatchcase(key, pattern.replace("#", "*")) for pattern in patterns)

        mailbox: Mailbox = Mailbox(self.broker, "events" if self._router.is_for_events(exchange) else "control", exchange)
        try:
            self._reactor.run(mailbox.open())
        except DistlogError as error:
            if error.reason != "ACL_DENIED" or not exchange.endswith(".pidbox"):
                raise
            return _log.warning("this worker runs tasks, but gets no commands such as ping and revoke. For those, its user needs "
                                "`--read '%s*'`", self.broker.prefix)
        self._listen(_Listener(tag, mailbox, wants, callback, no_ack=True))

    def _listen(self, listener: _Listener) -> None:
        self._reactor.run_in_background(listener.mailbox.follow(self.connection.ring))
        self._listeners.append(listener)

    def basic_cancel(self, consumer_tag: str) -> None:
        for listener in [each for each in self._listeners if each.tag == consumer_tag]:
            self._listeners.remove(listener)
            self._reactor.post(listener.mailbox.stop)
        gone: _Subscriber | None = self._subscribers.pop(consumer_tag, None)
        if gone and self._reactor.is_usable and all(each.queue != gone.queue for each in self._subscribers.values()):
            self._reactor.run_in_background(self.feed.unsubscribe(gone.queue))

    def basic_get(self, queue: str, no_ack: bool = False, **_: object) -> Any:
        if mailbox := self._router.mailboxes.get(queue):
            if not mailbox.inbox:
                with self.connection.requests():
                    self._client._reactor.run(mailbox.fetch())
            return self._take(mailbox, no_ack)
        if self._broadcasts(queue):
            raise NotImplementedError(f"the queue {queue!r} gets broadcasts only while it has a consumer, so `get` does not work")
        messages: list[Any] = []
        self.basic_consume(queue, no_ack, messages.append, "get")
        try:
            with suppress(TimeoutError):
                while not messages and (self._has_requeued or self._size(queue)):
                    self._has_requeued = False  # kombu's callers expect to get a requeued message at once
                    self.connection.drain_events(self.connection, _GET_WAIT)
        finally:
            self.basic_cancel("get")
        return messages[0] if messages else None

    def basic_ack(self, delivery_tag: str, multiple: bool = False) -> None:
        if not self._borrowed.pop(delivery_tag, None):
            self._reactor.post(self.feed.settle, delivery_tag)

    def basic_reject(self, delivery_tag: str, requeue: bool = False) -> None:
        cause: str = self.causes.pop(delivery_tag, Message.cause)
        if not (borrowed := self._borrowed.pop(delivery_tag, None)):
            self._has_requeued |= requeue
            self._reactor.post(self.feed.settle, delivery_tag, cause, requeue)
        elif requeue:
            borrowed[0].inbox.appendleft(borrowed[1])

    def basic_recover(self, requeue: bool = False) -> None:
        if not requeue:
            super().basic_recover(requeue)  # refuses it
        for tag in [*reversed(self._borrowed), *(self.feed.held.copy().keys() - self.feed.inbox.copy())]:
            self.basic_reject(tag, requeue=True)

    def close(self) -> None:
        try:
            for tag in [*self._subscribers, *(listener.tag for listener in self._listeners)]:
                self.basic_cancel(tag)
            for tag in list(reversed(self._borrowed)):
                self.basic_reject(tag, requeue=True)
            if self.pool:
                self.pool.close()
            if self._has_consumed and self._reactor.is_usable:
                with self.connection.requests():
                    self._reactor.run_in_background(self.feed.close())
        finally:
            super().close()

    # For the transport

    def deliver_mail(self) -> bool:
        """Passes one message of a temporary queue to its consumer. Returns whether there was one."""
        for listener in self._listeners:
            while message := self._take(listener.mailbox, listener.no_ack):
                if listener.wants(message.delivery_info["routing_key"] or ""):
                    listener.callback(message)
                    return True
        return False

    def deliver_job(self) -> bool:
        """Passes one job that has arrived to its consumer. Returns whether there was one."""
        if self.feed.failure:
            raise self.feed.failure
        if not self.feed.inbox:
            return False
        self.is_awaited = False
        tag: str = self.feed.inbox.popleft()
        job = self.feed.held[tag].works[0]
        try:
            message: virtual.Message = self._message(job, tag, job.attempt > 1)
        except Exception as error:
            self._reactor.post(self.feed.settle, tag, f"the job is not a message of kombu: {error!r}")
            return True
        subscriber: _Subscriber = next(each for each in reversed(self._subscribers.values()) if each.queue == job.log)
        if subscriber.no_ack:
            self.basic_ack(tag)
        subscriber.callback(message)
        return True

    def upcoming_messages(self) -> list[virtual.Message]:
        """The next delayed messages of each queue that has a consumer here. They stay in their queues."""
        messages: list[virtual.Message] = []
        for queue in dict.fromkeys(each.queue for each in self._subscribers.values()):
            for job in self._client.upcoming_jobs(queue):
                with suppress(ValueError, LookupError, zlib.error):  # it is not a message of kombu
                    messages += [self._message(job.record, "", job.attempts > 0)] if job.record else []
        return messages

    def fill_places(self) -> None:
        """Asks for jobs if places have become free."""
        if self._subscribers and self._free_places() > max(self.feed.planned_places, 0):
            self._reactor.post(self.feed.plan)

    def _free_places(self) -> int:
        if self.pool:
            return self.pool.free_places(self.feed.held.keys())
        return int(not self.feed.inbox and self.is_awaited and not 0 < self.qos.prefetch_count <= len(self.feed.held))

    def _take(self, mailbox: Mailbox, no_ack: bool) -> virtual.Message | None:
        while mailbox.inbox:
            record: Record = mailbox.inbox.popleft()
            tag: str = secrets.token_hex(8)
            try:
                message: virtual.Message = self._message(record, tag, is_redelivered=False)
            except Exception as error:
                _log.warning('offset %d of the log "%s" is not a message of kombu: %r', record.offset, record.log, error)
                continue
            if not no_ack:
                self._borrowed[tag] = mailbox, record
            return message
        return None

    def _message(self, record: Record, tag: str, is_redelivered: bool) -> virtual.Message:
        payload: dict[str, Any] = envelopes.decode(record.value)
        properties: dict[str, Any] = payload["properties"]
        properties["delivery_tag"] = tag
        properties.pop(JOB_ID, None)  # a copy that the consumer sends is a new job
        properties["delivery_info"].setdefault("routing_key", "")
        properties["delivery_info"]["redelivered"] = is_redelivered
        return Message(payload, channel=self)


@signals.task_received.connect  # type: ignore[untyped-decorator]
def _note_request(sender: Any, request: Any, **_: object) -> None:
    channel: Any = request.message.channel
    if isinstance(channel, Channel):
        channel.pool = channel.pool or Pool(sender, channel)
        channel.pool.add(request)
