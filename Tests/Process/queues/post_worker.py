"""What is special to `distlog-client queue work --post`: its requests, the answers of a route, and a route that is down.

    post_worker.py [CHECK ...]
"""

import contextlib
import email.utils
import http.server
import json
import queue
import socket
import ssl
import subprocess
import sys
import threading
import time
import urllib.parse

import distlog
from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients import pythonlibrary
from harness.clients.pythonlibrary import values

check = checks.Checks()
RESULT = {"Content-Type": "Application/vnd.distlog.result+json; charset=utf-8"}


class Exchange(http.server.BaseHTTPRequestHandler):
    """One connection. Each request waits for the test's answer."""

    protocol_version = "HTTP/1.1"

    def do_POST(self):
        self.body = self.rfile.read(int(self.headers["Content-Length"]))
        self.answers = queue.Queue()
        self.server.requests.put(self)
        data, self.close_connection = self.answers.get()
        self.wfile.write(data)

    def raw(self, data=b"", close=True):
        self.answers.put((data, close))

    def answer(self, status=200, headers=None, body=b""):
        lines = [f"HTTP/1.1 {status} X", f"Content-Length: {len(body)}", *map(": ".join, (headers or {}).items()), "", ""]
        self.raw("\r\n".join(lines).encode() + body, close=False)


class Route(http.server.ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, port=0, tls=None):
        super().__init__(("127.0.0.1", port), Exchange)
        self.requests = queue.Queue()
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def handle_error(self, request, address):
        if not isinstance(sys.exc_info()[1], ConnectionError):  # of a killed worker
            super().handle_error(request, address)

    def take(self):
        within(20, lambda: not self.requests.empty(), "a request")
        return self.requests.get()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


@contextlib.contextmanager
def worker(cluster, name, url, *flags):
    root, log = cluster.root, cluster.workspace.path / f"{name}.log"
    words = [servers.program("distlog-client"), "--servers", cluster.addresses(), "--ca", root.ca, "--cert", root.certificate,
             "--key", root.key, "--timeout", servers.CLIENT_TIMEOUT, "queue", "work", name, "--lease", "30m",
             "--post", url, *flags]
    with log.open("wb") as errors, subprocess.Popen(words, stderr=errors) as process:
        process.said = log.read_text
        process.await_line = lambda text: within(20, lambda: text in log.read_text(), f"the worker says {text!r}")
        try:
            yield process
        finally:
            process.kill()


def await_counts(client, name, **wanted):
    within(20, lambda: all(getattr(client.describe_queue(name), count) == number for count, number in wanted.items()),
           f"{name} has {wanted}")


def ended(client, name, job_id):
    """The job, after its first request."""
    return within(20, lambda: (job := client.job(name, job_id)).state not in ("ready", "running") and job, f"{job_id} has run")


@check
def a_request_has_the_value_and_encoded_headers(cluster, client):
    client.create_queue("heads")
    headers = [("trace-id", b"a b+c"), ("Authorization", b"Bearer mine"), ("a:b ü", b" 1%\r\nHost: x\xff "), ("twice", b"1"),
               ("twice", b"2"), ("empty", b"")]
    value = bytes(range(256)) * 3000
    client.produce(distlog.Record(value, key="Zoë".encode(), headers=headers), log="heads", id="100% ü")
    client.produce("", log="heads")
    with Route() as route, worker(cluster, "heads", route.url + "/jobs/a%2Fb?x=1#part", "--content-type", "text/plain; a=b"):
        first = route.take()
        equal((first.path, first.body == value), ("/jobs/a%2Fb?x=1", True))
        equal(sorted(first.headers.items()), sorted([
            ("Host", route.url.removeprefix("http://")), ("Content-Length", str(len(value))), ("Content-Type", "text/plain; a=b"),
            ("User-Agent", "distlog-client"), ("Distlog-Log", "heads"), ("Distlog-Offset", "0"), ("Distlog-Attempt", "1"),
            ("Distlog-Job-Id", "100%25 %C3%BC"), ("Distlog-Key", "Zo%C3%AB"), ("Distlog-Header-distlog-id", "100%25 %C3%BC"),
            ("Distlog-Header-trace-id", "a b+c"), ("Distlog-Header-Authorization", "Bearer mine"), ("Distlog-Header-empty", ""),
            ("Distlog-Header-a%3Ab%20%C3%BC", "%201%25%0D%0AHost: x%FF%20"),
            ("Distlog-Header-twice", "1"), ("Distlog-Header-twice", "2")]))
        equal(urllib.parse.unquote_to_bytes(first.headers["Distlog-Header-a%3Ab%20%C3%BC"]), headers[2][1])
        first.answer()
        second = route.take()
        equal((second is first, second.body, second.headers["Distlog-Job-Id"]), (True, b"", None), "the connection, value and id")


@check
def each_answer_has_its_outcome(cluster, client):
    in_two_hours = email.utils.formatdate(time.time() + 7200, usegmt=True)
    huge = b"x" * (5 << 20)
    answers = [  # an answer; the job's state and attempts; its error, or its delay in hours
        ((204,), "handled", 0, ""),
        ((200, {"Content-Type": "application/json"}, b'{"outputs": 1}'), "handled", 0, ""),
        ((200, {}, huge), "handled", 0, ""),
        ((200, RESULT), "handled", 0, ""),
        ((200, {"Distlog-Outcome": ""}), "handled", 0, ""),
        ((101, {"Upgrade": "websocket", "Connection": "Upgrade"}), "delayed", 1, "answered 101"),
        ((200, {"Upgrade": "h2,h2c", "Connection": "Upgrade, Keep-Alive"}, b"as Apache does"), "handled", 0, ""),
        (b"HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 200 OK\r\nConnection: close\r\n"
         b"Transfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n", "handled", 0, ""),
        (b"HTTP/1.0 200 OK\r\n\r\nuntil the end", "handled", 0, ""),
        ((429, {"Retry-After": "3600"}), "delayed", 0, 1),
        ((429, {"Retry-After": "3600 \t"}), "delayed", 0, 1),
        ((503, {"retry-after": in_two_hours}), "delayed", 0, 2),
        *(((429, {"Retry-After": time.strftime(form, time.gmtime(time.time() + 7200))}), "delayed", 0, 2)
          for form in ("%A, %d-%b-%y %H:%M:%S GMT", "%a %b %e %H:%M:%S %Y")),
        ((503, {"Retry-After": "9" * 400}), "delayed", 0, 7 * 24),
        ((200, {"Distlog-Outcome": "retry-after 3h"}), "delayed", 0, 3),
        ((200, {"Distlog-Outcome": "never-retry"}, b"no such user"), "dead", 1, "200: no such user"),
        ((200, {"Distlog-Outcome": "later"}), "delayed", 1, "later; write `never-retry`"),
        ((429,), "delayed", 1, "answered 429"),
        ((503, {"Retry-After": "soon"}), "delayed", 1, "answered 503"),
        ((500, {"Retry-After": "3600"}, b"<h1>\r\n  boom\xff</h1>" + huge), "delayed", 1, "500: <h1> boom\ufffd</h1>xxx"),
        ((307, {"Location": "/login"}), "delayed", 1, "answered 307, with the location /login"),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf", "delayed", 1, "broken off"),
        (b"", "delayed", 1, "broken off: the server closed the connection"),
        (b"SSH-2.0\r\n", "delayed", 1, "no HTTP"),
        ((200, RESULT, huge), "delayed", 1, "exceeds 4 MiB"),
        ((200, RESULT, b"[]"), "delayed", 1, "no JSON object"),
        ((200, RESULT, b'{"output": []}'), "delayed", 1, '"output" is not a member'),
        ((200, RESULT, b'{"outputs": [{"value": 1}]}'), "delayed", 1, 'needs a "log"'),
        ((200, RESULT, b'{"outputs": [{"log": "missing", "value": "a"}]}'), "delayed", 1, "missing"),
    ]
    client.create_queue("answers", retry=3600)
    with Route() as route, worker(cluster, "answers", route.url):
        for number, (answer, state, attempts, detail) in enumerate(answers):
            client.produce("{}", log="answers", id=f"job-{number}")
            request = route.take()
            equal(request.headers["Content-Type"], "application/json")
            if isinstance(answer, bytes):
                request.raw(answer)
            else:
                request.answer(*answer)
            job = ended(client, "answers", f"job-{number}")
            found = round((job.due_unix_nano / 1e9 - time.time()) / 3600) if isinstance(detail, int) else job.error
            equal((job.state, job.attempts), (state, attempts), f"job {number} ({job.error})")
            true(found == detail if isinstance(detail, int) else detail in found, f"job {number} has {found!r}")


@check
def outputs_are_those_of_an_http_worker(cluster, client):
    client.create_queue("makes")
    client.create_queue("made")
    client.create_log("text")
    client.create_log("typed", content_type="application/json")
    client.create_log("keyed", partitions=2)
    client.produce("{}", log="makes")
    outputs = [{"log": "text", "value": "tea", "key": "k", "headers": {"source": "shop"}},
               {"log": "text", "value": {"n": 2**70}, "key": {"encoding": "base64", "value": "/w=="},
                "headers": [{"name": "a", "value": 1}]},
               {"log": "text", "value": "YQ==", "encoding": "base64"},
               {"log": "typed", "value": "tea"}, {"log": "typed", "value": "[1]", "encoding": "text"},
               {"log": "keyed", "value": "b", "key": "a", "partitioner": "crc32"},
               {"log": "made", "value": 1, "id": 17, "delay": 3600}]
    with Route() as route, worker(cluster, "makes", route.url):
        route.take().answer(201, RESULT, json.dumps({"outputs": outputs}, indent=1).encode())
        await_counts(client, "makes", handled=1, failures=0)
    first, second, third = client.consume("earliest", log="text", stop="end")
    equal((first.value, first.key, list(first.headers)), (b"tea", b"k", [("source", b"shop")]))
    equal((json.loads(second.value), second.key, list(second.headers)), ({"n": 2**70}, b"\xff", [("a", b"1")]))
    equal((third.value, values(client, "typed"), values(client, "keyed@1")), (b"a", ['"tea"', "[1]"], ["b"]))
    equal(client.job("made", "17").state, "delayed")


@check
def refused_outputs_are_logged_with_the_id_of_their_job(cluster, client):
    client.create_queue("astray", max_attempts=1)
    client.produce("{}", log="astray", id="first")
    client.produce("{}", log="astray", id="second")
    with Route() as route, worker(cluster, "astray", route.url) as process:
        route.take().answer(200, RESULT, b'{"outputs": [{"log": "missing", "value": 1}]}')
        process.await_line('job "first", the job at offset 0 has failed, by an invalid output: no log "missing"')
        process.await_line('job "first", the job at offset 0 is dead')


@check
def a_string_output_follows_its_logs_present_type_and_outlasts_an_outage(cluster, client):
    result = b'{"outputs": [{"log": "retyped", "value": "tea"}]}'
    client.create_queue("waits", max_attempts=1)
    client.create_log("retyped")
    client.produce("{}", log="waits")
    with testclock.idle_time(), Route() as route, \
            worker(cluster, "waits", route.url, "--concurrency", "2", "--timeout", "1s") as process:
        request = route.take()
        cluster.nodes[0].kill()
        request.answer(200, RESULT, result)
        process.await_line("trying again")
        cluster.start().leader()
        await_counts(client, "waits", ready=0, running=0)
        equal(values(client, "retyped"), ["tea"], f"the outputs ({process.said()})")
        client.delete_log("retyped")
        client.create_log("retyped", content_type="application/json")
        client.produce("{}", log="waits")
        route.take().answer(200, RESULT, result)
        await_counts(client, "waits", ready=0, running=0)
        equal(values(client, "retyped"), ['"tea"'])


@check
def a_token_file_is_read_as_people_save_it_and_again_when_it_changes(cluster, client):
    client.create_queue("tokens")
    path = cluster.workspace.path / "token"
    with Route() as route:
        def sent():
            client.produce("{}", log="tokens")
            request = route.take()
            token = request.headers["Authorization"]
            request.answer()
            return token

        path.write_bytes("first+/=\r\n".encode("utf-16"))
        with worker(cluster, "tokens", route.url, "--post-token-file", path):
            equal(sent(), "Bearer first+/=")
            path.write_bytes(" second\n\n".encode("utf-8-sig"))
            within(20, lambda: sent() == "Bearer second", "the new token is sent")
        for text, says in ("\n", "is empty"), ("Bearer abc", 'without "Bearer"'):
            path.write_text(text)
            cluster.client("queue", "work", "tokens", "--post", route.url, "--post-token-file", str(path), code=78, says=says)


@check
def a_route_that_is_down_costs_no_attempt(cluster, client):
    client.create_queue("down", max_attempts=1)
    client.produce("a", log="down")
    (port,) = clusters.free_ports(1)
    with worker(cluster, "down", f"http://localhost:{port}", "--concurrency", "4") as process:
        for outage in 1, 2:
            within(20, lambda goal=outage: process.said().count("connection refused; taking no jobs") == goal, "one warning")
            await_counts(client, "down", ready=outage, running=0, failures=0)
            with Route(port) as route:
                requests = [route.take() for _ in range(outage)]
            if outage == 1:
                requests[0].answer(200, {"Connection": "close"})
                await_counts(client, "down", handled=1)
                client.produce("b", "c", log="down")
        equal([request.headers["Distlog-Attempt"] for request in requests], ["1", "1"])
        process.terminate()
        process.await_line("waiting for running requests")
        requests[0].answer(200)
        requests[1].answer(500)
        equal(process.wait(checks.HANG), 130, "the exit code")
    await_counts(client, "down", handled=2, dead=1)


@check
def a_kept_connection_that_closes_is_tried_once_more(cluster, client):
    client.create_queue("stale", retry=3600)
    for job_id in "abcdef":
        client.produce(job_id, log="stale", id=job_id)
    with Route() as route, worker(cluster, "stale", route.url):
        def take(value):
            request = route.take()
            equal((request.body, request.headers["Distlog-Attempt"]), (value, "1"))
            return request

        take(b"a").answer()
        take(b"b").raw()
        take(b"b").answer()
        take(b"c").raw()
        take(b"c").raw()
        take(b"d").answer()
        last = take(b"e")
        route.__exit__()
        last.raw()  # as if the job had killed the application
        await_counts(client, "stale", handled=3, failures=2, ready=1, running=0)
    equal([client.job("stale", job_id).attempts for job_id in "cef"], [1, 1, 0])


@check
def after_five_502s_jobs_go_one_at_a_time(cluster, client):
    client.create_queue("proxied", retry=3600)
    client.produce(*"abcde", log="proxied")
    with Route() as route, worker(cluster, "proxied", route.url, "--concurrency", "5") as process:
        for request in [route.take() for _ in range(5)]:
            request.answer(502)
        process.await_line("one job at a time")
        client.produce(*"fghijklm", log="proxied")
        for ready in 7, 6:
            request = route.take()
            await_counts(client, "proxied", running=1, ready=ready)
            true(route.requests.empty(), "a second request runs")
            request.answer(502)
        route.take().answer()
        for request in [route.take() for _ in range(5)]:
            request.answer()
        await_counts(client, "proxied", handled=6, failures=7)


@check
def https_needs_a_trusted_certificate(cluster, client):
    client.create_queue("secure")
    client.produce("a", "b", "c", log="secure")
    own, tls = cluster.workspace.certificate("node1"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(own.certificate, own.key)
    with Route(tls=tls) as route, socket.create_server(("127.0.0.1", 0)) as plain:
        with worker(cluster, "secure", route.url) as process:
            process.await_line("unknown CA")
        with worker(cluster, "secure", f"https://127.0.0.1:{plain.getsockname()[1]}") as process, plain.accept()[0] as connection:
            connection.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n" * bool(connection.recv(4096)))
            process.await_line("plain HTTP")
        with worker(cluster, "secure", route.url, "--post-ca", own.ca):
            route.take().answer(200, {}, b"x" * 100_000)
            route.take().raw(b"HTTP/1.0 200 OK\r\n\r\nuntil the end")
            route.take().answer()
            await_counts(client, "secure", handled=3, failures=0)


@check
def bad_flags_are_refused(cluster, client):
    def refused(says, *words, code=64):
        cluster.client("queue", "work", "none", *words, code=code, says=says)

    with Route() as route:
        refused("--post needs a URL", "--post", route.url.removeprefix("http://"))
        refused("--post-token-file", "--post", route.url.replace("//", "//ada:secret@"))
        refused("--post excludes", "--post", route.url, "--exec", "true")
        refused("--post excludes", "--post", route.url, "--batch", "2")
        refused("need --post", "--exec", "true", "--content-type", "text/plain")
        refused("media type", "--post", route.url, "--content-type", "a/b\r\nHost: x")
        refused("with https", "--post", route.url, "--post-ca", cluster.root.ca)
        refused("--post-ca", "--post", route.url.replace("http", "https"), "--post-ca", "missing.pem", code=78)
        refused('no queue "none"', "--post", route.url, code=1)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        one = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
        one.leader()
        with pythonlibrary.client(one, timeout=checks.HANG) as library:
            sys.exit(check.run(one, library, only=sys.argv[1:]))
