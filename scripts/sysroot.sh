#!/usr/bin/env bash
# Prints a directory that holds Debian's libraries and GCC's C++ library for another architecture. The first call unpacks the packages
# into ${MILLRACE_CACHE:-$HOME/.cache/millrace}. It needs micromamba, but not root. To get newer packages, delete the directory.
# Usage: scripts/sysroot.sh amd64|arm64
set -euo pipefail
scripts=$(dirname "$0")
arch=${1:-}
[[ $arch == amd64 || $arch == arm64 ]] || { echo "usage: scripts/sysroot.sh amd64|arm64" >&2; exit 2; }
sysroot=${MILLRACE_CACHE:-$HOME/.cache/millrace}/sysroot-$arch
gcc=16
database=$sysroot/var/lib/dpkg
mapfile -t packages < <("$scripts/install_packages.sh" --list build | grep -e '-dev$'; "$scripts/install_packages.sh" --list image sysroot)

# Runs apt-get with this machine's sources, but with package lists of its own and without the hooks that maintain this machine.
download() {
  mkdir -p "$work"/{state/lists,cache/archives}/partial
  touch "$work/state/status"
  cat >"$work/apt.conf" <<END
#clear APT::Architectures;
#clear APT::Update;
APT::Architecture "$arch";
APT::Architectures { "$arch"; };
Dir::State "$work/state";
Dir::State::status "$work/state/status";
Dir::Cache "$work/cache";
END
  local apt_get=(apt-get --config-file "$work/apt.conf")
  { "${apt_get[@]}" update && "${apt_get[@]}" install --yes --download-only --no-install-recommends "${packages[@]}"; } >"$work/log" 2>&1 || {
    tail -n 20 "$work/log" >&2
    echo "sysroot.sh: apt-get failed. Check that the network is up, and that this machine's sources offer packages for $arch." >&2
    exit 1
  }
}

# Also records the package and its files, so that dpkg-query can name them for the SBOM.
unpack() {
  dpkg-deb --fsys-tarfile "$1" | tar -C "$sysroot" -xv --keep-directory-symlink --no-same-owner |
    sed 's|^\./$|/.|; s|^\./|/|; s|/$||' >"$database/info/$(dpkg-deb --field "$1" Package).list"
  dpkg-deb --field "$1" Package Version Architecture Source Maintainer Description >>"$database/status"
  printf 'Status: install ok unpacked\n\n' >>"$database/status"
}

# Debian has no GCC 16. The programs load the runtime of conda-forge's instead of Debian's.
add_gcc() {
  local machine=${arch/arm64/aarch64}
  local platform=linux-${machine/amd64/64}
  command -v micromamba >/dev/null || { echo "sysroot.sh: GCC's library for $arch comes from conda-forge. Install micromamba." >&2; exit 3; }
  micromamba create --yes --quiet --prefix "$sysroot/opt/gcc" --channel conda-forge --override-channels --platform "$platform" --no-deps \
    {libstdcxx,libgcc}{,-devel_"$platform"}="$gcc" >&2
  ln -sfr "$sysroot"/opt/gcc/lib/{libstdc++.so.6,libgcc_s.so.1} "$sysroot/usr/lib/${machine/amd64/x86_64}-linux-gnu/"
}

mkdir -p "$(dirname "$sysroot")"
exec 8>"$sysroot.lock"
flock 8
if ! grep -qsxF "$gcc ${packages[*]}" "$sysroot/.complete"; then
  echo "Downloading Debian's libraries for $arch into $sysroot" >&2
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  chmod 755 "$work" # When run by root, apt-get downloads as the user _apt.
  download
  rm -rf "$sysroot"
  mkdir -p "$database/info" "$sysroot"/usr/{bin,lib,sbin}
  for directory in bin lib sbin; do ln -s "usr/$directory" "$sysroot/$directory"; done
  for package in "$work"/cache/archives/*.deb; do unpack "$package"; done
  # The emulator prefers the sysroot's paths, so its empty /proc and /tmp would hide the real ones.
  find "$sysroot" -maxdepth 1 -type d -empty -delete
  # An absolute link would lead to a file of this machine.
  find "$sysroot" -type l -lname '/*' | while read -r link; do
    ln -sfnr "$sysroot$(readlink "$link")" "$link"
  done
  add_gcc
  echo "$gcc ${packages[*]}" >"$sysroot/.complete"
fi
echo "$sysroot"
