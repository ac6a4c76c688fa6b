"""Connections to the servers of one cluster: finds the leader, spreads reads, and repeats calls."""

from __future__ import annotations

import asyncio
import pathlib
import random
import time
from typing import Any

import grpc

from .messages import method
from .settings import Settings
from .types import DistlogError

GET_SERVERS = "/log.v1.Log/GetServers"
# After these, the same request may succeed later, or at another server.
_TEMPORARY = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.ABORTED,
              grpc.StatusCode.CANCELLED, grpc.StatusCode.UNKNOWN, grpc.StatusCode.INTERNAL)
_TEMPORARY_REASONS = ("RATE_LIMITED", "DISK_FULL", "TOO_MANY_FILES", "TOKEN_EXPIRED", "CONSUMER_STALLED")
_NOTHING_CHANGED = ("NOT_LEADER", "NO_LEADER", "NOT_READY", "NOT_MEMBER", "DRAINING", "UNREACHABLE", "CLUSTER_MISMATCH",
                    *_TEMPORARY_REASONS)
# Timeout in seconds of the first attempt of a request that may be repeated: its server may hang. Doubled each time.
_FIRST_ATTEMPT = 0.7
_CHANNEL_OPTIONS = (("grpc.initial_reconnect_backoff_ms", 100), ("grpc.min_reconnect_backoff_ms", 500),
                    ("grpc.max_reconnect_backoff_ms", 500), ("grpc.max_receive_message_length", 16 << 20))


def is_temporary(error: DistlogError) -> bool:
    return error.code in _TEMPORARY or error.reason in _TEMPORARY_REASONS


class Cluster:
    """The cluster of the first server that answers. Each call names it, so a server of another cluster refuses the call."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self._servers = list(settings.servers)
        self._channels: dict[str, grpc.aio.Channel] = {}
        self._id = ""
        self._leader = ""  # empty: asked for before the next call
        self._next_read = random.randrange(1024)
        self._is_closed = False

    async def close(self) -> None:
        self._is_closed = True
        while self._channels:
            await self._channels.popitem()[1].close()

    def start(self, server: str, path: str, request: Any, timeout: float | None = None) -> Any:
        """Starts one call: with a timeout a unary one, otherwise a stream of responses."""
        if self._is_closed:
            raise ValueError("the client is closed")
        if server not in self._channels:
            name = (("grpc.ssl_target_name_override", self.settings.server_name),) if self.settings.server_name else ()
            self._channels[server] = grpc.aio.secure_channel(server, self.settings.credentials, _CHANNEL_OPTIONS + name)
        if hasattr(request, "log") and path != GET_SERVERS:
            request.log = self.settings.log
        metadata = [("distlog-cluster", self._id)] if self._id else []
        if self.settings.token_file:  # read for each call: the token may have been renewed
            metadata.append(("authorization", f"Bearer {pathlib.Path(self.settings.token_file).read_text().strip()}"))
        make = self._channels[server].unary_unary if timeout else self._channels[server].unary_stream
        call = make(path, request_serializer=type(request).SerializeToString, response_deserializer=method(path)[1].FromString)
        return call(request, timeout=timeout, metadata=tuple(metadata))

    async def call(self, path: str, request: Any = None, *, repeats: bool = True, **fields: Any) -> Any:
        """Calls the leader, or another server, which asks the leader. Repeats the call until the timeout: if `repeats`,
        after all temporary errors, else only if nothing was changed."""
        request = request or method(path)[0](**fields)
        began, attempt, is_in_doubt, server = time.monotonic(), _FIRST_ATTEMPT, False, ""
        while True:
            # A call that gets only one attempt must not go to a leader that has stopped answering.
            server = repeats and self._leader or await self.find_leader(failed=server)
            # Until a server has answered, a wrong setting is more likely than an outage.
            limit = began + (self.settings.timeout if self._id else min(self.settings.timeout, 5))
            rest = max(limit - time.monotonic(), 0.1)
            try:
                return await self.start(server, path, request, min(rest, attempt) if repeats else rest)
            except grpc.aio.AioRpcError as error:
                failure = DistlogError.of(error, server)
            attempt = min(2 * attempt, 10)
            if is_temporary(failure):
                self._leader = ""
            is_certain = failure.reason in _NOTHING_CHANGED
            # What this attempt says is not true of an earlier one without a response.
            is_in_doubt = is_in_doubt or is_temporary(failure) and not is_certain
            failure.is_outcome_unknown = failure.is_outcome_unknown or is_in_doubt
            is_harmless = repeats and is_temporary(failure) or is_certain
            if not is_harmless or time.monotonic() + 0.1 > limit:
                raise failure
            await asyncio.sleep(0.05)

    async def reader(self, failed: str) -> str:
        """The server for the next read: each in turn, or the one after that which has failed."""
        if not self._id:
            self._id = (await self.call(GET_SERVERS)).cluster_id
        if failed:
            return self._after(failed)[0]
        self._next_read += 1
        return self._servers[self._next_read % len(self._servers)]

    async def find_leader(self, failed: str) -> str:
        """Asks the servers, the failed one last, who leads. Returns the leader or, if none is known, a server that answers."""
        answering = []
        for server in self._after(failed):
            try:
                answer = await self.start(server, GET_SERVERS, method(GET_SERVERS)[0](), 0.5)
            except grpc.aio.AioRpcError:
                continue
            self._id = self._id or answer.cluster_id
            if answer.cluster_id != self._id:
                continue
            answering.append(server)
            # In a cluster of one server, the address that works may differ from the one that it announces.
            members = {member.rpc_addr if len(answer.servers) > 1 else server: member for member in answer.servers}
            self._servers += [address for address in members if address not in self._servers]
            for address, member in members.items():
                if member.is_leader:
                    self._leader = server if address == failed else address
                    return self._leader
        return (answering or self._after(failed))[0]

    def _after(self, server: str) -> list[str]:
        place = self._servers.index(server) + 1 if server else 0
        return self._servers[place:] + self._servers[:place]
