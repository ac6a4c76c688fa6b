"""Makes each alert of deploy/prometheus/rules.yaml fire and clear, with three servers and a real Prometheus. Only the times in
the rules are shortened. Also asks each query of the dashboard.
"""

import contextlib
import json
import re
import signal
import sys

from harness import checks, clusters, servers, testclock
from harness.bucket import buckets
from harness.checks import equal, within
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas
from harness.kafka.rawtransactions import Producer
from harness.operations.kubeobjects import RULES
from harness.operations.prometheus import Prometheus
from harness.storage import datafolder, faults
from harness.workers.loneworker import Worker
from harness.workers.queueworkers import Queue, done, rejected

check = checks.Checks()


def restart(node, *flags):
    node.terminate()
    usual, node.flags = node.flags, [*node.flags, *flags]
    node.start().flags = usual


def follower(cluster):
    leader = cluster.leader()
    return next(node for node in cluster.nodes if node is not leader)


@check
def each_query_of_the_dashboard_has_data(cluster, prometheus):
    cluster.client("produce", text=b"%0200d\n" % 0 * 12_000)
    cluster.client("cursor", "set", "billing", "--to", "0")
    cluster.client("log", "create", "jobs")
    cluster.client("group", "create", "workers", "jobs")
    cluster.client("queue", "create", "idle")
    for panel in json.loads((servers.REPOSITORY / "deploy/grafana/dashboard.json").read_text())["panels"]:
        for target in panel["targets"]:
            query = target["expr"].replace("$namespace", "").replace("$job", "distlog").replace("$__rate_interval", "1m")
            within(15, lambda: prometheus.query(query), f"{query} has data")


@check
def servers_that_are_down(cluster, prometheus):
    prometheus.prove("ServerDown NoLeader", lambda: [node.kill() for node in cluster.nodes[1:]],
                     lambda: cluster.start(cluster.nodes[1:]))
    late = follower(cluster)

    def fall_behind():
        late.freeze()
        cluster.client("produce", "--batch", "1", "--max-in-flight", "1", text=b"x\n" * 1100)
    prometheus.prove("FollowerBehind MemberSilent", fall_behind, lambda: late.signal(signal.SIGCONT))


@check
def leaders_that_change(cluster, prometheus):
    def changes():
        return int(prometheus.query("max(distlog_raft_leader_changes_total)")[0]["value"][1])
    before = changes()
    prometheus.prove("LeaderFlapping", lambda: [cluster.client("cluster", "transfer") for _ in range(7)])
    equal(changes() - before, 7, "changes")


@check
def disks_that_are_full_slow_or_damaged(cluster, prometheus):
    node = follower(cluster)
    disk = faults.Faults(cluster.workspace, node)
    prometheus.prove("DiskLow", lambda: restart(node, "--storage-low", "100TiB"), lambda: restart(node))
    prometheus.prove("WritesBlocked", lambda: restart(node, "--storage-full", "100TiB"), lambda: restart(node))

    def write(delay):
        disk["delay"] = delay
        cluster.client("produce", "one")
    prometheus.prove("SlowSync", lambda: write(300_000_000), lambda: write(0))
    prometheus.prove("Alarm", lambda: write(6_000_000_000), lambda: write(0))

    def damage():
        with open(datafolder.segments(node.data)[0].store, "r+b") as store:
            store.seek(10_000)  # among the records: the last entry names a manifest
            store.write(b"damage")
        with contextlib.suppress(AssertionError):  # the read finds the damage, and may fail
            cluster.client("cluster", "verify")
    prometheus.prove("LogDamaged", damage)


@check
def a_certificate_that_expires(cluster, prometheus):
    def renew(days):
        (cluster.workspace.certificates / "node1.pem").unlink()
        clusters.issue(cluster.workspace, "node1", days=days)
    prometheus.prove("CertificateExpires", lambda: renew(13), lambda: renew(15))


@check
def a_consumer_that_is_too_slow(cluster, prometheus):
    prometheus.prove("ConsumerLostRecords", lambda: cluster.client("log", "truncate", "default", "--before", "5", "--yes"),
                     lambda: cluster.client("cursor", "set", "billing", "--to", "earliest", "--yes"))


@check
def a_record_that_fails_in_a_group(cluster, prometheus):
    worker = Worker(cluster.leader(), "g", dead_letter_log="dead", max_attempts=2)
    groups = worker.groups

    def fail():
        worker.commit(error="bad")
    prometheus.prove("GroupBlocked", fail, lambda: groups.ResetGroup(pb.ResetGroupRequest(group="g"), timeout=30))
    prometheus.prove("GroupDeadLetters GroupDeadLettersWaiting", lambda: [fail(), fail()],
                     lambda: groups.RedriveGroup(pb.RedriveGroupRequest(group="g", all=True, discard=True), timeout=30))


@check
def groups_that_are_paused_failing_or_isolated(cluster, prometheus):
    worker = Worker(cluster.leader(), "mails")
    prometheus.prove("GroupPaused", lambda: worker.update(pause=True), lambda: worker.update(resume=True))
    prometheus.prove("GroupFailing", worker.fail_until_it_backs_off, worker.succeed)
    worker = Worker(cluster.leader(), "images")
    prometheus.prove("GroupIsolated", worker.crash_until_isolated, worker.succeed)


@check
def a_worker_that_passes_lost_records_between_two_scrapes(cluster, prometheus):
    def lose():
        prometheus.process.send_signal(signal.SIGSTOP)
        try:
            cluster.client("produce", "--log", "jobs", text=b"a\nb\nc\n")
            cluster.client("log", "truncate", "jobs", "--before", "2", "--yes")
            cluster.client("consume", "jobs", "--group", "workers", "--on-lost", "skip")
        finally:
            prometheus.process.send_signal(signal.SIGCONT)
    prometheus.prove("ConsumerLostRecords", lose)
    equal(prometheus.query('max_over_time(distlog_group_lost_records{group="workers"}[1h]) > 0'), [], "what the gauge has shown")


@check
def a_group_whose_workers_are_gone(cluster, prometheus):
    prometheus.prove("GroupWithoutMembers", lambda: cluster.client("produce", "--log", "jobs", "one"),
                     lambda: cluster.client("consume", "jobs", "--group", "workers"))


@check
def queues_that_need_an_operator(cluster, prometheus):
    queue = Queue(cluster.await_followers(), max_jobs=3)
    worker = queue.worker(lease_ms=3_000_000)
    prometheus.prove("QueuePaused", lambda: queue.update(paused=pb.TOGGLE_ON), lambda: queue.update(paused=pb.TOGGLE_OFF))
    prometheus.prove("QueueWithoutWorkers QueueFull", lambda: queue.add(b"a", b"b", b"c"),
                     lambda: [worker.take(), queue.update(max_jobs=100)])
    prometheus.prove("QueueJobsWait", lambda: testclock.sleep(61), lambda: worker.take([done(worker.jobs[0])], max=2))
    prometheus.prove("QueueDeadJobs", lambda: worker.ask([rejected(job) for job in worker.jobs], leave=True),
                     lambda: queue.redrive(all=True, discard=True))


@check
def a_schedule_whose_job_is_not_finished(cluster, prometheus):
    queue = Queue(cluster.await_followers())

    def finish():
        queue.delete_schedule()
        worker = queue.worker()
        worker.ask([done(job) for job in worker.take()], leave=True)
    prometheus.prove("ScheduleSkips", lambda: queue.set_schedule(every_seconds=1), finish)


@check
def a_transaction_that_stays_open(cluster, prometheus):
    def hang():
        cluster.create("payments")
        with cluster.raw() as connection:
            Producer(connection, 'sink "1"', "payments").write(b"open")
        testclock.sleep(60)

    def abort():
        (alert,) = prometheus.query('ALERTS{alertname="DistlogTransactionOpen"}')
        cluster.client("transaction", "abort", alert["metric"]["transaction"], "--yes")
    prometheus.prove("TransactionOpen", hang, abort)


@check
def a_bucket_that_fails_or_has_another_owner(cluster, prometheus):
    bucket, proxy = cluster.bucket, cluster.bucket.proxy
    prometheus.prove("BucketBehind", lambda: [proxy.down(), cluster.client("produce", "one")], proxy.heal)

    def damage():
        proxy.damage(only=lambda request: request.name.startswith("packs/"))
        cluster.client("bucket", "verify", code=10)
    prometheus.prove("BucketDamaged", damage, proxy.heal)

    def take_away():
        other = cluster.workspace.server(*bucket.flags(), data="other").start()
        cluster.client("bucket", "take-over", "--yes", servers_at=other.address)
        other.kill()
    prometheus.prove("BucketNotOwned", take_away, lambda: cluster.client("bucket", "take-over", "--yes"))


@check
def no_alert_is_left_out(_, prometheus):
    equal(set(re.findall(r"alert: (.*)", RULES.read_text())) - prometheus.proved, set(), "alerts that have not fired")


def main():
    checks.give_up_after(900)
    with servers.Workspace() as workspace, buckets.Store(workspace) as store:
        bucket = store.bucket()
        cluster = kafkas.Cluster(workspace, flags=[*clusters.CALM, "--raft-slow-disk-timeout", "2s", "--storage-segment-bytes", "1MiB",
                                                   *bucket.flags(interval="1s")])
        cluster.bucket = bucket
        prometheus = Prometheus(cluster)
        try:
            return check.run(cluster.start(), prometheus, only=sys.argv[1:])
        finally:
            prometheus.process.kill()


if __name__ == "__main__":
    sys.exit(main())
