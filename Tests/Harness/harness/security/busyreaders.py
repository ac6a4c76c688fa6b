"""Readers that never rest, and the time that a write takes beside them."""

import multiprocessing
import statistics
import struct
import sys
import time

from harness import checks
from harness.checks import equal
from harness.clients.stubs import log_pb2
from harness.security import attack
from harness.security.attack import DATA, END_STREAM, PRODUCE, WINDOW_UPDATE, frame, u32

READERS, PRODUCED = 20, 500 if attack.LONG else 200
EVERYTHING = (1 << 31) - 1  # the largest window
AT_ONCE = 8  # concurrent calls of a reader


def read_without_end(target, path, request, size, octets):
    """Makes calls that return `size` bytes each, as fast as possible. Counts the bytes in `octets`, for another process."""
    try:
        peer = target.peer(settings=struct.pack(">HI", 4, EVERYTHING), timeout=60)
        peer.socket.settimeout(60)
        peer.send(frame(WINDOW_UPDATE, 0, 0, u32(EVERYTHING - 65535)))
        buffer, stream = bytearray(1 << 18), 1
        while True:
            peer.send(b"".join(peer.open(stream + 2 * n, path) + frame(DATA, END_STREAM, stream + 2 * n, b"\0" + u32(
                len(request)) + request) for n in range(AT_ONCE)))
            stream += 2 * AT_ONCE
            end = octets.value + AT_ONCE * size
            while octets.value < end:
                count = peer.socket.recv_into(buffer)
                if count == 0:
                    return  # the server has closed the connection
                octets.value += count
    except OSError as error:
        print(f"  a reader: {error}", file=sys.stderr)


class Readers:
    """READERS connections, each in its own process."""

    def __init__(self, target, path, size, **fields):
        request = log_pb2.ConsumeRequest(offset=0, max_records=10_000, **fields).SerializeToString()
        self.octets = [multiprocessing.Value("q", 0, lock=False) for _ in range(READERS)]
        self.processes = [multiprocessing.Process(
            target=read_without_end, args=(target, path, request, size, octets), daemon=True) for octets in self.octets]

    def __enter__(self):
        for process in self.processes:
            process.start()
        checks.within(30, lambda: all(octets.value for octets in self.octets), "all readers have received data")
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
            process.join()

    def total(self):
        return sum(octets.value for octets in self.octets)


def produce_times(target):
    record = log_pb2.ProduceRequest(record=log_pb2.Record(value=b"a record")).SerializeToString()
    times = []
    with target.connect(timeout=60) as connection:
        for _ in range(PRODUCED):
            begun = time.monotonic()
            equal(connection.reply(connection.start(PRODUCE, record)).status, 0, "status")
            times.append((time.monotonic() - begun) * 1000)
    return statistics.median(times), max(times)
