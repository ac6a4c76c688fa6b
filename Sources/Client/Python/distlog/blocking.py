"""Derives methods of the blocking client from those for asyncio, with their arguments, types and documentation."""

from __future__ import annotations

import functools
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator
from typing import Any, Concatenate, ParamSpec, Protocol, TypedDict, TypeVar

from .concurrency.reactor import Reactor
from .times import Seconds

_Arguments = ParamSpec("_Arguments")
_Value = TypeVar("_Value")


class _Client(Protocol):
    """The blocking client, as its derived methods use it."""

    @property
    def _reactor(self) -> Reactor: ...

    @property
    def _client(self) -> object: ...

    def _iterate(self, responses: AsyncGenerator[_Value, None]) -> Generator[_Value, None, None]: ...


class ClientOptions(TypedDict, total=False):
    """The arguments of `aio.Client`."""

    ca: str
    cert: str
    key: str
    token: str
    token_file: str
    user: str
    password: str
    password_file: str
    server_name: str
    log: str | None
    timeout: Seconds | None
    tracing: bool


class CommitOptions(TypedDict, total=False):
    """The arguments of `aio.Client.commit`."""

    log: str | None
    expected_revision: int | None
    allow_rewind: bool
    metadata: str
    history: int | None


def call(method: Callable[Concatenate[Any, _Arguments], Coroutine[Any, Any, _Value]],
         ) -> Callable[Concatenate[_Client, _Arguments], _Value]:
    @functools.wraps(method)
    def blocking(self: _Client, /, *arguments: _Arguments.args, **options: _Arguments.kwargs) -> _Value:
        return self._reactor.run(method(self._client, *arguments, **options))
    return blocking


def stream(method: Callable[Concatenate[Any, _Arguments], AsyncGenerator[_Value, None]],
           ) -> Callable[Concatenate[_Client, _Arguments], Generator[_Value, None, None]]:
    @functools.wraps(method)
    def blocking(self: _Client, /, *arguments: _Arguments.args, **options: _Arguments.kwargs) -> Generator[_Value, None, None]:
        return self._iterate(method(self._client, *arguments, **options))
    return blocking
