"""The page /ui in Chromium, opened with the link that `distlogd dev` prints.

    page.py [name of a check...]

DISTLOG_SCREENSHOTS=docs writes the pictures of the README. The times are printed; `make bench ONLY=stalls` holds them to their targets.
"""

# bench:

import json
import os
import signal
import sys
import threading
import time

from harness import checks, clusters, servers
from harness.checks import equal, true
from harness.clients import browser, logclient
from harness.clients.stubs import log_pb2 as pb
from harness.clients.webconsole import ODD, Dev, check_contrast, looks_right, press, screenshot, show, until, visit

check = checks.Checks()


@check
def the_page_shows_records_and_a_new_leader_in_time(dev, context):
    first, _, own = dev.nodes
    dev.lead(first)
    client = logclient.Client(own)
    client.create("orders", content_type="application/json")
    client.create("payments")
    page, records = visit(dev, context), visit(dev, context, "orders")
    until(page, "#summary", "node1 leads, 3 of 3 servers up")
    until(records, "#following", "Following orders")
    true("token" not in page.url, "the token has left the address")
    times = []
    for number in range(20):
        began = time.monotonic()
        client.produce("orders", json.dumps({"order": number, "item": "<img src=x onerror=alert(1)>"}).encode())
        until(records, "#records", f'"order": {number}, "item": "<img', seconds=1)
        times.append(time.monotonic() - began)
    client.cursors.CommitCursor(pb.CommitCursorRequest(log="orders", name="billing", next_offset=15), timeout=30)
    until(page, "#logs", r"orders\s+0 – 19\s.*\sbilling 5")
    until(page, "#p99", r"highest [\d.]+ ms")
    until(page, "#servers", r"node1\s+leader\s+\d+\s+20\s+\d+ ms\s+[\d.]+ .iB\s+\d+\.\d+\.\d+\s+[\d,]+ days\s+now")
    check_contrast(page)
    with dev.without(first):
        elected = until(page, "#summary", r"node[23] leads, node1 is down", seconds=2)
        until(page, "#servers", r"node1\s+down\s+\d+ s ago")
        check_contrast(page)
    client.produce("orders", b'"after the kill"')
    until(records, "#records", "after the kill")
    check_contrast(records)
    records.close()
    until(page, "#summary", "3 of 3 servers up", seconds=20)
    equal((page.errors + records.errors, page.evaluate("shifts")), ([], []), "errors and layout shifts")
    true(all(url.startswith(dev.link.partition("/ui")[0]) for url in page.requests + records.requests), "nothing comes from elsewhere")
    print(f"from produce to the page: at most {max(times):.3f} s; from the kill to the new leader: {elected:.3f} s", file=sys.stderr)
    page.close()


@check
def records_are_found_by_offset_and_time_with_the_keyboard(dev, context):
    client = logclient.Client(dev.nodes[2])
    client.create("old")
    records = [pb.Record(value=b'{"n":%d}' % n, key=b"k", timestamp_unix_nano=(1_700_000_000 + 60 * n) * 10**9) for n in range(300)]
    client.log.Produce(pb.ProduceRequest(log="old", records=records), timeout=30)
    page = visit(dev, context)
    until(page, "#logs", "old")
    for _ in range(40):
        page.keyboard.press("Tab")
        if page.evaluate("document.activeElement.title || document.activeElement.parentElement.title") == "Show the records of old":
            break
    page.wait_for_event("requestfinished", lambda request: "/v1/logs" in request.url)  # the focus survives an update
    page.keyboard.press("Enter")
    until(page, "#records tbody", r'^299\s')
    for start, shown in [("120", "120 to 219"), ("2023-11-14 22:20", "7 to 106"), ("999", "out of range"), ("soon", "must be an offset")]:
        page.fill("#from", start)
        page.keyboard.press("Enter")
        until(page, "#following", shown)
    page.fill("#from", "0")
    page.keyboard.press("Enter")
    until(page, "#following", "0 to 99")
    until(page, "#records tbody", r"^0\s")
    page.select_option("#format", "hex")
    until(page, "#records tbody", r"^0\s+2023-11-14 22:13:20.000\s+k\s+7b 22 6e 22 3a 30 7d")
    page.press("#copy", "Enter")
    until(page, "#following", "distlog-client")
    equal(len(dev.client(*page.inner_text("#following").partition("distlog-client ")[2].split()).splitlines()), 100)
    nodes = context.new_cdp_session(page).send("Accessibility.getFullAXTree")["nodes"]
    controls = [node for node in nodes if node["role"]["value"] in ("button", "textbox", "searchbox", "combobox", "checkbox", "region")]
    true(len(controls) > 15 and all(node["name"]["value"] for node in controls), "each control has a name for screen readers")
    page.close()


@check
def a_history_is_shown_newest_first_in_pages(dev, context):
    client = logclient.Client(dev.nodes[2])
    records = [pb.Record(key=ODD.encode() if number % 2 else b"other", value=b"<img src=x> %d" % number) for number in range(260)]
    client.create("spread", partitions=2)
    for log, index, method in ("accounts", pb.TOGGLE_ON, "Found by the index"), ("scanned", pb.TOGGLE_OFF, "this is a scan"):
        client.create(log, index=index)
        client.log.Produce(pb.ProduceRequest(log=log, records=records), timeout=checks.HANG)
        page = visit(dev, context, log)
        until(page, "#following", "Following")
        press(page, "History")
        until(page, "#following", "Enter a key")
        page.fill("#key", ODD)
        for button, status, offsets in [("History", "^100 records of the key.*older", range(259, 59, -2)),
                                        ("Next records", "^30 records of the key.*start of the log", range(59, 0, -2))]:
            press(page, button)
            until(page, "#following", f"{status}.*{method}")
            until(page, "#records tbody", rf"(?s)^{offsets[0]}\s.*> {offsets[-1]}\s*$")
            equal(page.locator("#records td:first-child").all_inner_texts(), [str(offset) for offset in offsets])
        true(ODD in page.inner_text("#records"), "the key is shown as it is")
        looks_right(page, "history")
        press(page, "Details")
        until(page, "#settings-facts", r"Index\s+" + ("on" if index == pb.TOGGLE_ON else "off"))
        show(page, "log=spread")
        until(page, "#following", "Following spread")
        page.fill("#key", "k")
        press(page, "History")
        until(page, "#following", "one partition, such as spread@0")
        page.click("#views >> text=Topics")
        until(page, "#logs", r"accounts\s.*259, indexed")
        equal((page.inner_text("#logs").count("indexed"), page.errors), (1, []))
        page.close()


@check
def a_tag_is_looked_up_and_a_history_has_a_link(dev, context):
    client = logclient.Client(dev.nodes[2])
    client.create("tagged", index=pb.TOGGLE_ON)
    records = [pb.Record(key=b"ada" if number % 2 else b"bob", value=b"v",
                         headers=[{"name": "distlog-tag", "value": ODD.encode()}] * (number % 3 == 0)) for number in range(10)]
    client.log.Produce(pb.ProduceRequest(log="tagged", records=records), timeout=checks.HANG)
    page = visit(dev, context, "tagged")
    until(page, "#following", "Following")
    page.fill("#tag", ODD)

    def shows(status, offsets):
        until(page, "#following", status)
        until(page, "#records tbody", "(?s)^" + r"\s.*\n".join(map(str, offsets)) + r"\s")
        equal(page.locator("#records td:first-child").all_inner_texts(), list(map(str, offsets)))
    press(page, "Show")
    shows("^4 found", [0, 3, 6, 9])
    press(page, "History")
    shows("^4 records of the tag", [9, 6, 3, 0])
    page.fill("#key", "ada")
    press(page, "History")
    shows("^2 records of the key and the tag", [9, 3])
    page.reload()
    shows("^2 records of the key and the tag", [9, 3])
    equal((page.input_value("#tag"), page.errors), (ODD, []))


@check
def the_page_has_only_the_rights_of_its_viewer(dev, context):
    page = visit(dev, context, "orders", token=False)
    until(page, "#title", "Sign in")
    with open(dev.folder / "policy.csv", "a") as rules:
        rules.write("p, token:alice, orders, consume\n")
    token = dev.client("token", "mint", "--dev", "alice", "--signing-key", str(dev.certificates / "tokens-key.pem")).decode().strip()
    page.fill("#token", token)
    page.keyboard.press("Enter")
    until(page, "#summary", "token:alice.*cluster.read")
    checks.within(10, lambda: page.press("#log", "Enter") or page.wait_for_timeout(300) or "after the kill" in page.inner_text("#records"), "alice reads")
    page.fill("#log", "old")
    page.keyboard.press("Enter")
    until(page, "#following", "Not following: .*token:alice")
    equal(page.inner_text("#records tbody") + page.inner_text("#logs tbody") + page.inner_text("#servers tbody"), "")
    page.close()


@check
def the_page_says_when_it_no_longer_follows_and_shows_alarms(dev, context):
    first, second, own = dev.nodes
    dev.lead(first)
    page, client = visit(dev, context, "orders"), logclient.Client(first)
    until(page, "#following", "Following")
    page.fill("#log", "payments")  # not submitted
    with dev.without(own):
        until(page, "#following", "Not following", seconds=1)
        until(page, "#summary", "Not updated since", seconds=1)
        check_contrast(page)
    client.produce("orders", b'"meanwhile"')
    until(page, "#records", "meanwhile", seconds=20)
    offsets = [int(text) for text in page.locator("#records td:first-child").all_inner_texts()]
    equal(offsets, list(range(offsets[0], offsets[0] - len(offsets), -1)))
    own.signal(signal.SIGSTOP)
    until(page, "#summary", "Not updated since", seconds=2)
    until(page, "#following", "Not following", seconds=1)
    own.signal(signal.SIGCONT)
    until(page, "#following", "Following orders")
    page.click("#views >> text=Overview")
    if os.environ.get("DISTLOG_SCREENSHOTS"):
        show_traffic(page, client)
    (dev.certificates / f"{second.id}.pem").unlink()
    clusters.issue(dev, second.id, days=3)
    until(page, "#alarms", "node2, CERTIFICATE_EXPIRES", seconds=20)
    until(page, "#summary", "1 alarm")
    check_contrast(page)
    screenshot(page, "alarm")
    page.close()


def show_traffic(page, client):
    """A minute of changing load, for the pictures."""
    def load():
        end, number = time.monotonic() + 60, 20
        while (left := end - time.monotonic()) > -3:
            number += 1
            value = {"order": number, "item": ["tea", "rice", "soap"][number % 3], "cents": 199 + number * 37 % 900}
            client.log.Produce(pb.ProduceRequest(log="orders", record=pb.Record(key=b"customer-%d" % (number % 17), value=json.dumps(value).encode())))
            client.produce("payments", *[b"x" * 100] * 5)
            if number % 50 == 0:
                client.cursors.CommitCursor(pb.CommitCursorRequest(log="orders", name="billing", next_offset=number - 9))
            time.sleep(0.002 + abs(left % 30 - 15) / 1500)
    thread = threading.Thread(target=load)
    thread.start()
    page.wait_for_timeout(60_000)
    screenshot(page, "dark", "dark")
    screenshot(page, "light")
    thread.join()


if __name__ == "__main__":
    checks.give_up_after(400)
    with servers.Workspace() as workspace, browser.opened(viewport={"width": 1360, "height": 800}) as context:
        dev = Dev(workspace)
        try:
            code = check.run(dev, context, only=sys.argv[1:])
        finally:
            dev.process.terminate()
            dev.process.wait(60)
        sys.exit(code)
