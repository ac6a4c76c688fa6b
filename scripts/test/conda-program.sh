#!/usr/bin/env bash
# Prints the path of a program that Debian lacks. A missing one is installed from conda-forge, in .tools/<program>.
#
#   scripts/test/conda-program.sh <program> <package> [<folder>]
#
# With <folder>, for a program whose version matters, it is installed in .tools/<folder>, and one on the PATH does not count.
set -euo pipefail
cd "$(dirname "$0")/../.."

program=$1 package=$2 folder=$PWD/.tools/${3:-$1}
[ $# -lt 3 ] && command -v "$program" && exit
# Tests run side by side, and two may need the same program.
mkdir -p .tools
exec 9>"$folder.lock"
flock 9
if [ ! -x "$folder/bin/$program" ]; then
  conda=$(command -v micromamba || command -v mamba || command -v conda) || {
    echo "$program: put $program on the PATH, or micromamba, mamba or conda, with which this script installs $package"
    exit 69
  }
  echo "$program: installing in $folder"
  "$conda" create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge "$package"
fi >&2
echo "$folder/bin/$program"
