"""Derives methods of the blocking client from those for asyncio, with their arguments, types and documentation."""

from __future__ import annotations

import functools
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator
from typing import TYPE_CHECKING, Any, Concatenate, ParamSpec, TypedDict, TypeVar

from .times import Seconds

if TYPE_CHECKING:
    from .client import Client

_Arguments = ParamSpec("_Arguments")
_Value = TypeVar("_Value")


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
         ) -> Callable[Concatenate[Client, _Arguments], _Value]:
    @functools.wraps(method)
    def blocking(self: Client, /, *arguments: _Arguments.args, **options: _Arguments.kwargs) -> _Value:
        return self._reactor.run(method(self._client, *arguments, **options))
    return blocking


def stream(method: Callable[Concatenate[Any, _Arguments], AsyncGenerator[_Value, None]],
           ) -> Callable[Concatenate[Client, _Arguments], Generator[_Value, None, None]]:
    @functools.wraps(method)
    def blocking(self: Client, /, *arguments: _Arguments.args, **options: _Arguments.kwargs) -> Generator[_Value, None, None]:
        return self._iterate(method(self._client, *arguments, **options))
    return blocking
