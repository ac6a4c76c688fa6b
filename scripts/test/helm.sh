#!/usr/bin/env bash
# Prints the path of helm. Debian has none, so a missing one is installed from conda-forge, in a folder (default .tools/helm).
set -euo pipefail
cd "$(dirname "$0")/../.."

command -v helm && exit
folder=$(realpath -m "${1:-.tools/helm}")
if [ ! -x "$folder/bin/helm" ]; then
  conda=$(command -v micromamba || command -v mamba || command -v conda) || {
    echo "helm: install helm (https://helm.sh/docs/intro/install/), or micromamba, mamba or conda, with which this script installs it"
    exit 69
  }
  echo "helm: installing in $folder"
  "$conda" create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge kubernetes-helm
fi >&2
echo "$folder/bin/helm"
