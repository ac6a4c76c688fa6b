#!/usr/bin/env bash
# Runs a command inside the node's namespaces, with kubectl, helm and ctr set up.
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/env.sh"
pid=$(node_pid) || { echo "no node runs: see up.sh" >&2; exit 1; }
unset {http,https,all,no}_proxy {HTTP,HTTPS,ALL,NO}_PROXY
K8S_INSIDE=1 exec nsenter --target "$pid" --net --mount --pid --uts --ipc --wdns="$PWD" "$@"
