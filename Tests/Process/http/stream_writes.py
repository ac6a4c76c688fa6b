"""Writes of the Durable Streams protocol: each sentence with MUST about them, on a follower of a real cluster.

    stream_writes.py [name of a check...]
"""

import concurrent.futures
import json
import sys

from harness import checks, servers, testclock
from harness.checks import equal, true
from harness.clients import logclient, streams, stubs, web
from harness.clients.streams import BYTES, JSON, Stream, has, must, offset
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc

check = checks.Checks()


@check
@must("4.1", "Servers MUST treat the header as present only when its value is exactly true (case-insensitive comparison).")
@must("4.1", "Other values such as false, yes, 1, or empty string MUST be treated as if the header were absent.")
def only_true_closes_a_stream(node):
    stream = Stream(node).having()
    for value in ["false", "yes", "1", ""]:
        has(stream.post(b"x", stream_closed=value), stream_closed=None)
        stream.post(None, 400, stream_closed=value)
    has(stream.post(b"x", stream_closed="TRUE"), stream_closed="true")


@check
@must("5.1", "If the stream already exists at {stream-url}, the server MUST either: return 200 OK if the existing stream's configuration (content type, TTL/expiry, and closure status) matches the request, or; return 409 Conflict if it does not.")
@must("5.1", "Closure status matching: When checking for idempotent success (200 OK), servers MUST compare the Stream-Closed header in the request against the stream's current closure status.")
def a_put_succeeds_again_only_with_the_same_configuration(node):
    stream = Stream(node)
    has(stream.put(body=b"first", stream_ttl=3600), location=f"https://localhost:{stream.port}{stream.path()}",
        content_type="text/plain", stream_next_offset=offset(1))
    has(stream.put(200, body=b"again", stream_ttl=3600, content_type="TEXT/plain; charset=utf-8"), stream_next_offset=offset(1))
    equal(stream.get().body, b"first")
    for other in [{}, {"stream_ttl": 60}, {"stream_ttl": 3600, "content_type": JSON}, {"stream_ttl": 3600, "stream_closed": "true"}]:
        stream.put(409, **other)
    closed = Stream(node)
    has(closed.put(body=b"all", stream_closed="true"), stream_closed="true")
    has(closed.put(200, stream_closed="true"), stream_closed="true")
    closed.put(409)
    equal(has(closed.get(), stream_closed="true").body, b"all")
    has(Stream(node).put(content_type=None), content_type=BYTES, stream_next_offset=offset(0))


@check
@must("5.1", "The value MUST be a non-negative integer in decimal notation without leading zeros, plus signs, decimal points, or scientific notation (e.g., 3600 is valid; +3600, 03600, 3600.0, and 3.6e3 are not).")
@must("5.1", "Implementations MAY define a deterministic precedence rule, but MUST document it.")
def an_expiry_is_a_plain_number_or_a_time_and_not_both(node):
    stream, time_ = Stream(node), "2099-01-31T12:00:00Z"
    for text in ["+3600", "03600", "3600.0", "3.6e3", "-1", "", "9" * 19]:
        stream.put(400, stream_ttl=text)
    for text in ["tomorrow", "2099-01-31", "2001-01-01T00:00:00Z"]:
        stream.put(400, stream_expires_at=text)
    stream.put(400, stream_ttl=1, stream_expires_at=time_)
    stream.head(404)
    stream.put(stream_expires_at=time_)
    stream.put(200, stream_expires_at="2099-01-31T13:00:00+01:00")
    has(stream.head(), stream_expires_at=time_, stream_ttl=None, cache_control="no-store")


@check
@must("5.2", "MUST match the stream's existing content type when a body is provided.")
@must("5.2", "Servers MUST return 409 Conflict when the content type is valid but does not match the stream's configured type.")
@must("5.2", "When the request body is empty, servers MUST NOT reject based on Content-Type and MAY ignore it entirely.")
@must("12.4", "Servers MUST validate that appended content types match the stream's declared content type to prevent type confusion attacks.")
def a_body_needs_the_content_type_of_its_stream(node):
    stream = Stream(node).having()
    equal(stream.post(b"{}", 409, content_type=JSON).reason(), "CONTENT_TYPE_MISMATCH")
    stream.post(b"x", 400, content_type=None)
    stream.post(b"x", content_type="Text/Plain;charset=utf-8")
    has(stream.post(None, content_type=JSON, stream_closed="true"), stream_next_offset=offset(1))
    Stream(node).post(b"x", 404)


@check
@must("5.2", "Stream-Seq values are opaque strings that MUST compare using simple byte-wise lexicographic ordering.")
@must("5.2", "Servers MUST document the scope they enforce.")
@must("5.2", "If provided and less than or equal to the last appended sequence (as determined by lexicographic comparison), the server MUST return 409 Conflict.")
@must("5.2", "Sequence numbers MUST be strictly increasing.")
@must("12.6", "Servers MUST reject sequence regressions to maintain stream integrity.")
def stream_seq_must_rise_byte_by_byte(node):
    stream = Stream(node).having()
    for seq, status in [("2", 204), ("10", 409), ("2", 409), ("20", 204), ("a", 204), ("B", 409), (None, 204), ("a", 409)]:
        stream.post(str(seq).encode(), status, stream_seq=seq)
    equal(stream.get().body, b"220aNone")
    Stream(node).having().post(b"the scope is one stream", stream_seq="1")


@check
@must("5.2", "Append-and-close requests are NOT idempotent (without idempotent producer headers): if the stream is already closed and the request includes a body but no idempotent producer headers, servers MUST return 409 Conflict with Stream-Closed: true, since the body cannot be appended.")
@must("5.2", "Servers MUST reject POST requests with an empty body (Content-Length: 0 or no body) with 400 Bad Request, unless the Stream-Closed: true header is present (which allows closing without appending data).")
@must("5.2", "When a client attempts to append to a closed stream (without Stream-Closed: true), servers MUST return: 409 Conflict status code; Stream-Closed: true header; Stream-Next-Offset: <offset>: The final offset of the closed stream (useful for clients to know the stream's final position)")
def a_closed_stream_refuses_records_and_says_where_it_ends(node):
    stream = Stream(node).having(b"a")
    stream.post(b"", 400)
    end = {"stream_closed": "true", "stream_next_offset": offset(2)}
    has(stream.close(b"b"), **end)
    has(stream.close(b"b", 409), **end)
    has(stream.post(b"{}", 409, content_type=JSON), **end)
    has(stream.close(), **end)
    has(stream.head(), **end)
    equal(stream.get().body, b"ab")


@check
@must("5.2.1", "All three producer headers MUST be provided together or none at all.")
@must("5.2.1", "If only some headers are provided, servers MUST return 400 Bad Request.")
@must("5.2.1", "MUST be a non-empty string; empty values result in 400 Bad Request")
@must("5.2.1", "MUST be a non-negative integer ≤ 2^53-1 (for JavaScript interoperability)")
@must("5.2.1", "MUST be a non-negative integer ≤ 2^53-1 (for JavaScript interoperability)")
def the_headers_of_a_producer_are_checked(node):
    stream, whole = Stream(node).having(), {"producer_id": "p", "producer_epoch": 0, "producer_seq": 0}
    for name in whole:
        stream.post(b"x", 400, **{name: whole[name]})
        stream.post(b"x", 400, **{**whole, name: None})
        stream.post(b"x", 400, **{**whole, name: ""})
    for text in [-1, "1.0", "1e1", "x", 2**53, 2**64]:
        stream.produce(b"x", text, 0, 400)
        stream.produce(b"x", 0, text, 400)
    stream.produce(b"x", 0, 0, 400, id="p" * 129)
    stream.produce(b"x", 2**53 - 1, 0)
    has(stream.produce(b"x", 2**53 - 1, 2**53 - 1, 409), producer_expected_seq="1")


@check
def a_producer_is_deduplicated_and_fenced(node):
    stream = Stream(node).having()
    has(stream.produce(b"-", 0, 1, 409), producer_expected_seq="0", producer_received_seq="1")
    has(stream.produce(b"a", 0, 0, stream_seq="1"), producer_epoch="0", producer_seq="0", stream_next_offset=offset(1))
    stream.produce(b"-", 0, 1, 409, stream_seq="1")
    stream.produce(b"b", 0, 1)
    has(stream.produce(b"a", 0, 0, 204, stream_seq="1"), producer_seq="1")
    stream.produce(b"c", 0, 0, id="other")
    stream.produce(b"-", 5, 1, 400)
    stream.produce(b"d", 5, 0)
    has(stream.produce(b"-", 0, 2, 403), producer_epoch="5")
    has(stream.produce(b"e", 5, 1, stream_closed="true"), stream_closed="true")
    has(stream.produce(b"e", 5, 1, 204, stream_closed="true"), stream_closed="true")
    has(stream.produce(b"-", 5, 2, 409), stream_closed="true")
    stream.produce(b"-", 0, 0, 409, id="other")
    equal(stream.get().body, b"abcde")


@check
@must("5.2.1", "Servers MUST serialize validation + append operations per (stream, producerId) pair.")
def the_same_request_on_all_servers_at_once_is_appended_once(node):
    stream = Stream(node, JSON).having()
    everywhere = [stream.at(each) for each in node.cluster.nodes] * 2
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        for seq in range(20):
            answers = pool.map(lambda each: each.produce(str(seq), 0, seq, None).status, everywhere)
            equal(sorted(answers), [200] + [204] * 5)
    equal(stream.get().json(), list(range(20)))


@check
@must("9.1.1", "For application/json streams, servers MUST preserve message boundaries.")
@must("9.1.1", "Each POST request stores messages as a distinct unit, and GET responses MUST return data as a JSON array containing all messages from the requested offset range.")
@must("9.1.2", "When a POST request body contains a JSON array, servers MUST flatten exactly one level of the array, treating each element as a separate message.")
@must("9.1.3", "Servers MUST reject POST requests containing empty JSON arrays ([]) with 400 Bad Request.")
@must("9.1.4", "Servers MUST validate that appended data is valid JSON.")
@must("9.1.4", "If validation fails, servers MUST return 400 Bad Request with an appropriate error message.")
def json_is_validated_and_an_array_is_flattened_once(node):
    stream = Stream(node, JSON)
    has(stream.put(body="[]"), stream_next_offset=offset(0))
    for body in ['{"a": 1}', ' [{"b": "],["}, 2 ] ', "[[1,2], [3,4]]", "[[[1,2,3]]]", "12345678901234567890.10"]:
        stream.post(body)
    for body in ["[]", "[ ]", "{", "[1,]", "01", "1 2", "{'a':1}", '"\\x"', "NaN", b'"\xff"', " ", "[" * 100_000]:
        stream.post(body, 400)
    equal(stream.get().body, b'[{"a": 1},{"b": "],["},2,[1,2],[3,4],[[1,2,3]],12345678901234567890.10]')
    equal(logclient.Client(node).read(stream.name)[2:4], [b"2", b"[1,2]"])
    stream.post(json.dumps([0] * 250_001), 413)
    stream.post(json.dumps("x" * (1 << 20)), 413)
    has(stream.post(json.dumps(["ü" * 20] * 10_000)), stream_next_offset=offset(10_007))


@check
@must("5.4", "Soft-delete: When a stream has active forks (reference count > 0), the server MUST transition the stream to a soft-deleted state rather than fully removing it.")
@must("5.4", "Deleting an already soft-deleted stream MUST return 410 Gone, consistent with all other direct operations on a soft-deleted stream (GET, HEAD, POST, DELETE).")
@must("5.1", "Servers MUST return 400 Bad Request if the offset exceeds the source stream's tail.")
@must("8", "Fork offset validity: The Stream-Fork-Offset value MUST be an offset previously returned by the server (via Stream-Next-Offset).")
@must("9.1.5", "When a forked stream uses application/json, reads spanning the fork boundary (returning both inherited and fork messages) MUST wrap all messages in a single JSON array.")
@must("5.7", "Servers MUST return it immediately without waiting.")
@must("5.7", "Offset at the fork's tail: Servers MUST wait only for the fork's own appends.")
@must("5.7", "Appends to the source stream after fork creation MUST NOT unblock waiters on the fork.")
def there_are_no_forks_and_no_subscriptions(node):
    """These sentences apply only to forks. So a stream is deleted at once."""
    source, fork = Stream(node).having(b"x"), Stream(node)
    true("cannot fork" in fork.put(501, stream_forked_from=source.path(), stream_fork_offset=offset(9)).json()["detail"], "a sentence")
    fork.head(404)
    true("no subscriptions" in Stream(node, name="__ds/subscriptions/a").put(501).json()["detail"], "a sentence")
    source.ask("DELETE", 204)
    for method in ["DELETE", "GET", "HEAD"]:
        source.ask(method, 404)
    equal(source.having().get().body, b"")


@check
@must("12.1", "Implementations MUST provide appropriate access controls to prevent unauthorized stream creation, modification, or deletion, but may do so using any mechanism they choose, including extending the protocol with authentication-related parameters or headers as described in Section 11.2.")
@must("12.2", "If stream URLs are guessable, servers MUST enforce access controls even when using shared caches.")
@must("12.11", "All protocol operations MUST be performed over HTTPS (TLS) in production environments to protect data in transit.")
def the_access_rules_apply_and_no_shared_cache_may_store_a_response(node):
    stream = Stream(node).having(b"x" * 300_000, b"y")
    nobody = stream.at(node, "nobody")
    for ask in [nobody.put, lambda status: nobody.post(b"x", status), lambda status: nobody.close(None, status), nobody.head,
                lambda status: nobody.get("", status), lambda status: nobody.ask("DELETE", status)]:
        ask(403)
    for query in ["", f"offset={offset(0)}", "offset=-1&live=long-poll"]:
        true(stream.get(query).headers["cache-control"].startswith("private"), "only the client may store it")
    true("sandbox" in stream.get().headers["content-security-policy"], "a browser does not run a stream's content")
    equal(web.ask(stream.port, path=stream.path()).status, 400, "the status without TLS")
    for name in ["", "a/b", "..%2Fdefault", "x" * 250, "__distlog"]:
        equal(web.ask(stream.port, "PUT", f"/v1/stream/{name}", tls=stream.tls).status, 400, f"the status for {name!r}")


@check
def the_default_log_is_a_stream_of_bytes(node):
    stream = Stream(node, BYTES, "default")
    stream.put(200)
    stream.put(409, content_type=JSON)
    has(stream.post(b"\0\xff"), stream_next_offset=offset(1))
    equal(stream.get().body, b"\0\xff")
    for answer in [stream.close(None, 501), stream.produce(b"x", 0, 0, 501), stream.ask("DELETE", 501)]:
        true("default" in answer.json()["detail"], "a sentence")


def follow(client, **fields):
    """A reader without a deadline, which would be in real time: a second of idle time can take 16."""
    return client.stream(timeout=None, **fields)


@check
@testclock.idle_time()
@testclock.with_date()
def a_stream_expires_unless_it_is_used(node):
    client = logclient.Client(node)
    kept = Stream(node)
    kept.put(stream_ttl=3)
    reader = follow(client, log=kept.name, heartbeat_ms=1000)
    true(b"after 3 s without a read or write" in node.cluster.client("log", "show", kept.name), "the operator sees it")
    node.cluster.client("log", "set", kept.name, "--expires-in", "none")
    reader.cancel()
    idle, written, read, followed, consumed, in_order = all_ = [Stream(node) for _ in range(6)]
    followed.put(stream_ttl=3)
    events = followed.events("offset=now")
    consumed.put(stream_ttl=3)
    calls = [follow(client, log=consumed.name)]
    in_order.put(stream_ttl=3)
    calls.append(follow(client, logs=[in_order.name]))
    idle.put(stream_ttl=3)
    has(idle.head(), stream_ttl="3")
    equal(client.describe(idle.name).config.expire_idle_ms, 3000)
    for stream in written, read:
        stream.put(stream_ttl=3)
    began = left = testclock.now()

    def use():
        nonlocal left
        left = testclock.now()
        written.post(b"x")
        read.get()
        return idle.head(None).status == 404 and testclock.now() - began > 9

    checks.within(15, use, "the idle stream expires, although HEAD asks for it")
    for stream in all_[1:]:
        stream.head()
    events.response.close()
    for call in calls:
        call.cancel()
    checks.within(10, lambda: any(stream.head(None).status == 404 for stream in all_[1:]), "a stream expires after its use")
    true(testclock.now() - left > 2.5, "no stream expires early")
    checks.within(10, lambda: all(stream.head(None).status == 404 for stream in all_), "all expire")
    kept.head()


@check
@testclock.idle_time()
@testclock.with_date()
def a_reader_keeps_a_log_that_begins_to_expire_later(node):
    client = logclient.Client(node)
    followed, consumed, in_order, behind, recreated, large, idle = all_ = [Stream(node, BYTES) for _ in range(7)]
    for stream in all_:
        stream.put()
    for _ in range(16):
        client.produce(large.name, bytes(500_000))
    events = followed.events("offset=now")
    small_window = stubs.channel(node.address, node.cluster.root, **{"grpc.http2.bdp_probe": 0})
    calls = [follow(client, log=consumed.name, heartbeat_ms=1000), follow(client, logs=[in_order.name], heartbeat_ms=1000),
             follow(client, logs=[recreated.name], on_truncated=pb.ON_TRUNCATED_EARLIEST, heartbeat_ms=1000),
             rpc.LogStub(small_window).ConsumeStream(pb.ConsumeRequest(logs=[large.name, behind.name], start=pb.START_EARLIEST))]
    for call in calls:
        next(call)
    recreated.ask("DELETE", 204)
    recreated.put(stream_ttl=3)
    for stream in followed, consumed, in_order, behind:
        client.update(stream.name, expire_idle_ms=3000)
    client.update(idle.name, expire_idle_ms=5000)
    checks.within(15, lambda: idle.head(None).status == 404, "the log without a reader expires")
    equal([stream.head(None).status for stream in all_[:5]], [200] * 5, "statuses")
    events.response.close()
    for call in calls:
        call.cancel()


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = streams.cluster(workspace, elections=False)
        leader = cluster.leader()
        sys.exit(check.run(next(node for node in cluster.nodes if node is not leader), only=sys.argv[1:]))
