#!/usr/bin/env bash
# Measures two builds in turn; sourced after servers.sh. The script sets `old`, the other build's folder or nothing, and `seconds`.
# shellcheck disable=SC2154

# Each row gets a new cluster of each build. A row is "all", "logs", or a part of the names of produce rows.
measure_pair() { # <folder for the results> <number> <row>...
  local results=$1 pair=$2 sides=(old new) row side common
  local -A folders=([old]=$old [new]=$tools)
  # shellcheck disable=SC2034
  local policy=Tests/Fixtures/policy-1.0.csv
  [ $((pair % 2)) = 1 ] || sides=(new old)
  [ -n "$old" ] || sides=(new)
  for row in "${@:3}"; do
    for side in "${sides[@]}"; do
      # So that a stall of the machine causes no election.
      launch_cluster "${folders[$side]}" --raft-election-timeout 1500ms
      common=("$leader" "${cluster[*]}" --output "$results" --name "$side-$pair-${row//[^[:alnum:]]/_}" --quiet)
      case $row in
      all) measure node "${common[@]}" --seconds "$seconds" --folder "$work" ;;
      logs) measure named-logs "${common[@]}" --seconds "$(awk "BEGIN { print 2 * $seconds }")" --data "$work" --logs 10000 --only-fill ;;
      *) measure node "${common[@]}" --seconds "$seconds" --folder "$work" --only "$row" ;;
      esac
      stop "${cluster[@]}"
    done
  done
}
