"""The page /ui in Chromium, on a follower of `make up`: signing in, each action, and the command that it shows.

DISTLOG_SCREENSHOTS names a folder for pictures.
"""

import http.server
import json
import os
import re
import subprocess
import sys
import threading
import types

from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients import browser, web
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.clients.webconsole import LAPTOP, ODD, Node, command, confirm, looks_right, press, show, sign_in, until, visit
from harness.links import nginx
from harness.workers.deadletters import blocked_at_3
from harness.workers.groupcalls import step
from harness.workers.loneworker import Worker

check = checks.Checks()


class Site:
    """The servers of `make up`, used as its text says."""

    def __init__(self, workspace):
        self.port = clusters.first_port([0, 100])
        self.workspace, self.setup = workspace, ""
        self.environment = os.environ | {
            "DISTLOG_CLUSTER": str(workspace.path / "cluster"), "DISTLOG_PORT": str(self.port),
            "DISTLOG_BIN_DIR": os.path.dirname(servers.program("distlogd")), "DISTLOG_TIMEOUT": servers.CLIENT_TIMEOUT,
            "DISTLOG_RAFT_ELECTION_TIMEOUT": clusters.CALM[1], "DISTLOG_RAFT_SLOW_DISK_TIMEOUT": "1h"}

    def start(self):
        text = self.shell("scripts/cluster.sh up")
        self.setup = "\n".join(re.findall(r"(?m)^  ((?:export |PATH=).*)", text))
        self.link = re.search(r"https://\S+/ui", text)[0]
        self.shell("distlog-client cluster health --wait")
        if json.loads(self.shell("distlog-client -o json cluster status"))["leaderId"] != "node1":
            self.shell("distlog-client cluster transfer node1")
        self.password = self.shell(re.search("distlog-client user create .*", text)[0]).strip()
        self.leader = Node(self, "node1", f"127.0.0.1:{self.port}", "")
        self.client = Client(self.leader)

    def certificate(self, name):
        return servers.Credentials(servers.REPOSITORY / "certs", name)

    def shell(self, command):
        done = subprocess.run(["sh", "-c", f"{self.setup}\n{command}"], env=self.environment, cwd=servers.REPOSITORY,
                              capture_output=True, text=True, timeout=HANG)
        equal(done.returncode, 0, f"{command}: {done.stderr}")
        return done.stdout


def enter(page, **fields):
    for name, text in fields.items():
        page.fill(f"#action [name={name}]", text)


@check
def the_bare_address_leads_to_the_page(site, page):
    with page.context.new_page() as other:
        other.goto(site.link.removesuffix("ui"))
        other.wait_for_selector("#password")
        equal(other.url, site.link)


@check
def a_password_signs_in_and_a_link_keeps_its_view(site, page):
    with page.expect_response(lambda response: response.status == 401) as refused:
        sign_in(page, "operator", "wrong é")
    until(page, "#sign-in-problem", "Not signed in: .*password")
    equal(refused.value.header_values("www-authenticate"), ["Bearer"], "challenges: Basic opens the browser's dialog")
    looks_right(page, "sign-in")
    sign_in(page, "operator", site.password)
    until(page, "#bucket-facts", "has no bucket")
    page.reload()
    until(page, "#viewer", "^user:operator$")
    equal((page.context.cookies(), page.evaluate("localStorage.length")), ([], 0), "lasting copies")


@check
def a_topic_is_created_and_written_to_as_by_its_commands(site, page):
    press(page, "Topics")
    press(page, "Create a topic")
    for fields, cause in [({"name": "a b"}, "a name has"), ({"name": "default"}, "Not done: .*default"),
                          ({"name": "-odd", "partitions": "3", "retentionMs": "7"}, "Maximum age")]:
        enter(page, **fields)
        confirm(page, cause, "#action-problem")
    enter(page, retentionMs="36 h", retentionBytes="2048MiB")
    site.shell(command(page))
    enter(page, name="orders")
    looks_right(page, "create")
    confirm(page, "orders is created")
    until(page, "#settings-facts", "at most 36h, 2.0 GiB in each partition")
    equal(site.client.describe("orders").config, site.client.describe("-odd").config)
    show(page, "log=-odd")
    for key, value in (ODD, f"{ODD}\n\tline 2"), ("--help", "--key"), ("k", ""):
        press(page, "Write a record")
        enter(page, key=key, value=value, headers=f"-h={ODD}\nempty=")
        site.shell(command(page))
        confirm(page, "Written at")
        offset, log = re.search(r"offset (\d+) of (.*)\.", page.inner_text("#done")).groups()
        for place in int(offset) - 1, int(offset):
            record = site.client.log.Consume(pb.ConsumeRequest(log=log, offset=place), timeout=HANG).record
            equal((record.key.decode(), record.value.decode(), [(each.name, each.value.decode()) for each in record.headers]),
                  (key, value, [("-h", ODD), ("empty", "")]))
    until(page, "#records", "line 2")
    looks_right(page, "records")


@check
def retention_deletes_only_what_was_previewed_and_confirmed(site, page):
    site.client.create("-old", partitions=2)
    site.client.produce_all(request("-old@0", *[b"x"] * 10), request("-old@1", *[b"x"] * 30))
    show(page, "topic=-old")
    until(page, "#topic-facts", r"Records\s+40")
    press(page, "Change retention")
    enter(page, retentionRecords="1")
    confirm(page, "deletes 38 of 40 records", "#action-preview")
    page.keyboard.press("Enter")
    true(page.is_hidden("#action"), "a second Enter cancels")
    press(page, "Change retention")
    enter(page, retentionRecords="30")
    confirm(page, "deletes no records", "#action-preview")
    site.client.produce("-old@1", b"after the preview")
    confirm(page, "would now delete records", "#action-problem")
    for limit, preview in ("29", "deletes 2 of 41 records"), ("4", "deletes 33 of 41 records"):
        enter(page, retentionRecords=limit)
        confirm(page, preview, "#action-preview")
    looks_right(page, "retention")
    true("33 in all" in site.shell(command(page, "--dry-run")), "the command deletes as many")
    equal(site.client.describe("-old").config.retention_records, -1, "the limit before the confirmation")
    confirm(page, "is changed")
    equal(site.client.describe("-old@1").config.retention_records, 4)


@check
def a_key_is_erased_after_its_preview(site, page):
    site.client.create("-people")
    site.client.log.Produce(pb.ProduceRequest(log="-people", records=[{"key": key, "value": key}
                                                                      for key in (b"-a", b"b", b"-a")]), timeout=HANG)
    show(page, "topic=-people")
    press(page, "Erase")
    enter(page, term="typo")
    confirm(page, "No record has this key", "#action-preview")
    enter(page, term="-a")
    confirm(page, "erases 2 records", "#action-preview")
    true("2 records" in site.shell(command(page, "--dry-run")), "the command erases as many")
    equal(len(site.client.read("-people")), 3, "the records before the confirmation")
    confirm(page, "2 records erased")
    equal(site.client.read("-people"), [b"b"])
    press(page, "Erase")
    until(page, "#action-about", "is open: 2 records")
    page.keyboard.press("Escape")


@check
def a_group_is_repaired_with_the_keyboard(site, page):
    worker = Worker(site.leader, "-mail")
    site.client.produce("-mail", *[ODD.encode()] * 4)
    worker.commit(error=ODD)
    press(page, "Consumers")
    press(page, "-mail")
    press(page, "Skip")
    until(page, "#action-preview", "never handle offset 0 of -mail")
    site.shell(command(page, "--yes"))
    worker.commit(from_position=1, to_position=1, error=ODD)
    confirm(page, "Not done", "#action-problem")  # another record blocks the slot now
    page.keyboard.press("Escape")
    until(page, "#waiting", "offset 1")
    press(page, "Skip")
    until(page, "#action-preview", "never handle offset 1")
    press(page, "Skip")
    until(page, "#done", "has skipped offset 1")
    equal(worker.describe().skipped, 2)

    worker.update(config=pb.GroupConfig(dead_letter_log="dead", max_attempts=1))
    for position in 2, 3, 4:
        worker.commit(from_position=position, to_position=position, error=ODD)
    press(page, "3 waiting, of 3 in dead")
    press(page, "1")
    press(page, "Discard")
    until(page, "#action-preview", "never get the letter at offset 1")
    true("discard 1 dead letter" in site.shell(command(page, "--dry-run")), "the command discards one")
    confirm(page, "Discarded: 1")
    until(page, "#records", r"(?s)\swaiting\s.*not waiting\s.*\swaiting\s")
    press(page, "1")
    equal(page.inner_text("#record-actions"), "", "buttons of a discarded letter")
    page.keyboard.press("Escape")
    page.go_back()
    press(page, "Redrive")
    until(page, "#action-preview", "will get 2 dead letters")
    true("redrive 2 dead letters" in site.shell(command(page, "--dry-run")), "the command redrives both")
    confirm(page, "Redriven: 2")
    equal((worker.describe().dead_letters_waiting, worker.describe().redriving), (0, 2))
    show(page, "log=dead")
    until(page, "#records", r"(?s)redriven\s.*not waiting\s.*redriven\s")
    looks_right(page, "letters")
    page.go_back()
    for verb in "Pause", "Resume":
        press(page, verb)
        shown = command(page)
        confirm(page, f"is {verb.lower()}d")
        equal(worker.describe().paused, verb == "Pause")
        site.shell(shown)
        equal(worker.describe().paused, verb == "Pause")


@check
def lag_is_shown_by_partition_and_a_reset_says_what_it_skips(site, page):
    groups = rpc.GroupsStub(site.client.channel)
    for partition, count in (0, 9), (1, 14), (0, 3):
        records = [pb.Record(key=b"customer-%d" % (37 * n), value=b'{"order": %d, "item": "tea"}' % n) for n in range(count)]
        site.client.log.Produce(pb.ProduceRequest(log=f"orders@{partition}", records=records), timeout=HANG)
    config = pb.GroupConfig(logs=["orders"], slots=3, session_ms=3_600_000, dead_letter_log="failed-orders")
    joined = groups.JoinGroup(pb.JoinGroupRequest(group="billing", config=config, member_name="worker-1"), timeout=HANG)
    slot = joined.slots[0]
    read = groups.ReadGroup(pb.ReadGroupRequest(group="billing", slots=[slot.slot], positions=[slot.position]), timeout=HANG)
    first, second = read.batches[:2]
    step = pb.GroupProgress(slot=slot.slot, epoch=slot.epoch, from_position=slot.position, to_position=second.positions[1],
                            error="KeyError: no price for 'tea'")
    groups.CommitGroup(pb.CommitGroupRequest(group="billing", member_id=joined.member_id, progress=[step]), timeout=HANG)
    site.client.cursors.CommitCursor(pb.CommitCursorRequest(log="orders@1", name="-audit", next_offset=5), timeout=HANG)
    left = 12 - len(first.records)
    press(page, "Overview")
    until(page, "#logs", "orders")
    looks_right(page, "overview")
    show(page, "topic=orders")
    until(page, "#consumers tbody", r"^billing\s.*\s+-audit\s.*$")
    looks_right(page, "topic")
    page.click("#consumers >> text=billing")
    until(page, "#lags tbody", rf"^orders@0\s+12\s+{left}\s+orders@1\s+14\s+13\s+orders@2\s+0\s+0$")
    until(page, "#members tbody", r"^worker-1\s+root\s+3$")
    until(page, "#waiting", "customer-")
    looks_right(page, "group")
    press(page, "Reset")
    page.select_option("#action [name=to]", "time")
    enter(page, time="2020-02-30")
    confirm(page, "enter a time", "#action-problem")
    enter(page, time="2020-02-28 12:00")
    confirm(page, f"skip 0 records and repeat {13 - left} records", "#action-preview")
    rewind = command(page, "--yes")
    page.select_option("#action [name=to]", "latest")
    confirm(page, f"skip {left + 13} records", "#action-preview")
    confirm(page, "has 0 records to read")
    site.shell(rewind)
    until(page, "#consumer-facts", "26 records")
    show(page, "cursor=-audit&topic=orders")
    page.click("#lags tr:has-text('orders@1') button")
    confirm(page, "repeat 5 records", "#action-preview")
    true("repeat 5 records" in site.shell(command(page, "--dry-run")), "the command repeats as many")
    confirm(page, "at offset 0 of orders@1")
    until(page, "#lags", r"orders@1\s+0\s+14")


@check
def an_alarm_leads_to_the_bad_record_which_a_reset_does_not_drop_unsaid(site, page):
    site.client.create("many")
    site.client.produce("many", *[b"x"] * 400)
    group, slot, position = blocked_at_3(site.client, "many", "many")
    for _ in range(5):
        group.commit(step(group.own.slots[slot], position, error="no \u202eecirp for \u2067tea"))
    press(page, "Overview")
    page.click("#alarms a:has-text('offset 3 of the log')")
    until(page, "#title", "^Group many$")
    until(page, "#waiting", r"no \\u202eecirp for \\u2067tea")
    press(page, "Reset")
    page.select_option("#action [name=to]", "offset")
    enter(page, offset="393")
    confirm(page, "skip 7 records and repeat 7 records.*\nIt will never handle 1 record", "#action-preview")
    confirm(page, "has 7 records to read")


@check
def bidirectional_controls_are_spelled_out_and_commands_keep_them(site, page):
    text = "a\u202eb\u2066c"
    site.client.create("bidi")
    show(page, "log=bidi")
    press(page, "Write a record")
    enter(page, key=text, value=text, headers=f"h={text}")
    site.shell(command(page))
    page.keyboard.press("Escape")
    equal(site.client.read("bidi"), [text.encode()])
    press(page, "0")
    until(page, "#record-value", r"^a\\u202eb\\u2066c$")
    equal(re.findall("[\u202e\u2066]", page.content()), [], "controls in the document")
    page.keyboard.press("Escape")
    show(page, f"group={text}")
    until(page, "main", "Not shown")
    equal(re.findall("[\u202e\u2066]", page.content()), [], "controls from the address")


@check
def the_page_acts_behind_nginx_as_the_manual_sets_it_up(site, page):
    for name, flags in ("tls", []), ("plain", ["--http-tls", "off", "--http-hosts", nginx.HOST]):
        server = site.workspace.server("--listen-http", "127.0.0.1:0", *nginx.settings(), *flags, data=name).start()
        root = site.workspace.certificate("root")
        password = site.shell(f"distlog-client --servers {server.address} --ca {root.ca} --cert {root.certificate} "
                              f"--key {root.key} user create operator --admin").strip()
        with nginx.running(server, has_tls=not flags) as link, page.context.new_page() as proxied:
            proxied.goto(f"{link}/ui?view=topics")
            if flags:
                proxied.click("#switch")
            sign_in(proxied, "operator", password)
            until(proxied, "#viewer", "user:operator")
            press(proxied, "Create a topic")
            enter(proxied, name="behind")
            confirm(proxied, "behind is created")
            show(proxied, "log=behind")
            until(proxied, "#following", "Following behind")
            Client(server).produce("behind", b"while it follows")
            until(proxied, "#records", "while it follows")
            for origin, status in (link, 200), ("https://other.example", 403):  # as a browser without Sec-Fetch-Site
                equal(nginx.call(link, "Logs/ListLogs", f"operator:{password}", origin), status, f"{name}, from {origin}")
        server.kill()


@check
def no_other_site_can_act_or_frame_the_page(site, page):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), http.server.BaseHTTPRequestHandler) as foreign:
        threading.Thread(target=foreign.serve_forever, daemon=True).start()
        other = page.context.new_page()
        other.goto(f"http://localhost:{foreign.server_port}/")  # its error page is enough
        foreign.shutdown()
    sent = other.evaluate("""([url, password]) => Promise.allSettled(["cors", "no-cors"].map(mode => fetch(url, {
        method: "POST", mode, credentials: "include", body: '{"name": "foreign"}',
        headers: {"content-type": "application/json", authorization: `Basic ${btoa(`operator:${password}`)}`}})))""",
                          [site.link.replace("/ui", "/log.v1.Logs/CreateLog"), site.password])
    equal(sent[0]["status"], "rejected")
    equal(list(site.client.logs.ListLogs(pb.ListLogsRequest(prefix="foreign"), timeout=HANG).logs), [])
    with other.expect_console_message(lambda message: "frame-ancestors" in message.text):
        other.evaluate("src => document.body.append(Object.assign(document.createElement('iframe'), {src}))", site.link)
    other.close()


@check
def a_viewer_learns_which_right_is_lacking_and_is_signed_out_when_deleted(site, page):
    password = site.shell("distlog-client user create reader --read orders").strip()
    press(page, "Users")
    press(page, "reader")
    until(page, "#rules tbody", r"^user:reader\s+allows\s+read\s+orders$")
    page.fill("#check-object", "orders")
    page.keyboard.press("Enter")
    until(page, "#check-result", "Allowed by stored")
    site.shell(page.inner_text("#check-result code"))
    site.shell("distlog-client acl grant user:later --read orders")
    until(page, "#rules-warnings", "there is no user later")
    looks_right(page, "users")
    page.click("#sign-out")
    sign_in(page, "user:reader", password)
    until(page, "main", "Not shown: .*user:reader.*\ndistlog-client user list")
    until(page, "#viewer", "user:reader")
    show(page, "topic=orders")
    press(page, "Write a record")
    until(page, "#action-problem", "user:reader lacks the action “produce” on orders")
    looks_right(page, "denied")
    site.shell(page.inner_text("#action-problem code"))
    confirm(page, "Written at")
    site.shell("distlog-client user delete reader")
    until(page, "#sign-in-problem", "Signed out")
    equal((page.locator("td, dd").count(), page.evaluate("sessionStorage.length")), (0, 0), "data and credentials")
    equal([error for error in page.errors if "Failed to load resource" not in error], [], "errors of the page")


@check
def without_methods_the_page_says_so_and_shows_the_command(site, page):
    rules = site.workspace.path / "open.csv"
    rules.write_text("p, anonymous, *, describe\np, anonymous, *, configure\n")
    server = site.workspace.server("--listen-http", "127.0.0.1:0", "--http-tls", "off", "--acl-policy", str(rules)).start()
    page = visit(types.SimpleNamespace(link=f"http://127.0.0.1:{web.port(server)}/ui"), page.context, topic="default")
    until(page, "main", r"(?s)Records\s+0.*unless http.methods is on.\ndistlog-client log show default")
    press(page, "Change retention")
    enter(page, retentionMs="7d")
    until(page, "#action-problem", "unless http.methods is on")
    site.shell(command(page))
    within(10, lambda: site.client.describe("default").config.retention_ms == 7 * 86_400_000, "the command has worked")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace, browser.opened(viewport=LAPTOP) as context:
        context.set_default_timeout(1000 * HANG)
        cluster = Site(workspace)
        try:
            cluster.start()
            sys.exit(check.run(cluster, visit(cluster, context, view="bucket")))
        finally:
            cluster.shell("scripts/cluster.sh down")
