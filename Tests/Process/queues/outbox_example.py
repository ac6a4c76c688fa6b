"""Runs Examples/queues/outbox.py with a real PostgreSQL. It installs that from conda-forge unless `initdb` is found."""

# no test: it installs PostgreSQL
# long:

import contextlib
import glob
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator

from harness import checks, loading, servers
from harness.checks import equal, within
from harness.clients.pythonlibrary import connect, values
from harness.operations import sites
from harness.workers.examplejobs import EXAMPLES, LIBRARY, running

DRIVER = "psycopg[binary]>=3.2,<4"
ROWS = 1500  # more than one pass of the example moves
check = checks.Checks()


def programs() -> pathlib.Path:
    """Debian keeps them out of the PATH."""
    path = os.pathsep.join([os.environ["PATH"], *glob.glob("/usr/lib/postgresql/*/bin")])
    found = subprocess.run([servers.REPOSITORY / "scripts/test/conda-program.sh", "initdb", "postgresql=17"], check=True,
                           env=os.environ | {"PATH": path}, stdout=subprocess.PIPE, text=True)
    return pathlib.Path(found.stdout.strip()).resolve().parent


@contextlib.contextmanager
def postgres() -> Iterator[str]:
    """A server that listens only on a socket in its folder. Returns its connection string."""
    folder = programs()
    # It refuses to run as root. With this capability, `nobody` can reach the programs in a checkout under /root.
    user = ["setpriv", "--reuid", "nobody", "--regid", "nogroup", "--clear-groups", "--inh-caps", "+dac_read_search",
            "--ambient-caps", "+dac_read_search"] if os.geteuid() == 0 else []
    with tempfile.TemporaryDirectory(prefix="distlog-") as data:
        if user:
            shutil.chown(data, "nobody")
        subprocess.run([*user, folder / "initdb", "--no-sync", "--auth", "trust", "--username", "tests", data], cwd=data,
                       env={"PATH": os.environ["PATH"]}, check=True, stdout=subprocess.DEVNULL)
        with subprocess.Popen([*user, folder / "postgres", "-D", data, "-k", data, "-h", ""], cwd=data,
                              env={"PATH": os.environ["PATH"]}) as server:
            try:
                within(20, lambda: subprocess.run([folder / "pg_isready", "-q", "-h", data, "-U", "tests", "-d", "postgres"])
                       .returncode == 0, "PostgreSQL is ready")
                yield f"host={data} user=tests dbname=postgres"
            finally:
                server.send_signal(signal.SIGINT)


@check
def each_row_becomes_one_job_after_a_kill_between_adding_and_deleting(server: sites.Site, address: str) -> None:
    packages = server.workspace.path / "packages"
    subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--target", packages, DRIVER], check=True)
    loading.add(packages)
    import psycopg

    def relay() -> contextlib.AbstractContextManager[subprocess.Popen]:
        return running(server, EXAMPLES / "outbox.py", address, PYTHONPATH=f"{LIBRARY}{os.pathsep}{packages}")

    with connect(server) as client, psycopg.connect(address, autocommit=True) as database, psycopg.connect(address) as shop:
        def count(rows: str) -> int:
            return database.execute(f"SELECT count(*) FROM {rows}").fetchone()[0]

        with relay():
            within(20, lambda: client.queues("emails"), "the table and the queue are created")
        shop.execute("INSERT INTO outbox (body) VALUES ('rolled back')")
        shop.rollback()
        database.execute("INSERT INTO outbox (body) SELECT 'email ' || n FROM generate_series(1, %s) n", [ROWS])
        shop.execute("LOCK TABLE outbox IN SHARE MODE")  # lets the example select, but not delete
        with relay():
            within(20, lambda: count("pg_stat_activity WHERE wait_event_type = 'Lock' AND query LIKE 'DELETE%'"), "it deletes")
        shop.rollback()
        equal((len(values(client, "emails")), count("outbox")), (1000, ROWS), "the number of jobs and rows after the kill")

        # Some of the first jobs have ended when they are added again.
        handled = []
        with client.queue("emails") as worker:
            jobs = iter(worker)
            handled += (next(jobs).value.decode() for _ in range(100))
            with relay():
                within(20, lambda: count("outbox") == 0, "the outbox is empty")
            client.produce("last", log="emails")
            while (job := next(jobs)).value != b"last":
                handled.append(job.value.decode())
        equal(sorted(handled), sorted(f"email {number + 1}" for number in range(ROWS)), "the handled jobs")
        equal(client.describe_queue("emails").duplicates, 1000, "the number of dropped jobs")


def main() -> int:
    checks.give_up_after(300)
    with postgres() as address, servers.Workspace() as workspace:
        return check.run(sites.Site(workspace).start(), address)


if __name__ == "__main__":
    sys.exit(main())
