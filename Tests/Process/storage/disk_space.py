"""A full disk loses nothing, and deleting frees it: three real servers, each on a file system of its own.

    disk_space.py [--disk tmpfs|ext4] [--segment-mib N] [CHECK...]

Disks and logs are sized in segments. With --segment-mib 64 the storage has its default settings. Prints how soon writes resume
after each deletion. ext4 needs root, tmpfs a user namespace; without, the script prints NOT TRIED.
"""

# ci: --disk ext4
# long: --disk tmpfs

import argparse
import concurrent.futures
import contextlib
import shutil
import sys
import time

import grpc

from harness import checks, maintenance
from harness.checks import equal, true, within
from harness.clients import stubs
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2
from harness.kafka import kafkas
from harness.storage import ext4
from harness.storage.offlinetools import confirm
from harness.storage.smalldisks import LONG, MIB, small_disks

check = checks.Checks()


@contextlib.contextmanager
def started(options, *sizes):
    with small_disks(options.disk, options.segment_mib * MIB, sizes) as disks:
        disks.start()
        yield disks


def resumes_after(disks, *command):
    disks.cluster.client("log", *command, "--yes")
    begun = time.monotonic()
    within(LONG, lambda: disks.accepts(""), "writes resume")
    print(f"  writes resumed {time.monotonic() - begun:.1f} s after log {command[0]}", file=sys.stderr)


def with_old_record(disks):
    for name in "quiet", "busy":
        disks.client.create(name)
    disks.client.produce("quiet", b"first")


def commit(disks, log, offset, **fields):
    disks.client.cursors.CommitCursor(log_pb2.CommitCursorRequest(log=log, name="slow", next_offset=offset, **fields), timeout=30)


@check
def two_small_followers_stop_records_in_time_for_a_deletion(options):
    with started(options, 12, 8, 8) as disks:
        with_old_record(disks)
        disks.fill("busy")
        true("delete or truncate a large log" in disks.alarms("DISK_FULL")["node2"], "the alarm names the remedy")
        resumes_after(disks, "delete", "busy")
        disks.expect_everywhere("quiet", [b"first"])
        disks.expect_healthy()


@check
def one_small_follower_stays_behind_and_catches_up_after_a_deletion(options):
    with started(options, 16, 16, 8) as disks:
        with_old_record(disks)
        disks.write("busy", 9)
        disks.client.produce("quiet", b"second")
        within(LONG, lambda: list(disks.alarms("DISK_FULL")) == ["node3"], "only the small one is full")
        disks.client.delete("busy")
        disks.expect_everywhere("quiet", [b"first", b"second"])
        disks.expect_healthy()


def restart_it(disks, failed):
    disks.cluster.start([failed])
    within(LONG, lambda: not disks.alarms("COMMIT_STALLED"), "the leader hears from it")


def enlarge_the_disk(disks, failed):
    disks.ballast[2].free()
    within(LONG, lambda: Client(disks.nodes[2]).offsets("busy")[1] == 9 * 66, "the small one catches up")
    shutil.rmtree(failed.data)
    disks.cluster.client("cluster", "remove", failed.id, "--yes")
    disks.cluster.start([failed])


def recover(disks, failed):
    sound, small = (node for node in disks.nodes if node is not failed)
    for node in sound, small:
        equal(node.terminate(), 0, "exit code")
    confirm("recover", sound)
    disks.cluster.start([sound])
    for node in failed, small:
        shutil.rmtree(node.data)
    disks.cluster.start([failed, small])


@check
def what_needs_a_server_that_cannot_catch_up_is_refused_with_steps_that_work(options):
    # The first one leads, so without it, the next leader cannot even commit its first entry.
    for step, place in (enlarge_the_disk, 1), (recover, 1), (restart_it, 0):
        with small_disks(options.disk, options.segment_mib * MIB, (16, 16, 16)) as disks:
            disks.ballast[2].fill(leaving=8 * disks.segment)
            disks.start()
            with_old_record(disks)
            disks.write("busy", 9)
            failed, sound, small = disks.nodes[place], disks.nodes[1 - place], disks.nodes[2]
            failed.kill()
            disks.client = Client(sound)
            causes = f"node3 cannot catch up for lack of disk space, and {failed.id} does not answer"
            within(LONG, lambda d=disks, causes=causes: causes in str(d.alarms("COMMIT_STALLED")), "the leader says why")
            for command in ("log", "delete", "busy", "--yes"), ("cluster", "remove", failed.id, "--yes"), ("produce", "a b"):
                disks.cluster.client(*command, "--timeout", "10s", code=75, says=causes)
            if place == 0:
                disks.cluster.client("group", "show", "g", "--timeout", "10s", code=75, says=causes)
            equal(Client(small).read("quiet", consistency=None), [b"first"], "what the small one serves")
            step(disks, failed)
            disks.cluster.client("log", "delete", "busy", "--yes")
            disks.expect_everywhere("quiet", [b"first"])
            disks.expect_healthy()


@check
def the_longest_idle_consumer_loses_its_records_before_a_write_is_refused(options):
    segment = options.segment_mib * MIB
    with small_disks(options.disk, segment, (60, 60, 60), "--storage-full", str(20 * segment)) as disks:
        for ballast in disks.ballast:  # the same room on each kind of file system
            ballast.fill(leaving=50 * segment)
        disks.start()
        for name in "idle", "slow":
            disks.client.create(name, retention_records=1, retain_for_cursors=log_pb2.TOGGLE_ON)
            commit(disks, name, 0)
        unread = disks.write("slow", 9)
        disks.write("idle", 8)
        equal(disks.client.offsets("idle")[0], 0, "the log's start while there is room")
        disks.client.create("busy")
        disks.write("busy", 12)
        within(LONG, lambda: disks.client.offsets("idle")[0] > 0, "a hold ends")
        within(LONG, disks.has_cleaned, "the servers have cleaned")
        equal(disks.client.offsets("idle"), (8 * 66 - 1, 8 * 66), "what is left for the idle consumer")
        disks.cluster.client("consume", "--log", "idle", "--from", "cursor:slow", code=11, says="no longer kept")
        disks.expect_everywhere("slow", unread)


@check
def a_writer_that_is_faster_than_cleaning_waits_for_the_holds_to_end(options):
    segment = options.segment_mib * MIB
    with small_disks(options.disk, segment, (16,), "--storage-full", str(8 * segment)) as disks:
        disks.start()
        disks.client.create("held", retention_records=1, retain_for_cursors=log_pb2.TOGGLE_ON)
        commit(disks, "held", 0)
        maintenance.await_idle(disks.nodes)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            with maintenance.paused(disks.nodes):
                writer = pool.submit(disks.write, "held", 10)
                within(LONG, lambda: writer.done() or disks.alarms("DISK_FULL"), "the writer reaches the limit")
            writer.result()
        true(disks.client.offsets("held")[0] > 0, "the hold has ended")


@check
def no_further_hold_ends_before_a_majority_has_cleaned(options):
    segment = options.segment_mib * MIB
    with small_disks(options.disk, segment, (32, 16, 16), "--storage-full", str(8 * segment)) as disks:
        disks.start()
        leader, followers = disks.nodes[:1], disks.nodes[1:]
        disks.client.create("witness", retention_records=1)
        for name in "idle", "slow":
            disks.client.create(name, retention_records=1, retain_for_cursors=log_pb2.TOGGLE_ON)
            commit(disks, name, 0)
        unread = disks.write("slow", 2.5)
        with contextlib.ExitStack() as stack:
            with maintenance.paused(leader):
                disks.write("idle", 4)
                maintenance.await_idle(followers)
                stack.enter_context(maintenance.paused(followers))
            # The leader runs retention about once a second, and may end holds every three.
            for end in range(2, 16, 2):
                disks.client.produce("witness", b"1", b"2")
                within(LONG, lambda end=end: disks.client.offsets("witness")[0] == end - 1, "retention has run")
        within(LONG, lambda: disks.client.offsets("idle")[0] > 0, "the first hold ends")
        maintenance.await_idle(disks.nodes)
        equal(disks.client.offsets("slow"), (0, len(unread)), "what is left for the second consumer")


@check
def a_full_leader_hands_over_and_cursors_keep_their_records(options):
    with started(options, 8, 8, 8) as disks:
        disks.client.create("held", retention_records=10, retain_for_cursors=log_pb2.TOGGLE_ON)
        disks.client.create("witness", retention_records=1)
        commit(disks, "held", 0)
        values = [b"%d" % number for number in range(1000)]
        disks.client.produce("held", *values)
        disks.ballast[0].fill(leaving=disks.segment // 64)
        # The open segment has space for some more records.
        within(LONG, lambda: disks.accepts("", disks.value) and disks.cluster.leader() is not disks.nodes[0], "it hands over")
        leader = Client(disks.cluster.leader())
        leader.produce("witness", b"1", b"2")
        within(LONG, lambda: leader.offsets("witness") == (1, 2), "retention has run")
        disks.ballast[0].free()
        disks.expect_everywhere("held", values)


@check
def a_deleted_log_behind_small_records_of_many_logs_is_freed(options):
    with started(options, 10, 10, 10) as disks:
        names = [f"old{number}" for number in range(100)]
        for name in *names, "busy":
            disks.client.create(name)
        rounds = 0
        while len(list(disks.nodes[0].data.glob("logs/*/*.store"))) < 3:
            disks.client.produce_all(*(request(name, bytes(100)) for name in names))
            rounds += 1
        disks.fill("busy")
        resumes_after(disks, "delete", "busy")
        within(LONG, lambda: all(disks.stored(node) < 4.2 for node in disks.nodes), "its space comes back")
        disks.expect_everywhere("old99", [bytes(100)] * rounds)
        disks.expect_healthy()


@check
def a_deletion_frees_disks_whose_last_byte_another_program_has_taken(options):
    with started(options, 10, 10, 10) as disks:
        with_old_record(disks)
        disks.write("busy", 4.6)
        disks.expect_everywhere("quiet", [b"first"])
        disks.stop_and_fill()
        disks.start()
        disks.cluster.client("produce", "--log", "busy", "one", "--timeout", "2s", code=75, says="full")
        resumes_after(disks, "delete", "busy")
        within(LONG, lambda: all(disks.stored(node) < 2 for node in disks.nodes), "its space comes back")
        disks.expect_everywhere("quiet", [b"first"])


@check
def compaction_frees_disks_that_have_only_their_reserve_left(options):
    with started(options, 10, 10, 10) as disks:
        with_old_record(disks)
        values = [disks.value for _ in range(300)]
        for number, value in enumerate(values):
            # Each segment keeps a record.
            record = log_pb2.Record(key=b"%d" % (number // 30), value=value)
            disks.client.log.Produce(log_pb2.ProduceRequest(log="busy", record=record), timeout=30)
        disks.expect_everywhere("quiet", [b"first"])
        disks.stop_and_fill()
        disks.start()
        true(not disks.accepts(""), "records are refused")
        resumes_after(disks, "set", "busy", "--compact", "on", "--compact-after", "0s")
        within(LONG, lambda: all(disks.stored(node) < 2 for node in disks.nodes), "the space comes back")
        disks.expect_everywhere("busy", values[29::30])


@check
def a_folder_that_has_no_room_for_another_name_is_cleaned(options):
    with started(options, 8) as disks:
        with_old_record(disks)
        disks.write("quiet", 1.1)
        disks.write("busy", 2.5)
        disks.ballast[0].fill()
        # On ext4, names run out when the folder needs another block.
        folder = next(disks.nodes[0].data.glob("logs/*"))
        with contextlib.suppress(OSError):
            for number in range(1000):
                (folder / str(number)).hardlink_to(disks.ballast[0].path)
        resumes_after(disks, "delete", "busy")
        within(LONG, lambda: disks.stored(disks.nodes[0]) < 3.2, "its space comes back")
        disks.await_cleaning(disks.nodes[0])
        true("packing failed" not in disks.nodes[0].log(), "no step lacks space")


@check
def kafka_offsets_that_fill_the_disk_go_with_their_topic(options):
    with small_disks(options.disk, options.segment_mib * MIB, (16,), make=kafkas.Cluster) as disks:
        disks.start()
        with_old_record(disks)
        disks.cluster.await_brokers().create("wide", 20 * options.segment_mib)
        offsets = [{"partition_index": index, "committed_offset": 0, "committed_metadata": "m" * 2000}
                   for index in range(20 * options.segment_mib)]
        with disks.cluster.raw() as raw:
            for group in range(100):
                answer = raw.ask("OffsetCommit", group_id=f"g{group}", generation_id_or_member_epoch=-1,
                                 topics=[{"name": "wide", "partitions": offsets}])
                true(group > 10 or answer.topics[0].partitions[0].error_code == 0, "offsets are stored while there is room")
                for _ in range(8):
                    disks.accepts("busy", disks.value)
        within(LONG, lambda: not disks.accepts("busy", disks.value) and disks.alarms("DISK_FULL"), "the disk is full")
        disks.client.delete("wide")
        resumes_after(disks, "delete", "busy")
        within(LONG, lambda: disks.stored(disks.nodes[0]) < 3, "their space comes back")
        disks.expect_everywhere("quiet", [b"first"])


@check
def cursor_commits_leave_room_for_a_truncation(options):
    with started(options, 8, 8, 8) as disks:
        disks.fill("")
        # With small segments, these take more than the share of commands.
        for number in range(options.commits):
            try:
                commit(disks, "", 0, metadata=f"{number:256}")
            except grpc.RpcError as error:
                equal(stubs.Failure(error).info.reason, "DISK_FULL", "refusal")
        resumes_after(disks, "truncate", "default", "--before", str(disks.client.offsets("")[1]))
        disks.expect_healthy()


@check
def other_defaults_of_retention_raise_an_alarm(options):
    with small_disks(options.disk, options.segment_mib * MIB, (8, 8, 8)) as disks:
        disks.nodes[2].flags = [*disks.nodes[2].flags, "--logs-retention-bytes", "1GiB"]
        disks.start()
        true("node3" in within(LONG, lambda: disks.alarms("RETENTION_DIFFERS"), "the alarm")["node1"], "it names the server")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--disk", choices=["tmpfs", "ext4"], default="tmpfs")
    parser.add_argument("--segment-mib", type=int, default=1)
    parser.add_argument("--commits", type=int, default=600)
    parser.add_argument("only", nargs="*")
    options = parser.parse_args()
    if not ext4.inside_own_mounts(as_root=options.disk != "tmpfs"):
        print(f"NOT TRIED: no {options.disk} can be mounted here")
        return 0
    checks.give_up_after(450 + 10 * options.segment_mib)
    return check.run(options, only=options.only)


if __name__ == "__main__":
    sys.exit(main())
