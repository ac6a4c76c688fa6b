"""The programs of a Kafka release: its tools, and brokers on loopback."""

import contextlib
import os
import pathlib
import subprocess
import sys

from harness import checks, clusters
from harness.checks import equal, within

# A JVM that outlives its test is killed.
BOUND = ["setpriv", "--pdeathsig", "KILL"]


def named(arguments):
    """The folder in a script's first argument."""
    if len(arguments) < 2 or not pathlib.Path(arguments[1], "bin/kafka-topics.sh").exists():
        sys.exit("KAFKA must name the folder of a Kafka release, which has bin/kafka-topics.sh")
    return pathlib.Path(arguments[1]).resolve()


def version(jars: pathlib.Path) -> tuple[int, int]:
    """The first two numbers of the release whose client is in that folder."""
    major, minor, *_ = next(jars.glob("kafka-clients-*.jar")).stem.removeprefix("kafka-clients-").split(".")
    return int(major), int(minor)


class Release:
    """Runs the programs in `home` with small JVMs, in the working directory `folder`."""

    def __init__(self, home, folder):
        self.folder = folder
        # The default options for JMX would open a port on all addresses.
        self._options = {"cwd": folder, "text": True, "env": os.environ | {
            "PATH": f"{home}/bin:{os.environ['PATH']}", "LOG_DIR": str(folder / "kafka-logs"), "JMX_PORT": "",
            "KAFKA_JMX_OPTS": "-Dno.jmx", "KAFKA_HEAP_OPTS": "-Xmx512m",
            "KAFKA_JVM_PERFORMANCE_OPTS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"}}

    def run(self, *words, text="", code=0):
        """Returns the completed process. With `code=None`, any exit code will do."""
        found = subprocess.run([*BOUND, *map(str, words)], input=text, capture_output=True, timeout=4 * checks.HANG,
                               **self._options)
        if code is not None:
            equal(found.returncode, code, f"the exit code of {words} ({found.stdout[-1000:]} {found.stderr[-2000:]})")
        return found

    def shell(self, commands):
        return self.run("bash", "-euo", "pipefail", "-c", commands).stdout

    @contextlib.contextmanager
    def running(self, command):
        """Runs a command until the block ends. Yields a function that returns its output, and fails if it has ended."""
        log = self.folder / f"{command.split()[-1]}.log"

        def output():
            equal(process.poll(), None, f"the exit code of {command}")
            return log.read_text()
        with log.open("w") as file, subprocess.Popen(
                [*BOUND, "bash", "-c", f"exec {command}"], stdout=file, stderr=file, **self._options) as process:
            try:
                yield output
                process.terminate()
                process.wait(2 * checks.HANG)
            except Exception:
                complaints = [line for line in log.read_text().splitlines() if " ERROR " in line or " WARN " in line]
                print(command, *complaints[-20:], sep="\n", file=sys.stderr)
                raise
            finally:
                process.kill()

    def format(self, file, settings):
        """Writes a broker's settings to `file`, and prepares its data folder."""
        (self.folder / file).write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        self.run("kafka-storage.sh", "format", "--config", file, "--cluster-id", "ZGlzdGxvZy10ZXN0cy0wMQ")

    @contextlib.contextmanager
    def full_size_broker(self, file):
        """Yields the process of a broker with Kafka's own options for the heap and the compiler. It prints to `file`.log."""
        environment = self._options["env"] | {"KAFKA_HEAP_OPTS": "", "KAFKA_JVM_PERFORMANCE_OPTS": ""}
        with (self.folder / f"{file}.log").open("w") as log, subprocess.Popen(
                [*BOUND, "kafka-server-start.sh", file], stdout=log, stderr=log, cwd=self.folder, env=environment) as process:
            try:
                yield process
            finally:
                process.kill()

    @contextlib.contextmanager
    def broker(self):
        """Yields the address of a cluster of one broker."""
        address, controller = (f"127.0.0.1:{port}" for port in clusters.free_ports(2))
        settings = {
            "process.roles": "broker,controller", "node.id": 1, "controller.quorum.voters": f"1@{controller}",
            "listeners": f"PLAINTEXT://{address},CONTROLLER://{controller}", "advertised.listeners": f"PLAINTEXT://{address}",
            "controller.listener.names": "CONTROLLER", "log.dirs": self.folder / "kafka-data",
            "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 1, "offsets.topic.replication.factor": 1,
            **{f"transaction.state.log.{name}": 1 for name in ("num.partitions", "replication.factor", "min.isr")}}
        self.format("broker.properties", settings)
        with self.running("kafka-server-start.sh broker.properties") as output:
            within(60, lambda: "Kafka Server started" in output(), "Kafka starts")
            yield address
