"""Null values, empty keys and the header names of Kafka's clients outlast each way of copying a record."""

import json
import pickle
import sys
import time

import distlog
from harness import checks, servers
from harness.checks import equal, true
from harness.clients import web
from harness.clients.pythonlibrary import connect
from harness.kafka import kafkas, rawkafka

check = checks.Checks()
RECORDS = [(None, b"k", []), (b"", b"", []), (b"", None, []), (None, b"", [("null", None), ("empty", b""), ('grö"\\', b"v")])]


def records(client, log):
    """As Kafka's clients see them, without the headers of dead letters."""
    return [(None if record.has_null_value else record.value, record.key or (b"" if record.has_empty_key else None),
             [(name, None if value is distlog.NULL else value)
              for name, value in record.headers if not name.startswith("distlog-")])
            for record in client.consume(log=log, stop="end")]


def http(cluster, method, path, body=None):
    answer = web.ask(cluster.nodes[0].http_port, method, path, body, tls=cluster.tls())
    true(answer.status < 300, f"{method} {path}: {answer.body}")
    return answer.body


@check
def the_python_library_keeps_them(_, client):
    equal(records(client, "source"), RECORDS)
    client.produce(*pickle.loads(pickle.dumps(list(client.consume(log="source", stop="end")))), log="python")
    equal(records(client, "python"), RECORDS)


@check
def the_command_line_keeps_them(cluster, client):
    lines = cluster.client("consume", "--log", "source", "--frame", "json")
    cluster.client("produce", "--log", "command", "--frame", "json", text=lines)
    equal(records(client, "command"), RECORDS)


@check
def http_keeps_them(cluster, client):
    lines = http(cluster, "GET", "/v1/stream/source?view=ndjson")
    equal([json.loads(line).get("hasNullValue") for line in lines.splitlines()], [True, None, None, True])
    http(cluster, "POST", "/v1/records/http", lines + b'{"key": "k", "hasNullValue": true}')
    equal(records(client, "http"), RECORDS + RECORDS[:1])


@check
def outputs_and_dead_letters_keep_them(_, client):
    client.create_group("copying", "source", slots=1, session=3600)
    for work in client.group("copying", "source", stop="end"):
        work.produce("outputs", work)
    client.create_group("failing", "source", slots=1, session=3600, retry=0.01, dead_letter_log="dead", max_attempts=1)
    for work in client.group("failing", "source", stop="end"):
        work.fail("on purpose")
    equal((records(client, "outputs"), records(client, "dead")), (RECORDS, RECORDS))


@check
def a_flag_beside_bytes_is_refused(cluster, client):
    line = json.dumps({"value": "AAAA", "key": "AAAA", "hasNullValue": True, "hasEmptyKey": True,
                       "headers": [{"name": "h", "value": "AAAA", "hasNullValue": True}]}).encode()
    equal(web.ask(cluster.nodes[0].http_port, "POST", "/v1/records/both", line, tls=cluster.tls()).status, 400)
    cluster.client("produce", "--log", "both", "--frame", "json", "--encoding", "base64", text=line, code=64, says="beside a")
    equal(records(client, "both"), [])


@check
def http_shows_any_name_of_a_header(cluster, _):
    names = ["", "\0\x1f\n", "n" * 1000]
    with cluster.raw() as connection:
        connection.produce("names", rawkafka.batch(rawkafka.Record(b"", headers=[(name, b"") for name in names])))
    equal([header["name"] for header in json.loads(http(cluster, "GET", "/v1/stream/names?view=ndjson"))["headers"]], names)


@check
def timestamps_become_nanoseconds(cluster, client):
    with cluster.raw() as connection:
        connection.produce("times", rawkafka.batch(*[rawkafka.Record(b"", timestamp=each) for each in (5, 0, -1)]))
    *given, appended = (record.timestamp for record in client.consume(log="times", stop="end"))
    equal(given, [5_000_000, 1])
    true(abs(appended / 1e9 - time.time()) < 86_400, f"{appended} is not the time of the append")


def main(workspace):
    cluster = kafkas.cluster(workspace, count=1)
    with connect(cluster.nodes[0]) as client, cluster.raw() as connection:
        for log in "source", "python", "command", "http", "outputs", "both", "times", "names":
            client.create_log(log)
        equal(connection.produce("source", rawkafka.batch(*[rawkafka.Record(*each) for each in RECORDS])).base_offset, 0)
        return check.run(cluster, client, only=sys.argv[1:])


if __name__ == "__main__":
    checks.give_up_after(60)
    with servers.Workspace() as folder:
        sys.exit(main(folder))
