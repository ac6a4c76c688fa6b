"""Compares the next times of schedules with those of the library cronsim, which follows Debian's cron.

    schedule_times.py [CHECK ...]

Each check named `unlike_cronsim_…` shows one deliberate difference.
"""

# ci:
# long:

import datetime
import itertools
import random
import sys
import zoneinfo

import grpc
from cronsim import CronSim, CronSimError
from harness import checks, clusters, servers
from harness.checks import equal, true
from harness.clients.pythonlibrary import connect, raises
from harness.clients.stubs import log_pb2 as pb
from harness.workers.queueworkers import client

check = checks.Checks()

ZONES = [
    "UTC", "Europe/Berlin", "America/New_York", "Asia/Kathmandu",
    "Australia/Lord_Howe",  # changes by half an hour
    "Pacific/Chatham",  # changes at 02:45
    "America/Havana", "America/Santiago",  # change at midnight
    "Europe/Dublin",  # its standard time is that of summer
    "America/Nuuk", "Asia/Jerusalem",  # their rules have hours below 0 and above 24
    "Africa/Casablanca",  # its table reaches far beyond 2037
    "Antarctica/Troll",  # changes by two hours
]
# Here cronsim errs for expressions with a star, as two checks below show. `times_on_the_clock` stands in for it.
UNEVEN = {"Australia/Lord_Howe", "Pacific/Chatham", "America/Havana", "America/Santiago"}
TIMES = 5
YEARS = [2011, 2027, 2037, 2038, 2040, 2100, 2399]
MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()
WEEKDAYS = "sun mon tue wed thu fri sat".split()
DAY = 86_400


def local(second, zone):
    return datetime.datetime.fromtimestamp(second, zoneinfo.ZoneInfo(zone))


def cronsim_times(cron, zone, after):
    return (int(time.timestamp()) for time in CronSim(cron, local(after, zone)))


def random_field(chance, low, high, likely, names=()):
    def text(number):
        return names[number - low] if number - low < len(names) and chance.random() < 0.3 else str(number)

    def item():
        first = chance.choice([likely, chance.randint(low, high)])
        last = chance.randint(first, high)
        step = chance.randint(1, (high - low) // 2)
        return chance.choice([text(first), text(first), f"{text(first)}-{text(last)}",
                              f"{first}-{last}/{step}", f"{first}/{step}"])

    return chance.choice(["*", f"*/{chance.randint(2, high)}", item(), item(), ",".join(item() for _ in range(3))])


def changes_of(zone, year):
    """The first whole hour after each change of the clocks."""
    start = int(datetime.datetime(year, 1, 1, tzinfo=datetime.timezone.utc).timestamp())
    for day in range(start, start + 365 * DAY, DAY):
        offset = local(day, zone).utcoffset()
        if local(day + DAY, zone).utcoffset() != offset:
            yield next(hour for hour in range(day, day + DAY + 1, 3600) if local(hour, zone).utcoffset() != offset)


def random_case(seed):
    """An expression, a zone and a start. Most start near a change of the clocks, and name its hour or its day."""
    chance = random.Random(seed)
    zone = chance.choice(ZONES)
    year = chance.choice(YEARS)
    change = chance.choice([*changes_of(zone, year)] or [(year - 1970) * 365 * DAY])
    near = local(change - chance.choice([0, 3600]), zone)
    fields = [random_field(chance, 0, 59, 30), random_field(chance, 0, 23, (near.hour + chance.randint(0, 1)) % 24),
              random_field(chance, 1, 31, near.day), random_field(chance, 1, 12, near.month, MONTHS),
              random_field(chance, 0, 7, near.isoweekday(), WEEKDAYS)]
    if chance.random() < 0.6:
        fields[2:] = "***"
    reach = chance.choice([3600, 3 * 3600, DAY, 100 * DAY])
    return " ".join(fields), zone, change + chance.randint(-reach, reach // 3)


def times_on_the_clock(cron, zone, after):
    """Each instant at which the zone's clocks show a time that cronsim finds without a zone."""
    start = local(after, zone).replace(tzinfo=None) - datetime.timedelta(hours=3)
    for _, walls in itertools.groupby(CronSim(cron, start), key=lambda wall: (wall - datetime.timedelta(hours=12)).date()):
        both = [(wall, int(wall.replace(tzinfo=zoneinfo.ZoneInfo(zone), fold=fold).timestamp()))
                for wall in walls for fold in (0, 1)]
        yield from sorted({second for wall, second in both if local(second, zone).replace(tzinfo=None) == wall})


def expected_times(cron, zone, after):
    has_star = any(field.startswith("*") for field in cron.split()[:2])
    times = times_on_the_clock if has_star and zone in UNEVEN else cronsim_times
    try:
        return list(itertools.islice((second for second in times(cron, zone, after) if second > after), TIMES))
    except CronSimError:  # for a day that none of the months has
        return []


def server_times(queues, cron, zone, after):
    """Empty if the server refuses an expression because it never matches."""
    request = pb.SetScheduleRequest(queue="times", schedule={"name": "tried", "cron": cron, "zone": zone}, dry_run=True,
                                    after_unix_seconds=after, times=TIMES)
    try:
        return list(queues.SetSchedule(request, timeout=checks.HANG).next_unix_seconds)
    except grpc.RpcError as error:
        true("matches no date" in error.details(), f"{cron} in {zone}: {error.details()}")
        return []


def first_of_both(queues, cron, zone, start):
    """The next time of the server, and that of cronsim."""
    after = int(datetime.datetime.fromisoformat(start).timestamp())
    seconds = server_times(queues, cron, zone, after)[0], next(cronsim_times(cron, zone, after))
    return [local(second, zone).isoformat(" ", "minutes") for second in seconds]


@check
def next_times_agree_with_cronsim(queues):
    for seed in range(checks.scaled(600, 10_000)):
        cron, zone, after = random_case(seed)
        equal(server_times(queues, cron, zone, after), expected_times(cron, zone, after),
              f"seed {seed}: the times of {cron!r} in {zone} after {local(after, zone)}")


@check
def every_zone_has_the_offsets_that_python_finds(queues):
    zones = sorted(zoneinfo.available_timezones() - {"localtime"})
    for zone, year in itertools.product(zones[::checks.scaled(10, 1)], (2027, 2050)):
        case = "0 12 1 1,4,7,11 *", zone, (year - 1970) * 365 * DAY
        equal(server_times(queues, *case), expected_times(*case), f"noon in {zone} in {year}")


@check
def unlike_cronsim_no_time_is_before_a_start_in_the_repeated_hour(queues):
    equal(first_of_both(queues, "30 2 * * *", "Europe/Berlin", "2027-10-31 02:10+01:00"),
          ["2027-11-01 02:30+01:00", "2027-10-31 02:30+02:00"])


@check
def unlike_cronsim_a_star_misses_no_time_after_a_change_that_is_not_from_hour_to_hour(queues):
    equal(first_of_both(queues, "*/37 4 * * *", "Australia/Lord_Howe", "2027-10-03 01:10+10:30"),
          ["2027-10-03 04:00+11:00", "2027-10-03 04:37+11:00"])
    equal(first_of_both(queues, "* */3 * * *", "Pacific/Chatham", "2011-09-25 01:54+12:45"),
          ["2011-09-25 03:45+13:45", "2011-09-25 06:00+13:45"])


@check
def unlike_cronsim_a_star_does_not_match_a_skipped_midnight(queues):
    equal(first_of_both(queues, "* 0 21 8 *", "America/Santiago", "2011-08-20 23:29-04:00"),
          ["2012-08-21 00:00-04:00", "2011-08-21 01:00-03:00"])


@check
def unlike_cronsim_seconds_last_days_and_steps_beyond_a_field_are_refused(queues):
    for cron in "0 0 3 * * *", "0 0 L * *", "0 0 * * 5#2", "*/90 * * * *":
        next(cronsim_times(cron, "UTC", DAY))
        request = pb.SetScheduleRequest(queue="times", schedule={"name": "tried", "cron": cron})
        raises(grpc.RpcError, lambda request=request: queues.SetSchedule(request, timeout=checks.HANG), "the cron expression")


@check
def unlike_cronsim_a_range_may_end_with_sunday_by_name(queues):
    raises(CronSimError, lambda: cronsim_times("0 0 * * fri-sun", "UTC", DAY))
    equal(server_times(queues, "0 0 * * fri-sun", "UTC", DAY), expected_times("0 0 * * 5-7", "UTC", DAY))


def main():
    checks.give_up_after(900)
    with servers.Workspace() as workspace:
        leader = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start().leader()
        with connect(leader, timeout=checks.HANG) as library:
            library.create_queue("times")
        return check.run(client(leader).queues, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
