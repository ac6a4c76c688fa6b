"""Requests that share an HTTP connection, and what ends it.

    connections.py [name of a check...]
"""

# ci:

import concurrent.futures
import contextlib
import gzip
import json
import socket
import sys
import time

from harness import checks, servers
from harness.checks import HANG, equal, true
from harness.clients import web

check = checks.Checks()
RECORD = b'{"value": "x"}'
MALFORMED = b"GET / HTTP/1.1\r\nno colon\r\n\r\n"


def request(method, path, body=b"", *headers, version="1.1"):
    lines = [f"{method} {path} HTTP/{version}", "host: localhost", *headers] + [f"content-length: {len(body)}"] * bool(body)
    return "\r\n".join(lines).encode() + b"\r\n\r\n" + body


APPEND = request("POST", "/v1/records/default", RECORD)
LIVE = request("GET", "/livez")


class Connection(contextlib.AbstractContextManager):
    def __init__(self, server, *requests, subject="root"):
        self.socket = socket.create_connection(("127.0.0.1", web.port(server)), HANG)
        if "off" not in server.flags:
            self.socket = web.context(server.workspace.certificate(subject)).wrap_socket(self.socket, server_hostname="localhost")
        self.input = self.socket.makefile("rb")
        self.socket.sendall(b"".join(requests))

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def end_output(self):
        socket.socket.shutdown(self.socket, socket.SHUT_WR)  # that of a TLS socket would stop decrypting

    def next(self, has_body=True):
        """The status of the next response; None if the server has closed the connection."""
        line = self.input.readline()
        if not line:
            return None
        true(line.startswith(b"HTTP/1."), f"{line[:80]} is a status line")
        self.headers = dict(each.decode().rstrip().split(": ", 1) for each in iter(self.input.readline, b"\r\n"))
        self.body = self.input.read(int(self.headers.get("content-length", 0)) if has_body else 0)
        return int(line.split()[1])

    def rest(self):
        return list(iter(self.next, None))


def each_server(workspace):
    """One with TLS, then one without."""
    rules = workspace.path / "rules.csv"
    rules.write_text("p, anonymous, *, produce\np, anonymous, *, consume\n")
    for flags in [], ["--http-tls", "off", "--acl-policy", str(rules)]:
        server = workspace.server("--listen-http", "127.0.0.1:0", *flags, data=f"data-{time.monotonic_ns()}").start()
        try:
            yield server
        finally:
            server.kill()


def next_offset(server):
    with Connection(server, APPEND) as connection:
        equal(connection.next(), 200)
        return json.loads(connection.body)["offset"]


@check
def malformed_bytes_are_refused_after_the_earlier_requests_and_end_the_later_ones(workspace):
    broken_chunk = request("POST", "/v1/records/default", b"", "transfer-encoding: chunked") + b"e\r\n" + RECORD + b"\r\nzz\r\n"
    for server in each_server(workspace):
        for first in [APPEND, APPEND], [LIVE, APPEND], [APPEND, LIVE], [LIVE, LIVE]:
            for bad in MALFORMED, broken_chunk, request("GET", "/", version="2.0"):
                with Connection(server, *first, bad, APPEND) as connection:
                    equal(connection.rest(), [200, 200, 400], f"statuses for {first} and {bad}")
        equal(next_offset(server), 12)


@check
def a_client_that_has_ended_its_output_gets_all_its_responses(workspace):
    for server in each_server(workspace):
        for count in 1, 2, 50:
            for unfinished in b"", APPEND[:20], APPEND[:-1]:
                with Connection(server, (APPEND + LIVE) * count, unfinished) as connection:
                    connection.end_output()
                    equal(connection.rest(), [200] * 2 * count + [400] * bool(unfinished), f"statuses before {unfinished}")
        equal(next_offset(server), 3 * 53)


@check
def nothing_is_done_after_the_last_request(workspace):
    for server in each_server(workspace):
        for last in (request("GET", "/livez", b"", "connection: close"), request("GET", "/livez", version="1.0"),
                     request("GET", "/livez", b"", "connection: upgrade", "upgrade: h2c")):
            for first in LIVE, APPEND:
                with Connection(server, first, last, APPEND) as connection:
                    equal(connection.rest(), [200, 200], f"statuses for {last}")
        equal(next_offset(server), 3)


@check
def a_client_of_http_1_0_learns_whether_its_connection_stays(workspace):
    """`ab -k` asks for that. Without the header, it waits for the end of the connection."""
    for server in each_server(workspace):
        with Connection(server, request("GET", "/livez", b"", "connection: keep-alive", version="1.0") * 2) as connection:
            equal([(connection.next(), connection.headers.get("connection")) for _ in range(2)], [(200, "keep-alive")] * 2)


@check
def responses_to_head_and_interim_ones_keep_their_places(workspace):
    asking = request("POST", "/v1/records/default", RECORD, "expect: 100-continue")
    heads = request("HEAD", "/livez"), request("HEAD", "/nothing")
    for server in each_server(workspace):
        with Connection(server, APPEND, *heads, asking[:-len(RECORD)]) as connection:
            equal([connection.next(), connection.next(has_body=False), connection.next(has_body=False), connection.next()],
                  [200, 200, 404, 100])
            connection.socket.sendall(RECORD + request("GET", "/v1/stream/default?offset=-1&live=sse"))
            equal((connection.next(), connection.next(), connection.headers["content-type"]), (200, 200, "text/event-stream"))


@check
def a_slow_reader_gets_each_response_whole(workspace):
    """Small responses go straight to the socket until it is full, and large ones through the pipeline."""
    sizes = [9_000] * 30 + [300_000]
    for server in each_server(workspace):
        appends = [request("POST", "/v1/records/default", json.dumps({"value": "x" * size}).encode()) for size in sizes]
        with Connection(server, *appends) as connection, concurrent.futures.ThreadPoolExecutor() as pool:
            equal([connection.next() for _ in sizes], [200] * len(sizes))
            offsets = list(range(30)) * 20 + list(range(len(sizes))) * 10
            connection.socket.sendall(b"".join(request("GET", f"/?offset={offset}") for offset in offsets))
            time.sleep(0.5)
            equal(pool.submit(next_offset, server).result(), len(sizes), "the offset of another client")
            for offset in offsets:
                equal((connection.next(), json.loads(connection.body)["record"]["offset"]), (200, offset))


@check
def a_short_body_is_not_decompressed_for_a_caller_without_rights(workspace):
    """It would become a thousand times as large."""
    body = gzip.compress(bytes(4_000_000))[:-1]
    true(len(body) <= 4_096, "the body is short")
    with contextlib.closing(each_server(workspace)) as started:
        server = next(started)
        for path in "/v1/records/default", "/v1/queues/jobs/work":
            for sent in request("POST", path, RECORD), request("POST", path, body, "content-encoding: gzip"):
                with Connection(server, sent, subject="nobody") as connection:
                    equal(connection.next(), 403, f"the status with {connection.body}")


@check
def a_stopping_server_answers_each_request_that_it_has_written(workspace):
    for server in each_server(workspace):
        with Connection(server, APPEND * 500) as connection:
            equal(connection.next(), 200)
            equal(server.terminate(), 0, "exit code")
            written = 1 + connection.rest().count(200)
        equal(next_offset(server.start()), written)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace, only=sys.argv[1:]))
