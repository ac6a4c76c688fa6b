"""Certificates as cert-manager and Vault issue them. Usage: issued_certificates.py [check...]"""

import concurrent.futures
import socket
import ssl
import sys

import grpc
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from harness import checks, servers
from harness.checks import equal, true
from harness.clients import stubs
from harness.operations.sites import LOOPBACK, Site, intermediate, leaf, put
from harness.security.authority import BOTH, DAY, Authority

check = checks.Checks()


def named(ca, *names, common_name=None):
    return leaf(ca, common_name, [LOOPBACK, *map(x509.DNSName, names)])


def is_peer(site, name):
    with stubs.channel(site.address, site.workspace.certificate(name)) as channel:
        try:
            channel.unary_unary("/raft.v1.Raft/Report")(b"", timeout=30)
        except grpc.RpcError as error:
            equal(error.code(), grpc.StatusCode.PERMISSION_DENIED, error.details())
            return False
    return True


@check
def a_cluster_forms_with_only_alternative_names_and_the_issuing_ca(workspace):
    root = Authority("root CA")
    ca = intermediate(root)
    second, sibling = named(ca, "node2.log", "localhost"), intermediate(root, "sibling CA")
    stranger = named(sibling, "root")
    stranger.pem += sibling.pem
    put(workspace, ca, node1=named(ca, "node1.log", "localhost"), node2=second, root=named(ca, "root"), stranger=stranger)
    nodes = [Site(workspace, name=name) for name in ("node1", "node2")]
    for node in nodes:
        node.set({"join.seeds": ",".join(one.address for one in nodes), "join.bootstrapExpect": 2,
                  "tls.peerNames": "node1.log,node2.log", "tls.crl": node.write(f"{node.port}.crl", ca.revocations())})
        for key, value in (("tls.partialChain", "on"), ("auth.subject", "san-dns")):
            true(key in node.check(code=78), f"check names {key}")
            node.set({key: value})
        equal(node.check(), "", "warnings")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        first, _ = pool.map(Site.start, nodes)
        first.client("produce", "one")
        first.client("produce", "two", name="stranger", code=76)
        first.client("cert", "check", workspace.certificates / "root.pem", "--subject", "san-dns")
        first.reload({}, "certificates were reloaded")
        true("no longer valid" not in first.log(), "open connections pass the check after a reload")
        first.write(f"{first.port}.crl", ca.revocations(second.serial))
        first.logs("no longer valid", "was revoked")
        first.logs(f"certificate of {nodes[1].address} was revoked")


@check
def peers_are_recognised_by_one_field(workspace):
    ca = Authority("CA")
    put(workspace, ca, common=named(ca, common_name="node7"), alternative=named(ca, "node7"))
    for common_name, expected in ((None, [False, True]), ("node1", [True, False])):
        put(workspace, node1=named(ca, "node1", common_name=common_name))
        site = Site(workspace, {"auth.subject": "san-dns", "tls.peerNames": "node*"}).start()
        equal([is_peer(site, "common"), is_peer(site, "alternative")], expected, f"peers of a server with CN {common_name}")
        equal(site.terminate(), 0)


@check
def a_certificate_for_a_client_is_never_a_peer(workspace):
    site = Site(workspace, {"tls.peerNames": "node*"})
    true("node* also makes a client" in site.check(), "check warns of the pattern")
    site.start().logs("node* also makes a client")
    site.client("cert", "create", "node-mailer", "--client")
    equal([is_peer(site, "node-mailer"), is_peer(site, "node2")], [False, True])


@check
def check_finds_certificates_with_which_peers_cannot_connect(workspace):
    ca = Authority("CA")
    revoked = leaf(ca, "node1")
    site, other = Site(workspace), Site(workspace, name="node2")
    site.set({"join.seeds": other.address, "tls.peerNames": "node*",
              "tls.crl": site.write("crl", ca.revocations(revoked.serial))})
    for certificate, words in (
            (revoked, "was revoked"), (leaf(ca, "node1", begins=-2 * DAY, lasts=-DAY), "has expired"),
            (leaf(ca, "node1", begins=DAY / 2), "not valid before"), (leaf(intermediate(ca), "node1"), "unknown CA"),
            (leaf(ca, "node1", [x509.DNSName("localhost")]), "advertise.rpc"), (leaf(ca, "server1"), "that is in tls.peerNames"),
            (leaf(ca, "node1", usages=BOTH[:1]), "not meant for a client")):
        put(workspace, ca, node1=certificate)
        said = site.check(code=78)
        true(words in said, said)
    site.set({"join.seeds": None})
    true("not meant for a client" in site.check(), "a single server gets a warning")
    site.start()


@check
def larger_curves_work_with_both_versions_of_tls(workspace):
    ca, own = Authority("CA"), workspace.certificate("root")
    for curve in (ec.SECP384R1, ec.SECP521R1):
        put(workspace, ca, node1=leaf(ca, "node1", curve=curve), root=leaf(ca, "root", curve=curve))
        site = Site(workspace).start()
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.maximum_version = version
            context.load_verify_locations(own.ca)
            context.load_cert_chain(own.certificate, own.key)
            context.set_alpn_protocols(["h2"])
            with context.wrap_socket(socket.create_connection((site.host, site.port), 30), server_hostname=site.host) as secured:
                secured.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
                equal(secured.recv(9)[3], 4, "the type of the server's first frame")
        equal(site.terminate(), 0)


@check
def pem_files_may_be_saved_by_any_editor(workspace):
    site = Site(workspace, {"tls.crl": workspace.certificates / "ca.crl"})
    site.client("cert", "revoke", "--renew")
    for file in [*workspace.certificates.glob("*.pem"), workspace.certificates / "ca.crl"]:
        file.write_bytes(file.read_text().strip().replace("\n", " \r\n").encode("utf-8-sig"))
    equal(site.check(), "", "warnings")
    site.start().client("produce", "one")
    site.client("cert", "revoke", "nobody")
    site.client("token", "mint", "--dev", "alice")


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
