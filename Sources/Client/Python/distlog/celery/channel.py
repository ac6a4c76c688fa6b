"""Maps kombu's messages to jobs, and its acknowledgements to their results."""

# mypy: allow-untyped-calls
from __future__ import annotations

import datetime
import secrets
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from amqp.protocol import queue_declare_ok_t  # type: ignore[import-untyped]
from celery import current_app, signals  # type: ignore[import-untyped]
from celery.utils.time import maybe_iso8601, maybe_make_aware  # type: ignore[import-untyped]
from kombu.transport import virtual
from kombu.utils import json

from .. import adapters
from ..client import Client
from ..groups.work import NeverRetry, Work
from ..reactor import Reactor
from .broker import Broker, as_kombu_errors
from .feed import Feed
from .pool import Pool

_GET_WAIT: float = 5  # seconds for a job that is ready, or in the pause after its first attempt
_JOB_ID: str = "distlog_id"  # a property of messages
_NO_BROADCASTS: str = ("distlog has no broadcasts and no temporary queues, so these do not work: "
                       "revoke, inspect and other remote control, receiving events, Broadcast queues, and the backend rpc://")


class _Subscriber(NamedTuple):
    queue: str
    callback: Callable[[Any], object]
    no_ack: bool


class Channel(virtual.Channel):
    """A queue is created with its first message or consumer. Declaring one needs no request, and so no right."""

    def __init__(self, connection: Any, **options: Any) -> None:
        super().__init__(connection, **options)
        self.pool: Pool | None = None  # known once this channel has delivered a task
        self.is_awaited: bool = False  # without a pool: whether the application waits for a message
        self._broker: Broker = connection.broker
        self._client: Client = self._broker.client
        self._reactor: Reactor = self._client._reactor
        self._feed: Feed = Feed(self._client._client, self._broker.lease_seconds, self._free_places, connection.ring)
        self._subscribers: dict[str, _Subscriber] = {}  # by consumer tag
        self._has_consumed: bool = False
        self._has_requeued: bool = False  # since the last `basic_get`

    # Declarations

    def exchange_declare(self, exchange: str | None = None, type: str = "direct", *arguments: Any, **options: Any) -> None:
        if type == "fanout":
            raise NotImplementedError(_NO_BROADCASTS)
        super().exchange_declare(exchange, type, *arguments, **options)

    def prepare_queue_arguments(self, arguments: Any, expires: float | None = None, **_: object) -> Any:
        if expires:
            raise NotImplementedError(_NO_BROADCASTS)
        return arguments

    def queue_declare(self, queue: str = "", passive: bool = False, **_: object) -> Any:
        if not queue:
            raise NotImplementedError(_NO_BROADCASTS)
        self._broker.queue(queue)  # validates the name
        return queue_declare_ok_t(queue, self._size(queue) if passive else 0, 0)

    def _size(self, queue: str) -> int:
        with as_kombu_errors():
            return self._client.describe_queue(self._broker.queue(queue)).ready

    def _purge(self, queue: str) -> int:
        """Running and dead jobs stay. The delayed ones go first: they may become ready meanwhile."""
        name: str = self._broker.queue(queue)
        with as_kombu_errors():
            return self._client.purge_queue(name, "delayed") + self._client.purge_queue(name, "ready")

    # Producing

    def basic_publish(self, message: dict[str, Any], exchange: str, routing_key: str, **options: Any) -> Any:
        if exchange and "task" in message["headers"] and not self._lookup(exchange, routing_key):
            # Bindings are not stored in the cluster, and Celery declares only the queue that a call or a route names.
            for queue in list(current_app.amqp.queues.values()):
                if any(each.exchange and each.exchange.name == exchange for each in (queue, *queue.bindings)):
                    queue(self).declare()
            if not self._lookup(exchange, routing_key):
                raise ValueError(f"no queue of `task_queues` is bound to the exchange {exchange!r} with the key {routing_key!r}")
        return super().basic_publish(message, exchange, routing_key, **options)

    def _put(self, queue: str, message: dict[str, Any], **_: object) -> None:
        due: datetime.datetime | None = None
        if "task" in message["headers"] and (eta := message["headers"].get("eta")):
            due = maybe_make_aware(maybe_iso8601(eta))
        # kombu repeats a failed send with the same properties. The task's id would not do: Celery reuses it for retries.
        job_id: str = message["properties"].setdefault(_JOB_ID, secrets.token_hex(16))
        with as_kombu_errors():
            adapters.add_job(self._client, self._broker.queue(queue), json.dumps(message), id=job_id, at=due)

    # Consuming

    def basic_consume(self, queue: str, no_ack: bool, callback: Callable[[Any], object], consumer_tag: str, **_: object) -> None:
        name: str = self._broker.queue(queue)
        self._has_consumed = True
        with as_kombu_errors():
            adapters.ensure_queue(self._client, name)
            self._reactor.run_in_background(self._feed.subscribe(name))
        self._subscribers[consumer_tag] = _Subscriber(name, callback, no_ack)

    def basic_cancel(self, consumer_tag: str) -> None:
        gone: _Subscriber | None = self._subscribers.pop(consumer_tag, None)
        if gone and self._reactor.is_usable and all(each.queue != gone.queue for each in self._subscribers.values()):
            self._reactor.run_in_background(self._feed.unsubscribe(gone.queue))

    def basic_get(self, queue: str, no_ack: bool = False, **_: object) -> Any:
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
        self._reactor.post(self._feed.settle, delivery_tag)

    def basic_reject(self, delivery_tag: str, requeue: bool = False) -> None:
        self._has_requeued |= requeue
        kind: type[Exception] = RuntimeError if requeue else NeverRetry
        self._reactor.post(self._feed.settle, delivery_tag, kind("the worker has rejected the message; its log has the cause"))

    def close(self) -> None:
        try:
            for tag in list(self._subscribers):
                self.basic_cancel(tag)
            if self._has_consumed and self._reactor.is_usable:
                with as_kombu_errors():
                    self._reactor.run_in_background(self._feed.close())
        finally:
            super().close()

    def deliver(self) -> bool:
        """Passes one job that has arrived to its consumer. Returns whether there was one."""
        if self._feed.failure:
            raise self._feed.failure
        if not self._feed.inbox:
            return False
        self.is_awaited = False
        tag: str = self._feed.inbox.popleft()
        job: Work = self._feed.held[tag].works[0]
        try:
            payload: Any = json.loads(job.value)
            payload["properties"]["delivery_tag"] = tag
            payload["properties"].pop(_JOB_ID, None)  # a copy that the consumer sends is a new job
            payload["properties"]["delivery_info"]["redelivered"] = job.attempt > 1
            message: Any = self.Message(payload, channel=self)
        except Exception as error:
            self._reactor.post(self._feed.settle, tag, NeverRetry(f"the job is not a message of kombu: {error!r}"))
            return True
        subscriber: _Subscriber = next(each for each in reversed(self._subscribers.values()) if each.queue == job.log)
        if subscriber.no_ack:
            self.basic_ack(tag)
        subscriber.callback(message)
        return True

    def fill_places(self) -> None:
        """Asks for jobs if places have become free."""
        if self._subscribers and self._free_places() > max(self._feed.planned_places, 0):
            self._reactor.post(self._feed.plan)

    def _free_places(self) -> int:
        if self.pool:
            return self.pool.free_places(self._feed.held.keys())
        return int(not self._feed.inbox and self.is_awaited and not 0 < self.qos.prefetch_count <= len(self._feed.held))


@signals.task_received.connect  # type: ignore[untyped-decorator]
def _note_request(sender: Any, request: Any, **_: object) -> None:
    channel: Any = request.message.channel
    if isinstance(channel, Channel):
        channel.pool = channel.pool or Pool(sender, channel.fill_places)
        channel.pool.requests[request.message.delivery_tag] = request
        if not sender.hub:  # with gevent, Celery 5.4 and 5.5 put these off for 2 seconds, and 5.4 drops them at its shutdown
            request._on_ack = request.message.ack_log_error
            request.on_reject = request.message.reject_log_error
