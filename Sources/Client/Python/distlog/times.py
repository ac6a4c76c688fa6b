"""Converts the durations and times that applications pass."""

from __future__ import annotations

import datetime

Seconds = float | datetime.timedelta
"""A duration: a number of seconds, or a timedelta."""

LEAST_TIMESTAMP: int = 1_000_000_000  # so many seconds are no duration, but a time since 1970


def seconds_of(duration: Seconds) -> float:
    return duration.total_seconds() if isinstance(duration, datetime.timedelta) else duration


def with_zone(time: datetime.datetime) -> datetime.datetime:
    """Python would take a datetime without a zone as local time, which is wrong for `utcnow()`."""
    if time.utcoffset() is None:
        raise ValueError(f"the datetime {time} has no zone: write `datetime.now(timezone.utc)`, or add "
                         "`.replace(tzinfo=timezone.utc)` if it is in UTC, or `.astimezone()` if it is local time")
    return time
