"""One load of python_rows.py, celery_rows.py or queue_rows.py, in a process of its own:

    python_loads.py LOAD COUNT BYTES

It handles COUNT records or jobs, and prints the CPU time of its processes after the first and before the last twentieth of them.
So neither its start nor its end counts. A worker runs until it is killed. Clients find their server in the environment.
"""

import asyncio
import itertools
import json
import os
import pathlib
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

CONCURRENCY: int = 8
LOAD: str = sys.argv[1]
COUNT: int = int(sys.argv[2])
VALUE: bytes = os.urandom(int(sys.argv[3]))
MARKS: tuple[int, int] = (COUNT // 20, COUNT - COUNT // 20 - 1)
PROCESS: int = os.getpid()


def reached(number: int) -> None:
    """All that a job does."""
    if number in MARKS:
        children: list[str] = [child for path in pathlib.Path(f"/proc/{PROCESS}/task").glob("*/children")
                               for child in path.read_text().split()]
        # What clock_getcpuclockid(3) gives for a process.
        seconds: float = sum(time.clock_gettime((~int(each) << 3) | 2) for each in (PROCESS, *children))
        os.write(1, f"mark {number} {seconds}\n".encode())


def repeat(add: Callable[[int], object]) -> None:
    for number in range(COUNT):
        add(number)
        reached(number)


def handle_slowly(number: int) -> None:
    time.sleep(0.003)
    reached(number)


def distlog_load(step: str) -> None:
    import distlog

    log: str = os.environ["DISTLOG_LOG"]
    with distlog.Client() as client:
        if step == "add":
            client.create_queue(log)
            repeat(lambda number: client.produce(b"%d" % number))
        elif step == "work":
            client.queue(log).run(lambda job: reached(job.offset), concurrency=CONCURRENCY)
        elif step == "producer":
            client.create_log(log)
            with client.producer() as producer:
                repeat(lambda _: producer.send(VALUE))
        elif step == "consumer":
            for record in client.consume(stop="end"):
                reached(record.offset)
        elif step == "slow_cursor":
            for record in client.consume(cursor=log, stop="end"):
                handle_slowly(record.offset)
        else:
            numbers: Iterator[int] = itertools.count()  # slots take turns, so offsets do not rise
            handle: Callable[[int], None] = handle_slowly if step == "slow_group" else reached
            client.group(log, log, stop="end").run(lambda _: handle(next(numbers)))


async def asyncio_load(step: str) -> None:
    import distlog

    async def handle(job: distlog.Job) -> None:
        reached(job.offset)
    log: str = os.environ["DISTLOG_LOG"]
    async with distlog.aio.Client() as client:
        if step == "add":
            await client.create_queue(log)
            for number in range(COUNT):
                await client.produce(b"%d" % number)
                reached(number)
        else:
            await client.queue(log).run(handle, concurrency=CONCURRENCY)


def processes_load(step: str) -> None:
    import distlog

    if step == "add":
        distlog_load(step)
    else:
        distlog.work({os.environ["DISTLOG_LOG"]: lambda job: reached(job.offset)}, processes=CONCURRENCY)


def kafka_load(step: str) -> None:
    import confluent_kafka

    settings: dict[str, Any] = json.loads(os.environ["KAFKA"])
    topic: str = os.environ["DISTLOG_LOG"]
    if step == "producer":
        producer: Any = confluent_kafka.Producer({**settings, "enable.idempotence": True})

        def delivered(error: object, _: object) -> None:
            if error:
                raise RuntimeError(error)
        producer.list_topics(topic)
        for number in range(COUNT):
            producer.produce(topic, VALUE, on_delivery=delivered)
            reached(number)
            while number % 1000 == 0 and len(producer) >= 8000:  # as many as distlog's producer holds
                producer.poll(1)
        producer.flush()
    else:
        consumer: Any = confluent_kafka.Consumer({**settings, "group.id": topic, "auto.offset.reset": "earliest"})
        consumer.subscribe([topic])
        repeat(lambda _: consumer.poll().value())
        consumer.close()


def dramatiq_load(step: str) -> None:
    import dramatiq
    from dramatiq.brokers.redis import RedisBroker

    broker: Any = RedisBroker(url=os.environ["VALKEY"])
    actor: Any = dramatiq.actor(reached, broker=broker)
    if step == "add":
        broker.client.flushall()
        repeat(actor.send)
    else:
        dramatiq.Worker(broker, worker_threads=CONCURRENCY).start()
        threading.Event().wait()


def celery_load(step: str) -> None:
    import celery

    valkey: str | None = os.environ.get("VALKEY")
    application: Any = celery.Celery(broker=valkey or f"distlog://?prefix={os.environ['DISTLOG_LOG']}-",
                                     broker_transport=None if valkey else "distlog.celery:Transport")
    task: Any = application.task(reached, name="reached", acks_late=True)
    if step == "add":
        if valkey:
            with application.connection() as connection:
                connection.default_channel.client.flushall()
        repeat(task.delay)
    else:
        application.worker_main(["--quiet", "worker", f"--concurrency={CONCURRENCY}", "--without-mingle", "--without-gossip"])


if __name__ == "__main__":
    library, step = LOAD.split(".")
    if library == "asyncio":
        asyncio.run(asyncio_load(step))
    else:
        {"distlog": distlog_load, "processes": processes_load, "kafka": kafka_load, "dramatiq": dramatiq_load,
         "celery": celery_load}[library](step)
