#!/usr/bin/env bash
# Packs build/release as an archive that runs where it is unpacked. Usage: scripts/dist.sh [BIN_DIRECTORY [OUTPUT_DIRECTORY]]
set -euo pipefail
cd "$(dirname "$0")/.."
bin=${1:-build/release/bin} output=${2:-build}
. scripts/target.sh
use_target "$bin/millrace"
name=millrace-$(scripts/version.sh)-linux-$target_machine
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

scripts/tree.sh "$bin" "$work/$name"
mkdir -p "$output"
# The same programs give the same archive.
committed=$(git --git-dir=.git log -1 --format=%ct 2>/dev/null || stat -c %Y CMakeLists.txt)
tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime=@"$committed" -c "$name" | gzip -n >"$output/$name.tar.gz"
echo "$output/$name.tar.gz ($(du -h "$output/$name.tar.gz" | cut -f1))"
