"""Damages the disk of one server in a cluster again and again, under load. The server must repair the damage.

    cluster_damage.py [--runs N] [--seed S]

In each run, one server is killed, stopped or left running. Then a bit of its acknowledged entries, of a header or of an
index is flipped, or a page of entries is zeroed. If the server was down, it starts again. Then `cluster verify` must
find all servers equal, and no acknowledged record may be missing. At the end `distlogd verify` checks every folder byte
by byte.
"""

# ci: --runs 2 --seed 3 => run 2, all_runs
# long: --runs 5 --seed 3 => run 5, all_runs

import argparse
import json
import random
import subprocess
import sys

from harness import checks, clusters, servers
from harness.clients.history import judge
from harness.clients.writeload import Load

HEADER = 64


def used(path):
    """Size of a file without the zeros at its end, which are reserved space."""
    return len(path.read_bytes().rstrip(b"\0"))


def damage(node, chance, only_entries):
    """Damages one place. Returns a description."""
    # Headers are only checked when a server starts, and once a day.
    kind = chance.choice(("bit", "bit", "bit", "page", "index") + (("header",) if not node.is_up() else ()))
    kind = "bit" if only_entries else kind
    suffix = "index" if kind == "index" else "store"
    files = sorted(node.data.glob(f"logs/*/*.{suffix}"))
    # Spares the last two entries. If they are just being written, damage counts as a torn write, and they may be cut.
    least = 600 if suffix == "index" else 8000
    files = [file for file in files if used(file) > HEADER + least]
    if not files:
        return "nothing: too little is there"
    file = chance.choice(files)
    start, end = (0 if suffix == "index" or kind == "header" else HEADER), used(file) - (400 if suffix == "index" else 6000)
    if kind == "header":
        end = HEADER
    with open(file, "r+b", buffering=0) as store:
        place = chance.randrange(start, end)
        store.seek(place)
        if kind == "page":
            store.write(bytes(min(4096, end - place)))
        else:
            byte = store.read(1)[0]
            store.seek(place)
            store.write(bytes([byte ^ 1 << chance.randrange(8)]))
    return f"{kind} {file.name} at {place} of {end}"


def is_repaired(cluster, end):
    """Whether all servers have the same records, at least up to offset `end`. A server that is behind has not
    yet read the damaged part."""
    found = subprocess.run(
        [servers.program("distlog-client"), "--servers", cluster.addresses(), "--ca", cluster.root.ca,
         "--cert", cluster.root.certificate, "--key", cluster.root.key, "--timeout", servers.CLIENT_TIMEOUT, "-o", "json", "cluster", "verify"],
        capture_output=True, timeout=60)
    checks.true(found.returncode in (0, 10), f"exit code {found.returncode} of cluster verify: {found.stderr.decode()}")
    checks.true(b"is damaged" not in found.stderr or b"again in a moment" in found.stderr, found.stderr.decode())
    if found.returncode != 0:
        return False
    told = json.loads(found.stdout)
    return told["same"] and int(told["endOffset"]) >= end


def check_errors_of_lost_files(node):
    """For files that no other server can restore, the error at a start names the file and a remedy."""
    checks.equal(node.terminate(), 0, "exit code")
    folder = next(node.data.glob("logs/*"))
    # Damages both copies where there are two, then removes the file.
    for file in (node.data / "formation", node.data / "identity", folder / "meta", folder / "hardstate"):
        good = file.read_bytes()
        for bad in (bytes(byte ^ 0xFF for byte in good), None):
            if bad is None:
                file.unlink()
            else:
                file.write_bytes(bad)
            known = len(node.log())
            node.begin()
            checks.equal(node.wait(20), 74, f"exit code without a good {file.name}")
            told = node.log()[known:]
            checks.true(file.name in told and "have a leader, remove this server" in told, f"{file.name}, {bad is None}: {told}")
            checks.true("requesting the entries from" not in told, told)
            if file.name in ("formation", "hardstate"):
                checks.true("otherwise keep the folder" in told, told)
                dumped = subprocess.run([servers.program("distlogd"), "dump", node.data], capture_output=True, timeout=120)
                checks.equal(dumped.returncode, 0, f"exit code of dump without a good {file.name} ({dumped.stderr})")
                checks.true(dumped.stdout, "dump prints records")
        file.write_bytes(good)
    node.start()


def main():
    options = argparse.ArgumentParser()
    options.add_argument("--runs", type=int, default=6)
    options.add_argument("--seed", type=int, default=1)
    options = options.parse_args()
    checks.give_up_after(120 + 30 * options.runs)
    chance = random.Random(options.seed)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=["--storage-segment-bytes", "1MiB"]).start()
        load = Load(cluster, 4, options.seed)
        checks.within(20, lambda: clusters.first_offset(cluster.nodes[0]) is not None, "the first server has records")
        check_errors_of_lost_files(cluster.nodes[0])
        for run in range(1, options.runs + 1):
            before = len(load.history.acknowledged)
            checks.within(60, lambda: len(load.history.acknowledged) > before + 500, "records are acknowledged")
            node = chance.choice(cluster.nodes)
            how = chance.choice(("killed", "stopped", "running"))
            if how == "killed":
                node.kill()
            elif how == "stopped":
                checks.equal(node.terminate(), 0, "exit code")
            end = max(list(load.history.acknowledged.values())) + 1
            # Only entries are restored from other servers, which the end expects at least once.
            what = damage(node, chance, only_entries=run == 1)
            if how != "running":
                node.start()
            checks.within(40, lambda: is_repaired(cluster, end), f"all are equal after {node.id} {how}, {what}")
            print(f"ok run {run}", flush=True)
            print(f"  {node.id} {how}, {what}", file=sys.stderr)
        load.finish()
        cluster.verify()
        for node in cluster.nodes:
            checks.equal(judge(load.history, clusters.read_all(node)), [], f"{node.id} (seed {options.seed})")
        for node in cluster.nodes:
            checks.equal(node.terminate(), 0, "exit code")
            found = subprocess.run(
                [servers.program("distlogd"), "verify", str(node.data)], capture_output=True, timeout=60)
            faults = [line for line in found.stdout.decode().splitlines() if ", byte " in line]
            # An index is only repaired when it is used, so a damaged one may be left.
            checks.equal([line for line in faults if ".index, " not in line], [], f"distlogd verify of {node.id}")
            checks.true(found.returncode == (10 if faults else 0), f"exit code {found.returncode} of distlogd verify")
        repaired = sum(node.log().count("the damaged entries were restored") for node in cluster.nodes)
        checks.true(repaired > 0, "nothing was repaired: no server has noticed any damage")
        print(f"{len(load.history.acknowledged)} acknowledged, none lost; repaired {repaired} times", file=sys.stderr)
        print("ok all_runs")


if __name__ == "__main__":
    main()
