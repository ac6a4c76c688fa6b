"""The rules of schedules, on three servers whose clocks the test moves together.

schedules.py [CHECK ...]
"""

import concurrent.futures
import datetime
import shutil
import sys
import time

import grpc

from harness import checks, clusters, servers, testclock
from harness.checks import HANG, equal, true, within
from harness.clients import stubs
from harness.clients.stubs import log_pb2 as pb
from harness.operations import observations
from harness.operations.wallclocks import prolong_certificates, set_clock_error
from harness.security.passwords import Administrator, reason, rule
from harness.storage.packfiles import alarms
from harness.workers.queueworkers import Queue, client, done, failed, rejected, values

check = checks.Checks()
DAY = 86_400
TODAY = int(time.time()) // DAY
# The clocks begin on this day. Otherwise, a check's step to the last day of an earlier one would correct a slow clock.
FAR = 4000


def midnight(day):
    return (TODAY + day) * DAY


def stamp(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def go_to(cluster, day, hour=12):
    """Sets all clocks to noon of a day, so that no test meets a real midnight."""
    noon = midnight(day) + hour * 3600
    for node in cluster.nodes:
        set_clock_error(node, noon - int(time.time()))
    probes = cluster.probes

    def has_arrived():
        """A new schedule begins by the latest clock, and a job is stamped by the earliest."""
        latest = probes.set_schedule("probe", dry_run=True, every_seconds=1).next_unix_seconds[0]
        offset = probes.run_schedule("clock").last_offset
        earliest = probes.job(offset=offset).record.timestamp_unix_nano / 1e9
        probes.cancel(offset=offset)
        return all(abs(each - noon) < 3600 for each in (earliest, latest))
    within(HANG, has_arrived, f"it is day {day}")


def daily(cluster, **config):
    go_to(cluster, 0)
    queue = Queue(cluster, retry_delay_ms=7 * DAY * 1000, processing_limit_ms=DAY * 1000, **config)
    equal(list(queue.set_schedule(cron="@daily", value=b"report").next_unix_seconds), [midnight(day) for day in (1, 2, 3)])
    return queue


def await_next(queue, day):
    """Returns how many jobs the schedule has added, and how many times it has skipped."""
    within(HANG, lambda: list(queue.schedules()["s"].next_unix_seconds[:1]) == [midnight(day)], f"the next time is day {day}")
    info = queue.schedules()["s"]
    return info.added, info.skipped


def finish(queue):
    """Handles the one job, and returns its time."""
    worker = queue.worker()
    (job,) = worker.take(max=10)
    headers = {header.name: header.value.decode() for header in queue.job(offset=job.offset).record.headers}
    worker.ask([done(job)], leave=True)
    return headers["distlog-schedule-time"]


@check
def a_time_adds_an_ordinary_job_that_names_its_schedule(cluster):
    queue = Queue(cluster)
    first = queue.set_schedule("tick", every_seconds=1, value=b"value", headers={"kind": "säles"}).next_unix_seconds[0]
    worker = queue.worker()
    equal(values(worker.take()), [b"value"])
    record = queue.job(offset=0).record
    equal([(header.name, header.value.decode()) for header in record.headers],
          [("kind", "säles"), ("distlog-schedule", "tick"), ("distlog-schedule-time", stamp(first))])
    true(record.timestamp_unix_nano >= first * 10**9, "the job is early")
    equal(queue.delete_schedule("tick").added, 1)
    equal((queue.schedules(), reason(lambda: queue.delete_schedule("tick"))), ({}, "SCHEDULE_NOT_FOUND"))


@check
def runs_do_not_pile_up_and_a_dead_one_ends_nothing(cluster):
    queue = daily(cluster)
    go_to(cluster, 1)
    equal(await_next(queue, 2), (1, 0))
    go_to(cluster, 2)
    equal(await_next(queue, 3), (1, 1), "while the job is ready")
    worker = queue.worker()
    worker.take()
    go_to(cluster, 3)
    equal(await_next(queue, 4), (1, 2), "while it runs")
    info = queue.run_schedule()
    equal((info.changed, info.last_is_active, info.last_offset), (False, True, 0))
    worker.ask([rejected(worker.jobs[0])], leave=True)
    cluster.lead(next(node for node in cluster.nodes if node is not cluster.leader())).await_followers()
    go_to(cluster, 4)
    equal((await_next(queue, 5), finish(queue), queue.counts()), ((2, 2), stamp(midnight(4)), {"dead": 1}))


@check
def a_time_makes_a_job_due_that_waits_for_a_retry(cluster):
    queue = daily(cluster)
    queue.run_schedule()
    worker = queue.worker()
    worker.ask([failed(worker.take()[0], "down")])
    queue.set_schedule(every_seconds=1, value=b"report")
    equal([(job.offset, job.attempt) for job in worker.take()], [(0, 2)])
    equal((queue.delete_schedule().added, queue.job(offset=0).error), (1, "down"))


@check
def a_correction_replaces_the_job_that_retries_and_lets_a_running_one_finish(cluster):
    queue = daily(cluster)
    go_to(cluster, 1)
    worker = queue.worker()
    worker.ask([failed(worker.take()[0], "typo")])
    queue.set_schedule(cron="@daily", value=b"second")
    equal([(job.value, job.attempt) for job in worker.take()], [(b"second", 1)])
    queue.set_schedule(cron="@daily", value=b"third")
    equal(queue.counts(), {"running": 1})
    cluster.lead(next(node for node in cluster.nodes if node is not cluster.leader())).await_followers()
    (job,) = worker.take([failed(worker.jobs[0], "typo")], max=9)
    headers = {header.name: header.value.decode() for header in queue.job(offset=job.offset).record.headers}
    equal((job.value, headers["distlog-schedule-time"]), (b"third", stamp(midnight(1))))
    worker.ask([failed(job)], leave=True)
    equal((queue.counts(), queue.job(offset=job.offset).attempts, queue.delete_schedule().added), ({"delayed": 1}, 1, 1))


@check
def one_job_stands_for_the_times_of_an_outage_or_a_pause(cluster):
    stopped, paused = daily(cluster), daily(cluster, paused=pb.TOGGLE_ON)
    for node in cluster.nodes:
        node.kill()
        set_clock_error(node, midnight(5) + DAY // 2 - int(time.time()))
    cluster.start().await_followers()
    equal((await_next(stopped, 6), finish(stopped)), ((1, 0), stamp(midnight(1))))
    equal(await_next(paused, 6), (1, 0))
    go_to(cluster, 6)
    equal(await_next(paused, 7), (1, 1))
    equal(observations.value(observations.samples(cluster.leader()), "distlog_schedule_skipped_total", queue=paused.name,
                             schedule="s"), 1)
    paused.update(paused=pb.TOGGLE_OFF)
    equal(finish(paused), stamp(midnight(1)))


def fill_with_a_dead_job(queue):
    """For a queue of one job. Returns the job's offset."""
    offset, worker = queue.add(b"blocker").offset, queue.worker()
    worker.ask([rejected(worker.take()[0])], leave=True)
    equal(queue.counts(), {"dead": 1})
    return offset


@check
def a_full_queue_takes_the_jobs_of_its_schedules_unless_dead_jobs_alone_fill_it(cluster):
    full, dead = daily(cluster, max_jobs=1), daily(cluster, max_jobs=1)
    full.add(b"produced")
    blocker = fill_with_a_dead_job(dead)
    equal((reason(lambda: full.add(b"refused")), reason(dead.run_schedule)), ("QUEUE_FULL", "QUEUE_FULL"))
    go_to(cluster, 2)
    equal((await_next(full, 3), values(full.worker().take(max=9))), ((1, 0), [b"produced", b"report"]))
    equal(await_next(dead, 1), (0, 0))
    dead.cancel(offset=blocker)
    equal((await_next(dead, 3), finish(dead)), ((1, 0), stamp(midnight(1))))


@check
def a_slow_clock_that_is_corrected_adds_no_job_for_a_time_before_the_schedule(cluster):
    earlier = daily(cluster)
    go_to(cluster, -3)
    await_next(earlier, -2)
    go_to(cluster, 0, hour=15)
    equal(await_next(earlier, 1), (0, 0))
    earlier.delete_schedule()
    # This one is set while the clocks are behind a time that they have shown.
    go_to(cluster, FAR + 10)
    go_to(cluster, FAR + 5)
    later = Queue(cluster)
    later.set_schedule(cron="@daily")
    go_to(cluster, FAR + 11)
    equal((await_next(later, FAR + 12), finish(later)), ((1, 0), stamp(midnight(FAR + 11))))


@check
def clocks_that_jump_and_come_back_repeat_no_time_and_stop_no_schedule(cluster):
    queue = daily(cluster)
    times = []
    for day, following in (1, 2), (3, 4), (4, 5), (3000, 3001):
        go_to(cluster, day)
        await_next(queue, following)
        times.append(finish(queue))
    equal(times, [stamp(midnight(day)) for day in (1, 2, 4, 5)])
    go_to(cluster, 0)
    equal(await_next(queue, 3), (4, 0), "day 3 has had no job")
    go_to(cluster, 3)
    equal((await_next(queue, 6), finish(queue)), ((5, 0), stamp(midnight(3))))


@check
def setting_it_again_changes_nothing_and_other_arguments_replace_it(cluster):
    queue = daily(cluster, max_jobs=1)
    blocker = fill_with_a_dead_job(queue)
    go_to(cluster, 1)
    equal(queue.set_schedule(cron="@daily", zone="UTC", value=b"report").changed, False)
    equal(queue.set_schedule(cron="@daily", value=b"other", dry_run=True).changed, True)
    equal(queue.schedules()["s"].schedule.value, b"report")
    info = queue.set_schedule(cron="@daily", value=b"other")
    equal((info.changed, info.next_unix_seconds[0]), (True, midnight(1)), "the time that is due stays")
    queue.cancel(offset=blocker)
    equal(values(queue.worker().take()), [b"other"])
    equal(queue.set_schedule(cron="0 9 * * *", zone="Asia/Tokyo", may_clear_value=True).next_unix_seconds[0], midnight(2))
    queue.client().logs.DeleteLog(pb.DeleteLogRequest(name=queue.name), timeout=HANG)
    queue.call("CreateQueue", pb.CreateQueueRequest)
    equal(queue.schedules(), {})


@check
def a_bad_schedule_is_refused_with_its_cause(cluster):
    queue = Queue(cluster)
    cases = [
        ({}, "either `cron` or"), ({"cron": "@daily", "every_seconds": 1}, "either `cron` or"),
        ({"cron": "0 0 30 2 *"}, "matches no date"), ({"cron": "61 * * * *"}, "61"),
        ({"every_seconds": 60, "zone": "Asia/Tokyo"}, "only `cron` has a zone"),
        ({"name": "a b", "cron": "@daily"}, "a schedule's name"), ({"cron": "@daily", "value": bytes(33_000)}, "32768 bytes"),
        *(({"cron": "@daily", "zone": zone}, "has no time zone")
          for zone in ("Mars/Olympus", "Asia", "localtime", "Asia/../Asia/Tokyo", "/etc/localtime", "Asia/Tokyo\0")),
        ({"cron": "@daily", "zone": "A" * 9000}, "64 bytes"), ({"cron": "1," * 9000}, "than 400 bytes"),
        ({"cron": "\1" * 392 + " * * * *"}, "minute"),
        ({"cron": "@daily", "headers": {f"h{number}": "" for number in range(63)}}, "at most 62"),
        *(({"cron": "@daily", "headers": {name: "1s"}}, name) for name in ("distlog-id", "Distlog-Delay", "distlog-at"))]
    for fields, cause in cases:
        try:
            queue.set_schedule(**fields)
        except grpc.RpcError as error:
            failure = stubs.Failure(error)
            equal((failure.code, cause in failure.message), (grpc.StatusCode.INVALID_ARGUMENT, True), failure.message)
        else:
            raise AssertionError(f"{fields} was accepted")
    equal(queue.schedules(), {})


@check
def many_schedules_are_listed_in_pages_and_each_adds_one_job_up_to_the_limit_of_bytes(cluster):
    go_to(cluster, 0)
    queue = Queue(cluster)

    def set_one(number):
        return reason(lambda: queue.set_schedule(f"s{number:03}", cron="@daily", value=b"%-32000d" % number))
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        outcomes = list(pool.map(set_one, range(530)))
    names = [f"s{number:03}" for number, outcome in enumerate(outcomes) if outcome is None]
    equal((len(names), set(outcomes)), ((16 << 20) // 32_004, {None, "TOO_MANY_SCHEDULES"}))
    go_to(cluster, 1)
    within(HANG, lambda: queue.counts() == {"ready": len(names)}, "each has added its job")
    listed, page = [], pb.ListSchedulesResponse(more=True)
    while page.more:
        page = queue.call("ListSchedules", pb.ListSchedulesRequest, after=listed[-1].schedule.name if listed else "")
        listed += page.schedules
    equal([info.schedule.name for info in listed], names)
    for info in listed[::25]:
        equal(queue.job(offset=info.last_offset).record.value, info.schedule.value)
    queue.client().logs.DeleteLog(pb.DeleteLogRequest(name=queue.name), timeout=HANG)


@check
def a_subject_that_has_its_share_of_schedules_blocks_no_other(_):
    """Each of these counts as 20 of the 1,000 that a subject has by default."""
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1).start()
        queue, other = Queue(cluster), Queue(cluster)
        rules = [rule("nobody", action, each.name) for action in ("write", "configure") for each in (queue, other)]
        Administrator(cluster.leader()).users.ChangeRules(pb.ChangeRulesRequest(grant=rules), timeout=HANG)

        def set_one(name, where=queue, size=31_000):
            request = pb.SetScheduleRequest(queue=where.name, schedule={"name": name, "cron": "@yearly", "value": bytes(size)})
            return reason(lambda: client(cluster.leader(), "nobody").queues.SetSchedule(request, timeout=HANG))
        equal({set_one(f"s{number}") for number in range(50)}, {None})
        cluster.leader().kill()
        cluster.start()
        equal([set_one("more", other, 1), set_one("s0", size=32_100), set_one("s0", size=31_001)],
              ["SUBJECT_LIMIT", "SUBJECT_LIMIT", None])
        other.set_schedule(cron="@yearly")
        queue.delete_schedule("s0")
        equal([set_one("one", other), set_one("two", other)], [None, "SUBJECT_LIMIT"])
        queue.client().logs.DeleteLog(pb.DeleteLogRequest(name=queue.name), timeout=HANG)
        equal(set_one("two", other), None)


@check
def a_leader_that_lacks_a_zone_raises_an_alarm_until_it_is_installed(cluster):
    go_to(cluster, 0)
    queue = Queue(cluster)
    queue.set_schedule(cron="0 9 * * *", zone="Asia/Tokyo")
    zone = cluster.workspace.path / "zones/Asia/Tokyo"
    zone.rename(zone.with_name("gone"))
    with testclock.hurried(10):
        within(300, lambda: not queue.schedules()["s"].next_unix_seconds, "the leader looks the zone up again")
    go_to(cluster, 1)
    cluster.lead(next(node for node in cluster.nodes if node is not cluster.leader())).await_followers()
    within(HANG, lambda: "ZONE_MISSING" in alarms(cluster.leader()), "the alarm is raised")
    zone.with_name("gone").rename(zone)
    with testclock.hurried(5):
        within(300, lambda: "ZONE_MISSING" not in alarms(cluster.leader()), "the alarm ends")
    equal(await_next(queue, 2), (1, 0))


@check
def a_time_that_a_new_tzdata_moves_comes_once_and_not_early(cluster):
    queue, witness = Queue(cluster), daily(cluster)
    zones = cluster.workspace.path / "zones/Asia"
    shutil.copy(zones / "Tokyo", zones / "Moved")
    date = datetime.datetime.fromtimestamp(midnight(1), datetime.UTC)
    info = queue.set_schedule(cron=f"0 20 {date.day} {date.month} *", zone="Asia/Moved")
    equal(info.next_unix_seconds[0], midnight(1) + 11 * 3600)
    shutil.copy(zones / "Dhaka", zones / "Moved")
    moved = midnight(1) + 14 * 3600
    with testclock.hurried(10):
        within(300, lambda: list(queue.schedules()["s"].next_unix_seconds[:1]) == [moved], "the leader reads the zone again")
    go_to(cluster, 1)
    await_next(witness, 2)
    go_to(cluster, 2)
    within(HANG, lambda: queue.schedules()["s"].next_unix_seconds[0] > moved, "the time has passed")
    equal((finish(queue), queue.delete_schedule().skipped), (stamp(moved), 0))


@check
def a_time_that_a_new_tzdata_moves_into_the_past_comes_once(cluster):
    """At 12:00 UTC it is 18:00 in Dhaka, and 21:00 in Tokyo."""
    go_to(cluster, 0)
    queue, zones = Queue(cluster), cluster.workspace.path / "zones/Asia"
    shutil.copy(zones / "Dhaka", zones / "Earlier")
    equal(queue.set_schedule(cron="0 20 * * *", zone="Asia/Earlier").next_unix_seconds[0], midnight(0) + 14 * 3600)
    shutil.copy(zones / "Tokyo", zones / "Earlier")
    with testclock.hurried(10):
        within(300, lambda: queue.counts() == {"ready": 1}, "the leader reads the zone again")
    equal(finish(queue), stamp(midnight(0) + 11 * 3600))
    go_to(cluster, 0, hour=15)
    info = queue.delete_schedule()
    equal((info.added, info.skipped), (1, 0))


def main():
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        cluster = clusters.Cluster(workspace, flags=(*clusters.CALM, *observations.HEALTH, "--limits-schedules-per-subject", "0"))
        prolong_certificates(workspace, ["ca", "root", *(node.id for node in cluster.nodes)])
        shutil.copytree("/usr/share/zoneinfo/Asia", workspace.path / "zones/Asia")
        for node in cluster.nodes:
            set_clock_error(node, 0)
            node.wrapper.append(f"TZDIR={workspace.path}/zones")
        cluster.probes = Queue(cluster.start().await_followers())
        cluster.probes.set_schedule("clock", every_seconds=4_000_000_000)
        go_to(cluster, FAR)
        return check.run(cluster, only=sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
