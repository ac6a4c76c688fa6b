"""Keeps a revoked task from beginning, also in a worker that has started later."""

# mypy: allow-untyped-calls
from __future__ import annotations

import logging
import math
import time
from typing import Any

from celery.utils.functional import maybe_list  # type: ignore[import-untyped]
from celery.worker import state  # type: ignore[import-untyped]
from kombu.serialization import prepare_accept_content

from ..resolver.cluster import is_temporary
from ..types import DistlogError
from . import envelopes
from .mailbox import Mailbox

_PAUSE: float = 0.1  # seconds
_log: logging.Logger = logging.getLogger("distlog")


class Revocations:
    """A worker's copy of the log `revoked`, which it reads whole before its first task, and then follows.

    A revocation applies to each task that was waiting then, however long it waits on. Tasks that are sent later are left to
    Celery's own list. At the start, that gets the revocations of the last `CELERY_WORKER_REVOKE_EXPIRES` seconds, as it would
    from other workers on Redis.
    """

    def __init__(self, channel: Any, app: Any) -> None:
        self.mailbox: Mailbox = Mailbox(channel.broker, "revoked", app.control.mailbox.exchange.name)
        self._channel: Any = channel
        self._accept: Any = prepare_accept_content(app.conf.accept_content)
        self._times: dict[tuple[str, str], int] = {}  # in nanoseconds, by a stamp's name and value; an id has no name

    def open(self) -> None:
        """Waits out an outage, or ends the worker at a shutdown: Celery only logs an error, and then begins the task."""
        while True:
            try:
                self._channel.broker.client._reactor.run_in_background(self._read_all())
                return
            except DistlogError as error:
                if error.reason == "ACL_DENIED":
                    return  # the warning about remote control says so
                if not is_temporary(error):
                    raise
                _log.warning("reading the revocations has failed, and is repeated: %s", error)
            state.maybe_shutdown()
            time.sleep(_PAUSE)

    async def _read_all(self) -> None:
        await self.mailbox.open("earliest")
        await self.mailbox.fetch()
        while self.mailbox.inbox:
            self._take(tells_celery_after=time.time() - state.REVOKE_EXPIRES)
            await self.mailbox.fetch()
        await self.mailbox.follow(self._take)

    def apply(self, request: Any, sent: int) -> None:
        """Tells Celery if this task is revoked. `sent`: when it was added to its queue."""
        stamps: dict[str, Any] = request.request_dict.get("stamps") or {}
        for name, value in _pairs({**stamps, "": request.id}) if self._times else ():
            if self._times.get((name, str(value)), 0) >= sent:
                state.revoked.add(request.id)

    def _take(self, tells_celery_after: float = math.inf) -> None:
        while self.mailbox.inbox:
            record = self.mailbox.inbox.popleft()
            try:
                message: Any = self._channel.Message(envelopes.decode(record.value), channel=self._channel, accept=self._accept)
                arguments: dict[str, Any] = message.decode()["arguments"]
                revoked: Any = arguments.get("headers") or {"": arguments["task_id"]}
                if isinstance(revoked, list):  # from the command line
                    revoked = dict(each.split("=")[:2] for each in revoked)
                for name, value in _pairs(revoked):
                    self._times.pop((name, str(value)), None)
                    self._times[name, str(value)] = record.timestamp
                    if record.timestamp / 1e9 > tells_celery_after:
                        _tell_celery(name, value)
            except Exception as error:
                _log.warning('offset %d of the log "%s" is no revocation: %r', record.offset, record.log, error)
        while len(self._times) > state.REVOKES_MAX:
            del self._times[next(iter(self._times))]


def _tell_celery(name: str, value: Any) -> None:
    if name:
        state.revoked_stamps.setdefault(name, []).append(value)
    else:
        state.revoked.add(value)


def _pairs(stamps: dict[str, Any]) -> list[tuple[str, Any]]:
    return [(name, value) for name, values in stamps.items() for value in maybe_list(values) or ()]
