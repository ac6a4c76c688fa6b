"""Runs docs/moving-from-kafka.md with a real Kafka broker.

    moving.py KAFKA [CHECK ...]     KAFKA: the folder of a Kafka release
"""

import re
import shutil
import sys

import confluent_kafka as confluent

from sides import Side
from harness import checks, servers
from harness.checks import HANG, equal, true, within
from harness.kafka import kafkas, release
from harness.kafka.movingpage import BLOCKS, grant

check = checks.Checks()
TOPICS = {"orders": 3, "payments": 1, "stamped": 1, "tuned": 1}
LEFT_OUT = ["__debezium-heartbeat.db", "mm2-own.internal"]
NOT_COPIED = {
    "message.timestamp.type": "CreateTime", "message.timestamp.difference.max.ms": "86400000", "min.insync.replicas": "1",
    "unclean.leader.election.enable": "true", "leader.replication.throttled.replicas": "0:1",
    "follower.replication.throttled.replicas": "*"}
# The other settings of "tuned" are set to Kafka's defaults.
TUNED = {"cleanup.policy": "compact,delete", "retention.ms": "86400000", "retention.bytes": "1073741824",
         "compression.type": "zstd", "max.message.bytes": "500000", "min.cleanable.dirty.ratio": "0.25"}


def command(marker, source, target):
    """A block of the page, in which `source` stands for Kafka and `target` for distlog."""
    sides = {"kafka": source, "distlog": target}
    text = re.sub(r"\b(kafka|distlog)(?=\.properties|\.internal)", lambda found: sides[found[1]].name, BLOCKS[marker])
    return re.sub(r"\b(kafka|distlog)1:9092", lambda found: sides[found[1]].address, text)


def fill(kafka):
    """Gives Kafka topics whose offsets do not start at 0 or have gaps, and groups at different places."""
    for topic in "orders", "payments", *LEFT_OUT:
        kafka.create(topic, TOPICS.get(topic, 1))
    kafka.create("stamped", settings={"message.timestamp.type": "LogAppendTime"})
    defaults = kafka.settings("orders", own=False)  # Kafka 4 has no message.timestamp.difference.max.ms
    kafka.create("tuned", settings={name: NOT_COPIED.get(name, value) for name, value in defaults.items()} | TUNED)
    kafka.write("orders", "old", 3000)
    kafka.truncate("orders", 100)
    kafka.write("stamped", "old", 10)
    producer = confluent.Producer(kafka.librdkafka(transactional_id="payer"))
    producer.init_transactions(HANG)
    for value, end in ("aborted", producer.abort_transaction), ("committed", producer.commit_transaction):
        producer.begin_transaction()
        producer.produce("payments", value)
        producer.flush(HANG)
        end(HANG)
    kafka.read("orders", "billing")
    kafka.commit("behind", "orders", 700)


def await_copy(programs, source, target, short=()):
    """Waits as the page says. The partitions in `short` end with the marker of a transaction."""
    def offsets(marker):
        rows = [line.rpartition(":") for line in programs.shell(command(marker, source, target)).split()]
        return {name: int(end) for name, _, end in rows if name.split(":")[0] in TOPICS and end != "0"}

    def has_no_lag():
        # On a busy machine, the tool gives up after its five seconds.
        printed = programs.run("bash", "-c", command("groups", source, target), code=None).stdout
        rows = [line.split() for line in printed.splitlines()]
        lags = [(row[0], row[5]) for row in rows if row[1:2] == ["orders"]]
        return lags.count(("billing", "0")) == TOPICS["orders"] and "behind" in dict(lags)
    ends = {name: end - (name in short) for name, end in offsets("ends").items()}
    within(45, lambda: offsets("copied") == ends, f"MirrorMaker has copied up to {ends}")
    within(45, has_no_lag, f"the groups have their offsets in {target.name}")


def compare(source, target):
    equal({topic: target.topics().get(topic) for topic in TOPICS}, TOPICS, "the partition counts")
    for topic in TOPICS:
        true(target.read(topic) == source.read(topic), f"the records of {topic} differ")
        copied = {name: value for name, value in source.settings(topic).items() if name not in NOT_COPIED}
        equal(target.settings(topic), copied, f"the settings of {topic} in {target.name}")


def resume(source, target, label):
    """The last steps of the switch."""
    unread, read = source.read("orders", "behind")[0], target.read("orders", "behind")[0]
    true(unread and read[-len(unread):] == unread, "a group that was behind skips records")
    print(f"  a group that was {len(unread)} records behind repeats {len(read) - len(unread)}", file=sys.stderr)
    equal(target.read("orders", "billing"), [[], [], []], "what a group at the end reads again")
    target.configure("stamped", "message.timestamp.type", "LogAppendTime")
    target.write("orders", label, 300)
    equal([len(records) for records in target.read("orders", "billing")], [100] * 3, "the counts of new records")


def move(programs, kafka, distlog):
    with programs.running(BLOCKS["copy"]):
        within(60, lambda: TOPICS.keys() <= distlog.topics().keys(), "MirrorMaker creates the topics")
        equal(distlog.settings("orders", own=False)["retention.ms"], "-1", "the default retention")
        kafka.write("orders", "during the copy", 300)
        kafka.read("orders", "billing")
        distlog.configure("orders", "retention.bytes", "5000000000")
        kafka.configure("orders", "retention.ms", "172800000")
        within(30, lambda: distlog.settings("orders") == {"retention.ms": "172800000"}, "Kafka's settings replace distlog's")
        await_copy(programs, kafka, distlog, short=["payments:0"])
    compare(kafka, distlog)
    equal(len(kafka.settings("tuned")), len(kafka.settings("tuned", own=False)), "the number of settings that were tried")
    equal(distlog.topics().keys() & LEFT_OUT, set(), "the copies of topics that MirrorMaker leaves out")
    resume(kafka, distlog, "in distlog")


def move_back(programs, kafka, distlog):
    distlog.commit("behind", "orders", 700)
    distlog.configure("stamped", "retention.ms", "-1")
    programs.shell(command("delete", kafka, distlog).replace("orders", ",".join(TOPICS)) + BLOCKS["reverse"])
    # The page's Kafka has at least three brokers.
    kinds = ["", *(f"{kind}.topic." for kind in ("checkpoints", "heartbeats", "offset-syncs")),
             *(f"{kind}.storage." for kind in ("offset", "status", "config"))]
    with (programs.folder / "back.properties").open("a") as file:
        file.writelines(f"{kind}replication.factor = 1\n" for kind in kinds)
    with programs.running(BLOCKS["copy back"]):
        within(60, lambda: TOPICS.keys() <= kafka.topics().keys(), "MirrorMaker creates the topics")
        await_copy(programs, distlog, kafka)
    compare(distlog, kafka)
    equal(kafka.settings("payments", own=False)["retention.ms"], "604800000", "the default retention")
    resume(distlog, kafka, "in Kafka again")


@check
def topics_and_groups_move_to_distlog_and_back(home):
    with servers.Workspace() as workspace:
        cluster, programs = kafkas.cluster(workspace), release.Release(home, workspace.path)
        grant(cluster, "rules")
        mirror = cluster.credentials("mirror")
        for path, name in (mirror.ca, "ca.pem"), (mirror.certificate, "mirror.pem"), (mirror.key, "mirror-key.pem"):
            shutil.copy(path, workspace.path / name)
        with programs.broker() as address:
            kafka, distlog = Side("kafka", {"bootstrap.servers": address}), Side("distlog", cluster.librdkafka())
            fill(kafka)
            (workspace.path / "mm2.properties").write_text(command("mm2.properties", kafka, distlog))
            programs.shell(BLOCKS["prepare"])
            move(programs, kafka, distlog)
            move_back(programs, kafka, distlog)


if __name__ == "__main__":
    checks.give_up_after(400)
    sys.exit(check.run(release.named(sys.argv), only=sys.argv[2:]))
