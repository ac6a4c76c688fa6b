"""Turns the arguments `id`, `delay` and `at` of a write into the headers that a queue, or an indexed log, acts on."""

from __future__ import annotations

import datetime
import math
import re
from collections.abc import Sequence
from typing import Any

from ..times import LEAST_TIMESTAMP, Seconds, seconds_of, with_zone

Delay = Seconds
"""How long a job waits: seconds, or a timedelta."""

ID_HEADER: str = "distlog-id"
_DELAY_HEADER: str = "distlog-delay"
_AT_HEADER: str = "distlog-at"
_MAX_ID_BYTES: int = 256
_MAX_DELAY: int = 36_525 * 86_400  # seconds
SUFFIX: str = "@queue"


class GivenId(bytes):
    """The header's value for `Record(id=...)`. The log must act on it, unlike on a header that is only copied."""


def add_headers(records: Sequence[object], messages: Sequence[Any], id: str | None, delay: Delay | None,
                at: datetime.datetime | None) -> bool:
    """Replaces the headers that the messages may have for these arguments.

    Returns whether any is given, here or as the `id` of one of the records from which the messages were made.
    """
    if id is None and delay is None and at is None:
        for record in records:
            if isinstance(given := getattr(record, "headers", None), list) and any(type(value) is GivenId for _, value in given):
                return True
        return False
    headers: dict[str, bytes] = _schedule(delay, at)
    replaced: set[str] = {_DELAY_HEADER, _AT_HEADER} if headers else set()
    if id is not None:
        if len(messages) > 1:
            raise ValueError(f"`id` names one job or event, not {len(messages)}: give each `Record` its own `id`")
        headers[ID_HEADER] = checked_id(id).encode()
        replaced.add(ID_HEADER)
    for message in messages:
        for place in reversed(range(len(message.headers))):
            if message.headers[place].name.lower() in replaced:
                del message.headers[place]
        for name, value in headers.items():
            message.headers.add(name=name, value=value)
    return True


def has_id(message: Any) -> bool:
    return any(header.name.lower() == ID_HEADER and header.value for header in message.headers)


def is_job(message: Any) -> bool:
    """Whether it has one of the headers."""
    return any(header.name.lower() in (ID_HEADER, _DELAY_HEADER, _AT_HEADER) for header in message.headers)


def checked_id(id: str) -> str:
    if not isinstance(id, str):
        raise TypeError(f"an id is a str, not {type(id).__name__}")
    if not 1 <= len(id.encode()) <= _MAX_ID_BYTES:
        raise ValueError(f"an id has 1 to {_MAX_ID_BYTES} bytes, not {len(id.encode())}")
    return id


def destination(log: str, partitioner: str | None = None) -> str:
    """The name that makes servers refuse a write unless `log` acts on its headers: a queue, or for ids an indexed log."""
    if partitioner is not None:
        raise ValueError("`id`, `delay` and `at` are for logs with one partition, and take no `partitioner`")
    if not re.fullmatch(r"[A-Za-z0-9._-]{1,249}", log):
        raise ValueError(f"{log!r} cannot be the name of a queue or an indexed log, which `id`, `delay` and `at` need")
    return log + SUFFIX


def _schedule(delay: Delay | None, at: datetime.datetime | None) -> dict[str, bytes]:
    if at is not None:
        if delay is not None:
            raise ValueError("a job has either `delay` or `at`, not both")
        if not isinstance(at, datetime.datetime):
            raise TypeError(f"`at` is a datetime, not {type(at).__name__}; `delay` takes seconds from now")
        return {_AT_HEADER: with_zone(at).astimezone(datetime.timezone.utc).isoformat().replace("+00:00", "Z").encode()}
    if delay is None:
        return {}
    seconds: float = seconds_of(delay)
    if not isinstance(seconds, (int, float)):
        raise TypeError(f"`delay` is a number of seconds or a timedelta, not {type(delay).__name__}")
    if not 0 <= seconds <= _MAX_DELAY:
        raise ValueError(f"`delay` is {seconds} seconds, not 0 to a hundred years")
    if seconds >= LEAST_TIMESTAMP and not isinstance(delay, datetime.timedelta):
        raise ValueError(f"`delay` is {seconds} seconds, which looks like a time: pass a datetime as `at`")
    return {_DELAY_HEADER: b"%dms" % math.ceil(seconds * 1000)}
