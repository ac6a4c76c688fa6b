"""Users and stored rules on three servers, over gRPC and HTTP.

users.py [CHECK ...]
"""
# test:

import re
import sys

from harness import checks, clusters, testclock
from harness.checks import HANG, equal, true
from harness.clients import rawgrpc, web
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2 as pb
from harness.security import passwords
from harness.security.passwords import Administrator, User, reason, rule
from harness.storage import releasedfolders

check = checks.Checks()
RULES = "p, user:twin, from-file, describe\np, operator, *, cluster.admin\n"
RULES += "p, operator, *, cluster.read\np, reader, *, consume\n"


def follower(cluster):
    leader = cluster.leader()
    return next(node for node in cluster.nodes if node is not leader)


def following(client, log):
    """A stream that has begun."""
    stream = client.stream(timeout=HANG, log=log, start=pb.START_EARLIEST, consistency=pb.READ_LINEARIZABLE)
    next(stream)
    return stream


@check
def a_change_is_in_force_on_every_server_when_it_returns(cluster):
    admin = Administrator(follower(cluster))
    Client(cluster.leader()).create("orders")
    equal(admin.create("shop", write="orders", read="orders"), pb.ChangeAccessResponse(granted=2))
    users = [User(node, "shop") for node in cluster.nodes]
    # The first request waits for its password's hash, with more input than its flow-control window.
    equal([user.produce("orders", bytes(900_000)).offset for user in users], [0, 1, 2])
    equal({reason(lambda user=user: user.produce("default", b"x")) for user in users}, {"ACL_DENIED"})
    streams = [following(user, "orders") for user in users]
    equal(admin.revoke(rule("user:shop", "read", "orders")).revoked, 1)
    equal({reason(lambda stream=stream: list(stream)) for stream in streams}, {"ACL_DENIED"})
    equal(users[0].describe("orders").name, "orders", "what write implies stays")
    admin.grant(rule("user:shop", "read", "ord*"))
    streams = [following(user, "orders") for user in users]
    equal(admin.delete("shop"), pb.ChangeAccessResponse(revoked=2))
    equal({reason(lambda stream=stream: list(stream)) for stream in streams}, {"PASSWORD_INVALID"})
    admin.create("shop")
    equal({reason(lambda user=user: user.read("orders")) for user in users}, {"ACL_DENIED"}, "a new user inherits nothing")


@check
def a_first_request_over_http_is_stored_once_whatever_its_size(cluster):
    node, values = cluster.leader(), [b"short", bytes(600), bytes(800_000)]
    Client(node).create("posted")
    for number, value in enumerate(values):
        Administrator(node).create(f"web{number}", "p\u00e4ss:word", write="posted")
        equal(User(node, f"web{number}", "p\u00e4ss:word").http("POST", "/v1/stream/posted", value).status, 204)
    equal(User(node, "web0", "wrong").http("POST", "/v1/stream/posted", bytes(2_000)).status, 401)
    equal(Client(node).read("posted"), values)
    asked = web.ask(web.port(node), path="/v1/whoami", tls=web.context(ca=cluster.root.ca))
    true(any(text.startswith("Basic realm=") for text in asked.headers.get_all("www-authenticate")), "the challenge")


@check
def calls_that_wait_for_their_password_keep_their_order(cluster):
    node = cluster.leader()
    Client(node).create("ordered")
    Administrator(node).create("fast", write="ordered")
    right, wrong = (("authorization", passwords.basic("fast", text)) for text in ("secret of fast", "guess"))
    with rawgrpc.Connection(node.address, cluster.root) as connection:
        def produce(value, header):
            return connection.start("/log.v1.Log/Produce", request("ordered", value).SerializeToString(), True, header)
        refused, values = produce(b"refused", wrong), [b"%d" % number for number in range(50)]
        for stream in [produce(value, right) for value in values]:
            connection.reply(stream)
        true(connection.replies[refused].ended, "a wrong password holds up the connection's next one")
    equal(Client(node).read("ordered"), values, "the certificate beside a wrong password does not count")


@check
def an_unknown_user_looks_like_a_wrong_password_and_nobody_is_locked_out(cluster):
    node = follower(cluster)
    Administrator(node).create("known")
    answers = [User(node, name, "secret of known\0").http() for name in ("known", "unknown")]
    equal({(answer.status, answer.reason()) for answer in answers}, {(401, "PASSWORD_INVALID")})
    equal(answers[0].json()["detail"], answers[1].json()["detail"])
    equal(User(node, "known").whoami(), "user:known")
    checks.within(HANG, lambda: re.search("password was wrong.*known", node.log()), "the log")


@check
def a_rotation_keeps_the_old_password_for_the_stated_time(cluster):
    node = follower(cluster)
    admin = Administrator(node)
    Client(node).produce("default", b"x")
    admin.create("turn", "first", read="default")
    admin.create("turn", "first")
    equal(reason(lambda: admin.create("turn", "other")), "USER_EXISTS")
    first = following(User(node, "turn", "first"), "default")
    for _ in range(2):
        admin.rotate("turn", "second", keep=3600)
    equal({User(node, "turn", text).whoami() for text in ("first", "second")}, {"user:turn"})
    second = following(User(node, "turn", "second"), "default")
    admin.rotate("turn", "second")
    equal(reason(lambda: list(first)), "PASSWORD_INVALID")
    Client(node).produce("default", b"y")
    true(any(record.value == b"y" for answer in second for record in answer.records), "the current password goes on")
    admin.rotate("turn", "third", keep=1)
    equal(reason(lambda: list(second)), "PASSWORD_INVALID")
    equal(reason(lambda: admin.rotate("nobody", "x")), "USER_NOT_FOUND")


@check
def only_the_action_access_changes_anything_and_the_file_keeps_it(cluster):
    node = follower(cluster)
    clusters.issue(cluster.workspace, "operator")
    admin, operator = Administrator(node), Administrator(node, "operator")
    equal(reason(lambda: operator.create("mine")), "ACL_DENIED")
    equal(reason(Administrator(node, "nobody").rules), "ACL_DENIED")
    equal(reason(lambda: admin.grant(rule("root", "admin", denies=True))), "INVALID_ARGUMENT")
    denial = rule("roo*", "admin", denies=True)
    admin.grant(denial)
    equal(list(operator.rules(subject="roo*").rules), [denial])
    equal(reason(lambda: Client(node).produce("default", b"x")), "ACL_DENIED")
    equal(admin.revoke(denial).revoked, 1)


@check
def a_certificate_with_the_name_of_a_user_gets_none_of_its_rights(cluster):
    node = follower(cluster)
    clusters.issue(cluster.workspace, "user:twin")
    for log in ("from-file", "stored"):
        Client(node).create(log)
    certified = Client(node, "user:twin")
    equal(reason(lambda: certified.describe("from-file")), "ACL_DENIED")
    true("names user:twin" in Administrator(node).create("twin", write="stored").warnings[0], "the warning")
    User(node, "twin").produce("stored", b"x")
    User(node, "twin").describe("from-file")
    equal(reason(lambda: certified.produce("stored", b"x")), "ACL_DENIED")


@check
def a_denial_applies_to_each_subject_that_it_means_in_the_folder_of_an_earlier_release(cluster):
    releasedfolders.unpack("level-10", cluster.workspace.path / "released")
    server, _ = releasedfolders.start(cluster.workspace, "released/data", 10)
    admin, denials = Administrator(server), [rule(name, "read", "default", True) for name in ("bob", "User:bob", "b*")]
    admin.create("bob", read="*")
    equal(admin.grant(*denials).granted, 3)
    equal(reason(lambda: User(server, "bob").read("default")), "ACL_DENIED")
    server.kill()


@check
def bad_rules_are_refused_whole(cluster):
    admin, good = Administrator(cluster.leader()), rule("bulk", "read", "a")
    for bad in (rule("*", "read"), rule("user:a b", "read"), rule("a", "raed"), rule("a", "peer"), rule("a", "read", "a*b"),
                rule("a", "admin", "orders"), rule("a", "read", ""), rule("a\n", "read"), rule("a", "group", "log:*")):
        equal(reason(lambda bad=bad: admin.grant(good, bad)), "INVALID_ARGUMENT", str(bad))
    equal(reason(lambda: admin.grant(*(rule("bulk", "read", f"l{number}") for number in range(2_001)))), "ACCESS_LIMIT")
    equal(len(admin.rules(subject="bulk").rules), 0)
    admin.grant(*(rule("bulk", "group", f"app:{number}") for number in range(600)), rule("bulk2", "read"))
    page = admin.rules()
    equal((len(page.rules), page.more, page.rules[1].object), (600, True, "app%3A1"))
    equal(admin.rules(after="bulk").rules[0].subject, "bulk2")


@check
def a_server_that_has_missed_a_change_is_named_and_asks_to_try_again(cluster):
    leader, away = cluster.leader(), follower(cluster)
    admin = Administrator(leader)
    admin.create("gone")
    admin.grant(rule("root", "read", "some"))
    clusters.issue(cluster.workspace, "reader")
    away.kill()
    equal(list(admin.delete("gone").unconfirmed), [away.id])
    admin.create("late")
    admin.grant(rule("reader", "read", denies=True))
    others = cluster.up()
    for node in others:
        node.kill()
    away.start()
    equal([reason(User(away, "gone").whoami), User(away, "late").http().reason()], ["NOT_READY"] * 2)
    equal(len(clusters.servers_of(away).servers), 3, "servers that the administrator sees")
    equal(reason(lambda: Client(away, "reader").read("default", consistency=0)), "NOT_READY", "a denial may be missing")
    cluster.start(others).await_followers()
    with testclock.idle_time():
        equal([reason(User(away, name).whoami) for name in ("gone", "late")], ["PASSWORD_INVALID", None])


@check
def no_password_is_in_a_file(cluster):
    files = [path for node in cluster.nodes for path in [node.log_path, *node.data.rglob("*")] if path.is_file()]
    def has(text):
        return [path for path in files if path.name != "reserve" and path.exists() and text in path.read_bytes()]
    true(has(b"user:late"), "these files have the users")
    equal(has(b"secret of"), [])


if __name__ == "__main__":
    checks.give_up_after(450)
    with passwords.running(3, RULES) as running:
        sys.exit(check.run(running, only=sys.argv[1:]))
