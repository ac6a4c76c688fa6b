"""Readers in processes of their own, and the events that they print."""

import contextlib
import os
import subprocess

from harness import clusters, servers


def environment(cluster):
    root = cluster.root
    return dict(os.environ, DISTLOG_SERVERS=",".join(node.address for node in cluster.nodes), DISTLOG_CA=root.ca,
                DISTLOG_CERT=root.certificate, DISTLOG_KEY=root.key, DISTLOG_TIMEOUT=servers.CLIENT_TIMEOUT,
                HOME=str(cluster.workspace.path))


def alone(workspace, *flags):
    """A cluster of one server, which keeps its port over a restart."""
    cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1, flags=list(flags)).start()
    return cluster, cluster.leader(60)


@contextlib.contextmanager
def running(cluster, *words, **pipes):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **pipes}
    command = ["setpriv", "--pdeathsig", "KILL", servers.program("distlog-client"), "--timeout", "60s", *words]
    with subprocess.Popen(command, env=environment(cluster), bufsize=0, **pipes) as process:
        try:
            yield process
        finally:
            process.kill()


def events(answers):
    """(log, offset) for each record, and (log, cause, lost_records) for each gap."""
    for answer in answers:
        if answer.gap:
            yield answer.log, answer.gap, answer.lost_records
        for record in answer.records:
            yield answer.log, record.offset


def after(client, position, *logs, **fields):
    return list(events(client.in_order(*logs, position=position, **fields)[1]))
