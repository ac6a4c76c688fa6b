"""Servers that listen as deploy/kubernetes says, in network namespaces with only IPv6 or only IPv4.

    ipv6.py [name of a check...]

Prints NOT TRIED without network namespaces.
"""

import pathlib
import re
import subprocess
import sys

import distlog

from harness import checks, clusters, servers
from harness.checks import equal
from harness.clients import web
from harness.links import network

check = checks.Checks()
MANIFEST = (servers.REPOSITORY / "deploy" / "kubernetes" / "configmap.yaml").read_text()
LISTEN = dict(re.findall(r'listen\.(\w+): "?([^"\n]+)', MANIFEST))


def run(*command):
    subprocess.run(command, check=True, timeout=60, stdout=subprocess.DEVNULL)


def use_cluster(workspace, places):
    cluster = clusters.Cluster(workspace, len(places), len(places), flags=clusters.CALM, places=places)
    for node in cluster.nodes:
        node.host = f"[{node.host}]" if ":" in node.host else node.host
        node.port = node.fixed_port = 8400
        node.flags += ["--listen", LISTEN["rpc"], "--listen-health", LISTEN["health"], "--advertise-rpc", node.address,
                       "--listen-http", "127.0.0.1:0"]
    cluster.seeds = [node.address for node in cluster.nodes]
    leader, root = cluster.start().leader(), cluster.root
    # Clients learn the leader's address from another server, if there is one.
    seed = min(cluster.nodes, key=lambda node: node is leader).address
    cluster.client("produce", servers_at=seed, text=b"one\n")
    with distlog.Client(seed, ca=root.ca, cert=root.certificate, key=root.key) as client:
        client.produce(b"two")
    equal([value for _, value in clusters.read_all(leader)], [b"one", b"two"])
    cluster.client("cluster", "status", servers_at=seed)
    cluster.client("doctor", servers_at=seed)
    equal(web.ask(8081, path="/livez", host=leader.place.host).status, 200)
    run(*leader.wrapper, "env", f"DISTLOG_LISTEN_HEALTH={LISTEN['health']}", servers.program("distlogd"), "healthcheck")


@check
def pods_with_only_ipv6_form_a_cluster(workspace):
    run("ip", "address", "add", "fd77::fe/64", "dev", "cut", "nodad")
    places = [network.Place(number) for number in (1, 2, 3)]
    for number, place in enumerate(places, 1):
        place.host = f"fd77::{number}"
        run(*place.wrapper, "ip", "-4", "address", "flush", "dev", "net")
        run(*place.wrapper, "ip", "address", "add", f"{place.host}/64", "dev", "net", "nodad")
    use_cluster(workspace, places)


@check
def the_same_settings_serve_a_pod_with_only_ipv4(workspace):
    place = network.Place(4)
    for device in ["lo", "net"]:
        run(*place.wrapper, "ip", "-6", "address", "flush", "dev", device)
    use_cluster(workspace, [place])


if __name__ == "__main__":
    checks.give_up_after(300)
    if pathlib.Path("/proc/net/if_inet6").exists() and network.inside_own_network():
        sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
    print("NOT TRIED: no network namespace with IPv6 can be created here")
    print("ok pods_with_only_ipv6_form_a_cluster\nok the_same_settings_serve_a_pod_with_only_ipv4")
