"""The blocking client. It runs the coroutines of the client for asyncio on a `Reactor`.

    with distlog.Client("a:8400,b:8400", ca="ca.pem", cert="me.pem", key="me-key.pem") as client:
        client.produce("hello")
        for record in client.consume(cursor="billing"):
            print(record.offset, record.value)
"""

from __future__ import annotations

import concurrent.futures
import datetime
import logging
import os
import sys
import threading
import weakref
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Generator, Iterator, Sequence
from contextlib import ExitStack, closing, suppress
from typing import TYPE_CHECKING, Any, Literal, TypeVar, cast

from . import aio, blocking, exiting
from .commands import Command, CommandOptions, Events, Execution
from .concurrency.reactor import Reactor
from .groups.calls import GroupOptions
from .histories import History
from .members.blocking_member import Member
from .queues.job import Job
from .reads import sends
from .reads.consumer import Consumer
from .reads.cursor_keeper import CursorKeeper
from .reads.reading import Batch, Read, ReadOptions
from .times import Seconds
from .topics import Partitioner
from .types import Cursor, Gap, OnLost, Record, Start, Stop
from .writes.futures import OffsetFuture
from .writes.jobs import Delay

if TYPE_CHECKING:
    from typing_extensions import Unpack

_Value = TypeVar("_Value")
_clients: weakref.WeakSet[Client] = weakref.WeakSet()  # one that has work left is reachable from its thread


class _Coroutines(aio.Client):
    _runtime_type = Reactor


class Client:
    """A client of one cluster; see `aio.Client` for the arguments. Can be shared by threads, and with forked children."""

    def __init__(self, servers: str | Sequence[str] = "", **options: Unpack[blocking.ClientOptions]) -> None:
        self._client = _Coroutines(servers, **options)
        self._producers: set[Producer] = set()
        _clients.add(self)

    @property
    def _reactor(self) -> Reactor:
        return cast("Reactor", self._client._cluster.runtime)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Sends what producers have collected, commits what consumers have processed, and closes the connections."""
        reactor = self._reactor
        if reactor.is_closed:
            return
        reactor.check_may_wait()
        with ExitStack() as steps:  # runs all of them, the last one first
            steps.callback(reactor.join)
            steps.callback(self._client._disconnect)
            steps.callback(lambda: self._client._cluster.parts and reactor.run_in_background(self._client._close_parts()))
            for producer in list(self._producers):
                if producer._reactor is reactor:  # and not the parent's
                    steps.callback(producer.close)

    def producer(self, *, max_records: int = 1000, linger: Seconds = 0.005, log: str | None = None, name: str = "",
                 max_in_flight: int = 5, partitioner: Partitioner | None = None) -> Producer:
        """Creates a producer for many records, each of which is in the log exactly once; see `aio.Client.producer`."""
        async def create() -> aio.Producer:
            return await self._client.producer(max_records=max_records, linger=linger, log=log, name=name,
                                               max_in_flight=max_in_flight, partitioner=partitioner).__aenter__()
        # Only a producer with a name has work to do before its first record.
        producer = (self._reactor.run_in_background if name else self._reactor.run)(create())
        return Producer(self, producer, producer._max_waiting)

    def consume(self, start: Start = "earliest", *, cursor: str = "", stop: Stop = None, key: str | bytes | None = None,
                on_lost: OnLost = "fail", commit_every: Seconds = 1.0,
                **options: Unpack[ReadOptions]) -> Generator[Record, None, None]:
        """Reads records in order, then waits for new ones.

        With `cursor`, the cluster remembers which records are processed: those for which the loop has asked for the next
        one. The next consumer with that cursor continues there; `start` applies only if the cursor is new. The position is
        committed every `commit_every` seconds. `stop`: "end", or the offset or time before which to stop. `on_lost`: "skip"
        goes on if the next records are already deleted, and logs a warning; a function gets their number instead.
        A commit waits for what the loop has passed to `Producer.send`, and fails with an error that the loop has not seen.
        `ReadOptions` has the other arguments, such as `log` and `logs`.
        """
        consumer = Consumer(self._client, Read(self._client._cluster, start, stop, key, on_lost, cursor, **options), commit_every)
        reactor = self._reactor
        if cursor:
            reactor.run_in_background(consumer.open_cursor())
        # The cycle collector may end this generator in any thread, and while that holds any lock. Then waiting for the commit
        # could deadlock. It first clears the weak references to what it frees, at least those with a callback.
        marker: set[None] = set()
        reachable = weakref.ref(marker, id)
        try:
            with closing(self._iterate(consumer.responses())) as responses:
                for response in responses:
                    yield from consumer.records(response)
        finally:
            if (keeper := consumer.keeper) and (reachable() is None or reactor.is_in_background):
                reactor.post(lambda: reactor.spawn(self._close_dropped(keeper)))
            elif keeper and reactor.is_usable:
                reactor.run_in_background(keeper.close())

    async def _close_dropped(self, keeper: CursorKeeper) -> None:
        try:
            await keeper.close()
        except Exception as error:
            logging.getLogger("distlog").warning("could not close a consumer that was dropped: %s", error)

    def batches(self, start: Start = "earliest", *, stop: Stop = None, key: str | bytes | None = None,
                on_lost: OnLost = "fail", **options: Unpack[ReadOptions]) -> Generator[Batch, None, None]:
        """Like `consume`, but returns the records in lists, which is faster.

        With a filter or `logs`, a batch may be empty. Its position then tells that other records have passed.
        """
        read = Read(self._client._cluster, start, stop, key, on_lost, "", **options)
        with closing(self._iterate(Consumer(self._client, read).responses())) as responses:
            for response in responses:
                if (batch := read.batch(response)) is not None:
                    yield batch

    def _iterate(self, responses: AsyncGenerator[_Value, None]) -> Generator[_Value, None, None]:
        reactor = self._reactor
        try:
            while (response := reactor.run(_next(responses))) is not None:
                yield response
        finally:
            with suppress(StopIteration):  # closing a read neither waits nor takes a lock
                responses.aclose().send(None)

    def group(self, name: str, logs: str | Sequence[str], *, start: Start = "earliest", stop: Literal["end"] | None = None,
              on_lost: Literal["fail", "skip"] = "fail", on_gap: Callable[[Gap], object] | None = None,
              **options: Unpack[GroupOptions]) -> Member:
        """A worker that shares `logs` with the other members of a group; see `aio.Client.group`."""
        return Member(self, self._client.group(name, logs, start=start, stop=stop, on_lost=on_lost, on_gap=on_gap,
                                               **options)._session)

    def queue(self, name: str, *, lease: Seconds = 30, worker: str = "", stop_timeout: Seconds = 25) -> Member[Job]:
        """A worker of a queue; see `aio.Client.queue`."""
        return Member(self, self._client.queue(name, lease=lease, worker=worker, stop_timeout=stop_timeout)._session)

    def execute(self, log: str, decide: Callable[[History], Events], **options: Unpack[CommandOptions]) -> Execution:
        """Reads a history, calls `decide` with it, and writes the events that it returns, once; see `aio.Client.execute`."""
        command: Command = Command(self._client, log, **options)
        while (history := self._reactor.run(command.read())) is not None:
            try:
                events: Events = decide(history)
            except Exception:
                if self._reactor.run(command.was_done()):
                    break
                raise
            self._reactor.run(command.write(list(events) if isinstance(events, Iterator) else events))
        return command.result

    def commit(self, name: str, next_offset: int, **options: Unpack[blocking.CommitOptions]) -> Cursor:
        """Moves a cursor, or creates it; see `aio.Client.commit`."""
        return self._reactor.run(self._client.commit(name, next_offset, **options))

    produce = blocking.call(aio.Client.produce)
    produce_all = blocking.call(aio.Client.produce_all)
    history = blocking.call(aio.Client.history)
    latest = blocking.call(aio.Client.latest)
    offset = blocking.call(aio.Client.offset)
    await_offset = blocking.call(aio.Client.await_offset)
    cursor = blocking.call(aio.Client.cursor)
    cursors = blocking.call(aio.Client.cursors)
    move_cursor = blocking.call(aio.Client.move_cursor)
    delete_cursor = blocking.call(aio.Client.delete_cursor)

    create_log = blocking.call(aio.Client.create_log)
    update_log = blocking.call(aio.Client.update_log)
    truncate_log = blocking.call(aio.Client.truncate_log)
    close_log = blocking.call(aio.Client.close_log)
    delete_log = blocking.call(aio.Client.delete_log)
    describe_log = blocking.call(aio.Client.describe_log)
    logs = blocking.call(aio.Client.logs)
    erase = blocking.call(aio.Client.erase)
    erase_deleted = blocking.call(aio.Client.erase_deleted)
    erasures = blocking.call(aio.Client.erasures)
    await_erasure = blocking.call(aio.Client.await_erasure)
    transactions = blocking.call(aio.Client.transactions)
    abort_transaction = blocking.call(aio.Client.abort_transaction)
    create_user = blocking.call(aio.Client.create_user)
    rotate_password = blocking.call(aio.Client.rotate_password)
    delete_user = blocking.call(aio.Client.delete_user)
    users = blocking.call(aio.Client.users)
    grant = blocking.call(aio.Client.grant)
    revoke = blocking.call(aio.Client.revoke)
    rules = blocking.call(aio.Client.rules)

    create_group = blocking.call(aio.Client.create_group)
    describe_group = blocking.call(aio.Client.describe_group)
    groups = blocking.call(aio.Client.groups)
    update_group = blocking.call(aio.Client.update_group)
    pause_group = blocking.call(aio.Client.pause_group)
    resume_group = blocking.call(aio.Client.resume_group)
    redrive_group = blocking.call(aio.Client.redrive_group)
    reset_group = blocking.call(aio.Client.reset_group)
    skip_group_record = blocking.call(aio.Client.skip_group_record)
    delete_group = blocking.call(aio.Client.delete_group)

    create_queue = blocking.call(aio.Client.create_queue)
    update_queue = blocking.call(aio.Client.update_queue)
    pause_queue = blocking.call(aio.Client.pause_queue)
    resume_queue = blocking.call(aio.Client.resume_queue)
    describe_queue = blocking.call(aio.Client.describe_queue)
    queues = blocking.call(aio.Client.queues)
    delete_queue = blocking.call(aio.Client.delete_queue)
    job = blocking.call(aio.Client.job)
    jobs = blocking.call(aio.Client.jobs)
    cancel_job = blocking.call(aio.Client.cancel_job)
    redrive_jobs = blocking.call(aio.Client.redrive_jobs)
    discard_jobs = blocking.call(aio.Client.discard_jobs)
    retry_jobs = blocking.call(aio.Client.retry_jobs)
    purge_queue = blocking.call(aio.Client.purge_queue)
    job_errors = blocking.call(aio.Client.job_errors)
    upcoming_jobs = blocking.call(aio.Client.upcoming_jobs)

    set_schedule = blocking.call(aio.Client.set_schedule)
    schedules = blocking.call(aio.Client.schedules)
    run_schedule = blocking.call(aio.Client.run_schedule)
    delete_schedule = blocking.call(aio.Client.delete_schedule)

    servers = blocking.call(aio.Client.servers)
    watch_servers = blocking.stream(aio.Client.watch_servers)
    cluster_status = blocking.call(aio.Client.cluster_status)
    add_server = blocking.call(aio.Client.add_server)
    promote_server = blocking.call(aio.Client.promote_server)
    remove_server = blocking.call(aio.Client.remove_server)
    transfer_leadership = blocking.call(aio.Client.transfer_leadership)
    finish_upgrade = blocking.call(aio.Client.finish_upgrade)
    verify_bucket = blocking.call(aio.Client.verify_bucket)
    take_over_bucket = blocking.call(aio.Client.take_over_bucket)
    save_bucket = blocking.call(aio.Client.save_bucket)
    discard_restore_point = blocking.call(aio.Client.discard_restore_point)
    checksum = blocking.call(aio.Client.checksum)
    backup = blocking.stream(aio.Client.backup)
    who_am_i = blocking.call(aio.Client.who_am_i)
    check_access = blocking.call(aio.Client.check_access)


@exiting.register
def _close_all() -> None:
    """What a producer has collected must not end with the program."""
    with ExitStack() as steps:
        for client in list(_clients):
            steps.callback(client.close)


def _flush_in_child() -> None:
    """A child of `multiprocessing` ends without `atexit`. Its other threads may still use the producers."""
    if "multiprocessing" in sys.modules and sys.modules["multiprocessing"].parent_process():
        for producer in [each for client in list(_clients) for each in list(client._producers) if each._reactor.is_usable]:
            try:
                producer.flush()
            except Exception as error:
                logging.getLogger("distlog").error("a producer has failed at the end of its process: %s", error)


with suppress(RuntimeError):  # imported during the exit
    threading._register_atexit(_flush_in_child)


async def _next(responses: AsyncIterator[Any]) -> Any:
    hooks = sys.get_asyncgen_hooks()
    if not hooks.firstiter:
        return await anext(responses, None)
    sys.set_asyncgen_hooks(None, None)  # an event loop in this thread would end the read when it ends itself
    try:
        return await anext(responses, None)
    finally:
        sys.set_asyncgen_hooks(*hooks)


class Producer:
    """Collects records into batches. Each is in the log exactly once, whatever fails in between, and in order.

    A record that the servers refuse, for example for its size, fails alone. Any other failure stops the producer.
    """

    # `send` takes no lock, which an interrupt could leave held. It puts the record into `_queued` in one step, and whoever pops
    # it from there decides its fate: the client's thread sends it, and a `send` that has raced with `close` takes it back.

    def __init__(self, client: Client, producer: aio.Producer, max_queued: int) -> None:
        self._client, self._producer, self._process = client, producer, producer._process
        self._reactor: Reactor = client._reactor
        self._queued: dict[OffsetFuture, Any] = {}
        self._max_open: int = max_queued  # records without an outcome
        # Not empty if the client's thread is going to look at `_queued`. That replaces the list, so a late note does no harm.
        self._announced: list[None] = []
        self._is_handing_over: bool = False  # records have left `_queued`, and have not arrived in the inner producer
        producer._owner = self
        self._is_closed = producer._is_closed
        self._heirs: dict[int, Producer] = {}  # by process
        client._producers.add(self)

    def __enter__(self) -> Producer:
        return self

    def __exit__(self, *_: object) -> None:
        if os.getpid() in (self._process, *self._heirs):  # a child may leave its parent's `with`
            self.close()

    def send(self, record: Record | str | bytes, *, id: str | None = None, delay: Delay | None = None,
             at: datetime.datetime | None = None) -> concurrent.futures.Future[int]:
        """Adds a record. The result has its offset when it is on disk on a majority. Waits while too much is queued.

        `id`, `delay` and `at` are as in `Client.produce`. If the log cannot act on them, they stop the producer.
        """
        if self._process != os.getpid():
            sent = self._heir().send(record, id=id, delay=delay, at=at)
            if not self._client._reactor.is_in_background:
                sent.result()  # nobody has promised to close it, and many children end without `atexit`
            return sent
        producer: aio.Producer = self._producer
        future: OffsetFuture = OffsetFuture(self._reactor)
        message: Any = producer._message(record, id, delay, at)
        # A future's callback may send, too. It would wait for its own thread.
        while len(self._queued) + len(producer._waiting) >= self._max_open and not (
                self._is_closed or self._reactor.is_in_background):
            self._reactor.run_in_background(self._await_room())
        if producer.failure and not self._is_closed:
            producer._check_running()
        try:
            if loops := sends.current.get():
                future._join(loops, producer._cluster.settings.timeout)
            self._queued[future] = message
            if (self._is_closed or producer._is_closed) and self._queued.pop(future, None) is not None:
                future._note_end()
                raise ValueError("the producer is closed")
            if not (announced := self._announced):  # once for many records: a wake-up takes longer than a record
                self._reactor.post(self._hand_over)
                announced.append(None)  # not earlier: a signal handler may send in between, and wait for its record
                self._reactor.stand_in(future.done)
        except BaseException:
            self._reactor.post(self._recover, future)
            raise
        return future

    def flush(self) -> None:
        """Waits until all records sent so far are acknowledged. Raises the error if one is not."""
        if self._process != os.getpid():
            return self._heir().flush()
        if self._queued or self._is_handing_over or self._producer._waiting:  # in the order in which a record passes them
            self._reactor.run_in_background(self._flush())
        self._producer._report()

    def _heir(self) -> Producer:
        return self._heirs.get(os.getpid()) or self._heirs.setdefault(
            os.getpid(), Producer(self._client, self._producer._new_heir(), self._max_open))

    async def _flush(self) -> None:
        self._hand_over()
        await self._producer._drain()

    async def _await_room(self) -> None:
        self._hand_over()
        await self._producer._wait(lambda: len(self._producer._waiting) < self._max_open)

    def _hand_over(self) -> None:
        self._announced = []
        if self._producer._is_closed:
            return
        self._is_handing_over = True
        try:
            if records := [(message, future) for future in list(self._queued)
                           if (message := self._queued.pop(future, None)) is not None]:
                self._producer._add(records)
        finally:
            self._is_handing_over = False

    def _recover(self, future: OffsetFuture) -> None:
        self._hand_over()
        self._producer._recover(future)

    def close(self) -> None:
        """Waits until all records are acknowledged. Raises the error if one is not."""
        if self._process != os.getpid():
            return self._heir().close()
        if self in self._client._producers and not self._producer._is_closed:  # also if an earlier call was interrupted
            self._reactor.check_may_wait()
            is_first, self._is_closed = not self._is_closed, True
            self._reactor.run_in_background(self._close(is_first))
            self._producer._report()

    async def _close(self, is_first: bool) -> None:
        """An interrupt of the first call leaves the records to the next, such as the exit's. A second one gives them up."""
        if is_first:
            self._producer._linger = 0
            await self._flush()
        self._client._producers.discard(self)
        self._hand_over()
        await self._producer._finish()
