"""Tasks for Django that print what happens to them, as lines of JSON. It runs outside the harness, as an installed app."""

import json
import os
import sys

import django
from django import db
from django.core.cache import cache
from django.core.cache.backends.dummy import DummyCache
from django.db.backends.signals import connection_created
from django.dispatch import receiver

import distlog

if django.VERSION >= (6,):
    from django.tasks import default_task_backend, signals, task
else:
    from django_tasks import default_task_backend, signals, task


def report(*event):
    os.write(1, json.dumps(event, default=str).encode() + b"\n")


@receiver([signals.task_enqueued, signals.task_started, signals.task_finished])
def report_signal(signal, sender, task_result, **_):
    name = next(name for name in ("enqueued", "started", "finished") if signal is getattr(signals, f"task_{name}"))
    outcome = task_result.return_value if task_result.status == "SUCCESSFUL" else [
        error.exception_class_path for error in task_result.errors]
    report(name, task_result.id, sender.__name__, task_result.status, outcome)
    if name == "finished" and outcome == "break the receiver":
        raise RuntimeError("the receiver is broken")


@receiver(connection_created)
def report_connection(**_):
    report("connected")


class Cache(DummyCache):
    """Connects at its first use, as memcached's backends do."""

    connected_in = None

    def get(self, *_):
        self.connected_in = self.connected_in or os.getpid()
        return self.connected_in

    def close(self, **_):
        self.connected_in = None


@task
def has_own_cache_connection():
    return cache.get("key") == os.getpid()


@task
def echo(*args, **kwargs):
    return (*args, kwargs) if kwargs else args[0]


@task(takes_context=True)
def describe(context):
    result = context.task_result
    return [result.id, result.backend, result.task.queue_name, str(result.task.run_after), str(result.enqueued_at.tzinfo)]


@task(takes_context=True)
def succeed_at(context, attempt):
    if context.attempt < attempt:
        raise KeyError(context.attempt)
    return context.attempt


@task
def end_with(name):
    raise {"never": distlog.NeverRetry("no such user"), "later": distlog.RetryAfter(3600), "exit": SystemExit(3)}[name]


@task
def return_no_json():
    return {1}


@task
def return_random(size):
    return os.urandom(size).hex()


@task(takes_context=True)
def own_status(context):
    result = default_task_backend.get_result(context.task_result.id)
    return [result.status, result.attempts, bool(result.started_at)]


@task
def crash():
    os._exit(1)


@task
def query():
    """The number of queries that this connection has logged."""
    with db.connection.cursor() as cursor:
        cursor.execute("SELECT 1")
    return len(db.connection.queries)


@task
async def query_async():
    return await query.acall()


def plain():
    report("the plain function has run")


renamed = task(plain)

if "--processes" in sys.argv:  # as an app does that uses its database and cache at the start
    db.connection.ensure_connection()
    cache.get("key")
