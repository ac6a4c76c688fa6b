"""Times the bare requests of transactions for kafka_rows.py, without a client's timers and threads."""

import collections
import contextlib
import statistics
import time
from collections.abc import Callable
from typing import Any

from harness import checks
from harness.clients import web
from harness.kafka import rawkafka
from harness.measuring.kafka_systems import System

VALUE: bytes = b"v" * 128
# Kafka answers these while it creates a topic or its coordinator, or writes the markers of the previous transaction.
NOT_READY: set[int] = {3, 6, 14, 15, 16, 51}


class Broker(rawkafka.Connection):
    """A connection that times requests."""

    def timed(self, api: str, version: int, errors: Callable[[Any], list[int]] = lambda answer: [answer.error_code],
              **fields: object) -> tuple[Any, float]:
        """Repeats a request until it succeeds. Returns the response, and that attempt's milliseconds without Python's coding."""
        request: Any = rawkafka.request(api, version, **fields)
        request.with_header(0, "bench")
        data: bytes = request.encode(header=True, framed=True)

        def attempt() -> tuple[Any, float] | None:
            begun: float = time.perf_counter()
            self.socket.sendall(data)
            frame: bytes = self.frame()
            took: float = time.perf_counter() - begun
            answer: Any = request.header.get_response_class().decode(frame, header=True)
            codes: set[int] = set(errors(answer)) - {0}
            checks.true(not codes or codes & NOT_READY, f"{api} fails with the error codes {codes}")
            return None if codes else (answer, took * 1e3)
        return checks.within(30, attempt, f"{api} succeeds")

    def write(self, topic: str, partitions: list[int], batch: bytes, transactional_id: str | None = None) -> float:
        return self.timed(
            "Produce", 9, lambda answer: [each.error_code for each in answer.responses[0].partition_responses],
            transactional_id=transactional_id, acks=-1, timeout_ms=rawkafka.TIMEOUT_MS,
            topic_data=[{"name": topic, "partition_data": [{"index": each, "records": batch} for each in partitions]}])[1]


def leaders(brokers: dict[int, Broker], topic: str) -> dict[Broker, list[int]]:
    """The partitions that each broker leads. `brokers` are by port."""
    metadata: Any = brokers[min(brokers)].timed("Metadata", 9, lambda answer: [answer.topics[0].error_code],
                                                topics=[{"name": topic}], allow_auto_topic_creation=False)[0]
    ports: dict[int, int] = {broker.node_id: broker.port for broker in metadata.brokers}
    found: dict[Broker, list[int]] = collections.defaultdict(list)
    for partition in metadata.topics[0].partitions:
        found[brokers[ports[partition.leader_id]]].append(partition.partition_index)
    return found


def medians(system: System, brokers: dict[int, Broker], partitions: int, count: int) -> dict[str, float]:
    """Of `count` transactions with one record in each partition, and of a plain write to another topic during each."""
    topic: str = system.create_topic(partitions)
    plain: str = system.create_topic(1)
    shares: dict[Broker, list[int]] = leaders(brokers, topic)
    single: Broker = next(iter(leaders(brokers, plain)))
    coordinator: Broker = brokers[single.timed("FindCoordinator", 3, key=topic, key_type=1)[0].port]
    given: Any = coordinator.timed("InitProducerId", 4, transactional_id=topic, transaction_timeout_ms=60_000)[0]
    producer: dict[str, object] = {"transactional_id": topic, "producer_id": given.producer_id,
                                   "producer_epoch": given.producer_epoch}
    samples: list[dict[str, float]] = []
    for sequence in range(count):
        batch: bytes = rawkafka.batch(VALUE, producer_id=given.producer_id, epoch=given.producer_epoch, sequence=sequence,
                                      transactional=True)
        add: float = coordinator.timed(
            "AddPartitionsToTxn", 3,
            lambda answer: [each.partition_error_code for each in answer.results_by_topic_v3_and_below[0].results_by_partition],
            v3_and_below_topics=[{"name": topic, "partitions": list(range(partitions))}],
            **{f"v3_and_below_{name}": value for name, value in producer.items()})[1]
        # Here, neither Kafka's markers nor the transaction's records delay it.
        write: float = single.write(plain, [0], rawkafka.batch(VALUE))
        produce: float = sum(broker.write(topic, share, batch, topic) for broker, share in shares.items())
        end: float = coordinator.timed("EndTxn", 3, committed=True, **producer)[1]
        samples.append({"write": write, "end": end, "all": add + produce + end})
    found: dict[str, float] = {key: statistics.median(sample[key] for sample in samples) for key in samples[0]}
    return found | {"ratio": found["end"] / found["write"]}


def end_txn(system: System, count: int) -> dict[str, float]:
    """The figures of `medians` for 1 and for 100 partitions, with that number after their names."""
    with contextlib.ExitStack() as stack:
        brokers: dict[int, Broker] = {
            port: stack.enter_context(Broker("127.0.0.1", port, web.context(system.workspace.certificate("root"))))
            for port in system.processes}
        return {f"{key}-{partitions}": value for partitions in (1, 100)
                for key, value in medians(system, brokers, partitions, count).items()}
