"""A Django project with distlog's backend, on Python 3.12 from conda-forge."""

import contextlib
import json
import shutil
import subprocess
import textwrap

from harness import REPOSITORY
from harness.checks import HANG, true
from harness.clients import pythonlibrary, pythonprograms

BACKEND = "distlog.django.Backend"
PRELUDE = """
import asyncio, datetime, threading
import django
django.setup()
from django.core.management import call_command
from django.db.transaction import atomic, on_commit, set_rollback
from django_app import *

def refusal(function):
    try:
        function()
    except Exception as error:
        report("refused", f"{type(error).__name__.replace('TaskError', 'Task')}: {error}")
"""


class Project:
    """Runs Django's programs, with the example's settings or with those of `configure`."""

    def __init__(self, cluster, django):
        self.cluster = cluster
        self.client = pythonlibrary.client(cluster, timeout=HANG)
        self.folder = cluster.workspace.path / "project"
        self.variables = {}
        self.has_backport = django.startswith("5.")
        shutil.copytree(REPOSITORY / "Examples/django", self.folder, ignore=shutil.ignore_patterns("*.sqlite3*"))
        self.api = "django_tasks" if self.has_backport else "django.tasks"
        tasks = self.folder / "shop/tasks.py"
        tasks.write_text(tasks.read_text().replace("django.tasks", self.api))
        shutil.copy(REPOSITORY / "Tests/Harness/harness/programs/django_app.py", self.folder)
        source = shutil.copytree(pythonprograms.LIBRARY, cluster.workspace.path / "source")
        self.python = subprocess.check_output(
            [REPOSITORY / "scripts/test/conda-program.sh", "python3", "python=3.12", "python-3.12"], text=True).strip()
        subprocess.run([self.python, "-m", "pip", "install", "--quiet", "--no-compile", "--disable-pip-version-check",
                        "--root-user-action", "ignore", "--target", self.folder / "packages", f"{source}[django]",
                        f"django=={django}", *["django-tasks==0.12.0"] * self.has_backport], check=True)

    def configure(self, name, queues=("default",), max_age=0, use_tz=True, **options):
        """New settings, whose queues have the prefix `name` and a dot."""
        backend = {"BACKEND": BACKEND, "QUEUES": list(queues), "OPTIONS": {"prefix": f"{name}.", **options}}
        settings = {"INSTALLED_APPS": ["distlog.django", "django_app"], "DEBUG": True, "USE_TZ": use_tz,
                    "TIME_ZONE": "Asia/Tokyo", "CACHES": {"default": {"BACKEND": "django_app.Cache"}},
                    "DATABASES": {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "tasks.sqlite3",
                                              "CONN_MAX_AGE": max_age},
                                  "second": {"ENGINE": "django.db.backends.sqlite3", "NAME": "second.sqlite3"}},
                    "TASKS": {"default": backend, "other": backend | {"OPTIONS": {"prefix": f"{name}.other."}},
                              "dummy": {"BACKEND": f"{self.api}.backends.dummy.DummyBackend"}}}
        (self.folder / f"{name}.py").write_text(f"from pathlib import PosixPath\nglobals().update({settings!r})")
        self.variables = {"DJANGO_SETTINGS_MODULE": name}

    @contextlib.contextmanager
    def started(self, *words, **streams):
        variables = pythonprograms.environment(self.cluster.nodes[0], "", DISTLOG_SERVERS=self.cluster.addresses(),
                                               PYTHONPATH="packages", PYTHONDONTWRITEBYTECODE="", **self.variables)
        with subprocess.Popen([self.python, *words], cwd=self.folder, env=variables, text=True,
                              **{"stdout": subprocess.PIPE} | streams) as process:
            try:
                yield process
            finally:
                process.kill()

    def run(self, *words, code=0, says=""):
        """Returns the events that django_app has printed."""
        with self.started(*words, stderr=subprocess.PIPE) as process:
            output, errors = process.communicate(timeout=2 * HANG)
        true(process.returncode == code and says in errors, f"exit code {process.returncode} after {errors[-500:]}")
        return [json.loads(line) for line in output.splitlines() if line.startswith("[")]

    def script(self, text):
        return self.run("-c", PRELUDE + textwrap.dedent(text))

    def work(self, *words, **expected):
        return self.run("manage.py", "distlog_work", "--until-empty", "--lease", "3000s", *words, **expected)
