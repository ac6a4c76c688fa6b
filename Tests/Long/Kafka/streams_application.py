"""A Kafka Streams application with a repartition topic and a changelog, on the Kafka port.

    streams_application.py KAFKA [CHECK ...]     KAFKA: the folder of a Kafka release
"""

import collections
import contextlib
import signal
import subprocess
import sys

from harness import checks, servers
from harness.checks import equal, true, within
from harness.kafka import kafkas, release
from harness.kafka.compactedtopics import compact_with_trailing_gaps
from harness.kafka.javaclients import connection, java, properties
from harness.kafka.kafkaclients import has_open_records, stored, write
from harness.kafka.wordcounts import PROGRAMS, check_counted_once

check = checks.Checks()
SENTENCES = [b"to be or not to be", b"that is the question"] * 50
WORDS = collections.Counter(b" ".join(SENTENCES).split())
PARTITIONS = 3


@contextlib.contextmanager
def application(cluster, home, state, **more):
    """Yields the process. `state` names the folder of its stores."""
    settings = {**connection(cluster), "application.id": "counter", "state.dir": cluster.workspace.path / state,
                "commit.interval.ms": 200, "repartition.purge.interval.ms": 200,
                # Streams does not leave its group, so the next process waits this long.
                "session.timeout.ms": 6000, "heartbeat.interval.ms": 500, **more}
    command = [*java(home / "libs"), PROGRAMS / "JavaWordCount.java", properties(cluster, settings)]
    with subprocess.Popen(command, stdout=sys.stderr) as process:
        try:
            yield process
            process.terminate()
            process.wait(checks.HANG)
        finally:
            process.kill()


def exact(rounds):
    return {word: rounds * each for word, each in WORDS.items()}


def write_sentences(cluster):
    write(cluster, "sentences", [{"value": sentence, "partition": number % PARTITIONS}
                                 for number, sentence in enumerate(SENTENCES)], enable_idempotence=True)


def count(cluster, process, rounds):
    """Writes the sentences once more. Returns the counts when none is below that of so many rounds."""
    def counts():
        equal(process.poll(), None, "the application's exit code")
        found = {record.key: int(record.value) for record in stored(cluster.leader(), "counts")}
        return all(found.get(word, 0) >= rounds * each for word, each in WORDS.items()) and found
    write_sentences(cluster)
    return within(45, counts, f"the words of round {rounds} are counted")


def is_purged(cluster):
    with cluster.raw() as raw:
        ends = [[raw.list_offset("counter-words-repartition", time, partition).offset for time in (-2, -1)]
                for partition in range(PARTITIONS)]
    return all(first == end for first, end in ends)


@check
def streams_counts_words_and_restores_its_state(home):
    with servers.Workspace() as workspace:
        cluster = kafkas.cluster(workspace, elections=True)
        cluster.create("sentences", PARTITIONS)
        cluster.create("counts")
        with application(cluster, home, "first") as process:
            equal(count(cluster, process, 1), exact(1))
            within(30, lambda: is_purged(cluster), "Streams deletes the repartitioned records that it has counted")
        compact_with_trailing_gaps(cluster, "counter-totals-changelog", PARTITIONS)
        # With an empty folder and a purged repartition topic, the counts can only come from the changelog.
        with application(cluster, home, "second") as process:
            equal(count(cluster, process, 2), exact(2))
            cluster.leader().kill()
            count(cluster, process, 3)
            process.kill()
        with application(cluster, home, "second") as process:
            found = count(cluster, process, 4)
            true(found.keys() == WORDS.keys(), f"the words are {list(found)}")


@check
def streams_counts_exactly_once_through_kills(home):
    # Without a cache, each word has its own output.
    settings = {"processing.guarantee": "exactly_once_v2", "statestore.cache.max.bytes": 0}
    with servers.Workspace() as workspace:
        cluster, rounds = kafkas.cluster(workspace, elections=True), 1
        cluster.create("sentences", PARTITIONS)
        cluster.create("counts")

        def freezes_in_a_transaction():
            nonlocal rounds
            process.send_signal(signal.SIGCONT)
            write_sentences(cluster)
            rounds += 1
            with cluster.raw() as raw:
                within(30, lambda: raw.list_offset("counts").offset > (rounds - 1) * WORDS.total(), "Streams counts")
            process.send_signal(signal.SIGSTOP)
            return has_open_records(cluster, "counts")
        with application(cluster, home, "state", **settings) as process:
            equal(count(cluster, process, rounds), exact(rounds))
            within(30, freezes_in_a_transaction, "Streams has uncommitted counts")
            cluster.leader().kill()
            process.send_signal(signal.SIGCONT)
            rounds += 1
            equal(count(cluster, process, rounds), exact(rounds))
            within(30, freezes_in_a_transaction, "Streams has uncommitted counts")
            process.kill()
        with application(cluster, home, "state", **settings) as process:
            count(cluster, process, rounds + 1)
        check_counted_once(cluster, exact(rounds + 1))


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run(release.named(sys.argv), only=sys.argv[2:]))
