"""The connections of one client. They are replaced when its certificates change."""

from __future__ import annotations

import asyncio
import weakref
from typing import Any

import grpc

from . import forks
from .settings import Settings

# gRPC takes min_reconnect_backoff_ms as its timeout for connecting, TLS included.
_OPTIONS: tuple[tuple[str, int], ...] = (
    ("grpc.initial_reconnect_backoff_ms", 100), ("grpc.min_reconnect_backoff_ms", 10_000),
    ("grpc.max_reconnect_backoff_ms", 500), ("grpc.max_receive_message_length", 16 << 20))
_DRAIN_POLL: float = 1.0  # seconds


class Channels:
    """One channel for each server. A replaced one stays open until its calls have ended."""

    def __init__(self, settings: Settings) -> None:
        self._settings: Settings = settings
        self._current: dict[str, grpc.aio.Channel] = {}
        self._calls: dict[grpc.aio.Channel, weakref.WeakSet[grpc.aio.Call]] = {}  # has each open channel
        self._draining: set[asyncio.Task[None]] = set()
        self._is_closed: bool = False

    def get(self, server: str) -> grpc.aio.Channel:
        forks.check_grpc()
        if self._is_closed:
            raise ValueError("the client is closed")
        if self._settings.certificates.reload():
            while self._current:
                task: asyncio.Task[None] = asyncio.create_task(self._drain(self._current.popitem()[1]))
                self._draining.add(task)
                task.add_done_callback(self._draining.discard)
        if server not in self._current:
            forks.prepare_grpc()
            host: str = server.rpartition(":")[0]
            # Certificates do not have the final dot of an absolute name.
            name: str = self._settings.server_name or (host[:-1] if host.endswith(".") else "")
            options: tuple[tuple[str, Any], ...] = _OPTIONS + ((("grpc.ssl_target_name_override", name),) if name else ())
            self._current[server] = grpc.aio.secure_channel(server, self._settings.certificates.current, options)
            self._calls[self._current[server]] = weakref.WeakSet()
        return self._current[server]

    def track(self, channel: grpc.aio.Channel, call: Any) -> Any:
        self._calls[channel].add(call)
        return call

    async def _drain(self, channel: grpc.aio.Channel) -> None:
        while not all(call.done() for call in self._calls[channel]):
            await asyncio.sleep(_DRAIN_POLL)
        await channel.close()
        del self._calls[channel]

    async def close(self) -> None:
        self._is_closed = True
        forks.note_closed()
        for task in self._draining:
            task.cancel()
        self._current.clear()
        while self._calls:
            await self._calls.popitem()[0].close()
