#!/usr/bin/env bash
# Runs the two commands of the README on a machine that has nothing but Debian's base packages, make, sudo and the tools of
# scripts/toolchain.sh: a chroot with this checkout's HEAD. With both targets it then installs in all three ways. Needs root and micromamba.
# Usage: fresh_machine.sh [12 | 13] [TARGET…] (default: 12 run test)
#   FRESH_SOURCE  clone (a shallow one) or archive (without .git); the default is clone for Debian 12, and archive for 13
#   FRESH_USER    root, or the name of a user with sudo; the default is root for Debian 12, and newcomer for 13
#   FRESH_DIR     where the chroot is made (default build/fresh)
#   FRESH_CCACHE  a compiler cache that the machine gets a copy of (default: none)
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$(id -u)" -eq 0 ] || { echo "fresh_machine.sh: a chroot needs root" >&2; exit 3; }
suite=bookworm source=clone user=root
case ${1:-} in
  12 | bookworm) shift ;;
  13 | trixie) suite=trixie source=archive user=newcomer; shift ;;
  [0-9]*) echo "fresh_machine.sh: the release of Debian is $1; it must be 12 or 13" >&2; exit 2 ;;
esac
source=${FRESH_SOURCE:-$source} user=${FRESH_USER:-$user}
[[ $source == clone || $source == archive ]] || { echo "fresh_machine.sh: FRESH_SOURCE must be clone or archive" >&2; exit 2; }
scripts/install_packages.sh fresh
dir=$(realpath -m "${FRESH_DIR:-build/fresh}")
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
echo "Making a Debian $suite in $root"
debootstrap --variant=minbase --include=make,sudo,ca-certificates "$suite" "$root" >"$dir/debootstrap.log" 2>&1 || {
  tail -n 5 "$dir/debootstrap.log" >&2; exit 1; }

# Its packages come from where this machine's come from, and it trusts whom this machine trusts.
if [ -f /etc/apt/sources.list.d/debian.sources ]; then
  rm "$root/etc/apt/sources.list"
  sed -E "s/bookworm|trixie/$suite/g; /^Signed-By:/d" /etc/apt/sources.list.d/debian.sources >"$root/etc/apt/sources.list.d/debian.sources"
fi
cp -r /etc/apt/apt.conf.d "$root/etc/apt/"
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

home=/root
if [ "$user" != root ]; then
  home=/home/$user
  chroot "$root" useradd --create-home --user-group "$user"
  echo "$user ALL=(ALL) NOPASSWD: ALL" >"$root/etc/sudoers.d/$user"
fi
checkout=$root$home/millrace
if [ "$source" = clone ]; then
  git clone -q --depth 1 "file://$PWD" "$checkout"
else
  git archive --prefix=millrace/ HEAD | tar -C "$root$home" -x
fi
if [ -n "${FRESH_CCACHE:-}" ]; then
  mkdir -p "$root$home/.cache"
  cp -r "$FRESH_CCACHE" "$root$home/.cache/ccache"
fi
chroot "$root" chown -R "$user:" "$home"

# With CI=true a skipped test fails.
inside() {
  chroot --userspec="$user:$user" "$root" /usr/bin/env -i -C "$home" HOME="$home" TERM=dumb CI=true WERROR="${WERROR:-}" \
    PATH="/usr/local/bin:$([ "$user" != root ] || echo /usr/sbin:)/usr/bin" "$@" </dev/null
}
cp "$(command -v micromamba)" "$root/usr/local/bin/"
inside sudo millrace/scripts/toolchain.sh --install build test
product_objects() {
  (cd "$checkout/build/release" && find lib coordinator broker operator registry console cli -name '*.o' -printf '%p %T@\n' | sort)
}
for target in "$@"; do
  began=$SECONDS
  inside make -C millrace "$target" | tee "$dir/$target.log"
  [ "$target" != run ] || grep -q 'lines came back, all as they were sent' "$dir/run.log"
  echo "make $target passed on a fresh machine after $((SECONDS - began)) s"
  product_objects >"$dir/$target.objects"
done
[ "$*" = "run test" ] || exit 0

again=$(comm -23 "$dir/run.objects" "$dir/test.objects")
[ -z "$again" ] || { echo "fresh_machine.sh: make test compiled these files of the product again: $again" >&2; exit 1; }
for program in java mvn chromium npm; do
  [ ! -e "$root/usr/bin/$program" ] && [ ! -L "$root/usr/bin/$program" ] || { echo "fresh_machine.sh: $program was installed" >&2; exit 1; }
done

echo "Installing, and running without the checkout"
inside make -C millrace install dist deb PREFIX="$home/installed"
inside sh -ec 'sudo dpkg -i millrace/build/millrace_*.deb; mkdir unpacked
  tar -C unpacked --strip-components=1 -xf millrace/build/millrace-*.tar.gz'
rm -rf "$checkout"
for prefix in "$home/installed" "$home/unpacked" /usr; do
  inside "$prefix/bin/millrace" up --demo --dir "up-${prefix##*/}"
  inside timeout --preserve-status 5 "$prefix/bin/millrace" dev --fresh | grep Ready
done
echo "Debian $suite passed, from the $source and as $user"
