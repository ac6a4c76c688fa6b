"""A bank whose accounts all live in one indexed log. README.md shows how to run it.

An event's key is its account, and a balance is the sum of an account's events. No lock is needed: `execute` reads the history
of a command's accounts, lets it decide, and writes with that history's guard. If another command came between, it decides again.
"""

import argparse
import contextlib
import json
import sqlite3
import sys
from collections.abc import Iterable

import distlog

LOG: str = "accounts"
Event = tuple[str, dict]  # an account, and what happens to it


class Refused(Exception):
    """The command breaks a rule of the bank. Nothing was written."""


def balances(records: Iterable[distlog.Record]) -> dict[str, int]:
    found: dict[str, int] = {}
    for record in records:
        account = record.key.decode()
        found[account] = found.get(account, 0) + json.loads(record.value)["cents"]
    return found


def check_rules(events: list[Event], before: dict[str, int]) -> None:
    for account, event in events:
        if event["type"] == "opened":
            if account in before:
                raise Refused(f"{account} has an account already")
        elif account not in before:
            raise Refused(f"{account} has no account")
        if before.get(account, 0) + event["cents"] < 0:
            raise Refused(f"{account} would be overdrawn")


class Bank:
    """Each command has an id, which its caller chooses, and returns False if it was carried out before.

    So a caller that has crashed, or has got an error with `is_outcome_unknown`, repeats its command with the same id.
    """

    def __init__(self, client: distlog.Client) -> None:
        self._client: distlog.Client = client
        client.create_log(LOG, index=True, if_not_exists=True)

    def open(self, id: str, account: str, cents: int) -> bool:
        return self._execute(id, [(account, {"type": "opened", "cents": cents})])

    def transfer(self, id: str, payer: str, payee: str, cents: int) -> bool:
        if cents <= 0 or payer == payee:
            raise Refused("a transfer needs a positive amount and two accounts")
        return self._execute(id, [(payer, {"type": "sent", "cents": -cents, "to": payee}),
                                  (payee, {"type": "received", "cents": cents, "from": payer})])

    def _execute(self, id: str, events: list[Event]) -> bool:
        # The records of one write are stored together or not at all.
        records = [distlog.Record(json.dumps(event).encode(), account.encode()) for account, event in events]

        def decide(history: distlog.History) -> list[distlog.Record]:
            check_rules(events, balances(history))
            return records
        stored = self._client.execute(LOG, decide, keys=[account for account, _ in events], id=id)
        if [(each.key, each.value) for each in stored] != [(each.key, each.value) for each in records]:
            raise Refused(f'the id "{id}" belongs to another command')
        return not stored.is_duplicate


class Projection:
    """All balances in a table of SQLite, for reports. It lags behind the log, so no command relies on it."""

    def __init__(self, path: str) -> None:
        self._path: str = path
        with contextlib.closing(sqlite3.connect(path)) as database:
            database.execute("create table if not exists balances (account text primary key, cents integer, position integer)")

    def apply(self, events: list[distlog.Work]) -> None:
        """The handler of a group. That delivers each account's events in order, but after a crash some of them again."""
        rows = [(event.key.decode(), json.loads(event.value)["cents"], event.offset) for event in events]
        with contextlib.closing(sqlite3.connect(self._path)) as database, database:
            database.executemany("""insert into balances values (?, ?, ?) on conflict (account) do update
                                    set cents = cents + excluded.cents, position = excluded.position
                                    where position < excluded.position""", rows)

    def balances(self) -> dict[str, int]:
        with contextlib.closing(sqlite3.connect(self._path)) as database:
            return dict(database.execute("select account, cents from balances order by account"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    commands = parser.add_subparsers(dest="command", required=True)
    for command, names in ("open", "id account cents"), ("transfer", "id payer payee cents"), ("report", "database"):
        subparser = commands.add_parser(command)
        for name in names.split():
            subparser.add_argument(name, type=int if name == "cents" else str)
    arguments = vars(parser.parse_args())
    command = arguments.pop("command")
    with distlog.Client() as client:
        bank = Bank(client)
        if command == "report":
            projection = Projection(arguments["database"])
            client.group("balances", LOG, stop="end").run_batches(projection.apply)  # without `stop`, it keeps up with the log
            for account, cents in projection.balances().items():
                print(account, cents)
        else:
            try:
                print("done" if getattr(bank, command)(**arguments) else "done before")
            except (Refused, distlog.Conflict) as refusal:
                sys.exit(f"refused: {refusal}")


if __name__ == "__main__":
    main()
