"""sarama, kafka-go, rsyslog and quixstreams on the Kafka port. scripts/test/kafka.sh provides them.

Usage: programs.py [CHECK ...]
"""

import collections
import contextlib
import json
import subprocess
import sys

from harness import checks, servers
from harness.checks import equal, within
from harness.kafka import kafkas
from harness.kafka.compactedtopics import abort, compact_with_trailing_gaps, end_with_expired_tombstone
from harness.kafka.kafkaclients import has_open_records, stored, values, write
from harness.kafka.wordcounts import PROGRAMS, check_counted_once, run

check = checks.Checks()
BUILD = servers.REPOSITORY / ".build" / "kafka"


@check
def sarama_produces_resumes_and_manages(cluster):
    for version in "0.11.0.0", "1.0.0", "2.2.0":
        topic, root = f"sarama-{version}", cluster.root
        read = run(BUILD / "sarama", cluster.bootstrap(), root.ca, root.certificate, root.key, version, topic).split()
        for found in read, values(cluster, topic, 3):
            equal(sorted(map(int, found)), list(range(120)), f"the values of {topic}")
        cluster.await_topic(f"{topic}-gone", 0)


@check
def kafka_go_gets_no_marker_and_reaches_the_end(cluster):
    def messages(topic):
        root, server = cluster.root, cluster.bootstrap().split(",")[0]
        return run(BUILD / "kafkago", server, root.ca, root.certificate, root.key, topic).split()
    if not (BUILD / "kafkago").exists():
        print("NOT TRIED: kafka-go, because KAFKA_GO names no GOPATH with it")
        return
    cluster.create("only-aborted")
    with cluster.raw() as kafka:
        end_with_expired_tombstone(kafka, "expired")
        cluster.await_topic("expired", 1)
        equal(messages("expired"), [b"0:a", b"4:c"])
        for topic in "expired", "only-aborted":
            abort(kafka, topic, 3)
    equal(messages("expired"), [b"0:a", b"4:c"])
    equal(messages("only-aborted"), [], "the messages of a marker with the base offset -1")


@check
def rsyslog_ships_a_file(cluster):
    cluster.create("syslog")
    folder, lines = cluster.workspace.path, [f"line {number}: café".encode() for number in range(2000)]
    (folder / "shipped").write_bytes(b"\n".join([*lines, b""]))
    settings = cluster.librdkafka()
    brokers = settings.pop("bootstrap.servers").split(",")
    (folder / "rsyslog.conf").write_text(f"""
        global(workDirectory="{folder}" processInternalMessages="on")
        module(load="imfile")
        module(load="omkafka")
        template(name="line" type="string" string="%msg%")
        input(type="imfile" file="{folder}/shipped" tag="shipped" ruleset="ship")
        ruleset(name="ship") {{
          action(type="omkafka" topic="syslog" template="line" broker={json.dumps(brokers)}
                 confParam={json.dumps([f"{name}={value}" for name, value in settings.items()])})
        }}
        action(type="omfile" file="{folder}/rsyslog.log")
        """)
    (modules,) = BUILD.glob("rsyslog/usr/lib/*/rsyslog")
    command = [BUILD / "rsyslog/usr/sbin/rsyslogd", "-n", "-iNONE", "-M", modules, "-f", folder / "rsyslog.conf"]
    with subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command]) as rsyslog:
        try:
            within(15, lambda: len(values(cluster, "syslog")) >= len(lines), "all lines arrive")
        finally:
            rsyslog.kill()
    equal(values(cluster, "syslog"), lines)


@check
def quixstreams_counts_by_key_and_recovers_its_state(cluster):
    cluster.create("words", 3)
    words = b"to be or not to be that is the question".split() * 10
    for runs in 1, 2, 3:
        if runs == 3:
            compact_with_trailing_gaps(cluster, "changelog__counting--words--default", 3)
        write(cluster, "words", [{"key": word, "value": b"{}"} for word in words])
        # Each run has an empty folder, so the later ones need the changelog topic.
        run(BUILD / "venv/bin/python", PROGRAMS / "word_count.py", json.dumps(cluster.librdkafka()),
            cluster.workspace.path / f"state-{runs}", str(len(words)), "at-least-once")
        counts = {record.key: int(record.value) for record in stored(cluster.leader(), "counts")}
        equal(counts, {word: runs * words.count(word) for word in words})


@check
def quixstreams_counts_exactly_once_through_kills(_):
    words = b"to be or not to be that is the question".split() * 10
    with servers.Workspace() as folder:
        cluster = kafkas.cluster(folder, elections=True)
        cluster.create("words", 3)
        cluster.create("counts")
        command = ["setpriv", "--pdeathsig", "KILL", BUILD / "venv/bin/python", PROGRAMS / "word_count.py",
                   json.dumps(cluster.librdkafka()), folder.path / "state", "0", "exactly-once"]

        @contextlib.contextmanager
        def application():
            with subprocess.Popen(command) as process:
                try:
                    yield
                    equal(process.poll(), None, "the application's exit code")
                finally:
                    process.kill()

        def open_transaction():
            write(cluster, "words", [{"key": word, "value": b"{}"} for word in words], enable_idempotence=True)
            within(30, lambda: has_open_records(cluster, "counts"), "quixstreams has uncommitted counts")

        def await_counts(rounds):
            within(45, lambda: not has_open_records(cluster, "counts") and len(values(cluster, "counts")) >= rounds * len(words),
                   "all words are counted")
        with application():
            open_transaction()
            cluster.leader().kill()
            await_counts(1)
            open_transaction()
        with application():
            await_counts(2)
        check_counted_once(cluster, collections.Counter(words * 2))


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as workspace:
        sys.exit(check.run(kafkas.cluster(workspace), only=sys.argv[1:]))
