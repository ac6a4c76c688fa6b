"""Thousands of calls that end, continue or start at the same moment: the leader stays leader, and other clients hardly wait.
A test checks the statuses, the leader and its term. Only a benchmark judges the waits.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: s18_bursts.py [--strict] [NAME...]
"""

# bench:

import sys

from harness import checks, testclock
from harness.checks import equal
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2
from harness.security import attack
from harness.security.attack import CONSUME, CONSUME_STREAM, END_HEADERS, GET_SERVERS, HEADERS, PRODUCE, frame
from harness.security.bursts import AT_ONCE, CONNECTIONS, check_others_during, headers, message, opened

INIT_PRODUCER = "/log.v1.Producers/InitProducer"
check = checks.Checks()


@check
def calls_that_end_at_the_same_deadline_do_not_block_others(target):
    def burst(victim):
        due = testclock.now() + CONNECTIONS / 13
        victim.kept = []
        for _ in range(CONNECTIONS):
            left = max(1, int((due - testclock.now()) * 1000))
            victim.kept += opened(victim, 1, headers(GET_SERVERS, ("grpc-timeout", f"{left}m")))
        return max(due, testclock.now()) + 2, None
    check_others_during(target, burst)


@check
def waking_thousands_of_readers_does_not_block_others(target):
    request = log_pb2.ConsumeRequest(start=log_pb2.START_NEXT).SerializeToString()

    def burst(victim):
        victim.kept = opened(victim, CONNECTIONS // 2, headers(CONSUME_STREAM), request)
        for peer in victim.kept:
            peer.settle(60)

        def trigger():
            one = log_pb2.ProduceRequest(record=log_pb2.Record(value=b"one")).SerializeToString()
            with victim.connect(timeout=60) as connection:
                equal(connection.reply(connection.start(PRODUCE, one), 60).status, 0, "status")
        return testclock.now() + 3, trigger
    check_others_during(target, burst)


@check
def thousands_of_timers_do_not_block_others(target):
    """Heartbeats that take all of the event loop's time, and waits that are cancelled together."""
    def burst(victim):
        victim.kept = opened(victim, 100, headers(CONSUME_STREAM), log_pb2.ConsumeRequest(start=log_pb2.START_NEXT, heartbeat_ms=250).SerializeToString())
        waiting = opened(victim, 30, headers(CONSUME), log_pb2.ConsumeRequest(start=log_pb2.START_NEXT, wait_ms=300_000).SerializeToString())
        for peer in waiting:
            peer.settle(60)
        return testclock.now() + 3, lambda: [peer.socket.close() for peer in reversed(waiting)]
    check_others_during(target, burst)


@check
def readers_at_far_offsets_do_not_slow_down_writes(target):
    server = target.workspace.server(data="far").start()
    victim = attack.Target(server, target.workspace)
    Client(server).create("far")
    one = log_pb2.ProduceRequest(log="far", record=log_pb2.Record(value=b"one")).SerializeToString()

    def cost():
        with victim.connect(timeout=60) as connection:
            begun = server.cpu_seconds()
            for _ in range(100):
                equal(connection.reply(connection.start(PRODUCE, one), 60).status, 0, "status")
            return server.cpu_seconds() - begun
    alone, peers = cost(), [victim.peer() for _ in range(80)]
    for number, peer in enumerate(peers):
        # Only the first hundred get a record.
        offsets = (100 + number * AT_ONCE + place for place in range(AT_ONCE))
        peer.send(b"".join(frame(HEADERS, END_HEADERS, stream, headers(CONSUME_STREAM)) + message(
            stream, log_pb2.ConsumeRequest(log="far", offset=offset, stop=log_pb2.STOP_OFFSET, stop_offset=offset + 1).SerializeToString())
            for stream, offset in zip(range(1, 2 * AT_ONCE, 2), offsets)))
        peer.settle(60)
    beside = cost()
    checks.in_time(beside, 4 * alone, "the work for writes beside the readers")
    server.kill()


@check
def producers_that_start_at_a_follower_do_not_block_others(target):
    check_others_during(target, lambda victim: start_producers(victim, 8), at_follower=True)


@check
def producers_that_start_at_the_same_time_do_not_block_others(target):
    check_others_during(target, lambda victim: start_producers(victim, CONNECTIONS))


def start_producers(victim, connections):
    peers = victim.kept = opened(victim, connections, headers(INIT_PRODUCER))
    rest = b"".join(message(stream, b"") for stream in range(1, 2 * AT_ONCE, 2))

    def trigger():
        for peer in peers:
            peer.send(rest)
    return testclock.now() + 4, trigger


if __name__ == "__main__":
    sys.exit(attack.run(check, seconds=400))
