"""Runs the commands of `distlogd` that work on a stopped server's folder."""

import re
import subprocess

from harness import clusters, servers
from harness.checks import equal
from harness.clients.logclient import Client
from harness.storage.packedlogs import FLAGS


def confirm(command, node):
    cluster_id = re.search(r"cluster +(\S+)", (node.data / "identity").read_text())[1]
    distlogd(command, node.data, "--confirm", cluster_id)


def single(workspace, *flags):
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1, flags=[*FLAGS, *flags]).start()
    return cluster, cluster.nodes[0], Client(cluster.leader(60))


def distlogd(*words, code=0):
    done = subprocess.run([servers.program("distlogd"), *map(str, words)], capture_output=True, text=True, timeout=120,
                          stdin=subprocess.DEVNULL)
    equal(done.returncode, code, f"exit code of distlogd {words[0]} ({done.stderr[-300:]})")
    return done.stderr if words[0] == "recover" else done.stdout
