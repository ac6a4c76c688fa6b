"""Histories, guards, tags and ids on the command line. Usage: client_events.py [CHECK ...]"""

# ci:

import json
import signal
import sys

import distlog
from harness import checks, clusters, servers
from harness.checks import HANG, equal
from harness.clients.readerprograms import running

check = checks.Checks()


def run(cluster, line, **options):
    return cluster.client(*line.split(), **options).decode().split()


def history(cluster, line):
    """The offsets that a read prints, and the offset of its guard."""
    found, guard = guarded(cluster, line)
    return found, guard and int(guard.partition("~")[0])


def guarded(cluster, line):
    with running(cluster, *line.split(), "--format", "%o", "-o", "json") as command:
        output, errors = command.communicate(timeout=HANG)
    equal(command.returncode, 0, errors)
    return [int(word) for word in output.split()], json.loads(errors)["summary"].get("unchangedSince")


def lines(*events):
    return "".join(json.dumps({"key": "k", **event}) + "\n" for event in events).encode()


@check
def a_history_is_the_same_with_and_without_an_index(cluster):
    for log, index in ("indexed", "on"), ("scanned", "off"):
        run(cluster, f"log create {log} --index {index}")
        equal(history(cluster, f"consume {log} --key-filter a"), ([], 0))
        run(cluster, f"produce --log {log} --key-sep : a:0 b:1 a:2 c:3")
        run(cluster, f"produce --log {log} --key d --tag x --tag y 4")
        run(cluster, f"produce --log {log} --key-sep : a:5 e:6")
        for flags, right in [
                ("--key-filter a", ([0, 2, 5], 7)), ("--key-filter b --key-filter c --tag-filter y", ([1, 3, 4], 7)),
                ("--tag-filter a", ([], 7)), ("--key-filter a -n 2", ([0, 2], 3)), ("--key-filter a --to 4", ([0, 2], 4)),
                ("--key-filter a --backward -n 2", ([5, 2], 7)), ("--key-filter a --backward --from 1 --to 5", ([2], 5)),
                ("--key-filter z --backward", ([], 7)), ("--key-filter a --from tail:2", ([2, 5], 7)),
                ("--key-filter a --from tail:2 --backward", ([5, 2], 7)), ("--backward -n 3", ([6, 5, 4], None))]:
            equal(history(cluster, f"consume {log} {flags}"), right, f"{log} {flags}")
        with running(cluster, "consume", log, "--tag-filter", "x", "--from", "tail:1", "--follow", "-n", "2") as follower:
            equal(follower.stdout.readline(), b"4\n")
            run(cluster, f"produce --log {log} --tag x later")
            equal(follower.communicate(timeout=HANG)[0], b"later\n")


@check
def the_history_of_a_topic_has_no_offset_for_a_guard(cluster):
    run(cluster, "log create spread --partitions 2")
    run(cluster, "produce --log spread@1 --key a 0")
    equal([history(cluster, f"consume spread --key-filter {key}") for key in "ab"], [([0], None), ([], None)])


@check
def a_guarded_write_is_stored_whole_or_not_at_all(cluster):
    run(cluster, "log create guarded --index on")
    write = "produce --log guarded"
    run(cluster, f"{write} --key a --tag t --unchanged-since 0 0")
    run(cluster, f"{write} --key a --unchanged-since 0 x", code=13, says="at offset 0")
    run(cluster, f"{write} --key-sep : --batch 1 --unchanged-since 0", text=b"b:x\na:x\n", code=13, says="no record was written")
    run(cluster, f"{write} --key a --batch 1 --unchanged-since 1", text=b"1\n2\n")
    run(cluster, f"{write} --key b --guard-tag t --unchanged-since 0 x", code=13, says="a tag of the guard")
    run(cluster, f"{write} --key b --guard-key a --unchanged-since 2 x", code=13, says="at offset 2")
    run(cluster, f"{write} --key a --guard-key b --unchanged-since 0 3")
    run(cluster, f"{write} --key a --unchanged-since 5 x", code=11, says="no record was written")
    run(cluster, f"{write} --key b --unchanged-since 0", text=b"x\n" * 10_001, code=64, says="10,000 records")
    run(cluster, f"{write} --unchanged-since 0 x", code=1, says="no record has a key")
    with running(cluster, *f"{write} --key b --unchanged-since 0".split()) as command:
        command.stdin.write((b"x" * 999 + b"\n") * 1000)  # more than a pipe holds, so the command has begun to read
        command.stdin.flush()
        command.send_signal(signal.SIGINT)
        equal(command.wait(HANG), 130)
    equal(run(cluster, "cat guarded"), ["0", "1", "2", "3"])
    run(cluster, "log truncate guarded --before 3 --yes")
    run(cluster, f"{write} --key b --unchanged-since 1 x", code=12, says="were removed")
    run(cluster, "log create open")
    run(cluster, "produce --log open --key a --unchanged-since 0 x", code=12, says="log set open --index on")


@check
def each_line_with_an_id_is_stored_once_however_it_is_batched(cluster):
    run(cluster, "log create ids --index on")
    first = "produce --log ids --key k --id 0 --unchanged-since 0 -o json"
    equal([json.loads(cluster.client(*first.split(), "0")).get("duplicates") for _ in range(2)], [None, 1])
    run(cluster, f"{first} other", code=13, says="an id of this write")
    events = [{"id": str(number), "value": str(number)} for number in range(6)]
    write = "produce --log ids --frame json --encoding text --ack-output offsets --linger 1h"
    equal(run(cluster, write, text=lines(*events[1:3])), ["1", "2"])
    equal(run(cluster, write, text=lines(*events[:5], events[4], events[1])), ["0", "1", "2", "3", "4", "4", "1"])
    equal(run(cluster, write, text=lines(events[4], {"value": "plain"})), ["4", "5"])
    equal(run(cluster, f"{write} --batch 1", text=lines({"value": "early"}, events[5])), ["6", "7"])
    run(cluster, write, text=lines(events[0], {"id": "1", "value": "other"}, {"value": "late"}), code=13, says="record 2: ")
    run(cluster, "produce --log ids --key k -H distlog-id=0 0", says="1 already stored")
    run(cluster, "produce --log ids --id new --delay 1h x", code=12)
    equal(run(cluster, "cat ids"), ["0", "1", "2", "3", "4", "plain", "early", "5"])
    run(cluster, "log create copy --index on")
    for _ in range(2):
        run(cluster, "produce --log copy --frame json", text=cluster.client("consume", "ids", "--to", "5", "--frame", "json"))
    equal(run(cluster, "cat copy"), ["0", "1", "2", "3", "4"])
    run(cluster, write, text=lines({"id": "t", "tags": ["x", "ü"], "value": "plain"},
                                   {"tags": ["ü"], "key": None, "encoding": "json", "value": 7}, {"tags": None, "value": "none"}))
    equal(run(cluster, "cat ids --tag-filter ü"), ["plain", "7"])
    for tags in "x", [""], [1]:
        run(cluster, write, text=lines({"tags": tags, "value": "v"}), code=74, says="an array of texts")
    run(cluster, "log create unchecked")
    run(cluster, "produce --log unchecked --id a x", code=12, says="--index on")
    run(cluster, "produce --log typo --id a x", code=1, says='no log or queue "typo"')


@check
def a_narrowed_history_is_read_on_after_its_guard(cluster):
    run(cluster, "log create snapshots --index on")
    for key, tag in ("a", "x"), ("a", "y"), ("b", "x"):
        run(cluster, f"produce --log snapshots --key {key} --tag {tag} v")
    found, guard = guarded(cluster, "consume snapshots --key-filter a --with-tag x")
    run(cluster, "erase snapshots --key b --with-tag x --yes")
    run(cluster, "produce --log snapshots --key a --tag x v")
    later, guard = guarded(cluster, f"consume snapshots --after {guard}")
    equal((found, later), ([0], [3]))
    equal(distlog.Guard.from_text(guard).text, guard)
    run(cluster, f"produce --log snapshots --key a --unchanged-since {guard} v")
    run(cluster, "erase snapshots --key a --with-tag y --yes")
    equal(history(cluster, "consume snapshots --key-filter a"), ([0, 3, 4], 5))
    run(cluster, f"consume snapshots --after {guard}", code=12, says="were erased")


@check
def a_group_with_a_tag_filter_and_a_cursor_are_awaited(cluster):
    run(cluster, "log create awaited --index on")
    for tag in "x", "y", "x", "y":
        run(cluster, f"produce --log awaited --tag {tag} {tag}")
    run(cluster, "group create of-x awaited --tag-filter x")
    equal(json.loads(cluster.client("group", "show", "of-x", "-o", "json"))["tagFilter"], ["x"])
    run(cluster, "group wait of-x 2 --timeout 1s", code=75, says="has not passed offset 2")
    equal(run(cluster, "consume --group of-x"), ["x", "x"])
    equal(run(cluster, "consume awaited --group of-y --tag-filter y"), ["y", "y"])
    equal(run(cluster, "consume awaited --cursor c --tag-filter x"), ["x", "x"])
    equal(run(cluster, "group wait of-x 3") + run(cluster, "cursor wait c 3 --log awaited"), [])


@check
def events_are_imported_and_exported_in_the_form_of_http(cluster):
    events = b'''{"key": "ada", "id": "e1", "tags": ["paid"], "value": {"cents": 12345678901234567890}}
{"key": "bob", "id": 2, "value": "paid"}
{"key": "eve", "id": "e3", "encoding": "base64", "value": "/w=="}
'''

    def exported(log, encoding):
        return cluster.client("consume", log, "--frame", "json", "--encoding", encoding)
    run(cluster, "log create imported --index on")
    for _ in range(2):
        run(cluster, "produce --log imported --frame json", text=events)
    printed = [json.loads(line) for line in exported("imported", "json").splitlines()]
    equal([(line["key"]["value"], line["encoding"], line["value"]) for line in printed],
          [("ada", "json", {"cents": 12345678901234567890}), ("bob", "text", "paid"), ("eve", "base64", "/w==")])
    for encoding in "json", "text", "base64":
        run(cluster, f"log create as-{encoding} --index on")
        run(cluster, f"produce --log as-{encoding} --frame json", text=exported("imported", encoding))
        equal(exported(f"as-{encoding}", "base64"), exported("imported", "base64"))


@check
def flags_that_cannot_work_are_refused(cluster):
    run(cluster, "log create parts --partitions 2")
    for line, says in [
            ("produce --guard-key a x", "need --unchanged-since"), ("cat parts --tag t", "--tag-filter"),
            ("produce --key a --unchanged-since 0 x", "name a log with --log"),
            ("consume --backward --follow", "--backward excludes"), ("consume --backward --cursor c", "--backward excludes"),
            ("consume a,b --backward", "a single log"), ("consume a,b --tag-filter t", "no --tag-filter"),
            ("consume --group g --with-tag t", "--group excludes")]:
        run(cluster, line, code=64, says=says)
    cluster.client("produce", "--tag", "", "x", code=64, says="must not be empty")
    run(cluster, "consume parts --key alice", code=78, says="--key-filter")
    run(cluster, "consume parts --backward", code=12, says="parts@0")


@check
def the_printed_guard_notices_an_erasure_and_a_new_log(cluster):
    write = "produce --log whole --key a --unchanged-since"
    run(cluster, "log create whole --index on")
    run(cluster, f"{write} {guarded(cluster, 'consume whole --key-filter a')[1]} opened")
    run(cluster, f"{write} {guarded(cluster, 'consume whole --key-filter a --backward')[1]} deposited")
    for read, other in ("--key-filter a --key-filter b", "--key b"), ("--tag-filter vip", "--key c --tag vip"):
        _, guard = guarded(cluster, f"consume whole {read}")
        run(cluster, f"produce --log whole {other} x")
        run(cluster, f"{write} {guard} transfer", code=13)
    _, guard = guarded(cluster, "consume whole --key-filter a")
    run(cluster, "erase whole --key a --yes")
    run(cluster, f"{write} {guard} withdrawn", code=12, says="erased")
    run(cluster, "log delete whole --yes")
    run(cluster, "log create whole --index on")
    run(cluster, "produce --log whole --key b 0 1")
    run(cluster, f"{write} {guard} withdrawn", code=12, says="created again")
    run(cluster, f"{write} {guard.rpartition('.')[0]} withdrawn", code=64, says="unchanged since")
    run(cluster, "consume whole --key-filter a --from 20", code=11)


@check
def an_id_with_other_tags_or_headers_is_no_duplicate(cluster):
    run(cluster, "log create shipping --index on")
    write = "produce --log shipping --key order --id 7"
    run(cluster, f"{write} --tag Cancelled -H at=1 x")
    run(cluster, f"{write} --tag Shipped -H at=1 x", code=13)
    run(cluster, f"{write} --tag Cancelled -H at=2 x", code=1, says="if this is a repeat, it is done")


if __name__ == "__main__":
    checks.give_up_after(300)
    with servers.Workspace() as workspace:
        sys.exit(check.run(clusters.Cluster(workspace, count=1, expected=1, seeds=1).start(), only=sys.argv[1:]))
