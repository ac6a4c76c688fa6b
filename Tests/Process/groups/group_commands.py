"""`distlog-client consume --group` and `distlog-client group` with real servers.

    group_commands.py [CHECK ...]
"""

import base64
import contextlib
import json
import os
import pathlib
import resource
import shlex
import signal
import subprocess
import sys

from harness import checks, clusters, servers, testclock
from harness.checks import equal, within
from harness.clients.logclient import Client
from harness.clients.stubs import log_pb2 as pb
from harness.workers.deadletters import Taker, blocked_at_3

check = checks.Checks()


def run(cluster, line, *words, **options):
    return cluster.client(*line.split(), *words, **options).decode()


def show(cluster, group):
    return json.loads(run(cluster, f"group show {group} -o json"))


def fill(cluster, log, values, key=lambda value: ""):
    client = Client(cluster.leader())
    client.logs.CreateLog(pb.CreateLogRequest(name=log, if_not_exists=True), timeout=30)
    records = [pb.Record(value=str(value).encode(), key=str(key(value)).encode()) for value in values]
    client.log.Produce(pb.ProduceRequest(log=log, records=records), timeout=30)
    return client


def numbers(text):
    return list(map(int, text.split()))


@contextlib.contextmanager
def member(cluster, line, *words, **options):
    root = cluster.root
    with subprocess.Popen([servers.program("distlog-client"), "--servers", cluster.addresses(), "--ca", root.ca, "--cert",
                           root.certificate, "--key", root.key, "--timeout", servers.CLIENT_TIMEOUT,
                           "consume", *line.split(), *words], **options) as process:
        try:
            yield process
        finally:
            process.kill()


@check
def each_run_continues_after_what_was_printed(cluster):
    fill(cluster, "plain", range(3000), key=lambda value: value % 2)
    equal(numbers(run(cluster, "consume plain --group plain -n 7")), list(range(7)))
    equal(numbers(run(cluster, "consume --group plain")), list(range(7, 3000)))
    equal(run(cluster, "consume plain --group plain"), "")
    equal([show(cluster, "plain")[name] for name in ("lag", "memberCount")], [0, 0])
    run(cluster, "group reset plain --to earliest", text=b"", code=64, says="Nothing was done")
    run(cluster, "group reset plain --to tail:2 --yes")
    run(cluster, "group reset plain --to latest --dry-run")
    run(cluster, "log close plain --yes")
    equal(numbers(run(cluster, "consume plain --group plain --follow")), [2998, 2999])


@check
def a_record_that_was_written_in_part_is_not_committed(cluster):
    def limit():
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (14, 14))
    fill(cluster, "cut", range(100, 110))
    path = cluster.workspace.path / "cut"
    with path.open("w") as out, member(cluster, "cut --group cut", stdout=out, stderr=subprocess.PIPE, preexec_fn=limit) as one:
        equal(one.wait(60), 74, f"the exit code after {one.stderr.read()}")
    equal(path.read_text(), "100\n101\n102\n10")
    equal(numbers(run(cluster, "consume cut --group cut")), list(range(103, 110)))


@check
def records_reach_a_command_as_data(cluster):
    values = ["$(echo run)", "`echo run`", "'; echo run #", '" * {}', "x" * 200_000]
    fill(cluster, "text", values, key=lambda value: value[:20])
    run(cluster, "consume text --group text --exec ./no-such-command", code=78, says="not found")
    said = run(cluster, "consume text --group text --exec", 'cat; echo "|$RECORD_KEY|$RECORD_OFFSET|$RECORD_ATTEMPT"')
    equal(said.splitlines(), [f"{value}|{value[:20]}|{offset}|1" for offset, value in enumerate(values)])
    run(cluster, "consume text --group unread --exec true", says="5 records")


@check
def a_failing_record_blocks_its_slot_until_it_is_skipped(cluster):
    fill(cluster, "stuck", range(6))
    run(cluster, "group create stuck stuck --slots 2")
    run(cluster, "group skip stuck --yes", code=12, says="no failed record")
    with member(cluster, "--group stuck --exec", 'n=$(cat); [ "$n" != 2 ] && echo "$n"', stdout=subprocess.PIPE) as one:
        equal([int(one.stdout.readline()) for _ in range(4)], [0, 1, 3, 5])
        within(20, lambda: "exited with code 1" in run(cluster, "group show stuck"), "the failure is shown")
        within(20, lambda: show(cluster, "stuck")["lag"] == 2, "the other records are committed")
        equal(json.loads(run(cluster, "group skip stuck --yes -o json"))["skipped"]["offset"], 2)
        equal((one.stdout.read(), one.wait(60)), (b"4\n", 0))


@check
@testclock.idle_time()
def records_that_fail_or_kill_their_worker_become_dead_letters(cluster):
    client = fill(cluster, "bad", range(8))
    run(cluster, "group create bad bad --slots 2 --dead-letter-log dead --max-attempts 2 --retry-delay 1ms --session 1s")
    command, handled = 'n=$(cat); case $n in 1) exit 3;; 4) kill -9 $PPID;; *) echo "$n";; esac', set()
    for _ in range(12):
        with member(cluster, "--group bad --exec", command, stdout=subprocess.PIPE) as one:
            handled.update(numbers(one.communicate(timeout=60)[0]))
        if one.returncode == 0:
            break
    equal((one.returncode, sorted(client.read("dead")), handled), (0, [b"1", b"4"], {0, 2, 3, 5, 6, 7}))


@check
def a_signal_to_a_member_and_its_commands_counts_against_no_record(cluster):
    fill(cluster, "ended", range(8))
    run(cluster, "group create ended ended --dead-letter-log dead-ended --max-attempts 1 --session 1h")
    for number in (signal.SIGTERM, signal.SIGINT) * 4:
        with member(cluster, "--group ended --concurrency 8 --exec", "echo; exec sleep 60", stdout=subprocess.PIPE,
                    start_new_session=True) as one:
            equal(one.stdout.read(8), b"\n" * 8, "commands that have started")
            os.killpg(one.pid, number)
            equal((one.wait(120), run(cluster, "consume dead-ended")), (130, ""))
    run(cluster, "consume --group ended --exec", '[ "$RECORD_OFFSET" != 3 ] || kill $$', code=1, says="1 record went to")
    equal(run(cluster, "consume dead-ended"), "3\n")


@check
def a_member_that_gets_sigterm_twice_as_from_timeout_hands_over(cluster):
    fill(cluster, "twice", [1])
    with member(cluster, "twice --group twice --follow --session 1h --exec", "kill $PPID; sleep 0.02; kill $PPID") as one:
        equal(one.wait(120), 130, "exit code")
    equal([show(cluster, "twice")[name] for name in ("lag", "memberCount")], [0, 0])


def is_alive(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


def letter_errors(cluster, log):
    letters = map(json.loads, run(cluster, f"consume {log} -o json").splitlines())
    return [base64.b64decode(each["value"]).decode()
            for letter in letters for each in letter["headers"] if each["name"] == "distlog-error"]


@check
@testclock.idle_time()
def a_hanging_command_is_killed_with_all_that_it_has_started(cluster):
    fill(cluster, "hang", range(3))
    command = """[ $RECORD_OFFSET = 1 ] || exit 0; echo $$; echo no answer >&2; trap '' TERM
        (setsid sleep 600 >/dev/null 2>&1 & echo $!); sh -c 'sleep 600 & echo $!; wait'"""
    line = "consume hang --group hang --processing-limit 500ms --max-attempts 2 --dead-letter-log hung --exec"
    started = numbers(run(cluster, line, command, code=1, says="offset 1 of hang has become a dead letter"))
    equal(len(started), 6, "processes of two attempts")
    within(20, lambda: not any(map(is_alive, started)), "all have ended")
    equal(letter_errors(cluster, "hung"), ["the handler has exceeded the processing limit of 500 ms: no answer"])
    equal(show(cluster, "hang")["lag"], 0)


@check
def a_member_whose_output_is_blocked_has_its_records_isolated_at_once(cluster):
    run(cluster, "log create blocked-pipe")
    run(cluster, "produce --log blocked-pipe", text=b"x" * 500_000 + b"\n")
    run(cluster, "group create blocked-pipe blocked-pipe --session 1h --processing-limit 200ms")
    delays = iter(range(1, 10_000))

    def isolated():  # a change of the group causes a heartbeat
        run(cluster, f"group set blocked-pipe --retry-delay {next(delays)}ms")
        return show(cluster, "blocked-pipe")["isolatedSlots"]
    with member(cluster, "--group blocked-pipe", stdout=subprocess.PIPE):
        equal(within(20, isolated, "the session ends"), 1)


@check
def a_stopping_member_gives_up_its_idle_slots_and_then_its_command(cluster):
    fill(cluster, "slow", range(8))
    run(cluster, "group create slow slow --session 1h --processing-limit 1h")
    for flags in ("--stop-timeout 1ms", ""):
        with member(cluster, f"--group slow {flags} --exec", "echo $$; exec sleep 600", stdout=subprocess.PIPE) as one:
            command = int(one.stdout.readline())
            one.terminate()
            if not flags:
                equal(numbers(run(cluster, "consume --group slow -n 7")), list(range(1, 8)))
                one.send_signal(signal.SIGINT)
            equal((one.wait(120), show(cluster, "slow")["blockedSlots"]), (130, 0))
        within(20, lambda command=command: not is_alive(command), "the command has ended")


@check
def a_command_puts_records_off_or_rejects_them_and_a_redrive_brings_them_back(cluster):
    fill(cluster, "picky", [0])
    run(cluster, "produce --log picky --key k -H trace-id=$(x)", text=b"1\n2\n3\n")
    run(cluster, "group create picky picky --slots 1 --dead-letter-log rejected")
    run(cluster, "consume --group picky --exec", 'echo later >"$RECORD_OUTCOME"', code=78, says='offset 0 of "picky"')
    with member(cluster, "--group picky --exec", 'echo retry-after 1h >"$RECORD_OUTCOME"; exit 1',
                stderr=subprocess.PIPE) as one:
        equal(any(b"were put off" in line for line in one.stderr), True, "the member says why it waits")
        within(20, lambda: "waits until" in run(cluster, "group show picky"), "the delay is shown")
        one.terminate()
        one.wait(60)
    run(cluster, "group resume picky")
    reject = 'echo $RECORD_ATTEMPT; [ $(cat) = 0 ] || { seq 30000 >&2; echo never-retry >"$RECORD_OUTCOME"; }'
    equal(numbers(run(cluster, "consume --group picky --exec", reject, code=1, says="\n15000\n")), [1] * 4)
    equal([error[-11:] for error in letter_errors(cluster, "rejected")], ["29999\n30000"] * 3)
    run(cluster, "group redrive picky 0 --discard --yes")
    equal(json.loads(run(cluster, "group redrive picky --all --dry-run -o json")), {"redriven": 2})
    for flag in "--dry-run", "--yes":
        run(cluster, "group redrive picky 0 1", flag, code=12, says="offset 0 is no waiting dead letter")
        run(cluster, "group redrive picky 99 --discard", flag, code=12, says="offset 99 is no waiting dead letter")
        equal(run(cluster, "group redrive picky 2", flag).split(": ")[-1], "letter 2 (offset 3 of picky)\n")
    report = 'echo "$(cat) $RECORD_LOG $RECORD_OFFSET $RECORD_KEY $RECORD_HEADER_TRACE_ID $RECORD_HEADERS"'
    equal(run(cluster, "consume --group picky --exec", report), '3 picky 3 k $(x) [{"name":"trace-id","value":"JCh4KQ=="}]\n')
    with member(cluster, "--group picky --follow -n 1", stdout=subprocess.PIPE) as one:
        within(20, lambda: show(cluster, "picky")["memberCount"] == 1, "the member has joined")
        equal(json.loads(run(cluster, "group redrive picky --all --yes -o json")), {"redriven": 1})
        equal(one.communicate(timeout=60)[0], b"2\n")
    equal(run(cluster, "consume --group picky --from tail:1", says="start has no effect"), "")


@check
def a_redrive_makes_a_member_pass_a_failed_record_beyond_its_end(cluster):
    client, gate = fill(cluster, "beyond", [0, 1]), cluster.workspace.path / "gate"
    other = Taker(client, "beyond").join("beyond", slots=2, dead_letter_log="beyond-dead")
    other.reject(0, 0)
    command = f"echo $RECORD_OFFSET; until [ -e {shlex.quote(str(gate))} ]; do sleep 0.1; done"
    with member(cluster, "--group beyond --exec", command, stdout=subprocess.PIPE) as one:
        try:
            within(30, lambda: any(slot.release for slot in other.beat()), "the member asks for a slot")
            other.release()
            equal(one.stdout.readline(), b"1\n")
            client.produce("beyond", b"2")
            other.move(2, error="once")
            other.call("LeaveGroup", member_id=other.own.member_id)
            run(cluster, "group redrive beyond --all --yes")
        finally:
            gate.touch()
        equal((numbers(one.communicate(timeout=60)[0]), one.returncode), ([2, 0], 0))


@check
def a_failing_batch_is_narrowed_to_its_record(cluster):
    client = fill(cluster, "bulk", range(256), key=lambda value: value % 7)
    command = 'rows=$(cat); echo "$rows" | grep -qx 100 && { echo; exit 1; }; echo $rows'
    said = run(cluster, "consume bulk --group bulk --batch 64 --max-attempts 1 --dead-letter-log unfit --exec", command, code=1,
               says="offsets in the dead-letter log unfit")
    equal((sorted(numbers(said)), client.read("unfit")), ([value for value in range(256) if value != 100], [b"100"]))
    checks.true(len(said.splitlines()) <= 20, f"{len(said.splitlines())} commands have run")


@check
def a_paused_group_waits_and_settings_change(cluster):
    fill(cluster, "held", [1])
    run(cluster, "group create held held --max-attempts 3 --dead-letter-log held-dead")
    run(cluster, "group pause held")
    with member(cluster, "--group held", stdout=subprocess.PIPE, stderr=subprocess.PIPE) as one:
        checks.true(any(b"paused" in line for line in one.stderr), "the member says why it waits")
        group = json.loads(run(cluster, "group set held --max-attempts auto --no-dead-letter-log --retry-delay 1s -o json"))
        equal([group.get(name) for name in ("paused", "lag", "maxAttempts", "deadLetterLog", "retryDelayMs")],
              [True, 1, 0, None, 1000])
        run(cluster, "group resume held")
        equal((one.stdout.read(), one.wait(60)), (b"1\n", 0))


@check
def a_prefix_is_a_source_and_deleted_records_are_reported(cluster):
    fill(cluster, "shop-a", [1])
    client = fill(cluster, "shop-b", [2, 3])
    equal(run(cluster, "consume shop-* --group shops"), "shop-a\t1\nshop-b\t2\nshop-b\t3\n")
    equal(run(cluster, "consume --group shops"), "")
    run(cluster, "group create late shop-b")
    client.truncate("shop-b", 1)
    within(20, lambda: all(Client(node).offsets("shop-b")[0] == 1 for node in cluster.up()), "all servers have truncated")
    run(cluster, "consume --group late", code=11, says="--on-lost skip")
    equal(run(cluster, "consume --group late --on-lost skip", says="already deleted: 1"), "3\n")
    fill(cluster, "shop-a", [4])
    client.delete("shop-a")
    within(20, lambda: not any("shop-a" in run(cluster, "log list", servers_at=node.address) for node in cluster.up()),
           "all servers have deleted it")
    run(cluster, "consume --group shops", code=11, says="records of shop-a were deleted")
    equal(run(cluster, "consume --group shops --on-lost skip", says="skipped records of shop-a"), "")


@check
def previews_count_skipped_and_repeated_records_apart(cluster):
    def counts(line):
        said = json.loads(run(cluster, f"{line} --dry-run -o json"))
        return said["skippedRecords"], said["repeatedRecords"]

    client = fill(cluster, "apart", range(400))
    blocked_at_3(client, "apart", "apart")
    equal(counts("group reset apart --to 393"), (7, 7))
    run(cluster, "group reset apart --to 393", text=b"", code=64, says="skip 7 records (1 failed or put off) and repeat 7")
    run(cluster, "group reset apart --to 401 --dry-run", code=11, says="ends at position 400")
    client.create("parts", partitions=2)
    for log in "parts@0", "parts@1":
        client.produce(log, *[b"x"] * 10)
    for log, offset in ("parts@0", 3), ("parts@1", 9):
        run(cluster, f"cursor set c --log {log} --to {offset} --yes")
    moves = {"earliest": (0, 12), "latest": (8, 0), "tail:5": (7, 4), "@2020-01-01T00:00:00Z": (0, 12)}
    equal({to: counts(f"cursor set c --log parts --all-partitions --to {to}") for to in moves}, moves)
    run(cluster, "cursor set kafka:app --log parts --to 1 --dry-run", code=64, says="with a Kafka client")


@check
def the_deletion_of_a_log_names_its_groups(cluster):
    fill(cluster, "doomed", [1])
    run(cluster, "group create doomed doomed --dead-letter-log doomed-dead")
    run(cluster, "consume --group doomed --exec", 'printf "a\\342\\200\\256b" >&2; echo never-retry >"$RECORD_OUTCOME"',
        code=1, says="a\\u202eb")
    run(cluster, "group reset doomed --to earliest", text=b"", code=64, says="Dead letters whose records come again stop waiting")
    letters = "dead-letter log of the group doomed, whose unhandled letters (1)"
    run(cluster, "log delete doomed-dead", text=b"", code=64, says=letters)
    equal(json.loads(run(cluster, "log delete doomed-dead --yes -o json", says=letters))["deadLetterLogOf"], ["doomed"])
    equal(json.loads(run(cluster, "log delete doomed --dry-run -o json"))["deletedGroups"], ["doomed"])
    run(cluster, "log delete doomed --yes", says="the source of the group doomed, which is deleted")


@check
def bad_requests_change_nothing(cluster):
    fill(cluster, "some", [1])
    run(cluster, "group create x-kept some")
    for line, code, says in (
            ("consume some --exec true", 64, "--group"), ("consume some --group x-new --exec ' '", 64, "empty"),
            ("consume some --group x-new --cursor c", 64, "--cursor"), ("consume '' --group x-new", 64, "empty"),
            ("group create x-new some --slots 0", 64, "--slots"), ("group create x-new so* --from 1", 64, "several logs"),
            ("group create x-new missing", 1, "missing"), ("group create x-kept some", 1, "exists"),
            ("consume default --group x-kept", 12, "group show"), ("group show x-new", 1, "group list"),
            ("group set x-kept", 64, "Name a setting"), ("group redrive x-kept --yes", 64, "--all"),
            ("group redrive x-kept --all", 64, "Nothing was done"), ("consume --group x-kept --batch 2", 64, "--exec"),
            ("group create x-kept some --if-not-exists --session 3s", 1, "other settings: session"),
            ("group create x-kept some --if-not-exists --session 10s", 0, ""),
            ("group create x-kept some --if-not-exists --from latest", 0, "start has no effect"),
            ("group delete x-kept", 64, "Nothing was done")):
        cluster.client(*shlex.split(line), text=b"", code=code, says=says)
    listed = json.loads(run(cluster, "group list x- -o json"))["groups"]
    equal([(group["name"], group["lag"]) for group in listed], [("x-kept", 1)])
    with member(cluster, "--group x-kept --follow", stdout=subprocess.PIPE) as one:
        equal(one.stdout.readline(), b"1\n")
        run(cluster, "group delete x-kept --yes")
        equal(one.wait(60), 1, "exit code of a deleted group's member")


@check
def members_hand_over_and_outlast_the_leader(cluster):
    def write(first):
        fill(cluster, "shared", range(first, first + 60), key=lambda value: value % 10)

    def await_slots(counts):
        within(20, lambda: [each["slotCount"] for each in show(cluster, "shared")["members"]] == counts, f"slots are {counts}")

    write(0)
    run(cluster, "group create shared shared --session 1h")
    path, words = cluster.workspace.path / "shared", ("--group shared --follow --concurrency 4 --exec", 'echo "$RECORD_OFFSET"')
    with path.open("a") as out, member(cluster, *words, stdout=out) as first, member(cluster, *words, stdout=out):
        await_slots([32, 32])
        write(60)
        first.terminate()
        equal(first.wait(60), 130, "exit code")
        await_slots([64])
        write(120)
        cluster.leader().kill()
        write(180)
        within(30, lambda: show(cluster, "shared")["lag"] == 0, "all is committed")
    found = numbers(path.read_text())
    for key in range(10):
        equal([value for value in found if value % 10 == key], list(range(key, 240, 10)), f"records of key {key}")


if __name__ == "__main__":
    checks.give_up_after(600)
    with servers.Workspace() as workspace:
        sys.exit(check.run(clusters.Cluster(workspace, flags=clusters.CALM).start(), only=sys.argv[1:]))
