#!/usr/bin/env bash
# Tells whether this build is slower than another. A cluster of three release servers of each does the same three rows at
# the same time on loopback, so that whatever else the machine does slows both. Takes at most ten minutes. Needs the
# release build and the certificates (`make bench AGAINST=...` makes both).
#
#   Benchmarks/drivers/compare.sh BUILD     a folder with distlogd, a version of scripts/versions.txt, or a commit
#   Benchmarks/drivers/compare.sh BUILD ROW...   measures these rows of `make bench ONLY=targets`, the builds in turn, in 3 pairs, and only prints ratios.
#                                A ROW is all, logs (10,000 in turn), or part of a name: '256 in', ' 1 in', '128 B, 8', '1 KiB'
#
#   DISTLOG_BENCH_PAIRS     how many pairs of old and new (default 16)
#   DISTLOG_BENCH_SECONDS   how long to measure each row (default 4)
#   DISTLOG_BENCH_FOLDER    where the data goes, on the disk to measure (default: bench/data)
#   DISTLOG_BIN_DIR         where this build's programs are (default: the release build)
#   DISTLOG_BENCH_SCRAPE    1: the metrics of this build's servers are read once a second
#   DISTLOG_BENCH_LOGS      this build gets so many named logs, and one of them is measured against the other build's
#                           default log. Adds a row: the time from a producer to a consumer at a follower
#
# Exit code 0: not slower; 10: slower; 75: the results vary too much to decide.
set -euo pipefail
cd "$(dirname "$0")/../.."
source Benchmarks/drivers/servers.sh
policy=Tests/Fixtures/policy-1.0.csv

build=${1:?name the build to compare with}
pairs=${DISTLOG_BENCH_PAIRS:-16}
most_seconds=600
tools=${DISTLOG_BIN_DIR:-$(swift build -c release --show-bin-path)}
if [ -x "$build/distlogd" ]; then old=$build; else old=$(scripts/build/old.sh "$build"); fi
clean_up_at_exit
make_work_folder 12
results=bench/out/compare
rm -rf "$results"
if [ $# -gt 1 ]; then
  source Benchmarks/drivers/pairs.sh
  seconds=${DISTLOG_BENCH_SECONDS:-4}
  for pair in $(seq "${DISTLOG_BENCH_PAIRS:-3}"); do measure_pair "$results" "$pair" "${@:2}"; done
  .tools/venv/bin/python Benchmarks/reports/pairs.py "$results"
  exit
fi
old_runs=()
new_runs=()
failures=0
logs=${DISTLOG_BENCH_LOGS:-0}
declare -A options=([old]='' [new]='') leaders=() clusters=()

launch_in() { # <old or new> <folder of distlogd>: sets its `leaders` and `clusters`
  work=$made/$1
  mkdir -p "$work"
  # A copy for each pair. Where a program lies in memory changes its speed, and that would be the same in all pairs.
  cp --remove-destination "$2/distlogd" "$work"
  if [ "$1" = new ] && [ "${DISTLOG_BENCH_SCRAPE:-}" = 1 ]; then
    launch_cluster "$work" --listen-health "$host:0"
    scrape "$work"/node?.log
  else
    launch_cluster "$work"
  fi
  leaders[$1]=$leader
  clusters[$1]=${cluster[*]}
  [ "$logs" -gt 0 ] || return 0
  options[$1]="--follower $(tr , '\n' <<<"$join" | grep -vxF "$leader" | tail -n 1)"
  [ "$1" = new ] || return 0
  options[new]+=" --named"
  measure named-logs "$leader" "${cluster[*]}" --logs "$logs" --in-turn "$logs" --data "$work" --only-fill --quiet \
    --warm-up 0 --seconds "$((logs + 1000))e-5"
}

scrape() { # <log of a server>...: reads their metrics once a second, in the background, until they are stopped
  local pages
  mapfile -t pages < <(sed -n 's/^ready .* health=\([^ ]*\).*/http:\/\/\1\/metrics/p' "$@")
  [ "${#pages[@]}" = 3 ] || fail "found ${#pages[@]} of 3 health ports in $*"
  while curl --fail --silent --output /dev/null "${pages[0]}" --output /dev/null "${pages[1]}" \
    --output /dev/null "${pages[2]}"; do sleep 1; done &
}

# The rows differ in the load that they put on the machine, so both builds have to be in the same row.
mkfifo "$made/old.pipe" "$made/new.pipe"
declare -A others=([old]=new [new]=old)

# Both leaders get one half of the processors, all followers and clients the other. Otherwise chance decides which
# processes share a cache, and which build gets the processor that is faster at the moment.
mapfile -t processors < <(taskset -cp $$ | sed 's/.*: //' | tr , '\n' | while IFS=- read -r from to; do seq "$from" "${to:-$from}"; done)
half=$(((${#processors[@]} + 1) / 2))
halves=("$(IFS=,; echo "${processors[*]:0:half}")" "$(IFS=,; echo "${processors[*]: -half}")")

measure_in() { # <old or new> <pair>: in the background
  local place=0 process
  work=$made/$1
  for process in ${clusters[$1]}; do
    taskset -acp "${halves[place]}" "$process" >/dev/null
    place=1
  done
  # shellcheck disable=SC2086
  pinned=${halves[1]} measure compared-rows "${leaders[$1]}" "${clusters[$1]}" ${options[$1]} --seconds "${DISTLOG_BENCH_SECONDS:-4}" --output "$results" --name "$1-$2" \
    --in-step "$made/$1.pipe" "$made/${others[$1]}.pipe" >/dev/null 2>"$work/progress" &
  running[$!]=1
  measuring+=("$!")
}

began=$SECONDS
for pair in $(seq "$pairs"); do
  # A pair takes as long as those before it.
  [ $(((SECONDS - began) * pair / (pair > 1 ? pair - 1 : 1))) -lt $most_seconds ] || {
    echo "compare: stopping after $((pair - 1)) of $pairs pairs: more would take over $most_seconds s" >&2
    break
  }
  # The order of the starts matters a little, too.
  if [ $((pair / 2 % 2)) = 0 ]; then
    launch_in old "$old"
    launch_in new "$tools"
  else
    launch_in new "$tools"
    launch_in old "$old"
  fi
  measuring=()
  measure_in old "$pair"
  measure_in new "$pair"
  failed=0
  for process in "${measuring[@]}"; do
    wait "$process" || failed=1
    unset "running[$process]"
  done
  # shellcheck disable=SC2086
  stop ${clusters[old]} ${clusters[new]}
  if [ "$failed" = 1 ]; then
    # A server that the machine did not let run for a while has lost its leadership.
    failures=$((failures + 1))
    echo "pair $pair of $pairs could not be measured:" >&2
    grep -h '^|.* [1-9][0-9]* x ' "$made"/*/progress >&2 || tail -n 20 "$made"/*/progress >&2
    [ $((4 * failures)) -le "$pairs" ] || fail "$failures pairs could not be measured"
    continue
  fi
  echo "pair $pair of $pairs" >&2
  old_runs+=("$results/old-$pair.json")
  new_runs+=("$results/new-$pair.json")
done
"$tools/distlog-bench" compare --old "${old_runs[@]}" --new "${new_runs[@]}"
