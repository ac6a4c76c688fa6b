"""Writes vectors.txt: requests, responses, batches and compressed data as kafka-python encodes them.

Each line has a kind, a name, a version and bytes in base64. A message's fields follow. A field's value depends on its name.
"""

import base64
import pathlib
import sys
import uuid
import zlib

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "Python"))

import zstandard
from kafka import codec
from kafka.protocol import admin, consumer, metadata, producer, sasl

import rawkafka
from rawkafka import Record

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


def vectors():
    for api, newest in rawkafka.NEWEST.items():
        for version in range(newest + 1):
            leaves = []
            request = sample(kind_of(f"{api}Request"), version, leaves)
            request.with_header(7, "tests")
            yield "request", api, version, request.encode(header=True), *leaves
            leaves = []
            yield "response", api, version, sample(kind_of(f"{api}Response"), version, leaves).encode(), *leaves
    records = [Record(b"v" * 300, b"k", [("é", b"1"), ("é", None), ("", b"")], 1_700_000_000_000),
               Record(None, b"", timestamp=1_700_000_000_900), Record(b"", None, timestamp=5)]
    yield "fetched", "none", 2, rawkafka.batch(*records)
    for name in rawkafka.CODECS:
        yield "batch", name, 2, rawkafka.batch(*records, codec=name, producer_id=9, epoch=2, sequence=40)
    text = b"0123456789" * 7000
    stream = zstandard.ZstdCompressor(compression_params=zstandard.ZstdCompressionParameters(window_log=30)).compressobj()
    yield "compressed", "gzip", 0, codec.gzip_encode(text)
    yield "compressed", "snappy", 0, codec.snappy_encode(text)
    yield "compressed", "snappy", 1, codec.snappy_encode(text, xerial_compatible=False)
    yield "compressed", "lz4", 0, codec.lz4_encode(text)
    yield "compressed", "zstd", 0, codec.zstd_encode(text)
    yield "compressed", "zstd", 1, stream.compress(text) + stream.flush()


if __name__ == "__main__":
    with pathlib.Path(__file__).with_name("vectors.txt").open("w", encoding="utf-8") as file:
        for kind, name, version, data, *fields in vectors():
            print(kind, name, version, base64.b64encode(data).decode(), *fields, file=file)
