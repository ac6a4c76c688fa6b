"""Reads of one log or several, which go on at another server without a gap or a repeat."""

from __future__ import annotations

import datetime
import time
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing, closing
from dataclasses import dataclass
from typing import Any, TypedDict

from .. import topics
from ..admin.transactions import TransactionWait
from ..codes import StatusCode
from ..guards import Guard, guard_of, terms_of
from ..protocol.messages import DecodeError, message
from ..resolver.cluster import SILENCE, Cluster, is_temporary
from ..types import DistlogError, Gap, OnLost, Record, Start, Stop, Tail, bytes_of, names_of, nanoseconds, record_of
from .losses import await_losses, loss_error, report_losses

_ConsumeRequest = message("log.v1.ConsumeRequest")
_OF_ONE_LOG: bytes = b"\0"  # begins the position in a single log, before the fields of a request; none of the servers does


class ReadOptions(TypedDict, total=False):
    """More arguments of `consume` and `batches`."""

    log: str | None
    """The log; by default the client's. A topic's name means all its partitions, and `orders@0` one."""
    log_id: int
    """The `Batch.log_id` that belongs to a saved offset. The read fails if that log was deleted, also if its name is in use."""
    logs: str | Sequence[str] | None
    """Instead of `log`: names and prefixes such as `orders-*`. Their records come in the order of their commits."""
    all_partitions: bool
    """Reads `log` like a topic, with a `Batch.position`, even if it has only one partition."""
    position: bytes
    """The `Batch.position` after which the read goes on. It notices a restore, and a new log of the same name."""
    on_gap: Callable[[Gap], object] | None
    """Called when the read goes on without records of a log. Without it or `on_lost`, a read that misses records fails."""
    keys: Sequence[str | bytes] | None
    """Reads only the records that have one of these keys, `key`, or one of the `tags`. A `Tail` counts only those."""
    tags: Sequence[str | bytes] | None
    with_tags: Sequence[str | bytes]
    """Reads only the records that also have each of these tags."""
    with_guard: bool
    """For `batches` of keys or tags in one log: each has the `guard` for the records up to its end."""
    linearizable: bool
    """Whether the server first asks the leader, so that it has all that was acknowledged before."""
    max_records: int
    """For each batch."""
    max_bytes: int
    """For each batch; a larger record comes alone."""


class Batch(list[Record]):
    """Records of one log. A later read goes on after them with their `position`."""

    log: str
    log_id: int
    next_offset: int
    end_offset: int
    position: bytes
    guard: Guard  # only `with_guard`


@dataclass
class Read:
    """The arguments of one read."""

    cluster: Cluster
    start: Start
    stop: Stop
    key: str | bytes | None
    on_lost: OnLost
    cursor: str
    log: str | None = None
    log_id: int = 0
    logs: str | Sequence[str] | None = None
    position: bytes = b""
    on_gap: Callable[[Gap], object] | None = None
    linearizable: bool = False
    max_records: int = 1000
    max_bytes: int = 0
    all_partitions: bool = False
    keys: Sequence[str | bytes] | None = None
    tags: Sequence[str | bytes] | None = None
    with_tags: Sequence[str | bytes] = ()
    with_guard: bool = False

    @property
    def is_of_several(self) -> bool:
        """Whether the read goes by positions, not by offsets."""
        return self.all_partitions or self.logs is not None

    @property
    def is_filtered(self) -> bool:
        return bool(self.key or self.keys or self.tags or self.with_tags)

    def __post_init__(self) -> None:
        if not (self.stop in (None, "end") or isinstance(self.stop, (int, datetime.datetime))):
            raise ValueError('`stop` must be an offset, a time or "end"')
        if not (self.on_lost in ("fail", "skip") or callable(self.on_lost)):
            raise ValueError('`on_lost` must be "fail", "skip" or a function')
        if self.max_records < 2:
            raise ValueError("`max_records` must be 2 or more")
        self.position = bytes(self.position or b"")  # a database may return None, or a memoryview
        self._saved: Any = None  # the position in a single log at which the read begins
        if self.position.startswith(_OF_ONE_LOG):
            self._take_saved()
        if self.on_gap and self.on_lost == "fail" and not (self.is_of_several or self.position):
            raise ValueError('`on_gap` is never called, because a read of `log` fails at deleted records: add `on_lost="skip"`')
        if self.keys is not None or self.tags is not None:
            self.keys, self.tags = (terms_of(name, () if terms is None else terms)
                                    for name, terms in (("keys", self.keys), ("tags", self.tags)))
        self.with_tags = terms_of("with_tags", self.with_tags)
        if self.key in ("", b"") or self.keys == self.tags == [] and self.key is None:
            raise ValueError("the filter is empty, so it would select no record: to read all records, leave it out")
        self.name = self.cluster.log(self.log)
        self.all_partitions |= bool(self.position) and self.logs is None
        self._resumed: dict[str, Any] = {}  # where partition 0 goes on, after its topic has grown
        if self._saved and self.all_partitions:
            self._resume_topic(self._saved)
        self._reported: int = self.start if isinstance(self.start, int) else 0  # how far the reader knows that it has come
        self.has_loss: bool = False  # whether the cursor at `start` has lost records
        self._check_source()

    def _take_saved(self) -> None:
        if self.logs is not None or self.cursor:
            raise ValueError("this `position` is of a single log: it cannot be combined with `logs` or `cursor`")
        try:
            self._saved = _ConsumeRequest.FromString(self.position[1:])
        except DecodeError:
            self._saved = _ConsumeRequest()
        if not self._saved.HasField("history"):  # the last field, so a position that was cut short lacks it
            raise ValueError("`position` is damaged: pass a `Batch.position` unchanged")
        self.start, self.log_id, self.position = self._saved.offset, self._saved.log_id, b""

    def _resume_topic(self, request: Any) -> None:
        self.start, self.log_id = "earliest", 0
        if not self.cursor:
            self._resumed = {"offset": request.offset, "log_id": request.log_id,
                             "history": request.history if request.HasField("history") else None}

    def _check_source(self) -> None:
        if self.is_of_several and callable(self.on_lost):
            raise ValueError("a read of several logs or partitions cannot count lost records for `on_lost`: "
                             'pass `on_lost="skip"`, and the function as `on_gap`')
        if self.all_partitions:
            topics.topic_of(self.cluster.log(self.log))
            if self.logs is not None or self.log_id or self.cursor and self.position:
                raise ValueError("`all_partitions` cannot be combined with `logs` or `log_id`, nor `cursor` with `position`")
            if isinstance(self.start, int) or self.stop not in (None, "end"):
                raise ValueError('a read of `all_partitions` does not start at an offset, and stops at "end" or never')
        elif self.logs is None:
            return
        elif self.log is not None or self.log_id or self.cursor or self.is_filtered:
            raise ValueError("`logs` cannot be combined with `log`, `log_id`, `cursor`, `key`, `keys`, `tags` or `with_tags`")
        elif isinstance(self.start, (int, Tail)) or self.stop not in (None, "end"):
            raise ValueError('a read of `logs` starts at "earliest", "latest", a time or `position`, and stops at "end" or never')

    def widen(self, refusal: DistlogError, has_begun: bool = False, request: Any = None) -> None:
        """Turns to all partitions, if the servers have refused the name as that of a topic. Otherwise raises their error.

        `has_begun`: the topic has grown during the read, and partition 0 goes on at the cursor, or else as `request` would.
        """
        if (has_begun or self._saved) and not (request and request.start):
            self._resume_topic(request or self._saved)
        has_offset: bool = isinstance(self.start, int) or bool(self.log_id) or self.stop not in (None, "end")
        if refusal.reason != "PARTITION_NEEDED" or self.is_of_several or has_offset:
            raise refusal
        self.all_partitions = True
        self._check_source()

    async def responses(self, request: Any) -> AsyncGenerator[Any, None]:
        """Fails at a loss that is not accepted. A read that ends, and stores no position, first returns all other records."""
        loss: DistlogError | None = None
        async with aclosing(follow(self.cluster, request)) as responses:
            async for response in responses:
                if self.all_partitions and response.gap not in ("", "OFFSET_TRUNCATED"):
                    response.gap, response.lost_records = "", 0  # of other logs: the servers fail a read whose own topic is gone
                if response.gap and response.lost_records and self.on_lost == "fail" and not self.on_gap:
                    loss = loss or loss_error("the read", Gap(response.log, response.gap, True))
                    if self.cursor or not self.stop:
                        break
                    continue
                await await_losses(self.cluster.runtime, response, response.log or self.name, self.on_lost, self.on_gap)
                yield response
        if loss:
            raise loss

    async def request(self) -> Any:
        """The first request. For one log it has offsets, since "latest" would mean another record after an outage."""
        key: bytes = b"" if self.key is None else bytes_of(self.key)
        request = _ConsumeRequest(max_records=self.max_records, max_bytes=self.max_bytes, key_filter=key,
                                  keys=self.keys, tags=self.tags, with_tags=self.with_tags, with_guard=self.with_guard,
                                  heartbeat_ms=500, on_truncated=int(self.on_lost != "fail"), consistency=int(self.linearizable))
        if self.is_of_several:
            source: dict[str, Any] = ({"log": self.name, "whole_topic": True} if self.logs is None
                                      else {"logs": names_of(self.logs)})
            source |= self._resumed or (
                {"start": "START_CURSOR", "cursor": self.cursor} if self.cursor else start_fields(self.start))
            # A server that lags has another end, and may have deleted logs under these names.
            request.MergeFrom(_ConsumeRequest(
                position=self.position, stop="STOP_END" if self.stop else "STOP_NEVER",
                consistency=int(self.linearizable or bool(self.stop) or not self.position), **source))
            return request
        request.log, request.log_id = self.name, self.log_id
        if isinstance(self.start, Tail) and self.start.records and self.is_filtered:
            # The search may be long, so the stream makes it. With `keys` or `tags`, that sends signs of life meanwhile.
            request.log_id = (await locate(self.cluster, self.name, "earliest", self.log_id)).log_id
            request.MergeFrom(_ConsumeRequest(consistency=1, **start_fields(self.start)))
            if self.key:
                request.keys.append(request.key_filter)
                request.ClearField("key_filter")
        elif not isinstance(self.start, int):
            _resume(request, await locate(self.cluster, self.name, self.start, self.log_id))
        elif self.has_loss:  # an offset would not show that an erasure has removed a change ahead of the cursor
            request.MergeFrom(_ConsumeRequest(start="START_CURSOR", cursor=self.cursor, consistency=1))
        else:
            request.offset = self.start
            if self._saved:
                if self.name != "default" and not self.log_id:
                    raise ValueError('this `position` is of the log "default"')
                request.history = self._saved.history
            # The id comes from the leader: another server may still have an earlier log of this name.
            if self.name != "default" and not self.log_id:
                request.log_id = (await locate(self.cluster, self.name, "earliest")).log_id
        if isinstance(self.stop, datetime.datetime):
            request.MergeFrom(_ConsumeRequest(stop="STOP_TIMESTAMP", stop_timestamp_unix_nano=nanoseconds(self.stop)))
        elif self.stop is not None:
            end = (await locate(self.cluster, self.name, "latest")).end_offset if self.stop == "end" else self.stop
            if self.stop == "end" and request.offset > end and not request.start:
                raise DistlogError(StatusCode.OUT_OF_RANGE, "OFFSET_OUT_OF_RANGE",
                                   f"the log ends at offset {end}, before {request.offset}")
            request.MergeFrom(_ConsumeRequest(stop="STOP_OFFSET", stop_offset=end))
        return request

    def batch(self, response: Any) -> Batch | None:
        """Reports the losses in a response, and returns its records. None if it has neither records nor a new position."""
        log = response.log if self.is_of_several else self.name
        report_losses(response, log, self.on_lost, self.on_gap)
        has_passed_others: bool = self.is_filtered and not self.is_of_several and response.next_offset > self._reported
        if not (response.records or has_passed_others) and response.position == self.position:
            return None
        self._reported = response.next_offset
        batch = Batch(record_of(record, log) for record in response.records)
        batch.log, batch.log_id = log, response.log_id
        batch.next_offset, batch.end_offset = response.next_offset, response.end_offset
        self.position = response.position
        batch.position = response.position or _OF_ONE_LOG + _ConsumeRequest(
            offset=response.next_offset, log_id=response.log_id, history=response.history).SerializeToString()
        if self.with_guard:
            batch.guard = guard_of(response.guard)
        return batch


def start_fields(start: Start) -> dict[str, Any]:
    if isinstance(start, int):
        return {"offset": start}
    if isinstance(start, Tail):
        return {"start": "START_TAIL", "offset": start.records}
    if isinstance(start, datetime.datetime):
        return {"start": "START_TIMESTAMP", "start_timestamp_unix_nano": nanoseconds(start)}
    if start not in ("earliest", "latest"):
        raise ValueError(f'start is {start!r}, not an offset, a time, a Tail, "earliest" or "latest"; '
                         "a history also starts at a Guard, which `Guard.from_text` makes of its text")
    return {"start": "START_EARLIEST" if start == "earliest" else "START_NEXT"}


async def locate(cluster: Cluster, log: str, start: Start, log_id: int = 0) -> Any:
    """The leader's response to a read from `start` that takes no records."""
    # A server that is cut off from the others knows an old end of the log.
    return await cluster.call("/log.v1.Log/Consume", log=log, log_id=log_id, stop="STOP_OFFSET", max_records=2,
                              consistency=int(start != "earliest"), stable_next=start == "latest", **start_fields(start))


async def locate_in_topic(cluster: Cluster, topic: str, start: Start, cursor: str = "") -> bytes:
    """The position that a start or a cursor means now. The first response of a read has it, and no records."""
    read: Read = Read(cluster, start, "end", None, "fail", cursor, topic, all_partitions=True)
    async with aclosing(follow(cluster, await read.request())) as responses:
        first: Any = await anext(responses)
    if first.records:
        raise DistlogError(StatusCode.INTERNAL, "MALFORMED_ANSWER", "the server sent no position for the start of the read")
    return bytes(first.position)


async def follow(cluster: Cluster, request: Any) -> AsyncGenerator[Any, None]:
    """The responses of one read, heartbeats included, from as many servers as it takes."""
    heard, server, silence = time.monotonic(), "", cluster.read_pace.limit
    is_of_several: bool = bool(request.logs or request.whole_topic)
    wait: TransactionWait = TransactionWait(follows=not request.stop)
    unreadable: dict[str, float] = {}  # since when objects of the bucket fail; heartbeats do not end that outage
    while True:
        server = await cluster.reader(failed=server)
        try:
            with closing(await cluster.start(server, "/log.v1.Log/ConsumeStream", request, silence)) as call:
                asked = time.monotonic()
                while (response := await call.read(silence)) is not None:
                    if not response.records and not response.ByteSize():  # the server still searches for the start
                        heard = time.monotonic()
                        continue
                    if response.records:
                        unreadable.clear()
                        cluster.read_pace.took(min(time.monotonic() - asked, silence))
                    if response.records or response.next_offset >= response.end_offset and not is_of_several:
                        silence = cluster.read_pace.limit
                    wait.note(response.open_transaction)
                    yield response
                    _resume(request, response)
                    # Later there may be no leader to ask. But a server that lags has another end, and other cursors.
                    if not (is_of_several and request.stop or request.cursor):
                        request.ClearField("consistency")
                    heard = asked = time.monotonic()
                    if response.stalled:
                        break
                else:
                    return
            continue
        except DistlogError as error:
            cluster.noting(error)
            if error.reason == "NOT_READY" and "object" in error.metadata:
                heard = unreadable.setdefault(error.metadata["object"], heard)
            rest = heard + cluster.settings.timeout - time.monotonic()
            if error.reason == "STREAM_STALLED":
                silence = max(min(2 * silence, rest), SILENCE)  # a large record may be on its way
            # If retention has overtaken the read, the next request skips and counts what is lost.
            if rest < 0 or not (is_temporary(error) or error.reason == "OFFSET_TRUNCATED" and request.on_truncated):
                raise cluster.explained(error, heard) from None
        await cluster.runtime.sleep(0.05)


def _resume(request: Any, response: Any) -> None:
    """Makes a read continue after a response, in the same log, and only if no restore has replaced what it has read."""
    if request.logs or request.whole_topic:
        request.position = response.position
        return
    request.log_id = response.log_id
    if request.start or response.next_offset >= request.offset:
        request.ClearField("start")
        request.offset, request.history = response.next_offset, response.history
