"""The messages and the status of one call, by gRPC's doc/PROTOCOL-HTTP2.md. It does no I/O."""

from __future__ import annotations

import struct
import urllib.parse
from collections import deque
from collections.abc import Callable
from typing import NamedTuple

from ..codes import StatusCode

Headers = dict[bytes, bytes]
CODES: dict[int, StatusCode] = {code.value[0]: code for code in StatusCode}
CANCEL: int = 8  # an error code of HTTP/2
WINDOW: int = 4 << 20  # bytes, as are the next three
MIN_INCREMENT: int = WINDOW // 4
_MIN_VIEW: int = 4 << 10  # a smaller part is copied, because a view keeps all that was read with it
_MAX_MESSAGE: int = 16 << 20
PREFIX: struct.Struct = struct.Struct(">BI")  # whether a message is compressed, and its length
_OF_RESET: dict[int, StatusCode] = {
    CANCEL: StatusCode.CANCELLED, 11: StatusCode.RESOURCE_EXHAUSTED, 12: StatusCode.PERMISSION_DENIED}
_OF_HTTP: dict[bytes, StatusCode] = {
    b"400": StatusCode.INTERNAL, b"401": StatusCode.UNAUTHENTICATED, b"403": StatusCode.PERMISSION_DENIED,
    b"404": StatusCode.UNIMPLEMENTED, **dict.fromkeys((b"429", b"502", b"503", b"504"), StatusCode.UNAVAILABLE)}


class Status(NamedTuple):
    """How a call has ended."""

    code: StatusCode
    text: str = ""
    details: bytes = b""  # a google.rpc.Status in Base64
    is_refused: bool = False  # the server has certainly not processed the call


OK: Status = Status(StatusCode.OK)
REFUSED: Status = Status(StatusCode.UNAVAILABLE, "the connection takes no more calls", is_refused=True)


def status_of_reset(code: int) -> Status:
    if code == 7:  # REFUSED_STREAM
        return REFUSED
    return Status(_OF_RESET.get(code, StatusCode.INTERNAL), f"the call was reset with HTTP/2 error {code}")


class Stream:
    """One call. The methods that receive return a status if the call ends with it."""

    def __init__(self, id: int, window: int, on_change: Callable[[], None]) -> None:
        self.id: int = id
        self.window: int = window  # for sending
        self.received: int = 0  # bytes since the last WINDOW_UPDATE
        self.unsent: deque[memoryview] = deque()
        self.has_last: bool = False  # nothing follows what is in `unsent`
        self.messages: deque[bytes] = deque()
        self.status: Status | None = None
        self.on_message: Callable[[], object] | None = on_change
        self.on_end: Callable[[], object] = on_change
        self._has_headers: bool = False
        self._unread: int = 0  # bytes of `messages`, with their prefixes
        self._parts: list[bytes | memoryview] = []  # of the next prefix or message, which lacks `_missing` bytes
        self._missing: int = PREFIX.size
        self._is_in_message: bool = False

    def take(self) -> bytes:
        self._unread -= PREFIX.size + len(self.messages[0])
        return self.messages.popleft()

    def window_increment(self) -> int:
        """Only whole messages hold the window back, since one message may be larger than it."""
        if self.received < MIN_INCREMENT or self._unread > WINDOW // 2 or self.status:
            return 0
        increment: int = self.received
        self.received = 0
        return increment

    def end(self, status: Status) -> None:
        self.status = status
        self.unsent.clear()
        self.on_end()

    def receive_data(self, data: memoryview, is_last: bool) -> Status | None:
        if not self._has_headers:
            return Status(StatusCode.INTERNAL, "the response has no headers")
        if not (self._parts or self._is_in_message) and data[:PREFIX.size] == PREFIX.pack(0, max(len(data) - PREFIX.size, 0)):
            self._add(bytes(data[PREFIX.size:]))  # exactly one message, as is usual
            data = data[:0]
        while data:
            part: memoryview = data[:self._missing]
            self._parts.append(part if len(part) >= _MIN_VIEW else bytes(part))
            data = data[self._missing:]
            self._missing -= len(part)
            if self._missing:
                break
            whole: bytes = b"".join(self._parts)
            self._parts = []
            if not self._is_in_message:
                is_compressed, self._missing = PREFIX.unpack(whole)
                if is_compressed:
                    return Status(StatusCode.INTERNAL, "a response is compressed, which was not asked for")
                if self._missing > _MAX_MESSAGE:
                    return Status(StatusCode.RESOURCE_EXHAUSTED,
                                  f"a response has {self._missing} bytes, more than {_MAX_MESSAGE}")
                self._is_in_message = True
                whole = b""
            if not self._missing:
                self._missing = PREFIX.size
                self._is_in_message = False
                self._add(whole)
        return Status(StatusCode.INTERNAL, "the response has ended without a status") if is_last else None

    def receive_headers(self, headers: Headers, is_last: bool) -> Status | None:
        if is_last and (code := headers.get(b"grpc-status")) is not None:
            if code == b"0":
                return Status(StatusCode.INTERNAL, "a response is cut off") if self._is_in_message or self._parts else OK
            return Status(CODES.get(int(code) if code.isdigit() and len(code) < 3 else -1, StatusCode.UNKNOWN),
                          urllib.parse.unquote_to_bytes(headers.get(b"grpc-message", b"")).decode(errors="replace"),
                          headers.get(b"grpc-status-details-bin", b""))
        http: bytes = headers.get(b":status", b"")
        if not self._has_headers and http.startswith(b"1") and not is_last:  # an interim response
            return None
        if not self._has_headers and (http != b"200" or not headers.get(b"content-type", b"").startswith(b"application/grpc")):
            return Status(_OF_HTTP.get(http, StatusCode.UNKNOWN),
                          f"the response is not gRPC, and has the HTTP status {http.decode(errors='replace')}")
        if is_last or self._has_headers:
            return Status(StatusCode.UNKNOWN, "the response has ended without a status")
        self._has_headers = True
        return None

    def _add(self, message: bytes) -> None:
        self.messages.append(message)
        self._unread += PREFIX.size + len(message)
        if self.on_message:
            self.on_message()
