"""Runs Examples/queues, and a worker of Examples/http-workers on a queue. outbox_example.py has the outbox.

    queue_examples.py [CHECK ...]
"""

import json
import re
import signal
import subprocess
import sys

import distlog
from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.pythonlibrary import connect, values
from harness.kafka import kafkas
from harness.workers import exampleworkers
from harness.workers.examplejobs import EXAMPLES, running

check = checks.Checks()


@check
def a_schedule_reports_each_time_once_whoever_starts_and_stops(cluster: kafkas.Cluster, client: distlog.Client) -> None:
    client.create_log("reports")
    for _ in range(2):
        before = len(values(client, "reports"))
        with running(cluster.nodes[0], EXAMPLES / "recurring.py", 1) as worker:
            within(20, lambda goal=before + 2: len(values(client, "reports")) >= goal, "two more runs")
            worker.terminate()
            equal(worker.wait(checks.HANG), -signal.SIGTERM, "the exit code")
    reports = values(client, "reports")
    equal(reports, sorted(set(reports)), "the reports, by their times")
    true(all(re.fullmatch(r"report for \S+Z", report) for report in reports), f"the reports are {reports}")
    equal([(each.name, each.every) for each in client.schedules("reporting")], [("sales", 1)])
    client.delete_schedule("reporting", "sales")


@check
def a_kafka_producer_adds_a_delayed_job(cluster: kafkas.Cluster, client: distlog.Client) -> None:
    def add(delay: str) -> int:
        with running(cluster.nodes[0], EXAMPLES / "kafka_delay.py", cluster.bootstrap(), delay) as producer:
            return producer.wait(checks.HANG)

    client.create_queue("reminders")
    equal((add("soon"), values(client, "reminders")), (1, []), "the outcome of a bad delay")
    equal(add("1h"), 0, "the exit code")
    job = client.job("reminders", "cart-17")
    equal((job.state, job.due_unix_nano - job.record.timestamp), ("delayed", 3600 * 10**9))


@check
def a_worker_over_http_serves_a_queue_after_the_readmes_changes(cluster: kafkas.Cluster, client: distlog.Client) -> None:
    (command,) = re.findall(r"^(sed .*) > worker.mjs$", (EXAMPLES / "README.md").read_text(), re.M)
    program = cluster.workspace.path / "worker.mjs"
    program.write_bytes(subprocess.run(command, shell=True, cwd=EXAMPLES, check=True, stdout=subprocess.PIPE).stdout)
    client.create_queue("orders")
    client.create_log("invoices")
    client.create_user(exampleworkers.USER, exampleworkers.PASSWORD, distlog.Rule("user:billing", "work", "orders"),
                       distlog.Rule("user:billing", "produce", "invoices"))
    client.produce('{"id": 1, "quantity": 2}', "no order", '{"id": 3, "quantity": 1}', log="orders")
    node = cluster.nodes[0]
    worker = exampleworkers.Worker(cluster.workspace, ["node", program, "billing-1", f"https://{node.host}:{node.http_port}"])
    try:
        within(20, lambda: worker.supervise() or client.describe_queue("orders").handled == 2, "two orders are handled")
    finally:
        worker.kill()
    equal(list(map(json.loads, values(client, "invoices"))), [{"order": 1, "cents": 500}, {"order": 3, "cents": 250}])
    (dead,) = client.jobs("orders")
    true("not JSON" in dead.error, f"the error is {dead.error!r}")


def main() -> int:
    checks.give_up_after(200)
    with servers.Workspace() as workspace:
        cluster = kafkas.Cluster(workspace, count=1).start().await_brokers()
        with connect(cluster.nodes[0], timeout=checks.HANG) as client:
            return check.run(cluster, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
