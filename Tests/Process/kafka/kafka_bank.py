"""Three tellers move money between accounts on 12 partitions, while they and the leaders are killed and frozen.

    kafka_bank.py [--rounds N] [--protocol consumer]

In each round, a teller freezes inside a transaction, and the leader fails. At the end, all servers restart between two
transactions. A reader on each port follows the ledger throughout.
"""

# ci:
# ci: --rounds 1 --protocol consumer
# long: --rounds 18
# long: --rounds 3 --protocol consumer

import argparse
import contextlib
import signal
import sys

from harness import checks, servers, testclock
from harness.checks import equal, true
from harness.kafka import kafkas
from harness.kafka.bank import Bank, over_http, over_kafka
from harness.kafka.kafkaclients import stored
from harness.programs import teller
from harness.programs.teller import PARTITIONS

check = checks.Checks()
FAULTS = ["replaced while frozen", "killed", "frozen past its timeouts"]


# Each of these readers yields lists of (partition, offset, value), and an empty one when it has waited in vain.


def play(bank, number):
    """18 rounds have all combinations of the faults and the steps."""
    cluster, leader = bank.cluster, bank.cluster.leader()
    freezes, fault, step = number % 2, FAULTS[number % 3], teller.STEPS[(number + number // 6) % 3]
    print(f"  round {number + 1}: leader {'frozen' if freezes else 'killed'}, teller {fault}, {step}", file=sys.stderr)
    (cluster.workspace.path / step).touch()
    bank.order()
    name = bank.until(bank.tellers.frozen, "a teller freezes")
    victim = bank.tellers.current[name]
    leader.freeze() if freezes else leader.kill()
    try:
        cluster.leader(among=[node for node in cluster.nodes if node is not leader])
        if fault == "frozen past its timeouts":
            # The other tellers give up on a frozen leader, too. It wakes with requests that they have repeated elsewhere.
            testclock.sleep(teller.TIMEOUT)
    finally:
        leader.signal(signal.SIGCONT) if freezes else leader.start()
    if fault == "killed":
        victim.kill()
    if fault != "frozen past its timeouts":
        bank.tellers.start(name)
    bank.audit()
    victim.send_signal(signal.SIGCONT)
    if fault == "replaced while frozen":
        bank.until(lambda: victim.poll() is not None, "the zombie ends")
        true(victim.returncode in (teller.FENCED, teller.REPLACED), f"the zombie ends with {victim.returncode}")


def restart_between_transactions(bank):
    """A teller that hangs keeps its partitions, so the audit fails."""
    cluster = bank.cluster
    print("  all servers restart between transactions", file=sys.stderr)
    (cluster.workspace.path / teller.HASTE).touch()
    for restarts in False, True:
        if restarts:
            for node in cluster.nodes:
                node.kill()
            cluster.start().await_brokers()
        bank.order()
        bank.audit()


@check
def each_transfer_is_booked_once_and_no_port_shows_an_aborted_record(cluster, rounds, protocol):
    for topic in "transfers", "ledger":
        cluster.create(topic, PARTITIONS)
    with contextlib.ExitStack() as stack:
        bank = Bank(cluster, stack, protocol)
        with cluster.raw() as raw:
            def all_have_joined():
                (group,) = raw.ask("DescribeGroups", groups=["tellers"]).groups
                return (group.group_state, len(group.members)) == ("Stable", 3)
            bank.until(all_have_joined, "the tellers form their group")
        for number in range(rounds):
            play(bank, number)
        restart_between_transactions(bank)
        for node in cluster.await_followers().nodes:
            bank.compare([(partition, record.offset, record.value) for partition in range(PARTITIONS)
                          for record in stored(node, "ledger", partition)], f"gRPC of {node.id}")
            bank.reread(over_http([node]), f"HTTP of {node.id}")
        bank.reread(over_kafka(cluster, "read_uncommitted"), "read_uncommitted")
        bank.audit()
        with cluster.raw() as raw:
            equal([raw.committed("tellers", "transfers", partition).committed_offset for partition in range(PARTITIONS)],
                  [len(bank.expected) // 2 // PARTITIONS] * PARTITIONS, "the group's offsets")
            aborted = sum(raw.list_offset("ledger", -1, partition).offset for partition in range(PARTITIONS)) - len(bank.expected)
    true(aborted > 0, "no record was aborted")
    print(f"{rounds} rounds, {len(bank.expected) // 2:,} transfers, {aborted:,} aborted records")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--rounds", type=int, default=2)
    parser.add_argument("--protocol", choices=["classic", "consumer", "both"], default="classic")
    options = parser.parse_args()
    checks.give_up_after(140 + 20 * options.rounds)
    with servers.Workspace() as workspace:
        started = kafkas.cluster(workspace, "--kafka-session-timeout", "6s", elections=True)
        sys.exit(check.run(started, options.rounds, options.protocol))
