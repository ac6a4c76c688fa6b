"""Connections to the servers of one cluster: finds the leader, spreads reads, and repeats calls."""

from __future__ import annotations

import contextvars
import pathlib
import random
import time
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from typing import Any, Protocol

from ..codes import StatusCode
from ..concurrency.runtime import Condition, Runtime
from ..configuration import typed_text
from ..configuration.settings import Settings
from ..protocol.messages import method
from ..transport.calls import Call
from ..transport.channels import Channels
from ..transport.connection import Connection
from ..types import DistlogError
from . import versions
from .pace import Pace

GET_SERVERS = "/log.v1.Log/GetServers"
SILENCE = 2.0  # seconds without a message after which a read goes to another server, on a fast network
trace_metadata: contextvars.ContextVar[Sequence[tuple[str, str]]] = contextvars.ContextVar("trace_metadata", default=())
# After these, the same request may succeed later, or at another server.
_TEMPORARY = (StatusCode.UNAVAILABLE, StatusCode.DEADLINE_EXCEEDED, StatusCode.ABORTED,
              StatusCode.CANCELLED, StatusCode.UNKNOWN, StatusCode.INTERNAL)
_TEMPORARY_REASONS = ("RATE_LIMITED", "DISK_FULL", "TOO_MANY_FILES", "TOKEN_EXPIRED", "CONSUMER_STALLED", "TRANSACTION_OPEN",
                      "PASSWORD_INVALID")
_NOTHING_CHANGED = ("NOT_LEADER", "NO_LEADER", "NOT_READY", "NOT_MEMBER", "DRAINING", "UNREACHABLE", "CLUSTER_MISMATCH",
                    "CHANGE_IN_PROGRESS", *_TEMPORARY_REASONS)
# Timeout in seconds of the first attempt of a request that may be repeated: its server may hang. Doubled each time.
_FIRST_ATTEMPT = 0.7
_FIRST_QUESTION = 0.5  # the same for the question who leads
_FIRST_CONTACT = 5  # seconds until the first answer of any server
_LENGTHY: float = 60  # seconds; a call that may take so long asks meanwhile whether its server still answers
_WATCH_TIMEOUT: float = 10  # seconds for that answer, at most
_REFUSAL_DELAY = 2  # seconds within which a server refuses a wrong password


def is_temporary(error: DistlogError) -> bool:
    return not error._is_final and (error.code in _TEMPORARY and error.reason != "CONFLICT" or error.reason in _TEMPORARY_REASONS)


def leaves_doubt(error: DistlogError) -> bool:
    """Whether a request that has failed so may have taken effect."""
    return error.is_outcome_unknown or is_temporary(error) and error.reason not in _NOTHING_CHANGED


def in_doubt(error: Exception) -> DistlogError:
    """For an error of the client itself, such as a missing token file, after an attempt without a response."""
    return DistlogError(StatusCode.ABORTED, "OUTCOME_UNKNOWN", f"a request without a response could not be repeated: {error}")


def _check_one_cluster(answers: dict[str, Any]) -> None:
    has_copies = len({answer.instance_id for answer in answers.values()} - {""}) > 1
    has_others = len({answer.cluster_id for answer in answers.values()}) > 1
    if has_copies or has_others:
        found = ", ".join(f"{server} to {answer.cluster_id if has_others else 'the copy ' + answer.instance_id}"
                          for server, answer in answers.items())
        raise DistlogError(StatusCode.FAILED_PRECONDITION, "CLUSTER_MISMATCH",
                           f"the servers belong to different clusters: {found}. Restore a backup on one server only")


class Part(Protocol):
    """A producer, consumer or worker."""

    async def close(self) -> None: ...


class Cluster:
    """The cluster of the servers that answer first. Each call names it, so a server of another cluster refuses the call."""

    def __init__(self, settings: Settings, runtime: Runtime) -> None:
        self.settings = settings
        self.runtime: Runtime = runtime
        self.parts: set[Part] = set()  # those that close with the client
        self._servers = list(settings.servers)
        self._channels = Channels(runtime, settings)
        weakref.finalize(self, self._channels.close).atexit = False
        self._token = ""  # the last one in the token file
        self._id = ""
        self._refusal: DistlogError | None = None  # of the password, during the latest survey
        self._unready: DistlogError | None = None  # a NOT_READY since the latest list of the servers
        self._answered: float = 0  # when a server of this cluster has last answered a call
        self._mismatch: tuple[float, str] = 0, ""  # when one of another cluster has last refused a call, and its words
        self._instance = ""  # tells apart copies that were restored with the same cluster id
        self._level: int = 0  # the feature level, according to the server that was asked last
        self._supported: weakref.WeakSet[Connection] = weakref.WeakSet()  # whose servers have 2.0 or later
        self._leader = ""  # empty: asked for before the next call
        self._last_leader = ""
        self._reader = ""
        self.call_pace, self._question_pace = Pace(_FIRST_ATTEMPT), Pace(_FIRST_QUESTION)
        self.read_pace = Pace(SILENCE)
        self._next_read = random.randrange(1024)

    def close(self) -> None:
        self._channels.close()

    def log(self, name: str | None) -> str:
        """The log of a call: the one that it names, or else the client's."""
        if name == "":
            raise ValueError("the name of the log is empty")
        return name or self.settings.log or "default"

    async def _attempt(self, server: str, path: str, request: Any, connect: float, timeout: float, pace: Pace | None) -> Any:
        if self._level < versions.LEVEL:
            await self._admit(server, request, connect)
        return await self._unary(server, path, request, connect, timeout, pace)

    async def _watch(self, server: str, attempt: Coroutine[Any, Any, Any]) -> Any:
        """Awaits a lengthy attempt for as long as its server answers other calls."""
        task = self.runtime.spawn(attempt, ends_with_call=True)
        try:
            while not await self.runtime.wait([task], SILENCE):
                if await self._ask(server, min(self.settings.timeout, _WATCH_TIMEOUT)) is None and not task.done():
                    raise DistlogError(StatusCode.DEADLINE_EXCEEDED, "DEADLINE_EXCEEDED", f"{server} has stopped answering")
            return task.result()
        finally:
            task.cancel()

    async def _admit(self, server: str, request: Any, timeout: float) -> None:
        """Raises an error if the server would ignore a part of the request. Nothing of it has been sent then."""
        channel = self._channels.get(server)
        connection = channel.ready() or await channel.connect(timeout)
        title: str | None = versions.new_field(request)
        try:
            if self._level < versions.FLOOR and connection not in self._supported:
                await self._probe(server, timeout)
                self._supported.add(connection)
            if title:  # the level may have risen meanwhile
                question: Any = method(GET_SERVERS)[0]()
                answer: Any = await self._unary(self._leader or server, GET_SERVERS, question, timeout, timeout, None)
                self._level = answer.feature_level
        except DistlogError as error:
            if self._unready and error.reason == "DEADLINE_EXCEEDED":  # as in `call`: it may wait for its leader
                raise self._unready.with_traceback(None) from None
            if leaves_doubt(error):
                raise DistlogError(StatusCode.UNAVAILABLE, "UNREACHABLE", f"{server} did not answer: {error}") from None
            raise
        if title and self._level < versions.LEVEL:
            if not self._level and not any(member.applied_index for member in answer.servers):  # it cannot know the level yet
                raise DistlogError(StatusCode.UNAVAILABLE, "NO_LEADER", "the cluster is starting, and has no leader yet")
            raise versions.level_too_low(title)

    async def _probe(self, server: str, timeout: float) -> None:
        try:
            await self._unary(server, versions.PROBE, method(versions.PROBE)[0](), timeout, timeout, None)
        except DistlogError as error:
            if error.code == StatusCode.UNIMPLEMENTED:
                raise versions.too_old(server) from None
            if error.code in _TEMPORARY or error.code == StatusCode.UNAUTHENTICATED:
                raise

    async def _unary(self, server: str, path: str, request: Any, connect: float, timeout: float, pace: Pace | None) -> Any:
        """One unary call. It starts when there is a connection, so that a timeout before that leaves no doubt."""
        channel = self._channels.get(server)
        connection = channel.ready() or await channel.connect(connect)
        began = time.monotonic()
        login = self.settings.login
        if login and login.refused_since is not None:
            timeout += _REFUSAL_DELAY
        try:
            response = await Call(channel, connection, path, self._metadata(), request, timeout).response(timeout)
        except DistlogError as error:
            raise self.noting(error) from None
        self._answered = time.monotonic()
        if login:
            login.refused_since = None
        if pace:
            pace.took(min(time.monotonic() - began, connect))
        return response

    def noting(self, error: DistlogError) -> DistlogError:
        """Makes the refusal of a password final if that has never worked, is not from a file, or was not replaced in time."""
        if error.reason == "PASSWORD_INVALID" and (login := self.settings.login):
            error._is_final = not (login.awaits_replacement(self.settings.timeout) and self._id)
            error.args = (f'{error}; check the user "{login.user}" and its password',)
            self._refusal = error
        elif error.reason == "CLUSTER_MISMATCH":
            self._mismatch = time.monotonic(), str(error).removeprefix("CLUSTER_MISMATCH: ")
        return error

    def explained(self, error: DistlogError, began: float) -> DistlogError:
        """The error of a call that has used up its time. If only another cluster has answered, no loop repeats that call."""
        since: float = max(began, time.monotonic() - self.settings.timeout)
        if not (is_temporary(error) and self._answered < since <= self._mismatch[0]):
            return error
        final: DistlogError = DistlogError(
            StatusCode.UNAVAILABLE, "CLUSTER_MISMATCH", f"{self._mismatch[1]}, and no server of the cluster {self._id} answers: "
            "if that was restored or recovered, restart this program")
        final._is_final, final.is_outcome_unknown = True, error.is_outcome_unknown
        if self.settings.follows_successor:
            self._id, self._instance, self._leader, self._level = "", "", "", 0
        return final

    async def start(self, server: str, path: str, request: Any, connect: float) -> Call:
        """Starts a call with a stream of responses."""
        if self._level < versions.LEVEL:
            await self._admit(server, request, connect)
        channel = self._channels.get(server)
        return Call(channel, await channel.connect(connect), path, self._metadata(), request)

    def open_stream(self, path: str, changed: Condition) -> Call | None:
        """Starts a stream of requests and responses; None without a connection to the leader."""
        if self._leader and (connection := (channel := self._channels.get(self._leader)).ready()):
            return Call(channel, connection, path, self._metadata(), changed=changed)
        return None

    def _metadata(self) -> tuple[tuple[str, str], ...]:
        metadata = [("distlog-cluster", self._id)] if self._id else []
        metadata += trace_metadata.get()
        if self.settings.login:
            metadata.append(("authorization", self.settings.login.header()))
        elif self.settings.token:
            metadata.append(("authorization", f"Bearer {self.settings.token}"))
        elif self.settings.token_file:  # read for each call: the token may have been renewed
            # `issue-token > file` leaves the file empty until the new token is there.
            self._token = typed_text.read(pathlib.Path(self.settings.token_file)).strip() or self._token
            metadata.append(("authorization", f"Bearer {self._token}"))
        return tuple(metadata)

    async def call(self, path: str, request: Any = None, *, repeats: bool = True, wait: float = 0,
                   may_repeat: Callable[[], Awaitable[bool]] | None = None, **fields: Any) -> Any:
        """Calls the leader, or another server, which asks the leader. Repeats the call until the timeout: if `repeats`,
        after all temporary errors, else only if nothing was changed. `wait`: how long the server may hold the call.
        `may_repeat` is asked before each attempt that follows one with an unknown outcome."""
        request = request or method(path)[0](**fields)
        began, attempt, is_in_doubt, server = time.monotonic(), self.call_pace.limit, False, ""
        pace: Pace | None = None if wait else self.call_pace
        # What `wait` adds to the timeout. A lengthy call gets only what servers have used, or it would outlast any outage.
        held: float = wait if wait < _LENGTHY else 0
        while True:
            try:
                # A call that gets only one attempt must not go to a leader that has stopped answering.
                server = repeats and self._leader or await self.find_leader(failed=server)
            except Exception as error:
                if is_in_doubt:
                    raise in_doubt(error) from error
                raise
            # Until a server has answered, a wrong setting is more likely than an outage.
            limit = began + held + (self.settings.timeout if self._id else min(self.settings.timeout, _FIRST_CONTACT))
            sent = time.monotonic()
            rest = max(limit - sent, 0.1)
            brief = min(rest, attempt)
            try:
                work = self._attempt(server, path, request, brief, wait + (brief if repeats else rest), pace)
                return await (work if wait < _LENGTHY else self._watch(server, work))
            except DistlogError as error:
                failure = error
            except Exception as error:
                if is_in_doubt:
                    raise in_doubt(error) from error
                raise
            attempt = max(attempt, 2 * (time.monotonic() - sent - wait))
            if failure.reason == "TRANSACTION_OPEN":
                if brief == rest:
                    raise failure
                attempt, pace = rest, None  # one long wait: many short ones could each find a newer transaction
            elif is_temporary(failure) and failure.reason != "PASSWORD_INVALID":
                self._leader = ""
            is_certain = failure.reason in _NOTHING_CHANGED
            if not is_certain or failure.reason == "TRANSACTION_OPEN":
                used: float = min(time.monotonic() - sent, wait - held)
                held, limit = held + used, limit + used
            # What this attempt says is not true of an earlier one without a response.
            is_in_doubt = is_in_doubt or is_temporary(failure) and not is_certain
            failure.is_outcome_unknown = failure.is_outcome_unknown or is_in_doubt
            is_harmless = repeats and is_temporary(failure) or is_certain and not failure._is_final
            if not is_harmless or time.monotonic() + 0.1 > limit:
                # The last attempt may be shorter than a server waits for its leader.
                if self._unready and repeats and failure.reason == "DEADLINE_EXCEEDED":
                    unready, self._unready = self._unready, None
                    unready.is_outcome_unknown = failure.is_outcome_unknown
                    raise self.explained(unready, began)
                raise self.explained(failure, began)
            await self.runtime.sleep(0.05)
            if is_in_doubt and may_repeat and not await may_repeat():
                raise failure

    async def call_reader(self, path: str, *, wait: float, **fields: Any) -> Any:
        """Like `call`, for a read that any server can answer. Stays with one server until that fails."""
        request, attempt = method(path)[0](**fields), self.read_pace.limit
        began = time.monotonic()
        limit = began + wait + self.settings.timeout
        while True:
            server = self._reader = self._reader or await self.reader(failed="")
            sent = time.monotonic()
            try:
                response = await self._attempt(server, path, request, attempt, wait + attempt, None)
            except DistlogError as error:
                if not is_temporary(error) or time.monotonic() > limit:
                    raise self.explained(error, began) from None
            else:
                self.read_pace.took(min(time.monotonic() - sent - wait, attempt))
                return response
            attempt = max(min(max(attempt, 2 * (time.monotonic() - sent - wait)), limit - time.monotonic()), SILENCE)
            self._reader = await self.reader(failed=server)
            await self.runtime.sleep(0.05)

    async def reader(self, failed: str) -> str:
        """The server for the next read: each in turn, or the one after that which has failed."""
        if not self._id:
            self._id = (await self.call(GET_SERVERS)).cluster_id
        if failed:
            return self._after(failed)[0]
        self._next_read += 1
        return self._servers[self._next_read % len(self._servers)]

    async def find_leader(self, failed: str) -> str:
        """Asks the servers, the failed one last, who leads. Returns the leader or, if none is known, a server that answers."""
        answering = []
        first = {} if self._id else await self._survey()
        if not self._id and not first:
            if self._refusal:
                raise self._refusal
            return self._after(failed)[0]
        began, limit = time.monotonic(), self._question_pace.limit
        queue = sorted(self._after(failed), key=lambda server: server not in first)
        for server in queue:
            answer = first.get(server) or await self._ask(server, limit)
            if answer is None or answer.cluster_id != self._id:
                continue
            if answer.leader_id and answer.instance_id not in ("", self._instance):
                if not first:
                    await self._survey()
                self._instance = answer.instance_id
            answering.append(server)
            # In a cluster of one server, the address that works may differ from the one that it announces.
            members = {member.rpc_addr if len(answer.servers) > 1 else server: member for member in answer.servers}
            self._servers += [address for address in members if address not in self._servers]
            queue += [address for address in members if address not in queue]  # this server may be cut off from them
            for address, member in members.items():
                if member.is_leader:
                    self._leader = self._last_leader = server if address == failed else address
                    return self._leader
        if not answering and time.monotonic() - began >= limit * len(self._servers):  # the network may be slow
            self._question_pace.took(min(limit, 1))
        if self._last_leader in answering and self._last_leader != failed:  # it has all that it has acknowledged
            return self._last_leader
        return (answering or self._after(failed))[0]

    async def _ask(self, server: str, timeout: float) -> Any:
        """A server's list of the servers; None if it gives none."""
        try:
            answer = await self._unary(server, GET_SERVERS, method(GET_SERVERS)[0](), timeout, timeout, self._question_pace)
        except DistlogError as error:
            if error.reason == "NOT_READY":
                self._unready = error
            return None
        self._unready = None
        if self._id in ("", answer.cluster_id):
            self._level = answer.feature_level
        return answer

    async def _survey(self) -> dict[str, Any]:
        """Asks all given servers at once, which must be of one cluster. Returns their answers."""
        began, timeout = time.monotonic(), min(self.settings.timeout, _FIRST_CONTACT)
        self._refusal = None
        questions = {server: self.runtime.spawn(self._ask(server, timeout), ends_with_call=True)
                     for server in dict.fromkeys(self.settings.servers)}

        def answered() -> dict[str, Any]:
            return {server: question.result() for server, question in questions.items() if question.done() and question.result()}
        try:
            pending = set(questions.values())
            while pending and not any(answer.leader_id for answer in answered().values()):
                done = await self.runtime.wait(pending, _FIRST_QUESTION, any)
                pending = {question for question in pending if not question.done()}
                # A server that has refused gets another chance, even if the others hang.
                if not done and (answered() or len(pending) < len(questions) and time.monotonic() - began > timeout / 2):
                    break
            # No need to wait for members: one of them may hang.
            members = {member.rpc_addr for answer in answered().values() for member in answer.servers}
            if others := [question for server, question in questions.items() if server not in members]:
                await self.runtime.wait(others, max(min(self.settings.timeout / 10, 2), time.monotonic() - began))
            answers = answered()
        finally:
            for question in questions.values():
                question.cancel()
        leading = {server: answer for server, answer in answers.items() if answer.leader_id and self._id in ("", answer.cluster_id)}
        _check_one_cluster(leading)
        self._id = self._id or next((answer.cluster_id for answer in (leading or answers).values()), "")
        return answers

    def _after(self, server: str) -> list[str]:
        place = self._servers.index(server) + 1 if server else 0
        return self._servers[place:] + self._servers[:place]
