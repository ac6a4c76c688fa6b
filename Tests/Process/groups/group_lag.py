"""What the command line reports of a group: its lag when slots are apart, and its last commit."""

import json
import sys

from harness import checks, clusters, servers
from harness.checks import equal, true
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2 as pb
from harness.storage.packedlogs import crc32c
from harness.workers.groupcalls import Group, step

check = checks.Checks()
SLOTS = 8


def write(client, log, keys):
    for first in range(0, len(keys), 150):
        records = [pb.Record(key=key, value=b"x") for key in keys[first:first + 150]]
        client.log.Produce(pb.ProduceRequest(log=log, records=records), timeout=checks.HANG)


def leave_behind(client, name, source, key):
    """A new group whose slots have passed all records, except the slot of `key`."""
    group = Group(client, name).join(source, slots=SLOTS)
    end = group.show().end_position
    group.commit(*(step(slot, end) for slot in group.own.slots if slot.slot != crc32c(key) % SLOTS))
    return group


def shown(cluster, name):
    return json.loads(cluster.client("-o", "json", "group", "show", name))


@check
def lag_leaves_out_what_other_slots_have_handled(cluster):
    client = Client(cluster.leader())
    for log, count, tolerance in ("few", 900, 0), ("many", 9000, 0.05):
        keys = [b"hot" if number % 4 == 1 else b"%d" % (number % 100) for number in range(count)]
        waiting = sum(crc32c(key) % SLOTS == crc32c(b"hot") % SLOTS for key in keys)
        client.create(log)
        write(client, log, keys)
        groups = [leave_behind(client, log, log, b"hot"), leave_behind(client, f"{log}-prefix", f"{log}*", b"hot")]
        write(client, log, keys[:7])
        for group in groups:
            lag = shown(cluster, group.name)["lag"]
            true(abs(lag - waiting - 7) <= tolerance * waiting, f"{group.name} has the lag {lag}, not {waiting + 7}")


@check
def lag_is_zero_only_if_no_record_waits(cluster):
    client = Client(cluster.leader())
    for log, keys, lag in ("none", [b"a"] * 50, 0), ("late", [b"a"] * 3000 + [b"b"], 1):
        client.create(log)
        write(client, log, keys)
        info = leave_behind(client, log, log, b"b").show()
        equal((info.lag, info.oldest_waiting_unix_nano > 0), (lag, lag > 0), log)


@check
def lag_over_many_logs_follows_appends_and_deletions(cluster):
    client = Client(cluster.leader())
    logs = [f"wide-{number}" for number in range(40)]
    for log in *logs, "outside":
        client.create(log)

    def append(names):
        client.produce_all(*(request(log, b"a", b"b") for log in [*names, "outside"]))

    append(logs[:30])
    groups = [Group(client, f"wide-{number}").join("wide-*", "wide-1*", slots=1) for number in range(2)]
    groups[1].move(groups[1].show().end_position)
    for change, lags in [
        (lambda: None, [60, 0]),
        (lambda: append(logs[20:]), [100, 40]),
        (lambda: append(logs[20:]), [140, 80]),
        (lambda: append(logs[:1]), [142, 82]),
        (lambda: client.truncate("wide-20", 1), [141, 82]),
        (lambda: client.truncate("wide-21", 3), [138, 81]),
        (lambda: client.delete("wide-22"), [132, 77]),
    ]:
        change()
        equal([group.show().lag for group in groups], lags)


@check
def a_new_group_has_no_time_of_a_commit(cluster):
    table = cluster.client("group", "create", "new", "default").decode()
    true("never" in table and "1970-" not in table, table)
    true("updated" not in shown(cluster, "new"), "the JSON has a time")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(clusters.Cluster(workspace, flags=clusters.CALM).start(), only=sys.argv[1:]))
