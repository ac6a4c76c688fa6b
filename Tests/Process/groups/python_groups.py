"""Consumer groups in Python: what is committed when loops and handlers end in each possible way.

    python_groups.py [CHECK ...]
"""

import asyncio
import concurrent.futures
import contextlib
import sys
import threading

import distlog
from distlog import DistlogError, Record
from harness import checks, servers, testclock
from harness.checks import equal, true, within
from harness.clients import pythonlibrary
from harness.clients.pythonlibrary import connect, raises, values
from harness.links.slowlink import SlowLink
from harness.operations import sites
from harness.workers.pythonmembers import LONG, Panic, copy, prepare, state

check = checks.Checks()


def leave(work, how):
    """Copies a record. At the record `b` it raises, or says that the loop is to break."""
    copy(work)
    if work.value == b"b" and how == "done":
        work.done()
    elif work.value == b"b" and how != "break":
        raise how()
    return work.value == b"b"


@check
def a_loop_that_is_left_commits_only_what_it_has_handled(server, client):
    def loop(member, how):
        for work in member:
            if leave(work, how):
                break

    def blocking(name, how, has_with):
        if not has_with:
            return loop(client.group(name, name), how)
        with client.group(name, name) as member:
            loop(member, how)

    async def async_loop(member, how):
        async for work in member:
            if work.value == b"b" and how is asyncio.CancelledError:
                copy(work)
                asyncio.current_task().cancel()
                await asyncio.Event().wait()
            if leave(work, how):
                break

    async def asynchronous(name, how, has_with):
        async with connect(server, kind=distlog.aio.Client) as other:
            if not has_with:
                return await async_loop(other.group(name, name), how)
            async with other.group(name, name) as member:
                await async_loop(member, how)

    cases = [("break", True, ("a", 1, 0)), ("break", False, ("a", 1, 1)), ("done", True, ("ab", 2, 0)),
             ("done", False, ("ab", 2, 0)), (KeyError, True, ("a", 1, 1)), (KeyError, False, ("a", 1, 1)),
             (Panic, True, ("a", 1, 1))]
    for kind, run, interruption in (("blocking", blocking, KeyboardInterrupt),
                                    ("asyncio", lambda *given: asyncio.run(asynchronous(*given)), asyncio.CancelledError)):
        for number, (how, has_with, expected) in enumerate([*cases, (interruption, True, ("a", 1, 0))]):
            name, raised = f"{kind}-{number}", None
            prepare(client, name, "abc")
            try:
                run(name, how, has_with)
            except (KeyError, Panic, interruption) as error:
                raised = type(error)
            equal((raised, state(client, name)), (None if isinstance(how, str) else how, expected), name)


@check
def a_record_that_ends_each_run_of_a_loop_becomes_a_dead_letter(_, client):
    prepare(client, "crash", "abc", dead_letter_log="dead-crash", max_attempts=2)

    def run():
        for work in client.group("crash", "crash", stop="end"):
            leave(work, KeyError)
    raises(KeyError, run)
    raises(KeyError, run)
    run()
    equal((state(client, "crash"), values(client, "dead-crash")), (("ac", 3, 0), ["b"]))


@check
def a_handler_that_exits_with_an_error_or_panics_has_failed(_, client):
    for number, (error, attempts) in enumerate([(SystemExit("bad"), 1), (Panic(), 1), (SystemExit(143), 0)]):
        name = f"exits-{number}"
        prepare(client, name, "abc")
        with contextlib.suppress(type(error)):
            client.group(name, name).run(lambda work, error=error: leave(work, lambda: error))
        equal(state(client, name), ("a", 1, attempts), repr(error))


@check
def a_record_that_ends_an_event_loop_has_failed(server, client):
    loop = "async for work in member: handle(work)"
    cases = [(loop, "KeyError"), ("await member.run(handle)", "SystemExit(1)")]
    if sys.version_info >= (3, 11):  # before, a task cannot tell whether it is being cancelled
        cases.append(("await member.run(handle)", "asyncio.CancelledError"))
    for number, (body, error) in enumerate(cases):
        name = f"event-loop-{number}"
        prepare(client, name, "abc")
        pythonlibrary.run(server, f"unused-{number}", f"""
            import asyncio, contextlib, logging
            logging.disable()
            def handle(work):
                work.produce("out-{name}", work)
                if work.value == b"b":
                    raise {error}
            async def main():
                member = distlog.aio.Client().group("{name}", "{name}")
                {body}
            with contextlib.suppress(BaseException):
                asyncio.run(main())
        """)
        equal(state(client, name), ("a", 1, 1), f"{body} with {error}")


@check
def the_outputs_of_one_record_have_the_limits_of_the_swift_library(_, client):
    prepare(client, "limits", "0123456", dead_letter_log="dead-limits", max_attempts=1)
    names = [client.create_log(f"limited-{number}").name for number in range(51)]
    large = (1 << 20) - 8  # with its framing, 1 MiB
    shapes = [(1, ["\udc80"], 0), (1, names, 0), (1, names[:50], 0), (5001, names[:1], 0), (5000, names[:1], 0),
              (3, names[:1], large + 1), (3, names[:1], large)]

    def handle(work):
        records, logs, size = shapes[work.offset]
        for log in logs:
            work.produce(log, *[bytes(size)] * records)
    client.group("limits", "limits", stop="end").run(handle)
    equal(values(client, "dead-limits"), list("0135"))


@check
def failed_attempts_leave_no_outputs(_, client):
    prepare(client, "fail", "abcdefgh", dead_letter_log="dead-fail", max_attempts=3)
    attempts = []

    def handle(work):
        copy(work)
        if work.value == b"b":
            attempts.append(work.attempt)
            raise ValueError("caf\u00e9 \udc80")
        if work.value == b"c" and work.attempt == 1:
            work.fail("")
        if work.value == b"f":
            work.produce("out-fail", b"x" * (2 << 20))
    client.group("fail", "fail", stop="end").run(handle)
    equal((state(client, "fail"), attempts), (("acdegh", 8, 0), [1, 2, 3]))
    raised, refused = (dict(each.headers)["distlog-error"].decode() for each in client.consume(log="dead-fail", stop="end"))
    equal(raised, "ValueError: caf\u00e9 \\udc80")
    true("RECORD_TOO_LARGE" in refused, refused)


@check
def mistakes_and_interruptions_count_against_no_record(_, client):
    async def never_awaited(work):
        copy(work)
    prepare(client, "wrong", "abc")
    raises(TypeError, lambda: client.group("wrong", "wrong").run(never_awaited), "aio")
    raises(DistlogError, lambda: client.group("wrong", "wrong").run(lambda work: work.produce("none", "x")), "LOG_NOT_FOUND")
    raises(DistlogError, lambda: list(client.group("wrong", "default")), "GROUP_MISMATCH")
    raises(TypeError, lambda: client.group("wrong", "wrong", sessions=1), "session")
    raises(TypeError, lambda: client.skip_group_record("wrong", 0), "describe_group")
    equal(state(client, "wrong"), ("", 0, 0))
    raises(SystemExit, lambda: client.group("wrong", "wrong").run(lambda work: leave(work, SystemExit), concurrency=3))
    equal(state(client, "wrong"), ("a", 1, 0))


@check
def members_of_both_kinds_share_logs_and_keep_each_keys_order(server, client):
    client.create_log("out-shared")
    for part in range(4):
        log = client.create_log(f"shared-{part % 2}", if_not_exists=True).name
        client.produce(*(Record(b"%d" % n, key=b"%d" % (n % 50)) for n in range(500 * part, 500 * part + 500)), log=log)
    handled, has_begun, has_shared = [], threading.Event(), threading.Event()

    def handle(work):
        handled.append(int(work.value))
        work.produce("out-shared", work)

    def first(work):
        has_begun.set()
        has_shared.wait(0.5)  # leaves records for the second member
        handle(work)

    async def second(work):
        has_shared.set()
        await asyncio.sleep(0)
        handle(work)

    async def join():
        async with connect(server, kind=distlog.aio.Client) as other:
            await other.group("shared", "shared-*", stop="end").run(second, concurrency=8)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        ended = pool.submit(client.group("shared", "shared-*", stop="end", session=3600).run, first, concurrency=4)
        has_begun.wait(LONG)
        asyncio.run(join())
        ended.result()
    true(has_shared.is_set(), "the second member had work")
    for found in (handled, map(int, values(client, "out-shared"))):
        equal(sorted(found, key=lambda n: n % 50), sorted(range(2000), key=lambda n: n % 50))


@check
def a_slow_record_holds_up_only_its_slot(_, client):
    prepare(client, "slow", ["x"] * 3000, slots=2)
    has_passed, results = threading.Event(), []

    def handle(work):
        if work.offset == 0:
            results.append(has_passed.wait(LONG))
        if work.offset == 2999:
            has_passed.set()
    client.group("slow", "slow", stop="end").run(handle, concurrency=2)
    equal(results, [True])


@check
def outputs_beyond_one_commit_are_split(_, client):
    prepare(client, "large", "abcdefgh")
    for work in client.group("large", "large", stop="end"):
        work.produce("out-large", work.value * 900_000)
        raises(ValueError, lambda work=work: work.produce("out-large", *["x"] * 10_000), "limited")
    raises(ValueError, lambda: copy(work), "ended")
    equal([value[0] for value in values(client, "out-large")], list("abcdefgh"))


@check
def a_loop_past_its_processing_limit_has_failed_and_goes_on(_, client):
    prepare(client, "late", "a", processing_limit=0.1)
    for work in client.group("late", "late", stop="end"):
        if work.attempt == 1:
            within(30, lambda: "processing limit" in client.describe_group("late").slots[0].error, "the attempt fails")
        work.produce("out-late", "late" if work.attempt == 1 else "in time")
    equal(state(client, "late"), ("in time", 1, 0))


@check
@testclock.idle_time()
def a_member_whose_loop_is_left_loses_its_slots_and_joins_again(_, client):
    prepare(client, "left", "ab", session=1, processing_limit=0.1)
    with client.group("left", "left", stop="end") as member:
        for work in member:
            work.produce("out-left", "dropped")
            break
        within(30, lambda: not client.describe_group("left").members, "the session ends")
        member.run(copy)
    equal(state(client, "left"), ("ab", 2, 0))


@check
def a_commit_whose_response_is_lost_is_stored_once(server, client):
    prepare(client, "lossy", "abc")
    link = SlowLink(server)
    with connect(server, link) as lossy:
        for work in lossy.group("lossy", "lossy", stop="end"):
            copy(work)
            if work.value == b"b":
                within(30, lambda: values(client, "out-lossy"), "the commit has arrived")
                server.kill()
                server.start()
            link.drops_responses = work.value == b"a"
    equal(state(client, "lossy"), ("abc", 3, 0))


@check
def a_group_is_managed_while_its_member_runs(_, client):
    prepare(client, "managed", "abc")
    with concurrent.futures.ThreadPoolExecutor() as pool, client.group("managed", "managed") as member:
        ended = pool.submit(member.run, lambda work: work.fail("no") if work.value == b"b" else copy(work))
        [slot] = within(30, lambda: [slot for slot in client.describe_group("managed").slots if slot.attempts], "a slot blocks")
        equal((slot.record.value, slot.offset, slot.error), (b"b", 1, "no"))
        equal(client.skip_group_record("managed", slot).skipped, 1)
        within(30, lambda: values(client, "out-managed") == ["a", "c"], "the member goes on")
        client.reset_group("managed", 2)
        within(30, lambda: values(client, "out-managed") == ["a", "c", "c"], "the member goes back")
        equal([(group.logs, group.options["retry"]) for group in client.groups("man")], [(["managed"], 0.01)])
        client.delete_group("managed")
        raises(DistlogError, lambda: ended.result(LONG), "GROUP_NOT_FOUND")


@check
def a_member_reports_deleted_records_and_ends_on_stop_or_with_its_log(_, client):
    prepare(client, "cut", "abcd")
    client.truncate_log("cut", before=2)
    raises(DistlogError, lambda: client.group("cut", "cut").run(copy), 'OFFSET_TRUNCATED: group "cut" misses 2 records of cut')
    equal(state(client, "cut"), ("", 0, 0))
    gaps = []
    for work in (member := client.group("cut", "cut", on_gap=gaps.append)):
        copy(work)
        member.stop()
    equal((gaps, state(client, "cut")), ([distlog.Gap("cut", "OFFSET_TRUNCATED", True, 2)], ("c", 3, 0)))
    client.close_log("cut")
    client.group("cut", "cut").run(copy)
    equal(state(client, "cut"), ("cd", 4, 0))


@check
def a_cancelled_run_and_a_program_that_ends_hand_over(server, client):
    async def cancelled():
        async def handle(work):
            if leave(work, "break"):
                task.cancel()
                await asyncio.Event().wait()
        async with connect(server, kind=distlog.aio.Client) as other:
            task = asyncio.create_task(other.group("cancel", "cancel").run(handle, concurrency=2))
            await task
    prepare(client, "cancel", "abc")
    raises(asyncio.CancelledError, lambda: asyncio.run(cancelled()))
    equal(state(client, "cancel"), ("a", 1, 0))
    prepare(client, "exit", "abc")
    pythonlibrary.run(server, "unused", """
        works = iter(distlog.Client().group("exit", "exit"))
        next(works).produce("out-exit", "a")
        next(works).produce("out-exit", "b")
    """)
    equal(state(client, "exit"), ("a", 1, 1))


@check
def a_quick_handler_ends_at_the_record_at_which_it_stops_or_is_interrupted(_, client):
    for name in ("stops", "interrupted"):
        prepare(client, name, ["a"] * 90)
        member, seen = client.group(name, name), []

        def handle(work, member=member, seen=seen):
            seen.append(work.offset)
            if work.offset == 30:
                copy(work)
            elif work.offset == 45 and work.attempt == 1:
                work.fail("once")
            elif work.offset == 80 and work.log == "stops":
                member.stop()
            elif work.offset == 80:
                raise KeyboardInterrupt
        with contextlib.suppress(KeyboardInterrupt):
            member.run(handle)
        equal((seen, state(client, name)), ([*range(46), *range(45, 81)], ("a", 80 + (name == "stops"), 0)), name)


@check
def the_records_before_a_slow_one_are_committed_while_it_runs(_, client):
    def handle(work):
        if work.offset == 40:
            within(checks.HANG, lambda: client.describe_group("quick").slots[0].position == 40, "the commit")
    prepare(client, "quick", ["a"] * 45)
    client.group("quick", "quick", stop="end").run(handle)
    equal(state(client, "quick"), ("", 45, 0))


def main():
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        server = sites.Site(workspace).start()
        with connect(server, timeout=LONG) as client:
            return check.run(server, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
