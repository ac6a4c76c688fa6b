"""The actions, from `Action`, and their gRPC methods.

The server has no table of those: each operation checks its caller. So they come from the table with which
Tests/Process/attacks/s5_access.py tests a server. The commands and routes are listed here.
"""

import re
import runpy

from _pages import ROOT, grpc_methods, read, require_same, table

ALLOWS: dict[str, str] = {
    "produce": "`produce`, `queue schedule run`; over HTTP, appending",
    "consume": "`consume`, `get`, `queue job`, `queue jobs`, `cluster verify`; over HTTP, reading streams and keys, and `HEAD`",
    "describe": "`log show`, `log list`, `queue show`, `queue list`, `queue schedule list`, showing cursors; "
                "over HTTP also `HEAD`",
    "create": "`log create`, `queue create`; over HTTP, `PUT` of a stream",
    "configure": "`log set`, which can delete records by retention or [compaction](../compaction.md); closing a log; "
                 "`queue set`, `queue pause`, `queue resume`, `queue schedule set`, `queue schedule delete`",
    "truncate": "`log truncate`, `queue cancel`, `queue discard`, `queue purge`",
    "delete": "`log delete`, `queue delete`; over HTTP, `DELETE` of a stream",
    "cursor": "`consume --cursor`, `cursor`, `/v1/cursors`",
    "cluster.read": "`cluster status`, `cluster health`, `bucket status`, `user list`, `acl list`, "
                    "`acl check` of another subject",
    "cluster.admin": "the `cluster` commands that change something, the other `bucket` commands",
    "backup": "`backup`. With named logs, it must be allowed on `*`",
    "metrics": "`/metrics` on [`listen.http`](../http.md#the-port)",
    "group": "`consume --group`, `group`. The object is the group's name",
    "transaction": "Kafka's transactions, `transaction list`, `transaction abort`. The object is the transactional id",
    "access": "`user`, `acl grant`, `acl revoke`, `acl list`",
    "work": "`queue work`, `queue retry`, `queue redrive`, `queue job`, `queue jobs`, `queue errors`; "
            "over HTTP, `/v1/queues/<name>/work`",
}
PAGE: str = """# Rights

The action that each command and gRPC method needs. [Access](../access.md#access-rules) says how to grant them.

{actions}

For a method in two rows, either action is enough, but RedriveJobs and ChangeJobs need `truncate` to remove jobs, else `work`.
Some requests need more than one action:

| Request | Also needs |
|---|---|
| `log set --partitions` | `create` |
| `log set --expires-in` | `delete` |
| setting or deleting a schedule | `produce` |
| creating a stream over HTTP with a body; closing one with a body or a producer | `produce` |
| changing a group | `consume` and `cursor` on its source; to delete it, only `cursor` |
| a group's outputs and dead letters | `produce`. Naming a dead-letter log and redriving need [more](../groups.md#rights) |
| a job's outputs | `produce` |
| a transaction | `produce` for its records; `group` and `cursor` for its offsets |

`transaction` lets a client fence every other producer with that id, and delay the readers of its logs for up to
`kafka.maxTransactionTimeout`.

`cluster.read`, `cluster.admin`, `access` and `metrics` are checked on the log `default`. **So a rule for `default` or `def*`
grants them as one for `*` does.**

`grpc.health.v1` and `grpc.reflection` need no rule. `raft.v1`, which servers speak with each other, needs a certificate that
`tls.peerNames` matches, and that is not for clients only.
"""


def page() -> str:
    cases = re.findall(r'^  case (\w+)(?: = "([\w.]+)")?$', read("Sources/Core/AccessControl/Action.swift"), re.MULTILINE)
    actions = [name or case for case, name in cases if case != "peer"]  # no rule can grant it
    require_same(ALLOWS, actions, "ALLOWS and Action differ in")
    tested = runpy.run_path(str(ROOT / "Tests/Harness/harness/security/method_actions.py"))
    needs = {method: tested["METHODS"].get(method, tested["SERVICES"].get(method.split("/")[0])) for method in grpc_methods()}
    require_same((method for method, any_of in needs.items() if any_of is None), [], "method_actions.py lacks")

    def methods(action: str | None) -> str:
        return ", ".join(method.split("/")[1] for method, any_of in needs.items() if action in (any_of or [None]))

    rows = [(f"`{action}`", ALLOWS[action], methods(action)) for action in actions]
    rows.append(("none", "`servers`, `acl whoami`, `acl check` of oneself, for every client that has logged in", methods(None)))
    return PAGE.format(actions=table(["Action", "Allows", "Methods"], rows))
