"""Gives commands to Examples/bank, and audits its log."""

import collections
import itertools
import json
import random
import runpy
import types
from collections.abc import Callable, Iterable

import distlog
from harness import servers
from harness.checks import equal, true

PROGRAM = servers.REPOSITORY / "Examples/bank/bank.py"
example = types.SimpleNamespace(**runpy.run_path(str(PROGRAM)))
OPENING: int = 100  # cents


class Customers:
    """Transfers amounts that often exceed a balance, and repeats commands. Threads can share it."""

    def __init__(self, client: distlog.Client, accounts: int) -> None:
        self._bank = example.Bank(client)
        self._names: list[str] = [f"account-{number}" for number in range(accounts)]
        self._numbers = itertools.count()
        self.done: list[tuple[str, str, str, int]] = []
        self.refused: list[str] = []
        for name in self._names:
            true(self._bank.open(name, name, OPENING), f"{name} is new")

    def transfer(self, chance: random.Random, insist: Callable[[Callable[[], bool]], bool] = lambda call: call()) -> None:
        """`insist` makes a call until it has an outcome."""
        command = f"transfer-{next(self._numbers)}", *chance.sample(self._names, 2), chance.randint(1, OPENING)
        try:
            insist(lambda: self._bank.transfer(*command))
            self.done.append(command)
        except example.Refused as refusal:
            true("overdrawn" in str(refusal), str(refusal))
            self.refused.append(command[0])
        if self.done and chance.random() < 0.3:
            earlier = chance.choice(self.done)
            equal(insist(lambda: self._bank.transfer(*earlier)), False, f"the result of a repeated {earlier}")

    def audit(self, records: Iterable) -> dict[str, int]:
        """No account was ever overdrawn, and the log has each accepted command once, and no other. Returns the balances.

        `records` are messages of the API. No command may be running.
        """
        balances, found = collections.Counter(), []
        for record in records:
            account, cents = record.key.decode(), json.loads(record.value)["cents"]
            balances[account] += cents
            true(balances[account] >= 0, f"{account} is overdrawn at offset {record.offset}")
            found.append((record.headers[0].value.decode(), account, cents))
        expected = collections.Counter((name, name, OPENING) for name in self._names)
        for id, payer, payee, cents in self.done:
            expected.update([(id, payer, -cents), (f"{id}#event-2", payee, cents)])
        expected.subtract(found)
        equal({event: count for event, count in expected.items() if count}, {}, "events that are missing (1) or surplus (-1)")
        true(self.done and self.refused, "some transfers were accepted, and some refused")
        return dict(balances)
