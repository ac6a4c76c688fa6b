"""Members of Kafka groups that a test drives request by request."""

import struct

from harness.checks import equal
from harness.kafka.rawkafka import error

HOUR = 3_600_000


def subscription(topic="orders", user=b""):
    return struct.pack(">hih", 0, 1, len(topic)) + topic.encode() + struct.pack(">i", len(user)) + user


def assignment(*partitions):
    return struct.pack(f">hih6si{len(partitions)}ii", 0, 1, 6, b"orders", len(partitions), *partitions, 0)


class Member:
    def __init__(self, cluster, group, instance=None, who="root", kind="consumer", node=None):
        self.connection, self.kind, self.generation = cluster.raw(node, who), kind, -1
        self.names = {"group_id": group, "member_id": "", "group_instance_id": instance}

    @property
    def id(self):
        return self.names["member_id"]

    def begin_join(self, metadata=None, session=HOUR, version=5):
        self.connection.send("JoinGroup", version, **self.names, session_timeout_ms=session, rebalance_timeout_ms=HOUR,
                             protocol_type=self.kind, protocols=[{"name": "range", "metadata": metadata or subscription()}])

    def joined(self, expected=None):
        answer = self.connection.receive()
        equal(error(answer), expected, "error of JoinGroup")
        self.names["member_id"], self.generation = answer.member_id, answer.generation_id
        return answer

    def join(self, expected=None, **options):
        self.begin_join(**options)
        return self.joined(expected)

    def enter(self, share=b"all"):
        """Becomes the only member."""
        self.join(version=5 if self.names["group_instance_id"] else 3)
        equal(self.sync({self: share}), share)
        return self

    def sync(self, shares=None):
        answer = self.connection.ask("SyncGroup", **self.names, generation_id=self.generation, assignments=[
            {"member_id": member.id, "assignment": share} for member, share in (shares or {}).items()])
        return error(answer) or bytes(answer.assignment)

    def beat(self):
        return error(self.connection.ask("Heartbeat", **self.names, generation_id=self.generation))

    def commit(self, offset, partition=0):
        return error(self.connection.commit(self.names["group_id"], "orders", offset, partition, self.generation, self.id))

    def leave(self):
        return error(self.connection.ask("LeaveGroup", 1, group_id=self.names["group_id"], member_id=self.id))
