"""Converts the durations and times that applications pass."""

from __future__ import annotations

import datetime
import functools
import logging

Seconds = float | datetime.timedelta
"""A duration: a number of seconds, or a timedelta."""


def seconds_of(duration: Seconds) -> float:
    return duration.total_seconds() if isinstance(duration, datetime.timedelta) else duration


def with_zone(time: datetime.datetime) -> datetime.datetime:
    """Takes a datetime without a zone as local time, as Python does. That is wrong for `utcnow()`, hence the warning."""
    if time.utcoffset() is not None:
        return time
    local: datetime.datetime = time.astimezone()
    _warn_once_of_zone(f"{local:%Z (UTC%z)}")
    return local


@functools.cache
def _warn_once_of_zone(zone: str) -> None:
    logging.getLogger("distlog").warning(
        "a datetime without a zone is taken as local time, %s: give it one, as in `datetime.now(timezone.utc)`", zone)
