"""An HTTPS proxy on loopback between one HTTP worker and its servers, which loses responses and sees the records."""

import collections
import contextlib
import http.client
import http.server
import json
import random
import select
import ssl
import threading
from collections.abc import Callable

from harness import checks
from harness.clients import web
from harness.kafka import kafkas


class WorkProxy(http.server.ThreadingHTTPServer):
    """`urls` has one for each server. A dead server closes the worker's connection, and a frozen one leaves it waiting."""

    def __init__(self, cluster: kafkas.Cluster, seed: int, on_records: Callable[[list[dict]], None]) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        own, tls = cluster.credentials("node1"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(own.certificate, own.key)
        self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.nodes, self.tls, self.chance, self.on_records = cluster.nodes, cluster.tls(None), random.Random(seed), on_records
        self.urls: list[str] = [f"https://127.0.0.1:{self.server_port}/{(seed + turn) % len(self.nodes)}"
                                for turn in range(len(self.nodes))]
        self.added: dict[str, object] = {}  # members that each request gets
        self.body_limit: int | None = None  # bytes; a larger request gets 413
        self.loss: float = 0  # share of the responses
        self.counts: collections.Counter[str] = collections.Counter()
        threading.Thread(target=self.serve_forever, daemon=True).start()


class _Handler(http.server.BaseHTTPRequestHandler):
    server: WorkProxy
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def handle(self) -> None:
        with contextlib.suppress(OSError, http.client.HTTPException):
            super().handle()

    def _forward(self, port: int, path: str, request: dict) -> web.Answer:
        """Closes the server's connection when the worker closes its own."""
        upstream = http.client.HTTPSConnection("127.0.0.1", port, context=self.server.tls, timeout=checks.HANG)
        with contextlib.closing(upstream):
            headers = {name: self.headers[name] for name in ("authorization", "content-type")}
            upstream.request("POST", path, json.dumps(request), headers)
            if self.connection in select.select([self.connection, upstream.sock], [], [])[0]:
                raise ConnectionAbortedError
            return web.Answer(upstream.getresponse())

    def do_POST(self) -> None:
        proxy, (_, number, path) = self.server, self.path.split("/", 2)
        request = json.loads(self.rfile.read(int(self.headers["content-length"]))) | proxy.added
        if proxy.body_limit and int(self.headers["content-length"]) > proxy.body_limit:
            proxy.counts["large requests"] += 1
            self.send_response_only(413)
            self.send_header("content-length", "0")
            self.end_headers()
            return
        answer = self._forward(proxy.nodes[int(number)].http_port, f"/{path}", request)
        self.send_response_only(answer.status)
        self.send_header("content-length", str(len(answer.body)))
        if answer.status == 200:
            batch = answer.json()
            accepted = len(request.get("results") or []) - len(batch["notAccepted"])
            proxy.counts["accepted results"] += accepted
            if proxy.chance.random() < proxy.loss:
                proxy.counts["lost responses to commits"] += accepted > 0
                if proxy.chance.random() < 0.5:
                    self.end_headers()
                    self.wfile.write(answer.body[:len(answer.body) // 2])
                raise ConnectionAbortedError
            proxy.counts["ended leases"] += not batch["receipt"]
            proxy.on_records(batch["records"])
        self.end_headers()
        self.wfile.write(answer.body)
