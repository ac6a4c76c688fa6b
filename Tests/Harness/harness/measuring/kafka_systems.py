"""The clusters that kafka_rows.py measures: three servers of distlog or of Kafka, on loopback with mutual TLS."""

import contextlib
import dataclasses
import os
import pathlib
import re
import subprocess
import sys
import time
import uuid
from collections.abc import Callable, Iterator
from unittest import mock

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from harness import checks, clusters, servers
from harness.kafka import kafkas, release


def written_bytes(path: pathlib.Path) -> int:
    """A file's size without the zeros that distlog reserves at its end."""
    block = 1 << 16
    with path.open("rb") as file:
        for start in reversed(range(0, path.stat().st_size, block)):
            if written := os.pread(file.fileno(), block, start).rstrip(b"\0"):
                return start + len(written)
    return 0


@dataclasses.dataclass
class System:
    """A running cluster."""

    workspace: servers.Workspace
    processes: dict[int, subprocess.Popen]  # by the port for Kafka's clients
    record_files: str  # a pattern, in which {topic} stands for a topic's name
    topic_settings: dict[str, str] = dataclasses.field(default_factory=dict)
    has_one_leader: bool = False  # asks Kafka for what distlog always does

    def settings(self) -> dict[str, str]:
        """For librdkafka. It connects to all brokers at once, so that no rate includes a handshake."""
        root = self.workspace.certificate("root")
        return {"bootstrap.servers": ",".join(f"127.0.0.1:{port}" for port in self.processes), "security.protocol": "SSL",
                "ssl.ca.location": root.ca, "ssl.certificate.location": root.certificate, "ssl.key.location": root.key,
                "enable.sparse.connections": "false", "log_level": "2"}

    def create_topic(self, partitions: int) -> str:
        admin = AdminClient(self.settings())

        def created() -> str | None:
            name = f"bench-{uuid.uuid4().hex[:8]}"
            replicas = {"replica_assignment": [[1, 2, 3]] * partitions} if self.has_one_leader else {"replication_factor": 3}
            try:
                admin.create_topics([NewTopic(name, partitions, **replicas, config=self.topic_settings)])[name].result()
            except KafkaException as error:
                # After a restart, the brokers may disagree on which of them are up.
                print(f"creating a topic: {error}", file=sys.stderr)
                return None
            return name
        checks.within(30, lambda: len(admin.list_topics(timeout=checks.HANG).brokers) == 3, "there are three brokers")
        return checks.within(30, created, "a topic is created")

    def delete_topics(self) -> None:
        admin = AdminClient(self.settings())
        for name in admin.list_topics(timeout=checks.HANG).topics.keys() - {"__transaction_state", "__consumer_offsets"}:
            admin.delete_topics([name])[name].result()

    def leader(self, topic: str) -> subprocess.Popen:
        """Of partition 0."""
        admin = AdminClient(self.settings())

        def found() -> subprocess.Popen | None:
            metadata = admin.list_topics(timeout=checks.HANG)
            with contextlib.suppress(KeyError):
                return self.processes[metadata.brokers[metadata.topics[topic].partitions[0].leader].port]
            return None
        return checks.within(30, found, f"{topic} has a leader")

    def pids(self) -> list[int]:
        return [process.pid for process in self.processes.values()]

    def cpu_seconds(self) -> float:
        return sum(time.clock_gettime((~pid << 3) | 2) for pid in self.pids())  # the clocks of clock_getcpuclockid(3)

    def most_resident_bytes(self) -> int:
        pages = max(int(pathlib.Path(f"/proc/{pid}/statm").read_text().split()[1]) for pid in self.pids())
        return pages * os.sysconf("SC_PAGE_SIZE")

    def byte_counts(self, topic: str, client: int) -> dict[str, float]:
        """Bytes on one disk, and the TCP payload of open connections: between the servers, and to the process `client`."""
        owners, received = {}, {}
        for line in subprocess.check_output(["ss", "-tinpHO", "src", "127.0.0.1"], text=True).splitlines():
            if found := re.search(r":(\d+)\s+\S+:(\d+)\s+users:.*?pid=(\d+)(?:.*bytes_received:(\d+))?", line):
                port, peer, pid, count = map(int, found.groups("0"))
                owners[port, peer], received[port, peer] = pid, count
        pids = self.pids()
        stored = sum(map(written_bytes, self.workspace.path.glob(self.record_files.format(topic=topic))))
        return {"disk": stored / len(pids),
                "between": sum(received[ends] for ends, pid in owners.items() if pid in pids and owners.get(ends[::-1]) in pids),
                "received": sum(received[ends] for ends, pid in owners.items() if pid == client)}


def has_transactions(programs: pathlib.Path) -> bool:
    return not subprocess.check_output([programs / "distlogd", "--version"], text=True).startswith("distlogd 1.1.")


@contextlib.contextmanager
def distlog(programs: pathlib.Path, folder: pathlib.Path, flags: list[str], is_old: bool = False) -> Iterator[System]:
    rules = "p, root, *, transaction" if is_old and has_transactions(programs) else ""
    with servers.Workspace(folder) as workspace, mock.patch.dict(os.environ, DISTLOG_BIN_DIR=str(programs)):
        with mock.patch.object(servers, "POLICY", servers.OLD_POLICY if is_old else servers.POLICY):
            cluster = kafkas.Cluster(workspace, flags=flags, rules=rules).start().await_brokers()
        try:
            yield System(workspace, {node.kafka_port: node.process for node in cluster.nodes}, "node?/**/*.store")
        except Exception:
            cluster.print_logs()
            raise


def configure_broker(workspace: servers.Workspace, number: int, port: int, controllers: list[int]) -> dict[str, object]:
    """Writes a broker's key store, and returns its settings."""
    own, keys = workspace.certificate(f"node{number}"), workspace.path / f"broker{number}.pem"
    keys.write_text("".join(pathlib.Path(path).read_text() for path in (own.key, own.certificate)))
    return {
        "process.roles": "broker,controller", "node.id": number, "log.dirs": workspace.path / f"broker{number}",
        "controller.quorum.voters": ",".join(f"{voter}@127.0.0.1:{at}" for voter, at in enumerate(controllers, 1)),
        "listeners": f"SSL://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controllers[number - 1]}",
        "advertised.listeners": f"SSL://127.0.0.1:{port}", "listener.security.protocol.map": "SSL:SSL,CONTROLLER:SSL",
        "controller.listener.names": "CONTROLLER", "inter.broker.listener.name": "SSL", "ssl.client.auth": "required",
        "ssl.keystore.type": "PEM", "ssl.keystore.location": keys, "ssl.truststore.type": "PEM",
        "ssl.truststore.location": own.ca, "min.insync.replicas": 2, "auto.create.topics.enable": "false",
        "log.segment.delete.delay.ms": 1000}


@contextlib.contextmanager
def kafka(home: pathlib.Path, folder: pathlib.Path) -> Iterator[tuple[System, Callable[[], None]]]:
    """Also yields a function that restarts killed brokers."""
    with servers.Workspace(folder) as workspace, contextlib.ExitStack() as stack:
        programs, ports, controllers = release.Release(home, workspace.path), clusters.free_ports(3), clusters.free_ports(3)
        system = System(workspace, {}, "broker?/{topic}-*/*.log")
        for number, port in enumerate(ports, 1):
            programs.format(f"{port}.properties", configure_broker(workspace, number, port, controllers))

        def has_started(port: int) -> bool:
            log = (workspace.path / f"{port}.properties.log").read_text()
            checks.equal(system.processes[port].poll(), None, f"the exit code of Kafka ({log[-2000:]})")
            return "Kafka Server started" in log

        def start() -> None:
            for port in ports:
                if port not in system.processes or system.processes[port].poll() is not None:
                    system.processes[port] = stack.enter_context(programs.full_size_broker(f"{port}.properties"))
            checks.within(60, lambda: all([has_started(port) for port in ports]), "Kafka starts")
        start()
        yield system, start
