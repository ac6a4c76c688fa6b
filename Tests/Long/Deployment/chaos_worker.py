"""The handler of chaos_jobs.py. It reports each attempt that begins early on its standard error.

    chaos_worker.py          a worker on the Python library
    chaos_worker.py PORT     a web application for `queue work --post`

`python -m distlog work` runs `handle_or_crash` and `handle_tick`.
"""

import datetime
import http.server
import json
import os
import random
import sys
import time

import distlog

FOLLOW_UP_DELAY_MS: int = 1500


def outputs_of(value: bytes, written: float = 0) -> list[dict]:
    """`written` is the job's timestamp in seconds, if the worker passes it on."""
    began: float = time.time()
    task: dict = json.loads(value)
    # A delay counts from the job's timestamp. While one clock is ahead and another is missing, that can lie in the
    # future. The servers discard such a stamp later (rule 44), and the delay then counts from the request.
    start: float = written if written <= began else task["sent"]
    due: float = task["at_ms"] / 1000 if "at_ms" in task else start + task.get("delay_ms", 0) / 1000
    if began < due:
        print(f"too early: {task} began {due - began:.3f} s before its time", file=sys.stderr, flush=True)
    outputs: list[dict] = [{"log": "results", "value": task["name"]}]
    if task.get("has_follow_up"):
        follow_up: str = json.dumps({"name": task["name"] + "+", "sent": began, "delay_ms": FOLLOW_UP_DELAY_MS})
        outputs.append({"log": "jobs", "value": follow_up, "delay": FOLLOW_UP_DELAY_MS / 1000})
    return outputs


def work(attempt: int) -> None:
    time.sleep(random.uniform(0, 0.5))  # so that faults hit running jobs
    if (luck := random.random()) < 0.1 and attempt < 3:
        raise OSError("bad luck")
    if luck > 0.95:
        raise distlog.RetryAfter(1)


def handle(job: distlog.Job) -> None:
    for output in outputs_of(job.value, job.timestamp / 1e9):
        job.produce(output["log"], output["value"], delay=output.get("delay"))
    work(job.attempt)


def handle_or_crash(job: distlog.Job) -> None:
    handle(job)
    if random.random() < 0.05 and job.attempt < 3:
        os._exit(1)


def handle_tick(job: distlog.Job) -> None:
    due: float = datetime.datetime.fromisoformat(dict(job.headers)["distlog-schedule-time"].decode()).timestamp()
    if (began := time.time()) < due:
        print(f"too early: a scheduled job began {due - began:.3f} s before its time", file=sys.stderr, flush=True)
    job.produce("times", str(due))
    work(job.attempt)


class Route(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        outputs: list[dict] = outputs_of(self.rfile.read(int(self.headers["Content-Length"])))
        try:
            work(int(self.headers["Distlog-Attempt"]))
        except distlog.RetryAfter:
            self._answer(429, "", {"Retry-After": "1"})
        except OSError as error:
            self._answer(500, str(error), {})
        else:
            self._answer(200, json.dumps({"outputs": outputs}), {"Content-Type": "application/vnd.distlog.result+json"})

    def _answer(self, status: int, body: str, headers: dict[str, str]) -> None:
        self.send_response_only(status)
        for name, value in (headers | {"Content-Length": str(len(body))}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body.encode())


if __name__ == "__main__":
    if sys.argv[1:]:
        http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Route).serve_forever()
    with distlog.Client() as client:
        client.queue("jobs", lease=3).run(handle, concurrency=3)
