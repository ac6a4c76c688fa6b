"""A small Celery project, whose tasks do what their arguments say."""

import os
import sys
import tomllib
import urllib.parse

from celery import Celery

from harness.checks import HANG, within
from harness.clients import pythonprograms
from harness.workers.celeryworkers import celery

TRANSPORT = "distlog.celery:Transport"
HOUR = 3600
# Each run of a task adds a line to the file `runs`.
TASKS = f"""
import ctypes, os, signal, sys, time
from celery import Celery
from celery.exceptions import Reject
from kombu import Exchange, Queue

app = Celery(broker=os.environ["URL"], backend=os.environ["BACKEND"])
app.conf.update(broker_transport="{TRANSPORT}", worker_prefetch_multiplier=100, worker_lost_wait=0.1,
                broker_connection_retry_on_startup=True,
                task_queues=[Queue("celery"), Queue("videos", Exchange("media", "topic"), "video.#")],
                beat_schedule={{"tick": {{"task": "early", "schedule": 0.1, "args": ["tick"]}}}})
if "gevent" in sys.argv:  # as Celery 5.4, which miscounts this pool, and drops the acknowledgements that it has put off
    from celery.concurrency.gevent import TaskPool
    from celery.worker.consumer import Consumer
    Consumer.call_soon_ack = Consumer.call_soon
    Consumer.perform_pending_operations = lambda _: None
    TaskPool.num_processes = property(lambda pool: len(pool._pool))
STRICT = dict(acks_late=True, acks_on_failure_or_timeout=False, reject_on_worker_lost=True)

def run(task, name, action=""):
    with open("runs", "a") as runs:
        runs.write(f"{{name}} {{task.request.delivery_info['redelivered']}}\\n")
    while action == "hold" and not os.path.exists(name):
        time.sleep(0.02)
    if action == "raise":
        raise ValueError(name)
    if action == "crash":
        os.kill(os.getpid(), signal.SIGKILL)
    if action == "requeue":
        raise Reject(requeue=True)
    if action == "retry":
        raise task.retry(countdown={HOUR})
    if action == "freeze":  # holds the GIL and never yields, until `thaw`
        ctypes.PyDLL(None).open(f"{{name}}.fifo".encode(), os.O_RDONLY)
    return name

for name, options in dict(early={{}}, late=dict(acks_late=True), strict=STRICT).items():
    app.task(run, name=name, bind=True, **options)
"""


class Project:
    """A folder with the tasks, and queues with a prefix of its own."""

    def __init__(self, server, client, name, lease="3000s", login="", backend="", more=""):
        """`more`: lines for the end of the module with the tasks."""
        root = server.workspace.certificate("root")
        identity = {} if login else {"cert": root.certificate, "key": root.key}
        self.client = client
        self.queue = f"{name}-celery"
        self.url = url(server, login, prefix=f"{name}-", lease=lease, **identity)
        self.app = application(self.url, backend)
        self.folder = server.workspace.path / name
        self.folder.mkdir()
        (self.folder / "tasks.py").write_text(TASKS + more)
        (self.folder / "runs").touch()
        self._variables = pythonprograms.environment(server, "default", URL=self.url, BACKEND=backend)
        self._variables["PYTHONPATH"] = os.pathsep.join(filter(None, [os.environ.get("PYTHONPATH"), str(pythonprograms.LIBRARY)]))
        if login:
            del self._variables["DISTLOG_CERT"], self._variables["DISTLOG_KEY"]

    def command(self, *words):
        return celery(self.folder, self._variables, "--app", "tasks", *words)

    def send(self, task, name, action="", **options):
        if action == "freeze":
            os.mkfifo(self.folder / f"{name}.fifo")
        return self.app.send_task(task, [name, action], **options)

    def thaw(self, name):
        os.close(os.open(self.folder / f"{name}.fifo", os.O_WRONLY))

    def release(self, *names):
        for name in names:
            (self.folder / name).touch()

    def runs(self):
        return (self.folder / "runs").read_text().splitlines()

    def await_runs(self, *names):
        within(30, lambda: set(names) <= {line.split()[0] for line in self.runs()}, f"{names} have begun")

    def await_counts(self, queue=None, **counts):
        def has_them():
            info = self.client.describe_queue(queue or self.queue)
            return all(getattr(info, name) == count for name, count in counts.items())
        within(30, has_them, f"{queue or self.queue} has {counts}")


def url(server, login="", **options):
    query = urllib.parse.urlencode({"ca": server.workspace.certificate("root").ca, "timeout": f"{HANG}s", **options})
    return f"distlog://{login}{server.address}?{query}"


def application(broker_url, backend=""):
    app = Celery(broker=broker_url, backend=backend, set_as_current=False)
    app.conf.broker_transport = TRANSPORT
    return app


def install_entry_point(folder):
    """Registers the library's entry points as pip would, for this process and its workers."""
    declared = tomllib.loads((pythonprograms.LIBRARY / "pyproject.toml").read_text())["project"]["entry-points"]
    (info := folder / "distlog-0.dist-info").mkdir(parents=True)
    (info / "METADATA").write_text("Name: distlog\n")
    sections = [f"[{group}]\ndistlog = {targets['distlog']}\n" for group, targets in declared.items()]
    (info / "entry_points.txt").write_text("".join(sections))
    sys.path.append(str(folder))
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [os.environ.get("PYTHONPATH"), str(folder)]))
