"""Changes a stopped server's folder, as a crash or an earlier version would."""

import struct

from harness.storage import crc32c, datafolder
from harness.storage.packfiles import files


def drop_oldest_segment(node):
    """Moves the start in the file `meta` without an entry, as version 1.0 did on a full disk."""
    start = sorted(files(node, "*.store"))[1].read_bytes()[40:56]  # first offset and index
    path = files(node, "meta")[0]
    meta = bytearray(path.read_bytes())
    for slot in 0, 4096:
        meta[slot + 40:slot + 56] = start
        struct.pack_into("<I", meta, slot + 4, crc32c.of(bytes(meta[slot + 8:slot + 120])))
    path.write_bytes(meta)


def tear(node):
    """Writes half a frame after the last one, as a power cut during a write leaves it."""
    segment = datafolder.own_segments(node.data)[-1]
    at, _, _, body = segment.frames()[-1]
    octets = bytearray(segment.store.read_bytes())
    end = at + datafolder.FRAME_HEADER + body
    octets[end:end + 300] = octets[at:at + 40] + b"\x01" * 260
    segment.store.write_bytes(octets)
