"""The commands of docs/tutorial.md print what it says, and the page shows their results.

    tutorial.py --screenshot docs/page.png     writes the picture of the README
"""

# test:
# long: --rounds 2

import argparse
import contextlib
import re
import shlex
import shutil
import sys

from harness import checks, servers, testclock
from harness.checks import equal
from harness.clients import browser
from harness.clients.webconsole import until
from harness.operations import manual

check = checks.Checks()
LIBRARY = "Sources/Client/Python"
PLACEHOLDERS = {"port": r"\d+", "token": r"[\w.-]+", "addresses": r"(?:127\.0\.0\.1:\d+,?){3}",
                "time": r"(?:\d+ min )?[\d.,]+ [num]?s", "worker": r"\S+-\d+-[0-9a-f]+"}
WAITING = re.compile(rf"^warning: no leader answers; waiting up to {PLACEHOLDERS['time']} more\n", re.M)
# Instead of the installation: the tests' Python has all that the library needs.
OFFLINE = f"ln -s {shlex.quote(sys.prefix)} venv; export PYTHONPATH={shlex.quote(str(servers.REPOSITORY / LIBRARY))}"


def follow(step, terminal, install=False):
    if step.marker == "needs root":  # `make deps` has installed these packages
        return
    if step.marker == "needs PyPI":
        terminal.run(step.commands if install else OFFLINE)
        terminal.run("venv/bin/python -c 'import distlog'")  # a worker would fail unseen
        return
    end = testclock.now() + checks.HANG
    while True:
        printed = terminal.run(step.commands)
        if step.marker == "may wait for a leader":
            printed = WAITING.sub("", printed)
        try:
            return step.compare(printed, PLACEHOLDERS)
        except AssertionError:
            if step.marker != "repeated until it matches" or testclock.now() > end:
                raise


@contextlib.contextmanager
def page_afterwards(link, screenshot):
    """Checks the page when the block ends."""
    with browser.opened(viewport={"width": 1400, "height": 940}) as context:
        page, errors = context.new_page(), []
        page.set_default_timeout(checks.HANG * 1000)
        page.on("pageerror", lambda error: errors.append(error))
        if screenshot:  # the charts begin when the page opens
            page.goto(link)
        yield
        if not screenshot:
            page.goto(link)
        until(page, "#summary", r"node\d leads, 3 of 3 servers up")
        until(page, "#consumers", r"(?s)shipping\s+cursor\s+orders\s+997\s.*billing\s+group\s+orders\s+0\s")
        until(page, "#logs", r"(?s)invoices\s+0 – 999\s.*orders\s+0 – 999\s")
        if screenshot:
            page.screenshot(path=screenshot)
        page.click("#logs >> text=invoices")
        page.click("#tabs >> text=Records")
        until(page, "#records", r"customer-\d+\s+invoice for order \d+")
        page.goto(link)
        page.click("#queues >> text=emails")
        until(page, "#jobs", r"welcome-eve")
        equal(errors, [], "errors of the page")


@check
def each_step_prints_what_the_tutorial_shows(folder, options):
    start, *steps, stop_workers, remove = manual.steps("docs/tutorial.md")
    if options.install:  # pip writes into the sources
        shutil.copytree(servers.REPOSITORY / LIBRARY, folder / LIBRARY)
    with manual.Terminal(folder) as terminal:
        for _ in range(options.rounds):
            with manual.dev(folder, start.commands) as welcome:
                start.compare(welcome, PLACEHOLDERS)
                with page_afterwards(re.search(r"https://\S+", welcome)[0], options.screenshot):
                    for step in steps:
                        follow(step, terminal, options.install)
                follow(stop_workers, terminal)
                terminal.run("wait")
            follow(remove, terminal)
            equal([path.name for path in (folder / ".build").iterdir()], ["debug"], "what the clean-up leaves")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--install", action="store_true", help="install the library with pip, which needs PyPI")
    parser.add_argument("--rounds", type=int, default=1, help="follow the tutorial so many times in the same terminal")
    parser.add_argument("--screenshot", metavar="FILE", help="save a picture of the page")
    arguments = parser.parse_args()
    checks.give_up_after(150 * arguments.rounds)
    with manual.checkout() as root:
        sys.exit(check.run(root, arguments))
