"""Sends single write requests so that they can be repeated.

A writer has one request in flight, so no later request can overtake one that waits for its guard. Calls that run at the same
time have a writer each, and so do not wait for each other. A refused request, or one whose ids exist, uses no sequence number.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import Any, TypeVar

from ..codes import StatusCode
from ..concurrency.runtime import Semaphore
from ..protocol import denials
from ..protocol.messages import message
from ..resolver.cluster import Cluster
from ..types import Acknowledgement, DistlogError, acknowledgement_of

_Value = TypeVar("_Value")
_ProduceRequest = message("log.v1.ProduceRequest")
_ProduceAllRequest = message("log.v1.ProduceAllRequest")
_MAX_PRODUCE_CALLS: int = 64  # at the same time; each needs a producer id
_REFUSALS: tuple[str, ...] = ("OFFSET_MISMATCH", "LOG_", "QUEUE_FULL", "NOT_A_QUEUE", "GUARD_STALE", "NOT_INDEXED",
                              "OFFSET_OUT_OF_RANGE", "ID_EXISTS")


class Writer:
    """Writes one request at a time, with a producer id and a sequence number, so that it can be repeated."""

    def __init__(self, cluster: Cluster, name: str = "") -> None:
        self._cluster, self._name = cluster, name
        self._identity: Any = None
        self._sequence = 0

    async def write(self, to: dict[str, Any], records: list[Any], expected_offset: int | None = None,
                    guards: Sequence[Any] = (), is_in_doubt: bool = False) -> Acknowledgement:
        """`to`: from `topics.destination`. `is_in_doubt`: a pipeline may have written these records."""
        request = _ProduceRequest(**to, records=records, expected_offset=expected_offset, guards=guards or None)
        return acknowledgement_of(await self._send("/log.v1.Log/Produce", request, [request], is_in_doubt))

    async def write_all(self, appends: list[dict[str, Any]]) -> list[Acknowledgement]:
        request = _ProduceAllRequest(requests=appends)
        response = await self._send("/log.v1.Log/ProduceAll", request, request.requests)
        return [acknowledgement_of(each) for each in response.responses]

    def request(self, to: dict[str, Any], records: list[Any], after: int) -> Any:
        """For a pipeline: the request that follows so many unacknowledged records. The last write must have succeeded."""
        return _ProduceRequest(**to, records=records, producer_id=self._identity.producer_id,
                               producer_epoch=self._identity.producer_epoch, sequence=self._sequence + after)

    def advance(self, acknowledged: int) -> None:
        self._sequence += acknowledged

    def drop_identity(self) -> None:
        self._identity = None

    async def _send(self, path: str, request: Any, appends: Any, is_in_doubt: bool = False) -> Any:
        while True:
            if self._identity is None:
                if self._name:  # a new epoch could displace a later producer of this name
                    raise DistlogError(StatusCode.FAILED_PRECONDITION, "PRODUCER_UNKNOWN",
                                       f'the producer "{self._name}" has lost its id, and another may have replaced it')
                await self.identify(appends[0].log)
            # The id is used again only if the outcome is known. Otherwise new records could be taken for a repetition.
            identity, self._identity = self._identity, None
            first = appends[0]
            first.producer_id, first.producer_epoch = identity.producer_id, identity.producer_epoch
            first.sequence = self._sequence
            try:
                response = await self._cluster.call(path, request)
            except DistlogError as error:
                error.is_outcome_unknown |= is_in_doubt
                is_refused = is_fault_of_a_record(error) or error.reason.startswith(_REFUSALS)
                if is_refused and not error.is_outcome_unknown:
                    self._identity = identity
                # The servers remember only the latest producers. They say so before they write anything.
                if error.reason != "PRODUCER_UNKNOWN" or error.is_outcome_unknown:
                    raise
                continue
            if not (response if request is first else response.responses[0]).ids_exist:
                for each in appends:
                    self._sequence += len(each.records)
            self._identity = identity
            return response

    async def identify(self, log: str) -> None:
        try:
            self._sequence, self._identity = 0, await self._cluster.call("/log.v1.Producers/InitProducer", name=self._name)
        except DistlogError as error:
            error.is_outcome_unknown = False  # no record was sent
            if error.reason == "ACL_DENIED" and "subject" in error.metadata:  # the request has named no log
                details: dict[str, str] = dict(error.metadata, object=log.partition("@")[0])
                text: str = f"{details['subject'] or 'a nameless certificate'} not permitted to produce to {details['object']}"
                raise DistlogError(error.code, error.reason, text + denials.advice(details), details) from None
            raise


class Writers:
    """Lends a writer to each call of `produce`."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster: Cluster = cluster
        self._idle: list[Writer] = []
        self._turns: Semaphore = Semaphore(cluster.runtime, _MAX_PRODUCE_CALLS)

    async def lend(self, write: Callable[..., Awaitable[_Value]], *arguments: object) -> _Value:
        """`write` is a method of `Writer`."""
        return await self._turns.run(self._lend, write, arguments)

    async def _lend(self, write: Callable[..., Awaitable[_Value]], arguments: tuple[object, ...]) -> _Value:
        writer: Writer = self._idle.pop() if self._idle else Writer(self._cluster)
        try:
            return await write(writer, *arguments)
        finally:
            self._idle.append(writer)


def is_fault_of_a_record(error: DistlogError) -> bool:
    # The message of INVALID_ARGUMENT begins with the field.
    return (error.reason in ("RECORD_TOO_LARGE", "MESSAGE_TOO_LARGE", "CONFLICT", "ID_EXISTS")
            or str(error).startswith("INVALID_ARGUMENT: records["))
