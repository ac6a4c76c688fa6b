"""The exact responses and errors of appends and commands, in gRPC and HTTP, on a leader and through a follower.

    write_protocols.py [CHECK ...]
"""

import base64
import json
import sys

from grpc import StatusCode as Code
from harness import checks, servers
from harness.checks import equal
from harness.clients import streams, web
from harness.clients.logclient import Client, request
from harness.clients.streams import BYTES, JSON, Stream, has, offset
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc

check = checks.Checks()
TOO_LARGE = "a record of 2000 bytes is over the log's limit of 1024"
NAME_RULE = "name has 1 to 128 characters of A-Z a-z 0-9 . _ -, and is not . or .."
LOG_RULE = NAME_RULE.replace("128", "249")


def invalid(method, message, text):
    found = expect(lambda: method(message, timeout=30), Code.INVALID_ARGUMENT, "INVALID_ARGUMENT", message=text)
    equal(len(found.violations), 1, "violations")


def problem(answer, status, reason, detail, **metadata):
    found = answer.json()
    equal((answer.status, found["reason"], found["detail"], found["metadata"]), (status, reason, detail, metadata))


@check
def invalid_requests_name_their_field(node):
    client = Client(node)
    produce, logs, commit = client.log.Produce, client.logs, client.cursors.CommitCursor
    invalid(produce, pb.ProduceRequest(), "record: the request has no record: set `record` or `records`")
    invalid(produce, request("a b", b"x"), f"log: a log {LOG_RULE}")
    invalid(produce, request("a@00", b"x"), f"log: a log {LOG_RULE}")
    invalid(log_pb2_grpc.GroupsStub(client.channel).DescribeGroup, pb.DescribeGroupRequest(group="a:1"),
            f"group: a group {NAME_RULE}; for a group of Kafka clients, write a%3A1")
    invalid(produce, pb.ProduceRequest(records=[pb.Record(), pb.Record(headers=[pb.Header()])]),
            "records[1].headers[0].name: must have 1 to 256 bytes of printable characters")
    invalid(client.log.ProduceAll, pb.ProduceAllRequest(requests=[request("", b"x"), request("default", b"x")]),
            "requests[1].log: an earlier request has the same log: join their records")
    invalid(logs.CreateLog, pb.CreateLogRequest(), f"name: a log {LOG_RULE}")
    invalid(logs.CloseLog, pb.CloseLogRequest(), 'name: the log "default" cannot be closed; make it read-only')
    invalid(logs.DeleteLog, pb.DeleteLogRequest(), 'name: the log "default" cannot be deleted; truncate it')
    invalid(logs.UpdateLog, pb.UpdateLogRequest(config=pb.LogConfig(expire_idle_ms=1)),
            'config.expire_idle_ms: the log "default" cannot expire')
    invalid(commit, pb.CommitCursorRequest(name="a b"), f"name: a cursor {NAME_RULE}")
    invalid(commit, pb.CommitCursorRequest(name="a", metadata="x" * 257), "metadata: 257 bytes, the limit is 256")
    raw = client.channel.unary_unary("/log.v1.Logs/UpdateLog")
    expect(lambda: raw(b"\x0a\x05", timeout=30), Code.INVALID_ARGUMENT, "MALFORMED_MESSAGE")


@check
def refusals_of_the_leader_keep_their_details(node):
    client, log = Client(node), Stream(node).having(b"a", b"b").name
    found = expect(lambda: client.truncate(log, 3), Code.OUT_OF_RANGE, "OFFSET_OUT_OF_RANGE", {"offset": 3, "start": 0, "end": 2},
                   "offset 3 is out of range: the log holds offsets 0-1")
    equal(found.localized.message, "The requested offset is outside the log's range: 3")
    expect(lambda: client.produce(log, b"x", expected_offset=1), Code.FAILED_PRECONDITION, "OFFSET_MISMATCH", {"next": 2})
    expect(lambda: client.create("default"), Code.ALREADY_EXISTS, "LOG_EXISTS", {"log": "default"})
    equal(client.logs.CreateLog(pb.CreateLogRequest(name="default", if_not_exists=True), timeout=30).name, "default")
    problem(Stream(node, name="none").ask("DELETE", None), 404, "LOG_NOT_FOUND",
            'no log "none": check the name with `log list`, or create it', log="none")
    expect(lambda: client.describe("none@1"), Code.NOT_FOUND, "LOG_NOT_FOUND", {"log": "none@1"},
           'no log "none@1": check the name with `log list`, or add partitions to "none"')
    problem(Stream(node, name=log, who="nobody").ask("DELETE", None), 403, "ACL_DENIED",
            f"nobody not permitted to delete to {log}", subject="nobody", action="delete", object=log)


@check
def each_protocol_has_its_status_for_a_large_record(node):
    sizes, stream = {"size": "2000", "limit": "1024"}, Stream(node, JSON).having()
    expect(lambda: Client(node).produce("", bytes(2000)), Code.INVALID_ARGUMENT, "RECORD_TOO_LARGE", sizes, TOO_LARGE)
    problem(stream.post(json.dumps([1, "x" * 1998]), None), 413, "RECORD_TOO_LARGE", TOO_LARGE, **sizes)
    has(stream.head(), stream_next_offset=offset(0))
    body = json.dumps({"record": {"value": base64.b64encode(bytes(2000)).decode()}})
    problem(web.ask(stream.port, "POST", "/", body, tls=stream.tls), 400, "RECORD_TOO_LARGE", TOO_LARGE, **sizes)
    has(Stream(node, BYTES).having().post(bytes(2000)), stream_next_offset=offset(2))


@check
def refused_stream_writes_report_the_state_of_the_log(node):
    stream = Stream(node).having()
    state = {"next": "1", "closed": "false", "content_type": "text/plain"}
    stream.produce(b"a", 2, 0)
    has(stream.produce(b"a", 2, 0, 204), producer_seq="0", stream_next_offset=offset(1))
    problem(has(stream.produce(b"a", 1, 0, None), producer_epoch="2"), 403, "PRODUCER_FENCED",
            "a newer producer has the same id: its epoch is 2", epoch="2", **state)
    problem(has(stream.produce(b"a", 2, 5, None), producer_expected_seq="1", producer_received_seq="5"), 409, "SEQUENCE_GAP",
            "requests of this producer are missing: sequence 1 is next", expected="1", **state)
    default = Stream(node, BYTES, "default")
    has(default.put(200), content_type=BYTES)
    problem(default.put(None, stream_ttl=5), 409, "LOG_DIFFERS", 'the log "default" exists, is open and never expires')
    problem(default.ask("DELETE", None), 501, "NOT_IMPLEMENTED", 'the log "default" cannot be deleted: truncate it')
    equal(default.close(status=501).reason(), "NOT_IMPLEMENTED")
    equal(default.post(b"{", 409, content_type=JSON).reason(), "CONTENT_TYPE_MISMATCH")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = streams.cluster(workspace, "--logs-max-record-bytes", "1KiB", elections=False)
        leader = cluster.leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        sys.exit(max(check.run(node, only=sys.argv[1:]) for node in (leader, follower)))
