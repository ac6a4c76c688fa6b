"""The command line and the Python library of 1.1.0 read compacted logs, with cursors and in groups.

    upgrade_clients.py --old FOLDER [CHECK ...]

FOLDER has `distlog-client` of 1.1.0; `make old VERSION=1.1.0` builds it. The library comes from the repository's history.
"""

# no test: `make test-upgrade` runs it

import argparse
import importlib
import json
import os
import re
import subprocess
import sys
from unittest import mock

from harness import checks, clusters, loading, servers
from harness.checks import equal, true
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.storage.compactionmodel import LOGS, Model
from harness.workers.groupcalls import Group

check = checks.Checks()
PLAIN = ["s-inner", "s-edges", "s-gone"]


def released_library(folder):
    commit = re.search(r"^1\.1\.0 +(\w+)", (servers.REPOSITORY / "scripts/versions.txt").read_text(), re.M)[1]
    archive = subprocess.check_output(["git", "archive", f"{commit}:Sources/Client/Python", "distlog"], cwd=servers.REPOSITORY)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    loading.prefer(folder)
    # The harness has loaded the current library.
    for name in [name for name in sys.modules if name.split(".")[0] == "distlog"]:
        del sys.modules[name]
    library = importlib.import_module("distlog")
    true(library.__file__.startswith(str(folder)), f"{library.__file__} is the released library")
    return library


def in_groups(model):
    """The remaining records. Groups call partition 0 by the name of its topic."""
    return sorted((log.removesuffix("@0"), offset, value) for log, offset, value in model.kept(*LOGS))


def have_finished(model, name):
    for log in PLAIN:
        cursor = model.client.cursors.GetCursor(pb.GetCursorRequest(log=log, name=name), timeout=checks.HANG)
        equal(cursor.next_offset, model.ends[log], f"the cursor of {log}")
        equal({slot.state.position for slot in Group(model.client, name + log).show().slots}, {model.ends[log]}, log)
    info = Group(model.client, name).show()
    equal((info.lag, info.lost), (0, 0))


@check
def the_python_library(cluster, model, old):
    distlog, root = released_library(cluster.workspace.path), cluster.root
    with distlog.Client(cluster.addresses(), ca=root.ca, cert=root.certificate, key=root.key) as client:
        for log in PLAIN:
            kept = model.offsets(log)
            equal([record.offset for record in client.consume(distlog.Tail(2), log=log, stop="end")], kept[-2:], log)
            equal([record.offset for record in client.consume(log=log, cursor="python", stop="end")], kept, log)
            equal(sorted(work.offset for work in client.group(f"python{log}", log, stop="end")), kept, log)
        kept = model.kept(*LOGS)
        equal([(record.log, record.offset, record.value) for record in client.consume(logs=["s-*"], stop="end")], kept)
        equal(sorted((work.log, work.offset, work.value) for work in client.group("python", "s-*", stop="end")), in_groups(model))
    have_finished(model, "python")


@check
def the_command_line(cluster, model, old):
    def consume(*words):
        lines = cluster.client("consume", *words, "--format", r"%l %o %v\n").splitlines()
        return [(log.decode(), int(at), value) for log, at, value in (line.split(b" ") for line in lines if line)]
    with mock.patch.dict(os.environ, DISTLOG_BIN_DIR=old):
        for log in PLAIN:
            equal(consume(log, "--from", "tail:2"), model.kept(log)[-2:], log)
            equal(consume(log, "--cursor", "swift"), model.kept(log), log)
            equal(sorted(consume(log, "--group", f"swift{log}")), model.kept(log), log)
        equal(consume("s-*"), model.kept(*LOGS))
        equal(sorted(consume("s-*", "--group", "swift")), in_groups(model))
        for log in PLAIN[:2]:
            true(json.loads(cluster.client("-o", "json", "cluster", "verify", "--log", log))["same"], f"the checksums of {log}")
    have_finished(model, "swift")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--old", required=True)
    parser.add_argument("only", nargs="*")
    arguments = parser.parse_args()
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, count=1, expected=1).start()
        model = Model(Client(cluster.leader()), LOGS)
        model.compact()
        return check.run(cluster, model, arguments.old, only=arguments.only)


if __name__ == "__main__":
    sys.exit(main())
