#!/usr/bin/env bash
# linux_image.sh PACKAGE: prints a folder with boot/ and lib/modules/ of the kernel that Debian's meta-package names, such as
# linux-image-amd64. It is unpacked, not installed, and kept in ${MILLRACE_CACHE:-$HOME/.cache/millrace}/kernels. Exit 77 (skipped)
# when it cannot be had.
set -euo pipefail

meta=${1:?usage: linux_image.sh PACKAGE}
folder=${MILLRACE_CACHE:-$HOME/.cache/millrace}/kernels/$meta
parts=('./boot/vmlinuz-*' '*/kernel/'{crypto,arch,lib,fs,net} '*/kernel/drivers/'{virtio,'net/virtio_net.*','net/net_failover.*'})
# Tests that run at the same time may ask for the same kernel.
mkdir -p "${folder%/*}"
exec 9>"$folder.lock"
flock 9
if ! grep -qsxF "${parts[*]}" "$folder/.complete"; then
  rm -rf "$folder"
  mkdir -p "$folder"
  cd "$folder"
  { package=$(apt-cache depends "$meta" | awk '$1 == "Depends:" && /linux-image/ { print $2 }') && [ -n "$package" ] &&
    apt-get download -qq "$package" >&2; } || { echo "linux_image.sh: $meta could not be fetched" >&2; exit 77; }
  dpkg-deb --fsys-tarfile ./*.deb | tar -x --wildcards "${parts[@]}"
  rm ./*.deb
  [ -d lib ] || ln -s usr/lib lib
  busybox depmod -b . "$(ls lib/modules)"
  echo "${parts[*]}" >.complete
fi
echo "$folder"
