"""A client of the Durable Streams protocol for tests, which shows each status and header."""

import http.client
import itertools
import json
import threading

from harness import clusters
from harness.checks import equal
from harness.clients import web

TEXT, JSON, BYTES = "text/plain", "application/json", "application/octet-stream"
_numbers = itertools.count()


def must(section, sentence):
    """Names a sentence of the protocol that a check verifies: github.com/durable-streams/durable-streams, PROTOCOL.md at 82f9963."""
    return lambda function: function


def offset(number):
    return f"{number:020}"


def cluster(workspace, *flags, elections=True):
    """Three servers that keep their HTTP ports when they restart. Returns when they have a leader.
    Without `elections`, it stays the leader however long the machine stalls."""
    made = clusters.Cluster(workspace, flags=[*clusters.CALM, *flags])
    for node, port in zip(made.nodes, clusters.free_ports(3)):
        node.flags += ["--listen-http", f"127.0.0.1:{port}"]
    (made.start() if elections else made.start_without_timeouts()).await_followers()
    return made


class Stream:
    """A stream with a new name, on one server. Keyword arguments are headers: `stream_closed` is Stream-Closed."""

    def __init__(self, server, kind=TEXT, name=None, who="root"):
        self.server, self.kind, self.name = server, kind, name or f"stream{next(_numbers)}"
        self.port = web.port(server)
        self.tls = who and web.context(server.workspace.certificate(who))

    def at(self, server, who="root"):
        return Stream(server, self.kind, self.name, who)

    def path(self, query=""):
        return f"/v1/stream/{self.name}" + (f"?{query}" if query else "")

    def ask(self, method, status, query="", body=None, **headers):
        answer = web.ask(self.port, method, self.path(query), body, _headers(headers), self.tls)
        if status:
            equal(answer.status, status, f"the status of {method} {query} {headers} ({answer.body[:200]})")
        return answer

    def put(self, status=201, body=None, **headers):
        return self.ask("PUT", status, body=body, **{"content_type": self.kind, **headers})

    def post(self, body, status=204, **headers):
        return self.ask("POST", status, body=body, **{"content_type": self.kind, **headers})

    def produce(self, body, epoch, seq, status=200, id="p", **headers):
        return self.post(body, status, producer_id=id, producer_epoch=epoch, producer_seq=seq, **headers)

    def close(self, body=None, status=204):
        return self.post(body, status, stream_closed="true")

    def get(self, query="", status=200, **headers):
        return self.ask("GET", status, query, **headers)

    def head(self, status=200):
        return self.ask("HEAD", status)

    def having(self, *bodies):
        self.put()
        for body in bodies:
            self.post(body)
        return self

    def begin(self, query, **headers):
        """Sends a GET. Returns the connection, without waiting for the response."""
        made = (http.client.HTTPSConnection("localhost", self.port, context=self.tls, timeout=30) if self.tls
                else http.client.HTTPConnection("localhost", self.port, timeout=30))
        made.request("GET", self.path(query), headers=_headers(headers))
        return made

    def events(self, query, **headers):
        return Events(self.begin(f"live=sse&{query}", **headers).getresponse())


def _headers(headers):
    return {name.replace("_", "-"): str(value) for name, value in headers.items() if value is not None}


def has(answer, **headers):
    """Checks headers of a response. None: it must be missing."""
    for name, value in headers.items():
        equal(answer.headers[name.replace("_", "-")], value, name)
    return answer


class Events:
    """Parses server-sent events as the HTML standard does."""

    def __init__(self, response):
        equal(response.status, 200, "the status of SSE")
        self.response, self.headers, self.last_id = response, response.headers, None

    def next(self):
        """Returns (type, data); None when the server has closed the connection."""
        kind, data = "message", []
        while line := self.response.readline().decode():
            assert "\r" not in line, "a CR ends a line of SSE"
            name, _, value = line[:-1].partition(":")
            value = value.removeprefix(" ")
            if line == "\n" and data:
                return kind, "\n".join(data)
            if name == "event":
                kind = value
            elif name == "data":
                data.append(value)
            elif name == "id":
                self.last_id = value
        return None

    def take(self, expected):
        kind, data = self.next()
        equal(kind, expected, f"the type of the event {data[:200]}")
        return data if kind == "data" else json.loads(data)


class Writer(threading.Thread):
    """Appends 0, 1, 2... to a JSON stream as a named producer. Repeats a request on the next server until it succeeds."""

    def __init__(self, stream, nodes):
        super().__init__(daemon=True)
        self.streams, self.count, self.repeats, self.failure = [stream.at(node, stream.tls and "root") for node in nodes], 0, 0, None
        self.stopping = threading.Event()
        self.start()

    def run(self):
        for stream in itertools.cycle(self.streams):
            if self.stopping.wait(0.01) and not self.failure:
                return
            try:
                status = stream.produce(str(self.count), 0, self.count, None).status
            except (OSError, http.client.HTTPException):
                status = 503
            self.failure = None if status in (200, 204) else status
            if status not in (200, 204, 503):
                return
            self.count += not self.failure
            self.repeats += status == 204

    def finish(self):
        """Returns the number of records."""
        self.stopping.set()
        self.join(60)
        equal(self.failure, None, "the last status of the writer")
        return self.count
