#!/usr/bin/env bash
# Counts the work of three servers for one write or job, with callgrind. The profiles stay in bench/out/counts.
#
#   Benchmarks/drivers/counts.sh [OLD]      OLD: a folder with another optimized distlogd, for ratios
#
#   DISTLOG_BENCH_SECONDS   how long to count each of a load's two runs (default 10)
#   DISTLOG_BENCH_PARTS     counts only these loads: one-caller, 256-callers, pipelined, 64-workers
#   DISTLOG_BIN_DIR         where the programs are (default: the release build)
set -euo pipefail
cd "$(dirname "$0")/../.."
source Benchmarks/drivers/servers.sh

tools=${DISTLOG_BIN_DIR:-$(swift build -c release --show-bin-path)}
seconds=${DISTLOG_BENCH_SECONDS:-10}
declare -A builds=([new]=$tools [old]=${1:-})
declare -A rows=([one-caller]='128 B, 1 in flight' [256-callers]='128 B, 256 in flight' [pipelined]='128 B, 8 connections' [64-workers]=jobs)
read -ra loads <<<"${DISTLOG_BENCH_PARTS:-one-caller 256-callers pipelined 64-workers}"
for load in "${loads[@]}"; do [ -n "${rows[$load]:-}" ] || fail "there is no load \"$load\"; there are: ${!rows[*]}"; done
[ $# = 0 ] || [ -x "$1/distlogd" ] || fail "there is no $1/distlogd"
credentials=(--ca certs/ca.pem --cert certs/root.pem --key certs/root-key.pem)
ready_within=300
clean_up_at_exit
make_work_folder 4
out=bench/out/counts
rm -rf "$out"
mkdir "$out"
cc -O2 -Wall -shared -fPIC -o "$work/slow_clock.so" Benchmarks/native/slow_clock.c
# Callgrind counts `rep movsb` and `rep stosb` once for each byte, so glibc must do without them.
tunables=glibc.cpu.x86_rep_movsb_threshold=0x40000000:glibc.cpu.x86_rep_stosb_threshold=0x40000000
wrapper=(env "LD_PRELOAD=$work/slow_clock.so" "SLOW_CLOCK=$work/clock" "GLIBC_TUNABLES=$tunables"
  valgrind --tool=callgrind --demangle=no --instr-atstart=no --collect-systime=yes "--callgrind-out-file=$work/profile.%p" "--vgdb-prefix=$work/vgdb")

tell_callgrind() { # <command>...
  local process
  for process in "${cluster[@]}"; do
    vgdb "--vgdb-prefix=$work/vgdb" "--pid=$process" "$@" >"$work/vgdb.log" 2>&1 || fail "vgdb $*: $(cat "$work/vgdb.log")"
  done
}

# Once for each cluster. It begins a second from now, so that no server sees its clock go back.
slow_clocks() {
  cmp -s -n 16 "$work/clock" /dev/zero || return 0
  python3 -c 'import os, struct, time; os.write(1, struct.pack("2q", time.monotonic_ns() + 10**9, time.time_ns() + 10**9))' 1<>"$work/clock"
  sleep 1
}

ask() { # <argument>...: leaves the response in $work/answer.json
  local began=$SECONDS
  # The first handshakes time out while callgrind translates their code.
  until "$tools/distlog-client" --servers "$leader" "${credentials[@]}" "$@" -o json >"$work/answer.json" 2>"$work/error"; do
    [ $((SECONDS - began)) -lt 90 ] || fail "the leader does not answer: $(cat "$work/error")"
    sleep 1
  done
}

progress() { # <row>: how many records are written, or jobs handled
  if [ "$1" = jobs ]; then ask queue show jobs; else ask log show; fi
  python3 -c 'import json, sys; found = json.load(sys.stdin); print(found.get("handled", found.get("endOffset")))' <"$work/answer.json"
}

# Lets the load run, suspends it, and waits until the servers have done all that it has sent.
write_for() { # <seconds>
  local idle=0
  kill -CONT "$client" || fail 'distlog-bench has ended'
  sleep "$1"
  kill -STOP "$client" || fail 'distlog-bench has ended'
  while [ $idle -lt 4 ]; do
    if [[ $(ps -L -o state= -p "${cluster[*]}") = *[RD]* ]]; then idle=0; else idle=$((idle + 1)); fi
    sleep 0.02
  done
}

# Writes until the servers keep their connections, which can time out while callgrind translates code.
warm_up() {
  local lines
  for _ in $(seq 15); do
    lines=$(cat "$work"/node?.log | grep -c connection || true)
    write_for 4
    [ "$(cat "$work"/node?.log | grep -c connection)" != "$lines" ] || return 0
  done
  fail 'the servers keep losing their connections under callgrind: use an idle machine'
}

count() { # <name> <row>
  local client before after place run
  local bench=("$tools/distlog-bench" node --server-pid "${cluster[0]}" --folder "$work" --only "$2" --seconds 3600 --quiet)
  if [ "$2" = jobs ]; then
    ask queue create jobs
    "$tools/distlog-bench" queue add --queue jobs --jobs 500000 --server "$leader" "${credentials[@]}" >/dev/null
    bench=("$tools/distlog-bench" queue work --queue jobs --jobs 500000 --workers 64)
  fi
  before=$(progress "$2")
  "${bench[@]}" --server "$leader" "${credentials[@]}" </dev/null &
  client=$!
  running[$client]=1
  for _ in $(seq 30); do
    write_for 2
    after=$(progress "$2")
    [ "$after" = "$before" ] || break
  done
  warm_up
  slow_clocks
  # Not before the servers are connected: their handshakes would time out.
  tell_callgrind instrumentation on
  warm_up
  for run in "$out/$1"-{1,2}; do
    before=$(progress "$2")
    tell_callgrind zero
    write_for "$seconds"
    tell_callgrind dump
    for place in 0 1 2; do mv "$work/profile.${cluster[place]}".* "$run.$place"; done
    after=$(progress "$2")
    echo $((after - before)) >"$run.writes"
  done
  stop "$client"
}

for build in new ${1:+old}; do
  # Valgrind would take minutes to read the debug information.
  objcopy --strip-debug "${builds[$build]}/distlogd" "$work/distlogd"
  head -c 16 /dev/zero >"$work/clock"
  # Releases before 1.4 refuse the right that workers need.
  policy=Tests/Fixtures/policy-1.0.csv
  [[ " ${loads[*]} " != *' 64-workers '* ]] || policy=certs/policy.csv
  launch_cluster "$work" --raft-election-timeout 5s
  for load in "${loads[@]}"; do
    echo "$build: $load" >&2
    count "$build-$load" "${rows[$load]}"
  done
  stop "${cluster[@]}"
done
.tools/venv/bin/python -B Benchmarks/reports/counts.py "$out" "${loads[@]}"
if [ -e "$out/new-one-caller-1.writes" ]; then
  .tools/venv/bin/python -B Benchmarks/reports/hot_functions.py "$tools/distlogd" "$out/new-one-caller-1" >"$out/hot-functions.txt"
fi
