"""Clusters with health ports, and what those answer."""

from harness import checks, clusters
from harness.clients import web


def cluster(workspace, *flags):
    """Three servers with health ports that are known before they are ready."""
    made = clusters.Cluster(workspace, flags=[*clusters.CALM, *flags])
    for node, port in zip(made.nodes, clusters.free_ports(3), strict=False):
        node.health = port
        node.flags = [*node.flags, "--listen-health", f"127.0.0.1:{port}"]
    return made


def page(node, path):
    try:
        answer = web.ask(node.health, path=path, timeout=checks.HANG)
        return answer.status, answer.body.decode()
    except OSError:
        return None, ""


def why(node):
    return page(node, "/readyz?verbose")[1]
