"""Each parameter, header and member of a request is obeyed, or the request is refused and changes nothing.

    request_input.py [CHECK ...]
"""

import json
import sys

from harness import checks, servers
from harness.checks import equal, true
from harness.clients import logclient, pythonlibrary, stubs, web
from harness.clients.streams import JSON, Stream, has, offset
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas

check = checks.Checks()
TEXT = {"Content-Type": "text/plain"}
CALL = {"Content-Type": JSON}
PRODUCER = {"Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0"}


def ask(cluster: kafkas.Cluster, line: str, body: str | None = None, headers: dict[str, str] | None = None) -> web.Answer:
    return web.ask(cluster.nodes[0].http_port, *line.split(), body, headers, cluster.tls(), timeout=checks.HANG)


def append(stream: Stream, *records: tuple[str, str]) -> None:
    lines = "\n".join(json.dumps({"key": key, "value": value}) for key, value in records)
    equal(web.ask(stream.port, "POST", f"/v1/records/{stream.name}", lines, None, stream.tls).status, 200)


@check
def input_with_one_meaning_is_accepted(cluster: kafkas.Cluster) -> None:
    for request in [
        ("PUT /v1/stream/a", None, {**TEXT, "Stream-TTL": "9999"}),
        ("PUT /v1/stream/t", None, {"Distlog-Partitions": "2", "Distlog-Compact": "true", "Distlog-Compact-After": "1h"}),
        ("POST /v1/records/a?expectedOffset=0", '{"key":"k","value":"v","log":"a"}'),
        ("POST /v1/records/a", '{"log":"other","partition":2,"offset":7,"encoding":"text","value":"a copy"}'),
        ("POST /v1/stream/a", "x", {**TEXT, "Stream-Closed": "yes", "X-Forwarded-For": "127.0.0.1"}),
        ("POST /v1/stream/a", "x", {**TEXT, **PRODUCER, "Stream-Seq": "1", "Stream-Closed": "true"}),
        ("GET /v1/stream/a?offset=-1&live=long-poll&cursor=1&timeout=1&limit=1&",),
        ("GET /v1/stream/a?offset=-1&cursor=1&foo=bar&baz=qux",), ("HEAD /v1/stream/a?offset=1",),
        (f"GET /v1/stream/a?tail=1&offset={offset(1)}",),
        ("GET /v1/stream/a?tail=1&encoding=text", None,
         {"Accept": "application/vnd.distlog.records+json", "If-None-Match": '"x"'}),
        ("GET /v1/stream/a?live=sse&view=records", None, {"Last-Event-ID": "0"}),
        ("GET /v1/stream/t?partitions=all&view=ndjson&key=k&onLost=skip&cursor=c",),
        ("GET /v1/keys/a?key=k&encoding=text&timeout=1",), ("GET /v1/cursors/*?afterLog=a&after=b&prefix=c",),
        ("GET /v1/cursors/a?afterLog=a&after=b",), ("GET /v1/logs?after=a&_=1700000000", None, {"If-None-Match": '"x"'}),
        ("GET /v1/logs?prefix=a&sort=name&skip=0&limit=1&partitions=all",),
        ("GET /v1/consumers?prefix=a&skip=0&limit=1&partitions=all",), ("GET /readyz?verbose",),
        *((f"GET {path}?utm_source=mail",) for path in ("/metrics", "/livez", "/ui")),
        ("POST /", '{"record":{"value":"eA==","offset":0}}'), ("GET /?offset=0&log=default",),
    ]:
        answer = ask(cluster, *request)
        true(answer.status < 300, f"{request}: {answer.status} {answer.body}")


@check
def other_input_is_refused_and_changes_nothing(cluster: kafkas.Cluster) -> None:
    client = logclient.Client(cluster.nodes[0])
    Stream(cluster.nodes[0], name="b").having(b"first")
    before = client.names(), client.offsets("default")
    for expected, *request in [
        ("TruncateLog", "DELETE /v1/stream/b?before=1"), ("the whole log", "DELETE /v1/stream/b?dryRun=true"),
        ("if-match", "DELETE /v1/stream/b", None, {"If-Match": '"x"'}),
        ("producer-id", "PUT /v1/stream/c", "x", {**TEXT, **PRODUCER}),
        ("if-none-match", "PUT /v1/stream/c", None, {"If-None-Match": "*"}),
        ("did you mean distlog-partitions?", "PUT /v1/stream/c", None, {"Distlog-Partition": "2"}),
        ("6min", "PUT /v1/stream/c", None, {"Distlog-Compact": "true", "Distlog-Compact-After": "6m"}),
        ("expectedOffset= on /v1/records", "POST /v1/stream/b?expectedOffset=9", "x", TEXT),
        *((words, f"POST /v1/{route}/b", '{"value":"v"}', TEXT | header) for route in ("stream", "records") for words, header in [
            ("expectedOffset", {"If-Match": '"x"'}), ("Producer-Id", {"Idempotency-Key": "k"}),
            ("stream-ttl", {"Stream-TTL": "1"}), ("distlog-cluster", {"Distlog-Cluster": "other"})]),
        ("more than once", "POST /v1/stream/b", None, {"Stream-Closed": "true", "stream-closed": "false"}),
        ("did you mean offset?", "GET /v1/stream/b?ofset=1"), ("needs view=", "GET /v1/stream/b?encoding=base64"),
        ("only one of", "GET /v1/stream/b?offset=0&tail=1"), ("only one of", "GET /v1/stream/b?time=2020-01-01T00:00:00Z&tail=1"),
        ("needs partitions=all", "GET /v1/stream/b?onLost=skip"),
        ("long-poll", "GET /v1/stream/b?offset=-1&live=sse&timeout=9"),
        ("long-poll", "GET /v1/stream/b?view=records&live=sse&limit=9"),
        ("live=sse", "GET /v1/stream/b", None, {"Last-Event-ID": "0"}),
        *((words, "POST /v1/records/b", '{"value":"v"}\n' + json.dumps({"value": "v", **more})) for words, more in [
            ("line 2: \"log\" is not the log", {"log": "a"}), ("not the log", {"log": ""}), ("<partition>", {"partition": 1}),
            ("expectedOffset", {"offset": 1}), ("hasNullValue", {"hasNullValue": True}),
            ("hasEmptyKey", {"key": "k", "hasEmptyKey": True}),
            ("differs", {"value": "AA==", "term": 1, "timestamp": "2020-01-01T00:00:00Z", "timestampUnixNano": "1"})]),
        ("several logs", "GET /v1/cursors/b?afterLog=a"), ("more than once", "GET /v1/logs?prefix=a&prefix=b"),
        ("\"sort\"", "GET /v1/consumers?sort=name"), ("takes none", "GET /v1/cluster?server=2"),
        ("expectedOffset", "POST /", '{"record":{"value":"eA==","offset":7}}'),
        ("twice", "POST /", '{"record":{"value":"eA==","value":"eQ=="}}'), ("not in both", "GET /?offset=0", '{"offset":1}'),
        ("only the log", "POST /?log=", '{"record":{"value":"eA=="}}'),
        ("is empty", "POST /log.v1.Log/Produce", '{"log":"","record":{"value":"eA=="}}', CALL),
        ("is empty", "POST /log.v1.Logs/TruncateLog", '{"name":"","beforeOffset":1}', CALL),
        ("\"log\"", "POST /log.v1.Log/Produce?log=b", '{"record":{"value":"eA=="}}', CALL),
        ("producerId", "POST /log.v1.Log/Produce", '{"record":{"value":"eA=="}}', CALL | {"Idempotency-Key": "k"}),
    ]:
        answer = ask(cluster, *request)
        equal(answer.status, 400, f"the status of {request} ({answer.body})")
        said = answer.json().get("detail") or answer.json()["message"]
        true(expected in said, f"{request}: {said!r} lacks {expected!r}")
    equal((client.names(), client.offsets("default")), before)
    equal((client.read("b"), client.describe("b").closed), ([b"first"], False))


@check
def a_key_selects_its_records(cluster: kafkas.Cluster) -> None:
    stream = Stream(cluster.nodes[0]).having()
    append(stream, *[("alice", "a" * 100_000)] * 15)  # more than one step of the search
    append(stream, ("bob", "1"), ("alice", "a"), ("bob", "2"), ("b b", "3"))
    end = {"stream_next_offset": offset(19), "stream_up_to_date": "true"}
    equal([has(stream.get(f"key={key}"), **end).body for key in ("bob", "b+b", "eve")], [b"12", b"3", b""])
    equal([each["offset"] for each in stream.get("key=bob&view=records").json()], [15, 17])
    equal(has(stream.get("key=bob&limit=1"), stream_next_offset=f"{offset(16)}.1.1").body, b"1")
    equal(has(stream.get(f"key=bob&offset={offset(16)}.1.1"), **end).body, b"2")

    every, bobs = (stream.events(f"view=records&offset=19{key}") for key in ("", "&key=bob"))
    values, poll = stream.events("offset=18&key=bob"), stream.begin("offset=19&live=long-poll&key=bob&timeout=300")
    equal(values.take("control")["upToDate"], True)
    for record in ("alice", "a"), ("bob", "4"):
        append(stream, record)
        equal(every.take("message")["value"], record[1])
    equal((bobs.take("message")["offset"], poll.getresponse().read()), (20, b"4"))
    equal(next(data for kind, data in iter(values.next, None) if kind == "data"), "4")


@check
def a_log_of_json_takes_other_values_only_from_kafka_and_as_dead_letters(cluster: kafkas.Cluster) -> None:
    stream, client = Stream(cluster.nodes[0], JSON).having(b"1"), logclient.Client(cluster.nodes[0])
    client.create("events", content_type="Application/CloudEvents+JSON; charset=utf-8", partitions=2)
    client.create("plain")
    for place, write in [
        (1, lambda: client.produce(stream.name, b"2", b"paid")),
        (0, lambda: client.produce("events", b"{", partitioner=pb.PARTITIONER_CRC32)),
        (0, lambda: client.produce_all(logclient.request("plain", b"paid"), logclient.request(stream.name, b"paid"))),
    ]:
        true(stubs.failure(write).message.startswith(f"records[{place}].value: "), "the refusal names the record")
    equal((client.read(stream.name), client.read("plain")), ([b"1"], []))
    client.produce(stream.name, b"")
    cluster.await_topic(stream.name, 1)
    cluster.kcat("-P", "-t", stream.name, text=b"1],[2")
    expected = [1, None, {"$base64": "MV0sWzI="}]
    equal((stream.get().json(), json.loads(stream.events("offset=-1").take("data"))), (expected, expected))

    client.produce("plain", b"paid")
    with pythonlibrary.connect(cluster.nodes[0]) as library:
        library.create_group("copying", "plain", slots=1, session=3600, dead_letter_log=stream.name, max_attempts=1)
        for work in library.group("copying", "plain", stop="end"):
            work.produce(stream.name, work)
    (letter,) = stream.get("view=records&offset=3").json()
    true(letter["value"] == "paid" and "is for JSON" in str(letter["headers"]), f"the output has failed its record: {letter}")


@check
def a_queue_of_json_takes_only_json(cluster: kafkas.Cluster) -> None:
    cluster.client("queue", "create", "jobs", "--content-type", JSON)
    cluster.client("produce", "--log", "jobs", "paid", code=1, says="is for JSON")
    for value, status in ("cGFpZA==", 400), ("e30=", 200):
        body = json.dumps({"queue": "jobs", "schedule": {"name": "daily", "cron": "@daily", "value": value}})
        equal(ask(cluster, "POST /log.v1.Queues/SetSchedule", body, CALL).status, status)


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, count=1), only=sys.argv[1:]))
