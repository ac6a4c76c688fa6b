"""Runs Examples/queues/outbox.py with a real PostgreSQL. It installs that from conda-forge unless `initdb` is found."""

# no test: it installs PostgreSQL
# long:

import contextlib
import itertools
import os
import signal
import sys

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients.pythonlibrary import connect, values
from harness.operations import postgresql, sites
from harness.workers.examplejobs import EXAMPLES, LIBRARY, running

ROWS = 1500  # more than one pass of the example moves
check = checks.Checks()


class Shop:
    """A database and a server, without the table and the queue."""

    def __init__(self, server, address, packages):
        import psycopg
        self.server = server
        self.address = address
        self.packages = packages
        self.connect = lambda **options: psycopg.connect(address, **options)

    def __enter__(self):
        self.client = connect(self.server)
        self.database = self.connect(autocommit=True)
        return self

    def __exit__(self, *_):
        with self.client, self.database:
            self.database.execute("DROP TABLE outbox")
            self.client.delete_queue("emails")

    @contextlib.contextmanager
    def relay(self, **variables):
        with running(self.server, EXAMPLES / "outbox.py", self.address, PYTHONPATH=f"{LIBRARY}{os.pathsep}{self.packages}",
                     PGAPPNAME="relay", **variables) as process:
            within(20, lambda: self.count("pg_tables WHERE tablename = 'outbox'") and self.client.queues("emails"),
                   "the table and the queue are created")
            yield process

    def count(self, rows):
        return self.database.execute(f"SELECT count(*) FROM {rows}").fetchone()[0]

    def insert(self, *bodies):
        self.database.execute("INSERT INTO outbox (body) SELECT unnest(%s::text[])", [list(bodies)])

    def await_rows(self, count):
        within(20, lambda: self.count("outbox") == count, f"the outbox has {count} rows")


@check
def each_row_becomes_one_job_after_a_kill_between_adding_and_deleting(shop):
    client = shop.client
    with shop.relay():
        pass
    with shop.connect() as application:
        application.execute("INSERT INTO outbox (body) VALUES ('rolled back')")
        application.rollback()
        shop.insert(*(f"email {number + 1}" for number in range(ROWS)))
        application.execute("LOCK TABLE outbox IN SHARE MODE")  # lets the example select, but not delete
        with shop.relay():
            within(20, lambda: shop.count("pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE 'DELETE%'"),
                   "it deletes")
    equal((len(values(client, "emails")), shop.count("outbox")), (1000, ROWS), "the number of jobs and rows after the kill")

    # Some of the first jobs have ended when they are added again.
    handled = []
    with client.queue("emails") as worker:
        jobs = iter(worker)
        handled += (next(jobs).value.decode() for _ in range(100))
        with shop.relay():
            shop.await_rows(0)
        client.produce("last", log="emails")
        while (job := next(jobs)).value != b"last":
            handled.append(job.value.decode())
    equal(sorted(handled), sorted(f"email {number + 1}" for number in range(ROWS)), "the handled jobs")
    equal(client.describe_queue("emails").duplicates, 1000, "the number of dropped jobs")


@check
def a_row_with_a_repeated_number_becomes_a_job(shop):
    with shop.relay():
        shop.insert("before")
        shop.await_rows(0)
        shop.database.execute("TRUNCATE outbox RESTART IDENTITY")
        shop.insert("after")
        shop.await_rows(0)
    equal(values(shop.client, "emails"), ["before", "after"], "the jobs")


@check
def rows_that_are_too_large_stay_and_stop_no_others(shop):
    with shop.relay():
        shop.insert("first", "x" * (2 << 20), "second", "x" * (20 << 20), "third")
        shop.await_rows(2)
        equal(shop.count("outbox WHERE error LIKE '%TOO_LARGE%'"), 2, "the number of rows with the reason")
        shop.database.execute("UPDATE outbox SET body = 'shortened', error = NULL WHERE length(body) = %s", [2 << 20])
        shop.await_rows(1)
    equal(values(shop.client, "emails"), ["first", "second", "third", "shortened"], "the jobs")


@check
def it_goes_on_after_losing_the_database(shop):
    with shop.relay():
        shop.insert("before")
        shop.await_rows(0)
        ended = shop.database.execute("SELECT pg_terminate_backend(pid, %s) FROM pg_stat_activity "
                                      "WHERE application_name = 'relay'", [round(checks.HANG * 1000)]).fetchall()
        true((True,) in ended, "the example's connection has ended")
        shop.insert("after")
        shop.await_rows(0)
    equal(values(shop.client, "emails"), ["before", "after"], "the jobs")


@check
def it_goes_on_after_losing_the_servers(shop):
    with shop.relay(DISTLOG_TIMEOUT="1s"):
        shop.insert("before")
        shop.await_rows(0)
        query = "SELECT max(backend_start) FROM pg_stat_activity WHERE application_name = 'relay'"
        connection = within(20, lambda: shop.database.execute(query).fetchone()[0], "the example is connected")
        shop.server.freeze()
        try:
            shop.insert("meanwhile")
            within(20, lambda: not shop.count(f"pg_stat_activity WHERE backend_start = '{connection}'"), "the write has failed")
        finally:
            shop.server.signal(signal.SIGCONT)
        shop.await_rows(0)
    with shop.client.queue("emails") as worker:
        shop.client.produce("last", log="emails")
        jobs = itertools.takewhile(lambda job: job.value != b"last", worker)
        equal([job.value for job in jobs], [b"before", b"meanwhile"], "the jobs")


@check
def an_existing_queue_gets_a_longer_id_window_but_no_shorter_one(shop):
    shop.client.create_queue("emails")
    for before, after in (60, 86_400), (100_000, 100_000):
        shop.client.update_queue("emails", id_window=before)
        with shop.relay():
            shop.insert("email")
            shop.await_rows(0)
        equal(shop.client.describe_queue("emails").options["id_window"], after, "the window")


def main() -> int:
    checks.give_up_after(300)
    with postgresql.server() as address, servers.Workspace() as workspace:
        packages = postgresql.add_driver(workspace)
        server = sites.Site(workspace).start()
        return check.run_apart(lambda: Shop(server, address, packages), only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
