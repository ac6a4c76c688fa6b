"""The page /ui in Chromium, opened with the link that `distlogd dev` prints.

    page.py [name of a check...]

DISTLOG_SCREENSHOTS=docs writes the pictures of the README. The times are printed; `make bench-stalls` holds them to their targets.
"""

# bench:

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import threading
import time
import urllib.parse

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Python"))

import browser
import checks
import clusters
import logclient
import servers
from checks import equal, true
from stubs import log_pb2 as pb

check = checks.Checks()

WATCH_LAYOUT = """
window.shifts = [];
new PerformanceObserver(list => shifts.push(...list.getEntries().filter(entry => !entry.hadRecentInput)
    .map(entry => [entry.value, entry.sources.map(source => source.node?.outerHTML?.slice(0, 80))]))).observe({type: "layout-shift", buffered: true});
"""
# The contrast of each element with text, by the formula of WCAG 2.
CONTRASTS = """() => {
  const channels = color => color.match(/[\\d.]+/g).map(Number);
  const light = color => channels(color).slice(0, 3).map(c => (c /= 255) <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4)
      .reduce((sum, c, place) => sum + c * [0.2126, 0.7152, 0.0722][place], 0);
  const behind = node => channels(getComputedStyle(node).backgroundColor)[3] === 0 ? behind(node.parentElement) : getComputedStyle(node).backgroundColor;
  return [...document.body.querySelectorAll("*")].filter(node => node.tagName == "INPUT" || [...node.childNodes].some(n => n.nodeType == 3 && n.data.trim()))
      .map(node => {
        const pair = [light(getComputedStyle(node, node.placeholder ? "::placeholder" : null).color), light(behind(node))];
        return [(Math.max(...pair) + 0.05) / (Math.min(...pair) + 0.05), node.outerHTML.slice(0, 80)];
      });
}"""


class Dev:
    """`distlogd dev`, and its servers as the test helpers expect them."""

    def __init__(self, workspace):
        self.certificates, self.folder = workspace.path / "dev" / "certs", workspace.path / "dev"
        self.process = subprocess.Popen(
            [servers.program("distlogd"), "dev", "--data", self.folder, "--port", str(clusters.first_port())],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, env=os.environ | {"DISTLOG_RAFT_ELECTION_TIMEOUT": clusters.CALM[1], "DISTLOG_RAFT_SLOW_DISK_TIMEOUT": "1h"})
        text = ""
        while "\nready " not in text:
            text += self.process.stdout.readline() or sys.exit(f"dev has ended: {text}")
        self.link = re.search(r"https://\S+/ui#token=\S+", text)[0]
        self.nodes = [Node(self, *row) for row in re.findall(r"(?m)^(node\d) +(\S+) +(\S+)", text)]

    def certificate(self, name):
        return servers.Credentials(self.certificates, name)

    def client(self, *words, check=True):
        words = ("--timeout", servers.CLIENT_TIMEOUT, *words) if check else words
        return subprocess.run(["bash", "-c", f'source {self.folder}/context.sh; "$@"', "-", servers.program("distlog-client"), *words],
                              check=check, capture_output=True, timeout=60).stdout

    @contextlib.contextmanager
    def without(self, node):
        """Kills a server, and keeps `dev` from starting it again before the block ends."""
        self.process.send_signal(signal.SIGSTOP)
        try:
            node.signal(signal.SIGKILL)
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def lead(self, node):
        def leader():
            status = json.loads(self.client("-o", "json", "cluster", "status", check=False) or "{}")
            return all(server["answers"] for server in status.get("servers", [])) and status.get("leaderId")
        if checks.within(20, leader, "all servers are up") != node.id:
            self.client("cluster", "transfer", node.id)


class Node:
    def __init__(self, dev, name, address, http):
        self.workspace, self.id, self.address, self.ready_line = dev, name, address, f"http={http}"

    def signal(self, number):
        found = subprocess.run(["pgrep", "-P", str(self.workspace.process.pid), "-f", f"id {self.id} "], capture_output=True, check=True)
        os.kill(int(found.stdout), number)


def until(page, selector, pattern, seconds=10):
    """Waits for a text. Returns how long that took."""
    began = time.monotonic()
    while not re.search(pattern, text := page.inner_text(selector)):
        true(time.monotonic() - began < checks.HANG, f"{selector} has {text[:300]!r}, not {pattern!r}")
        page.wait_for_timeout(40)
    checks.in_time(time.monotonic() - began, seconds, f"showing {pattern!r}")
    return time.monotonic() - began


def visit(dev, context, log=None, token=True, **view):
    page = context.new_page()
    page.errors, page.requests = [], []
    page.on("console", lambda message: message.type in ("error", "warning") and page.errors.append(message.text))
    page.on("pageerror", lambda error: page.errors.append(str(error)))
    page.on("request", lambda request: page.requests.append(request.url))
    page.add_init_script(WATCH_LAYOUT)
    address, _, fragment = dev.link.partition("#")
    page.goto(f"{address}?{urllib.parse.urlencode({'log': log} if log else view)}" + (f"#{fragment}" if token else ""))
    return page


def check_contrast(page):
    for scheme in ["dark", "light"]:
        page.emulate_media(color_scheme=scheme)
        lowest = min(page.evaluate(CONTRASTS))
        true(lowest[0] >= 4.5, f"in the {scheme} scheme, the lowest contrast is {lowest}")


def screenshot(page, name, scheme="light"):
    if folder := os.environ.get("DISTLOG_SCREENSHOTS"):
        page.emulate_media(color_scheme=scheme)
        page.screenshot(path=f"{folder}/page-{name}.png")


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
