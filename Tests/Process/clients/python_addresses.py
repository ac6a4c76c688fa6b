"""How both Python clients find a server: forms of addresses, names, and proxies. Runs in a network of its own.

    python_addresses.py [CHECK ...]
"""

import base64
import concurrent.futures
import contextlib
import ipaddress
import os
import pathlib
import socket
import sys
import unittest.mock

import grpc
from cryptography import x509

import distlog
from harness import checks, servers
from harness.checks import equal, true
from harness.clients import bothclients
from harness.clients.bothclients import KINDS, refusal
from harness.links import network
from harness.links.forwardproxy import ForwardProxy
from harness.operations import sites
from harness.security import authority

check = checks.Checks()
NAME = "logs.corp.test"


def name_addresses(*addresses):
    """Gives NAME these addresses."""
    lines = ["127.0.0.1 localhost other.example.test", *(f"{address} {NAME} {NAME}." for address in addresses)]
    pathlib.Path("/etc/hosts").write_text("".join(f"{line}\n" for line in lines))


@contextlib.contextmanager
def listening(server, host):
    """Restarts the server at another address, with the same port."""
    def restart(host):
        server.kill()
        server.set({"listen.rpc": f"{host}:{server.port}"})
        server.start()
    restart(host)
    try:
        yield
    finally:
        restart("127.0.0.1")


def call(server, address, kind, **options):
    with bothclients.client(server.workspace, address, kind, **options) as client:
        equal(client.who_am_i().subject, "root", f"the answer from {address}")


def check_unreachable(server, address, kind, **options):
    with bothclients.client(server.workspace, address, kind, timeout=0.3, **options) as client:
        error = refusal(lambda: client.produce("never"))
    equal((error.code, error.is_outcome_unknown), (grpc.StatusCode.UNAVAILABLE, False), f"the error for {address} and {options}")
    return error


@check
def addresses_have_the_forms_of_grpc(server):
    name_addresses("127.0.0.1")
    for kind in KINDS:
        for host in ("localhost", NAME, NAME.upper(), f"{NAME}.", f"dns:///{NAME}", f"dns:{NAME}", "dns:///127.0.0.1",
                     "ipv4:127.0.0.1", "ipv4:///127.0.0.1"):
            call(server, f"{host}:{server.port}", kind)
    with listening(server, "[::1]"):
        for kind in KINDS:
            for host in "[::1]", "ipv6:[::1]", "dns:///[::1]":
                call(server, f"{host}:{server.port}", kind)


@check
def all_addresses_of_a_name_are_tried_and_looked_up_at_each_connect(server):
    """The first addresses refuse, or never answer because their queue of connections is full."""
    silent = ("127.0.0.3", server.port)
    with contextlib.ExitStack() as ends:
        ends.enter_context(socket.create_server(silent, backlog=0))
        ends.enter_context(socket.create_connection(silent))
        name_addresses("::1", "127.0.0.2", "127.0.0.3", "127.0.0.9")
        with listening(server, "127.0.0.9"):
            address = f"{NAME}:{server.port}"
            clients = [ends.enter_context(bothclients.client(server.workspace, address, kind)) for kind in KINDS]
            first = [client.produce("at the last address") for client in clients]
            name_addresses("127.0.0.1")
        equal([client.produce("at the new address") for client in clients], [offset + 2 for offset in first], "the next offsets")


@check
def the_certificate_must_have_the_host_or_the_server_name(server):
    name_addresses("127.0.0.1")
    for kind in KINDS:
        call(server, f"other.example.test:{server.port}", kind, server_name=NAME)
        call(server, f"other.example.test:{server.port}", kind, server_name="127.0.0.1")
        check_unreachable(server, f"other.example.test:{server.port}", kind)
        check_unreachable(server, server.address, kind, server_name="other.example.test")


def accepts(workspace, leaf, ca, name, host="127.0.0.1"):
    """Whether a client that trusts `ca` gets an answer from a server with this certificate."""
    (workspace.path / "trusted.pem").write_bytes(ca.pem)
    peer = grpc.server(concurrent.futures.ThreadPoolExecutor(1))
    port = peer.add_secure_port("127.0.0.1:0", grpc.ssl_server_credentials([(leaf.key_pem, leaf.pem)]))
    peer.start()
    try:
        with distlog.Client(f"{host}:{port}", ca=str(workspace.path / "trusted.pem"), server_name=name, timeout=0.1) as client:
            def verdict():
                error = refusal(client.who_am_i)
                return (error.code == grpc.StatusCode.UNIMPLEMENTED or "the certificate of" in str(error)) and error
            return checks.within(checks.HANG, verdict, "the handshake ends").code == grpc.StatusCode.UNIMPLEMENTED
    finally:
        peer.stop(0).wait()


@check
def names_match_as_they_do_for_grpcio(server):
    ca = authority.Authority("names")
    for entry, name, expected in [
            ("127.0.0.1", "", True), ("*.0.0.1", "", False), ("db.test.", "db.test", True), ("*.DB.test", "node_1.db.test", True),
            ("*.test", "db.test", True), ("*.db.test", "db.test", False), ("*.db.test", "a.b.db.test", False),
            ("n*.db.test", "n1.db.test", False), ("*", "db", False), ("db.test", "common.test", False)]:
        leaf = sites.leaf(ca, "common.test", [x509.DNSName(entry)])
        equal(accepts(server.workspace, leaf, ca, name), expected, f"whether {entry} is accepted for {name or 'the address'}")
    leaf = sites.leaf(ca, "localhost")
    equal(accepts(server.workspace, leaf, ca, "localhost"), True, "a common name beside an address, for `server_name`")
    equal(accepts(server.workspace, leaf, ca, "", host="localhost"), False, "a common name beside an address, for the host")


@check
def an_intermediate_ca_is_enough_for_its_own_certificates(server):
    root = authority.Authority("root")
    issuer = sites.intermediate(root)
    equal(accepts(server.workspace, issuer.leaf("node"), issuer, "localhost"), True, "a certificate of that CA")
    equal(accepts(server.workspace, root.leaf("node"), issuer, "localhost"), False, "a certificate of its root")


def proxied(server, proxy, host, kind, **variables):
    """Makes a call with these variables. Returns the lines of the first request that the proxy has got, if any."""
    proxy.heads.clear()
    with unittest.mock.patch.dict(os.environ, variables):
        call(server, f"{host}:{server.port}", kind)
    return proxy.heads[0].splitlines() if proxy.heads else []


@check
def the_first_of_three_variables_names_the_proxy(server):
    """Only the proxy can resolve this name."""
    name_addresses()
    with ForwardProxy() as proxy, ForwardProxy() as unused:
        for kind in KINDS:
            for variables in [{"grpc_proxy": proxy.url, "https_proxy": unused.url, "http_proxy": unused.url},
                              {"https_proxy": f"{proxy.url}/", "http_proxy": unused.url}, {"http_proxy": proxy.url}]:
                for host in NAME, f"dns:///{NAME}":
                    equal(proxied(server, proxy, host, kind, **variables)[0].split()[:2], ["CONNECT", f"{NAME}:{server.port}"],
                          f"the request with {variables}")
            # A program of 1.4.0 connects directly with these, and must go on doing so.
            equal(proxied(server, unused, "localhost", kind, HTTPS_PROXY=unused.url, all_proxy=unused.url), [], "the request")
            equal(proxied(server, unused, "localhost", kind, grpc_proxy="", https_proxy=unused.url), [], "the request")


@check
def a_proxy_gets_its_credentials_and_no_error_shows_them(server):
    with ForwardProxy() as proxy:
        url = proxy.url.replace("//", "//alice:s3cret%2F@")
        for kind in KINDS:
            headers = [line.split(": ") for line in proxied(server, proxy, "localhost", kind, https_proxy=url)[1:]]
            equal([value for name, value in headers if name.lower() == "proxy-authorization"],
                  ["Basic " + base64.b64encode(b"alice:s3cret/").decode()], "the credentials")
        proxy.refusals += [407] * 1000
        with unittest.mock.patch.dict(os.environ, https_proxy=url):
            for kind in KINDS:
                true("s3cret" not in str(check_unreachable(server, server.address, kind)), "the error has no password")


@check
def no_proxy_names_hosts_domains_and_networks(server):
    name_addresses("127.0.0.1")
    direct = [(NAME, NAME), (NAME, "a.test, CORP.test"), (NAME, ".corp.test"), ("127.0.0.1", "127.0.0.1"),
              ("127.0.0.1", "10.0.0.0/8,127.0.0.0/8"), ("127.0.0.1", "127.0.0.7/24")]
    indirect = [(NAME, "rp.test"), (NAME, "logs.corp"), (NAME, "127.0.0.0/8"), ("127.0.0.1", "127.0.1.0/24,::/0"),
                ("127.0.0.1", "127.0.0.0/99,,")]
    with ForwardProxy() as proxy:
        for kind in KINDS:
            for host, exceptions in direct + indirect:
                equal(bool(proxied(server, proxy, host, kind, https_proxy=proxy.url, no_proxy=exceptions)),
                      (host, exceptions) in indirect, f"the use of the proxy for {host} with no_proxy={exceptions}")
            true(proxied(server, proxy, NAME, kind, https_proxy=proxy.url, no_grpc_proxy="a.test", no_proxy=NAME),
                 "no_grpc_proxy replaces no_proxy")


def main():
    if not network.inside_own_network():
        print("NOT TRIED: addresses and proxies, because they need a network namespace")
        return 0
    network.name_hosts({})
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]
    checks.give_up_after(200)
    with servers.Workspace() as workspace:
        ca = authority.Authority("addresses")
        names = [x509.DNSName("localhost"), x509.DNSName(NAME), sites.LOOPBACK, x509.IPAddress(ipaddress.ip_address("::1"))]
        sites.put(workspace, ca, root=ca.leaf("root"), node1=sites.leaf(ca, "node1", names))
        return check.run(sites.Site(workspace).start(), only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
