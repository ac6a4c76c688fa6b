"""The Python client in a Django site, under gunicorn, uWSGI and uvicorn.

    python_web_servers.py [CHECK ...]
"""

import concurrent.futures
import contextlib
import http.client
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import sysconfig

from harness import REPOSITORY, checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients import pythonprograms

check = checks.Checks()
SITE_FOLDER = REPOSITORY / "Tests/Harness/harness/programs"
BLOCKING = ("shared", "own", "producer")
ALL = (*BLOCKING, "async")


class WebServer:
    """A web server with django_site.py, which writes to a new log. `{port}` in its command is replaced."""

    def __init__(self, server, command, **variables):
        self.server, self.port = server, clusters.free_ports(1)[0]
        self.log = f"site-{self.port}"
        self.folder = server.workspace.path / self.log
        self.offsets = {}  # of each value that a request has written
        self.folder.mkdir()
        pythonprograms.create_log(server, self.log)
        variables = pythonprograms.environment(server, self.log, ARRIVALS=str(self.folder), **variables)
        variables["PYTHONPATH"] += f":{SITE_FOLDER}"
        with open(self.folder / "output", "w") as output:
            self.process = subprocess.Popen([word.format(port=self.port) for word in command], env=variables, cwd=self.folder,
                                            stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        if kind:
            print(self.output(), file=sys.stderr)

    def output(self):
        return (self.folder / "output").read_text()

    def _listens(self):
        equal(self.process.poll(), None, "the web server's exit code")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def _get(self, way, value, among):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=2 * HANG)) as connection:
            connection.request("GET", f"/{way}/{value}?among={among}")
            response = connection.getresponse()
            equal(response.status, 200, f"the status of /{way}")
            answer = json.load(response)
        self.offsets[value] = answer["offset"]
        return answer["process"]

    def round(self, way, count, is_frozen=False):
        """Has `count` requests in their views at the same time. Returns the ids of the processes that have served them.

        With `is_frozen`, each request goes straight into its call, which cannot end before the last request has arrived.
        """
        within(HANG, self._listens, "the web server listens")
        arrivals = self.folder / f"{way}-{len(self.offsets)}"
        arrivals.mkdir()
        with concurrent.futures.ThreadPoolExecutor(count) as pool, contextlib.ExitStack() as ends:
            if is_frozen:
                self.server.freeze()
                ends.callback(self.server.signal, signal.SIGCONT)
            requests = []
            for number in range(count):
                requests.append(pool.submit(self._get, way, f"{arrivals.name}/{number}", 1 if is_frozen else count))
                within(HANG, lambda: len(os.listdir(arrivals)) == len(requests) or requests[-1].done(),
                       f"a request for /{way} reaches its view while {number} others wait")
            ends.close()
            return {request.result() for request in requests}

    def serve(self, ways, count):
        """Two rounds of each way, so that each client is used again. Returns the ids of the processes."""
        return {process for way in ways for _ in range(2) for process in self.round(way, count)}

    def stop(self, number=signal.SIGTERM, others=()):
        """Ends the web server. The log must have each request's record at its offset, and else only `others`."""
        self.process.send_signal(number)
        self.process.wait(HANG)
        stored = pythonprograms.values(self.server, self.log)
        equal(sorted(stored), sorted([*self.offsets, *others]), "the log")
        equal({value: stored[offset] for value, offset in self.offsets.items()}, {value: value for value in self.offsets},
              "the records at the returned offsets")
        true("Traceback" not in self.output() and "never awaited" not in self.output(), "the web server reports no error")


def gunicorn(server, *flags, **variables):
    return WebServer(server, [sys.executable, "-m", "gunicorn", "--bind", "127.0.0.1:{port}", "--timeout", "3600", *flags,
                              "django_site"], **variables)


def preloading_gunicorn(server, *flags):
    """Its parent writes "import" before it forks, and "exit" at its end."""
    hooks = server.workspace.path / "hooks.py"
    hooks.write_text('def on_exit(_):\n    import django_site\n    django_site.client.produce("exit")\n')
    return gunicorn(server, "--preload", "--config", str(hooks), *flags, AT_IMPORT="producer")


def uwsgi(server, *flags, **variables):
    """Debian's build, which embeds the system's Python. It gets the packages of this one."""
    program = shutil.which("uwsgi_python3")
    true(program, "uWSGI is missing: run `make deps`")
    return WebServer(server, [program, "--http-socket", "127.0.0.1:{port}", "--module", "django_site", "--need-app",
                              "--pythonpath", sysconfig.get_path("platlib"), *flags], **variables)


def has_uwsgi_this_python():
    version = subprocess.check_output(["uwsgi_python3", "--python-version"], text=True).strip()
    fits = version.startswith(f"{sysconfig.get_python_version()}.")
    if not fits:
        print(f"NOT TRIED: uWSGI, because it embeds Python {version}, for which .tools/venv has no packages")
    return fits


@check
def gunicorns_workers_use_a_client_that_their_parent_has_made(server):
    with gunicorn(server, "--preload", "--workers", "2") as site:
        equal(len(site.serve(ALL, 2)), 2, "the number of processes")
        site.stop()


@check
def gunicorns_parent_writes_before_and_after_its_workers(server):
    with preloading_gunicorn(server, "--workers", "2", "--max-requests", "4") as site:
        true(len(site.serve(ALL, 2)) > 2, "workers were replaced")
        site.stop(others=["import", "exit"])


@check
def gunicorns_threads_share_a_client(server):
    with gunicorn(server, "--worker-class", "gthread", "--threads", "4") as site:
        site.serve(ALL, 4)
        site.round("shared", 4, is_frozen=True)
        site.round("async", 4, is_frozen=True)
        site.stop()


@check
def other_greenlets_run_during_a_call(server):
    with gunicorn(server, "--worker-class", "gevent") as site:
        site.serve(BLOCKING, 4)
        site.round("shared", 4, is_frozen=True)
        site.round("producer", 4, is_frozen=True)
        site.stop()


@check
def greenlets_use_a_client_from_before_gevents_patches(server):
    with preloading_gunicorn(server, "--worker-class", "gevent") as site:
        site.serve(BLOCKING, 4)
        site.round("shared", 4, is_frozen=True)
        site.round("producer", 4, is_frozen=True)
        site.stop(others=["import", "exit"])


@check
def gevent_may_end_a_call_and_run_a_worker(server):
    pythonprograms.create_log(server, "greenlets")
    lines = pythonprograms.run(server, "greenlets", f"""
        import gevent.monkey
        gevent.monkey.patch_all()
        with distlog.Client() as client:
            with gevent.Timeout(0.05, False):
                next(client.consume())
            client.create_queue("greenlet-jobs")
            client.produce("a", "b", "c", log="greenlet-jobs")
            worker, all_running = client.queue("greenlet-jobs", lease=3000), threading.Barrier(3, timeout={HANG})
            def handle(job):
                all_running.wait()
                client.produce(job.value)
                worker.stop()
            worker.run(handle, concurrency=3)
            print(client.describe_queue("greenlet-jobs").handled)
        """)
    equal((lines, sorted(pythonprograms.values(server, "greenlets"))), (["3"], ["a", "b", "c"]), "the handled jobs, and the log")


@check
def without_a_master_uwsgis_parent_serves_beside_its_child(server):
    if has_uwsgi_this_python():
        with uwsgi(server, "--processes", "2", AT_IMPORT="shared") as site:
            processes = site.serve(ALL, 2)
            true(len(processes) == 2 and site.process.pid in processes, f"the parent and a child have served, not {processes}")
            site.stop(signal.SIGINT, others=["import"])


@check
def uwsgis_threads_use_the_client_of_their_master(server):
    if has_uwsgi_this_python():
        with uwsgi(server, "--master", "--processes", "2", "--threads", "2", AT_IMPORT="shared") as site:
            equal(len(site.serve(ALL, 4)), 2, "the number of processes")
            site.stop(signal.SIGINT, others=["import"])


@check
def uvicorn_serves_other_requests_during_a_call(server):
    command = [sys.executable, "-m", "uvicorn", "--port", "{port}", "--lifespan", "off", "django_site:asgi_application"]
    with WebServer(server, command, AT_IMPORT="shared") as site:
        site.serve(ALL, 4)
        site.round("async", 4, is_frozen=True)
        site.round("shared", 4, is_frozen=True)
        site.stop(others=["import"])


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace.server().start(), only=sys.argv[1:]))
