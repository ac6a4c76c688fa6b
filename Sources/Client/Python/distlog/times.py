"""Converts the durations and times that applications pass."""

from __future__ import annotations

import datetime

Seconds = float | datetime.timedelta
"""A duration: a number of seconds, or a timedelta."""

LEAST_TIMESTAMP: int = 1_000_000_000  # so many seconds are no duration, but a time since 1970
# What `time.time()` gives in coarser units than nanoseconds, from 2001 to 2286, by the number of its digits.
_COARSE_UNITS: dict[int, tuple[str, str]] = {
    10: ("seconds", "10**9"), 13: ("milliseconds", "10**6"), 16: ("microseconds", "1000")}


def check_nanoseconds(timestamp: float) -> None:
    """Refuses a time of today in another unit, which would be stored as one of January 1970."""
    if timestamp < 10**16 and (unit := _COARSE_UNITS.get(len(str(int(timestamp))))):
        raise ValueError(f"a record's timestamp is in nanoseconds since 1970, and {timestamp} looks like {unit[0]}: "
                         f"write `time.time_ns()`, or `int(timestamp * {unit[1]})`")


def seconds_of(duration: Seconds) -> float:
    return duration.total_seconds() if isinstance(duration, datetime.timedelta) else duration


def with_zone(time: datetime.datetime) -> datetime.datetime:
    """Python would take a datetime without a zone as local time, which is wrong for `utcnow()`."""
    if time.utcoffset() is None:
        raise ValueError(f"the datetime {time} has no zone: write `datetime.now(timezone.utc)`, or add "
                         "`.replace(tzinfo=timezone.utc)` if it is in UTC, or `.astimezone()` if it is local time")
    return time
