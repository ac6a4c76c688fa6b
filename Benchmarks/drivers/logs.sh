#!/usr/bin/env bash
# Measures three release servers with 100,000 named logs, and how long one takes to start after kill -9. Needs the release
# build and the certificates (`make bench ONLY=logs` makes both).
#
#   Benchmarks/drivers/logs.sh [OPTION...]    options of `distlog-bench named-logs`
#
#   DISTLOG_BENCH_FOLDER    where the data goes, on the disk to measure (default: bench/data)
#   DISTLOG_BIN_DIR         where the programs are (default: the release build)
set -euo pipefail
cd "$(dirname "$0")/../.."
source Benchmarks/drivers/servers.sh

tools=${DISTLOG_BIN_DIR:-$(swift build -c release --show-bin-path)}
clean_up_at_exit
make_work_folder 10
launch_cluster "$tools"
measure named-logs "$leader" "${cluster[*]}" \
  --data "$work/$(awk '$3 == "leader" { print $1 }' "$work/servers")" --output bench/out --name named-logs "$@"

mapfile -d '' command <"/proc/${cluster[1]}/cmdline"
stop "${cluster[1]}"
began=$(date +%s%N)
"${command[@]}" </dev/null >"$work/restart.log" 2>&1 &
running[$!]=1
until_logged $! "$work/restart.log" ready
echo "a server is ready $((($(date +%s%N) - began) / 1000000)) ms after its start"
