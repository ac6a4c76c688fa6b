"""Takes jobs from several queues, each under its own lease, and only for a free place."""

from __future__ import annotations

import itertools
import math
import time
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from .. import aio
from ..members.turn import Taker, Turn
from ..queues.job import Job
from ..queues.lease import Lease
from ..queues.renewer import Held, Renewer
from ..queues.session import QueueSession
from .broker import Broker

ORDERS: tuple[str, ...] = ("round_robin", "priority", "sorted")  # kombu's values of `queue_order_strategy`
_MAX_REQUESTS: int = 16  # that wait at one queue
_tags: Iterator[str] = map(str, itertools.count(1))


@dataclass(eq=False)
class _Request:
    """A `Taker` of one job."""

    queue: str
    on_end: Callable[[_Request, Turn | None], None]
    on_empty: Callable[[], None] | None = None  # called before it begins to wait, if the queue has no job
    is_idle: bool = False  # from then on
    is_replaceable: bool = True
    max_records: int | None = None

    def give(self, turn: Turn | None) -> None:
        self.on_end(self, turn)

    def abandon(self, turn: Turn) -> None:
        """The task runs on: only Celery's time limits end one."""

    evict = lose = abandon


class _Session(QueueSession):
    """Leases that last while the worker lives: the queue's processing limit does not end them, only Celery's time limits do.

    The renewer has a lease from the response with its job until its result is stored. While a task blocks the process, a
    response may lie unread until its job has gone to another worker. So a late one counts only after a renewal.
    """

    def __init__(self, client: aio.Client, queue: str, lease_seconds: float, renewer: Renewer) -> None:
        super().__init__(client._cluster, client._message, queue, lease_seconds, "", stop_timeout=0)
        self._renewer: Renewer = renewer

    async def call(self, method: str, **fields: Any) -> Any:
        if method != "WorkQueue":
            return await super().call(method, **fields)
        if fields.get("extend"):
            return await super().call(method, restart_limit=True, **fields)
        if fields.get("leave"):
            try:
                return await super().call(method, **fields)
            finally:
                self._renewer.note(fields["instance"], None)
        sent: float = time.monotonic()
        response: Any = await super().call(method, **fields)
        held: Held | None = Held(self.name, response.receipt.hex(), self.lease_seconds) if response.jobs else None
        self._renewer.note(fields["instance"], held)
        if response.jobs and time.monotonic() - sent > self.lease_seconds / 2:
            renewal: Any = await self.call(method, queue=self.name, worker=self.worker, instance=fields["instance"],
                                           receipt=response.receipt, extend=True)
            if renewal.lease_ended:
                response.ClearField("jobs")
        return response

    async def store(self, turn: Turn) -> None:
        """Like `finish`, but returns when the servers have the result."""
        lease = self._running.get(turn)
        self.finish(turn)
        if lease:
            await self.runtime.wait([self._leaving[lease]])

    async def _serve(self, taker: Taker, lease: Lease) -> None:
        if isinstance(taker, _Request) and taker.on_empty:
            try:
                jobs: list[Job] = await lease.take(1, waits=False)
            except Exception as error:
                return self.fail(error)
            if jobs:
                del self._waiting[taker]
                return self._give(taker, lease, jobs)
            taker.is_idle = True
            taker.on_empty()
        await super()._serve(taker, lease)

    async def _read_settings(self) -> None:
        await super()._read_settings()
        # The first renewal must come before the limit.
        self.lease_seconds = min(self.lease_seconds, self.watchdog.limits[self.name])
        self.watchdog.limits[self.name] = math.inf


class Feed:
    """The jobs of one channel. Its methods run in the client's thread, which also renews the leases.

    Each queue is asked for all free places. A job that comes when another has taken its place goes back, and uses no attempt.
    With the order `priority` (that of the subscriptions) or `sorted`, a queue is asked only while all before it are empty.
    """

    def __init__(self, broker: Broker, free_places: Callable[[], int], notify: Callable[[], None], order: str) -> None:
        self.held: dict[str, Turn] = {}  # the jobs without a result, by delivery tag
        self.inbox: deque[str] = deque()  # the tags that the channel has to deliver
        self.failure: BaseException | None = None
        self.planned_places: int = 0  # the free places at the last `plan`
        self._client: aio.Client = broker.client._client
        self._lease: float = broker.lease_seconds
        self._renewer: Renewer = Renewer(self._client._settings)
        self._free_places: Callable[[], int] = free_places
        self._notify: Callable[[], None] = notify
        self._order: str = order
        self._sessions: dict[str, _Session] = {}
        self._requests: dict[str, set[_Request]] = {}  # by subscribed queue; in a round robin, the one served last comes last

    async def subscribe(self, queue: str) -> None:
        if queue not in self._sessions:
            session: _Session = _Session(self._client, queue, self._lease, self._renewer)
            await session.open()
            self._sessions[queue] = session
        self._requests.setdefault(queue, set())
        self.plan()

    async def unsubscribe(self, queue: str) -> None:
        """The jobs that were delivered keep their leases."""
        for request in self._requests.pop(queue, ()):
            self._sessions[queue].dismiss(request)
        for tag in [tag for tag in self.inbox if self.held[tag].works[0].log == queue]:
            self.inbox.remove(tag)
            self._sessions[queue].finish(self.held.pop(tag))
        if self._order != "round_robin":  # later queues may have waited for this one
            self.plan()

    async def close(self) -> None:
        # Failing them bounds the runs of a task that ends its worker, and makes them `redelivered`.
        for tag in list(self.held):
            self.settle(tag, "the worker has ended without acknowledging the message", retries=True)
        self._renewer.stop()
        for session in self._sessions.values():
            await session.close()

    async def start_renewer(self) -> None:
        """For a worker whose tasks run in this process."""
        self._renewer.start()

    def settle(self, tag: str, error: str = "", retries: bool = False) -> None:
        if turn := self.held.pop(tag, None):
            if error:
                (turn.works[0].fail if retries else turn.works[0].reject)(error)
            turn.done()
            self.plan(turn)

    async def store(self, tag: str) -> None:
        """Acknowledges a job, and returns when the servers have that."""
        if turn := self.held.pop(tag, None):
            turn.done()
            await self._sessions[turn.works[0].log].store(turn)
            self.plan()

    def plan(self, ended: Turn | None = None) -> None:
        """Sends the requests for which there are places. One of them carries the result of `ended`."""
        self._ask_for(self._free_places(), ended)

    def _ask_for(self, places: int, ended: Turn | None = None) -> None:
        self.planned_places = places
        is_strict: bool = self._order != "round_robin"
        for queue in sorted(self._requests) if self._order == "sorted" else self._requests:
            requests: set[_Request] = self._requests[queue]
            for _ in range(min(places, _MAX_REQUESTS) - len(requests)):
                requests.add(request := _Request(queue, self._received, self.plan if is_strict else None))
                if ended and ended.works[0].log == queue:
                    self._sessions[queue].exchange(ended, request)
                    ended = None
                else:
                    self._sessions[queue].exchange(None, request)
            if is_strict and not any(request.is_idle for request in requests):
                break
        if ended:
            self._sessions[ended.works[0].log].finish(ended)

    def _received(self, request: _Request, turn: Turn | None) -> None:
        session: _Session = self._sessions[request.queue]
        self._requests.get(request.queue, set()).discard(request)
        if not turn:
            self.failure = self.failure or session._failure
            self._notify()
        elif (places := self._free_places()) <= 0:
            session.finish(turn)
            self.planned_places = places
        else:
            self.held[tag := next(_tags)] = turn
            self.inbox.append(tag)
            if self._order == "round_robin":
                self._requests[request.queue] = self._requests.pop(request.queue)
            self._ask_for(places - 1)
            if len(self.inbox) == 1:  # the consumer looks again after each job
                self._notify()
