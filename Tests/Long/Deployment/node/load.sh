#!/usr/bin/env bash
# Inside the node: builds an image from scratch and hands it to containerd. load.sh <name:tag> <Dockerfile> <context>
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
source "$(dirname "$0")/env.sh"
: "${K8S_INSIDE:?run it through in.sh}"
policy=(--signature-policy "$W/deb/etc/containers/policy.json")
# Or buildah makes /etc/cni.
printf '[network]\nnetwork_config_dir = "%s"\n' "$S/buildah-networks" >"$S/containers.conf"
export TMPDIR=$S/tmp CONTAINERS_CONF=$S/containers.conf
buildah build "${policy[@]}" --quiet --pull-never --format docker --file "$2" --tag "$1" "$3"
rm -f "$S/image.tar"
buildah push "${policy[@]}" --quiet "$1" "docker-archive:$S/image.tar:$1"
ctr images import "$S/image.tar"
rm "$S/image.tar"
