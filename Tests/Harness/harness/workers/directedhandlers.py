"""Handlers that take their orders from a test, and the programs that run them. directedworkers.py is the test's end.

    python directedhandlers.py threads|asyncio QUEUE CONCURRENCY LEASE STOP_TIMEOUT
    python directedhandlers.py route PORT

For each job, a handler connects to the port TEST_PORT, sends the job's value and attempt, and reads one order:

    return     succeed, with an output to the log QUEUE-out
    stray      succeed, with an output to a log that does not exist
    throw      fail in the usual way
    put-off    come again in an hour
    reject     be dead at once
    block      answer "blocks", and wait for ever in a way that no signal or cancellation ends
    exit       Python: call sys.exit
    abort      Python: raise what is not an Exception
    hold-gil   Python: answer "holds", and keep the GIL until the next byte comes
    126, 127   a command: run a file that is not executable, or a missing tool

It closes the connection when it ends, also by a cancellation. Tests/Support/ScriptedWorker has the one in Swift.
This file imports nothing of the harness, so that its programs start quickly.
"""

import asyncio
import ctypes
import os
import select
import socket
import sys

COMMAND = """exec 3<>/dev/tcp/127.0.0.1/$TEST_PORT
echo "$(cat) $RECORD_ATTEMPT" >&3
read -r order <&3
case $order in
throw) echo no such user >&2; exit 3 ;;
put-off) echo retry-after 1h >"$RECORD_OUTCOME" ;;
reject) echo never-retry >"$RECORD_OUTCOME" ;;
block) trap '' INT TERM; echo blocks >&3; exec sleep 3600 ;;
126) /dev/null ;;
127) no-such-tool ;;
esac
"""


class Abort(BaseException):
    pass


def connect(value, attempt):
    line = socket.create_connection(("127.0.0.1", int(os.environ["TEST_PORT"])))
    line.sendall(f"{value.decode()} {attempt}\n".encode())
    return line


def obey(line, job):
    import distlog

    order = line.recv(100).decode().strip()
    if order == "throw":
        raise KeyError("no such user")
    if order == "put-off":
        raise distlog.RetryAfter(3600)
    if order == "reject":
        raise distlog.NeverRetry("no address")
    if order == "exit":
        sys.exit(7)
    if order == "abort":
        raise Abort("no such user")
    if order == "block":
        libc, mutex = ctypes.CDLL(None), ctypes.create_string_buffer(64)
        libc.pthread_mutex_lock(mutex)
        line.sendall(b"blocks\n")
        libc.pthread_mutex_lock(mutex)
    if order == "hold-gil":
        line.sendall(b"holds\n")
        ctypes.PyDLL(None).read(line.fileno(), ctypes.create_string_buffer(1), 1)
    job.produce("missing" if order == "stray" else f"{job.log}-out", "done")


def handle(job):
    with connect(job.value, job.attempt) as line:
        while not select.select([line], [], [], 0.05)[0]:
            if job.is_cancelled:
                return
        obey(line, job)


def handle_blindly(job):
    """Only a kill ends it before its order."""
    with connect(job.value, job.attempt) as line:
        obey(line, job)


async def handle_async(job):
    loop, has_order = asyncio.get_running_loop(), asyncio.Event()
    with connect(job.value, job.attempt) as line:
        loop.add_reader(line, has_order.set)
        try:
            await has_order.wait()
        finally:
            loop.remove_reader(line)
        obey(line, job)


def serve_route(port):
    import http.server

    class Route(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):
            with connect(self.rfile.read(int(self.headers["Content-Length"])), self.headers["Distlog-Attempt"]) as line:
                if line not in select.select([line, self.connection], [], [])[0]:
                    return
                order = line.recv(100).decode().strip()
                if order == "block":
                    line.sendall(b"blocks\n")
                    select.select([], [], [])
            log = "missing" if order == "stray" else f"{self.headers['Distlog-Log']}-out"
            status, headers, body = {
                "throw": (500, {}, "no such user"), "put-off": (429, {"Retry-After": "3600"}, ""),
                "reject": (400, {"Distlog-Outcome": "never-retry"}, "no address"),
            }.get(order, (200, {"Content-Type": "application/vnd.distlog.result+json"},
                          f'{{"outputs": [{{"log": "{log}", "value": "done"}}]}}'))
            self.send_response(status)
            for name, value in (headers | {"Content-Length": str(len(body))}).items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body.encode())

        def log_message(self, *_):
            pass

    http.server.ThreadingHTTPServer(("127.0.0.1", int(port)), Route).serve_forever()


def run_threads(queue, concurrency, lease, stop_timeout):
    import distlog

    with distlog.Client() as client:
        client.queue(queue, lease=float(lease), stop_timeout=float(stop_timeout)).run(handle, concurrency=int(concurrency))


def run_asyncio(queue, concurrency, lease, stop_timeout):
    import distlog

    async def run():
        async with distlog.aio.Client() as client:
            worker = client.queue(queue, lease=float(lease), stop_timeout=float(stop_timeout))
            await worker.run(handle_async, concurrency=int(concurrency))
    asyncio.run(run())


if __name__ == "__main__":
    {"threads": run_threads, "asyncio": run_asyncio, "route": serve_route}[sys.argv[1]](*sys.argv[2:])
