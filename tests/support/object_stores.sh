#!/usr/bin/env bash
# object_stores.sh minio|garage|radosgw|azurite-blob: prints the path of that server. It is installed in
# ${MILLRACE_CACHE:-$HOME/.cache/millrace}/object_stores. Exits with status 77 (skipped) if it cannot be had.
set -euo pipefail

with_micromamba() {
  micromamba create --yes --quiet --prefix "$folder" --channel conda-forge --override-channels "$package"
}

with_npm() {
  npm install --global --prefix "$folder" --ignore-scripts --no-audit --no-fund --no-update-notifier --loglevel error "$package"
}

# The packages are only unpacked, because installing them would add a user and services.
with_apt-get() {
  local names file
  read -ra names <<<"$package"
  mapfile -t -O "${#names[@]}" names < <(apt-get install --simulate --no-install-recommends "${names[@]}" | awk '/^Inst (lib|ceph|python3-)/ {print $2}')
  mkdir "$folder" && (cd "$folder" && apt-get download --quiet=2 "${names[@]}") || return
  for file in "$folder"/*.deb; do
    dpkg-deb --extract "$file" "$folder" && rm "$file" || return
  done
}

programs=bin
case ${1:-} in
  minio) installer=micromamba package=minio-server=2025.01.20 ;;
  garage) installer=micromamba package=garage=2.2.0 ;;
  radosgw) installer=apt-get package="radosgw ceph-mon ceph-osd ceph-base ceph-common" programs=usr/bin ;;
  azurite-blob) installer=npm package=azurite@3.35.0 ;;
  *) echo "usage: object_stores.sh minio|garage|radosgw|azurite-blob" >&2; exit 2 ;;
esac
folder=${MILLRACE_CACHE:-$HOME/.cache/millrace}/object_stores/$1
mkdir -p "$(dirname "$folder")"
exec 9>"$folder.lock"
flock 9
if ! grep -qsxF "$package" "$folder/.complete"; then
  command -v "$installer" >/dev/null || { echo "object_stores.sh: $1 is installed with $installer, which is not in PATH" >&2; exit 77; }
  rm -rf "$folder"
  "with_$installer" >&2 || { echo "object_stores.sh: $package could not be installed" >&2; exit 77; }
  echo "$package" >"$folder/.complete"
fi
echo "$folder/$programs/$1"
