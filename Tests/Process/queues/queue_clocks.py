"""Delays, retries and id windows after all three servers have restarted, one of them with a wrong clock.

queue_clocks.py [CHECK ...]
"""

# ci:
# long:

import sys
import time

from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients.stubs import log_pb2 as pb
from harness.operations.wallclocks import TEN_YEARS, prolong_certificates, set_clock_error
from harness.workers.queueworkers import Queue, done, failed, put_off, record, values

check = checks.Checks()
SECOND_NS = 10**9
HOUR = 3600


def begin_waits(cluster, seconds):
    """Returns a queue in which a delay, a retry, a put-off and the window of the id "once" begin now."""
    queue = Queue(cluster, retry_delay_ms=seconds * 1000, id_window_ms=seconds * 1000)
    queue.add(record(b"fails", id="a"), record(b"put off", id="b"), record(b"handled", id="once"))
    worker, results = queue.worker(), {b"fails": failed, b"put off": lambda job: put_off(job, seconds * 1000), b"handled": done}
    jobs = worker.take(max=3)
    equal(values(jobs), list(results))
    worker.ask([results[job.value](job) for job in jobs], leave=True)
    queue.add(record(b"delayed", delay=f"{seconds}s"))
    return queue


def await_right_time(cluster):
    probes = Queue(cluster)

    def is_right():
        before = time.time_ns()
        job = probes.job(offset=probes.add(record(b"", delay="1ms")).offset)
        return job.state == pb.JOB_READY and before - 10 * SECOND_NS < job.record.timestamp_unix_nano < time.time_ns() + SECOND_NS
    within(HANG, is_right, "the cluster's time is right")


def expect_no_early_end(queue, begun, ended):
    """The waits of an hour began between these times."""
    duplicates = queue.info().duplicates
    queue.add(record(b"repeat", id="once"), record(b"due", delay="1ms"))
    worker = queue.worker()
    equal(values(worker.take(max=10)), [b"due"], "the jobs that begin")
    worker.ask([done(worker.jobs[0])], leave=True)
    equal((queue.counts(), queue.info().duplicates), ({"delayed": 3}, duplicates + 1))
    # A retry's pause is spread at random.
    for offset, spread in (0, HOUR // 2), (1, 0), (3, 0):
        due = queue.job(offset=offset).due_unix_nano / SECOND_NS
        true(begun + HOUR - spread - 10 < due < ended + HOUR + spread + 60, f"job {offset} is due after {due - begun:.0f} s")


def expect_no_late_end(queue):
    worker, taken = queue.worker(), []
    while len(taken) < 3:
        taken += values(worker.take(list(map(done, worker.jobs)), max=3))
    worker.ask(list(map(done, worker.jobs)))
    equal(sorted(taken), [b"delayed", b"fails", b"put off"])

    def is_free():
        queue.add(record(b"again", id="once"))
        return values(worker.ask(wait_ms=200).jobs)
    equal(within(HANG, is_free, "the id's window ends"), [b"again"])


def restart_with_wrong_clock(cluster, error, wrong_one_leads):
    right, wrong, last = cluster.nodes
    for node in cluster.nodes:
        node.kill()
    set_clock_error(wrong, error)
    cluster.start([right, wrong])
    cluster.lead(wrong if wrong_one_leads else right).await_followers()
    begun = time.time()
    long, short = begin_waits(cluster, HOUR), begin_waits(cluster, 1)
    ended = time.time()
    cluster.start([last]).await_followers()
    await_right_time(cluster)
    expect_no_early_end(long, begun, ended)
    expect_no_late_end(short)
    cluster.lead(last).await_followers()
    expect_no_early_end(long, begun, ended)


@check
def a_clock_that_is_behind_ends_no_wait_early(cluster):
    for error in checks.scaled([2 * HOUR], [2 * HOUR, TEN_YEARS]):
        for leads in checks.scaled([True], [True, False]):
            restart_with_wrong_clock(cluster, -error, leads)


@check
def a_clock_that_is_ten_years_ahead_ends_no_wait_late(cluster):
    for leads in checks.scaled([False], [False, True]):
        restart_with_wrong_clock(cluster, TEN_YEARS, leads)


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=clusters.CALM)
        prolong_certificates(workspace, ["ca", "root", *(node.id for node in cluster.nodes)])
        return check.run(cluster.start().await_followers(), only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
