#!/usr/bin/env bash
# Builds the release programs of an earlier version, unless they are there, and prints their folder:
# .build-old/<version>.
#
#   scripts/build/old.sh VERSION     a version of scripts/versions.txt, or any commit
set -euo pipefail
cd "$(dirname "$0")/../.."

fail() {
  echo "old: $*" >&2
  exit 1
}

version=${1:-}
[ -n "$version" ] || fail "name a version: $(awk '!/^#/ { printf "%s ", $1 }' scripts/versions.txt)or a commit"
commit=$(awk -v version="$version" '$1 == version { print $2 }' scripts/versions.txt)
if [ -z "$commit" ]; then
  commit=$(git rev-parse --verify --quiet --short=12 "$version^{commit}") ||
    fail "\"$version\" is neither in scripts/versions.txt nor a commit"
  version=$commit
fi
git cat-file -e "$commit^{commit}" 2>/dev/null || fail "commit $commit is not in this clone; fetch the whole history"

folder=.build-old/$version
if [ ! -d "$folder" ]; then
  mkdir -p .build-old
  work=$(mktemp -d "$PWD/.build-old/.new-XXXXXX")
  trap 'rm -rf "$work"' EXIT
  mkdir "$work/source" "$work/programs"
  git archive "$commit" | tar -x -C "$work/source"
  # The same dependencies as this build, so that only our own code differs.
  [ ! -f Package.resolved ] || cp Package.resolved "$work/source"
  # With that version's own flags, or a comparison would favour this build. Up to 1.0, `make release` had none.
  build=(swift build --package-path "$work/source" -c release --product)
  for script in "$work"/source/scripts/{,build/}release.sh; do [ ! -x "$script" ] || build=("$script"); done
  for program in distlogd distlog-client; do
    "${build[@]}" $program >&2
    cp "$work/source/.build/release/$program" "$work/programs"
  done
  mv -T "$work/programs" "$folder"
fi
echo "$PWD/$folder"
