"""What `broker_url` says, and how a cluster's errors appear to kombu."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from urllib.parse import SplitResult, parse_qsl, unquote, urlsplit

from kombu.exceptions import ChannelError

from .. import adapters, typed_text
from ..client import Client
from ..cluster import is_temporary
from ..types import DistlogError

_OPTIONS: tuple[str, ...] = ("prefix", "lease", "timeout", "ca", "cert", "key", "password_file", "token_file", "server_name")


class Broker:
    """The settings in `distlog://USER:PASSWORD@HOST:PORT,HOST:PORT?ca=FILE`. What the URL omits comes from the environment."""

    def __init__(self, url: str) -> None:
        parts: SplitResult = urlsplit(url)
        if parts.scheme != "distlog" or parts.path not in ("", "/") or parts.fragment:
            raise ValueError("`broker_url` must look like distlog://USER:PASSWORD@HOST:PORT,HOST:PORT?ca=FILE, "
                             "with special characters percent-encoded")
        options: dict[str, Any] = dict(parse_qsl(parts.query, keep_blank_values=True))
        if unknown := options.keys() - _OPTIONS:
            raise ValueError(f"`broker_url` has no option {min(unknown)!r}; there are {', '.join(_OPTIONS)}")
        for name in options.keys() & ("lease", "timeout"):
            if not (seconds := typed_text.seconds(options[name])):
                raise ValueError(f"`{name}` in `broker_url` is {options[name]!r}, not a duration such as 30s")
            options[name] = seconds
        self._prefix: str = options.pop("prefix", "celery-")
        self.lease_seconds: float = options.pop("lease", 30)
        self.client: Client = adapters.shared_client(servers=parts.netloc.rpartition("@")[2], user=unquote(parts.username or ""),
                                                     password=unquote(parts.password or ""), **options)

    def queue(self, name: str) -> str:
        return adapters.queue_name(self._prefix, name)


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
