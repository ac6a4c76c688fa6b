"""The open transactions of Kafka's producers, for which reads wait."""

from __future__ import annotations

import logging
import time
from dataclasses import dataclass
from typing import Any

from ..resolver.cluster import Cluster


@dataclass(frozen=True)
class OpenTransaction:
    """Readers wait at its first record in each log until it ends."""

    id: str
    """Each byte outside of `A-Z a-z 0-9 . _ -` is written as `%` and two hex digits."""
    started: int
    """In nanoseconds since 1970."""
    age_seconds: float
    timeout_seconds: float
    subject: str
    """This and the following are empty in a `LogInfo`."""
    partitions: int
    topics: list[str]
    """The first ten that this client may write, read or describe."""
    groups: list[str]
    """The first ten that this client may use."""


class TransactionCalls:
    """The client's calls of the service `log.v1.Transactions`."""

    _cluster: Cluster

    async def transactions(self) -> list[OpenTransaction]:
        """The open transactions on whose ids this client has the action `transaction`, by id."""
        found: list[OpenTransaction] = []
        while True:
            page: Any = await self._cluster.call("/log.v1.Transactions/ListTransactions", after=found[-1].id if found else "")
            found += map(transaction_of, page.transactions)
            if not page.more:
                return found

    async def abort_transaction(self, id: str) -> None:
        """Removes a transaction's records for good, and fails its commit. Fails with TRANSACTION_NOT_OPEN if `id` has none."""
        await self._cluster.call("/log.v1.Transactions/AbortTransaction", id=id, repeats=False)


class TransactionWait:
    """Warns when a read has waited for one transaction for a second. A read that follows its log warns only once."""

    def __init__(self, follows: bool) -> None:
        self._follows: bool = follows
        self._id: str = ""
        self._since: float = 0
        self._named: str = ""

    def note(self, id: str) -> None:
        """Takes the id that a response names, or an empty one."""
        if id != self._id:
            self._id, self._since = id, time.monotonic()
        elif id not in ("", self._named) and not (self._follows and self._named) and time.monotonic() - self._since >= 1:
            self._named = id
            logging.getLogger("distlog").warning('waiting for the open transaction "%s" to end', id)


def transaction_of(info: Any) -> OpenTransaction:
    return OpenTransaction(
        id=info.id, started=info.started_unix_nano, age_seconds=info.open_ms / 1000, timeout_seconds=info.timeout_ms / 1000,
        subject=info.subject, partitions=info.partitions, topics=list(info.topics), groups=list(info.groups))
