"""Uses the web console in a browser, and checks how it looks."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import time
import urllib.parse

from harness import checks, clusters, servers
from harness.checks import equal, true

WATCH_LAYOUT = """
window.shifts = [];
new PerformanceObserver(list => shifts.push(...list.getEntries().filter(entry => !entry.hadRecentInput)
    .map(entry => [entry.value, entry.sources.map(source => source.node?.outerHTML?.slice(0, 80))])))
    .observe({type: "layout-shift", buffered: true});
"""
# The contrast of each element with text, by the formula of WCAG 2.
CONTRASTS = """() => {
  const channels = color => color.match(/[\\d.]+/g).map(Number);
  const light = color => channels(color).slice(0, 3).map(c => (c /= 255) <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4)
      .reduce((sum, c, place) => sum + c * [0.2126, 0.7152, 0.0722][place], 0);
  const behind = node => channels(getComputedStyle(node).backgroundColor)[3] === 0
      ? behind(node.parentElement) : getComputedStyle(node).backgroundColor;
  return [...document.body.querySelectorAll("*")]
      .filter(node => node.tagName == "INPUT" || [...node.childNodes].some(n => n.nodeType == 3 && n.data.trim()))
      .map(node => {
        const pair = [light(getComputedStyle(node, node.placeholder ? "::placeholder" : null).color), light(behind(node))];
        return [(Math.max(...pair) + 0.05) / (Math.min(...pair) + 0.05), node.outerHTML.slice(0, 80)];
      });
}"""
ODD = "-<img src=x> 'a' \"b\" $HOME `id` \\ ; & é=!*"
LAPTOP, PHONE = {"width": 1360, "height": 800}, {"width": 375, "height": 740}


class Dev:
    """`distlogd dev`, and its servers as the test helpers expect them."""

    def __init__(self, workspace):
        self.certificates, self.folder = workspace.path / "dev" / "certs", workspace.path / "dev"
        self.process = subprocess.Popen(
            [servers.program("distlogd"), "dev", "--data", self.folder, "--port", str(clusters.first_port())],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
            env=os.environ | {"DISTLOG_RAFT_ELECTION_TIMEOUT": clusters.CALM[1], "DISTLOG_RAFT_SLOW_DISK_TIMEOUT": "1h"})
        text = ""
        while "\nready " not in text:
            text += self.process.stdout.readline() or sys.exit(f"dev has ended: {text}")
        self.link = re.search(r"https://\S+/ui#token=\S+", text)[0]
        self.nodes = [Node(self, *row) for row in re.findall(r"(?m)^(node\d) +(\S+) +(\S+)", text)]

    def certificate(self, name):
        return servers.Credentials(self.certificates, name)

    def client(self, *words, check=True):
        words = ("--timeout", servers.CLIENT_TIMEOUT, *words) if check else words
        return subprocess.run(["bash", "-c", f'source {self.folder}/context.sh; "$@"', "-",
                               servers.program("distlog-client"), *words],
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
        found = subprocess.run(["pgrep", "-P", str(self.workspace.process.pid), "-f", f"id {self.id} "],
                               capture_output=True, check=True)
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


def show(page, query):
    page.evaluate("query => import('/ui/router.js').then(router => router.go(query))", query)


def sign_in(page, user, password):
    page.fill("#user", user)
    page.fill("#password", password)
    page.keyboard.press("Enter")


def press(page, text):
    """Reaches a link or button with Tab, and presses Enter."""
    page.wait_for_selector(f":is(a, button):text-is('{text}'):visible")
    for _ in range(60):
        if page.evaluate("text => document.activeElement.matches('a, button') && document.activeElement.innerText == text", text):
            page.keyboard.press("Enter")
            return
        page.keyboard.press("Tab")
    true(False, f"the keyboard does not reach {text}")


def command(page, flag=""):
    """The dialog's command, with a flag after its verb."""
    text = page.text_content("#action-command")
    return re.sub(r"^(\S+ \S+ \S+)", rf"\1 {flag}", text) if flag else text


def confirm(page, pattern, where="#done"):
    page.press("#action-run", "Enter")
    until(page, where, pattern)


def looks_right(page, name):
    check_contrast(page)
    screenshot(page, name)
    page.set_viewport_size(PHONE)
    screenshot(page, f"{name}-phone")
    wide = page.eval_on_selector_all("html, .box, dialog", "all => all.filter(e => e.scrollWidth > e.clientWidth).length")
    page.set_viewport_size(LAPTOP)
    equal((wide, page.locator("img").count()), (0, 0), f"{name}: boxes too wide for a phone, and elements made of users' text")
