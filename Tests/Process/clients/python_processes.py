"""The Python client in the life of a process: forks, event loops that end, dropped clients, Ctrl-C, and the exit.

    python_processes.py [--python VERSION] [CHECK ...]

With --python, the programs run in that Python from conda-forge. 3.12.1 refuses to start a thread once a program has ended.
"""

# ci:
# long: --python 3.12.1

import argparse
import contextlib
import pathlib
import signal
import subprocess
import sys

from harness import checks, servers
from harness.checks import HANG, equal, next_line, true, within
from harness.clients import pythonprograms
from harness.clients.pythonprograms import create_log, finish, values

check = checks.Checks()
interpreter = {}  # options of `pythonprograms.started` for another Python
FORKS = """
    import warnings
    warnings.filterwarnings("ignore", "This process .* is multi-threaded")

    def in_child(*steps):
        "The child ends as a program does, so it leaves all `with` blocks and runs the handlers of atexit."
        if os.fork() == 0:
            signal.alarm(100)
            for step in steps:
                step()
            sys.exit()
        assert os.wait()[1] == 0, "the child has failed"

    def connections():
        "The inodes of this process's TCP sockets, if they are open."
        established = {line.split()[9] for table in ("tcp", "tcp6") for line in read(f"/proc/net/{table}")[1:]}
        return {str(os.stat(file.path).st_ino) for file in os.scandir("/proc/self/fd")} & established

    def read(path):
        with open(path) as file:
            return file.readlines()
    """
COUNTS = """
    def await_count(expected):
        while (count := (len(os.listdir("/proc/self/task")), len(os.listdir("/proc/self/fd")))) != expected:
            if time.monotonic() > began + 60:
                sys.exit(f"{count} threads and files, not {expected}")
            time.sleep(0.01)

    began, at_start = time.monotonic(), (len(os.listdir("/proc/self/task")), len(os.listdir("/proc/self/fd")))
    """


def started(server, log, *parts):
    return pythonprograms.started(server, log, *parts, **interpreter)


def run(server, log, *parts):
    create_log(server, log)
    return pythonprograms.run(server, log, *parts, **interpreter)


def step(process, expected):
    """Waits for the program's next line."""
    equal(next_line(process.stdout, expected).strip() or finish(process), expected, "the program's output")


def go_on(process):
    print(file=process.stdin, flush=True)


@contextlib.contextmanager
def frozen(server):
    server.freeze()
    try:
        yield
    finally:
        server.signal(signal.SIGCONT)


@check
def parent_and_children_write_with_one_client(server):
    """A child that used its parent's producer id would have its record dropped as a repetition, or cause that for the parent."""
    offsets = run(server, "family", FORKS, """
        client = distlog.Client()
        write = lambda value: print(client.produce(value))
        in_child(lambda: write("before the first call"))
        write("parent")
        in_child(lambda: write("child"), lambda: in_child(lambda: write("grandchild")), lambda: write("child again"))
        in_child(lambda: print(distlog.Client().produce("own client")))
        write("parent again")
        """)
    equal(offsets, [str(offset) for offset in range(7)], "the offsets")
    equal(values(server, "family"),
          ["before the first call", "parent", "child", "grandchild", "child again", "own client", "parent again"], "the log")


@check
def a_child_closes_inherited_sockets_without_writing(server):
    """One TLS record from the child would end the connection, and the parent would open another."""
    lines = run(server, "sockets", FORKS, """
        with distlog.Client() as client:
            reader = client.consume(client.produce("first"))
            next(reader)
            client.who_am_i()
            inherited = connections()
            assert inherited
            report = lambda: print(len(connections() & inherited))
            in_child(report)
            in_child(client.close, report)
            in_child(client.who_am_i, reader.close, gc.collect, report)
            client.produce("second")
            print(next(reader).value.decode(), connections() == inherited)
        """)
    equal(lines, ["0", "0", "0", "second True"], "the children's inherited connections, and what the parent finds")


@check
def a_child_never_sends_its_parents_records(server):
    create_log(server, "unsent")
    with started(server, "unsent", FORKS, """
        with distlog.Client() as client, client.producer() as new, client.producer() as used:
            used.send("first").result()
            print("connected"), input()
            futures = [new.send("of a new producer"), used.send("of a used producer")]
            def write():
                print("forked"), input()
                new.send("child"), used.send("child")
            in_child(write)
            used.send("last")
        assert all(future.result() > 0 for future in futures)
        """) as process:
        step(process, "connected")
        with frozen(server):
            go_on(process)
            step(process, "forked")
        go_on(process)
        finish(process)
    equal(sorted(values(server, "unsent")), ["child", "child", "first", "last", "of a new producer", "of a used producer"],
          "the log")


@check
def a_child_leaves_its_parents_job_slot_and_cursor_alone(server):
    lines = run(server, "held", FORKS, """
        with distlog.Client() as client:
            client.create_queue("held-jobs")
            client.produce("parent", log="held-jobs")
            client.produce("first", "second", log="held")
            reader = client.consume(cursor="held", commit_every=3600)
            next(reader), next(reader)

            def take_own_job():
                client.produce("child", log="held-jobs")
                with client.queue("held-jobs") as own:
                    job = next(iter(own))
                    print(job.value.decode())
                    job.done()

            worker = client.queue("held-jobs", lease=3000, worker="parent")
            with worker, client.group("held", "held", session=300) as member:
                jobs, works = iter(worker), iter(member)
                job, work = next(jobs), next(works)
                work.produce("held", "output")
                in_child()
                in_child(take_own_job)
                held = client.job("held-jobs", job.offset)
                print(held.state, held.worker, held.attempts)
                print(client.describe_group("held").member_count, len(list(client.consume(stop="end"))))
                print(getattr(client.cursor("held"), "next_offset", 0))
                job.done(), work.done()
            queue = client.describe_queue("held-jobs")
            print(queue.handled, queue.failures)
        """)
    equal(lines, ["child", "running parent 0", "1 2", "0", "2 0"], "the program's output")
    equal(values(server, "held"), ["first", "second", "output"], "the log")


@check
def closed_and_dropped_clients_keep_no_thread_and_no_file(server):
    run(server, "requests", COUNTS, """
        def use(client):
            offset = client.produce("call")
            with client.producer() as producer:
                producer.send("batch")
            next(client.consume(offset, cursor=f"at-{offset}"))
            return client

        async def use_async(closes):
            client = distlog.aio.Client()
            await client.produce("call")
            if closes:
                await client.close()
            return client

        closed = [use(distlog.Client()) for _ in range(3)]
        for client in closed:
            client.close()
        closed += [asyncio.run(use_async(closes=True)) for _ in range(3)]
        await_count(at_start)

        gc.disable()  # a process must not run out of files between two collections
        for _ in range(3):
            distlog.Client().produce("call")
        await_count(at_start)

        for _ in range(3):
            use(distlog.Client())
            asyncio.run(use_async(closes=False))
        gc.collect()
        await_count(at_start)
        """)
    equal(len(values(server, "requests")), 21, "the number of records")


@check
def blocking_calls_need_no_thread_and_no_event_loop(server):
    lines = run(server, "plain", """
        asyncio.BaseEventLoop.__init__ = None
        with distlog.Client() as client:
            client.produce("record")
            next(client.consume())
            print(len(os.listdir("/proc/self/task")))
            with client.producer() as producer:
                producer.send("batch")
            client.group("plain", "plain", stop="end").run(lambda work: print(work.value.decode()))
        """)
    equal(lines, ["1", "record", "batch"], "the number of threads, and the group's records")


@check
def an_async_client_outlives_its_event_loops(server):
    lines = run(server, "loops", """
        client = distlog.aio.Client()
        async def use(number):
            offset = await client.produce(f"call {number}")
            async with client.producer() as producer:
                await producer.send(f"batch {number}")
            return [record.value.decode() async for record in client.consume(offset, stop="end")]
        files = []
        for number in range(6):
            assert asyncio.run(use(number)) == [f"call {number}", f"batch {number}"]
            gc.collect()
            files.append(len(os.listdir("/proc/self/fd")))
        asyncio.run(client.close())
        print(files[-1] <= max(files[:3]) or files)
        """)
    equal(lines, ["True"], "whether the number of files has a bound")
    equal(len(values(server, "loops")), 12, "the number of records")


@check
def the_exit_stores_what_open_producers_have(server):
    programs = {
        "unconnected": 'producer = distlog.Client().producer()\nproducer.send("last")',
        "connected": 'producer = distlog.Client().producer()\nproducer.send("first").result()\nproducer.send("last")\nsys.exit()',
        "dropped": 'distlog.Client().producer().send("last")\ngc.collect()',
        "lingering": 'producer = distlog.Client().producer(linger=0.5)\nproducer.send("last")\n'
                     'producer._reactor.run_in_background(producer._reactor.sleep(0))\ndel producer\ngc.collect()',
        "child": 'import multiprocessing\nproducer = distlog.Client().producer()\n'
                 'multiprocessing.get_context("fork").Process(target=producer.send, args=["last"]).start()',
    }
    for name, program in programs.items():
        run(server, f"exit-{name}", program)
        equal(values(server, f"exit-{name}"), ["first"] * (name == "connected") + ["last"], f"the log of a {name} producer")


@check
def the_import_loads_nothing_and_an_exit_handler_after_it_can_send(server):
    create_log(server, "lazy")
    subprocess.run([interpreter.get("python", sys.executable), "-c", """if True:
        import atexit, sys, distlog
        assert not {"asyncio", "ssl", "google.protobuf"} & sys.modules.keys()
        atexit.register(lambda: producer.send("last"))
        assert not hasattr(distlog, "missing") and "Record" in dir(distlog)
        from distlog import *
        assert aio.Client is distlog.aio.Client
        producer = Client().producer()
        """], env=pythonprograms.environment(server, "lazy") | interpreter, check=True, timeout=HANG)
    equal(values(server, "lazy"), ["last"], "the log")


@check
def an_event_loop_that_ends_reports_what_its_producer_has_left(server):
    create_log(server, "left")
    with started(server, "left", """
        async def main():
            await distlog.aio.Client().producer().send("left")
        asyncio.run(main())
        """) as process:
        errors = process.communicate(timeout=HANG)[1]
    true("may not be written" in errors and process.returncode == 0, f"exit code {process.returncode}: {errors}")


@check
def ctrl_c_ends_a_call_and_the_client_goes_on(server):
    waits = ["produce", "flush", "consume", "connect"]
    create_log(server, "interrupted")
    with started(server, "interrupted", f"""
        with distlog.Client() as client, client.producer() as producer:
            client.produce("first")
            waits = dict(produce=lambda: client.produce("interrupted"), consume=lambda: next(client.consume("latest")),
                         flush=producer.flush, connect=lambda: distlog.Client().servers())
            for name in {waits}:
                print("ready"), input()
                if name == "flush":
                    producer.send("flushed")
                try:
                    print("calling")
                    waits[name]()
                except KeyboardInterrupt:
                    print("interrupted"), input()
                client.produce(f"after {{name}}")
        """) as process:
        main_thread = pathlib.Path(f"/proc/{process.pid}/stat")
        for name in waits:
            step(process, "ready")
            with frozen(server):
                go_on(process)
                step(process, "calling")
                within(HANG, lambda: main_thread.read_text().rpartition(")")[2].split()[0] == "S", f"{name} waits")
                process.send_signal(signal.SIGINT)
                step(process, "interrupted")
            go_on(process)
        finish(process)
    stored = values(server, "interrupted")
    if "interrupted" in stored:  # its outcome is unknown, but it is there once at most
        stored.remove("interrupted")
    equal(sorted(stored), sorted(["first", "flushed", *(f"after {name}" for name in waits)]), "the log")


def install_python(version, folder):
    """Returns the options that run programs in this Python, with the library and its dependencies as pip installs them."""
    script = servers.REPOSITORY / "scripts/test/conda-program.sh"
    python = subprocess.check_output([script, "python3", f"python={version}", f"python-{version}"], text=True).strip()
    subprocess.run(["cp", "-r", pythonprograms.LIBRARY, folder / "source"], check=True)
    subprocess.run([python, "-m", "pip", "install", "--quiet", "--target", folder / "packages", folder / "source"], check=True)
    return {"python": python, "PYTHONPATH": str(folder / "packages")}


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--python")
    parser.add_argument("checks", nargs="*")
    arguments = parser.parse_args()
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        if arguments.python:
            interpreter.update(install_python(arguments.python, workspace.path))
        return check.run(workspace.server().start(), only=arguments.checks)


if __name__ == "__main__":
    sys.exit(main())
