"""The Python client after an exception from a signal handler, which can come between any two bytecodes.

    python_interrupts.py [--stride N] [CHECK ...]

Each check repeats a call, and lets a trace function raise KeyboardInterrupt one step later each time. A step is a bytecode on the
path of `send`. In calls with thousands of them, it is every N-th line. In some checks the handler first uses the client.
"""

# more: --stride 3
# long:

import argparse
import sys

from harness import checks, servers
from harness.checks import equal, true
from harness.clients import pythonprograms

check = checks.Checks()
SWEEP = """
    import concurrent.futures, dis, itertools, logging, warnings
    import distlog.concurrency.reactor, distlog.concurrency.shielding, distlog.reads.sends, distlog.writes.writers
    warnings.filterwarnings("ignore", "coroutine .* was never awaited")
    logging.getLogger("asyncio").addFilter(lambda record: "Task was destroyed" not in record.msg)  # one that was half made
    # Python only reports an exception in a finalizer.
    arrived = []
    sys.unraisablehook = lambda event: arrived.append(1) if event.exc_type is KeyboardInterrupt else sys.__unraisablehook__(event)
    distlog.concurrency.reactor._MAX_WAIT = 0.02  # for which an interrupt can delay another thread
    # No handler runs at these, and the compiler leaves them outside all `try` blocks.
    MARKS = {dis.opmap.get(name) for name in ("NOP", "NOT_TAKEN", "JUMP_BACKWARD_NO_INTERRUPT")}
    other_thread = concurrent.futures.ThreadPoolExecutor(1)

    def interrupts(call, step, unit, handler=lambda: None, kind=KeyboardInterrupt, files=()):
        "Whether the call has come as far as this step."
        steps, raised = itertools.count(), []
        arrived.clear()
        def trace(frame, event, _):
            if frame.f_code.co_filename == "<string>" or files and not frame.f_code.co_filename.endswith(files):
                return None
            frame.f_trace = trace
            frame.f_trace_opcodes = unit == "opcode"
            if event == unit and frame.f_code.co_code[frame.f_lasti] not in MARKS and next(steps) == step:
                raised.append(step)
                handler()
                raise kind
            return trace
        sys._getframe().f_trace_opcodes = True  # Python 3.12 needs one such frame before the tracing begins
        sys.settrace(trace)
        try:
            call()
        except kind:
            arrived.append(1)
        finally:
            sys.settrace(None)
        assert len(arrived) == len(raised), f"the interrupt at step {step} was swallowed"
        return bool(raised)

    def sweep(unit, attempt, stride=1, **options):
        "`attempt` is a generator: it prepares, yields the call, and then checks what is left."
        for step in itertools.count(0, stride):
            run = attempt(str(step))
            was_interrupted = interrupts(next(run), step, unit, **options)
            next(run, None)
            if not was_interrupted:
                return print(step)

    def elsewhere(call, *arguments):
        return other_thread.submit(call, *arguments).result()
    """


def sweep(server, log, program, stride=1):
    """Returns the log's values, and the names of the steps."""
    pythonprograms.create_log(server, log)
    last = int(*pythonprograms.run(server, log, SWEEP, f"STRIDE = {stride}", program))
    true(last > 20, f"the call has only {last} steps")
    return pythonprograms.values(server, log), [str(step) for step in range(0, last + 1, stride)]


def check_order(stored, steps, *names):
    """The interrupted record, which is named by its step alone, is there once at most. The others are there exactly once."""
    expected = [f"{step}{name}" for step in steps for name in names if name or step in stored]
    equal(stored, expected, "the log")
    true(steps[-1] in stored and steps[0] not in stored, "the steps go from before the record is taken to after it")


@check
def an_interrupted_send_holds_up_no_record_and_no_commit(server, _):
    stored, steps = sweep(server, "send", """
        def attempt(step):
            loop = distlog.reads.sends.Sends({}).enter()
            yield lambda: producer.send(step)
            elsewhere(producer.send, f"{step} after").result()
            elsewhere(producer.flush)
            assert loop.is_settled, step
            loop.is_open = False
        with distlog.Client() as client, client.producer(linger=0) as producer:
            sweep("opcode", attempt)
        """)
    check_order(stored, steps, "", " after")


@check
def a_send_that_is_interrupted_while_it_starts_the_thread_leaves_one(server, _):
    stored, steps = sweep(server, "start", """
        distlog.concurrency.reactor._LINGER = 0
        def attempt(step):
            client._reactor.join()
            yield lambda: producer.send(step)
            producer.send(f"{step} after").result()
        with distlog.Client() as client, client.producer(linger=0) as producer:
            sweep("opcode", attempt)
        """)
    check_order(stored, steps, "", " after")


@check
def an_interrupted_send_of_asyncio_holds_up_no_record_and_no_commit(server, _):
    stored, steps = sweep(server, "async", """
        async def main():
            async with distlog.aio.Client() as client, client.producer(linger=0) as producer:
                for step in itertools.count():
                    loop = distlog.reads.sends.Sends({}).enter()
                    was_interrupted = interrupts(lambda: next(producer.send(str(step)).__await__(), None), step, "opcode")
                    await producer.flush()
                    assert loop.is_settled, step
                    loop.is_open = False
                    elsewhere(lambda: (producer._claiming.acquire(), producer._claiming.release()))
                    await producer.send(f"{step} after")
                    await producer.flush()
                    if not was_interrupted:
                        return print(step)
        asyncio.run(main())
        """)
    check_order(stored, steps, "", " after")


@check
def an_interrupted_wait_for_an_offset_holds_up_no_other(server, _):
    stored, steps = sweep(server, "result", """
        def attempt(step):
            future = producer.send(step)
            yield future.result
            assert elsewhere(future.result) == int(step) and concurrent.futures.wait([future]).done == {future}
        with distlog.Client() as client, client.producer(linger=0) as producer:
            sweep("opcode", attempt)
        """)
    equal(stored, steps, "the log")


@check
def a_send_that_is_interrupted_while_it_waits_for_room_forgets_no_record(server, stride):
    stored, steps = sweep(server, "full", """
        def attempt(step):
            before = [producer.send(f"{step} before") for _ in range(4)]
            yield lambda: producer.send(step)
            elsewhere(producer.send, f"{step} after").result()
            assert all(future.done() for future in before)
        with distlog.Client() as client, client.producer(linger=0, max_records=1, max_in_flight=1) as producer:
            sweep("line", attempt, STRIDE)
        """, stride)
    check_order(stored, steps, *[" before"] * 4, "", " after")


@check
def an_interrupted_call_stops_no_other_thread(server, stride):
    stored, steps = sweep(server, "call", """
        distlog.writes.writers._MAX_PRODUCE_CALLS = 1
        def attempt(step):
            yield lambda: client.produce(step)
            elsewhere(client.produce, f"{step} after")
        with distlog.Client() as client:
            client.who_am_i()
            sweep("line", attempt, STRIDE)
        """, stride)
    # An interrupted request may arrive later than the next one.
    check_order(sorted(stored, key=lambda value: (int(value.split()[0]), value)), steps, "", " after")


@check
def an_interrupted_close_leaves_its_records_to_the_next_one(server, stride):
    stored, steps = sweep(server, "close", """
        def attempt(step):
            producer = client.producer()
            future = producer.send(step)
            yield producer.close
            elsewhere(producer.close)
            assert future.result(0) >= 0
        with distlog.Client() as client:
            sweep("line", attempt, STRIDE)
        """, stride)
    equal(stored, steps, "the log")


@check
def a_handler_inside_a_send_can_wait_for_its_own_record(server, _):
    stored, steps = sweep(server, "send-handler", """
        distlog.concurrency.reactor._LINGER = 0
        def attempt(step):
            client._reactor.join()
            yield lambda: producer.send(step)
            producer.flush()
        with distlog.Client() as client, client.producer(linger=0) as producer:
            sweep("opcode", attempt, handler=lambda: producer.send("handler").result())
        """)
    equal(stored.count("handler"), len(steps) - 1, "the handler's records")
    check_order([value for value in stored if value != "handler"], steps, "")


@check
def a_handler_inside_a_call_can_wait_for_its_own_record(server, stride):
    waits = {"result": "future.result()", "wait": "concurrent.futures.wait([future])"}
    for name, wait in waits.items():
        stored, steps = sweep(server, f"call-handler-{name}", f"""
            def attempt(step):
                producer.send(step).result()
                yield client.who_am_i
            def handler():
                future = producer.send("handler")
                {wait}
                assert future.done()
            with distlog.Client() as client, client.producer(linger=0) as producer:
                sweep("line", attempt, STRIDE, handler=handler)
            """, stride)
        equal(stored, [value for step in steps for value in (step, "handler")][:-1], "the log")


@check
def a_runtime_error_of_a_handler_is_not_taken_for_that_of_a_lock(server, _):
    sweep(server, "lock", """
        lock = distlog.concurrency.shielding.ThreadLock()
        def attempt(step):
            yield lambda: lock.holding(lambda: lock.holding(distlog.concurrency.shielding.start_thread, step, int, {}))
            assert not lock.is_mine, step
            elsewhere(lock.holding, int)
        sweep("opcode", attempt, kind=RuntimeError)
        """)


@check
def an_interrupted_wait_of_python_for_futures_stops_no_producer(server, _):
    for name, call in {"wait": "concurrent.futures.wait", "completed": "concurrent.futures.as_completed"}.items():
        stored, steps = sweep(server, name, f"""
            def attempt(step):
                futures = [producer.send(step), producer.send(step)]
                yield lambda: list({call}(futures))
                assert elsewhere(concurrent.futures.wait, futures).done == set(futures), step
            with distlog.Client() as client, client.producer(linger=0) as producer:
                sweep("line", attempt)
            """)
        equal(stored, [step for step in steps for _ in range(2)], "the log")


@check
def a_callback_that_waits_for_a_later_record_gets_an_error(server, _):
    pythonprograms.create_log(server, "callback")
    lines = pythonprograms.run(server, "callback", """
        import concurrent.futures
        def call_back(_):
            later = producer.send("later")
            for wait in later.result, lambda: concurrent.futures.wait([later]), lambda: later.result(0):
                try:
                    wait()
                except (RuntimeError, concurrent.futures.TimeoutError) as error:
                    print(type(error).__name__)
        async def send():
            "In the client's thread, so the record has no outcome before it has its callback."
            producer.send("first").add_done_callback(call_back)
        with distlog.Client() as client, client.producer() as producer:
            client._reactor.run_in_background(send())
            producer.flush()
        """)
    equal((lines, pythonprograms.values(server, "callback")), (["RuntimeError"] * 2 + ["TimeoutError"], ["first", "later"]))


@check
def a_member_whose_run_is_interrupted_can_be_closed(server, _):
    """The steps are the bytecodes of the pool of threads, and of what it calls in `threading`."""
    sweep(server, "pool", """
        FILES = ("members/threads.py", "members/blocking_member.py", "threading.py")
        def attempt(step):
            member = client.group(f"pool-{step}", "pool")
            yield lambda: member.run(lambda work: member.stop(), concurrency=2)
            elsewhere(member.close)
            for thread in threading.enumerate():
                if thread.name == f"distlog pool-{step}":
                    thread.join()
        with distlog.Client() as client:
            client.produce("stops the member")
            sweep("opcode", attempt, files=FILES)
        """)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--stride", type=int, default=1)
    parser.add_argument("checks", nargs="*")
    arguments = parser.parse_args()
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        return check.run(workspace.server().start(), arguments.stride, only=arguments.checks)


if __name__ == "__main__":
    sys.exit(main())
