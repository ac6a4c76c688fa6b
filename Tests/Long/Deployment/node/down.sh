#!/usr/bin/env bash
# Ends the node of up.sh, and removes its cgroups and state. Its namespaces and mounts go with its first process. Keeps the tools.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/env.sh"
if pid=$(node_pid); then
  kill -KILL "$pid"
  while [ -e "/proc/$pid" ]; do sleep 0.2; done
fi
[ ! -e "$S/cgroups" ] || while read -r group; do
  for _ in $(seq 50); do
    [ -d "$group" ] || break
    find "$group" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.2
  done
  [ ! -d "$group" ] || { echo "$group is still in use" >&2; exit 1; }
done <"$S/cgroups"
rm -rf --one-file-system "$S"
