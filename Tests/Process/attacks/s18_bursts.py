"""Thousands of calls that end, continue or start at the same moment: the leader stays leader, and other clients hardly wait.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: s18_bursts.py [--strict] [NAME...]
"""

# bench:

import pathlib
import ssl
import sys
import time

from harness import checks, clusters, testclock
from harness.checks import equal, true
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2
from harness.security import attack, tokenserver
from harness.security.attack import (
    CONSUME, CONSUME_STREAM, DATA, END_HEADERS, END_STREAM, GET_SERVERS, HEADERS, MIB, PRODUCE, frame, u32,
)

INIT_PRODUCER = "/log.v1.Producers/InitProducer"
COMMIT, LIST_CURSORS = "/log.v1.Cursors/CommitCursor", "/log.v1.Cursors/ListCursors"
AT_ONCE = 250  # streams of a connection
CONNECTIONS = 130 if attack.STRICT else 40
SLOWEST = 0.2  # seconds that another client may wait in a benchmark; a longer stall can cause an election
MOST_WORK = 5.0  # CPU seconds that the leader may spend before that client has its turn
check = checks.Checks()


def headers(path, *more):
    """A request's header block with literal fields, which is the same for each stream."""
    fields = [(":method", "POST"), (":scheme", "https"), (":path", path), (":authority", "localhost"), ("te", "trailers"),
              ("content-type", "application/grpc"), *more]
    return b"".join(b"\0" + bytes([len(name)]) + name.encode() + bytes([len(value)]) + value.encode() for name, value in fields)


def message(stream, octets):
    return frame(DATA, END_STREAM, stream, b"\0" + u32(len(octets)) + octets)


def opened(target, connections, block, octets=None):
    """Connections with the maximum number of calls. Each call has sent its headers, and its request
    unless `octets` is None."""
    peers = []
    for _ in range(connections):
        peer = target.peer()
        parts = [frame(HEADERS, END_HEADERS, stream, block) + (b"" if octets is None else message(stream, octets))
                 for stream in range(1, 2 * AT_ONCE, 2)]
        peer.send(b"".join(parts))
        peers.append(peer)
    return peers


def check_others_during(target, burst, at_follower=False):
    """Runs `burst` against the leader of three servers, or a follower. It prepares the calls, and returns a function that
    triggers them. Meanwhile another client makes calls to the leader all the time."""
    if not hasattr(target, "cluster"):
        target.cluster = clusters.Cluster(target.workspace)
        target.cluster.start() if attack.STRICT else target.cluster.start_without_timeouts()
    cluster = target.cluster
    leader = cluster.leader()
    term = clusters.servers_of(leader).term
    follower = next(node for node in cluster.nodes if node is not leader)
    victim = attack.Target(follower if at_follower else leader, target.workspace)
    # Before the other client connects: it would answer no PING meanwhile, and the server closes it after 80 s.
    end, trigger = burst(victim)
    with attack.Connection(leader.address, target.workspace.certificate("nobody"), timeout=60) as other:
        if trigger:
            trigger()
        slowest = 0
        while not slowest or testclock.now() < end:
            begun, used = testclock.now(), leader.cpu_seconds()
            equal(other.reply(other.start(GET_SERVERS, b""), 60).status, 0, "status")
            slowest = max(slowest, testclock.now() - begun)
            checks.in_time(leader.cpu_seconds() - used, MOST_WORK, "the work before another client had its turn")
            time.sleep(0.005)
    attack.figure(f"{CONNECTIONS * AT_ONCE} calls at once: another client waited {slowest * 1000:.0f} ms at most")
    checks.in_time(slowest, SLOWEST, "another client's call")
    found = cluster.leader()
    equal((found.id, clusters.servers_of(found).term), (leader.id, term), "leader and term")
    for peer in victim.kept:
        peer.socket.close()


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
def a_client_has_a_limit_of_open_calls(target):
    server = target.workspace.server(data="open-calls").start()
    victim = attack.Target(server, target.workspace)
    peers = opened(victim, 32_768 // AT_ONCE + 1, headers(GET_SERVERS))
    for peer in peers:
        peer.settle(60)

    def status(name):
        with attack.Connection(server.address, target.workspace.certificate(name), timeout=60) as connection:
            return connection.reply(connection.start(GET_SERVERS, b""), 60).status
    equal((status("root"), status("nobody")), (8, 0), "statuses of that client and of another one")
    peers[0].socket.close()
    checks.within(5, lambda: status("root") == 0, "calls that have ended make room")
    server.kill()


@check
def anonymous_calls_leave_room_for_tokens_at_their_address(target):
    server = tokenserver.start(target, "anonymous", b"p, token:root, *, produce\n")
    victim, tls = attack.Target(server, target.workspace), ssl.create_default_context(cafile=target.root.ca)
    tls.set_alpn_protocols(["h2"])
    victim.context = tls
    peers = opened(victim, 4_096 // AT_ONCE + 1, headers("/grpc.health.v1.Health/Watch"), b"")
    for peer in peers:
        peer.settle(60)
    with victim.connect(timeout=60) as connection:
        equal(connection.reply(connection.start("/grpc.health.v1.Health/Check", b""), 60).status, 8, "status of another anonymous call")
        one = log_pb2.ProduceRequest(record=log_pb2.Record(value=b"one")).SerializeToString()
        equal(connection.reply(connection.start(PRODUCE, one, True, ("authorization", "Bearer " + tokenserver.token())), 60).status, 0, "status")
    server.kill()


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


def largest_commit(number):
    return log_pb2.CommitCursorRequest(name=f"{number:0128}", metadata="m" * 256).SerializeToString()


@check
def lists_of_cursors_that_nobody_reads_stay_within_the_memory_limit(target):
    server = target.workspace.server("--limits-memory-bytes", "64MiB", data="lists").start()
    victim = attack.Target(server, target.workspace)
    with victim.connect(timeout=60) as connection:
        for stream in [connection.start(COMMIT, largest_commit(number)) for number in range(100)]:
            equal(connection.reply(stream, 60).status, 0, "status")
        before = server.resident_bytes()
        peers = opened(victim, 20, headers(LIST_CURSORS), b"")
        connection.reply(connection.start(LIST_CURSORS, b""), 120)  # the last in the queue
    peak = 1024 * int(pathlib.Path(f"/proc/{server.pid}/status").read_text().partition("VmHWM:")[2].split()[0])
    attack.figure(f"{len(peers) * AT_ONCE} lists of 41 KB: {(peak - before) / MIB:+.0f} MiB at most")
    true(peak - before < 96 * MIB, f"the server grew by {(peak - before) / MIB:.0f} MiB")
    server.kill()


@check
def changes_at_a_follower_are_limited_as_at_the_leader(target):
    def burst(victim):
        peers = victim.kept = opened(victim, 8, headers(COMMIT), largest_commit(0))

        def is_refused(peer):
            peer.drain(0.01)
            return any("are queued" in answer.get("grpc-message", "") for answer in peer.answers.values())
        checks.within(5, lambda: any(map(is_refused, peers)), "changes are refused")
        return testclock.now() + 0.2, None
    check_others_during(target, burst, at_follower=True)


@check
def ended_reads_release_their_memory(target):
    """They wait behind other reads, which scan the whole log. Each has a request of 15 KB."""
    server = target.workspace.server(data="ended-reads").start()
    other = attack.Target(server, target.workspace)
    batch = log_pb2.ProduceRequest(records=[log_pb2.Record(value=b"x")] * 10_000).SerializeToString()
    with other.connect(timeout=60) as connection:
        for _ in range(40):
            equal(connection.reply(connection.start(PRODUCE, batch), 60).status, 0, "status")
    scan = log_pb2.ConsumeRequest(start=log_pb2.START_EARLIEST, key_filter=b"none").SerializeToString()
    scans = opened(other, 8, headers(CONSUME_STREAM), scan)
    before = server.resident_bytes()
    wanted = log_pb2.ConsumeRequest(start=log_pb2.START_EARLIEST, key_filter=b"k" * 15_000).SerializeToString()
    block = headers(CONSUME, ("grpc-timeout", "30m"))
    peer, count = other.peer(), 4000
    for first in range(0, count, 50):
        for stream in range(2 * first + 1, 2 * first + 101, 2):
            peer.send(frame(HEADERS, END_HEADERS, stream, block) + message(stream, wanted))
        last = 2 * first + 99
        peer.until(lambda: "grpc-status" in peer.answers.get(last, {}) or last in peer.resets, 20)
    grown = server.resident_bytes() - before
    attack.figure(f"{count} ended reads of 15 KB: {grown / MIB:+.0f} MiB")
    true(grown < 24 * MIB, f"{count} ended reads hold {grown / MIB:.0f} MiB")
    for one in scans + [peer]:
        one.socket.close()
    equal(server.terminate(), 0, "exit code")


if __name__ == "__main__":
    sys.exit(attack.run(check, seconds=400))
