#!/usr/bin/env bash
# usage: scripts/test/sanitize.sh thread|address [PATTERN]     only the runs whose names match
# Builds the programs and tests with the sanitizer in a folder of its own, proves that it finds what it must, then runs
# the tests, the real server under load and rough peers, and clusters under load whose leadership is handed over, whose leaders
# are stopped and whose disks are full. Fails when any process reported anything.
set -euo pipefail
cd "$(dirname "$0")/../.."

kind=${1:?thread or address} pattern=${2:-.}
case $kind in
  thread)
    scratch=.build-tsan library=hints
    suites='ReplicaRunnerTests|LogOperationsTests|GroupOperationsTests|GRPCFrontendTests|RPCTests|HTTP2Tests|DistlogClientTests|CommitLogTests|ObservabilityTests|AccessGateTests'
    ;;
  address)
    scratch=.build-asan library=plain_malloc
    scripts/build/c-codec.sh
    export DISTLOG_C_CODEC=1
    suites='CommitLogTests|HTTP2Tests|TLSTests|AccessTokensTests|RPCTests|CodecTests|ProtobufTests|GRPCWireTests|LogOperationsTests|GroupOperationsTests|GRPCFrontendTests|JSONTests|KafkaWireTests|FuzzTests'
    ;;
  *) echo "usage: $0 thread|address [PATTERN]" >&2; exit 2 ;;
esac
reports=$PWD/$scratch/reports
python=.tools/venv/bin/python
compilers=$(dirname "$(readlink -f "$(command -v swift)")")

# The linker of the toolchain warns of its own sanitizer's symbols, hundreds of lines each time.
quietly() { "$@" 2> >(grep -v 'Cannot export local symbol' >&2); }

# Optimised: without it the accesses of UnsafeRawPointer are calls into the standard library, which is not instrumented.
flags=(-c release --sanitize "$kind" --scratch-path "$scratch" -Xswiftc -enable-testing
  -debug-info-format none -Xswiftc -gline-tables-only)
only="DISTLOG_BUILD_ONLY=distlogd|distlog-client|$suites"
quietly env "$only" swift build --build-tests "${flags[@]}"
rm -rf "$reports"
mkdir -p "$reports"
quietly swiftc -O -g -sanitize="$kind" Tests/Long/Sanitizers/control.swift -o "$scratch/control"

# Swift's crash handler breaks ThreadSanitizer, which then reports a failed CHECK of its own in place of the crash.
export SWIFT_BACKTRACE=enable=no
options="log_path=$reports/report:exitcode=66"
export TSAN_OPTIONS="$options:halt_on_error=0:history_size=4"
# Leaks are not looked for here: Swift keeps addresses shifted in reference counts, and Foundation with other bits in them, so
# that LeakSanitizer takes what is alive for lost, by the hundred. The attack tests watch the memory of a real server.
export ASAN_OPTIONS="$options:detect_leaks=0:detect_stack_use_after_return=0"
preloaded=$PWD/$scratch/$library.so
"$compilers/clang" -O1 -shared -fPIC "Tests/Long/Sanitizers/$library.c" -o "$preloaded" -ldl

# control <what> found|silent: that the sanitizer finds what it must, and nothing else.
control() {
  local code=0
  LD_PRELOAD=$preloaded "$scratch/control" "$1" >"$reports/control.out" 2>&1 || code=$?
  if [ "$2" = found ] && { [ "$code" -eq 0 ] || ! grep -aqsE 'data race|access race|heap-buffer-overflow' "$reports"/report.*; }; then
    echo "control: $1 was not found" >&2
    exit 1
  fi
  if [ "$2" = silent ] && { [ "$code" -ne 0 ] || compgen -G "$reports/report.*" >/dev/null; }; then
    echo "control: $1 failed or was reported, and is in order" >&2
    exit 1
  fi
  echo "control: $1 is $2"
  rm -f "$reports"/*
}
control mutex silent
control continuation silent
if [ "$kind" = thread ]; then
  for name in {array,dictionary}-copy empty-array; do control "$name" silent; done
  for name in race {array,dictionary}-{read-write,write-read}; do control "$name" found; done
else
  control overflow found
fi

failed=0 runs=0
# run <name> <command...>: at most ten minutes.
run() {
  local name=$1 started=$SECONDS fault=''
  shift
  [[ $name =~ $pattern ]] || return 0
  runs=$((runs + 1))
  timeout 600 env LD_PRELOAD="$preloaded" "$@" >"$reports/$name.out" 2>&1 || fault="exit code $?"
  if [[ -z $fault && $name = *Tests ]] && ! grep -aqE 'Test run with [1-9][0-9]* tests? .*passed' "$reports/$name.out"; then
    fault="no test has run"
  fi
  if [ -z "$fault" ]; then
    echo "$name: passed in $((SECONDS - started)) s"
    grep -a 'NOT TRIED' "$reports/$name.out" || true
  else
    echo "$name: FAILED ($fault) in $((SECONDS - started)) s; see $reports/$name.out" >&2
    failed=1
  fi
}
export DISTLOG_BIN_DIR=$PWD/$scratch/release
# The sanitizers replace the same functions as the test clock.
export DISTLOG_REAL_TIME=1
# A small machine has one event loop by default, and then nothing is handed from one to another.
export DISTLOG_NODE_EVENT_LOOPS=4
for name in ${suites//|/ }; do
  # `swift test` takes our own entry point for one of XCTest, and cannot select its tests.
  run "$name" "$DISTLOG_BIN_DIR/distlogPackageTests.xctest" --no-parallel --filter "^$name\."
done
# From here on, a trap is reported with its stack. Some Swift tests trap on purpose.
traps=:handle_sigill=1:handle_sigtrap=1:handle_abort=1
TSAN_OPTIONS+=$traps ASAN_OPTIONS+=$traps
run kill "$python" Tests/Process/storage/kill_rounds.py --rounds 3
run rough "$python" Tests/Process/grpc/rough_peers.py
run drain "$python" Tests/Process/operations/stopping.py
for name in kafka_connections kafka_produce kafka_fetch kafka_values kafka_groups kafka_topics; do
  run "$name" "$python" Tests/Process/*/"$name.py"
done
run headers "$python" Tests/Process/attacks/w6_headers.py
# Compression, compaction, transactions and the bucket, in their short form.
for name in kafka_batches compressed_folders compacted_reads latest_values kafka_transactions transactional_reads \
  uploads evicted_reads; do
  run "$name" DISTLOG_BRIEF=1 "$python" Tests/Process/*/"$name.py"
done
# Passwords, workers over HTTP, Kafka's consumer protocol, and queues.
for name in users kafka_passwords http_workers kafka_assignments queue_writes queue_faults; do
  run "$name" DISTLOG_BRIEF=1 "$python" Tests/Process/*/"$name.py"
done
# Indexes, guards, erasure, and the JSON of HTTP.
for script in logs/{histories,guards,index_faults,erasure} bucket/{evicted_histories,erased_objects} clients/event_failovers http/events; do
  run "${script#*/}" DISTLOG_BRIEF=1 "$python" "Tests/Process/$script.py"
done
run packing DISTLOG_BRIEF=1 "$python" Tests/Process/storage/packing.py \
  space_is_given_back_while_readers_and_backups_go_on damaged_and_missing_packs_are_fetched_again
if [ "$kind" = thread ]; then
  run slow_leader "$python" Tests/Process/cluster/slow_leader.py
  run transfers "$python" Tests/Process/cluster/cluster_kills.py --rounds 6 --kind transfer --producers 32
  run terminations "$python" Tests/Process/cluster/cluster_kills.py --rounds 6 --kind terminate --producers 32
  run full_disks "$python" Tests/Process/storage/cluster_full_disks.py
  run groups "$python" Tests/Process/groups/consumer_groups.py
  run traces "$python" Tests/Process/operations/traces.py
  run kafka_failover "$python" Tests/Process/kafka/kafka_failover.py --rounds 2
  run kafka_bank DISTLOG_BRIEF=1 "$python" Tests/Process/kafka/kafka_bank.py --protocol both
fi
[ "$runs" -gt 0 ] || { echo "no run matches $pattern" >&2; exit 2; }

found=$(find "$reports" -name 'report.*' -size +0 | wc -l)
if [ "$found" -gt 0 ]; then
  echo "$found processes reported something; the reports are $reports/report.*" >&2
  grep -ahE '^(SUMMARY|.*ERROR: )' "$reports"/report.* | sort | uniq -c | sort -rn | head -20 >&2
  failed=1
fi
[ "$failed" -eq 0 ] && echo "no report"
exit "$failed"
