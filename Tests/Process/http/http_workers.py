"""The request of a worker over HTTP, on each server of a real cluster in turn.

    http_workers.py [CHECK ...]
"""

# ci:

import contextlib
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from harness import checks, servers
from harness.checks import equal, true
from harness.clients import streams
from harness.clients.streams import TEXT, Stream
from harness.workers.httpjobs import Job

check = checks.Checks()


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
def a_record_that_was_put_off_comes_again_without_the_later_ones_of_its_slot(cluster):
    job = Job(cluster, "ab", "--slots", "1")
    last = job.work()
    for _ in range(3):
        last = job.batch(last, [{"id": "0", "retryAfter": 0.01}])
        equal([(each["value"], each["attempt"]) for each in last["records"]], [(0, 1)])
    job.work(last, [{"id": "0", "retryAfter": 600}], leave=True)
    says(job.group("show"), "asked for a retry after 600 s")
    job.group("resume")
    last = job.batch(worker="other")
    equal(values(last), [0], "the records of the next owner")
    job.finish(last, worker="other")
    equal(job.outputs(), [0, 1])


@check
def redriven_letters_pass_a_record_that_is_put_off_again_and_again(cluster):
    job = Job(cluster, "ab", "--slots", "1")
    last = job.batch(job.work(), [{"id": "0", "reject": "malformed"}])
    job.group("redrive", "--all", "--yes")
    while values(last) == [1]:
        last = job.batch(last, [{"id": "1", "retryAfter": 0.01}])
    job.finish(last)
    equal(job.outputs(), [0, 1])


@check
def idle_slots_move_while_a_worker_extends(cluster):
    job = Job(cluster, "a", "--slots", "8")
    first = job.work()
    job.add([f"customer-{number}" for number in range(50)])
    other = job.work(worker="other", wait=0)
    equal(job.work(first, extend=True), first | {"records": []})
    other = job.work(other, worker="other", wait=0)
    slots = {each["slot"] for each in other["records"]}
    true(len(slots) >= 3 and first["records"][0]["slot"] not in slots, f"the other worker has idle slots only: {slots}")
    job.work(other, job.done(other["records"]), worker="other", leave=True)
    last = job.work(first, job.done(first["records"]))
    equal(refused(last), [])
    job.finish(last)
    equal(sorted(job.outputs()), list(range(51)))


def suspects(job, last):
    """Handles all records, and returns those that came alone before the first larger batch."""
    alone = []
    while len(last["records"]) < 2:
        alone += values(last)
        last = job.work(last, job.done(last["records"]), wait=0.05)
    job.finish(last)
    equal(sorted(job.outputs()), list(range(job.count)))
    return sorted(alone)


@check
def after_two_deaths_only_the_records_in_hand_are_isolated(cluster):
    backlog = [f"customer-{number}" for number in range(80)]
    for partitions, most in (None, 5), (None, 100), (3, 5):
        job = Job(cluster, "abcab", partitions=partitions)
        if most == 5:
            job.add(backlog)
        job.work(max=most)
        held = sorted(values(job.work(max=most)))
        job.add(backlog)
        job.work()  # a further death, without records, adds no suspect
        equal((len(held), suspects(job, job.work())), (5, held))


@check
def a_hanging_worker_has_only_its_batch_isolated(cluster):
    job = Job(cluster, "abcab" * 10, "--processing-limit", "100ms")
    held = job.batch(max=5, lease=1)
    checks.within(checks.HANG, lambda: not job.work(held, extend=True, lease=1)["receipt"], "the extensions end")
    if job.group("show")["isolatedSlots"] == 0:  # on a slow machine the lease has ended first, which takes two times
        held = job.batch(max=5)
    equal(suspects(job, job.work()), sorted(values(held)))


@check
def a_late_copy_takes_nothing_from_a_busy_worker(cluster):
    keys = [f"customer-{number}" for number in range(20)]
    for earlier in "", "abc":
        job = Job(cluster, earlier, "--slots", "8")
        first = job.work(wait=0)
        job.add(keys)
        running = job.batch(first, job.done(first["records"]))
        other = job.work(worker="other", wait=0)
        job.work(running, extend=True, lease=900)
        before = job.state()
        says(job.work(first, job.done(first["records"]), wait=0, lease=0.1)["notes"], '"lease" has no effect')
        job.work(first, extend=True)
        equal(job.state(), before, "the group after the copies")
        equal(values(other := job.work(other, worker="other", wait=0)), [], "the records of the other worker")
        equal((len(running["records"]), refused(job.work(running, job.done(running["records"]), wait=0))), (20, []))
        equal([each["slotCount"] for each in job.group("show")["members"]], [4, 4])


@check
def a_worker_that_returns_no_results_still_hands_over(cluster):
    job = Job(cluster, [f"customer-{number}" for number in range(20)], "--slots", "8")
    last = job.work(max=1)
    other = job.work(worker="other", wait=0)
    for _ in range(2):
        last = job.work(last, max=1)
    true(values(job.work(other, worker="other", wait=0)), "the other worker has records")


@check
def a_late_copy_neither_begins_nor_ends_an_attempt(cluster):
    job = Job(cluster, "aab", "--max-attempts", "1")
    job.work()
    job.work()
    first = job.batch()
    second = job.batch(first, job.done(first["records"]))
    equal((values(first), values(second), values(job.work(first, job.done(first["records"])))), ([0], [1], []))
    last = job.finish(job.work(), count=2)
    equal((job.await_letters(last), sorted(job.outputs())), ([1], [0, 2]), "dead letters and outputs")


@check
def a_copy_of_the_first_request_is_no_restart_if_it_names_an_instance(cluster):
    job = Job(cluster, "ab")
    first = job.work(instance="one")
    before = job.state()
    for _ in cluster.nodes:
        equal(job.work(instance="one")["records"], first["records"])
    job.work(instance="earlier", leave=True)
    equal((job.state(), [each["name"] for each in before["members"]]), (before, ["w"]))
    last = job.work(first, job.done(first["records"]), instance="one", wait=0)
    equal((refused(last), job.outputs()), ([], [0, 1]))
    job.work(last, instance="one", leave=True)
    job.work(instance="one", wait=0)
    equal(job.work(last, instance="one")["receipt"], "", "the receipt of a former member, after a copy has joined")
    for old, new in ("one", "two"), ("two", None), (None, "three"):
        last = job.work(instance=old, wait=0)
        job.work(instance=new, wait=0)
        says(job.work(last, instance=old, status=409), "a name of its own")


@check
def a_record_has_its_slot_and_an_epoch_that_grows_with_each_owner(cluster):
    job = Job(cluster, "aba")
    first = job.work()["records"]
    last = job.work()
    equal([each["slot"] for each in last["records"]], [48, 4, 48], "the CRC-32C of the keys, modulo 64")
    true(all(old["epoch"] < new["epoch"] for old, new in zip(first, last["records"], strict=True)), "the epochs have grown")
    job.work(last, [{"id": each["id"], "outputs": [each | {"log": job.out.name}]} for each in last["records"]], wait=0)
    equal(job.outputs(), [0, 1, 2], "records that are passed on as outputs")


@check
def values_come_in_the_encoding_that_the_request_names(cluster):
    for encoding, value in ("text", "9007199254740993"), ("base64", "OTAwNzE5OTI1NDc0MDk5Mw=="), (None, 2**53 + 1):
        job = Job(cluster)
        job.source.post(b"9007199254740993")
        last = job.work(encoding=encoding)
        equal([(each["encoding"], each["value"]) for each in last["records"]], [(encoding or "json", value)])
        job.work(last, [{"id": "0", "outputs": [{"log": job.out.name, "encoding": encoding, "value": value}]}], leave=True)
        equal(job.outputs(), [2**53 + 1])


@check
def members_are_obeyed_or_refused(cluster):
    job = Job(cluster, "abc", "--max-attempts", "1")
    first = job.work()
    equal(job.work(first, extend=True, max=5, wait=1, encoding="text"), first | {"records": []})
    says(job.work(first, extend=True, logs=["other"], status=400), f"the group reads {job.name}")
    output = {"log": job.out.name, "value": 1}
    says(job.work(first, [{"id": "0", "outputs": [output | {"jobId": "j"}]}], status=400), "describes a delivered record")
    results = [{"id": "0", "outputs": [output | {"value": "paid", "encoding": "text"}]}, {"id": "1", "retryAfter": 1e9},
               {"id": "2", "outputs": [output]}]
    last = job.work(first, results, wait=0)
    equal((refused(last), job.outputs()), (["0", "1"], [1]))
    for words in "is for JSON", "looks like a time":
        says(last["notAccepted"], words)
    says(job.work(first, results, lease=900, wait=0)["notes"], '"lease" has no effect')
    says(job.work(first, extend=True)["notes"], "newest receipt")
    job.add("d")
    last = job.batch(last)
    equal(job.work(last, [{"id": "3", "outputs": [output | {"id": "j"}]}], status=409)["reason"], "NOT_A_QUEUE")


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
def an_idle_worker_can_shorten_its_lease(cluster):
    job = Job(cluster)
    equal(job.work(job.work(wait=0), wait=0, lease=0.1)["notes"], [])
    checks.within(checks.HANG, lambda: not job.group("show")["members"], "the shorter lease ends")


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
    for _ in range(2):
        equal(job.work(status=410)["reason"], "OFFSET_TRUNCATED")
    equal((job.group("show")["lost"], job.group("show")["members"]), (2, []))
    job.ask(onLost="ignore", status=400)
    last = job.work(onLost="skip")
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
    error = job.work(first, [{"id": "0"}, {"id": "1", "outputs": [{"log": "missing", "value": 1}]}], status=404)
    says(error["detail"], f'offset 1 of "{job.name}"')
    equal(error["metadata"], {"log": "missing", "record_log": job.name, "record_offset": "1"})
    equal(job.group("show")["members"], [], "members after an error that ends the worker")
    first = job.work()
    keyed = [{"log": topic.name, "partitioner": "murmur2", "key": key, "value": key} for key in "abcdef"]
    plain = {"id": "2", "outputs": [{"log": topic.name, "value": "first"}]}
    last = job.work(first, [
        {"id": "0", "outputs": [{"log": log.name, "value": "paid"} for log in (job.out, text)] + keyed},
        {"id": "1", "outputs": [{"log": job.out.name, "value": 1}, {"log": job.out.name, "value": "x" * 2000}]}, plain])
    equal((refused(last), values(last), job.outputs(), text.get().body), (["1", "2"], [2], ["paid"], b"paid"))
    says(job.dead.get("view=records").json(), "invalid output")
    equal(refused(job.work(last, [plain], wait=0)), [])
    stored = topic.get("partitions=all&view=records").json()
    true(len(stored) == 7 and len({each["partition"] for each in stored}) > 1, f"the keys choose the partitions: {stored}")


@check
def the_data_of_one_record_does_not_refuse_the_batch(cluster):
    job = Job(cluster, "abcdefg", "--max-attempts", "1")
    first = job.work()
    last = job.work(first, [{"id": "0", "error": "cut \ud83d"},
                            {"id": "1", "outputs": [{"log": job.out.name, "value": "\ud83d"}]},
                            {"id": "2", "retryAfter": -0.1}, *job.done(first["records"][3:4]),
                            {"id": "4", "retryAfter": 7 * 86400}, {"id": "5", "outputs": [{"log": job.out.name}]},
                            {"id": "6", "outputs": [{"log": "out/ä b", "value": 1}]}])
    equal((refused(last), values(last), job.outputs()), (["1", "5", "6"], [2], [3]))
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
        ("instance", {"instance": ""}), ("instance", {"instance": "x" * 129}), ("encoding", {"encoding": "utf8"}),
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
    error = job.work(own, job.done(own["records"]), who="nobody", status=403)["metadata"]
    equal((error["action"], error["record_offset"]), ("produce", "0"))
    equal((values(own), job.outputs()), ([0], []))


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(streams.cluster(workspace, "--logs-max-record-bytes", "1KiB", elections=False), only=sys.argv[1:]))
