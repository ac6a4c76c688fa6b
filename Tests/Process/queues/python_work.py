"""What is special to Python's workers of queues: signals, `python -m distlog work`, its children, and the Job of a test.

    python_work.py [CHECK ...]
"""

import contextlib
import functools
import io
import os
import pathlib
import signal
import sys
import threading
import unittest.mock

import distlog
from distlog import Job, Record, command
from harness import checks, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients.pythonlibrary import connect, raises, values
from harness.operations import sites
from harness.workers.examplejobs import running

HOUR = 3600
check = checks.Checks()

# A job's value is its handler's code. All that a worker says goes to one pipe.
APP = """
import asyncio, ctypes, distlog, inspect, json, logging, os, signal, subprocess, sys, threading, time
logging.basicConfig(stream=sys.stdout, format="%(message)s")
signal.signal(signal.SIGINT, signal.default_int_handler)  # a script in the background inherits SIG_IGN

def say(*words):
    os.write(1, (" ".join(map(str, words)) + "\\n").encode())

def until(name):
    say("begun", os.getpid())
    while not os.path.exists(os.path.join(os.path.dirname(__file__), name)):
        time.sleep(0.01)

def native():
    lock = ctypes.create_string_buffer(64)  # no signal ends the wait for a mutex
    ctypes.CDLL(None).pthread_mutex_lock(lock)
    say("begun")
    ctypes.CDLL(None).pthread_mutex_lock(lock)

async def leave():
    sys.exit()

def plain(job):
    return eval(job.value)

async def task(job):
    result = eval(job.value)
    return await asyncio.create_task(result) if inspect.iscoroutine(result) else result
"""
THREADS = "distlog.Client().queue({!r}, lease=3000, stop_timeout=3600).run(plain)"
TASKS = "asyncio.run(distlog.aio.Client().queue({!r}, lease=3000, stop_timeout=3600).run(task))"


def queue(client, name, *codes, **options):
    client.create_queue(name, **{"retry": HOUR} | options)
    for number, code in enumerate(codes):
        client.produce(code, log=name, id=f"{name}-{number}")
    return name


def python(server, *words, **variables):
    return running(server, *words, PYTHONPATH=f"{servers.REPOSITORY / 'Sources/Client/Python'}:{server.workspace.path}",
                   **variables)


def script(server, text, first=""):
    return python(server, "-c", f"{first}\nfrom app import *\n{text}")


def work(server, *words):
    return python(server, "-m", "distlog", "work", "--lease", "50m", *words)


def await_line(worker, text):
    while text not in (line := checks.next_line(worker.stdout, f"the worker says {text!r}")):
        true(line, f"the worker has ended without saying {text!r}")
    return line


def end(worker):
    output = worker.communicate(timeout=HANG)[0].decode()
    return worker.returncode, output


def states(client, name, count):
    return [(job.state, job.attempts) for job in (client.job(name, f"{name}-{number}") for number in range(count))]


def is_gone(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


@check
def a_signal_takes_effect_after_the_running_job(server, client):
    for name, program, number in (("term", THREADS, signal.SIGTERM), ("term-tasks", TASKS, signal.SIGTERM),
                                  ("int", THREADS, signal.SIGINT), ("term-gevent", THREADS, signal.SIGTERM)):
        wait = f"asyncio.to_thread(until, {name!r})" if program is TASKS else f"until({name!r})"
        queue(client, name, wait, "None")
        first = "from gevent import monkey; monkey.patch_all()" if name.endswith("gevent") else ""
        with script(server, f"try:\n {program.format(name)}\n say('goes on')\nfinally:\n print('finally')", first) as worker:
            await_line(worker, "begun")
            worker.send_signal(number)
            await_line(worker, "takes no more jobs")
            (server.workspace.path / name).touch()
            equal(end(worker), (-number, "finally\n"))
        equal(states(client, name, 2), [("handled", 0), ("ready", 0)])


@check
def a_second_signal_gives_back_a_job_that_waits_in_native_code(server, client):
    with contextlib.ExitStack() as stack:
        workers = {name: stack.enter_context(script(server, program.format(queue(client, name, "native()"))))
                   for name, program in (("native", THREADS), ("native-tasks", TASKS))}
        for worker in workers.values():
            await_line(worker, "begun")
            worker.send_signal(signal.SIGTERM)
            worker.send_signal(signal.SIGINT)
        for name, worker in workers.items():
            equal((end(worker)[0] != 0, states(client, name, 1)), (True, [("ready", 0)]))


@check
def an_applications_own_signal_handler_is_left_alone(server, client):
    queue(client, "own", "until('own')", "member.stop()")
    with script(server, "import app\napp.member = distlog.Client().queue('own', lease=3000)\n"
                        "signal.signal(signal.SIGTERM, lambda *_: say('mine'))\napp.member.run(plain)") as worker:
        await_line(worker, "begun")
        worker.send_signal(signal.SIGTERM)
        await_line(worker, "mine")
        (server.workspace.path / "own").touch()
        equal(end(worker), (0, ""))
    equal(states(client, "own", 2), [("handled", 0)] * 2)


@check
def an_exit_by_the_applications_signal_handler_uses_no_attempt(server, client):
    for name, program in (("own-exit", THREADS), ("own-exit-tasks", TASKS)):
        queue(client, name, "signal.raise_signal(signal.SIGTERM)")
        with script(server, "signal.signal(signal.SIGTERM, lambda *_: sys.exit())\n" + program.format(name)) as worker:
            equal((end(worker), states(client, name, 1)), ((0, ""), [("ready", 0)]))


@check
def a_signal_that_a_later_handler_passes_on_stops_the_worker(server, client):
    queue(client, "chain", "until('chain')", "None")
    with script(server, "member = distlog.Client().queue('chain', lease=3000, stop_timeout=3600)\n"
                        "former = signal.signal(signal.SIGTERM, lambda *given: say('mine') or former(*given))\n"
                        "member.run(plain)\nsay('returned')") as worker:
        await_line(worker, "begun")
        worker.terminate()
        await_line(worker, "takes no more jobs")
        (server.workspace.path / "chain").touch()
        equal((end(worker), states(client, "chain", 2)), ((0, "returned\n"), [("handled", 0), ("ready", 0)]))


@check
def work_warns_if_the_application_has_taken_sigterm(server, client):
    queue(client, "taken")
    with script(server, "signal.signal(signal.SIGTERM, say)\ndistlog.work({'taken': plain}, until_empty=True)") as worker:
        true("its own handler of SIGTERM" in end(worker)[1], "the worker has not warned")


@check
def a_worker_in_a_thread_warns_once_if_sigterm_would_kill_it(server, client):
    queue(client, "aside", *["member.stop()"] * 2)
    with script(server, """import app
def serve():
    for _ in range(2):
        app.member = distlog.Client().queue("aside", lease=3000)
        app.member.run(plain)
thread = threading.Thread(target=serve)
thread.start()
thread.join()""") as worker:
        code, output = end(worker)
    equal((code, output.count("SIGTERM would kill")), (0, 1), output)


@check
def sys_exit_fails_its_job_and_ends_run_but_other_exceptions_do_not(server, client):
    for name, program in (("exit", THREADS), ("exit-tasks", TASKS)):
        queue(client, name, "exec('raise BaseException')", "exec('raise KeyboardInterrupt')", "sys.exit()", "None")
        with script(server, program.format(name)) as worker:
            code, output = end(worker)
        equal((code, states(client, name, 4)), (0, [("delayed", 1)] * 3 + [("ready", 0)]), output)


@check
def the_command_survives_its_jobs_and_names_their_places(server, client):
    exits = ("sys.exit()", "{}['user']", "None", "json.loads('')", "(x for x in ())")
    for name, words in (("threads", ["threads=app:plain", "mixed=app:task", "--concurrency", "2"]),
                        ("tasks", ["tasks=app:task"]), ("forks", ["forks=app:plain", "forked=app:task", "--processes", "2"])):
        names = [queue(client, word.partition("=")[0], *exits, "leave()" if word.endswith("task") else exits[0])
                 for word in words if "=" in word]
        with work(server, *words, "--until-empty") as worker:
            code, output = end(worker)
        equal(code, 0, output)
        for each in names:
            equal(states(client, each, 6), [("delayed", 1)] * 2 + [("handled", 0)] + [("delayed", 1)] * 3, output)
            true(client.job(each, 3).error.endswith("in <module>"), "the error does not end with the application's frame")
            first, *frames = client.job(each, 1).error.splitlines()
            equal((first, frames[-1], "app.py" in frames[-2]),
                  ("KeyError: 'user'", '  File "<string>", line 1, in <module>', True))
        true(f'job "{name}-1"' in output and "Traceback" in output, output)


@check
def a_child_that_crashes_or_hangs_costs_only_its_job(server, client):
    hangs = "say('begun', subprocess.Popen(['sleep', '3600']).pid) or time.sleep(3600)"
    queue(client, "crashes", "until('crashes')", "os.kill(os.getpid(), 9)", "os._exit(3)", "say('begun', os.getpid())")
    with work(server, "crashes=app:plain", "--processes", "2", "--lease", "1500ms") as worker, testclock.idle_time():
        waiting, idle = (int(await_line(worker, "begun").split()[1]) for _ in range(2))
        within(20, lambda: client.describe_queue("crashes").handled == 1, "the last job is handled")
        for pid in (waiting, idle):
            os.kill(pid, signal.SIGTERM)
            os.kill(pid, signal.SIGINT)
        (server.workspace.path / "crashes").touch()
        within(20, lambda: client.describe_queue("crashes").handled == 2, "the first job is handled")
        for pid in (waiting, idle):
            os.kill(pid, signal.SIGKILL)
            within(20, lambda pid=pid: is_gone(pid), "an idle child has died")
        client.produce(hangs, log="crashes", id="hangs")
        grandchild = int(await_line(worker, "begun").split()[1])
        client.cancel_job("crashes", "hangs")
        await_line(worker, 'lost job "hangs" (offset 4 of "crashes")')
        within(20, lambda: is_gone(grandchild), "the handler's program is killed")
        worker.terminate()
        equal(end(worker)[0], 0)
    equal([job.error for job in client.jobs("crashes", "retrying")],
          ["ChildProcessError: the handler's process was killed by SIGKILL",
           "ChildProcessError: the handler's process has exited with 3"])


@check
def a_crash_loses_nothing_that_earlier_jobs_have_printed(server, client):
    queue(client, "prints", "print('the first job')", "os._exit(3)")
    with work(server, "prints=app:plain", "--processes", "1", "--until-empty") as worker:
        true("the first job" in end(worker)[1], "the line is lost")


@check
def a_handler_that_holds_the_gil_needs_processes_and_the_log_says_so(server, client):
    pipe = server.workspace.path / "gil"
    os.mkfifo(pipe)
    holds = f"say('begun') or ctypes.PyDLL(None).open({bytes(pipe)!r}, os.O_RDONLY)"
    queue(client, "gil", holds)
    with work(server, "gil=app:plain", "--lease", "1s", "--until-empty") as worker, testclock.idle_time():
        await_line(worker, "begun")
        testclock.sleep(1.1)
        within(20, lambda: client.describe_queue("gil").failures, "the lease ends")
        pipe.write_text("")
        code, output = end(worker)
    equal((code, output.count("has lost"), "--processes" in output), (0, 1, True), output)

    queue(client, "gil-apart", holds)
    with work(server, "gil-apart=app:plain", "--lease", "1500ms", "--until-empty", "--processes", "1") as worker:
        with testclock.idle_time():
            await_line(worker, "begun")
            testclock.sleep(2)
            pipe.write_text("")
            equal((end(worker), states(client, "gil-apart", 1)), ((0, ""), [("handled", 0)]))


@check
def a_cancelled_job_cancels_its_task_or_sets_its_threads_flag(server, client):
    queue(client, "flag", "")
    queue(client, "cancel", "")
    with script(server, """
def poll(job):
    say("begun")
    while not job.is_cancelled:
        time.sleep(0.01)
    say("seen")
async def wait(job):
    try:
        say("begun")
        await asyncio.sleep(3600)
    finally:
        say("seen")
threading.Thread(target=distlog.Client().queue("flag", lease=1.5).run, args=[poll], daemon=True).start()
asyncio.run(distlog.aio.Client().queue("cancel", lease=1.5).run(wait))""") as worker, testclock.idle_time():
        for _ in range(2):
            await_line(worker, "begun")
        for name in ("flag", "cancel"):
            client.cancel_job(name, 0)
            await_line(worker, f'lost job "{name}-0"')
            await_line(worker, "seen")
        worker.terminate()
        code, output = end(worker)
    equal((code, "lost" in output), (-signal.SIGTERM, False), output)


@check
def children_are_renewed_after_their_jobs_or_above_their_size(server, client):
    grows = "say(len(b'x' * (200 << 20)) and os.getpid())"
    queue(client, "renewal", grows, *["say(os.getpid())"] * 4)
    with work(server, "renewal=app:plain", "--processes", "1", "--until-empty", "--max-jobs-per-child", "3",
              "--max-memory-per-child", "190MiB") as worker:
        code, output = end(worker)
    pids = output.split()
    equal((code, [pids.index(pid) for pid in pids], states(client, "renewal", 5)), (0, [0, 1, 1, 1, 4], [("handled", 0)] * 5))


@check
def children_never_outlive_their_parent(server, client):
    queue(client, "orphans", "until('never')", "until('never')")
    with script(server, "os.register_at_fork(after_in_child=lambda: say('after', os.getpid()))\n"
                        "distlog.work({'orphans': plain}, processes=2)") as worker:
        lines = sorted(checks.next_line(worker.stdout, "a child speaks").split() for _ in range(4))
        equal([pid for word, pid in lines if word == "after"], [pid for word, pid in lines if word == "begun"])
        worker.kill()
        within(20, lambda: all(is_gone(pid) for _, pid in lines), "the children have died")


@check
def no_queue_starves_and_a_job_without_a_place_is_given_back(server, client):
    for name in ("busy", "also-busy"):
        queue(client, name, "")
    queue(client, "rare")
    queue(client, "narrow", max_jobs=1)
    seen, holds, begun = [], threading.Event(), threading.Event()

    def again(job):
        seen.append(job.log)
        if "rare" not in seen:
            job.produce(job.log, "")
        if len(set(seen)) == 2 and not begun.is_set():
            begun.set()
            holds.wait(HANG)

    def rare(job):
        seen.append(job.log)
        if job.value == b"first":
            job.produce("rare", "second")
        job.produce("narrow", "")

    root = server.workspace.certificate("root")
    options = {"servers": server.address, "ca": root.ca, "cert": root.certificate, "key": root.key, "timeout": HANG}
    worker = threading.Thread(target=distlog.work, args=[{"busy": again, "also-busy": again, "rare": rare, "narrow": id}],
                              kwargs={"until_empty": True, "lease": 3000, "client": options}, daemon=True)
    worker.start()
    true(begun.wait(HANG), f"one of the busy queues starves: {set(seen)}")
    client.produce("first", log="rare")
    within(20, lambda: client.job("rare", 0).state == "ready", "the job is free for other workers")
    holds.set()
    worker.join(HANG)
    equal((worker.is_alive(), seen.count("rare"), client.describe_queue("narrow").handled), (False, 2, 2))
    equal([(client.describe_queue(name).failures, values(client, name)) for name in ("busy", "rare")], [(0, [])] * 2)


@check
def bad_import_paths_and_flags_are_refused_with_their_cause(server, _):
    (server.workspace.path / "broken.py").write_text("1 / 0")
    root = server.workspace.certificate("root")
    variables = {"DISTLOG_SERVERS": server.address, "DISTLOG_CA": root.ca, "DISTLOG_CERT": root.certificate,
                 "DISTLOG_KEY": root.key, "DISTLOG_TIMEOUT": servers.CLIENT_TIMEOUT}
    for words, code, cause in (
            ("", 2, "required"), ("emails", 2, "is not QUEUE=MODULE:FUNCTION"), ("q=json.loads", 2, "is not QUEUE="),
            ("q=nowhere:send", 2, "No module named 'nowhere'"), ("q=json:send", 2, "has no attribute 'send'"),
            ("q=broken:send", 2, 'broken.py", line 1'), ("q=os:sep", 2, "not a function"), ("q=ast:walk", 2, "does not yield"),
            ("q=json:loads q=json:dumps", 2, "named twice"), ("q=json:loads --processes 0", 2, "not 1 to 1024"),
            ("q=json:loads --processes 2 --concurrency 2", 2, "either"), ("q=json:loads --concurrency 2000", 2, "1 to 1024"),
            ("q=json:loads --max-jobs-per-child 5", 2, "need `processes`"), ("q=json:loads --lease 1ms", 2, "`lease` is 0.001"),
            ("q=json:loads --stop-timeout 5", 2, "not a duration"), ("q=json:loads --max-memory-per-child 5", 2, "not a size"),
            ("missing=json:loads", 1, "LOG_NOT_FOUND"), ("missing=json:loads --processes 1", 1, "LOG_NOT_FOUND")):
        with (unittest.mock.patch.multiple(sys, argv=["distlog", "work", *words.split()], stderr=io.StringIO(),
                                           path=[*sys.path, str(server.workspace.path)]),
              unittest.mock.patch.dict(os.environ, variables), unittest.mock.patch("logging.basicConfig")):
            try:
                found = command.main()
            except SystemExit as error:
                found = error.code
            equal((found, cause in sys.stderr.getvalue()), (code, True), f"{words}: {sys.stderr.getvalue()}")


@check
def a_worker_that_boots_before_the_servers_waits_unless_its_certificates_are_wrong(server, client):
    name = queue(client, "boot", "say('handled')")

    def booting(*words, **variables):
        return python(server, "-c", "import app, sys, distlog.command; sys.stderr = sys.stdout; sys.exit(distlog.command.main())",
                      "work", f"{name}=app:plain", *words, DISTLOG_TIMEOUT="1s", **variables)
    with booting(DISTLOG_CA=server.workspace.certificate("root").certificate) as worker:
        code, output = end(worker)
        equal((code, "not from the CA" in output), (1, True), output)
    server.kill()
    with booting() as worker, booting("--processes", "1") as stopped, booting("--until-empty") as once:
        try:
            for each in worker, stopped:
                await_line(each, "waits for the servers")
            stopped.terminate()
            equal((end(stopped)[0], end(once)[0]), (-signal.SIGTERM, 1))
        finally:
            server.start()
        await_line(worker, "the servers answer now")
        await_line(worker, "handled")


@check
def outputs_to_one_topic_in_two_ways_are_refused_at_the_second(*_):
    cases = ("crc32", "top", None), ("crc32", "top@1", None), (None, "top", "crc32"), ("crc32", "top", "murmur2")
    for first, log, second in cases:
        job = Job.for_test("")
        job.produce("top", "a", partitioner=first)
        job.produce("topic", "b", partitioner=second)
        job.produce("top" if first else "top@1", "c", partitioner=first)
        raises(ValueError, functools.partial(job.produce, log, "d", partitioner=second), '"top" has partitioner=')
        equal(len(job.outputs), 3)


@check
def one_call_makes_a_job_for_the_test_of_a_handler(*_):
    job = Job.for_test(Record(b"17", key=b"k"), id="welcome-17", attempt=3, queue="emails")
    equal((job.value, job.key, job.id, job.attempt, job.log, job.is_cancelled), (b"17", b"k", "welcome-17", 3, "emails", False))
    job.produce("audit", "sent")
    job.produce("emails", "again", delay=60)
    equal([(each.log, each.value, each.headers) for each in job.outputs],
          [("audit", b"sent", []), ("emails", b"again", [("distlog-delay", b"60000ms")])])
    job.reject("no address")
    equal((job.outputs, job.error, Job.for_test("text").id), ([], "no address", ""))
    raises(TypeError, lambda: Job.for_test({"user": 17}), "not dict")


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        (workspace.path / "app.py").write_text(APP)
        server = sites.Site(workspace).start()
        with connect(server, timeout=HANG) as client:
            return check.run(server, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
