"""The commands of install.md, events.md and the guide work, as do the Python samples of the README and queues.md."""

# test:

import re
import shlex
import sys

from harness import checks, clusters, servers
from harness.checks import equal, true
from harness.operations import manual

check = checks.Checks()
MARKER = "executed by Tests/Process/manual/five_minutes.py"


def marked(page, needed):
    commands = "".join(step.commands for step in manual.steps(page) if step.marker == MARKER)
    true(re.search(needed, commands), f"{page} does not have the command {needed} any more")
    return commands


def python_block(page: str, prelude: str, number: int = 0) -> str:
    """A command that runs one of the page's Python blocks, with short delays."""
    blocks = manual.BLOCK.findall((servers.REPOSITORY / page).read_text())
    code = [text for _, language, text in blocks if language == "python"][number].replace("delay=600", "delay=0.1")
    library = servers.REPOSITORY / "Sources/Client/Python"
    return shlex.join(["env", f"PYTHONPATH={library}", sys.executable, "-u", "-c", f"import distlog\n{prelude}\n{code}"])


def python_worker(page: str, number: int = 0) -> str:
    """Its `send` writes to the log "sent"."""
    prelude = "client = distlog.Client()\ndef send(value): client.produce(value, log='sent')"
    return python_block(page, prelude, number) + " & worker=$!"


@check
def the_readme_follows_a_log_and_guards_an_entity(folder):
    with manual.dev(folder, ".build/debug/distlogd dev --nodes 1"), manual.Terminal(folder) as terminal:
        terminal.run("source distlog-dev/context.sh")
        terminal.run(python_block("README.md", ""), until="0 b'tea for Ada'\n")
        with manual.Terminal(folder) as writer:
            writer.run("source distlog-dev/context.sh; distlog-client produce --log orders rice")
            terminal.run(":", until="1 b'rice'\n")
            for _ in range(2):
                writer.run(python_block("README.md", "client = distlog.Client()", 1))
            equal(writer.run("distlog-client consume accounts --format '%k %v' 2> /dev/null"), "ada opened\n")


@check
def the_python_workers_handle_their_jobs(folder):
    stop = "kill $worker; wait $worker || true"
    with manual.dev(folder, ".build/debug/distlogd dev --nodes 1"), manual.Terminal(folder) as terminal:
        terminal.run("source distlog-dev/context.sh; distlog-client log create sent; distlog-client log create audit")
        printed = terminal.run(f"{python_worker('README.md', 2)}\ndistlog-client consume sent --follow -n 1; {stop}")
        true("ada@example.com\n" in printed, f"the README's job is not in {printed}")
        terminal.run("distlog-client queue delete emails --yes; distlog-client queue create emails\n"
                     "distlog-client produce --log emails --id welcome-17 body")
        printed = terminal.run(f"{python_worker('docs/queues.md')}\ndistlog-client consume audit --follow -n 1; {stop}")
        true("sent welcome-17\n" in printed, f"the job's output is not in {printed}")


@check
def a_development_cluster_stores_a_record(folder):
    commands = marked("docs/install.md", "cluster verify")
    with manual.dev(folder, ".build/debug/distlogd dev"), manual.Terminal(folder) as terminal:
        printed = terminal.run(commands)
    for text in "\nhello\n", "the same on 3 servers":
        true(text in printed, f"{text!r} is not in {printed}")


@check
def the_page_about_events_prints_what_it_shows(folder):
    with manual.dev(folder, ".build/debug/distlogd dev --nodes 1") as welcome, manual.Terminal(folder) as terminal:
        terminal.run("source distlog-dev/context.sh")
        server = re.search(r"https://[\w.]+:\d+", welcome)[0]
        for step in manual.steps("docs/events.md"):
            printed = terminal.run(step.commands.replace("https://127.0.0.1:8501", server))
            if step.output:
                step.compare(printed, {"figures": ".*"})
        terminal.run(python_block("docs/events.md", "client = distlog.Client()"))
        equal(terminal.run("distlog-client cat accounts --key-filter alice --with-tag deposit 2> /dev/null"), "deposited 50\n")


@check
def the_guide_writes_and_reads_with_curl(folder):
    commands = marked("docs/internals/guide.md", "curl .* POST").replace("8080", str(*clusters.free_ports(1)))
    with manual.Terminal(folder, DISTLOG_LISTEN_RPC="127.0.0.1:0") as terminal:
        printed = terminal.run(f"PATH=$PWD/.build/debug:$PATH\n{commands}wait")
    true(re.search(r'^{"record":.*"value":"TGV0J3MgR28gIzEK"', printed, re.M), f"curl does not read the record: {printed}")


if __name__ == "__main__":
    checks.give_up_after(150)
    sys.exit(check.run_apart(manual.checkout, only=sys.argv[1:]))
