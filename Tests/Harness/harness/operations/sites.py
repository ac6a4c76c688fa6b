"""A server that has all its settings in a configuration file, and certificates as other issuers make them."""

import ipaddress
import json
import signal
import subprocess

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec

from harness import clusters, servers
from harness.checks import equal, within
from harness.security import authority
from harness.security.authority import DAY

RULES = (servers.REPOSITORY / "certs" / "policy.csv").read_text()
LOOPBACK = x509.IPAddress(ipaddress.ip_address("127.0.0.1"))


def intermediate(root, name="issuing CA"):
    ca = authority.Authority(name)
    ca.pem = authority.pem(_builder(root, ca.name, ca.key, -DAY, DAY)
                           .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
                           .sign(root.key, hashes.SHA256()))
    return ca


def leaf(ca, common_name=None, names=(LOOPBACK,), curve=ec.SECP256R1, usages=authority.BOTH, begins=-DAY / 1440, lasts=DAY,
         key=None):
    key = key or ec.generate_private_key(curve())
    subject = authority.name(common_name) if common_name else x509.Name([])
    return authority.Leaf(_builder(ca, subject, key, begins, lasts)
                          .add_extension(x509.SubjectAlternativeName(names), critical=not common_name)
                          .add_extension(x509.ExtendedKeyUsage(usages), critical=False).sign(ca.key, hashes.SHA256()), key)


def _builder(ca, subject, key, begins, lasts):
    return (x509.CertificateBuilder().subject_name(subject).issuer_name(ca.name).public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(authority.now() + begins).not_valid_after(authority.now() + lasts))


def put(workspace, ca=None, **leaves):
    if ca:
        authority.replace(workspace.certificates / "ca.pem", ca.pem)
    for name, one in leaves.items():
        authority.replace(workspace.certificates / f"{name}-key.pem", one.key_pem)
        authority.replace(workspace.certificates / f"{name}.pem", one.pem)


def run(program, *words, code=0):
    """Returns what the program printed, on both streams. `code`: None for any."""
    done = subprocess.run([servers.program(program), *map(str, words)], capture_output=True, text=True, timeout=120, check=False)
    if code is not None:
        equal(done.returncode, code, f"exit code of {words[-4:]} ({done.stdout[-200:]} {done.stderr[-400:]})")
    return done.stdout + done.stderr


class Site(servers.Server):
    def __init__(self, workspace, settings=(), name="node1", rules=RULES):
        super().__init__(workspace, workspace.path / name, [])
        workspace.servers.append(self)
        self.port = clusters.free_ports(1)[0]
        self.file = workspace.path / f"{name}.yaml"
        own = workspace.certificate(name)
        self.settings = {
            "node.id": name, "node.dataDir": self.data, "listen.rpc": self.address, "tls.cert": own.certificate,
            "tls.key": own.key, "tls.ca": own.ca, "acl.policy": self.write("policy.csv", rules), "tls.reload": "100ms",
            "raft.electionTimeout": "1500ms"}
        self.set(settings)

    def write(self, name, content):
        authority.replace(self.workspace.path / name, content.encode() if isinstance(content, str) else content)
        return self.workspace.path / name

    def set(self, settings):
        self.settings.update(settings)
        self.write(self.file.name, json.dumps({key: str(value) for key, value in self.settings.items() if value is not None}))

    def command(self):
        words = super().command()
        return [*words[:words.index("serve") + 1], "--config", str(self.file), *self.flags]

    def check(self, code=0):
        """The warnings and errors of `distlogd check`."""
        lines = run("distlogd", "check", "--config", self.file, code=code).splitlines()
        return "\n".join(line for line in lines if line.startswith(("warning", "distlogd")))

    def reload(self, settings, *words):
        """Changes settings, sends SIGHUP, and waits for a log line with these words."""
        begin = len(self.log())
        self.set(settings)
        self.signal(signal.SIGHUP)
        self.logs(*words, begin=begin)

    def logs(self, *words, begin=0):
        within(5, lambda: any(all(word in line for word in words) for line in self.log()[begin:].splitlines()), f"log: {words}")

    def client(self, *words, name="root", code=0):
        own = self.workspace.certificate(name)
        return run("distlog-client", "--servers", self.address, "--ca", own.ca, "--cert", own.certificate, "--key", own.key,
                   "--timeout", "60s", *words, code=code)

    def await_alarms(self, *kinds):
        """Waits until the server has just these alarms about its files. Returns their messages."""
        def found():
            status = json.JSONDecoder().raw_decode(self.client("-o", "json", "cluster", "status", code=None))[0]
            alarms = [alarm for alarm in status["alarms"] if "DISK" not in alarm["kind"]]
            return {alarm["kind"] for alarm in alarms} == set(kinds) and str(alarms)
        return within(5, found, f"the alarms are {kinds}")
