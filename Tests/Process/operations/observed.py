"""What operators see of a running server: its metrics and its log.

    observed.py [name of a check...]
"""

# test:

import contextlib
import json
import os
import pathlib
import signal
import sys
import threading

import grpc
from google.protobuf import json_format

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients import connectcalls, stubs, web
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.operations.observations import HEALTH, lines, samples, value

check = checks.Checks()


@check
def metrics_count_what_happened(workspace):
    one = workspace.server(*HEALTH, "--listen-http", "127.0.0.1:0", data="metrics").start()
    before = samples(one)
    calls = {"service": "log.v1.Log", "method": "Produce"}
    with stubs.channel(one.address, workspace.certificate("root")) as channel:
        log = log_pb2_grpc.LogStub(channel)
        for _ in range(50):
            log.Produce(log_pb2.ProduceRequest(record=log_pb2.Record(value=b"x" * 100)), timeout=30)
        stubs.expect(lambda: log.Consume(log_pb2.ConsumeRequest(offset=99), timeout=30), grpc.StatusCode.OUT_OF_RANGE)
        found = samples(one)
        true(value(found, "distlog_connections") >= 1, "connections")
    equal(value(found, "distlog_rpc_server_started_total", **calls), 50)
    equal(value(found, "distlog_rpc_server_handled_total", code="OK", **calls), 50)
    equal(value(found, "distlog_rpc_server_handled_total", service="log.v1.Log", method="Consume", code="OUT_OF_RANGE"), 1)
    equal(value(found, "distlog_rpc_server_duration_seconds_count", **calls), 50)
    equal(value(found, "distlog_rpc_server_in_flight", **calls), 0)
    took = value(found, "distlog_rpc_server_duration_seconds_sum", **calls)
    true(0 < took < 60, f"{took} s")
    equal(value(found, "distlog_raft_commit_duration_seconds_count"), 50)
    true(value(found, "distlog_storage_append_duration_seconds_count") >= 50, "appends")
    true(value(found, "distlog_rpc_bytes_total", direction="received") > 5000, "received bytes")
    equal(value(found, "distlog_log_end_offset", log="default"), 50)
    equal((value(found, "distlog_raft_is_leader"), value(found, "distlog_raft_voters")), (1, 1))
    true(value(found, "process_cpu_seconds_total") >= value(before, "process_cpu_seconds_total"), "CPU time")
    # The port for clients shows metrics only to those who may read them.
    for name, status in (("root", 200), ("nobody", 403)):
        tls = web.context(workspace.certificate(name))
        equal(web.ask(web.port(one), path="/metrics", tls=tls).status, status, f"status for {name}")
    one.kill()


@check
def alarms_of_certificates_and_rules_are_raised(workspace):
    cluster = clusters.Cluster(workspace, flags=[*clusters.CALM, *HEALTH])
    other = workspace.path / "other.csv"
    other.write_bytes((servers.REPOSITORY / "certs" / "policy.csv").read_bytes() + b"p, guest, *, consume\n")
    cluster.nodes[1].flags = [*cluster.nodes[1].flags, "--acl-policy", str(other)]
    began = testclock.now()
    cluster.start()
    # Certificates of this test last two days, except those that scripts/certs.sh makes.

    def alarmed():
        return [samples(node).get(("distlog_alarm", (("kind", "RULES_DIFFER"),))) == 1 for node in cluster.nodes]
    with testclock.hurried(20):
        within(120, lambda: testclock.now() > began + 90, "the time in which a changed file reaches all servers")
    early = alarmed()
    true(not any(early) or testclock.now() > began + 120, "an ordinary change raises the alarm")
    with testclock.hurried(20):
        within(120, lambda: all(alarmed()), "all servers raise the alarm")
    told = json.loads(cluster.client("-o", "json", "cluster", "status"))
    true("RULES_DIFFER" in json.dumps(told), f"{told}")
    # After a suspension, a server first handles messages of that time. Its clock is right all the same.
    suspended = next(node for node in cluster.nodes if node is not cluster.leader())
    suspended.signal(signal.SIGSTOP)
    testclock.sleep(12)  # how long it is stopped, not a wait for an event
    suspended.signal(signal.SIGCONT)
    cluster.client("produce", text=b"x\n")  # once this record is there, all older messages were handled
    within(30, lambda: value(samples(suspended), "distlog_log_end_offset", log="default") == 1, "it has the new record")
    true("CLOCK" not in suspended.log(), "a false alarm about the clock")
    cluster.discard()


@check
def slow_calls_are_logged_with_their_stages(workspace):
    one = workspace.server("--log-slow-request", "1ms", data="slow").start()
    with stubs.channel(one.address, workspace.certificate("root")) as channel:
        for _ in range(20):
            log_pb2_grpc.LogStub(channel).Produce(
                log_pb2.ProduceRequest(records=[log_pb2.Record(value=b"x" * 900_000)] * 4), timeout=30)
    call = within(5, lambda: [line for line in lines(one) if line["msg"] == "a call was slow"], "a slow call is logged")[0]
    equal((call["level"], call["method"], call["subject"], call["code"]), ("warning", "/log.v1.Log/Produce", "root", "OK"))
    true(int(call["duration_ms"]) >= 1 and call["request_id"] and call["peer"], f"{call}")
    write = within(5, lambda: [line for line in lines(one) if line["msg"] == "a write was slow"], "a slow write is logged")[0]
    true(int(write["queued_ms"]) + int(write["committed_ms"]) >= 1, f"{write}")
    one.kill()


@check
@testclock.idle_time()
def calls_that_are_meant_to_wait_are_not_slow(workspace):
    one = workspace.server("--log-slow-request", "1ms", "--listen-http", "127.0.0.1:0", data="idle").start()
    root = workspace.certificate("root")
    with stubs.channel(one.address, root) as channel:
        groups, log = log_pb2_grpc.GroupsStub(channel), log_pb2_grpc.LogStub(channel)
        member = groups.JoinGroup(log_pb2.JoinGroupRequest(group="g", config={"logs": ["default"], "session_ms": 600_000}), timeout=30)
        beat = log_pb2.HeartbeatGroupRequest(group="g", member_id=member.member_id, generation=member.generation, wait_ms=50)
        groups.HeartbeatGroup(beat, timeout=30)
        connectcalls.Caller(one).call("Groups/HeartbeatGroup", json_format.MessageToJson(beat))
        groups.ReadGroup(log_pb2.ReadGroupRequest(group="g", slots=[0], positions=[0], wait_ms=50), timeout=30)
        with contextlib.suppress(grpc.RpcError):
            log.Consume(log_pb2.ConsumeRequest(wait_ms=50), timeout=30)
        equal(web.ask(web.port(one), path="/v1/stream/default?offset=now&live=long-poll&timeout=1", tls=web.context(root)).status, 204)
        wrong = {"authorization": "Basic YTpi"}
        equal(web.ask(web.port(one), path="/v1/whoami", headers=wrong, tls=web.context(root)).status, 401)
        stubs.failure(lambda: log.GetServers(log_pb2.GetServersRequest(), timeout=30, metadata=list(wrong.items())))
        log.Produce(log_pb2.ProduceRequest(records=[log_pb2.Record(value=b"x" * 900_000)] * 4), timeout=30)
        log_pb2_grpc.ClusterStub(channel).Checksum(log_pb2.ChecksumRequest(), timeout=30)
    equal(one.terminate(), 0, "exit code")
    slow = {line["method"] for line in lines(one) if line["msg"] == "a call was slow"}
    equal(slow - {"/log.v1.Groups/JoinGroup"}, {"/log.v1.Log/Produce"})


@check
def refused_requests_are_logged_for_both_protocols(workspace):
    one = workspace.server("--listen-http", "127.0.0.1:0", data="refused").start()
    nobody = workspace.certificate("nobody")
    with stubs.channel(one.address, nobody) as channel:
        stubs.failure(lambda: log_pb2_grpc.LogStub(channel).Produce(log_pb2.ProduceRequest(record=log_pb2.Record(value=b"x")), timeout=30))
    answer = web.ask(web.port(one), "POST", body='{"record": {"value": "eA=="}}', tls=web.context(nobody))
    equal(answer.status, 403)
    for method, code in (("/log.v1.Log/Produce", "PERMISSION_DENIED"), ("POST /", 403)):
        line = within(5, lambda: [line for line in lines(one) if line.get("method") == method], f"{method} is logged")[0]
        equal((line["level"], line["subject"], line["code"], line["reason"]), ("info", "nobody", code, "ACL_DENIED"))
        true(line["request_id"] and line["peer"] and "nobody" in line["error"], f"{line}")
    equal(line["request_id"], answer.headers["x-request-id"])
    one.kill()


@check
def a_signal_turns_debug_messages_on_and_off(workspace):
    one = workspace.server(data="verbose").start()

    def calls():
        with stubs.channel(one.address, workspace.certificate("root")) as channel:
            log_pb2_grpc.LogStub(channel).Produce(log_pb2.ProduceRequest(record=log_pb2.Record(value=b"x")), timeout=30)
        return [line for line in lines(one) if line["msg"] == "a call ended"]

    equal(calls(), [])
    one.signal(signal.SIGUSR1)
    within(10, calls, "calls are logged")
    one.signal(signal.SIGUSR1)
    within(10, lambda: len(calls()) == len(calls()), "calls are no longer logged")
    equal(one.terminate(), 0, "exit code")


@check
def repeated_messages_are_folded(workspace):
    one = workspace.server(data="folded").start()
    with stubs.channel(one.address, workspace.certificate("nobody")) as channel:
        log = log_pb2_grpc.LogStub(channel)
        for _ in range(300):
            stubs.failure(lambda: log.Produce(log_pb2.ProduceRequest(record=log_pb2.Record(value=b"x")), timeout=30))

    def counted():
        found = lines(one)
        folded = [line for line in found if line["msg"].startswith("further lines with the same message")]
        return sum(line["msg"] == "a call ended" for line in found) + sum(int(line["count"]) for line in folded) == 300 and folded

    within(10, counted, "300 refusals are logged or counted")
    true(len(lines(one)) < 150, f"{len(lines(one))} lines")
    one.kill()


@check
def nothing_secret_is_logged_at_trace_level(workspace):
    """Values, keys, headers and tokens of clients, and private keys of the server, must not be in the log."""
    canary = "canary" + os.urandom(8).hex()
    one = workspace.server("--log-level", "trace", "--listen-http", "127.0.0.1:0", *HEALTH, data="secret").start()
    root = workspace.certificate("root")
    record = log_pb2.Record(value=canary.encode(), key=canary.encode(), headers=[log_pb2.Header(name="h", value=canary.encode())])
    bad = log_pb2.Record(value=canary.encode(), headers=[log_pb2.Header(name="\x01" + canary, value=canary.encode())])
    token = f"{canary}.{canary}.{canary}"
    with stubs.channel(one.address, root) as channel:
        log = log_pb2_grpc.LogStub(channel)
        offset = log.Produce(log_pb2.ProduceRequest(record=record), timeout=30).offset
        log.Consume(log_pb2.ConsumeRequest(offset=offset), timeout=30)
        list(log.ConsumeStream(log_pb2.ConsumeRequest(stop=log_pb2.STOP_END, key_filter=canary.encode()), timeout=30))
        list(log.ProduceStream(iter([log_pb2.ProduceRequest(record=record), log_pb2.ProduceRequest(record=bad, inline_failures=True)]), timeout=30))
        stubs.failure(lambda: log.Produce(log_pb2.ProduceRequest(record=bad), timeout=30))
        stubs.failure(lambda: log.Produce(log_pb2.ProduceRequest(record=record), timeout=30, metadata=[("authorization", f"Bearer {token}")]))
        stubs.failure(lambda: log.Produce(log_pb2.ProduceRequest(record=record), timeout=30, metadata=[("authorization", token)]))
    port, tls = web.port(one), web.context(root)
    for headers in ({}, {"Authorization": f"Bearer {token}"}, {"Cookie": canary}):
        web.ask(port, "POST", body=json.dumps({"record": {"value": canary}}), headers=headers, tls=tls)
        web.ask(port, "POST", body=canary, headers=headers, tls=tls)
    one.signal(signal.SIGHUP)
    within(10, lambda: "were reloaded" in one.log(), "files are reloaded")
    equal(one.terminate(), 0, "exit code")
    told = one.log()
    true(len(told) > 1000, "the log has lines")
    secrets = [canary, canary.encode().hex(), *pathlib.Path(root.key).read_text().splitlines()[1:2],
               *(workspace.certificates / "node1-key.pem").read_text().splitlines()[1:2]]
    equal([secret for secret in secrets if secret in told], [], "secrets in the log")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace, only=sys.argv[1:]))
