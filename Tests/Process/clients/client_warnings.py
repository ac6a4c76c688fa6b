"""The command line says what it ignores, exchanges JSON with HTTP, and loads renewed certificates.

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


@check
def a_byte_order_mark_in_a_key_is_reported(cluster):
    for text, warning in [("a:1\n".encode("utf-8-sig"), "line 1 of standard input: a byte order mark"),
                          ("a:1\n\ufeffb:2\n".encode(), "line 2 of standard input: a byte order mark"),
                          ("a:1".encode("utf-16"), "iconv -f UTF-16"), (b"a;1\n", "have no key"),
                          (b"a:1\rb:2\r", "carriage returns")]:
        cluster.client("produce", "--key-sep", ":", text=text, says=warning)


@check
def arguments_without_effect_are_reported(cluster):
    cluster.client("produce", "--frame", "json", "{}", says="--frame has no effect")
    cluster.client("produce", "--frame", "json", "--key-sep", ":", text=b"{}", says="--key-sep has no effect")
    cluster.client("produce", "--max-in-flight", "65", "x", says="above 64 has no effect")
    cluster.client("token", "mint", "--dev", "a", "--context", "prod", says="--context has no effect")
    cluster.client("log", "create", "kept")
    cluster.client("log", "create", "kept", "--if-not-exists", "--partitions", "3", says="keeps its own settings: partitions\n")
    cluster.client("consume", "--cursor", "c")
    cluster.client("consume", "--cursor", "c", "--from", "tail:1", says="only to a new cursor")
    with running(cluster, "produce", "--rate", "0.0001", "--ack-output", "json", "now", "in hours") as command:
        first = json.loads(command.stdout.readline())
        equal(first["lastOffset"], first["offset"], "--rate applies to values, too")


def warnings_of(cluster, *words, text=b""):
    with running(cluster, *words) as command:
        errors = command.communicate(text, timeout=checks.HANG)[1].decode()
        equal(command.returncode, 0, errors)
    return [line for line in errors.splitlines() if "warning" in line]


@check
def overridden_and_inapplicable_flags_are_reported(cluster):
    cluster.client("log", "create", "last", "--label", "a=1", "--label", "a=2", says="--label a is repeated")
    [warning] = warnings_of(cluster, "produce", "--log", "first", "--log=last", "--header", "a=1", "--header", "b=2", "x", "y")
    true("--log is repeated" in warning, warning)
    equal(cluster.client("consume", "last", "-n2", "-n", "1", says="-n is repeated"), b"x\n")
    cluster.client("cursor", "list", "--log", "first", "--log", "last", says="--log is repeated")
    cluster.client("cert", "show", cluster.root.certificate, says="--ca has no effect")
    cluster.client("backup", "-", "--force", says="--force has no effect")
    cluster.client("produce", "--frame", "json", text=b'{"log":"last"}', says='"log" has no effect')


@check
def text_that_happens_to_be_base64_is_reported(cluster):
    def produce(text):
        return warnings_of(cluster, "produce", "--log", "words", "--frame", "json", text=text)
    cluster.client("log", "create", "words")
    [warning] = produce(b'{"key":"ada","value":"paid"}\n' * 2)
    true('line 1 of standard input: what looks like text in "key" and "value"' in warning, warning)
    equal(produce(warning[warning.index("{"):warning.rindex("}") + 1].encode()), [], "the advised input")
    printed = cluster.client("consume", "words", "--frame", "json")
    equal([[base64.b64decode(json.loads(line)[name]) for name in ("key", "value")] for line in printed.splitlines()],
          [[b"i\xd6", b"\xa5\xa8\x9d"]] * 2 + [[b"ada", b"paid"]])
    equal(produce(printed), [], "the output of consume")
    for line in (b'{"value":"OPEN"}', b'{"value":"1234"}', b'{"value":"orderShipped"}', b'{"key":"user-123","value":"eA=="}',
                 b'{"headers":[{"name":"from","value":"shop"}]}'):
        equal(len(produce(line)), 1, line)
    chance = random.Random(1)
    values = [b"ada", b"\0\1\2", *(chance.randbytes(chance.randrange(9)) for _ in range(1000))]
    equal(produce(b"".join(b'{"value":"%s"}\n' % base64.b64encode(value) for value in values)), [], "binary values")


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
    for line, error in [({"valeu": 1}, "not a member"), ({"key": "abcd"}, 'the key has no "encoding"'),
                        ({"value": 1}, "a string")]:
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
