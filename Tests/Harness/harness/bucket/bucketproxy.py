"""An HTTP proxy in front of a `buckets.Store`, which records requests and injects faults."""

import contextlib
import dataclasses
import http.client
import http.server
import math
import socket
import ssl
import threading
import time
import urllib.parse


@dataclasses.dataclass
class Request:
    method: str  # GET, PUT, DELETE or LIST
    name: str  # relative to the prefix; for LIST, what the names begin with
    target: str
    headers: dict
    size: int  # of the object's bytes, in either direction
    status: int = 0


def exchange(connection, method, target, body, headers):
    """Returns the status, the headers and the body of the response."""
    # A store may answer, and close the connection, before it has read the body.
    with contextlib.suppress(BrokenPipeError, ConnectionResetError):
        connection.request(method, target, body or None, headers)
    answer = connection.getresponse()
    return answer.status, {name.lower(): value for name, value in answer.getheaders()}, answer.read()


class Proxy:
    """Has one fault at a time, until `heal` or the end of a `with`. Each takes the options of `inject`."""

    def __init__(self, store, path, host):
        self.store, self.path = store, path
        self.requests = []
        self.connections = self.hanging = self.faults = 0
        self.broken_handshakes = 0  # so many of the next connections are closed after their first bytes
        self._lock, self._healed, self._fault, self._left = threading.Lock(), threading.Event(), None, 0
        self._listener = socket.create_server((host, 0))
        self.port = self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self):
        self.down()
        with contextlib.suppress(OSError), self._listener:
            self._listener.shutdown(socket.SHUT_RDWR)

    def count(self, *methods):
        return sum(not methods or request.method in methods for request in self.requests)

    def bytes(self, *methods):
        return sum(request.size for request in self.requests if not methods or request.method in methods)

    def heal(self):
        self.inject(None, times=0)

    def inject(self, fault, only=None, times=math.inf):
        """`fault(request, forward)` returns a response as `forward()` does, or None to close the connection.
        It gets the first `times` requests for which `only(request)` holds."""
        with self._lock:
            self._healed.set()
            self._healed, self._fault, self._only, self._left = threading.Event(), fault, only, times
        ending = contextlib.ExitStack()
        ending.callback(self.heal)
        return ending

    def down(self, **options):
        return self.inject(lambda *_: None, **options)

    def lose_answers(self, **options):
        return self.inject(lambda _, forward: forward() and None, **options)

    def delay(self, seconds, **options):
        return self.inject(lambda _, forward: time.sleep(seconds) or forward(), **options)

    def refuse(self, status, code, headers=None, **options):
        return self.inject(lambda *_: (status, headers or {}, f"<Error><Code>{code}</Code></Error>".encode()), **options)

    def hang(self, **options):
        """Holds requests. They reach the store when the fault ends, even if their sender is gone."""
        def hold(_, forward):
            with self._lock:
                self.hanging += 1
                healed = self._healed if self._fault is hold else None
            if healed:
                healed.wait()
            with self._lock:
                self.hanging -= 1
            return forward()
        return self.inject(hold, **options)

    def damage(self, only=None, **options):
        """Flips a bit in every 512 bytes that are read of an object."""
        def flip(_, forward):
            status, headers, body = forward()
            body = bytearray(body)
            for place in range(min(256, len(body) // 2), len(body) if status < 300 else 0, 512):
                body[place] ^= 1
            return status, headers, body
        return self.inject(flip, lambda request: request.method == "GET" and (not only or only(request)), **options)

    def answer(self, request, forward):
        self.requests.append(request)
        with self._lock:
            fault = self._fault if self._left > 0 and (not self._only or self._only(request)) else None
            self._left -= bool(fault)
            self.faults += bool(fault)
        return fault(request, forward) if fault else forward()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                accepted = self._listener.accept()
                self.connections += 1
                threading.Thread(target=self._serve, args=accepted, daemon=True).start()

    def _serve(self, connection, address):
        if self.broken_handshakes:
            self.broken_handshakes -= 1
            with connection:
                connection.recv(1 << 16)
            return
        tls = self.store.server_tls
        with contextlib.suppress(OSError, http.client.HTTPException), \
                tls.wrap_socket(connection, server_side=True) if tls else connection as stream:
            _Handler(stream, address, self)


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with contextlib.closing(self.server.store.connect()) as self.behind:
            super().handle()

    def _request(self):
        path, _, query = self.path.partition("?")
        name = urllib.parse.unquote(path)
        if query:
            name += "/" + dict(urllib.parse.parse_qsl(query)).get("prefix", "")
        headers = {key.lower(): value for key, value in self.headers.items() if key.lower() != "expect"}
        return Request("LIST" if query else self.command, name.removeprefix(self.server.path), self.path, headers,
                       int(headers.get("content-length", 0)))

    def _pass(self):
        request = self._request()
        body = self.rfile.read(request.size)

        def forward(without=None, query=""):
            """A request that lacks a header, or has a longer query, is signed again."""
            if not (without or query):
                with contextlib.suppress(ConnectionError, ssl.SSLError):
                    return exchange(self.behind, self.command, self.path, body, request.headers)
                self.behind.close()  # MinIO closes idle connections, and some after an error
                return exchange(self.behind, self.command, self.path, body, request.headers)
            headers = {name: value for name, value in request.headers.items() if name not in (without, "authorization")}
            return self.server.store.ask(self.command, self.path + query, body, headers)
        if len(body) < request.size or not (response := self.server.answer(request, forward)):
            self.close_connection = True
            return
        request.status, headers, content = response
        if request.method == "GET" and request.status < 300:
            request.size = len(content)
        self.send_response_only(request.status)
        for name, value in {**headers, "content-length": len(content)}.items():
            if name not in ("transfer-encoding", "connection"):
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_POST = do_DELETE = _pass
