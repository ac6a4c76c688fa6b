"""Connects kombu to a cluster, and wakes Celery's loop when jobs arrive."""

# mypy: allow-untyped-calls
from __future__ import annotations

import math
import re
import socket
import time
from contextlib import suppress
from typing import Any

from kombu.transport import TRANSPORT_ALIASES, virtual

from .. import forks
from .broker import Broker, as_kombu_errors
from .channel import Channel

_MAX_WAIT: float = 1  # seconds; a place can also become free without an event, as when a task expires

TRANSPORT_ALIASES.setdefault("distlog", "distlog.celery:Transport")  # `celery report` knows only the URL


class Transport(virtual.Transport):
    """One connection of kombu. All those with the same URL share a `Client`."""

    Channel: type[Channel] = Channel
    can_parse_url: bool = True
    driver_type: str = "distlog"
    driver_name: str = "distlog"
    implements: Any = virtual.Transport.implements.extend(asynchronous=True)
    connection_errors: tuple[type[Exception]] = (ConnectionError,)

    def __init__(self, client: Any, **options: Any) -> None:
        super().__init__(client, **options)
        self._url: str = client.hostname or "distlog://"
        self._bell: tuple[socket.socket, ...] = ()  # a pair of sockets; only consumers need it
        self._hub: Any = None

    def as_uri(self, uri: str | None, include_password: bool = False, mask: str = "**") -> str:
        return self._url if include_password else re.sub(r"(?<=://)([^:@]*):.*@", rf"\1:{mask}@", self._url)

    def establish_connection(self) -> Any:
        self.broker: Broker = Broker(self._url)
        with as_kombu_errors():
            self.broker.client.servers()
        return super().establish_connection()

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
        while not any(channel.deliver() for channel in self.channels):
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
        for channel in list(self.channels):
            while channel.deliver():
                pass

    def _fill_places(self) -> None:
        for channel in self.channels:
            channel.is_awaited = True
            channel.fill_places()
