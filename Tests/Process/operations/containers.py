"""`distlogd dev` beyond loopback, with its clients in another network namespace. Usage: containers.py [check...]"""

import contextlib
import os
import re
import shutil
import subprocess
import sys

import confluent_kafka
import yaml

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients import web
from harness.links import network
from harness.operations import sites

check = checks.Checks()


@contextlib.contextmanager
def running(workspace, place, words, variables):
    """Yields what `distlogd` has printed when it is ready."""
    output = workspace.path / "dev.out"
    with output.open("w") as file:
        process = subprocess.Popen([*place.wrapper, servers.program("distlogd"), *words], stdout=file, stderr=file,
                                   env=os.environ | variables)

    def is_ready():
        true(process.poll() is None, f"it has ended: {output.read_text()}")
        return "\nready " in output.read_text()
    try:
        within(60, is_ready, "the servers are ready")
        yield output.read_text()
    finally:
        process.terminate()
        process.wait(checks.HANG)


def paste(workspace, printed):
    """Runs the printed examples for curl and kcat, and the command line. Returns the output."""
    lines = [f"source {workspace.path}/dev/context.sh", f"distlog-client --timeout {servers.CLIENT_TIMEOUT} produce first",
             re.search(r"(?m)^  (curl .*)", printed)[1], re.search(r"(?m)^  (kcat .*)", printed)[1] + " -m 60"]
    return subprocess.check_output(["bash", "-ec", "\n".join(lines)], text=True, timeout=checks.HANG)


def count_as_application(wrapper, address, certificates):
    """Writes a record from Python, with only two variables. Returns its offset."""
    program = "import distlog; c = distlog.Client(); c.create_log('app', if_not_exists=True); print(c.produce('a', log='app'))"
    variables = {name: value for name, value in os.environ.items() if not name.startswith("DISTLOG_")}
    return subprocess.check_output([*wrapper, sys.executable, "-c", program], text=True, timeout=checks.HANG,
                                   env=variables | {"DISTLOG_SERVERS": address, "DISTLOG_CA": str(certificates)}).strip()


@check
def the_compose_file_serves_kafka_and_python_clients_with_default_settings(workspace):
    file = yaml.safe_load((servers.REPOSITORY / "deploy/compose.yaml").read_text())
    service, container = file["services"]["distlog"], network.Place(1)
    name, volume = service["volumes"][0].split(":")
    equal(file["volumes"][name], None, "the options of the volume, which must outlast its container")
    words = [re.sub(r"\$\{\w+:-(.*)}", r"\1", word).replace(f"={volume}", f"={workspace.path}/dev")
             for word in service["command"]]
    with running(workspace, container, words, service["environment"]) as printed:
        _, program, *arguments = service["healthcheck"]["test"]
        probe = [*container.wrapper, servers.program(program), *arguments]
        within(15, lambda: subprocess.run(probe, capture_output=True, check=False).returncode == 0, "the container is healthy")
        true("plain text is on" in printed, printed)
        true(all(f"distlog:{ports.split(':')[2]}" in printed for ports in service["ports"]), printed)

        producer = confluent_kafka.Producer({"bootstrap.servers": "distlog:9092"})
        producer.produce("orders", b"tea")
        equal(producer.flush(checks.HANG), 0, "records that wait")
        consumer = confluent_kafka.Consumer(
            {"bootstrap.servers": "distlog:9092", "group.id": "app", "auto.offset.reset": "earliest"})
        consumer.subscribe(["orders"])
        equal(consumer.poll(checks.HANG).value(), b"tea")
        consumer.close()
        producer.close()
        true("first\nLet's Go #1\n" in paste(workspace, printed), "the examples work")
        equal(web.ask(8501, path="/v1/logs", host="distlog", headers={"host": "other.test"}).status, 403)
        equal(count_as_application([], "distlog:8401", workspace.path / "dev/certs"), "0", "the offset in another container")
        copy = shutil.copytree(workspace.path / "dev/certs", workspace.path / "copy")

    with running(workspace, container, words, service["environment"]):
        # As on the host: the port is on loopback, and the name that the server advertises is unknown.
        unnamed = workspace.path / "hosts"
        unnamed.write_text("127.0.0.1 localhost\n")
        host = [*container.wrapper, "unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', unnamed]
        equal(count_as_application(host, "localhost:8401", copy), "1", "the offset on the host, after a restart")


@check
def without_plaintext_the_ports_need_tls_and_credentials(workspace):
    place = network.Place(2)
    words = ["dev", "--nodes=2", f"--data={workspace.path}/dev", f"--listen={place.host}"]
    with running(workspace, place, words, {"DISTLOG_RAFT_ELECTION_TIMEOUT": "1500ms"}) as printed:
        true("first\nLet's Go #1\n" in paste(workspace, printed), "the examples work")
        tls = web.context(ca=workspace.path / "dev/certs/ca.pem")
        equal(web.ask(8501, path="/v1/logs", host=place.host, tls=tls).status, 401)


@check
def addresses_that_cannot_work_are_refused(workspace):
    for flag, advice in (("--listen=0.0.0.0", "--advertise"), ("--advertise=distlog", "--listen"),
                         ("--advertise=a,DNS:b", "without a port"), ("--listen=0.0.0.0:1", "without a port"),
                         ("--plaintext=on", "10.0.0.0/8")):
        said = sites.run("distlogd", "dev", "--data", workspace.path / "dev", flag, code=64)
        true(advice in said, said)


if __name__ == "__main__":
    checks.give_up_after(300)
    if not network.inside_own_network():
        print("NOT TRIED: no network namespace can be created here")
        sys.exit()
    network.name_hosts({"distlog": "10.77.0.1"})
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
