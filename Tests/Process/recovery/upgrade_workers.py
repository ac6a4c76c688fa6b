"""Workers over HTTP carry their receipts between servers of 1.3.0 and of this build, under a leader of either.

    upgrade_workers.py --old FOLDER

FOLDER has the programs of 1.3.0; `make old VERSION=1.3.0` builds them.
"""

# no test: `make test-upgrade` runs it

import argparse
import itertools
import json
import os
import sys
from unittest import mock

from harness import checks, servers
from harness.checks import equal
from harness.clients import streams, web
from harness.clients.streams import JSON, Stream

check = checks.Checks()


def post(node, path, body):
    answer = web.ask(web.port(node), "POST", f"/v1/{path}", body, None, web.context(node.workspace.certificate("root")))
    equal(answer.status, 200, f"the status of {path} ({answer.body[:400]})")
    return answer.json()


def share_a_group(cluster, order):
    """Two workers ask the servers in this order. The first begins without results, and the record 7 kills its worker."""
    source, out = (Stream(cluster.nodes[1], JSON) for _ in range(2))
    source.put()
    out.put()
    cluster.client("group", "create", source.name, source.name, "--slots", "4", "--max-attempts", "1", "--retry-delay", "1ms",
                   "--dead-letter-log", f"{source.name}-dead")
    lines = [json.dumps({"key": f"k{number}", "value": number}) for number in range(12)]
    post(order[0], f"records/{source.name}", "\n".join(lines))
    nodes, last = itertools.cycle(order), {"a": {"records": []}, "b": {"records": []}}

    def work(name, results):
        request = {"worker": name, "lease": 600, "wait": 0.01, "max": 4, "receipt": last[name].get("receipt"), "results": results}
        last[name] = post(next(nodes), f"groups/{source.name}/work", json.dumps(request))

    for name in "abaa":
        work(name, [])
    for name in itertools.cycle("aabb"):
        if any(each["value"] == 7 for each in last[name]["records"]):
            last[name] = {"records": []}
        work(name, [{"id": each["id"], "outputs": [{"log": out.name, "value": each["value"]}]} for each in last[name]["records"]])
        if len(stored := out.get().json()) >= 11:
            return equal(sorted(stored), [number for number in range(12) if number != 7], "the list of outputs")


@check
def receipts_are_understood_by_both_versions(cluster):
    old, new, _ = cluster.nodes
    for leader in old, new:
        if cluster.leader() is not leader:
            cluster.client("cluster", "transfer", leader.id)
        cluster.await_followers()
        for order in (old, new), (new, old):
            share_a_group(cluster, order)


@check
def a_downgrade_keeps_members_suspects_and_records_that_were_put_off(cluster):
    old, new, _ = cluster.nodes
    if cluster.leader() is not new:
        cluster.client("cluster", "transfer", new.id)
    cluster.await_followers()
    source, out = (Stream(new, JSON) for _ in range(2))
    source.put()
    out.put()
    cluster.client("group", "create", source.name, source.name, "--slots", "2")
    post(new, f"records/{source.name}", "\n".join(json.dumps({"value": number}) for number in range(12)))

    def work(node, **request):
        request |= {"worker": "w", "lease": 600, "wait": 0.01, "max": 4}
        return post(node, f"groups/{source.name}/work", json.dumps(request))

    for instance in "abc":  # two deaths
        last = work(new, instance=instance)
    last = work(new, receipt=last["receipt"])
    last = work(new, receipt=last["receipt"], results=[{"id": last["records"][0]["id"], "retryAfter": 600}])
    cluster.client("group", "resume", source.name)
    for node in cluster.nodes:
        node.terminate()
    with mock.patch.dict(os.environ, DISTLOG_BIN_DIR=folder):
        for node in cluster.nodes:
            node.start()
    cluster.await_followers()
    while len(stored := out.get().json()) < 12:
        results = [{"id": each["id"], "outputs": [{"log": out.name, "value": each["value"]}]} for each in last["records"]]
        last = work(old, receipt=last["receipt"], results=results)
        equal(last["notAccepted"], [])
    equal(sorted(stored, key=lambda number: number % 2), [*range(0, 12, 2), *range(1, 12, 2)])


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--old", required=True)
    folder = parser.parse_args().old
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        servers.POLICY = workspace.path / "policy-1.3.csv"
        servers.POLICY.write_text(servers.OLD_POLICY.read_text() + "p, root, *, group\n")
        # A cluster that this build has formed has a feature level that 1.3.0 refuses.
        with mock.patch.dict(os.environ, DISTLOG_BIN_DIR=folder):
            cluster = streams.cluster(workspace)
        for node in cluster.nodes[1:]:
            node.terminate()
            node.start()
            cluster.await_followers()
        sys.exit(check.run(cluster.await_followers()))
