# shellcheck shell=bash disable=SC2034 # the other scripts use the variables
# Sourced by the other scripts. K8S_WORK is a folder for the tools and all state; keep its path short (it holds sockets).
W=${K8S_WORK:?set K8S_WORK to a work folder}
HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
S=$W/state
GROUP=distlog-k8s-$(printf %s "$W" | cksum | cut -d' ' -f1)
NODE_IP=10.244.0.1
export PATH=$W/bin:$W/conda/bin:$PATH KUBECONFIG=$S/kubeconfig CONTAINERD_ADDRESS=$S/containerd.sock CONTAINERD_NAMESPACE=k8s.io
export KUBECACHEDIR=$S/cache HELM_CACHE_HOME=$S/helm HELM_CONFIG_HOME=$S/helm HELM_DATA_HOME=$S/helm
# The pid of the node's first process, if that still is ours.
node_pid() {
  local pid
  pid=$(cat "$S/node.pid" 2>/dev/null) && grep -qs "/$GROUP" "/proc/$pid/cgroup" && echo "$pid"
}
