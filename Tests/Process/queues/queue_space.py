"""Queues on full disks: real servers, each on a small file system of its own. CI has one server, the long run three.

queue_space.py [CHECK ...]

It needs a user namespace; without, it prints NOT TRIED.
"""

# ci:
# long:

import concurrent.futures
import contextlib
import logging
import sys
import time

from harness import checks
from harness.checks import HANG, equal, true, within
from harness.clients.pythonlibrary import connect
from harness.clients.stubs import log_pb2 as pb
from harness.security.passwords import reason
from harness.storage import ext4
from harness.storage.packfiles import await_packing
from harness.storage.smalldisks import MIB, small_disks
from harness.workers.queueworkers import Queue, done, failed, record, refusal, rejected

check = checks.Checks()
HOUR_MS = 3_600_000


@contextlib.contextmanager
def started(*flags, segments=8):
    with small_disks("tmpfs", MIB, [segments] * checks.scaled(1, 3), *flags) as disks:
        disks.start()
        disks.cluster.await_followers()
        yield disks


def fill(disks, write):
    """Repeats `write` until the disks are full, and packing cannot change that any more."""
    def is_full():
        while (refused := reason(write)) is None:
            pass
        true(refused in ("DISK_FULL", "OUTCOME_UNKNOWN", "NO_LEADER"), f"the refusal is {refused}")
        return disks.has_cleaned() and 2 * len(disks.alarms("DISK_FULL")) > len(disks.nodes)
    within(HANG, is_full, "writes are refused")


def fill_with_log(disks):
    disks.client.create("large")
    fill(disks, lambda: disks.client.produce("large", disks.value))


def commit(disks, offset):
    disks.client.cursors.CommitCursor(pb.CommitCursorRequest(log="large", name="reader", next_offset=offset), timeout=HANG)


def drain(worker):
    """Handles jobs until none comes. Returns their offsets."""
    offsets = []
    while worker.ask(list(map(done, worker.jobs)), max=1_000, wait_ms=300).jobs:
        offsets += [job.offset for job in worker.jobs]
    return offsets


@check
def on_a_full_disk_a_schedule_waits_and_can_be_set_again_or_deleted():
    with started() as disks:
        queue = Queue(disks.cluster)
        for name in "kept", "deleted":
            queue.set_schedule(name, every_seconds=4_000_000_000, value=bytes(30_000))
        fill_with_log(disks)
        equal(queue.set_schedule("kept", every_seconds=4_000_000_000, value=bytes(30_000)).changed, False)
        equal(reason(lambda: queue.run_schedule("kept")), "DISK_FULL")
        queue.set_schedule("kept", every_seconds=1, value=bytes(30_000))
        first = queue.schedules()["kept"].next_unix_seconds[0]
        within(HANG, lambda: time.time() > first + 2, "some times have passed")
        waiting = queue.schedules()["kept"]
        equal((waiting.added, waiting.next_unix_seconds[0]), (0, first))
        # This comes last: the reserve shrinks with the state, so the disk may no longer be full.
        queue.delete_schedule("deleted")
        equal(list(queue.schedules()), ["kept"])
        disks.client.logs.DeleteLog(pb.DeleteLogRequest(name="large"), timeout=HANG)
        within(HANG, lambda: queue.schedules()["kept"].added, "the time adds its job")


@check
def workers_empty_a_backlog_that_has_filled_the_disk_although_each_job_fails_once():
    def handle(job):
        attempts.append((job.offset, job.attempt))
        if job.attempt == 1:
            raise OSError("no network")
    attempts, size = [], checks.scaled(30_000, 10_000)
    with started() as disks, connect(disks.nodes[0], timeout=HANG) as library, concurrent.futures.ThreadPoolExecutor() as pool:
        queue = Queue(disks.cluster, retry_delay_ms=1)
        fill(disks, lambda: queue.add(*(disks.chance.randbytes(size) for _ in range(30_000 // size))))
        count = queue.info().ready
        advice = next(iter(disks.alarms("DISK_FULL").values()))
        worker = library.queue(queue.name, lease=3000)
        running = pool.submit(worker.run, handle, concurrency=4)
        try:
            for step in [*range(100, 2 * count, 100), 2 * count]:
                within(HANG, lambda step=step: running.done() or len(attempts) >= step, f"{step} attempts have begun")
            within(HANG, lambda: running.done() or not queue.counts(), "the queue is empty")
        finally:
            worker.stop(timeout=HANG)
        running.result(HANG)
        equal(sorted(attempts), [(offset, attempt) for offset in range(count) for attempt in (1, 2)])
        within(HANG, lambda: disks.accepts(queue.out), "writes resume")
        true("queue" in advice, f"the alarm names no remedy for a queue: {advice}")


@check
def a_purge_frees_a_disk_that_its_queue_has_filled():
    with started() as disks:
        queue = Queue(disks.cluster)
        fill(disks, lambda: queue.add(record(disks.chance.randbytes(30_000), id=disks.chance.randbytes(8).hex())))
        count = queue.info().ready
        equal((queue.change(pb.JOB_PURGE, dry_run=True), queue.change(pb.JOB_PURGE), queue.counts()), (count, count, {}))
        within(HANG, lambda: disks.accepts(queue.out), "writes resume")


@check
def a_purge_works_when_another_program_has_left_a_quarter_of_the_mark():
    with started("--storage-full", "32MiB", segments=64) as disks:
        queue = Queue(disks.cluster)
        for _ in range(20):
            queue.add(*(disks.chance.randbytes(300) for _ in range(1_000)))
        disks.stop_and_fill(leaving=8 * MIB)
        disks.start()
        true(not disks.accepts(queue.out), "records are refused")
        disks.cluster.client("queue", "purge", queue.name, "--yes")
        equal(queue.counts(), {})
        within(HANG, lambda: all(disks.stored(node) < 2.2 for node in disks.nodes), "the space comes back")


@check
def only_outputs_wait_for_a_full_disk():
    with started() as disks:
        queue = Queue(disks.cluster, retry_delay_ms=HOUR_MS)
        queue.add(b"has an output", b"handled", b"fails", b"rejected")
        waiting = queue.worker()
        request = waiting.request([done(waiting.take()[0], (queue.out, b"output"))])
        fill_with_log(disks)
        error = refusal(lambda: waiting.send(request))
        equal((error.reason, error.is_retriable), ("DISK_FULL", True))
        other = queue.worker()
        for result in done, failed, rejected:
            equal(other.ask([result(other.take()[0])], leave=True).not_accepted, [])
            other = queue.worker()
        equal((queue.counts(), queue.info().handled), ({"running": 1, "delayed": 1, "dead": 1}, 1))
        equal((queue.redrive(all=True, discard=True).count, queue.change(pb.JOB_RETRY)), (1, 1))
        disks.client.delete("large")
        within(HANG, lambda: disks.accepts(""), "writes resume")
        equal((waiting.send(request).not_accepted, queue.outputs(), queue.counts()), ([], [b"output"], {"running": 1}))


@check
def the_notes_of_ids_leave_room_for_commands_on_a_disk_that_another_log_has_filled():
    count = checks.scaled(5_000, 30_000)
    with started("--storage-pack-after", "1s") as disks:
        queue = Queue(disks.cluster)
        for first in range(0, count, 1_000):
            queue.add(*(record(b"job", id=f"job-{number}") for number in range(first, first + 1_000)))
        queue.add(record(b"reminder", id="reminder", delay="1h"))
        disks.write(queue.out, 1.1)
        await_packing(disks.nodes)
        fill_with_log(disks)
        worker = queue.worker()
        handled = drain(worker)
        true(handled, "no job has begun")
        print(f"  {len(handled)} of {count} jobs ended within their ids' window", file=sys.stderr)
        for offset in range(20):
            commit(disks, offset)
        equal(queue.cancel(id="reminder").state, pb.JOB_CANCELLED)
        queue.update(id_window_ms=1)
        while len(handled) < count:
            handled += within(HANG, lambda: drain(worker), "jobs begin once the notes have expired")
        equal((sorted(handled), queue.counts()), (list(range(count)), {}))
        commit(disks, 20)


@check
def dead_jobs_that_pause_a_queue_on_a_full_disk_are_named_and_can_be_discarded():
    count = 2_000
    with started() as disks:
        queue = Queue(disks.cluster)
        queue.add(*[b"job"] * count)
        fill_with_log(disks)
        worker, dead = queue.worker(), []

        def is_paused():
            dead.extend(job.offset for job in worker.jobs)
            answer = worker.ask([rejected(job, "é" * 500) for job in worker.jobs], max=100, wait_ms=300)
            return not answer.jobs and any("dead jobs are discarded" in note for note in answer.notes)
        within(HANG, is_paused, "the worker is told why it gets no job")
        equal((queue.counts(), queue.job(offset=dead[0]).error), ({"dead": len(dead), "ready": count - len(dead)}, "é" * 80))
        disks.cluster.client("queue", "discard", queue.name, "--all", "--yes")
        handled = []
        while len(dead) + len(handled) < count:
            handled += within(HANG, lambda: drain(worker), "jobs begin again")
        equal((sorted(dead + handled), queue.counts()), (list(range(count)), {}))


@check
def an_empty_queue_pins_no_segment():
    with started(segments=16) as disks:
        queue = Queue(disks.cluster, id_window_ms=1, retry_delay_ms=1)
        queue.add(record(b"leaves notes", id="first"))
        worker = queue.worker()
        worker.take([failed(worker.take()[0])])
        for number in range(60):
            queue.add(record(disks.chance.randbytes(100_000), id=str(number)))
        true(disks.stored(disks.nodes[0]) > 5, "the jobs take several segments")
        within(HANG, lambda: not drain(worker) and not queue.counts(), "the queue is empty")
        within(HANG, lambda: all(disks.stored(node) < 2.2 for node in disks.nodes), "the space comes back")
        equal(queue.add(b"next").offset, 61)
        equal([job.value for job in worker.take()], [b"next"])


if __name__ == "__main__":
    if not ext4.inside_own_mounts(as_root=False):
        print("NOT TRIED: no tmpfs can be mounted here")
        sys.exit(0)
    logging.getLogger("distlog").setLevel(logging.CRITICAL)  # it reports each failed attempt
    checks.give_up_after(600)
    sys.exit(check.run(only=sys.argv[1:]))
