#!/usr/bin/env bash
# Packs build/release as a Debian package. Its programs and libraries lie in /usr/lib/millrace, settings in /etc/millrace, data in
# /var/lib/millrace. Usage: scripts/deb.sh [BIN_DIRECTORY [OUTPUT_DIRECTORY]]
set -euo pipefail
cd "$(dirname "$0")/.."
bin=${1:-build/release/bin} output=${2:-build}
. scripts/target.sh
use_target "$bin/millrace"
version=$(scripts/version.sh) arch=$target_arch
package=$output/millrace_${version}_$arch.deb
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/root home=$work/root/usr/lib/millrace

mkdir -p "$root"/{DEBIAN,usr/{bin,lib/systemd/system,share/doc/millrace},var/log/millrace,var/lib/millrace/{kafka,zookeeper},etc/millrace}
scripts/tree.sh "$bin" "$home"
for program in "$home"/bin/*; do ln -s "../lib/millrace/bin/${program##*/}" "$root/usr/bin/"; done

mv "$home"/config/* "$home"/conf/* "$root/etc/millrace/"
rmdir "$home/config" "$home/conf"
ln -s /etc/millrace "$home/config"
ln -s /etc/millrace "$home/conf"
ln -s /var/log/millrace "$home/logs"
sed -i 's|/tmp/kafka-logs|/var/lib/millrace/kafka|; s|/tmp/zookeeper|/var/lib/millrace/zookeeper|; /^# .*\/tmp is emptied/d' "$root"/etc/millrace/*
mv "$home/LICENSE" "$root/usr/share/doc/millrace/copyright"
mv "$home/README.md" "$root/usr/share/doc/millrace/"

cp packaging/deb/*.service "$root/usr/lib/systemd/system/"
(cd "$root" && find etc -type f -printf '/%p\n' | sort) >"$root/DEBIAN/conffiles"
install -m 755 packaging/deb/{postinst,prerm,postrm} "$root/DEBIAN/"
# The programs and the bundled libraries need a C library that is as new as the one that they were built with.
# shellcheck disable=SC2016
libc=$(target_dpkg -W -f '${source:Upstream-Version}' "libc6:$arch")
sed "s/@VERSION@/$version/; s/@ARCH@/$arch/; s/@LIBC@/$libc/; s/@SIZE@/$(du -sk "$root" | cut -f1)/" \
  packaging/deb/control >"$root/DEBIAN/control"
mkdir -p "$output"
dpkg-deb --root-owner-group --build -Zzstd "$root" "$package" >/dev/null
echo "$package ($(du -h "$package" | cut -f1))"
