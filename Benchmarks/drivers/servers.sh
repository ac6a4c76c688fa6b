#!/usr/bin/env bash
# Functions for scripts that measure servers on loopback; sourced by them. The servers' data is thrown away.
# The script sets `work`, a folder for data and logs, and `tools`, the folder of this build's programs.
# shellcheck disable=SC2154

ready_within=30 # seconds
host=127.0.0.1
wrapper=()            # a command that runs each server
declare -A running=() # process ids of what this script has started

fail() {
  echo "$(basename "$0" .sh): $*" >&2
  exit 1
}

clean_up() {
  trap - EXIT INT TERM HUP
  [ -z "${stopped_gently:-}" ] || { kill "$stopped_gently" && wait "$stopped_gently"; } 2>/dev/null || true
  stop "${!running[@]}"
  [ -z "${made:-}" ] || rm -rf "$made"
}

clean_up_at_exit() {
  trap clean_up EXIT
  trap 'clean_up; exit 130' INT
  trap 'clean_up; exit 143' TERM HUP
}

stop() { # <process id>...: ends them at once and waits until they are gone
  local process
  for process in "$@"; do
    kill -KILL "$process" 2>/dev/null || true
    wait "$process" 2>/dev/null || true
    unset "running[$process]"
  done
}

free_port() {
  local port
  for _ in $(seq 50); do
    port=$((20000 + RANDOM % 12000))
    (exec 3<>"/dev/tcp/$host/$port") 2>/dev/null || { echo "$port"; return; }
  done
  fail 'no free port between 20000 and 32000'
}

until_logged() { # <process id> <file> <word>: waits for the word in the process's output
  local began=$SECONDS
  until grep -qw "$3" "$2"; do
    if ! kill -0 "$1" 2>/dev/null || [ $((SECONDS - began)) -ge $ready_within ]; then
      tail -n 20 "$(dirname "$2")"/*.log >&2
      fail "no \"$3\" in $2 within $ready_within s"
    fi
    sleep 0.02
  done
}

# Starts `node<number>` with new data and sets `launched` to its process id.
launch() { # <folder of distlogd> <number> <port> <servers expected> <option>...
  local programs=$1 number=$2 port=$3 expected=$4
  shift 4
  rm -rf "$work/node$number"
  : >"$work/node$number.log"
  "${wrapper[@]}" "$programs/distlogd" serve --id "node$number" --data "$work/node$number" --listen "$host:$port" \
    --expect "$expected" "$@" --tls-peer-names 'node*' --tls-cert "certs/node$number.pem" \
    --tls-key "certs/node$number-key.pem" --tls-ca certs/ca.pem --acl-policy "${policy:-certs/policy.csv}" </dev/null >>"$work/node$number.log" 2>&1 &
  launched=$!
  running[$launched]=1
}

# Starts three servers and waits for a leader. Sets `leader`, its address, `join`, all addresses, and `cluster`, the process
# ids, the leader's first.
launch_cluster() { # <folder of distlogd> <option>...
  local ports=() processes=() number began leads=''
  # Ports that nobody listens at may be drawn twice.
  until [ "$(printf '%s\n' "${ports[@]}" | sort -u | grep -c .)" -eq 3 ]; do
    ports=("$(free_port)" "$(free_port)" "$(free_port)")
  done
  join="$host:${ports[0]},$host:${ports[1]},$host:${ports[2]}"
  for number in 1 2 3; do
    launch "$1" "$number" "${ports[number - 1]}" 3 --join "$join" "${@:2}"
    processes+=("$launched")
  done
  for number in 1 2 3; do until_logged "${processes[number - 1]}" "$work/node$number.log" ready; done
  began=$SECONDS
  until [ -n "$leads" ]; do
    [ $((SECONDS - began)) -lt $ready_within ] || fail "no leader within $ready_within s"
    "$tools/distlog-client" servers --servers "$join" --ca certs/ca.pem --cert certs/root.pem \
      --key certs/root-key.pem >"$work/servers" 2>/dev/null || continue
    leads=$(awk '$3 == "leader" { sub("node", "", $1); print $1 }' "$work/servers")
  done
  leader=$host:${ports[leads - 1]}
  cluster=("${processes[leads - 1]}")
  for number in 1 2 3; do [ "$number" = "$leads" ] || cluster+=("${processes[number - 1]}"); done
}

# Runs distlog-bench with the options of a measured server. In the background, so that a signal ends the wait at once.
measure() { # <subcommand> <address> <process ids, the leader's first> <option>...; on the processors `pinned`, if set
  local subcommand=$1 address=$2 pids=() process client status=0
  for process in $3; do pids+=(--server-pid "$process"); done
  shift 3
  timeout 300 ${pinned:+taskset -c "$pinned"} "$tools/distlog-bench" "$subcommand" --server "$address" "${pids[@]}" --ca certs/ca.pem \
    --cert certs/root.pem --key certs/root-key.pem "$@" </dev/null &
  client=$!
  running[$client]=1
  wait "$client" || status=$?
  unset "running[$client]"
  [ "$status" -eq 0 ] || {
    tail -n 20 "$work"/node*.log >&2
    fail "distlog-bench $subcommand ended with exit code $status"
  }
}

# Makes a folder on the disk to measure, which goes with the script, and sets `work` to it.
make_work_folder() { # <GiB wanted>
  local folder=${DISTLOG_BENCH_FOLDER:-bench/data} file free
  for file in "$tools/distlogd" "$tools/distlog-client" "$tools/distlog-bench" certs/node3.pem certs/root.pem; do
    [ -e "$file" ] || fail "there is no $file; run \"make bench\""
  done
  mkdir -p "$folder" bench/out
  made=$(mktemp -d "$folder/run.XXXXXX")
  work=$made
  free=$(df -Pk "$work" | awk 'NR == 2 { print int($4 / 1048576) }')
  [ "$free" -ge "$1" ] || fail "only $free GiB free in $folder, $1 are wanted; set DISTLOG_BENCH_FOLDER"
}
