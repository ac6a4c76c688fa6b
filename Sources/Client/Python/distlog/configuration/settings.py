"""Where a client finds servers and certificates: arguments, environment variables, and contexts of `distlog-client`."""

from __future__ import annotations

import difflib
import os
import pathlib
import re

from . import typed_text
from .credentials import Certificates
from .login import Login, chosen_login

_MISSPELT: float = 0.85  # the least similarity of two names; LOGS and LOG have 0.857


class Settings:
    """A client's settings. Each comes from the first of these that has it: the arguments, the context named in DISTLOG_CONTEXT,
    the other variables, the context in use (`distlog-client context use`)."""

    def __init__(self, **arguments: str) -> None:
        variables = {name.removeprefix("DISTLOG_"): value for name, value in os.environ.items() if name.startswith("DISTLOG_")}
        chosen = variables.get("CONTEXT", "")
        context = _context(chosen)
        _check_spelling(variables, arguments)
        if chosen and variables.get("SERVERS") and not (arguments.get("SERVERS") or context.get("SERVERS")):
            raise ValueError(f'the context "{chosen}" has no SERVERS, so DISTLOG_SERVERS would choose its cluster: '
                             "unset that, or save the context with --servers")
        sources = [arguments, context, variables] if chosen else [arguments, variables, context]

        def setting(name: str) -> str:
            text = next((source[name] for source in sources if source.get(name)), "")
            return typed_text.path(text) if name in typed_text.PATHS else text

        ca = setting("CA")
        if not ca:
            raise ValueError("no CA certificate to verify the servers with: give `ca`, or set DISTLOG_CA")
        # A context's token or password is only for the CA of the same context.
        if os.path.abspath(context.get("CA", ca)) != os.path.abspath(ca):
            context.pop("TOKEN_FILE", None)
            context.pop("PASSWORD_FILE", None)
        variables.pop("TOKEN", None)  # only an argument
        self.login: Login | None = chosen_login(sources)
        self.certificates = _certificates(ca, setting("CERT"), setting("KEY"))
        self.servers = [_address(text) for text in typed_text.addresses(setting("SERVERS") or "localhost:8400")]
        self.token_file, self.server_name, self.log = setting("TOKEN_FILE"), setting("SERVER_NAME"), setting("LOG")
        self.token = arguments.get("TOKEN", "").strip()
        if self.token and arguments.get("TOKEN_FILE"):
            raise ValueError("give either `token` or `token_file`")
        if not re.fullmatch(r"[\w.~+/=-]*", self.token, re.ASCII):  # RFC 6750 section 2.1
            raise ValueError("`token` has characters that no access token has")
        self.timeout = _seconds(setting("TIMEOUT") or "30s")
        self.follows_successor: bool = False  # after one failed call, the client uses a cluster that has replaced its own


def _certificates(ca: str, cert: str, key: str) -> Certificates:
    """`ca` may be the folder `certs` of `distlogd dev`, which also has the client's certificate."""
    if not os.path.isdir(ca):
        return Certificates(ca, cert, key)
    if not (cert or key):
        cert, key = os.path.join(ca, "root.pem"), os.path.join(ca, "root-key.pem")
    return Certificates(os.path.join(ca, "ca.pem"), cert, key)


def _check_spelling(variables: dict[str, str], arguments: dict[str, str]) -> None:
    """Refuses a misspelt variable, without which the client would use another cluster or log."""
    known: tuple[str, ...] = (*typed_text.NAMES, "CONTEXT", "PASSWORD")
    for name in sorted(variables.keys() - known):
        for meant in difflib.get_close_matches(name.upper(), known, n=1, cutoff=_MISSPELT):
            if variables[name] and not (arguments.get(meant) or variables.get(meant)):
                raise ValueError(f"there is no variable DISTLOG_{name}: rename it to DISTLOG_{meant}, or unset it")


def _context(name: str) -> dict[str, str]:
    """The settings of a context; without a name, of the one in use."""
    base = pathlib.Path(os.environ.get("XDG_CONFIG_HOME") or pathlib.Path.home() / ".config") / "distlog"
    if not name and (base / "current-context").exists():
        name = typed_text.read(base / "current-context").strip()
    if not name:
        return {}
    path = base / "contexts" / name
    if not path.exists():
        raise ValueError(f'there is no context "{name}": `distlog-client context list` shows them')
    return typed_text.context(path)


def _address(text: str) -> str:
    if not re.fullmatch(r".+:\d+", text):
        raise ValueError(f'the server "{text}" is not host:port')
    return text


def _seconds(text: str) -> float:
    seconds = typed_text.seconds(text)
    if seconds is None:
        raise ValueError(f'the timeout "{text}" is not a duration, such as 30s')
    return seconds
