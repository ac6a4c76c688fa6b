"""What reads and writes of a whole topic share."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable
from typing import Any, Literal, TypeVar, get_args

from .types import DistlogError

Partitioner = Literal["murmur2", "crc32"]
"""How a key chooses its partition: as in Kafka's Java client and kafka-python, or as in librdkafka."""

NAME: str = r"[A-Za-z0-9._-]{1,249}"
_Value = TypeVar("_Value")


async def log_or_topic(call: Callable[[bool], Awaitable[_Value]], all_partitions: bool) -> _Value:
    """Makes a call for one log, and again for all partitions if the name turns out to be that of a topic."""
    try:
        return await call(all_partitions)
    except DistlogError as error:
        if error.reason != "PARTITION_NEEDED":
            raise
    return await call(True)


def topic_of(name: str) -> str:
    if partition := re.fullmatch(r"([A-Za-z0-9._-]+)@[0-9]+", name):
        raise ValueError(f"{name} is one partition; name {partition[1]}")
    if not re.fullmatch(NAME, name) or name in (".", ".."):
        raise ValueError(f"{name!r} is not the name of one whole topic, which has 1 to 249 characters of A-Z a-z 0-9 . _ -")
    return name


def destination(log: str, partitioner: Partitioner | None) -> dict[str, Any]:
    """The fields of a ProduceRequest that say where its records go."""
    if partitioner is None:
        return {"log": log}
    if partitioner not in get_args(Partitioner):
        raise ValueError(f'`partitioner` is {partitioner!r}, not "murmur2" (Java, kafka-python) or "crc32" (librdkafka)')
    # Servers that would ignore the partitioner refuse this name.
    return {"log": f"{topic_of(log)}@key", "partitioner": f"PARTITIONER_{partitioner.upper()}"}
