"""The store of results that the adapters for Celery and Django share.

    result_store.py [CHECK ...]
"""

import multiprocessing
import random
import sys
import time
from unittest import mock

from distlog import results
from distlog.results import ResultStore, ResultTooLarge
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true
from harness.clients import pythonlibrary
from harness.clients.pythonlibrary import raises

HOUR = 3600
check = checks.Checks()


def waiting(store, *keys):
    """A watch that has found no value."""
    changes = store.watch(keys, HANG, tick=0.01)
    equal(next(changes), None, "the first change")
    return filter(None, changes)


@check
def values_are_set_replaced_and_deleted_in_a_log_that_is_created_on_demand(_cluster, client):
    store = ResultStore(client, "plain", HOUR)
    equal(store.get("a"), None, "the value without a log")
    for key, value in [("a", b"1"), ("b", b""), ("a", b"2"), ("c", b"3")]:
        store.set(key, value)
    store.delete("c")
    equal(store.get_many("abcd"), [b"2", b"", None, None], "the values")
    info = client.describe_log("plain")
    equal((info.compacts, info.retention_seconds), (True, HOUR), "the log's settings")


@check
def a_value_expires_as_its_writer_has_said(_cluster, client):
    ResultStore(client, "expiry", 1000).set("short", b"1")
    store = ResultStore(client, "expiry", HOUR)
    store.set("long", b"2")
    equal((client.describe_log("expiry").retention_seconds, client.describe_log("expiry").is_indexed), (HOUR, True))
    with mock.patch("time.time", return_value=time.time() + 2000):
        equal(store.get_many(["short", "long"]), [None, b"2"], "the values")


@check
def a_large_value_is_compressed_or_refused_with_the_limit(_cluster, client):
    store = ResultStore(client, "large", None)
    store.set("text", b"result" * 1_000_000)
    true(store.get("text") == b"result" * 1_000_000, "the value has changed")
    error = raises(ResultTooLarge, lambda: store.set("noise", random.Random(1).randbytes(5 << 20)))
    true("1,048,576 (`logs.maxRecordBytes`)" in str(error), str(error))


@check
def watches_look_each_key_up_once_and_get_no_other_results(_cluster, client):
    store = ResultStore(client, "shared", HOUR)
    raises(TimeoutError, lambda: store.wait("0", 0))
    with mock.patch.object(store, "_latest", wraps=store._latest) as lookups:
        watches = [waiting(store, str(number)) for number in range(20)]
        for number, changes in enumerate(watches):
            store.set(str(number), b"started")
            store.set(str(number), b"done")
            equal([next(changes)[1], next(changes)[1]], [b"started", b"done"], "the changes")
    equal(lookups.call_count, 20, "look-ups")
    equal(store.wait("0", 0), b"done", "a value that is there")
    with mock.patch.object(results, "record_of", wraps=results.record_of) as received:
        changes = waiting(store, *(f"many-{number}" for number in range(600)))
        store.append(*(store.record(key, b"done") for key in ("other", "many-599", "another", "many-0")))
        equal({next(changes)[0], next(changes)[0]}, {"many-0", "many-599"})
    equal(received.call_count, 2, "records that the client has received")


@check
def a_forked_child_waits_by_itself(_cluster, client):
    store = ResultStore(client, "forks", HOUR)
    answers = waiting(store, "answer")

    def child():
        questions = waiting(store, "question")
        store.set("answer", b"ready")
        store.set("answer", next(questions)[1] * 2)
    process = multiprocessing.get_context("fork").Process(target=child)
    process.start()
    equal(next(answers)[1], b"ready", "the first answer")
    store.set("question", b"4")
    equal(next(answers)[1], b"44", "the second answer")
    process.join(HANG)


@check
def a_watch_outlasts_its_log_and_each_server(cluster, client):
    store = ResultStore(client, "failover", HOUR)
    changes = waiting(store, "a")
    client.delete_log("failover")
    store.set("a", b"anew")
    equal(next(changes), ("a", b"anew"), "the change in a new log")
    for number, server in enumerate(cluster.nodes):
        server.kill()
        store.set("a", value := b"%d" % number)
        equal(next(changes), ("a", value), "the change")
        cluster.start([server])


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace).start().await_followers()
        with pythonlibrary.client(cluster, timeout=HANG) as client:
            return check.run(cluster, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
