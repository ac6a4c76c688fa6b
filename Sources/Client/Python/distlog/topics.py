"""What reads and writes of a whole topic share, and the warning for a name that means only its first partition."""

from __future__ import annotations

import logging
import re
import weakref
from typing import Any, Literal, get_args

import grpc

from .cluster import Cluster
from .types import DistlogError

Partitioner = Literal["murmur2", "crc32"]
"""How a key chooses its partition: as in Kafka's Java client and kafka-python, or as in librdkafka."""

_MAX_WARNED: int = 10_000
_warned: weakref.WeakKeyDictionary[Cluster, set[str]] = weakref.WeakKeyDictionary()


def warn_of_plain_name(cluster: Cluster, log: str, partitions: int) -> None:
    """Warns once for each client and topic."""
    if partitions < 2 or "@" in log or log in (warned := _warned.setdefault(cluster, set())):
        return
    if len(warned) >= _MAX_WARNED:
        warned.clear()
    warned.add(log)
    logging.getLogger("distlog").warning(
        '"%s" means only partition 0 of %d: name %s@0 if that is intended; `all_partitions` reads the whole topic, and '
        "`partitioner` writes by key", log, partitions, log)


def names_only(log: str, names: list[str]) -> bool:
    """Whether a read of these names and prefixes has `log` by its plain name, and no other partition of it."""
    others: str = f"{log}@"
    return log in names and not any(name.startswith(others) or name.endswith("*") and others.startswith(name[:-1])
                                    for name in names)


def topic_of(name: str) -> str:
    if partition := re.fullmatch(r"([A-Za-z0-9._-]+)@[0-9]+", name):
        raise ValueError(f"{name} is one partition; name {partition[1]}")
    if not re.fullmatch(r"[A-Za-z0-9._-]{1,249}", name) or name in (".", ".."):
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


def unsupported() -> DistlogError:
    return DistlogError(grpc.StatusCode.UNIMPLEMENTED, "UNIMPLEMENTED",
                        "reading a whole topic and writing by key need servers of version 1.2")
