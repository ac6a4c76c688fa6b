"""Takes jobs from several queues, each under its own lease, and only for a free place."""

from __future__ import annotations

import secrets
import sys
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from .. import aio
from ..groups.base_session import BaseSession
from ..groups.turn import Turn

_MAX_REQUESTS: int = 16  # that wait at one queue


@dataclass(eq=False)
class _Request:
    """A `Taker` of one job."""

    queue: str
    on_end: Callable[[_Request, Turn | None], None]
    is_replaceable: bool = True
    max_records: int | None = None

    def give(self, turn: Turn | None) -> None:
        self.on_end(self, turn)

    def abandon(self, turn: Turn) -> None:
        """The task runs on: only Celery's time limits end one."""

    evict = lose = abandon


class Feed:
    """The jobs of one channel. Its methods run in the client's thread, which renews the leases whatever Celery does.

    Each queue is asked for all free places. A job that comes when another has taken its place goes back, and uses no attempt.
    """

    def __init__(self, client: aio.Client, lease: float, free_places: Callable[[], int], notify: Callable[[], None]) -> None:
        self.held: dict[str, Turn] = {}  # the jobs without a result, by delivery tag
        self.inbox: deque[str] = deque()  # the tags that the channel has to deliver
        self.failure: BaseException | None = None
        self.planned_places: int = 0  # the free places at the last `plan`
        self._client: aio.Client = client
        self._lease: float = lease
        self._free_places: Callable[[], int] = free_places
        self._notify: Callable[[], None] = notify
        self._sessions: dict[str, BaseSession] = {}
        self._requests: dict[str, set[_Request]] = {}  # by subscribed queue; the one that was served last comes last

    async def subscribe(self, queue: str) -> None:
        if queue not in self._sessions:
            session: BaseSession = self._client.queue(queue, lease=self._lease)._session
            session.watchdog.max_abandoned = sys.maxsize  # the pool's size bounds them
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

    async def close(self) -> None:
        # Failing them bounds the runs of a task that ends its worker, and makes them `redelivered`.
        for tag in list(self.held):
            self.settle(tag, RuntimeError("the worker has ended without acknowledging the message"))
        for session in self._sessions.values():
            await session.close()

    def settle(self, tag: str, error: Exception | None = None) -> None:
        if turn := self.held.pop(tag, None):
            if error:
                turn.fail(error)
            turn.done()
            self.plan(turn)

    def plan(self, ended: Turn | None = None) -> None:
        """Sends the requests for which there are places. One of them carries the result of `ended`."""
        self.planned_places = self._free_places()
        for queue, requests in self._requests.items():
            for _ in range(min(self.planned_places, _MAX_REQUESTS) - len(requests)):
                requests.add(request := _Request(queue, self._received))
                if ended and ended.works[0].log == queue:
                    self._sessions[queue].exchange(ended, request)
                    ended = None
                else:
                    self._sessions[queue].exchange(None, request)
        if ended:
            self._sessions[ended.works[0].log].finish(ended)

    def _received(self, request: _Request, turn: Turn | None) -> None:
        session: BaseSession = self._sessions[request.queue]
        self._requests.get(request.queue, set()).discard(request)
        if not turn:
            self.failure = self.failure or session._failure
        elif self._free_places() <= 0:
            session.finish(turn)
        else:
            self.held[tag := secrets.token_hex(8)] = turn
            self.inbox.append(tag)
            self._requests[request.queue] = self._requests.pop(request.queue)
        if turn:
            self.plan()
        self._notify()
