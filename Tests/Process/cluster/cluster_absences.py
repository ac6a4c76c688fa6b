"""Servers that die, hang or are removed, as readers and operators of their cluster see it.

    cluster_absences.py [name of a check...]
"""

# more:

import json
import signal
import subprocess
import sys
import threading

import grpc

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.clusters import LONG, servers_of

check = checks.Checks()


class Reader:
    """A `distlog-client` that reads the log while servers come and go."""

    def __init__(self, cluster, *words, first, timeout="1h"):
        """- first: the servers whose addresses it gets, in this order."""
        root = cluster.root
        self.process = subprocess.Popen(
            [servers.program("distlog-client"), "--servers", ",".join(node.address for node in first), "--ca", root.ca,
             "--cert", root.certificate, "--key", root.key, "--timeout", timeout, *words],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.lines = []
        self.thread = threading.Thread(target=self._read, daemon=True)
        self.thread.start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.append(line.rstrip("\n"))

    def has(self, lines, what):
        """The output must be exactly these lines, without gaps and duplicates."""
        within(25, lambda: len(self.lines) >= len(lines) or self.process.poll() is not None, f"{what}: {self.lines[-3:]}")
        equal(self.lines, lines, what)

    def end(self):
        self.process.send_signal(signal.SIGINT)
        said = self.process.communicate(timeout=checks.HANG)[1]
        equal(self.process.returncode, 130, f"exit code after an interrupt ({said})")
        return said


def write(cluster, *values):
    cluster.client("produce", "--log", "default", *values)


def end_of(node):
    return node.call(lambda channel: log_pb2_grpc.LogsStub(channel).DescribeLog(
        log_pb2.DescribeLogRequest(), timeout=LONG)).end_offset


def removal_error(leader, node):
    """The error of the leader when it is asked to remove a server."""
    return stubs.failure(lambda: leader.call(lambda channel: log_pb2_grpc.ClusterStub(channel).RemoveServer(
        log_pb2.RemoveServerRequest(id=node.id), timeout=LONG)))


@check
def no_running_server_is_removed_while_another_is_down(cluster):
    """Even if the other server has only just died, and the leader is new."""
    for absence in ("kill", "hang", "kill the leader", "kill"):
        leader = cluster.leader()
        gone = leader if "leader" in absence else next(node for node in cluster.nodes if node is not leader)
        gone.freeze() if absence == "hang" else gone.kill()
        left = [node for node in cluster.nodes if node is not gone]
        leader = cluster.leader(among=left)
        for node in left:
            found = removal_error(leader, node)
            equal((found.code, found.info.reason), (grpc.StatusCode.FAILED_PRECONDITION, "QUORUM_AT_RISK"),
                  f"{absence} of {gone.id}, then removing {node.id}")
        write(cluster, "still written")
        if absence == "hang":
            gone.signal(signal.SIGCONT)
        else:
            gone.start()
        cluster.verify()


@check
def a_reader_continues_at_another_server_when_its_server_is_removed(cluster):
    leader = cluster.leader()
    gone = next(node for node in cluster.nodes if node is not leader)
    others = [node for node in cluster.nodes if node is not gone]
    write(cluster, "a", "b")
    cluster.await_same_end()
    # The second reader learns the addresses of the other servers from the first one.
    readers = [Reader(cluster, "tail", "--from", "tail:2", first=first) for first in ([gone, *others], [gone])]
    for reader in readers:
        reader.has(["a", "b"], "before")
    with stubs.channel(gone.address, cluster.root) as channel:
        stream = log_pb2_grpc.LogStub(channel).ConsumeStream(
            log_pb2.ConsumeRequest(start=log_pb2.START_NEXT), timeout=LONG)
        waiting = log_pb2_grpc.LogStub(channel).Consume.future(
            log_pb2.ConsumeRequest(start=log_pb2.START_NEXT, wait_ms=20_000), timeout=LONG)
        watch = log_pb2_grpc.ClusterStub(channel).WatchServers(log_pb2.WatchServersRequest(), timeout=LONG)
        next(watch)
        cluster.client("cluster", "remove", "--yes", gone.id)
        for call in (lambda: next(stream), waiting.result, lambda: list(watch)):
            found = stubs.failure(call)
            equal((found.code, found.info.reason), (grpc.StatusCode.UNAVAILABLE, "NOT_MEMBER"), "error that ends a read")
            equal(sorted(found.info.metadata["servers"].split(",")), sorted(node.address for node in others))
    cluster.client("produce", "--log", "default", "c", "d", "--timeout", servers.CLIENT_TIMEOUT,
                   servers_at=",".join(node.address for node in others))
    for reader in readers:
        reader.has(["a", "b", "c", "d"], "after the removal")
        reader.end()
    table = cluster.client("cluster", "status", servers_at=gone.address, code=10).decode()
    true(table.startswith(f"{gone.id} is not a member"), table)
    cluster.client("cluster", "add", gone.id, gone.address, servers_at=leader.address)
    within(20, lambda: sum(server.role == log_pb2.SERVER_ROLE_VOTER for server in servers_of(leader).servers) == 3,
           "it is a voter again")
    cluster.verify()


@check
def a_server_that_was_removed_while_down_learns_of_its_removal(cluster):
    leader = cluster.leader()
    gone = next(node for node in cluster.nodes if node is not leader)
    others = [node for node in cluster.nodes if node is not gone]
    start = end_of(leader)
    write(cluster, "a")
    gone.kill()
    cluster.client("cluster", "remove", gone.id, "--yes", servers_at=leader.address)
    write(cluster, "b")
    gone.start()
    reader = Reader(cluster, "tail", "--from", str(start), first=[gone, *others])
    reader.has(["a", "b"], "although the first server was removed")
    reader.end()
    within(10, lambda: "this server was removed from the cluster" in gone.log(), "its log reports this")
    true("writes have stopped" not in gone.log(), "its log does not report that writes have stopped")
    equal({server.id for server in servers_of(gone).servers}, {node.id for node in others}, "the members that it reports")
    cluster.client("cluster", "add", gone.id, gone.address, servers_at=leader.address)
    cluster.client("cluster", "health", "--wait", servers_at=gone.address)
    cluster.verify()


@check
def a_server_that_is_not_a_member_refuses_reads(cluster):
    # It cannot join, because a member has its name.
    added = cluster.another(cluster.nodes[0].id)
    added.start()
    stub = {name: getattr(log_pb2_grpc, name) for name in ("LogStub", "LogsStub", "ClusterStub")}
    with stubs.channel(added.address, cluster.root) as channel:
        log, logs, operator = (made(channel) for made in stub.values())
        for call in (
                lambda: log.Consume(log_pb2.ConsumeRequest(), timeout=LONG),
                lambda: log.Consume(log_pb2.ConsumeRequest(start=log_pb2.START_NEXT, wait_ms=5_000), timeout=LONG),
                lambda: next(log.ConsumeStream(log_pb2.ConsumeRequest(stop=log_pb2.STOP_END), timeout=LONG)),
                lambda: next(log.ConsumeStream(log_pb2.ConsumeRequest(), timeout=LONG)),
                lambda: logs.FindOffset(log_pb2.FindOffsetRequest(), timeout=LONG),
                lambda: logs.DescribeLog(log_pb2.DescribeLogRequest(), timeout=LONG),
                lambda: logs.ListLogs(log_pb2.ListLogsRequest(), timeout=LONG),
                lambda: operator.Checksum(log_pb2.ChecksumRequest(), timeout=LONG),
                lambda: next(operator.Backup(log_pb2.BackupRequest(), timeout=LONG)),
                lambda: next(operator.WatchServers(log_pb2.WatchServersRequest(), timeout=LONG))):
            found = stubs.failure(call)
            equal((found.code, found.info.reason), (grpc.StatusCode.UNAVAILABLE, "NOT_MEMBER"))
    equal(cluster.client("cat", servers_at=added.address, code=75), b"")
    write(cluster, "seen")
    through = ",".join(node.address for node in [added, *cluster.nodes[:3]])
    equal(cluster.client("consume", "--from", "tail:1", "--to", "end", servers_at=through), b"seen\n")
    true(b"default" in cluster.client("log", "list", servers_at=through), "the list of logs")
    added.terminate()
    cluster.nodes.remove(added)


@check
def adding_a_server_that_refuses_the_leaders_certificate_names_the_cause(cluster):
    added = cluster.another()
    # Without tls.peerNames, it only accepts its own name as that of a server.
    words = added.command()
    place = words.index("--tls-peer-names")
    added.command = lambda: words[:place] + words[place + 2:]
    added.start()
    leader = cluster.leader()
    found = stubs.failure(lambda: leader.call(lambda channel: log_pb2_grpc.ClusterStub(channel).AddServer(
        log_pb2.AddServerRequest(id=added.id, rpc_addr=added.address), timeout=LONG)))
    equal(found.info.reason, "PEER_REFUSED")
    for words in (f"the server at {added.address} does not accept the certificate of {leader.id}", "tls.peerNames must match"):
        true(words in found.message, f"\"{words}\" is not in: {found.message}")
    added.terminate()
    cluster.nodes.remove(added)


@check
@testclock.idle_time()
def a_reader_continues_at_another_server_when_its_server_hangs(cluster):
    for leads in (False, True):
        leader = cluster.leader()
        hangs = leader if leads else next(node for node in cluster.nodes if node is not leader)
        others = [node for node in cluster.nodes if node is not hangs]
        write(cluster, "a", "b")
        cluster.await_same_end()
        end = end_of(hangs)
        # One reader never ends, the other one ends after the next two records.
        reads = {2: ("tail", "--from", "tail:2"), 1: ("consume", "--from", "tail:1", "--to", str(end + 2))}
        readers = {seen: Reader(cluster, *words, "--format", "%o", first=[hangs, *others], timeout="3s") for seen, words in reads.items()}
        for seen, reader in readers.items():
            reader.has([str(offset) for offset in range(end - seen, end)], "before")
        hangs.freeze()
        cluster.leader(among=others)
        cluster.client("produce", "--log", "default", "c", "d", "--timeout", servers.CLIENT_TIMEOUT,
                       servers_at=",".join(node.address for node in others))
        for seen, reader in readers.items():
            reader.has([str(offset) for offset in range(end - seen, end + 2)], f"after {hangs.id} hung")
        readers[2].end()
        equal(readers[1].process.wait(checks.HANG), 0, "exit code at the end")
        # A new client is not delayed if the first server in its list hangs.
        found = cluster.read_past_faults("consume", "--from", "tail:1", "--to", "end",
                                         servers_at=",".join(node.address for node in [hangs, *others]))
        equal(found, b"d\n")
        hangs.signal(signal.SIGCONT)
        cluster.verify()


@check
def status_health_and_log_report_that_writes_have_stopped(cluster):
    cluster.client("cluster", "health", "--wait")
    equal(json.loads(cluster.client("-o", "json", "cluster", "status")).get("writesStopped"), False)
    left, *gone = cluster.nodes
    for node in gone:
        node.kill()
    said = "Writes stopped: 1 of 3 servers up, 2 needed"
    within(10, lambda: cluster.client("cluster", "status", code=10).decode().splitlines()[0] == said, said)
    told = json.loads(cluster.client("-o", "json", "cluster", "status", code=10))
    equal((told["writesStopped"], told["message"]), (True, said))
    true(said in cluster.client("cluster", "health", code=10).decode(), "health reports it, too")

    def errors(words):
        return [line for line in left.log().splitlines() if words in line]
    stopped = within(20, lambda: errors("writes have stopped"), "the remaining server logs it")
    true("error" in stopped[0] and "1 of 3 servers" in stopped[0], stopped[0])
    before = len(errors("writes have resumed"))
    cluster.start(gone)
    within(20, lambda: len(errors("writes have resumed")) > before, "it logs that writes have resumed")
    equal(len(errors("writes have stopped")), len(stopped), "it is logged once")
    cluster.leader()
    cluster.client("cluster", "health", "--wait")
    cluster.client("cluster", "status")


def main():
    checks.give_up_after(280)
    with servers.Workspace() as workspace:
        def new():
            return clusters.Cluster(workspace, flags=clusters.CALM).start()

        def renew(cluster):
            cluster.discard()
            return [new()]
        return check.run(new(), only=sys.argv[1:], renew=renew)


if __name__ == "__main__":
    sys.exit(main())
