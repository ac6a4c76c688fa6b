"""The connections of one client to its servers."""

from __future__ import annotations

import time
from typing import Any

from ..codes import StatusCode
from ..concurrency import forks
from ..concurrency.runtime import Condition, Poller, Runtime
from ..configuration.settings import Settings
from ..types import DistlogError
from .connection import Connection
from .routes import Address, Route

_MAX_CONNECTIONS: int = 8  # to one server; another is opened when all have as many calls as the server allows
_MAX_HANDSHAKE: float = 10  # seconds, as are the next three
_NEXT_ADDRESS: float = 0.25  # RFC 8305 section 5
_PAUSE: float = 0.1  # after all addresses have failed
_POLL: float = 0.05


class Channel:
    """The connections of one poller to one server. Connecting goes on when a caller gives up, for the next one."""

    def __init__(self, runtime: Runtime, settings: Settings, server: str) -> None:
        self.runtime: Runtime = runtime
        self.poller: Poller = runtime.poller()
        self.server: str = server
        self.connections: list[Connection] = []
        self._settings: Settings = settings
        self._changed: Condition = Condition(runtime)
        self._route: Route = Route(server, settings.server_name)
        self._is_looking_up: bool = False
        self._untried: list[Address] = []
        self._next_try: float = 0
        self._problem: str = ""  # of the latest attempt at all addresses
        self._failures: int = 0  # of such attempts

    def check_open(self) -> None:
        forks.check_owner(self.runtime.process)
        if self.runtime.is_closed:
            raise ValueError("the client is closed")

    def ready(self) -> Connection | None:
        """A connection that takes a call now. Those with former certificates stay open until their calls have ended."""
        self.check_open()
        self._settings.certificates.reload()
        for connection in self.connections:
            if connection.context is not self._settings.certificates.current:
                connection.retire()
            elif connection.takes_call():
                return connection
        return None

    async def connect(self, timeout: float) -> Connection:
        limit: float = time.monotonic() + timeout
        failures: int = self._failures
        while not (connection := self.ready()):
            now: float = time.monotonic()
            if failures == self._failures:
                self._advance(now)
            if failures != self._failures or self._problem and now < self._next_try and not self._is_connecting:
                raise _unreachable(self._problem or f"failed to connect to {self.server}")
            if now >= limit:
                raise _unreachable(f"no connection to {self.server} within {timeout:.1f} s")
            await self._changed.wait(min(limit - now, _POLL))
        return connection

    def close(self) -> None:
        self._untried = []
        for connection in self.connections:
            connection.close("the client is closed")

    @property
    def _is_connecting(self) -> bool:
        return self._is_looking_up or bool(self._untried) or not all(each.session.is_ready for each in self.connections)

    def _advance(self, now: float) -> None:
        self.connections = [each for each in self.connections if not each.problem]  # a signal may have interrupted `_note`
        for connection in self.connections:
            if not connection.session.is_ready and now - connection.began > _MAX_HANDSHAKE:
                connection.close(f"no connection to {self.server} within {_MAX_HANDSHAKE} s")
        if now < self._next_try:
            return
        if self._untried:
            self._try_next()
        elif not self._is_connecting and sum(not each.session.is_retired for each in self.connections) < _MAX_CONNECTIONS:
            self._problem = ""
            if addresses := self._route.literal():
                return self._found(addresses, None)
            self._is_looking_up = True
            try:
                self.poller.in_thread(self._route.look_up, self._found)
            except BaseException:
                self._is_looking_up = False
                raise

    def _found(self, addresses: Any, error: BaseException | None) -> None:
        self._is_looking_up = False
        self._untried = addresses or []
        if error:
            self._problem = f'failed to connect to {self.server}: cannot look up "{self._route.host}": {error}'
        self._try_next()

    def _try_next(self) -> None:
        while self._untried and not self.runtime.is_closed:
            self._next_try = time.monotonic() + _NEXT_ADDRESS
            try:
                self.connections = [*self.connections, Connection(
                    self.poller, self._route, self._untried.pop(0), self._settings.certificates.current, self._note)]
                return
            except (OSError, OverflowError, ValueError) as error:  # also a port or name that cannot exist
                self._problem = self._problem or f"failed to connect to {self.server}: {error}"
        if not self._is_connecting:
            self._failures += 1
            self._next_try = time.monotonic() + _PAUSE
            self._changed.notify()

    def _note(self, connection: Connection) -> None:
        if not connection.problem:
            others: list[Connection] = [each for each in self.connections if not each.session.is_ready]
            self.connections = [each for each in self.connections if each.session.is_ready]
            self._untried = []
            self._problem = ""
            self._next_try = 0
            for other in others:
                other.close("another address has answered")
        elif connection in self.connections:
            self.connections = [each for each in self.connections if each is not connection]
            if not connection.session.is_ready:
                if connection.is_connected or not self._problem:  # a refused certificate says more than a closed port
                    self._problem = connection.problem
                self._try_next()
        self._changed.notify()


class Channels:
    """One channel for each server; with asyncio, in each event loop."""

    def __init__(self, runtime: Runtime, settings: Settings) -> None:
        self._runtime: Runtime = runtime
        self._settings: Settings = settings
        self._channels: dict[tuple[Poller, str], Channel] = {}

    def get(self, server: str) -> Channel:
        key: tuple[Poller, str] = (self._runtime.poller(), server)
        return self._channels.get(key) or self._channels.setdefault(key, Channel(self._runtime, self._settings, server))

    def close(self) -> None:
        """For any thread, and for the cycle collector."""
        self._runtime.is_closed = True
        for channel in list(self._channels.values()):
            channel.poller.defer(channel.close)
        self._runtime.close()


def _unreachable(text: str) -> DistlogError:
    return DistlogError(StatusCode.UNAVAILABLE, "UNREACHABLE", text)
