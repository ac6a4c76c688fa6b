"""An HTTP proxy such as companies have. It leads only to ports of 127.0.0.1."""

import contextlib
import select
import socket
import socketserver
import threading
import urllib.parse


class ForwardProxy(socketserver.ThreadingTCPServer):
    """Use it with `with`. With `tls`, a server's context, it is an https:// proxy."""

    daemon_threads = True

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.tls, self.url = tls, f"http{'s' if tls else ''}://127.0.0.1:{self.server_address[1]}"
        self.refusals = []  # the statuses with which it answers the next requests
        self.requests = []  # the method and the port of each connection's first
        self.heads = []  # those requests, as text

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class _Handler(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError):
            if self.server.tls:
                self.request = self.server.tls.wrap_socket(self.request, server_side=True)
            with self.request:
                self._pass()

    def _pass(self):
        head = b""
        while b"\r\n\r\n" not in head:
            if not (more := self.request.recv(1 << 16)):
                return
            head += more
        method, target = (word.decode() for word in head.split()[:2])
        port = urllib.parse.urlsplit(f"//{target}" if method == "CONNECT" else target).port
        self.server.requests.append((method, port))
        self.server.heads.append(head.partition(b"\r\n\r\n")[0].decode(errors="replace"))
        if self.server.refusals:
            status = self.server.refusals.pop(0)
            self.request.sendall(b"HTTP/1.1 %d No\r\ncontent-length: 0\r\nconnection: close\r\n\r\n" % status)
            # Closing with an unread body would reset the connection.
            while self.request.recv(1 << 16):
                pass
            return
        with socket.create_connection(("127.0.0.1", port)) as behind:
            if method == "CONNECT":
                self.request.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            else:
                behind.sendall(head)
            other = {self.request: behind, behind: self.request}
            while data := (ready := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                other[ready].sendall(data)
