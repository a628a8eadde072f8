#!/usr/bin/env bash
# Our servers beside the Java ones, in pairs. Usage: run.sh BIN_DIRECTORY [OPTION...]; the option --help lists the others.
set -euo pipefail
tests=$(cd "$(dirname "$0")/.." && pwd)
bin=$(cd "$tests/.." && cd "${1:?usage: run.sh BIN_DIRECTORY [OPTION...]}" && pwd)
shift
exec "$tests/../scripts/python.sh" "$tests/bench/run.py" --bin "$bin" "$@"
