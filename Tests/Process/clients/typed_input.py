"""Configurations, contexts, arguments and JSON Lines as people write them.

    typed_input.py [CHECK ...]
"""

import json
import os
import pathlib
import re
import subprocess
import sys
from unittest import mock

import grpc
from distlog.configuration.settings import Settings
from harness import checks, servers
from harness.checks import equal, true
from harness.clients.stubs import log_pb2, log_pb2_grpc

check = checks.Checks()


class User:
    """Runs the programs in a folder and a home of its own, with one server."""

    def __init__(self, workspace):
        self.workspace, self.path = workspace, workspace.path
        self.home = self.path / "home"
        self.contexts = self.home / ".config/distlog/contexts"
        self.contexts.mkdir(parents=True)
        (self.home / "certs").symlink_to(workspace.certificates)
        self.server, self.root = workspace.server().start(), workspace.certificate("root")

    def run(self, *words, program="distlog-client", code=0, stdin=b"", **variables):
        variables = {"SERVERS": self.server.address, "CA": self.root.ca, "CERT": self.root.certificate, "KEY": self.root.key,
                     "TIMEOUT": "60s", **variables}
        environment = {**os.environ, "HOME": str(self.home), "XDG_CONFIG_HOME": "",
                       **{f"DISTLOG_{name}": value for name, value in variables.items()}}
        done = subprocess.run([os.path.abspath(servers.program(program)), *words], input=stdin, env=environment, cwd=self.path,
                              capture_output=True, timeout=120, check=False)
        self.said = done.stderr.decode()
        equal(done.returncode, code, f"exit code of {words}, which said {self.said!r},")
        return done.stdout.decode()

    def json(self, *words, **options):
        return json.loads(self.run(*words, "-o", "json", **options))

    def heard(self, *texts):
        true(all(text in self.said for text in texts), f"{texts} in {self.said!r}")

    def settings(self, text, encoding="utf-8", **options):
        """What `distlogd check` makes of a configuration."""
        (self.path / "c.yaml").write_bytes(text.encode(encoding))
        node = self.workspace.certificate("node1")
        printed = self.run("check", "--config", "c.yaml", "--tls-cert", node.certificate, "--tls-key", node.key, "--tls-ca",
                           node.ca, "--acl-policy", servers.REPOSITORY / "certs/policy.csv", program="distlogd", **options)
        return dict(re.findall(r"^(\S+) +(.*)  \(", printed, re.MULTILINE))

    def channel(self, server):
        files = [pathlib.Path(path).read_bytes() for path in (self.root.ca, self.root.key, self.root.certificate)]
        return grpc.secure_channel(server.address, grpc.ssl_channel_credentials(*files))


def status_of(call):
    try:
        call()
    except grpc.RpcError as error:
        return error.code().name
    return "OK"


@check
def a_removed_setting_is_refused_with_the_reason(user):
    user.settings("storage:\n  pack: off\n", code=78)
    user.heard("c.yaml:2: storage.pack was removed in 2.0.0", "take it out")
    user.settings("", code=78, STORAGE_PACK="on")
    user.heard("DISTLOG_STORAGE_PACK was removed in 2.0.0")
    for words in ("serve", "--storage-pack", "off"), ("check", "--storage-pack=on"):
        user.run(*words, program="distlogd", code=78)
        user.heard("--storage-pack was removed in 2.0.0")


@check
def yaml_may_have_lists_booleans_and_nulls(user):
    text = ("join.seeds: [localhost:1, localhost.:2]\r\ntls:\r\n  crl: null\r\n  peerNames:\r\n  - node1\r\n  - node2\r\n"
            "log.level: INFO\r\nlog.format:\r\ntrace: ~\r\nlisten.http: false\r\nrpc.reflection: ON\r\nstorage.low: 5 %\r\n")
    for encoding in ("utf-8", "utf-8-sig", "utf-16"):
        found = user.settings(text, encoding)
        equal([found[key] for key in ("join.seeds", "tls.crl", "tls.peerNames", "log.format")],
              ["localhost:1,localhost.:2", "-", "node1,node2", "auto"])
        equal(user.said, "")
    (user.path / "y.yaml").write_text("logs: {autoCreate: true, retentionAge: 7 days, retentionBytes: 1.5Gi}\n")
    address = user.workspace.server("--config", user.path / "y.yaml", data="yaml").start().address
    user.run("produce", "--log", "new", "a", SERVERS=address)
    limits = user.json("cluster", "status", SERVERS=address)["limits"]
    equal((limits["logs.retentionAge"], limits["logs.retentionBytes"]), (604_800_000, 3 << 29))
    user.settings("\nlogs.retentionAge: 6M\n", code=78)
    user.heard("c.yaml:2", "months")
    equal(user.settings("logs.retentionAge: 6min\nlogs.retentionBytes: none\n")["logs.retentionBytes"], "0")
    user.settings("node:\n  id:\u00a0a\n  eventLoops: 1\n", code=78)
    user.heard("line 2 has a no-break space")


@check
def check_names_each_setting_that_is_ignored_or_ambiguous(user):
    lines = ["log.level: debug", "log: {level: error}", "node.id: null", "tls.peerNames: node1,a ,b", "logs.retentionAge: 6m",
             "bucket.localBytes: 1GiB", "plaintext.networks: 10.0.0.0/8", "http.hosts: a.test"]
    user.settings("\n".join(lines), code=78, LOGS_RETENSION_AGE="1d", DATA_DIR="x")
    user.heard(*(f"c.yaml:{line}" for line in range(2, 9)), "6min", "180d", "DISTLOG_LOGS_RETENTION_AGE?",
               "DISTLOG_NODE_DATA_DIR?")
    for name in "DATA_DIR", "DATADIR", "DATA_PATH", "HTTP_PORT":
        user.settings("", code=78, **{name: "x"})
        user.heard(f"DISTLOG_{name} is no setting")
    user.run("serve", program="distlogd", code=78, DATA_DIR="x")
    user.heard("DISTLOG_NODE_DATA_DIR?")
    of_kubernetes = {f"{service}{name}": "x" for service in ("", "KAFKA_", "NODE_1_", "DATA_")
                     for name in ("SERVICE_HOST", "SERVICE_PORT_RPC", "PORT", "PORT_8400_TCP_ADDR")}
    user.settings("bucket: {url: off, localBytes: 1GiB}\nnode.id: 'null'", LOG="orders", VERSION="2.1.0", URL="https://a.test",
                  **of_kubernetes)
    equal(user.said, "")
    user.run("version", SERVER="x", code=78)
    user.heard("DISTLOG_SERVERS?")


@check
def a_tilde_is_expanded_unless_data_is_in_the_old_place(user):
    equal(user.settings("node.dataDir: ~/data\n")["node.dataDir"], str(user.home / "data"))
    true(not (user.path / "~").exists(), "no folder ~")
    (user.path / "~").mkdir()
    old = user.workspace.server(data="~/old").start()
    user.run("produce", "kept", SERVERS=old.address)
    old.terminate()
    user.settings("node.dataDir: ~/old\n", code=78)
    user.heard("c.yaml:1", f"{user.path}/~/old; write the whole path")
    equal(user.run("cat", SERVERS=old.start().address), "kept\n")
    true(not (user.home / "old").exists(), "nothing in the home folder")


@check
def a_context_names_its_cluster_however_it_was_saved(user):
    staging = user.workspace.server(data="staging").start().address
    cluster = user.json("servers", SERVERS=staging)["clusterId"]
    crlf = f"# café\r\nSERVERS={staging}\r\n \r\n"
    for content in (crlf.encode(), crlf.encode("utf-8-sig"), crlf.encode("utf-16"),
                    crlf.replace("\n", "").encode(), f" SERVERS = {staging}  # eu\nCA=~/certs/ca.pem \n".encode(),
                    f'export DISTLOG_SERVERS="{staging}"'.encode()):
        (user.contexts / "staging").write_bytes(content)
        equal(user.json("--context", "staging", "servers")["clusterId"], cluster, f"the cluster of {content}")
        with mock.patch.dict(os.environ, HOME=str(user.home), XDG_CONFIG_HOME="", DISTLOG_CONTEXT="staging",
                             DISTLOG_CA=user.root.ca, DISTLOG_TIMEOUT="1 minute 30 s"):
            equal((Settings().servers, Settings().timeout), ([staging], 90), f"what Python makes of {content}")
    (user.contexts / "staging").write_bytes(crlf.encode("latin-1"))
    user.run("--context", "staging", "servers", code=78)
    user.heard("staging is not UTF-8 text")
    (user.contexts / "staging").write_bytes(b"# a\r\nSERVER=a\r\n")
    user.run("--context", "staging", "servers", code=78)
    user.heard("staging:2")
    (user.contexts / "staging").write_text(f"SERVERS={staging}\nSERVERS={user.server.address}\n")
    user.run("--context", "staging", "servers", code=78)
    user.heard("staging:2: SERVERS is set twice")
    (user.contexts / "staging").write_text("TIMEOUT=5s\n")
    user.run("--context", "staging", "servers", code=78)
    user.heard("no SERVERS")


@check
def a_context_is_not_chosen_while_a_variable_overrides_it(user):
    here = {"SERVERS": "staging:8400"}
    user.run("context", "save", "chosen", "--servers", "staging:8400", code=78)
    user.heard("unset DISTLOG_SERVERS")
    true(not (user.contexts / "chosen").exists(), "nothing is saved")
    user.run("context", "save", "chosen", **here)
    user.run("context", "show", code=78)
    user.run("context", "use")
    for name, value in (("SERVERS", "production:8400"), ("CA", "other.pem"), ("USER", "root"), ("TOKEN_FILE", "token"),
                        ("CONTEXT", "production")):
        user.run("context", "use", "chosen", code=78, **{**here, name: value})
        user.heard(f"`unset DISTLOG_{name}`")
    equal(user.json("context", "list")["current"], "")
    equal(user.json("context", "show", CONTEXT="chosen")["servers"], "staging:8400")
    equal(user.run("context", "use", "chosen", TIMEOUT="1s", **here), "using chosen\n")
    user.run("context", "delete", "chosen")


@check
def an_empty_log_name_destroys_nothing(user):
    user.run("produce", "--log", "default", "a", "b", "c")
    user.run("cursor", "set", "kept", "--to", "1")
    for words in (["log", "truncate", "", "--before", "3"], ["log", "truncate", "--log", "", "--before", "3"],
                  ["log", "set", "", "--retention-age", "1ms"], ["log", "close", ""], ["log", "delete", ""],
                  ["cursor", "set", "kept", "--log", "", "--to", "0"], ["cursor", "delete", "kept", "--log", ""]):
        user.run(*words, "--yes", code=64)
        user.heard("name is empty")
    for words in (["produce", "d"], ["log", "set", "--retention-age", "1ms", "--yes"]):
        user.run(*words, LOG="", code=64)
        user.heard("DISTLOG_LOG is empty")
    equal((user.json("log", "show")["startOffset"], user.json("cursor", "show", "kept")["nextOffset"]), (0, 1))


@check
def a_cursor_moves_by_a_distance(user):
    user.run("log", "create", "moved")
    user.run("produce", stdin=b"a\n" * 500, LOG="moved")
    move = ["cursor", "set", "c", "--log", "moved", "--yes"]
    user.run(*move, "--by", "1", code=1)
    for flag, value, offset in (("--to", "450", 450), ("--by", "1", 451), ("--by", "+49", 500), ("--by", "-100", 400),
                                ("--to", "1", 1)):
        equal(user.json(*move, flag, value)["nextOffset"], offset)
    user.run(*move, "--to", "+1", code=64)
    user.heard("--to +1", "--by 1")
    user.run(*move, "--by", "-2", code=11)
    user.run(*move, "--by", "500", code=11)
    user.run(*move[:-1], "--by", "500", "--dry-run", code=11)
    user.run(*move, "--by", "1", "--to", "1", code=64)


@check
def arguments_are_read_as_people_type_them(user):
    made = user.json("log", "create", "typed", "--retention-bytes", "1.0 GiB", "--retention-age", "1w", "--retention-records",
                     "12,000", "--retain-for-cursors", "true")
    equal([made[name] for name in ("retentionBytes", "retentionMs", "retentionRecords", "retainForCursors")],
          [1 << 30, 604_800_000, 12_000, True])
    equal(user.json("log", "set", "typed", "--retention-age", "no limit")["retentionMs"], -1)
    user.run("log", "set", "typed", "--retention-age", "1y", code=64)
    user.heard("365d")
    for *command, misspelled in map(str.split, ["log set --retention-ag", "group set --max-attempt", "acl grant --raed"]):
        user.run(*command, "typed", misspelled, "3", code=64)
        user.heard(f"Unknown option '{misspelled}'")
    user.run("acl", "grant", "typed", "--timeout=3s", code=64)
    user.heard("error: Name a rule")
    user.run("produce", "--log", "typed", "--key-sep", r"\t", "k\tv", "second\t")
    for flags in (["--servers", f"{user.server.address}, {user.server.address} "], ["--server-name", "localhost."],
                  ["--servers", f"localhost.:{user.server.port}"], ["--ca=~/certs/ca.pem"]):
        equal(user.run("consume", "typed", "-n1", "--format", "%k=%v", *flags), "k=v\n")


@check
def json_lines_may_have_a_byte_order_mark_and_values_keep_theirs(user):
    user.run("log", "create", "lines")
    line = '{"value":"YQ==","timestamp":1700000000000}\r\n'
    user.run("produce", "--frame", "json", stdin=line.encode("utf-8-sig") * 2, LOG="lines")
    equal(user.run("cat", "lines", "--format", "%v %t{ms}"), "a 1700000000000\n" * 2)
    user.run("produce", "--frame", "json", stdin=line.encode("utf-16"), code=74, LOG="lines")
    user.heard("UTF-16")
    user.run("produce", stdin="b\r\n".encode("utf-8-sig"), LOG="lines")
    equal(user.run("cat", "lines", "--from", "2"), "\ufeffb\r\n")
    user.run("produce", "--frame", "json", stdin=b'{"timestamp":"2023-11-14T23:13:20+0100"}', LOG="lines")
    equal(user.run("cat", "lines", "--from", "3", "--format", "%t{s}"), "1700000000\n")
    user.run("produce", "--frame", "json", stdin=b"[\n{}\n]", code=74, LOG="lines")
    user.heard("array")


@check
def heartbeat_and_limits_of_calls_have_their_effect(user):
    server = user.workspace.server("--raft-heartbeat", "100ms", "--limits-message-bytes", "12MiB", "--limits-memory-bytes",
                                   "64MiB", "--limits-streams-per-connection", "1", data="deprecated").start()
    large = log_pb2.ProduceRequest(records=[log_pb2.Record(value=bytes(1_000_000))] * 12)
    for target, status in ((user.server, "RESOURCE_EXHAUSTED"), (server, "OK")):
        with user.channel(target) as channel:
            equal(log_pb2_grpc.LogStub(channel).Produce.future(large, timeout=60).code().name, status)
    with user.channel(server) as channel:
        equal(log_pb2_grpc.ClusterStub(channel).GetStatus(log_pb2.GetStatusRequest(), timeout=60).limits["raft.heartbeat"], 100)
        stub = log_pb2_grpc.LogStub(channel)
        stream = stub.ConsumeStream(log_pb2.ConsumeRequest(offset=11), timeout=60)
        next(stream)
        equal(status_of(lambda: stub.Consume(log_pb2.ConsumeRequest(), timeout=0.5)), "DEADLINE_EXCEEDED", "a second call")
        stream.cancel()
        equal(status_of(lambda: stub.Consume(log_pb2.ConsumeRequest(), timeout=60)), "OK")
    user.settings("raft: {heartbeat: 5ms, electionTimeout: 20ms}\nlisten.health: ::1:0\n")
    equal(user.said, "")
    user.settings("raft.heartbeat: 1s\n", code=78)
    user.settings("", code=78, RAFT_HEARTBEAT="1s")


if __name__ == "__main__":
    checks.give_up_after(600)
    with servers.Workspace() as folder:
        sys.exit(check.run(User(folder), only=sys.argv[1:]))
