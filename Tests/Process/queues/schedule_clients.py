"""Schedules in `distlog-client`, and so in the Swift library, and in both clients of the Python library.

    schedule_clients.py [CHECK ...]
"""

import asyncio
import base64
import datetime
import json
import shlex
import sys
import zoneinfo

import distlog
from distlog import DistlogError
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true
from harness.clients.pythonlibrary import connect, raises, values

check = checks.Checks()

# Half a year away, so that no time comes during the test.
MONTH = (datetime.date.today().month + 5) % 12 + 1
CRON = f"0 3 1 {MONTH} *"


def run(cluster, line, **options):
    return cluster.client("queue", "schedule", *shlex.split(line), **options).decode()


def ask(cluster, line, **options):
    return json.loads(run(cluster, f"{line} -o json", **options))


def check_next_times(times):
    in_berlin = [time.astimezone(zoneinfo.ZoneInfo("Europe/Berlin")) for time in times]
    equal([(time.year - in_berlin[0].year, time.month, time.day, time.hour) for time in in_berlin],
          [(years, MONTH, 1, 3) for years in range(3)], "the next times")


@check
def the_command_line_sets_lists_runs_and_deletes(cluster, client):
    client.create_queue("shell")
    line = f"set shell nightly --cron '{CRON}' --zone Europe/Berlin -H team=café sales"
    true("would be set" in run(cluster, f"{line} --dry-run"), "a dry run says so")
    equal(client.schedules("shell"), [])
    found = ask(cluster, line)
    times = [text[:19] for text in found.pop("next")]
    check_next_times([datetime.datetime.fromisoformat(text + "+00:00") for text in times])
    equal(found, {"name": "nightly", "cron": CRON, "zone": "Europe/Berlin", "value": base64.b64encode(b"sales").decode(),
                  "headers": {"team": "café"}, "added": 0, "skipped": 0, "lastIsActive": False, "changed": True})
    equal(run(cluster, line).splitlines(),
          ["the schedule nightly is unchanged; its next times are", *(f"  {text}Z" for text in times)])
    equal(run(cluster, "run shell nightly"), "added the job at offset 0\n")
    true("offset 0 is still waiting" in run(cluster, "run shell nightly", code=12), "the second run names the job")
    equal(values(client, "shell"), ["sales"])
    equal(ask(cluster, "set shell rare --every 36500d")["everySeconds"], 36_500 * 86_400)
    _, nightly, rare = run(cluster, "list shell").splitlines()
    true(all(text in nightly for text in (CRON, "Europe/Berlin", times[0], "offset 0, waiting or running")), nightly)
    true("every 36500 d" in rare, rare)
    run(cluster, "delete shell nightly", text=b"", code=64, says="delete the schedule nightly")
    run(cluster, "delete shell nightly --yes")
    for flag in "--yes", "--dry-run":
        run(cluster, f"delete shell nightly {flag}", code=1, says='no schedule "nightly"')
    equal([each["name"] for each in ask(cluster, "list shell")["schedules"]], ["rare"])


@check
def a_schedule_loses_no_part_that_a_change_leaves_out(cluster, client):
    def stored():
        (found,) = client.schedules("parts")
        return found.cron, found.zone, found.value, found.headers
    client.create_queue("parts")
    whole = {"value": "sales", "zone": "Europe/Berlin", "headers": {"a": "1"}}
    client.set_schedule("parts", "one", cron=CRON, **whole)
    for rest, lost in (("", "zone and value and headers"), ("--dry-run -H a=1 sales", "zone"), ("--zone UTC -H a=1", "value"),
                       ("--zone UTC sales", "headers")):
        run(cluster, f"set parts one --cron @yearly {rest}", code=1, says=f"would lose its {lost}:")
    for part in whole:
        rest = {name: each for name, each in whole.items() if name != part}
        raises(DistlogError, lambda rest=rest: client.set_schedule("parts", "one", cron="@yearly", **rest), f"lose its {part}:")
    equal(stored(), (CRON, "Europe/Berlin", b"sales", {"a": "1"}))
    run(cluster, f"set parts one --cron '{CRON}' --zone UTC --no-headers ''")
    equal(stored(), (CRON, "UTC", b"", {}))
    client.set_schedule("parts", "one", cron=CRON, **whole)
    client.set_schedule("parts", "one", "", every=4_000_000_000, headers={})
    equal(stored(), (None, None, b"", {}))


@check
def the_command_line_names_the_cause_of_a_refusal(cluster, client):
    client.create_queue("wrong")
    for flags, code, cause in (
            ("", 64, "either --cron"), ("--cron @daily --every 1h", 64, "either --cron"),
            ("--every 1h --zone UTC", 64, "either --cron"), ("--every 1h -H a=1 -H a=2", 64, "different names"),
            ("--every 1500ms", 1, "whole seconds"), ("--every 0", 1, "too small"),
            ("--cron '0 24 * * *'", 1, "from 0 to 23"), ("--cron '0 0 30 2 *'", 1, "matches no date"),
            ("--cron @daily --zone Europe/Bonn", 1, "Europe/Bonn"), ("--every 1h -H distlog-id=1", 1, "distlog-id")):
        run(cluster, f"set wrong one {flags}", code=code, says=cause)
    equal(client.schedules("wrong"), [])


@check
def python_sets_lists_runs_and_deletes(_, client):
    client.create_queue("python")
    given = {"cron": CRON, "zone": "Europe/Berlin", "headers": {"team": "café"}}
    client.set_schedule("python", "nightly", b"\xff", dry_run=True, **given)
    equal(client.schedules("python"), [])
    first, second = (client.set_schedule("python", "nightly", b"\xff", **given) for _ in range(2))
    check_next_times(first.next_times)
    equal(second, distlog.ScheduleInfo("nightly", every=None, value=b"\xff", next_times=first.next_times, added=0, skipped=0,
                                       last_offset=None, last_is_active=False, changed=False, **given))
    equal((first.changed, client.schedules("python")), (True, [second]))
    runs = [client.run_schedule("python", "nightly") for _ in range(2)]
    equal([(each.changed, each.last_offset, each.last_is_active) for each in runs], [(True, 0, True), (False, 0, True)])
    record = client.job("python", 0).record
    equal((record.value, dict(record.headers)["team"].decode()), (b"\xff", "café"))
    client.delete_schedule("python", "nightly")
    raises(DistlogError, lambda: client.run_schedule("python", "nightly"), "SCHEDULE_NOT_FOUND")
    for kind, arguments, cause in (
            (TypeError, {}, "either `cron`"), (TypeError, {"every": 60, "zone": "UTC"}, "either `cron`"),
            (TypeError, {"every": "10m"}, "timedelta"), (TypeError, {"every": 60, "value": {}}, "str or bytes"),
            (TypeError, {"cron": CRON, "zone": datetime.timezone.utc}, "a name"), (ValueError, {"every": 1.5}, "whole number"),
            (ValueError, {"every": 0}, "whole number"), (DistlogError, {"cron": "daily"}, "five fields")):
        raises(kind, lambda arguments=arguments: client.set_schedule("python", "wrong", **arguments), cause)


@check
def a_list_has_all_pages(cluster, client):
    names = [f"tenant-{number:03}" for number in range(101)]

    async def fill():
        async with connect(cluster.leader(), kind=distlog.aio.Client, timeout=HANG) as other:
            await asyncio.gather(*(other.set_schedule("many", name, every=datetime.timedelta(days=36_500)) for name in names))
            return await other.schedules("many")

    client.create_queue("many")
    equal([(each.name, each.every, each.zone) for each in asyncio.run(fill())], [(name, 36_500 * 86_400, None) for name in names])
    equal([each["name"] for each in ask(cluster, "list many")["schedules"]], names)


def main():
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
        with connect(cluster.leader(), timeout=HANG) as client:
            return check.run(cluster, client, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
