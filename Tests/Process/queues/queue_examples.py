"""Runs Examples/queues. outbox_example.py has the outbox.

    queue_examples.py [CHECK ...]
"""

import contextlib
import json
import re
import signal
import subprocess
import sys
import urllib.error
import urllib.request

import distlog
from harness import checks, clusters, servers
from harness.checks import equal, next_line, true, within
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
def an_application_in_node_does_its_jobs_through_restarts(cluster: kafkas.Cluster, client: distlog.Client) -> None:
    client.create_queue("emails", retry=0.001)
    client.create_log("audit")
    client.create_user(exampleworkers.USER, exampleworkers.PASSWORD, distlog.Rule("user:billing", "produce", "emails"))
    token = cluster.workspace.path / "job-token"
    token.write_text("5ecret\n")
    node, root = cluster.nodes[0], cluster.root
    port, unused = clusters.free_ports(2)
    url = f"http://127.0.0.1:{port}"
    ports = [f"https://127.0.0.1:{unused}", f"https://{node.host}:{node.http_port}"]  # the first server is down

    @contextlib.contextmanager
    def started(*words: object, **options):
        with subprocess.Popen(list(map(str, words)), stdout=subprocess.PIPE, **options) as process:
            try:
                yield process
            finally:
                process.kill()

    def post(path: str, body: dict) -> int:
        try:
            return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url + path, json.dumps(body).encode()).status
        except urllib.error.HTTPError as refusal:
            return refusal.status

    def all_have_ended() -> bool:
        found = client.describe_queue("emails")
        return (found.handled, found.dead) == (len(addresses), 1)

    addresses: list[str] = []
    with started(servers.program("distlog-client"), "--servers", node.address, "--ca", root.ca, "--cert", root.certificate,
                 "--key", root.key, "--timeout", servers.CLIENT_TIMEOUT, "queue", "work", "emails", "--post", f"{url}/jobs/email",
                 "--post-token-file", token, "--concurrency", 4):
        for ending, code in (signal.SIGTERM, 0), (signal.SIGKILL, -signal.SIGKILL), (None, None):
            with started("node", EXAMPLES / "app.mjs", port, *ports,
                         env=exampleworkers.environment(cluster.workspace) | {"JOB_TOKEN_FILE": str(token)}) as application:
                equal(next_line(application.stdout, "the application's start"), "listening\n")
                addresses.append(f"zoë{len(addresses)}@example.com")
                equal([post("/signup", {"email": email}) for email in (addresses[-1], addresses[-1], "nobody")], [202] * 3)
                equal(post("/jobs/email", {"to": "a@example.com"}), 401, "the status without the token")
                if ending:
                    many = [f"user{len(addresses) + number}@example.com" for number in range(50)]
                    addresses.extend(many)
                    client.produce(*(json.dumps({"to": email}) for email in many), log="emails")
                    next_line(application.stdout, "a job has begun")
                    application.send_signal(ending)
                    equal(application.wait(checks.HANG), code, "the application's exit code")
                else:
                    within(20, all_have_ended, "all jobs have ended")
    equal(sorted(json.loads(value)["welcomed"] for value in values(client, "audit")), sorted(addresses))
    (dead,) = client.jobs("emails")
    equal((dead.id, dead.error), ("welcome-nobody", "the route has answered 422: this is no address"))


def main() -> int:
    checks.give_up_after(200)
    with servers.Workspace() as workspace:
        cluster = kafkas.Cluster(workspace, count=1).start().await_brokers()
        with connect(cluster.nodes[0], timeout=checks.HANG) as client:
            return check.run(cluster, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
