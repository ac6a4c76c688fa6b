#!/usr/bin/env bash
# Starts a real one-node Kubernetes in namespaces of its own, without a way out. Needs root and cgroup v1. down.sh removes it.
#
#   K8S_WORK=folder [DNS_CACHE=30] up.sh     in.sh runs a command inside, and load.sh builds an image there
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/env.sh"

if [ -z "${K8S_INSIDE:-}" ]; then
  [ ! -e "$S" ] || { echo "$S exists: run down.sh first" >&2; exit 1; }
  [ ! -e /sys/fs/cgroup/cgroup.controllers ] || { echo "this needs cgroup v1, and the machine has only v2" >&2; exit 1; }
  "$HERE/tools.sh"
  mkdir -p "$S"
  SECONDS=0
  # Below the caller's own cgroups, so that their limits still hold.
  while IFS=: read -r _ controllers path; do
    [ -n "$controllers" ] || continue
    group=/sys/fs/cgroup/${controllers#name=}${path%/}/$GROUP
    mkdir "$group"
    echo "$group" >>"$S/cgroups"
    [ "$controllers" != cpuset ] || for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" >"$group/$file"; done
    # One group would get as much of a busy machine as one thread.
    [[ ,$controllers, != *,cpu,* ]] || echo 2048 >"$group/cpu.shares"
  done </proc/self/cgroup
  (
    while read -r group; do echo $BASHPID >"$group/cgroup.procs"; done <"$S/cgroups"
    exec env -i PATH="$PATH" HOME="$S" K8S_WORK="$W" DNS_CACHE="${DNS_CACHE:-}" \
      setsid unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child --mount-proc "$HERE/node.sh"
  ) >"$S/node.log" 2>&1 </dev/null &
  until pgrep -P $! >"$S/node.pid" && [ -e "$S/Corefile" ]; do
    kill -0 $! 2>/dev/null || { cat "$S/node.log" >&2; exit 1; }
    sleep 0.2
  done
  "$HERE/in.sh" timeout 600 "$HERE/up.sh"
  echo "Kubernetes is up after $SECONDS s"
  exit
fi

until ctr version >/dev/null 2>&1; do sleep 1; done
mkdir -p "$S/pause"
gcc -Os -static -x c -o "$S/pause/pause" - <<'END'
#include <signal.h>
#include <unistd.h>
static void stop(int number) { _exit(0); }
int main(void) { signal(SIGTERM, stop); signal(SIGINT, stop); signal(SIGCHLD, SIG_IGN); for (;;) pause(); }
END
printf 'FROM scratch\nCOPY . /\nENTRYPOINT ["/pause"]\n' >"$S/Dockerfile"
"$HERE/load.sh" localhost/pause:1 "$S/Dockerfile" "$S/pause"

until kubectl get serviceaccount default >/dev/null 2>&1 && kubectl get node node >/dev/null 2>&1; do sleep 1; done
kubectl wait --for=condition=Ready node/node --timeout=300s
# A default class with fresh volumes. They are `local`, not `hostPath`, because only those get the pod's fsGroup.
{
  echo '{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer,
    metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}}'
  for number in $(seq 60); do
    mkdir -p "$S/volumes/$number"
    echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: volume-$number}, spec: {storageClassName: local, capacity: {storage: 20Gi},
  accessModes: [ReadWriteOnce], local: {path: $S/volumes/$number},
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node]}]}]}}}}"
  done
} | sed '1i ---' | kubectl create -f - >/dev/null
