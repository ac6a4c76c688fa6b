"""Who may call the methods of log.proto over HTTP.

    method_access.py [CHECK ...]
"""

import concurrent.futures
import http.client
import json
import pathlib
import shutil
import signal
import sys
import time

from harness import checks, servers, testclock
from harness.checks import equal, true
from harness.clients import web
from harness.clients.connectcalls import Caller
from harness.kafka import kafkas
from harness.security import passwords

check = checks.Checks()
OFF = 403, "permission_denied", "METHODS_OFF"
DENIED = 403, "permission_denied", "ACL_DENIED"
WAIT = {"waitMs": 3_600_000}


def started(workspace, *flags, rules=""):
    policy = workspace.path / "rules.csv"
    policy.write_text(servers.POLICY.read_text() + rules)
    server = workspace.server("--listen-http", "127.0.0.1:0", "--acl-policy", str(policy), *flags)
    server.start()
    return server


def restart(server, *flags):
    equal(server.terminate(), 0)
    server.flags += flags
    server.start()
    user = alice(server, tls="--http-tls" not in server.flags)
    checks.within(10, lambda: user.ask("Access/WhoAmI").status != 503, "the server knows its users")


def alice(server, password="secret of alice", **options):
    return Caller(server, None, authorization=passwords.basic("alice", password), **options)


def await_readers(server, count):
    line, root = f'distlog_rpc_server_in_flight{{service="log.v1.Log",method="Consume"}} {count}\n'.encode(), Caller(server)
    checks.within(10, lambda: line in web.ask(root.port, path="/metrics", tls=root.tls).body, f"{count} calls wait")


@check
def a_header_that_guards_a_write_is_not_ignored(workspace):
    root = Caller(started(workspace))
    for name, status, words in ("distlog-cluster", 503, b"CLUSTER_MISMATCH"), ("producer-id", 400, b"/v1/records"):
        headers = {"content-type": "application/json", name: "other"}
        answer = web.ask(root.port, "POST", "/log.v1.Log/Produce", '{"record": {}}', headers, root.tls)
        equal((answer.status, words in answer.body), (status, True), name)


@check
def a_port_without_tls_has_no_methods_until_they_are_turned_on(workspace):
    server = started(workspace, "--http-tls", "off", "--tls-client-auth", "optional", rules="p, anonymous, *, create\n")
    passwords.Administrator(server).create("alice", create="*")
    for caller in Caller(server, tls=False), alice(server, tls=False):
        equal(caller.failure("Logs/CreateLog", {"name": "a"}), OFF)
        equal(caller.failure("Log/GetServers"), OFF)
    restart(server, "--http-methods", "on")
    anonymous = Caller(server, tls=False)
    equal(anonymous.call("Logs/CreateLog", {"name": "a"})["name"], "a")
    equal(anonymous.failure("Logs/DeleteLog", {"name": "a"}), DENIED)
    equal(anonymous.failure("Users/DeleteUser", {"name": "alice"}), DENIED)
    equal(Caller(server, tls=False, host="rebound.example").failure("Access/WhoAmI")[2], "CROSS_SITE")


@check
def a_password_is_enough_only_if_it_is_for_grpc(workspace):
    server = started(workspace, "--http-client-auth", "optional")
    Caller(server).call("Users/CreateUser", {"name": "alice", "password": "secret of alice"})
    equal(alice(server).failure("Access/WhoAmI"), OFF)
    restart(server, "--rpc-client-auth", "optional")
    equal(alice(server).call("Access/WhoAmI"), {"subject": "user:alice"})
    equal(alice(server, "wrong").failure("Access/WhoAmI")[:2], (401, "unauthenticated"))
    equal(Caller(server, None).failure("Access/WhoAmI"), (401, "unauthenticated", "NO_CREDENTIALS"))
    restart(server, "--http-methods", "off")
    equal(Caller(server).failure("Access/WhoAmI"), OFF)


@check
def neither_other_sites_nor_servers_get_a_way_in(workspace):
    listed = "https://app.example"
    server = started(workspace, "--http-origins", listed)
    for headers in ({"origin": listed}, {"origin": listed, "sec_fetch_site": "same-site"}, {"origin": "null"},
                    {"sec_fetch_site": "cross-site"}):
        page = Caller(server, **headers)
        equal(page.failure("Logs/CreateLog", {"name": "a"}), (403, "permission_denied", "CROSS_SITE"))
        equal(page.ask("Logs/CreateLog", None, "OPTIONS").headers["access-control-allow-origin"], None)
    for form in "text/plain", "application/x-www-form-urlencoded", "multipart/form-data", "text/plain; application/json":
        equal(Caller(server, content_type=form).failure("Logs/CreateLog", {"name": "a"})[0], 415)
    # The port's own page, directly and behind a proxy.
    for origin in f"https://localhost:{web.port(server)}", listed:
        logs = Caller(server, origin=origin, sec_fetch_site="same-origin").call("Logs/ListLogs")["logs"]
        equal([log["name"] for log in logs], ["default"])
    peer = Caller(server, "node1")
    equal(web.ask(peer.port, "POST", "/raft.v1.Raft/Report", None, peer.headers, peer.tls).reason(), "NO_PAGE")
    equal(peer.failure("Logs/ListLogs"), DENIED)


@check
def rules_hold_for_each_log_and_a_denial_is_logged_once(workspace):
    server = started(workspace, rules="p, nobody, mine-*, create\np, nobody, mine-*, describe\n")
    nobody = Caller(server, "nobody")
    nobody.call("Logs/CreateLog", {"name": "mine-a"})
    equal([log["name"] for log in nobody.call("Logs/ListLogs")["logs"]], ["mine-a"])
    first = nobody.ask("Logs/CreateLog", {"name": "theirs"})
    equal(first.json()["details"][0]["debug"]["metadata"]["object"], "theirs")
    # The server does not wait for this body.
    last = Caller(server, "nobody", content_length="1000000").ask("Log/Produce", None)
    equal((first.status, last.status), (403, 403))
    checks.within(10, lambda: last.headers["x-request-id"] in server.log(), "the last denial is logged")
    [line] = [line for line in server.log().splitlines() if first.headers["x-request-id"] in line]
    true("nobody" in line and "/log.v1.Logs/CreateLog" in line, f"the line names caller and method: {line}")


@check
def a_waiting_call_ends_with_its_right_its_client_or_its_server(workspace):
    server = started(workspace, rules="p, nobody, *, consume\n")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(Caller(server, "nobody").failure, "Log/Consume", WAIT)
        await_readers(server, 1)
        pathlib.Path(shutil.copy(servers.POLICY, workspace.path / "new.csv")).replace(workspace.path / "rules.csv")
        server.signal(signal.SIGHUP)
        equal(waiting.result(), DENIED)

        root = Caller(server)
        connection = http.client.HTTPSConnection("localhost", root.port, context=root.tls)
        connection.request("POST", "/log.v1.Log/Consume", json.dumps(WAIT), root.headers)
        await_readers(server, 1)
        connection.close()
        await_readers(server, 0)
        true(b'method="Consume",code="CANCELLED"} 1' in web.ask(root.port, path="/metrics", tls=root.tls).body, "it is cancelled")

        waiting = pool.submit(root.failure, "Log/Consume", WAIT)
        await_readers(server, 1)
        equal(server.terminate(), 0)
        equal(waiting.result(), (503, "unavailable", "DRAINING"))


@check
@testclock.idle_time()
@testclock.with_date()
def a_waiting_call_ends_with_its_token(workspace):
    cluster = kafkas.Cluster(workspace, 1).start()
    server = cluster.leader()
    # The server accepts a token for 30 s after its end, as clocks differ.
    token = cluster.token(seconds=int(testclock.date() - time.time()) - 27)
    equal(Caller(server, None, authorization=f"Bearer {token}").failure("Log/Consume", WAIT)[2], "TOKEN_EXPIRED")
    root = Caller(server)
    true(b'"Consume",code="UNAUTHENTICATED"} 1' in web.ask(root.port, path="/metrics", tls=root.tls).body, "the call had begun")


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
