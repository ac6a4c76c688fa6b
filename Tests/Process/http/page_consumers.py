"""The page /ui in Chromium: stuck consumers, pages of logs, topics, searches, and whole records.

DISTLOG_PAGE_LOGS is the number of logs. DISTLOG_SCREENSHOTS names a folder for pictures.
"""

import json
import os
import re
import shlex
import subprocess
import sys

from harness import checks, servers
from harness.checks import equal, true, within
from harness.clients import browser, web
from harness.clients.logclient import Client, request
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.clients.webconsole import Dev, check_contrast, screenshot, until, visit
from harness.kafka import rawkafka
from harness.kafka.rawtransactions import Producer
from harness.workers.loneworker import Worker

check = checks.Checks()
LOGS = int(os.environ.get("DISTLOG_PAGE_LOGS", 120))
MARKUP = "<img src=x onerror=alert(1)>"


def write(client, log, records):
    client.create(log)
    client.log.Produce(pb.ProduceRequest(log=log, records=records), timeout=checks.HANG)


def fail_at(client, group, offset, **config):
    """A new group of "orders", whose member fails at a record."""
    groups = rpc.GroupsStub(client.channel)
    config = pb.GroupConfig(logs=["orders"], slots=1, session_ms=3_600_000, **config)
    joined = groups.JoinGroup(pb.JoinGroupRequest(group=group, config=config, member_name="worker-1"), timeout=checks.HANG)
    step = pb.GroupProgress(epoch=joined.slots[0].epoch, to_position=offset, error=f"no price for {MARKUP}")
    groups.CommitGroup(pb.CommitGroupRequest(group=group, member_id=joined.member_id, progress=[step]), timeout=checks.HANG)


def prepare(client):
    for first in range(0, LOGS, 100):
        names = {f"shop-{number:05}": number for number in range(first, min(LOGS, first + 100))}
        for call in [client.logs.CreateLog.future(pb.CreateLogRequest(name=name), timeout=checks.HANG) for name in names]:
            call.result()
        client.produce_all(*(request(name, *[b"x"] * (9 if number == 77 else 1 + number % 3)) for name, number in names.items()))
    client.produce("shop-00060", bytes(5000))
    write(client, "orders", [pb.Record(key=b"customer-%d" % n, value=b'{"order":%d}' % n) for n in range(50)])
    fail_at(client, "invoices", 47)
    fail_at(client, "mails", 29, dead_letter_log="mails-dead", max_attempts=1)
    for log, name, offset in ("orders", "archive", 50), ("shop-00077", "stock", 0), ("orders", "reports", 8):
        client.cursors.CommitCursor(pb.CommitCursorRequest(log=log, name=name, next_offset=offset), timeout=checks.HANG)


def column(page, table):
    return page.locator(f"{table} td:first-child").all_inner_texts()


def get(page, path, token):
    """The status and the JSON of a response."""
    return page.evaluate("""async ([path, token]) => {
        const response = await fetch(path, {headers: {authorization: `Bearer ${token}`}});
        return [response.status, await response.json()];
    }""", [path, token])


def finish(page):
    equal((page.errors, page.locator("img").count()), ([], 0), "errors, and elements made of users' text")
    page.close()


@check
def the_page_names_the_stuck_consumer_and_its_record(dev, context):
    page = visit(dev, context)
    until(page, "#consumers", r"reports\s+cursor\s+orders\s+42\s")
    equal(column(page, "#consumers"), ["invoices", "mails", "reports", "stock", "archive"])
    until(page, "#consumers", r"invoices\s+group\s+orders\s+3\s.*1 slot blocked")
    until(page, "#logs", "shop-00001")
    screenshot(page, "consumers")
    page.click("#consumers >> text=invoices")
    until(page, "#waiting", rf'orders, offset 47\s+0, after 1 attempt\s+worker-1\s+no price for {MARKUP[:18]}.*\s+customer-47')
    check_contrast(page)
    screenshot(page, "blocked")
    page.click("#waiting button")
    until(page, "#record-value", '{\n  "order": 47\n}')
    page.click("#record >> text=Close")
    page.go_back()
    page.click("#consumers >> text=reports")
    until(page, "#waiting", r'orders, offset 8\s+customer-8\s+{"order":8}')
    page.go_back()
    page.click("#consumers tr:has-text('mails') td:last-child a")
    until(page, "#records", '{"order":29}')
    page.click("#records td button")
    until(page, "#record-facts", r"distlog-error\s+no price for <img")
    screenshot(page, "dead-letter", "dark")
    finish(page)


@check
def all_logs_are_paged_and_sorted(dev, context):
    page = visit(dev, context, view="topics")
    page.fill("#logs-prefix", "shop-")
    until(page, "#logs-note", f"^1 – 50 of {LOGS:,}$")
    page.click("#logs-next")
    until(page, "#logs-note", "^51 – 100 ")
    equal(column(page, "#logs"), [f"shop-{number:05}" for number in range(50, 100)])
    page.fill("#logs-page", "99999")
    page.keyboard.press("Enter")
    until(page, "#logs-note", f"– {LOGS:,} of")
    true(page.is_disabled("#logs-next"), "there is a page after the last")
    for sort, first in ("name", LOGS - 1), ("bytes", 60), ("records", 77), ("records", 0), ("written", 60):
        page.click(f"#logs [value={sort}]")
        until(page, "#logs tbody", f"^shop-{first:05}")
    finish(page)


@check
def a_search_shows_its_progress_stops_and_goes_on(dev, context):
    records = [pb.Record(key=f"ké{n % 1000}".encode(), value=f"Größe {n} (a+b)".encode()) for n in range(5000)]
    write(Client(dev.nodes[2]), "hay", records)
    page, held = visit(dev, context, "hay"), []
    page.route(lambda url: "limit=2000" in url and "offset=-1" not in url, lambda route: held.append(route), times=1)
    page.fill("#key", "ké7")
    page.keyboard.press("Enter")
    until(page, "#following", "Searching hay: 2 found in 2,000 records")
    within(10, lambda: page.wait_for_timeout(10) or held, "the second request is held")
    equal(page.get_attribute("#progress", "value"), "0.4")
    true(page.locator("#records").bounding_box()["y"] < 400, "the results are out of sight")
    screenshot(page, "search")
    with page.expect_event("requestfailed", lambda failed: "limit=2000" in failed.url):
        page.click("#stop")
    until(page, "#following", "Stopped: 2 found")

    def shows(status, offsets):
        until(page, "#following", status)
        within(10, lambda: column(page, "#records") == list(map(str, offsets)), f"the offsets {offsets}")
    page.click("#more")
    shows("3 found in 3,000 records, up to the end", [2007, 3007, 4007])
    for key, text, status, offsets in [
        ("ké7", "GRÖßE 30", "^1 found in 5,000", [3007]), ("", ".*", "^0 found in 5,000", []),
        ("", "0 (a+b", "^100 found in 991 ", range(0, 1000, 10)),
    ]:
        page.fill("#key", key)
        page.fill("#text", text)
        page.keyboard.press("Enter")
        shows(status, offsets)
    page.click("#more")
    shows("^100 found in 1,000 ", range(1000, 2000, 10))
    finish(page)


@check
def a_record_opens_whole(dev, context):
    nested = {"b": [12345678901234567890123, {}, []], "1": ' {"a": [1,\\ 2]} ', "long": MARKUP * 2000}
    shown = {
        json.dumps(nested).encode(): json.dumps(nested, indent=2), f"{MARKUP}\n  é".encode(): f"{MARKUP}\n  é", b"": "",
        b"\xff" * 16 + b"\0A": f"00000000  {'ff ' * 16} {'.' * 16}\n00000010  {'00 41':47}  .A",
    }
    headers = [pb.Header(name=MARKUP, value=b"\0\1")]
    write(Client(dev.nodes[2]), "kinds", [pb.Record(key=MARKUP.encode(), value=value, headers=headers) for value in shown])
    page = visit(dev, context, "kinds")
    until(page, "#records tbody", r"^3\s")
    for offset, text in enumerate(shown.values()):
        page.click(f"#records button:text-is('{offset}')")
        equal(page.text_content("#record-value"), text)
        true(page.text_content("#record-facts").endswith(f"Key{MARKUP}Header {MARKUP}00 01"), "the key and the header are shown")
        page.keyboard.press("Escape")
    finish(page)


@check
def a_reload_keeps_the_token_until_the_viewer_signs_out(dev, context):
    page = visit(dev, context, "orders")
    until(page, "#summary", "leads")
    page.reload()
    until(page, "#records", "customer-49")
    page.click("#views >> text=Consumers")
    until(page, "#consumers", "invoices")
    equal(("token" in page.url, context.cookies(), page.evaluate("localStorage.length")), (False, [], 0), "lasting copies")
    page.click("#sign-out")
    until(page, "#title", "Sign in")
    equal(page.locator("main td").count(), 0, "cells")
    page.reload()
    until(page, "#title", "Sign in")
    page.close()


@check
def lists_have_only_what_the_viewer_may_see_and_refuse_wrong_parameters(dev, context):
    with open(dev.folder / "policy.csv", "a") as rules:
        rules.write("p, token:bob, shop-0007*, describe\np, token:bob, invoices, group\n")
    key = str(dev.certificates / "tokens-key.pem")
    bob, eve = (dev.client("token", "mint", "--dev", name, "--signing-key", key).decode().strip() for name in ("bob", "eve"))
    page = visit(dev, context, token=False)
    within(10, lambda: get(page, "/v1/logs", bob)[0] == 200, "the rules are read")
    for path, total, names in [
        ("logs?sort=-records&limit=2", 10, ["shop-00077", "shop-00071"]), ("logs?skip=10", 10, []),
        ("consumers", 2, ["invoices", "stock"]), ("consumers?skip=1", 2, ["stock"]), ("consumers?prefix=s", 1, ["stock"]),
        ("consumers?topic=shop-00077", 1, ["stock"]), ("consumers?topic=shop-00078", 0, []),
        ("consumers?prefix=%3C", 0, []), ("consumers?partitions=all", 2, ["invoices", "stock"]),
        ("logs?partitions=all&limit=1", 10, ["shop-00070"]), ("logs?partitions=all&prefix=orders@", 0, []),
    ]:
        found = get(page, f"/v1/{path}", bob)[1]
        equal((found["total"], [each["name"] for each in found[path.partition("?")[0]]]), (total, names), path)
    equal([slot["error"] for slot in get(page, "/v1/group?name=invoices", bob)[1]["blocked"]], [""], "errors without consume")
    equal(get(page, "/v1/group?name=invoices", bob)[1]["unreadByPartition"], [], "partitions without describe")
    for path, token, status, cause in [
        ("group?name=mails", bob, 403, "mails"), ("group?name=absent", bob, 403, "absent"), ("group", bob, 400, "name"),
        ("consumers", eve, 403, "eve"), ("logs?sort=name", eve, 403, "eve"), ("logs?sort=size", bob, 400, "bytes"),
        ("logs?sort=name&after=a", bob, 400, "skip"), ("consumers?skip=-1", bob, 400, "skip"),
        ("consumers?topic=orders", bob, 403, "orders"), ("consumers?topic=shop-0007x", bob, 404, "shop-0007x"),
        ("consumers?topic=a@1", bob, 400, "partition"), ("consumers?topic=", bob, 400, "topic"),
        ("logs?partitions=2", bob, 400, "all"), ("logs?partitions=all&after=a", bob, 400, "partitions"),
    ]:
        found, problem = get(page, f"/v1/{path}", token)
        true(found == status and cause in problem["detail"], f"{path}: {found}, {problem}")
    for path in "consumers?prefix=%ff", "logs?after=a%c3", "logs%ff":
        found, text = page.evaluate("path => fetch(path).then(async r => [r.status, await r.text()])", f"/v1/{path}")
        true(found == 400 and "ASCII" in text, f"{path}: {found}, {text}")
    page.close()


@check
def a_viewer_without_the_right_to_groups_is_told_so(dev, context):
    page = visit(dev, context)
    until(page, "#consumers-note", "those in trouble first")
    rules = dev.folder / "policy.csv"
    rules.write_text(rules.read_text().replace("p, token:dev-viewer, *, group\n", ""))
    until(page, "#consumers-note", "^3 consumers; groups are hidden")
    with open(rules, "a") as file:
        file.write("p, token:dev-viewer, *, group\n")
    finish(page)


def submit(page, **fields):
    for name, text in fields.items():
        page.fill(f"#{name}", text)
    page.keyboard.press("Enter")


def lists(page, status, labels):
    until(page, "#following", status)
    within(10, lambda: column(page, "#records") == labels, f"the records {labels}")


@check
def a_topic_is_one_row_and_its_lag_is_that_of_all_partitions(dev, context):
    client = Client(dev.nodes[2])
    client.create("sales", partitions=3)
    client.create("sales-old")  # its name lies between those of the partitions
    client.produce_all(request("sales-old", *[b"x"] * 20), *(request(f"sales@{n}", *[b"in %d" % n] * 10) for n in range(3)))
    for name, partition, offset in ("till", 0, 10), ("tax", 0, 9), ("tax", 1, 10), ("tax", 2, 6), ("third", 2, 3):
        commit = pb.CommitCursorRequest(log=f"sales@{partition}", name=name, next_offset=offset)
        client.cursors.CommitCursor(commit, timeout=checks.HANG)
    page, token = visit(dev, context), dev.link.partition("token=")[2]
    for query, total, names in [
        ("prefix=sales&partitions=all&limit=1", 2, ["sales"]), ("prefix=sales&partitions=all&skip=1", 2, ["sales-old"]),
        ("prefix=sales&skip=1&limit=2", 4, ["sales-old", "sales@1"]), ("prefix=sales&sort=-name&limit=1", 4, ["sales@2"]),
        ("prefix=def&sort=name", 1, ["default"]),
    ]:
        found = get(page, f"/v1/logs?{query}", token)[1]
        equal((found["total"], [each["name"] for each in found["logs"]]), (total, names), query)
    submit(page, **{"logs-prefix": "sales", "consumers-prefix": "t"})
    page.click("#logs [value=records]")
    until(page, "#logs tbody", r"^sales\s+3 partitions\s+30\s.*tax 5, third 27, till 20\s+sales-old\s+0 – 19\s[^@]*$")
    until(page, "#consumers tbody", r"^third\s.*\s+till\s+cursor\s+sales\s+20\s.*behind, only in 1 of 3 partitions\s+tax\s")
    screenshot(page, "topic")
    page.click("#consumers >> text=tax")
    until(page, "#waiting tbody", r"^sales@2, offset 6\s+in 2\s+sales@0, offset 9\s+in 0$")
    page.click("#consumer-facts a")
    apart = get(page, "/v1/logs?prefix=sales&sort=name", token)[1]["logs"]
    equal([log["name"] for log in apart], ["sales", "sales-old", "sales@1", "sales@2"], "logs without the option")
    equal([each["lag"] for each in get(page, "/v1/consumers?prefix=tax", token)[1]["consumers"]], [4, 1, 0])
    equal(get(page, "/v1/logs?prefix=sales&partitions=all", token)[1]["logs"][0]["bytes"], 3 * apart[0]["bytes"])
    start = client.in_order(log="sales", whole_topic=True, heartbeat_ms=60_000)[1][0].position
    client.cursors.CommitCursor(pb.CommitCursorRequest(log="sales", name="tax", position=start), timeout=checks.HANG)
    client.update("sales", partitions=4)
    client.produce("sales@3", *[b"in 3"] * 3)
    client.truncate("sales@3", 2)
    until(page, "#consumers", r"tax\s+cursor\s+sales\s+6\s.*2 records lost")
    equal(column(page, "#consumers"), ["third", "till", "tax"], "the topic's consumers")
    within(10, lambda: column(page, "#partitions") == [f"sales@{n}" for n in range(4)], "the partitions are listed")
    page.click("#partitions >> text=sales@0")
    lists(page, "Following sales@0,", [str(n) for n in range(9, -1, -1)])
    finish(page)


@check
def a_kafka_group_shows_what_is_unread_in_partitions_without_an_offset(dev, context):
    client = Client(dev.nodes[2])
    client.create("clicks", partitions=3)
    client.produce_all(request("clicks@1", *[b"unread"] * 200), request("clicks@2", *[b"x"] * 130))
    kcat = ["kcat", "-F", dev.folder / "kcat.conf", "-Xauto.offset.reset=latest", "-c1", "-G", "ads <b>&'", "clicks"]
    with subprocess.Popen(kcat, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as member:
        true(any("end of topic clicks [0]" in line for line in member.stderr), "kcat waits for records")
        client.produce("clicks@0", b"read")
        member.communicate(timeout=checks.HANG)
    client.produce("clicks@0", *[b"x"] * 20)
    page = visit(dev, context, topic="clicks")
    until(page, "#consumers tbody", r"^ads\S+\s+Kafka group\s+clicks\s+350\s.*no offset in 2 partitions\s*$")
    page.click("#consumers td:first-child a")
    page.reload()
    until(page, "#lags tbody", r"^clicks@0\s+1\s+21\s+20\s+clicks@1\s+none\s+200\s+200\s+clicks@2\s+none\s+130\s+130")
    until(page, "#consumer-facts", r"Unread\s+350 records\s+Lag in metrics\s+20\. The other 330")
    until(page, "#waiting tbody", r"^clicks@1, offset 0\s+unread")
    screenshot(page, "kafka")
    name = page.inner_text("#title").removeprefix("Group ")
    try:
        said = dev.client("group", "reset", name, "--to", "earliest", "--dry-run")
    except subprocess.CalledProcessError as refusal:
        said = refusal.stderr
    true(b"belongs to Kafka clients" in said, f"the preview of a reset that would fail: {said}")
    finish(page)


@check
def a_topic_is_followed_paged_and_searched_as_one(dev, context):
    client, labels = Client(dev.nodes[2]), []
    client.create("visits", partitions=3)
    for turn, partition in enumerate([2, 0, 1, 2, 0, 1]):
        records = [pb.Record(key=f"{'ée'[n % 2]} +&{n % 100}".encode(), value=b"visit %d." % n)
                   for n in range(40 * turn, 40 * turn + 40)]
        client.log.Produce(pb.ProduceRequest(log=f"visits@{partition}", records=records), timeout=checks.HANG)
        labels += [f"@{partition}: {turn // 3 * 40 + n}" for n in range(40)]
    page = visit(dev, context, "visits")
    lists(page, r"Following visits \(3 partitions", labels[:-101:-1])
    with page.expect_request(lambda sent: "live=sse&offset=" in sent.url):
        page.evaluate("import('/ui/records.js').then(records => records.interrupt())")
        client.update("visits", partitions=4)
        client.produce("visits@3", b"visit 240.")
    labels.append("@3: 0")
    lists(page, "Following", labels[:-101:-1])

    def copy_prints_the_same():
        page.click("#copy")
        until(page, "#following", "distlog-client")
        printed = dev.client(*page.inner_text("#following").partition("distlog-client ")[2].split()).decode()
        equal(re.findall(r"visit \d+", printed), re.findall(r"visit \d+", page.inner_text("#records")))
    page.uncheck("#follow")
    lists(page, "100 records from all 4 partitions", labels[-100:])
    copy_prints_the_same()
    submit(page, key="é +&50")
    lists(page, "^2 found in 241 records", labels[50::100])
    submit(page, key="e +&7")
    lists(page, "^3 found, up to the end of the topic", labels[7::100])
    screenshot(page, "topic-search")
    page.click("#records td button")
    until(page, "#record-title", "visits@2, offset 7")
    page.keyboard.press("Escape")
    for fields, status in [({"key": "", "text": "VISIT"}, "^100 found in 100 "),
                           ({"text": "", "from": "2020-01-01"}, "^100 records")]:
        submit(page, **fields)
        lists(page, status, labels[:100])
        if "from" in fields:
            copy_prints_the_same()
        page.click("#more")
        lists(page, status, labels[100:200])
        page.click("#more")
        lists(page, "^41 .*up to the end of the topic", labels[200:])
    submit(page, **{"from": "78"})
    lists(page, "each partition has its own offsets: .* visits@0 to visits@3", [])
    submit(page, log="visits@1")
    lists(page, "Offsets 78 to 79", ["78", "79"])
    copy_prints_the_same()
    finish(page)


def has_state(page, group, text, kind):
    cell = f"#consumers tr:has(a:text-is('{group}')) td:nth-child(6)"
    until(page, cell, text)
    equal(page.get_attribute(cell, "class") or "", kind, f"the look of {text}")


@check
def a_group_is_not_well_while_dead_letters_wait_and_their_errors_are_whole(dev, context):
    node, error = dev.nodes[2], f"Traceback:\n  {MARKUP}\x07\n{'x' * 900}\nKeyError: 'é'"
    workers = [Worker(node, name, dead_letter_log=f"{name}-dead", max_attempts=1) for name in ("labels", "letters")]
    for worker in workers:
        worker.commit(error=error)
    page = visit(dev, context, view="consumers")
    has_state(page, "labels", "^1 dead letter waiting$", "bad")
    page.click("#consumers td:first-child a:text-is('labels')")
    page.click("#consumer-facts >> text=1 waiting")
    until(page, "#records", "the job")
    cell = page.locator("#records td:last-child")
    equal(cell.inner_text(), error)
    true(cell.evaluate("e => e.clientWidth > 0 && e.scrollWidth <= e.clientWidth && e.scrollHeight <= e.clientHeight"),
         "the error is cut")
    check_contrast(page)
    screenshot(page, "error")
    page.click("#records td button")
    true(error in page.inner_text("#record-facts"), "the record's dialog lacks the error")
    page.keyboard.press("Escape")
    page.click("#views >> text=Consumers")
    dev.client("group", "redrive", "labels", "--all", "--yes")
    dev.client("group", "redrive", "letters", "--all", "--discard", "--yes")
    has_state(page, "labels", "^behind, 1 member, redriving$", "")
    has_state(page, "letters", "^up to date", "good")
    finish(page)


@check
def the_page_says_why_a_group_does_not_work(dev, context):
    node = dev.nodes[2]
    paused, outage, crashing = Worker(node, "w-paused", partitions=2), Worker(node, "w-outage"), Worker(node, "w-crash")
    paused.update(pause=True)
    outage.fail_until_it_backs_off()
    crashing.crash_until_isolated()
    Worker(node, "w-later").commit(error="rate limit", retry_after_ms=3_600_000)
    Worker(node, "w-never").commit(error="no such customer", never_retry=True)
    page = visit(dev, context, view="consumers")
    page.fill("#consumers-prefix", "w-")
    within(10, lambda: column(page, "#consumers") == ["w-crash", "w-never", "w-outage", "w-paused", "w-later"], "the order")
    until(page, "#consumers", r"w-paused\s+group\s+w-paused\s+1\s")
    screenshot(page, "groups")
    for name, state, kind, details in [
        ("w-paused", "^paused$", "bad", r"Why\s+The group is paused"),
        ("w-outage", "^backing off", "bad", "(?s)none succeeds.*no database"),
        ("w-crash", "^1 slot isolated$", "bad", "(?s)Why.*offset 0.*may have killed its worker.*the job"),
        ("w-later", "^behind", "", r"(?s)put off until \d{4}-.*rate limit"),
        ("w-never", "^1 slot blocked$", "bad", "(?s)never to be retried.*no such customer"),
    ]:
        has_state(page, name, state, kind)
        page.click(f"#consumers td:first-child a:text-is('{name}')")
        until(page, "main", details)
        equal(len(column(page, "#waiting")), 0 if name == paused.name else 1, "records; a position in a topic is no offset")
        screenshot(page, name)
        page.go_back()
    finish(page)


@check
def a_compacted_log_shows_its_tombstones_and_the_latest_record_of_a_key(dev, context):
    client = Client(dev.nodes[2])
    records = [pb.Record(key="té +".encode(), value=b"%d" % n) for n in range(150)]
    write(client, "prices", [pb.Record(key=b"rice", has_null_value=True), *records])
    client.update("prices", compact=pb.TOGGLE_ON, compact_after_ms=-1)
    within(60, lambda: client.describe("prices").removed_records == 149, "compaction")
    page = visit(dev, context, "prices")
    lists(page, "Following", ["150", "0"])
    until(page, "#records", r"rice\s*\(tombstone\)")
    page.click("#views >> text=Topics")
    until(page, "#logs", r"150, compacted\s*2")
    page.go_back()
    for key, said in ("", "Enter a key"), ("rice", "has no value for this key"), ("té +", "at offset 150 of prices"):
        page.fill("#key", key)
        page.click("#latest")
        until(page, "#following", said)
    until(page, "#record-value", "^149$")
    page.close()


@check
def the_page_names_the_transaction_that_readers_wait_for(dev, context):
    host, port = re.findall(r"([\w.]+):(\d+)\b", (dev.folder / "kcat.conf").read_text())[2]
    with rawkafka.Connection(host, int(port), web.context(dev.certificate("root"), dev.certificate("root").ca)) as connection:
        connection.create("payments", 2)
        Producer(connection, "-" + MARKUP, "payments").write(b"open", partition=1)
    page = visit(dev, context)
    page.fill("#logs-prefix", "payments")
    page.click("#logs button:has-text('held by -%3Cimg%20src')")
    until(page, "#action", r"(?s)Readers of payments.*timeout of 600 s.*1 in all partitions.*removes its records")
    screenshot(page, "transaction")
    _, noun, verb, *rest = shlex.split(page.inner_text("#action-command"))
    true(b"-%3Cimg" in dev.client(noun, verb, "--dry-run", *rest), "the command finds the transaction")
    page.click("#action-run")
    within(10, lambda: "held by" not in page.inner_text("#logs"), "the transaction is gone")
    finish(page)


if __name__ == "__main__":
    checks.give_up_after(200)
    with servers.Workspace() as workspace, browser.opened(viewport={"width": 1360, "height": 960}) as context:
        context.set_default_timeout(1000 * checks.HANG)
        dev = Dev(workspace)
        try:
            dev.lead(dev.nodes[2])
            prepare(Client(dev.nodes[2]))
            sys.exit(check.run(dev, context, only=sys.argv[1:]))
        finally:
            dev.process.terminate()
            dev.process.wait(checks.HANG)
