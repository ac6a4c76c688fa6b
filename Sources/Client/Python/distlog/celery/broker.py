"""What `broker_url` says, where its messages are stored, and how a cluster's errors appear to kombu."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar
from urllib.parse import SplitResult, parse_qsl, quote, unquote, urlsplit

from kombu.exceptions import ChannelError

from .. import adapters
from ..admin.logs import LogOptions
from ..client import Client
from ..configuration import typed_text
from ..resolver.cluster import is_temporary
from ..types import DistlogError, Record

_Value = TypeVar("_Value")
_OPTIONS: tuple[str, ...] = ("prefix", "lease", "timeout", "ca", "cert", "key", "password_file", "token_file", "server_name")
_TIMEOUT: float = 10  # seconds; outlasts a failover, and ends before a web server gives up on its request
_MAX_NAME: int = 249
_LOGIN: re.Pattern[str] = re.compile(r"(?<=://)([^:@/?;]*)(:[^/?;]*)?@")
_LOGS: dict[str, LogOptions] = {
    "bindings": {"compact": True},
    "control": {"retention_seconds": 3600, "retention_bytes": 256 << 20},  # commands, their replies, and other broadcasts
    "events": {"retention_seconds": 600, "retention_bytes": 256 << 20},
    "replies": {"retention_seconds": 86_400, "retention_bytes": 1 << 30},  # the results of `rpc://`
    "revoked": {"retention_seconds": None, "retention_records": 50_000, "retention_bytes": 64 << 20},
}


class Broker:
    """The settings in `distlog://USER:PASSWORD@HOST:PORT,HOST:PORT?ca=FILE`. What the URL omits comes from the environment.

    Several URLs, separated by semicolons, name servers of one cluster.
    """

    def __init__(self, url: str) -> None:
        options: dict[str, Any] = {}
        servers: list[str] = []
        for each in filter(None, url.split(";")):
            address, settings = _parse(each)
            servers += filter(None, [address])
            for name, value in settings.items():
                if options.setdefault(name, value) != value:
                    raise ValueError(f"the URLs in `broker_url` differ in `{name}`, but must name servers of one cluster")
        if "DISTLOG_TIMEOUT" not in os.environ:
            options.setdefault("timeout", _TIMEOUT)
        self.prefix: str = options.pop("prefix", "celery-")
        self.lease_seconds: float = options.pop("lease", 30)
        self.client: Client = adapters.shared_client(servers=",".join(servers), **options)
        self._seen: set[str] = set()  # the purposes whose logs were looked for

    def queue(self, name: str) -> str:
        """The name in distlog of a queue. One that distlog cannot spell, such as `w1@host.dq2`, gets underscores and a hash."""
        spelled: str = re.sub(r"[^A-Za-z0-9._-]", "_", name)
        if spelled != name or len(self.prefix + name) > _MAX_NAME:
            suffix: str = "-" + hashlib.sha256(name.encode()).hexdigest()[:12]
            spelled = spelled[:_MAX_NAME - len(self.prefix + suffix)] + suffix
        return adapters.queue_name(self.prefix, spelled)

    def log(self, purpose: str) -> str:
        """The name of one of the broker's ordinary logs. The underscore keeps it apart from the usual names of queues."""
        return f"{self.prefix}_{purpose}"

    async def in_log(self, purpose: str, work: Callable[[str], Awaitable[_Value]]) -> _Value:
        """Calls `work` with the name of a log, which is created if it is missing."""
        try:
            if purpose not in self._seen:  # with `logs.autoCreate`, a write would create it without its limits
                await self._look_for(purpose)
            return await work(self.log(purpose))
        except DistlogError as error:
            if error.reason != "LOG_NOT_FOUND":
                raise
        await self.client._client.create_log(self.log(purpose), if_not_exists=True, **_LOGS[purpose])
        return await work(self.log(purpose))

    async def append(self, purpose: str, *records: Record) -> None:
        if await self.in_log(purpose, lambda log: self.client._client.produce(*records, log=log)) == 0:
            await adapters.restore_settings(self.client._client, self.log(purpose), _LOGS[purpose])

    async def _look_for(self, purpose: str) -> None:
        try:
            await self.client._client.describe_log(self.log(purpose))
        except DistlogError as error:
            if error.reason != "ACL_DENIED":
                raise
        self._seen.add(purpose)


def without_passwords(urls: str) -> str:
    return _LOGIN.sub(r"\1@", urls)


def with_password(urls: str, password: str) -> str:
    """Gives the password to each user in the URLs who has none."""
    return _LOGIN.sub(lambda login: login[0] if login[2] else f"{login[1]}:{quote(password, safe='')}@", urls)


def _parse(url: str) -> tuple[str, dict[str, Any]]:
    """The servers of one URL, and its other settings."""
    parts: SplitResult = urlsplit(url)
    options: dict[str, Any] = dict(parse_qsl(parts.query, keep_blank_values=True))
    unknown: set[str] = options.keys() - _OPTIONS
    # Before an `@`, an unknown option may be the rest of a password.
    if parts.scheme != "distlog" or parts.path.strip("/") or parts.fragment or unknown and "@" in parts.query:
        raise ValueError("`broker_url` must look like distlog://USER:PASSWORD@HOST:PORT,HOST:PORT?ca=FILE, "
                         "with special characters percent-encoded")
    if unknown:
        raise ValueError(f"`broker_url` has no option {min(unknown)!r}; there are {', '.join(_OPTIONS)}")
    for name in options.keys() & ("lease", "timeout"):
        if not (seconds := typed_text.seconds(options[name])):
            raise ValueError(f"`{name}` in `broker_url` is {options[name]!r}, not a duration such as 30s")
        options[name] = seconds
    login: dict[str, str | None] = {"user": parts.username, "password": parts.password}
    return parts.netloc.rpartition("@")[2], options | {name: unquote(text) for name, text in login.items() if text}


@contextmanager
def as_kombu_errors() -> Iterator[None]:
    """Celery retries after a ConnectionError, and then raises OperationalError."""
    try:
        yield
    except DistlogError as error:
        if is_temporary(error):
            raise ConnectionError(str(error)) from error
        if error.reason == "LOG_NOT_FOUND":
            raise ChannelError(str(error), reply_code=404) from error
        raise
