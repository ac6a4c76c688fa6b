"""Each administrative change has exactly one log line, at the server that its client has called.

change_log.py [CHECK ...]
"""
# ci:

import base64
import contextlib
import http.client
import json
import signal
import sys

from google.protobuf import json_format
from harness import checks, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients import connectcalls, stubs
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkamembers, kafkas, kafkausers, rawkafka, rawtransactions
from harness.kafka.rawkafka import error
from harness.security import changelines, passwords
from harness.security.passwords import Administrator, reason, rule

check = checks.Checks()
METHODS = {method.name: method for service in pb.DESCRIPTOR.services_by_name.values() for method in service.methods}
# A new method or request fails a check until it is listed here, or has its line.
CHANGE_NOTHING = """Produce ProduceStream ProduceAll InitProducer Consume ConsumeStream GetLatest GetServers WatchServers
    DescribeLog ListLogs FindOffset GetCursor ListCursors GetStatus Checksum Backup VerifyBucket ListTransactions WhoAmI
    CheckAccess ListUsers ListRules JoinGroup HeartbeatGroup ReadGroup CommitGroup LeaveGroup DescribeGroup ListGroups
    AwaitCursor AwaitGroup ReadRedriven DescribeQueue ListQueues WorkQueue GetJob ListJobs ListJobErrors
    ListSchedules ListErasures""".split()
TESTED_WITH_A_BUCKET = ["SaveBucket", "TakeOverBucket", "DiscardRestorePoint"]
KAFKA_CHANGES_NOTHING = """ApiVersions Fetch FindCoordinator Heartbeat InitProducerId JoinGroup LeaveGroup OffsetCommit
    OffsetFetch OffsetForLeaderEpoch Produce SaslAuthenticate SaslHandshake SyncGroup AddOffsetsToTxn AddPartitionsToTxn EndTxn
    TxnOffsetCommit""".split()


class Lines:
    """On exit, the servers have logged the expected changes and no others."""

    def __init__(self, cluster):
        self.cluster, self.clients = cluster, {node.id: Client(node) for node in cluster.nodes}
        self.known = {node.id: len(changelines.of(node)) for node in cluster.nodes}

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        for node in self.cluster.nodes if failure is None else ():
            self.call(node, "UpdateLog", "default", name="default")

    def next(self, node, *changes, subject="root", peer=None, outcome="done"):
        """Returns the details of the last one."""
        start = self.known[node.id]
        self.known[node.id] += len(changes)
        within(HANG, lambda: len(changelines.of(node)) >= self.known[node.id], f"{changes[0]} is logged")
        lines = changelines.of(node)[start:]
        equal([(line["action"], line["object"]) for line in lines], list(changes))
        equal({(line["subject"], line["outcome"], line["peer"] if peer else line["peer"].split(":")[0]) for line in lines},
              {(subject, outcome, peer or "127.0.0.1")})
        return lines[-1].get("details")

    def call(self, node, method, about=None, /, **fields):
        """Calls a method with gRPC. It must log a change of `about`, unless that is None."""
        kind, answer = (getattr(pb, each.name) for each in (METHODS[method].input_type, METHODS[method].output_type))
        call = self.clients[node.id].channel.unary_unary(connectcalls.path_of(METHODS[method]))
        response = answer.FromString(call(kind(**fields).SerializeToString(), timeout=HANG))
        if about is not None:
            self.details = self.next(node, (method, about))
        return response


def follower(cluster):
    leader = cluster.leader()
    return next(node for node in cluster.nodes if node is not leader)


def change_everything(cluster, lines, node, name):
    def call(method, about=None, /, **fields):
        return lines.call(node, method, about, **fields)
    call("CreateLog", name, name=name)
    call("UpdateLog", name, name=name, config={"retention_records": 50})
    equal(json_format.Parse(lines.details, pb.UpdateLogRequest()).config.retention_records, 50)
    call("Produce", log=name, records=[{"value": b"x"}] * 3)
    call("InitProducer")
    call("CommitCursor", log=name, name="c", next_offset=2)
    call("CommitCursor", name, log=name, name="c", next_offset=1, allow_rewind=True)
    call("DeleteCursor", name, log=name, name="c")
    config = {"logs": [name], "slots": 1, "dead_letter_log": f"{name}-failed", "session_ms": 3_600_000}
    call("CreateGroup", "g", group="g", config=config)
    call("SkipGroupRecord", "g", group="g")
    call("LeaveGroup", group="g", member_id=call("JoinGroup", group="g").member_id)
    call("ResetGroup", "g", group="g", start={"start": pb.START_EARLIEST})
    call("UpdateGroup", "g", group="g", pause=True)
    call("RedriveGroup", "g", group="g", all=True)
    call("DeleteGroup", "g", group="g")
    with cluster.raw() as kafka:
        rawtransactions.Producer(kafka, name).write(b"open")
        equal(error(kafka.commit("of-kafka", name, 1)), None)
    call("AbortTransaction", name, id=name)
    call("DeleteGroup", "of-kafka", group="of-kafka")
    call("Erase", log=name, keys=[b"s3cret"], dry_run=True)
    call("Erase", name, log=name, keys=[b"s3cret"])
    equal(lines.details, f'{{"log":"{name}"}}')
    call("Erase", name, log=name, tags=[b"s3cret"])
    equal(lines.details, f'{{"log":"{name}"}}')
    call("TruncateLog", name, name=name, before_offset=1)
    call("CloseLog", name, name=name)
    call("DeleteLog", name, name=name)
    call("CreateQueue", name, queue=name)
    call("UpdateQueue", name, queue=name, config={"max_attempts": 3})
    call("Produce", log=name, record={"value": b"x"})
    call("WorkQueue", queue=name, worker="w")
    call("CancelJob", name, queue=name, offset=0)
    call("RedriveJobs", name, queue=name, all=True)
    call("ChangeJobs", queue=name, all=True, action=pb.JOB_PURGE, dry_run=True)
    call("ChangeJobs", queue=name, all=True, action=pb.JOB_PURGE, scope="new")
    call("ChangeJobs", name, queue=name, offsets=[0], action=pb.JOB_RETRY, scope="new")
    call("ChangeJobs", name, queue=name, all=True, action=pb.JOB_PURGE)
    equal(json_format.Parse(lines.details, pb.ChangeJobsRequest()).action, pb.JOB_PURGE)
    schedule = {"name": "yearly", "cron": "@yearly", "value": b"s3cret", "headers": {"token": "s3cret"}}
    call("SetSchedule", queue=name, schedule=schedule, dry_run=True)
    call("SetSchedule", name, queue=name, schedule=schedule)
    equal(lines.details, f'{{"queue":"{name}","schedule":{{"name":"yearly","cron":"@yearly"}}}}')
    call("RunSchedule", name, queue=name, name="yearly")
    call("DeleteSchedule", name, queue=name, name="yearly")
    call("DeleteLog", name, name=name)
    call("CreateUser", "user:boss", name="boss", password="s3cret", grant=[rule("user:boss", "admin")])
    equal(lines.details, "grant admin on *")
    call("RotatePassword", "user:boss", name="boss", password="s3cret too", keep_old_seconds=60)
    call("ChangeRules", "user:boss", grant=[rule("user:boss", "read", "a*", True)], revoke=[rule("user:boss", "admin")])
    equal(lines.details, "grant deny read on a*, revoke admin on *")
    call("DeleteUser", "user:boss", name="boss")
    call("FinishUpgrade", "")


@check
def each_method_has_its_line_whether_it_is_forwarded_or_not(cluster):
    leader, near, far = cluster.leader(), *(node for node in cluster.nodes if node is not cluster.leader())
    with Lines(cluster) as lines:
        change_everything(cluster, lines, leader, "direct")
        change_everything(cluster, lines, near, "forwarded")
        lines.call(near, "RemoveServer", far.id, id=far.id)
        lines.call(near, "AddServer", far.id, id=far.id, rpc_addr=far.address, role=pb.SERVER_ROLE_LEARNER)
        cluster.await_brokers()  # storing its Kafka address is another change of the members
        cluster.client("cluster", "health", "--wait", "--lag", "0")
        lines.call(near, "PromoteServer", far.id, id=far.id)
        lines.call(near, "TransferLeadership", leader.id, to_id=leader.id)
    logged = {line["action"] for line in changelines.of(near)}
    equal(logged, set(METHODS) - {*CHANGE_NOTHING, *TESTED_WITH_A_BUCKET})
    equal([node.id for node in cluster.nodes if "s3cret" in node.log()], [])


@check
def a_refused_request_has_none(cluster):
    with Lines(cluster) as lines, cluster.raw() as kafka:
        for node in cluster.nodes:
            equal([reason(lambda node=node: Client(node, "nobody").create("denied")),
                   reason(lambda node=node: lines.call(node, "DeleteLog", name="missing")),
                   reason(lambda node=node: lines.call(node, "DeleteUser", name="missing"))],
                  ["ACL_DENIED", "LOG_NOT_FOUND", "USER_NOT_FOUND"])
        equal(error(kafka.ask("DeleteGroups", groups_names=["missing"]).results[0]), "GROUP_ID_NOT_FOUND")
        topic = {"name": "dry", "num_partitions": 1, "replication_factor": -1}
        equal(error(kafka.ask("CreateTopics", topics=[topic], validate_only=True).topics[0]), None)


@check
def each_route_of_the_http_port_has_its_line(cluster):
    node = follower(cluster)
    with Lines(cluster) as lines:
        lines.call(node, "CreateUser", "user:web", name="web", password="s3cret", grant=[rule("user:web", "admin")])
        for method, path, body, more, changes in [
                ("PUT", "/v1/stream/web", None, {}, [("CreateLog", "web")]),
                ("PUT", "/v1/stream/web", None, {}, []),
                ("POST", "/v1/stream/web", "1", {}, []),
                ("PUT", "/v1/cursors/web/c", '{"nextOffset":1}', {}, []),
                ("PUT", "/v1/cursors/web/c", '{"nextOffset":0,"allowRewind":true}', {}, [("CommitCursor", "web")]),
                ("DELETE", "/v1/cursors/web/c", None, {}, [("DeleteCursor", "web")]),
                ("POST", "/v1/stream/web", "2", {"stream-closed": "true"}, [("CloseLog", "web")]),
                ("DELETE", "/v1/stream/web", None, {}, [("DeleteLog", "web")]),
                ("PUT", "/v1/stream/parts", None, {"distlog-partitions": "2"}, [("CreateLog", "parts")]),
                ("POST", "/log.v1.Logs/DeleteLog", '{"name":"parts"}', {}, [("DeleteLog", "parts")]),
                ("POST", "/log.v1.Users/CreateUser", '{"name":"b","password":"s3cret"}', {}, [("CreateUser", "user:b")])]:
            headers = {"authorization": passwords.basic("web", "s3cret"), "content-type": "application/json", **more}
            tls = cluster.tls("nobody")
            with contextlib.closing(http.client.HTTPSConnection(node.host, node.http_port, timeout=HANG, context=tls)) as web:
                web.request(method, path, body, headers)
                peer, answer = ":".join(map(str, web.sock.getsockname())), web.getresponse()
                true(answer.status < 300, f"{method} {path}: {answer.status} {answer.read()}")
            if changes:
                lines.next(node, *changes, subject="user:web", peer=peer)
    equal([text for text in ("s3cret", passwords.basic("web", "s3cret")[6:]) if text in node.log()], [])


@check
def each_request_of_kafka_has_its_line(cluster):
    asked, credential = set(), kafkausers.credential("kim", 2)
    with Lines(cluster) as lines:
        def ask(node, api, action, about, /, **fields):
            asked.add(api)
            with cluster.raw(node) as kafka:
                kafka.ask(api, **fields)
                return lines.next(node, (action, about), peer=":".join(map(str, kafka.socket.getsockname())))
        leader, node = cluster.leader(), follower(cluster)
        partition = [{"name": "k", "partitions": [{"partition_index": 0}]}]
        ask(node, "CreateTopics", "CreateLog", "k", topics=[{"name": "k", "num_partitions": 1, "replication_factor": -1}])
        ask(node, "Metadata", "CreateLog", "auto", topics=[{"name": "auto"}], allow_auto_topic_creation=True)
        ask(node, "CreatePartitions", "UpdateLog", "k", topics=[{"name": "k", "count": 2, "assignments": None}])
        for api in "AlterConfigs", "IncrementalAlterConfigs":
            ask(node, api, "UpdateLog", "k", resources=[
                {"resource_type": 2, "resource_name": "k", "configs": [{"name": "retention.ms", "value": "3600000"}]}])
        equal(ask(node, "IncrementalAlterConfigs", "UpdateGroup", "app%3A1", resources=[
            {"resource_type": 32, "resource_name": "app:1",
             "configs": [{"name": "consumer.session.timeout.ms", "value": "50000"}]}]),
            "session 50000 ms")
        with cluster.raw() as kafka:
            producer = rawtransactions.Producer(kafka, "k").write(b"aborted by its producer")
            equal([producer.abort(), error(kafka.commit("app:1", "k", 1))], [None] * 2)
            producer.write(b"open")
        ask(leader, "WriteTxnMarkers", "AbortTransaction", "k", markers=[
            {"producer_id": producer.id, "producer_epoch": producer.epoch, "transaction_result": False,
             "topics": [{"name": "k", "partition_indexes": [0]}]}])
        equal(ask(leader, "OffsetDelete", "OffsetDelete", "app%3A1", group_id="app:1", topics=partition), "k")
        ask(leader, "DeleteGroups", "DeleteGroup", "app%3A1", groups_names=["app:1"])
        ask(node, "DeleteRecords", "TruncateLog", "k",
            topics=[{"name": "k", "partitions": [{"partition_index": 0, "offset": 1}]}])
        ask(node, "DeleteTopics", "DeleteLog", "k", topic_names=["k"])
        equal(ask(node, "AlterUserScramCredentials", "AlterUserScramCredentials", "user:kim", upsertions=[credential]),
              "set SCRAM-SHA-512")
        acl = kafkausers.acl("kim", kafkausers.READ, kafkausers.TOPIC, "k")
        equal(ask(node, "CreateAcls", "ChangeRules", "user:kim", creations=[acl]), "grant kafka:Topic:Read on k")
        equal(ask(node, "DeleteAcls", "ChangeRules", "user:kim", filters=[
            {"resource_type_filter": 1, "resource_name_filter": None, "pattern_type_filter": 1, "principal_filter": "User:kim",
             "host_filter": None, "operation": 1, "permission_type": 1}]), "revoke kafka:Topic:Read on k")
    equal(asked, {api for api in rawkafka.NEWEST if not api.startswith(("Describe", "List"))} - set(KAFKA_CHANGES_NOTHING))
    secrets = [form for key in ("salt", "salted_password")
               for form in (credential[key].hex(), base64.b64encode(credential[key]).decode())]
    equal([text for text in secrets if text in node.log()], [])


@check
def a_reset_by_kafkas_tools_has_its_line_and_a_consumers_commit_has_none(cluster):
    leader = cluster.leader()
    with Lines(cluster) as lines, cluster.raw() as kafka:
        def reset(group, offset):
            equal(error(kafka.commit(group, "orders", offset)), None)
            equal(lines.next(leader, ("OffsetCommit", group)), f"orders to {offset}")
        lines.call(leader, "CreateLog", "orders", name="orders")
        Client(leader).produce("orders", b"a", b"b", b"c")
        equal([error(kafka.commit("self-assigned", "orders", offset)) for offset in (1, 2, 2)], [None] * 3)
        reset("self-assigned", 0)
        member = kafkamembers.Member(cluster, "subscribed").enter()
        equal([member.commit(2), member.commit(1)], [None] * 2)
        true(error(kafka.commit("subscribed", "orders", 0)), "a group with members is not reset")
        equal(member.leave(), None)
        reset("subscribed", 3)
        kafka.client_id = "adminclient-1"
        reset("new", 3)


@check
def no_limit_drops_a_line(cluster):
    """Together these lines have more bytes than the server queues of other lines."""
    subjects = [f"{number:04}" + "x" * 400 for number in range(1_100)]
    with Lines(cluster) as lines:
        Administrator(cluster.leader()).revoke(*(rule(subject, "read") for subject in subjects))
        lines.next(cluster.leader(), *(("ChangeRules", subject) for subject in subjects))


def repeat_until_lines_are_omitted(node, method, about, request):
    call, answers = Client(node).channel.unary_unary(connectcalls.path_of(METHODS[method])), []

    def omitted():
        return sum(int(line["count"]) for line in changelines.of(node, changelines.OMITTED)
                   if line["change"] == f"{method} of {about} by root")

    def repeat():
        answers.extend(each.result() for each in [call.future(request.SerializeToString(), timeout=HANG) for _ in range(40)])
        return omitted()
    within(HANG, repeat, f"lines of {method} are omitted")
    within(HANG, lambda: sum(line["action"] == method for line in changelines.of(node)) + omitted() == len(answers),
           "each call has a line or is counted")


@check
def the_routine_calls_of_an_application_do_not_flood_the_log(cluster):
    node = cluster.workspace.server(data="routine").start()
    repeat_until_lines_are_omitted(node, "CreateLog", "app", pb.CreateLogRequest(name="app", if_not_exists=True))
    repeat_until_lines_are_omitted(node, "CreateGroup", "g",
                                   pb.CreateGroupRequest(group="g", config={"logs": ["app"]}, if_not_exists=True))
    repeat_until_lines_are_omitted(node, "CommitCursor", "app", pb.CommitCursorRequest(log="app", name="c", allow_rewind=True))
    equal(node.terminate(), 0)


@check
def a_name_cannot_forge_a_field_or_a_line(cluster):
    node, names = follower(cluster), ["x subject=other", "a\u2028b", '"quoted"']
    with Lines(cluster) as lines:
        Administrator(node).grant(*(rule(name, "read", denies=True) for name in names))
        lines.next(node, *(("ChangeRules", name) for name in sorted(names)))
    true("\u2028" not in node.log(), "a line separator is escaped")
    plain = cluster.workspace.server("--log-format", "text", data="text").start()
    Administrator(plain).grant(*(rule(name, "read", denies=True) for name in names))
    equal(plain.terminate(), 0)
    logged = [line for line in plain.log().splitlines() if changelines.MESSAGE in line]
    equal([line.partition(" object=")[2].partition(" outcome=")[0] for line in logged],
          [json.dumps(name) for name in sorted(names)])


@check
@testclock.idle_time()
def a_change_whose_outcome_is_unknown_has_its_line(cluster):
    leader, node = cluster.leader(), follower(cluster)
    client = Client(node)

    def outcomes():
        """On a slow machine, a call may end before it is forwarded."""
        stubs.failure(lambda: client.logs.CreateLog(pb.CreateLogRequest(name="doubt"), timeout=1))
        return {line["outcome"] for line in changelines.of(node) if line["object"] == "doubt"}
    try:
        leader.freeze()
        equal(within(HANG, outcomes, "the change is logged"), {"unknown"})
    finally:
        leader.signal(signal.SIGCONT)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, "--logs-auto-create", "on"), only=sys.argv[1:]))
