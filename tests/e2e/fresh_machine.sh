#!/usr/bin/env bash
# Runs the two commands of the README on a machine that has nothing but Debian 12's base packages and make: a chroot made for it,
# with a clone of this checkout's HEAD. Needs root and debootstrap. Usage: fresh_machine.sh [TARGET…] (default: run test)
# With both targets it then checks the build budget (CONTRIBUTING.md) and the three ways to install.
# FRESH_DIR is where the chroot is made (default build/fresh). FRESH_CCACHE names a compiler cache to lend it (default: none).
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$(id -u)" -eq 0 ] || { echo "fresh_machine.sh: a chroot needs root" >&2; exit 3; }
command -v debootstrap >/dev/null || { echo "fresh_machine.sh: debootstrap is not installed" >&2; exit 3; }
dir=${FRESH_DIR:-$PWD/build/fresh}
root=$dir/root
[ $# -gt 0 ] || set -- run test

release() {
  awk -v root="$root/" 'index($2 "/", root) == 1 { print $2 }' /proc/mounts | sort -r | while read -r mount; do
    umount -l "$mount"
  done
}
trap release EXIT
release
rm -rf "$root"
mkdir -p "$dir"
echo "Making a Debian 12 in $root"
debootstrap --variant=minbase --include=make,ca-certificates bookworm "$root" >"$dir/debootstrap.log" 2>&1 || {
  tail -n 5 "$dir/debootstrap.log" >&2; exit 1; }

# Its packages come from where this machine's come from, and it trusts whom this machine trusts.
rm -f "$root"/etc/apt/sources.list
cp -r /etc/apt/sources.list.d /etc/apt/apt.conf.d "$root/etc/apt/"
cp -L /etc/resolv.conf "$root/etc/resolv.conf"
cp /etc/hosts "$root/etc/hosts"
cp -L /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/ca-certificates.crt"
for config in /usr/local/share/ca-certificates /etc/pip.conf /root/.m2/settings.xml; do
  [ ! -e "$config" ] || cp -rL --parents "$config" "$root"
done
chroot "$root" update-ca-certificates >>"$dir/debootstrap.log" 2>&1
# A mount of its own, as the root of a machine is: the tests make machines inside this one.
mount --bind "$root" "$root"
mount -t proc proc "$root/proc"
# Slaves: what is unmounted here stays mounted on this machine.
for folder in sys dev; do
  mount --rbind "/$folder" "$root/$folder"
  mount --make-rslave "$root/$folder"
done
mount -t tmpfs tmpfs "$root/tmp"
if [ -n "${FRESH_CCACHE:-}" ]; then
  mkdir -p "$root/root/.cache/ccache"
  mount --bind "$FRESH_CCACHE" "$root/root/.cache/ccache"
fi

git clone -q --no-hardlinks . "$root/root/millrace"
inside() {
  chroot "$root" /usr/bin/env -i -C /root HOME=/root PATH=/usr/sbin:/usr/bin:/sbin:/bin TERM=dumb "$@" </dev/null
}
product_objects() {
  (cd "$root/root/millrace/build/release" && find lib coordinator broker operator cli -name '*.o' -printf '%p %T@\n' | sort)
}
declare -A seconds
for target in "$@"; do
  began=$SECONDS
  inside make -C millrace "$target" | tee "$dir/$target.log"
  seconds[$target]=$((SECONDS - began))
  echo "make $target passed on a fresh machine after ${seconds[$target]} s"
  product_objects >"$dir/$target.objects"
done
[ "$*" = "run test" ] || exit 0

echo "Changing one line of a handler"
began=$SECONDS
echo '[[maybe_unused]] static const int kChangedLine = 1;' >>"$root/root/millrace/broker/api/records/list_offsets.cc"
inside sh -ec 'cd millrace; scripts/build.sh release "$(nproc)" broker_api_test; build/release/tests/broker_api_test'
one_line=$((SECONDS - began))

echo "Installing, and running without the checkout"
inside git -C millrace checkout -q .
inside make -C millrace install dist deb PREFIX=/opt/installed
inside sh -ec 'dpkg -i millrace/build/millrace_*.deb; mkdir /opt/unpacked
  tar -C /opt/unpacked --strip-components=1 -xf millrace/build/millrace-*.tar.gz'
rm -rf "$root/root/millrace"
for prefix in /opt/installed /opt/unpacked /usr; do
  inside "$prefix/bin/millrace" up --demo --dir "/root/up-${prefix##*/}"
  inside timeout --preserve-status 5 "$prefix/bin/millrace" dev --fresh | grep Ready
done

missed=0
figure() {  # what, the value, its limit
  printf '%-62s %6s  at most %s\n' "$@"
  [ "$2" -le "$3" ] || missed=$((missed + 1))
}
figure "CPU of the build in make run, s" "$(sed -n 's/^Built binaries .* with \([0-9]*\) s of CPU$/\1/p' "$dir/run.log")" 576
figure "product files that make test compiled again" "$(comm -23 "$dir/run.objects" "$dir/test.objects" | wc -l)" 0
figure "make test after make run, s" "${seconds[test]}" 1200
figure "one changed line in a handler to its unit test's result, s" "$one_line" 60
[ "$missed" = 0 ] || { echo "fresh_machine.sh: $missed figures are above their limits" >&2; exit 1; }
