"""A server behind a reverse proxy, and with a collector that throttles it.

    neighbours.py [name of a check...]
"""

# ci:

import contextlib
import http.client
import http.server
import sys
import threading
import time

import grpc

from harness import checks, servers
from harness.checks import equal, true
from harness.clients import browser, logclient, web
from harness.clients.stubs import status_pb2
from harness.operations.collector import Collector

check = checks.Checks()
PREFIX = "/tools/logs"


class Proxy(http.server.BaseHTTPRequestHandler):
    """Serves a server's HTTP port under PREFIX."""

    def do_GET(self):
        if not self.path.startswith(PREFIX + "/"):
            self.server.strays.append(self.path)
            self.send_error(404)
            return
        with contextlib.suppress(OSError), contextlib.closing(self.server.connect()) as inner:
            inner.request(self.command, self.path.removeprefix(PREFIX), headers=dict(self.headers))
            response = inner.getresponse()
            self.send_response(response.status)
            for header in response.getheaders():
                self.send_header(*header)
            self.end_headers()
            while piece := response.read1():
                self.wfile.write(piece)

    def do_HEAD(self):
        self.do_GET()

    def log_message(self, *_):
        pass


@check
def the_page_works_under_a_prefix(workspace):
    server = workspace.server("--listen-http", "127.0.0.1:0").start()
    logclient.Client(server).produce("", b"through the proxy")
    proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
    proxy.strays, tls = [], web.context(workspace.certificate("root"))
    proxy.connect = lambda: http.client.HTTPSConnection("localhost", web.port(server), context=tls)
    threading.Thread(target=proxy.serve_forever, daemon=True).start()
    with browser.opened() as context:
        context.set_default_timeout(120_000)
        page = context.new_page()
        for path in ["/ui", "/ui/"]:
            page.goto(f"http://127.0.0.1:{proxy.server_port}{PREFIX}{path}")
            equal(proxy.strays, [], "requests without the prefix")
            page.locator("#summary", has_text="node1 leads").wait_for()
            page.click("#logs >> text=default")
            page.click("#tabs >> text=Records")
            page.reload()
            page.locator("#records", has_text="through the proxy").wait_for()
            true(page.evaluate("document.styleSheets[0].cssRules.length") > 0, "the page has its style")
    equal(proxy.strays, [], "requests without the prefix")


class Throttling(Collector):
    """Refuses its first request, and asks for a longer pause than a server makes by itself."""

    def __init__(self):
        super().__init__()
        self.arrivals = []

    def Export(self, request, context):
        self.arrivals.append((time.monotonic(), request))
        if len(self.arrivals) == 1:
            status = status_pb2.Status(code=8)
            status.details.add().Pack(status_pb2.RetryInfo(retry_delay={"seconds": 3}))
            context.set_trailing_metadata([("grpc-status-details-bin", status.SerializeToString())])
            context.abort(grpc.StatusCode.RESOURCE_EXHAUSTED, "later")
        return super().Export(request, context)


@check
def spans_are_sent_again_after_the_delay_that_a_collector_asks_for(workspace):
    with Throttling() as collector:
        client = logclient.Client(workspace.server("--trace-otlp", collector.url).start())
        client.log.Produce(logclient.request("", b"x"), timeout=30, metadata=[("traceparent", f"00-{'1' * 32}-{'2' * 16}-01")])
        collector.trace("1" * 32, 6)
        pause = collector.arrivals[1][0] - collector.arrivals[0][0]
        true(pause >= 3, f"the second attempt came after {pause} s")


if __name__ == "__main__":
    checks.give_up_after(600)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
