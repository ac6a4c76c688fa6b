"""Kafka's command-line tools on the Kafka port.

    tools.py KAFKA [CHECK ...]     KAFKA: the folder of a Kafka release
"""

import json
import re
import sys
import time

import confluent_kafka as confluent

from harness import checks, servers
from harness.checks import equal, true
from harness.kafka import kafkas, release
from harness.kafka.javaclients import connection, properties
from harness.kafka.kafkaclients import member, take, values, write

check = checks.Checks()
RULES = "p, alice, orders-*, produce\np, alice, orders-audit, produce, deny"
# Kafka 4.2 prints a notice for each of these options.
FORMER_OPTIONS = {"console-producer": "--producer.config", "console-consumer": "--consumer.config", "cluster": "--config",
                  "leader-election": "--admin.config"}


class Tools:
    """Runs `kafka-NAME.sh` as root of a cluster, or with the settings in `file`."""

    def __init__(self, cluster, home):
        self._programs, self._bootstrap = release.Release(home, cluster.workspace.path), cluster.bootstrap()
        self._file = properties(cluster, connection(cluster))
        self.is_4_2 = release.version(home / "libs") >= (4, 2)

    def __call__(self, line, *patterns, text="", code=0, file=None):
        """`line` is the name and its arguments. Each pattern must be in the output, whose runs of blanks count as one."""
        name, *words = line.split()
        option = "--command-config" if self.is_4_2 else FORMER_OPTIONS.get(name, "--command-config")
        target = ["--bootstrap-server", self._bootstrap, option, file or self._file]
        if name == "consumer-groups":
            target += ["--timeout", int(checks.HANG * 1000)]
        # Only this tool wants its subcommand first.
        words = [*words, *target] if name == "cluster" else [*target, *words]
        found = self._programs.run(f"kafka-{name}.sh", *words, text=text, code=code)
        printed = "\n".join(" ".join(row.split()) for row in (found.stdout + found.stderr).splitlines())
        for pattern in patterns:
            true(re.search(pattern, printed, re.M), f"{line} does not print {pattern!r}, but {printed}")
        true(code != 0 or not re.search(r"Exception|ERROR|WARN\b", printed), f"{line} complains: {printed}")
        return found.stdout


@check
def topics_are_created_described_grown_and_deleted(cluster, tool):
    name = "__" + "n" * 247
    tool("topics --create --topic managed --partitions 2 --replication-factor 3 --config retention.ms=3600000", "^Created topic")
    tool("topics --create --topic managed", "TopicExistsException", code=1)
    tool("topics --alter --topic managed --partitions 3")
    cluster.await_topic("managed", 3)
    tool("topics --describe --topic managed", r"TopicId: (?!A{22})[\w-]{22} PartitionCount: 3 ReplicationFactor: 3",
         "Configs: retention.ms=3600000$", r"Partition: 2 Leader: \d Replicas: \d,\d,\d Isr: \d,\d,\d")
    equal(tool("topics --describe --under-replicated-partitions"), "")
    tool(f"topics --create --topic {name}", "^Created topic")
    cluster.await_topic(name, 1)
    tool("topics --list", "^managed$", f"^{name}$")
    tool("topics --delete --topic managed")
    cluster.await_topic("managed", 0)


@check
def settings_of_topics_and_brokers_are_shown(cluster, tool):
    cluster.create("tuned")
    tool("configs --topic tuned --alter --add-config segment.ms=60000,cleanup.policy=[compact,delete],flush.ms=5", "^Completed")
    tool("configs --topic tuned --alter --delete-config flush.ms", "^Completed")
    shown = re.findall(r"^ +(\S+) sensitive", tool("configs --topic tuned --describe"), re.M)
    equal(sorted(shown), ["cleanup.policy=compact,delete", "segment.ms=60000"])
    equal(tool("configs --topic tuned --describe --all").count("sensitive=false"), 36, "the number of settings")
    tool("configs --topic tuned --alter --add-config segment.ms=soon", "segment.ms must be", code=1)
    equal(tool("configs --entity-type brokers --describe --all", "^num.partitions=1 ").count("All configs for broker"), 3)
    tool("configs --entity-type brokers --entity-default --describe", "^Default configs for brokers")
    tool("configs --entity-type brokers --entity-default --alter --add-config log.retention.ms=1", "distlog", code=1)


@check
def the_console_produces_and_consumes(cluster, tool):
    cluster.create("console")
    lines = "".join(f"origin:test\tkey{number}\tcafé {number}\n" for number in range(100))
    reader, formatter = ("--reader-property", "--formatter-property") if tool.is_4_2 else ("--property", "--property")
    tool(f"console-producer --topic console {reader} parse.key=true {reader} parse.headers=true", text=lines)
    equal(tool("console-consumer --topic console --from-beginning --max-messages 100"
               f" {formatter} print.key=true {formatter} print.headers=true"), lines)


@check
def groups_are_listed_described_reset_and_deleted(cluster, tool):
    cluster.create("grouped")
    write(cluster, "grouped", [{"value": b"x"}] * 10)
    with member(cluster, "grouped", "idle") as consumer:
        take(consumer, 10)
    with member(cluster, "grouped", "busy", client_id="worker") as consumer:
        take(consumer, 10)
        true("idle" not in tool("consumer-groups --list --state Stable", "^busy Stable$"), "an empty group is listed as stable")
        true("busy" not in tool("consumer-groups --list --state Empty", "^idle Empty$"), "a stable group is listed as empty")
        tool("consumer-groups --describe --group busy --members --verbose", r"^busy \S+ /127.0.0.1 worker 1 .*0")
        tool("consumer-groups --describe --group busy --state", r"^busy .* range Stable 1$")
        tool("consumer-groups --delete --group busy", "GroupNotEmptyException", code=None)
    tool("consumer-groups --reset-offsets --group idle --topic grouped --shift-by -4 --execute", "idle grouped 0 6$")
    tool("consumer-groups --describe --group idle", "^idle grouped 0 6 10 4 ")
    tool("consumer-groups --delete-offsets --group busy --topic grouped", "grouped 0 Successful")
    tool("consumer-groups --delete --group idle", "was successful")
    true("idle" not in tool("consumer-groups --list"), "a deleted group is listed")


@check
def offsets_are_found_and_records_deleted(cluster, tool):
    cluster.create("timed")
    now = int(time.time() * 1000)
    write(cluster, "timed", [{"value": b"x", "timestamp": now + shift} for shift in (-3000, -2000, 600_000, -1000, 0)])
    for moment, offset in ("latest", 5), ("max-timestamp", 2), (now - 2500, 1):
        equal(tool(f"get-offsets --topic timed --time {moment}"), f"timed:0:{offset}\n")
    plan = cluster.workspace.path / "deletion.json"
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "timed", "partition": 0, "offset": 3}]}))
    tool(f"delete-records --offset-json-file {plan}", "timed-0 low_watermark: 3")
    for moment, offset in ("earliest", 3), ("max-timestamp", 4):
        equal(tool(f"get-offsets --topic timed --time {moment}"), f"timed:0:{offset}\n")


@check
def the_cluster_and_its_folders_are_described(cluster, tool):
    cluster.create("sized")
    write(cluster, "sized", [{"value": b"x" * 1000}] * 10)
    cluster.await_same_end()
    brokers = json.loads(tool("log-dirs --describe --topic-list sized").splitlines()[-1])["brokers"]
    found = [(each["partition"], each["size"] >= 10_000) for broker in brokers for each in broker["logDirs"][0]["partitions"]]
    equal(found, [("sized-0", True)] * 3)
    tool("cluster cluster-id", r"^Cluster ID: \S+$")
    versions = tool("broker-api-versions", r"Metadata\(3\): \d+ to 12 \[usable: 12\]")
    equal(versions.count("Fetch(1)"), 3, "the number of brokers")
    tool("features describe")
    tool("metadata-quorum describe --status", r"^LeaderId: \d$", r"^CurrentVoters: (.*KAFKA://127.0.0.1:\d+){3}")
    equal(tool("metadata-quorum describe --replication --human-readable", "ms ago Leader$").count("Follower"), 2)


@check
def the_options_of_kafka_4_are_served(cluster: kafkas.Cluster, tool: Tools) -> None:
    if not tool.is_4_2:
        print("NOT TRIED: options that need the tools of Kafka 4.2")
        return
    cluster.create("kept")
    equal(tool("cluster list-endpoints --include-fenced-brokers").count("unfenced"), 3)
    equal(tool("get-offsets --topic kept --time earliest-pending-upload"), "")
    tool("configs --topic kept --alter --add-config cleanup.policy=[]", "^Completed")
    tool("configs --topic kept --describe", "^cleanup.policy= sensitive")
    with cluster.raw() as raw:
        equal(raw.commit("keeper", "kept", 0).error_code, 0)
    tool("configs --entity-type groups --describe --all", "^All configs for group keeper")


@check
def the_files_rules_are_listed_and_cannot_be_changed(_, tool):
    tool("acls --list --principal User:alice", "name=orders-, patternType=PREFIXED",
         r"principal=User:alice, host=\*, operation=WRITE, permissionType=DENY")
    tool("acls --list", "principal=User:root")
    tool("acls --remove --force --deny-principal User:alice --operation Write --topic orders-audit",
         "in the file acl.policy", code=1)


@check
def a_user_is_created_granted_its_rights_and_deleted(cluster: kafkas.Cluster, tool: Tools) -> None:
    user, rights = "configs --entity-type users --entity-name bob", "--allow-principal User:bob --topic bobs"
    bob = properties(cluster, connection(cluster, "secret", "bob", "SCRAM-SHA-512"), "bob")
    tool(f"{user} --alter --add-config SCRAM-SHA-256=[iterations=8192,password=secret],SCRAM-SHA-512=[password=secret]")
    tool("configs --entity-type users --describe", "'bob' are SCRAM-SHA-256=iterations=8192, SCRAM-SHA-512=iterations=4096")
    tool(f"acls --add {rights} --producer --idempotent --transactional-id app:1 --consumer --group app:1")
    tool(f"acls --add {rights} --operation Delete --allow-host 127.0.0.1", r"the host must be \*", code=1)
    equal(tool("acls --list --principal User:bob", "resourceType=GROUP, name=app:1,").count("principal=User:bob"), 8)
    tool("topics --create --topic bobs", file=bob)
    tool("console-producer --topic bobs", text="paid\n", file=bob)
    tool("console-consumer --topic bobs --group app:1 --from-beginning --max-messages 1", "^paid$", file=bob)
    tool("consumer-groups --describe --group app:1", "^app:1 bobs 0 1 1 0", file=bob)
    tool("topics --delete --topic bobs", "TopicAuthorizationException", code=1, file=bob)
    tool(f"acls --remove --force {rights} --producer")
    equal(re.findall(r"operation=(\w+)", tool("acls --list --topic bobs")), ["READ"])
    tool(f"{user} --alter --delete-config SCRAM-SHA-256,SCRAM-SHA-512")
    tool("topics --list", "the user name or the password is wrong", code=1, file=bob)


@check
def transactions_are_listed_described_and_aborted(cluster, tool):
    cluster.create("paid")
    write(cluster, "paid", [{"value": b"plain"}] * 7)
    producer = confluent.Producer(cluster.librdkafka(transactional_id="payer", transaction_timeout_ms=900_000))
    producer.init_transactions(checks.HANG)
    producer.begin_transaction()
    producer.produce("paid", b"open")
    equal(producer.flush(checks.HANG), 0, "records without a report")
    broker, number = tool("transactions list", r"^payer \d+ \d+ Ongoing$").split()[-3:-1]
    tool("transactions describe --transactional-id payer", rf"^{broker} payer {number} 0 Ongoing 900000 \d+ \d+ paid-0$")
    tool("transactions describe-producers --topic paid --partition 0", rf"^{number} 0 .* 7$")
    hanging = tool("transactions find-hanging --topic paid --max-transaction-timeout 0", "^Topic Partition ProducerId")
    true("paid" not in hanging, f"a transaction counts as hanging: {hanging}")
    tool("transactions abort --topic paid --partition 0 --start-offset 7")
    tool("transactions list", f"^payer {broker} {number} CompleteAbort$")
    equal(values(cluster, "paid"), [b"plain"] * 7)


@check
def features_that_distlog_lacks_are_empty_or_refused_with_a_reason(cluster, tool):
    cluster.create("led")
    tool("reassign-partitions --list", "^No partition reassignments found")
    tool("leader-election --election-type preferred --topic led --partition 0", "^Valid replica already elected")
    tool("leader-election --election-type preferred --all-topic-partitions")
    for kind in "clients", "users":
        equal(tool(f"configs --entity-type {kind} --describe"), "", f"the quotas of {kind}")
    tool("configs --client app --alter --add-config producer_byte_rate=1000", "distlog", code=1)


if __name__ == "__main__":
    checks.give_up_after(500)
    home = release.named(sys.argv)
    with servers.Workspace() as workspace:
        started = kafkas.cluster(workspace, rules=RULES)
        sys.exit(check.run(started, Tools(started, home), only=sys.argv[2:]))
