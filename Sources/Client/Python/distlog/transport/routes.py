"""The way to a server. Addresses and the variables for proxies mean what they mean to grpcio."""

from __future__ import annotations

import base64
import ipaddress
import os
import re
import socket
import urllib.parse
from contextlib import suppress
from typing import Any

Address = tuple[int, Any]
"""A family, and an address for `connect`."""


class Route:
    """The host and port to connect to: those of the server, or of a proxy."""

    def __init__(self, server: str, server_name: str) -> None:
        target: str = re.sub(r"^(dns|ipv4|ipv6):(//[^/]*/|/)?(?=.+:\d+$)", "", server)
        host, _, port = target.rpartition(":")
        self.server: str = server
        self.host: str = host.strip("[]")
        self.port: int = int(port)
        # Certificates have neither the final dot of an absolute name, nor the zone of an address.
        name: str = re.sub(r"^\[(.*)\](:\d+)?$|^([^:]*):\d+$", r"\1\3", server_name or self.host)  # without a port
        self.name: str = name.partition("%")[0].rstrip(".")
        self.is_name_given: bool = bool(server_name) or self.host.endswith(".")
        self.authority: str = server_name or target
        self.tunnel: bytes = b""  # the request to the proxy
        if proxy := _proxy(self.host):
            lines: list[str] = [f"CONNECT {target} HTTP/1.1", f"Host: {target}"]
            if login := proxy.netloc.rpartition("@")[0]:
                lines.append(f"Proxy-Authorization: Basic {base64.b64encode(urllib.parse.unquote_to_bytes(login)).decode()}")
            self.tunnel = "\r\n".join([*lines, "", ""]).encode()
            self.host = proxy.hostname or ""
            self.port = proxy.port or 443

    def literal(self) -> list[Address]:
        """The address, if the host is one; else empty."""
        with suppress(ValueError):
            if "%" not in self.host:
                family: int = socket.AF_INET if ipaddress.ip_address(self.host).version == 4 else socket.AF_INET6
                return [(family, (self.host, self.port))]
        return []

    def look_up(self) -> list[Address]:
        return [(family, address) for family, *_, address in socket.getaddrinfo(self.host, self.port, type=socket.SOCK_STREAM)]


def _proxy(host: str) -> urllib.parse.SplitResult | None:
    text: str = _first_variable("grpc_proxy", "https_proxy", "http_proxy")
    if not text or any(_is_exempt(host, entry.strip()) for entry in _first_variable("no_grpc_proxy", "no_proxy").split(",")):
        return None
    with suppress(ValueError):
        proxy: urllib.parse.SplitResult = urllib.parse.urlsplit(text)
        if proxy.scheme == "http" and proxy.hostname and proxy.port != 0:
            return proxy
    # Without the text, which may have a password.
    raise ValueError("the proxy in grpc_proxy, https_proxy or http_proxy is not http://host:port: correct it, "
                     f"or add {host} to no_proxy to connect directly")


def _first_variable(*names: str) -> str:
    """An empty one counts, too."""
    return next((os.environ[name] for name in names if name in os.environ), "")


def _is_exempt(host: str, entry: str) -> bool:
    with suppress(ValueError):
        return ipaddress.ip_address(host) in ipaddress.ip_network(entry, strict=False)
    return entry == "*" or bool(entry) and f".{host}".lower().endswith("." + entry.lower().removeprefix("."))
