"""The methods of log.proto over HTTP, on a follower of a real cluster: as plain JSON, and with the package connectrpc.

    methods.py [CHECK ...]
"""

# test:

import base64
import concurrent.futures
import gzip
import pathlib
import sys

import grpc
import pyqwest
from connectrpc import compat
from connectrpc.client import ConnectClientSync
from connectrpc.errors import ConnectError
from connectrpc.method import IdempotencyLevel, MethodInfo, StreamType
from harness import checks, servers
from harness.checks import HANG, equal, true
from harness.clients import streams, stubs
from harness.clients.connectcalls import UNARY, Caller, path_of
from harness.clients.stubs import log_pb2 as pb
from harness.operations import collector

check = checks.Checks()
CODECS = compat.google_protobuf_json_codec(ignore_unknown_fields=False), compat.google_protobuf_binary_codec()
METHODS = {method.name: method for method in UNARY}


def stock_client(node, codec, who="root"):
    """A function that calls a method by its name."""
    own = node.workspace.certificate(who)
    ca, certificate, key = (pathlib.Path(file).read_bytes() for file in (own.ca, own.certificate, own.key))
    transport = pyqwest.SyncHTTPTransport(tls_ca_cert=ca, tls_cert=certificate, tls_key=key)
    client = ConnectClientSync(f"https://localhost:{Caller(node).port}", codec=codec, http_client=pyqwest.SyncClient(transport))

    def call(name, /, **fields):
        method = METHODS[name]
        info = MethodInfo(name=name, service_name=method.containing_service.full_name, input=getattr(pb, method.input_type.name),
                          output=getattr(pb, method.output_type.name), idempotency_level=IdempotencyLevel.UNKNOWN,
                          stream_type=StreamType.UNARY)
        return client.execute_unary(request=info.input(**fields), method=info, timeout_ms=int(HANG * 1000))
    return call


def error_of(call, *arguments, **fields):
    """Code, message and details in either protocol; None after a success."""
    try:
        call(*arguments, **fields)
    except ConnectError as error:
        return error.code.name, error.message, [detail.message_bytes for detail in error.details]
    except grpc.RpcError as error:
        status = stubs.Failure(error).status
        return error.code().name, error.details(), [detail.value for detail in status.details] if status else []
    return None


@check
def each_method_has_the_outcome_that_it_has_with_grpc(node, _):
    for who in "root", "nobody":
        channel = stubs.channel(node.address, node.workspace.certificate(who))
        clients = [stock_client(node, codec, who) for codec in CODECS]
        for name, method in METHODS.items():
            fields = {"to_id": "missing"} if name == "TransferLeadership" else {}
            request = getattr(pb, method.input_type.name)(**fields).SerializeToString()
            expected = error_of(channel.unary_unary(path_of(method)), request, timeout=HANG)
            for client in clients:
                equal(error_of(client, name, **fields), expected, f"the outcome of {name} for {who}")


@check
def a_stock_client_works_in_a_group(node, _):
    for codec in CODECS:
        call, name = stock_client(node, codec), codec.name()
        call("CreateLog", name=name)
        call("Produce", log=name, records=[{"key": b"k", "value": b"\0\xff"}], expected_offset=0)
        equal(error_of(call, "Produce", log=name, record={"value": b"late"}, expected_offset=0)[0], "FAILED_PRECONDITION")
        member = call("JoinGroup", group=name, config={"logs": [name], "slots": 1, "session_ms": 300_000},
                      start={"start": "START_EARLIEST"})
        [slot] = member.slots
        call("HeartbeatGroup", group=name, member_id=member.member_id)
        read = call("ReadGroup", group=name, group_id=member.group_id, slots=[0], positions=[slot.position], wait_ms=60_000)
        equal(read.batches[0].records[0].value, b"\0\xff")
        progress = {"epoch": slot.epoch, "from_position": slot.position, "to_position": read.positions[0]}
        call("CommitGroup", group=name, member_id=member.member_id, progress=[progress],
             appends=[{"log": name, "records": [{"key": b"k", "value": b"done"}]}])
        equal(call("GetLatest", log=name, key=b"k").record.value, b"done")
        call("LeaveGroup", group=name, member_id=member.member_id)
        true(call("UpdateGroup", group=name, pause=True).paused, "the group is paused")
        code, message, _ = error_of(call, "UpdateGroup", group=name, pause=False)
        equal((code, "`resume`" in message), ("INVALID_ARGUMENT", True), message)
        still = call("UpdateGroup", group=name, pause=False, config={"retry_ms": 5})
        true(still.paused and any("`resume`" in note for note in still.notes), f"{still.notes} name `resume`")
        equal(list(call("UpdateGroup", group=name, resume=True).notes), [])
        call("DeleteGroup", group=name)


@check
def json_is_read_as_people_write_it(node, _):
    root = Caller(node, content_type="Application/JSON; charset=utf-8")
    root.call("Logs/CreateLog", '\ufeff{\r\n\t"name": "orders", "config": null\r\n}\r\n'.encode())
    changed = root.call("Logs/UpdateLog", {"name": "orders", "config": {"retention_ms": 8.64e7}})
    equal(changed["config"]["retentionMs"], "86400000")
    equal(root.call("Groups/CreateGroup", {"group": "billing", "config": {"logs": ["orders"]}})["config"]["logs"], ["orders"])
    for body, cause in (({"config": {"retention": 1}}, 'config has the unknown name "retention"'), ("", "send {}"),
                        ("{}".encode("utf-16"), "byte 0"), ('{"name": "a",}', "byte 13")):
        answer = root.ask("Logs/UpdateLog", body)
        true(answer.status == 400 and cause in answer.json()["message"], f"{answer.body} says {cause}")


@check
def large_messages_arrive_whole_up_to_the_limit_of_their_method(node, _):
    root = Caller(node)
    root.call("Logs/CreateLog", {"name": "large"})

    def copy(number):
        value = base64.b64encode(bytes([number]) * 10_000 * number).decode()
        offset = root.call("Log/Produce", {"log": "large", "record": {"value": value}}).get("offset")
        read = root.call("Log/Consume", {"log": "large", "offset": offset, "consistency": "READ_LINEARIZABLE"})
        equal(read["record"]["value"], value)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(copy, range(1, 9)))
    too_large = 429, "resource_exhausted", "MESSAGE_TOO_LARGE"
    equal(root.failure("Logs/DescribeLog", {"name": "a" * 65_536}), too_large)
    equal(Caller(node, content_length="2000000").failure("Logs/DescribeLog", None), too_large)


@check
def errors_of_the_protocol_have_its_form(node, _):
    root = Caller(node)
    equal(root.failure("Logs/ListLog"), (404, "unimplemented", "NO_PAGE"))
    true("did you mean /log.v1.Logs/ListLogs?" in root.ask("Logs/listLog").json()["message"], "it names the nearest method")
    equal(root.failure("Logs/ListLogs", None, "GET"), (405, "unimplemented", "WRONG_METHOD"))
    equal(root.failure("Cluster/Backup"), (501, "unimplemented", "NOT_IMPLEMENTED"))
    equal(root.failure("Logs/DescribeLog", {"name": "missing"}), (404, "not_found", "LOG_NOT_FOUND"))
    equal(root.failure("Log/Consume", {"offset": 99}), (400, "out_of_range", "OFFSET_OUT_OF_RANGE"))
    equal(Caller(node, content_type="application/proto").failure("Logs/ListLogs", b"\xff")[2], "MALFORMED_MESSAGE")
    for header in {"connect_protocol_version": "2"}, {"connect_timeout_ms": "1s"}, {"connect_timeout_ms": "1" * 11}:
        equal(Caller(node, **header).failure("Logs/ListLogs"), (400, "invalid_argument", "INVALID_ARGUMENT"))
    equal(Caller(node, connect_timeout_ms="50").failure("Log/Consume", {"waitMs": 60_000})[:2], (504, "deadline_exceeded"))


@check
def each_failure_of_decoding_has_the_code_of_the_protocol(node, _):
    for coding in "br", "snappy", "foo", "gzip, snappy":
        caller = Caller(node, content_encoding=coding)
        equal(caller.failure("Logs/ListLogs", b"\x02\x04{}"), (415, "unimplemented", "UNSUPPORTED_ENCODING"), coding)
    true("gzip or deflate" in caller.ask("Logs/ListLogs").json()["message"], "the message lists the codings")
    for coding, body in ("identity", "{}"), ("UTF-8", "{}"), ("gzip", gzip.compress(b"{}")):
        Caller(node, content_encoding=coding).call("Logs/ListLogs", body)
    zipped = Caller(node, content_encoding="gzip")
    for body in b"{}", gzip.compress(b"{}")[:-3], gzip.compress(b"{"):
        equal(zipped.failure("Logs/ListLogs", body)[:2], (400, "invalid_argument"))
    for size in 2 << 20, 5 << 20:
        equal(zipped.failure("Logs/ListLogs", gzip.compress(b" " * size)), (429, "resource_exhausted", "MESSAGE_TOO_LARGE"))
    announcing = Caller(node, content_length=str(5 << 20))
    equal(announcing.failure("Log/Produce", None), (413, "resource_exhausted", "MESSAGE_TOO_LARGE"))


@check
def a_call_continues_its_trace(node, traces):
    trace, parent = "ab" * 16, "cd" * 8
    Caller(node, traceparent=f"00-{trace}-{parent}-01").call("Logs/ListLogs")
    equal([(span.name, span.parent) for span in traces.trace(trace, 1)], [("log.v1.Logs/ListLogs", parent)])


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace, collector.Collector() as traces:
        cluster = streams.cluster(workspace, "--trace-otlp", traces.url, elections=False)
        leader = cluster.leader()
        sys.exit(check.run(next(node for node in cluster.nodes if node is not leader), traces, only=sys.argv[1:]))
