"""The server stops working for calls that have ended, and clients take turns.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: s16_ended_calls.py [--strict] [--long] [NAME...]
"""

# bench:

import pathlib
import sys

from harness import checks, clusters
from harness.checks import equal, true
from harness.clients.stubs import log_pb2
from harness.security import attack
from harness.security.attack import CONSUME, CONSUME_STREAM, GET_SERVERS, PRODUCE

OK, DEADLINE_EXCEEDED = 0, 4
CHECKSUM, STATUS, DESCRIBE = "/log.v1.Cluster/Checksum", "/log.v1.Cluster/GetStatus", "/log.v1.Logs/DescribeLog"
POLICY = b"p, root, *, produce\np, root, *, consume\np, nobody, *, consume\np, nobody, *, describe\n"
AT_ONCE, CALLS = 250, 100  # streams of a connection; reads that one client waits for
check = checks.Checks()


def server_with_log(target, name, mebibytes):
    """A server with a log of this size in MiB, which "nobody" may read, too."""
    path = target.workspace.path / f"{name}.csv"
    path.write_bytes(POLICY)
    server = target.workspace.server(data=name)
    usual = server.command
    server.command = lambda: [str(path) if word.endswith("policy.csv") else word for word in usual()]
    other = attack.Target(server.start(), target.workspace)
    records = [log_pb2.Record(value=bytes(1000), key=b"key")] * 1000
    batch = log_pb2.ProduceRequest(records=records).SerializeToString()
    with other.connect(timeout=60) as connection:
        for _ in range(mebibytes):
            equal(connection.reply(connection.start(PRODUCE, batch)).status, OK, "status")
    return other


def cpu_seconds_of(server, work):
    """CPU seconds from the start of `work` until the server is idle again."""
    begun = server.cpu_seconds()
    work()
    server.await_sleep()
    return server.cpu_seconds() - begun


@check
def reads_are_dropped_when_their_call_has_ended(target):
    """In a benchmark, so many that they would take half a minute."""
    other = server_with_log(target, "ended", 16)
    for path, request in [
            (CHECKSUM, log_pb2.ChecksumRequest()),
            (CONSUME, log_pb2.ConsumeRequest(key_filter=b"nothing")),
            (CONSUME_STREAM, log_pb2.ConsumeRequest(key_filter=b"other", stop=log_pb2.STOP_END))]:
        octets = request.SerializeToString()
        with other.connect(timeout=60) as connection:
            def whole():
                for _ in range(10):
                    equal(connection.reply(connection.start(path, octets), 30).status, OK, f"status of {path}")
            one = cpu_seconds_of(other.server, whole) / 10
            count = max(AT_ONCE, int(30 / one)) if checks.STRICT else 2 * AT_ONCE

            def ended():
                for begin in range(0, count, AT_ONCE):
                    streams = [connection.start(path, octets, True, ("grpc-timeout", "1m")) for _ in range(min(AT_ONCE, count - begin))]
                    codes = {connection.reply(stream, 60).status for stream in streams}
                    true(codes <= {OK, DEADLINE_EXCEEDED}, f"codes {codes}")
            took = cpu_seconds_of(other.server, ended)
        attack.figure(f"{path}: {one * 1000:.1f} ms of CPU for one; {count} that ended early took {took:.1f} s")
        checks.in_time(took, count * one / 4, f"the work for {count} ended calls of {path}")
        other.fresh_call()
    equal(other.server.terminate(), OK, "exit code")


@check
def many_reads_of_one_client_do_not_block_those_of_others(target):
    other = server_with_log(target, "turns", 16)
    octets = log_pb2.ChecksumRequest().SerializeToString()
    nobody = attack.Connection(other.server.address, target.workspace.certificate("nobody"), timeout=60)
    with other.connect(timeout=60) as connection, nobody:
        streams = [connection.start(CHECKSUM, octets) for _ in range(CALLS)]
        equal(connection.reply(connection.start(GET_SERVERS, b"")).status, OK, "status")  # the reads have arrived
        for path in (DESCRIBE, CHECKSUM):
            equal(nobody.reply(nobody.start(path, b""), 60).status, OK, f"status of {path}")
        while connection.read(0.001):
            pass
        done = sum(1 for stream in streams if connection.replies[stream].ended)
        attack.figure(f"{done} of {CALLS} were done before two of another client")
        true(done < CALLS / 2, f"{done} of {CALLS} reads of one client were done before two of another one")
        equal({connection.reply(stream, 60).status for stream in streams}, {OK}, "codes")
    equal(other.server.terminate(), OK, "exit code")


@check
def a_thousand_status_calls_open_few_connections_to_other_servers(target):
    """The leader reuses its connections to the other servers, and remains the leader."""
    cluster = clusters.Cluster(target.workspace).start_without_timeouts()
    leader = cluster.leader()
    term = status_of(cluster, leader).term
    ports = {node.port for node in cluster.nodes if node is not leader}
    before = sockets_to(ports)
    octets = log_pb2.GetStatusRequest().SerializeToString()
    with attack.Connection(leader.address, cluster.root, timeout=60) as connection:
        for _ in range(4):
            streams = [connection.start(STATUS, octets, True, ("grpc-timeout", "1m")) for _ in range(AT_ONCE)]
            codes = {connection.reply(stream, 60).status for stream in streams}
            true(codes <= {OK, DEADLINE_EXCEEDED}, f"codes {codes}")
    made = sockets_to(ports) - before
    attack.figure(f"1,000 calls made {made} connections to other servers")
    true(made <= 4, f"1,000 calls made {made} connections to other servers")
    found = status_of(cluster, leader)
    equal((found.leader_id, found.term), (leader.id, term), "leader and term")
    equal(len(found.replicas), 3, "servers that reported their status")
    for node in cluster.nodes:
        equal(node.terminate(), OK, f"exit code of {node.id}")


def status_of(cluster, node):
    with attack.Connection(node.address, cluster.root, timeout=30) as connection:
        reply = connection.reply(connection.start(STATUS, b""))
        equal(reply.status, OK, "status")
        return log_pb2.StatusResponse.FromString(reply.messages[0])


def sockets_to(ports):
    """Number of TCP connections from this machine to `ports`. The kernel still lists them for a minute after their end."""
    lines = pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]
    return sum(1 for line in lines if int(line.split()[2].rpartition(":")[2], 16) in ports)


if __name__ == "__main__":
    sys.exit(attack.run(check))
