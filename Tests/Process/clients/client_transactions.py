"""What the command line, the Python library and the metrics say about open transactions, and how they abort them."""

# long:

import json
import logging
import os
import pty
import re
import subprocess
import sys
import threading

import distlog
from harness import checks, servers, testclock
from harness.checks import equal, true, within
from harness.clients import web
from harness.clients.stubs import log_pb2 as pb, log_pb2_grpc as rpc
from harness.clients.transactions import connect, has
from harness.kafka import kafkas, rawkafka
from harness.kafka.rawtransactions import Producer

check = checks.Checks()
ODD, ESCAPED = 'té "1"\x1b[2J%', "t%C3%A9%20%221%22%1B%5B2J%25"


def start(cluster, *words, who="root", stdin=subprocess.DEVNULL):
    files = cluster.credentials(who)
    return subprocess.Popen(
        [servers.program("distlog-client"), "--servers", cluster.leader().address, "--ca", files.ca, "--cert", files.certificate,
         "--key", files.key, *words], env={**os.environ, "DISTLOG_TIMEOUT": servers.CLIENT_TIMEOUT},
        stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def run(cluster, *words, code=0, **options):
    process = start(cluster, *words, **options)
    text = "".join(process.communicate(timeout=checks.HANG))
    equal(process.returncode, code, f"exit code of {words}: {text}")
    return text


def metric(cluster, name):
    body = web.ask(cluster.leader().http_port, path="/metrics", tls=cluster.tls()).body.decode()
    return int(re.search(rf"(?m)^distlog_{name} (\d+)$", body)[1])


@check
def a_transaction_is_named_and_aborted(cluster, raw):
    cluster.create("orders", 2)
    producer = Producer(raw, ODD, "orders").write(b"open", partition=1)
    equal([producer.add_group(group="a b"), producer.move(0, group="a b")], [None, None], "errors")
    has(run(cluster, "transaction", "list"), rf"{ESCAPED} .* 10 min +root +1 +orders +a%20b\n")
    has(run(cluster, "log", "show", "orders"), rf"readers wait for +transaction {ESCAPED} \(open for .* offset 0 of orders@1")
    log = json.loads(run(cluster, "log", "show", "orders@1", "-o", "json"))
    equal((log["stableOffset"], log["endOffset"], log["openTransaction"]["id"]), (0, 1, ESCAPED))
    for words, code, said in [
        ([ODD, "--yes"], 1, f"write {ESCAPED}"), (["x" * 256, "--yes"], 1, "1 to 255 bytes"), ([""], 64, "must not be empty"),
        (["other", "--yes"], 12, 'no transaction "other" is open'), ([ESCAPED], 64, "without confirmation"),
        ([ESCAPED, "--dry-run"], 0, "would abort"), ([ESCAPED, "--yes"], 0, "is aborted"), ([ESCAPED, "--yes"], 12, "no trans"),
    ]:
        has(run(cluster, "transaction", "abort", *words, code=code), said)
    equal(producer.commit(), "PRODUCER_FENCED")
    log = json.loads(run(cluster, "log", "show", "orders@1", "-o", "json"))
    equal((log["stableOffset"], log["records"], log.get("openTransaction")), (1, 0, None))


@check
def the_rules_decide_for_each_id_also_at_a_follower(cluster, raw):
    cluster.create("secret")
    own, other = (Producer(raw, name, "secret").write(b"open") for name in ("own", "other"))
    cluster.create("known")
    equal(own.add_all({"known": [0]}), [None], "errors")
    has(run(cluster, "transaction", "list", who="nobody", code=77), r"p, nobody, NAME, transaction")
    listed = json.loads(run(cluster, "transaction", "list", "-o", "json", who="alice"))["transactions"]
    equal([(one["id"], one["topics"]) for one in listed], [("own", ["known"])])
    has(run(cluster, "transaction", "abort", "other", "--dry-run", who="alice", code=77), "may not use the transactional id")
    follower = next(node for node in cluster.nodes if node is not cluster.leader())

    def abort_both(channel):
        abort = rpc.TransactionsStub(channel).AbortTransaction.future
        return [abort(pb.AbortTransactionRequest(id=name), timeout=checks.HANG).code().name for name in ("own", "other")]
    equal(follower.call(abort_both, cluster.credentials("alice")), ["OK", "PERMISSION_DENIED"])
    equal([own.commit(), other.commit()], ["PRODUCER_FENCED", None])


@check
def a_late_confirmation_spares_the_next_transaction(cluster, raw):
    cluster.create("late")
    producer, (keyboard, terminal) = Producer(raw, "late").write(b"first"), pty.openpty()
    process = start(cluster, "transaction", "abort", "late", stdin=terminal)
    equal(process.stderr.read(15), "this will abort")
    equal(producer.commit(), None)
    producer.write(b"second")
    os.write(keyboard, b"y\n")
    equal((process.wait(checks.HANG), producer.commit()), (12, None))


@check
def reads_say_what_they_wait_for_and_go_on_after_the_abort(cluster, raw):
    cluster.create("held")
    with connect(cluster, log="held") as client, testclock.idle_time():
        producer = Producer(raw, "held").write(b"open")
        client.produce(distlog.Record(b"plain", key=b"k"))
        equal(run(cluster, "get", "held", "k"), "plain\n", "a record behind an open one of another key")
        producer.write(rawkafka.Record(b"open", key=b"k"))
        readers = {words: start(cluster, *words.split()) for words in (
            "consume held --group g", "consume held --timeout 1h", "consume held* --timeout 5s", "get held k")}
        try:
            has(run(cluster, "get", "held", "k", "--timeout", "2s", code=75), 'is in the open transaction "held"')
            for words, reader in readers.items():
                said = checks.next_line(reader.stderr, f"`{words}` says what it waits for")
                true('waiting for the open transaction "held"' in said, f"`{words}` says {said!r}")
            has(run(cluster, "group", "show", "g"), 'transaction "held" holds records back')
            within(5, lambda: metric(cluster, "transaction_oldest_open_seconds") >= 1, "the age is reported")
            equal(metric(cluster, "transactions_open"), 1)
        finally:
            client.abort_transaction("held")
        for words, reader in readers.items():
            printed, said = reader.communicate(timeout=checks.HANG)
            equal((printed, reader.returncode), ("held\tplain\n" if "*" in words else "plain\n", 0), f"`{words}` ({said!r})")
        equal(metric(cluster, "transaction_oldest_open_seconds"), 0)


@check
def a_member_names_a_transaction_that_was_not_named_at_its_start(cluster, raw):
    cluster.create("twice")
    producers = {name: Producer(raw, name, "twice").write(name.encode()) for name in ("first", "second")}
    member = start(cluster, "consume", "twice", "--group", "twice")
    for name, producer in producers.items():
        try:
            has(checks.next_line(member.stderr, f"the member names the transaction {name}"), f'open transaction "{name}"')
        finally:
            equal(producer.commit(), None)
    equal((member.communicate(timeout=checks.HANG)[0], member.returncode), ("first\nsecond\n", 0))


@check
def python_names_the_transaction_and_waits_for_it(cluster, raw):
    cluster.create("py")
    producer, said = Producer(raw, "py").write(b"open"), []

    def commit_at_warning(record):
        said.append((record.getMessage(), producer.commit()))
    logging.getLogger("distlog").addFilter(commit_at_warning)
    with connect(cluster, log="py") as client:
        log = client.describe_log()
        equal((log.stable_offset, log.open_transaction.id, log.open_transaction.timeout_seconds), (0, "py", 600))
        equal([record.value for record in client.consume(stop="end")], [b"open"])
        producer.write(b"next")
        commit = threading.Timer(1, producer.commit)  # after the first attempt
        commit.start()
        equal(client.latest("k"), None, "a look-up that has waited")
        commit.join()
        producer.write(b"last")
        equal([work.value for work in client.group("py", "py", stop="end")], [b"open", b"next", b"last"])
        equal(said, [('waiting for the open transaction "py" to end', None)] * 2)
        equal((client.describe_log().stable_offset, client.transactions()), (3, []))


@check
def lists_have_all_transactions(cluster, raw):
    names = [f"many-{number:03}" for number in range(checks.scaled(3, 201))]  # a page has 200
    for producer in (Producer(raw, name) for name in names):
        equal([producer.init(), producer.add_group()], [None, None], "errors")
    equal(re.findall(r"(?m)^many-\d+", run(cluster, "transaction", "list")), names)
    with connect(cluster) as client:
        equal([one.id for one in client.transactions()], names)


if __name__ == "__main__":
    checks.give_up_after(120)
    with servers.Workspace() as workspace:
        made = kafkas.cluster(workspace, rules="p, alice, own, transaction\np, alice, known, produce")
        with made.raw() as connection:
            sys.exit(check.run(made, connection, only=sys.argv[1:]))
