"""Thousands of calls at the same moment, and another client beside them."""

import time

from harness import checks, clusters, testclock
from harness.checks import equal
from harness.security import attack
from harness.security.attack import DATA, END_HEADERS, END_STREAM, GET_SERVERS, HEADERS, frame, u32

AT_ONCE = 250  # streams of a connection
CONNECTIONS = 130 if attack.STRICT else 40
SLOWEST = 0.2  # seconds that another client may wait in a benchmark; a longer stall can cause an election
MOST_WORK = 5.0  # CPU seconds that the leader may spend before that client has its turn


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
