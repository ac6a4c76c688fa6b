"""No request blocks an event loop. Twice the input costs at most 2.5 times the CPU time, for each method, field and kind of
input, and other clients are served meanwhile. Only a benchmark judges the costs. A test sends each input once, and expects an answer.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: s13_costs.py [--strict] [NAME...]
"""

# long:
# bench:

import sys
import time

from harness import checks
from harness.checks import equal, true
from harness.clients import shapes
from harness.clients.rawgrpc import message
from harness.security import attack
from harness.security.attack import CONSUME_STREAM, GET_SERVERS, MIB, PRODUCE, PRODUCE_STREAM, RST_STREAM, frame, u32

# These calls end when the client resets them.
FOLLOWING = (CONSUME_STREAM, "/log.v1.Cluster/WatchServers", "/grpc.health.v1.Health/Watch")
SIZE = checks.scaled(7_000, 28_000)  # bytes; most methods accept 64 KiB
AT_ONCE = 4
CHEAP, NOISE = 0.1, 0.03  # seconds of CPU time; the server has other work, too
HEADERS = ("content-type", "grpc-encoding", "grpc-timeout", "user-agent", "x-other", "x-other-bin", "authorization", ":path")
check = checks.Checks()


class Caller:
    """Makes calls with any bytes as messages, on one connection."""

    def __init__(self, target):
        # The windows are larger than any response.
        self.connection, self.server = target.connect(window=1 << 30, gives_back=False, timeout=60), target.server
        self.connection.update_window(0, 1 << 30)

    def call(self, path, messages, more=(), **headers):
        """Makes a call for each message, all at the same time. Returns the CPU time that they took, in seconds."""
        before, streams = self.server.cpu_seconds(), []
        for octets in messages:
            streams.append(self.connection.open(path, *more, **headers))
            self.connection.data(streams[-1], message(octets), end=True)  # fits into the initial window of a stream
        if path in FOLLOWING:
            self.connection.settle()
            self.connection.write(b"".join(frame(RST_STREAM, 0, stream, u32(8)) for stream in streams))
        else:
            for stream in streams:
                self.connection.reply(stream)
        return self.server.cpu_seconds() - before


def grows_faster(measure):
    """Calls `measure` for an input and for its double. Returns both results as text if the cost grows too much, even in the
    best of three attempts."""
    if not checks.STRICT:
        measure(2)
        return None
    for _ in range(3):
        once, twice = measure(1), measure(2)
        if twice <= 2.5 * once + NOISE:
            return None
    return f"{once * 1000:.0f} ms, and {twice * 1000:.0f} ms for the double"


def costly(caller, path, cases):
    """The cases that must be measured alone. Most are so cheap that a group of them costs next to nothing."""
    if caller.call(path, [make(2 * SIZE) for _, make in cases]) <= CHEAP or not checks.STRICT:
        return []
    if len(cases) == 1:
        return cases
    middle = len(cases) // 2
    return costly(caller, path, cases[:middle]) + costly(caller, path, cases[middle:])


def check_costs(target, cases):
    """Each case is a name, and a function that returns a message of a given size."""
    wrong, count, alone = [], 0, 0
    # Methods that write come last. Otherwise those that read would return all the records each time.
    for path in sorted(shapes.METHODS, key=lambda path: path in (PRODUCE, PRODUCE_STREAM)):
        caller, all_cases = Caller(target), cases(shapes.METHODS[path])
        count += len(all_cases)
        for start in range(0, len(all_cases), AT_ONCE):
            for name, make in costly(caller, path, all_cases[start:start + AT_ONCE]):
                alone += 1
                found = grows_faster(lambda factor: caller.call(path, [make(factor * SIZE)]))
                if found:
                    wrong.append(f"{path} {name}: {found}")
        caller.connection.close()
    attack.figure(f"{count} cases, {alone} measured alone")
    true(not wrong, f"{len(wrong)} of {count}: {'; '.join(wrong[:8])}")
    target.fresh_call()


@check
def the_cost_of_text_fields_grows_at_most_linearly(target):
    check_costs(target, lambda method: [
        (f"{shapes.name(path)}, {kind}", lambda size, path=path, text=text: shapes.filled(path, text, size))
        for path in shapes.paths(method.input_type) if path[-1].type == path[-1].TYPE_STRING
        for kind, text in shapes.TEXTS.items()])


@check
def the_cost_of_repeated_fields_grows_at_most_linearly(target):
    """In the common encoding, and in one that is longer than necessary."""
    check_costs(target, lambda method: [
        (f"{shapes.name(path)}, {path[level].name} repeated{', padded' * padded}",
         lambda size, path=path, level=level, padded=padded: shapes.repeated(path, level, size, padded))
        for path in shapes.paths(method.input_type) for level in range(len(path)) for padded in (False, True)])


@check
def the_cost_of_header_values_grows_at_most_linearly(target):
    wrong = []
    for name in HEADERS:
        caller = Caller(target)
        for kind, text in shapes.TEXTS.items():
            def measure(factor):
                value = text * (factor * 7000 // len(text.encode()))
                if name == ":path":
                    return caller.call(value, [b""] * 8)
                if name == "content-type":
                    return caller.call(GET_SERVERS, [b""] * 8, content_type=value)
                return caller.call(GET_SERVERS, [b""] * 8, [(name, value)])
            found = grows_faster(measure)
            if found:
                wrong.append(f"{name}, {kind}: {found}")
        caller.connection.close()
    true(not wrong, "; ".join(wrong[:8]))
    target.fresh_call()


@check
def other_clients_are_served_while_large_requests_are_parsed(target):
    """Seven requests of each kind, whose last bytes arrive at the same time. With `--strict` or `--long` they
    have the maximum size."""
    fields = {field.name: field for field in shapes.METHODS[PRODUCE].input_type.fields}
    record, header = fields["record"], fields["record"].message_type.fields_by_name["headers"]
    name = header.message_type.fields_by_name["name"]
    size = 4 * MIB - 100 if attack.STRICT or attack.LONG else MIB // 16
    kinds = {
        "empty headers": shapes.repeated((record, header), 1, size), "padded": shapes.repeated((record, header), 1, size, True),
        "names": shapes.repeated((record, header, name), 1, size, True), "records": shapes.repeated((record,), 0, size),
        "merged": shapes.repeated((record, header), 0, size), "batch": shapes.repeated((fields["records"],), 0, size, True)}
    slowest = {}
    for kind, octets in kinds.items():
        body = message(octets)
        writers = [target.connect(timeout=60) for _ in range(7)]
        with target.connect(timeout=60) as other:
            equal(other.reply(other.start(GET_SERVERS, b"")).status, 0)
            streams = [writer.open(PRODUCE) for writer in writers]
            for writer, stream in zip(writers, streams):
                writer.data_in_windows(stream, body[:-1], end=False)
                writer.settle()
            for writer, stream in zip(writers, streams):
                writer.data(stream, body[-1:], end=True)
            begun = time.monotonic()
            equal(other.reply(other.start(GET_SERVERS, b"")).status, 0)
            slowest[kind] = time.monotonic() - begun
        for writer, stream in zip(writers, streams):
            writer.reply(stream)
            writer.close()
    attack.figure(", ".join(f"{kind} {took * 1000:.0f} ms" for kind, took in slowest.items()))
    checks.in_time(max(slowest.values()), attack.FRESH_CALL_WITHIN, "another client's call")
    target.fresh_call()


if __name__ == "__main__":
    sys.exit(attack.run(check, seconds=280))
