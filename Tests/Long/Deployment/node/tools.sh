#!/usr/bin/env bash
# Unpacks the programs below $K8S_WORK. Installs nothing on the machine, so no service starts.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/env.sh"
conda=$(command -v micromamba || command -v mamba || command -v conda) || { echo "this needs micromamba, mamba or conda" >&2; exit 69; }
[ -x "$W/conda/bin/kubelet" ] || "$conda" create --quiet --yes --prefix "$W/conda" --override-channels --channel conda-forge \
  kubernetes-{server,node,client}=1.34.3 kubernetes-helm=4.2.0 etcd=3.4.16 coredns=1.8.4
if [ ! -x "$W/deb/usr/bin/containerd" ]; then
  mkdir -p "$W/debs/partial"
  apt-get install -y -q --download-only --reinstall --no-install-recommends -o Dir::Cache::archives="$W/debs" -o Debug::NoLocking=1 \
    containerd runc containernetworking-plugins buildah iptables conntrack
  for package in "$W"/debs/*.deb; do dpkg -x "$package" "$W/deb"; done
fi
mkdir -p "$W/bin"
libraries=$W/deb/usr/lib/$(gcc -dumpmachine)
wrap() { # <name> <command ...>: for programs that need unpacked libraries
  printf '#!/bin/sh\nLD_LIBRARY_PATH=%s XTABLES_LIBDIR=%s/xtables exec %s "$@"\n' "$libraries" "$libraries" "${*:2}" >"$W/bin/$1"
  chmod +x "$W/bin/$1"
}
ln -sf "$W"/deb/usr/bin/{containerd,containerd-shim-runc-v2,ctr} "$W/deb/usr/sbin/runc" "$W/bin"
for name in ip{,6}tables{,-save,-restore}; do wrap "$name" "$W/deb/usr/sbin/xtables-nft-multi" "$name"; done
wrap conntrack "$W/deb/usr/sbin/conntrack"
wrap buildah "$W/deb/usr/bin/buildah" --root "$S/buildah" --runroot /run/buildah --storage-driver vfs
