#!/usr/bin/env bash
# Measures clusters of three release servers on this machine, on loopback with mutual TLS, and writes a report with plots
# to bench/out. Needs the release build and the certificates (`make bench` makes both).
#
#   Benchmarks/drivers/bench.sh [--old FOLDER] [PEERS]     all targets, beside the distlogd in FOLDER; takes 10 to 15 minutes
#   Benchmarks/drivers/bench.sh --headline [PEERS]         the README's rows of this build, to bench/out/headline; three minutes
#
#   PEERS                   a folder with a NAME/run.sh for each other system, such as Benchmarks/peers
#   DISTLOG_BENCH_SECONDS   how long to measure each row (default 4; with PEERS or --headline 1.5)
#   DISTLOG_BENCH_PARTS     runs only these parts, and keeps the results of the others: pair-1, pair-2 and so on, peer-NAME,
#                           groups, jobs, http-workers, followers, kafka, memory, failover, readers, large-log, references, curves;
#                           with --headline: round-1 to round-3, peer-NAME, jobs, kills, curves; or only: report
#   DISTLOG_BENCH_FOLDER    where the data goes, on the disk to measure (default: bench/data)
#   DISTLOG_BIN_DIR         where the programs are (default: the release build)
set -euo pipefail
cd "$(dirname "$0")/../.."
source Benchmarks/drivers/servers.sh
source Benchmarks/drivers/pairs.sh

headline='' old=''
case ${1:-} in
--headline) headline=$1 && shift ;;
--old) old=${2:?--old needs a folder} && shift 2 ;;
esac
systems=${1:-}
peers=()
for script in ${systems:+"$systems"/*/run.sh}; do
  [ -e "$script" ] || fail "there is no $1/NAME/run.sh; Benchmarks/peers is a folder with such scripts"
  name=$(basename "$(dirname "$script")")
  # It stores nothing, so the table has no column for it.
  [ "$name" = transport ] || peers+=("peer-$name")
done
seconds=${DISTLOG_BENCH_SECONDS:-$([ -n "$systems$headline" ] && echo 1.5 || echo 4)}
tools=${DISTLOG_BIN_DIR:-$(swift build -c release --show-bin-path)}
clean_up_at_exit
make_work_folder "$([ -n "$headline" ] && echo 8 || echo 16)"
out=bench/out${headline:+/headline}
mkdir -p "$out"

step() { printf '%4d s  %s\n' "$SECONDS" "$1" >&2; }

rows() { # <name> <address> <process ids, the leader's first> <option>...
  measure node "$2" "$3" --folder "$work" --seconds "$seconds" --output "$out" --name "$1" "${@:4}" --quiet
}

await() { # waits for the last background command. If this script is stopped, the command gets SIGTERM and time to clean up
  local status=0
  stopped_gently=$!
  wait "$stopped_gently" || status=$?
  stopped_gently=''
  return "$status"
}

peer() { # <name>
  local parts=''
  # Only the parts that measure rates: those that kill servers take minutes.
  case $1 in nats) parts=always,default,workers ;; etcd) parts=put ;; transport) parts=grpc ;; esac
  # `timeout` passes SIGTERM on to its process group, and the scripts then stop their servers.
  PARTS=$parts SIZES=128 CONC=1,64,256 BENCH_SECS=$seconds TMPDIR=$(realpath "$work") \
    timeout 900 "${systems:-Benchmarks/peers}/$1/run.sh" </dev/null >"$out/peer-$1.csv" 2>"$out/peer-$1.log" &
  await || fail "$1 ended with exit code $?: $(tail -n 5 "$out/peer-$1.log")"
}

bench() { # <name> <subcommand of distlog-client bench> <option>...
  "$tools/distlog-client" --servers "$join" --ca certs/ca.pem --cert certs/root.pem --key certs/root-key.pem \
    bench "${@:2}" -o json </dev/null >"$work/result.json"
  mv "$work/result.json" "$out/$1.json"
}

references() { # one server, and the same gRPC server without a log
  rm -f "$out/one-server.json"
  local echo_port port echo_server
  echo_port=$(free_port)
  : >"$work/echo.log"
  "$tools/distlog-bench" echo-server --host "$host" --port "$echo_port" \
    --cert certs/node1.pem --key certs/node1-key.pem --ca certs/ca.pem </dev/null >>"$work/echo.log" 2>&1 &
  echo_server=$!
  running[$echo_server]=1
  until_logged "$echo_server" "$work/echo.log" listening
  port=$(free_port)
  launch "$tools" 1 "$port" 1
  until_logged "$launched" "$work/node1.log" ready
  rows one-server "$host:$port" "$launched" --echo "$host:$echo_port" --echo-pid "$echo_server"
  stop "$launched" "$echo_server"
}

server_seconds() { # the CPU time of the cluster so far
  local process
  for process in "${cluster[@]}"; do cat "/proc/$process"/task/*/schedstat; done | awk '{ sum += $1 } END { print sum / 1e9 }'
}

curves() {
  local rate size before most
  rm -f "$out"/{size,read,rate}-*.json "$out/sizes.csv"
  for size in 32 128 1024 8192 65536; do
    launch_cluster "$tools"
    before=$(server_seconds)
    # Read back by `consume`, because the servers' time for that is no cost of writing.
    bench "size-$size" produce --size "$size" --duration "${seconds}s" --warmup 0s --no-verify
    echo "$size,$before,$(server_seconds)" >>"$out/sizes.csv"
    bench "read-$size" consume
    stop "${cluster[@]}"
  done
  most=$(python3 -c 'import json, sys; print(int(json.load(sys.stdin)["recordsPerSecond"]))' <"$out/size-128.json")
  launch_cluster "$tools"
  for rate in 1000 $((most / 100)) $((most / 10)) $((most / 4)) $((most / 2)) $((most * 3 / 4)); do
    bench "rate-$rate" produce --size 128 --rate "$rate" --in-flight 64 --duration "${seconds}s" --warmup 500ms
  done
  stop "${cluster[@]}"
}

lines() { # <part> <NAME of measure_NAME.py> <argument>...
  rm -f "$out/$1.json"
  DISTLOG_BIN_DIR=$tools timeout 600 .tools/venv/bin/python -B "Benchmarks/loads/measure_$2.py" --folder "$work" \
    --json "$out/$1.json" "${@:3}" </dev/null >&2 &
  await
}

run_part() { # <part>; in a subshell, with servers and a folder of its own
  clean_up_at_exit
  made=$(mktemp -d "$work/part.XXXXXX")
  work=$made
  case $1 in
  pair-*)
    rm -f "$out"/{old,new}-"${1#pair-}"-*
    measure_pair "$out" "${1#pair-}" all logs
    cc -O2 -Wall -o "$work/bare" Benchmarks/native/bare.c
    "$work/bare" "$work" "$seconds" >"$work/bare.json"
    mv "$work/bare.json" "$out/bare-${1#pair-}.json"
    ;;
  round-*)
    launch_cluster "$tools" --raft-election-timeout 1500ms # so that a stall of the machine causes no election
    rows "new-${1#round-}-all" "$leader" "${cluster[*]}"
    ;;
  jobs) lines jobs targets single_jobs ;;
  kills) lines failover targets leader_kills ;;
  peer-*) peer "${1#peer-}" ;;
  groups) lines groups groups --peers "$out" ;;
  http-workers) lines "$1" http_workers --peers "$out" ;;
  followers | kafka) lines "$1" "$1" ;;
  memory) lines "$1" targets ${old:+--old "$old"} memory_and_disk ;;
  failover) lines "$1" targets leader_kills leader_freezes ;;
  readers) lines "$1" targets ${old:+--old "$old"} busy_readers consumers_at_followers sse_followers ;;
  large-log) lines "$1" targets large_log ;;
  references | curves) "$1" ;;
  report) ;;
  *) fail "there is no part \"$1\"" ;;
  esac
}

read -ra parts <<<"${DISTLOG_BENCH_PARTS:-}"
if [ ${#parts[@]} = 0 ]; then
  rm -f "$out"/*.{json,csv,md,svg,log}
  # The pairs and the other systems take turns, so that a machine that gets slower or faster affects all.
  parts=(pair-1 "${peers[@]:0:2}" groups jobs http-workers pair-2 "${peers[@]:2}" pair-3 followers kafka memory failover readers curves references large-log)
  [ -z "$headline" ] || parts=(round-1 "${peers[@]:0:2}" round-2 "${peers[@]:2}" round-3 jobs kills curves)
fi
failed=()
for part in "${parts[@]}"; do
  step "$part"
  (run_part "$part") &
  await || failed+=("$part")
done
step 'done'
.tools/venv/bin/python -B Benchmarks/reports/report.py "$out" $headline || failed+=(report)
[ ${#failed[@]} = 0 ] || fail "some parts have failed; repeat them with ONLY=$([ -n "$headline" ] && echo headline || echo targets) DISTLOG_BENCH_PARTS='${failed[*]}'"
