"""A user's name and password, which follows its file when that is replaced."""

from __future__ import annotations

import base64
import contextlib
import math
import pathlib
import re
import time
from collections.abc import Mapping, Sequence

from ..protocol.denials import USER_NAME
from . import typed_text

_CHECK_INTERVAL: float = 1.0  # seconds
_MAX_BYTES: int = 1024
_PASSWORDS: tuple[str, ...] = ("PASSWORD", "PASSWORD_FILE")


class Login:
    """The header `authorization` of RFC 7617. No error or `repr` has the password."""

    def __init__(self, user: str, password: str, file: str) -> None:
        if not re.fullmatch(USER_NAME, user):
            raise ValueError('a user\'s name has 1 to 128 characters of A-Z a-z 0-9 . _ - + @, without "user:" or a password')
        if password and file:
            raise ValueError("give either `password` (DISTLOG_PASSWORD) or `password_file` (DISTLOG_PASSWORD_FILE)")
        self.user: str = user
        self._file: pathlib.Path | None = pathlib.Path(typed_text.path(file)).absolute() if file else None
        self._header: str = self._read(self._file) if self._file else self._encode(password.strip("\r\n"), "the password")
        self._checked: float = time.monotonic()
        self.refused_since: float | None = None

    def header(self) -> str:
        """Reads the file at most once a second. While it is unusable, the former password stays."""
        if self._file and time.monotonic() - self._checked >= _CHECK_INTERVAL:
            self._checked = time.monotonic()
            with contextlib.suppress(OSError, ValueError):
                if self._file.is_file() and (header := self._read(self._file)) != self._header:  # a pipe would block
                    self._header, self.refused_since = header, None
        return self._header

    def awaits_replacement(self, timeout: float) -> bool:
        """Notes a refusal. Returns whether the file may still get a new password."""
        self._checked = -math.inf
        if self.refused_since is None:
            self.refused_since = time.monotonic()
        return self._file is not None and time.monotonic() - self.refused_since < timeout

    def _read(self, file: pathlib.Path) -> str:
        return self._encode(typed_text.read(file).strip(" \t\r\n"), f"the password file {file}")

    def _encode(self, password: str, name: str) -> str:
        if re.search("[\ud800-\udfff\ufffd]", password):
            raise ValueError(f"{name} is not UTF-8 text")
        if not 1 <= len(password.encode()) <= _MAX_BYTES:
            raise ValueError(f"{name} has more than {_MAX_BYTES} bytes" if password else f"{name} is empty")
        if re.search(r"[\x00-\x1f\x7f]", password):
            raise ValueError(f"{name} has several lines, or a control character")
        return "Basic " + base64.b64encode(f"{self.user}:{password}".encode()).decode()


def chosen_login(sources: Sequence[Mapping[str, str]]) -> Login | None:
    """The first source of settings that has any credentials decides. None if it has a token or only a certificate."""
    def has(source: Mapping[str, str], *names: str) -> bool:
        return any(source.get(name) for name in names)

    first: Mapping[str, str] = next(
        (each for each in sources if has(each, "USER", *_PASSWORDS, "TOKEN", "TOKEN_FILE", "CERT")), {})
    if not has(first, "USER", *_PASSWORDS):
        return None
    if has(first, "TOKEN", "TOKEN_FILE"):
        raise ValueError("both a user and an access token are set: use one of them")
    user: str = next((each["USER"] for each in sources if has(each, "USER")), "")
    if not user:
        raise ValueError("a password is set, but no user: give `user`, or set DISTLOG_USER")
    for source in sources:
        # A password that stands beside another user's name is that user's.
        if has(source, *_PASSWORDS) and source.get("USER", "") in ("", user):
            return Login(user, source.get("PASSWORD", ""), source.get("PASSWORD_FILE", ""))
    raise ValueError("a user is set, but no password for it: give `password` or `password_file`, "
                     "or set DISTLOG_PASSWORD or DISTLOG_PASSWORD_FILE")
