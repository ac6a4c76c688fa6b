"""The protobuf messages of distlog's API, made from their descriptors. So they work with every version of protobuf."""

from __future__ import annotations

import base64
import functools
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from google.protobuf.message import DecodeError as DecodeError
from google.protobuf.message import Message as Message

from .descriptors import DESCRIPTORS

# A pool of its own: other packages may define messages with the same names.
_pool = descriptor_pool.DescriptorPool()
for _file in descriptor_pb2.FileDescriptorSet.FromString(base64.b64decode(DESCRIPTORS)).file:
    _pool.AddSerializedFile(_file.SerializeToString())


def message(name: str) -> Any:
    """The class of a message, such as log.v1.Record."""
    return message_factory.GetMessageClass(_pool.FindMessageTypeByName(name))


@functools.cache
def method(path: str) -> tuple[Any, Any]:
    """The classes of a method's request and response. `path`: as in /log.v1.Log/Produce."""
    service, name = path.strip("/").split("/")
    found = _pool.FindServiceByName(service).methods_by_name[name]
    return message(found.input_type.full_name), message(found.output_type.full_name)
