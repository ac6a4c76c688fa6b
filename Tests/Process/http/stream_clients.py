"""Stock clients follow streams while leaders are killed: the Python client of Durable Streams, and a browser's EventSource.

    DISTLOG_KILLS=20 stream_clients.py [name of a check...]
"""

# long:

import functools
import http.server
import os
import sys
import threading
import time

import durable_streams
import httpx

from harness import checks, servers
from harness.checks import equal, true
from harness.clients import browser, streams, web
from harness.clients.streams import JSON, Stream

check = checks.Checks()
KILLS = int(os.environ.get("DISTLOG_KILLS", checks.scaled(1, 3)))


def kill_leader(cluster):
    leader = cluster.leader()
    leader.kill()
    cluster.leader()
    cluster.start([leader]).await_followers()


@check
def the_python_client_writes_reads_and_follows_through_kills(workspace):
    cluster = streams.cluster(workspace)
    client = httpx.Client(verify=web.context(cluster.root), timeout=30)
    urls = [f"https://localhost:{web.port(node)}/v1/stream/numbers" for node in cluster.nodes]
    handle = durable_streams.DurableStream.create(urls[0] + "-first", content_type=JSON, client=client)
    handle.append({"a": 1})
    handle.append([2], seq="1")
    with durable_streams.stream(handle.url, live=False, client=client) as response:
        equal(response.read_json(), [{"a": 1}, [2]])
    with durable_streams.stream(handle.url, offset="-1", live="sse", client=client) as response:
        equal(next(response.iter_json()), {"a": 1})
    equal(handle.head().offset, streams.offset(2))
    handle.delete()

    stream = Stream(cluster.nodes[0], JSON, "numbers").having()
    found, failures = [], []

    def follow():
        """The client does not repeat a failed request. Its user goes on at the last offset, here on the next server."""
        offset = "-1"
        while found[-1:] != ["end"]:
            try:
                with durable_streams.stream(urls[len(failures) % 3], offset=offset, live="long-poll", client=client) as response:
                    for event in response.iter_events(mode="json_batches"):
                        found.extend(event.data)
                        offset = event.next_offset
                        if found[-1:] == ["end"]:
                            return
            except (httpx.TransportError, durable_streams.DurableStreamError, durable_streams.FetchError) as error:
                failures.append(getattr(error, "status", None))
                time.sleep(0.05)

    reader = threading.Thread(target=follow, daemon=True)
    reader.start()
    writer = streams.Writer(stream, cluster.nodes)
    for _ in range(KILLS):
        due, before = time.monotonic() + 5, len(found)
        kill_leader(cluster)
        checks.within(10, lambda: len(found) > before + 10 and time.monotonic() > due, "records arrive after the kill")
    count = writer.finish()
    stream.produce('"end"', 0, count)
    reader.join(60)
    equal(found, [*range(count), "end"])
    true(set(failures) <= {None, 503}, f"the reader's failures are {set(failures)}")
    print(f"{KILLS} kills, {count} records, {writer.repeats} repeats recognized, {len(failures)} failed reads", file=sys.stderr)
    cluster.discard()


class Examples(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


@check
def the_example_page_follows_through_kills(workspace):
    site = http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Examples, directory=servers.REPOSITORY / "Examples"))
    threading.Thread(target=site.serve_forever, daemon=True).start()
    origin = f"http://127.0.0.1:{site.server_port}"
    rules = workspace.path / "anonymous.csv"
    rules.write_text((servers.REPOSITORY / "certs" / "policy.csv").read_text()
                     + "".join(f"p, anonymous, *, {action}\n" for action in ["create", "produce", "consume", "configure"]))
    cluster = streams.cluster(workspace, "--http-tls", "off", "--http-origins", origin, "--acl-policy", str(rules))
    stream = Stream(cluster.nodes[0], JSON, who=None).having()
    with browser.opened() as context:
        # One page for each server, so that each kill ends the connection of one.
        pages = [context.new_page() for _ in cluster.nodes]
        for page, node in zip(pages, cluster.nodes):
            page.goto(f"{origin}/follow.html?url=http://127.0.0.1:{web.port(node)}{stream.path()}")
        writer = streams.Writer(stream, cluster.nodes)

        def await_records(count):
            for page in pages:
                page.wait_for_function(f"records.children.length >= {count}", polling=20, timeout=60_000)

        for _ in range(KILLS):
            await_records(writer.count + 10)
            kill_leader(cluster)
        count = writer.finish()
        stream.at(cluster.leader(), None).close()
        for page in pages:
            page.wait_for_function("state.textContent.startsWith('ended')", polling=20, timeout=60_000)
            equal(page.evaluate("[...records.children].map(item => [item.value, item.textContent])"), [[n, str(n)] for n in range(count)])
    print(f"{KILLS} kills, {count} records on each of {len(pages)} pages", file=sys.stderr)
    cluster.discard()


@check
def a_server_that_is_not_ready_closes_the_connection_of_an_event_source(workspace):
    cluster = streams.cluster(workspace)
    last, *others = cluster.nodes
    stream = Stream(last).having(b"x")
    events = stream.events("view=records")
    events.take("message")
    for node in others:
        node.kill()
    equal((events.take("problem")["status"], events.next()), (503, None), "the end of the events without a leader")
    equal(streams.has(stream.get(), stream_up_to_date=None).body, b"x")
    stream.get("offset=now", 503)
    stream.get("offset=-1&live=long-poll", 503)
    for query in ["offset=now", "offset=7"]:
        try:
            raise AssertionError(f"the status is {stream.begin(f'view=records&live=sse&{query}').getresponse().status}")
        except ConnectionError:
            pass
    cluster.discard()


@check
def a_reader_keeps_a_log_alive_when_another_loses_its_right(workspace):
    rules, usual = workspace.path / "readers.csv", (servers.REPOSITORY / "certs" / "policy.csv").read_text()
    rules.write_text(usual + "p, nobody, *, consume\n")
    cluster = streams.cluster(workspace, "--acl-policy", str(rules), elections=False)
    leader = cluster.leader()
    stream = Stream(next(node for node in cluster.nodes if node is not leader))
    stream.put(stream_ttl=3)
    events = stream.events("offset=now")
    stream.at(stream.server, "nobody").get()
    rules.write_text(usual)
    # It outlives the first one if that is not kept alive.
    unread = Stream(leader)
    unread.put(stream_ttl=8)
    checks.within(15, lambda: unread.head(None).status == 404, "a log without a reader expires")
    stream.head()
    events.response.close()
    cluster.discard()


def renew(workspace):
    workspace.servers[-1].cluster.discard()
    return [workspace]


if __name__ == "__main__":
    checks.give_up_after(300 + 20 * KILLS)
    with servers.Workspace() as workspace:
        sys.exit(check.run(workspace, only=sys.argv[1:], renew=renew))
