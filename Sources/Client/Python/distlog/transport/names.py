"""Whether a certificate is for a server's name. The rules are grpcio's, which differ from those of `ssl`."""

from __future__ import annotations

import socket
from contextlib import suppress
from typing import Any


def is_for(certificate: Any, name: str, is_given: bool) -> bool:
    """`certificate`: a verified one, from `getpeercert`. `name` has no final dot.

    The rules are wider for a name that `is_given`, in place of the address's host.
    """
    if not name:
        return False
    entries: tuple[tuple[str, Any], ...] = certificate.get("subjectAltName", ())
    hosts: list[str] = [value for kind, value in entries if kind == "DNS"]
    if name in (_address(value) for kind, value in entries if kind == "IP Address"):
        return True
    if _address(name) and not is_given:
        return name in hosts
    if not (hosts if is_given else entries):
        hosts = [value for part in certificate.get("subject", ()) for kind, value in part if kind == "commonName"][:1]
    accepted: list[str] = [name.lower()]
    domain: str = name.lower().partition(".")[2]
    if "." in domain or domain and is_given:  # a wildcard stands for one whole label
        accepted.append(f"*.{domain}")
    return any(host.isascii() and host.lower().removesuffix(".") in accepted for host in hosts)


def _address(text: str) -> str:
    """An IP address in its usual form; empty for any other text."""
    with suppress(OSError, ValueError):
        family: int = socket.AF_INET6 if ":" in text else socket.AF_INET
        return socket.inet_ntop(family, socket.inet_pton(family, text.strip()))
    return ""
