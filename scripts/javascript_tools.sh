#!/usr/bin/env bash
# Prints a directory that holds biome and tsc. The first call installs them with npm into ${MILLRACE_CACHE:-$HOME/.cache/millrace}, in the
# versions and with the checksums of javascript_tools/package-lock.json.
set -euo pipefail
manifest=$(dirname "$0")/javascript_tools
tools=${MILLRACE_CACHE:-$HOME/.cache/millrace}/javascript-tools-$(sha256sum <"$manifest/package-lock.json" | cut -c1-12)

mkdir -p "$tools"
exec 8>"$tools.lock"
flock 8
if [ ! -e "$tools/.complete" ]; then
  echo "Installing Biome and TypeScript" >&2
  cp "$manifest"/package.json "$manifest"/package-lock.json "$tools/"
  (cd "$tools" && npm ci --include=dev --ignore-scripts --no-audit --no-fund --loglevel=error >&2)
  touch "$tools/.complete"
fi
echo "$tools/node_modules/.bin"
