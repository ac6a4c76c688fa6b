"""Advice for a request that the access rules have denied."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping

USER_NAME: str = r"[A-Za-z0-9._+@-]{1,128}"
_OF_CLUSTER: tuple[str, ...] = ("cluster.read", "cluster.admin", "metrics", "access")


def advice(details: Mapping[str, str]) -> str:
    """How to add the narrowest rule that allows the request, as the end of a message. Empty if no rule would."""
    subject, action, name = (details.get(key, "") for key in ("subject", "action", "object"))
    if not (subject and action and name):
        return ""
    if action in _OF_CLUSTER:
        name = "*"
    elif name == "*" and action != "backup":  # the request has named nothing
        name = "NAME"
    elif action not in ("group", "transaction"):  # the rules of a topic apply to its partitions
        name = name.partition("@")[0]
    if re.fullmatch(f"user:{USER_NAME}", subject):
        on: list[str] = [f"--on={name}"] if name.startswith("-") else ["--on", name]
        return f"; an administrator can allow it with `distlog-client acl grant {shlex.join([subject, '--action', action, *on])}`"
    if subject.startswith("user:"):
        subject = subject.removesuffix(" (certificate)")
    if re.search('[,"]', subject):  # RFC 4180
        subject = '"' + subject.replace('"', '""') + '"'
    return f"; the server's policy needs the rule `p, {subject}, {name}, {action}`"
