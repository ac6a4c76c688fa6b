"""Ids and guards of the command line and of Python, while responses are lost. Usage: event_failovers.py [CHECK ...]"""

import concurrent.futures
import json
import sys
import threading
from collections.abc import Callable
from unittest import mock

import distlog
from distlog import Guard, Record
from harness import checks, clusters, servers
from harness.checks import HANG, equal, true, within
from harness.clients import pythonlibrary
from harness.clients.logclient import Client
from harness.clients.readerprograms import alone, running
from harness.links.slowlink import SlowLink

check = checks.Checks()


class Link(SlowLink):
    """The address that a server advertises. It drops all responses while `is_broken()`."""

    def __init__(self, node: clusters.Node) -> None:
        self.is_broken: Callable[[], bool] = lambda: False
        super().__init__(node)
        node.flags = [*node.flags, "--advertise-rpc", self.address]

    drops_responses = property(lambda self: self.is_broken(), lambda *_: None)


def lines(ids: range) -> bytes:
    return "".join(json.dumps({"id": str(id), "value": "v"}) + "\n" for id in ids).encode()


@check
def jobs_with_ids_are_pipelined(workspace: servers.Workspace) -> None:
    cluster: clusters.Cluster = clusters.Cluster(workspace, count=1, expected=1, seeds=1)
    link: Link = Link(cluster.nodes[0])
    node: clusters.Node = cluster.start().leader()
    reader: Client = Client(node)
    for queue in "typed", "sent":
        cluster.client("queue", "create", queue)
    with running(cluster, *f"--servers {link.address} produce --log typed --frame json --encoding text --batch 1".split(),
                 "--ack-output", "offsets") as command:
        command.stdin.write(lines(range(1)))
        equal(command.stdout.readline(), b"0\n")
        link.is_broken = lambda: True
        command.stdin.write(lines(range(1, 5)))
        within(HANG, lambda: reader.offsets("typed")[1] == 5, "four jobs of the command are written without a response")
    link.is_broken = lambda: False
    with pythonlibrary.patient(), pythonlibrary.connect(node, link, timeout=HANG) as client:
        producer: distlog.Producer = client.producer(log="sent", max_records=1, linger=0.5)
        equal(producer.send("v", id="0").result(), 0)
        link.is_broken = lambda: True
        futures = [producer.send("v", id=str(id)) for id in range(1, 5)]
        within(HANG, lambda: reader.offsets("sent")[1] == 5, "four jobs of the producer are written without a response")
        node.kill()
        link.is_broken = lambda: False
        node.start()
        producer.close()
        equal([future.result() for future in futures], [1, 2, 3, 4])


@check
def a_producer_leaves_its_stream_when_an_indexed_log_refuses_it(workspace: servers.Workspace) -> None:
    with pythonlibrary.client(alone(workspace)[0], timeout=HANG) as client:
        for log, event in (("given", lambda id: Record(id, id=id)),
                           ("copied", lambda id: Record(id, headers=[("distlog-id", id)]))):
            client.create_log(log, index=True)
            client.produce(event("old"), log=log)
            new: list[str] = [str(number) for number in range(20)]
            with mock.patch("distlog.writes.producing.Pipeline", side_effect=distlog.writes.producing.Pipeline) as streams:
                with client.producer(log=log, max_records=1, linger=0.1) as producer:
                    futures = [producer.send(event(id)) for id in [new[0], "old", *new[1:]]]
            equal([future.result() for future in futures], [1, 0, *range(2, 21)])
            equal((pythonlibrary.values(client, log), streams.call_count), (["old", *new], 1))


@check
def a_guarded_write_is_no_conflict_with_itself_after_the_leader_is_killed(workspace: servers.Workspace) -> None:
    cluster: clusters.Cluster = clusters.Cluster(workspace)
    links: dict[str, Link] = {node.id: Link(node) for node in cluster.nodes}
    addresses: list[str] = [link.address for link in links.values()]
    cluster.start()

    def command(log: str) -> int:
        with running(cluster, "--servers", ",".join(addresses),
                     *f"produce --log {log} --key a --unchanged-since 0 --ack-output offsets v".split()) as process:
            output, errors = process.communicate(timeout=HANG)
        equal(process.returncode, 0, errors)
        return int(output)

    def python(log: str) -> int:
        root: servers.Credentials = cluster.root
        with distlog.Client(addresses, ca=root.ca, cert=root.certificate, key=root.key, timeout=HANG) as client:
            return client.produce(Record("v", "a"), log=log, guard=Guard(0))

    for write in command, python:
        log: str = write.__name__
        cluster.client("log", "create", log, "--index", "on")
        leader: clusters.Node = cluster.leader()
        link, reader = links[leader.id], Client(leader)
        is_lost: threading.Event = threading.Event()

        def is_written(log: str = log, reader: Client = reader, is_lost: threading.Event = is_lost) -> bool:
            if not is_lost.is_set() and reader.offsets(log)[1]:
                is_lost.set()
            return is_lost.is_set()
        link.is_broken = is_written
        with pythonlibrary.patient(), concurrent.futures.ThreadPoolExecutor(1) as pool:
            offset = pool.submit(write, log)
            true(is_lost.wait(HANG), "the record is written, and its acknowledgement is lost")
            equal(offset.done(), False, f"whether {log} has an outcome")
            leader.kill()
            equal(offset.result(), 0)
        link.is_broken = lambda: False
        leader.start()
        equal(cluster.client("cat", log, "--linearizable"), b"v\n")
        cluster.client("produce", "--log", log, "--key", "a", "--unchanged-since", "0", "other", code=13)


if __name__ == "__main__":
    checks.give_up_after(300)
    sys.exit(check.run_apart(servers.Workspace, only=sys.argv[1:]))
