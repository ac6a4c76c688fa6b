"""Clients in other networks: their own certificate, each port's authentication, and plain text. Usage: networks.py [check...]"""

import os
import socket
import ssl
import sys

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import rsa

from harness import checks, clusters, servers
from harness.checks import equal, true
from harness.clients import browser, stubs, web
from harness.clients.stubs import log_pb2, log_pb2_grpc
from harness.kafka import kafkas, rawkafka
from harness.links import network
from harness.operations.sites import RULES, Site, intermediate, leaf, put
from harness.security.authority import DAY, Authority

check = checks.Checks()
PUBLIC = Authority("public CA")
ISSUER = intermediate(PUBLIC)


def external(workspace, **options):
    """Writes a chain as a public CA issues it. Returns the settings for it."""
    chain = leaf(ISSUER, "node1", [x509.DNSName("*.log.test")], **options)
    chain.pem += ISSUER.pem
    put(workspace, external=chain)
    (workspace.path / "public.pem").write_bytes(PUBLIC.pem)
    files = workspace.certificate("external")
    return {"external.cert": files.certificate, "external.key": files.key, "external.hosts": "<id>.log.test"}


def admitted(site, credentials, ca, host="localhost", version=ssl.TLSVersion.TLSv1_3):
    """The ports that answer a client with this certificate."""
    greetings = {"rpc": b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0", "http": b"GET /livez HTTP/1.1\r\nhost: x\r\n\r\n",
                 "kafka": b"\0\0\0\x0a\0\x12" + bytes(8)}  # ApiVersions
    found = []
    for port, greeting in greetings.items():
        context = web.context(ca=ca)
        context.maximum_version = version
        context.set_alpn_protocols(["h2", "http/1.1", "kafka"])
        if credentials:
            context.load_cert_chain(credentials.certificate, credentials.key)
        try:
            plain = socket.create_connection((site.host, web.port(site, port)), checks.HANG)
            with context.wrap_socket(plain, server_hostname=host) as secured:
                secured.sendall(greeting)
                found += [port] if secured.recv(1) else []
        except ssl.SSLCertVerificationError:
            raise
        except (ssl.SSLError, ConnectionError):
            pass
    return found


def with_all_ports(workspace, settings):
    return Site(workspace, {"listen.http": "127.0.0.1:0", "listen.kafka": "127.0.0.1:0", **settings})


@check
def each_port_decides_whether_it_needs_a_certificate(workspace):
    for settings, expected in (({"kafka.clientAuth": "optional"}, ["kafka"]), ({"http.clientAuth": "optional"}, ["http"]),
                               ({"tls.clientAuth": "optional", "rpc.clientAuth": "require"}, ["http", "kafka"])):
        site = with_all_ports(workspace, settings).start()
        equal(admitted(site, None, workspace.certificate("root").ca), expected, f"open ports with {settings}")
        site.kill()


@check
def clients_outside_follow_external_names(workspace):
    """Their network has no way to the advertised addresses, and they trust only the public CA."""
    outside, ca = network.Place(1), workspace.path / "public.pem"
    flags = [f"--{key.replace('.', '-')}={value}" for key, value in external(workspace).items()]
    cluster = kafkas.Cluster(workspace, flags=[*flags, "--external-hosts=<id>.log.test,node3=third.log.test"])
    names = dict(zip(cluster.nodes, ["node1.log.test", "node2.log.test", "third.log.test"], strict=True))
    for node in cluster.nodes:
        node.flags += [f"--listen=0.0.0.0:{node.port}", f"--advertise-rpc={node.address}",
                       f"--listen-kafka=0.0.0.0:{node.kafka_port}", f"--listen-http=0.0.0.0:{node.http_port}"]
    cluster.start_without_timeouts().await_brokers()
    leader = cluster.leader()
    follower = next(node for node in cluster.nodes if node is not leader)
    host, token = names[follower], cluster.token()
    (workspace.path / "token").write_text(token)
    variables = {**os.environ, "DISTLOG_SERVERS": f"{host}:{follower.port}", "DISTLOG_CA": str(ca),
                 "DISTLOG_TOKEN_FILE": str(workspace.path / "token"),
                 "DISTLOG_TIMEOUT": servers.CLIENT_TIMEOUT, "PYTHONPATH": str(servers.REPOSITORY / "Sources/Client/Python")}
    client = servers.program("distlog-client")
    settings = cluster.librdkafka(token=token, bootstrap_servers=f"{host}:{follower.kafka_port}", ssl_ca_location=ca)
    kcat = ["kcat", *(f"-X{name}={value}" for name, value in settings.items()), "-m", "60", "-t", "default"]
    outside.run(client, "produce", input="swift\n", env=variables)
    outside.run(sys.executable, "-c", "import distlog; distlog.Client().produce('python')", env=variables)
    outside.run(*kcat, "-P", input="kafka\n")
    outside.run("curl", "-fsS", "--cacert", ca, "--oauth2-bearer", token, f"https://{host}:{follower.http_port}",
                "-d", '{"record": {"value": "aHR0cA=="}}')
    equal(outside.run(*kcat, "-C", "-e").split(), ["swift", "python", "kafka", "http"])
    outside.run(client, "cluster", "verify", env=variables)  # connects to each server

    with cluster.raw(follower) as inside:
        equal({broker.host for broker in inside.ask("Metadata", topics=[]).brokers}, {"127.0.0.1"})
    trusting = workspace.certificate("root")
    trusting.ca = ca
    public = {f"{name}:{node.port}" for node, name in names.items()}
    for address, credentials, expected in ((f"{host}:{follower.port}", trusting, public),
                                           (follower.address, cluster.root, {node.address for node in names})):
        with stubs.channel(address, credentials) as channel:
            watched = next(log_pb2_grpc.ClusterStub(channel).WatchServers(log_pb2.WatchServersRequest(), timeout=checks.HANG))
        equal({server.rpc_addr for server in watched.servers}, expected)


@check
def the_external_certificate_admits_nobody_and_is_renewed(workspace):
    site = with_all_ports(workspace, external(workspace, begins=-90 * DAY, lasts=DAY)).start()
    root, ca, everywhere = workspace.certificate("root"), workspace.path / "public.pem", ["rpc", "http", "kafka"]
    for trusted, host in ((ca, "node1.log.test"), (root.ca, "localhost")):
        equal(admitted(site, root, trusted, host), everywhere)
        equal(admitted(site, workspace.certificate("external"), trusted, host), [])
        equal(admitted(site, None, trusted, host), [])
    true("external.cert" in site.await_alarms("CERTIFICATE_EXPIRES"), "the alarm names the setting")
    external(workspace, key=rsa.generate_private_key(65537, 2048))  # tls.cert has another type of key
    site.await_alarms()
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        equal(admitted(site, root, ca, "node1.log.test", version), everywhere)
    plain = socket.create_connection((site.host, web.port(site)), checks.HANG)
    with web.context(ca=ca).wrap_socket(plain, server_hostname="node1.log.test") as secured:
        presented = ssl.DER_cert_to_PEM_cert(secured.getpeercert(binary_form=True))
    true(presented in (workspace.certificates / "external.pem").read_text(), "clients get the new certificate")


@check
def check_keeps_a_public_ca_out_of_tls_ca(workspace):
    settings = external(workspace)
    site = Site(workspace, settings)
    equal(site.check(), "", "warnings")
    site.set({"tls.ca": site.write("both.pem", (workspace.certificates / "ca.pem").read_bytes() + PUBLIC.pem)})
    true("admits all its clients" in site.check(), "a warning")
    said = Site(workspace, {"tls.cert": settings["external.cert"], "tls.key": settings["external.key"]}).check()
    true("belongs in external.cert" in said and "add its certificate" not in said, said)


@check
def plain_text_is_for_the_named_networks_and_hosts(workspace):
    http, kafka = clusters.free_ports(2)
    site = Site(workspace, {
        "listen.http": f"[::]:{http}", "http.tls": "off", "http.hosts": "Node1.log.test",
        "listen.kafka": f"{network.HOST}:{kafka}", "kafka.tls": "off",
        "plaintext.networks": "10.77.0.128/25, fd00::/8"}, rules=RULES.replace("p, root,", "p, anonymous,"))
    true("plain text is on at listen.http and listen.kafka for 10.77.0.128/25" in site.check(), "check says so")
    site.start()
    with rawkafka.Connection(network.HOST, kafka, None) as connection:
        equal(connection.create("orders", 1).error_code, 0)
    for headers, status in (({}, 200), ({"host": "node1.LOG.test"}, 200), ({"host": "[fd00::1]:80"}, 200),
                            ({"host": "other.test"}, 403), ({"host": "10.77.0.254.other.test"}, 403),
                            ({"origin": "http://other.test"}, 403), ({"referer": "http://other.test/"}, 403)):
        answer = web.ask(http, path="/v1/logs", host=network.HOST, headers=headers)
        equal((answer.status, answer.headers["cross-origin-resource-policy"]), (status, "same-origin"), str(headers))
    equal(web.ask(http, path="/v1/logs").status, 200, "status for loopback")
    with browser.opened() as profile:
        page = profile.new_page()
        page.set_default_timeout(1000 * checks.HANG)
        page.goto(f"http://node1.log.test:{http}/ui")
        page.get_by_text("plain text is on").wait_for()
        page.locator("#logs").get_by_text("orders").wait_for()
    # After the browser, which drops its requests when an interface changes.
    stranger = network.Place(127)
    for port in (http, kafka):
        # An admitted connection would stay open.
        equal(stranger.run("bash", "-c", f"cat </dev/tcp/{network.HOST}/{port}"), "")
        site.logs("not in plaintext.networks", stranger.host, str(port))


@check
def no_other_site_embeds_a_named_host_on_loopback(workspace):
    http, = clusters.free_ports(1)
    Site(workspace, {"listen.http": f"127.0.0.1:{http}", "http.tls": "off", "http.hosts": "logs.test"},
         rules=RULES.replace("p, root,", "p, anonymous,")).start()
    # As a browser asks for an image or script without TLS: with neither Origin nor Sec-Fetch-Site.
    for host, page, status in (("logs.test", "http://logs.test/ui", 200), ("logs.test", "https://logs.test/ui", 200),
                               ("logs.test", "http://other.test/", 403), ("logs.test", "http://logs.test.other.test/", 403),
                               ("other.test", "http://other.test/", 403)):
        answer = web.ask(http, path="/v1/logs", headers={"host": host, "referer": page})
        equal((answer.status, answer.headers.get("cross-origin-resource-policy")), (status, "same-origin"), f"{host} from {page}")
    answer = web.ask(http, "POST", "/v1/group/billing/work", b"{}")
    true(b"/v1/group/billing/work takes no body" in answer.body, "a wrong path is named")


if __name__ == "__main__":
    checks.give_up_after(600)
    if not network.inside_own_network():
        print("NOT TRIED: no network namespace can be created here")
        sys.exit()
    network.name_hosts(dict.fromkeys(["node1.log.test", "node2.log.test", "third.log.test"], network.HOST))
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
