#!/usr/bin/env bash
# The first process of the node's new namespaces; up.sh starts it. All else in them ends with it.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/env.sh"
[ $$ = 1 ] || { echo "only up.sh runs this" >&2; exit 1; }
cd "$S"
hostname node

# Mounts. Drop the copies of other people's disks and namespaces, which would otherwise stay alive.
for folder in /dev/shm /run/netns; do while mountpoint -q $folder; do umount --lazy $folder; done; done
mount -t tmpfs shm /dev/shm
mount -t tmpfs run /run
mkdir -p var-lib var-log
mount --bind var-lib /var/lib
mount --bind var-log /var/log
mount -t sysfs sysfs /sys
mount -t tmpfs cgroup /sys/fs/cgroup
while IFS=: read -r _ controllers _; do
  [ -n "$controllers" ] || continue
  mkdir "/sys/fs/cgroup/${controllers#name=}"
  options=$controllers && [[ $controllers != name=* ]] || options=none,$controllers
  mount -t cgroup -o "$options" cgroup "/sys/fs/cgroup/${controllers#name=}"
done </proc/self/cgroup
# The kubelet would set these for the whole machine. It gets private files that have its values.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=/run/sysctl-$(basename "${setting%=*}")
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done
mount --make-rshared /

# The network: one bridge, and no default route. These sysctls belong to this namespace.
ip link set lo up
ip link add cni0 address 02:00:00:00:00:01 type bridge
ip address add $NODE_IP/24 dev cni0
ip link set cni0 up
ip route add 10.96.0.0/16 dev cni0
sysctl -q net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1

mkdir -p cni logs tmp
cat >cni/10-pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "10.96.0.0/16"}]}}]}
END
cat >containerd.toml <<END
version = 2
root = "$S/containerd"
state = "$S/containerd-state"
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.btrfs",
  "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.zfs"]
grpc.address = "$CONTAINERD_ADDRESS"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
# Root may lack CAP_SYS_RESOURCE, so ask for no lower OOM score than we have.
restrict_oom_score_adj = true
cni = {bin_dir = "$W/deb/usr/lib/cni", conf_dir = "$S/cni"}
END

openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=kubernetes -addext "subjectAltName=IP:$NODE_IP,IP:10.96.0.1" \
  -keyout api.key -out api.crt 2>/dev/null
token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" >tokens.csv
cat >kubeconfig <<END
{apiVersion: v1, kind: Config, current-context: own, contexts: [{name: own, context: {cluster: own, user: admin}}],
 clusters: [{name: own, cluster: {server: "https://$NODE_IP:6443", certificate-authority: $S/api.crt}}],
 users: [{name: admin, user: {token: "$token"}}]}
END
chmod 600 kubeconfig tokens.csv
: >resolv.conf
# Programs on the node resolve the cluster's names, too.
printf 'nameserver %s\nsearch cluster.local\noptions ndots:5\n' $NODE_IP >node-resolv.conf
mount --bind node-resolv.conf /etc/resolv.conf
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix://$CONTAINERD_ADDRESS
cgroupDriver: cgroupfs
failCgroupV1: false
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$NODE_IP]
clusterDomain: cluster.local
resolvConf: $S/resolv.conf
volumePluginDir: $S/volume-plugins
# The disk is shared, and a collected image cannot be pulled again.
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi}
END
cat >proxy.yaml <<END
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: {kubeconfig: $KUBECONFIG}
mode: iptables
clusterCIDR: 10.244.0.0/24
oomScoreAdj: 0
# Zero leaves the machine-wide size of the table alone.
conntrack: {maxPerCore: 0, min: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
END
# As with kubeadm 1.34, nothing is cached, unless DNS_CACHE gives seconds. Other names do not exist: there is nothing to forward to.
cat >Corefile <<END
.:53 {
  bind $NODE_IP
  template ANY ANY {
    rcode NXDOMAIN
  }
}
cluster.local:53 {
  bind $NODE_IP
  errors
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG own
    pods insecure
    ttl 30
  }
  ${DNS_CACHE:+cache $DNS_CACHE}
}
END

start() { "$@" >"logs/$1.log" 2>&1 & }
start containerd --config containerd.toml
start etcd --data-dir etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 \
  --listen-peer-urls http://127.0.0.1:2380
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $NODE_IP --service-cluster-ip-range 10.96.0.0/16 \
  --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv --authorization-mode RBAC \
  --service-account-key-file api.key --service-account-signing-key-file api.key --service-account-issuer https://kubernetes.default.svc \
  --kubelet-preferred-address-types InternalIP
until kubectl get --raw /readyz >/dev/null 2>&1; do sleep 1; done
start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file api.crt \
  --service-account-private-key-file api.key --flex-volume-plugin-dir "$S/volume-plugins"
start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
start kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip $NODE_IP
start kube-proxy --config proxy.yaml
start coredns -conf Corefile
while :; do sleep 3600 & wait $! || true; done
