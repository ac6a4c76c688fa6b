"""The users and access rules that the cluster stores."""

from __future__ import annotations

import logging
import math
import secrets
import string
from dataclasses import asdict, dataclass
from typing import Any

from ..resolver.cluster import Cluster
from ..times import Seconds, seconds_of
from .status import copy_of

_SERVICE: str = "/log.v1.Users/"
_log: logging.Logger = logging.getLogger("distlog")


@dataclass(frozen=True)
class Rule:
    """A stored access rule, such as `Rule("user:billing", "read", "orders")`."""

    subject: str
    action: str
    """An action of the policy file; or "read", "write" or "admin" for all that such a client needs."""
    object: str
    """A log, group or transactional id; a prefix with a star; or "*", also for the cluster."""
    denies: bool = False


@dataclass(frozen=True)
class UserInfo:
    """A user. Its subject in access rules is `user:` and its name."""

    name: str
    mechanisms: list[str]
    password_set_unix_nano: int
    old_password_end_unix_nano: int
    """0 if no earlier password works."""
    rules: int


@dataclass(frozen=True)
class AccessUpdate:
    """The result of a change that is stored. The numbers of rules leave out an attempt whose response was lost."""

    unconfirmed: list[str]
    """The servers that have not confirmed that it is in force. It is once they catch up."""
    warnings: list[str]
    granted: int
    revoked: int
    user_unchanged: bool = False
    """The user had this password already. For a deletion: there were only rules for its name."""


def random_password() -> str:
    """24 letters and digits from the system's secure generator, which is 142 bits."""
    return "".join(secrets.choice(string.ascii_letters + string.digits) for _ in range(24))


class UserCalls:
    """The client's calls of the service `log.v1.Users`. Changes need the action `access`; for lists, `cluster.read` is enough."""

    _cluster: Cluster

    async def create_user(self, name: str, password: str, *rules: Rule) -> AccessUpdate:
        """Creates a user, and stores `rules` in the same step. Fails with USER_EXISTS if the user has another password.

        After an error with `is_outcome_unknown`, repeat the call with the same password."""
        return await self._change_access("CreateUser", name=name, password=password, grant=_messages(rules))

    async def rotate_password(self, name: str, password: str, *, keep_old: Seconds = 0) -> AccessUpdate:
        """Replaces a user's password. The old one goes on working for `keep_old` seconds."""
        keep_old = seconds_of(keep_old)
        if not 0 <= keep_old <= 0xFFFF_FFFF:
            raise ValueError(f"`keep_old` is {keep_old}, not 0 to 4294967295 seconds")
        return await self._change_access("RotatePassword", name=name, password=password, keep_old_seconds=math.ceil(keep_old))

    async def delete_user(self, name: str) -> AccessUpdate:
        """Deletes a user with its stored rules, and ends its calls. Fails with USER_NOT_FOUND if there is none."""
        return await self._change_access("DeleteUser", name=name, repeats=False)

    async def users(self) -> list[UserInfo]:
        """The users, by name."""
        found: list[UserInfo] = []
        while True:
            page: Any = await self._cluster.call(_SERVICE + "ListUsers", after=found[-1].name if found else "")
            found += (copy_of(UserInfo, each, mechanisms=list(each.mechanisms)) for each in page.users)
            if not page.more:
                return found

    async def grant(self, *rules: Rule) -> AccessUpdate:
        """Stores rules, all or none."""
        return await self._change_access("ChangeRules", grant=_messages(rules))

    async def revoke(self, *rules: Rule) -> AccessUpdate:
        """Removes the stored rules with these subjects and objects that give no more than these actions, and counts them.

        Afterwards, it fails with RIGHT_REMAINS if another rule has the same effect.
        """
        return await self._change_access("ChangeRules", revoke=_messages(rules))

    async def rules(self, subject: str | None = None) -> list[Rule]:
        """The stored rules of a subject, or of all. Those of the policy file are not among them."""
        if subject == "":  # a server would take it for all, whose rules the caller may go on to revoke
            raise ValueError("the subject is empty")
        found: list[Rule] = []
        while True:
            after: str = found[-1].subject if found else ""
            page: Any = await self._cluster.call(_SERVICE + "ListRules", subject=subject, after=after)
            found += (copy_of(Rule, each) for each in page.rules)
            for warning in page.warnings:
                _log.warning("%s", warning)
            if not page.more:
                return found

    async def _change_access(self, method: str, **fields: Any) -> AccessUpdate:
        # The leader holds the call while it waits for the other servers.
        answer: Any = await self._cluster.call(_SERVICE + method, wait=5, **fields)
        for warning in answer.warnings:
            _log.warning("%s", warning)
        if answer.unconfirmed:
            _log.warning("the change is stored, but may not be in force on %s", ", ".join(answer.unconfirmed))
        return copy_of(AccessUpdate, answer, unconfirmed=list(answer.unconfirmed), warnings=list(answer.warnings))


def _messages(rules: tuple[Rule, ...]) -> list[dict[str, Any]]:
    if not all(isinstance(rule, Rule) for rule in rules):
        raise TypeError("give each rule as an argument of its own, of the type distlog.Rule")
    return [asdict(rule) for rule in rules]
