"""Requests that are as costly to parse as their size allows, for each method, field and header, and a client that sends them."""

import time

from harness.checks import equal
from harness.clients import shapes
from harness.clients.rawgrpc import message
from harness.security.attack import CONSUME_STREAM, GET_SERVERS, PRODUCE, PRODUCE_STREAM, RST_STREAM, frame, u32

# These calls end when the client resets them.
FOLLOWING = (CONSUME_STREAM, "/log.v1.Cluster/WatchServers", "/grpc.health.v1.Health/Watch")
# Methods that write come last. Otherwise those that read would return all the records each time.
PATHS = sorted(shapes.METHODS, key=lambda path: path in (PRODUCE, PRODUCE_STREAM))
HEADERS = ("content-type", "grpc-encoding", "grpc-timeout", "user-agent", "x-other", "x-other-bin", "authorization", ":path")
AT_ONCE = 4


class Caller:
    """Makes calls with any bytes as messages, on one connection. `replies` are those of the latest calls."""

    def __init__(self, target):
        # The windows are larger than any response.
        self.connection = target.connect(window=1 << 30, gives_back=False, timeout=60)
        self.connection.update_window(0, 1 << 30)
        self.server = target.server
        self.replies = []

    def call(self, path, messages, more=(), **headers):
        """Makes a call for each message, all at the same time. Returns the CPU time that they took, in seconds."""
        before = self.server.cpu_seconds()
        streams = []
        for octets in messages:
            streams.append(self.connection.open(path, *more, **headers))
            self.connection.data(streams[-1], message(octets), end=True)  # fits into the initial window of a stream
        if path in FOLLOWING:
            self.connection.settle()
            self.connection.write(b"".join(frame(RST_STREAM, 0, stream, u32(8)) for stream in streams))
            self.replies = []
        else:
            self.replies = [self.connection.reply(stream) for stream in streams]
        return self.server.cpu_seconds() - before

    def call_with_header(self, name, text, size):
        """Like `call`, eight times with a header that repeats `text` up to `size` bytes."""
        value = text * (size // len(text.encode()))
        if name == ":path":
            return self.call(value, [b""] * 8)
        if name == "content-type":
            return self.call(GET_SERVERS, [b""] * 8, content_type=value)
        return self.call(GET_SERVERS, [b""] * 8, [(name, value)])


def long_texts(method):
    """Each case is a name, and a function that returns a message of a given size."""
    return [(f"{shapes.name(path)}, {kind}", lambda size, path=path, text=text: shapes.filled(path, text, size))
            for path in shapes.paths(method.input_type) if path[-1].type == path[-1].TYPE_STRING
            for kind, text in shapes.TEXTS.items()]


def repeated_fields(method):
    """Like `long_texts`. In the common encoding, and in one that is longer than necessary."""
    return [(f"{shapes.name(path)}, {path[level].name} repeated{', padded' * padded}",
             lambda size, path=path, level=level, padded=padded: shapes.repeated(path, level, size, padded))
            for path in shapes.paths(method.input_type) for level in range(len(path)) for padded in (False, True)]


def produce_requests(size):
    """By the name of their kind."""
    fields = {field.name: field for field in shapes.METHODS[PRODUCE].input_type.fields}
    record = fields["record"]
    header = record.message_type.fields_by_name["headers"]
    name = header.message_type.fields_by_name["name"]
    return {
        "empty headers": shapes.repeated((record, header), 1, size), "padded": shapes.repeated((record, header), 1, size, True),
        "names": shapes.repeated((record, header, name), 1, size, True), "records": shapes.repeated((record,), 0, size),
        "merged": shapes.repeated((record, header), 0, size), "batch": shapes.repeated((fields["records"],), 0, size, True)}


def produce_together(target, octets):
    """Sends seven requests whose last bytes arrive at the same time, and then another client's call, which has to succeed.
    Returns the statuses of the seven, and the seconds that the other client has waited."""
    body = message(octets)
    writers = [target.connect(timeout=60) for _ in range(7)]
    with target.connect(timeout=60) as other:
        equal(other.reply(other.start(GET_SERVERS, b"")).status, 0, "another client's status before")
        calls = [(writer, writer.open(PRODUCE)) for writer in writers]
        for writer, stream in calls:
            writer.data_in_windows(stream, body[:-1], end=False)
            writer.settle()
        for writer, stream in calls:
            writer.data(stream, body[-1:], end=True)
        begun = time.monotonic()
        equal(other.reply(other.start(GET_SERVERS, b"")).status, 0, "another client's status")
        waited = time.monotonic() - begun
    statuses = {writer.reply(stream).status for writer, stream in calls}
    for writer in writers:
        writer.close()
    return statuses, waited
