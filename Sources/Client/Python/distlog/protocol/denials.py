"""Advice for a request that the access rules have denied."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping

USER_NAME: str = r"[A-Za-z0-9._+@-]{1,128}"
_OF_CLUSTER: tuple[str, ...] = ("cluster.read", "cluster.admin", "metrics", "access")


def advice(details: Mapping[str, str]) -> str:
    """How to remove the rule that denies the request, or else add the narrowest one that allows it, as the end of a message."""
    subject, action, name = (details.get(key, "") for key in ("subject", "action", "object"))
    if not (subject and action and name):
        return ""
    if rule := details.get("rule"):
        return _removal(rule)
    if action in _OF_CLUSTER:
        name = "*"
    elif name == "*" and action != "backup":  # the request has named nothing
        name = "NAME"
    elif action not in ("group", "transaction"):  # the rules of a topic apply to its partitions
        name = name.partition("@")[0]
    if re.fullmatch(f"user:{USER_NAME}", subject):
        return f"; an administrator can allow it with `distlog-client acl grant {shlex.join([subject, *_flags(action, name)])}`"
    if re.search('[,"]', subject):  # RFC 4180
        subject = '"' + subject.replace('"', '""') + '"'
    return f"; the server's policy needs the rule `p, {subject}, {name}, {action}`"


def _removal(rule: str) -> str:
    """`rule` is as `acl check` cites it. Only its subject can have commas."""
    if not (stored := re.fullmatch(r"stored: p, (.*), (\S+), (\S+), deny", rule)):
        return f"; the server's policy denies it, until this line is removed: {rule}"
    subject, flags = stored[1], ["--deny", *_flags(stored[3], stored[2])]
    words: list[str] = [*flags, "--", subject] if subject.startswith("-") else [subject, *flags]
    return f"; a stored rule denies it; an administrator can remove that with `distlog-client acl revoke {shlex.join(words)}`"


def _flags(action: str, name: str) -> list[str]:
    return ["--action", action, *([f"--on={name}"] if name.startswith("-") else ["--on", name])]
