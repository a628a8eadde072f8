#!/usr/bin/env bash
# Runs actionlint on the workflows of GitHub Actions, or on the files that are given. The first call installs it from conda-forge, or
# builds its Go module, into ${MILLRACE_CACHE:-$HOME/.cache/millrace}. Exits with status 77 (skipped) without micromamba and Go.
set -euo pipefail
version=1.7.12
folder=${MILLRACE_CACHE:-$HOME/.cache/millrace}/actionlint-$version

mkdir -p "$(dirname "$folder")"
exec 8>"$folder.lock"
flock 8
if [ ! -e "$folder/.complete" ]; then
  rm -rf "$folder"
  if command -v micromamba >/dev/null; then
    micromamba create --yes --quiet --prefix "$folder" --channel conda-forge --override-channels "actionlint=$version"
  elif command -v go >/dev/null; then
    GOBIN=$folder/bin go install "github.com/rhysd/actionlint/cmd/actionlint@v$version"
  else
    echo "actionlint.sh: actionlint has no Debian package. Install micromamba or Go, and try again." >&2
    exit 77
  fi
  touch "$folder/.complete"
fi
[ $# -gt 0 ] || set -- "$(dirname "$0")"/../../.github/workflows/*.yml
"$folder/bin/actionlint" "$@"
