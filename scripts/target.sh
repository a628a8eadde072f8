# shellcheck shell=bash disable=SC2034
# Sourced by the packaging scripts, which pack programs of this machine's architecture and those of a cross build alike.
sysroot_script=$(realpath "$(dirname "${BASH_SOURCE[0]}")/sysroot.sh")

# use_target PROGRAM reads the program's architecture from its ELF header, and sets these variables:
#   target_arch     Debian's name for it: amd64 or arm64
#   target_machine  the kernel's name for it: x86_64 or aarch64
#   target_strip    the program that strips its files
#   sysroot         the directory with the target's libraries; empty if they are this machine's own
use_target() {
  case $(od -An -tu2 -j18 -N2 "$1" | tr -d ' ') in
    62) target_arch=amd64 target_machine=x86_64 target_loader=/lib64/ld-linux-x86-64.so.2 ;;
    183) target_arch=arm64 target_machine=aarch64 target_loader=/lib/ld-linux-aarch64.so.1 ;;
    *) echo "$(basename "$0"): $1 is not a program for amd64 or arm64. Run 'make build' first." >&2; exit 1 ;;
  esac
  sysroot='' target_strip=strip
  [ "$target_arch" = "$(dpkg --print-architecture)" ] || target_strip=llvm-strip-19 sysroot=$("$sysroot_script" "$target_arch")
}

# on_target PROGRAM ARGUMENT… runs a program of the target, under the emulator if necessary.
on_target() {
  if [ -z "$sysroot" ]; then "$@"; else "qemu-$target_machine" -L "$sysroot" "$@"; fi
}

# libraries_of FILE… prints the shared libraries that the files load, by their paths on the target. It fails if one is missing.
# A preloaded library, such as that of fakeroot, is not one of them.
libraries_of() {
  local file
  for file; do LD_PRELOAD='' on_target "$sysroot$target_loader" --list "$(realpath "$file")" || exit; done |
    awk -v prefix="$sysroot" '{ path = $1 ~ /^\// ? $1 : $3; sub(/\/\.\//, "/", path) }
      path ~ /^\// { print index(path, prefix) == 1 ? substr(path, length(prefix) + 1) : path }' | sort -u
}

# target_dpkg ARGUMENT… is dpkg-query for the packages of the target.
target_dpkg() {
  dpkg-query --admindir="$sysroot/var/lib/dpkg" "$@"
}
