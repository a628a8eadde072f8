#!/usr/bin/env bash
# Fetches the Java servers, kubectl and helm, so that no test spends its time-out on that, and runs a command with them.
# Usage: scripts/with_test_tools.sh COMMAND [ARGUMENT…]
set -euo pipefail
cd "$(dirname "$0")/.."
tests/support/java_artifacts.sh zookeeper >/dev/null
tests/support/java_artifacts.sh kafka >/dev/null
tools=$(tests/support/kubernetes_tools.sh)
PATH=$tools:$PATH exec "$@"
