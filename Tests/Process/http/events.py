"""Histories, guards, tags and ids over HTTP, through a follower.

events.py [CHECK ...]
"""
# test:

import base64
import concurrent.futures
import json
import signal
import subprocess
import sys

from harness import checks, servers
from harness.checks import HANG, equal, true
from harness.clients import web
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.kafka import kafkas

check = checks.Checks()
ORIGIN = "https://app.example.com"


class Log:
    """A new log, as a follower serves it."""

    def __init__(self, cluster, name, **config):
        leader = cluster.leader()
        self.cluster, self.name, self.client = cluster, name, Client(leader)
        self.node = next(node for node in cluster.nodes if node is not leader)
        self.client.create(name, **{"index": pb.TOGGLE_ON, **config})

    def ask(self, method, path, body=None, headers=None, who="root"):
        return web.ask(self.node.http_port, method, path, body, headers, self.cluster.tls(who), timeout=HANG)

    def get(self, query):
        return self.ask("GET", f"/v1/stream/{self.name}?view=records&{query}")

    def guard(self, query):
        return self.get(query).headers["distlog-guard"]

    def post(self, *records, query="", guard=None, headers=None, who="root"):
        lines = "\n".join(json.dumps({"value": 1, **record}) for record in records)
        headers = {**(headers or {}), **({} if guard is None else {"Distlog-Guard": guard})}
        return self.ask("POST", f"/v1/records/{self.name}?{query}", lines, headers, who)

    def pages(self, query):
        found = [offsets(answer := self.get(query))]
        while not answer.headers["stream-up-to-date"]:
            true(len(found) < 10, f"{query} goes on after {found}")
            found.append(offsets(answer := self.get(f"{query}&offset={answer.headers['stream-next-offset']}")))
        return found

    def call(self, method, request):
        return self.ask(
            "POST", f"/log.v1.Log/{method}", json.dumps({"log": self.name, **request}), {"Content-Type": "application/json"}
        )

    def erase(self, headers=None, **request):
        headers = {"Content-Type": "application/json", **(headers or {})}
        return self.ask("POST", "/log.v1.Logs/Erase", json.dumps({"log": self.name, **request}), headers)


def offsets(answer):
    equal(answer.status, 200, answer.body)
    return [record["offset"] for record in answer.json()]


def stored(answer, offset):
    equal((answer.status, answer.json().get("offset"), answer.json().get("duplicate")), (200, offset, None), answer.body)


def refused(answer, status, reason="INVALID_ARGUMENT", says="", **metadata):
    problem = answer.json()
    equal((answer.status, problem.get("reason")), (status, reason), answer.body)
    equal({name: problem["metadata"].get(name) for name in metadata}, metadata)
    true(says in problem["detail"], f"{problem['detail']!r} lacks {says!r}")


@check
def a_history_has_the_same_records_with_and_without_an_index(cluster):
    for log in Log(cluster, "indexed"), Log(cluster, "scanned", index=pb.TOGGLE_OFF):
        # Between these records, a scan takes several steps.
        for record in (
            {"key": "a"},
            {"key": "é +&", "tags": ["a", "v i p"]},
            {"key": "a"},
            {"tags": [7]},
            {"key": "a", "tags": ["v i p"]},
        ):
            equal(log.post(record, *[{"key": "other", "value": "x" * 100_000}] * 9).status, 200)
        for query, right in [
            ("key=a", [[0, 20, 40]]),
            ("key=nobody", [[]]),
            ("tag=a", [[10]]),
            ("key=%C3%A9+%2B%26", [[10]]),
            ("key=a&tag=v+i+p&tag=7&key=nobody", [[0, 10, 20, 30, 40]]),
            ("key=a&tail=2", [[20, 40]]),
            ("key=a&limit=2", [[0, 20], [40]]),
            ("key=a&backward=true", [[40, 20, 0]]),
            ("key=a&backward=true&limit=2", [[40, 20], [0]]),
            ("key=nobody&backward=true", [[]]),
            ("key=a&backward=true&offset=40", [[20, 0]]),
            ("key=a&backward=true&offset=now", [[40, 20, 0]]),
            ("tag=v+i+p&partitions=all", [[10, 40]]),
        ]:
            equal(log.pages(query), right, f"{query} in {log.name}")
        equal(offsets(log.get("backward=true&limit=2")), [49, 48])
        following = log.get("tag=new&offset=-1").headers["stream-next-offset"]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            poll = pool.submit(log.get, f"tag=new&live=long-poll&timeout=300&offset={following}")
            log.post({"key": "new"}, {"tags": ["new"]})
            equal(offsets(poll.result()), [51])
        log.client.truncate(log.name, 15)
        equal(log.pages("key=a&backward=true"), [[40, 20]])
        log.client.logs.CloseLog(pb.CloseLogRequest(name=log.name), timeout=HANG)
        events = log.get("key=a&tag=new&tail=2&live=sse").body.decode()
        equal([json.loads(line[6:]).get("offset") for line in events.splitlines() if line.startswith("data: ")], [40, 51, None])
        equal(log.ask("HEAD", f"/v1/stream/{log.name}").headers["distlog-index"], "true" if log.name == "indexed" else None)


@check
def a_write_passes_on_the_guard_of_a_history(cluster):
    log = Log(cluster, "guarded")
    new = log.guard("key=alice")
    stored(log.post({"key": "bob"}), 0)
    stored(log.post({"key": "alice"}, guard=new), 1)
    refused(log.post({"key": "alice"}, guard=new), 409, "CONFLICT", offset="1", term="key")
    alice, vip = log.guard("key=alice"), log.guard("tag=vip")
    stored(log.post({"key": "carol", "tags": ["vip"]}, guard=f"{alice}, {vip}"), 2)
    refused(log.post({"key": "alice"}, guard=f"{alice}, {vip}"), 409, "CONFLICT", offset="2", term="tag")
    stored(log.post({"key": "alice"}, guard=alice), 3)
    refused(log.post({"key": "alice"}, guard=log.guard("key=alice&limit=1")), 409, "CONFLICT", offset="3")
    for offset, query in enumerate(
        ["key=alice&backward=true&limit=1", "key=alice&tail=1", "key=alice&live=long-poll&offset=5"], 4
    ):
        stored(log.post({"key": "alice"}, guard=log.guard(query)), offset)
    equal(log.get("").headers["distlog-guard"], None)

    before, older = log.guard("key=alice"), log.get("key=alice&backward=true&limit=1").headers["stream-next-offset"]
    log.client.delete(log.name)
    log.client.create(log.name, index=pb.TOGGLE_ON)
    log.post(*[{"key": "alice"}] * 7)
    refused(log.post({"key": "alice"}, guard=before), 412, "GUARD_STALE", cause="recreated")
    refused(log.get(f"key=alice&backward=true&offset={older}"), 410, "POSITION_MISMATCH")


@check
def keys_and_tags_are_read_as_libraries_write_lists(cluster):
    log = Log(cluster, "lists")
    log.post({"key": "ada"}, {"key": "bob", "tags": ["vip"]}, {"key": "zoë"})
    for query, expected in [("key[]=ada", [0]), ("key%5B%5D=ada&key%5B%5D=zo%C3%AB", [0, 2]), ("key[0]=ada&key[1]=bob", [0, 1]),
                            ("tag[]=vip", [1])]:
        answer = log.get(query)
        equal((offsets(answer), "distlog-guard" in answer.headers), (expected, True), query)
    equal([log.get(f"{name}=ada").status for name in ("keys[]", "key[ne]", "key[not][]", "key.0", "filter[key]")], [400] * 5)
    equal(offsets(log.get("&".join(f"key=k{number}" for number in range(255)) + "&key=ada")), [0])


@check
def an_erasure_between_the_pages_of_a_history_makes_its_guard_stale(cluster):
    log = Log(cluster, "paged")
    log.post(*[{"key": "alice"}] * 3)
    first = log.get("key=alice&limit=2").headers["stream-next-offset"]
    stored(log.post({"key": "alice"}, guard=log.guard(f"key=alice&offset={first}")), 3)
    equal(log.ask("PUT", "/v1/cursors/paged/reader", json.dumps({"nextOffset": first})).status, 200)
    equal(log.erase(keys=["YWxpY2U="]).json()["records"], "4")
    second = log.get(f"key=alice&offset={first}")
    for guard in second.headers["distlog-guard"], log.guard(f"key=alice&offset={second.headers['stream-next-offset']}"):
        refused(log.post({"key": "alice"}, guard=guard), 412, "GUARD_STALE", cause="erased")
    stored(log.post({"key": "alice"}, guard=log.guard("key=alice")), 4)


@check
def an_erasure_of_a_key_that_passes_for_base64_is_refused(cluster):
    log, texts = Log(cluster, "erased"), ["3f2b8c1e-7a4d-4e9b-9c55-0d1f6a2b7c90", "anna", "cy", "user_17", "a/b"]
    log.post(*({"key": text, "tags": [text]} for text in texts))
    encoded = [base64.b64encode(text.encode()).decode() for text in texts]
    for field in "keys", "tags":
        for text in texts:
            answer = log.erase(**{field: ["none"] * 5 + [encoded[0], text]})
            equal((answer.status, "must be base64" in answer.json().get("message", "")), (400, True), answer.body)
    equal([log.erase(keys=encoded).json().get("records") for _ in range(2)], ["5", None])
    log.post({"key": "MT"})  # as base64, that stands for "1", too
    equal(log.erase(keys=["MQ=="]).status, 200)


@check
def such_an_erasure_does_not_succeed_when_its_check_times_out(cluster):
    log = Log(cluster, "unchecked")
    log.post({"key": "anna"})
    others = [node for node in cluster.nodes if node is not log.node]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for node in others:
            node.freeze()
        answer = pool.submit(log.erase, {"Connect-Timeout-Ms": "3000"}, keys=["anna"])
        concurrent.futures.wait([answer], timeout=3.3)
        for node in others:
            node.signal(signal.SIGCONT)
        true(answer.result().status in (400, 409, 503, 504), answer.result().body)


@check
def the_guard_of_the_longest_query_can_be_sent_back(cluster):
    log = Log(cluster, "long")
    key = "k" * (16_384 - len("/v1/stream/long?view=records&key="))
    guard = log.guard(f"key={key}")
    stored(log.post({"key": key}, guard=guard), 0)
    refused(log.post({"key": key}, guard=guard), 409, "CONFLICT", offset="0", term="key")
    equal(log.get(f"key={key}k").status, 414)


@check
def an_offset_guards_the_written_keys(cluster):
    log = Log(cluster, "since")
    stored(log.post({"key": "alice"}, {"key": "bob"}, query="unchangedSince=0"), 0)
    refused(log.post({"key": "carol"}, {"key": "bob"}, query="unchangedSince=1"), 409, "CONFLICT", offset="1")
    stored(log.post({"key": "alice"}, query="unchangedSince=1"), 2)
    refused(log.post({"key": "alice"}, query="unchangedSince=1&partitioner=crc32"), 409, "CONFLICT", offset="2")
    refused(log.post({"key": "alice"}, query="unchangedSince=9"), 400, "OFFSET_OUT_OF_RANGE")
    producer = {"Producer-Id": "p", "Producer-Epoch": "0"}
    equal(
        [
            log.post({"key": key}, query="unchangedSince=0", headers={**producer, "Producer-Seq": number}).status
            for key, number in [("dave", "0"), ("dave", "0"), ("dave", "1"), ("erin", "1")]
        ],
        [200, 204, 409, 200],
    )


@check
def an_id_is_stored_once_and_refused_where_it_has_no_effect(cluster):
    log, plain = Log(cluster, "ids"), Log(cluster, "no-ids", index=pb.TOGGLE_OFF)
    first, second = {"key": "a", "id": "x"}, {"key": "b", "id": 2}
    stored(log.post(first, second, query="unchangedSince=0"), 0)
    places = [{"partition": 0, "offset": offset} for offset in (1, 0)]
    for query in "unchangedSince=0", "partitioner=murmur2":
        equal(log.post(second, first, query=query).json(), {"offset": 0, "nextOffset": 2, "duplicate": True, "records": places})
    refused(log.post({**first, "value": 2}), 409, "CONFLICT", offset="0", term="id")
    refused(log.post({"id": "twice"}, {"id": "twice"}), 400, says="the same id")
    refused(plain.post(first), 409, "NOT_A_QUEUE", "--index on")
    refused(log.post({"id": "y", "delay": 5}), 409, "NOT_A_QUEUE")
    refused(log.post({"id": ""}), 400, says="distlog-id")
    with_id = pb.ProduceRequest(
        log="ids@queue", record=pb.Record(key=b"a", value=b"1", headers=[pb.Header(name="distlog-id", value=b"x")])
    )
    true(Client(log.node).log.Produce(with_id, timeout=HANG).ids_exist, "the libraries' form of an id is checked, too")
    equal([log.client.offsets(each.name) for each in (log, plain)], [(0, 2), (0, 0)])


@check
def what_cannot_be_obeyed_is_refused(cluster):
    log, plain = Log(cluster, "private"), Log(cluster, "plain", index=pb.TOGGLE_OFF)
    guard = log.guard("key=alice")
    for wrong in "", "null", "undefined", "0", f"{guard},", *(guard[:length] for length in range(1, len(guard))):
        refused(log.post({"key": "alice"}, guard=wrong), 400, says="Distlog-Guard")
    refused(plain.post({"key": "alice"}, guard=plain.guard("key=alice")), 400, "NOT_INDEXED", "--index on")
    for record, says in [
        ({"tags": "a"}, "array"),
        ({"tags": [""]}, "empty"),
        ({"tags": [None]}, "empty"),
        ({"tags": list(range(9))}, "8"),
    ]:
        refused(log.post(record), 400, says=says)
    refused(log.post({}, query="unchangedSince=0"), 400, says="no record has a key")
    refused(log.post({"key": "a"}, query="unchangedSince="), 400, says="a number")
    refused(log.ask("POST", "/v1/stream/private", "x", {"Distlog-Guard": guard}), 400, says="/v1/records")
    refused(log.ask("POST", "/v1/stream/private?unchangedSince=0", "x"), 400, says="/v1/records")
    refused(log.ask("GET", "/v1/keys/private?key=a&key=b"), 400, says="more than once")
    for query in (
        "tag=",
        "offset=1.5",
        "key=a&key=",
        "backward",
        *(f"backward=true&{more}" for more in ("live=sse", "tail=1", "offset=-1", "partitions=all")),
    ):
        refused(log.get(query), 400)
    refused(log.post({"key": "alice"}, guard=guard, who="nobody"), 403, "ACL_DENIED", "consume")
    stored(log.post({"key": "alice", "id": "x"}, who="nobody"), 0)


@check
def connect_takes_the_guard_that_it_returns(cluster):
    log = Log(cluster, "connect")
    key = base64.b64encode(b"alice").decode()
    history = {"keys": [key], "start": "START_EARLIEST", "stop": "STOP_END", "withGuard": True, "maxRecords": 100}
    write = {"record": {"key": key}, "guards": [log.call("Consume", history).json()["guard"]]}
    equal(log.call("Produce", write).status, 200)
    again = log.call("Produce", write)
    equal((again.status, again.json()["details"][0]["debug"]["reason"]), (409, "CONFLICT"))
    seen = log.call("Consume", {**history, "backward": True}).json()
    equal((len(seen["records"]), seen["complete"], seen["guard"]["offset"], seen["guard"]["history"]), (1, True, "1", "0"))
    log.client.delete(log.name)
    log.client.create(log.name, index=pb.TOGGLE_ON)
    stale = log.call("Produce", write)
    equal((stale.json()["code"], stale.json()["details"][0]["debug"]["reason"]), ("failed_precondition", "GUARD_STALE"))


@check
def curl_and_other_sites_can_pass_guards_on(cluster):
    log, who = Log(cluster, "curl"), cluster.credentials("root")

    def curl(path, *words):
        return subprocess.run(
            [
                "curl",
                "-sS",
                "--noproxy",
                "*",
                "--cacert",
                who.ca,
                "--cert",
                who.certificate,
                "--key",
                who.key,
                "-o",
                "/dev/null",
                f"https://localhost:{log.node.http_port}/v1/{path}",
                *words,
            ],
            capture_output=True,
            text=True,
            check=True,
        ).stdout

    guards = [curl(f"stream/curl?key={key}", "-w", "distlog-guard: %header{distlog-guard}") for key in "ab"]
    equal(
        [
            curl("records/curl", "-H", guards[0], "-H", guards[1], "-d", '{"key": "b", "value": 1}', "-w", "%{http_code}")
            for _ in range(2)
        ],
        ["200", "409"],
    )
    asked = {"Origin": ORIGIN, "Access-Control-Request-Method": "POST"}
    true(
        "distlog-guard" in log.ask("OPTIONS", "/v1/records/curl", None, asked).headers["access-control-allow-headers"],
        "it may be sent",
    )
    true(
        "distlog-guard"
        in log.ask("GET", "/v1/stream/curl?key=a", None, {"Origin": ORIGIN}).headers["access-control-expose-headers"],
        "and read",
    )


@check
def a_narrowed_history_is_read_on_after_its_guard_until_its_records_are_erased(cluster):
    log = Log(cluster, "snapshots")
    log.post(*({"key": key, "tags": tags} for key in ("ada", "bob") for tags in (["a"], ["a", "b"], ["b"], ["b", "a"])))
    equal(log.pages("key=ada&withTag=a&withTag=b&limit=1")[:2], [[1], [3]])
    first = log.get("key=ada&limit=3")
    guard = log.guard(f"key=ada&limit=3&offset={first.headers['stream-next-offset']}")
    equal(log.erase(keys=["Ym9i"]).status, 200)
    stored(log.post({"key": "ada"}), 8)

    def read_on(guard):
        return log.ask("GET", "/v1/stream/snapshots?view=records", headers={"Distlog-Guard": guard})
    equal(offsets(later := read_on(guard)), [8])
    equal(offsets(read_on(later.headers["distlog-guard"])), [])
    equal(log.erase(keys=["YWRh"], withTags=["Yg=="]).status, 200)
    refused(read_on(later.headers["distlog-guard"]), 412, "GUARD_STALE")
    equal(offsets(log.get("key=ada")), [0, 8])


@check
def a_filtered_worker_stores_an_output_with_an_id_once(cluster):
    log, as_json = Log(cluster, "managed"), {"Content-Type": "application/json"}
    log.post({"key": "a", "tags": ["placed"]}, {"key": "b"})

    def call(method, **request):
        return log.ask("POST", f"/log.v1.Groups/{method}", json.dumps({"group": "manager", **request}), as_json).json()

    def work(value):
        def turn(**body):
            body |= {"worker": "w", "instance": "1", "logs": ["managed"], "wait": 0}
            answer = log.ask("POST", "/v1/groups/manager/work", json.dumps(body), as_json)
            equal(answer.status, 200, answer.body)
            return answer.json()
        taken = turn(tagFilter=["placed"])
        equal([record["offset"] for record in taken["records"]], [0])
        equal(call("AwaitGroup", offset=0).get("passed"), None)
        output = {"log": "managed", "key": "a", "id": "ship-a", "value": value}
        turn(receipt=taken["receipt"], results=[{"id": taken["records"][0]["id"], "outputs": [output]}], leave=True)
        return call("AwaitGroup", offset=0).get("passed")
    for value, passed in ("shipped", True), ("shipped", True), ("other", None):
        equal(work(value), passed, value)
        equal(offsets(log.get("key=a")), [0, 2])
        call("ResetGroup", start={"start": "START_EARLIEST"})


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(
            check.run(
                kafkas.cluster(workspace, "--http-origins", ORIGIN, rules="p, nobody, private, produce\n"), only=sys.argv[1:]
            )
        )
