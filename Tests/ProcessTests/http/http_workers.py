"""The request of a worker over HTTP, on each server of a real cluster in turn.

    http_workers.py [CHECK ...]
"""

# test:

import contextlib
import itertools
import json
import pathlib
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "Python"))

import checks
import servers
import streams
import web
from checks import equal, true
from streams import JSON, TEXT, Stream

check = checks.Checks()
turns = itertools.count()


def post(cluster, path, body, status=200, who="root"):
    node = cluster.nodes[next(turns) % 3]
    answer = web.ask(web.port(node), "POST", f"/v1/{path}", body, None, web.context(node.workspace.certificate(who)))
    equal(answer.status, status, f"the status of {path} ({answer.body[:400]})")
    return answer.json()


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

    def work(self, last=None, results=None, status=200, who="root", **more):
        body = {"worker": "w", "logs": [self.name], "lease": 600, "receipt": last and last["receipt"], "results": results}
        return post(self.cluster, f"groups/{self.name}/work", json.dumps(body | more), status, who)

    def done(self, records):
        return [{"id": each["id"], "outputs": [{"log": self.out.name, "value": each["value"]}]} for each in records]

    def outputs(self):
        return self.out.get().json()

    def finish(self, last, count=None, **more):
        while len(self.outputs()) < (count or self.count):
            last = self.work(last, self.done(last["records"]), wait=0.05, **more)
        return last


def values(answer):
    return [each["value"] for each in answer["records"]]


def refused(answer):
    return [each["id"] for each in answer["notAccepted"]]


def says(found, words):
    true(words in str(found), f"{words!r} is in {found}")


@check
def a_repeat_on_any_server_commits_once(cluster):
    job = Job(cluster, "abcabc")
    job.work(max=4)
    first = job.work(max=4)
    equal({name: first["records"][1][name] for name in ("log", "offset", "attempt", "value")},
          {"log": job.name, "offset": 1, "attempt": 1, "value": 1})
    for _ in cluster.nodes:
        second = job.work(first, job.done(first["records"]))
        equal((values(second), refused(second), second["notes"]), ([4, 5], [], []))
    equal(len(job.group("show")["members"]), 1, "members")
    job.work(second, job.done(second["records"]), wait=0)
    equal(refused(job.work(first, job.done(first["records"]), wait=0)), [], "refusals of a late repeat")
    for _ in range(2):
        equal(job.work(second, job.done(second["records"]), leave=True)["receipt"], "")
    equal(job.outputs(), [0, 1, 2, 3, 4, 5])
    shown = job.group("show")
    equal((shown["lag"], shown["members"]), (0, []))


@check
def a_record_without_a_result_comes_again_with_the_later_ones_of_its_key(cluster):
    job = Job(cluster, "abab")
    first = job.work()
    results = job.done(first["records"][1:])
    second = job.work(first, [*results, {"id": '"x'}, results[0]])
    equal((values(second), refused(second), job.outputs()), ([0, 2], ['"x', "1", "2"], [1, 3]))
    says(second["notes"], "without a result")
    job.work(first, job.done(first["records"]), wait=0)
    equal(job.outputs(), [1, 3, 0, 2], "outputs after more results for the same receipt")


@check
def failures_are_counted_once_and_letters_are_redriven(cluster):
    job = Job(cluster, "aab", "--max-attempts", "2", "--retry-delay", "1ms")
    first = job.work()
    results = [{"id": "0", "error": "no such customer"}, *job.done(first["records"][1:])]
    equal(refused(job.work(first, results)), ["1"])
    last = job.work(first, results)
    says(last["notAccepted"][0], "stored already, or the record will come again")
    last = job.work(last, [{"id": "0", "retryAfter": 0.01}])
    equal([(each["value"], each["attempt"]) for each in last["records"]], [(0, 2)])
    last = job.work(last, [{"id": "0", "error": ""}])
    says(last["notes"], "id 0 was given up")
    last = job.work(last, [{"id": "1", "reject": "malformed"}], wait=0)
    says(job.dead.get("view=records").json()[1], "malformed")
    equal(job.outputs(), [2])
    job.group("redrive", "--all", "--yes")
    last = job.work(last)
    equal([(each["log"], each["offset"]) for each in last["records"]], [(job.name, 0), (job.name, 1)])
    job.add("a")
    job.finish(last)
    equal(job.outputs(), [2, 0, 1, 3])


@check
def a_record_that_kills_its_workers_is_given_up(cluster):
    for partitions in None, 3:
        job = Job(cluster, "abcabcab", "--max-attempts", "2", "--retry-delay", "1ms", partitions=partitions)
        last = job.work()
        while len(job.outputs()) < 7:
            last = job.work(wait=0.05) if 4 in values(last) else job.work(last, job.done(last["records"]), wait=0.05)
        equal(sorted(job.outputs()), [0, 1, 2, 3, 5, 6, 7])
        equal([each["value"] for each in job.dead.get("view=records&encoding=json").json()], [4], "dead letters")


@check
def a_silent_worker_loses_its_records(cluster):
    job = Job(cluster, "ab")
    first = job.work()
    before = job.group("show")
    equal(job.work(first, extend=True), first | {"records": []})
    job.work(first, extend=True, lease=0.1)
    checks.within(checks.HANG, lambda: not job.group("show")["members"], "the shorter lease ends")
    job.finish(job.work(worker="other"), worker="other")
    late = job.work(first, job.done(first["records"]))
    equal((late["receipt"], refused(late), sorted(job.outputs())), ("", ["0", "1"], [0, 1]))
    says(late["notes"], "no longer a member")
    equal([shown["sessionMs"] for shown in (before, job.group("show"))], [10_000, 10_000])


@check
def repeats_of_the_first_request_cost_no_attempt(cluster):
    job = Job(cluster, "ab", "--max-attempts", "1")
    for _ in range(6):
        last = job.work()
    job.finish(last)
    job.work(leave=True)
    equal((job.outputs(), job.group("show")["members"]), ([0, 1], []))


@check
def two_workers_of_one_name_are_told(cluster):
    job = Job(cluster, "a")
    first = job.work()
    job.work()
    says(job.work(first, status=409), "a name of its own")


@check
def a_waiting_worker_shares_at_once_and_holds_nothing_back(cluster):
    job = Job(cluster, "", "--slots", "2")

    def first_record(last, name):
        while not last["records"] and not is_over.is_set():
            last = job.work(last, worker=name)
        return job.work(last, job.done(last["records"]), worker=name, wait=0)

    is_over = threading.Event()
    with ThreadPoolExecutor() as threads, contextlib.ExitStack() as stack:
        stack.callback(is_over.set)
        waits = [threads.submit(first_record, job.work(worker=name, wait=0), name) for name in "ab"]
        checks.within(checks.HANG, lambda: [each["slotCount"] for each in job.group("show")["members"]] == [1, 1], "both share")
        job.add([""])
        checks.within(checks.HANG, lambda: job.group("show")["lag"] == 0, "the idle slot passes the record")
        job.add([""])
        for wait in waits:
            equal(refused(wait.result()), [])
    equal(job.outputs(), [0, 1])


@check
def losses_and_pauses_come_in_words(cluster):
    job = Job(cluster, "abc", "--slots", "4")
    cluster.client("log", "truncate", job.name, "--before", "2", "--yes")
    last = job.work()
    says(last["notes"], f"has removed 2 records of {job.name}")
    job.group("pause")
    last = job.work(last, job.done(last["records"]), wait=0)
    equal((last["notes"], job.outputs()), (["the group is paused"], [2]))
    job.group("resume")
    job.source.close()
    checks.within(checks.HANG, lambda: "is closed" in str(job.work(last, wait=0.01)["notes"]), "the worker learns of the end")


@check
def outputs_fit_their_logs_or_fail_their_record(cluster):
    job = Job(cluster, "abc", "--max-attempts", "1")
    text, topic = Stream(cluster.nodes[0], TEXT).having(), Stream(cluster.nodes[0])
    topic.put(distlog_partitions=4)
    first = job.work()
    says(job.work(first, [{"id": "0", "outputs": [{"log": "missing", "value": 1}]}], status=404), "missing")
    equal(job.group("show")["members"], [], "members after an error that ends the worker")
    first = job.work()
    keyed = [{"log": topic.name, "partitioner": "murmur2", "key": key, "value": key} for key in "abcdef"]
    plain = {"id": "2", "outputs": [{"log": topic.name, "value": "first"}]}
    last = job.work(first, [
        {"id": "0", "outputs": [{"log": log.name, "value": "paid"} for log in (job.out, text)] + keyed},
        {"id": "1", "outputs": [{"log": job.out.name, "value": 1}, {"log": job.out.name, "value": "x" * 2000}]}, plain])
    equal((refused(last), values(last), job.outputs(), text.get().body), (["1", "2"], [2], ["paid"], b"paid"))
    says(job.dead.get("view=records").json(), "invalid output")
    says(job.work(last, [plain], wait=0)["notes"], "first partition")
    stored = topic.get("partitions=all&view=records").json()
    true(len(stored) == 7 and len({each["partition"] for each in stored}) > 1, f"the keys choose the partitions: {stored}")


@check
def the_data_of_one_record_does_not_refuse_the_batch(cluster):
    job = Job(cluster, "abcdef", "--max-attempts", "1")
    first = job.work()
    last = job.work(first, [{"id": "0", "error": "cut \ud83d"},
                            {"id": "1", "outputs": [{"log": job.out.name, "value": "\ud83d"}]},
                            {"id": "2", "retryAfter": -0.1}, *job.done(first["records"][3:4]),
                            {"id": "4", "retryAfter": 1e9}, {"id": "5", "outputs": [{"log": job.out.name}]}])
    equal((refused(last), values(last), job.outputs()), (["1", "5"], [2], [3]))
    for words in "cut ", "not valid Unicode":
        says(job.dead.get("view=records").json(), words)


@check
def bad_requests_are_named_and_store_nothing(cluster):
    job = Job(cluster, "a")
    says(job.work(logs=[], status=400), "name the logs")
    first = job.work()
    receipt, good = first["receipt"], job.done(first["records"])
    for words, wrong in [
        ("worker", {"worker": None}), ("worker", {"worker": "a b"}), ("max", {"max": 1001}), ("wait", {"wait": -1}),
        ("lease", {"lease": 1e99}), ("reciept", {"reciept": ""}), ("damaged", {"receipt": receipt[:-8]}),
        ("no outputs", {"results": [good[0] | {"error": "e"}]}), ("1000", {"results": good * 1001}), ("id", {"results": [{}]}),
        ("extend", {"extend": True}), ("log", {"results": [{"id": "0", "outputs": [{"value": 1}]}]}),
    ]:
        says(job.work(first, status=400, **{"results": good} | wrong)["detail"], words)
    equal(job.outputs(), [])


@check
def a_worker_has_the_rights_of_a_member(cluster):
    job = Job(cluster, "a")
    says(job.work(who="nobody", status=403), "group")
    first = job.work()
    cluster.client("acl", "grant", "nobody", "--group", job.name)
    says(job.work(who="nobody", status=403), "consume")
    cluster.client("acl", "grant", "nobody", "--read", job.name)
    stolen = job.work(first, [{"id": "0"}], who="nobody")
    equal((stolen["receipt"], refused(stolen)), ("", ["0"]))
    job.work(first, leave=True)
    own = job.work(who="nobody")
    says(job.work(own, job.done(own["records"]), who="nobody", status=403), "produce")
    equal((values(own), job.outputs()), ([0], []))


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(streams.cluster(workspace, "--logs-max-record-bytes", "1KiB", elections=False), only=sys.argv[1:]))
