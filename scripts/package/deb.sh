#!/usr/bin/env bash
# Makes a Debian package of what scripts/package/package.sh has laid out (`make dist` runs both):
#
#   scripts/package/deb.sh <prefix> <version> <folder for the package>
set -euo pipefail
cd "$(dirname "$0")/../.."
umask 022

prefix=$1 version=$2 out=$3
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root
mkdir "$root"
cp -r "$prefix" "$root/usr"
mv "$root/usr/share/zsh/site-functions" "$root/usr/share/zsh/vendor-completions"
mv "$root/usr/share/doc/distlog/LICENSE" "$root/usr/share/doc/distlog/copyright"
install -D -m 644 -t "$root/lib/systemd/system" deploy/systemd/distlogd.service
install -D -m 644 -t "$root/etc/distlog" deploy/debian/distlogd.yaml
install -D -m 644 -t "$root/usr/share/distlog" certs/policy.csv
install -D -m 755 -t "$root/DEBIAN" deploy/debian/postinst deploy/debian/prerm deploy/debian/postrm
(cd "$root" && find etc -type f -printf '/%p\n' | sort >DEBIAN/conffiles)
# dpkg-shlibdeps wants to run in a source package. It fails for a library that no package has.
mkdir "$work/debian"
echo 'Source: distlog' >"$work/debian/control"
libraries=$(cd "$work" && dpkg-shlibdeps -O --warnings=0 "$root"/usr/bin/*)
cat >"$root/DEBIAN/control" <<END
Package: distlog
Version: $version
Architecture: $(dpkg --print-architecture)
Maintainer: ${DEBFULLNAME:-distlog maintainers} <${DEBEMAIL:-root@localhost}>
Section: database
Priority: optional
Installed-Size: $(du -sk --apparent-size "$root" | cut -f1)
Depends: ${libraries#shlibs:Depends=}, passwd, tzdata
Recommends: ca-certificates
Description: replicated, durable commit log
 Clients append records over gRPC with mutual TLS, and read them in order.
 An acknowledged record is on the disks of a majority of the servers.
END
dpkg-deb --root-owner-group -Zgzip --build "$root" "$out"
