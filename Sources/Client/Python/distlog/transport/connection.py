"""One socket to a server, with TLS and HTTP/2 on it."""

from __future__ import annotations

import os
import re
import socket
import ssl
import time
from collections.abc import Callable
from contextlib import suppress

from ..codes import StatusCode
from ..concurrency import forks
from ..concurrency.runtime import Poller
from . import names
from .http2 import ProtocolError, Session
from .routes import Address, Route
from .streams import Status

_READ_SIZE: int = 256 << 10  # bytes, as are the next two
_TLS_RECORD: int = 16 << 10
_MAX_PROXY_ANSWER: int = 64 << 10
_MAX_PENDING_READS: int = 64
_FRESH: float = 0.001  # seconds after a read in which nothing counts as pending
# Servers ping a connection that has been silent for 60 s, and close it if nobody is there to answer.
_MAX_IDLE: float = 45


class _WrongName(ProtocolError):
    """The server's certificate is for other names."""


class Connection:
    """It never waits, and has no thread or task: its poller calls it. Each use of `session` is inside `with connection`.

    A signal handler may raise an exception or call the client at any point of such a use. Bytes may be lost then, so the
    connection closes. `on_change` is called when it has become ready, and when it has closed.
    """

    def __init__(self, poller: Poller, route: Route, address: Address, context: ssl.SSLContext,
                 on_change: Callable[[Connection], None]) -> None:
        self.session: Session = Session(route.authority)
        self.context: ssl.SSLContext = context
        self.problem: str = ""  # why it has closed
        self.is_connected: bool = False  # by TCP
        self.began: float = time.monotonic()
        self.read_at: float = self.began
        self._written_at: float = self.began
        self._poller: Poller = poller
        self._route: Route = route
        self._on_change: Callable[[Connection], None] = on_change
        # TLS in memory takes one system call for many records, and closing a socket then writes nothing.
        self._incoming: ssl.MemoryBIO = ssl.MemoryBIO()
        self._outgoing: ssl.MemoryBIO = ssl.MemoryBIO()
        self._tls: ssl.SSLObject = context.wrap_bio(self._incoming, self._outgoing, server_hostname=route.name)
        self._is_secure: bool = False
        self._proxy_answer: bytes | None = b"" if route.tunnel else None  # None once there is a way to the server
        self._buffer: memoryview = memoryview(bytearray(_READ_SIZE))
        self._unsent: memoryview = memoryview(route.tunnel)
        self._awaits_room: bool = True  # the poller also calls when the socket is writable
        self._is_in_use: bool = False
        self._socket: socket.socket = forks.own(socket.socket(address[0]))
        try:
            self._socket.setblocking(False)
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with suppress(BlockingIOError):
                self._socket.connect(address[1])
        except BaseException:
            self._socket.close()
            raise
        poller.watch(self._socket, self._on_ready, writes=True)

    def __enter__(self) -> Session:
        if self._is_in_use:
            self.close("a signal has interrupted the connection")
        self._is_in_use = True
        return self.session

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> bool:
        if error is None:
            self._is_in_use = False
            if self.session.is_retired and not self.session.streams:
                self.close("the server takes no more calls on the connection")
            return False
        # An OSError without a number comes from a signal handler.
        if isinstance(error, ProtocolError) or isinstance(error, OSError) and error.errno is not None:
            self._is_in_use = not isinstance(error, ProtocolError)
            self.close(self._explain(error), error.code if isinstance(error, ProtocolError) else 0)
            return True
        self.close("a signal has interrupted the connection")
        return False

    def takes_call(self) -> bool:
        """First reads what has arrived while nobody waited: a call on a connection that has closed would be in doubt."""
        if not self.session.has_room:
            return False
        now: float = time.monotonic()
        if now - self._written_at > _MAX_IDLE:
            self.retire()
        elif now - self.read_at > _FRESH:
            self.poll(_MAX_PENDING_READS)
        else:
            return True
        return self.session.has_room

    def retire(self) -> None:
        """Closes the connection when its calls have ended."""
        with self as session:
            session.is_retired = True

    def close(self, problem: str, code: int = 0) -> None:
        if self.problem:
            return
        self.problem = problem
        try:
            self.session.close(Status(StatusCode.UNAVAILABLE, problem), code)
            if self._is_secure and not (self._is_in_use or self._unsent):
                with suppress(OSError):
                    self._tls.write(self.session.output())
                    self._socket.send(self._outgoing.read())
        finally:
            self._poller.close_socket(self._socket)
            self._on_change(self)

    def flush(self) -> None:
        """Sends the session's output. While other calls are open, it lets them add theirs to the same system call."""
        if len(self.session.streams) <= 1:
            with self:
                self._write()
        else:
            self._poller.defer(self._flush_now)

    def _flush_now(self) -> None:
        with self:
            self._write()

    def _on_ready(self) -> None:
        """A reset comes after the data that has arrived before it. If this may be the last call, it has to read that far."""
        self.poll(1 if self._poller.repeats_errors else _MAX_PENDING_READS)

    def poll(self, max_reads: int = 1) -> None:
        """Reads and writes what it can."""
        was_ready: bool = self.session.is_ready
        with self:
            if not self.problem and (self.is_connected or self._check_connected()):
                while max_reads and self._read():
                    max_reads -= 1
                if self.session.has_output or self._outgoing.pending or self._awaits_room:
                    self._write()
        if self.session.is_ready and not (was_ready or self.problem):
            self._on_change(self)

    def _check_connected(self) -> bool:
        if number := self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
            raise OSError(number, os.strerror(number))
        with suppress(OSError):
            self.is_connected = bool(self._socket.getpeername())
        if self.is_connected and self._proxy_answer is None:
            self._decrypt(b"")
        return self.is_connected

    def _read(self) -> bool:
        try:
            count: int = self._socket.recv_into(self._buffer)
        except BlockingIOError:
            return False
        if not count:
            raise ProtocolError("the connection was closed", 0)
        self.read_at = time.monotonic()
        if self._proxy_answer is None:
            self._decrypt(self._buffer[:count])
            return True
        self._proxy_answer += self._buffer[:count]
        head, end, rest = self._proxy_answer.partition(b"\r\n\r\n")
        if end or len(head) > _MAX_PROXY_ANSWER:
            if not (end and re.match(rb"HTTP/1\.\d 2\d\d", head)):
                raise ProtocolError("the proxy answers " + repr(head.partition(b"\r")[0][:100].decode(errors="replace")))
            self._proxy_answer = None
            self._decrypt(rest)
        return True

    def _decrypt(self, data: bytes | memoryview) -> None:
        self._incoming.write(data)
        chunks: list[bytes] = []
        try:
            if not self._is_secure:
                self._tls.do_handshake()
                if not names.is_for(self._tls.getpeercert(), self._route.name, self._route.is_name_given):
                    raise _WrongName(f'the certificate of {self._route.server} is not for the name "{self._route.name}": '
                                     "check it, or set `server_name`")
                self._is_secure = True
                if self._tls.selected_alpn_protocol() != "h2":
                    raise ProtocolError("it does not speak HTTP/2: is this the port for gRPC?")
            while self._incoming.pending:
                chunks.append(self._tls.read(_TLS_RECORD))
                if not chunks[-1]:
                    raise ProtocolError("the connection was closed", 0)
        except ssl.SSLWantReadError:
            pass
        finally:
            self.session.receive(*chunks)

    def _write(self) -> None:
        while not self.problem:
            if not self._unsent:
                if self._is_secure and self.session.has_output and (data := self.session.output()):
                    self._tls.write(data)
                elif not self._outgoing.pending:
                    return self._watch(False) if self._awaits_room else None
                self._unsent = memoryview(self._outgoing.read())
            try:
                self._unsent = self._unsent[self._socket.send(self._unsent):]
                self._written_at = time.monotonic()
            except (BlockingIOError, ConnectionError):  # the next read has the last responses, and the cause of an error
                return self._watch(True)

    def _watch(self, writes: bool) -> None:
        if writes != self._awaits_room:
            self._awaits_room = writes
            self._poller.watch(self._socket, self._on_ready, writes)

    def _explain(self, error: BaseException) -> str:
        server: str = self._route.server
        if self.session.is_ready or isinstance(error, _WrongName):
            return str(error)
        if isinstance(error, ssl.SSLCertVerificationError):
            return (f"the certificate of {server} is not from the CA that this client trusts: check `ca` or DISTLOG_CA "
                    f"({error.verify_message})")
        if isinstance(error, ssl.SSLError) and re.search("ALERT.*(CERTIFICATE|UNKNOWN_CA|DECRYPT|ACCESS)", str(error)):
            return f"{server} refuses this client's certificate: is it from the CA that the servers trust? ({error.reason})"
        return f"failed to connect to {server}{' through the proxy' if self._route.tunnel else ''}: {error}"
