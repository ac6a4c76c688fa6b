"""What docs/groups.md promises, as one table of scenarios for workers in Swift, in Python and over HTTP.

    worker_scenarios.py [swift] [python] [http] [CHECK ...]
"""

import functools
import signal
import sys
import traceback
import zlib

import distlog
from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients import web
from harness.clients.pythonlibrary import connect, patient, values
from harness.kafka import rawkafka, rawtransactions
from harness.operations import sites
from harness.storage import crc32c
from harness.workers.workerjobs import Job

check = checks.Checks()
KINDS = {"swift": "scripted-worker", "python": "python", "http": "http"}
SINGLE, BATCH = None, 100  # what a handler takes
HOUR, WEEK = 3600, 7 * 86_400


def scenario(*sizes):
    """Runs a function with a new `Job` for each kind of worker and each size of batches."""
    def decorate(function):
        @functools.wraps(function)
        def run(server, client, kinds):
            faults = []
            for kind in kinds:
                for size in sizes:
                    try:
                        with Job(server, client, KINDS[kind], size) as job:
                            function(job)
                    except Exception as error:  # the other kinds show whether this one differs
                        traceback.print_exc()
                        faults.append(f"{kind}{' with batches' if size else ''}: {str(error)[:180]}")
            true(not faults, "; ".join(faults))
        return run
    return decorate


def at(job, results):
    """A handler that gives these failures or outputs to the records at their offsets, and copies the others."""
    return lambda record: job.copy(record) | results.get(record.offset, {})


def says(text, *words):
    true(any(word in text for word in words), f"{text!r} has none of {words}")


def losses(worker):
    return [note for note in worker.notes if "deleted" in note or "removed" in note]


# Guarantees

@check
@scenario(SINGLE)
def the_first_worker_creates_the_group_and_gets_a_record_as_it_was_written(job):
    job.client.produce(distlog.Record("café", "k", [("h", b"1"), ("h", b"2")], timestamp=1_700_000_000 * 10**9), log=job.name)
    [record] = job.start().take()
    slot = job.show().slots[crc32c.of(b"k") % 64]
    equal(vars(record), {"log": job.name, "offset": 0, "key": "k", "value": "café", "headers": [["h", "1"], ["h", "2"]],
                         "seconds": 1_700_000_000, "attempt": 1, "slot": slot.slot, "epoch": slot.epoch})


@check
@scenario(SINGLE, 7)
def two_workers_store_each_output_once_and_in_the_order_of_its_key(job):
    keys = [f"k{number % 6}" for number in range(30)]
    job.create(keys[:12], slots=5)
    call = job.start().take()
    job.start()
    within(0, lambda: len(job.shares()) == 2, "the second worker joins")
    call.answer(job.copy)
    job.serve(lambda: job.shares() == [2, 3])
    job.add(keys[12:])
    equal(sorted(job.finish(), key=keys.__getitem__), sorted(range(30), key=keys.__getitem__))
    equal(sorted(sum(job.handed(), [])), list(range(30)), "the records that were handled")
    true(all(worker.calls for worker in job.workers) and max(map(len, job.handed())) <= (job.batch or 1), job.handed())


@check
@scenario(SINGLE)
def with_one_slot_a_worker_stands_by_until_the_other_has_finished_its_record_and_left(job):
    job.create("aa")
    call = (first := job.start()).take()
    second = job.start()
    within(0, lambda: job.shares() == [0, 1], "the second worker stands by")
    first.stop()
    call.answer(job.copy)
    # The first may begin another record before it notices the stop.
    job.serve(lambda: first.end is not None)
    job.add("a")
    equal((first.end, job.finish(), second.calls[-1].offsets, job.shares()), ({}, [0, 1, 2], [2], [1]))
    equal(job.handed(), [[0], [1], [2]])


@check
@scenario(SINGLE)
def a_frozen_worker_is_fenced_and_its_successor_has_a_higher_epoch(job):
    job.create("a")
    stale = (first := job.start()).take()
    job.freeze(first)
    [record] = call = (second := job.start()).take()
    equal((record.offset, record.slot, record.attempt, record.epoch), (0, stale[0].slot, 1, job.show().slots[0].epoch))
    true(record.epoch > stale[0].epoch, f"the epoch {record.epoch} follows {stale[0].epoch}")
    stale.answer(lambda _: {"outputs": [{"log": job.out, "value": "-1"}]})
    first.signal(signal.SIGCONT)
    within(0, lambda: job.shares() == [0, 1], "the first worker joins again")
    first.says("session has ended", "no longer a member")
    call.answer(job.copy)
    equal(job.finish(workers=[second]), [0])


@check
@scenario(SINGLE)
def idle_slots_move_while_one_record_takes_long(job):
    job.create([""] * 51, slots=4)
    long = job.start(lease=3000).take()
    second = job.start()
    within(0, lambda: job.shares() == [2, 2], "the idle slots move")
    moved = [slot.slot for slot in job.show().slots if slot.member_id != job.show().slots[0].member_id]
    share = [offset for offset in range(51) if offset % 4 in moved]
    job.serve(lambda: sorted(job.outputs()) == share, workers=[second])
    long.answer(job.copy)
    equal((sorted(job.finish()), sorted(sum(job.handed(), []))), (list(range(51)),) * 2)


@check
@scenario(SINGLE)
def a_restart_of_the_server_moves_no_slot_and_repeats_no_record(job):
    job.create("aa")
    call = job.start().take()
    before = job.show().slots[0]
    job.server.kill()
    call.answer(job.copy)
    job.server.start()
    equal((job.finish(), job.handed()), ([0, 1], [[0], [1]]))
    equal((job.show().slots[0].member_id, job.show().slots[0].epoch), (before.member_id, before.epoch))


@check
@scenario(BATCH)
def a_prefix_is_a_source_whose_logs_can_each_keep_their_order(job):
    logs = [job.client.create_log(f"{job.name}-{letter}").name for letter in "ab"]
    job.create(logs=f"{job.name}-*", by="log", slots=7)
    for log in logs * 2:
        job.add("xy", log)
    worker = job.start(logs=[f"{job.name}-*"])
    job.finish()
    equal(sorted(((each.log, each.slot, each.offset) for call in worker.calls for each in call), key=lambda each: each[0]),
          [(log, crc32c.of(log.encode()) % 7, offset) for log in logs for offset in range(4)])


@check
@scenario(SINGLE)
def deleted_records_are_reported(job):
    job.create("abcd")
    job.client.truncate_log(job.name, before=2)
    worker = job.start()
    equal(job.finish(), [2, 3])
    worker.says("already deleted: 2", "2 deleted records", "removed 2 records")


@check
@scenario(SINGLE)
def a_failing_record_that_compaction_removes_frees_its_slot_and_is_no_loss(job):
    job.create("aba", retry=HOUR)
    worker = job.start()
    worker.take().answer(at(job, {0: {"error": "outdated"}}))
    within(0, lambda: job.show().blocked_slots, "the record blocks its slot")
    job.client.update_log(job.name, compact=True, compact_after_seconds=0)
    equal((job.finish(), job.attempts(1), job.letters(), losses(worker)), ([1, 2], [1], [], []))


@check
@scenario(BATCH)
def slots_wait_at_an_open_transaction_and_pass_aborted_records(job):
    job.create("a", slots=2)
    tls = web.context(job.server.workspace.certificate("root"))
    producer = rawtransactions.Producer(rawkafka.Connection("localhost", web.port(job.server, "kafka"), tls), job.name)
    producer.write(b"open")
    job.add("a")
    worker = job.start()
    job.serve(job.outputs)
    equal((job.handed(), producer.abort()), ([[0]], None))
    equal((job.finish(), losses(worker)), ([0, 2], []))


# Outcomes

@check
@scenario(SINGLE, BATCH)
def a_failing_record_blocks_only_its_slot_and_becomes_a_dead_letter(job):
    job.create([""] * 4, slots=2, max_attempts=3, retry=HOUR)
    worker, decide = job.start(), at(job, {0: {"error": "no such customer"}})
    for attempts in 1, 2:
        job.serve(lambda attempts=attempts: (job.show().slots[0].attempts, job.outputs()) == (attempts, [1, 3]), decide)
        says(job.show().slots[0].error, "no such customer")
        job.client.resume_group(job.name)
    equal((job.finish(decide), job.attempts(0)), ([1, 3, 2], [1, 2, 3]))
    [letter] = job.letters()
    equal([letter[name] for name in ("group", "log", "offset", "attempts")], [job.name, job.name, "0", "3"])
    says(letter["error"], "no such customer")
    worker.says("dead letter")


@check
@scenario(SINGLE, BATCH)
def a_record_that_is_put_off_uses_no_attempt_and_its_slot_waits(job):
    job.create([""] * 3, slots=2, max_attempts=1)
    job.start()
    delays = [0, -1, 0.01, HOUR, 2 * WEEK]

    def decide(record):
        return job.copy(record, retryAfter=delays.pop(0)) if record.offset == 0 and delays else job.copy(record)
    for left, seconds in (1, HOUR), (0, WEEK):
        def waits(left=left, seconds=seconds):
            wait = job.show().slots[0].retry_at_unix_nano / 1e9 - testclock.date()
            return job.show().dead_letters or len(delays) == left and abs(wait - seconds) < HOUR / 2 and job.outputs()
        job.serve(waits, decide)
        equal((job.letters(), job.outputs(), job.show().slots[0].attempts), ([], [1], 0))
        says(job.show().slots[0].error, "asked for a retry after")
        job.client.resume_group(job.name)
    equal((job.finish(), job.attempts(0)), ([1, 0, 2], [1] * 6))


@check
@scenario(BATCH)
def the_records_behind_one_that_has_failed_or_was_put_off_are_held_back(job):
    job.create(max_attempts=1000)
    worker = job.start()
    for first, failure in (0, {"error": "no"}), (3, {"retryAfter": 0}):
        job.add("aaa")
        for expected in [first, first + 1, first + 2], [first + 1]:
            equal((call := worker.take()).offsets, expected, f"the batch after {failure}")
            call.answer(at(job, {first + 1: failure}))
        # Its successor has not seen the outcome.
        call = worker.take()
        worker.stop()
        call.answer(at(job, {first + 1: failure}))
        job.serve(lambda worker=worker: worker.end is not None, at(job, {first + 1: failure}))
        equal((call := (worker := job.start()).take()).offsets, [first + 1], f"the first batch of a new worker after {failure}")
        call.answer(job.copy)
        equal(job.finish(), list(range(first + 3)))


@check
@scenario(SINGLE, BATCH)
def a_rejected_record_is_a_dead_letter_at_once_and_a_redrive_brings_it_back_once(job):
    job.create()
    job.client.produce(distlog.Record("v", "k", [("h", b"1")], timestamp=1_700_000_000 * 10**9), "other", log=job.name)
    worker, reject = job.start(), at(job, {0: {"reject": "malformed"}})
    equal(job.finish(reject), [1])
    equal((job.client.redrive_group(job.name), job.finish(reject)), (1, [1]))
    equal([(each["offset"], each["attempts"], each["error"], each["h"]) for each in job.letters()],
          [("0", "1", "malformed", "1")] * 2)
    equal((job.client.redrive_group(job.name), job.finish(), job.client.redrive_group(job.name)), (1, [1, 0], 0))
    first, *again = [vars(each) | {"epoch": 0} for call in worker.calls for each in call if each.offset == 0]
    equal(again, [first] * 2)


@check
@scenario(SINGLE)
def without_a_dead_letter_log_a_rejected_record_blocks_until_it_is_skipped(job):
    job.create("aa", dead_letter_log="")
    worker = job.start()
    for attempts in 1, 2:
        job.client.resume_group(job.name)
        worker.take().answer(at(job, {0: {"reject": "malformed"}}))
        within(0, lambda attempts=attempts: job.show().slots[0].attempts == attempts, "the record blocks")
    equal((job.show().blocked_slots, job.show().slots[0].rejected), (1, True))
    job.client.skip_group_record(job.name, job.show().slots[0])
    equal((job.finish(), job.handed()), ([1], [[0], [0], [1]]))


@check
@scenario(BATCH)
def an_error_may_be_empty_and_a_long_one_is_cut_between_characters(job):
    job.create("aaa", max_attempts=1)
    job.start()
    equal(job.finish(at(job, {0: {"error": ""}, 1: {"error": "x" + "😀" * 300}})), [2])
    empty, long = (letter["error"] for letter in job.letters())
    equal((bool(empty), len(long), long), (True, 256, "x" + "😀" * 255))


@check
@scenario(BATCH)
def invalid_outputs_fail_only_their_record(job):
    job.create("a" * 6, max_attempts=1)
    job.start()
    good = {"log": job.out, "value": "-1"}
    wrong = {1: [good, good | {"value": "x" * 2000}], 2: [good, good | {"log": "a b"}], 3: [good | {"log": "ä"}],
             4: [good] * 10_001}
    equal(job.finish(at(job, {offset: {"outputs": outputs} for offset, outputs in wrong.items()})), [0, 5])
    equal([(int(letter["offset"]), letter["attempts"]) for letter in job.letters()], [(offset, "1") for offset in wrong])


@check
@scenario(BATCH)
def outputs_go_to_the_partition_of_their_key_or_to_the_first(job):
    keys = [f"k{number}" for number in range(12)]
    job.create([*keys, "plain"], max_attempts=1)
    topic = job.client.create_log(f"topic-{job.name}", partitions=3).name
    job.start()
    job.finish(lambda record: {"outputs": [
        {"log": topic, "value": record.key} | ({"key": record.key, "partitioner": "crc32"} if record.key in keys else {})]})
    equal([values(job.client, f"{topic}@{part}") for part in range(3)],
          [[key for key in keys if zlib.crc32(key.encode()) % 3 == part] + ["plain"] * (part == 0) for part in range(3)])


@check
@scenario(SINGLE)
def a_record_that_exceeds_the_processing_limit_has_failed_and_its_worker_goes_on(job):
    job.create("a", max_attempts=1)
    worker = job.start(lease=0.5)
    worker.take()
    job.client.update_group(job.name, processing_limit=0.1)
    [letter] = within(0, job.letters, "the record is given up")
    says(letter["error"], "processing limit", "hung")
    job.client.update_group(job.name, processing_limit=HOUR, max_attempts=1000)
    for call in worker.calls:
        call.answer(job.copy)
    job.add("a")
    equal(job.finish(), [1])


# Records that fail

@check
@scenario(SINGLE)
def an_outage_costs_no_record_but_five_failures_between_successes_do(job):
    job.create([""] * 2, slots=2)
    job.start()
    job.serve(lambda: min(slot.attempts for slot in job.show().slots) > 5, lambda _: {"error": "down"})
    equal((job.show().failing, sorted(job.finish()), job.letters()), (True, [0, 1], []))
    job.client.update_group(job.name, retry=HOUR)
    bad, good = (next(key for key in "abcdef" if crc32c.of(key.encode()) % 2 == slot) for slot in (0, 1))
    job.add(bad)
    decide = at(job, {2: {"error": "bad"}})
    for attempts in range(1, 5):
        job.serve(lambda attempts=attempts: job.show().slots[0].attempts == attempts, decide)
        job.add(good)
        job.serve(lambda attempts=attempts: 2 + attempts in job.outputs(), decide)
        job.client.resume_group(job.name)
    job.finish(decide)
    equal([(letter["offset"], letter["attempts"]) for letter in job.letters()], [("2", "5")])


@check
@scenario(BATCH)
def a_record_that_kills_its_workers_is_found_and_given_up(job):
    job.create([""] * 6, slots=2, max_attempts=2)
    for _ in range(4):
        worker = job.start()
        while 3 not in (call := worker.take()).offsets:
            call.answer(job.copy)
        job.crash(worker)
    equal((call.offsets, call[0].attempt), ([3], 2), "the last attempt")
    worker = job.start()
    equal((sorted(job.finish()), job.attempts(3)), ([0, 1, 2, 4, 5], []))
    [letter] = job.letters()
    equal((letter["offset"], letter["attempts"]), ("3", "2"))
    worker.says("dead letter")


@check
@scenario(SINGLE, 5)
def after_two_deaths_only_the_records_that_were_handed_out_come_alone(job):
    # For a handler of single records, all that a library has read counts as handed out.
    size, backlog = (job.batch, 40) if job.batch else (1, 1)
    job.create([""] * backlog, slots=2)
    (worker := job.start()).take()
    job.crash(worker)
    held = (worker := job.start()).take().offsets
    job.add([""] * 20)
    job.crash(worker)
    job.batch = BATCH
    job.start()
    equal((len(held), sorted(job.finish())), (size, list(range(backlog + 20))))
    equal((job.handed()[:size], [len(each) > 1 for each in job.handed()[size:]]),
          ([[offset] for offset in held], [True] * (len(job.handed()) - size)))
    equal(job.attempts(0), [1])


# Operators

@check
@scenario(SINGLE)
def a_paused_group_lets_a_record_finish_and_keeps_its_workers(job):
    job.create("a", slots=2)
    call = (worker := job.start()).take()
    job.client.pause_group(job.name)
    call.answer(job.copy)
    within(0, lambda: job.shares() == [0], "the slots are released")
    job.add("a")
    worker.says("paused")
    equal((job.outputs(), job.handed()), ([0], [[0]]))
    job.client.resume_group(job.name)
    equal(job.finish(), [0, 1])


@check
@scenario(SINGLE)
def a_skip_or_a_reset_drops_the_outputs_of_the_running_record(job):
    job.create("aa")
    call = (worker := job.start()).take()
    job.client.skip_group_record(job.name, job.show().slots[0])
    call.answer(job.copy)
    equal(job.finish(), [1])
    job.add("a")
    call = worker.take()
    job.client.reset_group(job.name, 1)
    call.answer(job.copy)
    equal(job.finish(), [1, 1, 2])


# Errors that end a worker

@check
@scenario(BATCH)
def a_missing_denied_or_closed_output_log_ends_the_worker_and_names_the_record(job):
    job.create("aaa", max_attempts=1)
    closed = job.client.create_log(f"out-closed-{job.name}").name
    job.client.close_log(closed)
    for log, reason in ("out-missing", "LOG_NOT_FOUND"), (job.name, "ACL_DENIED"), (closed, "LOG_CLOSED"):
        worker = job.start(who="nobody")
        worker.take().answer(at(job, {1: {"outputs": [{"log": log, "value": "-1"}]}}))
        end = worker.ending()
        equal([end.get(name) for name in ("reason", "record_log", "record_offset")], [reason, job.name, "1"], end["text"])
        says(end["text"], "offset 1")
        equal((job.shares(), job.show().slots[0].attempts), ([], 0))
    job.start()
    equal((job.finish(workers=job.workers[-1:]), job.letters()), ([0, 1, 2], []))


@check
@scenario(BATCH)
def a_worker_handles_the_records_before_a_log_that_it_may_not_read_and_ends_there(job):
    logs = [job.client.create_log(f"{job.name}-{name}").name for name in ("open", "secret")]
    job.create(logs=f"{job.name}-*", max_attempts=1)
    job.client.grant(distlog.Rule("nobody", "consume", logs[1], denies=True))
    for log in *logs, logs[0]:
        job.add("a", log)
    worker = job.start(who="nobody", logs=[f"{job.name}-*"])
    worker.take().answer(job.copy)
    equal((worker.ending()["reason"], job.outputs(), job.shares(), job.show().slots[0].attempts), ("ACL_DENIED", [0], [], 0))


@check
@scenario(SINGLE)
def a_worker_ends_with_the_cause_if_it_cannot_be_a_member(job):
    equal(job.start(logs=["missing"]).ending()["reason"], "LOG_NOT_FOUND")
    equal(job.start(who="nobody", logs=[job.out]).ending()["reason"], "ACL_DENIED")
    job.create("a")
    equal(job.start(logs=[job.out]).ending()["reason"], "GROUP_MISMATCH")
    call = (worker := job.start()).take()
    job.client.delete_group(job.name)
    call.answer(job.copy)
    equal((worker.ending()["reason"], job.outputs()), ("GROUP_NOT_FOUND", []))


def main():
    checks.give_up_after(600)
    rules = sites.RULES + "".join(f"p, nobody, {rule}\n" for rule in (
        "job*, group", "job*, consume", "job*, cursor", "out-*, produce", "dead-*, produce"))
    with servers.Workspace() as workspace:
        http, kafka = (f"127.0.0.1:{port}" for port in clusters.free_ports(2))
        server = sites.Site(workspace, {"listen.http": http, "listen.kafka": kafka, "logs.maxRecordBytes": "1KiB"}, rules=rules)
        with patient(), connect(server.start(), timeout=checks.HANG) as client:
            kinds = [word for word in sys.argv[1:] if word in KINDS]
            return check.run(server, client, kinds or KINDS, only=[word for word in sys.argv[1:] if word not in KINDS])


if __name__ == "__main__":
    sys.exit(main())
