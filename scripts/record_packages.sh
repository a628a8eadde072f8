#!/usr/bin/env bash
# Records in a tree of scripts/tree.sh that files of Debian packages come along: their licences in share/licenses, and all packages so far
# in the SBOM share/millrace/sbom.cdx.json (CycloneDX 1.5). Usage: scripts/record_packages.sh TREE FILE…
set -euo pipefail
tree=$1
shift
# shellcheck source=scripts/target.sh
. "$(dirname "$0")/target.sh"
use_target "$tree/bin/millrace"

# dpkg knows a file by its place either below / or below /usr.
owners() {
  local files=("${@#/usr}")
  target_dpkg -S "${files[@]/#/*}" | grep -v '^diversion ' | cut -d: -f1 | sort -u
}

owners "$@" | while read -r package; do
  gzip -9nc "$sysroot/usr/share/doc/$package/copyright" >"$tree/share/licenses/$package.gz"
done
# Debian's file has the GCC Runtime Library Exception, which is the same for every version.
gzip -9nc "$sysroot/usr/share/doc/libstdc++6/copyright" >"$tree/share/licenses/gcc.gz"
gcc=$(readelf --string-dump=.comment "$tree/lib/libgcc_s.so.1" | awk '/GCC: / { print $NF; exit }')
[ -n "$gcc" ] || gcc=$("$(command -v g++-16 || echo g++)" -dumpfullversion)
mapfile -t shipped < <(basename -s .gz "$tree"/share/licenses/*.gz | grep -vx gcc)
# Libraries of headers alone are compiled into the programs.
compiled_in=$(owners /usr/include/{nlohmann/json.hpp,CLI/CLI.hpp,boost/version.hpp})

# shellcheck source=/dev/null
distro=$(. /etc/os-release && echo "$ID-$VERSION_ID")
{
  printf '{"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,\n'
  printf '"metadata": {"component": {"type": "application", "name": "millrace", "version": "%s"}},\n"components": [' "$("$(dirname "$0")/version.sh")"
  printf '\n{"type": "library", "name": "gcc", "version": "%s", "purl": "pkg:generic/gcc@%s"}' "$gcc" "$gcc"
  # shellcheck disable=SC2016,SC2086
  target_dpkg -W -f '${Package} ${Version} ${Architecture} ${source:Package}\n' "${shipped[@]}" $compiled_in | sort -u |
    while read -r name version arch source; do
      [ "$arch" = all ] || [ "$arch" = "$target_arch" ] || continue
      # Advisories name the source package; scanners read it from "upstream".
      purl="pkg:deb/${distro%%-*}/$name@${version//:/%3A}?arch=$arch&distro=$distro&upstream=$source"
      printf ',\n{"type": "library", "name": "%s", "version": "%s", "purl": "%s"}' "$name" "$version" "${purl//+/%2B}"
    done
  printf '\n]}\n'
} >"$tree/share/millrace/sbom.cdx.json"
