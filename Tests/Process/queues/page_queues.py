"""Queues in the web console: finding a dead job, errors, charts, schedules, each action, and the command that it shows.

    page_queues.py [name of a check...]

DISTLOG_SCREENSHOTS names a folder for pictures. Its page-queue.png is the one in docs.
"""

import json
import os
import re
import subprocess
import sys

from harness import checks, servers
from harness.checks import HANG, equal, true
from harness.clients import browser, web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.clients.webconsole import LAPTOP, ODD, command, confirm, looks_right, press, show, sign_in, until, visit

check = checks.Checks()
HOUR_MS = 3_600_000
WORKER = "-" + "w" * 127  # the server allows no markup in a worker's name


class Site:
    """One server, and what an application does with its queues."""

    def __init__(self, workspace, **options):
        server = workspace.server("--listen-http", "127.0.0.1:0", "--tls-client-auth", "optional", **options).start()
        self.workspace = workspace
        root = workspace.certificate("root")
        self.link = f"https://localhost:{web.port(server)}/ui"
        self.client = Client(server)
        self.queues = rpc.QueuesStub(self.client.channel)
        self.environment = os.environ | {
            "PATH": f"{os.path.dirname(servers.program('distlog-client'))}:{os.environ['PATH']}",
            "DISTLOG_TIMEOUT": servers.CLIENT_TIMEOUT, "DISTLOG_SERVERS": server.address,
            "DISTLOG_CA": root.ca, "DISTLOG_CERT": root.certificate, "DISTLOG_KEY": root.key}

    def shell(self, text):
        done = subprocess.run(["sh", "-c", text], env=self.environment, capture_output=True, text=True, timeout=HANG, check=False)
        equal(done.returncode, 0, f"{text}: {done.stderr}")
        return done.stdout

    def create(self, queue, **config):
        self.queues.CreateQueue(pb.CreateQueueRequest(queue=queue, config=pb.QueueConfig(**config)), timeout=HANG)

    def add(self, queue, ids, value=b"job", **headers):
        """Adds a job for each id. An empty id is none."""
        def record(name):
            pairs = [(f"distlog-{key}", text.encode()) for key, text in {"id": name, **headers}.items() if text]
            return pb.Record(value=value, headers=[pb.Header(name=key, value=text) for key, text in pairs])
        self.client.log.Produce(pb.ProduceRequest(log=queue, records=[record(name) for name in ids]), timeout=HANG)

    def work(self, queue, count, worker="worker-1", **result):
        """Takes so many jobs, and gives each this result. Without one, they keep running."""
        request = pb.WorkQueueRequest(
            queue=queue, worker=worker, instance=os.urandom(16), max=count, wait_ms=60_000, lease_ms=600_000)
        taken = self.queues.WorkQueue(request, timeout=HANG)
        equal(len(taken.jobs), count, "jobs taken")
        if result:
            request.receipt, request.leave = taken.receipt, True
            request.results.extend(pb.JobResult(offset=job.record.offset, **result) for job in taken.jobs)
            self.queues.WorkQueue(request, timeout=HANG)

    def describe(self, queue):
        return self.queues.DescribeQueue(pb.DescribeQueueRequest(queue=queue), timeout=HANG)

    def state(self, queue, **name):
        return self.queues.GetJob(pb.JobRequest(queue=queue, **name), timeout=HANG).state


def find(page, by, text):
    page.select_option("#job-by", by)
    page.fill("#job-name", text)
    page.keyboard.press("Enter")


def buttons(page, where="#actions"):
    return page.locator(f"{where} button").all_inner_texts()


@check
def a_dead_job_is_found_and_redriven_with_the_keyboard(site, page):
    until(page, "#logs", "default")
    true(page.is_hidden("#queues-title"), "the overview of a cluster without queues has no list of them")
    site.create("billing")
    site.create("emails", max_attempts=1)
    for number, name in enumerate(["ada", "grace", "edsger"], 17):
        site.add("emails", [f"welcome-{number}"], json.dumps({"to": f"{name}@example.com", "template": "welcome"}).encode())
        site.work("emails", 1, error=f"SMTPError: 550 no mailbox {name}@example.com")
    site.add("emails", [""] * 40)
    site.work("emails", 38, error="")
    site.work("emails", 2)
    site.add("emails", [""] * 5, delay="1h")
    until(page, "#queues tbody", r"^emails\s+0\s+5\s+2\s+3\s+1\s+3 dead jobs\s+billing\s.*up to date")
    looks_right(page, "queues")
    press(page, "emails")
    until(page, "#jobs tbody", r"welcome-18\s+1\s.*550 no mailbox grace")
    until(page, "#queue-facts", "38 handled, 3 failed attempts")
    until(page, "#errors tbody", "# no mailbox grace")
    looks_right(page, "queue")
    press(page, "welcome-18")
    until(page, "#record", r'(?s)State\s+dead.*Failed attempts\s+1.*550 no mailbox grace.*"to": "grace@example.com"')
    looks_right(page, "job")
    press(page, "Redrive")
    until(page, "#action-preview", "will redrive the job “welcome-18” of emails")
    confirm(page, "Redriven: the job “welcome-18”")
    equal([site.state("emails", offset=offset) for offset in range(3)], [pb.JOB_DEAD, pb.JOB_READY, pb.JOB_DEAD])
    until(page, "#queue-facts", r"Ready\s+1; the oldest has waited")
    press(page, "Redrive all dead")
    until(page, "#action-preview", "will redrive 2 dead jobs")
    confirm(page, "Redriven: 2 dead jobs")
    until(page, "#actions", r"^Pause\s+Purge\s+Retry all$")
    equal(site.describe("emails").ready, 3)


@check
def the_texts_of_users_stay_text(site, page):
    site.create("-odd", retry_delay_ms=HOUR_MS)
    results = {"dead": {"error": f"{ODD}\n\u202eend", "never_retry": True}, "retrying": {"error": ODD}, "running": {}}
    for name, result in results.items():
        site.add("-odd", [f"{ODD} {name}"], ODD.encode())
        site.work("-odd", 1, WORKER, **result)
    show(page, "queue=-odd")
    for name, third in ("dead", ODD), ("retrying", ODD), ("running", WORKER):
        page.check(f"#jobs-list [value={name}]")
        until(page, "#jobs tbody", "(?s)" + ".*".join(map(re.escape, [f"{ODD} {name}", third, ODD])))
        looks_right(page, f"jobs-{name}")
    until(page, "#errors tbody", rf"^{re.escape(ODD)}\s+1\s+Redrive\s+Discard\s+1\s+Retry$")
    page.click("#errors button:text-is('Retry')")
    until(page, "#action-preview", f"1 retrying job of -odd, with the error “{re.escape(ODD)}”")
    true(re.search(r"\b1 \w+ job", site.shell(command(page, "--dry-run"))), "the command finds the same error")
    page.keyboard.press("Escape")
    find(page, "id", f"{ODD} dead")
    until(page, "#record-facts", r"\n\\u202eend")
    equal(page.inner_text("#record-title"), f"-odd, job “{ODD} dead”")
    looks_right(page, "job-odd")
    page.keyboard.press("Escape")
    find(page, "id", ODD)
    until(page, "#job-result", "No job: ")
    site.add("-odd", [ODD])
    true("ready" in site.shell(page.text_content("#job-result code")), "the command finds the same id")
    for text, cause in ("1e3", "an offset is a number"), ("99", "No job: .*99"):
        find(page, "offset", text)
        until(page, "#job-result", cause)
    find(page, "offset", "2")
    press(page, "Cancel the job")
    until(page, "#action-preview", "It is running")
    confirm(page, "is cancelled")
    find(page, "id", f"{ODD} running")
    until(page, "#record-facts", r"State\s+cancelled")
    equal((buttons(page, "#record-actions"), page.is_visible("#record-value")), ([], False), "its actions and its value")


@check
def only_the_previewed_jobs_are_discarded(site, page):
    site.create("reports", max_attempts=1)
    site.add("reports", [""] * 22)
    site.work("reports", 21, error="no")
    show(page, "queue=reports")
    until(page, "#jobs tbody", r"(?s)^offset 0\s.*offset 19\s")
    page.click("#jobs-next")
    until(page, "#jobs tbody", r"^offset 20\s")
    press(page, "offset 20")
    press(page, "Discard")
    until(page, "#action-preview", "will permanently delete the job at offset 20")
    confirm(page, "Discarded")
    until(page, "#jobs tbody", r"^offset 0\s")
    press(page, "Discard all dead")
    until(page, "#action-preview", "permanently delete 20 dead jobs")
    site.work("reports", 1, error="after the preview")
    confirm(page, "Discarded: 20 dead jobs")
    equal((site.describe("reports").dead, site.describe("reports").ready), (1, 0))


@check
def one_kind_of_error_is_brought_back(site, page):
    site.create("orders", retry_delay_ms=HOUR_MS)
    failures = [(4, "timeout after 30 s", True), (3, "timeout after 31 s", False), (2, "user 7 not found", True),
                (1, "db: timeout after 5 s", True), (1, "\nno first line", True), (1, "other", False)]
    for count, error, is_dead in failures:
        site.add("orders", [""] * count)
        site.work("orders", count, error=error, never_retry=is_dead)
    show(page, "queue=orders")
    until(page, "#errors tbody", r"^timeout after # s\s+4\s+Redrive\s+Discard\s+3\s+Retry\s+user # not found\s+2\s")
    equal(buttons(page, "#errors tr:has-text('(no first line)')"), [], "an empty text would choose all jobs")
    press(page, "Redrive")
    until(page, "#action-preview", "redrive 4 dead jobs of orders, with the error “timeout after # s”")
    confirm(page, "Redriven: 4 dead jobs")
    page.click("#errors tr:has-text('timeout') button:text-is('Retry')")
    until(page, "#action-preview", "retry 3 retrying jobs")
    confirm(page, "Retried: 3 retrying jobs")
    page.click("#errors button:text-is('user # not found')")
    until(page, "#jobs tbody", r"^offset 7\s[^\n]*\noffset 8\s[^\n]*$")
    page.fill("#jobs-error", "first line")
    page.keyboard.press("Enter")
    press(page, "Discard matching")
    until(page, "#action-preview", "delete 1 dead job of orders, with the error “first line”")
    confirm(page, "Discarded: 1 dead job")
    queue = site.describe("orders")
    equal((queue.ready, queue.delayed, queue.dead), (7, 1, 3))
    until(page, "#backlog", "Backlog: 8,")
    until(page, "#handled", r"^Handled: 0.0/s$")
    site.work("orders", 7, error="")
    until(page, "#backlog", "Backlog: 1,")
    until(page, "#handled", "highest")
    equal(page.inner_text("#failures"), "Failed: 0.0/s")


@check
def upcoming_jobs_are_run_or_purged(site, page):
    site.create("reminders")
    for name, delay in ("later", "5h"), ("sooner", "3h"), ("last", "7h"), ("now", ""):
        site.add("reminders", [name], delay=delay)
    show(page, "queue=reminders")
    page.check("#jobs-list [value=upcoming]")
    until(page, "#jobs tbody", r"^sooner\s.*in \d h.*\nlater\s.*\nlast\s.*$")
    press(page, "sooner")
    press(page, "Run now")
    until(page, "#action-preview", "retry the job “sooner”")
    confirm(page, "Retried: the job “sooner”")
    press(page, "Purge")
    page.select_option("#action [name=state]", "delayed")
    confirm(page, "permanently delete 2 delayed jobs", "#action-preview")
    true("2 delayed jobs" in site.shell(command(page, "--dry-run")), "the command counts the same")
    site.add("reminders", ["after the preview"], delay="1h")
    confirm(page, "Purged: 2 delayed jobs")
    equal((site.describe("reminders").ready, site.describe("reminders").delayed), (2, 1))


@check
def a_long_change_shows_its_progress_and_can_be_stopped(site, page):
    site.create("mistake")
    for _ in range(11):
        site.add("mistake", [""] * 10, bytes(200_000))  # large jobs make the steps short
    show(page, "queue=mistake")
    held = []
    holds = True

    def next_step():
        checks.within(10, lambda: page.wait_for_timeout(10) or held, "a step is requested")
        return held.pop()

    page.route("**/ChangeJobs", lambda route: held.append(route) if holds else route.continue_())
    press(page, "Purge")
    page.press("#action-run", "Enter")
    next_step().continue_()
    until(page, "#action-preview", r"Counted so far: \d+ unfinished jobs")
    second = next_step()
    holds = False
    second.continue_()
    until(page, "#action-preview", "permanently delete 110 unfinished jobs")
    holds = True
    page.press("#action-run", "Enter")
    first = next_step()
    page.click("#action-cancel")
    first.continue_()
    until(page, "#done", r"Stopped: .* at least \d+ unfinished jobs")
    purged = int(re.search(r"\d+", page.inner_text("#done"))[0])
    true(purged < 110, "the purge has stopped")
    equal(site.describe("mistake").ready, 110 - purged)
    page.unroute("**/ChangeJobs")


@check
def a_schedule_is_set_run_and_deleted(site, page):
    def stored():
        return site.queues.ListSchedules(pb.ListSchedulesRequest(queue="-sales"), timeout=HANG).schedules[0].schedule

    site.create("-sales")
    show(page, "queue=-sales")
    press(page, "Add a schedule")
    fields = {"name": "leap", "cron": "0 3 29 2 *", "zone": "Mars/Olympus", "value": ODD, "headers": f"note={ODD}"}
    for field, text in fields.items():
        page.fill(f"#action [name={field}]", text)
    confirm(page, "Not possible: .*Mars/Olympus", "#action-problem")
    page.fill("#action [name=zone]", "Asia/Tokyo")
    confirm(page, r"adds the schedule leap. Its next times:(\n\d+-02-28 18:00:00 UTC, in .*){3}", "#action-preview")
    looks_right(page, "schedule")
    same = command(page)
    confirm(page, "The schedule leap is set")
    true("is unchanged" in site.shell(same), "the command sets the same")
    press(page, "Run")
    confirm(page, "is ready, at offset 0")
    until(page, "#schedules tbody", r"^leap\s+0 3 29 2 \* \(Asia/Tokyo\)\s+\d+-02-28 18:00:00 UTC")
    until(page, "#schedules tbody", r"1 added, 0 skipped\s+job at offset 0")
    looks_right(page, "schedules")
    press(page, "Run")
    confirm(page, "Not done: its job at offset 0 is still ready", "#action-problem")
    page.keyboard.press("Escape")
    press(page, "leap")
    page.select_option("#action [name=kind]", "every")
    page.fill("#action [name=every]", "365d")
    confirm(page, "replaces the schedule leap", "#action-preview")
    confirm(page, "is set")
    equal(stored(), pb.Schedule(name="leap", every_seconds=365 * 86400, value=ODD.encode(), headers={"note": ODD}))
    binary = pb.Schedule(name="leap", cron="@yearly", value=b"\xff")
    site.queues.SetSchedule(pb.SetScheduleRequest(queue="-sales", schedule=binary, may_clear_headers=True), timeout=HANG)
    until(page, "#schedules tbody", "@yearly")
    press(page, "leap")
    confirm(page, "bytes that this form would change", "#action-problem")
    page.keyboard.press("Escape")
    press(page, "Delete")
    until(page, "#action-preview", "delete the schedule leap")
    confirm(page, "is deleted")
    until(page, "#schedules-note", "^0 schedules")


@check
def the_commands_do_what_the_buttons_do(site, page):
    site.create("-shell", max_attempts=1)
    site.add("-shell", ["a", "b", "c", "d"])
    site.work("-shell", 4, error="no")
    show(page, "queue=-shell")
    for job, button, state in [("a", "Redrive", pb.JOB_READY), ("a", "Cancel the job", pb.JOB_CANCELLED),
                               ("b", "Discard", pb.JOB_DISCARDED)]:
        find(page, "id", job)
        press(page, button)
        until(page, "#action-preview", f"“{job}”")
        site.shell(command(page, "--yes"))
        equal(site.state("-shell", id=job), state, button)
        confirm(page, "Not done: ", "#action-problem")
        page.click("#action-cancel")
        page.click("#record >> text=Close")
    for button, flag, shown in ("Redrive all dead", "--yes", r"Ready\s+2"), ("Pause", "", "paused"):
        press(page, button)
        site.shell(command(page, flag))
        page.click("#action-cancel")
        until(page, "#queue-facts", shown)
    press(page, "Resume")
    confirm(page, "-shell is resumed")
    equal(site.describe("-shell").config.paused, pb.TOGGLE_OFF)


@check
def a_queue_as_a_log_leads_to_its_jobs(site, page):
    site.create("thumbnails", max_jobs=1)
    for view in "topic", "log":
        show(page, f"{view}=default")
        equal(buttons(page), ["Change retention", "Write a record"])
        show(page, f"{view}=thumbnails")
        until(page, "#actions", "^Add a job\\s+Erase$")
        equal([part for part in ("#settings-facts", "#consumers", "#latest") if page.is_visible(part)], [], "parts it lacks")
    press(page, "Add a job")
    page.fill("#action [name=headers]", "distlog-delay=1h")
    confirm(page, "Written at offset 0")
    press(page, "Jobs")
    until(page, "#queue-facts", r"Delayed or retrying\s+1")
    press(page, "Overview")
    page.click("#alarms a:has-text('QUEUE_FULL')")
    until(page, "#queue-facts", "full: producers are refused")
    show(page, "queue=default")
    until(page, "main", "Not shown: .*not a queue")


@check
def a_viewer_learns_which_right_is_lacking(site, page):
    site.create("payroll", max_attempts=1)
    site.add("payroll", ["march"])
    site.work("payroll", 1, error="no")
    page.click("#sign-out")
    sign_in(page, "reader", site.shell("distlog-client user create reader --read payroll").strip())
    until(page, "#viewer", "user:reader")
    press(page, "Queues")
    until(page, "#queues tbody", r"^payroll\s[^\n]*1 dead job$")
    press(page, "payroll")
    for button, action in ("Pause", "configure"), ("Discard all dead", "truncate"), ("Redrive all dead", "work"):
        page.keyboard.press("Escape")
        press(page, button)
        until(page, "#action-problem", f"user:reader lacks the action “{action}” on payroll")
    site.shell(page.inner_text("#action-problem code"))
    confirm(page, "will redrive 1 dead job", "#action-preview")
    confirm(page, "Redriven: 1 dead job")
    equal([error for error in page.errors if "Failed to load resource" not in error], [], "errors of the page")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace, browser.opened(viewport=LAPTOP) as context:
        context.set_default_timeout(1000 * HANG)
        site = Site(workspace)
        page = visit(site, context, token=False)
        password = site.shell("distlog-client user create oncall --read '*' --write '*' --work '*' --action cluster.read")
        for action in "configure", "truncate":
            site.shell(f"distlog-client acl grant user:oncall --action {action} --on '*'")
        sign_in(page, "oncall", password.strip())
        sys.exit(check.run(site, page, only=sys.argv[1:]))
