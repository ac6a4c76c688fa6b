"""The client's side of HTTP/2 (RFC 9113), with gRPC's messages in its streams. It does no I/O."""

from __future__ import annotations

import re
import struct
from collections import deque
from collections.abc import Callable
from typing import cast

import hpack

from .streams import CANCEL, MIN_INCREMENT, PREFIX, REFUSED, WINDOW, Headers, Status, Stream, status_of_reset

_DATA, _HEADERS, _PRIORITY, _RST_STREAM, _SETTINGS, _PUSH_PROMISE, _PING, _GOAWAY, _WINDOW_UPDATE, _CONTINUATION = range(10)
_END_STREAM, _ACK, _END_HEADERS, _PADDED, _HAS_PRIORITY = 0x1, 0x1, 0x4, 0x8, 0x20
_ENABLE_PUSH, _MAX_CONCURRENT_STREAMS, _INITIAL_WINDOW_SIZE, _MAX_FRAME_SIZE, _MAX_HEADER_LIST_SIZE = range(2, 7)
_PROTOCOL_ERROR, _FLOW_CONTROL_ERROR, _FRAME_SIZE_ERROR, _COMPRESSION_ERROR, _ENHANCE_YOUR_CALM = 1, 3, 6, 9, 11
_FIXED_SIZES: dict[int, int] = {_PRIORITY: 5, _RST_STREAM: 4, _PING: 8, _WINDOW_UPDATE: 4}
_HEAD: struct.Struct = struct.Struct(">IBI")  # length and type, flags, stream
_LARGEST: int = 2**31 - 1  # window or stream id
_DEFAULT_WINDOW: int = 65_535
_DEFAULT_FRAME: int = 16 << 10  # bytes, as are the next three
_MAX_FRAME: int = 64 << 10
_MAX_HEADERS: int = 256 << 10
_MAX_TURN: int = 256 << 10  # of one stream in one `output`
_MAX_QUEUED: int = 100_000  # parts of frames, for a server that asks for acknowledgements and does not read them
_MAX_CACHED: int = 64  # header blocks


class ProtocolError(Exception):
    """Ends a connection. `code` is for GOAWAY."""

    def __init__(self, text: str, code: int = _PROTOCOL_ERROR) -> None:
        super().__init__(text)
        self.code: int = code


class Session:
    """One connection: `receive` takes the server's bytes, and `output` returns those for it."""

    def __init__(self, authority: str) -> None:
        self.streams: dict[int, Stream] = {}
        self.is_ready: bool = False  # the server's settings have arrived
        self.is_retired: bool = False  # it takes no new streams
        self._authority: str = authority
        self._next_id: int = 1
        self._max_streams: int = _LARGEST  # this and the next three are the server's limits
        self._max_frame: int = _DEFAULT_FRAME
        self._stream_window: int = _DEFAULT_WINDOW
        self._window: int = _DEFAULT_WINDOW
        self._received: int = 0  # bytes of DATA since the last WINDOW_UPDATE
        self._partial_frame: bytes = b""
        self._partial_block: tuple[int, int, bytearray] | None = None  # stream, flags and fragments, until END_HEADERS
        self._decoder: hpack.Decoder = hpack.Decoder(_MAX_HEADERS)
        self._decoded: dict[bytes, Headers] = {}  # valid until the decoder's table changes
        self._encoded: dict[object, bytes] = {}
        self._sending: dict[int, Stream] = {}
        self._frames: list[bytes | memoryview] = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"]
        self._queue(_SETTINGS, 0, 0, struct.pack(">HIHIHIHI", _ENABLE_PUSH, 0, _INITIAL_WINDOW_SIZE, WINDOW,
                                                 _MAX_FRAME_SIZE, _MAX_FRAME, _MAX_HEADER_LIST_SIZE, _MAX_HEADERS))
        # The streams' windows bound the memory. This one must not let an unread stream hold up the others.
        self._queue(_WINDOW_UPDATE, 0, 0, struct.pack(">I", _LARGEST - _DEFAULT_WINDOW))

    @property
    def has_room(self) -> bool:
        return self.is_ready and not self.is_retired and len(self.streams) < self._max_streams

    @property
    def has_output(self) -> bool:
        return bool(self._frames or self._sending)

    def request_headers(self, path: str, metadata: tuple[tuple[str, str], ...], timeout: float | None = None) -> bytes:
        """A header block. It uses no dynamic table, so it is the same each time."""
        if (block := self._encoded.get((path, metadata))) is None:
            fields: list[tuple[str, str]] = [
                (":method", "POST"), (":scheme", "https"), (":path", path), (":authority", self._authority),
                ("content-type", "application/grpc"), ("te", "trailers"), ("user-agent", "distlog-python"), *metadata]
            for name, value in metadata:
                if not re.fullmatch(r"[ -~]*", value):
                    raise ValueError(f"the header `{name}` has several lines, or characters that are not ASCII")
            if len(self._encoded) >= _MAX_CACHED:
                self._encoded.clear()
            block = hpack.Encoder().encode([(name, value.strip(), True) for name, value in fields], huffman=False)
            self._encoded[path, metadata] = block
        if timeout is None or timeout >= 99_999_999:  # the header has at most 8 digits
            return block
        text: bytes = b"%dm" % (timeout * 1000 + 1) if timeout < 99_999 else b"%dS" % timeout
        return b"%b\x00\x0cgrpc-timeout%c%b" % (block, len(text), text)

    def open(self, block: bytes, on_change: Callable[[], None]) -> Stream:
        """Starts a call. `on_change` is called after each of its messages, and at its end."""
        stream: Stream = Stream(self._next_id, self._stream_window, on_change)
        if self.is_retired:
            stream.status = REFUSED
            return stream
        if stream.id == 1:  # a table size of 0, so no later setting of the server needs an answer (RFC 7541 section 4.2)
            block = b"\x20" + block
        self.streams[stream.id] = stream
        self._next_id += 2
        self.is_retired = self._next_id > _LARGEST
        kind: int = _HEADERS
        while len(block) > self._max_frame:
            self._queue(kind, 0, stream.id, block[:self._max_frame])
            block = block[self._max_frame:]
            kind = _CONTINUATION
        self._queue(kind, _END_HEADERS, stream.id, block)
        return stream

    def send(self, stream: Stream, message: bytes | None, is_last: bool) -> None:
        """Without a message, it only ends the requests."""
        if stream.status:
            return
        stream.has_last = is_last
        head: bytes = b"" if message is None else PREFIX.pack(0, len(message))
        size: int = len(head) + len(message or b"")
        if size <= min(stream.window, self._window, _DEFAULT_FRAME) and not stream.unsent:
            self._queue(_DATA, _END_STREAM * is_last, stream.id, head + (message or b""))
            stream.window -= size
            self._window -= size
        else:
            stream.unsent += memoryview(head), memoryview(message or b"")
            self._sending[stream.id] = stream

    def take(self, stream: Stream) -> bytes:
        """The stream's oldest message. That makes room for more."""
        message: bytes = stream.take()
        self._reopen_window(stream)
        return message

    def end(self, stream: Stream, status: Status, resets: bool = True) -> None:
        if self.streams.pop(stream.id, None):
            self._sending.pop(stream.id, None)
            if resets:
                self._queue(_RST_STREAM, 0, stream.id, struct.pack(">I", CANCEL))
            stream.end(status)

    def close(self, status: Status, code: int = 0) -> None:
        """Ends all calls. The only output left is GOAWAY."""
        self.is_retired = True
        for stream in list(self.streams.values()):
            self.end(stream, status, resets=False)
        self._frames = []
        self._queue(_GOAWAY, 0, 0, struct.pack(">II", 0, code))

    def output(self) -> bytes:
        """The next bytes to send; empty if flow control allows none."""
        for stream in list(self._sending.values()) if self._sending else ():
            self._queue_data(stream)
        data: bytes = b"".join(self._frames)
        self._frames = []
        return data

    def _queue(self, kind: int, flags: int, stream_id: int, payload: bytes | memoryview) -> None:
        self._frames += _HEAD.pack(len(payload) << 8 | kind, flags, stream_id), payload

    def _queue_data(self, stream: Stream) -> None:
        unsent: deque[memoryview] = stream.unsent
        room: int = max(min(stream.window, self._window, _MAX_TURN), 0)
        while unsent and (room or not unsent[0]):
            part: memoryview = unsent.popleft()
            if len(part) > (size := min(len(part), room, self._max_frame)):
                unsent.appendleft(part[size:])
            if size or not unsent:
                self._queue(_DATA, _END_STREAM * (stream.has_last and not unsent), stream.id, part[:size])
            room -= size
            stream.window -= size
            self._window -= size
        if not unsent:
            self._sending.pop(stream.id, None)

    def _reopen_window(self, stream: Stream) -> None:
        if increment := stream.window_increment():
            self._queue(_WINDOW_UPDATE, 0, stream.id, struct.pack(">I", increment))

    def receive(self, *chunks: bytes) -> None:
        """Takes any part of the server's bytes. After a ProtocolError, the session must be closed."""
        data: memoryview = memoryview(b"".join((self._partial_frame, *chunks) if self._partial_frame else chunks))
        start: int = 0
        size: int = len(data)
        while size - start >= 9:
            word, flags, stream_id = _HEAD.unpack_from(data, start)
            if word >> 8 > _MAX_FRAME:
                raise ProtocolError(f"a frame has {word >> 8} bytes, more than {_MAX_FRAME}", _FRAME_SIZE_ERROR)
            if (end := start + 9 + (word >> 8)) > size:
                break
            kind: int = word & 0xFF
            stream: Stream | None = self.streams.get(stream_id) if self.is_ready and not self._partial_block else None
            if stream and kind == _DATA:
                self._receive_data(stream, flags, data[start + 9:end])
            elif stream and kind == _HEADERS and flags & ~_END_STREAM == _END_HEADERS:  # whole, without padding or priority
                self._receive_block(stream, flags, data[start + 9:end].tobytes())
            else:
                self._receive_frame(kind, flags, stream_id & _LARGEST, data[start + 9:end])
            start = end
        self._partial_frame = bytes(data[start:]) if start < size else b""
        if len(self._frames) > _MAX_QUEUED:
            raise ProtocolError("the server does not read the answers to its frames", _ENHANCE_YOUR_CALM)

    def _receive_frame(self, kind: int, flags: int, stream_id: int, payload: memoryview) -> None:
        if not self.is_ready and (kind != _SETTINGS or flags & _ACK):
            raise ProtocolError("the first frame is not SETTINGS")
        if self._partial_block or kind == _CONTINUATION:
            if not (self._partial_block and kind == _CONTINUATION and stream_id == self._partial_block[0]):
                raise ProtocolError("a header block is interrupted, or has not begun")
            return self._receive_fragment(*self._partial_block, payload, flags)
        if kind in _FIXED_SIZES and len(payload) != _FIXED_SIZES[kind]:
            raise ProtocolError(f"a frame of type {kind} has {len(payload)} bytes", _FRAME_SIZE_ERROR)
        if kind > _CONTINUATION or kind == _PRIORITY and stream_id:
            return
        if not stream_id:
            return self._receive_control(kind, flags, payload)
        if kind not in (_DATA, _HEADERS, _RST_STREAM, _WINDOW_UPDATE) or stream_id >= self._next_id or not stream_id & 1:
            raise ProtocolError(f"a frame of type {kind} is not allowed on stream {stream_id}")
        stream: Stream | None = self.streams.get(stream_id)
        if kind == _DATA:
            self._receive_data(stream, flags, payload)
        elif kind == _HEADERS:
            fragment: memoryview = _content(payload, flags, 5 if flags & _HAS_PRIORITY else 0)
            self._receive_fragment(stream_id, flags, bytearray(), fragment, flags)
        elif stream and kind == _RST_STREAM:
            self.end(stream, status_of_reset(int.from_bytes(payload, "big")), resets=False)
        elif stream:
            stream.window = _widened(stream.window, payload)

    def _receive_control(self, kind: int, flags: int, payload: memoryview) -> None:
        if kind == _WINDOW_UPDATE:
            self._window = _widened(self._window, payload)
        elif kind == _PING:
            if not flags & _ACK:
                self._queue(_PING, _ACK, 0, bytes(payload))
        elif kind not in (_SETTINGS, _GOAWAY):
            raise ProtocolError(f"a frame of type {kind} has no stream")
        elif len(payload) < 8 if kind == _GOAWAY else len(payload) % 6 or flags & _ACK and payload:
            raise ProtocolError(f"a frame of type {kind} has {len(payload)} bytes", _FRAME_SIZE_ERROR)
        elif kind == _GOAWAY:
            self.is_retired = True
            last: int = int.from_bytes(payload[:4], "big") & _LARGEST
            for stream in [stream for stream in self.streams.values() if stream.id > last]:
                self.end(stream, REFUSED, resets=False)
        elif not flags & _ACK:
            for name, value in struct.iter_unpack(">HI", payload):
                self._apply_setting(name, value)
            self._queue(_SETTINGS, _ACK, 0, b"")
            self.is_ready = True

    def _apply_setting(self, name: int, value: int) -> None:
        if name == _ENABLE_PUSH and value or name == _MAX_FRAME_SIZE and not 1 << 14 <= value < 1 << 24:
            raise ProtocolError(f"setting {name} is {value}")
        if name == _MAX_FRAME_SIZE:
            self._max_frame = value
        elif name == _MAX_CONCURRENT_STREAMS:
            self._max_streams = value
        elif name == _INITIAL_WINDOW_SIZE:
            for stream in self.streams.values():
                stream.window += value - self._stream_window
            self._stream_window = value
            if max([value, *(stream.window for stream in self.streams.values())]) > _LARGEST:
                raise ProtocolError(f"an initial window of {value} bytes is too large", _FLOW_CONTROL_ERROR)

    def _receive_data(self, stream: Stream | None, flags: int, payload: memoryview) -> None:
        size: int = len(payload)
        self._received += size
        if self._received > _LARGEST // 2:
            self._queue(_WINDOW_UPDATE, 0, 0, struct.pack(">I", self._received))
            self._received = 0
        content: memoryview = _content(payload, flags, 0) if flags & _PADDED else payload
        if stream:
            stream.received += size
            if stream.received > WINDOW:
                raise ProtocolError(f"stream {stream.id} has exceeded its window", _FLOW_CONTROL_ERROR)
            if status := stream.receive_data(content, bool(flags & _END_STREAM)):
                self.end(stream, status)
            elif stream.received >= MIN_INCREMENT:
                self._reopen_window(stream)

    def _receive_fragment(self, stream_id: int, first_flags: int, block: bytearray, fragment: memoryview, flags: int) -> None:
        block += fragment
        if len(block) > _MAX_HEADERS:
            raise ProtocolError(f"a header block has more than {_MAX_HEADERS} bytes", _ENHANCE_YOUR_CALM)
        self._partial_block = None if flags & _END_HEADERS else (stream_id, first_flags, block)
        if flags & _END_HEADERS:
            self._receive_block(self.streams.get(stream_id), first_flags, bytes(block))

    def _receive_block(self, stream: Stream | None, flags: int, block: bytes) -> None:
        headers: Headers = self._decoded.get(block) or self._decode(block)  # also without a stream: it may change the table
        is_last: bool = flags & _END_STREAM != 0
        if stream and (status := stream.receive_headers(headers, is_last)):
            self.end(stream, status, resets=not (is_last and stream.has_last and not stream.unsent))

    def _decode(self, block: bytes) -> Headers:
        """Keeps the result: decoding costs more than all the rest of a small call, and most responses have the same blocks."""
        table: hpack.table.HeaderTable = self._decoder.header_table
        size: int = table.maxsize
        entries: list[object] = list(table.dynamic_entries)
        try:
            headers: Headers = dict(cast("list[tuple[bytes, bytes]]", self._decoder.decode(block, raw=True)))
        except (hpack.HPACKError, ValueError) as error:
            raise ProtocolError(f"a header block is malformed: {error}", _COMPRESSION_ERROR) from None
        if size != table.maxsize or entries != list(table.dynamic_entries) or len(self._decoded) >= _MAX_CACHED:
            self._decoded.clear()
        else:
            self._decoded[block] = headers
        return headers


def _content(payload: memoryview, flags: int, skipped: int) -> memoryview:
    """A payload without its padding, and without so many bytes at its start."""
    end: int = len(payload)
    if flags & _PADDED:
        skipped += 1
        end -= payload[0] if payload else 0
    if skipped > end:
        raise ProtocolError("a frame is shorter than its padding")
    return payload[skipped:end]


def _widened(window: int, update: memoryview) -> int:
    increment: int = int.from_bytes(update, "big") & _LARGEST
    if not increment or window + increment > _LARGEST:
        code: int = _FLOW_CONTROL_ERROR if increment else _PROTOCOL_ERROR
        raise ProtocolError(f"a window of {window} bytes grows by {increment}", code)
    return window + increment
