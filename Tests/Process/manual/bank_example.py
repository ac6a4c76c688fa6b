"""Runs Examples/bank: the commands of its README, and transfers that race.

    bank_example.py [CHECK ...]
"""

import concurrent.futures
import random
import re
import subprocess
import sys

import distlog
from harness import checks, clusters, servers
from harness.checks import HANG, equal
from harness.clients import pythonlibrary
from harness.kafka.kafkaclients import stored
from harness.workers.examplebank import PROGRAM, Customers, example
from harness.workers.examplejobs import running

check = checks.Checks()


@check
def the_readme_is_right(cluster: clusters.Cluster, client: distlog.Client) -> None:
    lines = re.findall(r"^python3 Examples/bank/bank.py (.*?) +# (.*)", PROGRAM.with_name("README.md").read_text(), re.MULTILINE)
    equal(len(lines), 7)
    for words, says in lines:
        with running(cluster.nodes[0], PROGRAM, *words.split(), folder=cluster.workspace.path,
                     stderr=subprocess.STDOUT) as process:
            equal(", ".join(process.stdout.read().decode().splitlines()), says, words)
            equal(process.wait(HANG), int(says.startswith("refused")), f"the exit code of {words}")
    client.delete_group("balances")
    client.delete_log(example.LOG)


@check
def transfers_that_race_overdraw_nothing_and_are_projected_once(cluster: clusters.Cluster, client: distlog.Client) -> None:
    customers = Customers(client, accounts=4)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(customers.transfer, map(random.Random, range(80))))
    balances = customers.audit(stored(cluster.leader(), example.LOG))
    projection = example.Projection(str(cluster.workspace.path / "race.db"))
    for group in "first", "again":  # the second delivers each event once more
        client.group(group, example.LOG, stop="end").run_batches(projection.apply)
        equal(projection.balances(), balances)


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=clusters.CALM).start().await_followers()
        with pythonlibrary.client(cluster, timeout=HANG) as client:
            sys.exit(check.run(cluster, client, only=sys.argv[1:]))
