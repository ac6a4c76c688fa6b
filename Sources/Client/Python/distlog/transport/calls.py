"""One call of gRPC, with the messages and errors of distlog's API."""

from __future__ import annotations

import asyncio
import functools
import math
import time
from collections.abc import Callable
from typing import Any

from ..codes import StatusCode
from ..concurrency.runtime import Condition, Timer, resolve
from ..protocol.messages import DecodeError, method
from ..types import DistlogError, error_of
from .channels import Channel
from .connection import Connection
from .streams import OK, Status, Stream

_CANCELLED: Status = Status(StatusCode.CANCELLED, "the call was cancelled")
_MAX_SILENCE: float = 2.5  # seconds; after a timeout, a connection that was silent for so long may have lost its network

Metadata = tuple[tuple[str, str], ...]


class Call:
    """A call that has begun. `changed` is notified of each response, and of the end."""

    def __init__(self, channel: Channel, connection: Connection, path: str, metadata: Metadata, request: Any = None,
                 timeout: float | None = None, changed: Condition | None = None) -> None:
        """Without a `request`, any number can follow with `send`."""
        self._channel: Channel = channel
        self._connection: Connection = connection
        self._parse: Callable[[bytes], Any] = method(path)[1].FromString
        self._changed: Condition = changed or Condition(channel.runtime)
        block: bytes = connection.session.request_headers(path, metadata, timeout)
        message: bytes | None = None if request is None else request.SerializeToString()
        with connection as session:
            self._stream: Stream = session.open(block, self._changed.notify)
            if message is not None:
                session.send(self._stream, message, is_last=True)
        connection.flush()

    @property
    def has_ended(self) -> bool:
        return self._stream.status is not None

    def send(self, request: Any) -> None:
        """None says that no more requests follow."""
        message: bytes | None = None if request is None else request.SerializeToString()
        with self._connection as session:
            session.send(self._stream, message, is_last=request is None)
        self._connection.flush()

    def take(self) -> Any:
        """The next response that has arrived, or None."""
        if not self._stream.messages:
            return None
        if self._stream.status:
            message: bytes = self._stream.take()
        else:
            with self._connection as session:
                message = session.take(self._stream)
            if self._connection.session.has_output:
                self._connection.flush()
        return self._parsed(message)

    def _parsed(self, message: bytes) -> Any:
        try:
            return self._parse(message)
        except DecodeError as error:
            raise self._error(Status(StatusCode.INTERNAL, f"a response is malformed: {error}")) from None

    async def response(self, timeout: float) -> Any:
        """The only response."""
        stream: Stream = self._stream
        try:
            if not stream.status:
                ended: asyncio.Future[None] = self._channel.runtime.future()
                stream.on_message = None
                stream.on_end = functools.partial(resolve, ended)
                timer: Timer | None = self._channel.runtime.call_later(timeout, stream.on_end) if timeout < math.inf else None
                try:
                    if not stream.status:  # a signal handler may have used the connection
                        await ended
                finally:
                    if timer:
                        timer.cancel()
            if not (stream.status or await self._until(lambda: stream.status, 0)):
                raise self._error(Status(StatusCode.DEADLINE_EXCEEDED, "Deadline Exceeded"))
        except BaseException:
            self.close()
            raise
        if stream.status and stream.status is not OK:
            raise self._error(stream.status)
        if len(stream.messages) != 1:
            raise self._error(Status(StatusCode.INTERNAL, f"the call has {len(stream.messages)} responses, not one"))
        return self._parsed(stream.messages.pop())

    async def read(self, silence: float) -> Any:
        """The next response; None at the end."""
        self._channel.check_open()
        if self._stream.messages:  # commits must get to run, also if the reader never waits
            await self._channel.runtime.sleep(0)
        elif not await self._until(lambda: self._stream.messages or self._stream.status, silence):
            raise DistlogError(StatusCode.DEADLINE_EXCEEDED, "STREAM_STALLED", f"{self._channel.server} sent nothing")
        if not self._stream.messages and self._stream.status and self._stream.status is not OK:
            raise self._error(self._stream.status)
        return self.take()

    def close(self) -> None:
        """Cancels the call, unless it has ended. For any thread, and for the cycle collector."""
        if self._stream.status is None:
            self._channel.poller.defer(self._reset)

    def _reset(self) -> None:
        with self._connection as session:
            session.end(self._stream, _CANCELLED)
        self._connection.flush()

    async def _until(self, holds: Callable[[], object], timeout: float) -> bool:
        if await self._changed.until(holds, timeout):
            return True
        self._connection.poll()  # this process may have been the slow one
        if not holds() and time.monotonic() - self._connection.read_at > _MAX_SILENCE:
            self._connection.retire()
        return bool(holds())

    def _error(self, status: Status) -> DistlogError:
        if status.is_refused:
            return DistlogError(status.code, "UNREACHABLE", f"{self._channel.server}: {status.text}")
        return error_of(status.code, status.text, status.details, self._channel.server)
