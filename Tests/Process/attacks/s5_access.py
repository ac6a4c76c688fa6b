"""Access rules in a real server, compared with a second implementation, and what a denial reveals.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: s5_access.py [--strict] [--long] [NAME...]
"""

import base64
import random
import re
import sys

from harness import checks
from harness.checks import equal, true
from harness.clients.stubs import health_pb2, log_pb2
from harness.security import aclmodel, attack
from harness.security.accessrules import (
    ACTIONS, ADD, AWAIT_CURSOR, BACKUP, BUCKET, CHECK_ACCESS, CLOSE, COMMIT, CREATE, DELETE, DELETE_CURSOR, ERASE, ERASURES,
    FINISH, GET_CURSOR, INIT, LATEST, LIST, LIST_CURSORS, PROMOTE, REMOVE, RULES, STATUS, TRANSFER, WATCH, WHO_AM_I, request,
)
from harness.security.attack import GET_SERVERS
from harness.security.method_actions import METHODS

OK, INVALID_ARGUMENT, NOT_FOUND, PERMISSION_DENIED = 0, 3, 5, 7
SEED, POLICIES = 20261126, 60 if attack.LONG else 6
# There is no server to add, promote, remove or transfer to. With the right to do so, the call fails with another error.
CHANGES = (ADD, PROMOTE, REMOVE, TRANSFER)
# With the right to call them, these fail with another error: there is no such server, cursor, key or bucket, or the default log stays.
FAILING = (*CHANGES, AWAIT_CURSOR, DELETE_CURSOR, GET_CURSOR, CREATE, CLOSE, DELETE, LATEST, *BUCKET)
# The right for any log is enough for these.
FOR_ANY_LOG = (INIT, LIST, ERASURES)
# These are about the cluster, and need the right for the default log.
FOR_THE_CLUSTER = (TRANSFER, BACKUP)
# Requests without the name of a log that must exist. All logs have the same servers.
NAMELESS = (GET_SERVERS, WATCH, STATUS, INIT, ADD, PROMOTE, REMOVE, FINISH, WHO_AM_I, CHECK_ACCESS, BACKUP, ERASURES,
            *BUCKET)
# These need the action `group` for the name in their first field. Tests/Process/groups/consumer_groups.py has their rights on logs.
GROUPS = {f"/log.v1.Groups/{method.name}" for method in log_pb2.DESCRIPTOR.services_by_name["Groups"].methods}
# Tests/Process/clients/client_transactions.py has the rights of these.
TRANSACTIONS = {"/log.v1.Transactions/ListTransactions", "/log.v1.Transactions/AbortTransaction"}
USERS = {f"/log.v1.Users/{method.name}" for method in log_pb2.DESCRIPTOR.services_by_name["Users"].methods}
# Tests/Process/queues/queue_rights.py tests these with the same table.
QUEUES = {f"/log.v1.Queues/{method.name}" for method in log_pb2.DESCRIPTOR.services_by_name["Queues"].methods}
ODD_NAMES = ["other", "Default", "DEFAULT", "default ", " default", "default.", ".default", "default\0", "default/", "/default",
             "../default", "..", ".", "*", "def*", "d\u0435fault", "\uff44efault", "default\u200b", "defaul\u0074\u0301", "log:default",
             "default\n", "default\x1b[31m", "/etc/passwd", "a" * 250, "x" * 65_000]
check = checks.Checks()


def answer(connection, path, name=""):
    stream = connection.start(path, request(path, name))
    reply = connection.replies[stream]
    if path == WATCH and connection.until(lambda: reply.messages or reply.ended) and reply.messages:
        return OK, None, None, 1  # this stream has no end
    connection.reply(stream)
    return reply.status, reply.header("grpc-message"), reply.header("grpc-status-details-bin"), len(reply.messages)


def server_with(target, policy, name):
    path = target.workspace.path / f"{name}.csv"
    path.write_bytes(policy)
    server = target.workspace.server(data=name)
    usual = server.command

    def command():
        words = usual()
        words[words.index("--acl-policy") + 1] = str(path)
        return words

    server.command = command
    return server.start()


def connect(server, target, subject):
    return attack.Connection(server.address, target.workspace.certificate(subject))


def random_policy(rng):
    subjects, actions = ("root", "nobody", "Root", "roo", "root ", "team", "all"), ("produce", "consume", "describe", "cursor", "delete", "create")
    patterns = ("*", "default", "default*", "def*", "Default", "log:default", "log:*", "log:def*", "defaults", "d", "default.x")
    lines = [f"p, {role}, unused, work" for role in subjects[3:]]  # a role without rules may be refused as misspelt
    for _ in range(rng.randint(0, 10)):
        if rng.random() < 0.25:
            lines.append(f"g, {rng.choice(subjects)}, {rng.choice(subjects[3:])}")
        else:
            effect = rng.choice(("", "", "", ", allow", ", deny"))
            lines.append(f"p, {rng.choice(subjects)}, {rng.choice(patterns)}, {rng.choice(actions)}{effect}")
    return "\n".join(lines).encode() + b"\n"


@check
def the_tested_access_rules_cover_every_method(target):
    found = {f"/{service.full_name}/{method.name}" for service in log_pb2.DESCRIPTOR.services_by_name.values()
             for method in service.methods}
    equal(found, set(RULES) | GROUPS | TRANSACTIONS | USERS | QUEUES, "methods")
    health = {method.name for service in health_pb2.DESCRIPTOR.services_by_name.values() for method in service.methods}
    equal(health <= {"Check", "Watch", "List"}, True, f"methods of health, {health},")


@check
def access_decisions_agree_with_a_second_implementation(target):
    rng, wrong, kinds = random.Random(SEED), [], {True: 0, False: 0}
    for number in range(POLICIES):
        policy = random_policy(rng) if number else b"p, root, default, produce\np, root, def*, consume\np, nobody, *, describe\n"
        server = server_with(target, policy, f"acl{number}")
        for subject in ("root", "nobody"):
            with connect(server, target, subject) as connection:
                for path, actions in RULES.items():
                    def allows(name):
                        return not actions or any(aclmodel.allows(policy, subject.encode(), one, name.encode()) for one in actions)
                    expected = allows("default")
                    if path in FOR_ANY_LOG and not expected and any(b", " + action in policy for action in actions):
                        continue
                    kinds[expected] += 1
                    for name in ("", "default"):
                        status = answer(connection, path, name)[0]
                        is_allowed = status != PERMISSION_DENIED if path in FAILING else status == OK
                        if is_allowed != expected or not is_allowed and status != PERMISSION_DENIED:
                            wrong.append(f"{subject} {path} {name!r}: {status}, under {policy!r}")
                    # Whatever the rules are, no other name means this log.
                    for name in rng.sample(ODD_NAMES, 3) if path not in NAMELESS else ():
                        status = answer(connection, path, name)[0]
                        right = {OK} if path == LIST else {NOT_FOUND, INVALID_ARGUMENT}
                        if path in FOR_ANY_LOG + FOR_THE_CLUSTER:
                            right = right if expected else {PERMISSION_DENIED}
                        elif path == LIST_CURSORS and name.endswith("*"):  # a prefix; the right for any log is enough
                            right = {OK} if expected else {OK, PERMISSION_DENIED}
                        elif path == ERASE and name.endswith("*"):  # without its right, the default log does not match
                            right = {OK} if expected else {NOT_FOUND, PERMISSION_DENIED}
                        elif not re.fullmatch(r"[\w.-]{1,249}", name, re.ASCII) or name in (".", ".."):
                            right.add(PERMISSION_DENIED)
                        elif not allows(name):
                            right = {PERMISSION_DENIED}
                        if status not in right:
                            wrong.append(f"{subject} {path} {name[:20]!r}: {status}, under {policy!r}")
        server.kill()
    true(not wrong, f"seed {SEED}: {len(wrong)} wrong: {wrong[:5]}")
    true(min(kinds.values()) > 10, f"{kinds}")
    attack.figure(f"seed {SEED}: {POLICIES} policies, {kinds[True]} allowed and {kinds[False]} refused")


@check
def a_prefix_lists_only_the_cursors_of_permitted_logs(target):
    for number, (rules, logs) in enumerate((
            (b"p, nobody, def*, describe\n", ["default"]), (b"p, nobody, Default, describe\n", []),
            (b"p, nobody, *, cursor\np, nobody, default, cursor, deny\n", []), (b"p, nobody, *, consume\n", None))):
        server = server_with(target, b"p, root, *, cursor\n" + rules, f"prefix{number}")
        with connect(server, target, "root") as connection:
            equal(answer(connection, COMMIT)[0], OK, "status of the commit")
        with connect(server, target, "nobody") as connection:
            for prefix in "*", "def*":
                stream = connection.start(LIST_CURSORS, request(LIST_CURSORS, prefix))
                reply = connection.replies[stream]
                connection.reply(stream)
                found = [cursor.log for page in reply.messages for cursor in log_pb2.ListCursorsResponse.FromString(page).cursors]
                equal((reply.status, found), (PERMISSION_DENIED, []) if logs is None else (OK, logs), f"{prefix} under {rules}")
        server.kill()


@check
def only_the_action_group_opens_a_group(target):
    policy = b"".join(b"p, %s, *, %s\n" % (subject, action) for subject in (b"root", b"nobody") for action in ACTIONS)
    server = server_with(target, policy + b"p, root, own, group\n", "groups")
    for subject, name in ("nobody", "own"), ("root", "other"), ("root", "own"):
        with connect(server, target, subject) as connection:
            for path in GROUPS:
                slots = {"slots": [0], "positions": [0]} if path.endswith("ReadGroup") else {}
                stream = connection.start(path, log_pb2.ReadGroupRequest(group=name, **slots).SerializeToString())
                reply = connection.replies[stream]
                connection.reply(stream)
                is_allowed = subject == "root" and (name == "own" or path.endswith("ListGroups"))
                equal(reply.status != PERMISSION_DENIED, is_allowed, f"whether {subject} may call {path} for {name}")
    server.kill()


@check
def only_the_action_access_changes_users_and_rules(target):
    others = b"".join(b"p, nobody, *, %s\n" % action for action in ACTIONS)
    server = server_with(target, others + b"p, root, *, access\n", "users")
    lists = {path for path in USERS if "cluster.read" in METHODS.get(path.removeprefix("/log.v1."), [])}
    for at, subject, allowed in (server, "root", USERS), (server, "nobody", lists), (target.server, "nobody", set()):
        with connect(at, target, subject) as connection:
            found = {path for path in USERS if connection.reply(connection.start(path, b"")).status != PERMISSION_DENIED}
        equal(found, allowed, f"methods of {subject}")
    server.kill()


@check
def other_log_names_never_mean_the_default_log(target):
    wrong = []
    with target.connect() as connection:
        for path in RULES:
            for name in ODD_NAMES if path not in NAMELESS else ():
                status, _, _, messages = answer(connection, path, name)
                if path == LIST or path in (LIST_CURSORS, ERASE) and name.endswith("*"):  # a prefix
                    right = status == OK and messages == 1
                else:
                    right = status in (NOT_FOUND, INVALID_ARGUMENT) and messages == 0
                if not right:
                    wrong.append(f"{path} {name[:20]!r}: {status}")
    true(not wrong, "; ".join(wrong))


@check
def a_denial_does_not_reveal_whether_a_log_exists(target):
    """`nobody` has a valid certificate and no rule. Status, message and details differ only in the name of the log."""
    def told(path, name):
        status, message, details, count = answer(connection, path, name)
        return status, message.replace(name, "default"), base64.b64decode(details + "==").replace(name.encode(), b"default"), count

    with connect(target.server, target, "nobody") as connection:
        for path, actions in RULES.items():
            if actions:
                equal(told(path, "missing"), told(path, "default"), f"answer of {path}")
                equal(answer(connection, path, ""), answer(connection, path, "default"), f"answer of {path} without a name")
                equal({answer(connection, path, name)[0] for name in ["", *ODD_NAMES]}, {PERMISSION_DENIED}, f"statuses of {path}")
                message = answer(connection, path, "missing")[1]
                is_named = path not in NAMELESS + FOR_ANY_LOG + FOR_THE_CLUSTER
                equal(("missing" in message, "default" in message), (is_named, False), f"the names in {message!r} of {path}")
    target.fresh_call()


if __name__ == "__main__":
    sys.exit(attack.run(check))
