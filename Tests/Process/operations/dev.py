"""`distlogd dev` as a new user sees it: it creates a cluster, prints how to use it, and ends it.

Prints `ok <name>` or `FAIL <name>: <why>` for each check. Usage: dev.py [NAME...]
"""

import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from harness import checks, clusters, servers, testclock
from harness.checks import equal, true, within
from harness.clients import web

check = checks.Checks()
REPOSITORY = pathlib.Path(__file__).resolve().parents[3]
PROGRAM = pathlib.Path(os.environ["DISTLOG_BIN_DIR"]) / "distlogd"
READY_WITHIN = 60
STOPPED_WITHIN = 30
# How much higher the ports for HTTP and health are than those for gRPC.
HTTP, HEALTH = 100, 200


class Dev:
    """A running `distlogd dev`, whose output goes to files."""

    def __init__(self, folder, *words, port=None, settings=None):
        self.folder = folder
        self.port = port or clusters.first_port()
        self.out, self.err = folder.with_suffix(".out"), folder.with_suffix(".err")
        with self.out.open("w") as out, self.err.open("w") as err:
            self.process = subprocess.Popen(
                [PROGRAM, "dev", "--data", folder, "--port", str(self.port), *words], stdout=out, stderr=err,
                stdin=subprocess.DEVNULL, start_new_session=True, env={**os.environ, **(settings or {})})

    def ready(self):
        def said():
            true(self.process.poll() is None, f"it has ended: {self.err.read_text()}")
            return re.search(r"^ready .*\n", self.out.read_text(), re.M)
        return within(READY_WITHIN, said, "the servers are ready").group()

    def ready_line(self, *nodes):
        """The line that it has to print when these are ready."""
        addresses = [f"{name}=" + ",".join(f"127.0.0.1:{self.port + distance + number}" for number in range(len(nodes)))
                     for name, distance in (("rpc", 0), ("http", HTTP), ("health", HEALTH))]
        return f"ready nodes={','.join(nodes)} {' '.join(addresses)}\n"

    def ids(self):
        """The process ids of the servers, in their order."""
        return [int(found) for found in re.findall(r"^node\d .* (\d+) +/", self.out.read_text(), re.M)]

    def curl(self):
        """Runs the printed example for curl. Returns the response."""
        return json.loads(self.paste(re.search(r"^  (curl .*)", self.out.read_text(), re.M)[1]))

    def paste(self, commands, code=0):
        """Runs commands in a shell with the settings that the program has printed for the user."""
        run = subprocess.run(
            ["bash", "-c", f"source {self.folder}/context.sh\n{commands}"], capture_output=True, text=True, timeout=60,
            env={"PATH": "/usr/bin:/bin", "HOME": "/nonexistent", "DISTLOG_TIMEOUT": servers.CLIENT_TIMEOUT})
        equal(run.returncode, code, f"exit code of {commands}, which said {run.stderr}")
        return run.stdout

    def end(self, number=signal.SIGINT):
        self.process.send_signal(number)
        return self.process.wait(STOPPED_WITHIN)


def is_gone(process):
    try:
        return "\nState:\tZ" in pathlib.Path(f"/proc/{process}/status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True


def check_refused(folder, *words, code, says, port=None):
    dev = Dev(folder, *words, port=port)
    try:
        equal(dev.process.wait(READY_WITHIN), code, f"exit code with {words}")
        true(says in dev.err.read_text(), f"it does not say '{says}': {dev.err.read_text()}")
    finally:
        dev.process.kill()


@check
def one_command_starts_a_cluster(work):
    folder = work / "first one"  # with a space, to test the quoting
    dev = Dev(folder, "--nodes", "3")
    dev.folder = f"'{folder}'"
    try:
        equal(dev.ready(), dev.ready_line("node1", "node2", "node3"))
        dev.paste("distlog-client cluster health --wait && seq 1 1000 | distlog-client produce")
        dev.paste("distlog-client --cert \"${DISTLOG_CERT/root/nobody}\" --key \"${DISTLOG_KEY/root/nobody}\" cat", code=77)
        denied = dev.paste('distlog-client --cert "${DISTLOG_CERT/root/nobody}" --key "${DISTLOG_KEY/root/nobody}" group list 2>&1', code=77)
        true('"nobody" may not use consumer groups' in denied, denied)

        # A server that is killed is started again, and catches up.
        os.kill(dev.ids()[0], signal.SIGKILL)
        dev.paste("seq 1001 2000 | distlog-client produce")
        within(READY_WITHIN, lambda: dev.err.read_text().count("node1 is ready") == 2, "node1 is started again")
        dev.paste("distlog-client cluster health --wait && distlog-client cluster verify")
        usual, _, viewer = (folder / "policy.csv").read_text().partition("\n# The link to the page")
        equal(usual, (REPOSITORY / "certs/policy.csv").read_text(), "access rules")
        equal(viewer.splitlines()[1:], [f"p, token:dev-viewer, *, {action}" for action in ["consume", "describe", "cluster.read", "group", "cursor", "produce", "create", "configure", "transaction", "work"]])
        for key in [*folder.glob("certs/*-key.pem"), folder / "curl.conf"]:
            equal(key.stat().st_mode & 0o777, 0o600, f"mode of {key.name}")
        equal(dev.curl(), {"offset": 2000})
        equal(dev.paste(re.search(r"^  (kcat .*)", dev.out.read_text(), re.M)[1]), "1999\n2000\nLet's Go #1\n\n")

        # Another instance with the same folder, or with the same ports, does not affect this one.
        check_refused(folder, code=74, says="already runs in")
        check_refused(work / "other", code=69, says="Name another port with --port\n", port=dev.port)
        dev.paste("distlog-client cluster health")
        started = re.findall(r"node1 is restarted as process (\d+)", dev.err.read_text())
        equal(dev.end(), 0, "exit code after SIGINT")
        for process in [*dev.ids(), *map(int, started)]:
            true(is_gone(process), f"server {process} is left: {dev.err.read_text()}")

        # The next start uses the same data and certificates.
        kept = [folder / "certs" / name for name in ("ca.pem", "node1.pem", "tokens-key.pem", "tokens.jwks")]
        before = [file.read_bytes() for file in kept]
        check_refused(folder, "--nodes", "5", code=74, says="holds a cluster of 3 servers, not 5")
        dev = Dev(folder)
        dev.folder = f"'{folder}'"
        dev.ready()
        equal(dev.paste("distlog-client consume --from earliest --to end"),
              "".join(f"{n}\n" for n in range(1, 2001)) + "Let's Go #1\n\n")
        equal([file.read_bytes() for file in kept], before)
        equal(dev.end(signal.SIGTERM), 0, "exit code after SIGTERM")
    finally:
        dev.process.kill()


@check
def each_server_has_a_port_for_http_and_one_for_health(work):
    # Settings for servers elsewhere, which the user's shell may have, must not get in the way.
    settings = {"DISTLOG_LISTEN_HEALTH": "10.0.0.1:8081", "DISTLOG_JOIN_SEEDS": "10.0.0.1:8400", "DISTLOG_HTTP_TLS": "off"}
    dev = Dev(work / "http", "--nodes", "1", settings=settings)
    try:
        equal(dev.ready(), dev.ready_line("node1"))
        equal(dev.curl(), {"offset": 0})
        dev.paste(f"distlogd healthcheck 127.0.0.1:{dev.port + HEALTH}")
        # As in docs/kafka.md: the file has the addresses.
        equal(dev.paste(f"kcat -F {dev.folder}/kcat.conf -C -t default -e"), "Let's Go #1\n\n")
        # A client with a token needs no certificate.
        token = dev.paste("distlog-client token mint --dev alice").strip()
        caller = web.ask(dev.port + HTTP, path="/v1/whoami", tls=web.context(ca=work / "http/certs/ca.pem"),
                         headers={"authorization": f"Bearer {token}"})
        equal(caller.json()["subject"], "token:alice")
        equal(dev.end(), 0, "exit code after SIGINT")
    finally:
        dev.process.kill()


@check
def servers_end_when_distlogd_dev_is_killed(work):
    dev = Dev(work / "killed", "--nodes", "1")
    try:
        dev.ready()
        dev.paste("seq 1 10 | distlog-client produce")
        ids = dev.ids()
        equal(len(ids), 1, "servers")
        dev.process.kill()
        dev.process.wait(STOPPED_WITHIN)
        within(STOPPED_WITHIN, lambda: all(map(is_gone, ids)), "the server ends")
        true("stopped" in (work / "killed/node1.log").read_text(), "it has stopped properly")
    finally:
        dev.process.kill()


@check
def invalid_arguments_and_foreign_folders_are_refused(work):
    (work / "mine").mkdir()
    (work / "mine/letter").write_text("dear")
    check_refused(work / "mine", code=74, says="contains other files")
    equal([path.name for path in (work / "mine").iterdir()], ["letter"], "files in the folder")
    check_refused(work / "none", "--nodes", "0", code=64, says="--nodes must be 1 to 7, not 0")
    check_refused(work / "none", "--nodes", "8", code=64, says="--nodes must be 1 to 7, not 8")
    check_refused(work / "none", port=70_000, code=64, says="must be 0 to 65000")
    check_refused(work / "mine/letter", code=74, says="letter")
    true(not (work / "none").exists(), "nothing is created after a usage error")


@check
def init_creates_a_valid_configuration(work):
    def run(*words, code=0):
        done = subprocess.run([PROGRAM, *words], capture_output=True, text=True, timeout=60)
        equal(done.returncode, code, f"exit code of {words}, which said {done.stderr}")
        # Other programs on this machine may use the default ports.
        return done.stdout + re.sub(r"warning: a program listens on .*\n", "", done.stderr)
    file = work / "my log/distlogd.yaml"
    true(f"distlogd serve --config" in run("init", file.parent), "it says how to start")
    as_made = run("check", "--config", file)
    true(as_made.endswith("ok\n"), as_made)
    # Each line that is commented out is a setting with its default value, or with an example.
    setting = r"^# ([a-zA-Z]+(\.\w+)+: \S)"
    file.write_text(re.sub(r"(?<! Example:\n)" + setting, r"\1", file.read_text(), flags=re.M))
    without_origins = lambda text: re.sub(r" \(.*\)$", "", text, flags=re.M)
    equal(without_origins(run("check", "--config", file)), without_origins(as_made), "the settings")
    file.write_text(re.sub(setting, r"\1", file.read_text(), flags=re.M))
    with_examples = run("check", "--config", file)
    true(with_examples.endswith("ok\n") and "127.0.0.1:8081" in with_examples, with_examples)
    true("exists already" in run("init", file.parent, code=74), "it replaces nothing")
    context = f"source '{file.parent}/context.sh'; echo $DISTLOG_SERVERS; cat \"$DISTLOG_CA\" \"$DISTLOG_CERT\" \"$DISTLOG_KEY\""
    told = subprocess.run(["bash", "-c", context], capture_output=True, text=True, timeout=checks.HANG)
    true(told.stdout.startswith("127.0.0.1:8400\n-----BEGIN CERTIFICATE"), told.stdout + told.stderr)
    equal((told.returncode, told.stdout.count("PRIVATE KEY")), (0, 2), "files for a client")


if __name__ == "__main__":
    testclock.start()
    checks.give_up_after(240)
    place = pathlib.Path(tempfile.mkdtemp(prefix="distlog-dev."))
    try:
        code = check.run(place, only=sys.argv[1:])
    finally:
        shutil.rmtree(place, ignore_errors=True)
    sys.exit(code)
