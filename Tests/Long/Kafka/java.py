"""Kafka's Java client and a distributed Connect worker on the Kafka port.

    java.py JARS [CHECK ...]     JARS: a folder such as `libs` of a Kafka release
"""

import contextlib
import json
import pathlib
import subprocess
import sys

from harness import checks, clusters, servers
from harness.checks import equal, within
from harness.clients import web
from harness.kafka import kafkas, kafkausers, rawkafka, release
from harness.kafka.javaclients import connection, java, properties
from harness.kafka.kafkaclients import values
from harness.kafka.restoredtopics import KEPT, LOST, NEW, backed_up, restore
from harness.kafka.wordcounts import PROGRAMS, run

check = checks.Checks()


@check
def the_client_produces_resumes_and_manages(cluster, jars):
    expected = sorted(f"{codec}-{number}".encode() for codec in rawkafka.CODECS for number in range(50))
    for topic, token in ("certificate", None), ("token", cluster.token()):
        run(*java(jars), PROGRAMS / "JavaClient.java", properties(cluster, connection(cluster, token)), topic)
        equal(sorted(values(cluster, topic, 3)), expected)
        cluster.await_topic(f"{topic}-gone", 0)


@check
def the_client_logs_in_by_each_mechanism(cluster: kafkas.Cluster, jars: pathlib.Path) -> None:
    with cluster.raw() as root:
        kafkausers.create_user(root, "duke", *((kafkausers.ALL, kind, "*") for kind in (kafkausers.TOPIC, kafkausers.GROUP)))
    for mechanism in kafkausers.MECHANISMS:
        settings = connection(cluster, kafkausers.PASSWORD, "duke", mechanism)
        run(*java(jars), PROGRAMS / "JavaClient.java", properties(cluster, settings), mechanism)
        equal(len(values(cluster, mechanism, 3)), 250)


@check
def transactions_commit_abort_and_fence(cluster, jars):
    cluster.create("atomic", 2)
    run(*java(jars), PROGRAMS / "JavaTransactions.java", properties(cluster, connection(cluster)), "atomic")
    equal(values(cluster, "atomic", 2), [b"first", b"second"] * 2)


@check
def an_idempotent_producer_goes_on_in_a_recreated_topic(cluster, jars):
    run(*java(jars), PROGRAMS / "JavaRecreation.java", properties(cluster, connection(cluster)), "recreated")


@check
def the_clients_see_the_time_of_the_append(cluster, jars):
    run(*java(jars), PROGRAMS / "JavaAppendTime.java", properties(cluster, connection(cluster)), "stamped")


@check
def each_request_of_a_broker_gets_a_response_that_kafka_parses(cluster, jars):
    with cluster.raw() as raw:
        newest = {one.api_key: one.max_version for one in raw.ask("ApiVersions").api_keys}
    # All requests of 3.9 are answered; of later releases, the advertised ones.
    is_old = release.version(jars) == (3, 9)
    answered = set()
    with subprocess.Popen([*java(jars), PROGRAMS / "JavaRequests.java"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as process:
        for _, api, version, data in (line.split() for line in process.stdout if line.startswith("request ")):
            if not is_old and int(version) > newest.get(int(api), -1):
                print(file=process.stdin, flush=True)
                continue
            with cluster.raw() as raw:
                raw.socket.sendall((len(data) // 2).to_bytes(4, "big") + bytes.fromhex(data))
                print(raw.frame().hex(), file=process.stdin, flush=True)
            answered.add(api)
    equal((process.returncode, len(answered)), (0, 63 if is_old else len(newest)), "the exit code, and the kinds of requests")


@check
def a_share_consumer_fails_and_resources_are_listed(cluster: kafkas.Cluster, jars: pathlib.Path) -> None:
    if release.version(jars) < (4, 2):
        print("NOT TRIED: share groups and resources, because they need the jars of Kafka 4.2")
        return
    run(*java(jars), PROGRAMS / "JavaShare.java", properties(cluster, connection(cluster)), "default")


@check
def the_consumer_goes_back_to_the_end_of_a_backup(_, jars):
    with servers.Workspace() as folder:
        cluster, output = backed_up(folder), folder.path / "output"
        command = [*java(jars), PROGRAMS / "JavaReader.java", properties(cluster, connection(cluster)), "orders"]

        def expect(sent):
            def read():
                return [line[6:] for line in output.read_bytes().splitlines() if line.startswith(b"value ")]
            within(30, lambda: sent[-1] in read(), "the consumer reads the last record")
            equal(read(), sent)
        with output.open("wb") as file, subprocess.Popen(command, stdout=file) as process:
            try:
                expect(KEPT + LOST)
                restore(cluster)
                expect(KEPT + LOST + NEW)
            finally:
                process.kill()


@contextlib.contextmanager
def worker(cluster, jars, port):
    settings = {
        **{role + name: value for role in ("", "producer.", "consumer.", "admin.")
           for name, value in connection(cluster).items()},
        **{f"{kind}.storage.topic": f"connect-{kind}" for kind in ("config", "offset", "status")},
        **{f"{part}.converter": "org.apache.kafka.connect.storage.StringConverter" for part in ("key", "value")},
        "group.id": "connect", "listeners": f"http://127.0.0.1:{port}", "plugin.discovery": "service_load"}

    def is_ready():
        equal(process.poll(), None, "the worker's exit code")
        with contextlib.suppress(OSError):
            return web.ask(port, path="/connectors", host="127.0.0.1").status == 200
    command = [*java(jars), "org.apache.kafka.connect.cli.ConnectDistributed", properties(cluster, settings)]
    with subprocess.Popen(command, stdout=sys.stderr) as process:
        try:
            within(60, is_ready, "the worker answers")
            yield
            process.terminate()
            process.wait(checks.HANG)
        finally:
            process.kill()


@check
def connect_copies_a_file_through_a_failover_and_a_restart(cluster, jars):
    (port,), source, sink = clusters.free_ports(1), cluster.workspace.path / "source", cluster.workspace.path / "sink"
    source.touch()
    sink.touch()

    def add(kind, settings):
        body = json.dumps({"connector.class": f"org.apache.kafka.connect.file.FileStream{kind}Connector", **settings})
        answer = web.ask(port, "PUT", f"/connectors/{kind}/config", body, {"content-type": "application/json"},
                         host="127.0.0.1", timeout=2 * checks.HANG)
        equal(answer.status, 201, f"the status of {answer.body}")

    def copy(name):
        with source.open("a") as file:
            file.writelines(f"{name} {number}\n" for number in range(500))
        within(30, lambda: sink.read_text().endswith(f"{name} 499\n"), f"the lines {name} are copied")
        equal(sink.read_text(), source.read_text(), "the copy")

    cluster.create("lines")
    with worker(cluster, jars, port):
        add("Source", {"file": str(source), "topic": "lines"})
        add("Sink", {"file": str(sink), "topics": "lines"})
        copy("at first")
        cluster.leader().kill()
        copy("after the failover")
    # The new worker finds its connectors and their positions in its topics.
    with worker(cluster, jars, port):
        copy("after the restart")
    equal(values(cluster, "lines"), source.read_bytes().splitlines())


if __name__ == "__main__":
    if len(sys.argv) < 2 or not list(pathlib.Path(sys.argv[1]).glob("kafka-clients-*.jar")):
        sys.exit("KAFKA must name the folder of a Kafka release, or JARS a folder with kafka-clients-*.jar")
    checks.give_up_after(400)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace, elections=True), pathlib.Path(sys.argv[1]), only=sys.argv[2:]))
