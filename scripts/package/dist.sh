#!/usr/bin/env bash
# Makes dist/distlog-<version>-linux-<machine>.tar.gz of a build with the Swift runtime linked in: besides libc it needs
# the libraries that docs/install.md names. The same tree gives the same archive, byte for byte, with the same compiler.
# The same programs go to dist/image, for deploy/Dockerfile, and into a Debian package where there is dpkg-deb.
set -euo pipefail
cd "$(dirname "$0")/../.."

# shellcheck disable=SC2012
version=$(sed -n 's/.*current = "\(.*\)".*/\1/p' Sources/Core/LogAPI/ProjectVersion.swift)
[ -n "$version" ] || { echo "dist: no version in Sources/Core/LogAPI/ProjectVersion.swift" >&2; exit 1; }
name=distlog-$version-linux-$(uname -m)

scripts/build/release.sh distlogd distlog-client
programs=$(swift build -c release --show-bin-path)
mkdir -p dist
work=$(mktemp -d dist/.new-XXXXXX)
trap 'rm -rf "$work"' EXIT
scripts/package/package.sh "$programs" "$work/$name" "$version"
# The time of the commit, so that a rebuild gives the same bytes.
stamp=$(git log -1 --format=%ct 2>/dev/null || echo 0)
tar --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$stamp" -C "$work" -cf - "$name" |
  gzip -9n >"$work/$name.tar.gz"
mv -f "$work/$name.tar.gz" "dist/$name.tar.gz"
scripts/package/image.sh "$work/$name/bin" "$work/image"
rm -rf dist/image
mv "$work/image" dist/image
! command -v dpkg-deb >/dev/null || SOURCE_DATE_EPOCH=$stamp scripts/package/deb.sh "$work/$name" "$version" dist
(cd dist && sha256sum distlog[-_]"$version"[-_]* >SHA256SUMS)
echo "dist: $(du -sh dist/image | cut -f1) dist/image"
echo "dist: $(du -h "dist/$name.tar.gz" | cut -f1) dist/$name.tar.gz"
