"""Fuzzes the Python client's parser of HTTP/2, without sockets: with valid conversations, and with damaged ones.

    python_frames.py [--first SEED] [--seeds N]
"""

# ci:
# long: --seeds 50000

import argparse
import collections
import random
import struct
import sys

import h2.config
import h2.connection
import hpack

from distlog.transport.http2 import ProtocolError, Session
from harness import checks
from harness.checks import equal, true
from harness.links.scriptedhttp2 import (
    CONTINUATION, DATA, END_HEADERS, END_STREAM, HAS_PRIORITY, HEADERS, PADDED, PING, PRIORITY, RESPONSE, RST_STREAM, SETTINGS,
    WINDOW_UPDATE, frame, frames_in)

check = checks.Checks()
STREAMS = (1, 3, 5)
EDGES = (0, 1, 5, 0x7F, 0x80, 0xFF)


def pieces(source, data, most):
    """Divides data at random places. Some pieces are empty."""
    cuts = sorted(source.randint(0, len(data)) for _ in range(source.randrange(most)))
    return [data[start:end] for start, end in zip([0, *cuts], [*cuts, len(data)], strict=True)]


class Conversation:
    """A server's valid frames for STREAMS. `expected` has the messages, status code and status text of each."""

    def __init__(self, source):
        self.source, self.encoder = source, hpack.Encoder()
        self.frames, self.expected = [frame(SETTINGS, 0, 0)], {}
        # A small table evicts entries, so that the same bytes mean other headers later.
        self.encoder.header_table_size = source.choice([0, 70, 150, 4096])
        unfinished = [self._response(stream) for stream in STREAMS]
        while unfinished:
            response = source.choice(unfinished)
            if frames := next(response, None):
                self.frames += frames + self._noise()
            else:
                unfinished.remove(response)

    def _response(self, stream):
        source = self.source
        messages = [source.randbytes(source.choice([0, 1, 5, 40, 300])) for _ in range(source.randrange(4))]
        code, text = source.choice([(0, ""), (0, ""), (5, "one"), (5, "two"), (9, "one")])
        trailers = [("grpc-status", str(code)), ("grpc-message", text)]
        self.expected[stream] = messages, code, text
        if not messages and source.random() < 0.5:
            yield self._headers(stream, RESPONSE + trailers, END_STREAM)
            return
        yield self._headers(stream, RESPONSE, 0)
        for piece in pieces(source, b"".join(struct.pack(">BI", 0, len(each)) + each for each in messages), 5):
            yield [self._padded(DATA, 0, stream, piece)]
        yield self._headers(stream, trailers, END_STREAM)
        if source.random() < 0.2:
            yield [frame(RST_STREAM, 0, stream, bytes(4))]

    def _headers(self, stream, fields, flags):
        first, *others = pieces(self.source, self.encoder.encode(fields, huffman=self.source.random() < 0.5), 3)
        if self.source.random() < 0.3:
            flags |= HAS_PRIORITY
            first = bytes(5) + first
        return [self._padded(HEADERS, flags | (0 if others else END_HEADERS), stream, first)] + [
            frame(CONTINUATION, END_HEADERS * (number == len(others)), stream, piece) for number, piece in enumerate(others, 1)]

    def _padded(self, kind, flags, stream, payload):
        if self.source.random() < 0.6:
            return frame(kind, flags, stream, payload)
        length = self.source.choice(EDGES)
        return frame(kind, flags | PADDED, stream, bytes([length]) + payload + bytes(length))

    def _noise(self):
        source = self.source
        return source.sample([
            frame(PING, 0, 0, source.randbytes(8)), frame(PRIORITY, 0, source.choice(STREAMS), bytes(5)),
            frame(WINDOW_UPDATE, 0, source.choice((0, *STREAMS)), struct.pack(">I", source.randint(1, 1000))),
            frame(SETTINGS, 0, 0, struct.pack(">HI", source.choice([1, 3, 4, 5, 6, 99]), source.randint(1 << 14, 1 << 20))),
            frame(source.randint(0x20, 0xFF), source.randrange(256), source.randrange(8), source.randbytes(3))
        ], source.randrange(2))


def damaged(source, frames):
    """Most changes keep the frames' boundaries, or the parser would see little behind the first one."""
    frames = list(frames)
    for _ in range(source.randint(1, 3)):
        place = source.randrange(1, len(frames))
        kind, flags, stream, payload = next(frames_in(frames[place]))
        cut = source.randint(0, min(len(payload), source.choice([6, 400])))
        byte = bytes([source.choice([*EDGES, source.randrange(256)])])
        frames[place] = source.choice([
            frame(source.randrange(11), flags, stream, payload), frame(kind, flags ^ 1 << source.randrange(8), stream, payload),
            frame(kind, flags, source.randrange(8), payload), frame(kind, flags, stream, payload[:cut]),
            frame(kind, flags, stream, payload[:cut] + byte + payload[cut + 1:]),
            frame(kind, flags, stream, payload[:cut] + byte * source.choice([1, 12]) + payload[cut:]),
            frame(source.randrange(10), source.randrange(64), source.randrange(6), source.randbytes(source.randrange(13))),
            source.choice(frames)])
    data = b"".join(frames)
    cut = source.randrange(len(data))
    return data[:cut] + source.randbytes(2) + data[cut:] if source.random() < 0.1 else data


def parse(chunks):
    """Returns the outcome of each stream, the error code that has ended the connection, and what the client has sent."""
    session, code = Session("localhost"), None
    streams = [session.open(session.request_headers("/log.v1.Log/ConsumeStream", ()), lambda: None) for _ in STREAMS]
    for stream in streams:
        session.send(stream, b"request", True)
    sent = session.output()
    try:
        for chunk in chunks:
            session.receive(chunk)
    except ProtocolError as error:
        code = error.code
    outcomes = {stream.id: (list(stream.messages), stream.status and stream.status.code.value[0],
                            stream.status and stream.status.text) for stream in streams}
    return outcomes, code, sent + session.output()


def each_seed(seeds, function):
    for seed in seeds:
        try:
            function(random.Random(seed))
        except Exception as error:
            raise AssertionError(f"with --first {seed} --seeds 1: {error!r}") from error


@check
def valid_frames_give_their_messages_however_they_are_divided(seeds):
    def one(source):
        conversation = Conversation(source)
        outcomes, code, sent = parse(pieces(source, b"".join(conversation.frames), 20))
        equal((outcomes, code), (conversation.expected, None), "the outcomes")
        h2.connection.H2Connection(h2.config.H2Configuration(client_side=False)).receive_data(sent)
        pings = [each[9:] for each in conversation.frames if each[3] == PING]
        equal([payload for kind, _, _, payload in frames_in(sent[24:]) if kind == PING], pings, "the answered pings")
    each_seed(seeds[:len(seeds) // 4 + 1], one)


@check
def damaged_frames_cause_only_protocol_errors_however_they_are_divided(seeds):
    codes = collections.Counter()

    def one(source):
        data = damaged(source, Conversation(source).frames)
        whole = parse([data])
        equal(parse(pieces(source, data, 20)), whole, "the result of divided bytes")
        codes[whole[1]] += 1
    each_seed(seeds, one)
    # None, PROTOCOL_ERROR, FRAME_SIZE_ERROR and COMPRESSION_ERROR.
    true(len(seeds) < 500 or {None, 1, 6, 9} <= codes.keys(), f"the damage reaches each part of the parser: {codes}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--seeds", type=int, default=1000)
    arguments = parser.parse_args()
    checks.give_up_after(600)
    sys.exit(check.run(range(arguments.first, arguments.first + arguments.seeds)))
