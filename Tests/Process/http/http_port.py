"""The HTTP port of a real server, as curl and browsers use it.

    http_port.py [name of a check...]
"""

# test:

import base64
import email.utils
import http.client
import json
import socket
import subprocess
import sys

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true
from harness.clients import stubs, web
from harness.clients.stubs import log_pb2, log_pb2_grpc

check = checks.Checks()

# The lines of the first chapter of "Distributed Services with Go", as they stand there, with the book's answers.
BOOK = r"""
curl -X POST localhost:8080 -d \
'{"record": {"value": "TGV0J3MgR28gIzEK"}}'
curl -X POST localhost:8080 -d \
'{"record": {"value": "TGV0J3MgR28gIzIK"}}'
curl -X POST localhost:8080 -d \
'{"record": {"value": "TGV0J3MgR28gIzMK"}}'
curl -X GET localhost:8080 -d '{"offset": 0}'
curl -X GET localhost:8080 -d '{"offset": 1}'
curl -X GET localhost:8080 -d '{"offset": 2}'
"""
ANSWERS = [
    {"offset": 0}, {"offset": 1}, {"offset": 2},
    {"record": {"value": "TGV0J3MgR28gIzEK", "offset": 0}},
    {"record": {"value": "TGV0J3MgR28gIzIK", "offset": 1}},
    {"record": {"value": "TGV0J3MgR28gIzMK", "offset": 2}},
]
ANONYMOUS = b"p, anonymous, *, produce\np, anonymous, *, consume\n"


def server(workspace, *flags, data="data", rules=None):
    """A server with the usual rules, or with these."""
    made = workspace.server("--listen-http", "127.0.0.1:0", *flags, data=data)
    if rules:
        path = workspace.path / f"{data}.csv"
        path.write_bytes(rules)
        made.flags += ["--acl-policy", str(path)]
    return made


def shell(lines):
    """Runs shell lines. Returns what they print, one JSON value a line."""
    found = subprocess.run(["bash", "-euc", lines], capture_output=True, timeout=60, check=True)
    return [json.loads(line) for line in found.stdout.splitlines()]


@check
def the_curl_lines_of_the_book_work_as_they_stand(workspace):
    plain = server(workspace, "--listen-http", "127.0.0.1:8080", "--http-tls", "off", rules=ANONYMOUS).start()
    equal(shell(BOOK), ANSWERS)
    equal(plain.terminate(), 0, "exit code")
    secure = server(workspace, "--listen-http", "127.0.0.1:8080", data="secure").start()
    with_certificate = f"curl() {{ command curl -K '{workspace.certificates}/curl.conf' \"$@\"; }}\n"
    equal(shell(with_certificate + BOOK), ANSWERS)
    equal(secure.terminate(), 0, "exit code")


@check
def records_are_the_same_over_http_and_grpc(workspace):
    one = server(workspace, data="same").start()
    root, port = workspace.certificate("root"), web.port(one)
    tls = web.context(root)
    values = [b"", b"\0\xff binary", "ünïcode".encode(), b"x" * 1_000_000]
    with stubs.channel(one.address, root) as channel:
        log = log_pb2_grpc.LogStub(channel)
        for value in values:
            body = json.dumps({"record": {"value": base64.b64encode(value).decode()}})
            offset = web.ask(port, "POST", body=body, tls=tls).json()["offset"]
            equal(log.Consume(log_pb2.ConsumeRequest(offset=offset), timeout=30).record.value, value)
            offset = log.Produce(log_pb2.ProduceRequest(record=log_pb2.Record(value=value)), timeout=30).offset
            found = web.ask(port, path=f"/?offset={offset}", tls=tls).json()["record"]
            equal((found["offset"], base64.b64decode(found["value"])), (offset, value))
    one.kill()


@check
def errors_say_what_is_wrong(workspace):
    one = server(workspace, data="errors").start()
    port, tls = web.port(one), web.context(workspace.certificate("root"))

    def expect(status, reason, *arguments, **options):
        answer = web.ask(port, *arguments, tls=tls, **options)
        found = answer.json()
        equal((answer.status, found["status"], found["reason"]), (status, status, reason), f"answer to {arguments} {options}")
        equal(answer.headers["content-type"], "application/problem+json")
        equal(found["requestId"], answer.headers["x-request-id"])
        true(found["detail"] and found["title"], f"{found}")

    expect(404, "OFFSET_OUT_OF_RANGE", "GET", "/?offset=7")
    expect(404, "NO_PAGE", "GET", "/nothing")
    expect(404, "NO_PAGE", "GET", "//nothing/v1/logs")
    expect(405, "WRONG_METHOD", "DELETE", "/")
    for body in ("", "{", "[]", "{}", '{"record": 1}', '{"record": {"value": 1}}', '{"record": {"value": "?"}}',
                 '{"record": {}}', '{"record": {"Value": "eA=="}}', '{"record": {"value": "eA=="}, "x": 1}'):
        expect(400, "INVALID_ARGUMENT", "POST", "/", body=body)
    for path in ("/?offset=", "/?offset=-1", "/?offset=1e3", "/?offset=18446744073709551616"):
        expect(400, "INVALID_ARGUMENT", "GET", path)
    expect(400, "RECORD_TOO_LARGE", "POST", "/", body=json.dumps({"record": {"value": "A" * 1_500_000}}))
    equal(web.ask(port, "POST", "/", body="x" * (5 << 20), tls=tls).status, 413)
    equal(web.ask(port, "GET", "/?offset=7", tls=tls).status, 404, "the next request")
    answer = web.ask(port)  # without TLS
    equal(answer.status, 400)
    true(b"https://" in answer.body, f"{answer.body}")
    root = workspace.certificate("root")
    done = subprocess.run(
        [servers.program("distlog-client"), "servers", "--servers", f"localhost:{port}", "--ca", root.ca, "--cert",
         root.certificate, "--key", root.key], capture_output=True, text=True, timeout=30)
    equal(done.returncode, 76, f"exit code of a gRPC client ({done.stderr})")
    true("listen.rpc" in done.stderr, done.stderr)
    one.kill()


@check
def each_response_has_the_date(workspace):
    one = server(workspace, data="date").start()
    port, tls = web.port(one), web.context(workspace.certificate("root"))

    def malformed():
        with tls.wrap_socket(socket.create_connection(("127.0.0.1", port), checks.HANG), server_hostname="localhost") as connection:
            connection.sendall(b"GET / HTTP/1.1\r\nno colon\r\n\r\n")
            response = http.client.HTTPResponse(connection)
            response.begin()
            return web.Answer(response)
    for status, ask in ((200, lambda: web.ask(port, path="/livez", tls=tls)), (404, lambda: web.ask(port, "HEAD", "/nothing", tls=tls)),
                        (400, malformed), (400, lambda: web.ask(port)), (400, lambda: web.ask(one.port))):
        before, answer, after = testclock.date(), ask(), testclock.date()
        equal(answer.status, status)
        # The server's coarse clock may lag by a tick.
        dates = [email.utils.formatdate(second, usegmt=True) for second in range(int(before) - 1, int(after) + 1)]
        true(answer.headers["date"] in dates, f"{answer.headers['date']} is none of {dates}")
    one.kill()


@check
def pages_of_other_sites_are_refused(workspace):
    plain = server(workspace, "--http-tls", "off", data="sites", rules=ANONYMOUS).start()
    port = web.port(plain)
    body = '{"record": {"value": "eA=="}}'
    for headers, status in [
        ({}, 200), ({"Origin": f"http://localhost:{port}"}, 200), ({"Sec-Fetch-Site": "same-origin"}, 200),
        ({"Origin": "https://evil.example"}, 403), ({"Origin": "null"}, 403), ({"Sec-Fetch-Site": "cross-site"}, 403),
        ({"Sec-Fetch-Site": "same-site"}, 403), ({"Host": "evil.example"}, 403), ({"Host": f"evil.example:{port}"}, 403),
    ]:
        equal(web.ask(port, "POST", body=body, headers=headers).status, status, f"status for {headers}")
    equal(web.ask(port, "GET", "/?offset=0", headers={"Host": "evil.example"}).status, 403, "a read by DNS rebinding")
    plain.kill()


@check
def followers_serve_reads_and_pass_on_writes(workspace):
    cluster = clusters.Cluster(workspace, flags=["--listen-http", "127.0.0.1:0"]).start_without_timeouts()
    leader, tls = cluster.leader(), web.context(cluster.root)
    body = '{"record": {"value": "eA=="}}'
    followers = [node for node in cluster.nodes if node is not leader]
    for _ in range(50):  # a record that was acknowledged can be read at once from any server
        offset = web.ask(web.port(leader), "POST", body=body, tls=tls).json()["offset"]
        equal([web.ask(web.port(node), path=f"/?offset={offset}", tls=tls).status for node in followers], [200, 200])
    for node in followers:
        offset += 1
        answer = web.ask(web.port(node), "POST", body=body, tls=tls)
        equal((answer.status, answer.json()["offset"]), (200, offset))
    cluster.discard()


@check
def slow_and_idle_connections_make_room(workspace):
    """More connections than the port takes, all of them without a request."""
    if not checks.may_open(2048, "idle connections"):
        return
    one = server(workspace, "--limits-http-connections", "512", data="places").start()
    port, tls = web.port(one), web.context(workspace.certificate("root"))
    idle = [socket.create_connection(("127.0.0.1", port)) for _ in range(1100)]
    for _ in range(5):
        equal(web.ask(port, path="/livez", tls=tls).status, 200)
    for connection in idle:
        connection.close()
    equal(one.terminate(), 0, "exit code")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace, only=sys.argv[1:]))
