"""The command line and the Python library log in with passwords, manage users and rules, and explain denials."""

import base64
import concurrent.futures
import itertools
import json
import os
import queue
import re
import shlex
import signal
import subprocess
import sys
from unittest import mock

import distlog
import grpc
from harness import checks, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients import stubs, web
from harness.clients.pythonlibrary import warnings
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.clients.transactions import connect, has
from harness.kafka import kafkas

check = checks.Checks()
RULES = "g, member, team\ng, member, star-*\np, team, y, describe\np, star-*, y, describe\np, user:held, secret, produce, deny"
RULES += "\ng, temp-bob, temps\np, temps, pay-secret, consume, deny\np, temps, canteen, produce"


def start(line, **variables):
    return subprocess.Popen([servers.program("distlog-client"), *shlex.split(line)], text=True,
                            env=os.environ | {f"DISTLOG_{name}": value for name, value in variables.items()},
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def run(line, code=0, says="", text="", **variables):
    """Runs a command, by default in root's context. Returns its output, or its errors if it has none."""
    process = start(line, **variables)
    output, errors = process.communicate(text, timeout=HANG)
    equal(process.returncode, code, f"exit code of {line}: {output}{errors}")
    has(errors, says)
    true("s3cret" not in output + errors, f"{line} has printed a password")
    return output or errors


def create(cluster, name, rules=""):
    """Returns the file with the new user's password, and the flags to log in."""
    file = cluster.workspace.path / f"{name}.password"
    file.write_text(run(f"user create {name} {rules}"))
    has(file.read_text(), r"\A[A-Za-z0-9]{24}\n\Z")
    return file, f"--user {name} --password-file {file}"


def who(**options):
    with distlog.Client(**options) as client:
        return client.who_am_i().subject


def raised(call):
    try:
        call()
    except (distlog.DistlogError, ValueError) as error:
        true("s3cret" not in repr(error), "an error has a password")
        return str(error)
    raise AssertionError("no error")


@check
def read_write_and_group_are_all_that_a_service_needs(cluster):
    file, me = create(cluster, "shop", "--read orders --write orders --write failed --group shop")
    run(f"{me} log create orders --compact on")
    run(f"{me} log create failed")
    run(f"{me} produce --log orders --key-sep : a:good b:bad")
    equal(run(f"{me} consume orders --cursor c"), "good\nbad\n")
    equal(run(f"{me} get orders a").strip(), "good")
    run(f"{me} group create shop orders --dead-letter-log failed --max-attempts 1")
    run(f"{me} consume orders --group shop --exec 'grep -q good'", 1, "1 record went to the dead-letter log")
    has(run(f"{me} doctor --log orders"), "allowed: produce, consume, describe")
    has(run(f"{me} doctor"), "--log checks another")
    headers = {"authorization": "Basic " + base64.b64encode(b"shop:" + file.read_bytes().strip()).decode()}
    for method, path, body in [
            ("POST", "records/orders", '{"key":"c","value":"v"}'), ("GET", "keys/orders?key=a", None), ("GET", "logs", None),
            ("GET", "stream/orders", None), ("HEAD", "stream/failed", None), ("POST", "stream/failed", "x"),
            ("PUT", "cursors/orders/web", '{"nextOffset":1}'), ("GET", "consumers", None), ("GET", "group?name=shop", None)]:
        headers["content-type"] = "application/octet-stream" if "stream" in path else "application/json"
        answer = web.ask(cluster.leader().http_port, method, f"/v1/{path}", body, headers, cluster.tls(None))
        true(answer.status < 300, f"{method} {path}: {answer.status} {answer.body}")
    run(f"{me} consume failed", 77)


@check
def rules_are_listed_and_revoked_as_they_were_granted(_):
    has(run("acl grant user:later --read 'a*' --transaction app:1 --action cluster.read", says="no user later"), "3 rules added")
    run("acl grant user:later --deny --action consume --on ab")
    found = json.loads(run("acl list user:later -o json"))["rules"]
    equal({(rule["action"], rule["object"], rule["denies"]) for rule in found},
          {("read", "a*", False), ("transaction", "app%3A1", False), ("cluster.read", "*", False), ("consume", "ab", True)})
    has(run("acl revoke user:later --transaction app:1 --read b", says="no stored rule .read on b"), "1 rule removed")
    for line in "revoke '' --all", "revoke x", "grant x --on a", "grant x --action consume", "grant x --read a,b":
        run(f"acl {line}", 64)
    has(run("acl revoke user:later --all"), "3 rules removed")


@check
def a_rule_that_cannot_match_what_it_seems_to_is_refused(cluster):
    create(cluster, "real")
    with connect(cluster) as client:
        before = client.rules()
        for subject, action, denies, remedy in [
                ("temp-*", "read", False, "matches only itself"), ("token:*", "read", False, "matches only itself"),
                ("token:", "read", True, "names nobody"), ("token: a", "read", False, "invisible"),
                ("a\u00a0", "read", False, "invisible"), ("\u201ca\u201d", "read", False, "has quotes"),
                ("a,b", "read", False, "not a list"), ("real", "read", False, "write user:real or.*certificate:real"),
                ("User:real", "read", False, "write user:real"), ("Token:a", "read", False, "write token:a"),
                ("group:team", "read", False, "write team"), ("Team", "read", False, "write team"),
                ("a", "backup", False, r"backup on \*"), ("root", "access", True, r"remove .*p, root, \*, access")]:
            rule = distlog.Rule(subject, action, "*" if action == "access" else "x", denies)
            has(raised(lambda rule=rule: client.grant(distlog.Rule("good", "read", "x"), rule)), remedy)
        equal(client.rules(), before)
        for subject in "team", "star-*", "user:real", "token:a", "CN=a,O=b", "spiffe://a/b", "member":
            rule = distlog.Rule(subject, "write", "exact")
            equal((client.grant(rule).warnings, client.rules(subject)), ([], [rule]))
        equal(client.revoke(*(rule for rule in client.rules() if rule.object == "exact")).revoked, 7)
    run("acl grant certificate:real --read x")
    run("acl check certificate:real consume x")
    run("acl check user:real consume x", 10)
    run("acl revoke real --all", 1, "write certificate:real or user:real")
    has(run("acl revoke certificate:real --all"), "1 rule removed")


@check
def a_denial_stops_whom_it_means(cluster):
    _, me = create(cluster, "temp-bob", "--read 'pay*'")
    run("log create payroll")
    for subject in "User:temp-bob", "temp-*", "user:temp-*", "temp-bob", "Temp-Bob", "temps", "group:temps":
        run(f"acl grant '{subject}' --deny --read payroll")
        run(re.search(r"`distlog-client (acl revoke .*)`", run(f"{me} consume payroll", 77))[1])
    run("acl grant certificate:temp-bob --deny --read payroll")
    run(f"{me} consume payroll")
    run("acl check temp-bob consume payroll", 64, "write user:temp-bob or certificate:temp-bob")
    has(run("acl check user:temp-bob consume pay-secret", 10), "p, temps, pay-secret, consume, deny")
    run("acl check user:temp-bob produce canteen", 10)
    has(run("acl revoke certificate:temp-bob --deny --read payroll"), "1 rule removed")


@check
def a_revocation_removes_what_matches_and_fails_if_the_right_remains(cluster):
    _, me = create(cluster, "carol", "--read ledger --action consume --on ledger")
    run("log create ledger")
    has(run("acl revoke carol --read ledger"), "user:carol: 2 rules removed")
    run(f"{me} consume ledger", 77)
    run("acl revoke carol --read ledger", says="no stored rules")
    run("acl grant user:carol --read ledger --read 'led*' --read '*' --admin")
    run("acl revoke user:carol --admin")
    run("acl revoke user:carol --read ledger", 12, "1 rule removed, but user:carol is still allowed consume by stored")
    run("acl revoke user:carol --read '*'")
    for rule in "--read 'l*'", "--action consume --on 'led*'":
        run(f"acl revoke user:carol {rule}", 12, r"0 rules removed.*p, user:carol, led\*, read")
    run("acl grant user:carol --deny --read '*'")
    run("acl revoke user:carol --deny --read ledger", 12, "still denied")
    run("acl revoke 'car*' --read ledger", 1, "one client at a time")
    has(run("acl revoke carol --all"), "2 rules removed")
    for rule in "--action describe --on y", "--all":
        run(f"acl revoke member {rule}", 12, "csv:.*p, team, y, describe")
    with connect(cluster) as client:
        has(raised(lambda: client.revoke(distlog.Rule("member", "describe", "y"))), "RIGHT_REMAINS")


@check
def no_command_reports_a_change_that_has_not_happened(_):
    create = "user create same --read a --new-password-file -"
    run(create, says="is created with 1 rule", text="s3cret")
    run(create, says="exists already with this password; 0 rules added", text="s3cret")
    run("user rotate same --new-password-file -", says="has this password already", text="s3cret")
    run("user rotate same --new-password-file -", says="has a new password, and the old one has ended", text="other")
    has(run("acl list same"), "user:same +allow +read +a")
    has(run("user delete same"), "is deleted")
    run("acl grant user:same --read a")
    has(run("user delete same"), "there is no user same; 1 rule for its name removed")
    run("acl grant same --action cluster.read --action consume --on a", 64, "in a command without --on")


@check
def a_denial_by_a_rule_says_how_to_remove_that(cluster):
    file, me = create(cluster, "held", "--admin")
    run("log create held")
    in_file = "until this line is removed: .*csv:.*p, user:held, secret, produce, deny"
    for denial, line in [("--read 'he*'", "consume held"), ("--write '*'", "produce --log held x"), ("--admin", "cluster status"),
                         ("--group '*'", "group list"), ("--action backup --on held", f"backup {file}.backup")]:
        run(f"acl grant user:held --deny {denial}")
        run(re.search(r"`distlog-client (acl revoke .*)`", run(f"{me} {line}", 77))[1])
        run(f"{me} {line}")
    run("acl grant user:held --deny --write held")
    with distlog.Client(user="held", password_file=str(file)) as client:
        run(re.search(r"`distlog-client (acl revoke .*)`", raised(lambda: client.produce("x", log="held")))[1])
        client.produce("x", log="held")
        has(raised(lambda: client.produce("x", log="secret")), in_file)
    run(f"{me} produce --log secret x", 77, in_file)


@check
def python_manages_users_and_rules(cluster):
    rules = [distlog.Rule(f"user:{name}", "read", f"log-{number}") for name in ("py", "pz") for number in range(501)]  # two pages
    with connect(cluster) as client, warnings() as lines:
        equal(client.create_user("py", "s3cret", *rules[:501]), distlog.AccessUpdate([], [], 501, 0))
        has(raised(lambda: client.create_user("py", distlog.random_password())), "USER_EXISTS")
        equal(client.grant(*rules[501:]).warnings, lines)
        true(set(rules) <= set(client.rules()), "all rules are listed")
        equal(run("acl list").count(" log-"), 1002)
        equal(client.revoke(*client.rules("user:pz")).revoked, 501)
        client.rotate_password("py", "other", keep_old=3600)
        equal([(user.rules, user.old_password_end_unix_nano > 0) for user in client.users() if user.name == "py"], [(501, True)])
        equal(who(user="py", password="s3cret"), "user:py")
        client.delete_user("py")
    run("user delete py", 1, "does not exist")


@check
def the_nearest_credentials_decide_and_are_never_shown(cluster):
    password, file = "s3cret: \u00e9", cluster.workspace.path / "saved"
    run("user create ada --new-password-file -", text=password + "\r\n")
    run("user create ada", 1, "user rotate")
    for encoding in "utf-8-sig", "utf-16":
        file.write_bytes(f"{password} \r\n".encode(encoding))
        has(run(f"acl whoami --user ada --password-file {file}", TOKEN_FILE="/missing"), "user:ada")
        equal(who(user="ada", password_file=str(file)), "user:ada")
    root = cluster.root
    with mock.patch.dict(os.environ, DISTLOG_USER="ada", DISTLOG_PASSWORD=password):
        has(run("acl whoami"), "user:ada")
        has(run("acl whoami --context root"), "subject +root")
        equal((who(), who(cert=root.certificate, key=root.key)), ("user:ada", "root"))
    with mock.patch.dict(os.environ, XDG_CONFIG_HOME=str(cluster.workspace.path / "ada")):
        run(f"context save ada --servers {cluster.addresses()} --ca {root.ca} --user ada --password-file {file}")
        has(run("acl whoami"), "user:ada")
        equal(who(), "user:ada")
        for name, value in ("user", "bob"), ("ca", root.certificate):
            run(f"acl whoami --{name} {value}", 78, "no password")
            has(raised(lambda given={name: value}: who(**given)), "no password")
        (cluster.workspace.path / "ada/distlog/contexts/ada").write_text("PASSWORD=s3cret\n")
        run("acl whoami", 78, "holds no password")
    run("acl whoami --password=s3cret", 64, "--password-file")
    run("acl whoami --user ada:s3cret", 78, PASSWORD="x")
    file.write_text("s3cret, but wrong")
    run(f"produce x --user ada --password-file {file} --timeout 1h", 77, "check --user ada")
    has(raised(lambda: who(user="ada", password_file=str(file), timeout=3600)), "PASSWORD_INVALID")


@check
def running_clients_outlast_a_rotation(cluster):
    file, me = create(cluster, "turn", "--read turns --write turns --group 'turn-*'")
    run("log create turns")
    producer = start(f"{me} produce --log turns")
    readers = [start(f"{me} consume turns --follow {flags}") for flags in ("--cursor c", "--group turn-a")]
    try:
        with (concurrent.futures.ThreadPoolExecutor() as pool,
              distlog.Client(user="turn", password_file=str(file), log="turns", timeout=HANG) as client,
              client.group("turn-b", "turns", session=600) as member, client.producer() as sender):
            sources = [client.consume(cursor="p"), iter(member)]
            for step in range(3):
                new = run("user rotate turn") if step == 1 else ""
                print(f"a{step}", file=producer.stdin, flush=True)
                sender.send(f"b{step}")
                reads = [pool.submit(lambda s=source: [one.value.decode() for one in itertools.islice(s, 2)])
                         for source in sources]
                if new:
                    file.write_text("")
                    for process in producer, *readers:
                        true(any("for a new one in" in line for line in process.stderr), "the client waits")
                    file.write_text(new)
                found = [read.result(HANG) for read in reads] + [[one.stdout.readline().strip() for _ in "ab"] for one in readers]
                equal([sorted(values) for values in found], [[f"a{step}", f"b{step}"]] * 4)
        producer.communicate(timeout=HANG)
        equal((producer.returncode, len(run("consume turns").split())), (0, 6))
    finally:
        for process in producer, *readers:
            process.kill()


@check
@testclock.idle_time()
def the_workers_of_a_deleted_user_end(cluster):
    file, me = create(cluster, "gone", "--read default --group 'gone-*'")
    run("produce x")
    password = file.read_text()
    workers = [start(f"{me} consume --follow --group gone-a --timeout 4s"),
               start("consume --follow --group gone-b --timeout 1h", USER="gone", PASSWORD=password)]
    try:
        with distlog.Client(user="gone", password=password, timeout=3600) as client:
            records = iter(client.group("gone-c", "default"))
            equal([next(records).value, *(worker.stdout.readline() for worker in workers)], [b"x", "x\n", "x\n"])
            run("user delete gone")
            has(raised(lambda: next(records)), "PASSWORD_INVALID")
        equal([worker.wait(HANG) for worker in workers], [77, 77])
    finally:
        for worker in workers:
            worker.kill()


@check
def a_denial_names_its_object_and_the_rule_that_helps(cluster):
    file, me = create(cluster, "new")
    run("log create named")
    with distlog.Client(user="new", password_file=str(file)) as client:
        has(raised(lambda: client.produce("x", log="named")), "acl grant user:new --action produce --on named`")
    run(f"{me} group show one", 77, "--action group --on one`")
    run(f"{me} log list", 77, "may not describe any log")
    for line, rule in [("log show named", "describe --on named"), ("produce --log named x", "produce --on named"),
                       ("consume named", "consume --on named"), ("acl revoke x --all", "access --on '*'")]:
        advice = re.search(r"`distlog-client (.*)`", run(f"{me} {line}", 77))[1]
        equal(advice, f"acl grant user:new --action {rule}")
        run(advice)
        run(f"{me} {line}")

    def logged():
        return "".join(node.log() for node in cluster.nodes)
    within(HANG, lambda: "user:new not permitted to describe to named" in logged(), "the denial is logged")
    equal(re.findall(r"user:new not permitted.*default", logged()), [])


@check
@testclock.idle_time()
def a_discarded_request_still_gives_its_name(cluster):
    large, silent = pb.ProduceRequest(record={"value": bytes(300_000)}, log="late"), queue.Queue()
    with stubs.channel(cluster.leader().address, cluster.credentials("nobody")) as channel:
        log, raw = rpc.LogStub(channel), channel.unary_unary("/log.v1.Log/Produce")
        for name, call in [
                ("late", lambda: log.Produce(large)), ("late", lambda: list(log.ProduceStream(iter([large])))),
                ("late", lambda: log.ProduceAll(pb.ProduceAllRequest(requests=[large]))),
                ("z" * 200, lambda: log.Consume(pb.ConsumeRequest(log="z" * 200), compression=grpc.Compression.Gzip)),
                ("a-*", lambda: list(log.ConsumeStream(pb.ConsumeRequest(logs=["a-*"])))),
                ("*", lambda: raw(b"\x42\x7fcut")), ("*", lambda: raw(b"\xff" * 20)),
                ("*", lambda: list(log.ProduceStream(iter(silent.get, None))))]:
            stubs.expect(call, grpc.StatusCode.PERMISSION_DENIED, "ACL_DENIED", {"object": name})
        silent.put(None)


@check
@testclock.idle_time()
def a_password_is_printed_whenever_it_may_be_stored(cluster):
    leader = cluster.leader()
    late, silent = (node for node in cluster.nodes if node is not leader)
    try:
        late.freeze()
        silent.freeze()
        unsure = run("user create unsure --timeout 1s", 75, "may be stored", SERVERS=leader.address)
        late.signal(signal.SIGCONT)
        run("user create unsure --new-password-file -", 10, text=unsure, SERVERS=leader.address)
        partly = run("user create partly", 10, f"is stored.*{silent.id}", SERVERS=leader.address)
    finally:
        for node in late, silent:
            node.signal(signal.SIGCONT)
    equal([who(user="unsure", password=unsure), who(user="partly", password=partly)], ["user:unsure", "user:partly"])


@check
def a_user_waits_at_a_server_that_has_restarted_without_a_majority(cluster):
    """The last check: it ends the cluster."""
    file, login = create(cluster, "patient", "--read default")
    for node in cluster.nodes:
        node.kill()
    alone = cluster.nodes[0].start()
    with testclock.idle_time():
        began = testclock.now()
        error = run(f"consume {login} --timeout 5s", 75, "waits for a leader.*a majority", SERVERS=alone.address)
        true(testclock.now() - began > 4 and "hangs" not in error, error)
        error = raised(lambda: who(user="patient", password=file.read_text().strip(), servers=alone.address, timeout=4))
        has(error, "waits for a leader")


if __name__ == "__main__":
    checks.give_up_after(240)
    with servers.Workspace() as workspace:
        made = kafkas.cluster(workspace, rules=RULES)
        os.environ["XDG_CONFIG_HOME"] = str(workspace.path)
        run(f"context save root --servers {made.addresses()} --ca {made.root.ca} --cert {made.root.certificate} "
            f"--key {made.root.key} --timeout {servers.CLIENT_TIMEOUT}")
        sys.exit(check.run(made, only=sys.argv[1:]))
