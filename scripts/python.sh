#!/usr/bin/env bash
# Runs the Python of .python-version with the packages of tests/requirements.txt and with tests/harness. The first call installs the
# packages from PyPI into ${MILLRACE_CACHE:-$HOME/.cache/millrace}. Usage: scripts/python.sh ARGUMENT…
set -euo pipefail
root=$(realpath "$(dirname "$0")/..")
version=$(<"$root/.python-version")
environment=${MILLRACE_CACHE:-$HOME/.cache/millrace}/python-$version-$(sha256sum <"$root/tests/requirements.txt" | cut -c1-12)

if [ ! -e "$environment/.complete" ]; then
  mkdir -p "${environment%/*}"
  (
    flock 8
    [ ! -e "$environment/.complete" ] || exit 0
    echo "Installing the packages of tests/requirements.txt for Python $version"
    "python$version" -m venv --clear "$environment"
    "$environment/bin/pip" install --quiet --disable-pip-version-check --requirement "$root/tests/requirements.txt"
    touch "$environment/.complete"
  ) 8>"$environment.lock" >&2
fi
# With the environment in PATH, the scripts that a test starts get the same packages.
PATH=$environment/bin:$PATH PYTHONPATH=$root/tests${PYTHONPATH:+:$PYTHONPATH} exec "$environment/bin/python3" "$@"
