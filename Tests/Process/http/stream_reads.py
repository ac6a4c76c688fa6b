"""Reads of the Durable Streams protocol and of the records view: each sentence with MUST about them, on a follower.

    stream_reads.py [name of a check...]

The sentences that bind only clients are not here: a server cannot break them.
"""

import base64
import json
import re
import signal
import socket
import sys
import time

from harness import checks, servers, testclock
from harness.checks import equal, true
from harness.clients import logclient, streams, web
from harness.clients.streams import BYTES, JSON, Stream, has, must, offset
from harness.clients.stubs import log_pb2 as pb

check = checks.Checks()
LARGE = b"x" * 200_000


@check
@must("5.6", "If the stream is closed, this response MUST also include Stream-Closed: true to signal EOF.")
@must("5.6", "MUST be present and set to true when the response includes all data available in the stream at the time the response was generated (i.e., when the requested offset has reached the tail and no more data exists).")
@must("5.6", "MUST be present when the stream is closed and the client has reached the final offset at the time the response is generated.")
def a_read_says_whether_it_has_reached_the_end(node):
    stream = Stream(node).having(LARGE, LARGE)
    equal(has(stream.get(), stream_next_offset=offset(1), stream_up_to_date=None, content_type="text/plain").body, LARGE)
    for start, body in [(1, LARGE), (2, b"")]:
        equal(has(stream.get(f"offset={offset(start)}"), stream_next_offset=offset(2), stream_up_to_date="true", stream_closed=None).body, body)
    stream.close()
    has(stream.get(), stream_closed=None, stream_up_to_date=None)
    for start, body in [(1, LARGE), (2, b"")]:
        equal(has(stream.get(f"offset={offset(start)}"), stream_closed="true", stream_up_to_date="true").body, body)


@check
def every_server_has_what_another_has_acknowledged(node):
    stream = Stream(node.cluster.leader(), JSON).having()
    for number in range(30):
        stream.post(str(number))
        equal(has(stream.at(node).get(f"offset={number}"), stream_up_to_date="true").json(), [number])


@check
@must("8", "Strictly Increasing: Offsets assigned to appended data MUST be lexicographically greater than all previously assigned offsets.")
@must("8", "Server implementations MUST NOT use schemes (such as raw UTC timestamps) that can produce duplicate or non-monotonic offsets.")
@must("8", "Offsets are single tokens and MUST NOT contain ,, &, =, ?, or / (to avoid conflict with URL query parameter syntax).")
@must("8", "Servers MUST recognize -1 as a valid offset that returns data from the beginning of the stream.")
@must("8", "Server implementations MUST NOT generate these strings as actual stream offsets (in Stream-Next-Offset headers or SSE control events).")
def offsets_sort_as_text_and_are_no_sentinels(node):
    stream = Stream(node)
    offsets = [stream.put().headers["stream-next-offset"]] + [stream.post(b"x").headers["stream-next-offset"] for _ in range(12)]
    equal(sorted(set(offsets)), offsets)
    true(all(re.fullmatch(r"\d{20}", each) for each in offsets), "an offset has only digits")
    equal((stream.get("offset=-1").body, stream.get(f"offset={offsets[10]}").body), (b"x" * 12, b"xx"))
    for query in ["offset=", "offset=a,b", "offset=-2", "offset=1&offset=2", f"offset={offset(13)}", f"offset={2**64}", "live=yes", "limit=0"]:
        stream.get(query, 400)
    logclient.Client(node).truncate(stream.name, 5)
    equal(stream.get(f"offset={offsets[4]}", 410).json()["metadata"]["start"], "5")
    equal(stream.get("offset=-1").body, b"x" * 7)


@check
@must("8", "Servers MUST return 200 OK with an empty response body appropriate to the stream's content type:")
@must("8", "For application/json streams: the body MUST be [] (empty JSON array), consistent with Section 9.1")
@must("8", "For all other content types: the body MUST be 0 bytes (empty)")
@must("8", "Servers MUST include a Stream-Next-Offset header set to the current tail position")
@must("8", "Servers MUST include Stream-Up-To-Date: true header")
@must("8", "The response MUST contain no data messages, regardless of stream content")
def now_returns_only_the_end(node):
    for kind, empty in [(JSON, b"[]"), (BYTES, b"")]:
        answer = Stream(node, kind).having(b"1").get("offset=now")
        equal(has(answer, stream_next_offset=offset(1), stream_up_to_date="true", cache_control="no-store", etag=None).body, empty)


@check
@must("5.7", "MUST be provided.")
@must("5.7", "Stream-Cursor: <cursor>: Servers MUST include this header.")
@must("5.7", "Stream-Next-Offset: <offset>: Servers MUST include a Stream-Next-Offset header indicating the current tail offset.")
@must("5.7", "Stream-Up-To-Date: true: Servers MUST include this header to indicate the client is caught up with all available data.")
@must("5.7", "Stream-Cursor: <cursor>: Servers MUST include this header when the stream is open.")
@must("8", "Servers MUST immediately begin waiting for new data (no initial empty response)")
@must("8", "The Stream-Next-Offset header MUST be set to the tail position")
@must("10.1", "To prevent infinite CDN cache loops (where clients receive the same cached empty response indefinitely), servers MUST generate cursors on all live mode responses:")
def a_long_poll_waits_for_the_next_record(node):
    stream = Stream(node).having(b"old")
    stream.get("live=long-poll", 400)
    true(stream.get("live=long-poll&offset=-1").headers["stream-cursor"], "a cursor")
    began = time.monotonic()
    answer = has(stream.get("live=long-poll&offset=now&timeout=1", 204), stream_next_offset=offset(1), stream_up_to_date="true", stream_closed=None)
    true(time.monotonic() - began >= 1 and answer.headers["stream-cursor"], "it waits, and has a cursor")
    waiting = stream.begin(f"live=long-poll&offset={offset(1)}")
    stream.post(b"new")
    equal(has(web.Answer(waiting.getresponse()), stream_next_offset=offset(2), stream_up_to_date="true").body, b"new")
    waiting = stream.begin(f"live=long-poll&offset={offset(2)}")
    stream.ask("DELETE", 204)
    equal(waiting.getresponse().status, 404)


@check
@must("5.7", "Stream-Closed: true: MUST be present when the stream is closed (see Section 5.6 for semantics).")
@must("5.7", "Servers MUST NOT wait for the long-poll timeout")
@must("5.7", "Servers MUST immediately return 204 No Content with Stream-Closed: true and Stream-Up-To-Date: true")
def a_long_poll_ends_when_its_stream_is_closed(node):
    stream = Stream(node).having()
    waiting = stream.begin("live=long-poll&offset=-1&timeout=300")
    stream.close()
    for answer in [waiting.getresponse(), stream.get("live=long-poll&offset=-1&timeout=300", 204)]:
        equal(has(answer, stream_closed="true", stream_up_to_date="true").status, 204)


@check
@must("10.1", "Monotonic Progression: Servers MUST ensure cursors never go backwards.")
@must("10.1", "When a client provides a cursor query parameter that is greater than or equal to the current interval number, the server MUST return a cursor strictly greater than the client's cursor (by adding random jitter of 1-3600 seconds).")
def a_cursor_never_goes_back(node):
    stream = Stream(node).having(b"x")
    cursor = int(stream.get("live=long-poll&offset=-1&cursor=5").headers["stream-cursor"])
    true(abs(cursor - (time.time() - 1_728_432_000) / 20) < 3, "the cursor counts intervals of 20 s")
    for _ in range(3):
        later = int(stream.get(f"live=long-poll&offset=-1&cursor={cursor + 1}").headers["stream-cursor"])
        true(cursor + 1 < later <= cursor + 181, "the cursor rises by at most an hour")
        cursor = later
    true(int(stream.events(f"offset=now&cursor={cursor}").take("control")["streamCursor"]) > cursor, "also in SSE")


@check
@must("5.8", "For streams with any other content-type (binary streams), servers MUST automatically base64-encode data events and include the response header stream-sse-data-encoding: base64.")
@must("5.8", "SSE responses MUST use Content-Type: text/event-stream in the HTTP response headers.")
@must("5.8", "When the stream's configured content-type is neither text/* nor application/json, servers MUST include the HTTP response header stream-sse-data-encoding: base64.")
@must("5.8", "The resulting string (after removing \\n and \\r) MUST be valid base64 text with length that is a multiple of 4 (or empty).")
@must("5.8", "If a data event's byte payload length is 0, the base64 text MUST be the empty string.")
def events_of_binary_streams_are_base64(node):
    stream = Stream(node, BYTES).having(b"\0\xff\r\n")
    events = has(stream.events("offset=-1"), content_type="text/event-stream", stream_sse_data_encoding="base64")
    equal(base64.b64decode(events.take("data"), validate=True), b"\0\xff\r\n")
    events.take("control")
    logclient.Client(node).produce(stream.name, b"")
    equal(events.take("data"), "")
    for kind in ["text/csv", JSON]:
        has(Stream(node, kind).having().events("offset=-1"), stream_sse_data_encoding=None)


@check
def a_record_cannot_forge_an_event(node):
    stream = Stream(node).having(" a\r\rb\r\n\nevent: control\ndata: ü\n".encode())
    equal(stream.events("offset=-1").take("data"), " a\n\nb\n\nevent: control\ndata: ü\n")
    stream = Stream(node, JSON).having('{"a":\r\n\n1}')
    expected = [{"a": 1}]
    equal((stream.get().json(), json.loads(stream.events("offset=-1").take("data"))), (expected, expected))
    equal(stream.events("view=records").take("message")["value"], {"a": 1})


@check
@must("5.8", "MUST include streamNextOffset.")
@must("5.8", "MUST include streamCursor when the stream is open.")
@must("5.8", "MUST include upToDate: true when the client is caught up with all available data.")
@must("5.8", "MUST include streamClosed: true when the stream is closed and all data up to the final offset has been sent.")
@must("5.8", "The final control event MUST include streamClosed: true")
@must("5.8", "After emitting the final control event, servers MUST close the SSE connection")
def a_control_event_follows_each_data_event(node):
    stream = Stream(node).having(LARGE, b"last")
    stream.get("live=sse", 400)
    events = stream.events("offset=-1")
    for data, number, up_to_date in [(LARGE.decode(), 1, None), ("last", 2, True)]:
        equal(events.take("data"), data)
        control = events.take("control")
        equal((control["streamNextOffset"], control.get("upToDate"), control["streamCursor"].isdigit()), (offset(number), up_to_date, True))
    stream.close(b"final")
    equal(events.take("data"), "final")
    equal(events.take("control"), {"streamNextOffset": offset(3), "streamClosed": True, "upToDate": True})
    equal(events.next(), None)


@check
@must("8", "The Stream-Next-Offset header MUST be set to the tail position")
@must("8", "Servers MUST immediately begin the SSE stream from the tail position")
@must("8", "The first control event MUST include the tail offset in streamNextOffset")
@must("8", "If no data has arrived, the first control event MUST include upToDate: true")
def events_from_now_begin_with_the_end(node):
    stream = Stream(node).having(b"old")
    events = stream.events("offset=now")
    control = events.take("control")
    equal((control["streamNextOffset"], control["upToDate"]), (offset(1), True))
    stream.post(b"new")
    equal(events.take("data"), "new")
    events.take("control")
    stream.close()
    equal((events.take("control")["streamClosed"], events.next()), (True, None))


@check
@must("5.8", "Servers MUST immediately emit a control event with streamClosed: true and upToDate: true")
@must("5.8", "Servers MUST then close the connection")
@must("8", "Regardless of the live parameter, servers MUST return immediately with the closure signal")
@must("8", "The response MUST include Stream-Closed: true and Stream-Up-To-Date: true headers")
@must("8", "The Stream-Next-Offset header MUST be set to the stream's final (tail) offset")
def the_end_of_a_closed_stream_is_reported_at_once(node):
    stream = Stream(node).having(b"x")
    stream.close()
    end = {"stream_closed": "true", "stream_up_to_date": "true", "stream_next_offset": offset(1)}
    has(stream.get("offset=now"), **end)
    has(stream.get("offset=now&live=long-poll&timeout=300", 204), **end)
    for start in ["now", offset(1)]:
        events = has(stream.events(f"offset={start}"), **end)
        equal((events.take("control"), events.next()), ({"streamNextOffset": offset(1), "streamClosed": True, "upToDate": True}, None))


@check
@must("9.1.5", "GET responses for application/json streams MUST return Content-Type: application/json with a body containing a JSON array of all messages in the requested range:")
@must("9.1.5", "If no messages exist in the range, servers MUST return an empty JSON array [].")
def json_is_read_as_an_array(node):
    stream = Stream(node, JSON + "; charset=utf-8").having()
    equal(has(stream.get(), content_type=JSON).body, b"[]")
    stream.post('{"a":1}')
    stream.post("2")
    equal(stream.get().json(), [{"a": 1}, 2])


@check
@must("10.1", "Servers MUST generate ETag headers for GET responses, except for offset=now responses.")
@must("10.1", "When a client provides a valid If-None-Match header that matches the current ETag, servers MUST respond with 304 Not Modified (with no body) instead of re-sending the same data.")
@must("10.1", "ETag and Stream Closure: ETags MUST vary with the stream's closure status.")
@must("10.1", "When a stream is closed (without new data being appended), the ETag MUST change to ensure clients do not receive 304 Not Modified responses that would hide the closure signal.")
def an_entity_tag_changes_with_the_data_and_with_closing(node):
    stream = Stream(node).having(b"a")
    tags = []
    for change in [lambda: stream.post(b"b"), stream.close, lambda: (stream.ask("DELETE", 204), stream.having(b"c")), lambda: None]:
        tag = stream.get().headers["etag"]
        equal(has(stream.at(node.cluster.leader()).get("", 304, if_none_match=f'"other", {tag}'), etag=tag).body, b"")
        for old in tags:
            stream.get("", 200, if_none_match=old)
        true(stream.get("offset=-1&live=long-poll").headers["etag"], "a long poll has one, too")
        tags.append(tag)
        change()


@check
@must("11.1", "Backward Compatibility: Extensions MUST NOT break base protocol semantics.")
@must("11.1", "Clients that do not understand extension parameters or headers MUST be able to operate using only base protocol features.")
@must("11.1", "Extension negotiation MAY be handled through headers or query parameters, but base protocol operations MUST remain functional without extension support.")
def the_records_view_adds_to_the_protocol(node):
    stream, client = Stream(node).having('say "ü"\n'.encode()), logclient.Client(node)
    record = pb.Record(value=b"\0\xff", key=b"k", timestamp_unix_nano=4 * 10**17, headers=[pb.Header(name='a"', value=b"\xff"), pb.Header(name="b")])
    client.log.Produce(pb.ProduceRequest(log=stream.name, record=record), timeout=30)
    equal(stream.get("unknown=1").body, 'say "ü"\n'.encode() + b"\0\xff")
    records = has(stream.get("view=records"), content_type="application/vnd.distlog.records+json", stream_next_offset=offset(2)).json()
    equal((records[0]["offset"], records[0]["encoding"], records[0]["value"]), (0, "text", 'say "ü"\n'))
    equal(records[1], {
        "offset": 1, "time": "1982-09-04T15:06:40.000000000Z", "key": {"encoding": "text", "value": "k"}, "encoding": "base64", "value": "AP8=",
        "headers": [{"name": 'a"', "encoding": "base64", "value": "/w=="}, {"name": "b", "encoding": "text", "value": ""}]})
    equal(stream.get(accept="application/vnd.distlog.records+json").json(), records)
    equal([json.loads(line) for line in stream.get(accept="application/vnd.distlog.records+ndjson").body.splitlines()], records)
    equal(stream.get("view=records&limit=1&encoding=base64").json()[0]["encoding"], "base64")
    stream.post(b"later")
    last = stream.get("view=records&offset=2").json()
    equal(stream.get(f"view=records&time={last[0]['time']}").json(), last)


@check
def events_of_records_resume_after_the_last_id(node):
    stream = Stream(node).having(b"0", b"1")
    events = stream.events("view=records&offset=now")
    equal([events.response.readline() for _ in range(2)], [b"retry: 500\n", b"id: 1\n"], "the position before any record")
    stream.post(b"2")
    stream.close(b"3")
    events = stream.events("view=records&offset=now", last_event_id=1)
    equal([(events.take("message")["value"], events.last_id) for _ in range(2)], [("2", "2"), ("3", "3")])
    equal((events.take("closed"), events.next()), ({"nextOffset": 4}, None))
    stream.get("view=records&live=sse", 204, last_event_id=3)
    stream.get("view=records&live=sse", 400, last_event_id="x")


@check
def a_new_log_of_the_same_name_is_not_mixed_up_with_the_old_one(node):
    stream = Stream(node).having(b"old0", b"old1")
    events = stream.events("view=records&offset=now")
    stream.ask("DELETE", 204)
    equal(events.take("problem")["status"], 404)
    stream.having(b"old0").close(b"old1")
    stream.get("view=records&live=sse", 404, last_event_id=events.last_id)
    behind = stream.begin("offset=now")
    behind.getresponse().read()
    node.freeze()
    current = stream.at(node.cluster.leader(among=[other for other in node.cluster.nodes if other is not node]))
    current.ask("DELETE", 204)
    current.having(b"new0", b"new1")
    behind.request("GET", stream.path("offset=1&live=long-poll"))
    node.signal(signal.SIGCONT)
    equal(has(web.Answer(behind.getresponse()), stream_closed=None).body, b"new1")


@check
def a_follower_loses_its_stream_with_its_right(node):
    workspace = node.workspace
    rules = workspace.path / "reader.csv"
    rules.write_text("p, root, *, create\np, root, *, produce\np, nobody, open*, consume\n")
    server = workspace.server("--listen-http", "127.0.0.1:0", "--acl-policy", str(rules), data="rights").start()
    stream = Stream(server, name="open").having(b"a")
    stream.close(None, 403)
    events = stream.at(server, "nobody").events("view=records")
    events.take("message")
    rules.write_text("p, root, *, produce\n")
    equal((events.take("problem")["reason"], events.next()), ("ACL_DENIED", None))
    server.kill()


@check
@testclock.idle_time()  # the server disconnects a follower that has not read for 60 s
def a_slow_follower_is_held_back_and_loses_nothing(node):
    server = node.workspace.server("--listen-http", "127.0.0.1:0", data="slow").start()
    stream, client = Stream(server).having(), logclient.Client(server)
    slow = [stream.events("view=records") for _ in range(20)]
    for _ in range(10):
        client.produce(stream.name, *[b"x" * 1000] * 1000)
    before = server.resident_bytes()
    for _ in range(20):
        client.produce(stream.name, *[b"x" * 1000] * 1000)
    grown = server.resident_bytes() - before
    true(grown < 20 << 20, f"20 followers that each lag 20 MB more take {grown} bytes")
    equal([slow[0].take("message")["offset"] for _ in range(30_000)], list(range(30_000)))
    descriptors = server.open_descriptors()
    for events in slow:
        events.response.close()
    checks.within(5, lambda: server.open_descriptors() <= descriptors - 20, "the server notices that they have left")
    waiting = stream.events("offset=now")
    waiting.take("control")
    equal((server.terminate(), waiting.next()), (0, None), "the end of a server with a follower")


@check
def requests_behind_a_long_poll_and_silent_connections_harm_nobody(node):
    server = node.workspace.server("--listen-http", "127.0.0.1:0", "--limits-http-connections", "100", data="rough").start()
    stream = Stream(server).having()

    def pipeline(count):
        made = stream.tls.wrap_socket(socket.create_connection(("127.0.0.1", stream.port), timeout=30), server_hostname="localhost")
        made.sendall(f"GET {stream.path('offset=0&live=long-poll&timeout=300')} HTTP/1.1\r\nHost: a\r\n\r\n".encode()
                     + b"GET /livez HTTP/1.1\r\nHost: a\r\n\r\n" * count)
        return made

    patient = pipeline(200)
    stream.head()
    descriptors, before = server.open_descriptors(), server.resident_bytes()
    rough = [pipeline(1500) for _ in range(40)]
    for each in rough:
        socket.socket.shutdown(each, socket.SHUT_WR)
    checks.within(3, lambda: server.open_descriptors() <= descriptors, "the server notices that they have left")
    true(server.resident_bytes() - before < 16 << 20, "their requests were not kept")
    followers = [stream.events("view=records") for _ in range(50)]
    silent = [socket.create_connection(("127.0.0.1", stream.port), source_address=(f"127.0.0.{2 + n % 32}", 0)) for n in range(300)]
    stream.post(b"x")
    equal([each.take("message")["value"] for each in followers], ["x"] * 50)
    answers = b""
    while answers.count(b"HTTP/1.1 200") < 201:
        answers += patient.recv(1 << 16) or sys.exit("the connection with early requests has ended")
    for each in silent:
        each.close()
    server.kill()


@check
def only_listed_origins_may_use_the_port(node):
    origin = "https://app.example"
    server = node.workspace.server("--listen-http", "127.0.0.1:0", "--http-origins", origin, data="origins").start()
    stream = Stream(server).having(b"x")
    true("producer-id" in stream.ask("OPTIONS", 204, origin=origin).headers["access-control-allow-headers"], "the preflight")
    answer = has(stream.get(origin=origin, sec_fetch_site="cross-site"), access_control_allow_origin=origin)
    true("stream-next-offset" in answer.headers["access-control-expose-headers"], "a page can read the offset")
    for method in ["OPTIONS", "GET", "DELETE"]:
        has(stream.ask(method, 403, origin=origin + ".evil"), access_control_allow_origin=None)
    server.kill()


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = streams.cluster(workspace)
        leader = cluster.leader()
        sys.exit(check.run(next(node for node in cluster.nodes if node is not leader), only=sys.argv[1:]))
