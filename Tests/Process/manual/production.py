"""The commands of docs/production.md work, and are few. A machine is a folder and a loopback address."""

# ci:

import base64
import contextlib
import functools
import pathlib
import re
import shutil
import ssl
import sys

import yaml
from harness import checks, clusters, servers
from harness.checks import equal, true, within
from harness.clients import web
from harness.operations import manual

check = checks.Checks()
STEPS = manual.steps("docs/production.md")
ORDER = '{"id": 1, "quantity": 2}'
# Runs the command in the machine's folder, which stands for /etc/distlog.
SSH = """
ssh() (
  mkdir -p "machines/$1" && cd "machines/$1" && shift
  if [ "$*" = "systemctl enable --now distlogd" ]; then
    distlogd serve --config distlogd.yaml >>../log 2>&1 &
  else
    "${@//\\/etc\\/distlog/.}"
  fi
)
"""


class Reader:
    """The terminals of the administrator and of the services."""

    def __init__(self, folder: pathlib.Path, admin: manual.Terminal, service: manual.Terminal) -> None:
        self.folder, self.admin, self.service = folder, admin, service
        self.rpc, self.http, self.kafka, self.health = clusters.free_ports(4)
        self.left = {step.marker for step in STEPS}
        for terminal in admin, service:
            terminal.run(f"PATH=$PWD/.build/debug:$PATH; export no_proxy='*'{SSH}")

    def local(self, commands: str) -> str:
        for usual, free in (8400, self.rpc), (8080, self.http), (9092, self.kafka):
            commands = commands.replace(f":{usual}", f":{free}")
        options = f"--config-dir . --data-dir data --http-port {self.http} --kafka-port {self.kafka} --health-port {self.health}"
        commands = re.sub(r"(?<=init prod --servers )\S+",
                          lambda hosts: ",".join(f"{host}:{self.rpc}" for host in hosts[0].split(",")) + f" {options}", commands)
        return commands.replace("10.0.0.", "127.0.0.")

    def follow(self, *markers: str) -> str:
        self.left -= set(markers)
        return "".join(self.admin.run(self.local(step.commands)) for step in STEPS if step.marker in markers)

    def attempt(self, words: str) -> str:
        """What a client that is not the administrator prints, and then its exit code."""
        command = f"distlog-client {words} --servers 127.0.0.1:{self.rpc} --ca prod/admin/ca.pem"
        return self.service.run(f"{command} && echo 0 || echo $?")

    def exit_code(self, words: str) -> int:
        return int(self.attempt(words).split()[-1])


def commands(marker: str) -> list[str]:
    return "".join(step.commands for step in STEPS if step.marker == marker).replace("\\\n", "").splitlines()


@check
def the_commands_are_few(_: Reader) -> None:
    for marker, most in ("set-up", 10), ("further service", 2), ("revocation", 1):
        true(0 < len(commands(marker)) <= most, f"{marker} takes {len(commands(marker))} commands")
        equal([line for line in commands(marker) if re.search(r"[;&|(`]", line)], [], "lines with several commands")


@check
def three_services_use_the_three_ports(reader: Reader) -> None:
    true("\nhealthy\n" in reader.follow("set-up", "copying"), "the cluster is healthy")
    produce, kcat, curl = map(reader.local, commands("services"))
    reader.left.remove("services")
    reader.service.run(produce)
    true(ORDER in reader.service.run(kcat), "shipping reads the record")
    within(20, lambda: ORDER in reader.service.run(curl), "audit reads the record")
    equal(reader.exit_code("produce forged --log orders --user audit --password-file prod/audit.password"), 77)
    true("1 record" in reader.follow("backup"), "the backup has the record")


@check
def only_a_prometheus_that_logs_in_gets_the_metrics(reader: Reader) -> None:
    [create] = [step.commands for step in manual.steps("docs/monitoring.md") if step.marker == "prometheus"]
    reader.admin.run(create)
    page = reader.local((servers.REPOSITORY / "docs/monitoring.md").read_text())
    [job] = yaml.safe_load(re.search(r"```yaml\n(.*?)```", page, re.DOTALL)[1])["scrape_configs"]
    password = (reader.folder / job["basic_auth"]["password_file"]).read_text().strip()
    login = {"Authorization": "Basic " + base64.b64encode(f"{job['basic_auth']['username']}:{password}".encode()).decode()}
    tls = web.context(ca=reader.folder / "prod/admin" / job["tls_config"]["ca_file"])
    for host, port in (target.split(":") for target in job["static_configs"][0]["targets"]):
        scrape = functools.partial(web.ask, int(port), path="/metrics", tls=tls, host=host)
        within(20, lambda scrape=scrape: b'log="orders"' in scrape(headers=login).body, f"{host} serves its metrics")
        equal(scrape().status, 401, "the status without a login")
        equal([web.ask(reader.health, path=path, host=host).status for path in ("/livez", "/metrics")], [200, 404])


@check
def a_worker_makes_a_dead_letter_that_the_user_on_call_redrives(reader: Reader) -> None:
    shutil.copytree(servers.REPOSITORY / "Examples/http-workers", reader.folder / "Examples/http-workers")
    # The page's commands are for a new development cluster, and the last one runs until Ctrl-C.
    worker, console = (manual.steps(f"docs/{name}.md")[0].commands for name in ("http-workers", "page"))
    worker = re.sub(r"(?m)^(source|distlog-client (log create orders|consume)) .*\n", "", worker)
    worker = worker.replace("distlog-dev/certs", "prod/admin").replace("127.0.0.1:{8501,8502,8503}", "10.0.0.{1,2,3}:8080")
    reader.admin.run(reader.local(worker))
    reader.admin.run("""echo '{"id": 2}' | distlog-client produce --log orders""")  # the worker rejects it
    reader.admin.run(f"{console.strip()} > prod/oncall.password")
    login = "--user oncall --password-file prod/oncall.password"
    within(20, lambda: '{"order":1,"cents":500}' in reader.attempt(f"consume invoices {login}"), "the first order is billed")
    within(20, lambda: "1 to redrive" in reader.attempt(f"group show billing {login}"), "the second is a dead letter")
    equal(reader.exit_code(f"group redrive billing --all --yes {login}"), 0)
    within(20, lambda: reader.attempt(f"consume failed-orders {login}").count('{"id": 2}') == 2, "the worker gets it again")
    reader.admin.run("kill $!")


@check
def a_further_service_comes_and_goes(reader: Reader) -> None:
    for marker, code in ("further service", 0), ("revocation", 77):
        reader.follow(marker)
        equal(reader.exit_code("consume --log orders --user mailer --password-file prod/mailer.password"), code, marker)


@check
def running_servers_take_new_certificates_and_refuse_a_revoked_one(reader: Reader) -> None:
    def certificates() -> list[str]:
        return [(reader.folder / f"prod/node{n}/server.pem").read_text() for n in (1, 2, 3)]
    old, thief = certificates(), "log list --cert stolen/root.pem --tls-key stolen/root-key.pem"
    reader.admin.run("cp -r prod/admin stolen")
    equal(reader.exit_code(thief), 0)
    reader.follow("renewal")  # the stolen one is no longer the newest
    reader.follow("stolen certificate")
    reader.follow("renewal")
    equal(set(old) & set(certificates()), set(), "certificates that were not renewed")
    within(20, lambda: [ssl.get_server_certificate((f"127.0.0.{n}", reader.http)) for n in (1, 2, 3)] == certificates(),
           "the servers show the new certificates")
    within(20, lambda: "revoked" in reader.attempt(thief), "the old certificate is refused")
    reader.admin.run("distlog-client cluster health --wait")


@check
def a_further_server_joins(reader: Reader) -> None:
    reader.follow("further server")
    within(20, lambda: re.search(r"node4 .* learner +yes", reader.admin.run("distlog-client servers")), "node4 joins")


@check
def folders_for_another_ca_lack_only_its_certificates(reader: Reader) -> None:
    reader.admin.run("mv prod company; cp company/ca/ca.pem company-ca.pem")
    true("common name node2" in reader.follow("own CA"), "it says what to issue")
    equal(list(reader.folder.glob("prod/**/*-key.pem")), [], "keys")
    reader.admin.run("cp company/node2/server*.pem prod/node2; (cd prod/node2; distlogd check --config distlogd.yaml)")
    equal(reader.left, set(), "blocks of the page that were not run")


if __name__ == "__main__":
    checks.give_up_after(300)
    with manual.checkout() as root, manual.Terminal(root) as first, manual.Terminal(root) as second:
        if failed := check.run(Reader(root, first, second)):
            with contextlib.suppress(FileNotFoundError):
                print((root / "machines/log").read_text()[-4000:])
    sys.exit(failed)
