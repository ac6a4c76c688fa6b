"""A server whose certificates and rules change while it runs."""

import socket
import ssl

from harness import checks, servers
from harness.security.authority import Authority, replace

LONG = checks.HANG
RULES = "p, root, *, produce\np, root, *, consume\np, root, *, describe\n"


class Site:
    """A server whose files the test can change."""

    def __init__(self, workspace, folder, *flags, crl=True):
        self.folder = workspace.path / folder
        self.folder.mkdir()
        self.ca = Authority(f"{folder} CA")
        self.clients_ca = self.ca
        self.node = self.ca.leaf("node1")
        self.put(node=self.node, ca=self.ca.pem, rules=RULES)
        if crl:
            self.put(crl=self.ca.revocations())
            flags = (*flags, "--tls-crl", str(self.folder / "crl.pem"))
        self.server = workspace.server(
            "--tls-cert", str(self.folder / "node.pem"), "--tls-key", str(self.folder / "node-key.pem"),
            "--tls-ca", str(self.folder / "ca.pem"), "--acl-policy", str(self.folder / "policy.csv"),
            *flags, data=f"{folder}/{folder}-data").start()

    def put(self, node=None, ca=None, crl=None, rules=None):
        if node:
            replace(self.folder / "node-key.pem", node.key_pem)
            replace(self.folder / "node.pem", node.pem)
        for name, content in (("ca.pem", ca), ("crl.pem", crl)):
            if content:
                replace(self.folder / name, content)
        if rules is not None:
            replace(self.folder / "policy.csv", rules.encode())

    def client(self, common_name="root", ca=None):
        """Creates a client certificate. Returns it, and the credentials for a channel."""
        leaf = (ca or self.ca).leaf(common_name)
        folder = self.folder / f"client-{leaf.serial}"
        folder.mkdir()
        replace(folder / f"{common_name}.pem", leaf.pem)
        replace(folder / f"{common_name}-key.pem", leaf.key_pem)
        replace(folder / "ca.pem", self.trusted())
        return leaf, servers.Credentials(folder, common_name)

    def trusted(self):
        return (self.folder / "ca.pem").read_bytes()

    def served_serial(self):
        """The serial number of the certificate that the server currently uses."""
        context = ssl.create_default_context(cadata=self.trusted().decode())
        context.set_alpn_protocols(["h2"])
        _, credentials = self.client()
        context.load_cert_chain(credentials.certificate, credentials.key)
        with socket.create_connection(("127.0.0.1", self.server.port), timeout=LONG) as plain:
            with context.wrap_socket(plain, server_hostname="localhost") as secured:
                return int(secured.getpeercert()["serialNumber"], 16)

    def logs(self, words):
        return sum(words in line for line in self.server.log().splitlines())
