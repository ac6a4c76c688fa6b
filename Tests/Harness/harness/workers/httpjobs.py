"""A group whose workers a test plays over HTTP, on each server of the cluster in turn."""

import itertools
import json

from harness.checks import equal
from harness.clients import web
from harness.clients.streams import JSON, Stream

turns = itertools.count()


def ask(cluster, path, body, status=200, who="root"):
    node = cluster.nodes[next(turns) % 3]
    answer = web.ask(web.port(node), "POST", f"/v1/{path}", body, None, web.context(node.workspace.certificate(who)))
    equal(answer.status, status, f"the status of {path} ({answer.body[:400]})")
    return answer


def post(*request):
    return ask(*request).json()


class Job:
    """A source, a log for outputs and one for dead letters. The group has the source's name."""

    def __init__(self, cluster, keys="", *settings, partitions=None):
        self.cluster, self.count = cluster, 0
        self.source, self.out, self.dead = (Stream(cluster.nodes[0], JSON) for _ in range(3))
        self.source.put(distlog_partitions=partitions)
        self.out.put()
        self.name, self.query = self.source.name, "?partitioner=murmur2" if partitions else ""
        if keys:
            self.add(keys)
        if settings:
            self.group("create", self.name, "--dead-letter-log", self.dead.name, *settings)

    def add(self, keys):
        lines = [json.dumps({"key": key, "value": number}) for number, key in enumerate(keys, self.count)]
        post(self.cluster, f"records/{self.name}{self.query}", "\n".join(lines))
        self.count += len(keys)

    def group(self, verb, *words):
        return json.loads(self.cluster.client("group", verb, self.name, *words, "-o", "json"))

    def ask(self, last=None, results=None, status=200, who="root", **more):
        body = {"worker": "w", "logs": [self.name], "lease": 600, "receipt": last and last["receipt"], "results": results}
        return ask(self.cluster, f"groups/{self.name}/work", json.dumps(body | more), status, who)

    def work(self, *request, **more):
        return self.ask(*request, **more).json()

    def batch(self, last=None, results=None, **more):
        """Asks until there are records."""
        while not (last := self.work(last, results, **more))["records"]:
            results = None
        return last

    def state(self):
        """The members and their slots."""
        return {name: part for name, part in self.group("show").items() if name in ("members", "slots")}

    def done(self, records):
        return [{"id": each["id"], "outputs": [{"log": self.out.name, "value": each["value"]}]} for each in records]

    def outputs(self):
        return self.out.get().json()

    def await_letters(self, last):
        """Works until there are dead letters or no record is left. Returns their values."""
        while True:
            is_done = not int(self.group("show")["lag"])
            if (letters := self.dead.get("view=records&encoding=json").json()) or is_done:
                return [each["value"] for each in letters]
            last = self.work(last, self.done(last["records"]), wait=0.05)

    def finish(self, last, count=None, **more):
        while len(self.outputs()) < (count or self.count):
            last = self.work(last, self.done(last["records"]), wait=0.05, **more)
        return last
