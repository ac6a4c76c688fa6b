"""Commands for everyday use, and what they print.

    everyday_use.py [name of a check...]
"""

import base64
import json
import os
import pty
import select
import subprocess
import sys
import time

import jwt

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within

check = checks.Checks()


class CLI:
    """A server, and environment variables for its clients."""

    def __init__(self, workspace):
        self.workspace = workspace
        self.server = workspace.server().start()
        root = workspace.certificate("root")
        self.environment = os.environ | {
            "DISTLOG_SERVERS": f"localhost:{self.server.port}", "DISTLOG_CA": root.ca,
            "DISTLOG_CERT": root.certificate, "DISTLOG_KEY": root.key}

    def run(self, *words, code=0, text=None, program="distlog-client", **environment):
        if code == 0 and program == "distlog-client":
            environment.setdefault("DISTLOG_TIMEOUT", servers.CLIENT_TIMEOUT)
        done = subprocess.run(
            [servers.program(program), *map(str, words)], input=text, capture_output=True, timeout=60,
            cwd=self.workspace.path, env=self.environment | environment)
        equal(done.returncode, code, f"exit code of {' '.join(map(str, words))} ({done.stderr.decode()[-300:]})")
        return done

    def out(self, *words, **options):
        return self.run(*words, **options).stdout.decode()

    def json(self, *words, **options):
        return json.loads(self.out(*words, "-o", "json", **options))

    def run_in_terminal(self, answer, *words):
        """Runs a client in a terminal, and types `answer` when it asks. Returns the exit code and the terminal's content."""
        child, terminal = pty.fork()
        if child == 0:
            program = servers.program("distlog-client")
            os.execve(program, [program, *words], self.environment | {"DISTLOG_TIMEOUT": servers.CLIENT_TIMEOUT})
        shown, end = b"", time.monotonic() + checks.HANG
        try:
            while time.monotonic() < end:
                if select.select([terminal], [], [], 0.1)[0]:
                    shown += os.read(terminal, 4096)
                if answer and b"[y/N]" in shown:
                    os.write(terminal, answer)
                    answer = None
        except OSError:  # the client has closed its side of the terminal
            pass
        os.close(terminal)
        return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), shown.decode()


@check
def tail_prints_the_last_records(cli):
    cli.run("produce", text=b"".join(b"%d\n" % number for number in range(20)))
    for count in (1, 3, 12):
        equal(cli.out("tail", "-n", count).split(), [str(number) for number in range(20 - count, 20)], f"tail -n {count}")
        equal(cli.out("tail", f"-{count}").split(), [str(number) for number in range(20 - count, 20)], f"tail -{count}")
    equal(len(cli.out("tail", "-n", 500).split()), 20, "all records")
    equal(cli.out("tail", "--from", 5, "-n", 2).split(), ["5", "6"], "with --from, -n is the number of records from there")
    follower = subprocess.Popen(
        [servers.program("distlog-client"), "tail", "-f", "-n", "2", "--timeout", servers.CLIENT_TIMEOUT], env=cli.environment, stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL)
    try:
        equal([follower.stdout.readline() for _ in range(2)], [b"18\n", b"19\n"], "the last two")
        cli.run("produce", "20")
        equal(follower.stdout.readline(), b"20\n", "the next record")
    finally:
        follower.kill()
        follower.communicate()


@check
def reading_from_latest_next_or_end_returns_only_new_records(cli):
    equal(cli.out("cat", "--from", "tail:1"), "20\n")
    for word in ("latest", "next", "end"):
        equal(cli.out("consume", "--from", word, "--to", "end"), "", word)
        reader = subprocess.Popen(
            [servers.program("distlog-client"), "consume", "--from", word, "-n", "1", "--timeout", "60s"],
            env=cli.environment, stdout=subprocess.PIPE)
        try:
            # Writes records until the reader has determined its start.
            while not select.select([reader.stdout], [], [], 0.05)[0]:
                cli.run("produce", "new")
            equal(reader.communicate(timeout=20)[0], b"new\n", word)
        finally:
            reader.kill()


@check
def numbers_in_json_results_are_not_text(cli):
    first = cli.json("log", "show")["endOffset"]
    told = cli.json("produce", "--log", "default", "a", "b", "c")
    equal((told["offset"], told["lastOffset"], told["records"]), (first, first + 2, 3))
    equal(cli.json("produce", text=b"")["records"], 0, "nothing was written")
    equal(cli.json("produce", "d", DISTLOG_OUTPUT="json")["offset"], first + 3)
    acknowledged = cli.json("produce", "e", "--ack-output", "json")
    record = cli.json("tail", "-n", 1)
    equal((acknowledged["offset"], record["offset"]), (first + 4, first + 4))

    def check_numbers(value, path):
        """Numbers and times must not be hidden in text, or have units of their own."""
        if isinstance(value, dict):
            for name, member in value.items():
                true("Nano" not in name, f"{path}.{name}")
                check_numbers(member, f"{path}.{name}")
        elif isinstance(value, list):
            for member in value:
                check_numbers(member, path + "[]")
        elif isinstance(value, str):
            true(not value.lstrip("-").isdigit(), f"{path} is the text {value!r}")
    for name, value in {
            "record": record, "acknowledgement": acknowledged, "status": cli.json("cluster", "status"),
            "servers": cli.json("servers"), "logs": cli.json("log", "list"), "log": cli.json("log", "show"),
            "offset": cli.json("log", "offset", "--at", "-1h"),
            "error": json.loads(cli.run("consume", "--from", "99999", "-o", "json", code=11).stderr)}.items():
        check_numbers(value, name)
    true(record["timestamp"].endswith("Z") and record["timestamp"][:2] == "20", f"{record}")
    # Printed records are valid input.
    cli.run("produce", "--frame", "json", text=json.dumps(record).encode())
    equal(cli.json("tail", "-n", 1)["timestamp"], record["timestamp"], "the time of a record written again")


@check
def truncate_needs_a_confirmation_to_remove_records(cli):
    end = cli.json("log", "show")["endOffset"]
    said = cli.json("log", "truncate", "default", "--before", 4, "--dry-run")
    equal((said["removedRecords"], said["startOffset"], said["endOffset"]), (4, 4, end))
    refused = cli.run("log", "truncate", "default", "--before", 4, code=64, text=b"y\n").stderr.decode()
    true("4 records, offsets 0-3" in refused and "--yes" in refused, refused)
    for answer in (b"\n", b"n\n", b"yesterday\n"):
        code, shown = cli.run_in_terminal(answer, "log", "truncate", "default", "--before", "4")
        true(code == 1 and "nothing was done" in shown, f"{answer}: {code} {shown}")
    equal(cli.json("log", "show")["startOffset"], 0, "the start after refusals")
    code, shown = cli.run_in_terminal(b"y\n", "log", "truncate", "default", "--before", "4")
    equal((code, cli.json("log", "show")["startOffset"]), (0, 4), shown)
    equal(cli.json("log", "truncate", "default", "--before", 6, "--yes")["startOffset"], 6)
    said = cli.run("log", "truncate", "default", "--before", 6).stdout.decode()  # removes nothing
    true("now holds" in said and f"offsets 6-{end - 1}" in said, said)
    end = cli.json("log", "show")["endOffset"]
    for words in ([], ["--yes"], ["--dry-run"]):
        said = cli.run("log", "truncate", "default", "--before", end + 1, *words, code=11).stderr.decode()
        true(f"end offset is {end}" in said, said)


@check
def a_stricter_retention_needs_a_confirmation_to_remove_records(cli):
    shown = cli.json("log", "show")
    start, end = shown["startOffset"], shown["endOffset"]
    within(10, lambda: cli.json("log", "offset", "--at", "-1s")["atEnd"], "all records are a second old")
    refused = cli.run("log", "set", "--retention-age", "1s", code=64, text=b"y\n").stderr.decode()
    true(f"{end - start} records, offsets {start}-{end - 1}" in refused and "--yes" in refused, refused)
    said = cli.json("log", "set", "--retention-age", "1s", "--dry-run")
    equal((said["removedRecords"], said["startOffset"]), (end - start, end))
    code, shown = cli.run_in_terminal(b"n\n", "log", "set", "--retention-age", "1s")
    true(code == 1 and "nothing was done" in shown, f"{code} {shown}")
    equal(cli.json("log", "show")["retentionMs"], -1, "the retention after refusals")
    # A change that removes nothing now needs no confirmation, and neither does a limit that is not
    # stricter than the current one.
    cli.run("log", "set", "--retention-age", "1h", "--retention-bytes", "1GiB")
    cli.run("log", "set", "--retention-age", "none", "--retention-bytes", "none")
    equal(cli.json("log", "show")["startOffset"], start, "the start")


@check
def offset_ranges_are_printed_as_first_and_last_offset(cli):
    shown = cli.json("log", "show")
    held = f"{shown['startOffset']}-{shown['endOffset'] - 1}"
    true(held in cli.out("cluster", "verify"), "cluster verify")
    true(f"offsets {held}" in cli.run("consume", "--from", 99999, code=11).stderr.decode(), "out of range")
    backup = cli.workspace.path / "named"
    true(f" records, offsets {held}, " in cli.out("backup", backup), "backup")
    true(f"verified {shown['endOffset'] - shown['startOffset']} records, offsets {held}, " in cli.out(
        "restore", backup, "--dry-run", program="distlogd"), "restore")
    true("maximum record size" in cli.out("log", "show"), "log show")
    roles = [cli.json(*words)["servers"][0]["role"] for words in (("servers",), ("cluster", "status"))]
    equal(roles, ["leader", "leader"])


@check
def errors_about_invalid_values_name_valid_ones(cli):
    for words, taken in (
            (("consume", "--from", "yesterday"), "earliest, latest"), (("consume", "--from", "-5"), "tail:N"),
            (("log", "set", "--retention-age", "5"), "7d"), (("log", "offset", "--at", "2026-12-17 19:00"), "RFC 3339"),
            (("servers", "--timeout", "5"), "10s"), (("tail", "--to", "x"), "--help"),
            (("produce", "--cert", "c.pem", "--key", "k.pem", "x"), "--tls-key")):
        said = cli.run(*words, code=64).stderr.decode()
        true(taken in said, f"{words}: {said}")
    cli.run("servers", code=78, DISTLOG_TIMEOUT="5")


@check
def help_begins_with_examples_and_has_topics(cli):
    for words in (["produce"], ["consume"], ["tail"], ["cluster", "remove"], ["log", "set"]):
        said = cli.out("help", *words)
        true(said.index("distlog-client " + words[0]) < said.index("USAGE"), f"an example: {said}")
        true("help connection" in said and "--server-name" not in said, f"one line for the connection: {said}")
        equal(cli.out(*words, "--help"), said, "--help")
    true("--server-name" in cli.out("help", "connection"), "help connection")
    true(" 78  " in cli.out("help", "exit-codes"), "help exit-codes")
    true("exit-codes" in cli.run("help", "exitcodes", code=64).stderr.decode(), "help exitcodes")
    true("--server-name" in cli.out("completion", "bash"), "completions have the flags of the connection")


@check
def a_consumer_beyond_the_log_end_reports_what_it_waits_for(cli):
    end = cli.json("log", "show")["endOffset"]
    reader = subprocess.Popen(
        [servers.program("distlog-client"), "consume", "--from", str(end + 1000), "--follow"], env=cli.environment,
        stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
    try:
        true(select.select([reader.stderr], [], [], 20)[0], "it says something")
        said = reader.stderr.readline().decode()
        true(f"offset {end + 1000}" in said and said.endswith(f"{end}\n"), said)
    finally:
        reader.kill()
        reader.communicate()


@check
def backup_and_restore_work_through_a_pipe(cli):
    backup = cli.run("backup", "-").stdout
    true(not (cli.workspace.path / "-").exists(), "no file is called -")
    shown = json.loads(cli.run("backup", "inspect", "-", "-o", "json", text=backup).stdout)
    equal(shown["endOffset"], cli.json("log", "show")["endOffset"])
    cli.run("restore", "-", "--data-dir", cli.workspace.path / "restored", text=backup, program="distlogd")
    equal(cli.run("backup", "inspect", "-", text=backup[:-9], code=74).stdout, b"", "a truncated backup")
    code, shown = cli.run_in_terminal(None, "backup", "-")
    true(code == 64 and "terminal" in shown, shown)


@check
def a_mistyped_command_gets_a_suggestion(cli):
    for words, meant in (
            (["prodcue", "x"], "distlog-client produce"), (["-o", "table", "tial"], "distlog-client tail"),
            (["cluster", "stauts"], "distlog-client cluster status"), (["status"], "distlog-client cluster status"), (["log", "trunkate"], "distlog-client log truncate"),
            (["--timeout", "3s", "cluster", "--servers", "a:1", "remvoe"], "distlog-client cluster remove")):
        said = cli.run(*words, code=64).stderr.decode()
        true(f"did you mean \"{meant}\"" in said and len(said.splitlines()) == 2, said)
    for words, program in ((["xyzzyx"], "distlog-client"), (["cat", "--no-such-flag"], "distlog-client"),
                           (["tail", "-n", "many"], "distlog-client"), (["serve", "--lisen", "x"], "distlogd"),
                           (["verfiy", "x"], "distlogd")):
        said = cli.run(*words, code=64, program=program).stderr.decode()
        true(len(said.splitlines()) <= 3 and "--help" in said or "did you mean" in said, said)
    for words in (["help"], ["help", "cluster"], ["--help"], ["cluster", "status", "--help"], ["--version"], ["cluster"]):
        true(cli.out(*words), f"{words} prints something")
    true("serve" in cli.out("help", program="distlogd"), "help of distlogd")


@check
def one_command_prints_an_access_token(cli):
    header, payload, _ = cli.out("token", "mint", "--dev", "alice", "--lifetime", "2h").strip().split(".")
    key_set = json.loads((cli.workspace.certificates / "tokens.jwks").read_text())
    equal(decoded(header), {"alg": "ES256", "kid": key_set["keys"][0]["kid"], "typ": "JWT"})
    claims = decoded(payload)
    equal([claims[name] for name in ("iss", "aud", "sub")], ["distlog-dev", "distlog", "alice"])
    equal(claims["exp"] - claims["nbf"], 7200)
    cli.run("token", "mint", "alice", code=64)
    cli.run("token", "mint", "--dev", "alice", "--lifetime", "0s", code=64)
    cli.run("token", "mint", "--dev", "", code=64)
    certificate = cli.workspace.certificates / "root.pem"
    cli.run("token", "mint", "--dev", "alice", "--key", certificate, code=78)
    said = cli.run("token", "mint", "--dev", "alice", "--key", "none.pem", code=74).stderr.decode()
    true("there is no signing key none.pem" in said and "make certs" in said, said)


def decoded(part):
    return json.loads(base64.urlsafe_b64decode(part + "=" * (-len(part) % 4)))


@check
def acl_check_takes_one_to_three_words(cli):
    for words in (["produce"], ["produce", "orders"], ["root", "cluster.admin"], ["root", "consume", "orders"]):
        said = cli.out("acl", "check", *words)
        true(said.startswith("allowed by "), f"{words}: {said}")
    equal(cli.out("acl", "check", "nobody", "produce", code=10), "denied: no rule applies\n")
    nobody = cli.workspace.certificate("nobody")
    identity = {"DISTLOG_CERT": nobody.certificate, "DISTLOG_KEY": nobody.key}
    cli.run("acl", "check", "produce", code=10, **identity)
    cli.run("acl", "check", "root", "produce", code=77, **identity)  # nobody may not ask about others
    for words, example in (
            ([], "--help"), (["alice"], "acl check alice produce orders"), (["consume", "backup"], "log:backup")):
        said = cli.run("acl", "check", *words, code=64).stderr.decode()
        true(example in said, f"{words}: {said}")


def short_token(workspace, seconds):
    """An access token for alice that servers accept for `seconds`. They let clocks differ by 30 s."""
    key = (workspace.certificates / "tokens-key.pem").read_text()
    key_set = json.loads((workspace.certificates / "tokens.jwks").read_text())
    claims = {"sub": "alice", "iss": "distlog-dev", "aud": "distlog", "exp": int(testclock.date()) + seconds - 30}
    return jwt.encode(claims, key, algorithm="ES256", headers={"kid": key_set["keys"][0]["kid"]})


@check
@testclock.idle_time()
@testclock.with_date()
def a_consumer_waits_for_a_new_access_token(cli):
    workspace = cli.workspace
    rules, token = workspace.path / "tokens.csv", workspace.path / "token"
    rules.write_text("p, token:alice, *, produce\np, token:alice, *, consume\n")
    server = workspace.server(
        "--tls-client-auth", "optional", "--auth-jwt-jwks", str(workspace.certificates / "tokens.jwks"),
        "--auth-jwt-issuer", "distlog-dev", "--auth-jwt-audience", "distlog", "--acl-policy", str(rules), data="tokens")
    server.start()
    alice = {"DISTLOG_SERVERS": f"localhost:{server.port}", "DISTLOG_TOKEN_FILE": str(token)}
    token.write_text(short_token(workspace, 600))
    cli.run("produce", "one", **alice)
    token.write_text(short_token(workspace, 4))
    reader = subprocess.Popen(
        [servers.program("distlog-client"), "consume", "--follow", "--timeout", "1h"], env=cli.environment | alice,
        stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    try:
        equal(reader.stdout.readline(), b"one\n")
        said = reader.stderr.readline().decode()
        true("the access token has expired; waiting up to " in said and said.endswith(f" in {token}\n"), said)
        token.write_text(short_token(workspace, 600))
        cli.run("produce", "two", **alice)
        equal(reader.stdout.readline(), b"two\n")
    finally:
        reader.kill()
        reader.communicate()
    token.write_text(short_token(workspace, 5))
    said = cli.run("consume", "--follow", "--timeout", "3s", code=77, **alice).stderr.decode()
    true("did not answer" not in said and "no server" not in said, said)
    equal(server.terminate(), 0)


@check
def one_command_creates_a_certificate_for_another_server(cli):
    folder = cli.workspace.certificates
    equal(cli.out("cert", "create", "node4"), f"created {folder}/node4.pem and {folder}/node4-key.pem\n")
    equal((folder / "node4-key.pem").stat().st_mode & 0o777, 0o600)
    cli.run("cert", "create", "node4", code=74)
    cli.run("cert", "create", "node4", "--force", "--host", "10.0.0.4", "--host", "four.example")
    for host in ("10.0.0.4", "four.example", "localhost"):
        cli.run("cert", "check", folder / "node4.pem", "--server", "--host", host)
    cli.run("cert", "create", "node5", "--host", "a,b", code=64)
    cli.run("cert", "create", "alice", "--client")
    ca = ("--ca", folder / "ca.pem", "--days", 700)
    cli.run("cert", "check", folder / "node4.pem", *ca, "--server", "--host", "localhost")
    cli.run("cert", "check", folder / "alice.pem", *ca, "--key", folder / "alice-key.pem")
    cli.run("cert", "check", folder / "alice.pem", *ca, "--server", code=10)
    for name in ("ca", "tokens", "a/b", ".x", "n" * 65):
        cli.run("cert", "create", name, code=64)
    cli.run("cert", "create", "other", "--ca", folder / "node4.pem", code=78)
    cli.run("cert", "create", "another", "--ca", folder / "none.pem", code=74)
    node4 = cli.workspace.certificate("node4")
    fourth = cli.workspace.server("--tls-cert", node4.certificate, "--tls-key", node4.key, data="fourth").start()
    cli.run("servers", "--servers", f"localhost:{fourth.port}")
    equal(fourth.terminate(), 0)


@check
def doctor_checks_all_servers(cli):
    """A server that is down is reported, and the others are still checked."""
    live = f"localhost:{cli.server.port}"
    dead = cli.workspace.server(data="dead").start()
    address = f"localhost:{dead.port}"
    equal(dead.terminate(), 0)
    for order in (f"{address},{live}", f"{live},{address}"):
        found = json.loads(cli.run("doctor", "-o", "json", DISTLOG_SERVERS=order, code=10).stdout)
        states = [(step["step"], step["state"]) for step in found["steps"]]
        true(("port", "FAIL") in states and ("port", "ok") in states, f"{states}")
        true(("access rules", "ok") in states and ("TLS, HTTP/2 and gRPC", "ok") in states, f"{states}")
        true(any(address in step["detail"] for step in found["steps"] if step["state"] == "FAIL"), f"{found}")
    cli.run("doctor", DISTLOG_SERVERS=address, code=69)


@check
def the_first_make_up_prints_nothing_to_standard_error(cli):
    environment = cli.environment | {
        "DISTLOG_CLUSTER": str(cli.workspace.path / "cluster"), "DISTLOG_PORT": str(clusters.first_port([0, 100])),
        "DISTLOG_BIN_DIR": os.path.dirname(servers.program("distlogd"))}
    script = servers.REPOSITORY / "scripts" / "cluster.sh"
    try:
        done = subprocess.run([script, "up"], env=environment, capture_output=True, text=True, timeout=60)
        equal((done.returncode, done.stderr), (0, ""), "exit code and standard error")
    finally:
        subprocess.run([script, "down"], env=environment, check=True, stdout=subprocess.DEVNULL, timeout=60)


if __name__ == "__main__":
    checks.give_up_after(290)
    with servers.Workspace() as shared:
        sys.exit(check.run(CLI(shared), only=sys.argv[1:]))
