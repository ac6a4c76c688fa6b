"""The page /ui in Chromium: stuck consumers, pages of logs, searches, and whole records.

DISTLOG_PAGE_LOGS is the number of logs. DISTLOG_SCREENSHOTS names a folder for pictures.
"""

import json
import os
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Python"))

import browser
import checks
import servers
from checks import equal, true, within
from logclient import Client, request
from page import Dev, check_contrast, screenshot, until, visit
from stubs import log_pb2 as pb, log_pb2_grpc as rpc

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
    equal(column(page, "#consumers"), ["invoices", "reports", "mails", "stock", "archive"])
    until(page, "#consumers", r"invoices\s+group\s+orders\s+3\s.*1 slot blocked")
    until(page, "#logs", "shop-00001")
    screenshot(page, "consumers")
    page.click("#consumers >> text=invoices")
    until(page, "#waiting", rf'orders, offset 47\s+0, after 1 attempt\s+worker-1\s+no price for {MARKUP[:18]}.*\s+customer-47')
    check_contrast(page)
    screenshot(page, "blocked")
    page.click("#waiting button")
    until(page, "#record-value", '{\n  "order": 47\n}')
    for dialog in "#record", "#consumer":
        page.click(f"{dialog} >> text=Close")
    page.click("#consumers >> text=reports")
    until(page, "#waiting", r'orders, offset 8\s+customer-8\s+{"order":8}')
    page.keyboard.press("Escape")
    page.click("#consumers tr:has-text('mails') td:last-child button")
    until(page, "#records", '{"order":29}')
    page.click("#records td button")
    until(page, "#record-facts", r"distlog-error\s+no price for <img")
    screenshot(page, "dead-letter", "dark")
    finish(page)


@check
def all_logs_are_paged_and_sorted(dev, context):
    page = visit(dev, context)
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
    until(page, "#consumers", "invoices")
    equal(("token" in page.url, context.cookies(), page.evaluate("localStorage.length")), (False, [], 0), "lasting copies")
    page.click("#sign-out")
    until(page, "#summary", "enter a token")
    equal(page.locator("main td").count(), 0, "cells")
    page.reload()
    until(page, "#summary", "enter a token")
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
        ("consumers?prefix=%3C", 0, []),
    ]:
        found = get(page, f"/v1/{path}", bob)[1]
        equal((found["total"], [each["name"] for each in found[path.partition("?")[0]]]), (total, names), path)
    equal([slot["error"] for slot in get(page, "/v1/group?name=invoices", bob)[1]["blocked"]], [""], "errors without consume")
    for path, token, status, cause in [
        ("group?name=mails", bob, 403, "mails"), ("group?name=absent", bob, 403, "absent"), ("group", bob, 400, "name"),
        ("consumers", eve, 403, "eve"), ("logs?sort=name", eve, 403, "eve"), ("logs?sort=size", bob, 400, "bytes"),
        ("logs?sort=name&after=a", bob, 400, "skip"), ("consumers?skip=-1", bob, 400, "skip"),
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
    until(page, "#consumers-note", "blocked ones first")
    rules = dev.folder / "policy.csv"
    rules.write_text(rules.read_text().replace("p, token:dev-viewer, *, group\n", ""))
    until(page, "#consumers-note", "of 3; groups are hidden")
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
