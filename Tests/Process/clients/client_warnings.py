"""The command line refuses what it would have to ignore or guess, exchanges JSON with HTTP, and loads renewed certificates.

    client_warnings.py [CHECK ...]
"""

import base64
import json
import os
import pathlib
import random
import sys

from harness import checks, servers
from harness.checks import equal, true
from harness.clients import web
from harness.clients.logclient import Client
from harness.clients.readerprograms import running
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas
from harness.security import authority

check = checks.Checks()


def records(cluster, log):
    lines = map(json.loads, cluster.client("consume", log, "--frame", "json").splitlines())
    return [tuple(base64.b64decode(line.get(name, "")) for name in ("key", "value")) for line in lines]


@check
def keys_are_read_from_files_as_editors_save_them(cluster):
    def produce(separator, text, *words, **expected):
        cluster.client("produce", "--log", "keyed", "--key-sep", separator, *words, text=text, **expected)
    cluster.client("log", "create", "keyed")
    for text, error in [("a:1\r\n".encode("utf-16"), "UTF-16"), (b"a:1\rb:2\r", "carriage return"),
                        (b"a:1\n\nb;2\n", 'line 3 of standard input lacks the key separator ":"')]:
        produce(":", text, code=74, says=error)
    produce(":", b"", "--batch", "1", "a:1", "b;2", code=74, says="lacks the key separator")
    for separator in ",", ";", r"\t":
        produce(separator, b'"Lane, Ada","1"\r\n', code=74, says="does not read CSV")
    cluster.client("produce", "--key-sep", ",", '"ada","1"', code=74, says="does not read CSV")
    for encoding in "utf-16", "utf-16-be":
        cluster.client("produce", text="\ufeffada\r\nbob".encode(encoding), code=74, says="iconv -f UTF-16")
    cluster.client("get", "default", "-5", code=64, says="--key=-5")
    produce(r"\q", b"", code=64, says="escapes")
    produce(r"\n", b"", code=64, says="--frame nul")
    inputs = [(":", "a:1\r\n\r\n \n".encode("utf-8-sig") * 2), (r"\t", b"a\t1"), (r"%\x1f", b"a%\x1f1"), ("\\", b"a\\1")]
    for separator, text in inputs:
        produce(separator, text)
    produce(":", b"2\n", "--key", "")
    produce(":", b"\0\0\0\6\xef\xbb\xbf:3\r", "--frame", "length")
    equal(records(cluster, "keyed"), [(b"a", b"1")] * 5 + [(b"", b"2"), (b"\xef\xbb\xbf", b"3\r")])


@check
def nothing_goes_to_the_default_log_that_is_meant_for_another(cluster):
    cluster.client("log", "create", "orders")
    before = records(cluster, "default")
    for words in ["orders", "x"], ["orders"]:
        cluster.client("produce", *words, text=b"x\n", code=64, says="produce --log orders")
    for words in ["produce", "--log", "", "x"], ["consume", "--log", ""], ["log", "show", ""]:
        cluster.client(*words, code=64, says="name is empty")
    cluster.client("log", "truncate", "--before", "0", "--yes", code=64, says="log truncate NAME")
    line, printed = b'{"log":"orders","value":"eA=="}', b'{"log":"source","offset":0,"term":1,"value":"eQ=="}'
    for text, words in (line, []), (printed, []), (line, ["--log", "default"]):
        cluster.client("produce", "--frame", "json", *words, text=text, code=64, says='"log" names another log')
    cluster.client("produce", "--frame", "json", text=b'{"encoding":"text","value":"","partition":1}', code=64, says="NAME@N")
    cluster.client("produce", "--log", "orders", "--frame", "json", text=line + b"\n" + printed)
    cluster.client("produce", "--log", "default", "orders")
    cluster.client("produce", "ordrs", "x", code=64, says="several values need --log")
    cluster.client("produce", "--log", "default", "hello", "orders")
    equal(records(cluster, "orders"), [(b"", b"x"), (b"", b"y")])
    equal(records(cluster, "default"), [*before, (b"", b"orders"), (b"", b"hello"), (b"", b"orders")])


@check
def arguments_that_would_have_no_effect_are_refused(cluster):
    for line, error in [
            ("produce --frame json {}", "an argument is written as it is"), ("produce --frame json --key-sep :", "excludes"),
            ("produce --encoding text x", "needs --frame json"),
            ("--context prod token mint --dev a", "--context does not apply"),
            ("cert revoke --servers a:1 bob", "--servers does not apply"),
            ("context save a --context b", "not another --context"),
            ("log create last --label a=1 --label a=2", "--label a"), ("log create last --compact-after 1h", "--compact on"),
            ("log set --tombstone-retention 1h", "--compact on"),
            ("log create last --retention-age 6m", "6min, or days as in 180d"),
            ("log create last --expires-in 6m", "6min"), ("consume -n2 -n 1", '-n is given as both "2" and "1"'),
            ("produce --log first --log=last x", "--log is given as both"), ("cursor list --log a --log b", "--log is given as"),
            ("produce --timestamp 20260131 x", "2026-01-31"), ("backup --log default a.backup", "--log")]:
        cluster.client(*line.split(), text=b"", code=64, says=error)
    cluster.client("log", "create", "last", "--retention-age", "6min")
    cluster.client("log", "create", "last", "--if-not-exists", "--retention-age", "360s")
    cluster.client("log", "create", "last", "--if-not-exists", "--partitions", "3", code=1, says="other settings: partitions\n")
    cluster.client("produce", "--log", "last", "--log=last", "--max-in-flight", "65", "-H", "a=1", "-H", "b=2", "x")
    cluster.client("cert", "show", cluster.root.certificate)
    with running(cluster, "produce", "--rate", "0.0001", "--ack-output", "json", "right now", "in hours") as command:
        first = json.loads(command.stdout.readline())
        equal(first["lastOffset"], first["offset"], "--rate applies to values, too")


@check
def text_that_happens_to_be_base64_is_not_decoded(cluster):
    def produce(text, *words, **expected):
        cluster.client("produce", "--log", "words", "--frame", "json", *words, text=text, **expected)
    cluster.client("log", "create", "words")
    paid = b'{"key":"ada","value":"paid"}\n'
    for line in (paid, b'{"value":"bill"}', b'{"value":"SENT"}', b'{"value":"1234"}', b'{"value":"orderShipped"}',
                 b'{"key":"user-123","value":"eA=="}', b'{"headers":[{"name":"from","value":"shop"}]}'):
        produce(line, code=64, says="add --encoding text, or --encoding base64")
    produce(b'{"key":"aw==","value":null}', code=64, says='"hasNullValue":true for a tombstone')
    produce(b'{"value":"eA==","hasNullValue":true}', code=64, says="beside a value")
    produce(paid, "--encoding", "text")
    produce(paid, "--encoding", "base64")
    produce(cluster.client("consume", "words", "--from", "1", "--frame", "json"))
    chance = random.Random(1)
    values = [b"ada", b"\0\1\2", *(chance.randbytes(chance.randrange(9)) for _ in range(1000))]
    produce(b"".join(b'{"value":"%s"}\n' % base64.b64encode(value) for value in values))
    equal(records(cluster, "words"), [(b"ada", b"paid"), *[(b"i\xd6", b"\xa5\xa8\x9d")] * 2, *((b"", value) for value in values)])


@check
def a_backup_that_nobody_reads_is_a_failure(cluster):
    reading, writing = os.pipe()
    os.close(reading)
    with running(cluster, "backup", "-", stdout=writing) as command:
        equal(command.wait(checks.HANG), 74)
    os.close(writing)


@check
def the_command_line_and_http_read_the_json_of_each_other(cluster):
    node = cluster.nodes[0]
    client = Client(node)

    def http(method, path, body=None):
        answer = web.ask(node.http_port, method, f"/v1/{path}", body, None, cluster.tls())
        equal(answer.status, 200, answer.body)
        return answer.body

    def stored(log):
        return [record for answer in client.stream(log=log, stop=pb.STOP_END) for record in answer.records]
    headers = [pb.Header(name="a", value=b"abcd"), pb.Header(name="a", value=b"\xff"), pb.Header(name="n", has_null_value=True)]
    values = [b"abcd", b'{"price":1.50, "term": 1}', b'"text"', b"null", b"[" * 40 + b"]" * 40, "t\u00e9a\n".encode(),
              b"\0\xff", b""]
    client.create("source")
    client.log.Produce(pb.ProduceRequest(log="source", records=[
        *(pb.Record(value=value, key=value, headers=headers) for value in values),
        pb.Record(has_null_value=True, has_empty_key=True)]), timeout=30)
    for encoding in "json", "text", "base64":
        client.create(encoding)
        lines = http("GET", f"stream/source?view=ndjson&encoding={encoding}")
        cluster.client("produce", "--log", encoding, "--frame", "json", text=lines)
        equal(stored(encoding), stored("source"), encoding)
    for line, error in [({"valeu": 1}, "not a member"), ({"value": 1}, "a string")]:
        cluster.client("produce", "--frame", "json", text=json.dumps({"encoding": "text", "value": "", **line}).encode(),
                       code=64 if "valeu" in line else 74, says=error)
    client.create("posted")
    http("POST", "records/posted", cluster.client("consume", "source*", "--frame", "json"))
    equal(stored("posted"), stored("source"))


@check
def running_commands_load_a_renewed_certificate_and_ca(cluster):
    node, files = cluster.nodes[0], cluster.root
    cluster.client("log", "create", "renewed")
    with running(cluster, "produce", "--log", "renewed") as writer, running(cluster, "consume", "renewed", "--follow") as reader:
        def passes_restart(line):
            node.kill()
            node.start()
            writer.stdin.write(line)
            equal(reader.stdout.readline(), line)
        writer.stdin.write(b"first\n")
        equal(reader.stdout.readline(), b"first\n")
        issuer = authority.Authority("the next CA")
        own, server = issuer.leaf("root"), issuer.leaf("node1")
        authority.replace(files.key, own.key_pem)
        passes_restart(b"only the key is new\n")
        authority.replace(files.certificate, own.pem)
        pathlib.Path(files.ca).write_bytes(issuer.pem)
        authority.replace(cluster.credentials("node1").certificate, server.pem)
        authority.replace(cluster.credentials("node1").key, server.key_pem)
        passes_restart(b"all is new\n")
        errors = writer.communicate(timeout=checks.HANG)[1]
        true(writer.returncode == 0 and b"the previous certificates stay in use" in errors, errors)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, count=1), only=sys.argv[1:]))
