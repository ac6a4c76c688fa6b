"""What the ports and the command line say on full disks. The Swift targets of the features have the policy.

    full_disk_errors.py [CHECK ...]

Disks are filled while their servers are stopped, and have too little data for cleaning to change that. So no check depends
on when a server measures or cleans. Needs a user namespace; without, the script prints NOT TRIED.
"""

import sys

from grpc import StatusCode as Code
from harness import checks, maintenance
from harness.checks import HANG, equal, true, within
from harness.clients.logclient import Client, request
from harness.kafka import kafkas
from harness.kafka.rawkafka import error
from harness.kafka.rawtransactions import Producer
from harness.security.passwords import reason
from harness.storage import ext4
from harness.storage.smalldisks import MIB, small_disks
from harness.workers.groupcalls import Group, refused
from harness.workers.queueworkers import Queue, rejected

check = checks.Checks()


@check
def kafka_refuses_records_and_offsets_and_ends_transactions() -> None:
    with small_disks("tmpfs", MIB, (8,), make=kafkas.Cluster) as disks:
        disks.start()
        disks.cluster.await_brokers().create("full")
        with disks.cluster.raw() as raw:
            one, other = (Producer(raw, name, "full").write(name.encode()) for name in ("one", "other"))
        disks.stop_and_fill()
        disks.start()
        with disks.cluster.await_brokers().raw() as raw:
            one.connection = other.connection = raw
            equal(one.send(b"more"), "KAFKA_STORAGE_ERROR", "the error of a record")
            equal(error(raw.commit("g", "full", 0)), "COORDINATOR_NOT_AVAILABLE", "the error of an offset")
            equal(one.but(epoch=9).commit(), "PRODUCER_FENCED", "what a late end learns")
            equal([one.commit(), one.commit(), other.abort(), other.abort()], [None] * 4)
        equal(disks.client.read("full"), [b"one"])


@check
def groups_and_schedules_are_refused_and_workers_learn_why_they_wait() -> None:
    # The reserve has 1,056 KiB, and a start takes 128 KiB for the index. Records stop at 1,320 KiB, and commands at 1,188 KiB.
    with small_disks("tmpfs", MIB, (16,), "--storage-full", "1280KiB") as disks:
        disks.start()
        queue = Queue(disks.cluster)
        queue.add(*[b"job"] * 500)
        queue.set_schedule("rare", every_seconds=4_000_000_000)
        disks.client.produce("", b"record")
        member = Group(disks.client).join("default", slots=1)
        disks.stop_and_fill(leaving=300 << 10)
        disks.start()
        within(HANG, lambda: "discard dead jobs" in str(disks.alarms("DISK_FULL")), "the alarm names a remedy for queues")
        equal(reason(lambda: queue.run_schedule("rare")), "DISK_FULL")
        refused(lambda: member.move(1, request("", b"output")), "DISK_FULL", Code.RESOURCE_EXHAUSTED)
        worker = queue.worker()

        def is_paused() -> bool:
            answer = worker.ask([rejected(job, "é" * 500) for job in worker.jobs], max=100)
            return not answer.jobs and any("dead jobs are discarded" in note for note in answer.notes)
        within(HANG, is_paused, "the worker is told why it gets no job")
        equal(queue.job(offset=0).error, "é" * 80, "the error that a dead job keeps")
        disks.cluster.client("queue", "discard", queue.name, "--all", "--yes")
        true("dead" not in queue.counts(), "the dead jobs are discarded")


@check
def the_command_line_names_the_servers_that_keep_a_majority_from_storing() -> None:
    with small_disks("tmpfs", MIB, (16, 16, 16)) as disks:
        disks.start()
        first, second, full = disks.nodes
        disks.client.create("busy")
        disks.cluster.await_followers()
        equal(full.terminate(), 0, "exit code")
        disks.ballast[2].fill()
        disks.write("busy", 2)
        # Until the leader holds it back, it is sent entries, and so seems able to store a change.
        full.start()
        maintenance.await_idle([first, second])
        # Without the first server, which leads, the next leader cannot even commit its first entry.
        for failed, sound in (second, first), (first, second):
            failed.kill()
            disks.client = Client(sound)
            causes = f"{full.id} cannot catch up for lack of disk space, and {failed.id} does not answer"
            within(HANG, lambda causes=causes: causes in str(disks.alarms("COMMIT_STALLED")), "the leader says why")
            commands = [("log", "delete", "busy", "--yes"), ("cluster", "remove", failed.id, "--yes"), ("produce", "a b")]
            for command in commands + ([("group", "show", "g")] if failed is first else []):
                disks.cluster.client(*command, "--timeout", "10s", code=75, says=causes)
            disks.cluster.start([failed])
            within(HANG, lambda: disks.accepts("busy"), "writes resume")
            if failed is second:
                disks.cluster.lead(first)


if __name__ == "__main__":
    if not ext4.inside_own_mounts(as_root=False):
        print("NOT TRIED: no tmpfs can be mounted here")
        sys.exit(0)
    checks.give_up_after(300)
    sys.exit(check.run(only=sys.argv[1:]))
