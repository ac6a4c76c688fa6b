"""Thousands of open calls stay within the server's limits of calls, queued changes and memory.

    s18_limits.py [--strict] [NAME...]
"""

# bench:

import pathlib
import ssl
import sys

from harness import checks, testclock
from harness.checks import equal, true
from harness.clients.stubs import log_pb2
from harness.security import attack, tokenserver
from harness.security.attack import CONSUME, CONSUME_STREAM, END_HEADERS, GET_SERVERS, HEADERS, MIB, PRODUCE, frame
from harness.security.bursts import AT_ONCE, check_others_during, headers, message, opened

COMMIT, LIST_CURSORS = "/log.v1.Cursors/CommitCursor", "/log.v1.Cursors/ListCursors"
check = checks.Checks()


def largest_commit(number):
    return log_pb2.CommitCursorRequest(name=f"{number:0128}", metadata="m" * 256).SerializeToString()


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
        anonymous = connection.start("/grpc.health.v1.Health/Check", b"")
        equal(connection.reply(anonymous, 60).status, 8, "status of another anonymous call")
        one = log_pb2.ProduceRequest(record=log_pb2.Record(value=b"one")).SerializeToString()
        with_token = connection.start(PRODUCE, one, True, ("authorization", "Bearer " + tokenserver.token()))
        equal(connection.reply(with_token, 60).status, 0, "status")
    server.kill()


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
        peer.until(lambda last=last: "grpc-status" in peer.answers.get(last, {}) or last in peer.resets, 20)
    grown = server.resident_bytes() - before
    attack.figure(f"{count} ended reads of 15 KB: {grown / MIB:+.0f} MiB")
    true(grown < 24 * MIB, f"{count} ended reads hold {grown / MIB:.0f} MiB")
    for one in scans + [peer]:
        one.socket.close()
    equal(server.terminate(), 0, "exit code")


if __name__ == "__main__":
    sys.exit(attack.run(check, seconds=400))
