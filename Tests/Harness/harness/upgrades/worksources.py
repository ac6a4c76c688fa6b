"""Consumer groups and queues whose records are numbers, and the audit of what their workers have made of them.

A worker rejects some numbers, fails on the first attempt of others, and copies all that it has not rejected to a log of outputs.
"""

import abc

import distlog

from harness import clusters
from harness.checks import equal, within
from harness.kafka.kafkaclients import stored

KEYS = 5
RETRY_SECONDS = 0.001


def is_rejected(number: int) -> bool:
    return number % 11 == 6


def fails(number: int, attempt: int) -> bool:
    return number % 7 == 3 and attempt == 1


def numbers_in(node: clusters.Node, log: str) -> list[int]:
    return [int(record.value) for record in stored(node, log)]


class Source(abc.ABC):
    """What a group and a queue have in common."""

    def __init__(self, client: distlog.Client, name: str) -> None:
        self.client: distlog.Client = client
        self.name: str = name
        self.out: str = f"{name}-out"
        self.added: int = 0
        client.create_log(self.out)

    def add(self, count: int) -> None:
        self.client.produce(*self._records(range(self.added, self.added + count)), log=self.name)
        self.added += count

    def finished(self) -> int:
        """The number of records that were handled or given up."""
        return self.client.describe_log(self.out).offsets.stop + self._dead()

    def numbers(self, rejected: bool) -> list[int]:
        return [number for number in range(self.added) if is_rejected(number) == rejected]

    @property
    @abc.abstractmethod
    def path(self) -> str:
        """Where its workers send their requests over HTTP."""

    @abc.abstractmethod
    def member(self) -> distlog.Member:
        """A new worker of the library."""

    @abc.abstractmethod
    def audit(self, cluster: clusters.Cluster) -> None:
        """Checks the promises of the manual, once all records are finished."""

    @abc.abstractmethod
    def _records(self, numbers: range) -> list[distlog.Record]: ...

    @abc.abstractmethod
    def _dead(self) -> int: ...


class GroupSource(Source):
    """A log, and a group of the same name. Each record has one output or one dead letter, and those of a key are in order."""

    def __init__(self, client: distlog.Client, name: str) -> None:
        super().__init__(client, name)
        self._letters: str = f"{name}-dead"
        client.create_log(name)
        client.create_log(self._letters)
        client.create_group(name, name, slots=4, retry=RETRY_SECONDS, dead_letter_log=self._letters)

    @property
    def path(self) -> str:
        return f"/v1/groups/{self.name}/work"

    def member(self) -> distlog.Member:
        return self.client.group(self.name, self.name)

    def audit(self, cluster: clusters.Cluster) -> None:
        def key(number: int) -> int:
            return number % KEYS
        within(15, lambda: self.client.describe_group(self.name).lag == 0, f"{self.name} has no lag")
        for node in cluster.nodes:
            for log, rejected in (self.out, False), (self._letters, True):
                equal(sorted(numbers_in(node, log), key=key), sorted(self.numbers(rejected), key=key),
                      f"{log} on {node.id}, by key")

    def _records(self, numbers: range) -> list[distlog.Record]:
        return [distlog.Record(b"%d" % number, key=b"key-%d" % (number % KEYS)) for number in numbers]

    def _dead(self) -> int:
        return self.client.describe_log(self._letters).offsets.stop


class QueueSource(Source):
    """A queue. Each job has one output or is dead, although it is added again with its id. One job is never due."""

    NEVER_DUE: int = -1
    DISTANCE: int = 8  # a copy follows so many jobs after its original

    def __init__(self, client: distlog.Client, name: str) -> None:
        super().__init__(client, name)
        client.create_queue(name, retry=RETRY_SECONDS)
        client.produce(str(self.NEVER_DUE), log=name, delay=86_400)

    @property
    def path(self) -> str:
        return f"/v1/queues/{self.name}/work"

    def member(self) -> distlog.Member:
        return self.client.queue(self.name)

    def audit(self, cluster: clusters.Cluster) -> None:
        handled, dead = self.numbers(rejected=False), self.numbers(rejected=True)
        copies = max(0, self.added - self.DISTANCE)

        def counted() -> distlog.QueueInfo | None:
            info = self.client.describe_queue(self.name)
            return None if info.counting or info.ready or info.running or info.duplicates < copies else info
        info = within(15, counted, f"{self.name} has dropped all copies, and has no job that is due")
        equal((info.handled, info.dead, info.delayed, info.duplicates), (len(handled), len(dead), 1, copies),
              f"the numbers of handled, dead, delayed and dropped jobs in {self.name}")
        for node in cluster.nodes:
            equal(sorted(numbers_in(node, self.out)), handled, f"{self.out} on {node.id}")
            equal(numbers_in(node, self.name), [self.NEVER_DUE, *dead], f"the unfinished jobs of {self.name} on {node.id}")

    def _records(self, numbers: range) -> list[distlog.Record]:
        copies = [number - self.DISTANCE for number in numbers if number >= self.DISTANCE]
        return [distlog.Record(b"%d" % number, id=f"job-{number}") for number in (*copies, *numbers)]

    def _dead(self) -> int:
        return self.client.describe_queue(self.name).dead
