"""The client for asyncio.

    async with distlog.aio.Client("a:8400,b:8400", ca="ca.pem", cert="me.pem", key="me-key.pem") as client:
        await client.produce("hello")
        async for record in client.consume(cursor="billing"):
            print(record.offset, record.value)
"""

from __future__ import annotations

import asyncio
import datetime
import functools
import importlib
import inspect
import os
import re
import weakref
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import AsyncExitStack, aclosing
from typing import TYPE_CHECKING, Any, Literal

from . import topics
from . import guards
from .admin.administration import AdministrationCalls
from .admin.erasures import ErasureCalls
from .admin.logs import LogCalls
from .admin.transactions import TransactionCalls
from .admin.users import UserCalls
from .commands import Command, CommandOptions, Events, Execution
from .concurrency import forks
from .concurrency.runtime import AsyncioRuntime, Poller, Runtime
from .configuration.settings import Settings
from .groups.calls import GroupCalls, GroupOptions, config_of, start_of
from .groups.session import Session
from .histories import History, HistoryCalls
from .members.member import Member as Member
from .progress import ProgressCalls
from .protocol.messages import method
from .queues import termination
from .queues.calls import QueueCalls
from .queues.job import Job
from .queues.schedules import ScheduleCalls
from .queues.session import QueueSession
from .reads.consumer import Consumer
from .reads.reading import Batch, Read, ReadOptions, locate, locate_in_topic
from .reads.sends import Relay
from .resolver.cluster import Cluster, trace_metadata
from .times import Seconds, seconds_of
from .types import Acknowledgement, Append, Cursor, DistlogError, Gap, OnLost, Record, Server as Server, Start, Stop, message_of
from .writes import jobs
from .writes.jobs import Delay
from .writes.producing import Producer as Producer
from .writes.writers import Writer, Writers

if TYPE_CHECKING:
    from typing_extensions import Unpack

_clients: weakref.WeakSet[Client] = weakref.WeakSet()  # for the fixtures in `testing`


class Client(LogCalls, HistoryCalls, GroupCalls, QueueCalls, ScheduleCalls, TransactionCalls, UserCalls,
             ErasureCalls, ProgressCalls, AdministrationCalls):
    """A client of one cluster. Goes on at another server when one fails. Can be shared by any number of tasks,
    by event loops, and with forked children.

    `servers` is a list of host:port, separated by commas, or its parts; others are learned from them. What is not given
    comes from the environment (DISTLOG_SERVERS, DISTLOG_CA, DISTLOG_CERT and so on), or from the context that
    `distlog-client context use` has set. `server_name`: the name in the servers' certificates, if it is not their host.
    `timeout`: how long a request may fail, in seconds, before the application gets the error; 30 by default.
    Until a server has answered for the first time, the limit is 5 seconds at most.
    `log`: the log of calls that name none. `tracing`: whether written records get the current OpenTelemetry context.
    `user` logs in with `password`, or with `password_file`, which may be replaced while the client runs.
    Every argument in seconds, here and in the methods, may also be a `datetime.timedelta`.
    """

    _runtime_type: Callable[[], Runtime] = AsyncioRuntime

    def __init__(self, servers: str | Sequence[str] = "", *, ca: str = "", cert: str = "", key: str = "",
                 token_file: str = "", server_name: str = "", log: str | None = None, timeout: Seconds | None = None,
                 token: str = "", tracing: bool = False, user: str = "", password: str = "", password_file: str = "") -> None:
        settings = Settings(SERVERS=servers if isinstance(servers, str) else ",".join(servers), CA=ca, CERT=cert, KEY=key,
                            TOKEN=token, TOKEN_FILE=token_file, SERVER_NAME=server_name, LOG=log or "",
                            USER=user, PASSWORD=password, PASSWORD_FILE=password_file)
        if log == "":
            raise ValueError("`log` is empty: give the name of a log, or leave it out")
        if timeout is not None:
            settings.timeout = seconds_of(timeout)
        self._settings: Settings = settings
        self._has_named_log: bool = log is not None
        self._tracing = importlib.import_module(".tracing", __package__) if tracing else None
        self._clusters: dict[int, Cluster] = {}  # by process
        self._writers: dict[Poller, Writers] = {}
        self._is_closed: bool = False
        _clients.add(self)

    @property
    def _cluster(self) -> Cluster:
        """A forked child begins anew, without its parent's connections, producer ids and open parts."""
        process: int = os.getpid()
        if process not in self._clusters:
            forks.close_inherited()
            self._clusters.setdefault(process, Cluster(self._settings, self._runtime_type()))
            for other in self._clusters.copy().keys() - {process}:
                self._clusters.pop(other, None)
            if self._is_closed:
                self._clusters[process].close()
        return self._clusters[process]

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Sends what producers have collected, commits what consumers have processed, and closes the connections."""
        try:
            await self._close_parts()
        finally:
            self._disconnect()
            await asyncio.sleep(0)  # the sockets close in the event loop's next pass

    async def _close_parts(self) -> None:
        async with AsyncExitStack() as closing:
            for part in list(self._cluster.parts):
                closing.push_async_callback(part.close)

    def _disconnect(self) -> None:
        self._is_closed = True
        self._cluster.close()

    # Records

    async def produce(self, *records: Record | str | bytes, log: str | None = None,
                      expected_offset: int | None = None, partitioner: topics.Partitioner | None = None, id: str | None = None,
                      delay: Delay | None = None, at: datetime.datetime | None = None,
                      guard: guards.Guards = None) -> Acknowledgement:
        """Appends records, all or none, and returns the offset of the first one. They are on disk on a majority then.

        They are written once, even if servers fail meanwhile. If an error has `is_outcome_unknown`, they may be in the log.
        With `expected_offset`, it fails with OFFSET_MISMATCH unless the first record gets that offset.
        With a `partitioner`, each record goes to the partition of its key, which the result has in `places`.
        Without one, a topic of several partitions refuses keys with PARTITION_NEEDED.

        In an indexed log, `guard` is that of a `history`, or a list of guards. It raises `Conflict` if one of their keys or tags
        has a later record. If a write with ids is stored already, nothing is written, and the result `is_duplicate`, whatever
        the guard says. If only headers differ, it fails with ID_EXISTS. Any other use of an existing id is a `Conflict`.
        `id` is that of a single record.

        In a queue, the records are jobs. They are due after `delay` seconds, or `at` a time. One with an `id` is dropped if
        another with that id is unfinished or has ended lately. Where they have no effect, these arguments fail with NOT_A_QUEUE.
        """
        cluster: Cluster = self._cluster
        # `produce("orders", "x")` has the form of `Work.produce`, and of Kafka's clients.
        if (log is None and len(records) > 1 and not self._has_named_log and isinstance(records[0], str)
                and re.fullmatch(f"{topics.NAME}(@[0-9]+)?", records[0])):
            raise ValueError(f'several values need `log`, because "{records[0]}" may be meant as the name of a log: write '
                             f'`produce(record, log="{records[0]}")`, or pass `log="{cluster.log(None)}"` if it is a record')
        log = cluster.log(log)

        def write() -> Awaitable[Acknowledgement]:
            messages = list(map(self._message if self._tracing else message_of, records))
            name = jobs.destination(log, partitioner) if jobs.add_headers(records, messages, id, delay, at) else log
            return self._own_writers(cluster).lend(Writer.write, topics.destination(name, partitioner), messages, expected_offset,
                                                   guards.messages_of(guard))
        if not self._tracing:
            return await write()
        with self._tracing.send_span(log, len(records)):
            former = trace_metadata.set(self._tracing.headers())
            try:
                return await write()
            finally:
                trace_metadata.reset(former)

    async def produce_all(self, *appends: Append) -> list[Acknowledgement]:
        """Like `produce`, for up to 1,000 logs: appends to all of them or to none. Returns the first offset in each."""
        if not appends or not all(isinstance(append, Append) for append in appends):
            raise TypeError("`produce_all` takes one distlog.Append for each log")
        requests = [self._request(append) for append in appends]
        return await self._own_writers(self._cluster).lend(Writer.write_all, requests)

    async def execute(self, log: str, decide: Callable[[History], Events | Awaitable[Events]],
                      **options: Unpack[CommandOptions]) -> Execution:
        """Carries out a command: reads a history, calls `decide` with it, and writes the events that it returns.

        If another write came between, it reads and calls again, so `decide` should do nothing but decide. Its exceptions end the
        command. After an unknown outcome, the same events are sent again. If the history has events of this `id` already, they
        are the result, and `decide` is not called. In a history of one key, events without a key get that one. In a
        history of one tag, all get the tag if none has it.
        `CommandOptions` has the other arguments, such as `key` and `id`.
        """
        command: Command = Command(self, log, **options)
        while (history := await command.read()) is not None:
            try:
                decided: Events | Awaitable[Events] = decide(history)
                events: Events = await decided if inspect.isawaitable(decided) else decided
            except Exception:
                if await command.was_done():
                    break
                raise
            await command.write(events)
        return command.result

    def _request(self, append: Append) -> dict[str, Any]:
        log, messages = self._cluster.log(append.log), [self._message(record) for record in append.records]
        if jobs.add_headers(append.records, messages, append.id, append.delay, append.at):
            log = jobs.destination(log)
        return {"log": log, "records": messages, "expected_offset": append.expected_offset,
                "guards": guards.messages_of(append.guard)}

    def _own_writers(self, cluster: Cluster) -> Writers:
        """Those of this process and event loop."""
        poller = cluster.runtime.poller()
        return self._writers.get(poller) or self._writers.setdefault(poller, Writers(cluster))

    def _message(self, record: Record | str | bytes) -> Any:
        message = message_of(record)
        if self._tracing:
            self._tracing.add_context(message)
        return message

    def producer(self, *, max_records: int = 1000, linger: Seconds = 0.005, log: str | None = None, name: str = "",
                 max_in_flight: int = 5, partitioner: topics.Partitioner | None = None) -> Producer:
        """Creates a producer for many records, each of which is in the log exactly once.

        With a `name`, it replaces the previous producer of that name, which then fails with PRODUCER_FENCED.
        `max_in_flight`: how many batches of up to `max_records` may be on their way at a time, 1 to 64.
        With a `partitioner` that is at most 32. Each record then goes to the partition of its key, and its future has a
        `PartitionOffset`.
        """
        return Producer(self, max_records, linger, log, name, max_in_flight, partitioner)

    def consume(self, start: Start = "earliest", *, cursor: str = "", stop: Stop = None,
                key: str | bytes | None = None, on_lost: OnLost = "fail", commit_every: Seconds = 1.0,
                **options: Unpack[ReadOptions]) -> AsyncGenerator[Record, None]:
        """Reads records in order, then waits for new ones.

        With `cursor`, the cluster remembers which records are processed: those for which the loop has asked for the next
        one. The next consumer with that cursor continues there; `start` applies only if the cursor is new. The position is
        committed every `commit_every` seconds. `stop`: "end", or the offset or time before which to stop. `on_lost`: "skip"
        goes on if the next records are already deleted, and logs a warning; a function gets their number instead.
        A commit waits for what the loop has passed to `Producer.send`, and fails with an error that the loop has not seen.
        `ReadOptions` has the other arguments, such as `log` and `logs`.
        """
        consumer = Consumer(self, Read(self._cluster, start, stop, key, on_lost, cursor, **options), commit_every)
        if cursor:
            Relay(consumer)
        return self._consume(consumer, cursor)

    async def _consume(self, consumer: Consumer, cursor: str) -> AsyncGenerator[Record, None]:
        if cursor:
            await consumer.open_cursor()
        try:
            async with aclosing(consumer.responses()) as responses:
                async for response in responses:
                    for record in consumer.records(response):
                        yield record
        finally:
            if consumer.keeper:
                await consumer.keeper.close()

    async def batches(self, start: Start = "earliest", *, stop: Stop = None, key: str | bytes | None = None,
                      on_lost: OnLost = "fail", **options: Unpack[ReadOptions]) -> AsyncGenerator[Batch, None]:
        """Like `consume`, but returns the records in lists, which is faster.

        With a filter or `logs`, a batch may be empty. Its position then tells that other records have passed.
        """
        read = Read(self._cluster, start, stop, key, on_lost, "", **options)
        async with aclosing(Consumer(self, read).responses()) as responses:
            async for response in responses:
                if (batch := read.batch(response)) is not None:
                    yield batch

    async def offset(self, start: Start, *, log: str | None = None) -> int:
        """The offset that a start position means now."""
        return start if isinstance(start, int) else (await locate(self._cluster, self._cluster.log(log), start)).next_offset

    def group(self, name: str, logs: str | Sequence[str], *, start: Start = "earliest", stop: Literal["end"] | None = None,
              on_lost: Literal["fail", "skip"] = "fail", on_gap: Callable[[Gap], object] | None = None,
              **options: Unpack[GroupOptions]) -> Member:
        """A worker that shares `logs` with the other members of a group: one log, or names and prefixes such as `orders-*`.

        The first member creates the group, at `start`. With `stop="end"`, the worker ends when the whole group has passed what
        the source has now. At records that were deleted unread it ends with OFFSET_TRUNCATED, unless `on_lost` is "skip" or
        there is an `on_gap`, which is called beside the heartbeats before they are passed.
        `GroupOptions` has the other arguments.
        """
        if stop not in (None, "end"):
            raise ValueError('`stop` must be "end" or None')
        if on_lost not in ("fail", "skip"):
            raise ValueError('`on_lost` must be "fail" or "skip"; `on_gap` takes a function')
        join = {"config": config_of(logs, options), "start": start_of(start)}
        return Member(Session(self._cluster, self._message, name, join, stop == "end", on_gap, on_lost == "skip"))

    def queue(self, name: str, *, lease: Seconds = 30, worker: str = "", stop_timeout: Seconds = 25) -> Member[Job]:
        """A worker of a queue, with the loop, handlers, outputs and outcomes of a group's member. It does not create the queue.

        `lease`: its jobs have failed when it has been silent for so many seconds. It renews the lease while a handler runs.
        `worker`: its name for operators; by default host and process.
        `stop_timeout`: how long SIGTERM, and Ctrl-C during `run`, wait for running jobs, unless the application handles them.
        """
        termination.prepare()
        return Member(QueueSession(self._cluster, self._message, name, seconds_of(lease), worker, seconds_of(stop_timeout)))

    # Cursors

    async def cursor(self, name: str, *, log: str | None = None, all_partitions: bool = False) -> Cursor | None:
        """The newest committed state of a cursor; None if there is none.

        For a topic, its `next_offset`, `lag` and `lost` are sums. A partition without the cursor counts as unread.
        """
        return await topics.log_or_topic(functools.partial(self._get_cursor, name, self._cluster.log(log)), all_partitions)

    async def _get_cursor(self, name: str, log: str, all_partitions: bool) -> Cursor | None:
        try:
            answer = await self._cluster.call("/log.v1.Cursors/GetCursor", log=topics.topic_of(log) if all_partitions else log,
                                              name=name, whole_topic=all_partitions)
        except DistlogError as error:
            if error.reason == "CURSOR_NOT_FOUND":
                return None
            raise
        return _cursor(answer)

    async def commit(self, name: str, next_offset: int, *, log: str | None = None, expected_revision: int | None = None,
                     allow_rewind: bool = False, metadata: str = "", history: int | None = None) -> Cursor:
        """Moves a cursor, or creates it. `consume` does this by itself. Of a topic, name a partition, such as `orders@0`.

        With `expected_revision`, it fails with REVISION_MISMATCH if somebody else has committed; 0 means: if it exists. Give it
        a unique `metadata`, too: by that, the server recognizes a request that is repeated because its response was lost.
        With the `history` of the response that was read, it fails with POSITION_MISMATCH if a restore has given that up.
        """
        path = "/log.v1.Cursors/CommitCursor"
        request = method(path)[0](name=name, next_offset=next_offset, allow_rewind=allow_rewind, metadata=metadata, history=history)
        request.log = self._cluster.log(log)
        if expected_revision is not None:
            request.expected_revision = expected_revision
        answer = await self._cluster.call(path, request, repeats=not allow_rewind if expected_revision is None else metadata != "")
        return _cursor(answer)

    async def move_cursor(self, name: str, start: Start, *, log: str | None = None, all_partitions: bool = False) -> Cursor:
        """Moves a cursor to a start position, also back, or creates it. Stop its consumer first."""
        topic: str = self._cluster.log(log)

        async def move(is_topic: bool) -> Cursor:
            if not is_topic:
                return await self.commit(name, await self.offset(start, log=topic), log=topic, allow_rewind=True)
            position: bytes = await locate_in_topic(self._cluster, topic, start)
            return await self._commit_position(name, topic, position, allow_rewind=True)
        return await (move(all_partitions) if isinstance(start, int) else topics.log_or_topic(move, all_partitions))

    async def _commit_position(self, name: str, topic: str, position: bytes, owner: str = "", allow_rewind: bool = False,
                               revision: int | None = None) -> Cursor:
        return _cursor(await self._cluster.call("/log.v1.Cursors/CommitCursor", log=topic, name=name, position=position,
                                                metadata=owner, allow_rewind=allow_rewind,
                                                expected_revision=revision, repeats=not allow_rewind))

    async def cursors(self, prefix: str = "", *, log: str | None = None) -> list[Cursor]:
        """The cursors whose names start with `prefix`. Here `log` may be a prefix, too, such as `orders-*` or `*`."""
        found: list[Cursor] = []
        while True:
            page = await self._cluster.call("/log.v1.Cursors/ListCursors", log=self._cluster.log(log), prefix=prefix,
                                            after=found[-1].name if found else "", after_log=found[-1].log if found else "")
            found += map(_cursor, page.cursors)
            if not page.more:
                return found

    async def delete_cursor(self, name: str, *, log: str | None = None, all_partitions: bool = False) -> None:
        async def delete(is_topic: bool) -> None:
            await self._get_cursor(name, self._cluster.log(log), is_topic)  # fails where a server would take only partition 0
            await self._cluster.call("/log.v1.Cursors/DeleteCursor", log=self._cluster.log(log), name=name, whole_topic=is_topic,
                                     repeats=False)
        await topics.log_or_topic(delete, all_partitions)


def _cursor(answer: Any) -> Cursor:
    return Cursor(answer.name, answer.next_offset, answer.lag, answer.revision, answer.metadata, answer.lost, answer.log_id,
                  answer.log or "default", answer.updated_unix_nano, tuple(map(_cursor, answer.partition_cursors)))
