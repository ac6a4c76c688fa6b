"""Workers in Python on a bad day: handlers that hang, batches that fail, stops, redrives and lost records.

    python_workers.py [CHECK ...]
"""

import asyncio
import concurrent.futures
import contextlib
import pathlib
import subprocess
import sys
import textwrap
import threading
import unittest

import distlog
from distlog import DistlogError, Record
from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.pythonlibrary import connect, patient, raises, values, warnings
from harness.operations import sites
from harness.workers.pythonmembers import LONG, Panic, copy, prepare, state

check = checks.Checks()


def start(server, program):
    root = server.workspace.certificate("root")
    variables = {"PYTHONPATH": pathlib.Path(distlog.__file__).parents[1], "DISTLOG_SERVERS": server.address,
                 "DISTLOG_CA": root.ca, "DISTLOG_CERT": root.certificate, "DISTLOG_KEY": root.key, "HOME": server.workspace.path}
    return subprocess.Popen([sys.executable, "-uBc", textwrap.dedent(program)], env=variables, text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def end(process):
    try:
        return process.communicate(timeout=LONG)[0], process.returncode
    finally:
        process.kill()


def in_asyncio(server, use):
    async def main():
        async with connect(server, kind=distlog.aio.Client) as client:
            return await use(client)
    return asyncio.run(main())


def letters(client, name):
    return [(each.value.decode(), dict(each.headers)["distlog-error"].decode())
            for each in client.consume(log=f"dead-{name}", stop="end")]


@check
def settings_that_a_group_does_not_take_are_refused(_server, client):
    def join(name, **options):
        client.group(name, "settled", stop="end", **options).run(lambda _: None)
    client.create_log("settled")
    client.create_log("settled-letters")
    made = client.create_group("settled", "settled", by="log", dead_letter_log="settled-letters", max_attempts=3)
    raises(DistlogError, lambda: join("settled", dead_letter_log="", by="key"), "by='log', dead_letter_log='settled-letters'")
    raises(DistlogError, lambda: join("settled", dead_letter_log=None, retry=1), "GROUP_EXISTS")
    raises(DistlogError, lambda: join("settled", max_attempts=0), "max_attempts=3")
    raises(DistlogError, lambda: client.create_group("settled", "settled", if_not_exists=True, session=77), "GROUP_EXISTS")
    for _ in "new", "existing":
        join("unsettled", dead_letter_log="", by="key", max_attempts=0)
    with warnings() as lines:
        kept = client.create_group("settled", "settled", if_not_exists=True, start="latest", **made.options).options
    equal(([line.split("`")[1] for line in lines], kept), (["start"], made.options))


@check
def a_record_that_hangs_becomes_a_dead_letter_and_the_worker_goes_on(server, client):
    never = threading.Event()

    def handle(work):
        copy(work)
        if work.value == b"b":
            never.wait()

    async def wait(work):
        copy(work)
        if work.value == b"b":
            await asyncio.Event().wait()

    def member(name, of=client):
        return of.group(name, name, stop="end")
    ways = {"main": lambda name: member(name).run(handle),
            "threads": lambda name: member(name).run(handle, concurrency=2),
            "batch": lambda name: member(name).run_batches(lambda works: list(map(handle, works))),
            "tasks": lambda name: in_asyncio(server, lambda other: member(name, other).run(wait)),
            "blocked": lambda name: in_asyncio(server, lambda other: member(name, other).run(handle))}
    for name, run in ways.items():
        prepare(client, name, "abc", processing_limit=0.3, max_attempts=2, dead_letter_log=f"dead-{name}")
        with warnings() as lines:
            run(name)
        [(value, error)] = letters(client, name)
        equal((state(client, name), value, error.split(":")[0]), (("ac", 3, 0), "b", "HandlerTimeout"), name)
        true(f'group "{name}": offset 1 of "{name}" has become a dead letter' in lines, lines)
    never.set()


@check
def a_job_counts_its_dead_letters_and_logs_one_traceback_for_one_fault(_, client):
    prepare(client, "outage", "abc", max_attempts=1, dead_letter_log="dead-outage")
    member = client.group("outage", "outage", stop="end")
    with unittest.TestCase().assertLogs("distlog") as logged:
        member.run(lambda work: int(work.value))
    equal([bool(each.exc_info) for each in logged.records if "ValueError" in each.getMessage()], [True, False, False])
    equal(member.dead_letters, 3)


@check
def a_job_says_that_it_waits_for_a_record_that_was_put_off(_, client):
    prepare(client, "later", "a")
    member = client.group("later", "later", stop="end")
    with warnings() as lines:
        member.run(lambda work: (work.retry_after(3600, "busy"), member.stop()))
    equal((["were put off" in line for line in lines], client.describe_group("later").slots[0].error), ([True], "busy"))
    raises(ValueError, lambda: distlog.RetryAfter(float("nan")), "put off")
    raises(ValueError, lambda: distlog.RetryAfter(1_800_000_000), "looks like a time")


@check
def a_calling_thread_is_replaced_only_while_it_hangs(_, client):
    prepare(client, "caller", "a", processing_limit=0.3)
    may_return, threads = threading.Event(), []

    def handle(work):
        threads.append(threading.current_thread())
        if len(threads) == 1:
            may_return.wait()
        copy(work)
    with concurrent.futures.ThreadPoolExecutor() as pool, client.group("caller", "caller") as member:
        ended = pool.submit(member.run, handle)
        within(30, lambda: values(client, "out-caller"), "another thread goes on")
        may_return.set()
        threads[-1].join(LONG)
        client.produce("b", log="caller")
        client.close_log("caller")
        ended.result(LONG)
    equal((state(client, "caller"), threads[-1]), (("ab", 2, 0), threads[0]))


@check
def a_worker_that_cannot_get_rid_of_its_handlers_exits_with_an_error(server, client):
    bodies = ["member().run(lambda _: time.sleep(3600), max_abandoned=1)", "member().run(native)",
              "for work in member(): time.sleep(3600)", "for work in member(): native(work)",
              "asyncio.run(tasks())", "asyncio.run(loop())"]
    workers = {}
    for number, body in enumerate(bodies):
        prepare(client, name := f"stuck-{number}", "a", processing_limit=0.2)
        workers[name] = start(server, f"""
            import asyncio, contextlib, ctypes, distlog, time
            def member(kind=distlog.Client):
                return kind().group("{name}", "{name}")
            def native(_):
                mutex = ctypes.create_string_buffer(64)
                while True:
                    ctypes.CDLL(None).pthread_mutex_lock(mutex)
            async def deaf(_):
                while True:
                    with contextlib.suppress(asyncio.CancelledError):
                        await asyncio.sleep(3600)
            async def tasks():
                await member(distlog.aio.Client).run(deaf, max_abandoned=1)
            async def loop():
                async for work in member(distlog.aio.Client):
                    await asyncio.sleep(3600)
            {body}
        """)
    for name, worker in workers.items():
        output, code = end(worker)
        true(code == 1 and "HANDLER_STUCK" in output and f'(group "{name}", offset 0 of "{name}")' in output, f"{code}: {output}")
        true(state(client, name)[2] > 0, f"{name} has counted an attempt")


@check
def a_stopping_member_keeps_only_its_busy_slot_until_the_timeout(_, client):
    prepare(client, "stop", "a", slots=4)
    has_begun, never = threading.Event(), threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool, client.group("stop", "stop") as member:
        ended = pool.submit(member.run, lambda _: (has_begun.set(), never.wait(LONG)), concurrency=2)
        has_begun.wait(LONG)
        member.stop()
        with client.group("stop", "stop"):
            within(30, lambda: sorted(each.slots for each in client.describe_group("stop").members) == [1, 3], "idle slots move")
        member.stop(timeout=0)
        ended.result(LONG)
    equal(state(client, "stop"), ("", 0, 0))
    never.set()


@check
def a_failing_batch_is_narrowed_to_its_record(server, client):
    sizes = []

    def insert(works):
        sizes.append(len(works))
        for work in works:
            copy(work)
            if work.offset == 437:
                raise ValueError("bad row")

    async def insert_later(works):
        await asyncio.sleep(0)
        insert(works)
    for name in ("bulk", "bulk-aio"):
        prepare(client, name, map(str, range(1000)), slots=10, max_attempts=1, dead_letter_log=f"dead-{name}")
    client.group("bulk", "bulk", stop="end").run_batches(insert, max_records=200, concurrency=2)
    in_asyncio(server, lambda other: other.group("bulk-aio", "bulk-aio", stop="end").run_batches(insert_later, max_records=200))
    for name in ("bulk", "bulk-aio"):
        equal(letters(client, name), [("437", "ValueError: bad row")])
        equal(sorted(map(int, values(client, f"out-{name}")), key=lambda n: n % 10),
              sorted((n for n in range(1000) if n != 437), key=lambda n: n % 10))
    true(max(sizes) == 200 and len(sizes) < 80, f"the batches have {sizes} records")


@check
def a_batch_that_ends_each_worker_is_narrowed_by_isolation(_, client):
    prepare(client, "panic", "abc", session=1, max_attempts=1, dead_letter_log="dead-panic")

    def insert(works):
        for work in works:
            copy(work)
            if work.value == b"b":
                raise Panic
    for _ in range(6):
        with contextlib.suppress(Panic):
            client.group("panic", "panic", stop="end").run_batches(insert)
    equal((values(client, "out-panic"), values(client, "dead-panic")), (["a", "c"], ["b"]))


@check
def an_error_that_ends_a_member_names_its_record(_, client):
    prepare(client, "named", "abcdefgh")
    error = raises(DistlogError, lambda: client.group("named", "named").run_batches(
        lambda works: [work.produce("none" if work.offset == 5 else "out-named", work) for work in works]), 'offset 5 of "named"')
    equal((error.reason, error.metadata["record_offset"], state(client, "named")), ("LOG_NOT_FOUND", "5", ("abcde", 5, 0)))


@check
def dead_letters_come_back_once_with_keys_and_headers(_, client):
    records = [Record(b"%d" % n, key=b"k%d" % n, headers=[("h", b"%d" % n)]) for n in range(20)]
    prepare(client, "again", records, slots=3, dead_letter_log="dead-again")

    def handled():
        return sorted((work.offset, work.log, work.key, work.headers) for work in client.group("again", "again", stop="end"))
    client.group("again", "again", stop="end").run(lambda work: work.reject(KeyError("id")))
    equal({error for _, error in letters(client, "again")}, {"KeyError: 'id'"})
    client.close_log("again")
    dead = [(n, "again", records[n].key, records[n].headers) for n in map(int, values(client, "dead-again"))]
    equal((client.redrive_group("again", []), client.describe_group("again").dead_letters_waiting), (0, 20))
    equal((client.redrive_group("again", [0, 1]), handled()), (2, sorted(dead[:2])))
    raises(DistlogError, lambda: client.redrive_group("again", [0]), "NOT_A_DEAD_LETTER")
    equal(client.redrive_group("again", [2], discard=True), 1)
    equal((client.redrive_group("again"), handled()), (17, sorted(dead[3:])))
    equal((client.redrive_group("again"), handled()), (0, []))


@check
def a_group_is_changed_paused_and_resumed(_, client):
    prepare(client, "set", "ab", max_attempts=3, dead_letter_log="dead-set")
    options = client.update_group("set", max_attempts=None, dead_letter_log=None, retry=2).options
    equal((options["max_attempts"], options["dead_letter_log"], options["retry"], options["session"]), (0, "", 2, 3600))
    raises(TypeError, lambda: client.update_group("set", slots=2), "processing_limit")
    true(client.pause_group("set").paused, "the group is paused")
    with warnings() as lines, client.group("set", "set", stop="end") as member:
        equal(([each.slots for each in client.describe_group("set").members], "is paused" in lines[0]), ([0], True))
        client.resume_group("set")
        member.run(copy)
    equal(state(client, "set"), ("ab", 2, 0))


@check
def a_job_whose_records_are_all_deleted_is_told(_, client):
    parts, jobs, gaps = ["gone@0", "gone@1", "gone@2"], [f"gone-{number}" for number in range(10)], []

    async def note(gap):
        await asyncio.sleep(0.05)  # the member learns meanwhile that it has no lag
        gaps.append(gap)
    client.create_log("gone", partitions=3)
    for job in jobs:
        client.create_group(job, "gone")
    for part in parts:
        client.produce("a", "b", log=part)
        client.truncate_log(part, before=2)
    for _ in "first", "again":
        raises(DistlogError, lambda: list(client.group(jobs[0], "gone", stop="end")), "OFFSET_TRUNCATED")
    for job, on_gap in zip(jobs, [note, gaps.append] * 5, strict=True):
        gaps.clear()
        equal((list(client.group(job, "gone", stop="end", on_gap=on_gap)), bool(gaps)), ([], True), job)


@check
def no_argument_or_callback_is_ignored_without_a_word(_, client):
    prepare(client, "words", "abc")
    client.truncate_log("words", before=1)
    client.commit("old", 1, log="words")
    told = []

    async def note(count):
        told.append(count)
    equal(values(client, "words", 0, on_lost=note, on_gap=told.append), ["b", "c"])
    equal(told, [1, distlog.Gap("words", "OFFSET_TRUNCATED", True, 1)])
    raises(TypeError, lambda: values(client, "words", 0, on_lost=lambda count: note(count)), "coroutine")
    raises(TypeError, lambda: client.group("words", "words", on_lost="skip").run(lambda work: (copy(work) for _ in "a")),
           "generator")
    raises(ValueError, lambda: values(client, "words", on_gap=print), "`on_gap` is never called")
    raises(ValueError, lambda: values(client, None, logs="words", on_lost=print), "cannot count")
    raises(ValueError, lambda: values(client, "words", commit_every=5), "`commit_every`")
    raises(ValueError, lambda: client.checksum(range(1, 3, 2), log="words"), "step")
    raises(ValueError, lambda: [(work.done(), work.fail("too late")) for work in client.group("words", "words", on_lost="skip")],
           "too late")
    cases = [("`start`", lambda: values(client, "words", 2, cursor="old")),
             ("`start`", lambda: list(client.group("words", "words", start=1, stop="end")))]
    for word, call in cases:
        with warnings() as lines:
            call()
        true(any(word in line for line in lines), f"{word} is not in {lines}")


@check
def the_children_of_a_handler_neither_crash_nor_outlive_terminate(server, client):
    for number, (first, body) in enumerate([("distlog", "blocking()"), ("grpc", "asyncio.run(tasks())")]):
        prepare(client, name := f"fork-{number}", ["x"] * 40, slots=4)
        output, code = end(start(server, f"""
            import {first}
            import asyncio, distlog, multiprocessing, signal, time
            context, codes = multiprocessing.get_context("fork"), []
            def child(pipe, seconds):
                pipe.send("")
                for _ in range(seconds * 100 + 2):
                    time.sleep(0.01)
            def handle(work):
                ours, theirs = context.Pipe()
                process = context.Process(target=child, args=(theirs, 60 if work.offset == 0 else 0))
                process.start()
                if work.offset == 0:
                    ours.recv()
                    process.terminate()
                process.join()
                codes.append(abs(process.exitcode) % 128)
            def blocking():
                member = distlog.Client().group("{name}", "{name}", stop="end")
                signal.signal(signal.SIGTERM, lambda *_: member.stop())
                member.run(handle)
            async def tasks():
                async with distlog.aio.Client() as client:
                    member = client.group("{name}", "{name}", stop="end")
                    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, member.stop)
                    await member.run(handle)
            {body}
            print(codes)
        """))
        equal((code, output.splitlines()[-1]), (0, str([15] + [0] * 39)), output)


def main():
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        server = sites.Site(workspace).start()
        with patient(), connect(server, timeout=LONG) as client:
            return check.run(server, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
