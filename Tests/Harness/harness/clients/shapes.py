"""Requests generated from the protobuf descriptors: each field of each method, at its limits or repeated many times."""

from google.protobuf import message_factory
from grpc_reflection.v1alpha import reflection_pb2

from harness.clients.stubs import health_pb2, log_pb2

METHODS = {
    f"/{service.full_name}/{method.name}": method
    for module in (log_pb2, health_pb2, reflection_pb2)
    for service in module.DESCRIPTOR.services_by_name.values() for method in service.methods}

# Texts that are expensive if code compares, searches or splits them by characters instead of bytes.
TEXTS = {
    "letters": "a", "spaces": " \t", "commas": ",", "disordered marks": "\u0301\u0316", "syllables": "\u1100\u1161\u11a8",
    "flags": "\U0001F1E9"}


def new_request(path):
    return message_factory.GetMessageClass(METHODS[path].input_type)()


def paths(message, above=()):
    """The path to each field of a message, including those of nested messages."""
    for field in message.fields:
        yield (*above, field)
        if field.message_type:
            yield from paths(field.message_type, (*above, field))


def name(path):
    return ".".join(field.name for field in path)


# Bytes

def varint(value, padded=False):
    """Encodes a varint. If `padded`, it is one byte longer than necessary."""
    octets = bytearray()
    while value > 127:
        octets.append(value & 127 | 128)
        value >>= 7
    return bytes(octets) + (bytes([value | 128, 0]) if padded else bytes([value]))


def field_bytes(field, content, padded=False):
    """A length-delimited field with this content."""
    return varint(field.number << 3 | 2) + varint(len(content), padded) + content


def smallest(field, padded=False):
    """The shortest encoding of a field that is present."""
    kind = {field.TYPE_FIXED64: 1, field.TYPE_SFIXED64: 1, field.TYPE_DOUBLE: 1, field.TYPE_FIXED32: 5, field.TYPE_SFIXED32: 5,
            field.TYPE_FLOAT: 5, field.TYPE_STRING: 2, field.TYPE_BYTES: 2, field.TYPE_MESSAGE: 2}.get(field.type, 0)
    return varint(field.number << 3 | kind) + {1: bytes(8), 5: bytes(4)}.get(kind, varint(0, padded))


def repeated(path, level, size, padded=False):
    """A message of about `size` bytes. The field at `level` of the path is repeated, the others occur once."""
    octets = smallest(path[-1], padded)
    for place in range(len(path) - 2, -1, -1):
        if place + 1 == level:
            octets *= max(1, size // len(octets))
        octets = field_bytes(path[place], octets, padded)
    return octets * max(1, size // len(octets)) if level == 0 else octets


def filled(path, text, size):
    """A message in which the string at the end of the path consists of `text`, repeated up to `size` bytes."""
    octets = (text * (size // len(text.encode()))).encode()
    for field in reversed(path):
        octets = field_bytes(field, octets)
    return octets
