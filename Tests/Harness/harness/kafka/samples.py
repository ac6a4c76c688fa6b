"""Kafka messages with a value in each field."""

import uuid
import zlib

from kafka.protocol import admin, consumer, metadata, producer, sasl

# The server's names for fields of AddPartitionsToTxn and CreateAcls.
SHORTER = {"partition_error_code": "error_code", "resource_pattern_type": "pattern_type",
           **{f"v3_and_below_{name}": name for name in ("transactional_id", "producer_id", "producer_epoch")}}


def kind_of(name):
    return next(getattr(module, name) for module in (admin, consumer, metadata, producer, sasl) if hasattr(module, name))


def scalar(name, kind):
    number = 3 if name == "error_code" else zlib.crc32(name.encode()) % 120 + 4
    if kind.startswith("[]"):
        return [scalar(name, kind[2:])]
    return {"string": f"é{number}", "bytes": bytes([number]), "records": bytes([number]), "bitfield": {number % 8},
            "uuid": uuid.UUID(int=number),
            "bool": name in ("include_topic_authorized_operations", "include_authorized_operations", "include_synonyms",
                             "validate_only", "read_only", "is_internal")}.get(kind, number)


def sample(kind, version, leaves):
    """A message with one element in each array. Adds `name=value` to `leaves` for each field."""
    values = {}
    for name, field in kind.fields.items():
        if not field.for_version_q(version) or field.tag is not None:
            continue
        if field.is_struct_array():
            values[name] = [sample(field.data_class, version, leaves)]
        elif field.is_struct():
            values[name] = sample(field.data_class, version, leaves)
        else:
            values[name] = value = scalar(name, field.type_str)
            value = value[0] if isinstance(value, list | bytes) else 1 << min(value) if isinstance(value, set) else value
            leaves.append(f"{SHORTER.get(name, name).replace('_', '')}={getattr(value, 'int', value)}".lower())
    return kind(version=version, **values)
