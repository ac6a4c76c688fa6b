"""What clients of Durable Streams send and expect with their default settings, at a follower.

    stream_defaults.py [name of a check...]
"""

# test:

import datetime
import json
import sys

from harness import checks, servers, testclock
from harness.checks import equal, true
from harness.clients import logclient, streams, web
from harness.clients.streams import BYTES, JSON, Stream, has

check = checks.Checks()


@check
def batches_of_the_official_producer_are_appended_once(node):
    client, most = logclient.Client(node), 1 << 20
    for kind, body, sizes in [(BYTES, bytes(range(250)) * 4196, [most, 424]),
                              ("text/plain", "€".encode() * 349_600, [most - 1, 225])]:
        stream = Stream(node, kind).having()
        stream.produce(body, 0, 0)
        stream.produce(body, 0, 0, 204)
        values = client.read(stream.name)
        equal([len(value) for value in values], sizes)
        true(b"".join(values) == body, "the log has other bytes")
    stream = Stream(node, JSON).having()
    stream.produce(json.dumps(list(range(20_000))), 0, 0)
    equal([int(value) for value in client.read(stream.name)], list(range(20_000)))


@check
def the_location_is_absolute(node):
    stream = Stream(node)
    has(stream.put(), location=f"https://localhost:{stream.port}{stream.path()}")
    stream = Stream(node)
    answer = stream.put(x_forwarded_proto="http", x_forwarded_host="logs.example, inner", x_forwarded_prefix="/eu/")
    has(answer, location=f"http://logs.example/eu{stream.path()}")


@check
@testclock.idle_time()
@testclock.with_date()
def a_stream_is_gone_at_its_expiry(node):
    written, read, made = (Stream(node) for _ in range(3))
    for stream in [written, read, made]:
        end = testclock.date() + 1
        text = datetime.datetime.fromtimestamp(end, datetime.timezone.utc).isoformat()
        stream.put(201, b"old", stream_expires_at=text)
    # Each record has the cluster's time.
    client = logclient.Client(node)
    checks.within(60, lambda: client.produce("", b"x").timestamp_unix_nano / 1e9 > end + 0.1, "the time has come")
    written.post(b"late", 404)
    read.head(404)
    read.get(status=404)
    made.put(body=b"new")
    equal(made.get().body, b"new")


def text_up_to(events, offset):
    text = ""
    while True:
        kind, data = events.next()
        if kind == "data":
            text += data
        elif json.loads(data)["streamNextOffset"] == offset:
            return text


@check
def a_character_split_over_appends_is_whole_in_events(node):
    stream, text = Stream(node).having(), "aé€😀z"
    followers = [stream.events("offset=-1") for _ in range(2)]
    expected = [part for letter in text for part in [""] * (len(letter.encode()) - 1) + [letter]]
    offsets = []
    for byte, part in zip(text.encode(), expected, strict=True):
        offsets.append(stream.post(bytes([byte])).headers["stream-next-offset"])
        equal([text_up_to(events, offsets[-1]) for events in followers], [part] * len(followers))
        followers.append(stream.events(f"offset={offsets[-1]}"))
    for count, offset in enumerate(offsets, 1):
        equal(text_up_to(stream.events(f"offset={offset}"), offsets[-1]), "".join(expected[count:]))


@check
def a_body_for_a_queue_is_never_split_into_jobs(node):
    stream = Stream(node, BYTES)
    node.cluster.client("queue", "create", stream.name)
    stream.post(bytes(1_500_000), 413)
    stream.post(b"fits")
    equal(logclient.Client(node).read(stream.name), [b"fits"])


@check
def a_cloudevent_in_binary_mode_is_one_record_with_its_attributes(node):
    attributes = {"ce_specversion": "1.0", "ce_id": "7", "ce_source": "/shop%20%E2%82%AC", "ce_type": '"a \\"b\\""'}
    stream, raw = Stream(node, JSON), Stream(node, BYTES)
    stream.put()
    raw.put()
    for body in "[1, 2]", "":
        stream.post(body, **attributes)
    raw.post(bytes(1_500_000), 413, **attributes)
    request = logclient.pb.ConsumeRequest(log=stream.name, max_records=9, consistency=1)
    records = logclient.Client(node).log.Consume(request, timeout=checks.HANG).records
    equal([record.value for record in records], [b"[1, 2]", b""])
    equal({header.name: header.value.decode() for header in records[0].headers},
          {"ce_specversion": "1.0", "ce_id": "7", "ce_source": "/shop €", "ce_type": 'a "b"', "content-type": JSON})
    answer = web.ask(stream.port, "POST", f"/v1/records/{stream.name}", '{"value": 1}', {"ce-specversion": "1.0"}, stream.tls)
    true(answer.status == 400 and b"/v1/stream" in answer.body, answer.body)


if __name__ == "__main__":
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        cluster = streams.cluster(workspace, elections=False)
        leader = cluster.leader()
        sys.exit(check.run(next(node for node in cluster.nodes if node is not leader), only=sys.argv[1:]))
