"""Puts a consumer group into the states that operators watch for."""

from harness.checks import HANG, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc


class Worker:
    """The only member of a new group with one slot. Its new log has the same name, and one record."""

    def __init__(self, leader, name, partitions=0, **config):
        client = Client(leader)
        client.create(name, partitions=partitions)
        client.produce(name, b"the job")
        self.name, self.groups = name, rpc.GroupsStub(client.channel)
        self.config = pb.GroupConfig(logs=[name], slots=1, session_ms=3_600_000, retry_ms=1, **config)
        self.join()

    def join(self):
        """A second call is a restart after a crash."""
        join = pb.JoinGroupRequest(group=self.name, config=self.config, member_name="worker")
        self.member = self.groups.JoinGroup(join, timeout=HANG).member_id

    def describe(self):
        return self.groups.DescribeGroup(pb.DescribeGroupRequest(group=self.name), timeout=HANG)

    def update(self, **fields):
        self.groups.UpdateGroup(pb.UpdateGroupRequest(group=self.name, **fields), timeout=HANG)

    def commit(self, **fields):
        within(10, lambda: not self.describe().slots[0].state.paused, "the back-off ends")
        step = pb.GroupProgress(epoch=self.describe().slots[0].state.epoch, **fields)
        self.groups.CommitGroup(pb.CommitGroupRequest(group=self.name, member_id=self.member, progress=[step]), timeout=HANG)

    def succeed(self):
        self.commit(to_position=1)

    def fail_until_it_backs_off(self):
        within(10, lambda: self.commit(error="no database") or self.describe().failing, "the group backs off")

    def crash_until_isolated(self):
        within(10, lambda: self.join() or self.describe().isolated_slots, "the slot is isolated")
