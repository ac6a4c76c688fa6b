"""The gRPC calls of a consumer group, and how they are refused."""

from grpc import StatusCode as Code

from harness import servers
from harness.checks import equal, true
from harness.clients.logclient import request
from harness.clients.stubs import expect, log_pb2 as pb, log_pb2_grpc as rpc

CREATING = ["--logs-auto-create", "on"]


class Group:
    """Calls about one group, as one member once it has joined."""

    def __init__(self, client, name="g"):
        self.stub, self.name, self.own = rpc.GroupsStub(client.channel), name, None

    def call(self, method, **fields):
        return getattr(self.stub, method)(getattr(pb, method + "Request")(group=self.name, **fields), timeout=60)

    def join(self, *logs, start=None, **config):
        self.own = self.call("JoinGroup", config={"logs": logs, "session_ms": 600_000, "retry_ms": 1, **config}, start=start)
        return self

    def beat(self):
        self.own = self.call("HeartbeatGroup", member_id=self.own.member_id)
        return self.own.slots

    def read(self, **fields):
        slots = self.own.slots
        return self.call("ReadGroup", slots=[s.slot for s in slots], positions=[s.position for s in slots], **fields)

    def commit(self, *progress, appends=()):
        self.own = self.call("CommitGroup", member_id=self.own.member_id, progress=progress, appends=appends)
        return self.own

    def move(self, to, *appends, **fields):
        return self.commit(step(self.own.slots[0], to, **fields), appends=appends)

    def copy(self, log, count):
        """One round of a worker that copies values to `log`."""
        if not self.beat():
            return
        read = self.read(max_records=count)
        values = [record.value for batch in read.batches for record in batch.records]
        progress = [step(slot, to, release=slot.release) for slot, to in zip(self.own.slots, read.positions, strict=True)]
        self.commit(*progress, appends=[request(log, *values)] if values else [])

    def show(self):
        return self.call("DescribeGroup", with_records=True)

    def positions(self):
        return [position for batch in self.read().batches for position in batch.positions]


def step(slot, to, **fields):
    return pb.GroupProgress(slot=slot.slot, epoch=slot.epoch, from_position=slot.position, to_position=to, **fields)


def fenced(call):
    return refused(call, "FENCED", Code.FAILED_PRECONDITION)


def refused(call, reason, code):
    equal(expect(call, code).info.reason, reason)


def invalid(call, cause):
    message = expect(call, Code.INVALID_ARGUMENT).message
    true(cause in message, message)


def policy(workspace, subject, *rules):
    path = workspace.path / "policy.csv"
    path.write_text((servers.REPOSITORY / "certs" / "policy.csv").read_text() + "".join(f"p, {subject}, {r}\n" for r in rules))
    return ["--acl-policy", str(path)]
