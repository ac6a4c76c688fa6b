"""Appends of NDJSON and cursors over HTTP, on a follower of a real cluster.

    http_records.py [CHECK ...]
"""

# test:

import gzip
import json
import random
import sys

from harness import checks, servers
from harness.checks import equal, true
from harness.clients import streams
from harness.clients.httprecords import ask
from harness.clients.logclient import Client
from harness.clients.streams import JSON, Stream
from harness.clients.stubs import log_pb2 as pb

check = checks.Checks()
LINES = """\
{"value": "t\\u00e9a\\n", "key": "k", "headers": {"source": "shop", "try": 2}}
{"value": {"id": 12345678901234567890, "price":1.50}, "key": 42, "time": "2020-01-02T03:04:05Z"}
{"value": "AP8=", "encoding": "base64", "key": {"encoding": "base64", "value": "/w=="}}
{"value": "", "key": null, "headers": [{"name": "a", "value": "1"}, {"name": "a", "value": ""}]}
{"value": "quoted", "encoding": "json"}
"""
RECORDS = [
    ("téa\n".encode(), b"k", [("source", b"shop"), ("try", b"2")]), (b'{"id": 12345678901234567890, "price":1.50}', b"42", []),
    (b"\0\xff", b"\xff", []), (b"", b"", [("a", b"1"), ("a", b"")]), (b'"quoted"', b"", [])]


def stored(node, log):
    client = Client(node)
    answers = client.stream(log=log, stop=pb.STOP_END, consistency=pb.READ_LINEARIZABLE)
    return [(r.value, r.key, [(h.name, h.value) for h in r.headers]) for answer in answers for r in answer.records]


@check
def each_line_is_a_record_in_any_log(node):
    source, copy = Stream(node).having(), Stream(node).having()
    for log in "default", source.name:
        equal(ask(node, "POST", f"records/{log}", LINES), {"offset": 0, "nextOffset": 5})
        equal(stored(node, log), RECORDS)
    view = source.get("view=ndjson").body
    true(b"2020-01-02T03:04:05" in view, "the record has its own time")
    ask(node, "POST", f"records/{copy.name}", gzip.compress(view), headers={"content-encoding": "gzip"})
    equal(copy.get("view=ndjson").body, view, "the copy")


def random_members(chance):
    """Those of a line that is often valid. Each member has its odds, its usual value, and other values."""
    return {name: chance.choice([usual, chance.choice(others)]) for name, odds, usual, *others in [
        ("value", 0.95, "dg==", "", "é", "a-_b", 'a"b', [1, {}], None, "d"),
        ("key", 0.4, "aw==", {"encoding": "text", "value": "k"}, {"value": [2], "encoding": "json"}, {"value": "k"}, 7, None),
        ("encoding", 0.4, "base64", "text", "json", "hex", None), ("offset", 0.4, 7, None), ("term", 0.3, 1, None),
        ("time", 0.2, "2020-01-31T12:00:00.5Z", "1970-01-01", None), ("timestamp", 0.2, "2020-01-31T12:00:00+01:00", 17),
    ] if chance.random() < odds}


@check
def a_simple_line_means_the_same_with_an_empty_list_of_headers(node):
    """Headers lead a line to the general reader. So does the first string without an encoding in a request."""
    chance, logs = random.Random(1), [Stream(node).having(), Stream(node).having()]
    connection = logs[0].begin("offset=now")
    connection.getresponse().read()

    def post(log, members):
        first = '{"value": "first", "time": "2020-01-01T00:00:00Z"}\n'
        connection.request("POST", f"/v1/records/{log.name}", (first + json.dumps(members, ensure_ascii=False)).encode())
        answer = json.load(connection.getresponse())
        return answer.get("offset"), answer.get("detail")
    for members in (random_members(chance) for _ in range(150)):
        equal(post(logs[0], members), post(logs[1], {**members, "headers": []}), f"the answer to {members}")
    connection.close()
    simple, general = ([{**record, "time": record["time"].startswith("2020") and record["time"]}
                        for record in log.get("view=records").json()] for log in logs)
    equal(simple, general)
    true(len(simple) > 80, f"only {len(simple)} records were valid")


@check
def a_producer_writes_records_with_keys_once(node):
    lines = "\n".join(json.dumps({"key": f"k{number}", "value": number}) for number in range(20))

    def write(server, path, epoch, seq, status):
        return ask(server, "POST", f"records/{path}", lines, status,
                   headers={"producer-id": "p", "producer-epoch": str(epoch), "producer-seq": str(seq)})

    for partitions, query in (None, ""), (4, "?partitioner=murmur2"):
        stream = Stream(node, JSON)
        stream.put(distlog_partitions=partitions)
        path = stream.name + query
        for seq, server in enumerate(node.cluster.nodes):
            answer = write(server, path, 1, seq, 200)
            equal(len({each["partition"] for each in answer["records"]}) if partitions else answer["offset"],
                  partitions or 20 * seq)
            write(node, path, 1, seq, 204)
        write(node, path, 1, 4, 409)
        write(node, path, 0, 3, 403)
        equal(sorted(each["value"] for each in stream.get("partitions=all&view=records").json()), sorted(list(range(20)) * 3))
    write(node, "default", 0, 0, 400)


@check
def a_repeat_with_an_expected_offset_is_recognized(node):
    stream = Stream(node).having()

    def write(server, producer, seq, expected, status):
        return ask(server, "POST", f"records/{stream.name}?expectedOffset={expected}", {"value": f"{producer}{seq}"}, status,
                   headers={"producer-id": producer, "producer-epoch": "0", "producer-seq": str(seq)})

    equal(write(node, "p", 0, 0, 200), {"offset": 0, "nextOffset": 1})
    for server in node.cluster.nodes:
        write(server, "p", 0, 0, 204)
        refusal = write(server, "q", 0, 0, 409)
        equal((refusal["reason"], refusal["metadata"]), ("OFFSET_MISMATCH", {"next": "1"}))
    true("an earlier try" in refusal["detail"], refusal["detail"])
    write(node, "q", 0, 1, 200)
    stream.close()
    write(node, "p", 0, 0, 204)
    equal(write(node, "p", 1, 2, 409)["reason"], "LOG_CLOSED")
    equal(stream.get().body, b"p0q0")


@check
def a_log_of_json_takes_only_json(node):
    stream = Stream(node, JSON).having()
    path, producer = f"records/{stream.name}", {"producer-id": "p", "producer-epoch": "0", "producer-seq": "0"}
    for value, encoding, says in [("paid", None, 'line 2: in a log of JSON, a string needs "encoding"'), ("7", None, "encoding"),
                                  ("paid", "text", "records[1].value"), ("{", None, "is for JSON")]:
        for headers in None, producer:
            found = ask(node, "POST", path, '{"value": 1}\n' + json.dumps({"value": value, "encoding": encoding}), 400,
                        headers=headers)
            true(says in found["detail"], f"{value} gives {found}")
    for value, encoding in ("paid", "json"), ("7", "text"), ('{"a": 1}', None):
        ask(node, "POST", path, {"value": value, "encoding": encoding})
    equal(stream.get().json(), ["paid", 7, {"a": 1}])


@check
def a_zone_needs_no_colon(node):
    stream = Stream(node).having()
    for time in "04:00:00+01:00", "04:00:00+0100", "04:00:00.0+01", "00:30:00-0230":
        ask(node, "POST", f"records/{stream.name}", {"value": 1, "time": f"2020-01-02T{time}"})
    for time in "04:00:00", "04:00", "0400", "04:00:00+100", "04:00:00+0160", "04:00:00+01:", "04:00:00+1":
        ask(node, "POST", f"records/{stream.name}", {"value": 1, "time": f"2020-01-02T{time}"}, 400)
    equal(stream.get("view=ndjson&time=2020-01-02T02:00:00-0100").body.count(b"2020-01-02T03:00:00.000000000Z"), 4)


@check
def line_ends_and_byte_order_marks_change_nothing(node):
    log = Stream(node).having().name
    bodies = [LINES.strip(), ("\ufeff" + LINES) * 100, *(LINES.replace("\n", end) for end in ("\r\n", "\r", "\n \n"))]
    for body in bodies:
        ask(node, "POST", f"records/{log}", body.encode())
    equal(stored(node, log), RECORDS * 104)


@check
def a_bad_request_names_its_cause_and_appends_nothing(node):
    stream = Stream(node).having()
    path, good = f"records/{stream.name}", b'{"value": 1}\n'
    for line, says in [
        (b'{"valu": 1}', 'unknown name "valu"'), (b'{"key": "k"}', 'no "value"'), (b'{"value": 1, "value": 2}', "twice"),
        (b'{"value": 1}{"value": 2}', "after the object"), (b'{"value": ', "ends too early"), (b"[1]", "expected {"),
        (b'{"value": "\xe9"}', "UTF-8"), (b'{"value": "\\ud800"}', "Unicode"), (b'{"value": 1, "encoding": "hex"}', "encoding"),
        (b'{"value": "!", "encoding": "base64"}', "base64"), (b'{"value": 1, "headers": {"": "x"}}', "printable"),
        (b'{"value": 1, "time": 5}', "zone"), (b'{"value": 1, "time": "2200-01-01T00:00:00Z"}', "ahead"),
        (json.dumps({"value": 1, "headers": dict.fromkeys(range(99), "")}).encode(), "more than 64 headers"),
    ]:
        found = ask(node, "POST", path, good + b"\n" + line, 400)
        true(found["detail"].startswith("line 3: ") and says in found["detail"], f"{line} gives {found}")
    for body, says in (b"", "empty"), (LINES.encode("utf-16"), "line 1"), (good * 10_001, "more than 10000 records"):
        true(says in ask(node, "POST", path, body, 400)["detail"], says)
    ask(node, "POST", path, {"value": "x" * 2000}, 413)
    ask(node, "POST", f"{path}?expected_offset=0", good, 400)
    ask(node, "POST", path, good, 400, headers={"producer-id": "p"})
    ask(node, "POST", path, good, 403, "nobody")
    ask(node, "GET", path, status=405)
    for log, status in ("none", 404), ("", 400), ("a/b", 400), ("*", 400):
        ask(node, "POST", f"records/{log}", good, status)
    ask(node, "POST", f"{path}?expectedOffset=0", good)
    equal(ask(node, "POST", f"{path}?expectedOffset=0", good, 409)["metadata"], {"next": "1"})
    stream.close()
    equal(ask(node, "POST", path, good, 409)["reason"], "LOG_CLOSED")


@check
def a_consumer_resumes_at_its_cursor(node):
    stream = Stream(node).having(b"a", b"b")
    path = f"cursors/{stream.name}/billing"
    equal(ask(node, "GET", path, status=404)["reason"], "CURSOR_NOT_FOUND")
    end = stream.get().headers["stream-next-offset"]
    stream.post(b"c")
    cursor = ask(node, "PUT", path, {"nextOffset": end, "expectedRevision": 0, "metadata": "é"})
    equal((cursor["nextOffset"], cursor["lag"], cursor["metadata"]), (2, 1, "é"))
    equal(ask(node, "GET", path), cursor)
    equal(json.loads(node.cluster.client("cursor", "show", "billing", "--log", stream.name, "-o", "json")), cursor)
    equal(stream.get(f"offset={cursor['nextOffset']}").body, b"c")
    for body, status in [({"nextOffset": 1}, 409), ({"nextOffset": 3, "expectedRevision": 0}, 409), ({"nextOffset": 4}, 400),
                         ({"nextOffset": -1}, 400), ({"nextOffset": ""}, 400), ({"offset": 3}, 400), ({}, 400), (None, 400)]:
        ask(node, "PUT", path, body, status)
    equal(ask(node, "PUT", path, {"nextOffset": 1, "allowRewind": True, "expectedRevision": cursor["revision"]})["lag"], 2)
    ask(node, "DELETE", path, status=204)
    ask(node, "GET", path, status=404)
    stream.ask("DELETE", 204)
    stream.having(b"x", b"y", b"z")
    equal(ask(node, "PUT", path, {"nextOffset": end}, 410)["reason"], "POSITION_MISMATCH")
    equal(ask(node, "PUT", path, {"nextOffset": stream.get().headers["stream-next-offset"]})["nextOffset"], 3)


@check
def cursors_are_shown_only_where_the_rules_allow_it(node):
    logs = ["mine-a", "mine-b", "mine-secret"]
    for log in logs:
        Stream(node, name=log).put()
        ask(node, "PUT", f"cursors/{log}/c", {"nextOffset": 0})
    ask(node, "GET", "cursors/mine-secret/c")
    for path, expected in ("*", logs[:2]), ("mine-%2A?afterLog=mine-a&after=c", logs[1:2]), ("mine-a", logs[:1]):
        equal([cursor["log"] for cursor in ask(node, "GET", f"cursors/{path}", who="nobody")["cursors"]], expected)
    for method, path in ("GET", ""), ("GET", "/c"), ("PUT", "/c"), ("DELETE", "/c"):
        ask(node, method, f"cursors/mine-secret{path}", status=403, who="nobody")
    client = Client(node, "nobody")
    equal([cursor.log for cursor in client.cursors.ListCursors(pb.ListCursorsRequest(log="*"), timeout=30).cursors], logs[:2])
    listed = json.loads(node.cluster.client("cursor", "list", "--log", "mine-*", "-o", "json"))
    equal([cursor["log"] for cursor in listed["cursors"]], logs)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        rules = workspace.path / "rules.csv"
        rules.write_text((servers.REPOSITORY / "certs" / "policy.csv").read_text()
                         + "p, nobody, mine-*, cursor\np, nobody, mine-secret, cursor, deny\n")
        cluster = streams.cluster(workspace, "--acl-policy", str(rules), "--logs-max-record-bytes", "1KiB", elections=False)
        leader = cluster.leader()
        sys.exit(check.run(next(node for node in cluster.nodes if node is not leader), only=sys.argv[1:]))
