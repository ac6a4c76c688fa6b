"""What the adapters for Django and Celery share: one client, and queues that are named with a prefix and created on demand."""

from __future__ import annotations

import datetime
import logging
import re
from typing import Any

from . import aio
from .admin.logs import LogInfo, LogOptions
from .client import Client
from .types import DistlogError, Record
from .writes.jobs import Delay

_clients: dict[str, Client] = {}  # by their arguments
_log: logging.Logger = logging.getLogger("distlog")


def shared_client(**arguments: Any) -> Client:
    """The process's one `Client` with these arguments. It is closed when the process ends.

    Nothing restarts a web server or Celery's beat after a restore, so this client fails once, and then uses the new cluster.
    """
    key: str = repr(sorted(arguments.items()))
    if key not in _clients:
        client: Client = Client(**arguments)
        client._client._cluster.settings.follows_successor = True
        _clients.setdefault(key, client)
    return _clients[key]


def queue_name(prefix: str, name: str) -> str:
    """The name in distlog of a framework's queue. Raises ValueError if no queue can have it."""
    queue: str = prefix + name
    if queue == "default":
        raise ValueError('the queue "default" needs a prefix: distlog has a built-in log of that name')
    if not name or not re.fullmatch(r"[A-Za-z0-9._-]{1,249}", queue) or queue in (".", ".."):
        raise ValueError(f"distlog cannot name a queue {name!r} with the prefix {prefix!r}: "
                         "together they must have 1 to 249 characters of A-Z a-z 0-9 . _ -")
    return queue


def ensure_queue(client: Client, queue: str) -> None:
    """For workers: creates the queue if it is missing. An existing one needs only the right to work on it."""
    try:
        client.describe_queue(queue)
    except DistlogError as error:
        if error.reason != "LOG_NOT_FOUND":
            raise
        _create(client, queue)


def add_job(client: Client, queue: str, record: Record | str | bytes, *, id: str | None = None, delay: Delay | None = None,
            at: datetime.datetime | None = None) -> None:
    """Like `Client.produce`, but creates the queue if it is missing. An existing one needs only the right to write."""
    if id is None and delay is None and at is None:
        delay = 0  # makes the servers refuse an ordinary log of this name, in which no worker would find the job
    try:
        client.produce(record, log=queue, id=id, delay=delay, at=at)
    except DistlogError as error:
        if error.reason != "LOG_NOT_FOUND":
            raise
        _create(client, queue)
        client.produce(record, log=queue, id=id, delay=delay, at=at)


async def restore_settings(client: aio.Client, log: str, options: LogOptions) -> None:
    """For the writer of a log's first record: after a deletion, `logs.autoCreate` creates the log again, without `options`."""
    try:
        info: LogInfo = await client.describe_log(log)
        is_bare: bool = not (info.compacts or info.is_indexed or info.retention_bytes or info.retention_seconds
                             or info.retention_records)
        if is_bare and any(options.values()):
            await client.update_log(log, **options)
    except DistlogError as error:
        _log.warning('the log "%s" may grow without limit, since it could not be given %s: %s', log, options, error)


def _create(client: Client, queue: str) -> None:
    try:
        client.create_queue(queue, if_not_exists=True)
    except DistlogError as error:
        if error.reason != "ACL_DENIED":
            raise
        name: str = f"-- {queue}" if queue.startswith("-") else queue
        raise DistlogError(error.code, error.reason, f'the queue "{queue}" does not exist, and this client may not create it; '
                           f"an administrator can, with `distlog-client queue create {name}`", error.metadata) from None
