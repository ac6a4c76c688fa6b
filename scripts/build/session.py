#!/usr/bin/env python3
"""Makes docs/session.svg, the README's picture of a terminal: runs the commands below with the release programs, and draws
what they print.

    make release && scripts/build/session.py
"""

import html
import json
import os
import pathlib
import signal
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = pathlib.Path(os.environ.get("DISTLOG_BIN_DIR", ROOT / ".build/release")).resolve()
WIDTH, HEIGHT = 8.4, 19  # of a character, in pixels
SECONDS = 60


def start(folder):
    """Three servers on this machine; returns the process that runs them and their process ids by name."""
    dev = subprocess.Popen([PROGRAMS / "distlogd", "dev"], cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    servers = {}
    for line in dev.stdout:
        words = line.split()
        if len(words) == 6 and words[4].isdigit():  # SERVER GRPC HTTP HEALTH PROCESS LOG
            servers[words[0]] = words[4]
        if line.startswith("ready "):
            return dev, servers
    raise SystemExit("distlogd dev did not start")


def record(folder):
    """The lines of the session: (is it a command, text)."""
    dev, servers = start(folder)
    lines = []

    def run(command, shown=None):
        script = f"source distlog-dev/context.sh; {command}"
        done = subprocess.run(["bash", "-c", script], cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=SECONDS, check=True)
        if shown != "":
            lines.append((True, shown or command))
            lines.extend((False, line) for line in done.stdout.splitlines())
        return done.stdout

    try:
        run("distlog-client cluster health --wait", shown="")
        leader = json.loads(run("distlog-client -o json servers", shown=""))["leaderId"]
        kill = f"sleep 1; kill -9 {servers[leader]}"
        run(f"seq 1 3000000 | distlog-client produce & {kill}; wait",
            shown=f"seq 1 3000000 | distlog-client produce & {kill}   # {leader}, the leader")
        run("distlog-client consume --from tail:2 --to end")
        run("distlog-client cluster health --wait")
        run("distlog-client cluster verify")
    finally:
        dev.send_signal(signal.SIGINT)
        dev.communicate(timeout=SECONDS)
    return lines


def draw(lines):
    columns = max(len(text) + 2 for _, text in lines)
    width, height = round(columns * WIDTH + 32), len(lines) * HEIGHT + 32
    rows = []
    for number, (is_command, text) in enumerate(lines):
        prompt = '<tspan fill="#7ee787">$ </tspan>' if is_command else ""
        colour = "#ffffff" if is_command else "#b1bac4"
        rows.append(f'<text x="16" y="{number * HEIGHT + 29}" fill="{colour}" xml:space="preserve">{prompt}{html.escape(text)}</text>')
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" width="{width}" height="{height}"'
        ' font-family="ui-monospace, Menlo, Consolas, monospace" font-size="14">',
        '<title>A leader is killed while 3,000,000 records are written: none is lost, none is there twice.</title>',
        f'<rect width="{width}" height="{height}" rx="8" fill="#0d1117"/>', *rows, "</svg>", ""])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        picture = draw(record(folder))
    (ROOT / "docs/session.svg").write_text(picture, encoding="utf-8")
