"""The workers of a group or a queue during an upgrade."""

import functools
import itertools
import json
import threading
from collections.abc import Iterator

import distlog

from harness import clusters
from harness.checks import equal, true, within
from harness.clients import web
from harness.kafka import kafkas
from harness.upgrades.background import Background
from harness.upgrades.worksources import Source, fails, is_rejected

BATCH = 4  # records


class LibraryWorkers:
    """Two workers of the Python library and their producer. They never pause, so the steps interrupt their requests."""

    def __init__(self, cluster: clusters.Cluster, source: Source, background: Background) -> None:
        self._cluster: clusters.Cluster = cluster
        self._source: Source = source
        self._background: Background = background
        for member in source.member(), source.member():
            background.start(functools.partial(member.run, self._handle, concurrency=2), member.stop)
        self._end_producer = background.start_loop(self._produce)

    def work(self) -> None:
        self._await_finished(self._source.added + BATCH)

    def audit(self) -> None:
        """Ends the producer."""
        self._end_producer()
        self._await_finished(self._source.added)
        self._source.audit(self._cluster)

    def _await_finished(self, count: int) -> None:
        self._background.until(lambda: self._source.finished() >= count, f"{count} records of {self._source.name} are finished")

    def _produce(self, stop: threading.Event) -> None:
        while not stop.wait(0.1):
            if self._source.added - self._source.finished() < 4 * BATCH:
                self._source.add(BATCH)

    def _handle(self, work: distlog.Work) -> None:
        work.produce(self._source.out, work.value)  # only a success may store it
        if is_rejected(int(work.value)):
            raise distlog.NeverRetry("rejected")
        if fails(int(work.value), work.attempt):
            raise RuntimeError("failed")


class HTTPWorker:
    """A worker that asks the servers in turn, so that each version gets receipts of the other.

    It is in the middle of a batch during each step. Either it holds records, whose results must be accepted afterwards. Or it
    has sent its results and lost the response, and sends the same request again afterwards.
    """

    def __init__(self, cluster: kafkas.Cluster, source: Source, loses_response: bool) -> None:
        self._cluster: kafkas.Cluster = cluster
        self._source: Source = source
        self._loses_response: bool = loses_response
        self._nodes: Iterator[clusters.Node] = itertools.cycle(cluster.nodes)
        self._tls = cluster.tls()
        self._request: dict = {"worker": "w", "instance": "1", "lease": 3000, "wait": 0.05, "max": BATCH}  # the next one
        self._sends: int = 0  # of that request

    def work(self) -> None:
        self._finish_all()
        self._source.add(2 * BATCH)
        within(15, self._exchange, f"the worker of {self._source.name} gets records")
        if self._loses_response:
            self._send()

    def audit(self) -> None:
        self._finish_all()
        self._source.audit(self._cluster)

    def _finish_all(self) -> None:
        within(15, lambda: not self._exchange() and self._source.finished() >= self._source.added,
               f"all records of {self._source.name} are finished")

    def _exchange(self) -> bool:
        """Sends the next request, and prepares the one after it. Returns whether there were records."""
        answer = self._send()
        if self._sends == 1:  # the response to a repetition may list results that are stored already
            equal(answer["notAccepted"], [], f"the results that {self._source.name} has ignored")
        results, blocked = [], set()
        for record in answer["records"]:
            # After a failure, a group delivers the rest of the slot again. A queue has no slots.
            slot, number = record.get("slot", record["id"]), int(record["value"])
            if slot in blocked:
                continue
            if is_rejected(number) or fails(number, record["attempt"]):
                blocked.add(slot)
                results.append({"id": record["id"], "reject" if is_rejected(number) else "error": "as planned"})
            else:
                results.append({"id": record["id"], "outputs": [{"log": self._source.out, "value": record["value"]}]})
        self._request |= {"receipt": answer["receipt"], "results": results}
        self._sends = 0
        return bool(results)

    def _send(self) -> dict:
        """After a server error, it sends the same request to the next server, as docs/http-workers.md says."""
        def attempt() -> dict | None:
            self._sends += 1
            answer = web.ask(next(self._nodes).http_port, "POST", self._source.path, json.dumps(self._request), tls=self._tls,
                             timeout=clusters.LONG)
            true(answer.status in (200, 503), f"{self._source.path} answers {answer.status}: {answer.body[:400]}")
            return answer.json() if answer.status == 200 else None
        return within(15, attempt, f"a server answers {self._source.path}")
