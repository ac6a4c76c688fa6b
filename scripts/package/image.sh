#!/usr/bin/env bash
# Lays out the files of the container image, which deploy/Dockerfile copies: the programs, and the libraries and time zones of this machine
# that they need. Make it again after a security update of one of them, such as OpenSSL.
#
#   scripts/package/image.sh <programs> <new folder>
set -euo pipefail
umask 022

programs=$1 root=$2
mkdir "$root" "$root/etc"
install -D -m 755 -t "$root/usr/bin" "$programs/distlogd" "$programs/distlog-client"
install -D -m 644 "$(dirname "$0")/../../LICENSE" "$root/usr/share/doc/distlog/copyright"
# Adds a package's licence, and its version where vulnerability scanners look for it.
describe() {
  [ ! -e "/usr/share/doc/$1/copyright" ] || install -D -m 644 -t "$root/usr/share/doc/$1" "/usr/share/doc/$1/copyright"
  mkdir -p "$root/var/lib/dpkg/status.d"
  dpkg-query --status "$1:$2" >"$root/var/lib/dpkg/status.d/$1"
}
# The server contains the static library of RE2.
for library in $(ldd "$root"/usr/bin/* | grep -oP '/\S+(?= \(0x)' | sort -u) /libre2.a; do
  [[ $library == *.a ]] || install -D -m 755 "$library" "$root$library"
  package=$(dpkg-query --search "*$library" 2>/dev/null | grep -v '^diversion' | cut -d: -f1 | sed -n 1p) || continue
  describe "$package" "$(dpkg --print-architecture)"
done
# The time zones of schedules. `localtime` is this machine's own, and `posix` and `right` repeat the others.
tar -C / -c --exclude=localtime --exclude=posix --exclude=right usr/share/zoneinfo | tar -C "$root" -x --no-same-owner
! dpkg-query --status tzdata >/dev/null 2>&1 || describe tzdata all
# The system's CAs, where libcurl and OpenSSL look for them.
for authorities in "$(curl-config --ca)" "$(openssl version -d | cut -d'"' -f2)/cert.pem"; do
  [ ! -e "$authorities" ] || install -D -m 644 "$authorities" "$root$authorities"
done
cp -L /etc/os-release "$root/etc"
echo 'distlog:x:65532:65532::/var/lib/distlog:/sbin/nologin' >"$root/etc/passwd"
echo 'distlog:x:65532:' >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
