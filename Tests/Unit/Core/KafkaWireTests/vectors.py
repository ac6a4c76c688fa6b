"""Writes vectors.txt: requests, responses, batches and compressed data as kafka-python encodes them.

Each line has a kind, a name, a version and bytes in base64. A message's fields follow. A field's value depends on its name.
"""

import base64
import pathlib

import zstandard
from kafka import codec

from harness.kafka import rawkafka
from harness.kafka.rawkafka import Record
from harness.kafka.samples import kind_of, sample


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
