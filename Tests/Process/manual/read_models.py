"""Runs the recipes of docs/read-models.md, with a real PostgreSQL.

    read_models.py [CHECK ...]
"""

# no test: it installs PostgreSQL
# more:

import collections
import concurrent.futures
import contextlib
import json
import os
import random
import re
import subprocess
import sys
import threading
import types
from unittest import mock

from harness import checks, clusters, servers
from harness.checks import HANG, equal, true
from harness.clients.pythonlibrary import raises
from harness.operations import postgresql

check = checks.Checks()
PAGE = (servers.REPOSITORY / "docs/read-models.md").read_text()


def blocks(language):
    return "\n".join(re.findall(rf"^```{language}\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL))


class Recipes:
    """The page's program, with an empty log and an empty database."""

    def __init__(self, address, workspace):
        self.address, self.workspace, self.names = address, workspace, {}
        exec(blocks("python"), self.names)
        self.page = types.SimpleNamespace(**self.names)
        self.client = self.page.client
        self.client.delete_log("accounts")
        self.client.create_log("accounts", index=True)
        self.database = self.connect()
        self.database.execute("drop schema public cascade; create schema public")

    def close(self):
        self.database.close()
        self.client.close()

    def connect(self):
        import psycopg
        return psycopg.connect(self.address, autocommit=True)

    def write(self, chance, count):
        self.client.produce(*(self.page.event(chance.choice(["deposited", "withdrawn", "noted"]), f"a{chance.randrange(9)}",
                                              chance.randrange(100)) for _ in range(count)), log="accounts")

    def right(self):
        totals = collections.Counter()
        for record in self.client.consume(log="accounts", stop="end"):
            if record.tags in (["deposited"], ["withdrawn"]):
                totals[record.key.decode()] += json.loads(record.value)["cents"]
        return dict(totals)

    def rows(self, table):
        return dict(self.database.execute(f"select * from {table}"))

    @contextlib.contextmanager
    def projecting(self, table):
        """In a process that is killed at the end."""
        program = f"{blocks('python')}\nimport psycopg\nproject(psycopg.connect({self.address!r}, autocommit=True), {table!r})"
        environment = os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}
        with subprocess.Popen([sys.executable, "-B", "-c", program], env=environment) as each:
            try:
                yield
                equal(each.poll(), None, "the projection's exit code")
            finally:
                each.kill()


@check
def each_event_counts_once_whenever_the_projection_dies(recipes):
    chance = random.Random(1)
    for _ in range(4):
        with recipes.projecting("totals"):
            recipes.write(chance, 1)
            first = recipes.client.offset("latest", log="accounts") - 1
            recipes.write(chance, 3000)
            recipes.client.await_offset(first, cursor="totals", log="accounts", timeout=HANG)
    recipes.page.project(recipes.database, "totals", "end")
    equal(recipes.rows("totals"), recipes.right())


@check
def a_writer_reads_its_own_write(recipes):
    with recipes.projecting("totals"):
        other = recipes.client.produce("other", log="accounts")
        recipes.client.await_offset(other, cursor="totals", log="accounts", timeout=HANG)
        equal([recipes.page.deposit(recipes.database, "totals", "ada", 1) for _ in range(50)], list(range(1, 51)))


@check
def a_table_is_rebuilt_during_writes(recipes):
    chance, done = random.Random(2), threading.Event()
    recipes.write(chance, 2000)

    def write():
        while not done.is_set():
            recipes.write(chance, 1)
    with concurrent.futures.ThreadPoolExecutor() as pool, recipes.projecting("old"), contextlib.ExitStack() as later:
        later.callback(done.set)
        writer = pool.submit(write)
        recipes.page.switch(recipes.database, "old")
        before = recipes.rows("balances")
        later.enter_context(recipes.projecting("rebuilt"))
        known = recipes.right()
        recipes.page.switch(recipes.database, "rebuilt")
        after = recipes.rows("balances")
        true(all(after[account] >= known[account] >= before[account] for account in known), "no balance steps back")
        done.set()
        writer.result(HANG)
        recipes.page.switch(recipes.database, "rebuilt")
        equal(recipes.rows("balances"), recipes.right())


@check
def a_snapshot_saves_reads_until_its_account_is_erased(recipes):
    page, snapshots = recipes.page, {}

    def balance():
        with mock.patch.dict(recipes.names, cents=mock.Mock(wraps=page.cents)):
            return page.balance(snapshots, "ada"), recipes.names["cents"].call_count
    recipes.client.produce(*(page.event("deposited", account, 10) for account in ["ada", "bob"] * 5), log="accounts")
    equal(balance(), (50, 5))
    page.forget("bob", 1)
    recipes.client.produce(page.event("withdrawn", "ada", -20), log="accounts")
    equal([balance(), balance()], [(30, 1), (30, 0)])
    page.forget("ada", 2)
    equal(balance(), (0, 1))


@check
def an_import_and_a_process_manager_can_be_repeated(recipes):
    for _ in range(2):
        subprocess.run(["sh", "-ec", blocks("sh")], check=True, cwd=recipes.workspace.path,
                       env=os.environ | {"PATH": f"{os.path.dirname(servers.program('distlog-client'))}:{os.environ['PATH']}"})
        recipes.page.pay_bonuses("end")
        recipes.client.reset_group("bonuses", "earliest")
        equal(recipes.right(), {"ada": 1200})
    exported = [json.loads(line) for line in (recipes.workspace.path / "export.ndjson").read_text().splitlines()]
    equal(([json.loads(line["value"])["cents"] for line in exported], exported[0]["time"][:10]), ([0, 700, 500], "2020-01-31"))


@check
def a_projection_forgets_an_erased_account(recipes):
    recipes.write(random.Random(3), 100)
    recipes.page.project(recipes.database, "totals", "end")
    true("a1" in recipes.rows("totals"), "the account has a row")
    for _ in range(2):
        recipes.page.forget("a1", "request-7")
    recipes.page.project(recipes.database, "totals", "end")
    equal(recipes.rows("totals"), recipes.right())
    raises(KeyError, lambda: recipes.rows("totals")["a1"])


if __name__ == "__main__":
    checks.give_up_after(400)
    with postgresql.server() as address, servers.Workspace() as workspace:
        postgresql.add_driver(workspace)
        cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
        os.environ.update(DISTLOG_SERVERS=cluster.addresses(), DISTLOG_CA=str(cluster.root.ca), DISTLOG_KEY=str(cluster.root.key),
                          DISTLOG_CERT=str(cluster.root.certificate), DISTLOG_TIMEOUT=servers.CLIENT_TIMEOUT)
        sys.exit(check.run_apart(lambda: contextlib.closing(Recipes(address, workspace)), only=sys.argv[1:]))
