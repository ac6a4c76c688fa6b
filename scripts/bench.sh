#!/usr/bin/env bash
# Measures clusters of three release servers on this machine, on loopback with mutual TLS, and writes a report with plots
# to bench/out. Takes 10 to 15 minutes. Needs the release build and the certificates (`make bench` makes both).
#
#   scripts/bench.sh [PEERS]     PEERS: a folder with a NAME/run.sh for each other system, such as scripts/peers
#
#   DISTLOG_BENCH_SECONDS   how long to measure each row (default 4; with PEERS 1.5)
#   DISTLOG_BENCH_FOLDER    where the data goes, on the disk to measure (default: bench/data)
#   DISTLOG_BIN_DIR         where the programs are (default: the release build)
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/servers.sh

peers=()
if [ $# -gt 0 ]; then
  peers=("$1"/*/run.sh)
  [ -e "${peers[0]}" ] || fail "there is no $1/NAME/run.sh; scripts/peers is a folder with such scripts"
fi
seconds=${DISTLOG_BENCH_SECONDS:-$([ $# -gt 0 ] && echo 1.5 || echo 4)}
tools=${DISTLOG_BIN_DIR:-$(swift build -c release --show-bin-path)}
clean_up_at_exit
make_work_folder 16
out=bench/out
rm -f "$out"/*.{json,csv,md,svg,log}

step() { printf '%4d s  %s\n' "$SECONDS" "$1" >&2; }

rows() { # <name> <address> <process ids, the leader's first> <option>...
  measure node "$2" "$3" --folder "$work" --seconds "$seconds" --output "$out" --name "$1" "${@:4}" --quiet
}

# Each round has a new cluster, so that all begin with an empty log.
round() { # <number>
  step "distlog, round $1"
  launch_cluster "$tools"
  rows "round-$1" "$leader" "${cluster[*]}"
  stop "${cluster[@]}"
}

peer() { # <its run.sh>
  local name parts=''
  name=$(basename "$(dirname "$1")")
  step "$name"
  # Only the parts that measure rates: those that kill servers take minutes.
  case $name in nats) parts=always,default,workers ;; etcd) parts=put ;; transport) parts=grpc ;; esac
  PARTS=$parts SIZES=128 CONC=1,64,256 BENCH_SECS=$seconds TMPDIR=$(realpath "$work") \
    timeout 900 "$1" </dev/null >"$out/peer-$name.csv" 2>"$out/peer-$name.log" &
  local script=$! status=0
  # `timeout` passes SIGTERM on to its process group, and the scripts then stop their servers.
  stopped_gently=$script
  wait "$script" || status=$?
  stopped_gently=''
  [ "$status" -eq 0 ] || fail "$1 ended with exit code $status: $(tail -n 5 "$out/peer-$name.log")"
}

bench() { # <name> <subcommand of distlog-client bench> <option>...
  "$tools/distlog-client" --servers "$join" --ca certs/ca.pem --cert certs/root.pem --key certs/root-key.pem \
    bench "${@:2}" -o json </dev/null >"$out/$1.json"
}

references() {
  step 'references: one server, and the same gRPC server without a log'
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
  step 'distlog-client bench: cost against size'
  for size in 32 128 1024 8192 65536; do
    launch_cluster "$tools"
    before=$(server_seconds)
    # Read back by `consume`, because the servers' time for that is no cost of writing.
    bench "size-$size" produce --size "$size" --duration "${seconds}s" --warmup 0s --no-verify
    echo "$size,$before,$(server_seconds)" >>"$out/sizes.csv"
    bench "read-$size" consume
    stop "${cluster[@]}"
  done
  step 'distlog-client bench: latency against rate'
  most=$(python3 -c 'import json, sys; print(int(json.load(sys.stdin)["recordsPerSecond"]))' <"$out/size-128.json")
  launch_cluster "$tools"
  for rate in 1000 $((most / 100)) $((most / 10)) $((most / 4)) $((most / 2)) $((most * 3 / 4)); do
    bench "rate-$rate" produce --size 128 --rate "$rate" --in-flight 64 --duration "${seconds}s" --warmup 500ms
  done
  stop "${cluster[@]}"
}

consumer_groups() { # once
  [ ! -e "$out/groups.json" ] || return 0
  step 'consumer groups'
  DISTLOG_BIN_DIR=$tools .tools/venv/bin/python Tests/ProcessTests/measure_groups.py --folder "$work" --json "$out/groups.json" \
    --peers "$out" >&2
}

# Our rounds and the other systems take turns, so that a machine that gets slower or faster affects all.
for number in $(seq $((${#peers[@]} > 3 ? ${#peers[@]} : 3))); do
  round "$number"
  [ "$number" -gt ${#peers[@]} ] || peer "${peers[number - 1]}"
  [ ! -e "$out/peer-nats.csv" ] || consumer_groups
done
consumer_groups
references
curves
step 'memory, failover, readers beside writers, a log of 10 GiB'
DISTLOG_BIN_DIR=$tools .tools/venv/bin/python Tests/ProcessTests/measure_targets.py --folder "$work" --json "$out/targets.json" >&2
step 'done'
python3 scripts/bench/report.py "$out"
