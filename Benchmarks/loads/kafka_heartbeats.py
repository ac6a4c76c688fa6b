"""Measures the servers' CPU time for a group with group.protocol=consumer, at two sizes, for kafka_rows.py.

Members send bare heartbeats: a thousand clients that each track 10,000 partitions would not fit beside the servers.
"""

import contextlib
import io
import statistics
import struct
import time
import uuid
from collections.abc import Callable

from kafka_joins import SHARE
from kafka_requests import Broker
from harness import checks
from harness.clients import web
from harness.measuring.kafka_systems import System

PASS_SECONDS: float = 0.5  # longer than the large group collects changes


def count(number: int) -> bytes:
    """The length of a compact string or array, up to 16,382."""
    high, low = divmod(number + 1, 128)
    return bytes([low | 128, high] if high else [low])


def read_count(data: io.BytesIO) -> int:
    low: int = data.read(1)[0]
    return max(0, (low if low < 128 else low - 128 + 128 * data.read(1)[0]) - 1)


def text(value: str) -> bytes:
    return count(len(value)) + value.encode()


class Member:
    """Speaks version 1 of ConsumerGroupHeartbeat, which kafka-python lacks. The group has the name of the first topic."""

    def __init__(self, broker: Broker, topics: list[str]) -> None:
        self.broker: Broker = broker
        self.head: bytes = struct.pack(">hhihx", 68, 1, 0, 0) + text(topics[0]) + text(uuid.uuid4().hex[:22])
        self.subscription: bytes = struct.pack(">i", 300_000) + count(len(topics)) + b"".join(map(text, topics))
        self.epoch: int = 0
        self.owned: list[tuple[bytes, bytes]] = []  # topic id and partition
        self.assignment: bytes = count(0)  # requests and responses encode it alike

    def beat(self, acknowledges: bool = False) -> None:
        """Like a client, it sends only what has changed, and acknowledges a new assignment at once."""
        is_new: bool = self.epoch == 0
        body: bytes = b"".join([
            self.head, struct.pack(">ixx", self.epoch), self.subscription if is_new else struct.pack(">ix", -1), bytes(2),
            self.assignment if is_new or acknowledges else bytes(1), bytes(1)])
        self.broker.socket.sendall(struct.pack(">i", len(body)) + body)
        answer = io.BytesIO(self.broker.frame())
        (code,) = struct.unpack(">9xh", answer.read(11))
        message, _ = (answer.read(read_count(answer)) for _ in range(2))
        checks.equal(code, 0, f"the error code of a heartbeat ({message})")
        self.epoch, presence = struct.unpack(">i4xb", answer.read(9))
        if presence > 0 and self._adopt(answer):
            self.beat(acknowledges=True)

    def _adopt(self, answer: io.BytesIO) -> bool:
        """Reads an assignment. Returns whether it is a new one."""
        start, before = answer.tell(), self.assignment
        self.owned = []
        for _ in range(read_count(answer)):
            topic: bytes = answer.read(16)
            self.owned += [(topic, answer.read(4)) for _ in range(read_count(answer))]
            checks.equal(answer.read(1), bytes(1), "the number of tagged fields")
        self.assignment = answer.getvalue()[start:answer.tell()]
        return self.assignment != before


def group_costs(system: System, members: int, scale: int, joins: int) -> dict[str, float]:
    """Milliseconds of CPU for `scale` times as many members, on `scale` topics. Handshakes are not counted."""
    topics: list[str] = [system.create_topic(members * SHARE) for _ in range(scale)]
    group: list[Member] = []

    def beat() -> None:
        for member in group:
            member.beat()

    def is_balanced() -> bool:
        time.sleep(PASS_SECONDS)
        beat()
        sizes: list[int] = [len(member.owned) for member in group]
        checks.equal(len({each for member in group for each in member.owned}), sum(sizes), "partitions with one owner")
        return sum(sizes) == members * SHARE * scale and max(sizes) - min(sizes) <= 1

    def join(brokers: list[Broker]) -> None:
        for broker in brokers:
            group.append(Member(broker, topics))
            group[-1].beat()
        checks.within(60, is_balanced, "all members have their shares")

    def cost(action: Callable[..., None], *arguments: object) -> float:
        used: float = system.cpu_seconds()
        action(*arguments)
        return (system.cpu_seconds() - used) * 1e3

    with contextlib.ExitStack() as stack:
        context = web.context(system.workspace.certificate("root"))
        with Broker("127.0.0.1", min(system.processes), context) as first:
            port: int = first.timed("FindCoordinator", 3, key=topics[0], key_type=0)[0].port
        brokers: list[Broker] = []
        for _ in range(members * scale + joins):
            brokers.append(stack.enter_context(Broker("127.0.0.1", port, context)))
            brokers[-1].timed("ApiVersions", 0)
        return {"start": cost(join, brokers[joins:]), "beat": statistics.median(cost(beat) for _ in range(joins)),
                "join": statistics.median(cost(join, [broker]) for broker in brokers[:joins])}


def costs(system: System, members: int, joins: int) -> dict[str, float]:
    """The figures of `group_costs` at the scales 1 and 10, with that number after their names."""
    return {f"{key}-{scale}": value for scale in (1, 10) for key, value in group_costs(system, members, scale, joins).items()}
