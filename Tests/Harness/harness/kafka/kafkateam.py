"""Consumers of librdkafka in one group, with either of Kafka's group protocols."""

import struct

import confluent_kafka as confluent

from harness.checks import equal, within
from harness.kafka import kafkas, rawkafka

Partition = tuple[str, int]


class Team:
    """One thread polls all members, so their callbacks show whether a partition ever has two owners."""

    def __init__(self, cluster: kafkas.Cluster, group: str) -> None:
        self.cluster, self.group = cluster, group
        self.members: dict[str, confluent.Consumer] = {}
        self.owners: dict[Partition, str] = {}
        self.revoked: list[str] = []  # a member's name for each partition
        self.values: list[bytes] = []
        self.faults: list[str] = []
        self.denied = ""  # a topic whose fetches may fail

    def __enter__(self) -> "Team":
        return self

    def __exit__(self, *_: object) -> None:
        for name in list(self.members):
            self.stop(name)

    def start(self, name: str, *topics: str, classic: str = "", **more: object) -> None:
        """`classic` is the assignor of a member with the classic protocol."""
        def assign(_: confluent.Consumer, partitions: list[confluent.TopicPartition]) -> None:
            for each in partitions:
                if (other := self.owners.setdefault((each.topic, each.partition), name)) != name:
                    self.faults.append(f"{name} and {other} own {each}")

        def revoke(_: confluent.Consumer, partitions: list[confluent.TopicPartition]) -> None:
            self.revoked += [self.owners.pop((each.topic, each.partition)) for each in partitions]

        def lose(consumer: confluent.Consumer, partitions: list[confluent.TopicPartition]) -> None:
            self.faults += [f"{name} has lost {each}" for each in partitions]
            revoke(consumer, partitions)
        protocol = ({"partition_assignment_strategy": classic, "heartbeat_interval_ms": 200, "session_timeout_ms": 300_000}
                    if classic else {"group_protocol": "consumer"})
        self.members[name] = confluent.Consumer(self.cluster.librdkafka(
            group_id=self.group, client_id=name, auto_offset_reset="earliest", reconnect_backoff_max_ms=200,
            **protocol, **more), log_level=0)
        self.members[name].subscribe(list(topics), on_assign=assign, on_revoke=revoke, on_lost=lose)

    def stop(self, name: str) -> None:
        self.members.pop(name).close()

    def share(self, name: str) -> list[Partition]:
        return sorted(partition for partition, owner in self.owners.items() if owner == name)

    def poll(self) -> None:
        for member in self.members.values():
            for message in member.consume(100, 0.1):
                if not message.error():
                    self.values.append(message.value())
                elif message.topic() != self.denied:
                    self.faults.append(message.error().str())
        equal(self.faults, [], "faults of the group")

    def settle(self, **counts: int) -> None:
        """Polls until the members have so many partitions."""
        within(30, lambda: self.poll() or all(len(self.share(name)) == count for name, count in counts.items()),
               f"the shares are {counts}")

    def read(self, values: list[bytes]) -> None:
        within(30, lambda: self.poll() or set(values) <= set(self.values), "the members read all")

    def refusal(self, *topics: str, **more: object) -> str:
        """The first error of a new member."""
        self.start("refused", *topics, **more)
        (message,) = within(30, lambda: self.members["refused"].consume(1, 0.1), "the member gets an error")
        self.stop("refused")
        return message.error().str()


def heartbeat(connection: rawkafka.Connection, group: str, member: str, epoch: int, pattern: str = "", version: int = 1) -> int:
    """The error code of a ConsumerGroupHeartbeat, which kafka-python lacks. Texts must be short."""
    def text(value: str) -> bytes:
        return bytes([len(value.encode()) + 1]) + value.encode()
    body = b"".join([struct.pack(">hhihx", 68, version, 0, 0), text(group), text(member), struct.pack(">ixxib", epoch, 60_000, 1),
                     text(pattern) * version, bytes([0, 1, 0])])
    connection.socket.sendall(struct.pack(">i", len(body)) + body)
    return struct.unpack_from(">h", connection.frame(), 9)[0]
