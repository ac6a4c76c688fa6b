"""Turns kombu's messages into the values of records, and back.

A value is the JSON that kombu's other transports store, with the body in Base64. If that is too large for a record, it is
compressed instead: the JSON without the body, a line break, and the body's own bytes, all in one zlib stream.
"""

# mypy: allow-untyped-calls
from __future__ import annotations

import base64
import zlib
from json import JSONDecoder
from typing import Any

from kombu.utils import json

_MAX_PLAIN: int = 1_040_000  # bytes; by default, a record with its key and headers has up to 1 MiB
_MAX_BYTES: int = 64 << 20  # before compression
_decoder: JSONDecoder = JSONDecoder(object_hook=json.object_hook)  # kombu's `loads` makes one for each message


def encode(message: dict[str, Any]) -> bytes:
    """`message` has its body as the serializer has made it."""
    body: bytes = message["body"].encode() if isinstance(message["body"], str) else message["body"]
    properties: dict[str, Any] = message["properties"] | {"body_encoding": "base64", "delivery_tag": ""}
    value: bytes = json.dumps(message | {"body": base64.b64encode(body).decode(), "properties": properties}).encode()
    if len(value) <= _MAX_PLAIN:
        return value
    properties["body_encoding"] = None
    value = json.dumps(message | {"body": "", "properties": properties}).encode() + b"\n" + body
    if len(value) > _MAX_BYTES:
        raise ValueError(f"the message has {len(value):,} bytes, and the limit is {_MAX_BYTES:,} before compression")
    return zlib.compress(value)


def decode(value: bytes) -> dict[str, Any]:
    """What `virtual.Message` takes."""
    if value.startswith(b"{"):
        return dict(_decoder.decode(value.decode()))
    stream: Any = zlib.decompressobj()
    head, _, body = stream.decompress(value, _MAX_BYTES + 1).partition(b"\n")
    if not stream.eof:
        raise ValueError(f"it is cut off, or has more than {_MAX_BYTES:,} bytes")
    return dict(json.loads(head), body=body)
