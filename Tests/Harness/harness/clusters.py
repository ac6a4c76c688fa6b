"""Starts, watches and ends clusters of real `distlogd` processes on loopback."""

import contextlib
import datetime
import ipaddress
import json
import os
import random
import shutil
import socket
import subprocess
import sys
import time

import grpc
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from harness import checks, servers, testclock
from harness.clients import stubs
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.security import authority

LONG = checks.HANG  # seconds

# For checks that lose their leader, but must see no other election. Such a timeout outlasts any step of an unoptimized server.
CALM = ["--raft-election-timeout", "1500ms", "--raft-slow-disk-timeout", "1h"]
NO_TIMEOUTS = ["--raft-election-timeout", "1h", "--raft-slow-disk-timeout", "1h"]

_reservations = []


def free_ports(count):
    """Returns free ports. Members must know each other's ports before they start. The range that the kernel uses for outgoing
    connections is excluded, because such a connection could take a port before its server does. Scripts that run at the same
    time could, too, so each port is reserved by the name of a Unix socket until this process ends."""
    ports = []
    while len(ports) < count:
        if reserve_port(port := random.randrange(10_000, 32_000)):
            ports.append(port)
    return ports


def first_port(distances=(0, 100, 200)):
    """Reserves three consecutive ports at each distance from the one that it returns. The default suits `distlogd dev`."""
    while True:
        first = random.randrange(10_000, 32_000)
        if all(reserve_port(first + distance + number) for distance in distances for number in range(3)):
            return first


def reserve_port(port):
    """Returns whether the port was free."""
    reservation = socket.socket(socket.AF_UNIX)
    try:
        reservation.bind(f"\0distlog-test-port-{port}")
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", port))
    except OSError:
        reservation.close()
        return False
    _reservations.append(reservation)
    return True


def issue(workspace, name, host="127.0.0.1", days=30):
    """Creates a certificate for `name` at `host` if there is none. The workspace's CA signs it for servers and clients."""
    folder = workspace.certificates
    if host == "127.0.0.1" and (folder / f"{name}.pem").exists():
        return
    ca = x509.load_pem_x509_certificate((folder / "ca.pem").read_bytes())
    ca_key = serialization.load_pem_private_key((folder / "ca-key.pem").read_bytes(), None)
    key = ec.generate_private_key(ec.SECP256R1())
    names = [x509.DNSName("localhost"), x509.IPAddress(ipaddress.ip_address(host))]
    leaf = (x509.CertificateBuilder().subject_name(authority.name(name)).issuer_name(ca.subject)
            .public_key(key.public_key()).serial_number(x509.random_serial_number())
            .not_valid_before(authority.now() - 100 * authority.DAY)
            .not_valid_after(authority.now() + datetime.timedelta(days=days))  # fewer than 14 would raise an alarm
            .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
            .add_extension(x509.ExtendedKeyUsage(authority.BOTH), critical=False)
            .add_extension(x509.SubjectAlternativeName(names), critical=False)
            .sign(ca_key, hashes.SHA256()))
    (folder / f"{name}.pem").write_bytes(authority.pem(leaf))
    (folder / f"{name}-key.pem").write_bytes(key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))
    (folder / f"{name}-key.pem").chmod(0o600)


class Node(servers.Server):
    """A server of a cluster. It keeps its port when it is restarted."""

    def __init__(self, cluster, number, port, flags, place=None, name=None):
        super().__init__(cluster.workspace, cluster.workspace.path / f"node{number}", flags)
        self.cluster, self.number, self.id, self.place = cluster, number, name or f"node{number}", place
        self.port = self.fixed_port = port
        if place:
            self.host, self.wrapper = place.host, place.wrapper
        issue(cluster.workspace, self.id, self.host)
        self.expect = None
        self.is_cut_off = False  # set by a check that keeps it from following the leader

    def command(self):
        words = super().command()
        words[words.index("--id") + 1] = self.id
        own = self.workspace.certificate(self.id)
        words[words.index("--tls-cert") + 1] = own.certificate
        words[words.index("--tls-key") + 1] = own.key
        words[words.index("--listen") + 1] = f"{self.host}:{self.fixed_port}"
        words[words.index("--expect") + 1] = str(self.cluster.expected if self.expect is None else self.expect)
        return words + ["--join", ",".join(self.cluster.seeds), "--tls-peer-names", "node*"]

    def await_ready(self, within=servers.READY_WITHIN):
        line = self._line(time.monotonic() + within)
        if not servers.READY.match(line):
            self.kill()
            raise AssertionError(f"{self.id} printed {line!r} instead of `ready`; its log:\n{self.log()}")
        self.ready_line = line
        return self

    def is_up(self):
        return self.process is not None and self.process.poll() is None

    def call(self, function, credentials=None):
        """Runs `function(channel)` with a new channel to this server."""
        with stubs.channel(self.address, credentials or self.cluster.root) as channel:
            return function(channel)


class Cluster:
    """Servers that find each other through the first ones. Use it with a `servers.Workspace`.

    With `places` (network.Place), each server runs in the network namespace of one of them, otherwise on loopback.
    """

    def __init__(self, workspace, count=3, expected=3, seeds=3, flags=(), places=()):
        self.workspace, self.expected = workspace, expected
        self.root = workspace.certificate("root")
        ports = free_ports(count)
        self.flags = list(flags)
        self.nodes = []
        for number, port in enumerate(ports, 1):
            self._add(number, port, *places[number - 1:number])
        self.seeds = [node.address for node in self.nodes[:seeds]]

    def _add(self, number, port, place=None, name=None):
        node = Node(self, number, port, self.flags, place, name)
        self.workspace.servers.append(node)
        self.nodes.append(node)
        return node

    def another(self, name=None):
        """Adds a server that will join the cluster. Does not start it."""
        node = self._add(len(self.nodes) + 1, free_ports(1)[0], name=name)
        node.expect = 0
        return node

    def start(self, nodes=None):
        nodes = self.nodes if nodes is None else nodes
        for node in nodes:
            node.begin()
        for node in nodes:
            node.await_ready()
        return self

    def start_without_timeouts(self):
        """Starts servers whose timers never cause an election or a resend. The first election needs a timer, so one server
        has one until it has handed over."""
        self.flags += NO_TIMEOUTS
        first = self.nodes[0]
        for node in self.nodes:
            node.flags = node.flags + NO_TIMEOUTS
        flags, first.flags = first.flags, first.flags + ["--raft-election-timeout", "400ms"]
        self.start()
        led_at = time.monotonic()

        def has_handed_over():
            nonlocal led_at
            with contextlib.suppress(grpc.RpcError):
                first.call(lambda channel: log_pb2_grpc.ClusterStub(channel).TransferLeadership(
                    log_pb2.TransferLeadershipRequest(to_id=self.nodes[1].id), timeout=LONG))
            leaders = [node for node in self.nodes if servers_of(node, timeout=LONG).leader_id == node.id]
            if leaders:
                led_at = time.monotonic()
            elif time.monotonic() - led_at > 5:
                # After a stall the first has resigned. The others would deny it their votes for their whole timeout.
                for node in self.nodes[1:]:
                    node.terminate()
                self.start(self.nodes[1:])
                led_at = time.monotonic()
            return bool(leaders) and first not in leaders
        checks.within(30, has_handed_over, "another server leads")
        first.terminate()
        first.flags = flags
        first.start()
        self.client("cluster", "health", "--wait", "--lag", "0", "--timeout", "50s")
        return self.await_followers()

    def await_followers(self):
        """Waits until all running servers know a confirmed leader, have applied what was committed before, and serve reads.

        A restarted server learns of the leader before it learns the commit index. In between, its state is that of its last
        checkpoint, which may lack even the feature level. `cluster health` tolerates that, and a few seconds of silence.
        """
        committed = None  # taken once, because writers may keep the followers behind

        def agree():
            nonlocal committed
            try:
                names = {servers_of(node).leader_id for node in self.up()}
                leader = next((node for node in self.up() if names == {node.id}), None)
                if not leader or not is_confirmed(leader):
                    return False
                committed = committed or applied_index(leader)
                return all(applied_index(node) >= committed and end_offset(node) is not None for node in self.up())
            except grpc.RpcError as error:
                if is_joining(error):
                    return False
                raise
        checks.within(60, agree, "all servers follow the leader, and have caught up")
        return self

    def print_logs(self):
        """Prints the last lines of each server's log, to explain a failed check."""
        for node in self.nodes:
            print(f"{node.id}:", *node.log().splitlines()[-15:], sep="\n  ", file=sys.stderr)

    def discard(self):
        """Ends all servers and deletes their files, so that a new cluster can use the workspace."""
        self.print_logs()
        for server in self.workspace.servers:
            server.kill()
        for path in self.workspace.path.glob("node*"):
            shutil.rmtree(path) if path.is_dir() else path.unlink()

    def up(self):
        return [node for node in self.nodes if node.is_up()]

    def node(self, name):
        return next(node for node in self.nodes if node.id == name)

    def leader(self, within=15, among=None, confirmed=True):
        """Waits until a majority of the running servers reports the same leader, and it `is_confirmed`. Returns this server.
        Call it between a fault and a request that is not repeated. `confirmed=False` is for a leader that may be unable to
        commit its first entry."""
        def found():
            told = {}
            for node in among or self.up():
                try:
                    told[node.id] = servers_of(node, timeout=5)  # it may be frozen
                except grpc.RpcError:
                    continue
            names = [answer.leader_id for answer in told.values()]
            for name in set(names) - {""}:
                if 2 * names.count(name) > len(names) and name in told and told[name].leader_id == name:
                    leader = self.node(name)
                    return leader if not confirmed or len(told[name].servers) == 1 or is_confirmed(leader) else None
            return None
        return checks.within(within, found, "a majority knows the leader")

    def lead(self, node):
        """Makes `node` the leader."""
        def leads():
            request = log_pb2.TransferLeadershipRequest(to_id=node.id)
            with contextlib.suppress(grpc.RpcError):
                self.leader().call(lambda channel: log_pb2_grpc.ClusterStub(channel).TransferLeadership(request, timeout=30))
            return self.leader() is node
        checks.within(LONG, leads, f"{node.id} leads")
        return self

    def addresses(self):
        return ",".join(node.address for node in self.nodes)

    def client(self, *words, servers_at=None, code=0, text=None, timeout=60, says=""):
        """Runs distlog-client, whose error or warnings must contain `says`. Returns what it printed."""
        # A client spends parts of its timeout on servers that are frozen or cut off, and all of it without a majority.
        running = [node for node in self.nodes if node.is_running() and not node.is_cut_off]
        is_patient = code == 0 and running == self.up() and 2 * len(running) > len(self.nodes)
        with contextlib.nullcontext() if is_patient else testclock.idle_time():
            found = subprocess.run(
                [servers.program("distlog-client"), "--servers", servers_at or self.addresses(), "--ca", self.root.ca,
                 "--cert", self.root.certificate, "--key", self.root.key, *words],
                env={"DISTLOG_TIMEOUT": servers.CLIENT_TIMEOUT, **os.environ} if is_patient else None,
                input=text, capture_output=True, timeout=timeout * checks.PATIENCE)
        checks.equal(found.returncode, code, f"exit code of {' '.join(words)} ({found.stderr.decode()[-300:]})")
        checks.true(says.encode() in found.stderr, f"{' '.join(words)} does not say {says!r}, but {found.stderr.decode()[-300:]!r}")
        return found.stdout

    def read_past_faults(self, *words, **options):
        """Like `client`, for a command that changes nothing, and may spend a part of its timeout on a faulty server."""
        with testclock.idle_time():
            return self.client(*words, "--timeout", "10s", **options)

    def verify(self):
        """Waits until all servers follow the leader and have the same end offset, then compares their records."""
        self.await_followers().await_same_end()
        return json.loads(self.client("-o", "json", "cluster", "verify"))

    def await_same_end(self):
        checks.within(20, self._all_equal_ends, "all servers have the same end offset")

    def _all_equal_ends(self):
        ends = set(map(end_offset, self.up()))
        return len(ends) == 1 and None not in ends


def check_removed_server_is_harmless(removed, others, go_on):
    """Starts a server that was removed while it was down. It does not know this, and campaigns again
    and again. Until `go_on()` returns true, because the others have done much in the meantime, it must
    win no election and raise no term."""
    def state(node):
        return node.call(lambda channel: log_pb2_grpc.ClusterStub(channel).GetStatus(
            log_pb2.GetStatusRequest(), timeout=LONG))
    term = state(others[0]).term
    removed.start()
    # After a while it asks the other servers, and learns that it is not a member.
    campaigns = lambda: state(removed).raft_state in ("candidate", "none")
    checks.within(20, campaigns, f"{removed.id} campaigns")
    checks.within(60, go_on, "the other servers make progress")
    checks.true(campaigns(), f"{removed.id} neither leads nor follows")
    checks.equal([state(node).term for node in others], [term] * len(others), "terms of the other servers")


def servers_of(node, timeout=LONG):
    return node.call(lambda channel: log_pb2_grpc.LogStub(channel).GetServers(
        log_pb2.GetServersRequest(include_learners=True), timeout=timeout))


def applied_index(node):
    """A server reports only its own; 0 while it is not a member."""
    return max((server.applied_index for server in servers_of(node).servers), default=0)


def end_offset(node):
    """The end of the default log; None while the server `is_joining`."""
    try:
        return node.call(lambda channel: log_pb2_grpc.LogsStub(channel).DescribeLog(
            log_pb2.DescribeLogRequest(), timeout=LONG)).end_offset
    except grpc.RpcError as error:
        if is_joining(error):
            return None
        raise


def is_joining(error):
    """Whether a server refuses a call because it knows the leader only from other servers, or awaits its revocation lists."""
    failure = stubs.Failure(error)
    return bool(failure.info) and (failure.info.reason == "NOT_MEMBER" or "yet to join" in failure.message)


def is_confirmed(node):
    """Whether `node` leads, and a majority has answered it during this call.

    A leader without a majority calls itself the leader until its election timeout ends, and then steps down with the requests
    that it has accepted. A linearizable read writes nothing, but needs a new round of heartbeats, which restarts that timeout.
    """
    def ask(channel):
        log = log_pb2_grpc.LogStub(channel)
        try:
            log.Consume(log_pb2.ConsumeRequest(start=log_pb2.START_NEXT, consistency=log_pb2.READ_LINEARIZABLE), timeout=5)
        except grpc.RpcError as error:
            # Other refusals are about the log: it has no next record, or this server lacks old ones.
            info = stubs.Failure(error).info
            if not info or info.reason in ("NO_LEADER", "DRAINING") or error.code() == grpc.StatusCode.DEADLINE_EXCEEDED:
                return False
        return log.GetServers(log_pb2.GetServersRequest(), timeout=5).leader_id == node.id  # a follower can read, too
    try:
        return node.call(ask)
    except grpc.RpcError:
        return False


def first_offset(node):
    """The first offset that a server returns. None if it has no records, or does not know yet that it is a member."""
    request = log_pb2.ConsumeRequest(start=log_pb2.START_EARLIEST)
    try:
        return node.call(lambda channel: log_pb2_grpc.LogStub(channel).Consume(request, timeout=LONG)).record.offset
    except grpc.RpcError:
        return None


def read_all(node, start=0):
    """All committed records of a server from offset `start` on, as (offset, value)."""
    found = []

    def read(channel):
        request = log_pb2.ConsumeRequest(
            offset=start, stop=log_pb2.STOP_END, max_records=10_000, max_bytes=1 << 20)
        for response in log_pb2_grpc.LogStub(channel).ConsumeStream(request, timeout=120):
            found.extend((record.offset, record.value) for record in response.records)
    with stubs.channel(node.address, node.cluster.root, **{"grpc.max_receive_message_length": -1}) as channel:
        read(channel)
    return found


class Producer:
    """An idempotent producer over standard grpcio. Follows the leader, and repeats requests whose outcome is in doubt."""

    def __init__(self, cluster, name, history, credentials=None, log=""):
        self.cluster, self.name, self.history, self.log = cluster, name, history, log
        self.credentials = credentials or cluster.root
        self.sequence = 0
        self.identity = None
        self.channels = {}
        self.target = cluster.nodes[0].address
        self.longest_gap = 0.0
        self.refusals = {}
        # Reasons for which a request is repeated, besides the transient ones.
        self.also_retried = set()
        self._last = None

    def close(self):
        for channel in self.channels.values():
            channel.close()

    def _stub(self, kind):
        if self.target not in self.channels:
            self.channels[self.target] = stubs.channel(
                self.target, self.credentials, **{
                    "grpc.initial_reconnect_backoff_ms": 100, "grpc.max_reconnect_backoff_ms": 200})
        return kind(self.channels[self.target])

    def _retry(self, call, within):
        """Repeats a call until it succeeds. Follows the leader."""
        end, timeout = testclock.now() + within, 2
        while True:
            try:
                return call(timeout)
            except grpc.RpcError as error:
                failure = stubs.Failure(error)
                reason = failure.info.reason if failure.info else error.code().name
                self.refusals[reason] = self.refusals.get(reason, 0) + 1
                timeout += reason == "DEADLINE_EXCEEDED"  # a server may be frozen, or the machine slow
                if testclock.now() > end or reason not in (
                        "NOT_LEADER", "NO_LEADER", "NOT_READY", "DRAINING", "OUTCOME_UNKNOWN", "UNAVAILABLE",
                        "DEADLINE_EXCEEDED", "CANCELLED", "STORAGE_FAILED", *self.also_retried):
                    raise AssertionError(f"producer {self.name}: {reason}: {error.details()}") from error
                leader = failure.info.metadata.get("leader_addr") if failure.info else None
                self.target = leader or self._next()
                if not leader:
                    time.sleep(0.02)

    def _next(self):
        addresses = [node.address for node in self.cluster.nodes]
        place = addresses.index(self.target) + 1 if self.target in addresses else 0
        return addresses[place % len(addresses)]

    def produce(self, count=1, size=10, within=checks.HANG):
        """Sends one request. Returns the response."""
        if self.identity is None:
            self.identity = self._retry(lambda timeout: self._stub(log_pb2_grpc.ProducersStub).InitProducer(
                log_pb2.InitProducerRequest(), timeout=timeout), within)
        values = [b"%s:%d:" % (self.name.encode(), self.sequence + place) + b"x" * size for place in range(count)]
        self.history.sent(values)
        request = log_pb2.ProduceRequest(
            records=[log_pb2.Record(value=value) for value in values], producer_id=self.identity.producer_id,
            producer_epoch=self.identity.producer_epoch, sequence=self.sequence, log=self.log)
        self.sequence += count
        answer = self._retry(lambda timeout: self._stub(log_pb2_grpc.LogStub).Produce(request, timeout=timeout), within)
        checks.equal(answer.last_offset - answer.offset, count - 1, "records acknowledged")
        self.history.acked(values, answer.offset)
        now = time.monotonic()
        if self._last is not None:
            self.longest_gap = max(self.longest_gap, now - self._last)
        self._last = now
        return answer
