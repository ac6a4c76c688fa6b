"""Connects kombu to a cluster, and wakes Celery's loop when jobs arrive."""

# mypy: allow-untyped-calls
from __future__ import annotations

import asyncio
import math
import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any
from urllib.parse import unquote, urlsplit

from celery import _state  # type: ignore[import-untyped]
from kombu.transport import virtual

from distlog_kombu import masked

from ..client import Client
from ..concurrency import forks
from . import scheduled
from .broker import as_kombu_errors, with_password, without_passwords
from .channel import Channel
from .feed import ORDERS
from .router import Router

_MAX_WAIT: float = 1  # seconds; a place can also become free without an event, as when a task expires
_RETRIES: float = 4  # seconds within which Celery, by default, ends its retries of a send
_BRIEF: float = 0.4  # seconds for each of them
_MAX_MAIL: int = 100  # messages of temporary queues in one turn of the event loop

scheduled.register()


class Transport(virtual.Transport):
    """One connection of kombu. All those with the same URL share a `Client`."""

    Channel: type[Channel] = Channel
    can_parse_url: bool = True
    driver_type: str = "distlog"
    driver_name: str = "distlog"
    implements: Any = virtual.Transport.implements.extend(asynchronous=True, exchange_type=frozenset(Channel.exchange_types))
    connection_errors: tuple[type[Exception]] = (ConnectionError,)

    def __init__(self, client: Any, **options: Any) -> None:
        super().__init__(client, **options)
        urls: list[str] = list(dict.fromkeys([client.hostname or "distlog://", *client.alt]))
        self._url: str = with_password(";".join(urls), client.password) if client.password else ";".join(urls)
        # `inspect stats` and Flower show all fields of a connection but `password`, and its clones get the same fields.
        client.password = next((unquote(text) for url in urls if (text := urlsplit(url).password)), client.password)
        client.hostname, client.alt = without_passwords(urls[0]), list(map(without_passwords, client.alt))
        self._has_key_prefix: bool = bool(client.transport_options.get("global_keyprefix"))
        self.order: str = client.transport_options.get("queue_order_strategy") or ORDERS[0]
        client.cycle = None  # the client goes from server to server itself, and kombu cannot parse these URLs
        self._bell: tuple[socket.socket, ...] = ()  # a pair of sockets; only consumers need it
        self._hub: Any = None

    def as_uri(self, uri: str | None, include_password: bool = False, mask: str = "**") -> str:
        first: str = self._url.partition(";distlog://")[0]
        return first if include_password else masked(first, mask)

    @property
    def router(self) -> Router:
        """That of this process: a web server's children go on sending through the connections of their parent."""
        return Router.of(self._url)

    def establish_connection(self) -> Any:
        if self._has_key_prefix and self.router.broker.prefix == "celery-":
            raise ValueError("distlog has no `global_keyprefix`: keep applications apart with `?prefix=` in the URL")
        if self.order not in ORDERS:
            raise ValueError(f"`queue_order_strategy` is {self.order!r}, and distlog has only {', '.join(ORDERS)}")
        if (outage := self.router.outage) and time.monotonic() < outage[0] + _RETRIES and not _state.get_current_worker_task():
            self._probe(self.router.broker.client, outage[1])
        else:
            with self.requests():
                self.router.broker.client.servers()
        return super().establish_connection()

    @contextmanager
    def requests(self) -> Iterator[None]:
        """Encloses calls of the cluster."""
        try:
            with as_kombu_errors():
                yield
        except ConnectionError as error:
            self.router.outage = time.monotonic(), error
            raise

    def _probe(self, client: Client, failure: ConnectionError) -> None:
        """Right after a request has used up its timeout, Celery's retries only look for a leader: each would wait as long again.

        Those of a running task take their time, since no user waits for it.
        """
        with suppress(asyncio.TimeoutError), as_kombu_errors():
            if any(each.is_leader for each in client._reactor.run_in_background(
                    client._reactor.within(_BRIEF, client._client.servers()))):
                return
        raise ConnectionError(str(failure)) from failure.__cause__

    def close_connection(self, connection: Any) -> None:
        super().close_connection(connection)
        if self._hub and self._bell[0].fileno() >= 0:  # not in a forked child, which shares the hub's epoll
            self._hub.on_tick.discard(self._fill_places)
            self._hub.remove(self._bell[0])
        for end in self._bell:
            end.close()
        self._bell = ()
        self._hub = None

    def register_with_event_loop(self, connection: Any, hub: Any) -> None:
        self._hub = hub
        hub.add_reader(self._listen(), self._deliver_all)
        hub.on_tick.add(self._fill_places)

    def drain_events(self, connection: Any, timeout: float | None = None, **_: object) -> None:
        deadline: float = time.monotonic() + (math.inf if timeout is None else timeout)
        bell: socket.socket = self._listen()
        while not (self._deliver_mail() or any(channel.deliver_job() for channel in self.channels)):
            self._fill_places()
            if (rest := deadline - time.monotonic()) <= 0:
                raise TimeoutError("no message has arrived")
            bell.settimeout(min(rest, _MAX_WAIT))
            with suppress(TimeoutError):
                bell.recv(4096)

    def ring(self) -> None:
        """Ends the wait of the consuming thread. For any thread."""
        with suppress(IndexError, OSError):  # nobody listens, or it has rung often enough
            self._bell[1].send(b"\0")

    def _listen(self) -> socket.socket:
        if not self._bell:
            self._bell = tuple(map(forks.own, socket.socketpair()))
            for end in self._bell:
                end.setblocking(False)
        return self._bell[0]

    def _deliver_all(self) -> None:
        with suppress(BlockingIOError, TimeoutError):
            self._bell[0].recv(4096)
        # Commands go first, since they may revoke a job. What arrives meanwhile waits for the event loop's next turn.
        if all(self._deliver_mail() for _ in range(_MAX_MAIL)):
            self.ring()
        for channel in list(self.channels):
            for _ in range(max(len(channel.feed.inbox), 1)):
                channel.deliver_job()
            if channel.feed.inbox:
                self.ring()

    def _deliver_mail(self) -> bool:
        return any(channel.deliver_mail() for channel in self.channels)

    def _fill_places(self) -> None:
        for channel in self.channels:
            channel.is_awaited = True
            channel.fill_places()
