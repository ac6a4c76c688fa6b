#!/usr/bin/env bash
# usage: scripts/test/sanitize.sh thread|address
# Builds the programs and tests with the sanitizer in a folder of its own, proves that it finds what it must, then runs
# the tests, the real server under load and rough peers, and clusters under load whose leadership is handed over, whose leaders
# are stopped and whose disks are full. Fails when any process reported anything.
set -euo pipefail
cd "$(dirname "$0")/../.."

kind=${1:?thread or address}
case $kind in
  thread)
    scratch=.build-tsan
    suites='GroupRunnerTests|LogOperationsTests|GRPCFrontendTests|RPCTests|HTTP2Tests|DistlogClientTests|CommitLogTests|ObservabilityTests|AccessGateTests'
    ;;
  address)
    scratch=.build-asan
    suites='CommitLogTests|HTTP2Tests|TLSTests|AccessTokensTests|RPCTests|CodecTests|ProtobufTests|GRPCWireTests|LogOperationsTests|GRPCFrontendTests|JSONTests|KafkaWireTests|FuzzTests'
    ;;
  *) echo "usage: $0 thread|address" >&2; exit 2 ;;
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
quietly swiftc -O -g -sanitize="$kind" Tests/Sanitizers/control.swift -o "$scratch/control"

options="log_path=$reports/report:exitcode=66"
export TSAN_OPTIONS="$options:halt_on_error=0:history_size=4"
# Leaks are not looked for here: Swift keeps addresses shifted in reference counts, and Foundation with other bits in them, so
# that LeakSanitizer takes what is alive for lost, by the hundred. The attack tests watch the memory of a real server.
export ASAN_OPTIONS="$options:detect_leaks=0:detect_stack_use_after_return=0"
hints=''
if [ "$kind" = thread ]; then
  "$compilers/clang" -O1 -shared -fPIC Tests/Sanitizers/hints.c -o "$scratch/hints.so" -ldl
  hints=$PWD/$scratch/hints.so
fi

# control <what> found|silent: that the sanitizer finds what it must, and nothing else.
control() {
  local code=0
  LD_PRELOAD=$hints "$scratch/control" "$1" >"$reports/control.out" 2>&1 || code=$?
  if [ "$2" = found ] && { [ "$code" -eq 0 ] || ! compgen -G "$reports/report.*" >/dev/null; }; then
    echo "control: $1 was not found" >&2
    exit 1
  fi
  if [ "$2" = silent ] && compgen -G "$reports/report.*" >/dev/null; then
    echo "control: $1 was reported, and is in order" >&2
    exit 1
  fi
  echo "control: $1 is $2"
  rm -f "$reports"/*
}
control mutex silent
control continuation silent
if [ "$kind" = thread ]; then control race found; else control overflow found; fi

failed=0
# run <name> <command...>: at most ten minutes.
run() {
  local name=$1 started=$SECONDS
  shift
  if timeout 600 env LD_PRELOAD="$hints" "$@" >"$reports/$name.out" 2>&1; then
    echo "$name: passed in $((SECONDS - started)) s"
  else
    echo "$name: FAILED with $? in $((SECONDS - started)) s; see $reports/$name.out" >&2
    failed=1
  fi
}
export DISTLOG_BIN_DIR=$PWD/$scratch/release
# The sanitizers replace the same functions as the test clock.
export DISTLOG_REAL_TIME=1
# A small machine has one event loop by default, and then nothing is handed from one to another.
export DISTLOG_NODE_EVENT_LOOPS=4
run tests "$only" swift test --skip-build "${flags[@]}" --disable-xctest --no-parallel
run kill "$python" Tests/ProcessTests/storage/kill_rounds.py --rounds 3
run rough "$python" Tests/ProcessTests/grpc/rough_peers.py
run drain "$python" Tests/ProcessTests/operations/stopping.py
for name in kafka_connections kafka_produce kafka_fetch kafka_values kafka_groups kafka_topics; do
  run "$name" "$python" Tests/ProcessTests/*/"$name.py"
done
if [ "$kind" = thread ]; then
  run transfers "$python" Tests/ProcessTests/cluster/cluster_kills.py --rounds 6 --kind transfer --producers 32
  run terminations "$python" Tests/ProcessTests/cluster/cluster_kills.py --rounds 6 --kind terminate --producers 32
  run full_disks "$python" Tests/ProcessTests/storage/cluster_full_disks.py
  run groups "$python" Tests/ProcessTests/groups/consumer_groups.py
  run traces "$python" Tests/ProcessTests/operations/traces.py
  run kafka_failover "$python" Tests/ProcessTests/kafka/kafka_failover.py --rounds 2
fi

found=$(find "$reports" -name 'report.*' -size +0 | wc -l)
if [ "$found" -gt 0 ]; then
  echo "$found processes reported something; the reports are $reports/report.*" >&2
  grep -ahE '^(SUMMARY|.*ERROR: )' "$reports"/report.* | sort | uniq -c | sort -rn | head -20 >&2
  failed=1
fi
[ "$failed" -eq 0 ] && echo "no report"
exit "$failed"
