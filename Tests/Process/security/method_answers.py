"""Each method's status, reason and audit line stay as method_answers.txt has them: at a leader, a follower and a stopping server,
with its rights, with rights on other objects only, and without any.

method_answers.py [--write]
"""

import base64
import contextlib
import difflib
import pathlib
import sys

from harness import checks, clusters, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients import connectcalls, rawgrpc
from harness.clients.stubs import log_pb2 as pb, status_pb2
from harness.kafka import kafkas
from harness.security import changelines

check = checks.Checks()
RECORD = pathlib.Path(__file__).with_suffix(".txt")
METHODS = {method.name: method for service in pb.DESCRIPTOR.services_by_name.values() for method in service.methods}
ACTIONS = "produce consume describe create configure delete truncate cursor group transaction work".split()
RULES = "".join(f"p, stranger, other, {action}\n" for action in ACTIONS)
RULES += "".join(f"p, {subject}, topic, configure\np, {subject}, topic, {action}\n"
                 for subject, action in [("creator", "create"), ("deleter", "delete")])
SUBJECTS = "nobody", "stranger", "root"
WRITE = {"log": "l", "record": {"key": b"k", "value": b"v"}}
SLOTS = {"group": "g", "slots": [0], "positions": [0]}
# In this order, root's calls succeed unless they need a member, a transaction, another server or a bucket.
REQUESTS = {
    "CreateLog": {"name": "l"}, "UpdateLog": {"name": "l", "config": {"retention_records": 50}}, "InitProducer": {},
    "Produce": WRITE, "ProduceStream": WRITE, "ProduceAll": {"requests": [WRITE]}, "GetLatest": {"log": "l", "key": b"k"},
    "Consume": {"log": "l"}, "ConsumeStream": {"log": "l"}, "DescribeLog": {"name": "l"}, "ListLogs": {},
    "FindOffset": {"log": "l"}, "Checksum": {"log": "l"}, "CommitCursor": {"log": "l", "name": "c", "allow_rewind": True},
    "GetCursor": {"log": "l", "name": "c"}, "ListCursors": {"log": "l"}, "DeleteCursor": {"log": "l", "name": "c"},
    "AwaitCursor": {"log": "l", "name": "c"},
    "CreateGroup": {"group": "g", "config": {"logs": ["l"], "slots": 1, "dead_letter_log": "failed", "session_ms": 3_600_000}},
    "SkipGroupRecord": {"group": "g"}, "ResetGroup": {"group": "g", "start": {"start": pb.START_EARLIEST}},
    "UpdateGroup": {"group": "g", "resume": True}, "RedriveGroup": {"group": "g", "all": True}, "DescribeGroup": {"group": "g"},
    "ListGroups": {}, "ReadGroup": SLOTS, "ReadRedriven": SLOTS, "HeartbeatGroup": {"group": "g"}, "CommitGroup": {"group": "g"},
    "AwaitGroup": {"group": "g"}, "LeaveGroup": {"group": "g"}, "DeleteGroup": {"group": "g"},
    "JoinGroup": {"group": "joined", "config": {"logs": ["default"]}},
    "Erase": {"log": "l", "keys": [b"secret"]}, "ListErasures": {},
    "TruncateLog": {"name": "l", "before_offset": 1}, "CloseLog": {"name": "l"}, "DeleteLog": {"name": "l"},
    "CreateQueue": {"queue": "q", "if_not_exists": True}, "UpdateQueue": {"queue": "q", "config": {"max_attempts": 3}},
    "DescribeQueue": {"queue": "q"}, "ListQueues": {}, "WorkQueue": {"queue": "q", "worker": "w", "leave": True},
    "SetSchedule": {"queue": "q", "schedule": {"name": "s", "cron": "@yearly", "value": b"secret"}},
    "RunSchedule": {"queue": "q", "name": "s"}, "ListSchedules": {"queue": "q"}, "DeleteSchedule": {"queue": "q", "name": "s"},
    "GetJob": {"queue": "q"}, "ListJobs": {"queue": "q", "state": pb.JOB_DEAD}, "ListJobErrors": {"queue": "q"},
    "CancelJob": {"queue": "q"}, "RedriveJobs": {"queue": "q", "all": True, "discard": True},
    "ChangeJobs": {"queue": "q", "all": True, "action": pb.JOB_PURGE},
    "CreateUser": {"name": "u", "password": "secret"}, "RotatePassword": {"name": "u", "password": "secret too"},
    "ChangeRules": {"grant": [{"subject": "user:u", "object": "l", "action": "consume"}]}, "ListUsers": {}, "ListRules": {},
    "DeleteUser": {"name": "u"}, "ListTransactions": {}, "AbortTransaction": {"id": "t"},
    "WhoAmI": {}, "CheckAccess": {"action": "consume"}, "GetServers": {}, "WatchServers": {}, "GetStatus": {}, "Backup": {},
    "AddServer": {"id": "x"}, "PromoteServer": {"id": "x"}, "RemoveServer": {"id": "x"}, "TransferLeadership": {"to_id": "x"},
    "FinishUpgrade": {}, "VerifyBucket": {}, "TakeOverBucket": {}, "SaveBucket": {}, "DiscardRestorePoint": {"name": "x"},
}


class Caller(rawgrpc.Connection):
    """Answers no PING, so a server that has announced its stop still takes its calls for a second."""

    def __init__(self, server, subject):
        super().__init__(server.address, server.workspace.certificate(subject))

    def _take(self, kind, flags, stream, payload):
        if kind != rawgrpc.PING or flags & rawgrpc.ACK:
            super()._take(kind, flags, stream, payload)

    def begin(self, name, fields):
        request = getattr(pb, METHODS[name].input_type.name)(**fields)
        return self.start(connectcalls.path_of(METHODS[name]), request.SerializeToString())

    def answer(self, stream):
        """Of a stream, the first message is enough."""
        reply = self.replies[stream]
        true(self.until(lambda: reply.ended or reply.messages), f"an answer on stream {stream}")
        if reply.messages:
            return "OK"
        info = status_pb2.ErrorInfo()
        packed = base64.b64decode((reply.header("grpc-status-details-bin") or "") + "==")
        for detail in status_pb2.Status.FromString(packed).details:
            detail.Unpack(info)
        denied = [info.metadata["action"], info.metadata["object"]] if info.reason == "ACL_DENIED" else []
        return " ".join([str(reply.status), info.reason, *denied])

    def call(self, name, /, **fields):
        return self.answer(self.begin(name, fields))


def with_lines(answers, lines):
    """Adds each audit line to the answer that its subject got from its method."""
    for line in lines:
        text = f", logs {line['object']!r} {line['outcome']} {line.get('details', '')}"
        answers[line["subject"]][line["action"]] += text.rstrip()
    return answers


def answers_of(node):
    known, answers = len(changelines.of(node)), {}
    for subject in SUBJECTS:
        with Caller(node, subject) as caller:
            answers[subject] = {name: caller.call(name, **fields) for name, fields in REQUESTS.items()}
    with Caller(node, "root") as caller:
        equal(caller.call("DeleteLog", name="q"), "OK")
    within(HANG, lambda: [(line["action"], line["object"]) for line in changelines.of(node)[known:][-1:]] == [("DeleteLog", "q")],
           "the last change is logged")
    return with_lines(answers, changelines.of(node)[known:-1])


def answers_while_stopping(node):
    known = len(changelines.of(node))
    with contextlib.ExitStack() as stack:
        callers = {subject: stack.enter_context(Caller(node, subject)) for subject in SUBJECTS}
        for caller in callers.values():
            equal(caller.call("GetServers"), "OK")
        with testclock.idle_time():
            node.signal()
            true(all(caller.until(lambda caller=caller: caller.goaway is not None) for caller in callers.values()), "a GOAWAY")
            streams = {subject: {name: caller.begin(name, fields) for name, fields in REQUESTS.items()}
                       for subject, caller in callers.items()}
        answers = {subject: {name: caller.answer(stream) for name, stream in streams[subject].items()}
                   for subject, caller in callers.items()}
    equal(node.wait(), 0)
    return with_lines(answers, changelines.of(node)[known:])


def text_of(places):
    """For each method and subject: the leader's answer, and those that differ from it."""
    for name in REQUESTS:
        for subject in reversed(SUBJECTS):
            first = places["leader"][subject][name]
            others = [f"{place}: {found[subject][name]}" for place, found in places.items() if found[subject][name] != first]
            yield " | ".join([f"{name} by {subject}: {first}", *others]) + "\n"


@check
def each_method_answers_as_recorded(cluster):
    equal(set(REQUESTS), set(METHODS))
    leader = cluster.leader()
    follower = next(node for node in cluster.nodes if node is not leader)
    found = list(text_of({"leader": answers_of(leader), "follower": answers_of(follower),
                          "stopping": answers_while_stopping(follower)}))
    if "--write" in sys.argv:
        RECORD.write_text("".join(found))
    differences = "".join(difflib.unified_diff(RECORD.read_text().splitlines(keepends=True), found, n=0))
    true(not differences, f"if this is meant, run with --write:\n{differences}")


@check
def adding_partitions_needs_create_and_not_delete(cluster):
    leader = cluster.leader()
    with Caller(leader, "root") as root:
        equal(root.call("CreateLog", name="topic", config={"partitions": 1}), "OK")
    for count, node in enumerate(cluster.up(), 2):
        with Caller(node, "creator") as creator, Caller(node, "deleter") as deleter:
            equal([caller.call("UpdateLog", name="topic", config={"partitions": count}) for caller in (deleter, creator)],
                  ["7 ACL_DENIED create topic", "OK"])


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        for name in "stranger", "creator", "deleter":
            clusters.issue(workspace, name)
        sys.exit(check.run(kafkas.cluster(workspace, rules=RULES)))
