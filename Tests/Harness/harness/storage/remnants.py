"""Searches files and objects for bytes, also within whatever is compressed in them. It knows none of distlog's formats."""

import contextlib
import re
import zlib

import lz4.frame
import zstandard

DECODERS = {
    b"\x28\xb5\x2f\xfd": lambda: zstandard.ZstdDecompressor().decompressobj(),
    b"\x1f\x8b\x08": lambda: zlib.decompressobj(wbits=31),
    b"\x04\x22\x4d\x18": lz4.frame.LZ4FrameDecompressor,
}
START = re.compile(b"|".join(map(re.escape, DECODERS)))


def layers(data):
    """Yields the bytes, and then those of each compressed stream that begins anywhere in them."""
    yield data
    view = memoryview(data)
    for match in START.finditer(data):
        decoder, inner = DECODERS[match[0]](), []
        # Random bytes can look like such a start.
        with contextlib.suppress(zstandard.ZstdError, zlib.error, RuntimeError):
            for place in range(match.start(), len(data), 4096):
                inner.append(decoder.decompress(view[place:place + 4096]))
                if decoder.eof:
                    break
        yield from layers(b"".join(inner))


def find(words, data):
    return {word for layer in layers(data) for word in words if word in layer}


def in_folder(words, folder):
    """The words in each file below a folder. If a server replaces a file meanwhile, the search begins again."""
    while True:
        with contextlib.suppress(FileNotFoundError):
            paths = sorted(path for path in folder.rglob("*") if not path.is_dir())
            found = {str(path): find(words, path.read_bytes()) for path in paths}
            if paths == sorted(path for path in folder.rglob("*") if not path.is_dir()):
                return {name: some for name, some in found.items() if some}


def in_bucket(words, bucket):
    """The words in each object."""
    found = {name: find(words, bucket.get(name, missing_ok=True)) for name in bucket.list()}
    return {name: some for name, some in found.items() if some}


def words_in(found):
    return set().union(*found.values())
