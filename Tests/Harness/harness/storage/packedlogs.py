"""Logs whose segments become packs, and damage to those."""

import random
import re

import zstandard

from harness import clusters
from harness.clients.logclient import Client
from harness.storage.packfiles import await_cleaning, files

FLAGS = ["--storage-segment-bytes", "1MiB", *clusters.CALM]
MIB = 1 << 20


def stored_bytes(server):
    """Size of packs and closed segments. The open one has reserved space."""
    try:
        return sum(path.stat().st_size for path in files(server, "*.store")[:-1] + files(server, "*.pack"))
    except FileNotFoundError:
        return stored_bytes(server)


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def noise(size, seed=0):
    """Bytes that keep their size in a pack."""
    return random.Random(seed).randbytes(size)


def is_converted(server):
    """Whether all closed segments are packs of format 2."""
    try:
        heads = [path.read_bytes()[:9] for path in files(server, "*.pack")]
    except FileNotFoundError:
        return False
    return len(files(server, "*.store")) == 1 and {(head[:4], head[8]) for head in heads} == {(b"DLPK", 2)}


def spoil(path, text, count=None):
    """Writes SPOILED over `text`, or into the compressed blocks that have it."""
    data = bytearray(path.read_bytes())
    places = [found.start() for found in re.finditer(re.escape(zstandard.FRAME_HEADER), data)
              if text in zstandard.ZstdDecompressor().decompressobj().decompress(data[found.start():])]
    for place in (places or [found.start() for found in re.finditer(text, data)])[:count]:
        data[place:place + 7] = b"SPOILED"
    path.write_bytes(data)


def alone(workspace, *names, wrapper=()):
    """A cluster of one server, with these logs and a busy one."""
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1, flags=FLAGS)
    cluster.nodes[0].wrapper += wrapper
    client = Client(cluster.start().leader(60))
    for name in names:
        client.create(name)
    client.create("busy", retention_records=1)
    return cluster, cluster.nodes[0], client


def fill_and_pack(node):
    for _ in range(20):
        Client(node).produce("busy", bytes(MIB // 4))
    await_cleaning([node])
